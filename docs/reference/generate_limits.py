"""The page of limits, from the constants that enforce them."""

from __future__ import annotations

from ecode.json_text import DEEPEST
from ecode.text import LONGEST
from pbio_spark.formats.arrow.schema import MAX_COLUMNS, MAX_NESTING
from pbio_spark.formats.body.layouts import MAX_BODY
from pbio_spark.formats.body.type_string import MAX_DEPTH, MAX_LENGTH
from pbio_spark.formats.layout import LARGEST_STRUCT
from pbio_spark.reading import raw_frames
from pbio_spark.storage.codecs import WINDOW
from pbio_spark.values.inference import MOST_FIELDS
from pbio_spark.wire.container import EXPANSION, LARGEST_EXPANDED


def limits() -> str:
    return f"""# Limits

Input beyond one of these limits is an error that names the limit. Such a file may be valid, so `ignoreCorruptFiles`
does not leave it out. A single record beyond a limit is a bad record, which the option `mode` handles.
[The threat model](../threat-model.md) says what the limits defend against.

## Files and records

| what | limit | error |
| --- | --- | --- |
| a record | 2 GB, and what the process can allocate | `PBIO_RECORD_TOO_LARGE` |
| a record in a compressed file | {LARGEST_EXPANDED >> 20} MB, or {EXPANSION} times the stored size of the file \
if that is more; decompress the file to read a larger one | `PBIO_RECORD_TOO_LARGE` |
| the values of a record | 16 MB, or 64 times its size if that is more | `PBIO_RECORD_EXPANDS` |
| a record of a framed log | {raw_frames.LONGEST >> 20} MB; a greater `cLength` makes the frame invalid | \
`PBIO_BAD_ITEM` |
| the window of zstd or xz | {WINDOW >> 20} MB, as of `zstd --long=27` | `PBIO_BAD_COMPRESSION` |

## Types

| what | limit | error |
| --- | --- | --- |
| a format body | {MAX_BODY >> 20} MB | `PBIO_BAD_BODY` |
| the type of a field | {MAX_LENGTH:,} characters; {MAX_DEPTH} pointers, parentheses and dimensions | \
`PBIO_BAD_TYPE_STRING` |
| the columns of a table, nested ones included | {MAX_COLUMNS:,}, in {MAX_NESTING} levels | `PBIO_SCHEMA_TOO_LARGE` |
| a structure that is written, without its strings and dynamic arrays | {LARGEST_STRUCT >> 20} MB | \
`PBIO_RECORD_TOO_LARGE` |

## Text

| what | limit |
| --- | --- |
| a line of JSON, or any other text file | {LONGEST >> 20} MB |
| levels of objects and lists in JSON | {DEEPEST} |
| fields of a type that is inferred from JSON lines | {MOST_FIELDS:,} |
"""
