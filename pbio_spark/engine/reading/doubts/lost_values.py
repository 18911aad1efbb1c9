"""Refuses a read that would give null for a field which a record has.

Say that `temp` has become an array, by the step `temp[0]`. That has no inverse, so a reader of the new version would
get null for each old temperature. A field that a record lacks is another matter: its null is right.
"""

import logging
from collections.abc import Collection, Iterator
from dataclasses import replace

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from morph import Rejection
from morph.analysis.slots import list_prefixes
from morph.effects import Unwritten, effect_at, effect_to_assignment
from morph.history import History
from morph.meanings.trials import TrialResult
from morph.shortform.storage_changes import count_readers
from morph.stored_steps.inner_units import list_inner_changes
from morph.transforms import Route, Transform
from morph.units import Path, record_to_fields
from pbio_spark.base.refusal import refusal
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.planning.column_paths import has_field, is_below, schema_to_paths
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import VOID
from pbio_spark.versioning.columns.splits import list_names

log = logging.getLogger("pbio_spark.source")


def check_lost_values(query: ReadQuery) -> None:
    """Raise PBIO_UNFILLED for the first format that loses a needed column, unless `onUnfilled` accepts that."""
    plan = query.plan
    if plan.wording.on_unfilled == "ignore":
        return
    for form in query.formats:
        if not (lost := list(_list_lost(query, form))):
            continue
        label, key = query.label(form.id.hex()), form.id.hex()
        columns = list_names("column", [tuple(path.split(".")) for path in lost])
        reason = f"records of {label} ({key}) have {columns}, but lose the values on the way to the reader's version"
        hint = _suggest(query, key)
        if plan.wording.on_unfilled != "warn":
            raise refusal("PBIO_UNFILLED", reason, hint, lost[0], (label,))
        if reason not in plan.told:
            plan.told.add(reason)
            log.warning("%s", valid_text(f"{reason}; {spell_hint(hint)}"), extra={"code": "PBIO_UNFILLED"})


def _list_lost(query: ReadQuery, form: Format) -> Iterator[str]:
    """Yield the outermost needed columns that a format has as fields, and that nothing fills."""
    converter = query.plan.converters[form.id]
    if isinstance(converter, Rejection) or not converter.unfilled:
        return
    wanted = dict(query.request.reader.types).get(converter.target or "")
    # A stored schema keeps a field that has changed its type or unit in a further column.
    kept_elsewhere = _list_sources(query, form) if query.request.reader.pins else set()
    given_up = _list_given_up(query, form)
    for path in schema_to_paths(query.plan.selection.data_schema):
        if is_below(path, given_up):
            continue
        parent = path.rpartition(".")[0]
        is_outermost = is_below(path, converter.unfilled) and not (parent and is_below(parent, converter.unfilled))
        names = dict.fromkeys((path, ".".join(query.to_alias(tuple(path.split("."))))))
        # With several wanted types, a record fills the columns of the one that it reaches.
        is_wanted = wanted is None or any(has_field(wanted, name.partition(".")[0]) for name in names)
        is_needed = query.needs_part(tuple(path.split(".")))
        if not (is_outermost and is_wanted and is_needed) or path in kept_elsewhere:
            continue
        if any(_has_values(form, name) or _is_lost_on_way(query, form, name, given_up) for name in names):
            yield path


def _is_lost_on_way(query: ReadQuery, form: Format, column: str, given_up: Collection[str]) -> bool:
    """Return True if a step drops a field that has a value, and that the other steps only rename or convert."""
    history = query.planner.history
    for route in _list_routes(query, form):
        # A structure, a list or a map is lost with any of its parts.
        fields = record_to_fields(history.graph.known(route[-1].target)).items() if route else ()
        visible = (part for part, field in fields if not field.notes.hidden and is_below(".".join(part), [column]))
        parts = (part for part in visible if ".".join(part) == column or query.needs_part(part))
        for before, origin, field in (found for part in parts for found in _trace_back(history, route, part)):
            sources = effect_at(history.graph.effects(before), origin).sources if before else {origin}
            has_value = bool(sources) if before else _has_values(form, ".".join(origin))
            # A table of all versions may show the value under its earlier name.
            is_shown = origin != field and not query.request.reader.types and all(map(query.needs_part, sources))
            if has_value and not is_shown and not is_below(".".join(field), given_up):
                return True
    return False


