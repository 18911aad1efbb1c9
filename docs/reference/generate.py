"""Writes the pages of docs/reference that say what the code says: those of `PAGES`.

    python docs/reference/generate.py

A test compares the pages with what this would write.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, fields
from pathlib import Path

import pyarrow as pa

from docs.reference.generate_api import api
from docs.reference.generate_cli import cli
from docs.reference.generate_doubts import doubts, link_doubts
from docs.reference.generate_keywords import KEYWORDS, keywords
from docs.reference.generate_limits import limits
from docs.reference.generate_measures import MEASURES, measures
from docs.reference.generate_remedies import REMEDIES, SYMPTOMS
from ecode.errors import CODES as ECODE_CODES
from ecode.types import (
    CHAR,
    ENUMERATION,
    FLOAT32,
    FLOAT64,
    INT32,
    INT64,
    STRING,
    UINT64,
    Array,
    Basic,
    Field,
    Kind,
    Notes,
    Pointer,
    Record,
    Ref,
    Struct,
    Type,
)
from morph.comparison.convertible import INT128
from morph.errors import CODES as MORPH_CODES
from pbio_spark.base.errors import CODES as PBIO_CODES
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.engine.columns.numbers import field_to_conversion
from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_ddl
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.formats.arrow.schema import DEFAULT, TABLE, Presentation, record_to_arrow
from pbio_spark.formats.body.type_string import type_to_type_string
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spark_names import BINARY, SPARK_NAMES
from pbio_spark.tables.options.options import OLDER_NAMES, READS, Options, option_name

REFERENCE = Path(__file__).parent


TOPICS = {
    "format_store": "Formats and stores",
    "c_header": "Raw C structs",
    "mode": "Columns, rows and bad records",
    "path_glob_filter": "Reading files",
    "recursive_field_max_depth": "Types",
    "field_aliases": "Schema evolution and E-code",
    "schema_inference": "Streams",
    "channel": "Channels",
    "channel_column": "Publishing",
    "machine": "Layouts and writing",
    "rows": "BP5 folders",
}
"""The headings of options.md, by the first option below each."""


VALUE_KINDS = {"names": "channels", "size": "scan_limit"}
"""The values that many options take, each with one such option."""


def options() -> str:
    """Every option once, with the calls that understand it."""
    lines = [
        "# Options",
        "",
        "Names and words may be in any case. An unknown option, or a value that an option cannot have, is an error.",
        'In "applies to", `bp5:` marks the calls of the BP5 source, `format("bp5")`.',
        "Outside Spark, `read` stands for `scan`, `read`, `read_arrow` and `read_batches` (for BP5, `read_bp5`), and",
        "`write` for `pbio.write` and, as far as an option concerns one file, `open_writer`.",
        "Python calls take each name in Spark's spelling or in snake_case, `onReject` or `on_reject`, but only once.",
        "Those that take a URL also take `storage_options={...}`, as in pandas. Its keys, `storage.*` and `kafka.*`",
        "are not respelled. Type checkers know the words as this page spells them; declare a dict for `**options` as",
        "`dict[str, Any]`. In Spark, a dict or a list of plain values may stand for JSON.",
    ]
    of_pbio, of_bp5 = ({entry.name: entry for entry in fields(table)} for table in (Options, Bp5Options))
    kinds = {of_pbio[name].metadata["parse"].__doc__: kind for kind, name in VALUE_KINDS.items()}
    lines += [f'The value "{kind}" is {text}.' for text, kind in kinds.items()]
    for name in of_pbio | of_bp5:
        if name in TOPICS:
            lines += ["", f"## {TOPICS[name]}", "", "| option | meaning | default | value | applies to |"]
            lines.append("| --- | --- | --- | --- | --- |")
        pbio, bp5 = of_pbio.get(name), of_bp5.get(name)
        entry = pbio or bp5
        scopes = [", ".join(pbio.metadata["scopes"])] if pbio else []
        meaning = entry.metadata["doc"]
        if bp5:
            assert (bp5.default, bp5.metadata["parse"].__doc__) == (entry.default, entry.metadata["parse"].__doc__)
            scopes.append("bp5: " + ", ".join(scope for scope in READS if scope in bp5.metadata["scopes"]))
            meaning += "" if bp5.metadata["doc"] == meaning else f" **BP5:** {bp5.metadata['doc']}"
        value = entry.metadata["parse"].__doc__
        cells = (meaning, _default(entry.default), kinds.get(value, value), "; ".join(scopes))
        lines.append(f"| `{option_name(name)}` | {' | '.join(cells)} |")
        if name in OLDER_NAMES:
            lines.append(
                f"| `{OLDER_NAMES[name]}` | An older name of `{option_name(name)}`. | {' | '.join(cells[1:])} |"
            )
    return "\n".join(lines) + "\n"


def _default(value: object) -> str:
    if value in (None, (), MISSING):
        return ""
    return f"`{str(value).lower() if isinstance(value, bool) else value}`"


def errors() -> str:
    """Every code with its meaning."""
    lines = [
        "# Errors and troubleshooting",
        "",
        "Every error's text begins with a code in brackets, whose meaning never changes. The reason, the place (file,",
        "offset, format, field) and a hint follow. Through Spark the code is in the first line, or for an error in a",
        "task in the second, after `An exception was thrown from the Python worker:`. Usage errors of commands have no",
        "code.",
        "",
        "`except pbio.CodedError` catches every error with a code: `PbioError`, `morph.MorphError` and",
        "`ecode.EcodeError`. The error of a missing file, folder, bucket or space is a `FileNotFoundError` too.",
        "",
        "Warnings go to the logger `pbio_spark` and those below it. Each record has the attribute `code`, so a format",
        "may use `%(code)s`. It is the code of the doubt or of the tolerated error, and `None` for other notices.",
        "",
        "In a notebook, an error shows the frames of your cells, not those of the package. Set `PBIO_TRACEBACK=1` to",
        "see all of them. An exception without a code always shows its whole traceback.",
        "",
        SYMPTOMS,
    ]
    for heading, codes in (
        ("Records, files and Spark", PBIO_CODES),
        ("Matching", MORPH_CODES),
        ("E-code", ECODE_CODES),
    ):
        lines += ["", f"## {heading}", "", "| code | meaning |", "| --- | --- |"]
        for code, meaning in sorted(codes.items()):
            text = " ".join(filter(None, (meaning, REMEDIES.get(code), link_doubts(code))))
            lines.append(f"| `{code}` | {text} |")
    return "\n".join(lines) + "\n"


POINT = Struct("point", (Field("a", INT32), Field("b", FLOAT64)))
NODE = Struct("node", (Field("label", STRING), Field("next", Pointer(Ref("node")))))
COLOUR = Notes(symbols=(("red", 0), ("green", 1)))
SHAPES: tuple[tuple[Type, Notes, Presentation, str], ...] = (
    (ENUMERATION, COLOUR, DEFAULT, "with symbols in the format's notes"),
    (UINT64, Notes(), Presentation(unsigned_long_as="long"), "`unsignedLongAs=long`"),
    (UINT64, Notes(), Presentation(unsigned_long_as="binary"), "`unsignedLongAs=binary`"),
    (STRING, Notes(), Presentation(encoding="binary"), "`encoding=binary`"),
    (Array(CHAR, (8,)), Notes(), DEFAULT, "text up to the first NUL"),
    (Array(CHAR, (8,)), Notes(), Presentation(char_arrays_as="binary"), "`charArraysAs=binary`"),
    (Array(CHAR, (8,)), Notes(), Presentation(char_arrays_as="array"), "`charArraysAs=array`"),
    (Array(FLOAT64, ("n",)), Notes(), DEFAULT, "n is a field of the same structure"),
    (Array(INT32, ("n", 3)), Notes(), DEFAULT, ""),
    (Array(STRING, ("n",)), Notes(), DEFAULT, ""),
    (Ref("point"), Notes(), DEFAULT, "a structure in place"),
    (Pointer(Ref("point")), Notes(), DEFAULT, "NULL is null"),
    (Array(Ref("point"), ("n",)), Notes(), DEFAULT, ""),
    (Pointer(Ref("node")), Notes(), Presentation(recursive_depth=2), "recursive, `recursiveFieldMaxDepth=2`"),
)
"""What the table of basic types does not show."""

WRITTEN: tuple[pa.DataType, ...] = (
    pa.int8(),
    pa.int16(),
    pa.int32(),
    pa.int64(),
    pa.float32(),
    pa.float64(),
    pa.bool_(),
    pa.string(),
    pa.binary(),
    pa.date32(),
    pa.timestamp("us", tz="UTC"),
    pa.timestamp("us"),
    pa.duration("us"),
    pa.null(),
    pa.decimal128(10, 2),
    pa.decimal128(38, 6),
    pa.list_(pa.float64()),
    pa.list_(pa.list_(pa.float64())),
    pa.struct([("a", pa.int32()), ("b", pa.float64())]),
    pa.map_(pa.string(), pa.int32()),
)


BECOMES: tuple[pa.DataType, ...] = (
    *(pa.int8(), pa.int16(), pa.int32(), pa.int64(), pa.float32(), pa.float64()),
    *(pa.decimal128(20, 0), pa.decimal128(10, 2), pa.bool_(), pa.string(), pa.timestamp("us", tz="UTC")),
)
SOURCES: tuple[tuple[str, Basic, Notes], ...] = (
    *((f"`integer` {size}", Basic(Kind.INTEGER, size), Notes()) for size in (1, 2, 4, 8)),
    *((f"`unsigned integer` {size}", Basic(Kind.UNSIGNED, size), Notes()) for size in (1, 2, 4, 8)),
    ("`float` 4", FLOAT32, Notes()),
    ("`float` 8", FLOAT64, Notes()),
    ("`char`", CHAR, Notes()),
    ("`boolean`", Basic(Kind.BOOLEAN, 1), Notes()),
    ("`enumeration` 4", ENUMERATION, Notes()),
    ("`enumeration` 4 with symbols", ENUMERATION, COLOUR),
    ("`decimal(10,2)`", INT64, Notes(logical="decimal(10,2)")),
    ("`decimal(38,6)`", INT128, Notes(logical="decimal(38,6)")),
    ("`timestamp`", INT64, Notes(logical="timestamp")),
)
"""The rule of conversions, as a table."""

LOSSLESS = """\
## Reading as another type: only without loss

