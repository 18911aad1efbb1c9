"""Tags of several letters, such as `RAW3`, -> the numbers by which the walk tells records apart.

The letters are the bytes of the member that `cTag` names, in the order of the file. For `char type[2]`, the options
`cTag="type"` and `cStruct={"AB": "fix"}` become an expression over `type[0]` and `type[1]`, and `{0x4241: "fix"}`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NoReturn

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c.constants import find_constants
from pbio_spark.formats.c.header import CHeader
from pbio_spark.formats.c.structs import find_member, header_to_declared
from pbio_spark.formats.c_parser.declarations import CField

_MAX_LETTERS = 8
_INTEGERS = ("SHORT", "USHORT", "INT", "UINT", "LONG", "ULONG", "LONGLONG", "ULONGLONG", "ENUM")


def with_letter_tags(options: Mapping[str, Any], header: CHeader) -> Mapping[str, Any]:
    """Return the options with numbers in place of letters. Raises PBIO_BAD_OPTION."""
    tags, path = options.get("c_struct"), options.get("c_tag", "").strip()
    if not isinstance(tags, Mapping) or (member := _find_tag_member(path, options, header)) is None:
        return options
    element, size = member.type.element, member.type.size
    numbers: list[int | str]
    if element is not None and element.size == 1 and 0 < member.type.count <= _MAX_LETTERS:
        numbers = [_to_array_tag(tag, path, size) for tag in tags]
        path = " | ".join(f"(long) ({path}[{index}] & 255) << {8 * index}" for index in range(size))
    elif member.type.kind in _INTEGERS and not member.width:
        # A constant of the header takes precedence over the letters of its name.
        constants = set(filter(str.isidentifier, find_constants(tags, header)))
        numbers = [tag if tag in constants else _to_integer_tag(tag, member, header) for tag in tags]
    else:
        return options
    if len(set(numbers)) < len(tags):
        _refuse("option 'cStruct' has a tag twice", "leave one of them out")
    return {**options, "c_tag": path, "c_struct": dict(zip(numbers, tags.values(), strict=True))}


def _find_tag_member(path: str, options: Mapping[str, Any], header: CHeader) -> CField | None:
    """Return the member that `cTag` names, or None for any other expression."""

    def find(option: str, path: str) -> CField | None:
        if option not in options:
            return None
        return find_member(header_to_declared(replace(header, struct=options[option])).record, path)

    first, _, rest = path.partition(".")
    if first.strip() == "file" and find("c_frame", "file") is None:
        return find("c_file_header", rest)
    return find("c_frame", path)


def _to_array_tag(tag: int | str, path: str, size: int) -> int:
    """Fewer letters than the array has are followed by NULs. A single letter has already become its number."""
    if isinstance(tag, int) and 0 <= tag < 256:
        return tag
    if isinstance(tag, int) or len(letters := _to_letters(tag)) > size:
        hint = f"{path} holds up to {size} letters; put digits in single quotes, as in \"'1234'\""
        _refuse(f"option 'cStruct' cannot have the tag {tag!r}", hint)
    return int.from_bytes(letters.ljust(_MAX_LETTERS, b"\0"), "little", signed=True)


def _to_integer_tag(tag: int | str, member: CField, header: CHeader) -> int | str:
    if isinstance(tag, int) or len(letters := _to_letters(tag)) != member.type.size:
        return tag
    is_signed = len(letters) == _MAX_LETTERS or not (member.type.element or member.type).kind.startswith("U")
    return int.from_bytes(letters, member.order or header.machine.byte_order, signed=is_signed)


def _to_letters(tag: str) -> bytes:
    is_quoted = len(tag) > 2 and tag[0] == tag[-1] == "'"
    try:
        return (tag[1:-1] if is_quoted else tag).encode("latin-1")
    except UnicodeEncodeError:
        _refuse(f"option 'cStruct' cannot have the tag {tag!r}", "each letter must be one byte, as in ISO-8859-1")


def _refuse(reason: str, hint: str) -> NoReturn:
    raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
