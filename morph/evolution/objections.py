"""Finds what names and units say against filling one field by a copy of another.

A hint sees types and no values, so it leaves a field null rather than pair it against such evidence.

>>> from ecode.types import INT64, Notes
>>> find_objection(Field("ts", INT64), Field("ts_ms", INT64))
<Objection.UNIT: 'unit'>
>>> find_objection(Field("temp_min", INT64), Field("temp_max", INT64))
<Objection.NAME: 'name'>
>>> print(find_objection(Field("way", INT64, Notes(units="km")), Field("trip_km", INT64)))
None
"""

from __future__ import annotations

from enum import StrEnum

from ecode.types import STRING, Field
from morph.evolution.names import compare_names, split_name

_SPELLINGS = (
    *("s sec secs second seconds", "ms msec millis", "us usec micros µs", "ns nsec nanos", "min minutes", "h hours"),
    *("m meter meters metre metres", "ft feet", "mi miles", "kmh kph km/h", "mps m/s", "kt knot knots"),
    *("c celsius degc °c", "f fahrenheit degf °f", "k kelvin", "deg degree degrees °", "rad radian radians"),
    *("lb lbs pounds", "pct percent %", "b bytes", "v volt volts", "a amps"),
)
_USUAL_SPELLING = {spelling: group.split()[0] for group in _SPELLINGS for spelling in group.split()}
"""The end of a name has no letter case and no signs, so Pint cannot read it: its `c` would be the speed of light."""
_MORE_UNITS = frozenset(("secs", "millis", "micros", "nanos", "volt", "volts", "uv", "kv", "amps", "ua", "mw", "rpm"))
"""Last words of a name that are units, beside those that `split_name` takes off."""

_ALTERNATIVES = tuple(
    frozenset(group.split())
    for group in (
        *("min max mean", "min max avg", "low high", "first last", "start end", "start stop", "left right"),
        *("front rear", "in out", "rx tx", "sent received", "read write", "src dst", "up down"),
        *("lat lon", "latitude longitude", "roll pitch yaw"),
    )
)
"""Words of which each names another quantity."""
_AXES = frozenset("xyz")
_QUANTITIES = {
    word: group.split()[0]
    for group in (
        *("voltage volt volts", "current amps", "temperature temp", "pressure", "humidity", "speed velocity"),
        "count counter cycles",
    )
    for word in group.split()
}
"""The kind of quantity that the last word of a name stands for."""


class Objection(StrEnum):
    """The evidence against a copy."""

    NAME = "name"
    """The names of the fields, or of their values, are those of different quantities."""
    UNIT = "unit"
    """The numbers may be in different units, which the copy would not convert."""


def find_objection(first: Field, second: Field) -> Objection | None:
    """Return the evidence that a copy between two fields gives wrong values, or None if there is none."""
    if are_other_quantities(first.name, second.name) or _have_other_symbols(first, second):
        return Objection.NAME
    # A copy from text to a number compiles, and then fails for each word.
    if (first.type == STRING) != (second.type == STRING) and not compare_names(first.name, second.name):
        return Objection.NAME
    return Objection.UNIT if _may_differ_in_unit(first, second) else None


def are_other_quantities(first: str, second: str) -> bool:
    """Return True if two names or dotted paths mean different quantities, as `rx.bytes` and `tx.bytes` do."""
    kinds = {_QUANTITIES.get(word) for name in (first, second) for word in split_name(name)[0][-1:]}
    if len(kinds - {None}) > 1:
        return True
    first_words = set(split_name(first)[0])
    second_words = set(split_name(second)[0])
    only_first = first_words - second_words
    only_second = second_words - first_words
    if any(group & only_first and group & only_second for group in _ALTERNATIVES):
        return True
    # A letter or a number alone says nothing. It does in `accel_x` and `accel_y`, or in `load1` and `load5`.
    if not (first_words & second_words and len(only_first) == len(only_second) == 1):
        return False
    differing = only_first | only_second
    return differing <= _AXES or all(word.isdigit() for word in differing)


def _have_other_symbols(first: Field, second: Field) -> bool:
    """Return True if two fields are enumerations without a common name, so that a copy would fail for each value."""
    first_names = {name for name, _ in first.notes.symbols}
    second_names = {name for name, _ in second.notes.symbols}
    return bool(first_names and second_names) and first_names.isdisjoint(second_names)


def _may_differ_in_unit(first: Field, second: Field) -> bool:
    """Return True if the units that two fields state, by their notes or at the ends of their names, do not agree."""
    if first.notes.units and second.notes.units:  # A copy converts these, or does not compile.
        return False
    if find_unit(first) == find_unit(second):
        return False
    # A field often gets a note without any change of its numbers. A name seldom gains or loses a unit without one.
    has_unit_in_name = any(_find_unit_in_name(field.name) for field in (first, second))
    return has_unit_in_name or not compare_names(first.name, second.name)


def find_unit(field: Field) -> str:
    """Return the unit of a field's note, or else that at the end of its name, or else an empty string."""
    unit = (field.notes.units or _find_unit_in_name(field.name)).lower()
    return _USUAL_SPELLING.get(unit, unit)


def _find_unit_in_name(name: str) -> str:
    """Return the unit at the end of a name, or an empty string. A whole name may be a unit, unless it is one letter."""
    # `split_name` leaves the first word alone, so it gets another one in front.
    words, unit = split_name(f"value_{name}" if len(name) > 1 else name)
    return unit or next((word for word in words[-1:] if word in _MORE_UNITS), "")
