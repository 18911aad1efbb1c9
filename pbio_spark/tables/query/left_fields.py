"""Which stored fields a read leaves out, although its job has not dropped them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import pyarrow as pa

from ecode.types import Record
from morph import MorphError, Rejection
from morph.effects import find_exact_source
from morph.planning.capacity import has_more_digits
from morph.planning.columns import fold
from morph.planning.format_plan import FormatPlan
from morph.planning.new_fields import find_new_fields
from morph.twins import list_fixed_arrays
from morph.units import Path, record_to_fields
from pbio_spark.base.errors import LimitError
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import find_planned_route
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.arrow.nesting import nested_fields


def find_left_fields(plan: ReadPlan, form: Format, *, has_chosen_columns: bool) -> list[str]:
    """The fields of a format whose values cannot be told from the rows of a plan, by their paths with dots.

    Args:
        has_chosen_columns: whether the columns are the job's choice, or have all fields. Then only the version that
            is read can lack one.
    """
    request = plan.selection.request
    types = {} if request is None else dict(request.reader.types)
    if has_chosen_columns and not types:
        return []
    try:
        return _find_left(plan, form, types)
    except MorphError, LimitError:  # The type has too many parts to tell, which must not fail the read.
        return [field.name for field in form.record.fields]


def _find_left(plan: ReadPlan, form: Format, types: Mapping[str, Record]) -> list[str]:
    selection, route = plan.selection, find_planned_route(plan, form)
    assert not isinstance(route, Rejection)
    sources = route.plan or FormatPlan(form.record)
    left = find_new_fields(sources)
    if route.target is not None:
        wanted = types[route.target]
        held = _list_held(form.record, wanted)
        cut = _list_cut_arrays(sources, wanted)
    else:
        held, cut = _list_columns(selection.reader_schema), []
    held -= set(map(fold, sources.foreign))  # Such a column has other values than the field of its name.
    held |= {fold((*column.split(".")[:-1], field)) for column, field in selection.aliases.items()}
    counts = record_to_counts(form.record)  # The arrays have their lengths.
    names = (".".join(path) for path in (*(path for path in left if fold(path) not in held), *cut))
    return [name for name in dict.fromkeys(names) if name not in counts]


def _list_held(stored: Record, wanted: Record) -> set[Path]:
    """The stored fields, in lower case, that a type has under their own names and with all their digits."""
    namesakes = {fold(path): field for path, field in record_to_fields(wanted).items()}
    fields = ((fold(path), field) for path, field in record_to_fields(stored).items())
    return {path for path, field in fields if path in namesakes and not has_more_digits(field, namesakes[path])}


def _list_cut_arrays(sources: FormatPlan, wanted: Record) -> list[Path]:
    """The stored arrays that are copied to a fixed one which may be shorter."""
    stored, lengths = record_to_fields(sources.record), list_fixed_arrays(sources.record)
    origins = (
        (find_exact_source(sources.effect_at(path)), length) for path, length in list_fixed_arrays(wanted).items()
    )
    return [path for path, length in origins if path and path in stored and lengths.get(path, length + 1) > length]


def _list_columns(columns: Iterable[pa.Field]) -> set[Path]:
    return {fold(path) for path, _ in nested_fields(columns)}
