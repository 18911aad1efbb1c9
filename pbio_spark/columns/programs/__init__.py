"""E-code between records and rows: transforms, filters, and what readers want beyond the fields of records.

direct        columns that transforms only copy or scale, straight from the stored fields
joining       the batches of several decoders as one
inputs        what a reader's programs need of the transforms before them (`morph.chains`)
binding       E-code that reads records where they lie; `wire_record` what it emits for slots and counts
converter     the programs of a route as one kernel
multi_filter  several filters over the same records
excluded      which blocks of a file hold no record that a filter lets pass
output        columns that a program wrote -> batches
"""
