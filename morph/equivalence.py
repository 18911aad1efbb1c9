"""The one test of meaning: what the steps of a route say of a field that has the same name at both ends."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from enum import Enum, auto
from functools import lru_cache
from typing import NamedTuple

import ecode
from ecode.types import Field, Notes, Record
from morph.effects import Computed, Effect, Linear, Unwritten, effect_to_assignment, parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.transforms import Route, Transform, TransformGraph, Upgrade
from morph.units import Path, record_to_leaves, same_unit


class Equivalence(Enum):
    SAME = auto()
    """It arrives under its name and in its scale; or would, had a program not forgotten it."""
    INTERRUPTED = auto()
    """A version on the way lacks it, and no step does anything else to it."""
    REBUILT = auto()
    """Steps make other fields of it, and make it anew; they do not show whether it is the same."""
    REDEFINED = auto()


class FieldLink(NamedTuple):
    """The field that has the values of another after a step. Between `units`, its line is NaN if it is unknown."""

    path: Path
    factor: float = 1.0
    offset: float = 0.0
    units: tuple[str, str] = ("", "")

    def keeps(self, path: Path) -> bool:
        """Whether it does nothing to a field that the types do not show."""
        return self.path == path and (any(self.units) or (self.factor, self.offset) == (1, 0))


class _Step(NamedTuple):
    """The fields before and after a transform, its links, and the fields that it reads or writes."""

    before: Mapping[Path, Field]
    after: Mapping[Path, Field]
    links: Mapping[Path, FieldLink]
    used: frozenset[Path]


def find_equivalence(graph: TransformGraph, route: Route, path: Path) -> Equivalence:
    """Of a field that holds values, not parts. Raises what `TransformGraph.effects` raises."""
    return _follow([_find_step(graph, hop) for hop in route], path)


def find_original(graph: TransformGraph, route: Route, path: Path, candidates: Iterable[Path]) -> Path | None:
    """The one of some fields that a route only renames or retypes to a field."""
    steps = [_find_step(graph, hop) for hop in route]
    return next((origin for origin in sorted(candidates) if _arrives(steps, origin, path)), None)


def find_links(graph: TransformGraph, hop: Transform) -> Mapping[Path, FieldLink]:
    """By the fields of a transform's source, the field that has their values after it. Raises MorphError."""
    return _find_step(graph, hop).links


def _arrives(steps: Sequence[_Step], origin: Path, path: Path) -> bool | None:
    """Whether the values of a field end up in another, in their scale; None if their trace is lost."""
    place, links = origin, []
    for step in steps:
        if (link := step.links.get(place)) is None:
            return None
        place = link.path
        links.append(link)
    conversions = [link for link in links if any(link.units)]
    if place != path or not _returns_to_unit(conversions):
        return False
    is_trusted = any(math.isnan(link.factor) for link in conversions)
    others = [link for link in links if not any(link.units)]
    return _cancel(others, 1e-9) and (is_trusted or _cancel(conversions, 1e-2))  # people round a unit's constants


def _returns_to_unit(conversions: Sequence[FieldLink]) -> bool:
    """Whether some conversions enter each unit as often as they leave it."""
    return all(
        sum(same_unit(unit, link.units[0]) - same_unit(unit, link.units[1]) for link in conversions) == 0
        for unit, _ in (link.units for link in conversions)
    )


def _cancel(links: Iterable[FieldLink], tolerance: float) -> bool:
    factor, offset = 1.0, 0.0
    for link in links:
        factor, offset = factor * link.factor, offset * link.factor + link.offset
    return math.isclose(factor, 1, rel_tol=tolerance) and abs(offset) < tolerance


def _follow(steps: Sequence[_Step], path: Path) -> Equivalence:
    if (is_same := _arrives(steps, path, path)) is not None:
        return Equivalence.SAME if is_same else Equivalence.REDEFINED
    keeping = [step for step in steps if path in step.before and path in step.after]
    if changes := sum(not step.links.get(path, FieldLink(())).keeps(path) for step in keeping):
        return Equivalence.REBUILT if changes == len(steps) == 2 else Equivalence.REDEFINED
    is_used = any(path in step.used for step in steps if (path in step.before) != (path in step.after))
    return Equivalence.REBUILT if is_used else Equivalence.INTERRUPTED


def find_equivalences(
    graph: TransformGraph, route: Route, paths: Iterable[Path] | None = None
) -> dict[Path, Equivalence]:
    """Of the fields that both ends of a route have: all, or those among some."""
    if not route:
        return {}
    first, last = (record_to_leaves(graph.known(key)) for key in (route[0].source, route[-1].target))
    steps = [_find_step(graph, hop) for hop in route]
    return {path: _follow(steps, path) for path in paths or last if path in first and path in last}


