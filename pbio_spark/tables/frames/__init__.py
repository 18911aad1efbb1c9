"""Data frames without Spark.

lazy      `scan`: a table that is read when it is used
habits    the errors for what users of other frames try on a scan
pandas    a table -> a pandas frame with exact integers
polars    the filters of Polars -> predicates
unsigned  the warning that a `uint64` reaches either as a decimal
duckdb    a scan as a source that takes DuckDB's columns and predicates
write     `write`: a frame -> a folder or a file
"""
