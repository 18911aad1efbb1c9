"""Plans the *probes* of a route: chains that fill no column, and only find the values that its steps change unasked.

A probe runs the steps that some columns need, up to the last one that may change a value, and with marks in them
(`marking`). The columns themselves come from the unmarked steps. Most routes need no probe.

>>> from ecode.types import INT16, INT32, Field, record
>>> from morph.history import History
>>> from morph.planning.planner import FormatPlanner
>>> from morph.planning.reader import ReaderSpec
>>> old, new = (record("stock", [Field("count", type_)]) for type_ in (INT16, INT32))
>>> step = Transform("v2", "v1", "old.count = new.count;")
>>> graph = TransformGraph({"v1": old, "v2": new}, [step])
>>> plan = FormatPlanner(History(graph), ReaderSpec(types=(("old", old),))).plan("v2").plan
>>> route = RecordRoute(plan=plan, steps={step: NamedProgram("v2 -> v1", graph.program(step))})
>>> (probe,) = plan_probes(route, graph, lambda: {("count",): ColumnUse()})
>>> [(mark.column, mark.site.change.name, mark.site.target) for mark in probe.marks.values()]
[(('count',), 'WRAPPED', 'count (int16)')]
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from ecode import Program
from ecode.passes.drop_stores import drop_stores
from ecode.program import replace_tree
from morph.chains.marking import Site, ValueChange, mark_changes
from morph.chains.record_route import NamedProgram, RecordRoute
from morph.chains.steps import ChainStep, route_to_steps
from morph.effects import can_trap, effect_at, program_to_dependences, programs_to_effects
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.suspects.copies import NumberCopy, find_number_copies
from morph.transforms import Route, Transform, TransformGraph
from morph.units import Path, overlaps


class ColumnUse(NamedTuple):
    """What a reader does with a column.

    Attributes:
        is_tested: whether its values decide which records are delivered.
        ordered: the changes that the reader has asked for.
    """

    is_tested: bool = False
    ordered: frozenset[ValueChange] = frozenset()


class ProbeMark(NamedTuple):
    """A site, with the name of its step and the first column that depends on it."""

    site: Site
    step: str
    is_derived: bool
    column: Path


class ProbePlan(NamedTuple):
    """A chain with marks.

    Attributes:
        steps: each has its number as its name, which also begins the names of its marks.
        marks: by their names.
    """

    steps: list[ChainStep]
    marks: dict[str, ProbeMark]
    is_tested: bool


class _StepSites(NamedTuple):
    """Where a step may change values.

    Attributes:
        sites: each by the name of its mark, with the fields of the output that depend on it.
        mark: adds these marks to a slice of the step's program.
    """

    sites: dict[str, tuple[Site, frozenset[Path]]]
    mark: Callable[[Program], Program]


class _Group(NamedTuple):
    """Columns with equal groups share a probe. One that is null where its steps trap has its own, in `alone`."""

    steps: Route
    is_tested: bool
    alone: Path


def list_computed(plan: FormatPlan) -> Mapping[Path, ColumnSource]:
    """List the columns that steps fill. Where one chain fills all, even a copied array has the length that it gives."""
    return plan.sources if plan.route else plan.foreign


def plan_probes(
    route: RecordRoute, graph: TransformGraph, list_uses: Callable[[], Mapping[Path, ColumnUse]]
) -> Iterator[ProbePlan]:
    """Give the probes for the columns that a reader uses, which are listed only if a step may change a value.

    Raises MORPH_TOO_COMPLEX.
    """
    assert route.plan is not None
    found = ((step, _find_step_sites(step, named.program, graph)) for step, named in route.steps.items())
    marked = {step: sites for step, sites in found if sites}
    if not marked:
        return
    uses = list_uses()
    groups: dict[_Group, dict[Path, Path]] = {}
    for column, source in list_computed(route.plan).items():
        if column in uses and source.route and not marked.keys().isdisjoint(source.route):
            field = source.field or column
            is_alone = source.is_optional and can_trap([route.steps[step].program for step in source.route], [field])
            group = _Group(source.route, uses[column].is_tested, column if is_alone else ())
            groups.setdefault(group, {})[column] = field
    for group, fields in groups.items():
        if probe := _plan_probe(route, group, fields, marked, uses):
            yield probe


def _plan_probe(
    route: RecordRoute,
    group: _Group,
    fields: Mapping[Path, Path],
    marked: Mapping[Transform, _StepSites],
    uses: Mapping[Path, ColumnUse],
) -> ProbePlan | None:
    """`fields` has the field at the end of the group's steps that each column shows."""
    assert route.plan is not None
    marks: dict[str, ProbeMark] = {}
    markers: dict[int, Callable[[Program], Program]] = {}
    for column, field in fields.items():
        # A column that is its stored field again has lost nothing by being renumbered on the way.
        ignored = uses[column].ordered if column in route.plan.foreign else set(ValueChange) - {ValueChange.WRAPPED}
        for number, needed in _trace_back(route, group.steps, field):
            if (step := group.steps[number]) not in marked:
                continue
            for name, (site, dependants) in marked[step].sites.items():
                if site.change not in ignored and any(overlaps(path, dependants) for path in needed):
                    marks.setdefault(
                        f"{number}.{name}", ProbeMark(site, route.steps[step].name, step.is_derived, column)
                    )
                    markers[number] = marked[step].mark
    if not marks:
        return None
    last = max(markers)
    columns = {mark.column for mark in marks.values()}
    wanted = {path for column in columns for path in dict(_trace_back(route, group.steps, fields[column]))[last]}
    named = (NamedProgram(str(number), route.steps[step].program) for number, step in enumerate(group.steps))
    chain = RecordRoute(transforms=tuple(named)[: last + 1])
    names = {path[0] for path in wanted}
    steps = route_to_steps(route.plan.record, chain, names, fills_columns=False, parts=wanted, markers=markers)
    final = steps[-1].program
    steps[-1] = ChainStep(steps[-1].name, replace_tree(final, drop_stores(final.checked)), {})
    return ProbePlan(steps, marks, group.is_tested)