def means_same(graph: TransformGraph, route: Route) -> bool:
    """Whether no step of a route is known to give a name another meaning."""
    return Equivalence.REDEFINED not in find_equivalences(graph, route).values()


def have_same_effects(graph: TransformGraph, one: Transform, other: Transform) -> bool:
    """Whether two transforms between types with the same fields give each field the same values.

    Programs with different texts do if they only copy, scale or leave out fields. Raises MorphError.
    """
    if one.ecode.split() == other.ecode.split():
        return True
    ours, theirs = (programs_to_effects([graph.program(hop)]) for hop in (one, other))
    for path in record_to_leaves(graph.known(one.target)):
        described = _describe_simple(ours[path])
        if described is None or path not in theirs or described != _describe_simple(theirs[path]):
            return False
    return True


def _describe_simple(effect: Effect) -> tuple[frozenset[Path], float, float] | None:
    """The source, factor and offset of an effect; None if it is any other computation."""
    if isinstance(effect, Computed):
        is_copy = effect.exact is not None or effect.is_checked
        return _describe_simple(effect.assigned) if is_copy and effect.assigned else None
    return (effect.sources, effect.factor, effect.offset) if isinstance(effect, Linear) else (effect.sources, 1, 0)


def _find_step(graph: TransformGraph, hop: Transform) -> _Step:
    return _program_to_steps(graph.program(hop.invert() if hop.is_derived else hop), hop.upgrade)[hop.is_derived]


@lru_cache(maxsize=1 << 10)
def _program_to_steps(program: ecode.Program, upgrade: Upgrade) -> tuple[_Step, _Step]:
    """The step down and the step up."""
    source, effects = parameter_type(program, ecode.Mode.IN), programs_to_effects([program])
    new, old = record_to_leaves(source), record_to_leaves(parameter_type(program, ecode.Mode.OUT))
    used = {read for path in old for read in effects[path].sources}
    used |= {path for path in old if not isinstance(effects[path], Unwritten)}
    down, up = dict[Path, FieldLink](), dict[Path, FieldLink]()
    for path, field in old.items():
        is_given_up = any((".".join(path[: depth + 1]), None) in upgrade for depth in range(len(path)))
        if path in new and path not in used and not is_given_up:
            down[path] = up[path] = FieldLink(path)
        elif (origin := _find_origin(effects[path], source)) is not None:
            inverse = dict(upgrade).get(".".join(origin))
            is_copied_back = None if inverse is None else inverse == ".".join(path)
            if (link := _link(path, effects[path], new[origin], field, is_copied_back)) is not None:
                up[path] = FieldLink(origin, 1 / link.factor, -link.offset / link.factor, link.units[::-1])
                if origin == path or origin not in down:
                    down[origin] = link
    return _Step(new, old, down, frozenset(used)), _Step(old, new, up, frozenset(used))


def _find_origin(effect: Effect, source: Record) -> Path | None:
    """The only field whose values an effect reads; conditions and the counts of arrays give no values."""
    read = effect.sources & record_to_leaves(source).keys()
    if isinstance(effect, Computed) and effect.is_in_place and effect.assigned and effect.assigned.source in read:
        return effect.assigned.source
    if len(read) > 1:
        counts = {name for struct in source.structs for name in struct.controls}
        read = frozenset(path for path in read if path[-1] not in counts)
    return min(read) if len(read) == 1 else None


def _link(path: Path, effect: Effect, new: Field, old: Field, is_copied_back: bool | None) -> FieldLink | None:
    """None if the old field is no copy or linear function of the new one. In doubt, an `upgrade` decides."""
    if new.notes.units and old.notes.units and not same_unit(new.notes.units, old.notes.units):
        line, new_one, old_one = effect_to_assignment(effect), *(10 ** count_decimals(f.notes) for f in (new, old))
        units = new.notes.units, old.notes.units
        if isinstance(line, Linear) and line.factor:
            return FieldLink(path, line.factor * new_one / old_one, line.offset / old_one, units)
        return FieldLink(path, math.nan, math.nan, units)
    with suppress(NotExpressibleError):
        # Columns have the names of enumerated values and whole decimals, whatever numbers stand for them.
        digits = notes_to_scale(Notes(new.notes.logical), Notes(old.notes.logical)).factor
        is_doubtful = isinstance(effect, Computed) and not (effect.is_in_place or effect.exact)
        if is_doubtful or (assigned := effect_to_assignment(effect)) is None:
            is_renumbered = digits != 1 or (new.notes.symbols and old.notes.symbols)
            return FieldLink(path) if (is_renumbered if is_copied_back is None else is_copied_back) else None
        factor, offset = (assigned.factor, assigned.offset) if isinstance(assigned, Linear) else (1.0, 0.0)
        return FieldLink(path, factor / digits, offset) if factor else None
    return None
