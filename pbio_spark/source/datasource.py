"""`PbioDataSource` under the import path that the manual of earlier releases gives."""

from pbio_spark.spark.datasource import PbioDataSource as PbioDataSource
