"""Finds the columns of a user's schema whose values are converted to a unit that the user has not chosen."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from morph import Rejection
from morph.units import UnitConflict
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units


def find_implied_conversions(plan: ReadPlan, formats: Iterable[Format]) -> Iterator[UnitConflict]:
    """The conversions of some formats' fields to a unit that the schema neither states, nor implies by having exactly
    the columns of one version. Another column in the schema could change that unit."""
    units, schema = plan.selection.units, plan.selection.reader_schema
    if not units.wanted:
        return
    names = set(schema.names)
    alike = [form for form in plan.formats if {f.name for f in form.record.fields if not f.notes.hidden} == names]
    records = dict.fromkeys(form.record for form in formats if not isinstance(plan.converters[form.id], Rejection))
    stated = dict(schema_to_units(schema).wanted)
    for path, unit in units.wanted:
        of_column = replace(units, wanted=((path, unit),))
        is_implied = alike and not any(of_column.conflict(form.record) for form in alike)
        if path not in stated and not is_implied:
            yield from filter(None, map(of_column.conflict, records))
