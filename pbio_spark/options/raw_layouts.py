"""The options of one version of raw records -> its `RawLayout`: its structs, its file header and its frames."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NoReturn

from pbio_spark.errors import PbioError
from pbio_spark.formats.c.header import CHeader, CStruct
from pbio_spark.formats.c.structs import header_to_struct
from pbio_spark.reading.raw import Framing, RawLayout

_EXPRESSIONS = {"c_sync": "cSync", "c_length": "cLength", "c_tag": "cTag"}


def options_to_layout(header: CHeader, options: Mapping[str, Any], name: str | None) -> tuple[RawLayout, list[CStruct]]:
    """The layout, and all structs that it takes from the header. Raises PBIO_BAD_OPTION, PBIO_BAD_HEADER.

    Args:
        name: of the format, instead of the struct's, unless records have tags.
    """
    _check(options)
    given, skip, count = options.get("c_struct"), options.get("skip_bytes"), options.get("record_count")
    records = replace(header, has_length="c_length" in options)
    if isinstance(given, Mapping):
        structs = [header_to_struct(replace(records, struct=struct)) for struct in dict.fromkeys(given.values())]
    else:
        structs = [header_to_struct(records, name)]
    as_numbers = replace(header, enums_as="number")
    frame, top = (
        header_to_struct(replace(as_numbers, struct=options[option])) if option in options else None
        for option in ("c_frame", "c_file_header")
    )
    framing = _framing(frame or structs[0], structs, options) if _EXPRESSIONS.keys() & options.keys() else None
    if top is None:
        layout = RawLayout(tuple(structs), skip or 0, count, None, framing)
    else:
        from pbio_spark.reading.raw_expressions import compile_file_header

        layout = RawLayout(tuple(structs), header=compile_file_header(top, skip, count), framing=framing)
    return layout, [*structs, *filter(None, (frame, top))]


def _framing(frame: CStruct, structs: list[CStruct], options: Mapping[str, Any]) -> Framing:
    from pbio_spark.reading.raw_walk import compile_framing

    for struct in structs:
        if struct.size < max(frame.size, 1):
            reason = f"{struct.name} has {struct.size} bytes, fewer than the frame"
            _refuse(reason, "each struct describes its record from the first byte: begin it with the frame")
    by_tag = options["c_struct"] if "c_tag" in options else {}
    names = list(dict.fromkeys(by_tag.values()))
    tags = {tag: names.index(name) for tag, name in by_tag.items()}
    expressions = {option: options[key] for key, option in _EXPRESSIONS.items() if key in options}
    return compile_framing(frame, structs, tags, expressions)


def _check(options: Mapping[str, Any]) -> None:
    has_tags = isinstance(options.get("c_struct"), Mapping)
    if has_tags != ("c_tag" in options):
        hint = 'give both, as in cTag="kind" and cStruct={"1": "position", "2": "status"}; from_pbio takes one struct'
        _refuse("the option 'cTag' and tags in the option 'cStruct' need each other", hint)
    if has_tags and "c_frame" not in options:
        _refuse("option 'cTag' needs cFrame", "name the struct with which every record begins")
    if "c_frame" in options and not _EXPRESSIONS.keys() & options.keys():
        _refuse("option 'cFrame' needs cSync, cLength or cTag", "give expressions over its members, or leave it out")
    for key, option in (("skip_bytes", "skipBytes"), ("record_count", "recordCount")):
        if isinstance(options.get(key), str) and "c_file_header" not in options:
            reason = f"option {option!r} cannot be {options[key][:80]!r} without cFileHeader"
            _refuse(reason, "give a number, or name the struct whose members the expression uses")


def _refuse(reason: str, hint: str) -> NoReturn:
    raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
