"""The columns that a route only copies or scales are decoded from the stored fields, and no program runs for them.

The mapping of columns to the fields at the end of the route becomes a mapping to the fields of the format. Nulls,
pointers and layouts are then the business of the plain decoder.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import pyarrow as pa

from ecode.in_a_row import EACH
from ecode.types import Array, Basic, Field, Pointer, Ref, Struct, Type
from morph.analysis.slots import record_to_slots
from morph.chains.narrowing import MIN_PASSED_FIELDS
from morph.chains.record_route import RecordRoute
from morph.effects import Copy, Linear, Unwritten, can_trap, origins
from morph.planning.format_plan import FormatPlan
from morph.units import Path
from pbio_spark.columns.decode.plan import Plan
from pbio_spark.columns.decode.planner import format_to_plan
from pbio_spark.columns.numbers import field_to_conversion
from pbio_spark.columns.programs.scaling import can_scale
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns
from pbio_spark.pushdown.pruning import pruned


@dataclass(frozen=True, slots=True)
class ColumnGroup:
    """Columns, or parts of them, that one row of programs fills.

    Attributes:
        fields: the fields of the route's `reached` that they show.
        is_optional: whether they are null where they cannot be computed.
    """

    spec: ColumnSpec
    fields: tuple[Path, ...]
    is_optional: bool = False


@dataclass(frozen=True, slots=True)
class SplitColumns:
    """The wanted columns of a route: `plan` decodes those that need no program."""

    plan: Plan
    computed: tuple[ColumnGroup, ...] = ()


class _Leaf(NamedTuple):
    """The field of a value; and its part of the column and the keys around it, each with the path of its field."""

    field: Path
    parts: dict[Path, Path]


def split_columns(form: Format, route: RecordRoute, spec: ColumnSpec) -> SplitColumns:
    """Which columns need the transforms of a route. Raises what `format_to_plan` raises."""
    spec, plan = route.fill(spec), route.plan
    if plan is None or plan.is_direct:
        return SplitColumns(format_to_plan(form, spec))
    tracer, direct = _Tracer(plan, route, spec), list[Path]()
    groups: dict[tuple[bool, object, bool], dict[Path, Path]] = {}
    columns = tracer.map(spec.schema)
    has_null_items = any(is_nullable and EACH in slot for slot, is_nullable in record_to_slots(plan.record).items())
    nodes = list(map(tracer.trace, columns))
    for column, node in zip(columns, nodes, strict=True):
        for part, field in _find_parts(column, (), is_whole=bool(node or plan.route)):
            if node or (len(part.path) > 1 and tracer.can_trace([part.path])):
                direct.append(part.path)
            else:
                passed, others = _divide(part, field, tracer)
                direct += passed
                # The steps of an array may be written again for null elements, which no other column must prevent.
                is_apart = has_null_items and pa.types.is_nested(column.arrow)
                groups.setdefault((is_apart, *_choose_group(plan, route, field)), {}).update(others)
    schema = pruned(spec.schema, direct) if groups else spec.schema
    nodes = list(map(tracer.trace, tracer.map(schema))) if groups else nodes
    computed = (
        ColumnGroup(replace(spec, schema=pruned(spec.schema, parts)), tuple(parts.values()), is_optional)
        for (_, _, is_optional), parts in groups.items()
    )
    return SplitColumns(format_to_plan(form, replace(spec, schema=schema), list(filter(None, nodes))), tuple(computed))


def _find_parts(node: Mapped, above: Path, *, is_whole: bool = False) -> Iterator[tuple[Mapped, Path]]:
    """The parts of a column that can be decoded apart, each with the path of its field."""
    field, inner = above if node.field is None else (*above, node.field.name), _find_core(node)
    if is_whole or inner.rule is not FieldRule.STRUCT or not inner.parts:
        yield node, field
    else:
        yield from (pair for part in inner.parts for pair in _find_parts(part, field))


def _find_core(node: Mapped) -> Mapped:
    while node.rule in (FieldRule.POINTER, FieldRule.LIST):
        node = node.parts[0]
    return node


def _divide(node: Mapped, field: Path, tracer: _Tracer) -> tuple[list[Path], dict[Path, Path]]:
    """The values in a part that pass its programs by, if they are many; and the others, with the paths of their fields.

    The programs still decide what is null and how long lists are, so they keep at least one value.
    """
    leaves = list(_find_leaves(node, field, {}))
    passed = [leaf for leaf in leaves if len(leaves) > MIN_PASSED_FIELDS and tracer.is_passed(leaf)]
    passed = passed[1:] if len(passed) == len(leaves) else passed
    if len(passed) < MIN_PASSED_FIELDS:
        return [], {node.path: field}
    others = {part: own for leaf in leaves if leaf not in passed for part, own in leaf.parts.items()}
    return [part for leaf in passed for part in leaf.parts], others


def _find_leaves(node: Mapped, field: Path, keys: dict[Path, Path]) -> Iterator[_Leaf]:
    """The values in a part, also those in maps, whose keys are needed with them."""
    inner = _find_core(node)
    parts = inner.parts if inner.rule in (FieldRule.STRUCT, FieldRule.MAP) else ()
    fields = [field if part.field is None else (*field, part.field.name) for part in parts]
    if inner.rule is FieldRule.MAP:
        yield from _find_leaves(parts[1], fields[1], {**keys, parts[0].path: fields[0]})
    elif parts and all(part.field for part in parts):
        yield from (leaf for part, own in zip(parts, fields, strict=True) for leaf in _find_leaves(part, own, keys))
    else:
        yield _Leaf(field, {node.path: field, **keys})


def _choose_group(plan: FormatPlan, route: RecordRoute, field: Path) -> tuple[object, bool]:
    """Columns share their programs if they share a route. An optional one that may trap must not empty others."""
    plan = plan.select([field])
    source = max(plan.foreign.values(), key=lambda source: source.is_optional, default=None)
    if plan.route or source is None:
        return None, False
    if not source.route:
        return (field, True) if source.is_optional else (None, False)
    return min(find_fallible(plan, route), default=id(source.route)), source.is_optional


def find_fallible(plan: FormatPlan, route: RecordRoute) -> list[Path]:
    """The optional columns of a plan whose programs may trap."""
    return [
        path
        for path, source in plan.foreign.items()
        if source.is_optional and can_trap([route.step_programs[hop][1] for hop in source.route or ()], [path])
    ]


class _Tracer:
    """Follows nodes of a mapping back along a plan. Each method returns None for a node that needs a program."""

    def __init__(self, plan: FormatPlan, route: RecordRoute, spec: ColumnSpec) -> None:
        self._plan, self._record, self._spec, self._presentation = plan, plan.record, spec, spec.presentation
        self._reached = plan.reached.flattened() if plan.route else plan.reached
        self._origins = dict(origins(route.programs) if plan.route else {})
        touched = {path[0] for path in plan.foreign}
        self._untouched = {
            field.name: field for field in plan.record.fields if not (plan.route or field.name in touched)
        }

    def map(self, schema: pa.Schema) -> tuple[Mapped, ...]:
        try:
            return map_columns(self._reached, replace(self._spec, schema=schema))
        except PbioError as error:
            raise error.at(format=self._reached.name) from None

    def can_trace(self, parts: Collection[Path]) -> bool:
        return self.trace(*self.map(pruned(self._spec.schema, parts))) is not None

    def is_passed(self, leaf: _Leaf) -> bool:
        """Whether a value is its stored namesake. The structures around it then count as their namesakes, too."""
        effect = self._plan.effect_at(leaf.field)
        if not (isinstance(effect, Copy) and effect.source == leaf.field):
            return False
        for depth in range(1, len(leaf.field)):
            self._origins.setdefault(leaf.field[:depth], leaf.field[:depth])
        return self.can_trace(leaf.parts)

    def trace(self, column: Mapped) -> Mapped | None:
        is_own = column.field is None or self._untouched.get(column.field.name) == column.field
        return column if is_own else self.column(column, (), self._record.structs[0], ())

    def column(self, node: Mapped, above: Path, struct: Struct, source_above: Path) -> Mapped | None:
        """A column of the structure at `above`, from a field of the stored structure at `source_above`."""
        if node.field is None:
            return node
        path = (*above, node.field.name)
        effect = self._plan.effect_at(path)
        if isinstance(effect, Unwritten):
            return Mapped(
                FieldRule.ABSENT, node.path, node.where, node.arrow, nullable=node.nullable, default=node.default
            )
        source = effect.source if isinstance(effect, Copy | Linear) else self._origins.get(path)
        stored: Field | None = struct.find(source[-1]) if source and source[:-1] == source_above else None
        if source is None or stored is None:
            return None
        if node.rule is FieldRule.COUNT:
            is_plain = _are_alike(node.type, stored.type) and stored.notes.null_bit is None
            return replace(node, field=stored, type=stored.type) if is_plain else None
        return self._value(replace(node, field=stored), stored.type, path, source)

    def _value(self, node: Mapped, stored: Type, path: Path, source: Path) -> Mapped | None:
        if node.rule is FieldRule.POINTER:
            return self._value(replace(node.parts[0], field=node.field, nullable=node.nullable), stored, path, source)
        match stored, node.type:
            case Pointer(target), _:
                part = self._value(replace(node, field=None), target, path, source)
                return part and replace(node, rule=FieldRule.POINTER, type=stored, parts=(part,))
            case Ref(name), Ref():
                return self._with_columns(replace(node, type=stored), name, path, source)
            case Array(), Array() if _are_alike(node.type, stored):
                return self._array(node, stored, path, source)
            case Basic(), Basic():
                return self._basic(node, stored, path)
        return None

    def _with_columns(self, node: Mapped, struct: str, path: Path, source: Path) -> Mapped | None:
        parts = [self.column(part, path, self._record.struct(struct), source) for part in node.parts]
        return None if None in parts else replace(node, parts=tuple(filter(None, parts)))

    def _array(self, node: Mapped, stored: Array, path: Path, source: Path) -> Mapped | None:
        assert isinstance(node.type, Array)
        element, node = node.type.element, replace(node, type=stored)
        if node.rule is FieldRule.MAP:
            return (
                self._with_columns(node, stored.element.name, path, source) if isinstance(stored.element, Ref) else None
            )
        if node.rule is FieldRule.LIST:
            part = self._value(node.parts[0], stored.element, path, source)
            return part and replace(node, parts=(part,))
        return node if self._is_unchanged(path, (stored.element, element)) else None  # characters

    def _basic(self, node: Mapped, stored: Basic, path: Path) -> Mapped | None:
        effect = self._plan.effect_at(path)
        assert isinstance(node.type, Basic)
        if self._is_unchanged(path, (stored, node.type)):
            return node
        operations = effect.operations if isinstance(effect, Copy | Linear) else ()
        if not can_scale(operations) or (operations[0].type, operations[-1].type) != (
            stored,
            node.type,
        ):
            return None
        conversion = field_to_conversion(node.type, node.notes, node.arrow, self._presentation.unsigned_long_as)
        is_number = isinstance(conversion, str) or conversion.store not in ("symbol", "binary")
        return replace(node, operations=operations) if is_number else None

    def _is_unchanged(self, path: Path, ends: Sequence[Type]) -> bool:
        """Whether a value is copied, and has one type from end to end."""
        effect = self._plan.effect_at(path)
        return isinstance(effect, Copy) and len({*ends, *(operation.type for operation in effect.operations)}) == 1


def _are_alike(reached: Type | None, stored: Type) -> bool:
    """Whether two types are arrays with the same dimensions, where the first may vary although the second does not."""
    if not (isinstance(reached, Array) and isinstance(stored, Array)) or len(reached.dims) != len(stored.dims):
        return False
    return all(isinstance(dim, str) or dim == other for dim, other in zip(reached.dims, stored.dims, strict=True))
