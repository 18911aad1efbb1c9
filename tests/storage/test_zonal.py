"""GCS's zonal buckets: an object is read to its present end, and none is written, since it would not appear whole."""

import importlib

import pyarrow as pa
import pytest
from gcsfs.extended_gcsfs import BucketLayout, CachingTier, ExtendedGcsFileSystem, NamespaceLayout, StorageClass

import pbio_spark as pbio
from tests.spark.follow.test_indexed import Query
from tests.storage.mock_gcs import StoredObject, serving
from tests.storage.watched import file_of

pytestmark = pytest.mark.more

ROW = {"Row": {"n": "int64"}}
ZONAL = BucketLayout(StorageClass.RAPID, CachingTier.NONE, NamespaceLayout.HIERARCHICAL)
CACHED = BucketLayout(StorageClass.STANDARD, CachingTier.RAPID_CACHE_ULTRA, NamespaceLayout.NON_HIERARCHICAL)


@pytest.fixture
def gcs():
    with serving() as mock:
        yield mock


@pytest.fixture
def options(gcs):
    return {"storage.endpoint_url": gcs.url, "storage.token": "anon"}


@pytest.fixture
def use_layout(gcs, monkeypatch):
    """Switches to gcsfs's default class, which the other tests turn off. Its control client, with TLS, is not made."""

    def use(layout):
        class OnLoopback(ExtendedGcsFileSystem):
            _grpc_location = gcs.grpc_url

            async def _get_bucket_layout(self, bucket):
                return layout

            async def _get_control_plane_client(self):
                raise AssertionError("no test may ask the control plane")

        monkeypatch.setitem(importlib.import_module("fsspec.registry")._registry, "gs", OnLoopback)

    return use


def read(path, options):
    return pbio.read_arrow(f"gs://bucket/{path}", **options)["n"].to_pylist()


@pytest.mark.parametrize("stated", [0, len(file_of(1, 2)) // 2])
def test_an_object_is_read_beyond_the_size_in_its_metadata(gcs, options, use_layout, stated):
    use_layout(ZONAL)
    gcs.objects["logs/a.ffs"] = StoredObject(file_of(0), {"storageClass": "RAPID", "timeFinalized": "2026-01-01"})
    gcs.objects["logs/b.ffs"] = StoredObject(file_of(1, 2), {"storageClass": "RAPID", "size": str(stated)})
    assert (read("logs", options), read("logs/b.ffs", options)) == ([0, 1, 2], [1, 2])
    gcs.objects["logs/b.ffs"].data = file_of(1, 2, 3)
    assert read("logs", options) == [0, 1, 2, 3]


def test_a_stream_follows_an_object_that_grows(gcs, options, use_layout, tmp_path):
    use_layout(ZONAL)
    gcs.objects["logs/a.ffs"] = stored = StoredObject(b"", {"storageClass": "RAPID", "size": "0"})
    query = Query("gs://bucket/logs", **options)
    with pbio.open_writer(local := tmp_path / "a.ffs", ROW) as writer:
        for n in range(3):
            writer.write({"n": n})
            writer.flush()
            stored.data = local.read_bytes()
            assert query.run() == [n]


def test_an_object_whose_size_gcsfs_does_not_ask_for_is_an_error(gcs, options, use_layout):
    gcs.objects["logs/a.ffs"] = StoredObject(file_of(1, 2), {"storageClass": "RAPID", "size": "0"})
    with pytest.raises(pbio.PbioError, match="GCSFS_EXPERIMENTAL_ZB_HNS_SUPPORT") as caught:
        read("logs", options)
    assert (caught.value.code, caught.value.file) == ("PBIO_FILE_SYSTEM", "gs://bucket/logs/a.ffs")
    use_layout(ZONAL)
    assert read("logs", options) == [1, 2]


WRITES = {
    "writer": lambda options: pbio.open_writer("gs://bucket/a.ffs", ROW, **options),
    "file": lambda options: pbio.write(pa.table({"n": [1]}), "gs://bucket/a.ffs", mode="overwrite", **options),
    "folder": lambda options: pbio.write(pa.table({"n": [1]}), "gs://bucket/logs", mode="overwrite", **options),
    "space": lambda options: pbio.ChannelSpace.create("gs://bucket/space", **options),
}


@pytest.mark.parametrize("write", WRITES)
def test_a_write_is_refused_before_it_changes_anything(gcs, options, use_layout, write):
    use_layout(ZONAL)
    gcs.objects |= {name: StoredObject(file_of(7), {"storageClass": "RAPID"}) for name in ("a.ffs", "logs/a.ffs")}
    with pytest.raises(pbio.PbioError, match="not zonal") as caught:
        WRITES[write](options)
    assert caught.value.code == "PBIO_CANNOT_CREATE"
    assert set(gcs.methods) <= {"GET"}


def test_a_bucket_with_a_rapid_cache_is_written_by_uploads(gcs, options, use_layout):
    use_layout(CACHED)
    with pytest.raises(pbio.PbioError, match=r"PBIO_CANNOT_CREATE(.|\n)*leave out storage.rcu_rapid_write"):
        WRITES["file"](options | {"storage.rcu_rapid_write": True})
    assert "POST" not in gcs.methods
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):  # the mock's answer to any upload
        WRITES["file"](options)
    assert "POST" in gcs.methods
