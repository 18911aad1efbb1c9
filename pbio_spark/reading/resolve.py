"""MaxMatch for one format: the best route from it to what a reader wants, or a `Rejection`. The planner calls it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache

import ecode
from ecode.types import Default, Record
from morph import (
    Criterion,
    Key,
    MorphError,
    Policy,
    Problem,
    Rejection,
    Resolution,
    Resolver,
    Transform,
    TransformGraph,
)
from morph.effects import parameter_type
from morph.resolver import NO_PROBLEMS
from morph.transforms import Route
from morph.units import Units
from pbio_spark.columns import RecordRoute
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_graph
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.machine import MACHINES
from pbio_spark.formats.merge import merge
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.column_sources import SourceFinder, TableColumns, merge_versions
from pbio_spark.reading.conform import conform
from pbio_spark.reading.reader_programs import compile_reader_programs
from pbio_spark.reading.request import BoundRequest

PROJECTION = Policy(mismatch_threshold=1.0, same_name=False, prefer=(Criterion.MISMATCH_RATIO, Criterion.HOPS))
"""A schema alone never rejects: each format gives as much as it can, by as few transforms as it can (decision 4)."""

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
    """The best route from a format to what is wanted.

    Args:
        known: other formats, which transforms may lead to.
        aliases, defaults: those of columns (see `ColumnSpec`), which `filter` and `transform` see as the columns do.
        unusable: transforms that were tried before, and why no route can lead through them.

    Raises:
        PbioError: PBIO_BAD_PROGRAM if `filter` or `transform` is wrong, or a program keeps state between records.
    """
    route, wanted, warnings = RecordRoute(), request.columns, list[str]()
    known = tuple(dict.fromkeys((*known, form, *request.described, *request.versions)))
    if request.targets or request.transforms or any(map(carries_transforms, known)):
        resolver = _find_resolver(request, known, store)
        answer: Resolution | Rejection | None = None
        if request.targets or _projection(request) is not None:
            answer, unusable = _resolved(resolver, resolver.graph, form, unusable)
            if isinstance(answer, Rejection) and request.targets:
                return answer
            incoming = answer.with_versions(answer.incoming)
            warnings += [f"{incoming}: {answer.with_versions(problem)}" for problem in answer.problems]
        if isinstance(answer, Resolution):
            route = _follow(answer, resolver.graph)
        if isinstance(answer, Resolution) and request.targets:
            route, wanted = replace(route, target=answer.wanted), dict(request.targets)[answer.wanted]
        else:
            route, problems = _fill_columns(form, request, route, resolver.graph, unusable)
            warnings += [f"{form.name} {form.id.hex()}: {problem}" for problem in problems]
    own = compile_reader_programs(request, wanted, aliases, defaults)
    own.check_state(form, request)
    has_counts = route.target is not None and own.transform is None
    return replace(
        route,
        filter=own.filter,
        transform=own.transform,
        seen=own.seen,
        defaults=own.defaults,
        counts=record_to_counts(wanted) if has_counts and wanted is not None else {},
        warnings=tuple(warnings),
    )


def merge_formats(
    request: BoundRequest, formats: Sequence[Format], known: Iterable[Format], store: FormatStore | None
) -> Record:
    """The record type of the table of some formats. Raises PBIO_CANNOT_MERGE."""
    known = tuple(dict.fromkeys((*known, *formats, *request.described)))
    if len({form.record for form in formats}) == 1 or not (request.transforms or any(map(carries_transforms, known))):
        return merge(form.record for form in formats)
    graph = _find_resolver(request, known, store).graph
    return merge_versions(graph, _keys(formats), _keys(request.versions))


def _keys(formats: Iterable[Format]) -> list[Key]:
    return [form.id.hex() for form in formats]


def _projection(request: BoundRequest) -> Record | None:
    """The columns that the user named, unless a program of theirs makes them."""
    return request.columns if request.transform is None else None


def _follow(answer: Resolution, graph: TransformGraph) -> RecordRoute:
    programs = tuple((f"transform {answer.with_versions(hop)}", graph.program(hop)) for hop in answer.route)
    return RecordRoute(_describe(answer.route), None, programs, hops=answer.route, reached=graph.known(answer.reached))


def _describe(hops: Route) -> str:
    return f"via {', '.join(hop.target for hop in hops)}" if hops else "direct"


def _fill_columns(
    form: Format, request: BoundRequest, chosen: RecordRoute, graph: TransformGraph, unusable: Collection[Transform]
) -> tuple[RecordRoute, list[Problem]]:
    """The route to the columns of a table, which is MaxMatch's choice if that fills each as it should; and the
    problems that MaxMatch has not reported."""
    channel = None if request.channel is None else request.channel.id.hex()
    has_program = request.input_type is not None
    columns = TableColumns(
        _keys(request.versions), _projection(request), dict(request.units.wanted), channel, has_program
    )
    finder = SourceFinder(graph, form.id.hex(), columns, unusable)
    sources = finder.find(chosen.hops)
    problems = finder.problems if columns.named is None else []
    if not (has_program and chosen.hops) and finder.is_delivered(sources, chosen.hops):
        return chosen, problems
    if not sources:
        return RecordRoute(), problems
    try:
        programs = conform(form.record, sources, graph)
    except MorphError as error:
        reason = f"its transforms cannot fill the columns: {error.reason}"
        return chosen, [*problems, Problem(error.code, reason, form.name)]
    hops = tuple(dict.fromkeys(hop for source in sources.values() for hop in source.route))
    reached = parameter_type(programs[-1][1], ecode.Mode.OUT)
    return RecordRoute(_describe(hops), None, tuple(programs), hops=hops, reached=reached), problems


def _find_resolver(request: BoundRequest, known: tuple[Format, ...], store: FormatStore | None) -> Resolver:
    columns = _projection(request)
    wishes = request.targets or (() if columns is None else (("", columns),))
    formats = tuple(dict.fromkeys((*known, *_mentioned(request.transforms, store))))
    key = formats, request.transforms, wishes, request.policy if request.targets else PROJECTION, request.units, store
    resolver, missing = _resolver(*key)
    if store is not None and any(store.get(format_id) is not None for format_id in missing):
        _resolver.cache_clear()  # a body has come that was not there
        resolver, _ = _resolver(*key)
    return resolver


def _resolved(
    resolver: Resolver, graph: TransformGraph, form: Format, unusable: Mapping[Transform, Problem]
) -> tuple[Resolution | Rejection, Mapping[Transform, Problem]]:
    """The answer of morph; a transform that keeps state is as good as none, for the records of a read have no order."""
    while True:
        answer = resolver.resolve(form.id.hex(), unusable)
        stateful = {
            hop: Problem("MORPH_BAD_TRANSFORM", f"it keeps state ({', '.join(graph.program(hop).statics)})", str(hop))
            for hop in (() if isinstance(answer, Rejection) else answer.route)
            if graph.program(hop).statics
        }
        if not stateful or stateful.keys() <= unusable.keys():
            return answer, unusable
        unusable = {**unusable, **stateful}


@lru_cache(maxsize=8)
def _resolver(
    formats: tuple[Format, ...],
    transforms: tuple[Transform, ...],
    targets: tuple[tuple[str, Record], ...],
    policy: Policy,
    units: Units,
    store: FormatStore | None,
) -> tuple[Resolver, list[bytes]]:
    """One for all formats that are known at once: what it finds out of one of them, it need not find again. And the IDs
    of formats that the store does not have yet."""
    missing: list[bytes] = []
    graph = formats_to_graph(formats, store, missing)
    for transform in transforms:
        graph.add_transform(transform)
    _recover_bodies(graph, (*(record for name, record in targets if name), *(form.record for form in formats)))
    return Resolver(dict(targets), graph, policy, units), missing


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


def _mentioned(transforms: Iterable[Transform], store: FormatStore | None) -> Iterator[Format]:
    """The formats that transforms lead from and to, as far as the store has them."""
    for key in {key for transform in transforms for key in (transform.source, transform.target)}:
        if store is not None and (stored := store.get(bytes.fromhex(key))) is not None:
            yield stored
