"""Reduces a step between two versions to its *links*: which field has the values of which, and in what scale.

A field is linked if the step copies it or applies a linear function to it. These are the links from new to old:

    old.fee = new.fare;                 fare -> fee
    old.m = new.cm / 100;               cm -> m, with the factor 0.01
    old.free = new.total - new.used;    none, since `free` has two origins

The links from old to new are the same ones, reversed. A step may have an `upgrade`: pairs of a new field and the
sender's expression for it over old fields, or None if it cannot be had. That decides where the code shows nothing.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

import ecode
from ecode.types import Field, Notes, Record
from morph.effects import Computed, Effect, Linear, Unwritten, effect_to_assignment, parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.transforms import Transform, TransformGraph, Upgrade
from morph.units import Path, record_to_leaves, same_unit


class FieldLink(NamedTuple):
    """The field that has the values of another after a step.

    Attributes:
        factor, offset: the linear function between the two; NaN for a conversion of units that shows none.
        units: the unit before and after the step, if it changes.
    """

    path: Path
    factor: float = 1.0
    offset: float = 0.0
    units: tuple[str, str] = ("", "")

    def reverse(self, origin: Path) -> FieldLink:
        """Return the link back to the field at which this one starts."""
        return FieldLink(origin, 1 / self.factor, -self.offset / self.factor, self.units[::-1])

    def keeps(self, path: Path) -> bool:
        """Whether it leaves a field under its name, and either copies it or converts between declared units."""
        return self.path == path and (any(self.units) or (self.factor, self.offset) == (1, 0))


class LinkedStep(NamedTuple):
    """The fields before and after a transform, its links, and the fields that it reads or writes."""

    before: Mapping[Path, Field]
    after: Mapping[Path, Field]
    links: Mapping[Path, FieldLink]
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


def link_step(graph: TransformGraph, step: Transform) -> LinkedStep:
    """The links of a derived step are those of the written one, reversed."""
    if step.is_derived:
        return _link_program(graph.program(step.invert()), step.upgrade).up
    return _link_program(graph.program(step), step.upgrade).down


@lru_cache(maxsize=1 << 10)
def _link_program(program: ecode.Program, upgrade: Upgrade) -> _Directions:
    source = parameter_type(program, ecode.Mode.IN)
    new = record_to_leaves(source)
    old = record_to_leaves(parameter_type(program, ecode.Mode.OUT))
    effects = programs_to_effects([program])
    read = frozenset(origin for path in old for origin in effects[path].sources)
    used = read | {path for path in old if not isinstance(effects[path], Unwritten)}
    inverses = dict(upgrade)

    down: dict[Path, FieldLink] = {}
    up: dict[Path, FieldLink] = {}
    for path, field in old.items():
        if path in new and path not in used and not _is_given_up(path, upgrade):
            down[path] = up[path] = FieldLink(path)  # the program has only forgotten it
            continue
        origin = _find_origin(effects[path], source)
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


def _is_given_up(path: Path, upgrade: Upgrade) -> bool:
    """Whether an `upgrade` says that a field, or a structure around it, cannot be had from the old version."""
    return any((".".join(path[: depth + 1]), None) in upgrade for depth in range(len(path)))


def _find_origin(effect: Effect, source: Record) -> Path | None:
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
) -> FieldLink | None:
    """Link a new field to the old field `path`, if that is a copy or a linear function of it.

    Args:
        is_copied_back: whether the step's `upgrade` simply copies the old field to the new one; None if it is silent.
    """
    assigned = effect_to_assignment(effect)
    if new.notes.units and old.notes.units and not same_unit(new.notes.units, old.notes.units):
        units = new.notes.units, old.notes.units
        if not (isinstance(assigned, Linear) and assigned.factor):
            return FieldLink(path, math.nan, math.nan, units)
        new_scale = 10 ** count_decimals(new.notes)
        old_scale = 10 ** count_decimals(old.notes)
        return FieldLink(path, assigned.factor * new_scale / old_scale, assigned.offset / old_scale, units)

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
        return FieldLink(path) if is_copy else None
    if not isinstance(assigned, Linear):
        return FieldLink(path, 1.0 / storage_factor)
    return FieldLink(path, assigned.factor / storage_factor, assigned.offset) if assigned.factor else None
