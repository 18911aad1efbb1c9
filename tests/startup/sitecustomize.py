"""Runs first in each Python process of the shared Spark session, and shortens the start of its workers.

Spark ends a worker after each error, and forks the next from a daemon. If the daemon has imported what workers need,
they start at once. Tests that start their own Spark, such as those of the README and the wheel, run without this.
"""

import gc
import sys
from importlib import import_module

PRELOADED = ("pandas", "fsspec", "pbio_spark.tables.api", "pbio_spark.spark.reader", "pbio_spark.channels.table.table")

gc.set_threshold(20_000)
if "pyspark.daemon" in sys.orig_argv and "pyspark.sql.worker.lookup_data_sources" not in sys.orig_argv:
    for name in PRELOADED:
        import_module(name)
    gc.freeze()
