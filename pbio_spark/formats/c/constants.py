"""`sizeof`, macros and the constants of enumerations in an option -> the numbers that the compiler gives them."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c.front_end import header_to_source
from pbio_spark.formats.c.header import CHeader
from pbio_spark.formats.c.structs import header_to_declared
from pbio_spark.formats.c_parser.process import parse_header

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


def find_constants(tags: Iterable[int | str], header: CHeader) -> dict[str, int]:
    """Return the numbers of those tags that are constants of the header, which is compiled once for all of them."""
    terms = {}
    for tag in tags:
        if isinstance(tag, str) and (match := _TERM.fullmatch(tag.strip())) and match["term"]:
            terms[tag] = match["term"]
    numbers = _evaluate_together(list(dict.fromkeys(terms.values())), header) if terms else {}
    return {tag: numbers[term] for tag, term in terms.items() if term in numbers}


def _evaluate(term: str, header: CHeader) -> int | None:
    """A struct's tag also counts without its keyword, as it does in `cStruct`."""
    for spelling in dict.fromkeys((term, re.sub(r"^sizeof\s*\((?=\s*\w+\s*\))", "sizeof(struct ", term))):
        if numbers := _evaluate_together([spelling], header):
            return numbers[spelling]
    return None


def _evaluate_together(terms: Sequence[str], header: CHeader) -> dict[str, int]:
    """Return the numbers of the terms that have one, by compiling the header with a struct for each.

    A bad term can spoil the others, or change how the header is compiled. So numbers count only from a run in which
    all terms have one, and otherwise the terms are divided.
    """
    names = {term: f"pbio_probe_{position}" for position, term in enumerate(terms)}
    probes = "".join(
        f"struct {name} {{ enum {{ {name}_value = ({term}) | 0 }} value; }};\n" for term, name in names.items()
    )
    try:
        declarations = parse_header(header_to_source(replace(header, text=f"{header.text}\n\n{probes}")))
    except PbioError:
        return {}
    found = {term: declarations.structs[name] for term, name in names.items() if name in declarations.structs}
    if len(found) == len(terms):
        return {term: probe.record.fields[0].type.constants[0][1] for term, probe in found.items()}
    if len(terms) == 1 or all(name in declarations.refusals for name in names.values()):
        return {}
    first = list(found) or terms[: len(terms) // 2]
    rest = [term for term in terms if term not in first]
    return _evaluate_together(first, header) | _evaluate_together(rest, header)
