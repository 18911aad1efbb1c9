"""The doubts about the stored steps by which events reach the version that the code of a derived channel sees.

A source derives such events all the same, since no hint could bring them back. Its commit has the doubt for readers.
"""

from __future__ import annotations

import re
from dataclasses import replace
from functools import lru_cache

import pyarrow as pa

from morph import Rejection
from pbio_spark.base.doubt_kinds import DoubtKind, DoubtSubject
from pbio_spark.base.doubts import Doubt
from pbio_spark.channels.commits.derivation import ParameterBlock
from pbio_spark.engine.reading.doubts.expressions import find_expression_doubts
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import find_rival_programs
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.lineage import load_versions
from pbio_spark.versioning.names.stability import NO_FILES

_WHOLE_INPUT = re.compile(r"=\s*input\s*;")
_HINT = (
    "derive from a handle of the events' own version, with code for that; in Spark, give the code as filter and "
    "transform in place of modulator, and follow the hint of that read; or, if the step is right, give a read "
    "strict=false, or open the space with strict=False"
)
_READERS_HINT = (
    "for the right events, read the parent in the version that the code sees, with the code as filter "
    "and transform, and follow the hint of that read (a stream that names another channel starts again, so give it a "
    "new checkpoint and table); later events need code for their own version, on a handle of that version; or, if the "
    "step is right, give a read strict=false, open the space with strict=False, or set PBIO_STRICT=false"
)
_KINDS = {kind.value.code: kind for kind in DoubtKind if kind.value.subject is DoubtSubject.STEPS}


@lru_cache(maxsize=64)
def list_step_doubts(
    code: str, seen: Format, form: Format, lineage: tuple[str, ...], store: FormatStore
) -> list[Doubt]:
    """List the doubts for events of a format, about the fields of the version `seen` that some code uses."""
    if form == seen or not (lineage or carries_transforms(form)):
        return []
    described = load_versions(lineage or (seen.id.hex(),), store).describe([form])
    summary = InputSummary([form], described, channel=seen)
    plan = ReadPlanner.among(ReadRequest.of_type(seen, on_reject="drop"), (), store).plan(summary)
    request = plan.selection.request
    planner = None if plan.router is None else plan.router.planner_for([form])
    if request is None or planner is None or isinstance(plan.converters[form.id], Rejection):
        return []
    uses_all = _WHOLE_INPUT.search(code) is not None
    used = pa.schema(column for column in plan.selection.schema if uses_all or is_mentioned(code, column.name))
    query = ReadQuery(plan, request, planner, used, [form], NO_FILES, [lineage])
    corrected = (Doubt(DoubtKind.SUSPECT_CODE, error.reason, "") for error in find_rival_programs(query))
    return [replace(doubt, hint=_HINT) for doubt in (*find_expression_doubts(query), *corrected)]


def stored_to_doubt(code: str, reason: str) -> Doubt:
    """Return the doubt that a commit or a state has for the readers of a derived channel."""
    return Doubt(_KINDS.get(code, DoubtKind.SUSPECT_CODE), reason, _READERS_HINT)


def find_block_doubt(block: ParameterBlock) -> Doubt | None:
    """Return the doubt of all events that are made with the values of a block."""
    reason = (
        "they have reached the block that it shares; to end that, replace any code with state that assigns to the "
        "block by code with other state, and then give set_parameters all values"
    )
    return stored_to_doubt(block.doubt, reason) if block.doubt else None
