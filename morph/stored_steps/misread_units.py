"""Mends the factors of the units that Pint takes for others: to it, `nmile` is a nanomile, and no nautical mile.

Stored programs decide IDs, so `evolve` still writes Pint's factor. Readers write those statements again:

    old.way = new.way * 1.609344e-06;      ->      old.way = new.way * 1852.0;
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from itertools import product

from ecode import Mode, Program
from ecode.types import Field, Record, Struct
from morph.effects import parameter_type, programs_to_effects
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.numbers import notes_to_scale, scale_number
from morph.shortform.recovered_fills import find_converted
from morph.units import Path, record_to_leaves, with_inner_units

_STORED = {"nmile": "nanomile", "printers_point": "point", "printers_pica": "pica"}
_NAMES = re.compile(rf"(?<![A-Za-z_])({'|'.join(_STORED)})(?=s?(?![A-Za-z_]))")


@lru_cache(maxsize=1 << 10)
def with_stored_units(record: Record) -> Record:
    """Return the type with the units for which the text of a stored step is generated."""
    if not any(_NAMES.search(field.notes.units or "") for struct in record.structs for field in struct.fields):
        return record
    return Record(tuple(Struct(struct.name, tuple(map(_respell, struct.fields))) for struct in record.structs))


def _respell(field: Field) -> Field:
    """The blank keeps the text unlike that of any other field, as it was."""
    units, count = _NAMES.subn(lambda name: _STORED[name[1]], field.notes.units or "")
    return replace(field, notes=replace(field.notes, units=f"{units} ")) if count else field


def list_misread(program: Program) -> Iterator[tuple[Path, Path]]:
    """List the pairs of a field and its source that a program converts by a misread unit."""
    new, old = parameter_type(program, Mode.IN), parameter_type(program, Mode.OUT)
    stored = with_stored_units(new), with_stored_units(old)
    sources = record_to_leaves(new)
    for path, field in record_to_leaves(old).items() if stored != (new, old) else ():
        for origin in programs_to_effects([program])[path].sources & sources.keys():
            if _find_factors(sources[origin], field) and find_converted(program, path, *stored) == origin:
                yield path, origin


def mend_elements(text: str, source: Record, target: Record) -> str:
    """Mend the conversions from and to single elements, as `new.legs[0] * 1.609344e-06`, in any text of a step."""
    if (with_stored_units(source), with_stored_units(target)) == (source, target):
        return text
    fields = (record_to_leaves(with_inner_units(record)).values() for record in (source, target))
    for have, want in product(*fields):
        if (factors := _find_factors(have, want)) and factors[0]:
            element = re.compile(rf"\b({re.escape(have.name)}|{re.escape(want.name)})\[")
            scaled = re.compile(rf"(\b{re.escape(have.name)}(?:\[[^\]]*\])*\)?){re.escape(factors[0])}(?![\w.])")
            lines = text.split("\n")
            text = "\n".join(scaled.sub(rf"\1{factors[1]}", line) if element.search(line) else line for line in lines)
    return text


def _find_factors(have: Field, want: Field) -> tuple[str, str] | None:
    """Return how the stored text scales a number, and how it should; None if they agree."""
    with suppress(NotExpressibleError):
        stored, meant = (
            notes_to_scale(_respell(have).notes, _respell(want).notes),
            notes_to_scale(have.notes, want.notes),
        )
        return None if stored == meant else (scale_number("", stored), scale_number("", meant))
    return None
