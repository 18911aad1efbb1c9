"""The stage *check*: it reports what a compiled read may get wrong, before the first record is read.

1. Formats that do not fit the columns, in a lenient mode.
2. Columns that nothing fills, and options that name nothing (`unfilled`).
3. Names and meanings that the read would have to guess, and values that it would lose (`reading.doubts`).

A check raises an error, or warns once for a query where the reader's options allow that. The plan does not change.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

import pyarrow as pa

from morph import Rejection
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.doubts.code import find_program_doubts
from pbio_spark.engine.reading.doubts.report import check_meanings, check_splits, report_doubts
from pbio_spark.engine.reading.plan import Misfit, ReadPlan, rejection_to_error
from pbio_spark.engine.reading.planning.match import find_route
from pbio_spark.engine.reading.planning.summary import InputSummary
from pbio_spark.engine.reading.planning.unfilled import Unfilled
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.stability import find_name_error

log = logging.getLogger("pbio_spark.source")


class CompiledRead(NamedTuple):
    """An input, and the plan of all its columns.

    Attributes:
        awaited: if events of a channel's type are still to come, the plan with the converter of that type.
    """

    summary: InputSummary
    plan: ReadPlan
    awaited: ReadPlan | None = None


class PlanChecker:
    """Checks the plans of one query, and remembers what it has reported."""

    def __init__(self, request: ReadRequest, catalogue: Catalogue) -> None:
        self._request = request
        self._catalogue = catalogue
        self._unfilled = Unfilled(request, catalogue)
        self._reported_misfits: set[str] = set()
        self._last_searched: dict[Format | None, tuple[ReadPlan, object]] = {}
        """By the type of a channel: the plan that was last searched for doubts, with its formats and its pushdown."""

    def check(self, reads: Sequence[CompiledRead], pushdown: Pushdown | None) -> None:
        """Check the inputs of one table. Raises PBIO_UNFILLED, PBIO_REJECTED, the error of a misfit, or a doubt."""
        self._report_misfits(reads)
        unsearched = [read for read in reads if self._needs_search(read, pushdown)]
        for summary, plan, _ in unsearched:  # A split explains an unfilled column, and its hint mends that.
            check_splits(plan, summary.formats, _find_needed(plan, pushdown))
        if self._request.has_options and self._request.on_unfilled != "ignore":  # A subscriber checks its own types.
            self._report_unfilled(reads)
        for summary, plan, _ in unsearched:
            self._report_doubts(summary, plan, pushdown)
            self._last_searched[summary.channel] = plan, (tuple(summary.formats), pushdown)

    def _needs_search(self, read: CompiledRead, pushdown: Pushdown | None) -> bool:
        """Most batches of a stream repeat the one before, and so have no further doubts."""
        last_plan, last_query = self._last_searched.get(read.summary.channel, (None, None))
        is_repeated = read.plan is last_plan and last_query == (tuple(read.summary.formats), pushdown)
        return self._request.strict != "silent" and not is_repeated

    def _report_misfits(self, reads: Sequence[CompiledRead]) -> None:
        """If no format fits or ever will, and no column keeps the records, the columns are at fault."""
        request = self._request
        converters = [read.plan.converters[form.id] for read in reads for form in read.summary.formats]
        misfits = [converter for converter in converters if isinstance(converter, Misfit)]
        is_final = not (request.is_open or request.is_stream or request.selection.corrupt_column)
        if is_final and misfits and len(misfits) == len(converters):
            raise rejection_to_error(misfits[0])
        for misfit in misfits:
            if misfit.incoming not in self._reported_misfits:
                self._reported_misfits.add(misfit.incoming)
                log.warning("all records of a format are bad records: %s", misfit.error)

    def _report_unfilled(self, reads: Sequence[CompiledRead]) -> None:
        """A channel without events counts with its type, whose fields events will fill."""
        stored = [(read.plan, form) for read in reads for form in read.summary.formats]
        awaited = [(plan, summary.channel) for summary, _, plan in reads if plan and summary.channel]
        if self._request.is_stream or not stored:
            self._refuse_unreachable(awaited)
        formats = {form for _, form in stored}
        pairs = stored + [(plan, form) for plan, form in awaited if form not in formats]
        self._unfilled.is_open = self._request.is_open or not reads
        self._unfilled.check(pairs, [read.plan for read in reads], has_all=not awaited)

    def _refuse_unreachable(self, awaited: Sequence[tuple[ReadPlan, Format]]) -> None:
        """Raise PBIO_REJECTED if neither a channel's type nor any other format of its space reaches a wanted type."""
        answers = [plan.converters[channel.id] for plan, channel in awaited]
        rejections = [answer for answer in answers if type(answer) is Rejection]
        is_strict = self._request.on_reject == "fail" and self._request.on_unfilled != "warn"
        if not (is_strict and rejections and len(rejections) == len(answers)):
            return
        for plan, _ in awaited:
            for form in self._catalogue.store or ():
                with suppress(PbioError):  # it may belong to another channel
                    if not isinstance(find_route(plan, form), Rejection):
                        return
        raise rejection_to_error(rejections[0])

    def _report_doubts(self, summary: InputSummary, plan: ReadPlan, pushdown: Pushdown | None) -> None:
        request, catalogue = self._request, self._catalogue
        if not request.is_stream or summary.channel is not None:  # A stream of files checks names when it fixes them.
            ends = (end for text in request.transforms for end in (text.source, text.target))
            for name in (*request.type_names, *ends):
                if error := find_name_error(name, catalogue, summary.formats, summary.files, summary.channel):
                    raise error
        check_meanings(plan, summary.formats, _find_needed(plan, pushdown), summary.files, summary.lineages)
        report_doubts(plan, find_program_doubts(plan, summary.formats))


def _find_needed(plan: ReadPlan, pushdown: Pushdown | None) -> pa.Schema:
    return plan.selection.schema if pushdown is None else pushdown.needed(plan.selection.schema)
