"""`pbio convert` gives no rows that a Delta or Iceberg table has deleted, and warns of Delta's files."""

import json
import re
import uuid

import deltalake
import fsspec
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb

VECTOR = {"storageType": "u", "pathOrInlineDv": "ab^-aqEH.-t@S}K{vb[*k^", "sizeInBytes": 34, "cardinality": 1}
ADD, REMOVE, OTHER = {"add": {"path": "a.parquet"}}, {"remove": {"path": "a.parquet"}}, {"add": {"path": "b.parquet"}}
WITH_VECTOR = {"add": {"path": "a.parquet", "deletionVector": VECTOR}}
V2 = f"checkpoint.{uuid.UUID(int=1)}"


@pytest.fixture
def convert(pbio, tmp_path, caplog):
    """Return the converted numbers, or None after a refusal, and the messages."""

    def convert(source):
        output = tmp_path / "out.ffs"
        output.unlink(missing_ok=True)
        caplog.clear()
        ran = pbio("convert", source, "-o", output)
        assert bool(ran.code) == ("PBIO_DELETED_ROWS" in ran.err) == (not output.exists()), ran.err
        return None if ran.code else sorted(pb.read_arrow(output)["n"].to_pylist()), ran.err + caplog.text

    return convert


@pytest.mark.more
@pytest.mark.parametrize("has_checkpoint", [False, True])
def test_a_table_converts_until_rows_are_deleted(convert, tmp_path, has_checkpoint):
    root = tmp_path / "lake/my table"
    deltalake.write_deltalake(root, pa.table({"n": [1, 2, 3], "k": ["a 5%é", "a 5%é", "b"]}), partition_by="k")
    numbers, warning = convert(root)
    assert numbers == [1, 2, 3]
    assert "deltalake" in warning
    table = deltalake.DeltaTable(root)
    table.delete("n = 1")
    if has_checkpoint:
        table.create_checkpoint()
        for commit in root.glob("_delta_log/*0.json"):
            commit.unlink()
    (changed,) = root.glob("k=a*")
    (tmp_path / "link").symlink_to(changed)
    fsspec.filesystem("memory").put(str(root), remote := f"memory://{tmp_path.name}/t", recursive=True)
    for source in (remote, root, root.parent, changed, root / "*/*.parquet", tmp_path / "link"):
        numbers, error = convert(source)
        assert numbers is None
    assert convert(root / "k=b")[0] == [3]
    names = {"pbio": pb, "deltalake": deltalake, "OUTPUT": tmp_path / "hinted.ffs"}
    exec(re.search(r"pbio\.write\(.*OUTPUT\)", error)[0], names)
    assert sorted(pb.read_arrow(names["OUTPUT"])["n"].to_pylist()) == [2, 3]
    deltalake.DeltaTable(root).vacuum(0, dry_run=False, enforce_retention_duration=False)
    assert convert(root)[0] == [2, 3]


def store_table(root, log):
    (root / "_delta_log/_sidecars").mkdir(parents=True)
    pq.write_table(pa.table({"n": [1]}), root / "a.parquet")
    for name, actions in log.items():
        path = root / "_delta_log" / re.sub(r"^\d", lambda version: version[0].zfill(20), name)
        if isinstance(actions, bytes):
            path.write_bytes(actions)
        elif name.endswith(".json"):
            path.write_text("\n".join(map(json.dumps, actions)).replace("ROOT", str(root)))
        else:
            pq.write_table(pa.Table.from_struct_array(pa.array(actions)), path)
    return root


def part(number):
    return f"1.checkpoint.{number:010}.{2:010}.parquet"