With `.schema()`, `readerFormat`, `from_pbio`, and when `load()` joins several versions, a column may have another
type than its field. One rule decides this everywhere, including [matching](../versions.md#reading-as-your-own-type).
Reading keeps a
value exactly, or makes a bad record, which `mode` handles. Writing into a field of another type, as with
`writeFormat`, raises an error for a value that the field cannot hold. The table is for reading. *all*: every value of
the field is a value of the column. *each*: every value is checked. `-`: planning refuses the query."""

EDGES = """\
These values are at the limits. 9007199254740993 (2^53 + 1) is not a `DOUBLE`, but 9007199254740992 is. 0.1 in a
`float` of 8 bytes is not a `FLOAT`, but 0.5, NaN, both infinities and -0.0 are. As decimals, 1.50 is not a `BIGINT`
and 0.10 is not a `DOUBLE`, but 2.00 and 0.25 are. 2^63 in 8 unsigned bytes is not a `BIGINT`, and 200 in a `char` is
not a `TINYINT`.

The values of an enumeration are its names. Versions with other numbers, or versions that FFS's own tools wrote
without names, make one `STRING` column. A version without names takes those of the others, unless these contradict
each other. A number without a name makes a bad record. As `BIGINT` the column shows the numbers; this is refused if a
number means different names in two versions.

As `STRING`, the text in an array of chars ends at the first NUL. As `BINARY`, on request, it has all bytes.

`NOT NULL` in a schema, nested or not, is a promise: a record that breaks it is a bad record. So is one with a null in
the key of a map, or among elements that cannot be null. PERMISSIVE cannot show a bad record as nulls if a top-level
column is `NOT NULL`, so the query fails in that case."""


def types() -> str:
    """How fields become columns and columns fields."""
    lines = [
        "# Types",
        "",
        "## Reading: PBIO to Spark",
        "",
        "| type | bytes | Spark | |",
        "| --- | --- | --- | --- |",
    ]
    for row in TABLE:
        note = "" if row.logical is None else f"noted as `{row.logical}`"
        lines.append(_read_line(row.type, Notes(logical=row.logical), DEFAULT, note))
    lines += [_read_line(*shape) for shape in SHAPES]
    lines += [
        "",
        "Columns are nullable. Elements of arrays may be null only if the bytes can show it: strings, pointers, and",
        "elements whose nulls the format marks ([nulls](#nulls)).",
        "A `float` of 16 bytes is refused, since its meaning depends on the machine.",
        "",
        *LOSSLESS.splitlines(),
        "",
        f"| from, to | {' | '.join(map(_ddl, BECOMES))} |",
        f"| --- |{' --- |' * len(BECOMES)}",
        *(_becomes_line(*source) for source in SOURCES),
        "",
        *EDGES.splitlines(),
        "",
        "## Writing: Spark to PBIO",
        "",
        "| Spark | fields of the format, for a column `x` on x86-64 | |",
        "| --- | --- | --- |",
        *map(_write_line, WRITTEN),
        "",
        "The format's opt-info holds the notes, and FFS's own tools ignore them. Readers do not see hidden fields.",
        "An interval keeps its parts, such as `HOUR TO MINUTE`. A `VOID` field can be read as any type, and takes the",
        "type that another version gives it. `VARIANT`, `TIME`, spatial types and intervals of months are refused",
        "before anything is written, and the error names them.",
        "",
        *NULLS.splitlines(),
        "",
        *_names(),
        "",
        *VALUES.splitlines(),
    ]
    return "\n".join(lines) + "\n"


NULLS = """\
## Nulls

Strings and structures can always be null. The option `nulls` determines how other columns that may be null, and their
elements, are written. Reading restores their nulls exactly.

| `nulls` | `x DOUBLE` | `x ARRAY<INT>` with null elements | |
| --- | --- | --- | --- |
| `pointer` | `x: *float` 8 | `x: *(*integer)[x_count]` 4 | readers in C see the null |
| `mask` | `x: float` 8, a bit of `nulls: unsigned integer[1]` 1 | `x: integer[x_count]` 4, `x_nulls: unsigned \
integer[x_count]` 1, a bit of `nulls` | smaller and faster; other readers see zeros and an additional field |
| `value` | `x: float` 8 | `x: integer[x_count]` 4 | `nullValue` instead; reading does not restore the null |
| `refuse` | `x: float` 8 | `x: integer[x_count]` 4 | a null is an error with its column and row |

Without `nulls`, `nullValue` and `writeFormat`, a task of `df.write` uses the format without masks until a batch has a
null. It then continues in new files, in the format with masks, where readers in C see zeros.
The folder reads as one table.
`to_pbio`, `open_writer` and the commands refuse nulls by default, since their readers expect one format.

A channel that was created from a schema has masks, so a DataFrame with nulls can be published unchanged.
A channel from a record type or a file represents nulls as that type does.
[Nulls](../internals/decisions/nulls.md) gives
the reasons.

## Writing in an existing format

`writeFormat` uses the format of a file instead of creating one: `writeFormat=old/part-0.ffs#reading`. Fixed arrays,
`char[n]`, counts and the ID stay the same, so a program that reads that file can read the new ones. Counts without a
column are the lengths of their arrays; counts with a column are compared with them. Three things are errors: a column
without a field, a field without a column or a default, and a value that its field cannot hold."""


VALUES = """\
## Units and other notes

In JSON, a field with notes is an object: `{"type": "double", "units": "kPa"}`. The notes are `units`, `accuracy`,
`comment`, `default`, `weight`, `symbols` (`{"red": 0}`), `logical`, `interval` and `hidden`. In Arrow and Spark, the
metadata of a field has `units`, `accuracy` and `comment` as text, and `pbio.default` and `pbio.weight` as JSON text.
There, symbols are the values of a
string column. DDL has no notes.

A column has [one unit](../internals/versions.md#columns-of-all-versions). Records in another unit pass through a
transform that converts them, or the read fails. A column is not written to a field of another unit.

A field without a unit fits any, so state units in the types of channels and of lasting jobs. Otherwise each run takes
the first unit that it meets, and so does each task if planning sees none. Only a stream of files stores its choice.

## Values of Python and JSON

`open_writer`, `submit`, `PbioSerializer`, `GridProducer` and the commands that read JSON lines take the same values. A
value that would lose a part is `PBIO_BAD_VALUE`. Scalars of numpy and Arrow count as the values that they hold.

| field | takes | JSON output |
| --- | --- | --- |
| integer | a whole number in its range: `1`, `1.0`, `True` | number; text for `uint64` |
| float | a fraction or its text, rounded to the nearest float; an integer that it holds exactly | number, `"NaN"`, \
`"Infinity"` |
| decimal | a number or its text, digit for digit | text |
| boolean | `True`, `False` | `true`, `false` |
| string | text, or bytes in UTF-8, without NUL | text |
| binary | bytes; in JSON, hexadecimal text | hexadecimal text |
| date, timestamp | a date, a datetime or ISO 8601 text, to the microsecond; UTC without a zone | ISO 8601 text |
| interval | a timedelta or an ISO 8601 duration, `P1DT90.5S`, to the microsecond | ISO 8601 text |
| array, structure, map | a sequence, a dict, a dict or pairs | array, object |

Plain `pbio cat` prints dates and times as their stored numbers, such as `19783`; with `--columns` it prints this text.

Columns of Arrow and Spark must be of the field's kind: cast a `DOUBLE` column before writing it to an integer field.

A value beyond its field is refused in a dict, a table and a DataFrame alike, at any depth. That includes two
kinds that other writers may have stored:

| value | is a bad record, unless the reader |
| --- | --- |
| a number without a name in an enumeration | asks for `BIGINT` |
| text that is not UTF-8 | sets `encoding`, or asks for `BINARY` |

## Defaults

A default fills a field that a record lacks, or for which a written table has no column. Writers, filters, transforms
and upgrades see it as they see a stored value. Spell it [as a written value](#values-of-python-and-json), in a type or
in the option `defaults`: `["decimal(10,2)", 1.5]`, `["date", "2024-01-01"]`.

| case | rule |
| --- | --- |
| Dates, timestamps, intervals | A whole number counts days for a date, and otherwise microseconds. |
| Binary | Text stands for its bytes in UTF-8, and is not hexadecimal. |
| Enumerations | The default is a name or its number. It also replaces the names that a step finds no number for. |
| An enumeration of a dataclass | If its default replaces a name, that is [a doubt](doubts.md). |
| A `float32` that becomes a `float64` | The column shows the default as it is spelled: 0.1, and not 0.10000000149. |
| Pointers, lists, maps, structures | They have no default. The fields of a structure may have one, wherever it is. |
| A dict that leaves a field out | It gives a null, and not the default. |
| A table for a channel | It needs all columns of a version, unless `format=` names the type. |
| Dataclasses | A format gets the defaults of `int`, finite `float`, `str` and `bool` fields. Others, such as an \
`IntEnum` or a `Decimal`, apply when the class is the reader's type. |
| `pbio.default` of a schema | A format gets it if it is of the stored kind, as a count of days is. Others, such as \
ISO text or a decimal's fraction, apply when the schema is the reader's. |

## Encodings

`encoding` takes `binary`, or any text codec of Python in any of its spellings: `cp1252`, `GBK`, `Shift_JIS`, `cp037`.
It applies to reads; writers store UTF-8. Text that the codec refuses makes a bad record, `PBIO_BAD_STRING`, as does a
character that the end of an array cuts. UTF-8 and ISO-8859-1 are decoded in machine code, and others by Python.

| case | rule |
| --- | --- |
| `string`, `char[n]` | The bytes before the first zero byte are decoded. With UTF-16 or UTF-32 they are UTF-8. |
| Arrays of `wchar_t`, `char16_t`, `char32_t` in `cHeader` | With UTF-16 or UTF-32 they are text up to a zero unit, \
and otherwise numbers, as are typedefs of other integers. Units of 2 bytes are UTF-16, and units of 4 bytes UTF-32, \
under either name. Their byte order is that of `machine`; a name such as `UTF-16BE` that contradicts it is refused. |
| The format of such a struct | It has an array of `char` in UTF-8, with 3 bytes for each unit of UTF-16 and 4 for \
each of UTF-32, so it has another ID. `charArraysAs` and `BINARY` give these bytes. `cLength`, `cSync` and `cTag` \
cannot read these arrays. |
| `predicate`, and the filters of Spark, Polars and DuckDB | They see the decoded text. Statistics of strings skip \
blocks only where a column has the stored bytes, as with UTF-8. |
| Strings in `filter`, `transform` and `transforms` | Comparisons and functions see the decoded text as UTF-8. Each \
use decodes the string again, so a loop over one of some 2,000 bytes meets the limit of a record's memory. |
| Literals and defaults | One that a program stores must have only characters of the encoding. A literal that is no \
UTF-8, such as `"\\xe9"`, spells stored bytes. |
| Single `char`s in programs | Fields and the elements of arrays are stored bytes; `strndup(input.name, \
sizeof(input.name))` is the text of an array. `input.name == "abc"` compares that text, without the padding \
behind it. In a program that uses such elements and indexes strings, `text[i]` and `strlen` are of stored bytes too. \
One that would mix both, as `input.name[0] == 'A'` does in `cp037`, is refused with `PBIO_BAD_PROGRAM`. |
| Programs with ISO-8859-1 | They see the stored bytes, each of which is one character. So are their literals, except \
one with a character that ISO-8859-1 lacks, and those of a `modulator`; these stay UTF-8. |
| `modulator` | It runs at the producers, so it is refused if strings are neither UTF-8 nor ISO-8859-1. |

## Text files

Programs, types, configurations and JSON lines are UTF-8 with or without a byte order mark, or UTF-16 or UTF-32 with
one, and may have any line ends. Other encodings are refused. Their sizes have [limits](limits.md#text).

In CSV, text that a spreadsheet would run is `PBIO_FORMULA`, also in the name of a column: it begins with `=`, `+`, `-`,
`@`, a tab or a carriage return, also after blanks, and is more than a number or a sign.
`pbio convert --guard-formulas` puts `'` before
all text that begins so, which changes values such as `+49 30`. `--no-guard-formulas` writes it as it is. Columns of
numbers never change. JSON output escapes control characters."""


NAMES = """\
## Names of types

In the JSON of a record type, as in `readerFormat` and `pbio space create`, write a type as `pbio schema` prints it
(`int32`, `uint8`, `float64[n]`, `*point`) or as Spark and SQL call it, in any case. A structure of the record type
with the same name takes precedence. `decimal` without parameters is `decimal(10,0)`, `varchar(n)` and `char(n)` are
strings of any length, and `binary` adds a hidden field for its length. Numbers, dates and arrays have nulls if the
type is a pointer: `*date`, `*double`, `*(string[])`. `pbio.record_to_json` writes such JSON, with Spark's names for
fields with a logical type that Spark knows: `timestamp`, `decimal(10,2)`."""


def _names() -> list[str]:
    """Spark's names by the field that they make."""
    found: dict[str, list[str]] = {}
    for name, (type_, logical) in SPARK_NAMES.items():
        found.setdefault(f"`{type_}` |" + (f" noted as `{logical}`" if logical else ""), []).append(f"`{name}`")
    found["`int64`, from 19 digits `char[16]` | noted as `decimal(p,s)`"] = ["`decimal(p,s)`", "`dec`", "`numeric`"]
    found["`char[x_count]` | noted as `binary`; `x_count: int32` is hidden"] = [f"`{BINARY}`"]
    return [
        *NAMES.splitlines(),
        "",
        "| name | field `x` | |",
        "| --- | --- | --- |",
        *(f"| {', '.join(names)} | {made} |" for made, names in found.items()),
    ]


def _ddl(arrow: pa.DataType) -> str:
    return f"`{arrow_to_ddl(pa.schema([pa.field('x', arrow)])).removeprefix('x ')}`"


def _becomes_line(name: str, type_: Basic, notes: Notes) -> str:
    cells = []
    for want in BECOMES:
        found = field_to_conversion(type_, notes, want, "decimal")
        cells.append("-" if isinstance(found, str) else "each" if found.is_checked else "all")
    return f"| {name} | {' | '.join(cells)} |"


def _read_line(type_: Type, notes: Notes, choice: Presentation, note: str) -> str:
    top = Struct("t", (Field("n", INT32), Field("x", type_, notes)))
    column = record_to_arrow(Record((top, POINT, NODE)), choice).field("x")
    size = type_.size if isinstance(type_, Basic) and type_.kind is not Kind.STRING else ""
    ddl = arrow_to_ddl(pa.schema([column])).removeprefix("x ")
    return f"| `{type_to_type_string(type_)}` | {size} | `{ddl}` | {note} |"


def _write_line(arrow: pa.DataType) -> str:
    schema = pa.schema([pa.field("x", arrow)])
    made = record_to_format(arrow_to_record(schema, "t"), "x86-64")
    notes = {(struct.name, f.name): f.notes for struct in made.record.structs for f in struct.fields}
    said = []
    shown = []
    for struct in made.structs:
        fields = [f"`{f.name}: {f.type}` {f.size}" for f in struct.fields]
        shown.append(", ".join(fields) if struct is made.structs[0] else f"{struct.name} {{{', '.join(fields)}}}")
        for f in struct.fields:
            note = notes[struct.name, f.name]
            said += [f"{f.name} is hidden"] if note.hidden else []
            said += [f"{f.name} noted as `{note.logical}`"] if note.logical else []
    ddl = arrow_to_ddl(schema).removeprefix("x ")
    return f"| `{ddl}` | {'; '.join(shown)} | {', '.join(said)} |"


PAGES: dict[str, Callable[[], str]] = {
    "options.md": options,
    "types.md": types,
    "errors.md": errors,
    "doubts.md": doubts,
    "limits.md": limits,
    "api.md": api,
    "cli.md": cli,
}
"""What this script writes, by the name of the page."""


def main() -> None:
    """Write all pages, the types of options, and the measures of common units."""
    MEASURES.write_text(measures(), encoding="utf-8")
    KEYWORDS.write_text(keywords(), encoding="utf-8")
    for name, page in PAGES.items():
        (REFERENCE / name).write_text(page(), encoding="utf-8")


if __name__ == "__main__":
    main()
