"""The plan of one format for a request, with its programs; or a `Rejection`. The planner calls it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache

from ecode.types import Default, Record, Struct, references
from morph import Key, Problem, Rejection, Transform, TransformGraph
from morph.effects import Unwritten, effect_to_assignment
from morph.grafts import Donor, graft
from morph.history import History
from morph.planning.binding import Wishes, field_to_kind
from morph.planning.pins import find_new_fields
from morph.planning.planner import FormatPlanner
from morph.planning.plans import FormatPlan
from morph.planning.scoring import NO_PROBLEMS
from morph.planning.written import without_fields
from morph.units import Path, field_at, record_to_fields, struct_at
from pbio_spark.columns import RecordRoute
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_graph, formats_to_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.machine import MACHINES
from pbio_spark.formats.merge import merge
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.names import new_columns
from pbio_spark.reading.reader_programs import compile_reader_programs
from pbio_spark.reading.request import BoundRequest

MOST_GUESSED = 32
"""How many record types are laid out for all machines, in search of a missing body."""


def find_route(
    form: Format,
    request: BoundRequest,
    known: Iterable[Format],
    store: FormatStore | None,
    *,
    aliases: Mapping[str, str] = NOTHING,
    defaults: Mapping[str, Default] = NOTHING,
    unusable: Mapping[Transform, Problem] = NO_PROBLEMS,
) -> RecordRoute | Rejection:
    """How records of a format become what is wanted.

    Args:
        known: other formats, which transforms may lead to.
        aliases, defaults: those of columns (see `ColumnSpec`), which `filter` and `transform` see as the columns do.
        unusable: transforms that were tried before, and why they cannot run.

    Raises:
        PbioError: PBIO_BAD_PROGRAM if `filter` or `transform` is wrong, or a program keeps state between records;
            PBIO_NEW_COLUMNS.
    """
    route, wanted = RecordRoute(), request.columns
    if (planner := find_planner(request, (*known, form), store)) is not None:
        plan, _, problems, answer = planner.plan(form.id.hex(), unusable)
        if isinstance(answer, Rejection):
            return answer
        if request.pins and (fields := find_new_fields(plan)):  # of a format that only a task has found
            raise new_columns(fields).at(format=f"{form.name} ({form.id.hex()})")
        route = _plan_to_route(plan, planner.history)
        if answer is None:
            warnings = [f"{form.name} {form.id.hex()}: {problem}" for problem in problems]
            warnings += () if request.pins else _warn_of_hidden(form, plan)
        else:
            route, wanted = replace(route, target=answer.wanted), dict(request.targets)[answer.wanted]
            warnings = [f"{answer.with_versions(answer.incoming)}: {answer.with_versions(p)}" for p in problems]
        route = replace(route, warnings=(*warnings, *planner.binder.doubts))
    inherited = () if route.plan is None else tuple(_find_defaults(route.plan, wanted))
    own = compile_reader_programs(request, wanted, aliases, defaults, inherited)
    own.check_state(form, request)
    has_counts = route.target is not None and own.transform is None
    return replace(
        route,
        filter=own.filter,
        transform=own.transform,
        seen=own.seen,
        defaults=own.defaults,
        counts=record_to_counts(wanted) if has_counts and wanted is not None else {},
    )


def _plan_to_route(plan: FormatPlan, history: History) -> RecordRoute:
    steps = {hop: (_name_step(hop, history), history.graph.program(hop)) for hop in plan.hops}
    text = (
        f"via {', '.join(hop.target for hop in plan.hops if hop.target in history.labels)}" if plan.hops else "direct"
    )
    transforms = tuple(steps[hop] for hop in plan.route)
    return RecordRoute(text, None, transforms, hops=plan.hops, reached=plan.reached, plan=plan, steps=steps)


def _name_step(hop: Transform, history: History) -> str:
    if hop.source not in history.labels or hop.target not in history.labels:
        return "entry of the option transforms"
    return f"transform {history.labels[hop.source]} -> {history.labels[hop.target]}{' (derived)' * hop.is_derived}"


def _warn_of_hidden(form: Format, plan: FormatPlan) -> Iterator[str]:
    for path, source in plan.foreign.items():
        if isinstance(source.effect, Unwritten):
            yield (
                f"{form.name} {form.id.hex()}: its field {'.'.join(path)!r} is not shown, since the column has the "
                "meaning of another version and no transform fills it; name this version with readerFormat"
            )


def _find_defaults(plan: FormatPlan, wanted: Record | None) -> Iterator[tuple[str, Default]]:
    """The defaults that versions give the empty columns, unless the reader states another than its version has."""
    for path, default in plan.unwritten.items():
        if default is not None:
            stated, bound = (record and field_at(record, path) for record in (wanted, plan.sources[path].reference))
            if not (stated and bound) or stated.notes.default in (None, bound.notes.default):
                yield ".".join(path), default


def find_references(
    request: BoundRequest,
    formats: Sequence[Format],
    known: Iterable[Format],
    store: FormatStore | None,
    *,
    were_unbound: bool,
) -> dict[Path, Key]:
    """For each column that some formats bind, a format of its version; the first format decides.

    Args:
        were_unbound: whether an offset without versions has read them. Releases up to 1.1.0 ran no expression for a
            format that had all columns, so such a column has meant the format's own field.
    """
    planner, keys = find_planner(request, known, store), dict[Path, Key]()
    for form in reversed(formats):
        if planner is None:
            keys |= dict.fromkeys(record_to_fields(form.record), form.id.hex())
        else:
            plan, binding, *_ = planner.plan(form.id.hex())
            keys |= {path: version.key for path, version in binding.references.items()}
            if (
                were_unbound
                and not request.targets
                and binding.references.keys() <= record_to_fields(form.record).keys()
            ):
                computed = (path for path, source in plan.foreign.items() if not effect_to_assignment(source.effect))
                keys |= dict.fromkeys(computed, form.id.hex())
    return keys


def merge_formats(
    request: BoundRequest,
    formats: Sequence[Format],
    known: Iterable[Format],
    store: FormatStore | None,
    is_needed: Callable[[str], bool] | None = None,
) -> Record:
    """The record type of the table of some formats: their fields, each in the form that its column is bound to.

    Args:
        is_needed: of an outermost field. The others are left out if they conflict.

    Raises PBIO_CANNOT_MERGE.
    """
    records = [form.record for form in formats]
    if (
        len(set(records)) > 1
        and (
            planner := find_planner(
                replace(request, columns=None, table=None), (*known, *formats), store, is_inferring=True
            )
        )
        is not None
    ):
        plans = [planner.plan(form.id.hex()).plan for form in formats]
        records = [_select_own(plan).reached for plan in plans]  # which give the order of the columns
        records += [plan.reached for plan in plans if plan.foreign.keys() - record_to_fields(plan.record).keys()]
    while True:
        try:
            return merge(records)
        except PbioError as error:
            paths = ((field.name,) for record in records for field in record.fields)
            path = next((path for path in paths if f"{error.field}.".replace("[]", "").startswith(f"$.{path[0]}.")), ())
            if not path or is_needed is None or is_needed(path[0]):
                raise
            records = [without_fields(record, [path]) for record in records]


def _select_own(plan: FormatPlan) -> FormatPlan:
    own = record_to_fields(plan.record)
    return replace(plan, sources={path: source for path, source in plan.foreign.items() if path in own})


def _can_merge(record: Record, reference: Record, path: Path) -> bool:
    """Whether two versions have a field in units and shapes that one column can hold."""
    own, given = record_to_fields(record)[path], record_to_fields(reference)[path]
    if any(references(own.type)) or any(references(given.type)):
        return field_to_kind(own) == field_to_kind(given)
    holders = (type_.subrecord(struct_at(type_, path[:-1]).name) for type_ in (record, reference))
    try:
        merge(graft(Record((Struct("alone", ()),)), {path[-1:]: Donor(holder, path[-1:])}) for holder in holders)
    except PbioError:
        return False
    return True


def find_planner(
    request: BoundRequest, known: Iterable[Format], store: FormatStore | None, *, is_inferring: bool = False
) -> FormatPlanner | None:
    """The planner of a request, one for all formats that are known at once; None if fields simply fill the columns."""
    formats = tuple(dict.fromkeys((*known, *request.described, *request.earlier, *request.read)))
    has_steps = bool(request.transforms) or any(map(carries_transforms, formats))
    if not (request.targets or has_steps or request.pins):
        return None
    key = formats, request.transforms, request.targets, store
    history, missing = _build_history(*key)
    if store is not None and any(store.get(format_id) is not None for format_id in missing):
        _build_history.cache_clear()  # a body has come that was not there
        history, _ = _build_history(*key)
    wishes = Wishes(
        request.targets,
        request.named,
        request.columns if request.transform is None else None,
        request.input_type is not None,
        request.units,
        _keys(request.read if has_steps else ()),
        _keys(request.earlier if has_steps else ()),
        tuple(pair for pair in request.kept if history.graph.record(pair[1]) is not None),
        None if request.channel is None else request.channel.id.hex(),
        request.policy,
        request.has_threshold,
        request.chosen,
        is_inferring,
        request.pins,
    )
    return _build_planner(history, wishes, wishes.columns or request.input_type or request.table)


def _keys(formats: Iterable[Format]) -> tuple[Key, ...]:
    return tuple(form.id.hex() for form in formats)


@lru_cache(maxsize=8)
def _build_planner(history: History, wishes: Wishes, table: Record | None) -> FormatPlanner:
    return FormatPlanner(history, wishes, _can_merge, table)


@lru_cache(maxsize=8)
def _build_history(
    formats: tuple[Format, ...],
    transforms: tuple[Transform, ...],
    targets: tuple[tuple[str, Record], ...],
    store: FormatStore | None,
) -> tuple[History, list[bytes]]:
    """The stored history with what the reader and the store add to it, and the IDs of formats that the store lacks."""
    stored, missing = formats_to_history(formats), list[bytes]()
    if not transforms and len(stored.graph.records) == len(stored.graph.keys):
        return stored, missing
    graph = formats_to_graph(formats, store, missing)
    for transform in transforms:
        graph.add_transform(transform)
    _recover_bodies(graph, (*(record for _, record in targets), *(form.record for form in formats)))
    return History(graph), missing


def _recover_bodies(graph: TransformGraph, records: Iterable[Record]) -> None:
    """Describe the formats that transforms lead to and that nobody has stored, if they are layouts of known types.

    An ID is a hash of a body, so a layout with that ID is the missing format.
    """
    missing = {key for key in graph.keys if graph.record(key) is None}
    for record in list(dict.fromkeys(records))[:MOST_GUESSED] if missing else ():
        for machine in dict.fromkeys(MACHINES.values()):
            with suppress(PbioError):  # the machine cannot hold the type
                if (layout := record_to_format(record, machine)).id.hex() in missing:
                    graph.add_format(layout.id.hex(), layout.record)
