"""The doubts about the stored steps by which events reach the version that the code of a derived channel sees."""

from __future__ import annotations

import re
from dataclasses import replace
from functools import lru_cache

import pyarrow as pa

from morph import Rejection
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.doubts.expressions import find_expression_doubts
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.lineage import load_versions
from pbio_spark.versioning.names.stability import NO_FILES

_WHOLE_INPUT = re.compile(r"=\s*input\s*;")
_HINT = (
    "derive from a handle of the events' own version, with code for that; "
    "or, if the step is right, open the space with strict=False, also where events are published"
)


@lru_cache(maxsize=64)
def list_step_doubts(
    code: str, seen: Format, form: Format, lineage: tuple[str, ...], store: FormatStore
) -> list[Doubt]:
    """List the doubts for events of a format, about the fields of the version `seen` that some code uses."""
    if form == seen or not lineage:
        return []
    summary = InputSummary([form], load_versions(lineage, store).describe([form]), channel=seen)
    plan = ReadPlanner.among(ReadRequest.of_type(seen, on_reject="drop"), (), store).plan(summary)
    request = plan.selection.request
    planner = None if plan.router is None else plan.router.planner_for([form])
    if request is None or planner is None or isinstance(plan.converters[form.id], Rejection):
        return []
    uses_all = _WHOLE_INPUT.search(code) is not None
    used = pa.schema(column for column in plan.selection.schema if uses_all or is_mentioned(code, column.name))
    doubts = find_expression_doubts(ReadQuery(plan, request, planner, used, [form], NO_FILES))
    return [replace(doubt, hint=_HINT) for doubt in doubts]
