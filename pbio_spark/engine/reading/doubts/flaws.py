"""Refuses a read that needs a stored step which cannot run, and has no way around it."""

import re
from collections.abc import Iterator

from ecode.support.remedies import Remedies, Remedy
from morph import MorphError
from morph.effects import Computed, effect_at
from morph.planning.flaws import FlawedStepError
from morph.transforms import Route, TransformGraph
from morph.units import Path, overlaps, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import spell_entry
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.planning.entry_hints import find_exact
from pbio_spark.formats import Format

_COPY = re.compile(r"(?<=[{;])\s*\w+\.([\w.]+)\s*=\s*\w+\.\1\s*(?=;)")
"""A statement that copies a field under its own name."""

_SOURCE = re.compile(r"\b(?:new|input)\.[\w.]+")
_COMMENT = re.compile(r"//[^\n]*|/\*.*?\*/", re.DOTALL)


def find_flawed_steps(query: ReadQuery) -> Iterator[PbioError]:
    """Yield PBIO_BAD_PROGRAM for a needed column that such a step computes, which would be null or pass by name."""
    history, reader = query.planner.history, query.request.reader
    for form in query.formats:
        key = form.id.hex()
        flaws = {flaw.transform: flaw for flaw in query.planner.plan(key).flaws}
        if not flaws:
            continue
        entry = query.planner.binder.joiner.find_entry(key)
        start = entry[-1].target if entry else key
        reached = history.find_routes(start, flaws)
        wanted = {find_exact(history, reader, name) for name, _ in reader.types}
        if not wanted.isdisjoint(reached):
            continue
        for version, route in history.find_routes(start).items():
            if version in reached or (wanted and None not in wanted and version not in wanted):
                continue
            number, flaw = next((number, flaws[step]) for number, step in enumerate(route) if step in flaws)
            for path in _list_affected(history.graph, flaw, route[number + 1 :]):
                if query.needs(path):
                    yield _refuse(query, form, flaw, ".".join(path))


def _list_affected(graph: TransformGraph, flaw: FlawedStepError, rest: Route) -> list[Path]:
    """List the fields that depend on what a flawed step computes, after the rest of its route."""
    step = flaw.transform
    fields = list(record_to_leaves(graph.known(step.target)))
    if step.is_derived:  # A field that older records lack is null anyway.
        fields = [path for path in fields if path in record_to_leaves(graph.known(step.source))]
    if flaw.is_refused:
        text = (step.invert() if step.is_derived else step).ecode
        text = _SOURCE.sub("", _COPY.sub("", _COMMENT.sub(" ", text)))
        computed = [path for path in fields if is_mentioned(text, path[-1])]
    else:
        computed = [path for path in fields if isinstance(effect_at(graph.effects((step,)), path), Computed)]
    if not rest:
        return computed
    try:
        effects = graph.effects(rest)
    except MorphError:  # another step is flawed too
        return list(record_to_leaves(graph.known(rest[-1].target)))
    return [path for path, effect in effects.items() if any(overlaps(read, computed) for read in effect.sources)]


def _refuse(query: ReadQuery, form: Format, flaw: FlawedStepError, column: str) -> PbioError:
    step = flaw.transform.invert() if flaw.transform.is_derived else flaw.transform
    ends = query.label(step.source), query.label(step.target)
    why = flaw.problem.reason.partition("\n")[0]
    reason = f"the column {column!r} needs the step from {' to '.join(ends)}, which cannot run: {why}"
    hint: str = f"give the events' own version, {query.label(form.id.hex())}, as the type"
    if query.plan.wording.has_options:
        hint = Remedies(
            Remedy("read these records as they are stored, with {readerFormat}={}", query.spell(form.id.hex())),
            Remedy("replace the step with {transforms}={}", spell_entry(query, (step,), {"ecode": "..."})),
            "leave the column out",
            by="; or ",
        )
    return refusal("PBIO_BAD_PROGRAM", reason, hint, column, ends)
