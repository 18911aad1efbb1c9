"""pbio_spark/tables/options/keywords.py: the table of options as types, from which editors complete keywords."""

from __future__ import annotations

import re
from dataclasses import Field, fields
from pathlib import Path
from typing import Any

from pbio_spark.tables.options import values
from pbio_spark.tables.options.options import Options, Scope, option_name
from pbio_spark.tables.options.parse import OF_CHANNELS

KEYWORDS = Path(__file__).parents[2] / "pbio_spark" / "tables" / "options" / "keywords.py"

HEAD = '''\
"""Options as keywords, for editors. `make docs` generates this file from `Options`; only type checkers import it.

These are the usual spellings. Names and words work in any case, so each function has a second overload that takes all.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from os import PathLike
from typing import Any, Literal, TypedDict

from pbio_spark.formats.spellings import RecordType
'''

SPELLINGS = {
    "str": (values.text, values.predicate, values.time_zone, values.glob, values.pattern, values.machine),
    "bool | str": (values.boolean, values.strictness),
    "int | str": (
        *(values.positive, values.whole, values.depth, values.size, values.size_from_zero),
        *(values.size_or_expression, values.count_or_expression, values.starting_place, values.ending_place),
    ),
    "float | str": (values.ratio, values.count),
    "timedelta | float | str": (values.seconds,),
    "datetime | str": (values.instant, values.published_since),
    "Sequence[str]": (values.names,),
    "Mapping[str, Any] | str": (
        *(values.arguments, values.aliases, values.scalars, values.weights),
        *(values.checksum, values.modulator, values.parameters),
    ),
    "Mapping[Any, str] | str": (values.c_structs,),
    "PathLike[str] | Mapping[str, Any] | str": (values.c_headers,),
    "RecordType | Sequence[RecordType]": (values.reader_formats,),
    "RecordType | PathLike[str]": (values.written_format,),
    "Sequence[Mapping[str, Any]] | PathLike[str] | str": (values.transforms,),
}
"""The Python values of options, by their parsers."""


def keywords() -> str:
    """The module."""
    reads = _declare("ReadOptions", Scope.READ, {"columns"})
    writes = _declare("WriteOptions", Scope.WRITE, {"channel", "channel_column", *OF_CHANNELS})
    return "\n\n".join((HEAD, reads, writes))


def _declare(name: str, scope: Scope, left_out: set[str]) -> str:
    lines = (
        f"    {option_name(option.name)}: {_annotate(option)}\n"
        for option in fields(Options)
        if scope in option.metadata["scopes"]
        and option.name not in left_out
        and option.metadata["parse"] is not values.prefix
    )
    return f"class {name}(TypedDict, total=False):\n{''.join(lines)}"


def _annotate(option: Field[Any]) -> str:
    if words := re.match(r"Literal\[.*\]", str(option.type)):
        return words[0].replace("'", '"') + " | None"
    return next(
        (f"{type_} | None" for type_, parsers in SPELLINGS.items() if option.metadata["parse"] in parsers), "Any"
    )
