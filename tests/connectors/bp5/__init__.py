"""Tests of `pbio_spark.connectors.bp5`, and of the data source "bp5" without Spark."""
