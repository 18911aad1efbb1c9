"""Ordinary queries through the JVM adapter: the answers are those without it, and those of Parquet."""

import os
import random
import subprocess
import sys
import threading
import zipfile
from functools import reduce

import numpy as np
import pytest
from chispa import assert_df_equality
from pyspark.errors import AnalysisException
from pyspark.sql import DataFrame

import pbio_spark as pb
from pbio_spark.spark import session
from pbio_spark.spark.adapter import jar
from tests.adapter import plan_of, setting
from tests.conftest import ROOT
from tests.connectors.bp5.made import make
from tests.engine.pushdown.table import ROWS, predicate
from tests.engine.pushdown.test_scan import save
from tests.pages import manual
from tests.pages.guides import blocks_in_folder
from tests.selection import LONG
from tests.spark.test_session import on_free_port


def load(spark, path, source="pbio", **options):
    return spark.read.format(source).load(str(path), **options)


def plain(spark, path, source="pbio", **options):
    with setting(spark, session.ADAPTER, "false"):
        return load(spark, path, source, **options)


def firsts(frame):
    return sorted(row[0] for row in frame.collect())


@pytest.mark.more
def test_random_queries(on, table, tmp_path):
    plain(on, table).write.parquet(str(tmp_path / "copy"))
    # Parquet's own statistics lose NaN and -0.0.
    with setting(on, "spark.sql.parquet.filterPushdown", "false"):
        rng, rows = random.Random(2), pb.read_arrow(table).to_pylist()
        frames = load(on, table), plain(on, table).cache(), on.read.parquet(str(tmp_path / "copy"))
        for _ in range(20 if LONG else 1):
            asked = [predicate(rng) for _ in range(16)]
            shown = ["seq", "to_json(struct(hops.ms, place.name))", "string(load)"]
            ours, *others = (
                reduce(
                    DataFrame.union, (one.where(text).selectExpr(str(n), *shown) for n, (text, _) in enumerate(asked))
                ).toDF("query", "seq", "nested", "load")
                for one in frames
            )
            ours = ours.localCheckpoint()
            for other in others:
                assert_df_equality(ours, other, ignore_row_order=True)
            wanted = {(n, row["seq"]) for n, (_, meaning) in enumerate(asked) for row in rows if meaning(row)}
            assert {row[:2] for row in ours.collect()} == wanted
    frames[1].unpersist()


@pytest.mark.more
def test_explain_shows_what_is_pushed(on, table):
    frame = load(on, table)
    plan = plan_of(frame.where("day = 1 AND place.x < 0 AND length(host) = 1").select("hops.ms").limit(3))
    assert all(part in plan for part in ("day = 1", "place.x < 0", "ColumnarToRow", "hops:array<struct<ms:int>>")), plan
    assert "PushedLimit" not in plan
    assert "PushedLimit: 3" in plan_of(frame.where("day = 1").limit(3))
    assert "COUNT(*)" in plan_of(frame.where("day = 1").groupBy().count())
    assert "Broadcast" in plan_of(on.range(10**9).withColumnRenamed("id", "seq").join(frame, "seq"))
    assert "Pushed" not in plan_of(plain(on, table).where("day = 1"))


@pytest.mark.more
def test_counts_and_limits(on, table):
    frame = load(on, table, recordsPerBatch=7)
    assert [frame.where(text).count() for text in ("true", "day = 1", "day = 9", "seq < 5")] == [
        6 * ROWS,
        2 * ROWS,
        0,
        5,
    ]
    assert (frame.limit(50).count(), len(frame.where("seq >= 200").take(30))) == (50, 30)
    assert frame.where("day = 9").collect() == []


@pytest.mark.more
def test_collations_are_left_to_spark(on, table):
    frame = on.read.format("pbio").schema("seq LONG, host STRING COLLATE UTF8_LCASE").load(str(table))
    wanted = pb.read_arrow(table, predicate="host = 'ab'").column("seq").to_pylist()
    assert firsts(frame.where("host = 'AB'")) == sorted(wanted) != []


