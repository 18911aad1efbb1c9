"""Import paths that earlier releases offered. The code is in `pbio_spark.spark`."""
