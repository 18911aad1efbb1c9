"""Channel spaces, as the tests of channels have them; and what Spark gives to the driver's processes."""

import pytest

from tests.channels.conftest import bucket, endpoint, space

__all__ = ["bucket", "endpoint", "space"]


@pytest.fixture
def driver_folder(tmp_path_factory, monkeypatch):
    """The folder in which the writes of a test without a JVM leave their notes."""
    folder = tmp_path_factory.mktemp("driver")
    monkeypatch.setenv("SPARK_LOCAL_DIRS", str(folder))
    return folder
