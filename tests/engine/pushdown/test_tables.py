"""Tables and writes through the adapter, where Parquet has nothing to compare with: options, channels and BP5."""

import pytest
from pyspark.errors import AnalysisException
from pyspark.sql import Observation
from pyspark.sql import functions as sf

import pbio_spark as pbio
from pbio_spark.spark.session import ADAPTER
from tests.adapter import setting
from tests.connectors.bp5.made import make


@pytest.fixture
def sql(on):
    yield lambda text: sorted(map(tuple, on.sql(text).collect()))
    for name in ("t", "u"):
        on.sql(f"DROP TABLE IF EXISTS {name}")


@pytest.fixture
def space(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", {"r": {"id": "long"}})
    return space


@pytest.mark.more
def test_a_table_on_a_channel_only_grows(on, sql, space):
    definition = f"USING pbio OPTIONS (channel 'c') LOCATION '{space.root}' AS SELECT * FROM range(2)"
    sql(f"CREATE TABLE t {definition}")
    sql("INSERT INTO t VALUES (2)")
    for text, code in [
        (f"CREATE TABLE u {definition}", "PBIO_NOT_EMPTY"),
        (f"CREATE OR REPLACE TABLE t {definition}", "PBIO_BAD_OPTION"),
        ("INSERT OVERWRITE t VALUES (3)", "PBIO_BAD_OPTION"),
        ("TRUNCATE TABLE t", "PBIO_UNSUPPORTED_OPERATION"),
    ]:
        with pytest.raises(AnalysisException, match=code):
            sql(text)
    for mode in ("error", "ignore"):
        with pytest.raises(AnalysisException, match=r'(?s)PBIO_BAD_OPTION.*mode\("append"\)'):
            on.range(9).write.save(space.root, "pbio", mode, channel="c")
    assert sql("SELECT * FROM t") == [(0,), (1,), (2,)]


@pytest.mark.more
@pytest.mark.parametrize("column", ["input_file_name()", "_metadata.file_name"])
def test_only_files_of_records_have_names(on, space, tmp_path, column):
    make(tmp_path / "a.bp", [{"id": 1}])
    space.channel("c").submit({"id": 1})
    channel = on.read.load(space.root, "pbio", channel="c")
    for frame in (channel, on.read.load(str(tmp_path / "a.bp"), "bp5")):
        with pytest.raises(AnalysisException, match=r"(?s)PBIO_UNSUPPORTED_OPERATION.*metadataColumn"):
            frame.selectExpr(column).collect()
    on.range(2).write.save(str(tmp_path / "ä b"), "pbio", compression="zstd")
    named = on.read.load(str(tmp_path / "ä b"), "pbio").selectExpr("id", f"{column} AS file")
    ((name,),) = named.join(channel, "id").select("file").collect()
    assert name.endswith(".ffs.zst")
    assert name.startswith((f"file://{tmp_path}/ä%20b/part-", "part-"))


@pytest.mark.more
def test_each_row_has_the_name_of_its_own_file(on, tmp_path):
    on.range(0, 90, 1, 1).write.save(str(tmp_path / "rows"), "pbio", maxRecordsPerFile=30)
    frame = on.read.load(str(tmp_path / "rows"), "pbio", metadataColumn="origin", recordsPerBatch=7)
    base = sf.udf(lambda path: path.rpartition("/")[2])
    names = frame.select(base(sf.input_file_name()), "_metadata.file_name", base("origin.file_path")).collect()
    assert [len(set(row)) for row in names] == [1] * 90
    assert [row[1] for row in frame.groupBy(sf.input_file_name()).count().collect()] == [30] * 3


@pytest.mark.more
def test_a_table_like_another_has_its_options(sql, tmp_path):
    sql("CREATE TABLE t (id INT) USING pbio OPTIONS (machine 'sparc')")
    sql(f"CREATE TABLE u LIKE t LOCATION '{tmp_path}/u'")
    sql("INSERT INTO u VALUES (1)")
    assert [form.byte_order for form in pbio.read_formats(tmp_path / "u")] == ["big"]


@pytest.mark.more
def test_a_table_is_not_replaced_while_the_adapter_is_switched_off(on, sql):
    sql("CREATE TABLE t USING pbio AS SELECT 1")
    with setting(on, ADAPTER, "false"), pytest.raises(AnalysisException, match="PBIO_NO_PATH"):
        sql("CREATE OR REPLACE TABLE t USING pbio AS SELECT 2")
    assert sql("SELECT * FROM t") == [(1,)]


@pytest.mark.more
def test_a_new_session_is_guarded_and_a_save_runs_its_query_once(on, sql, tmp_path):
    sql("CREATE TABLE t USING pbio AS SELECT 1 id")
    other = on.newSession()
    other.conf.set(ADAPTER, "true")
    with pytest.raises(AnalysisException, match="PBIO_UNSUPPORTED_OPERATION"):
        other.sql("ALTER TABLE t RENAME COLUMN id TO n")
    calls, observation = on.sparkContext.accumulator(0), Observation()
    rows = on.range(5).select(sf.udf(lambda n: calls.add(1) or n, "long")("id").alias("n"))
    rows.observe(observation, sf.max("n").alias("most")).write.save(str(tmp_path / "rows"), "pbio")
    assert (calls.value, observation.get) == (5, {"most": 4})
