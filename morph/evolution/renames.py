"""`suspected_renames`: fields that may have been renamed between two versions of a record type.

MaxMatch never guesses: a renamed field is missing. This module suggests the earlier name to people; where
transforms link two versions, `known_renames` overrules it.

>>> from ecode.types import FLOAT64, INT64, Field, record
>>> old = record("sensor", [Field("id", INT64), Field("temp", FLOAT64)])
>>> new = record("sensor", [Field("id", INT64), Field("temperature_k", FLOAT64)])
>>> suspected_renames(old, new)
{'temperature_k': 'temp'}
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TypeAlias

from ecode.types import Field, Record, Struct
from morph.comparison.convertible import shape
from morph.effects import Effects, Unwritten, effect_to_assignment
from morph.errors import MorphError
from morph.evolution.names import compare_names, find_prefixes, name_to_letters
from morph.field_map import can_fill
from morph.transforms import Key, TransformGraph
from morph.units import Path

NEAREST = 32
"""With how many unmatched fields around its place a name is compared."""

MOST_GUESSED = 1000
"""For how many unmatched fields of two record types a similar name is sought."""

Renames: TypeAlias = Mapping[Path, str | None]
"""For fields of an old record type that transforms use, their name in the new one; None if they have none there."""


def suspected_renames(source: Record, wanted: Record) -> dict[str, str]:
    """For each wanted field that a type lacks, by path, the unmatched field that it may be.

    That field has a fitting type and a similar name. Matching structures are compared too, in place or in an array.
    """
    found: dict[str, str] = {}
    met: set[tuple[str, str]] = set()
    waiting, guessed = [(source.name, wanted.name, "")], 0
    while waiting:
        one, other, path = waiting.pop()
        if (one, other) in met:
            continue
        met.add((one, other))
        mine, theirs = source.struct(one), wanted.struct(other)
        by_name = {f.name: f for f in mine.fields}
        guessed += sum(want.name not in by_name for want in theirs.fields)
        renamed = renamed_fields(mine, theirs, is_guessed=guessed <= MOST_GUESSED)
        found.update({path + new: old for new, old in renamed.items()})
        if len(met) > MOST_GUESSED:
            break
        for want in reversed(theirs.fields):
            inner = [shape(f.type).core for f in (by_name.get(want.name), want) if f is not None]
            if len(inner) == 2 and isinstance(inner[0], str) and isinstance(inner[1], str):
                waiting.append((inner[0], inner[1], f"{path}{want.name}."))
    return found


def renamed_fields(
    mine: Struct, theirs: Struct, fits: Callable[[Field, Field], bool] = can_fill, *, is_guessed: bool = True
) -> Mapping[str, str]:
    """`suspected_renames` for the fields of one pair of structures; unless `is_guessed`, by equal letters alone."""
    names, wanted = {f.name for f in mine.fields}, {f.name for f in theirs.fields}
    free = {number: f for number, f in enumerate(mine.fields) if f.name not in wanted and not f.notes.hidden}
    missing = {number: f for number, f in enumerate(theirs.fields) if f.name not in names and not f.notes.hidden}
    by_letters = {name_to_letters(have.name): number for number, have in free.items()}
    pairs: dict[str, str] = {}
    for number, want in list(missing.items()):
        place = by_letters.get(name_to_letters(want.name))
        if place is not None and place in free and fits(free[place], want):
            pairs[missing.pop(number).name] = free.pop(place).name
    places, candidates = list(free), list[tuple[int, int, int]]()
    prefixes = find_prefixes(names - wanted, wanted - names) if is_guessed else ()
    for number, want in missing.items() if is_guessed else ():
        first = max(min(bisect(places, number) - NEAREST // 2, len(places) - NEAREST), 0)
        fitting = (place for place in places[first : first + NEAREST] if fits(free[place], want))
        candidates += ((-compare_names(want.name, free[place].name, prefixes), number, place) for place in fitting)
    for likeness, number, place in sorted(candidates):
        if likeness and number in missing and place in free:
            pairs[missing.pop(number).name] = free.pop(place).name
    return pairs


def known_renames(graph: TransformGraph, old: Key, new: Key) -> Renames:
    """What the transforms between two formats, in either direction, show of renames. Raises MORPH_TOO_COMPLEX."""
    if effects := _effects_between(graph, new, old):
        written = (path for path, effect in effects.items() if not isinstance(effect, Unwritten))
        return _renames(written, _assigned(effects))
    effects = _effects_between(graph, old, new)
    read = (source for effect in effects.values() for source in effect.sources)
    return _renames(read, ((source, path) for path, source in _assigned(effects)))


def _effects_between(graph: TransformGraph, source: Key, target: Key) -> Effects:
    """Empty if no route leads from one format to the other, or if a program on it is wrong."""
    routes = (route for key, route in graph.routes(source).items() if graph.type_of(key) == graph.type_of(target))
    try:
        return graph.effects(next(routes, ()))
    except MorphError:
        return {}


def _assigned(effects: Effects) -> Iterator[tuple[Path, Path]]:
    for path, effect in effects.items():
        if (assigned := effect_to_assignment(effect)) is not None:
            yield path, assigned.source


def _renames(used: Iterable[Path], pairs: Iterable[tuple[Path, Path]]) -> Renames:
    names: dict[Path, set[str]] = {path: set() for path in used}
    for old, new in pairs:
        for depth in range(len(old) if len(old) == len(new) else 0):
            names.setdefault(old[: depth + 1], set()).add(new[depth])
    return {path: min(later) if len(later) == 1 else None for path, later in names.items()}
