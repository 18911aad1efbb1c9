"""A scan gives Polars, DuckDB and pandas what the same table in memory gives them, and reads no more than it must."""

import operator
import random
import sys
import threading
from datetime import UTC, date, datetime
from decimal import Decimal
from math import inf, nan

import duckdb
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.tables import threads
from pbio_spark.tables.files import table as file_table
from pbio_spark.tables.frames import lazy

VALUES = {
    "n": (pa.int32(), [-3, 0, 7]),
    "x": (pa.float64(), [-0.0, 0.0, 0.1, nan, inf]),
    "f": (pa.float32(), [0.1, 2.5, nan]),
    "s": (pa.string(), ["", "a", "ab", "é"]),
    "d": (pa.date32(), [date(1960, 1, 1), date(2020, 1, 1)]),
    "t": (pa.timestamp("us", "UTC"), [datetime(2020, 1, 1, 0, 0, 0, n, UTC) for n in (0, 1)]),
    "m": (pa.decimal128(9, 2), [Decimal("0.10"), Decimal("2.55")]),
}


@pytest.fixture
def days(tmp_path):
    pbio.write(pa.table({"n": range(40), "day": sorted([*range(4)] * 10)}), tmp_path / "days", partitionColumns="day")
    return tmp_path / "days"


def draw_filter(chance, depth=2):
    if depth and chance.random() < 0.5:
        left, right = draw_filter(chance, depth - 1), draw_filter(chance, depth - 1)
        return chance.choice([left & right, left | right, ~left, left ^ right])
    column = pl.col(name := chance.choice(list(VALUES)))
    first, second = chance.choices(VALUES[name][1], k=2)
    compare = getattr(operator, chance.choice(["eq", "ne", "lt", "le", "gt", "ge"]))
    members = pl.Series(pa.array([first, chance.choice([second, None])], VALUES[name][0])).implode()
    return chance.choice(
        [
            *(compare(column, first), compare(pl.lit(first), column), compare(pl.col("n"), 0.5)),
            *(column.is_null(), column.is_between(pl.lit(first), pl.lit(second), "left"), column.is_in(members)),
            pl.col("s").str.starts_with("a"),
            compare(pl.col("n").cast(pl.Int64), chance.choice([0, 2**40, -(2**40)])),
        ]
    )


@pytest.mark.more
def test_filters_keep_the_rows_that_polars_keeps(tmp_path):
    chance = random.Random(1)
    columns = {name: pa.array(chance.choices([*values, None], k=99), type_) for name, (type_, values) in VALUES.items()}
    pbio.write(rows := pa.table({"id": range(99), **columns}), tmp_path / "rows", maxRecordsPerFile=33)
    frames = pbio.scan(tmp_path / "rows").to_polars(), pl.DataFrame(rows).lazy()
    for _ in range(80):
        test, limit = draw_filter(chance), chance.choice([None, None, None, 40])
        ours, theirs = ((frame.head(limit) if limit else frame).filter(test).collect()["id"] for frame in frames)
        assert ours.to_list() == theirs.to_list(), str(test)


