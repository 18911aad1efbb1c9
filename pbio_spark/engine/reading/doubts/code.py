"""The doubts about the programs that a reader gives."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from morph import Rejection
from morph.suspects.find import check_text, check_values
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.formats import Format
from pbio_spark.formats.suspects import suspects_to_doubts


def find_program_doubts(plan: ReadPlan, formats: Sequence[Format]) -> Iterator[Doubt]:
    """The doubts about the options `filter` and `transform`."""
    request = plan.selection.request
    if request is None or plan.router is None:
        return
    for what, source in (("filter", request.filter), ("transform", request.transform)):
        if source is None:
            continue
        yield from suspects_to_doubts(check_text(what, source))
        read = (form for form in formats if not isinstance(plan.converters[form.id], Rejection))
        routes = (route for route in map(plan.router.find_route, read) if not isinstance(route, Rejection))
        programs = dict.fromkeys(route.filter if what == "filter" else route.transform for route in routes)
        for program in filter(None, programs):
            yield from suspects_to_doubts(check_values(what, program))
