"""A stream into a folder writes each batch once, wherever its commit is interrupted."""

import itertools
import json

import fsspec
import pyarrow as pa
import pytest
from pyspark.errors import AnalysisException

import pbio_spark as pb
from pbio_spark.storage.local_disk import LocalDisk
from pbio_spark.tables.write import job, sink, staging
from tests.spark.by_hand import QUERY, save, stage, stream_writer, task
from tests.storage.conftest import azure, store

__all__ = ["azure", "store"]


def rows(*numbers, **more):
    columns = {"n": pa.array(numbers, pa.int64()), "k": pa.array([n % 2 for n in numbers], pa.int64())}
    return pa.record_batch(columns | more)


def numbers(folder, **options):
    return sorted(pb.read_arrow(folder, **options)["n"].to_pylist())


def hidden(folder):
    return sorted(path.name for path in (folder / "_streams").iterdir())


class Killed(BaseException):
    pass


@pytest.mark.more
def test_batches_are_partitioned_compressed_and_written_once(store):
    options = {"partitionColumns": "k", "compression": "zstd", "checksums": True, **store.options}
    for batch in (0, 0, 1, 1):
        stage(store.root, batch, rows(4 * batch, 4 * batch + 1), rows(4 * batch + 2, 4 * batch + 3), **options)()
    table = pb.read_arrow(store.root, metadataColumn="at", **store.options).sort_by("n")
    assert table.select(["n", "k"]).to_pydict() == rows(*range(8)).to_pydict()
    assert all(at["file_path"].endswith(".ffs.zst") for at in table["at"].to_pylist())


@pytest.mark.more
def test_a_commit_that_is_killed_at_any_step_is_finished_by_the_next_run(tmp_path, monkeypatch):
    steps = [(sink, "create_file"), (staging, "move_file"), (staging, "write_sidecar"), (sink, "remove_folder")]
    options = {"partitionColumns": "k"}
    monkeypatch.setattr(staging, "OUTLINED", 0)
    for step in itertools.count():
        folder, calls = tmp_path / str(step), itertools.count()
        stage(folder, 0, rows(0), **options)()

        def dying(function, calls=calls, step=step):
            def call(*arguments):
                if next(calls) == step:
                    raise Killed
                return function(*arguments)

            return call

        with monkeypatch.context() as patch:
            for module, name in (*steps, (LocalDisk, "rm_file")):
                patch.setattr(module, name, dying(getattr(module, name)))
            try:
                stage(folder, 1, rows(1, 2), rows(3), **options)()
                break
            except Killed:
                assert len(set(numbers(folder))) == len(numbers(folder))
        stage(folder, 1, rows(3, 2, 1), **options)()  # Spark may divide the rows differently
        assert numbers(folder) == [0, 1, 2, 3]
        assert hidden(folder) == [f"{QUERY}-1.json"]
        assert len(list(folder.glob("k=*/.*.outline"))) == len(list(folder.glob("k=*/*.ffs")))
    assert step == 10


def test_a_driver_that_wakes_up_late_writes_nothing(tmp_path):
    late = stage(tmp_path, 0, rows(0))
    stage(tmp_path, 0, rows(0))()
    stage(tmp_path, 1, rows(1))()
    with pytest.raises(pb.PbioError, match=r"PBIO_OTHER_BATCH.*at batch 0.*up to 1"):
        late()
    assert (numbers(tmp_path), hidden(tmp_path)) == ([0, 1], [f"{QUERY}-1.json"])


def test_a_batch_that_has_grown_is_refused(tmp_path):
    stage(tmp_path, 3, rows(1))()
    with pytest.raises(pb.PbioError, match="PBIO_OTHER_BATCH"):
        stage(tmp_path, 3, rows(1, 2))()


@pytest.mark.parametrize(("again", "options"), [((1, 2), {"failOnDataLoss": "false"}), ((), {})])
def test_a_batch_with_other_rows_is_skipped_with_a_warning(tmp_path, caplog, again, options):
    stage(tmp_path, 3, rows(1))()
    stage(tmp_path, 3, rows(*again), **options)()
    assert f"with 1 rows, and now has {len(again)}" in caplog.text
    assert numbers(tmp_path) == [1]
    assert "taking the batch as written" in caplog.text


