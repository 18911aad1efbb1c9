"""Compares the units that the comments of two headers give a member in brackets, as in `///< charge [0.1 %]`.

Brackets also hold ranges, indices and remarks. So they never become the unit of a field, and two of them conflict only
if both are plainly units, and plainly not the same one.

>>> find_conflict(["0..100", "%"], ["0,1%"])
('%', '0.1 %')
>>> find_conflict(["m/s"], ["m s-1"]), find_conflict(["in"], ["mm"]), find_conflict(["%"], [])
(None, None, None)
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal
from functools import lru_cache

from morph.measures import read_kept_measures
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, units_to_scale
from morph.spellings import unit_to_spelling
from pbio_spark.formats.c_parser.declarations import CRecord

_DEEPEST, _MOST_MEMBERS = 64, 10_000
"""These bound the work for a struct whose members double at each level."""
_NO_UNIT = re.compile(r"in|r/?w|[\d.]+ (bit|byte)s?|bit \d+|[2-9] ?\*? ?[NK]", re.IGNORECASE)
"""Pint knows these, but they give a direction, an access, a width, a position, or the length of an array."""
_HAS_SEVERAL_MEANINGS = frozenset(("C", "F", "g", "deg", "degree"))
"""These may also stand for a temperature or an acceleration, so their dimension proves nothing."""
_FACTOR = re.compile(r"(?:1/([1-9]\d{0,9})|(\d*[.,]?\d+(?:[eE][-+]?\d+)?))\s*(?=[^\W\d]|[%°‰])")


@lru_cache(maxsize=1 << 10)  # A struct may be in another many times over.
def list_brackets(declared: CRecord, depth: int = 0) -> tuple[tuple[str, tuple[str, ...]], ...]:
    """List the path of each member whose comments have brackets, with the texts in them."""
    found: list[tuple[str, tuple[str, ...]]] = []
    for field in declared.fields if depth < _DEEPEST else ():
        type_, prefix = field.type, f"{field.name}." if field.name else ""
        while type_.element is not None:
            type_ = type_.element
        if type_.record is not None:
            found += ((prefix + path, texts) for path, texts in list_brackets(type_.record, depth + 1))
        elif field.brackets:
            found.append((field.name, field.brackets))
    return tuple(found[:_MOST_MEMBERS])


def find_conflict(old: Sequence[str], new: Sequence[str]) -> tuple[str, str] | None:
    """Return the first unit among the old texts and the first among the new ones, if these are different units."""
    if not old or not new or old == new:  # This spares most headers the second that Pint takes to load.
        return None
    before, after = _find_unit(old), _find_unit(new)
    if before is None or after is None or before.lower() == after.lower():  # `mS` is a slip, and no conductance.
        return None
    try:
        differ = units_to_scale(before, after) != SAME
    except NotExpressibleError:
        differ = _measure_other_things(before, after)
    return (before, after) if differ else None


def _find_unit(texts: Sequence[str]) -> str | None:
    """Return the first text that is a known unit, spelled as the unit of a field would be."""
    for unit in map(_respell_factor, texts):
        if _to_product(unit) not in ("", "1") and not _NO_UNIT.fullmatch(unit):
            try:
                units_to_scale(unit, unit)
            except NotExpressibleError:
                continue
            return unit
    return None


def _respell_factor(text: str) -> str:
    """Turn `0,1%` and `1/10 %` into `0.1 %`."""
    if (factor := _FACTOR.match(text)) is None:
        return text
    number = f"{1 / Decimal(factor[1]):f}" if factor[1] else factor[2].replace(",", ".")
    return f"{number} {text[factor.end() :]}"


def _to_product(unit: str) -> str:
    spelling = unit_to_spelling(unit)
    return "" if spelling is None else spelling.product


def _measure_other_things(first: str, second: str) -> bool:
    """Return True for two common units of different dimensions. Two single letters may be indices."""
    products, common = {_to_product(first), _to_product(second)}, read_kept_measures()
    are_letters = re.fullmatch("[A-Za-z]{2}", first + second)
    if are_letters or products & _HAS_SEVERAL_MEANINGS or not products <= common.keys():
        return False
    return common[_to_product(first)].dimensions != common[_to_product(second)].dimensions
