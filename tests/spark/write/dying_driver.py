"""A stream from a folder into a folder, which kills its driver. Its arguments are FOLDER WHEN BATCH."""

import os
import signal
import sys

from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.spark.stream_writer import FolderStreamWriter
from pbio_spark.tables.write import staging
from tests.spark.channels.process import small_session


def die(driver):
    os.killpg(driver, signal.SIGKILL)
    os.kill(os.getpid(), signal.SIGKILL)  # Spark's workers have a process group of their own


def dying_source(driver, when, batch):
    """The source whose commit of a batch kills the driver `before`, `inside` or `after` it."""

    class Writer(FolderStreamWriter):
        def commit(self, messages, batch_id):
            moment, move = when if batch_id == batch else None, staging.move_file
            if moment == "before":
                die(driver)
            if moment == "inside":
                staging.move_file = lambda *arguments: (move(*arguments), die(driver))
            super().commit(messages, batch_id)
            if moment == "after":
                die(driver)

    class Source(PbioDataSource):
        @classmethod
        def name(cls):
            return "dying"

        def streamWriter(self, schema, overwrite):  # noqa: N802 - Spark's name
            (writer := super().streamWriter(schema, overwrite)).__class__ = Writer
            return writer

    return Source


def main(folder, when, batch):
    spark = small_session()
    spark.dataSource.register(dying_source(os.getpgrp(), when, int(batch)))
    rows = spark.readStream.format("pbio").option("readerFormat", "oldest").load(f"{folder}/in")
    writer = rows.selectExpr("*", "n % 3 k").writeStream.format("dying").option("partitionColumns", "k")
    query = writer.option("checkpointLocation", f"{folder}/state").start(f"{folder}/out")
    while not any(progress.batchId == int(batch) for progress in query.recentProgress):
        query.processAllAvailable()
    query.stop()


if __name__ == "__main__":
    main(*sys.argv[1:])
