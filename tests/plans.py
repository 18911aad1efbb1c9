"""Plans of reading, with all that a test says about them in one place."""

from __future__ import annotations

from dataclasses import fields, replace
from typing import Any

import pyarrow as pa

from morph import PAPER
from morph.planning.reader import ReaderSpec
from pbio_spark.engine.columns import SharedPlans
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.planning.bind import bind_request
from pbio_spark.engine.reading.planning.compile import add_converters, compile_converter
from pbio_spark.engine.reading.planning.match import find_route, match_formats
from pbio_spark.engine.reading.request import BatchLimits, BoundRequest, ErrorPolicy, ReadRequest, Selection
from pbio_spark.formats.arrow.schema import DEFAULT, Presentation
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_catalogue, options_to_request

_PARTS = {"selection": Selection, "errors": ErrorPolicy, "limits": BatchLimits}


def plan_of(schema: pa.Schema, presentation: Presentation = DEFAULT, **given: Any) -> ReadPlan:
    """The plan of reading columns; what is given are attributes of the plan or of its parts."""
    return changed(ReadPlanner(ReadRequest(Selection(schema, presentation))).plan(InputSummary()), **given)


def changed(plan: ReadPlan, **given: Any) -> ReadPlan:
    """A plan with other values for some attributes of its own or of its parts."""
    for name, part in _PARTS.items():
        own = {field.name: given.pop(field.name) for field in fields(part) if field.name in given}
        plan = replace(plan, **{name: replace(getattr(plan, name), **own)})
    return replace(plan, **given)


def plan_read(selection: Selection, formats=(), *, coming=(), **given: Any) -> ReadPlan:
    """The plan of a selection whose request is bound already, with the converters of the `coming` formats."""
    plan = replace(plan_of(selection.schema), selection=selection, formats=tuple(formats), **given)
    return add_converters(match_formats(plan, list(coming)), SharedPlans(), fused=False)


def converter_of(plan: ReadPlan, form):
    """The converter of one format in a plan's units as they are, or its rejection."""
    return compile_converter(plan, form, find_route(plan, form), SharedPlans(), fused=False)


def request_of(targets=(), columns=None, policy=PAPER, **given: Any) -> BoundRequest:
    """A request whose names are looked up already."""
    request = BoundRequest(
        ReaderSpec(targets, columns=None if given.get("transform") else columns, policy=policy), **given
    )
    return replace(request, context=replace(request.context, output=columns))


def bind(options: Options, columns: pa.Schema | None, formats, *, is_stream: bool = False) -> BoundRequest | None:
    """What the planner makes of options, for named columns or without any."""
    request = options_to_request(options, columns or pa.schema([]), is_projection=columns is not None)
    return bind_request(replace(request, is_stream=is_stream), options_to_catalogue(options, formats), formats, None)
