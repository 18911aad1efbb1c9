"""Python and JSON <-> Arrow: what a value means, whichever way it comes in or goes out.

rules          the table: which values a column takes, and how JSON shows them
objects        instances of Python types -> dicts
frames         data frames, structured arrays and streams -> tables
losses         warnings of the index and the time zones of a frame
rows           dicts and tables -> a batch
lists          flat elements -> nested lists
python_rows    a batch -> dicts
record_to_row  one decoded record -> the same dict, without Arrow
json_lines     lines of JSON <-> dicts
inference      the columns of lines of JSON
"""
