"""The one Spark session of all tests, and no time limits: the machine may be busy."""

from __future__ import annotations

import gc
import logging
import os
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from hypothesis import HealthCheck, settings

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

ROOT = Path(__file__).parents[1]

pytest_plugins = [
    "pytester",
    "tests.selection",
    "tests.machine_code",
    "tests.command",
    "tests.adapter",
    "tests.connectors.kafka.fixtures",
    "tests.hadoop.fixtures",
]

# The short form says the same of the same code, so that what passes here passes everywhere; the long one looks further.
settings.register_profile(
    "unhurried",
    deadline=None,
    max_examples=200 if os.environ.get("PBIO_LONG") else 30,
    derandomize=not os.environ.get("PBIO_LONG"),
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("unhurried")

if not os.environ.get("PBIO_LONG"):
    # A killed process loses nothing that the system has taken, and no test cuts the power: the disk's time is saved.
    # That files and folders are synced, in order, is in tests/channels/faults.
    os.fsync = lambda _: None

# A client of a store that has lost its settings fails on this machine, also in Spark's processes: it asks no cloud.
os.environ.update(
    GCSFS_EXPERIMENTAL_ZB_HNS_SUPPORT="false",  # with which gcsfs asks Google for the kind of each bucket
    STORAGE_EMULATOR_HOST="http://127.0.0.1:1",
    NO_GCE_CHECK="true",
    AWS_ENDPOINT_URL="http://127.0.0.1:1",
    AWS_EC2_METADATA_DISABLED="true",
    AZURE_STORAGE_CONNECTION_STRING="AccountName=nobody;AccountKey=bm9uZQ==;BlobEndpoint=http://127.0.0.1:1/nobody",
)


def pytest_configure() -> None:
    gc.set_threshold(20_000)


def pytest_collection_finish() -> None:
    """The collector need not walk thousands of tests and their modules again and again."""
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def short_lived_processes(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Tests start hundreds of processes that end before they are warm, so these are tuned for their start."""
    import pyspark

    # The quick compiler alone gets only 48 MB for its code, so the JVM would evict methods and compile them again.
    quick_jvm = "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=240m -XX:+UseSerialGC -Xms512m"
    os.environ.setdefault("SPARK_SUBMIT_OPTS", quick_jvm)
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    # Without pyspark.zip, which each process compiles anew, Spark's workers import the installed copy.
    home = tmp_path_factory.mktemp("spark-home")
    for name in ("bin", "jars"):
        (home / name).symlink_to(Path(pyspark.__file__).with_name(name))
    os.environ.setdefault("SPARK_HOME", str(home))


@pytest.fixture(scope="session", autouse=True)
def plain_captured_logs() -> Iterator[None]:
    """pytest adds its one handler to each logger that does not propagate, as PySpark's do after a failed query. These
    would give it their formatter, and `caplog.text` would be JSON in all later tests."""
    from pyspark.logger import PySparkLogger

    add_as_json = PySparkLogger.addHandler

    def add_handler(logger: logging.Logger, handler: logging.Handler) -> None:
        is_of_pytest = type(handler).__module__.startswith("_pytest")
        (logging.Logger.addHandler if is_of_pytest else add_as_json)(logger, handler)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(PySparkLogger, "addHandler", add_handler)
        yield


@pytest.fixture(scope="module", autouse=True)
def ending_periods() -> Iterator[None]:
    """A space runs its periods until it is collected. Their commits would pass through the patches of later tests."""
    yield
    for thread in threading.enumerate():
        if thread.name == "pbio periods" and (serve := getattr(thread, "_target", None)):
            timer = serve.__self__
            with timer._changed:
                timer._run = lambda: None
                timer._changed.notify()
            thread.join()


@pytest.fixture
def doubts_warn(monkeypatch: pytest.MonkeyPatch) -> None:
    """For a test of what a job in this process delivers in spite of a doubt."""
    monkeypatch.setenv("PBIO_STRICT", "false")


@pytest.fixture(scope="session")
def spark(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SparkSession]:
    from pyspark.sql import SparkSession

    import pbio_spark
    from tests.parity import deployments

    scratch = tmp_path_factory.mktemp("spark")
    # The workers must run this Python and find the packages as they are here, and `pyspark_pbio` by its name.
    os.environ["PYSPARK_PYTHON"] = sys.executable
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH"))))
    builder = (
        SparkSession.builder.master("local[2,2]")  # a failed task is tried once more
        .appName("pbio-spark tests")
        .config("spark.ui.enabled", "false")
        .config("spark.ui.showConsoleProgress", "false")
        .config("spark.driver.host", "localhost")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .config("spark.driver.memory", "2g")
        .config("spark.sql.shuffle.partitions", "2")
        .config("spark.sql.session.timeZone", "UTC")
        .config("spark.pbio.adapter.enabled", bool(os.environ.get("PBIO_ADAPTER")))
        .config("spark.sql.warehouse.dir", str(scratch / "warehouse"))
        .config("spark.log.level", "OFF")
    )
    deployment = os.environ.get("PBIO_DEPLOYMENT")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(ROOT / "tests" / "startup"), prepend=os.pathsep)
        session = getattr(deployments, deployment)(builder, scratch) if deployment else builder.getOrCreate()
    pbio_spark.register(session)
    yield session
    session.stop()
