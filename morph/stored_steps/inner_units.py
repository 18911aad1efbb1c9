"""Mends the programs that copy the numbers of a map or of a list of lists, although its unit changes.

Such a column states the unit of its values, which are the fields `value` or `item` of an inner structure. `evolve`
looks only at these fields, and generates a plain copy. Stored programs decide IDs, so readers write the statements of
that column again:

    old.legs[i0] = new.legs[i0];      ->      old.legs[i0].key = new.legs[i0].key;
                                              old.legs[i0].value = new.legs[i0].value / 1000.0;
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from itertools import count

import ecode
from ecode import Mode, Program
from ecode.types import Ref
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.effects import find_exact_source, parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.inverse import add_structures
from morph.shortform.recovered_fills import find_converted, recover_fills
from morph.shortform.recovery import WRITTEN_BY_HAND, remove_fields
from morph.shortform.writer import NO_SOURCE, ProgramDraft, Take
from morph.twins import can_be_null
from morph.units import Path, field_at, record_to_leaves, units_differ, with_inner_units


def list_inner_changes(program: Program) -> Iterator[tuple[Path, Path]]:
    """List the pairs of a field and its source whose units differ, although only their containers show that."""
    new = parameter_type(program, Mode.IN)
    old = parameter_type(program, Mode.OUT)
    if (with_inner_units(new), with_inner_units(old)) == (new, old):
        return
    sources = record_to_leaves(with_inner_units(new))
    for path, field in record_to_leaves(with_inner_units(old)).items():
        for origin in programs_to_effects([program])[path].sources & sources.keys():
            is_stated = record_to_leaves(old)[path].notes.units and record_to_leaves(new)[origin].notes.units
            if not is_stated and units_differ(field.notes.units, sources[origin].notes.units):
                yield path, origin


def find_unconverted(program: Program) -> dict[Path, Path]:
    """Find those of these pairs that a program only copies. Raises MORPH_TOO_COMPLEX."""
    types = parameter_type(program, Mode.IN), parameter_type(program, Mode.OUT)
    return {
        path: origin
        for path, origin in list_inner_changes(program)
        if find_exact_source(programs_to_effects([program])[path]) or find_converted(program, path, *types)
    }


def convert_inner_units(program: Program) -> str:
    """Return the text of a generated step that converts these units. Raises NotExpressibleError, MORPH_TOO_COMPLEX."""
    return convert_again(program, find_unconverted(program))


def convert_again(program: Program, unconverted: Mapping[Path, Path]) -> str:
    """Return the text of a generated step with new conversions of some fields from their sources. Raises the same."""
    if not unconverted:
        return program.source
    if "{\n    " not in program.source or "\n}" not in program.source:
        raise NotExpressibleError(WRITTEN_BY_HAND)
    fields = {_find_part(program, path, origin) for path, origin in unconverted.items()}
    draft = _draft(program, fields, unconverted)
    head = FOR_NULLABLE_TWINS if program.source.startswith(FOR_NULLABLE_TWINS) else ""
    if draft.uses_twins and not head:  # the other statements would not compile for these types
        every = [(field.name,) for field in parameter_type(program, Mode.OUT).fields]
        return _draft(program, every, unconverted).render()
    try:
        others = ecode.compile(remove_fields(program, fields), program.params, None, limits=program.limits)
    except ecode.EcodeError:
        raise NotExpressibleError(WRITTEN_BY_HAND) from None
    return head + draft.render_before(others)


def _find_part(program: Program, path: Path, origin: Path) -> Path:
    """Find the smallest part of the output around a field that has statements of its own."""
    ends = (parameter_type(program, Mode.OUT), path), (parameter_type(program, Mode.IN), origin)

    def is_plain_structure(depth: int) -> bool:
        around = (field_at(record, inner[:depth]) for record, inner in ends)
        return all(field and isinstance(field.type, Ref) and not can_be_null(field) for field in around)

    return path[: next(depth for depth in count(1) if not is_plain_structure(depth))]


def _draft(program: Program, fields: Collection[Path], unconverted: Mapping[Path, Path]) -> ProgramDraft:
    new = with_inner_units(parameter_type(program, Mode.IN))
    old = with_inner_units(parameter_type(program, Mode.OUT))
    try:
        fills = recover_fills(program, fields)
    except NotExpressibleError:
        raise NotExpressibleError(WRITTEN_BY_HAND) from None
    fills |= {path: Take(origin) for path, origin in unconverted.items()}
    draft = ProgramDraft(new, old, add_structures(fills, new, old), by_name=False)
    for gap in draft.gaps.values():
        if gap is not NO_SOURCE:
            raise gap
    return draft
