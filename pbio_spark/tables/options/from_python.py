"""Options as Python values -> options as Spark passes them."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from dataclasses import fields, is_dataclass
from datetime import datetime, timedelta
from functools import cache
from typing import Any

from ecode.types import Record
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.base.remedies import PYTHON, hints_for
from pbio_spark.formats import Format
from pbio_spark.formats.json_scalars import to_json_scalar
from pbio_spark.formats.merge import marks_to_pointers
from pbio_spark.formats.python_types import is_python_type
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.formats.spellings import RecordType, is_spelling, type_to_format, type_to_reader_type, with_schema_nulls
from pbio_spark.formats.store import FolderStore
from pbio_spark.storage.settings import STORAGE, STORAGE_OPTIONS, is_storage, merge_storage_options
from pbio_spark.tables.options.habits import refuse_habits
from pbio_spark.tables.options.options import Options, Scope, option_name
from pbio_spark.tables.options.parse import STEPS_HINT, check_known, parse_options

_OF_TYPES = ("readerFormat", "writeFormat", "transforms")


def collect_options(arguments: Mapping[str, Any], *own: str) -> dict[str, Any]:
    """All options that a call was given: those that its signature names, and those in its `**options`.

    Args:
        arguments: the `locals()` at the start of the call.
        own: the parameters that are no options.
    """
    named = {name: value for name, value in arguments.items() if name not in (*own, "options") and value is not None}
    return {**named, **arguments["options"]}


def options_of(options: Mapping[str, Any], scope: Scope, own: Iterable[str], path: str = "") -> Options:
    """The options of a call for a path. The call also has its own arguments, which may be misspelled."""
    names = [name for name in respell_keywords(options, _list_names(Options)) if name != STORAGE_OPTIONS]
    with hints_for(PYTHON):
        refuse_habits(options, scope)
        check_known(names, scope, arguments=(*own, STORAGE_OPTIONS))
        return parse_options({**options_to_strings(options), "path": path}, scope)


def options_to_strings(options: Mapping[str, Any], table: type = Options) -> dict[str, Any]:
    """Options of a table as Spark spells and passes them; None counts as absent. Raises PBIO_BAD_OPTION.

    Only `storage_options` does not become text, since it may hold objects such as credentials.

    >>> options_to_strings({"merge_schema": False, "mode": None, "storage_options": {"use_ssl": False}})
    {'mergeSchema': 'false', 'storage': {'use_ssl': False}}
    """
    given = {name: value for name, value in respell_keywords(options, _list_names(table)).items() if value is not None}
    storage_options = given.pop(STORAGE_OPTIONS, None)
    formats: list[Format] = []
    strings: dict[str, Any] = {name: _option_to_string(name, value, formats) for name, value in given.items()}
    if formats:
        bodies = (f"{form.id.hex()}:{form.body.hex()}" for form in dict.fromkeys(formats))
        strings["formatBodies"] = ",".join(filter(None, (strings.get("formatBodies"), *bodies)))
    if storage_options is not None:
        others = {name: strings.pop(name) for name in given if is_storage(name)}
        strings[STORAGE] = merge_storage_options(storage_options, others)
    return strings


@cache
def _list_names(table: type) -> tuple[str, ...]:
    return (STORAGE_OPTIONS, *(option_name(entry.name) for entry in fields(table)))


def _option_to_string(name: str, value: Any, formats: list[Format], *, is_part: bool = False) -> str:
    """The text of a value, or of a part of one; `formats` receives those that it names as types by their IDs."""
    if name in _OF_TYPES and is_spelling(value) and not isinstance(value, str | Mapping):
        return _type_to_string(name, value, formats, is_part=is_part)
    if name in ("filter", "transform", "where", "predicate") and not isinstance(value, str):
        hint = "give its text: path.read_text()" if isinstance(value, os.PathLike) else ""
        hint = hint or ("give SQL text, such as x > 3" if name == "predicate" else "")
        if name == "transform" and isinstance(value, Mapping | list | tuple):
            hint = STEPS_HINT
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"option {name!r} cannot be of type {type(value).__name__}",
            hint=hint or "give the text of a program in E-code, such as { return input.x > 3; }",
        )
    match value:
        case str():
            return value
        case bool():
            return str(value).lower()
        case int() | float():
            return repr(value)
        case bytes():
            return value.hex()
        case datetime():
            return value.isoformat()
        case timedelta():
            return f"{value.total_seconds()}s"
        case Record():
            return record_to_json(value)
        case Format():
            return value.id.hex() if name != "formatName" else value.name
        case FolderStore():
            return value.root
        case os.PathLike():
            return str(os.fspath(value))
        case Mapping() | list() | tuple():
            try:
                if name == "defaults" and isinstance(value, Mapping):
                    value = {path: to_json_scalar(default) for path, default in value.items()}
                elif name in _OF_TYPES:
                    value = _spell_defaults(value)
                return json.dumps(value, default=lambda part: _option_to_string(name, part, formats, is_part=True))
            except (TypeError, ValueError, RecursionError) as error:
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"option {name!r} cannot be written as JSON: {error}",
                    hint="give it as a string of JSON",
                ) from None
    reason = f"option {name!r} cannot be of type {type(value).__name__}"
    raise PbioError("PBIO_BAD_OPTION", reason, hint="give a string as described in docs/reference/options.md")


def _spell_defaults(value: Any, key: object = None) -> Any:
    """Make the defaults in some record types fit for JSON. Bytes in other places are IDs."""
    match value:
        case dict():
            return {name: _spell_defaults(part, name) for name, part in value.items()}
        case [str(type_), default] if key is not None:
            return [type_, to_json_scalar(default)]
        case list() | tuple():
            return list(map(_spell_defaults, value))
    return to_json_scalar(value) if key == "default" else value


def _type_to_string(name: str, type_: RecordType, formats: list[Format], *, is_part: bool) -> str:
    """A type as JSON; or the ID of its format, if JSON would lose its transforms or the offsets to write."""
    is_written = name == "writeFormat"
    if isinstance(type_, Format) or (is_written and is_python_type(type_) and not is_dataclass(type_)):
        form = type_to_format(type_)
        formats += (form, *form.history)
        return form.id.hex()
    is_named = is_written and not isinstance(type_, Record)
    is_read = name == "readerFormat"
    record = type_to_format(type_).record if is_named else type_to_reader_type(type_, may_be_stored=not is_read)
    if not is_read:
        return record_to_json(record)
    record = marks_to_pointers(record)
    # A type in a list is looked up as a name is, which allows the nulls of the formats that are read.
    return record_to_json(record if is_part else with_schema_nulls(record, type_))
