"""`Router`: the route of each format for one request, or its `Rejection`; each is searched once.

A route is the plan of `morph.planning`, which says where each column comes from, together with the programs of its
steps and the reader's own `filter` and `transform`. `merge_formats` asks for such plans before there are columns, to
infer them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from ecode.types import Default, Record, Struct, references
from morph import Key, Problem, Rejection, Transform
from morph.effects import Unwritten, effect_to_assignment
from morph.grafts import Donor, graft
from morph.history import History
from morph.planning.binding import field_to_kind, fold, record_to_folded
from morph.planning.passages import CIRCLE, RIVALS
from morph.planning.pins import find_new_fields
from morph.planning.planner import FormatPlanner
from morph.planning.plans import FormatPlan
from morph.planning.scoring import NO_PROBLEMS
from morph.planning.written import without_fields
from morph.units import Path, field_at, record_to_fields, struct_at
from pbio_spark.columns import RecordRoute
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import record_to_counts
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.merge import join_spellings, merge
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.catalogue import Catalogue
from pbio_spark.reading.names import new_columns
from pbio_spark.reading.planning.reader_programs import ReaderPrograms, compile_reader_programs
from pbio_spark.reading.request import BoundRequest


@dataclass(eq=False)
class Router:
    """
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
        unknown = [form for form in formats if form not in self._known]
        return replace(self, formats=(*self.formats, *unknown)).planner if unknown else self.planner

    def find_route(self, form: Format, unusable: Mapping[Transform, Problem] = NO_PROBLEMS) -> RecordRoute | Rejection:
        """With `unusable`, the transforms that could not be compiled, another route replaces the format's.

        Raises PBIO_BAD_PROGRAM if `filter` or `transform` is wrong or keeps state between records; PBIO_NEW_COLUMNS.
        """
        if unusable or form not in self._routes:
            self._routes[form] = self._search(form, unusable)
        return self._routes[form]

    def _search(self, form: Format, unusable: Mapping[Transform, Problem]) -> RecordRoute | Rejection:
        reader, route = self.request.reader, RecordRoute()
        planner = self.planner_for([form])
        if planner is not None:
            plan, _, problems, match = planner.plan(form.id.hex(), unusable)
            if isinstance(match, Rejection):
                return match
            if reader.pins and (fields := find_new_fields(plan)):  # of a format that only a task has found
                raise new_columns(fields).at(format=f"{form.name} ({form.id.hex()})")
            problems = tuple(problem for problem in problems if not _is_doubt(problem))
            if match is None:
                warnings = [f"{form.name} {form.id.hex()}: {problem}" for problem in problems]
                warnings += () if reader.pins else _warn_of_hidden(form, plan)
            else:
                warnings = [f"{match.with_versions(match.incoming)}: {match.with_versions(p)}" for p in problems]
            route, target = _plan_to_route(plan, planner.history), None if match is None else match.wanted
            route = replace(route, target=target, warnings=tuple(warnings))
        return self._add_reader_programs(form, route)

    def _add_reader_programs(self, form: Format, route: RecordRoute) -> RecordRoute:
        request = self.request
        wanted = request.context.output if route.target is None else dict(request.reader.types)[route.target]
        inherited = () if route.plan is None else tuple(_find_defaults(route.plan, wanted))
        if (case := (route.target, inherited)) not in self._programs:
            self._programs[case] = compile_reader_programs(request, wanted, self.aliases, self.defaults, inherited)
        own = self._programs[case]
        own.check_state(form, request)
        counts = record_to_counts(wanted) if wanted and route.target is not None and own.transform is None else {}
        return replace(
            route, filter=own.filter, transform=own.transform, seen=own.seen, defaults=own.defaults, counts=counts
        )


def make_planner(request: BoundRequest, catalogue: Catalogue) -> FormatPlanner | None:
    """None if fields simply fill the columns."""
    reader, more = request.reader, (*request.described, *request.read)
    if not (request.transforms or any(map(carries_transforms, (*catalogue.formats, *more)))):
        if not (reader.types or reader.pins):
            return None
        reader = replace(reader, read=(), earlier=())  # without steps, each format is bound by itself
    history = catalogue.trace_history(more, request.transforms, (record for _, record in reader.types))
    kept = tuple(pair for pair in reader.kept if history.graph.record(pair[1]) is not None)
    reader = replace(reader, kept=kept, sees_all=request.input_type is not None)
    return FormatPlanner(history, reader, _can_merge, reader.columns or request.input_type or request.table)


def _is_doubt(problem: Problem) -> bool:
    """Whether `reading.doubts` reports a problem, which leaves the meaning of a column open."""
    is_between_formats = problem.reason == CIRCLE or problem.reason.startswith(RIVALS)
    return is_between_formats or problem.code == "MORPH_MISSING_BODY"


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


def find_references(router: Router, formats: Sequence[Format], *, were_unbound: bool) -> dict[Path, Key]:
    """For each column that some formats bind, a format of its version; the first format decides.

    Args:
        were_unbound: whether an offset without versions has read them. Releases up to 1.1.0 ran no expression for a
            format that had all columns, so such a column has meant the format's own field.
    """
    planner, keys = router.planner, dict[Path, Key]()
    for form in reversed(formats):
        if planner is None:
            keys |= dict.fromkeys(record_to_fields(form.record), form.id.hex())
        else:
            plan, binding, *_ = planner.plan(form.id.hex())
            keys |= {path: version.key for path, version in binding.references.items()}
            has_all = binding.references.keys() <= record_to_fields(form.record).keys()
            if were_unbound and has_all and not router.request.reader.types:
                computed = (path for path, source in plan.foreign.items() if not effect_to_assignment(source.effect))
                keys |= dict.fromkeys(computed, form.id.hex())
    return keys


def merge_formats(
    request: BoundRequest,
    formats: Sequence[Format],
    catalogue: Catalogue,
    is_needed: Callable[[str], bool] | None = None,
    apart: Iterable[str] | None = None,
) -> Record:
    """The record type of the table of some formats: their fields, each in the form that its column is bound to.

    Args:
        is_needed: of an outermost field. The others are left out if they conflict.
        apart: the names that stay beside their spellings in another letter case; by default, all.

    Raises PBIO_CANNOT_MERGE.
    """
    records = versions = [form.record for form in formats]
    dropped: list[str] = []
    request = replace(request, table=None, read=(*formats, *request.read)).with_reader(columns=None, is_inferring=True)
    if len(set(records)) > 1 and (planner := make_planner(request, catalogue)) is not None:
        plans = [planner.plan(form.id.hex()).plan for form in formats]
        records = [_select_own(plan).reached for plan in plans]  # which give the order of the columns
        records += [plan.reached for plan in plans if plan.foreign.keys() - record_to_fields(plan.record).keys()]
        dropped = [path[-1] for plan in plans for path in _list_dropped(plan)]
    while True:
        try:
            return merge(records) if apart is None else join_spellings(merge(records), versions, (*apart, *dropped))
        except PbioError as error:
            paths = ((field.name,) for record in records for field in record.fields)
            path = next((path for path in paths if f"{error.field}.".replace("[]", "").startswith(f"$.{path[0]}.")), ())
            if not path or is_needed is None or is_needed(path[0]):
                raise
            records = [without_fields(record, [path]) for record in records]


def _list_dropped(plan: FormatPlan) -> list[Path]:
    """The columns that a step keeps from the record's field in another letter case."""
    own = record_to_folded(plan.record)
    return [path for path, source in plan.foreign.items() if fold(path) in own and not source.effect.sources]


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