def _trace_back(history: History, route: Route, field: Path) -> Iterator[tuple[Route, Path, Path]]:
    """Follow a field back through the steps that copy or scale it.

    If it comes to a step that has it on both sides, and does not fill it, yield the steps before that, and its paths
    before and after the step. These differ if the step only renames it, but cannot be inverted. An earlier step may
    have lost the value already, so the search goes on.
    """
    graph = history.graph
    for place, step in reversed(list(enumerate(route))):
        if field not in record_to_fields(graph.known(step.target)):
            return
        effect = effect_at(graph.effects((replace(step, lacking=()),)), field)
        if isinstance(effect, Unwritten) and field in record_to_fields(graph.known(step.source)):
            yield route[:place], field, field
            continue
        if isinstance(effect, Unwritten) and step.is_derived:
            link = history.meanings.find_links(step.invert()).get(field)
            # A field that several expressions read is split among them, as into dollars and cents.
            is_whole = count_readers(graph.program(step.invert()))[field] == 1
            if link and is_whole and _is_converted(history, step.invert(), field, link.path):
                yield route[:place], link.path, field
                field = link.path
                continue
        if (assignment := effect_to_assignment(effect)) is None or len(assignment.sources) != 1:
            return
        (field,) = assignment.sources


def _is_converted(history: History, step: Transform, origin: Path, path: Path) -> bool:
    """Return True if a step changes only a field's name, storage or unit, which a map states for its values."""
    is_kept = history.meanings.check_step(step, origin, path) is TrialResult.HOLDS
    return is_kept or (path, origin) in list_inner_changes(history.graph.program(step))


def _list_routes(query: ReadQuery, form: Format) -> list[Route]:
    """List the routes from a format to the versions that its columns are read as."""
    key = form.id.hex()
    routes = query.planner.history.find_routes(key)
    return [routes.get(version, ()) for version in set(query.planner.plan(key).binding.references.values())]


def _list_given_up(query: ReadQuery, form: Format) -> set[str]:
    """List the fields that an `upgrade`, or an entry of the reader, orders to be null on the way of a format's records.

    A null in `changes` is stored with an `upgrade` of null too, but says only what older readers get. So on the way to
    a newer version, a field counts only if its step reads it.
    """
    history = query.planner.history
    given_up = set()
    for step in (step for route in _list_routes(query, form) for step in route):
        if step.is_own and not step.is_derived:
            entries = (entry.changes or {} for entry in query.plan.wording.transforms)
            given_up |= {name for changes in entries for name, text in changes.items() if text is None}
        elif step.is_derived and (nulls := {name for name, text in step.upgrade if text is None}):
            effects = history.graph.effects((step.invert(),)).values()
            read = (field for effect in effects for field in effect.sources)
            given_up |= nulls & {".".join(prefix) for field in read for prefix in list_prefixes(field)}
    return given_up


def _has_values(form: Format, path: str) -> bool:
    """Return True if a format has a field, and it was not made of a column of nulls without a type."""
    field = record_to_fields(form.record).get(tuple(path.split(".")))
    is_void = field is not None and field.notes.logical == VOID
    return has_field(form.record, path) and not is_void


def _list_sources(query: ReadQuery, form: Format) -> set[str]:
    """List the fields of a format that fill some column, and the structures around them."""
    sources = query.planner.plan(form.id.hex()).plan.sources.values()
    fields = (field for source in sources for field in source.effect.sources)
    return {".".join(prefix) for field in fields for prefix in list_prefixes(field)}


def _suggest(query: ReadQuery, key: str) -> str:
    if not query.plan.wording.has_options:
        is_subscriber = query.request.reader.channel is not None
        return Remedies(
            f"give as the type {query.spell(key)}, which has them as they are stored",
            "give pbio.evolve an `upgrade` that computes the values",
            "accept the nulls with on_unfilled='ignore'" if is_subscriber else None,
            by="; or ",
        )
    return Remedies(
        Remedy("read them as they are stored, with {readerFormat}={}", query.spell(key)),
        Remedy("compute the values by an `upgrade`, in pbio.evolve or in an entry of {transforms}"),
        Remedy("give a value with {defaults}"),
        Remedy("accept the nulls with {onUnfilled}=ignore"),
        by="; or ",
    )
