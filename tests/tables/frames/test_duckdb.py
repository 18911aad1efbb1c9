"""`to_duckdb` gives the answers that DuckDB gives on Parquet, and reads no more than a query needs."""

import random
import re
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from math import inf, nan

import duckdb
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest

import pbio_spark as pbio

VALUES = {
    "tiny": (pa.int8(), [-128, 0, 127]),
    "small": (pa.int16(), [-3, 300]),
    "n": (pa.int32(), [-3, 0, 7]),
    "big": (pa.int64(), [-(2**63), 2**53, 2**53 + 1]),
    "x": (pa.float64(), [-inf, -0.0, 0.0, 0.1, nan, inf]),
    "f": (pa.float32(), [0.1, 2.5, nan]),
    "ok": (pa.bool_(), [False, True]),
    "s": (pa.string(), ["", "a", "A", "ab", "é"]),
    "raw": (pa.binary(), [b"", b"a", b"\xff"]),
    "d": (pa.date32(), [date(1960, 1, 1), date.max]),
    "t": (pa.timestamp("us", "UTC"), [datetime(2020, 1, 1, 0, 0, 0, n, UTC) for n in (0, 1)]),
    "wall": (pa.timestamp("us"), [datetime(1969, 1, 1), datetime.max]),
    "span": (pa.duration("us"), [timedelta(0), timedelta(seconds=5)]),
    "m": (pa.decimal128(9, 2), [Decimal("0.10"), Decimal("2.55")]),
    "wide": (pa.decimal128(38, 2), [Decimal("9" * 36), Decimal("-0.01")]),
    "place": (pa.struct({"x": pa.float64()}), [{"x": 1.0}, {"x": nan}, {"x": None}]),
    "marks": (pa.list_(pa.int32()), [[], [1, None]]),
    "prices": (pa.map_(pa.string(), pa.int32()), [[], [("a", 1)]]),
}
SPECIAL = (
    *("d < 'infinity'", "wall >= 'infinity'", "t > '-infinity'", "t > DATE '2020-01-01'", "f = 0.1::DOUBLE"),
    *("n > 0.5", "n NOT IN (0, NULL)", "s LIKE 'a%'", "s COLLATE NOCASE = 'a'", "ok", "x IS DISTINCT FROM 0"),
)


@pytest.fixture(scope="module")
def database(tmp_path_factory):
    """It has the same rows as `ours` and as `theirs`."""
    chance, folder = random.Random(1), tmp_path_factory.mktemp("duckdb")
    columns = {name: pa.array(chance.choices([*values, None], k=99), type_) for name, (type_, values) in VALUES.items()}
    pbio.write(rows := pa.table({"id": range(99), **columns}), folder / "rows", maxRecordsPerFile=33)
    pq.write_table(rows, folder / "rows.parquet", write_statistics=False)  # Parquet's statistics leave NaN out
    with duckdb.connect() as connection:
        connection.sql("SET TimeZone = 'Asia/Tokyo'")
        pbio.scan(folder / "rows").to_duckdb(connection).create_view("ours")
        parquet = connection.read_parquet(str(folder / "rows.parquet"))
        parquet.select("* REPLACE (to_microseconds(span) AS span)").create_view("theirs")
        yield connection


def assert_same(database, query):
    ours, theirs = (
        database.sql(f"SELECT answer::TEXT FROM ({query.replace('ROWS', table)}) answer").fetchall()
        for table in ("ours", "theirs")
    )
    assert ours == theirs, query


@pytest.mark.more
def test_predicates_keep_the_rows_that_they_keep_in_parquet(database):
    chance, tests = random.Random(2), list(SPECIAL)
    for name in (*VALUES, "place.x"):
        texts = database.sql(f"SELECT DISTINCT {name}::TEXT FROM theirs WHERE {name} NOTNULL ORDER BY 1").fetchall()
        constants = [f"$${text}$$" for (text,) in texts]
        tests += [f"{name} {op} {chance.choice(constants)}" for op in ("=", "!=", "<", "<=", ">", ">=")]
        tests += [f"{name} IS NULL", f"{name} NOT IN ({constants[0]}, {constants[1]})"]
    tests += [f"NOT ({chance.choice(tests)} AND {chance.choice(tests)}) OR {chance.choice(tests)}" for _ in range(20)]
    for test in tests:
        assert_same(database, f"SELECT id FROM ROWS WHERE {test}")


@pytest.mark.more
@pytest.mark.parametrize(
    "query",
    [
        "SELECT * FROM ROWS",
        "SELECT count(*) FROM ROWS",
        "SELECT s, n, s AS again FROM ROWS LIMIT 3 OFFSET 40",
        "SELECT id, x FROM ROWS ORDER BY x DESC, id LIMIT 3",
        "SELECT a.id, b.s FROM ROWS a JOIN ROWS b USING (x) WHERE a.n = 7 AND b.f > 1 ORDER BY ALL",
        "SELECT a.id, b.m FROM ROWS a LEFT JOIN ROWS b ON a.id = b.n AND b.ok ORDER BY ALL",
    ],
)
def test_queries_and_joins_with_itself_give_the_answers_of_parquet(database, query):
    assert_same(database, query)


