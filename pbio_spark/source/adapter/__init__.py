"""The optional JVM adapter, which relays between Spark's optimiser and the Python sources (docs/spark/pushdown.md).

Relay.java     the provider: columns, filters, limit, COUNT(*), sizes, the options of tables
Columnar.java  hands Arrow batches to Spark without converting them to rows
relay          the Python end of the relay
jar            compiles and caches the jar
"""
