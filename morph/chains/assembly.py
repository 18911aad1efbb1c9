"""The programs in a chain that fill some columns of a plan, for a reader's program or for a group of columns.

Columns that share a route take its transforms. Otherwise the routes run one after the other, carrying the record's own
fields and the results so far along, and a last program puts the columns together.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

import ecode
from ecode.limits import Limits
from ecode.syntax.lexer import Lexer
from ecode.types import Kind, Record, Struct
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.chains.record_route import ColumnGapError, RecordRoute
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Linear, effect_to_assignment, parameter_type
from morph.grafts import Donor, graft
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.shortform.expressions import Formula, Mention
from morph.shortform.factors import SAME
from morph.shortform.numbers import type_to_c
from morph.shortform.writer import Fill, ProgramDraft, Take, ZippingDraft, fill_to_mentions
from morph.transforms import Route, compile_transform
from morph.twins import to_nullable_twin
from morph.units import Path, field_at

_OWN = "carried "
_LAST = "transform to the table's columns"


def assemble_chain(route: RecordRoute, paths: Collection[Path]) -> RecordRoute:
    """A route whose `transforms` fill some fields of its `reached`.

    Raises ColumnGapError if E-code cannot express that.
    """
    if route.plan is None or route.transforms:
        return route
    plan = route.plan.select(paths)
    if plan.is_direct:
        return replace(route, reached=plan.record)
    hops = next(iter(plan.foreign.values())).route
    is_bound = all(plan.select([path]).sources for path in paths)
    has_emptied = any(route.plan.sources[path].route is None for path in route.plan.unwritten)  # which hops would fill
    if hops and is_bound and not has_emptied and all(source.route is hops for source in plan.sources.values()):
        transforms = tuple(route.step_programs[hop] for hop in hops)
        transforms += tuple(_rename(plan, parameter_type(transforms[-1][1], ecode.Mode.OUT)))
    else:
        transforms = tuple(_gather(plan, route))
    return replace(route, transforms=transforms, reached=parameter_type(transforms[-1][1], ecode.Mode.OUT))


def _rename(plan: FormatPlan, end: Record) -> Iterator[tuple[str, ecode.Program]]:
    """The program that gives the fields at the end of a route the names of their columns, if these differ."""
    fields = {path: source.field or path for path, source in plan.sources.items()}
    if any(path != field for path, field in fields.items()):
        table = graft(Record((Struct(end.name, ()),)), {path: Donor(end, field) for path, field in fields.items()})
        fills = {path[:n]: Take(field[:n], SAME) for path, field in fields.items() for n in range(1, len(path) + 1)}
        yield _LAST, _write(end, table, tuple(fills.items()))


def _gather(plan: FormatPlan, route: RecordRoute) -> Iterator[tuple[str, ecode.Program]]:
    record, name = plan.record, _LAST
    computed: dict[Route, list[Path]] = {}
    for path, column in plan.foreign.items():
        if isinstance(column.effect, Computed) and column.route:
            computed.setdefault(column.route, []).append(path)
    prefix = _OWN if computed else ""
    restoring: dict[Path, Fill] = {(own,): Take((prefix + own,), SAME) for own in _visible_names(record)}
    fills = restoring | {path: _to_fill(column, prefix) for path, column in plan.foreign.items()}
    source = record
    carried: dict[Path, Donor] = {(_OWN + own,): Donor(record, (own,)) for own in _visible_names(record)}
    packing: dict[Path, Fill] = {place: Take(donor.path, SAME) for place, donor in carried.items()}
    for number, (hops, paths) in enumerate(computed.items()):
        yield name, _write(source, graft(record, carried), tuple(packing.items()))
        for step, program in map(route.step_programs.__getitem__, hops):
            yield step, _carry(program, tuple(carried.items()))
        end = parameter_type(program, ecode.Mode.OUT)
        source, results = graft(end, carried), "" if number == len(computed) - 1 else f"{_OWN}{number}: "
        fields = {path: plan.sources[path].field or path for path in paths}
        fills |= {path: Take((results + field[0], *field[1:]), SAME) for path, field in fields.items()}
        carried |= {(results + field[0],): Donor(end, field[:1]) for field in fields.values()}
        packing = restoring | {(results + field[0],): Take(field[:1], SAME) for field in fields.values()}
    _add_structures(fills, record, source, plan.reached)
    yield name, _write(source, plan.reached, tuple(fills.items()))


def _visible_names(record: Record) -> list[str]:
    return [field.name for field in record.fields if not field.notes.hidden]


def _to_fill(source: ColumnSource, prefix: str) -> Fill:
    effect = source.effect if source.route else effect_to_assignment(source.effect)
    if not isinstance(effect, Copy | Linear):
        return None
    origin = (prefix + effect.source[0], *effect.source[1:])
    if isinstance(effect, Copy) and not effect.may_lose:
        return Take(origin, SAME)
    # The same operations in the same types, so that the result is that of the transforms to the last bit.
    parts: tuple[str | Mention, ...] = (Mention(origin),)
    for operation in effect.operations[1:]:
        cast = f"({type_to_c(operation.type)})"
        number = f"({float(operation.constant)!r})" if operation.type.kind is Kind.FLOAT else f"({operation.constant})"
        if operation.op == "as":
            parts = (f"{cast}(", *parts, ")")
        elif operation.op == "from":
            parts = (f"({cast}{number} - ", *parts, ")")
        elif operation.op == "nearest":
            parts = ("(", *parts, f" / {cast}{number} + ", *parts, f" % {cast}{number} * 2 / {cast}{number})")
        else:
            parts = ("(", *parts, f" {operation.op} {cast}{number})")
    return Formula(parts)


def _add_structures(fills: dict[Path, Fill], record: Record, source: Record, table: Record) -> None:
    """A structure that records lack, and whose parts come from one of theirs, has its nulls and its elements."""
    above = {path[:depth] for path in fills for depth in range(1, len(path))} - fills.keys()
    for path in sorted((path for path in above if field_at(record, path) is None), key=len, reverse=True):
        origins = {_origin(fill)[:-1] for part, fill in fills.items() if part[:-1] == path}
        have, want = field_at(source, min(origins, default=())), field_at(table, path)
        if len(origins) == 1 and have and want and len(shape(have.type).dims) == len(shape(want.type).dims):
            fills[path] = Take(origins.pop(), SAME)


def _origin(fill: Fill) -> Path:
    return next((mention.path for mention in fill_to_mentions(fill)), ())


@lru_cache(maxsize=256)
def _write(source: Record, target: Record, fills: Sequence[tuple[Path, Fill]]) -> ecode.Program:
    draft = ZippingDraft(source, target, dict(fills))
    _check_gaps(draft, target)
    return compile_transform(draft.render(), source, target)


@lru_cache(maxsize=256)
def _carry(program: ecode.Program, carried: tuple[tuple[Path, Donor], ...]) -> ecode.Program:
    """A transform that also passes some other fields on."""
    source, target = (graft(parameter_type(program, mode), dict(carried)) for mode in (ecode.Mode.IN, ecode.Mode.OUT))
    if head := FOR_NULLABLE_TWINS * program.source.startswith(FOR_NULLABLE_TWINS):
        source, target = to_nullable_twin(source), to_nullable_twin(target)
    fills = {path: Take(path, SAME) for path, _ in carried}
    names = program.params[0].name, program.params[1].name
    draft = ProgramDraft(source, target, fills, (), by_name=False, names=names)
    _check_gaps(draft, target, fills)
    lexer = Lexer(program.source, (), Limits().nesting)
    block = program.source[next(iter(lexer)).at :].rstrip()
    return compile_transform(head + draft.render(f"{block}\n", lexer.includes), source, target, is_own=True)


def _check_gaps(draft: ProgramDraft, target: Record, among: Mapping[Path, object] | None = None) -> None:
    for path, gap in draft.gaps.items():
        if among is None or path[:1] in among:
            reason = f"a program needs fields of several versions together, and cannot get this one: {gap.reason}"
            hint = "name the version to read with readerFormat, or test the column with the option predicate"
            raise ColumnGapError(target.name, path, reason, hint)