@pytest.fixture
def versions(tmp_path):
    """Three days in two versions. The column `wide` cannot be read as this type."""
    old = {"r": {"km": "float64", "wide": "int64"}}
    new = pbio.evolve(old, {"r": {"m": "float64", "wide": "int64"}}, changes={"km": "m / 1000"})
    for day, (type_, row) in enumerate([(old, {"km": 1.0}), (new, {"m": 2000.0}), (new, {"m": 3000.0})]):
        pbio.write(pa.Table.from_pylist([row | {"wide": 2**40}]), tmp_path / f"day={day}", writeFormat=type_)
    return pbio.scan(tmp_path, readerFormat={"r": {"km": "float64", "wide": "int32"}})


def test_a_query_reads_only_its_columns_and_files(versions, tmp_path):
    trips = versions.to_duckdb()
    next(tmp_path.glob("day=2/*.ffs")).unlink()
    assert duckdb.sql("SELECT km FROM trips WHERE day < 2 AND km > 1").fetchall() == [(2.0,)]
    with pytest.raises(duckdb.Error, match="PBIO_PATH_NOT_FOUND"):
        trips.sum("km").fetchall()
    with pytest.raises(duckdb.Error, match="PBIO_VALUE_BEYOND_TYPE"):
        trips.filter("day = 0").fetchall()


@pytest.mark.parametrize("version", [duckdb.__version__, "3.0.0"])
def test_a_channel_is_queried_many_times_also_by_an_untested_duckdb(tmp_path, monkeypatch, version):
    is_tested = version == duckdb.__version__
    monkeypatch.setattr(duckdb, "__version__", version)
    pbio.ChannelSpace.create(tmp_path).create_channel("c", {"r": {"n": "int64"}}).submit([{"n": 1}, {"n": 2}])
    large = pbio.scan(tmp_path, channel="c").to_duckdb().filter("n > 1")
    assert large.fetchall() == large.union(large).distinct().fetchall() == [(2,)]
    assert ("Filters" in large.explain()) == is_tested


def estimated_rows(scan):
    return int(re.search(r"~([\d,]+) rows?", scan.to_duckdb().explain())[1].replace(",", ""))


@pytest.mark.more
def test_a_join_with_a_small_table_does_not_hold_the_scan_in_memory(tmp_path):
    numbers = pa.array(range(1_500_000))
    pbio.write(pa.table({"station": pc.bit_wise_and(numbers, 255), "x": numbers, "y": numbers}), tmp_path / "t")
    with duckdb.connect(config={"memory_limit": "48MB", "temp_directory": "", "threads": 1}) as connection:
        connection.sql("CREATE TABLE stations AS SELECT range AS station, 'no. ' || range AS name FROM range(256)")
        pbio.scan(tmp_path / "t").to_duckdb(connection).create_view("readings")
        query = "SELECT count(DISTINCT name), max(x + y) FROM readings JOIN stations USING (station)"
        assert connection.sql(query).fetchall() == [(256, 2 * 1_499_999)]


def test_duckdb_gets_the_exact_number_of_rows_from_indexes_and_logs(tmp_path):
    rows = pa.table({"n": range(700)})
    pbio.write(rows, tmp_path / "files", maxRecordsPerFile=300)
    pbio.ChannelSpace.create(tmp_path / "space").create_channel("c", {"r": {"n": "int64"}}).submit(rows)
    (tmp_path / "raw.bin").write_bytes(bytes(8 * 700))
    scans = [
        pbio.scan(tmp_path / "files"),
        pbio.scan(tmp_path / "files", schema=rows.schema, columnNotes="units"),
        pbio.scan(tmp_path / "space", channel="c"),
        pbio.scan(tmp_path / "raw.bin", cHeader="struct r { double x; };"),
    ]
    assert list(map(estimated_rows, scans)) == [700] * 4


def test_the_rows_of_a_file_that_is_not_walked_are_estimated_and_the_answer_is_exact(tmp_path):
    rows = pa.table({"n": range(150_000)})
    with pbio.open_writer(tmp_path / "log.ffs", rows.schema) as writer:
        writer.write(rows)
    scan = pbio.scan(tmp_path / "log.ffs", scanLimit="1k")
    assert estimated_rows(scan) == pytest.approx(150_000, rel=0.01)
    assert scan.to_duckdb().count("*").fetchall() == [(150_000,)]


def test_a_path_that_is_missing_fails_in_the_query(tmp_path):
    relation = pbio.scan(tmp_path / "later", schema=pa.schema({"n": pa.int64()})).to_duckdb()
    with pytest.raises(duckdb.Error, match="PBIO_PATH_NOT_FOUND"):
        relation.fetchall()


def test_a_path_is_no_connection(versions):
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        versions.to_duckdb("trips.db")


def test_a_duckdb_that_would_fail_in_the_second_query_is_refused(versions, monkeypatch):
    monkeypatch.setattr(duckdb, "__version__", "1.4.1")
    with pytest.raises(pbio.PbioError, match="PBIO_MISSING_EXTRA"):
        versions.to_duckdb()
