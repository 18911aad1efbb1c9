"""pbio_spark/tables/options/keywords.py: the table of options as types, from which editors complete keywords."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Iterable
from dataclasses import Field, fields
from pathlib import Path
from typing import Any

import pbio_spark as pbio
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.explore.inventory import CHOICES, OF_PATHS
from pbio_spark.tables.options import values
from pbio_spark.tables.options.header_entries import OF_HEADERS
from pbio_spark.tables.options.options import Options, Scope, option_name
from pbio_spark.tables.options.parse import OF_CHANNELS
from pbio_spark.tables.write.record_writer import OF_ONE_FILE

KEYWORDS = Path(__file__).parents[2] / "pbio_spark" / "tables" / "options" / "keywords.py"

HEAD = '''\
"""Options as keywords, for editors. `make docs` generates this file from `Options`; only type checkers import it.

Each class has the options of a call in Spark's spelling and in snake_case, except those that its signature names.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict

from pbio_spark.base.option_values import StrictValue
from pbio_spark.formats import Format
from pbio_spark.formats.spellings import RecordType
from pbio_spark.formats.store import FolderStore
from pbio_spark.tables.api import Path
'''

SPELLINGS = {
    "str": (values.text, values.predicate, values.time_zone, values.glob, values.pattern, values.machine),
    'bool | Literal["true", "false"]': (values.boolean,),
    "StrictValue": (values.strictness,),
    "str | bytes | Format | Sequence[str | bytes | Format]": (values.format_ids,),
    "int | str": (
        *(values.positive, values.whole, values.depth, values.size, values.size_from_zero),
        *(values.size_or_expression, values.count_or_expression, values.starting_place, values.ending_place),
    ),
    "float | str": (values.ratio, values.count),
    "timedelta | float | str": (values.seconds,),
    "datetime | str": (values.instant,),
    "datetime | int | str": (values.published_since,),
    "str | Sequence[str]": (values.names, values.doubt_names),
    "Mapping[str, Any] | str": (
        *(values.arguments, values.aliases, values.scalars, values.weights),
        *(values.checksum, values.modulator, values.parameters),
    ),
    "Mapping[Any, str] | str": (values.c_structs,),
    "Path | Mapping[str, Any] | Sequence[Any]": (values.c_headers,),
    "RecordType | Sequence[RecordType]": (values.reader_formats,),
    "RecordType | Path": (values.written_format,),
    "Sequence[Mapping[str, Any]] | Path": (values.transforms,),
}
"""The Python values of options, by their parsers."""

BY_NAME = {
    "encoding": "str",
    "format_store": "Path | FolderStore",
    "format_name": "str | Sequence[str] | Format",
    "format_bodies": "str",
    "base_path": "Path",
    "c_include_path": "Path | Sequence[Path]",
    "c_length": "int | str",
    "byte_order": 'Literal["little", "big"]',
    "pointer_size": "int | str",
    "null_value": "float | str | Mapping[str, Any]",
}
"""The options whose parsers do not tell their Python values."""


def keywords() -> str:
    """The module."""
    reads = _in_scope(Options, Scope.READ)
    of_channels = {"channel", "channel_column", *OF_CHANNELS}
    writes = [option for option in _in_scope(Options, Scope.WRITE) if option.name not in of_channels]
    described = [option for option in reads if option_name(option.name) in (*CHOICES, *OF_PATHS, *OF_HEADERS)]
    classes = (
        _declare("ReadOptions", reads, pbio.scan, pbio.read, pbio.read_arrow, pbio.read_batches),
        _declare("WriteOptions", writes, pbio.write),
        _declare("FileOptions", [option for option in writes if option.name in OF_ONE_FILE], pbio.open_writer),
        _declare("DescribeOptions", described, pbio.describe),
        _declare("Bp5ReadOptions", _in_scope(Bp5Options, Scope.READ), pbio.read_bp5, pbio.read_bp5_batches),
    )
    return "\n\n".join((HEAD, *classes))


def _in_scope(table: type[Any], scope: Scope) -> list[Field[Any]]:
    return [option for option in fields(table) if scope in option.metadata["scopes"] and option.name != "kafka"]


def _declare(name: str, options: Iterable[Field[Any]], *calls: Callable[..., object]) -> str:
    """The class for the `**options` of some calls. Checks the types of the options that their signatures name."""
    types = dict.fromkeys(("storage_options", "storageOptions"), "Mapping[str, Any] | None")
    for option in options:
        types |= dict.fromkeys((option_name(option.name), option.name), f"{_annotate(option)} | None")
    named = inspect.signature(calls[0]).parameters
    assert all(inspect.signature(call).parameters == named for call in calls), f"the calls of {name} differ"
    for key in named.keys() & types.keys() - {"columns"}:  # as a parameter, it takes no text
        assert named[key].annotation.replace("'", '"') == types[key], f"{key} must be of type {types[key]}"
    lines = (f"    {key}: {type_}\n" for key, type_ in types.items() if key not in named)
    return f"class {name}(TypedDict, total=False):\n{''.join(lines)}"


def _annotate(option: Field[Any]) -> str:
    if option.name in BY_NAME:
        return BY_NAME[option.name]
    if words := re.match(r"Literal\[.*\]", str(option.type)):
        return words[0].replace("'", '"')
    by_parser = {parse: type_ for type_, parsers in SPELLINGS.items() for parse in parsers}
    return by_parser[option.metadata["parse"]]