@pytest.mark.more
@pytest.mark.parametrize("schema", [None, "seq LONG"])
def test_a_frame_is_right_each_time_and_keeps_its_files(on, tmp_path, schema):
    save(tmp_path / "a.ffs", {"seq": "long"}, [(n,) for n in range(5)])
    frame = load(on, tmp_path, schema=schema)
    assert firsts(frame.where("seq = 3")) == [3]
    save(tmp_path / "b.ffs", {"seq": "long"}, [(3,)])
    assert frame.count() == 5
    assert firsts(frame.where("seq = 3").union(frame.where("seq = 4"))) == [3, 4]
    assert firsts(frame.where("seq < 3").join(frame.where("seq > 1"), "seq")) == [2]


@pytest.mark.more
def test_tables_keep_their_options_and_partitions(on, tmp_path):
    options = "OPTIONS (machine 'sparc', predicate 'id <> 2')"
    select = "SELECT id, int(id % 2) day FROM range(4)"
    on.sql(f"CREATE TABLE pushed USING pbio {options} PARTITIONED BY (day) LOCATION '{tmp_path}/t' AS {select}")
    try:
        on.sql("INSERT INTO pushed VALUES (7, 1)")
        assert firsts(on.sql("SELECT id FROM pushed")) == [0, 1, 3, 7]
    finally:
        on.sql("DROP TABLE pushed")
    assert {form.byte_order for form in pb.read_formats(tmp_path / "t" / "day=1")} == {"big"}
    on.sql(select).write.format("pbio").mode("append").partitionBy("day").save(str(tmp_path / "saved"))
    assert pb.read_arrow(tmp_path / "saved" / "day=1").to_pydict() == {"id": [1, 3]}


@pytest.mark.more
def test_the_options_without_the_adapter_and_the_time_zone_with_it(on, table):
    frame = plain(on, table, columns="place.x,seq", predicate="day = 0 AND seq < 2")
    assert [row.asDict(True) for row in frame.collect()] == [{"place": {"x": -n}, "seq": n} for n in (0, 1)]
    with pytest.raises(AnalysisException, match="PBIO_BAD_OPTION"):
        plain(on, table, columns="seq", schema="host STRING").collect()
    with setting(on, "spark.sql.session.timeZone", "GMT+2"):
        assert firsts(load(on, table, columns="seq", predicate="at = '2026-03-01 05:00'").where("seq > 0")) == [3]


