"""The one HDFS of a run, and unused folders on it."""

import uuid

import pytest


@pytest.fixture(scope="session")
def hdfs(tmp_path_factory):
    from tests.hadoop import servers

    with servers.hdfs(tmp_path_factory.mktemp("hdfs")) as running:
        yield running


def unused_url(hdfs, protocol="hdfs"):
    return f"{protocol}://{hdfs.web if protocol == 'webhdfs' else hdfs.rpc}/tmp/{uuid.uuid4().hex}"
