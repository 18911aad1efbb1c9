"""The hints whose remedies only Spark itself can run."""

import re

import pyarrow as pa
import pytest
from pyspark.sql import functions as sf

import pbio_spark as pbio
from pbio_spark.functions import from_pbio, to_pbio
from pbio_spark.wire.foreign import name_frame
from tests.hints.following import put, read
from tests.spark.by_hand import write
from tests.spark.local import source

pytestmark = pytest.mark.spark


def find_remedy(pattern, call, *arguments):
    with pytest.raises(Exception, match=pattern) as caught:
        call(*arguments)
    return re.search(pattern, str(caught.value))


@pytest.mark.more
def test_the_hinted_statements_reach_a_table_without_the_adapter(spark, tmp_path):
    put({"r": {"x": "int32"}}, {"x": 1})
    found = find_remedy(r"(SELECT \* .*?\)), or (INSERT .* SELECT)", spark.read.format("pbio").load)
    select, insert = (statement.replace("...", str(tmp_path / "in")) for statement in found.groups())
    spark.sql(f"CREATE TABLE t USING pbio OPTIONS (path '{tmp_path / 'in'}')")
    try:
        spark.sql(f"{insert} 2")
        assert sorted(spark.sql(select).collect()) == [(1,), (2,)]
    finally:
        spark.sql("DROP TABLE t")


@pytest.mark.more
def test_the_hinted_schema_and_call_decode_a_column(spark, tmp_path):
    schema = find_remedy("such as '(.*)'", from_pbio, "value", "int")[1]
    options = {"formatStore": str(tmp_path / "store")}
    data = to_pbio(sf.expr("struct(7L n, 'm' unit)"), schema, options)
    call = find_remedy("write (.*)", from_pbio, data, schema, options)[1].replace("{...}", repr(options))
    column = eval(call, {"from_pbio": from_pbio, "data": data, "schema": schema})
    assert spark.range(1, numPartitions=1).select(column).first()[0] == (7, "m")


@pytest.mark.more
def test_the_hinted_functions_keep_a_variant(spark):
    frame = spark.sql("SELECT parse_json('[1]') AS column")
    found = find_remedy(r"write (\S+) and read it with (\w+)", source("in").writer, frame.schema, False)
    pbio.write(frame.selectExpr(f"{found[1]} AS x").toArrow(), "in")
    assert spark.sql(f"SELECT {found[2]}(?)", read()["x"]).first()[0].toPython() == [1]


@pytest.mark.more
@pytest.mark.parametrize("header", ["000000002a", "c3010100000000000080"])
def test_the_hinted_expression_cuts_off_the_frame_of_avro(spark, header):
    expression = re.search("'(.*)'", name_frame(bytes.fromhex(f"{header}0c"))[1])[1]
    assert spark.sql(f"SELECT X'{header}0c' AS value").selectExpr(expression).first()[0] == b"\x0c"


def test_the_hinted_argument_of_register_is_the_session(spark):
    argument = find_remedy(r"register\((.*)\)", pbio.register, 5)[1]
    assert eval(argument, {"SparkSession": type(spark)}) is spark


@pytest.mark.more
def test_the_hinted_partitions_publish_the_events_of_a_producer_in_order(spark):
    pbio.ChannelSpace.create("in").create_channel("c", {"r": {"n": "int64"}})
    options = {"channel": "c", "producerColumn": "p", "sequenceColumn": "n"}
    tasks = [pa.record_batch({"p": ["a", "a"], "n": numbers}) for numbers in ([0, 2], [1, 3])]
    code = find_remedy("in Spark, (.*)", lambda: write("in", *tasks, **options))[1]
    frame = spark.createDataFrame(pa.Table.from_batches(tasks))
    ordered = eval(code, {"df": frame, "producer": "p", "sequence": "n"})
    write("in", *ordered.toArrow().to_batches(), **options)
    assert read(channel="c")["n"] == [0, 1, 2, 3]
