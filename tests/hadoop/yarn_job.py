"""What a job on YARN does after the README's examples. Its relative paths are in the user's folder on HDFS."""

import os
import signal
from pathlib import Path

from pyspark import TaskContext
from pyspark.sql.functions import udf

import pbio_spark as pbio

spark = pbio.spark_session()
assert pbio.register(spark), "the adapter is off"
home = f"{spark._jsc.hadoopConfiguration().get('fs.defaultFS')}/user/{spark.sparkContext.sparkUser()}"

landed = spark.readStream.format("pbio").option("pbio.schemaLocation", "state/schema").load("sensor-*.ffs")
ingest = landed.writeStream.format("parquet").option("checkpointLocation", "state/checkpoint")
ingest.trigger(availableNow=True).start("table").awaitTermination()
ingested = spark.read.parquet("table").select("id", "rh", "temp", "n").collect()
assert sorted(ingested) == [(1, 0.5, 212.0, None), (2, 0.75, 68.0, None), (3, 0.4, 77.0, 2)]

rows = spark.range(0, 30, 1, 2).selectExpr("id n", "concat('host ', id) host", "int(id % 3) day")
for kind in ("parquet", "pbio"):
    rows.write.format(kind).partitionBy("day").option("path", f"{home}/{kind}").saveAsTable(kind)
    spark.sql(f"INSERT OVERWRITE {kind} PARTITION (day = 1) VALUES (100, 'late')")
    expected = [(n, f"host {n}", n % 3) for n in range(30) if n % 3 != 1] + [(100, "late", 1)]
    assert sorted(map(tuple, spark.table(kind).collect())) == expected, kind


@udf("long", useArrow=False)
def doubled(n):
    """In its first attempt at a row, it kills its own executor, which is the parent of the daemon of workers."""
    if n == 100 and TaskContext.get().attemptNumber() == 0:
        executor = int(Path(f"/proc/{os.getppid()}/stat").read_text().rpartition(")")[2].split()[1])
        assert "CoarseGrainedExecutorBackend" in Path(f"/proc/{executor}/cmdline").read_text()
        os.kill(executor, signal.SIGKILL)
    return 2 * n


space = pbio.ChannelSpace.create(f"{home}/space")
for name in ("numbers", "doubles"):
    space.create_channel(name, {"number": {"n": "int64"}})
spark.table("parquet").select("n").write.format("pbio").mode("append").save("space", channel="numbers")
numbers = spark.readStream.format("pbio").load("space", channel="numbers", startingOffsets="earliest")
writer = numbers.select(doubled("n").alias("n")).writeStream.format("pbio").trigger(availableNow=True)
writer.start("space", channel="doubles", checkpointLocation="state/doubles").awaitTermination()
events = space.channel("doubles").subscribe(start="earliest").events()
assert sorted(event.values["n"] for event in events) == [2 * row[0] for row in expected]
spark.stop()
