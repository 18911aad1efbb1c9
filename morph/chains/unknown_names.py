"""Lets the default of a reader's enumeration stand for the names that a step would refuse.

`evolve` puts the default into the step if the older format states one. If only the reader's type does,
the step ends the record instead. It is then run with the default's number in that place:

    old.state = (unsigned int) new.state == 1 ? 1 : 1 / 0;      as it is stored
    old.state = (unsigned int) new.state == 1 ? 1 : 0;          for a reader whose default has the number 0

The default of a dataclass is no such order. It is taken out of a step that the reader has declared for that class.
"""

from __future__ import annotations

import re
from dataclasses import replace

import ecode
from ecode.defaults import shown_default
from ecode.types import Default, Record
from morph.chains.record_route import NamedProgram, RecordRoute
from morph.comparison.convertible import shape
from morph.effects import effect_at, parameter_type, programs_to_effects
from morph.refusals import MISFIT, TRAP, remark
from morph.shortform.writer import STEP_LIMITS
from morph.transforms import Route, Transform
from morph.units import Path, field_at, record_to_fields


def default_unknown_names(route: RecordRoute, wanted: Record, *, is_ordered: bool) -> RecordRoute:
    """Return the route with programs that put the wanted type's defaults for unknown names, if that `is_ordered`."""
    if route.plan is None or not route.steps:
        return route
    programs = dict(route.steps)
    for path, field in record_to_fields(wanted).items():
        if field.notes.symbols and field.notes.default is not None:
            _mend_steps(programs, route.plan.select([path]).steps, path, shown_default(field), is_ordered)
    return replace(route, steps=programs, transforms=tuple(programs[step] for step in route.plan.route))


def _mend_steps(
    programs: dict[Transform, NamedProgram], steps: Route, path: Path, default: Default, is_ordered: bool
) -> None:
    """Follow a field back through its steps, for as long as it is an enumeration with the default among its names."""
    for step in reversed(steps):
        name, program = programs[step]
        source, target = (parameter_type(program, mode) for mode in (ecode.Mode.IN, ecode.Mode.OUT))
        field = field_at(target, path)
        if field is None or (number := dict(field.notes.symbols).get(str(default))) is None:
            return
        refusal = f"{TRAP};" + remark(path, f"({shape(field.type).core}) {MISFIT}")
        read = effect_at(programs_to_effects([program]), path).sources
        origins = [origin for origin in read if (earlier := field_at(source, origin)) and earlier.notes.symbols]
        text = program.source.replace(refusal, f"{number};") if origins and is_ordered else program.source
        # The reader's own step was written for its type.
        for origin in origins if step.is_own and not is_ordered else ():
            last_case = rf"\(unsigned \w+\) \S*\b{re.escape(origin[-1])}\b\S* == \d+ \? \d+ : "
            text = re.sub(
                rf"({last_case}){number};$", r"\g<1>" + refusal.replace("\\", r"\\"), text, flags=re.MULTILINE
            )
        if text != program.source:
            programs[step] = NamedProgram(name, ecode.compile(text, program.params, None, limits=STEP_LIMITS))
        if len(origins) != 1:
            return
        (path,) = origins
