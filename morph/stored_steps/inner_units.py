"""Mends the programs that copy the numbers of a map or of a list of lists, although its unit changes.

Such a column states the unit of its values, which are the fields `value` or `item` of an inner structure. `evolve`
looks only at these fields, and generates a plain copy. Stored programs decide IDs, so readers write the statements of
that column again:

    old.legs[i0] = new.legs[i0];      ->      old.legs[i0].key = new.legs[i0].key;
                                              old.legs[i0].value = new.legs[i0].value / 1000.0;
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

import ecode
from ecode import Mode, Program
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.effects import find_exact_source, parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.inverse import add_structures
from morph.shortform.recovered_fills import find_converted, recover_fills
from morph.shortform.recovery import remove_fields
from morph.shortform.writer import NO_SOURCE, ProgramDraft, Take
from morph.units import Path, record_to_leaves, units_differ, with_inner_units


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
        raise NotExpressibleError("the program is written by hand")
    names = {path[0] for path in unconverted}
    draft = _draft(program, names, unconverted)
    head = FOR_NULLABLE_TWINS if program.source.startswith(FOR_NULLABLE_TWINS) else ""
    if draft.uses_twins and not head:  # the other statements would not compile for these types
        return _draft(program, [field.name for field in parameter_type(program, Mode.OUT).fields], unconverted).render()
    try:
        others = ecode.compile(remove_fields(program, names), program.params, None, limits=program.limits)
    except ecode.EcodeError:
        raise NotExpressibleError("the program is written by hand") from None
    return head + draft.render_before(others)


def _draft(program: Program, names: Collection[str], unconverted: Mapping[Path, Path]) -> ProgramDraft:
    new = with_inner_units(parameter_type(program, Mode.IN))
    old = with_inner_units(parameter_type(program, Mode.OUT))
    fills = recover_fills(program, {(name,) for name in names}) | {
        path: Take(origin) for path, origin in unconverted.items()
    }
    draft = ProgramDraft(new, old, add_structures(fills, new, old), by_name=False)
    for gap in draft.gaps.values():
        if gap is not NO_SOURCE:
            raise gap
    return draft
