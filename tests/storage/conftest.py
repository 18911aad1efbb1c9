"""A bucket, as the tests of channels have it; and `store`, a place on each kind of store that options lead to."""

import uuid
from dataclasses import dataclass, field

import fsspec
import pytest

from tests.channels.conftest import bucket, endpoint
from tests.hadoop.fixtures import unused_url
from tests.storage import azurite
from tests.storage.watched import watching

__all__ = ["bucket", "endpoint"]

S3_SECRET = "the-dummy-secret-of-s3"

_TIERS = {"minio": "more", "hdfs": "more", "azure": "release", "gcs": "release", "webhdfs": "release"}
"""The kinds of stores that need a server. Of the tests that run on every kind, CI has one real bucket and HDFS."""


def stores(*kinds):
    """Return kinds of stores as parameters, with the markers of their tiers."""
    return [pytest.param(kind, marks=getattr(pytest.mark, _TIERS[kind]) if kind in _TIERS else ()) for kind in kinds]


@dataclass(frozen=True)
class Store:
    """An unused path, and what leads to it: options, or else Hadoop's settings."""

    root: str
    options: dict = field(default_factory=dict)
    hadoop: dict = field(default_factory=dict)
    secret: str = "no secret at all"


def on_s3(endpoint):
    options = {"storage.endpoint_url": endpoint, "storage.key": "dummy", "storage.secret": S3_SECRET}
    hadoop = {
        "fs.s3a.endpoint": "127.0.0.1:1",
        "fs.s3a.bucket.bucket.endpoint": endpoint.removeprefix("http://"),
        "fs.s3a.connection.ssl.enabled": "false",
        "fs.s3a.path.style.access": "true",
        "fs.s3a.access.key": "dummy",
        "fs.s3a.secret.key": S3_SECRET,
    }
    return Store(f"s3a://bucket/{uuid.uuid4().hex}", options, hadoop, S3_SECRET)


def connection(server, account, key=None):
    key = key or azurite.ACCOUNTS[account]
    return f"AccountName={account};AccountKey={key};BlobEndpoint=http://{server}/{account}"


def on_azure(server, account="ann"):
    host, key = f"{account}.dfs.core.windows.net", azurite.ACCOUNTS[account]
    options = {"storage.secret.connection_string": connection(server, account)}
    hadoop = {f"fs.azure.account.key.{host}": key, "fs.azure.abfs.endpoint": server}
    hadoop["fs.azure.always.use.https"] = "false"
    return Store(f"abfs://data@{host}/{uuid.uuid4().hex}", options, hadoop, key)


@pytest.fixture(scope="session")
def azure(tmp_path_factory):
    """The address of an Azurite, each of whose accounts has the container `data`."""
    with azurite.running(tmp_path_factory.mktemp("azurite")) as server:
        for account in azurite.ACCOUNTS:
            fsspec.filesystem("abfs", connection_string=connection(server, account)).mkdir("data")
        yield server


@pytest.fixture(params=stores("disk", "s3", "azure", "hdfs"))
def store(request, tmp_path):
    if request.param == "hdfs":
        return Store(unused_url(request.getfixturevalue("hdfs")))
    if request.param == "s3":
        return on_s3(request.getfixturevalue("endpoint"))
    return on_azure(request.getfixturevalue("azure")) if request.param == "azure" else Store(str(tmp_path / "store"))


@pytest.fixture(scope="session")
def watched_server():
    with watching() as server:
        yield server


@pytest.fixture
def s3(watched_server, monkeypatch):
    """A new bucket whose requests are noted."""
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    watched_server.renew()
    return watched_server
