"""Release 1.5.0's guess whether a field keeps its meaning along a route. **This file is frozen.**

`evolve` writes the guess into formats, and `morph.grouping` finds versions by it. Any change of its answers would
therefore change stored IDs or numbers. It sees programs as they are stored, and takes doubt for "the same", so no value
passes on its word alone. `table` asks it which claims to try, and all other code asks `table`.

1. Each step is reduced to its *links*: for a field before it, the field that seems to have its values afterwards.
2. The field is followed from link to link. If it arrives under its name, and the scalings nearly cancel, it is the
   same. If it arrives elsewhere or in another scale, it is redefined.
3. If a step has no link for it, the guess depends on what else the steps do with its name.

>>> from ecode.types import FLOAT64, record
>>> types = dict.fromkeys(("v1", "v2"), record("probe", [Field("farads", FLOAT64)]))
>>> route = (Transform("v2", "v1", "old.farads = new.farads - 2e-12;"),)
>>> seems_same(TransformGraph(types, route), route)
True
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from enum import Enum, auto
from functools import lru_cache
from typing import NamedTuple

import ecode
from ecode.types import Field, Notes, Record
from morph.effects import Computed, Effect, Linear, Unwritten, effect_to_assignment, parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.transforms import Route, Transform, TransformGraph, Upgrade, find_stored_program
from morph.units import Path, record_to_leaves, same_unit


class Equivalence(Enum):
    """What a route says of a field that both its ends have."""

    SAME = auto()
    """It arrives under its name and in its scale. A step that has it on both sides but ignores it changes neither."""
    INTERRUPTED = auto()
    """A version on the way lacks it, and no step does anything else to it."""
    REBUILT = auto()
    """Steps make other fields of it, and make it anew; they do not show whether it is the same."""
    REDEFINED = auto()
    """Its name stands for other values at the end of the route."""


class GuessedLink(NamedTuple):
    """The field that has the values of another after a step.

    Attributes:
        factor, offset: the linear function between the two; NaN for a conversion of units that shows none.
        units: the unit before and after the step, if it changes.
    """

    path: Path
    factor: float = 1.0
    offset: float = 0.0
    units: tuple[str, str] = ("", "")

    def reverse(self, origin: Path) -> GuessedLink:
        """Return the link back to the field at which this one starts."""
        return GuessedLink(origin, 1 / self.factor, -self.offset / self.factor, self.units[::-1])

    def keeps(self, path: Path) -> bool:
        """Whether it leaves a field under its name, and either copies it or converts between declared units."""
        return self.path == path and (any(self.units) or (self.factor, self.offset) == (1, 0))


class LinkedStep(NamedTuple):
    """The fields before and after a transform, its links, and the fields that it reads or writes."""

    before: Mapping[Path, Field]
    after: Mapping[Path, Field]
    links: Mapping[Path, GuessedLink]
    used: frozenset[Path]

    def changes(self, path: Path) -> bool:
        """Whether a field is on both sides of the step, but does not keep its values."""
        is_kept = path in self.links and self.links[path].keeps(path)
        return path in self.before and path in self.after and not is_kept

    def replaces(self, path: Path) -> bool:
        """Whether a field is on one side only, and the step makes it of other fields, or other fields of it."""
        return path in self.used and (path in self.before) != (path in self.after)


class _Directions(NamedTuple):
    """One written step, taken towards the older version and towards the newer one."""

    down: LinkedStep
    up: LinkedStep


class _SimpleEffect(NamedTuple):
    sources: frozenset[Path]
    factor: float
    offset: float


def guess_equivalence(graph: TransformGraph, route: Route, path: Path) -> Equivalence:
    """Classify one field, which is no structure. Raises what `TransformGraph.effects` raises."""
    return _classify([guess_links(graph, step) for step in route], path)


def guess_equivalences(graph: TransformGraph, route: Route) -> set[Equivalence]:
    """Return the kinds of all fields that both ends of a route have."""
    if not route:
        return set()
    first = record_to_leaves(graph.known(route[0].source))
    last = record_to_leaves(graph.known(route[-1].target))
    steps = [guess_links(graph, step) for step in route]
    return {_classify(steps, path) for path in last if path in first}


def seems_same(graph: TransformGraph, route: Route) -> bool:
    """Whether no step of a route is known to give a name another meaning."""
    return Equivalence.REDEFINED not in guess_equivalences(graph, route)


def seems_to_arrive(graph: TransformGraph, route: Route, origin: Path, path: Path) -> bool:
    """Whether a route seems only to rename or retype the field `origin` to the field `path`."""
    return bool(_arrives([guess_links(graph, step) for step in route], origin, path))


def have_same_effects(graph: TransformGraph, one: Transform, other: Transform) -> bool:
    """Whether two transforms between types with the same fields give each field the same values.

    Programs with different texts do if they only copy, scale or leave out fields. Raises MorphError.
    """
    if one.ecode.split() == other.ecode.split():
        return True
    ours = programs_to_effects([find_stored_program(graph, one)])
    theirs = programs_to_effects([find_stored_program(graph, other)])
    for path in record_to_leaves(graph.known(one.target)):
        described = _describe_simple(ours[path])
        if described is None or path not in theirs or described != _describe_simple(theirs[path]):
            return False
    return True


def _arrives(steps: Sequence[LinkedStep], origin: Path, path: Path) -> bool | None:
    """Whether the values of a field end up in another, in their scale; None if their trace is lost."""
    current = origin
    links = []
    for step in steps:
        if (link := step.links.get(current)) is None:
            return None
        current = link.path
        links.append(link)
    conversions = [link for link in links if any(link.units)]
    if current != path or not _returns_to_unit(conversions):
        return False
    # If the code of a conversion shows no factor, the stated units are the only evidence, and they have cancelled.
    is_trusted = any(math.isnan(link.factor) for link in conversions)
    others = [link for link in links if not any(link.units)]
    return _cancel(others, 1e-9) and (is_trusted or _cancel(conversions, 1e-2))  # people round a unit's constants


def _returns_to_unit(conversions: Sequence[GuessedLink]) -> bool:
    """Whether some conversions enter each unit as often as they leave it."""
    pairs = [link.units for link in conversions]
    for unit, _ in pairs:
        left = sum(same_unit(unit, before) for before, _ in pairs)
        entered = sum(same_unit(unit, after) for _, after in pairs)
        if left != entered:
            return False
    return True


def _cancel(links: Iterable[GuessedLink], tolerance: float) -> bool:
    factor = 1.0
    offset = 0.0
    for link in links:
        factor = factor * link.factor
        offset = offset * link.factor + link.offset
    return math.isclose(factor, 1, rel_tol=tolerance) and abs(offset) < tolerance


def _classify(steps: Sequence[LinkedStep], path: Path) -> Equivalence:
    arrives = _arrives(steps, path, path)
    if arrives is not None:
        return Equivalence.SAME if arrives else Equivalence.REDEFINED
    changes = sum(step.changes(path) for step in steps)
    # A change and its rollback look like this: `x * x`, and then `sqrt(x)`. Links cannot show whether they cancel.
    may_be_undone = len(steps) == 2 and changes == 2
    if may_be_undone:
        return Equivalence.REBUILT
    if changes:
        return Equivalence.REDEFINED
    return Equivalence.REBUILT if any(step.replaces(path) for step in steps) else Equivalence.INTERRUPTED


def _describe_simple(effect: Effect) -> _SimpleEffect | None:
    """Describe an effect that copies, scales or leaves out a field; return None for any other."""
    if isinstance(effect, Computed):
        # Generated code wraps plain assignments in tests for nulls and ranges, which change no value.
        is_copy = effect.exact is not None or effect.is_checked
        return _describe_simple(effect.assigned) if is_copy and effect.assigned else None
    if isinstance(effect, Linear):
        return _SimpleEffect(effect.sources, effect.factor, effect.offset)
    return _SimpleEffect(effect.sources, factor=1, offset=0)


def guess_links(graph: TransformGraph, step: Transform) -> LinkedStep:
    """The links of a derived step are those of the written one, reversed."""
    if step.is_derived:
        return _link_program(find_stored_program(graph, step.invert()), step.upgrade).up
    return _link_program(find_stored_program(graph, step), step.upgrade).down


@lru_cache(maxsize=1 << 10)
def _link_program(program: ecode.Program, upgrade: Upgrade) -> _Directions:
    source = parameter_type(program, ecode.Mode.IN)
    new = record_to_leaves(source)
    old = record_to_leaves(parameter_type(program, ecode.Mode.OUT))
    effects = programs_to_effects([program])
    read = frozenset(origin for path in old for origin in effects[path].sources)
    used = read | {path for path in old if not isinstance(effects[path], Unwritten)}
    inverses = dict(upgrade)

    down: dict[Path, GuessedLink] = {}
    up: dict[Path, GuessedLink] = {}
    for path, field in old.items():
        if path in new and path not in used and not is_given_up(path, upgrade):
            down[path] = up[path] = GuessedLink(path)  # the program has only forgotten it
            continue
        origin = find_origin(effects[path], source)
        if origin is None:
            continue
        inverse = inverses.get(".".join(origin))
        is_copied_back = None if inverse is None else inverse == ".".join(path)
        link = _effect_to_link(path, effects[path], new[origin], field, is_copied_back)
        if link is None:
            continue
        up[path] = link.reverse(origin)
        if origin == path or origin not in down:  # of several copies, the one with the same name counts
            down[origin] = link
    return _Directions(down=LinkedStep(new, old, down, used), up=LinkedStep(old, new, up, used))


def is_given_up(path: Path, upgrade: Upgrade) -> bool:
    """Whether an `upgrade` says that a field, or a structure around it, cannot be had from the old version."""
    return any((".".join(path[: depth + 1]), None) in upgrade for depth in range(len(path)))


def find_origin(effect: Effect, source: Record) -> Path | None:
    """The only field whose values an effect reads; conditions and the counts of arrays give no values."""
    read = effect.sources & record_to_leaves(source).keys()
    if isinstance(effect, Computed) and effect.is_in_place and effect.assigned and effect.assigned.source in read:
        return effect.assigned.source
    if len(read) > 1:
        counts = {name for struct in source.structs for name in struct.controls}
        read = frozenset(path for path in read if path[-1] not in counts)
    return min(read) if len(read) == 1 else None


def _effect_to_link(
    path: Path, effect: Effect, new: Field, old: Field, is_copied_back: bool | None
) -> GuessedLink | None:
    """Link a new field to the old field `path`, if that is a copy or a linear function of it.

    Args:
        is_copied_back: whether the step's `upgrade` simply copies the old field to the new one; None if it is silent.
    """
    assigned = effect_to_assignment(effect)
    if new.notes.units and old.notes.units and not same_unit(new.notes.units, old.notes.units):
        units = new.notes.units, old.notes.units
        if not (isinstance(assigned, Linear) and assigned.factor):
            return GuessedLink(path, math.nan, math.nan, units)
        new_scale = 10 ** count_decimals(new.notes)
        old_scale = 10 ** count_decimals(old.notes)
        return GuessedLink(path, assigned.factor * new_scale / old_scale, assigned.offset / old_scale, units)

    # A step may change only how a value is stored: 1.5 is 15 with one decimal, and 150 with two. Likewise it may give
    # the names of an enumeration other numbers. Readers see the same values, so such a step counts as a copy.
    try:
        storage_factor = notes_to_scale(Notes(new.notes.logical), Notes(old.notes.logical)).factor
    except NotExpressibleError:
        return None
    is_opaque = isinstance(effect, Computed) and not (effect.is_in_place or effect.exact)
    if is_opaque or assigned is None:
        is_renumbered = storage_factor != 1 or bool(new.notes.symbols and old.notes.symbols)
        is_copy = is_renumbered if is_copied_back is None else is_copied_back
        return GuessedLink(path) if is_copy else None
    if not isinstance(assigned, Linear):
        return GuessedLink(path, 1.0 / storage_factor)
    return GuessedLink(path, assigned.factor / storage_factor, assigned.offset) if assigned.factor else None
