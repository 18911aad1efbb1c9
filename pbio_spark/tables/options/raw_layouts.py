"""The options of one version of raw records -> its `RawLayout`: its structs, its file header and its frames."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NoReturn

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Basic, Field
from morph.comparison.convertible import shape
from morph.units import record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import SHORT_HINT, Framing, LengthCheck, RawLayout, StructChoice
from pbio_spark.formats.c.constants import find_constants, with_constants
from pbio_spark.formats.c.header import CHeader, CStruct
from pbio_spark.formats.c.members import find_member_ends
from pbio_spark.formats.c.null_masks import with_null_masks
from pbio_spark.formats.c.spans import list_spans
from pbio_spark.formats.c.structs import header_to_declared, header_to_struct
from pbio_spark.formats.c.unpacking import ShortRecords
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
    given = options.get("c_struct")
    records = replace(header, has_length="c_length" in options)
    names = list(dict.fromkeys(given.values())) if isinstance(given, Mapping) else [header.struct]
    if isinstance(given, Mapping):
        structs = [header_to_struct(replace(records, struct=struct)) for struct in names]
    else:
        structs = [header_to_struct(records, name)]
    if "machine" in options:
        structs = [replace(struct, plain_chars=()) for struct in structs]
    as_numbers = replace(header, enums_as="number", encoding="binary")
    frame, top = (
        header_to_struct(replace(as_numbers, struct=options[option])) if option in options else None
        for option in ("c_frame", "c_file_header")
    )
    structs = [_with_trailer(struct, options) for struct in structs]
    if top is None:
        framing = _framing(header, dict(enumerate(structs)), frame, None, options)
        skip = options.get("skip_bytes") or 0
        layout = RawLayout(tuple(structs), skip, options.get("record_count"), framing=framing)
    else:
        layout = _with_file_header(header, structs, frame, top, options)
        if isinstance(count := options.get("record_count"), str):
            layout = replace(layout, count_expression=count)
    checks = tuple(_make_length_check(struct, frame, options) for struct in structs)
    if options.get("c_short_records") == "null":  # only now, since expressions read the structs without masks
        structs = [with_null_masks(struct, header.machine) for struct in structs]
    spans = tuple(tuple(list_spans(header_to_declared(replace(records, struct=struct)).record)) for struct in names)
    layout = replace(layout, structs=tuple(structs), length_checks=checks if any(checks) else (), spans=spans)
    return layout, [*structs, *filter(None, (frame, top))]


def _allows_short(options: Mapping[str, Any]) -> bool:
    return bool(options.get("c_short_records", "fail") != "fail")


def _measure_trailer(options: Mapping[str, Any]) -> int:
    """The bytes at the end of a record that belong to `cTrailer` or `cChecksum`."""
    checksum = options.get("c_checksum")
    return int(max(options.get("c_trailer", 0), -checksum.place if checksum else 0))


def _with_trailer(struct: CStruct, options: Mapping[str, Any]) -> CStruct:
    """The struct with what it must know of the ends of its records."""
    trailer = _measure_trailer(options)
    if _allows_short(options):
        struct = replace(struct, short_records=ShortRecords(trailer))
    else:
        trailer = options.get("c_trailer", trailer)
    return replace(struct, flexible=struct.flexible and replace(struct.flexible, trailer=trailer))


def _measure_frame(struct: CStruct, frame: CStruct | None, options: Mapping[str, Any]) -> int:
    """The bytes that the walk needs of each record: those of `cFrame`, or else those that expressions read."""
    from pbio_spark.engine.reading.walking.raw_expressions import measure_frame

    return frame.size if frame else measure_frame(struct, (options.get(key, "") for key in _EXPRESSIONS))


def _make_length_check(struct: CStruct, frame: CStruct | None, options: Mapping[str, Any]) -> LengthCheck | None:
    """None if the struct is meant for records of several lengths, or has no more than their frame."""
    if "c_length" not in options or _allows_short(options) or struct.flexible is not None:
        return None
    ends = find_member_ends(struct)
    last = max(ends, key=ends.__getitem__)
    if ends[last] <= _measure_frame(struct, frame, options):
        return None
    checksum = options.get("c_checksum")
    after_checksum = checksum.bytes_after if checksum else 0
    trailer = _measure_trailer(options)
    size = _measure_number(record_to_fields(struct.format.record).get(tuple(last.split("."))))
    return LengthCheck(struct.name, struct.format.id, struct.size, last, ends[last], size, trailer, after_checksum)


def _measure_number(member: Field | None) -> int:
    """The bytes of a member's number, or of each of its numbers; 1 for a bit field, and for an array of structs."""
    core = None if member is None or member.notes.bits else shape(member.type).core
    return core.size if isinstance(core, Basic) else 1


