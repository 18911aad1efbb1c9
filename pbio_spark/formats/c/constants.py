"""`sizeof`, macros and the constants of enumerations in an option -> the numbers that the compiler gives them."""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import replace

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c.header import CHeader
from pbio_spark.formats.c.structs import header_to_declared

_TERM = re.compile(
    r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\.\s*\w+|\d\w*"""
    r"|(?P<term>sizeof\s+[\w.\[\]]+|(?P<name>\w+(?:::\w+)*)(?P<arguments>\s*\((?:[^()]|\([^()]*\))*\))?)"
)
_TYPE = re.compile(r"(un)?signed|char|short|int|long|float|double|u?int\d+_t")


def with_constants(text: str, header: CHeader, members: Collection[str] = ()) -> str:
    """An expression over the members of a header's struct. Names that the compiler has no number for stay.

    Raises PBIO_BAD_OPTION for such a `sizeof`.
    """

    def substitute(match: re.Match[str]) -> str:
        term = match["term"]
        if term is None or term in members or _TYPE.fullmatch(term):
            return match[0]
        operand = re.match(r"sizeof\b[\s(]*(\w*)", term)
        if operand and operand[1] in members:
            term = (
                f"{term[: operand.start(1)]}(({header_to_declared(header).spelling} *) 0)->{term[operand.start(1) :]}"
            )
        if (number := _evaluate(term, header)) is not None:
            return f"({number})" if number < 0 else hex(number)
        if operand:
            hint = "name a type as the header's language does, such as sizeof(struct head)"
            raise PbioError("PBIO_BAD_OPTION", f"the compiler has no value for {match[0][:80]!r}", hint=hint)
        return match["name"] + with_constants(match["arguments"] or "", header, members)

    return _TERM.sub(substitute, text)


def _evaluate(term: str, header: CHeader) -> int | None:
    """A struct's tag also counts without its keyword, as it does in `cStruct`."""
    for spelling in dict.fromkeys((term, re.sub(r"^sizeof\s*\((?=\s*\w+\s*\))", "sizeof(struct ", term))):
        probe = f"struct pbio_probe {{ enum {{ pbio_value = ({spelling}) | 0 }} value; }};"
        try:
            declared = header_to_declared(replace(header, text=f"{header.text}\n\n{probe}\n", struct="pbio_probe"))
        except PbioError:
            continue
        return declared.record.fields[0].type.constants[0][1]
    return None
