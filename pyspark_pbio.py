"""Lets Spark find the data source "pbio": it takes `DefaultSource` from every module called `pyspark_*`."""

from contextlib import suppress

# Spark does not guard this import: a module that fails would hide the data sources of all others too.
with suppress(ImportError):
    from pbio_spark.spark.datasource import PbioDataSource as DefaultSource  # noqa: F401