def test_polars_pushes_filters_and_limits_down(days):
    table = pbio.scan(days, maxPartitionBytes=1)
    frame, day = table.to_polars(), pl.col("day")
    next(days.glob("day=3/*.ffs")).unlink()
    simple = day == 1, day.cast(pl.Int64) == 1, day.is_in([1, 7]), day.is_between(1, 1)
    for test in (*simple, (pl.lit(2) > day) & (pl.col("n") // 10 == 1)):
        assert frame.filter(test).select(pl.col("n").sum()).collect().item() == sum(range(10, 20))
    assert frame.head(2).collect()["n"].to_list() == table.head(2)["n"].to_pylist() == [0, 1]
    assert frame.filter(day > 9).collect().schema == frame.collect_schema()
    with pytest.raises(Exception, match="PBIO_PATH_NOT_FOUND"):
        frame.collect()


@pytest.mark.parametrize("engine", ["in-memory", "streaming"])
def test_polars_takes_the_first_rows_of_a_sort(days, engine):
    table, n = pbio.scan(days), pl.col("n")
    for tests in ([], [n < 30], [n / 2 < inf, n / 2 != nan, pl.col("day") == 1]):
        frames = (frame.filter(True, *tests) for frame in (table.to_polars(), pl.LazyFrame(table.to_arrow())))
        ours, theirs = (frame.sort("n", descending=True).head(3).collect(engine=engine).rows() for frame in frames)
        assert ours == theirs != []


def test_polars_filters_by_a_python_function(days):
    pytest.importorskip("cloudpickle")
    is_chosen = pl.col("n").map_elements(lambda n: n.bit_count() == 4, pl.Boolean)
    assert pbio.scan(days).to_polars().filter(is_chosen).sort("n").head(2).collect()["n"].to_list() == [15, 23]


def test_duckdb_pushes_filters_down_through_polars(days):
    trips = pbio.scan(days, maxPartitionBytes=1).to_polars()  # noqa: F841 - DuckDB finds it by its name
    next(days.glob("day=3/*.ffs")).unlink()
    for test in ("day = 1", "day > 0 AND day < 2", "day < 2 AND n >= 10"):
        assert duckdb.sql(f"SELECT sum(n) FROM trips WHERE {test}").fetchall() == [(sum(range(10, 20)),)]
    with pytest.raises(Exception, match="PBIO_PATH_NOT_FOUND"):
        duckdb.sql("SELECT sum(n) FROM trips").fetchall()


def test_polars_and_duckdb_decode_only_their_columns(tmp_path):
    with pbio.open_writer(tmp_path / "a.ffs", {"r": {"n": "int32", "wide": "int64"}}) as writer:
        writer.write({"n": 1, "wide": 2**40})
    frame = pbio.scan(tmp_path, schema=pa.schema({"n": pa.int32(), "wide": pa.int32()})).to_polars()
    assert frame.select("n").collect().item() == 1
    assert duckdb.sql("SELECT n FROM frame").fetchall() == [(1,)]
    with pytest.raises(Exception, match="PBIO_"):
        frame.collect()


def test_a_scan_is_used_again(days):
    trips = pbio.scan(days)
    pbio.write(pa.table({"n": [99], "day": [9]}), days, mode="append", partitionColumns="day")
    assert duckdb.sql("SELECT count(*) FROM trips a JOIN trips b USING (day)").fetchall() == [(400,)]
    assert len(trips.to_polars().join(trips.to_polars(), on="day").collect()) == 400
    assert list(trips.to_pandas()["n"]) == trips.to_arrow()["n"].to_pylist() == list(range(40))


def test_a_notebook_shows_text_as_text(tmp_path):
    pbio.write(pa.table({"<i>": ["<script>", None, *"abcz"]}), tmp_path / "t")
    page = pbio.scan(tmp_path / "t")._repr_html_()
    assert all(text in page for text in ("&lt;i&gt;", "<td>&lt;script&gt;</td>", "<td>null</td>", "first 5 rows"))
    assert "<td>z</td>" not in page


def test_a_long_read_shows_progress(days, monkeypatch, capsys):
    monkeypatch.setattr(lazy, "_QUIET", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    pbio.scan(days, maxPartitionBytes=1).to_arrow()
    assert "reading  75%" in capsys.readouterr().err


def test_the_working_folder_is_read_but_not_written(days, monkeypatch):
    monkeypatch.chdir(days)
    assert len(pbio.read_arrow(".")) == sum(row["records"] for row in pbio.describe("./").versions) == 40
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PATH"):
        pbio.write(pa.table({"n": [1]}), ".", mode="overwrite")


@pytest.mark.more
def test_threads_keep_the_order_of_rows_and_errors(tmp_path, monkeypatch):
    monkeypatch.setattr(file_table, "gains_by_threads", lambda *_: True)
    monkeypatch.setattr(pa, "cpu_count", lambda: 4)
    old = {"r": {"n": "int64", "s": "string"}}
    new = pbio.evolve(old, {"r": {"a": "int64", "b": "int64", "s": "string"}}, changes={"n": "a + b"})
    for number in range(12):
        numbers = range(number * 5000, (number + 1) * 5000)
        with pbio.open_writer(tmp_path / f"{number:02}.ffs", new) as writer:
            writer.write(pa.table({"a": numbers, "b": numbers, "s": list(map(str, numbers))}))
    batches = pbio.read_batches(tmp_path, readerFormat=old, maxPartitionBytes=1, recordsPerBatch=500)
    (tmp_path / "10.ffs").unlink()
    rows = []
    with pytest.raises(pbio.PbioError, match=r"10\.ffs"):
        rows.extend(row for batch in batches for row in batch.to_pylist())
    assert rows == [{"n": 2 * n, "s": str(n)} for n in range(50_000)]


def test_tasks_run_at_once_within_a_bound(monkeypatch):
    monkeypatch.setattr(threads, "AHEAD", 16)
    made, both = [], threading.Barrier(2, timeout=60)

    def task(number):
        if number in (1, 2):
            both.wait()
        for row in range(10):
            made.append(row)
            yield pa.record_batch({"n": [10 * number + row]})

    batches = (batch for started in threads.start_ahead(map(task, range(20)), 2) for batch in started)
    for number, batch in enumerate(batches):
        assert batch["n"][0].as_py() == number
        assert len(made) <= number + 1 + 4 * 2
    assert len(made) == 200


@pytest.mark.parametrize("is_limited", [False, True])
def test_later_tasks_start_before_the_first_batch_unless_the_read_is_limited(is_limited):
    has_started = threading.Event()

    def first():
        yield pa.record_batch({"has_started": [has_started.wait(0.05 if is_limited else 60)]})

    def second():
        has_started.set()
        yield from ()

    tasks = threads.start_ahead([first(), second()], 2, is_limited=is_limited)
    assert next(next(tasks))["has_started"].to_pylist() == [not is_limited]


NARROW = pa.schema({"n": pa.int8()})


@pytest.mark.more
@pytest.mark.parametrize(
    ("options", "rows"),
    [
        ({}, 200),
        ({"columns": []}, 200),
        ({"predicate": "n >= 150"}, 50),
        ({"filter": "{ return input.n < 7; }"}, 7),
        ({"schema": NARROW, "mode": "DROPMALFORMED"}, 128),
        ({"schema": NARROW, "mode": "PERMISSIVE"}, 200),
    ],
)
@pytest.mark.parametrize("channel", [None, "c"])
def test_count_is_the_number_of_rows_that_are_read(tmp_path, channel, options, rows):
    numbers = pa.table({"n": range(200)})
    if channel:
        pbio.ChannelSpace.create(tmp_path).create_channel(channel, numbers.schema).submit(numbers)
    else:
        pbio.write(numbers, tmp_path, mode="append", maxRecordsPerFile=70)
    table = pbio.scan(tmp_path, channel=channel, **options)
    assert table.count() == len(table.to_arrow()) == rows


def test_count_leaves_out_rejected_records(days):
    pbio.write(pa.table({"other": [1.0], "day": [0]}), days, mode="append", partitionColumns="day")
    assert pbio.scan(days, readerFormat={"record": {"n": "int64"}}, onReject="drop").count() == 40


def test_count_reads_no_records_of_indexed_files(days):
    before = COUNTERS["bytesRead"]
    assert (pbio.scan(days).count(), pbio.scan(days, predicate="day = 1").count()) == (40, 10)
    assert COUNTERS["bytesRead"] == before