def _with_file_header(
    header: CHeader, structs: list[CStruct], frame: CStruct | None, top: CStruct, options: Mapping[str, Any]
) -> RawLayout:
    """The layout of files that begin with the struct `top`.

    If that chooses the struct of the records, each file is read as if `cStruct` named that one alone.
    """
    from pbio_spark.engine.reading.walking.raw_expressions import Operands, compile_file_header

    own = replace(header, struct=options["c_file_header"])
    given = {"skipBytes": options.get("skip_bytes", top.size), "recordCount": options.get("record_count")}
    of_header = {
        option: with_constants(value, own, top.paths) if isinstance(value, str) else str(value)
        for option, value in given.items()
        if value is not None
    }

    def reads_only_file(key: str) -> bool:
        frames = [frame] if frame else structs
        return all(Operands(one, top).reads_only_file(options.get(key, "")) for one in frames)

    of_records = {"cLength": with_constants(options["c_length"], own)} if reads_only_file("c_length") else {}
    # With a frame and a length, the walk can pass over the records of an unknown tag, and count them.
    is_chosen = "c_tag" in options and (frame is None or ("c_length" not in options and reads_only_file("c_tag")))
    if not is_chosen:
        framing = _framing(header, dict(enumerate(structs)), frame, top, options)
        return RawLayout(tuple(structs), header=compile_file_header(top, of_header, of_records), framing=framing)
    file_header = compile_file_header(top, of_header, {**of_records, "cTag": with_constants(options["c_tag"], own)})
    untagged = {key: value for key, value in options.items() if key != "c_tag"}
    framings = [
        _framing(replace(header, struct=name), {number: structs[number]}, frame, top, untagged)
        for number, name in enumerate(dict.fromkeys(options["c_struct"].values()))
    ]
    choices = tuple(StructChoice(tag, number, framings[number]) for tag, number in _number_tags(options).items())
    return RawLayout(tuple(structs), header=replace(file_header, choices=choices), framing=framings[0])


def _with_numbers(options: Mapping[str, Any], header: CHeader) -> dict[str, Any]:
    """The options with the values of the constants that stand alone: as tags, or without `cFileHeader`."""

    def evaluate(value: int | str) -> int | str:
        number = isinstance(value, str) and re.fullmatch(r"0x\w+", with_constants(value, header).strip())
        return int(number[0], 0) if number else value

    alone = () if "c_file_header" in options else ("skip_bytes", "record_count")
    options = {key: evaluate(value) if key in alone else value for key, value in options.items()}
    if isinstance(given := options.get("c_struct"), Mapping):
        constants = {tag: number for tag, number in find_constants(given, header).items() if number >= 0}
        tags = options["c_struct"] = {}
        for tag, name in given.items():
            number = constants[tag] if tag in constants else evaluate(tag)
            if isinstance(number, str):
                hint = Remedy(
                    "give a number, a constant of the header, or as many letters as the member in {cTag} has bytes"
                )
                _refuse(f"option 'cStruct' has the unknown tag {tag!r}", hint)
            tags[number] = name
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


