"""The schema that a stream keeps at `pbio.schemaLocation`, and that only grows.

schema    the columns with their versions and types, and their JSON
growth    new fields -> new columns
splits    the doubt about a format that leaves one column for a new one
location  the numbered files that hold it
tracker   what one query does with it, from `load()` to each batch
"""
