"""Checks the reading of some formats by a plan. It raises the first error, and reports each doubt once for a query."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph import MorphError, Rejection
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.char_check import may_reach
from pbio_spark.engine.reading.doubts.assumed import find_assumed
from pbio_spark.engine.reading.doubts.expressions import find_expression_doubts
from pbio_spark.engine.reading.doubts.flaws import find_flawed_steps
from pbio_spark.engine.reading.doubts.gaps import find_gaps
from pbio_spark.engine.reading.doubts.links import find_skipped_steps
from pbio_spark.engine.reading.doubts.lost_values import check_lost_values
from pbio_spark.engine.reading.doubts.meanings import find_other_tags, find_two_meanings
from pbio_spark.engine.reading.doubts.query import ReadQuery, is_among, list_columns
from pbio_spark.engine.reading.doubts.reader_splits import find_reader_splits, find_replaced_columns, to_split_query
from pbio_spark.engine.reading.doubts.steps import find_rival_programs
from pbio_spark.engine.reading.doubts.unlinked import find_unlinked_columns
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.implied_units import find_implied_conversions
from pbio_spark.formats import Format
from pbio_spark.versioning.names.stability import NO_FILES, FileHistories

_FINDERS = (
    find_rival_programs,
    find_flawed_steps,
    find_gaps,
    find_unlinked_columns,
    find_two_meanings,
    find_other_tags,
    find_skipped_steps,
)
"""Each yields the errors of a query. The earlier ones explain those of the later ones."""

_of_source, _of_columns = logging.getLogger("pbio_spark.source"), logging.getLogger("pbio_spark.columns")


def report_doubts(plan: ReadPlan, doubts: Iterable[Doubt], log: logging.Logger = _of_columns) -> None:
    """Warn of each doubt once for a plan's query. If the query is strict, raise the first."""
    if plan.strict != "silent":
        for doubt in doubts:
            report_doubt(doubt, plan.strict, reported=plan.reported, log=log)
            plan.subjects.add((doubt.code, doubt.versions))


def check_meanings(
    plan: ReadPlan,
    formats: Sequence[Format],
    needed: pa.Schema,
    files: FileHistories = NO_FILES,
    lineages: Collection[Sequence[str]] = (),
) -> None:
    """Check the needed columns of some formats, whose converters and router the plan has.

    Raises the first error, and the first doubt if the query is strict.
    """
    formats = [form for form in formats if not isinstance(plan.converters[form.id], Rejection)]
    if plan.strict == "silent" or not formats:
        return
    report_doubts(plan, _skip_repeated(plan, _find_machine_doubts(plan, needed)), _of_source)
    request = plan.selection.request
    planner = None if plan.router is None else plan.router.planner_for(formats)
    if request is not None and planner is not None:
        query = ReadQuery(plan, request, planner, needed, formats, files, lineages)
        report_doubts(plan, find_expression_doubts(query))
        for find_errors in _FINDERS:
            _raise_first(find_errors(query))
        check_lost_values(query)
        report_doubts(plan, find_assumed(query))
    if plan.wording.on_unfilled is None:
        _report_splits(plan, formats, needed, find_replaced_columns)
    # A checkpoint keeps the units of its stream.
    if plan.wording.is_projection and not (plan.wording.has_types or plan.wording.is_stream):
        _raise_first(_find_implied_units(plan, formats, needed))


def _raise_first(errors: Iterable[PbioError]) -> None:
    for error in errors:
        raise error


def check_splits(plan: ReadPlan, formats: Sequence[Format], needed: pa.Schema) -> None:
    """Report the needed columns that some formats have renamed, and others not. A strict query raises the first."""
    _report_splits(plan, formats, needed, find_reader_splits)


def _report_splits(
    plan: ReadPlan, formats: Sequence[Format], needed: pa.Schema, find: Callable[[ReadQuery], Iterable[Doubt]]
) -> None:
    with suppress(MorphError):  # Types that are too complex to compare can still be read.
        if query := to_split_query(plan, formats, needed):
            report_doubts(plan, find(query), _of_source)


def _skip_repeated(plan: ReadPlan, doubts: Iterable[Doubt]) -> Iterator[Doubt]:
    """One doubt about two versions is enough for a query, whichever columns and formats lead to it."""
    for doubt in doubts:
        is_repeated = (doubt.code, doubt.versions) in plan.subjects
        if not is_repeated or doubt.code == "PBIO_DOUBTFUL_CODE":  # each of those has its own place
            yield doubt


def _find_machine_doubts(plan: ReadPlan, needed: pa.Schema) -> Iterator[Doubt]:
    """The doubts about C structs, apart from those about a member that cannot reach a needed column."""
    for doubt in plan.wording.machine_doubts:
        if not doubt.column or may_reach(plan, doubt.column, needed):
            yield doubt


def _find_implied_units(plan: ReadPlan, formats: Sequence[Format], needed: pa.Schema) -> Iterator[PbioError]:
    """The conversions to a unit that depends on the other columns or on the versions at hand."""
    columns = set(list_columns(needed))
    for conversion in find_implied_conversions(plan, formats):
        if is_among(conversion.path, columns):
            column = ".".join(conversion.path)
            reason = (
                f"the column {column!r} is converted from {conversion.found!r} to {conversion.wanted!r}, a unit that "
                "the schema does not state: with other columns or versions, a query may give another one"
            )
            hint = Remedies(
                f"to keep it, put {json.dumps({'units': conversion.wanted})} in the column's metadata",
                Remedy("name a version that has this unit with {readerFormat}"),
                by=", or ",
            )
            yield refusal("PBIO_TWO_MEANINGS", reason, hint, column)
