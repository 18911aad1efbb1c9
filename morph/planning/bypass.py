"""Compares the two ways in which a field that keeps its meaning can reach a reader's type: by name, or by its steps.

    the steps                                  by name     by the steps    the reader gets
    copy an int16 to an int32                  300         300             either
    copy a uint16 to a uint8                   300         a bad record    300, with a doubt
    `t / 1000`, and then `t * 1000`            3499        3000            3499
    cast a uint32, `(unsigned short) n`        70000       4464            4464

Nothing here looks at another field.
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode.semantics.arithmetic import plain
from ecode.types import Basic, Field, Kind
from morph.comparison.convertible import shape
from morph.effects import Copy, effect_at, list_changed, program_to_value_effects
from morph.linear import holds, is_exact
from morph.meanings.links import FieldLink, is_given_up, link_inverse
from morph.meanings.table import RouteMeanings
from morph.shortform.factors import SAME
from morph.transforms import Transform
from morph.units import Path


def has_cast(meanings: RouteMeanings, path: Path, stored: Field, bound: Field) -> bool:
    """Whether a step wraps the numbers for which the bound field is too narrow."""
    if not is_narrower(bound, stored):
        return False
    for step, _, link in _follow(meanings, path):
        effect = effect_at(program_to_value_effects(meanings.table.graph.program(step)), link.path)
        if isinstance(effect, Copy) and not is_exact(effect.operations):
            return True
    return False


def has_own_upgrade(meanings: RouteMeanings, path: Path) -> bool:
    """Whether an `upgrade` scales the field or leaves it empty, although its step is a copy."""
    for step, origin, link in _follow(meanings, path):
        if step.is_derived and step.upgrade and link.scale == SAME:
            own = link_inverse(meanings.table.graph, step).get(origin, link)
            if (own.path == link.path and own.scale != SAME) or is_given_up(link.path, step.upgrade):
                return True
    return False


def steps_deliver_all(meanings: RouteMeanings, path: Path, stored: Field, bound: Field) -> bool:
    """Whether the steps deliver every value that the column of the bound field would take by name."""
    core = shape(bound.type).core
    has_wider_column = isinstance(core, Basic) and core.kind not in (Kind.INTEGER, Kind.FLOAT)
    if (has_wider_column and is_narrower(bound, stored)) or not set(stored.notes.symbols) <= set(bound.notes.symbols):
        return False
    # With a second change, a version in between may lack digits that both ends have.
    programs = map(meanings.table.graph.program, meanings.route)
    return sum(path in list_changed(program) for program in programs) <= 1


def is_narrower(field: Field, other: Field) -> bool:
    """Whether both fields hold numbers, and the first lacks some of the second's."""
    own = shape(field.type).core
    theirs = shape(other.type).core
    if not (isinstance(own, Basic) and isinstance(theirs, Basic) and plain(own) and plain(theirs)):
        return False
    return not holds(own, theirs)


def _follow(meanings: RouteMeanings, path: Path) -> Iterator[tuple[Transform, Path, FieldLink]]:
    """Give each step with the field's name before it and its link, as far as links lead."""
    for step in meanings.route:
        link = meanings.table.find_links(step).get(path)
        if link is None:
            return
        yield step, path, link
        path = link.path
