"""Files as tables, for Spark, the Python functions and the command line.

base           `Table`, `Scan` and `Follower`: the interface, which channels and BP5 folders implement too
api            `open_table`; `read_arrow` and the other functions that read without Spark
options        every option, in one table
query          options -> the request for the read planner, and the columns
files          files of records as a table
file_stream    a growing folder, from one offset of a stream to the next
column_notes   a table without version tags, for Delta and Iceberg
stored_schema  the columns that a stream keeps at `pbio.schemaLocation`
write          batches -> files
frames         `scan` and `write`, for pandas, Polars and DuckDB
threads        the tasks of a scan on all cores
task_sizes     how many tasks read an input, and what each reads
python_rows    records as rows of Python values
"""
