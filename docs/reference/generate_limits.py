"""The page of limits, from the constants that enforce them."""

from __future__ import annotations

from ecode.limits import MOST_LISTED, PARTS_PER_BYTE, SOURCE_WORK, Limits
from ecode.support.json_text import DEEPEST
from ecode.support.text import LONGEST
from ecode.typed_to_numba.emitter import MOST_WRITTEN
from morph.errors import MAX_PAIRS, MAX_PATHS
from morph.evolution.names import LONGEST_GUESSED
from morph.evolution.renames import MOST_GUESSED, NEAREST
from morph.shortform.writer import STEP_LIMITS
from pbio_spark.connectors.bp5.data import arrays, zfp
from pbio_spark.engine.reading.walking import raw
from pbio_spark.engine.values.inference import MOST_FIELDS
from pbio_spark.explore.survey import MOST_COMPARED, MOST_FIELDS_COMPARED
from pbio_spark.formats.arrow.schema import MAX_COLUMNS, MAX_NESTING
from pbio_spark.formats.body.layouts import MAX_BODY
from pbio_spark.formats.body.type_string import MAX_DEPTH, MAX_LENGTH
from pbio_spark.formats.layout import LARGEST_STRUCT
from pbio_spark.storage.codecs import WINDOW
from pbio_spark.storage.compressed import EXPANSION, LARGEST_EXPANDED, MEMORY_SHARE


def limits() -> str:
    code = Limits()
    return f"""# Limits

Input beyond one of these limits is an error that names the limit. Such a file may be valid, so `ignoreCorruptFiles`
does not leave it out. A single record beyond a limit is a bad record, which the option `mode` handles.
[The threat model](../internals/threat-model.md) says what the limits defend against.

## Files and records

| what | limit | error |
| --- | --- | --- |
| a record | 2 GB, and what the process can allocate | `PBIO_RECORD_TOO_LARGE` |
| a record in a compressed file | {LARGEST_EXPANDED >> 20} MB, or 1/{MEMORY_SHARE} of the memory or \
{EXPANSION} times the stored size of the file \
if that is more; decompress the file to read a larger one | `PBIO_RECORD_TOO_LARGE` |
| the values of a record | 16 MB, or 64 times its size if that is more | `PBIO_RECORD_EXPANDS` |
| a record of a framed log | {raw.LONGEST >> 20} MB; a greater `cLength` makes the frame invalid | \
`PBIO_BAD_ITEM` |
| the window of zstd or xz | {WINDOW >> 20} MB, as of `zstd --long=27` | `PBIO_BAD_COMPRESSION` |
| the arrays of a BP5 variable in one row | {(arrays.MOST_BYTES + 1) >> 30} GB | `PBIO_ARRAY_TOO_LARGE` |
| a BP5 block that zfp has compressed | {zfp.MOST_BYTES >> 30} GB | `PBIO_ARRAY_TOO_LARGE` |

## Types

| what | limit | error |
| --- | --- | --- |
| a format body | {MAX_BODY >> 20} MB | `PBIO_BAD_BODY` |
| the type of a field | {MAX_LENGTH:,} characters; {MAX_DEPTH} pointers, parentheses and dimensions | \
`PBIO_BAD_TYPE_STRING` |
| the columns of a table, nested ones included | {MAX_COLUMNS:,}, in {MAX_NESTING} levels | `PBIO_SCHEMA_TOO_LARGE` |
| a structure that is written, without its strings and dynamic arrays | {LARGEST_STRUCT >> 20} MB | \
`PBIO_RECORD_TOO_LARGE` |

## Comparisons

A structure that is used in several places counts once in a pair, and in each place as fields.

| what | limit | beyond it |
| --- | --- | --- |
| pairs of structures in one comparison | {MAX_PAIRS:,} | `MORPH_TOO_COMPLEX` |
| fields whose changes, units or effects are listed, or that `changes` copies one by one | {MAX_PATHS:,} | \
`MORPH_TOO_COMPLEX` |
| guessed renames between two types | {MOST_GUESSED:,} unmatched fields, and as many structures; each name is compared \
with the {NEAREST} nearest, in its first {LONGEST_GUESSED} characters | similar names are not sought |
| the matrix of `describe` and `pbio report`, for one record type | {MOST_COMPARED} versions, and \
{MOST_FIELDS_COMPARED:,} fields in all cells together | older versions are left out, with a note |

## E-code

`ecode.compile` takes other values as `ecode.Limits` where the table names an attribute. A row such as
`a || b || c`, `a + b - c`, `a ? b : c ? d : e` or `else if` counts as a few dozen levels at most, however long it is.

| what | limit | attribute | error |
| --- | --- | --- | --- |
| the text of a program | {code.source:,} characters | `source` | `ECODE_PARSE` |
| levels of statements, operands or types | {code.nesting}; in a transform {STEP_LIMITS.nesting} | \
`nesting` | `ECODE_PARSE`, `ECODE_TYPE` |
| operands or alternatives in a row | {MOST_LISTED:,} | | `ECODE_PARSE` |
| all variables, or one record without its dynamic arrays | {code.local_bytes >> 20} MB, in \
{PARTS_PER_BYTE * code.local_bytes:,} values and structures | `local_bytes` | `ECODE_TYPE`, `ECODE_PARAMETER` |
| the work for one event | {code.budget:,} operations | `budget` | `ECODE_BUDGET_EXCEEDED` |
| the work for one event at its source, by default | {SOURCE_WORK:,} operations | | `ECODE_COST` |
| the memory that one event allocates | {code.output_bytes >> 20} MB | `output_bytes` | `ECODE_SIZE_LIMIT` |
| the generated code of a kernel | {code.kernel_lines:,} lines, {code.kernel_blocks:,} branches | `kernel_lines`, \
`kernel_blocks` | `ECODE_NOT_COMPILABLE` |
| lines and variables after which generating stops | {MOST_WRITTEN:,} | | `ECODE_NOT_COMPILABLE` |

## Text

| what | limit |
| --- | --- |
| a line of JSON, or any other text file | {LONGEST >> 20} MB |
| levels of objects and lists in JSON | {DEEPEST} |
| fields of a type that is inferred from JSON lines | {MOST_FIELDS:,} |
"""
