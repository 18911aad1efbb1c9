"""The engines' own filters, joins and groups find every string of a swept file, also in frames that are kept."""

import random
from collections import Counter

import duckdb
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading import planner
from pbio_spark.tables.files import table as file_table

# A view holds up to 12 bytes itself, and a kernel copies up to 32 at once.
TEXTS = [None, *("x" * size for size in (0, 1, 3, 4, 5, 11, 12, 13, 31, 32, 33, 70)), "é" * 6, "é" * 7, "x" * 12 + "y"]


@pytest.fixture
def texts(tmp_path, monkeypatch):
    """The strings of a folder. Other bytes follow each in its record."""
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    monkeypatch.setattr(file_table, "gains_by_threads", lambda *_: True)
    chance = random.Random(1)
    texts = chance.choices(TEXTS, k=30_000)
    rows = pa.table({"n": range(len(texts)), "s": texts, "after": [str(chance.random()) for _ in texts]})
    pbio.write(rows, tmp_path / "t", maxRecordsPerFile=10_000)
    return texts


@pytest.mark.parametrize("engine", ["in-memory", "streaming"])
def test_polars_compares_joins_and_groups_them(tmp_path, texts, engine):
    counts = Counter(texts)
    frame = pbio.scan(tmp_path / "t", recordsPerBatch=700, maxPartitionBytes=1).to_polars()
    assert frame.collect_schema()["s"] == pl.String
    assert dict(frame.group_by("s").len().collect(engine=engine).rows()) == counts
    keys = pl.LazyFrame({"s": TEXTS})
    assert frame.join(keys, on="s").collect(engine=engine).height == len(texts) - counts[None]
    kept = frame.collect(engine=engine)
    for text in TEXTS[1:]:
        assert frame.filter(pl.col("s") == text).collect(engine=engine).height == counts[text]
        assert kept.filter(pl.col("s") == text).height == counts[text]
    assert kept["s"].to_list() == texts
    assert frame.head(1000).collect(engine=engine)["s"].to_list() == texts[:1000]


def test_polars_takes_a_column_of_only_short_strings(tmp_path):
    """Their views have no other buffer, on which some versions of pyarrow crash."""
    pbio.write(pa.table({"s": ["a", None, ""]}), tmp_path / "t")
    assert pbio.scan(tmp_path / "t").to_polars().collect()["s"].to_list() == ["a", None, ""]


def test_duckdb_compares_joins_and_groups_them(tmp_path, texts):
    counts, connection = Counter(texts), duckdb.connect()
    pbio.scan(tmp_path / "t").to_duckdb(connection).create_view("t")
    connection.register("keys", pa.table({"s": TEXTS}))
    assert dict(connection.execute("SELECT s, count(*) FROM t GROUP BY s").fetchall()) == counts
    assert connection.execute("SELECT count(*) FROM t JOIN keys USING (s)").fetchall() == [(len(texts) - counts[None],)]


def test_arrow_keeps_its_type_and_its_size_of_batches(tmp_path, texts):
    scan = pbio.scan(tmp_path / "t", recordsPerBatch=5000)
    scan.to_polars().collect()
    batches = list(pa.RecordBatchReader.from_stream(scan))
    assert {batch["s"].type for batch in batches} == {pa.string()}
    assert max(map(len, batches)) <= 5000
    assert pa.Table.from_batches(batches)["s"].to_pylist() == texts


def test_polars_gets_no_bytes_that_are_not_utf_8(tmp_path, texts):
    with pbio.open_writer(tmp_path / "a.ffs", {"row": {"s": "string"}}, checksums=False) as writer:
        writer.write({"s": "bad" if number == 20_000 else "ok"} for number in range(30_000))
    (tmp_path / "a.ffs").write_bytes((tmp_path / "a.ffs").read_bytes().replace(b"bad\0", b"b\xffd\0"))
    with pytest.raises(Exception, match="record 20000"):
        pbio.scan(tmp_path / "a.ffs").to_polars().collect()
    assert pbio.scan(tmp_path / "a.ffs", mode="DROPMALFORMED").to_polars().collect().height == 29_999
