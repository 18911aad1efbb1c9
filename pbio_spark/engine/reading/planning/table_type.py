"""Infers the record type of a table from the formats that are read, if the reader names no type.

The table has the fields of all formats. Where steps link versions, each field has the form of the version that its
column is bound to: `{m}` and a later `{cm}` give the columns `m` and `cm`, and a `temp` that went from degF to degC
stays in degF.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from ecode.support.remedies import recall_hint
from ecode.types import Record
from morph.planning.columns import fold, record_to_folded
from morph.planning.format_plan import FormatPlan
from morph.planning.partial_types import without_fields
from morph.units import Path, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.planning.entry_hints import suggest_for_merge
from pbio_spark.engine.reading.planning.router import make_planner
from pbio_spark.engine.reading.planning.time_hint import suggest_time_transforms
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.formats import Format
from pbio_spark.formats.merge import join_spellings, merge
from pbio_spark.versioning.catalogue import Catalogue


def merge_formats(
    request: BoundRequest,
    formats: Sequence[Format],
    catalogue: Catalogue,
    is_needed: Callable[[str], bool] | None = None,
    apart: Iterable[str] | None = None,
) -> Record:
    """The record type of the table of some formats: their fields, each in the form that its column is bound to.

    Args:
        is_needed: of an outermost field. The others are left out if they conflict.
        apart: the names that stay beside their spellings in another letter case; by default, all.

    Raises PBIO_CANNOT_MERGE.
    """
    records = versions = [format_.record for format_ in formats]
    dropped: list[str] = []
    request = replace(request, table=None, read=(*formats, *request.read)).with_reader(columns=None, is_inferring=True)
    if len(set(records)) > 1 and (planner := make_planner(request, catalogue)) is not None:
        plans = [planner.plan(format_.id.hex()).plan for format_ in formats]
        records = [_select_stored_fields(plan).reached for plan in plans]  # which give the order of the columns
        records += [plan.reached for plan in plans if plan.foreign.keys() - record_to_fields(plan.record).keys()]
        dropped = [path[-1] for plan in plans for path in _list_dropped(plan)]
    while True:  # each round leaves out one conflicting field that the query does not need
        try:
            return merge(records) if apart is None else join_spellings(merge(records), versions, (*apart, *dropped))
        except PbioError as error:
            paths = ((field.name,) for record in records for field in record.fields)
            path = next((path for path in paths if f"{error.field}.".replace("[]", "").startswith(f"$.{path[0]}.")), ())
            if not path or is_needed is None or is_needed(path[0]):
                time_hint = suggest_time_transforms(formats)
                error.hint = time_hint or suggest_for_merge(recall_hint(error) or "", formats, catalogue, request)
                raise
            records = [without_fields(record, [path]) for record in records]


def _list_dropped(plan: FormatPlan) -> list[Path]:
    """The columns that a step keeps from the record's field in another letter case."""
    fields = record_to_folded(plan.record)
    return [path for path, source in plan.foreign.items() if fold(path) in fields and not source.effect.sources]


def _select_stored_fields(plan: FormatPlan) -> FormatPlan:
    """The plan for only those columns that the record has as fields."""
    fields = record_to_fields(plan.record)
    return replace(plan, sources={path: source for path, source in plan.foreign.items() if path in fields})
