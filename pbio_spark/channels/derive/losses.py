"""Events that code cannot get, since its version does not hold their values."""

from __future__ import annotations

import io
from collections.abc import Iterable
from functools import lru_cache

from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.derive.step import Stage
from pbio_spark.engine.reading.parts import read_batches
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ErrorPolicy, ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.history import oldest_first, with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.lineage import load_versions

LOST = "lost"
"""The status by which a live source tells why events of a derived channel are missing."""

LOSS = "the code at their source has a version that cannot hold them"


def count_unreadable(stage: Stage, batches: Iterable[Prepared], store: FormatStore) -> int:
    count = 0
    for events in batches:
        if stage.lineage and events.format != stage.input:
            data = b"".join((b"\0", events.encoded.take(events.groups.ordinals).buffer))  # no part begins at 0
            plan, part = _plan(stage, events.format, store), FilePart("the events", 1, len(data))
            count += events.groups.events - sum(map(len, read_batches(plan, part, io.BytesIO(data))))
    return count


@lru_cache(maxsize=64)
def _plan(stage: Stage, form: Format, store: FormatStore) -> ReadPlan:
    described = load_versions(stage.lineage, store).describe([form])
    request = ReadRequest.of_type(
        stage.input,
        (*described, *oldest_first(with_history(form, store.get))),
        on_reject="drop",
        errors=ErrorPolicy("DROPMALFORMED"),
    )
    summary = InputSummary([form], described, channel=stage.input)
    return ReadPlanner.among(request, (), store).plan(summary)
