"""The options of one version of raw records -> its `RawLayout`: its structs, its file header and its frames."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NoReturn

from ecode.types import Basic
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import Framing, RawLayout
from pbio_spark.formats.c.constants import with_constants
from pbio_spark.formats.c.header import CHeader, CStruct
from pbio_spark.formats.c.structs import header_to_struct
from pbio_spark.tables.options.letter_tags import with_letter_tags

_EXPRESSIONS = {"c_sync": "cSync", "c_length": "cLength", "c_tag": "cTag"}
_FRAMING = {*_EXPRESSIONS, "c_checksum", "c_trailer"}

log = logging.getLogger("pbio_spark.source")


def options_to_layout(header: CHeader, options: Mapping[str, Any], name: str | None) -> tuple[RawLayout, list[CStruct]]:
    """The layout, and all structs that it takes from the header. Raises PBIO_BAD_OPTION, PBIO_BAD_HEADER.

    Args:
        name: of the format, instead of the struct's, unless records have tags.
    """
    options = _with_numbers(with_letter_tags(options, header), header)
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
    checksum = options.get("c_checksum")
    trailer = options.get("c_trailer", max(-checksum.place, 0) if checksum else 0)
    structs = [
        replace(own, flexible=replace(own.flexible, trailer=trailer)) if own.flexible else own for own in structs
    ]
    framed = replace(header, struct=options.get("c_frame", header.struct))
    framing = _framing(frame or structs[0], framed, structs, options) if _FRAMING & options.keys() else None
    if top is None:
        layout = RawLayout(tuple(structs), skip or 0, count, None, framing)
    else:
        from pbio_spark.engine.reading.walking.raw_expressions import compile_file_header

        own = replace(header, struct=options["c_file_header"])
        skip, count = (with_constants(n, own, top.paths) if isinstance(n, str) else n for n in (skip, count))
        layout = RawLayout(tuple(structs), header=compile_file_header(top, skip, count), framing=framing)
    return layout, [*structs, *filter(None, (frame, top))]


def _with_numbers(options: Mapping[str, Any], header: CHeader) -> dict[str, Any]:
    """The options with the values of the constants that stand alone: as tags, or without `cFileHeader`."""

    def evaluate(value: int | str) -> int | str:
        number = isinstance(value, str) and re.fullmatch(r"0x\w+", with_constants(value, header).strip())
        return int(number[0], 0) if number else value

    alone = () if "c_file_header" in options else ("skip_bytes", "record_count")
    options = {key: evaluate(value) if key in alone else value for key, value in options.items()}
    if isinstance(given := options.get("c_struct"), Mapping):
        tags = options["c_struct"] = {evaluate(tag): name for tag, name in given.items()}
        for tag in (tag for tag in tags if isinstance(tag, str)):
            hint = "give a number, a constant of the header, or as many letters as the member in cTag has bytes"
            _refuse(f"option 'cStruct' has the unknown tag {tag!r}", hint)
        if len(tags) < len(given):
            _refuse("option 'cStruct' has a tag twice", "leave one of them out")
    return options


def _lacks_frame(struct: CStruct, frame: CStruct) -> bool:
    """Whether it has single numbers where the frame is, with none of its names, and at other places."""
    theirs = frame.format.structs[0].fields
    pairs = zip(struct.format.structs[0].fields, struct.format.record.fields, strict=True)
    own = [place for place, field in pairs if place.offset < frame.size and isinstance(field.type, Basic)]
    is_alike = {(place.offset, place.size) for place in own} <= {(place.offset, place.size) for place in theirs}
    return not is_alike and own[0].offset == 0 and {place.name for place in own}.isdisjoint(frame.paths)


def _framing(frame: CStruct, header: CHeader, structs: list[CStruct], options: Mapping[str, Any]) -> Framing:
    from pbio_spark.engine.reading.walking.raw_walk import compile_framing

    for struct in structs:
        if struct.size < max(frame.size, 1):
            reason = f"{struct.name} has {struct.size} bytes, fewer than the frame"
            _refuse(reason, "each struct describes its record from the first byte: begin it with the frame")
        if _lacks_frame(struct, frame):
            message = "%s does not seem to begin with the frame, but is read from there: make %s its first member"
            log.warning(message, struct.name, frame.name)
    by_tag = options["c_struct"] if "c_tag" in options else {}
    names = list(dict.fromkeys(by_tag.values()))
    tags = {tag: names.index(name) for tag, name in by_tag.items()}
    expressions = {
        option: with_constants(options[key], header, frame.paths)
        for key, option in _EXPRESSIONS.items()
        if key in options
    }
    return compile_framing(frame, structs, tags, expressions, options.get("c_checksum"), options.get("c_trailer", 0))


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
