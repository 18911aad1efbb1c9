"""Finds the formats of which the history does not say which version they are."""

from collections.abc import Iterator
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from morph import MorphError
from morph.planning.conflicts import CIRCLE, CircleConflict
from morph.planning.joining import Conflict
from morph.units import Path, overlaps
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import find_chosen
from pbio_spark.engine.reading.planning.entry_hints import suggest_for_conflict
from pbio_spark.formats import Format


def find_gaps(query: ReadQuery) -> Iterator[PbioError]:
    """Yield PBIO_TWO_MEANINGS for a format that fits two versions, lies on a circle, or lacks an ancestor."""
    for form in query.formats:
        query.planner.plan(form.id.hex())  # It notes the conflicts.
        for conflict in query.planner.binder.conflicts.get(form.id.hex(), ()):
            yield from _refuse_conflict(query, form, conflict)
        yield from _find_circle(query, form)
        yield from _find_missing_ancestors(query, form)


def _refuse_conflict(query: ReadQuery, form: Format, conflict: Conflict) -> Iterator[PbioError]:
    key = form.id.hex()
    if (field := _find_needed_field(query, form, conflict)) is None:
        return
    column = ".".join(field)
    labels = query.label(conflict.first.key), query.label(conflict.second.key)
    reason = (
        f"the format {form.name} ({key}) fits both {' and '.join(labels)}, in which {column!r} has different meanings"
    )
    hint = "let its sender make it with pbio.evolve from one of them"
    if query.plan.wording.has_options:
        with suppress(MorphError):  # The types are too complex for an entry.
            hint = suggest_for_conflict(key, conflict, query.missing_steps, query.label, query.request.ends)
    yield refusal("PBIO_TWO_MEANINGS", reason, hint, column, labels)


def _find_needed_field(query: ReadQuery, form: Format, conflict: Conflict) -> Path | None:
    """Return the first field of a conflict that the query shows, or from which a step computes a needed column."""
    plan = query.planner.plan(form.id.hex()).plan
    columns = (column for columns in query.list_bound(form).values() for column in columns)
    read = {source for column in columns for source in plan.effect_at(column).sources}
    return next((field for field in conflict.fields if query.needs(field) or overlaps(field, read)), None)


def _find_circle(query: ReadQuery, form: Format) -> Iterator[PbioError]:
    """A circle hides which version came first. A reader that names a format by its ID does not ask that."""
    key, history = form.id.hex(), query.planner.history
    has_conflict = any(isinstance(problem, CircleConflict) for problem in query.planner.plan(key).problems)
    is_redefined = has_conflict or any(map(history.meanings.find_changes, history.find_circles(key)))
    if not is_redefined or find_chosen(query):
        return
    label = query.label(key)
    keys = dict.fromkeys(step.source for circle in history.find_circles(key) for step in circle) or [key]
    if query.plan.wording.has_options:
        remedies = [Remedy("for {}, give {readerFormat}={}", query.label(other), other) for other in keys]
    else:
        remedies = [Remedy("for {}, give as the type {}", query.label(other), other) for other in keys]
    reason = f"{label}: {CIRCLE} (MORPH_TRANSFORMS_DISAGREE)"
    advice = "a sender should evolve each format from the one before it, not from a bare type"
    yield refusal("PBIO_TWO_MEANINGS", reason, Remedies(Remedies(*remedies, by="; or "), advice), versions=(label,))


def _find_missing_ancestors(query: ReadQuery, form: Format) -> Iterator[PbioError]:
    key = form.id.hex()
    for problem in query.planner.plan(key).problems:
        if problem.code == "MORPH_MISSING_BODY" and len(query.needed):
            reason = f"no file describes the older format {problem.at}, so the step to it cannot run ({problem.code})"
            hint: str = "put it into the format store"
            if query.plan.wording.has_options:
                hint = Remedies(
                    Remedy("give a file or a {formatStore} that has it", shell="give a file that has it"),
                    Remedy("read these records as they are stored, with {readerFormat}={}", key),
                    by="; or ",
                )
            yield refusal("PBIO_TWO_MEANINGS", reason, hint)
