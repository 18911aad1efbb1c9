"""Several scans in one query: Spark reuses equal ones, and prunes partitions by the keys of a join."""

import numpy as np
import pytest

import pbio_spark as pbio
from tests.adapter import plan_of, setting
from tests.connectors.bp5.made import make
from tests.engine.pushdown.test_scan import save

DAYS = """SELECT *, int(day % 2) odd FROM VALUES (0, 'a', 'mon'), (1, 'b', 'tue'), (2, 'b', 'tue'), (3, 'c', 'wed'),
    (NULL, 'b', 'tue') AS days(day, name, shift)"""


@pytest.fixture(params=["true", "false"], ids=["adaptive", "static"])
def session(on, request):
    with setting(on, "spark.sql.adaptive.enabled", request.param):
        yield on


def load(spark, path, source="pbio", **options):
    return spark.read.format(source).load(str(path), **options)


def final_plan(frame):
    return plan_of(frame).partition("== Initial Plan ==")[0]


def write_facts(spark, folder, source):
    """Ten rows a day. Whoever reads the days 0 or 3 fails."""
    if source == "bp5":
        for day in range(4):
            (folder / f"day={day}").mkdir(parents=True)
            make(folder / f"day={day}" / "a.bp", [{"id": np.arange(10)}])
    else:
        spark.range(0, 40, 1, 1).selectExpr("id", "int(id % 4) day").write.partitionBy("day").save(str(folder), source)
    facts = load(spark, folder, source, **({"rows": "elements", "variables": "id"} if source == "bp5" else {}))
    for day in (0, 3):
        for file in (folder / f"day={day}").glob("a.bp/data.0" if source == "bp5" else "part-*"):
            file.write_bytes(b"")
    return facts


@pytest.mark.more
@pytest.mark.parametrize(
    ("of_facts", "of_days"), [("pbio", "parquet"), ("parquet", "pbio"), ("pbio", "pbio"), ("bp5", "pbio")]
)
@pytest.mark.release_cases("adaptive-parquet-pbio", "adaptive-pbio-pbio", "static-pbio-parquet", "static-bp5-pbio")
def test_the_keys_of_a_join_prune_partitions(session, tmp_path, of_facts, of_days):
    facts = write_facts(session, tmp_path / "facts", of_facts)
    session.sql(DAYS).write.partitionBy("shift").save(str(tmp_path / "days"), of_days)
    days = load(session, tmp_path / "days", of_days).hint("broadcast")
    for condition, wanted in [("name = 'b'", 20), ("shift = 'tue' AND odd IN (1, 5)", 10), ("name LIKE 'z%'", 0)]:
        assert len(facts.join(days.where(condition), "day").select("id").collect()) == wanted
    with pytest.raises(Exception, match=r"PBIO_|FAILED_READ_FILE"):
        facts.join(days.where("name < 'c'"), "day").select("id").collect()


@pytest.mark.more
def test_pruning_one_join_leaves_the_other_readers_of_a_table_alone(session, tmp_path):
    session.range(40).selectExpr("id", "int(id % 4) day").write.partitionBy("day").save(str(tmp_path / "t"), "pbio")
    load(session, tmp_path / "t").createOrReplaceTempView("facts")
    session.sql(DAYS).repartition(1).localCheckpoint().createOrReplaceTempView("days")
    counts = session.sql(
        """WITH sums AS (SELECT day, count(id) n FROM facts GROUP BY day)
        SELECT /*+ BROADCAST(days) */ 'b', sum(n) FROM sums JOIN days USING (day) WHERE name = 'b' UNION ALL
        SELECT /*+ BROADCAST(days) */ 'c', sum(n) FROM sums JOIN days USING (day) WHERE name = 'c' UNION ALL
        SELECT 'all', sum(n) FROM sums WHERE day IS NOT NULL"""
    )
    assert dict(counts.collect()) == dict(counts.collect()) == {"b": 20, "c": 10, "all": 40}
    assert "dynamicpruning" in final_plan(counts)


@pytest.mark.more
def test_equal_scans_are_read_once_and_others_are_not(session, tmp_path):
    save(tmp_path / "a.ffs", {"n": "long"}, [(n,) for n in range(6)])
    first, second = load(session, tmp_path), load(session, tmp_path)
    save(tmp_path / "b.ffs", {"n": "long"}, [(100,)])

    def sums(left, right):
        both = left.groupBy(left.n < 0).sum("n").union(right.groupBy(right.n < 0).sum("n"))
        return [row[1] for row in both.collect()], "ReusedExchange" in final_plan(both)

    assert sums(first, first) == sums(first, second) == ([15, 15], True)
    assert sums(first.where("n > 1 AND n < 4"), first.where("n < 4").where("n > 1")) == ([5, 5], True)
    assert sums(first.where("n > 1"), first.where("n > 2")) == ([14, 12], False)
    assert sums(first, load(session, tmp_path)) == ([15, 115], False)
    assert sums(second, load(session, tmp_path / "a.ffs", filter="{ return input.n > 4; }")) == ([15, 5], False)


def test_a_subquery_reuses_the_scan_of_a_table_on_a_channel(session, tmp_path):
    pbio.ChannelSpace.create(tmp_path).create_channel("c", {"r": {"n": "long"}}).submit([{"n": 1}, {"n": 2}, {"n": 2}])
    session.sql(f"CREATE TABLE events USING pbio OPTIONS (channel 'c') LOCATION '{tmp_path}'")
    try:
        most = session.sql(
            """WITH counts AS (SELECT n, count(*) times FROM events GROUP BY n)
            SELECT n FROM counts WHERE times = (SELECT max(times) FROM counts)"""
        )
        assert (most.collect(), "ReusedExchange" in plan_of(most)) == ([(2,)], True)
    finally:
        session.sql("DROP TABLE events")
