"""Python and JSON <-> Arrow: what a value means, whichever way it comes in or goes out.

rules          values -> a column, and how JSON shows them
objects        instances of Python types -> dicts
frames         data frames, structured arrays and streams -> tables
object_columns a column of Python objects -> an array, in a type that holds them all
duckdb_values  the values of DuckDB that change on their way to Arrow
leaves         the basic values inside a nested column
losses         warnings of what a table has and records do not store
rows           dicts and tables -> a batch
lists          flat elements -> nested lists
python_rows    a batch -> dicts
record_to_row  one decoded record -> the same dict, without Arrow
json_lines     lines of JSON <-> dicts
inference      the columns of lines of JSON
"""
