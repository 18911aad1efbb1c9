"""Splits the requested columns into those that are decoded directly and groups that programs compute.

1. A column that `tracing` can follow back to a stored field is direct.
2. Any other column is taken apart, unless one chain of transforms fills all columns. Its traceable parts are direct.
3. A remaining part with many values that are only copied gives these to the plain decoder too.
4. What is left is grouped by the chain of transforms that computes it.

With `old.id = new.id; old.mm = new.cm * 10; old.area = new.w * new.h;`, only `area` needs a program.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

import pyarrow as pa

from ecode.in_a_row import EACH
from morph.analysis.slots import list_prefixes, record_to_slots
from morph.chains.narrowing import MIN_PASSED_FIELDS
from morph.chains.record_route import RecordRoute
from morph.effects import can_trap
from morph.planning.format_plan import FormatPlan
from morph.twins import list_inner_array_pointers
from morph.units import Path
from pbio_spark.engine.columns.decode.plan import Plan
from pbio_spark.engine.columns.decode.planner import format_to_plan
from pbio_spark.engine.columns.programs.tracing import ColumnTracer
from pbio_spark.engine.pushdown.pruning import pruned
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped


@dataclass(frozen=True, slots=True)
class ColumnGroup:
    """A group has the columns, or parts of columns, that one pipeline fills.

    Attributes:
        fields: the fields that they show, in the record type at the end of the route.
        leaves: the innermost values of these fields that the query selects. The others cannot make a record bad.
        is_optional: whether they are null where they cannot be computed.
    """

    spec: ColumnSpec
    fields: tuple[Path, ...]
    leaves: tuple[Path, ...]
    is_optional: bool = False


@dataclass(frozen=True, slots=True)
class SplitColumns:
    """`plan` decodes the direct columns, and `computed` has all others."""

    plan: Plan
    computed: tuple[ColumnGroup, ...] = ()


class _Leaf(NamedTuple):
    """A leaf is one innermost value of a nested column.

    Attributes:
        field: the path of its field.
        parts: the path of the field for each column path that it needs: its own, and the keys of the maps around it.
    """

    field: Path
    parts: dict[Path, Path]


class _Division(NamedTuple):
    """Lists the column paths that are decoded directly, and those that are computed, with the paths of their fields."""

    direct: list[Path]
    computed: dict[Path, Path]


class _GroupKey(NamedTuple):
    """Computed columns with equal keys share a pipeline.

    Attributes:
        source: identifies their chain of transforms, or is the path of a column that must fail alone.
        nulls: whether the column may have null elements. Its steps may then be rewritten, which other columns in its
            group could prevent. A null list inside another would then come empty, so such a column has its name here.
    """

    source: Path | int | None
    is_optional: bool
    nulls: bool | str


def split_columns(form: Format, route: RecordRoute, spec: ColumnSpec) -> SplitColumns:
    """Decide which columns need the transforms of a route. It raises what `format_to_plan` raises."""
    spec = route.fill(spec)
    plan = route.plan
    if plan is None or plan.is_direct:
        return SplitColumns(format_to_plan(form, spec))
    tracer = ColumnTracer(plan, route, spec)
    columns = tracer.map(spec.schema)
    traced = list(map(tracer.trace, columns))
    has_null_items = any(is_nullable and EACH in slot for slot, is_nullable in record_to_slots(plan.record).items())
    has_array_pointers = any(map(list_inner_array_pointers, (plan.record, plan.reached)))

    direct: list[Path] = []
    groups: dict[_GroupKey, dict[Path, Path]] = {}
    selected: set[Path] = set()
    for column, stored in zip(columns, traced, strict=True):
        if stored is not None:
            direct.append(column.path)
            continue
        nulls: bool | str = has_null_items and pa.types.is_nested(column.arrow)
        if nulls and has_array_pointers and _count_collections(column.arrow) > 1:
            nulls = column.path[0]
        for part, field in _find_parts(column, (), is_whole=bool(plan.route)):
            if len(part.path) > 1 and tracer.can_trace([part.path]):
                direct.append(part.path)
                continue
            leaves = list(_find_leaves(part, field, {}))
            selected.update(path for leaf in leaves for path in leaf.parts.values())
            if len(leaves) > 1 and find_fallible(plan.select([field]), route):
                # This is a map of structures, in which a value that cannot be computed must make no other null.
                for leaf in leaves:
                    if tracer.can_trace(leaf.parts):
                        direct += leaf.parts
                    else:
                        key = _choose_group(plan, route, leaf.field, nulls)
                        groups.setdefault(key, {}).update(leaf.parts)
                continue
            division = _divide(part, field, leaves, tracer)
            direct += division.direct
            key = _choose_group(plan, route, field, nulls)
            groups.setdefault(key, {}).update(division.computed)

    direct_spec = spec
    if groups:
        direct_spec = replace(spec, schema=pruned(spec.schema, direct))
        traced = list(map(tracer.trace, tracer.map(direct_spec.schema)))
    direct_plan = format_to_plan(form, direct_spec, list(filter(None, traced)))
    computed = []
    for key, parts in groups.items():
        group_spec = replace(spec, schema=pruned(spec.schema, parts))
        fields = set(parts.values())
        innermost = tuple(path for path in sorted(selected) if not fields.isdisjoint(list_prefixes(path)))
        computed.append(ColumnGroup(group_spec, tuple(parts.values()), innermost, key.is_optional))
    return SplitColumns(direct_plan, tuple(computed))


def _count_collections(type_: pa.DataType) -> int:
    """Count how deep lists, maps and binary values lie inside each other."""
    inner = max((_count_collections(type_.field(number).type) for number in range(type_.num_fields)), default=0)
    is_collection = pa.types.is_binary(type_) or (pa.types.is_nested(type_) and not pa.types.is_struct(type_))
    return inner + is_collection


def _find_parts(node: Mapped, parent: Path, *, is_whole: bool = False) -> Iterator[tuple[Mapped, Path]]:
    """Yield the parts of a column that can be decoded separately, each with the path of its field."""
    field = parent if node.field is None else (*parent, node.field.name)
    inner = _unwrap(node)
    if is_whole or inner.rule is not FieldRule.STRUCT or not inner.parts:
        yield node, field
    else:
        for part in inner.parts:
            yield from _find_parts(part, field)


def _unwrap(node: Mapped) -> Mapped:
    """Return the value inside any pointers and lists."""
    while node.rule in (FieldRule.POINTER, FieldRule.LIST):
        node = node.parts[0]
    return node


def _divide(node: Mapped, field: Path, leaves: list[_Leaf], tracer: ColumnTracer) -> _Division:
    """Take the copied values out of a computed part, if there are enough of them to pay for joining them again."""
    undivided = _Division([], {node.path: field})
    if len(leaves) <= MIN_PASSED_FIELDS:
        return undivided
    copied = [leaf for leaf in leaves if tracer.is_copied(leaf.field, leaf.parts)]
    if len(copied) == len(leaves):
        # The programs still decide what is null and how long lists are, so they keep one value.
        copied = copied[1:]
    if len(copied) < MIN_PASSED_FIELDS:
        return undivided
    division = _Division([], {})
    for leaf in leaves:
        if leaf in copied:
            division.direct.extend(leaf.parts)
        else:
            division.computed.update(leaf.parts)
    return division


def _find_leaves(node: Mapped, field: Path, keys: dict[Path, Path]) -> Iterator[_Leaf]:
    """Yield the innermost values of a part. `keys` are those of the maps around it."""
    inner = _unwrap(node)
    parts = inner.parts if inner.rule in (FieldRule.STRUCT, FieldRule.MAP) else ()
    fields = [(*field, (part.field or part).name) for part in parts]
    if inner.rule is FieldRule.MAP:
        yield from _find_leaves(parts[1], fields[1], {**keys, parts[0].path: fields[0]})
    elif parts:
        for part, part_field in zip(parts, fields, strict=True):
            yield from _find_leaves(part, part_field, keys)
    else:
        yield _Leaf(field, {node.path: field, **keys})


def _choose_group(plan: FormatPlan, route: RecordRoute, field: Path, nulls: bool | str) -> _GroupKey:
    """Group a field by its chain. An optional one that may trap stays alone, so that it makes no other null."""
    if field in plan.unwritten:
        # It has no chain, but needs the lengths and nulls of what is around it. So it joins the nearest computed field.
        while len(field) > 1 and plan.select([field]).is_direct:
            field = field[:-1]
    plan = plan.select([field])
    source = max(plan.foreign.values(), key=lambda source: source.is_optional, default=None)
    if plan.route or source is None:
        return _GroupKey(None, False, nulls)
    if not source.route:
        return _GroupKey(field if source.is_optional else None, source.is_optional, nulls)
    fallible = find_fallible(plan, route)
    return _GroupKey(min(fallible) if fallible else id(source.route), source.is_optional, nulls)


def find_fallible(plan: FormatPlan, route: RecordRoute) -> list[Path]:
    """List the optional columns of a plan whose programs may trap."""
    return [
        path
        for path, source in plan.foreign.items()
        if source.is_optional and can_trap([route.steps[step][1] for step in source.route or ()], [path])
    ]
