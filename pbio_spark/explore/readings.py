"""Who can read whom: what a reader of one version gets of the records of another, with the default policy."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from ecode.support.remedies import recall_hint
from ecode.types import Record
from morph import Problem, Rejection, Resolution, TransformGraph
from morph.compatibility import Compatibility, compatibilities
from morph.evolution.changes import TOO_WIDE, ChangeKind, FieldChange
from morph.evolution.lineages import Relative
from morph.evolution.missing_steps import MissingSteps
from morph.resolution import Verdict
from morph.transforms import WAYPOINT
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.planning.entry_hints import with_entries
from pbio_spark.explore.steps import before_and_after
from pbio_spark.formats import Format
from pbio_spark.formats.type_names import TypeNames

_UNREAD = (ChangeKind.ADDED, ChangeKind.RENAMED)

_MAX_ENTRIES = 3
"""A remedy spells out no more, since the report has one for each pair of versions."""


class ReadOutcome(StrEnum):
    COMPLETE = "complete"
    """Every field of the reader gets its value."""
    LOSSY = "lossy"
    """The records arrive, but a field of the reader lacks its value, or may not hold it."""
    REJECTED = "rejected"


@dataclass(frozen=True, slots=True)
class Reading:
    """Records of one version, as a reader of another gets them.

    Attributes:
        route: the versions that transforms make of a record, in their order.
        lost: the reader's fields that suffer, and how.
        ignored: the fields that arrive, and that the reader lacks.
        why: the reason for the outcome.
        problems: of transforms that were not used.
        remedy: what would end a rejection, as the error of a read says it.
    """

    writer: str
    reader: str
    outcome: ReadOutcome
    route: tuple[str, ...]
    lost: tuple[tuple[str, str], ...]
    ignored: tuple[str, ...]
    why: str
    problems: tuple[str, ...]
    remedy: str


def readings_by(
    reader: Relative, writers: Sequence[Relative], missing: MissingSteps, labels: Mapping[str, str]
) -> Iterator[Reading]:
    """What one reader gets of each writer; `labels` has the version of each format. Raises MORPH_TOO_COMPLEX."""
    history = missing.history
    graph = history.graph
    types = {reader.key: graph.known(reader.key)}
    for writer, found in zip(writers, compatibilities(reader.key, [one.key for one in writers], history), strict=True):
        answer, changes = found.answer, found.changes
        if isinstance(answer, Resolution) and any(map(_depends_on_the_plan, changes)):
            answer = as_read(answer, graph, types)
            changes = tuple(change for change in changes if not _differs_in_case(change))
        # A reader does not follow a guessed rename, so nothing else about that field matters.
        renamed = [one.path for one in changes if one.kind is ChangeKind.RENAMED]
        changes = tuple(one for one in changes if not any(_is_part(one, path) for path in renamed))
        type_names = TypeNames(*map(graph.known, (reader.key, writer.key, *(hop.target for hop in found.route[-1:]))))
        lost = tuple((".".join(one.path), how) for one in changes if (how := _loss(one, type_names)))
        outcome = (
            ReadOutcome.REJECTED
            if isinstance(answer, Rejection)
            else ReadOutcome.LOSSY
            if lost
            else ReadOutcome.COMPLETE
        )
        yield Reading(
            writer.label,
            reader.label,
            outcome,
            tuple(labels[hop.target] for hop in found.route if not hop.target.startswith(WAYPOINT)),
            lost,
            tuple(".".join((*one.path[:-1], one.new.name)) for one in changes if one.new and one.kind in _UNREAD),
            _refusal(answer, found) if isinstance(answer, Rejection) else _acceptance(answer, writer is reader),
            tuple(dict.fromkeys(_problem(one, labels) for one in found.problems)),
            str(_remedy(answer, reader, missing)) if isinstance(answer, Rejection) else "",
        )


def _remedy(rejection: Rejection, reader: Relative, missing: MissingSteps) -> str:
    steps = missing.between(rejection.incoming, reader.key)
    if len(steps) > _MAX_ENTRIES:
        return "link the versions in between by transforms, which a read as this version suggests"
    return with_entries(recall_hint(rejection), steps, missing.history, {})


def _problem(problem: Problem, labels: Mapping[str, str]) -> str:
    """With versions in place of the IDs of formats that are described."""
    names = {key: label for key, label in labels.items() if label != "?"}
    text = f"{problem.at}: {problem.reason}"
    return re.sub(r"\b[0-9a-f]{16,24}\b", lambda found: names.get(found[0], f"format {found[0]}"), text)


def _is_part(change: FieldChange, renamed: tuple[str, ...]) -> bool:
    return change.path[: len(renamed)] == renamed and (change.path != renamed or change.kind is not ChangeKind.RENAMED)


def _differs_in_case(change: FieldChange) -> bool:
    names = {field.name.lower() for field in (change.old, change.new) if field is not None}
    return change.kind is ChangeKind.RENAMED and len(names) == 1


def _depends_on_the_plan(change: FieldChange) -> bool:
    return (change.kind is ChangeKind.RETYPED and bool(change.loss)) or _differs_in_case(change)


def _loss(change: FieldChange, type_names: TypeNames) -> str:
    """What happens to a field of the reader, who may be the newer of the two; empty if it gets its value."""
    default = None if change.old is None else change.old.notes.default
    empty = "null" if default is None else f"the default {default!r}"
    match change.kind:
        case ChangeKind.REMOVED:
            return f"{empty}, not in the records"
        case ChangeKind.RENAMED if change.new is not None:
            return f"{empty}, perhaps called {change.new.name} in the records"
        case ChangeKind.UNWRITTEN:
            return "null, no transform writes it"
    if not change.loss or change.loss.startswith("narrowed:"):  # the reader's type is the wider one
        return ""
    wanted, sent = before_and_after(change, type_names)
    if change.kind is ChangeKind.UNIT:
        return f"in {sent}, and not converted to {wanted}"
    if change.loss.startswith(TOO_WIDE):
        return f"not every {sent} fits {wanted}"
    return f"{sent} as {wanted}: {change.loss.replace('old readers', 'readers')}"


def _acceptance(answer: Resolution, is_same: bool) -> str:
    if is_same:
        return "the reader has the record type of the writer"
    hops = sum(not hop.target.startswith(WAYPOINT) for hop in answer.route)  # The steps of a link count as one.
    comparison = answer.comparison
    derived = "derived " * all(hop.is_derived for hop in answer.route)
    how = (
        f"{hops} {derived}transforms convert the records" if hops > 1 else f"a {derived}transform converts the records"
    )
    how = how if hops else "no transform is used: fields are matched by name"
    ratio = f"; the mismatch ratio {comparison.mismatch_ratio:.2f} is within the threshold"
    return how + ratio * bool(comparison.missing)


def _refusal(answer: Rejection, found: Compatibility) -> str:
    best = answer.considered[0] if answer.considered else None
    if best is None or best.verdict is not Verdict.MISMATCH_RATIO:
        return f"a read fails: {answer.reason if best else found.rejection or answer.reason}"
    return (
        f"too many of the reader's fields would stay empty: the mismatch ratio {best.comparison.mismatch_ratio:.2f} is "
        "over the threshold"
    )


def as_read(
    answer: Resolution | Rejection, graph: TransformGraph, types: Mapping[str, Record]
) -> Resolution | Rejection:
    """An answer of MaxMatch as the plan of a read carries it out.

    The plan finds fields in any case, and refuses a field whose values cannot become those of its column.
    """
    from pbio_spark.engine.columns import format_to_plan, schema_to_symbols
    from pbio_spark.formats.arrow.mapping import ColumnSpec, map_columns
    from pbio_spark.formats.arrow.names import record_to_counts
    from pbio_spark.formats.arrow.schema import record_to_arrow

    if isinstance(answer, Rejection) or answer.comparison.is_perfect:
        return answer
    reached, wanted = graph.known(answer.reached), types[answer.wanted]
    try:
        schema = record_to_arrow(wanted)
    except PbioError:  # only further options make columns of such a type
        return answer
    try:
        symbols = schema_to_symbols(schema, (reached, wanted), {})
        spec = ColumnSpec(schema, symbols=symbols, counts=record_to_counts(wanted))
        format_to_plan(Format.of(reached), spec)
    except PbioError as error:
        said = answer.incoming, answer.name, answer.considered, answer.passed_over, answer.problems
        return Rejection(*said, f"{error.field}: {error.reason}", recall_hint(error) or "", versions=answer.versions)
    filling = {one.name: one.field.name for one in map_columns(reached, spec) if one.field is not None}
    top, *inner = answer.fields
    fields = tuple(replace(one, is_present=one.is_present or one.name in filling) for one in top.fields)
    dropped = tuple(name for name in top.dropped if name not in filling.values())
    return replace(answer, fields=(replace(top, fields=fields, dropped=dropped), *inner))