def _number_tags(options: Mapping[str, Any]) -> dict[int, int]:
    """The number of the struct of each tag."""
    by_tag = options["c_struct"] if "c_tag" in options else {}
    names = list(dict.fromkeys(by_tag.values()))
    return {tag: names.index(name) for tag, name in by_tag.items()}


def _framing(
    header: CHeader,
    structs: Mapping[int, CStruct],
    frame: CStruct | None,
    top: CStruct | None,
    options: Mapping[str, Any],
) -> Framing | None:
    """The walk over records of some structs, by their numbers; None if records only follow each other.

    Args:
        frame: the struct of `cFrame`. Without it, the only struct is its own frame.
        top: the struct of `cFileHeader`.
    """
    if not _FRAMING & options.keys():
        return None
    from pbio_spark.engine.reading.walking.raw_expressions import Operands
    from pbio_spark.engine.reading.walking.raw_walk import compile_framing

    first = structs[min(structs)]
    frame_size = _measure_frame(first, frame, options) if _allows_short(options) else (frame or first).size
    # Without `cFrame`, a short record lacks a part of its frame, and so is not even a bad record.
    may_be_short = frame is None and "c_length" in options and not _allows_short(options)
    is_array = frame is None and first.size == 0 and first.flexible is not None
    frame, frame_size = frame or first, max(frame_size, 1)
    for struct in structs.values():
        if struct.size < max(frame.size, 1) and not is_array:
            reason = f"{struct.name} has {struct.size} bytes, fewer than the frame"
            _refuse(reason, "each struct describes its record from the first byte: begin it with the frame")
        if _lacks_frame(struct, frame):
            message = "%s does not seem to begin with the frame, but is read from there: make %s its first member"
            log.warning(message, struct.name, frame.name)
    framed = replace(header, struct=options.get("c_frame", header.struct))
    expressions = {
        option: with_constants(options[key], framed, frame.paths)
        for key, option in _EXPRESSIONS.items()
        if key in options
    }
    checksum, trailer = options.get("c_checksum"), options.get("c_trailer", 0)
    operands, tags = Operands(frame, top), _number_tags(options)
    framing = compile_framing(operands, frame_size, structs, tags, expressions, checksum, trailer)
    if "c_length" in options and not (framing.record_size or operands.reads_only_file(expressions["cLength"])):
        framing = replace(
            framing, length=options["c_length"], spans=tuple(list_spans(header_to_declared(framed).record))
        )
    return replace(framing, hint=Remedies(framing.hint, SHORT_HINT, by="; or, ")) if may_be_short else framing


def _check(options: Mapping[str, Any]) -> None:
    has_tags = isinstance(options.get("c_struct"), Mapping)
    if has_tags != ("c_tag" in options):
        hint: str = Remedies(
            Remedy('give both, as in {cTag}="kind" and {cStruct}={{"1": "position", "2": "status"}}'),
            "from_pbio takes one struct",
        )
        _refuse("the option 'cTag' and tags in the option 'cStruct' need each other", hint)
    if has_tags and "c_frame" not in options and "c_file_header" not in options:
        hint = Remedies(
            "name the struct with which every record begins",
            Remedy("for a tag such as file.version, give {cFileHeader}"),
            by="; or, ",
        )
        _refuse("option 'cTag' needs cFrame", hint)
    if "c_frame" in options and not _EXPRESSIONS.keys() & options.keys():
        _refuse("option 'cFrame' needs cSync, cLength or cTag", "give expressions over its members, or leave it out")
    if _allows_short(options) and "c_length" not in options:
        hint = "give the length of a record, by its frame or by the file's header; or leave the option out"
        _refuse("option 'cShortRecords' needs cLength", hint)
    for key, option in (("skip_bytes", "skipBytes"), ("record_count", "recordCount")):
        if isinstance(options.get(key), str) and "c_file_header" not in options:
            reason = f"option {option!r} cannot be {options[key][:80]!r} without cFileHeader"
            _refuse(reason, "give a number, or name the struct whose members the expression uses")


def _refuse(reason: str, hint: str) -> NoReturn:
    raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