def _trace_back(route: RecordRoute, steps: Route, field: Path) -> Iterator[tuple[int, set[Path]]]:
    """From the last step to the first, give its number and the fields of its output that a final field is made of."""
    needed = {field}
    for number in reversed(range(len(steps))):
        effects = programs_to_effects([route.steps[steps[number]].program])
        if () in needed:  # The next step reads the record as a whole.
            needed = {path for path in effects if len(path) == 1}
        yield number, needed
        needed = {source for path in needed for source in effect_at(effects, path).sources}


def _find_step_sites(step: Transform, program: Program, graph: TransformGraph) -> _StepSites | None:
    """Planning reports the copies of the reader's own steps, whose text it has."""
    copies = () if step.is_own else _find_copies(program)
    if step.is_derived and copies:
        # An inverse copies numbers too. That is meant if the written step has a cast, or the `upgrade` says so.
        written = {(copy.source, copy.target) for copy in _find_copies(graph.program(step.invert()))}
        given = dict(step.upgrade)
        copies = tuple(c for c in copies if (c.target, c.source) in written and ".".join(c.target) not in given)
    return _find_sites(program, copies, step.is_derived)


@lru_cache(maxsize=1 << 10)
def _find_copies(program: Program) -> tuple[NumberCopy, ...]:
    return tuple(find_number_copies(program))


@lru_cache(maxsize=1 << 10)
def _find_sites(program: Program, copies: tuple[NumberCopy, ...], is_derived: bool) -> _StepSites | None:
    """Return None for a program without sites."""
    tree, sites = mark_changes(program.checked, copies, is_derived=is_derived)
    if not sites:
        return None
    dependences = program_to_dependences(replace_tree(program, tree)).fields
    found = {}
    for name, site in sites.items():
        fields = frozenset(path for path, own in dependences.items() if site.statement in own.statements)
        found[name] = site, frozenset({site.copy.target}) if site.copy else fields

    def mark(part: Program) -> Program:
        return replace_tree(part, mark_changes(part.checked, copies, is_derived=is_derived)[0])

    return _StepSites(found, mark)
