"""`relayed` under the name that jars of earlier releases send in their pickles."""

from pbio_spark.spark.adapter.relay import relayed as relayed