def test_queries_and_batch_writes_share_a_folder_and_its_name(tmp_path):
    save(tmp_path, rows(0), formatName="reading")
    for batch in range(2):
        first, second = (stage(tmp_path, batch, rows(n + batch), query=f"query-{n}") for n in (10, 20))
        second(), first()
    assert numbers(tmp_path) == [0, 10, 11, 20, 21]
    assert {form.name for form in pb.read_formats(tmp_path)} == {"reading"}


def test_only_the_first_batch_without_rows_leaves_a_file(tmp_path):
    for batch in (0, 0, 1):
        stage(tmp_path, batch, rows(), rows())()
    assert (pb.read_arrow(tmp_path).schema.names, len(list(tmp_path.glob("*.ffs")))) == (["n", "k"], 1)
    stage(tmp_path / "other", 0, rows(), rows(1), partitionColumns="k")()
    assert [path.name for path in (tmp_path / "other").glob("k=*")] == ["k=1"]


@pytest.mark.more
def test_a_batch_like_the_last_does_not_list_the_files_but_another_is_checked(tmp_path, monkeypatch):
    stage(tmp_path, 0, rows(0))()
    with monkeypatch.context() as patch:
        patch.setattr(job, "files_there", None)
        stage(tmp_path, 1, rows(1))()
    with pytest.raises(pb.PbioError, match="PBIO_BAD_PARTITIONS"):
        stage(tmp_path, 2, rows(2), partitionColumns="k")
    with pytest.raises(pb.PbioError, match="PBIO_CANNOT_MERGE"):
        stage(tmp_path, 2, rows(2, k=["text"]))
    stage(tmp_path, 2, rows(2, more=[1.5]))()
    assert pb.read_arrow(tmp_path)["more"].to_pylist() == [None, None, 1.5]
    save(tmp_path, rows(3), overwrite=True, partitionColumns="k")
    with pytest.raises(pb.PbioError, match="PBIO_BAD_PARTITIONS"):
        stage(tmp_path, 3, rows(4, more=[1.5]))


def test_a_failed_job_leaves_nothing(tmp_path):
    made = stream_writer(tmp_path, rows().schema)
    made.abort([task(made, 0, [rows(1)], {"streaming.sql.batchId": "0"}), None], 0)
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == []


def test_a_file_that_the_driver_does_not_see_fails_the_batch(tmp_path):
    commit = stage(tmp_path, 0, rows(1))
    next(tmp_path.rglob("*.ffs")).unlink()
    with pytest.raises(pb.PbioError, match="the driver does not see"):
        commit()
    stage(tmp_path, 0, rows(1))()
    assert numbers(tmp_path) == [1]


@pytest.mark.parametrize(
    ("change", "reason"),
    [({"version": 2}, "version 2"), ({"files": [["../x", 1, None]]}, "outside"), ({"staging": 1}, "corrupt")],
)
def test_a_receipt_that_cannot_be_understood_stops_the_query(tmp_path, change, reason):
    stage(tmp_path, 0, rows(1))()
    (receipt,) = (tmp_path / "_streams").iterdir()
    receipt.write_text(json.dumps(json.loads(receipt.read_text()) | change))
    with pytest.raises(pb.PbioError, match=f"PBIO_BAD_LOG.*{reason}"):
        stage(tmp_path, 0, rows(1))()


def test_a_file_system_without_exclusive_creation_is_refused():
    fsspec.register_implementation("plain", type("Plain", (fsspec.AbstractFileSystem,), {"protocol": "plain"}), True)
    with pytest.raises(pb.PbioError, match="PBIO_USE_A_CHANNEL"):
        stream_writer("plain://some/folder", rows().schema)


def test_only_appending_is_supported(on, tmp_path):
    with pytest.raises(pb.PbioError, match="can only append"):
        stream_writer(tmp_path, rows().schema, overwrite=True)
    counts = on.readStream.format("rate").load().groupBy().count().writeStream.format("pbio").outputMode("complete")
    with pytest.raises(AnalysisException, match="can only append"):
        counts.start(str(tmp_path / "out"), checkpointLocation=str(tmp_path / "state"))
