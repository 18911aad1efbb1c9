"""Finds the route of each format for one request: how its records become the columns that the reader wants.

`Router.find_route` takes four steps, once for each format:

1. `make_planner` builds the history of all known formats, with the reader's own `transforms`. If there is no step and
   the reader names no type, there is no planner, and fields fill the columns of their names.
2. The planner (`morph.planning`) binds each column to a field of one version, and follows the steps from the format's
   version to that one. If the reader names types, MaxMatch chooses one of them, or rejects the format.
3. The plan becomes a `RecordRoute`, which also has the compiled program of each step.
4. The reader's `filter` and `transform` are added. Formats that reach the same type share them.

Here an old reader meets a format whose `cm` has replaced `m`:

>>> import pbio_spark as pbio
>>> from morph.planning.reader import ReaderSpec
>>> old = pbio.Format.of({"way": {"m": "float64"}})
>>> new = pbio.evolve(old, {"way": {"cm": "float64"}}, changes={"m": "cm / 100.0"})
>>> router = Router(BoundRequest(ReaderSpec(types=(("way", old.record),))), (old, new))
>>> route = router.find_route(new)
>>> print([name for name, _ in route.transforms], route.plan.sources["m",].effect)
['transform way@2 -> way@1'] 0.01 * cm
>>> router.find_route(old).text
'direct'

`find_references` says which version each column is bound to, which a stream stores in its offset.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from ecode.types import Default, Record, Struct, references
from morph import Key, Problem, Rejection, Transform
from morph.chains.record_route import NamedProgram
from morph.chains.unfit_decimals import default_unfit_decimals
from morph.chains.unknown_names import default_unknown_names
from morph.effects import effect_to_assignment
from morph.grafts import Donor, graft
from morph.history import History
from morph.planning.columns import field_to_kind
from morph.planning.conflicts import CircleConflict, CodeConflict
from morph.planning.format_plan import FormatPlan
from morph.planning.new_fields import find_new_fields
from morph.planning.planner import FormatPlanner
from morph.planning.scoring import NO_PROBLEMS
from morph.units import Path, field_at, path_to_column, record_to_fields, struct_at
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import RecordRoute
from pbio_spark.engine.reading.names import new_columns
from pbio_spark.engine.reading.planning.input_type import record_to_seen
from pbio_spark.engine.reading.planning.reader_programs import ReaderPrograms, compile_reader_programs
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.merge import merge
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue


@dataclass(eq=False)
class Router:
    """The routes of the formats for one request; each is searched once.

    Attributes:
        formats, store: what transforms may lead to.
        aliases, defaults: those of columns (see `ColumnSpec`), which `filter` and `transform` see as the columns do.
    """

    request: BoundRequest
    formats: tuple[Format, ...] = ()
    store: FormatStore | None = None
    aliases: Mapping[str, str] = field(default_factory=dict)
    defaults: Mapping[str, Default] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._routes: dict[Format, RecordRoute | Rejection] = {}
        self._programs: dict[object, ReaderPrograms] = {}
        self._known = set(self.formats)

    def __reduce__(self) -> tuple[object, ...]:
        return type(None), ()  # tasks get converters, and make a router only for a format that planning has not seen

    @cached_property
    def planner(self) -> FormatPlanner | None:
        return make_planner(self.request, Catalogue(self.formats, self.store))

    def planner_for(self, formats: Sequence[Format]) -> FormatPlanner | None:
        """A planner that knows some formats, of which a task may have found the first records."""
        unknown = [format_ for format_ in formats if format_ not in self._known]
        return replace(self, formats=(*self.formats, *unknown)).planner if unknown else self.planner

    def find_route(
        self, format_: Format, unusable: Mapping[Transform, Problem] = NO_PROBLEMS
    ) -> RecordRoute | Rejection:
        """With `unusable`, the transforms that could not be compiled, another route replaces the format's.

        Raises PBIO_BAD_PROGRAM if `filter` or `transform` is wrong or keeps state between records; PBIO_NEW_COLUMNS.
        """
        if unusable or format_ not in self._routes:
            self._routes[format_] = self._search(format_, unusable)
        return self._routes[format_]

    def _search(self, format_: Format, unusable: Mapping[Transform, Problem]) -> RecordRoute | Rejection:
        planner = self.planner_for([format_])
        if planner is None:
            return self._add_reader_programs(format_, RecordRoute())
        plan, _, problems, match, _ = planner.plan(format_.id.hex(), unusable)
        if isinstance(match, Rejection):
            return match
        has_stored_schema = bool(self.request.reader.pins)
        if has_stored_schema and (fields := find_new_fields(plan)):  # only a task has found this format
            raise new_columns(fields).at(format=f"{format_.name} ({format_.id.hex()})")
        problems = tuple(problem for problem in problems if not _is_doubt(problem))
        warnings: list[tuple[str | None, str]]
        if match is None:  # the reader wants a table, and names no type
            target = None
            warnings = [(problem.code, f"{format_.name} {format_.id.hex()}: {problem}") for problem in problems]
        else:
            target = match.wanted
            sender = match.with_versions(match.incoming)
            warnings = [(problem.code, f"{sender}: {match.with_versions(problem)}") for problem in problems]
        route = replace(_plan_to_route(plan, planner.history), target=target, warnings=tuple(warnings))
        return self._add_reader_programs(format_, route)

    def _add_reader_programs(self, format_: Format, route: RecordRoute) -> RecordRoute:
        """The route with `filter` and `transform`, compiled for the type that it reaches and its defaults."""
        request = self.request
        wanted = request.context.output if route.target is None else dict(request.reader.types)[route.target]
        inherited = () if route.plan is None else tuple(_find_defaults(route.plan, wanted))
        if (case := (route.target, inherited)) not in self._programs:
            self._programs[case] = compile_reader_programs(request, wanted, self.aliases, self.defaults, inherited)
        programs = self._programs[case]
        programs.check_state(format_, request)
        if programs.seen is not None:
            route = default_unfit_decimals(route, programs.seen, is_ordered=False)
        if self.defaults and route.reached is not None:
            ordered = record_to_seen(wanted or route.reached, self.aliases, self.defaults)
            route = default_unfit_decimals(route, ordered, is_ordered=True)
        if wanted is not None:
            route = default_unknown_names(route, wanted, is_ordered=not request.has_class_defaults)
        shows_wanted_type = route.target is not None and programs.transform is None
        return replace(
            route,
            filter=programs.filter,
            transform=programs.transform,
            seen=programs.seen,
            reads_zero=request.context.reads_zero,
            has_fixed_output=request.context.has_fixed_output,
            defaults=programs.defaults,
            counts=record_to_counts(wanted) if wanted and shows_wanted_type else {},
        )


def make_planner(request: BoundRequest, catalogue: Catalogue) -> FormatPlanner | None:
    """The planner of a request over all known formats; None if fields simply fill the columns of their names."""
    reader = request.reader
    more = (*request.described, *request.read)
    has_steps = bool(request.transforms) or any(map(carries_transforms, (*catalogue.formats, *more)))
    if not has_steps:
        if not (reader.types or reader.pins):
            return None
        reader = replace(reader, read=(), earlier=())  # without steps, each format is bound by itself
    history = catalogue.history_of_routes(more, request.transforms, (record for _, record in reader.types))
    # A version tag may name a format of another folder, and then binds nothing.
    kept = tuple((path, key) for path, key in reader.kept if history.graph.record(key) is not None)
    reader = replace(reader, kept=kept, sees_all=request.input_type is not None)
    return FormatPlanner(history, reader, _can_merge, reader.columns or request.input_type or request.table)


def _is_doubt(problem: Problem) -> bool:
    """Whether `reading.doubts` reports a problem, which leaves the meaning of a column open."""
    return isinstance(problem, CircleConflict | CodeConflict) or problem.code == "MORPH_MISSING_BODY"


def _plan_to_route(plan: FormatPlan, history: History) -> RecordRoute:
    steps = {hop: NamedProgram(_name_step(hop, history), history.graph.program(hop)) for hop in plan.steps}
    text = (
        f"via {', '.join(hop.target for hop in plan.steps if hop.target in history.labels)}" if plan.steps else "direct"
    )
    transforms = tuple(steps[hop] for hop in plan.route)
    return RecordRoute(text, None, transforms, hops=plan.steps, reached=plan.reached, plan=plan, steps=steps)


def _name_step(hop: Transform, history: History) -> str:
    if hop.source not in history.labels or hop.target not in history.labels:
        return "entry of the option transforms"
    return f"transform {history.labels[hop.source]} -> {history.labels[hop.target]}{' (derived)' * hop.is_derived}"


def _find_defaults(plan: FormatPlan, wanted: Record | None) -> Iterator[tuple[str, Default]]:
    """The defaults that versions give the empty columns, unless the reader states another than its version has."""
    for path, default in plan.unwritten.items():
        if default is not None:
            stated, bound = (record and field_at(record, path) for record in (wanted, plan.sources[path].reference))
            if not (stated and bound) or stated.notes.default in (None, bound.notes.default):
                reference = plan.sources[path].reference
                yield (
                    ".".join(
                        path_to_column(reference, path) if reference and path in record_to_fields(reference) else path
                    ),
                    default,
                )


def find_references(router: Router, formats: Sequence[Format], *, were_unbound: bool) -> dict[Path, Key]:
    """For each column that some formats bind, a format of its version; the first format decides.

    Args:
        were_unbound: whether an offset without versions has read them. Releases up to 1.1.0 ran no expression for a
            format that had all columns, so such a column has meant the format's own field.
    """
    planner = router.planner
    keys: dict[Path, Key] = {}
    for format_ in reversed(formats):
        if planner is None:
            keys |= dict.fromkeys(record_to_fields(format_.record), format_.id.hex())
        else:
            plan, binding, *_ = planner.plan(format_.id.hex())
            keys |= {path: version.key for path, version in binding.references.items()}
            has_all = binding.references.keys() <= record_to_fields(format_.record).keys()
            if were_unbound and has_all and not router.request.reader.types:
                computed = (path for path, source in plan.foreign.items() if not effect_to_assignment(source.effect))
                keys |= dict.fromkeys(computed, format_.id.hex())
    return keys


def _can_merge(record: Record, reference: Record, path: Path) -> bool:
    """Whether two versions have a field in units and shapes that one column can hold."""
    stored = record_to_fields(record)[path]
    bound = record_to_fields(reference)[path]
    if any(references(stored.type)) or any(references(bound.type)):
        return field_to_kind(stored) == field_to_kind(bound)
    holders = (type_.subrecord(struct_at(type_, path[:-1]).name) for type_ in (record, reference))
    try:
        merge(graft(Record((Struct("alone", ()),)), {path[-1:]: Donor(holder, path[-1:])}) for holder in holders)
    except PbioError:
        return False
    return True
