"""Options of the data source.

options      every option in one table, and the values that follow from several
values       strings -> values of options
parse        options as Spark passes them -> `Options`
printed      dicts and formats as PySpark passes them -> JSON, or an error
session      Spark's settings -> defaults
header_entries  the text of `cHeader` -> its headers, patterns and lists
raw_files    `cHeader` and its options -> which files hold which struct
raw_layouts  the options of one version -> its structs, file header and frames
unit_changes the members whose comments give another unit in a later header
habits       keywords of pandas and Polars -> errors that name the call to use
keywords     the table as types for editors; generated
from_python  options as Python values -> options as Spark passes them
"""