@pytest.mark.more
def test_channels(on, tmp_path):
    space = pb.ChannelSpace.create(str(tmp_path))
    rows = on.range(0, 200_000, 1, 1).selectExpr("id seq", "id / 2 x", "string(id) s")
    space.create_channel("c", rows.schema)
    rows.write.format("pbio").mode("append").option("channel", "c").save(space.root)
    frame = load(on, space.root, channel="c")
    assert frame.count() == 200_000
    space.channel("c").submit({"seq": -1, "x": 0.0, "s": ""})
    assert firsts(frame.where("seq < 2").select("s")) == ["0", "1"]
    assert firsts(plain(on, space.root, channel="c", predicate="seq < 1", columns="s")) == ["", "0"]
    # Neither a count nor a block that is skipped is read.
    largest = max((tmp_path / "data").rglob("*.*"), key=os.path.getsize)
    with largest.open("r+b") as file:
        file.seek(largest.stat().st_size // 2)
        file.write(b"\xff" * 1000)
    assert (frame.count(), firsts(frame.where("x > 99999").select("seq"))) == (200_000, [199_999])
    with pytest.raises(Exception, match="PBIO_CHECKSUM"):
        frame.where("s <> ''").count()


@pytest.mark.more
def test_bp5(on, tmp_path):
    for seed in (1, 2):
        blocks = [((50 * n,), np.arange(50 * n, 50 * n + 50)) for n in range(2)]
        (tmp_path / f"seed={seed}").mkdir()
        make(
            tmp_path / f"seed={seed}" / "a.bp",
            [{"t": step, "id": ((100,), blocks), "x": np.ones(100)} for step in range(3)],
        )
    elements = {"rows": "elements", "variables": "id,x"}
    for options, text, shown in [
        ({}, "seed = 2 AND step > 0", ["t", "step"]),
        (elements, "id >= 98 AND step <> 1 OR index = 0 AND seed = 1", ["index", "x", "seed"]),
        (elements, "id < 2 AND index > 0", ["step"]),
        ({"rows": "blocks"}, "step = 2", ["variable"]),
    ]:
        ours, theirs = (how(on, tmp_path, "bp5", **options).where(text) for how in (load, plain))
        assert_df_equality(ours.select(shown), theirs.select(shown), ignore_row_order=True)
        assert ours.count() > 0
    os.truncate(tmp_path / "seed=1" / "a.bp" / "data.0", 0)
    frame = load(on, tmp_path, "bp5", **elements)
    assert (frame.where("seed = 2 AND id = 7").count(), frame.where("id > 100").count()) == (3, 0)
    assert firsts(load(on, tmp_path, "bp5").select("t")) == [0, 0, 1, 1, 2, 2]


@pytest.mark.more
def test_a_checkpoint_serves_with_and_without_the_adapter(on, tmp_path):
    space = pb.ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("c", pb.parse_record({"r": {"seq": "long"}}))
    for number, is_on in enumerate(("false", "true", "false")):
        save(tmp_path / "in" / f"{number}.ffs", {"seq": "long", "n": "int"}, [(number, 1), (10 + number, 1), (9, 0)])
        with setting(on, session.ADAPTER, is_on):
            stream = (
                on.readStream.format("pbio").schema("seq LONG, n INT").load(str(tmp_path / "in"), predicate="n = 1")
            )
            writer = stream.where("seq < 10").select("seq").writeStream.format("pbio").trigger(availableNow=True)
            writer.start(space.root, channel="c", checkpointLocation=str(tmp_path / "state")).awaitTermination()
    assert firsts(load(on, space.root, channel="c")) == [0, 1, 2]


def test_other_threads_have_the_adapter_and_rows_give_the_same(on, table):
    plans = []
    thread = threading.Thread(target=lambda: plans.append(plan_of(load(on, table).select("seq"))))
    thread.start()
    thread.join()
    assert "ReadSchema: struct<seq:bigint>" in plans[0]
    with setting(on, "spark.pbio.adapter.columnar", "false"):
        frame = load(on, table).where("seq < 2").select("seq")
        assert ("ColumnarToRow" in plan_of(frame), firsts(frame)) == (False, [0, 1])
        assert frame.limit(5).count() == 2


@pytest.mark.more
def test_it_steps_back_where_it_does_not_compile(on, monkeypatch, tmp_path, caplog):
    monkeypatch.setenv("ECODE_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setattr(session, "_registered", {})
    sources = jar.read_sources()

    def without(name):
        return lambda: {own: text.replace(name, "Gone") for own, text in sources.items()}

    monkeypatch.setattr(jar, "read_sources", without("ArrowPythonRunner"))
    with zipfile.ZipFile(made := jar.adapter_jar()) as archive:
        names = [name.rpartition("/")[2] for name in archive.namelist()]
    assert ("Relay.class" in names, "Columnar.class" in names) == (True, False)
    made.unlink()
    monkeypatch.setattr(jar, "read_sources", without("PythonTable"))
    assert (pb.register(on), pb.register(on), caplog.text.count("PBIO_NO_ADAPTER")) == (False, False, 1)


CONNECT = """
import sys
from pyspark.sql import SparkSession
import pbio_spark as pbio

spark = pbio.spark_session(SparkSession.builder.remote("local[1]"))
frame = spark.read.format("pbio").load(sys.argv[1], recordsPerBatch=7)
some = frame.where("day = 0 AND seq < 3").select("seq", "hops.ms")
assert [tuple(row) for row in some.collect()] == [(0, []), (1, [1]), (2, [2, 2])]
assert frame.count() == 240
some.explain()
"""


@pytest.mark.more
@pytest.mark.spark
def test_through_connect(table, tmp_path):
    known = {name: value for name, value in os.environ.items() if not name.startswith(("PYSPARK_", "SPARK_CONF"))}
    paths = os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH"))))
    more = {"PYTHONPATH": paths, "PYSPARK_PYTHON": sys.executable, "SPARK_LOCAL_IP": "127.0.0.1"}
    command = [sys.executable, "-c", on_free_port(CONNECT), table]
    ran = subprocess.run(command, env=known | more, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr
    assert all(part in ran.stdout for part in ("ColumnarToRow", "seq < 3"))


@pytest.mark.more
def test_the_examples_of_the_page(on, tmp_path):
    known = manual.run_examples(blocks_in_folder(tmp_path, "spark.md", "Reading less"), {"spark": on})
    assert firsts(known["busy"]) == list(range(906, 1000, 7))
