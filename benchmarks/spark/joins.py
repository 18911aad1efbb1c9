"""Joins and aggregates on the tables of TPC-H: the same text for Parquet and PBIO, both written by Spark.

`tpchgen-cli` makes the rows, at the scale factor `PBIO_BENCH_SCALE`. The queries are not those of TPC-H, but of their
kinds. Each run loads its tables, and both sources must give the same answer.
"""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any

import pbio_spark as pbio
from benchmarks import Row, in_turns
from benchmarks.spark.spark_scan import session

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

SCALE = os.environ.get("PBIO_BENCH_SCALE", "1")
SOURCES, REPEATS = ("pbio", "parquet"), 3
TABLES = ("lineitem", "orders", "customer", "part", "supplier", "nation", "region")

SALES = "SELECT l_partkey, l_quantity, l_extendedprice, int(date_format(l_shipdate, 'yyyyMM')) month FROM lineitem"
MONTHS = "SELECT DISTINCT month, month div 100 year, (month % 100 + 2) div 3 quarter FROM sales"
"""A star: facts in a partition for each month, and a dimension that says which of them a query needs."""

SMALL = {
    f"small{n}": f"SELECT s_suppkey id, s_nationkey nation, if(s_suppkey % {n + 2} > 0, s_name, NULL) name, "
    f"if(s_suppkey % {n + 3} > 0, s_acctbal, NULL) balance FROM supplier"
    for n in range(12)
}

NET = "l_extendedprice * (1 - l_discount)"
QUERIES = {
    "sums of decimals by two flags": f"""
        SELECT l_linestatus, l_returnflag, count(*), sum(l_quantity), avg(l_quantity), sum(l_extendedprice),
            avg(l_extendedprice), avg(l_discount), sum({NET}), sum({NET} * (1 + l_tax))
        FROM lineitem WHERE l_shipdate < DATE '1998-10-01' GROUP BY ALL""",
    "a sum over 2 % of the rows": """
        SELECT sum(l_discount * l_extendedprice) FROM lineitem
        WHERE l_shipdate BETWEEN '1996-01-01' AND '1996-12-31' AND l_discount BETWEEN 0.02 AND 0.04
            AND l_quantity > 26""",
    "the top ten of a join of three tables": f"""
        SELECT o_orderkey, o_orderdate, sum({NET}) net
        FROM orders JOIN customer ON o_custkey = c_custkey JOIN lineitem ON l_orderkey = o_orderkey
        WHERE c_mktsegment = 'MACHINERY' AND o_orderdate < DATE '1995-06-01' AND l_shipdate >= DATE '1995-06-01'
        GROUP BY ALL ORDER BY net DESC, o_orderkey LIMIT 10""",
    "a join of eight tables": f"""
        SELECT year(o_orderdate), sum(if(seller.n_name = 'JAPAN', {NET}, 0)) / sum({NET})
        FROM part JOIN lineitem ON l_partkey = p_partkey JOIN supplier ON l_suppkey = s_suppkey
            JOIN orders ON l_orderkey = o_orderkey JOIN customer ON o_custkey = c_custkey
            JOIN nation buyer ON c_nationkey = buyer.n_nationkey JOIN region ON buyer.n_regionkey = r_regionkey
            JOIN nation seller ON s_nationkey = seller.n_nationkey
        WHERE r_name = 'ASIA' AND p_type = 'SMALL PLATED TIN' AND o_orderdate BETWEEN '1993-01-01' AND '1994-12-31'
        GROUP BY ALL""",
    "one month joined with a dimension": f"""
        SELECT startswith(p_type, 'LARGE'), sum({NET}) FROM lineitem JOIN part ON l_partkey = p_partkey
        WHERE l_shipdate BETWEEN '1997-03-01' AND '1997-03-31' GROUP BY ALL""",
    "one aggregate used twice": f"""
        WITH turnover AS (
            SELECT l_suppkey, sum({NET}) net FROM lineitem
            WHERE l_shipdate BETWEEN '1994-04-01' AND '1994-06-30' GROUP BY ALL)
        SELECT s_name, s_address, s_phone, net FROM turnover JOIN supplier ON l_suppkey = s_suppkey
        WHERE net = (SELECT max(net) FROM turnover)""",
    "one table read twice": """
        SELECT c_name, o_orderkey, o_orderdate, o_totalprice, sum(l_quantity)
        FROM customer JOIN orders ON o_custkey = c_custkey JOIN lineitem ON l_orderkey = o_orderkey
        WHERE o_orderkey IN (SELECT l_orderkey FROM lineitem GROUP BY ALL HAVING sum(l_quantity) > 305)
        GROUP BY ALL ORDER BY o_totalprice DESC, o_orderkey LIMIT 50""",
    "a star join on partitions": """
        SELECT p_brand, sum(l_quantity), sum(l_extendedprice)
        FROM sales JOIN months USING (month) JOIN part ON l_partkey = p_partkey
        WHERE year = 1995 AND quarter = 2 GROUP BY ALL""",
    "a join of twelve small tables with nulls": "SELECT count(small0.name), sum(small11.balance) FROM small0"
    + "".join(f" LEFT JOIN {name} USING (id)" for name in list(SMALL)[1:]),
    "a union of them": "SELECT nation, count(name), sum(balance) FROM ({}) GROUP BY ALL".format(
        " UNION ALL ".join(f"SELECT * FROM {name}" for name in SMALL)
    ),
}


def rows() -> Iterator[Row]:
    spark = session()
    pbio.register(spark)
    totals = dict.fromkeys(SOURCES, 0.0)
    with tempfile.TemporaryDirectory() as folder:
        write_tables(spark, Path(folder))
        for name, text in QUERIES.items():
            answers: list[Any] = []
            runs = {source: partial(run_query, spark, Path(folder), source, text, answers) for source in SOURCES}
            seconds = in_turns(runs, REPEATS, choose=median)
            if not answers[0] or any(answer != answers[0] for answer in answers):
                raise ValueError(f"the answers to {name!r} differ, or are empty")
            totals = {source: totals[source] + seconds[source] for source in SOURCES}
            yield Row(name, "Parquet", seconds["pbio"], seconds["parquet"])
    spark.stop()
    yield Row("all ten", "Parquet", totals["pbio"], totals["parquet"], goal=1.1)


def write_tables(spark: SparkSession, folder: Path) -> None:
    command = ["tpchgen-cli", "parquet", "-s", SCALE, f"--tables={','.join(TABLES)}", f"--output-dir={folder}"]
    subprocess.run(command, check=True, capture_output=True)
    queries = {name: f"SELECT * FROM parquet.`{folder / name}.parquet`" for name in TABLES}
    for name, text in (queries | {"sales": SALES, "months": MONTHS} | SMALL).items():
        frame = spark.sql(text)
        frame.createOrReplaceTempView(name)
        writer = frame.repartition("month").write.partitionBy("month") if name == "sales" else frame.write
        for source in SOURCES:
            writer.format(source).mode("append").save(str(folder / source / name))


def run_query(spark: SparkSession, folder: Path, source: str, text: str, answers: list[Any]) -> None:
    for name in {*TABLES, *SMALL, "sales", "months"} & set(re.findall(r"\w+", text)):
        spark.read.format(source).load(str(folder / source / name)).createOrReplaceTempView(name)
    answers.append(sorted(spark.sql(text).collect()))
