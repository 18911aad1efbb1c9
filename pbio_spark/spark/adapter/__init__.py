"""The optional JVM adapter, which relays between Spark's optimiser and the Python sources (docs/spark.md).

java             the JVM end; `Relay` is the provider that Spark finds, and `PbioExtensions` adds its rules
jar              compiles, caches and installs the jar
sources          the Java sources, and their hash
relay            the Python end: the queries and questions that the JVM sends
filters          Spark's filters -> predicates
guards           the statements on tables that are refused, before anything changes
foreign_units    the doubt of a write to a Delta or Iceberg column of another unit
skipped_batches  the doubt of a sink that is ahead of its checkpoint
file_columns     `_metadata` and `input_file_name()`
micro_batch      the columns and filters that the JVM sends for each batch of a stream
errands          work that the planner of a stream hands to executors
metrics          what a task has read, written and left out, for the JVM
early_end        ends a scan when its task has enough rows
notices          says once that the adapter is missing or outdated
"""
