"""Assembles one chain of programs for some columns of a plan.

Columns that share a route take its steps. Otherwise the routes run one after the other. Since a program sees only the
output of the one before, the stored fields and the results so far are *carried* along under other names. For a stored
field `x`, and columns `a` and `b` that two routes compute from it, the programs and their outputs are:

    start the first route      x, carried x
    its steps                  a, carried x
    start the second route     x, carried x, carried 0: a
    its steps                  b, carried x, carried 0: a
    collect the columns        x, a, b

A column that only copies or scales a stored field needs no route: the last program computes it, unless its steps may
refuse a value.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import pairwise

import ecode
from ecode.support.remedies import Remedies, Remedy
from ecode.types import FLOAT32, Kind, Record, Struct
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.chains.record_route import ColumnGapError, NamedProgram, RecordRoute
from morph.chains.stored_range import needs_check
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Linear, effect_to_assignment, parameter_type
from morph.grafts import Donor, graft
from morph.linear import Operation, Operations, list_overflows
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.shortform.expressions import Formula, Mention
from morph.shortform.factors import SAME
from morph.shortform.numbers import type_to_c
from morph.shortform.writer import Fill, Gather, ProgramDraft, Take, ZippingDraft, fill_to_mentions
from morph.transforms import Route, compile_transform
from morph.twins import list_inner_array_pointers, to_nullable_twin
from morph.units import Path, field_at

_CARRIED = "carried "
_GLUE_NAME = "transform to the table's columns"
"""What error messages call the programs that are written here."""


def assemble_chain(route: RecordRoute, paths: Collection[Path]) -> RecordRoute:
    """Return a route whose `transforms` fill some fields of its `reached`.

    Raises ColumnGapError if E-code cannot express that.
    """
    if route.plan is None or route.transforms:
        return route
    plan = route.plan.select(paths)
    if plan.is_direct:
        return replace(route, reached=plan.record)
    # A column that was emptied on purpose must not be filled by the steps of another.
    has_emptied = any(route.plan.sources[path].route is None for path in route.plan.unwritten)
    if not has_emptied and (steps := _find_shared_route(plan, paths)):
        chain = [route.steps[step] for step in steps]
        chain += _rename(plan, _output_of(chain))
    else:
        chain = _join_routes(plan, route)
    return replace(route, transforms=tuple(chain), reached=_output_of(chain))


def _output_of(chain: Sequence[NamedProgram]) -> Record:
    return parameter_type(chain[-1].program, ecode.Mode.OUT)


def _find_shared_route(plan: FormatPlan, paths: Collection[Path]) -> Route | None:
    steps = next(iter(plan.foreign.values())).route
    all_have_sources = all(plan.select([path]).sources for path in paths)
    is_shared = all(source.route is steps for source in plan.sources.values())
    return steps if all_have_sources and is_shared else None


def _rename(plan: FormatPlan, end: Record) -> list[NamedProgram]:
    """Write a program that gives the fields at the end of a route the names of their columns, if these differ."""
    fields = {column: source.field or column for column, source in plan.sources.items()}
    if all(column == field for column, field in fields.items()):
        return []
    donors = {}
    fills = {}
    for column, field in fields.items():
        donors[column] = Donor(end, field)
        for depth in range(1, len(column) + 1):
            fills[column[:depth]] = Take(field[:depth], SAME)
    table = graft(Record((Struct(end.name, ()),)), donors)
    return [_write_glue(end, table, tuple(fills.items()))]


def _join_routes(plan: FormatPlan, route: RecordRoute) -> list[NamedProgram]:
    """Chain the routes of the computed columns, as the module's docstring shows."""
    columns_by_route = _group_computed(plan)
    stored_prefix = _CARRIED if columns_by_route else ""
    names = [field.name for field in plan.record.fields if not field.notes.hidden]
    carried: dict[Path, Donor] = {(_CARRIED + name,): Donor(plan.record, (name,)) for name in names}
    restoring: dict[Path, Fill] = {(name,): Take((stored_prefix + name,), SAME) for name in names}
    # These say what fills each field in the program that starts the next route, and in the last program.
    starting: dict[Path, Fill] = {path: Take(donor.path, SAME) for path, donor in carried.items()}
    collecting = restoring | {path: _to_fill(source, stored_prefix) for path, source in plan.foreign.items()}

    chain = []
    current = plan.record
    for number, (steps, columns) in enumerate(columns_by_route.items()):
        chain.append(_write_glue(current, graft(plan.record, carried), tuple(starting.items())))
        programs = [route.steps[step] for step in steps]
        for name, program in programs:
            chain.append(NamedProgram(name, _carry(program, tuple(carried.items()))))
        end = _output_of(programs)
        current = graft(end, carried)

        is_last = number == len(columns_by_route) - 1
        starting = dict(restoring)
        for column in columns:
            outer, *inner = plan.sources[column].field or column
            result = outer if is_last else f"{_CARRIED}{number}: {outer}"
            carried[result,] = Donor(end, (outer,))
            starting[result,] = Take((outer,), SAME)
            collecting[column] = Take((result, *inner), SAME)

    stored = {stored_prefix + name for name in names}
    _add_structures(collecting, plan.record, current, plan.reached, stored)
    return [*chain, _write_glue(current, plan.reached, tuple(collecting.items()))]


