"""MaxMatch for one format: the best route from it to what a reader wants, or a `Rejection`. The planner calls it."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache

import ecode
from ecode.types import Default, Record
from morph import Criterion, Policy, Problem, Rejection, Resolution, Resolver, Transform, TransformGraph
from morph.resolver import NO_PROBLEMS
from morph.transforms import Route
from morph.units import Units
from pbio_spark.columns import RecordRoute
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_graph
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.reader_programs import compile_reader_programs, filters_first
from pbio_spark.reading.request import BoundRequest

log = logging.getLogger("pbio_spark.columns")

PROJECTION = Policy(mismatch_threshold=1.0, same_name=False, prefer=(Criterion.MISMATCH_RATIO, Criterion.HOPS))
"""A schema alone never rejects: each format gives as much as it can, by as few transforms as it can (decision 4)."""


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
    text, target, wanted, reached = "direct", None, request.columns, None
    hops: Route = ()
    programs: tuple[tuple[str, ecode.Program], ...] = ()
    is_projection = request.columns is not None and request.transform is None
    known = tuple(dict.fromkeys((*known, form, *request.described)))
    if request.targets or (is_projection and (request.transforms or any(map(carries_transforms, known)))):
        targets = dict(request.targets) if request.targets else {"": request.columns}
        formats = tuple(dict.fromkeys((*known, *_mentioned(request.transforms, store))))
        wishes = tuple((key, record) for key, record in targets.items() if record)
        policy = request.policy if request.targets else PROJECTION
        graph, resolver, missing = _resolver(formats, request.transforms, wishes, policy, request.units, store)
        if store is not None and any(store.get(format_id) is not None for format_id in missing):
            _resolver.cache_clear()  # a body has come that was not there
            graph, resolver, _ = _resolver(formats, request.transforms, wishes, policy, request.units, store)
        answer, unusable = _resolved(resolver, graph, form, unusable)
        if isinstance(answer, Rejection) and request.targets:
            return answer
        for problem in answer.problems:
            log.warning("%s %s: %s", form.name, form.id.hex(), problem)
        if not isinstance(answer, Rejection):
            hops, reached = answer.route, graph.known(answer.reached)
            programs = tuple((f"transform {hop}", graph.program(hop)) for hop in hops)
            text = f"via {', '.join(hop.target for hop in answer.route)}" if programs else "direct"
            if request.targets:
                target, wanted = answer.wanted, targets[answer.wanted]
    own = compile_reader_programs(request, wanted, aliases, defaults)
    own.check_state(form, request)
    counts = record_to_counts(wanted) if target is not None and wanted is not None and own.transform is None else {}
    is_first = filters_first(request)
    return RecordRoute(
        text, target, programs, own.filter, own.transform, is_first, own.seen, own.defaults, hops, counts, reached
    )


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
) -> tuple[TransformGraph, Resolver, list[bytes]]:
    """One for all formats that are known at once: what it finds out of one of them, it need not find again. And the IDs
    of formats that the store does not have yet."""
    missing: list[bytes] = []
    graph = formats_to_graph(formats, store, missing)
    for transform in transforms:
        graph.add_transform(transform)
    return graph, Resolver(dict(targets), graph, policy, units), missing


def _mentioned(transforms: Iterable[Transform], store: FormatStore | None) -> Iterator[Format]:
    """The formats that transforms lead from and to, as far as the store has them."""
    for key in {key for transform in transforms for key in (transform.source, transform.target)}:
        if store is not None and (found := store.get(bytes.fromhex(key))) is not None:
            yield found
