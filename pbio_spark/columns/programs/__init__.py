"""E-code between records and rows: transforms, filters, and what readers want beyond the fields of records.

route         the programs that turn records of one format into rows
direct        columns that transforms only copy or scale, straight from the stored fields
conform       the programs in a row for some columns, which may take several routes
joining       the batches of several decoders as one
hops          the statements of transforms that are needed, and by `absences` the nulls that they pass on
renumbering   enumerations and decimals in the numbers of the type that a reader's program sees
binding       E-code that reads records where they lie; `wire_record` what it emits for slots and counts
converter     the programs of a route as one kernel
multi_filter  several filters over the same records
excluded      which blocks of a file hold no record that a filter lets pass
output        columns that a program wrote -> batches
"""
