"""Arrow's unsigned types outside Spark."""

import json

import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb
from tests.c.compilers import needed, run

HEADER = "#include <stdint.h>\nstruct tick { uint64_t time, marks[2]; int32_t n; uint8_t side; };"
WRITER = """#include <stdio.h>
int main(void) {
    struct tick ticks[] = {{1700000000123456789, {0, UINT64_MAX}, 1, 255}, {UINT64_MAX, {1, 2}, -1, 0}};
    fwrite(ticks, sizeof ticks, 1, stdout);
}"""
TIME, LAST = 1700000000123456789, 2**64 - 1
UNSIGNED = {"cHeader": HEADER, "unsignedLongAs": "unsigned"}


@pytest.fixture(scope="module")
def log(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ticks")
    (folder / "ticks.bin").write_bytes(run(needed("gcc"), f"{HEADER}\n{WRITER}", folder))
    return folder / "ticks.bin"


@pytest.mark.more
def test_each_library_gets_the_numbers_and_filters_by_them(log):
    ticks = pb.scan(log, **UNSIGNED)
    assert ticks.schema.types[:2] == [pa.uint64(), pa.list_(pa.field("element", pa.uint64(), nullable=False))]
    assert ticks.to_arrow()["marks"].to_pylist() == [[0, LAST], [1, 2]]
    assert ticks.to_pandas()["time"].tolist() == [TIME, LAST]
    assert ticks.to_polars().filter(pl.col("time") > 2**63).collect()["n"].to_list() == [-1]
    relation = ticks.to_duckdb(duckdb.connect())
    assert relation.filter(f"time < {LAST}").select("epoch_ns(make_timestamp_ns(time::BIGINT))").fetchall() == [(TIME,)]


@pytest.mark.parametrize(
    ("predicate", "wanted"), [(f"time = {LAST}", [LAST]), ("time > -1", [TIME, LAST]), (f"time <= {2**63}", [TIME])]
)
def test_a_predicate_compares_without_a_sign(log, tmp_path, predicate, wanted):
    pb.write(pb.scan(log, **UNSIGNED), tmp_path / "copy")
    for path, options in ((log, UNSIGNED), (tmp_path / "copy", {"unsignedLongAs": "unsigned"})):
        assert pb.read_arrow(path, **options, predicate=predicate)["time"].to_pylist() == wanted


def test_a_schema_takes_unsigned_types_and_no_value_wraps(log):
    def read(column, type_, **options):
        table = pb.read_arrow(log, cHeader=HEADER, schema=pa.schema({column: type_}), **options)
        assert table.schema.types == [type_]
        return table[column].to_pylist()

    assert read("time", pa.uint64()) == [TIME, LAST]
    assert read("side", pa.uint8()) == read("side", pa.uint32()) == [255, 0]
    assert read("n", pa.uint64(), mode="PERMISSIVE") == read("n", pa.uint8(), mode="PERMISSIVE") == [1, None]
    assert read("absent", pa.uint64(), defaults={"absent": LAST}) == [LAST, LAST]
    for column in ("n", "time"):
        with pytest.raises(pb.PbioError, match="PBIO_VALUE_BEYOND_TYPE"):
            read(column, pa.uint32())


@pytest.mark.more
def test_versions_nulls_and_folders_meet_in_unsigned_columns(tmp_path):
    old = pb.Format.from_c("struct r { unsigned time; };")
    changes = {"time": "time == UINT64_MAX ? UINT32_MAX : time"}
    new = pb.evolve(old, {"r": {"time": "uint64", "size": "*uint64"}}, changes=changes)
    pb.write(pa.table({"time": [5]}), tmp_path / "day=200", writeFormat=old)
    rows = pa.table({"time": pa.array([LAST, 7], pa.uint64()), "size": pa.array([LAST, None], pa.uint64())})
    pb.write(rows, tmp_path / "day=201", writeFormat=new)
    schema = pa.schema({"time": pa.uint64(), "size": pa.uint64(), "day": pa.uint8()})
    table = pb.read_arrow(tmp_path, schema=schema, readerFormat="oldest")
    assert table["time"].to_pylist() == [5, 2**32 - 1, 7]
    assert table["day"].to_pylist() == [200, 201, 201]
    sizes = pb.scan(tmp_path, unsignedLongAs="unsigned", columns=["size"]).to_pandas()["size"]
    assert (sizes.isna().tolist(), sizes[1]) == ([True, False, True], LAST)


def test_convert_writes_unsigned_columns(pbio, log, tmp_path):
    flags = ("--c-header", HEADER, "--unsigned-long-as", "unsigned")
    for output in ("t.parquet", "t.jsonl", "t.csv", "t.ffs"):
        pbio("convert", log, *flags, "-o", tmp_path / output)
    pbio("convert", tmp_path / "t.ffs", *flags[2:], "--all", "-o", tmp_path / "all")
    for table in map(pq.read_table, (tmp_path / "t.parquet", tmp_path / "all" / "tick")):
        assert table["time"].equals(pa.chunked_array([[TIME, LAST]], pa.uint64()))
    assert json.loads((tmp_path / "t.jsonl").read_text().splitlines()[1])["time"] == LAST
    assert (tmp_path / "t.csv").read_text().splitlines()[2].startswith(f"{LAST},")


@pytest.mark.more
def test_spark_refuses_unsigned_and_takes_the_hinted_values(spark, log):
    from pbio_spark.functions import from_pbio

    for reader in (spark.read, spark.read.schema("n INT"), spark.readStream):
        with pytest.raises(Exception, match=r"(?s)PBIO_BAD_OPTION.*unsignedLongAs=decimal.*unsignedLongAs=long"):
            reader.format("pbio").options(**UNSIGNED).load(str(log)).collect()
    with pytest.raises(pb.PbioError, match="PBIO_BAD_OPTION"):
        from_pbio("value", "n INT", UNSIGNED)
    for kind, wanted in (("decimal", [TIME, LAST]), ("long", [TIME])):
        frame = spark.read.format("pbio").options(cHeader=HEADER, unsignedLongAs=kind, mode="DROPMALFORMED")
        assert [row.time for row in frame.load(str(log), cSkipFields="marks").collect()] == wanted
