"""A job for `spark-submit`, whose Python has the package only as a zip: `cluster_job.py TABLE`."""

import os
import signal
import subprocess
import sys

from pyspark.sql.functions import udf

import pbio_spark as pbio

assert ".zip" in pbio.__file__
spark = pbio.spark_session()

frame = spark.read.format("pbio").load(sys.argv[1], recordsPerBatch=7)
some = frame.where("day = 0 AND seq < 3").select("seq", "hops.ms")
assert [tuple(row) for row in some.collect()] == [(0, []), (1, [1]), (2, [2, 2])]
assert frame.count() == 240
some.explain()

spark.range(0, 4, 1, 2).selectExpr("id n", "nullif(id, 3) x").write.format("pbio").mode("append").save("files")
assert pbio.read_arrow("files")["x"].to_pylist() == [0, 1, 2, None]

lost = os.path.abspath("lost")


def ps(column, process):
    return subprocess.check_output(["ps", "-ww", "-o", f"{column}=", "-p", str(process)], text=True)


@udf("long", useArrow=False)
def fatal(n):
    """Kills its own executor, the parent of the daemon of workers, once."""
    if n == 3 and not os.path.exists(lost):
        executor = int(ps("ppid", os.getppid()))
        assert "CoarseGrainedExecutorBackend" in ps("args", executor)
        open(lost, "x").close()
        os.kill(executor, signal.SIGKILL)
    return n


channel = pbio.ChannelSpace.create("space").create_channel("c", pbio.parse_record({"r": {"n": "long"}}))
stream = spark.readStream.format("pbio").schema("n LONG").load("files", filter="{ return input.n > 0; }")
writer = stream.select(fatal("n").alias("n")).writeStream.format("pbio").trigger(availableNow=True)
writer.start("space", channel="c", checkpointLocation="state").awaitTermination()
assert os.path.exists(lost)
assert sorted(event.values["n"] for event in channel.subscribe(start="earliest").events()) == [1, 2, 3]
spark.stop()
