"""Where a path leads: hosts, working folders, the default file system, and Hadoop's settings."""

import json
import os
import pickle
import traceback

import fsspec
import pyarrow as pa
import pytest
from fsspec.implementations.memory import MemoryFileSystem
from pyspark.sql.types import LongType, StructField, StructType

import pbio_spark as pb
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.options.parse import HADOOP, paths_of
from pbio_spark.tables.write.job import TaskOutput, WriteJob
from tests.storage.webhdfs import serving

ROWS = pa.record_batch({"n": [1, 2]})
AZURE = "abfss://data@ann.dfs.core.windows.net/x"


def save(path, n, modified):
    path.parent.mkdir(parents=True, exist_ok=True)
    with pb.open_writer(path, ROWS.schema) as writer:
        writer.write({"n": n})
    os.utime(path, (modified, modified))


def test_files_are_read_from_the_server_that_the_url_names(tmp_path):
    save(tmp_path / "old/data/a.ffs", 1, 1e9), save(tmp_path / "new/data/a.ffs", 2, 1.5e9)
    with serving(tmp_path / "old") as old, serving(tmp_path / "new") as new:
        urls = [f"webhdfs://127.0.0.1:{port}/data" for port in (old, new)]
        rows = list(pb.read(urls, metadataColumn="at"))
        assert [(row["n"], row["at"]["file_path"]) for row in rows] == [(n + 1, f"{urls[n]}/a.ffs") for n in (0, 1)]
        assert list(pb.read(urls, modifiedAfter="2010-01-01T00:00:00")) == [{"n": 2}]


class Timeless(MemoryFileSystem):
    """Tells no times, and quotes its password when it fails."""

    protocol = "timeless"

    @classmethod
    def _strip_protocol(cls, path):
        return super()._strip_protocol(path.removeprefix("timeless://"))

    def info(self, path, **options):
        if password := self.storage_options.get("password"):
            raise ConnectionError(f"cannot log in with {password}")
        return {**super().info(path), "created": None}


@pytest.fixture
def timeless(tmp_path):
    fsspec.register_implementation("timeless", Timeless, clobber=True)
    pb.open_writer(url := f"timeless://{tmp_path}/a.ffs", ROWS.schema).close()
    return url


def test_files_without_times_cannot_be_chosen_by_time(timeless):
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_OPTION.*does not tell"):
        pb.read_arrow(timeless, modifiedAfter="2010-01-01T00:00:00")


def test_a_secret_that_a_library_quotes_is_hidden(timeless):
    password = "a dummy password"
    with pytest.raises(pb.PbioError, match=r"cannot log in with \*\*\*") as raised:
        pb.read_arrow(timeless, storage={"password": password})
    assert password not in "".join(traceback.format_exception(raised.value))


def test_options_for_no_store_are_reported(tmp_path, caplog):
    save(tmp_path / "a.ffs", 1, 1e9)
    pb.read_arrow(tmp_path, storage={"anon": True})
    assert "no effect on the local disk" in caplog.text


def test_a_relative_path_starts_where_the_write_was_planned(tmp_path, monkeypatch):
    for name in ("driver", "executor"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "driver")
    writer = PbioDataSource({"path": "out"}).writer(StructType([StructField("n", LongType())]), False)
    monkeypatch.chdir(tmp_path / "executor")
    writer.job.commit([TaskOutput(pickle.loads(pickle.dumps(writer)).job.write([ROWS], 0, 0))])
    assert pb.read_arrow(tmp_path / "driver/out")["n"].to_pylist() == [1, 2]
    assert not os.listdir()


def test_a_write_sets_no_times_which_mounted_buckets_refuse(tmp_path, monkeypatch):
    def refuse(*given, **named):
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "utime", refuse)
    job = WriteJob(str(tmp_path), Options(), ROWS.schema, False)
    job.commit([TaskOutput(job.write([ROWS], 0, 0))])
    assert (tmp_path / "_SUCCESS").exists()


def test_a_bare_source_follows_core_site(tmp_path, monkeypatch):
    save(tmp_path / "hdfs/data/a.ffs", 1, 1e9)
    monkeypatch.setenv("HADOOP_CONF_DIR", str(tmp_path))
    with serving(tmp_path / "hdfs") as port:
        setting = f"<name>fs.defaultFS</name><value>webhdfs://127.0.0.1:{port}</value>"
        (tmp_path / "core-site.xml").write_text(f"<configuration><property>{setting}</property></configuration>")
        assert PbioDataSource({"path": "/data"}).schema().names == ["n"]
        with pytest.raises(pb.PbioError, match=r"PBIO_BAD_PATH.*fs.defaultFS"):  # only the JVM knows Hadoop's user
            PbioDataSource({"path": "data"}).schema()


def located(path, hadoop, **options):
    """The path as a source understands it; no store is asked."""
    return paths_of({"path": path, HADOOP: json.dumps(hadoop), **options})[0]


@pytest.mark.parametrize(
    ("path", "meant"),
    [("/a", "hdfs://n:1/a"), ("a/b", "hdfs://n:1/user/ann/a/b"), ("file:/a", "file:/a"), ("s3://b/a", "s3://b/a")],
)
def test_paths_in_the_default_file_system(path, meant):
    assert located(path, {"fs.defaultFS": "hdfs://n:1/", "user.name": "ann"}) == meant


@pytest.mark.parametrize(
    ("url", "hadoop", "arguments"),
    [
        (
            "s3://b/x",
            {"fs.s3a.endpoint.region": "r", "fs.s3a.encryption.algorithm": "SSE-KMS", "fs.s3a.encryption.key": "k"},
            {
                "client_kwargs": {"region_name": "r"},
                "s3_additional_kwargs": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "k"},
            },
        ),
        ("s3a://b/x", {"fs.s3a.bucket.c.access.key": "of another bucket"}, {}),
        ("s3a://b/x", {"fs.s3a.aws.credentials.provider": "a.AnonymousAWSCredentialsProvider"}, {"anon": True}),
        (AZURE, {"fs.azure.account.key.ann.dfs.core.windows.net": "k"}, {"account_key": "k"}),
        (AZURE, {"fs.azure.account.auth.type": "SAS", "fs.azure.sas.fixed.token": "t"}, {"sas_token": "t"}),
        (
            AZURE,
            {
                "fs.azure.account.auth.type": "OAuth",
                "fs.azure.account.oauth2.client.id": "i",
                "fs.azure.account.oauth2.client.secret": "s",
                "fs.azure.account.oauth2.client.endpoint": "https://login.example/t/oauth2/token",
            },
            {"client_id": "i", "client_secret": "s", "tenant_id": "t"},
        ),
        (
            "gs://b/x",
            {"google.cloud.auth.service.account.json.keyfile": "/k.json", "fs.gs.project.id": "p"},
            {"token": "/k.json", "project": "p"},
        ),
    ],
)
def test_hadoop_settings_become_arguments(url, hadoop, arguments):
    assert located(url, hadoop).arguments == arguments


def test_credentials_in_options_replace_all_of_hadoops():
    hadoop = {"fs.s3a.access.key": "a", "fs.s3a.session.token": "t", "fs.s3a.endpoint": "http://e"}
    assert located("s3a://b/x", hadoop, **{"storage.key": "k"}).arguments == {"key": "k", "endpoint_url": "http://e"}


def test_an_encryption_that_cannot_be_followed_is_refused():
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_OPTION.*CSE-KMS"):
        located("s3a://b/x", {"fs.s3a.encryption.algorithm": "CSE-KMS"})