def _group_computed(plan: FormatPlan) -> dict[Route, list[Path]]:
    columns_by_route: dict[Route, list[Path]] = {}
    for column, source in plan.foreign.items():
        effect = source.effect
        is_checked = isinstance(effect, Copy | Linear) and _may_not_fit(effect.operations)
        if (isinstance(effect, Computed) or is_checked) and source.route:
            columns_by_route.setdefault(source.route, []).append(column)
    return columns_by_route


def _may_not_fit(operations: Operations) -> bool:
    """Whether a version may not hold a value. The last program sees no overflow beyond a cast between floats."""
    return FLOAT32 in list_overflows(operations[:-1]) or needs_check(operations)


def _to_fill(source: ColumnSource, prefix: str) -> Fill:
    """Express a copied or scaled column by a stored field, whose name has a prefix. Other columns get None."""
    effect = source.effect if source.route else effect_to_assignment(source.effect)
    if not isinstance(effect, Copy | Linear):
        return None
    origin = (prefix + effect.source[0], *effect.source[1:])
    if isinstance(effect, Copy) and not effect.may_lose:
        return Take(origin, SAME)
    # The same operations in the same types, so that the result is that of the transforms to the last bit.
    parts: tuple[str | Mention, ...] = (Mention(origin),)
    pairs = pairwise(effect.operations)
    operations = [own for before, own in pairs if own != Operation("as", before.type)]
    is_plain = bool(operations) and operations[-1].op == "as" and not operations[-1].is_cast
    if is_plain and (operations[-1].type == FLOAT32 or needs_check(effect.operations)):
        # The assignment checks the range, and a cast would not.
        operations = operations[:-1]
    for operation in operations:
        cast = f"({type_to_c(operation.type)})"
        number = f"({float(operation.constant)!r})" if operation.type.kind is Kind.FLOAT else f"({operation.constant})"
        if operation.op == "from":
            parts = (f"({cast}{number} - ", *parts, ")")
        elif operation.op == "nearest":
            parts = ("(", *parts, f" / {cast}{number} + ", *parts, f" % {cast}{number} * 2 / {cast}{number})")
        elif operation.op != "as":
            parts = ("(", *parts, f" {operation.op} {cast}{number})")
        if operation.op == "as" or operation.is_cast:
            parts = (f"{cast}(", *parts, ")")
    return Formula(parts)


def _add_structures(
    fills: dict[Path, Fill], record: Record, source: Record, table: Record, stored: Collection[str]
) -> None:
    """Give a structure that the record lacks the nulls and the length of the one that all its parts come from.

    `source` has that one as it is stored, or as routes have made it. `stored` names its outermost stored fields.
    """
    structures = {path[:depth] for path in fills for depth in range(1, len(path))} - fills.keys()
    for path in sorted(structures, key=len, reverse=True):
        column = field_at(table, path)
        if column is None or field_at(record, path) is not None:
            continue
        parts = (fill for part, fill in fills.items() if part[:-1] == path)
        origins = sorted({mention.path[:-1] for fill in parts for mention in fill_to_mentions(fill)})
        fields = [field_at(source, origin) for origin in origins]
        dims = len(shape(column.type).dims)
        are_alike = bool(fields) and all(field and len(shape(field.type).dims) == dims for field in fields)
        if are_alike and sum(origin[0] in stored for origin in origins) <= 1:
            fills[path] = Take(origins[0], SAME) if len(origins) == 1 else Gather(tuple(origins))


@lru_cache(maxsize=256)
def _write_glue(source: Record, target: Record, fills: Sequence[tuple[Path, Fill]]) -> NamedProgram:
    head = FOR_NULLABLE_TWINS if list_inner_array_pointers(target) else ""
    if head:
        source = to_nullable_twin(source)
        target = to_nullable_twin(target)
    draft = ZippingDraft(source, target, dict(fills))
    _check_gaps(draft, target)
    return NamedProgram(_GLUE_NAME, compile_transform(head + draft.render(), source, target))


@lru_cache(maxsize=256)
def _carry(program: ecode.Program, carried: tuple[tuple[Path, Donor], ...]) -> ecode.Program:
    """Extend the program of a step so that it also copies the carried fields."""
    source = graft(parameter_type(program, ecode.Mode.IN), dict(carried))
    target = graft(parameter_type(program, ecode.Mode.OUT), dict(carried))
    head = FOR_NULLABLE_TWINS if program.source.startswith(FOR_NULLABLE_TWINS) else ""
    if head:
        source = to_nullable_twin(source)
        target = to_nullable_twin(target)
    fills = {path: Take(path, SAME) for path, _ in carried}
    names = program.params[0].name, program.params[1].name
    draft = ProgramDraft(source, target, fills, (), by_name=False, names=names)
    _check_gaps(draft, target, fills)
    return compile_transform(head + draft.render_before(program), source, target, is_own=True)


def _check_gaps(draft: ProgramDraft, target: Record, among: Mapping[Path, object] | None = None) -> None:
    for path, gap in draft.gaps.items():
        if among is None or path[:1] in among:
            reason = f"a program needs fields of several versions together, and cannot get this one: {gap.reason}"
            hint = Remedies(
                Remedy("name the version to read with {readerFormat}"),
                Remedy("test the column with the option {predicate}"),
                by=", or ",
            )
            raise ColumnGapError(target.name, path, reason, hint)