REFUSED = {
    "a deletion vector": {"0.json": [ADD], "1.json": [WITH_VECTOR, REMOVE]},
    "a vector in a checkpoint": {"1.checkpoint.parquet": [OTHER, WITH_VECTOR]},
    "a vector in a sidecar": {f"1.{V2}.json": [{"sidecar": {"path": "s"}}], "_sidecars/s": [WITH_VECTOR]},
    "removed by its URI": {"0.json": [ADD], "1.json": [{"remove": {"path": "file:ROOT/%61.parquet"}}]},
    "removed after a checkpoint": {"1.checkpoint.parquet": [ADD], "2.json": [REMOVE]},
    "an expired tombstone": {"0.json": [ADD], "1.json": [REMOVE], "1.checkpoint.parquet": [OTHER]},
    "expired commits": {"1.checkpoint.parquet": [OTHER]},
    "a corrupt checkpoint": {"1.json": [REMOVE], "1.checkpoint.parquet": b"PAR1"},
}
CONVERTED = {
    "restored": {"0.json": [WITH_VECTOR], "1.json": [ADD, REMOVE]},
    "a checkpoint in parts": {part(1): [ADD], part(2): [OTHER, REMOVE]},
    "an unfinished checkpoint": {"0.checkpoint.parquet": [ADD], part(1): [OTHER]},
    "in a sidecar": {f"1.{V2}.parquet": [{"sidecar": {"path": "s"}}], "_sidecars/s": [ADD]},
    "never committed": {"0.json": [OTHER], "0.checkpoint.parquet": [OTHER]},
    "a missing sidecar": {f"1.{V2}.json": [{"sidecar": {"path": "s"}}]},
    "corrupt commits": {"0.json": b"\xff{", "1.json": [[]], "2.json": [{"add": {"path": 1}}]},
}


@pytest.mark.parametrize("name", REFUSED | CONVERTED)
def test_the_log_decides_between_an_error_and_a_warning(convert, tmp_path, name):
    numbers, message = convert(store_table(tmp_path / "t", (REFUSED | CONVERTED)[name]))
    assert numbers == (None if name in REFUSED else [1])
    assert "deltalake" in message


def test_the_file_of_a_deletion_vector_does_not_hide_the_reason(convert, tmp_path):
    (store_table(tmp_path / "t", {"0.json": [WITH_VECTOR]}) / "deletion_vector_1.bin").write_bytes(b"\1")
    assert convert(tmp_path / "t")[0] is None


def test_a_table_inside_another_goes_by_its_own_log(convert, tmp_path):
    store_table(tmp_path / "t", REFUSED["expired commits"])
    assert convert(store_table(tmp_path / "t/inner", {"0.json": [ADD]}))[0] == [1]


@pytest.mark.parametrize(("name", "is_table"), [("v1.metadata.json", True), ("notes.json", False)])
def test_files_below_unreadable_metadata_of_iceberg_are_refused(convert, tmp_path, name, is_table):
    pq.write_to_dataset(pa.table({"n": [1], "k": [1]}), tmp_path / "t/data", ["k"])
    (tmp_path / "t/metadata").mkdir()
    (tmp_path / "t/metadata" / name).write_text("{}")
    numbers, message = convert(tmp_path / "t/data/k=1")
    assert (numbers, "Iceberg" in message) == (None if is_table else [1], is_table)


@pytest.mark.more
def test_an_iceberg_table_converts_until_rows_are_deleted(convert, tmp_path):
    from pyiceberg.catalog import load_catalog

    catalog = load_catalog("lake", uri=f"sqlite:///{tmp_path}/catalog.db", warehouse=f"file://{tmp_path}")
    catalog.create_namespace("db")
    table = catalog.create_table("db.t", pa.schema({"n": pa.int64()}))
    for numbers in ([1, 2], [3]):
        table.append(pa.table({"n": numbers}))
    data = f"{table.location().removeprefix('file://')}/data"
    assert convert(data) == ([1, 2, 3], "")
    with table.update_schema() as update:
        update.rename_column("n", "m")
    assert convert(data)[0] is None
    table = catalog.create_table("db.u", pa.schema({"n": pa.int64()}))
    table.append(pa.table({"n": [1, 2, 3]}))
    data = f"{table.location().removeprefix('file://')}/data"
    table.delete("n = 1")
    numbers, message = convert(data)
    assert (numbers, "pbio.write(table.scan().to_arrow()" in message) == (None, True)
    pb.write(table.scan().to_arrow(), tmp_path / "rows")
    assert sorted(pb.read_arrow(tmp_path / "rows")["n"].to_pylist()) == [2, 3]
    catalog.close()
