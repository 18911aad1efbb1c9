"""The columns that a route only copies or scales are decoded from the stored fields, and no program runs for them.

The mapping of columns to the fields at the end of the route becomes a mapping to the fields of the format. Nulls,
pointers and layouts are then the business of the plain decoder.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

import pyarrow as pa

from ecode.types import Array, Basic, Field, Pointer, Ref, Struct, Type
from morph.effects import Copy, Linear, Unwritten, effect_at, origins, programs_to_effects
from morph.units import Path
from pbio_spark.columns.decode.plan import Plan
from pbio_spark.columns.decode.planner import format_to_plan
from pbio_spark.columns.numbers import field_to_conversion
from pbio_spark.columns.programs.route import RecordRoute
from pbio_spark.columns.programs.scaling import can_scale
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns


@dataclass(frozen=True, slots=True)
class SplitColumns:
    """The wanted columns of a route.

    Attributes:
        plan: decodes those that need no program.
        computed: the others.
        fields: the outermost fields at the end of the route that these need.
    """

    plan: Plan
    computed: ColumnSpec
    fields: frozenset[str]


def split_columns(form: Format, route: RecordRoute, spec: ColumnSpec) -> SplitColumns:
    """Which columns need the transforms of a route. Raises what `format_to_plan` raises."""
    spec = route.fill(spec)
    if not route.transforms:
        return SplitColumns(format_to_plan(form, spec), replace(spec, schema=pa.schema([])), frozenset())
    assert route.reached is not None
    try:
        columns = map_columns(route.reached.flattened(), spec)
    except PbioError as error:
        raise error.at(format=route.reached.name) from None
    tracer = _Tracer(form, route, spec)
    stored = [tracer.column(column, (), form.record.structs[0], ()) for column in columns]
    direct = pa.schema(wanted for wanted, node in zip(spec.schema, stored, strict=True) if node is not None)
    computed = pa.schema(wanted for wanted, node in zip(spec.schema, stored, strict=True) if node is None)
    schema = direct.with_metadata(spec.schema.metadata) if spec.schema.metadata else direct
    plan = format_to_plan(form, replace(spec, schema=schema), [node for node in stored if node is not None])
    fields = (column.field for column, node in zip(columns, stored, strict=True) if node is None)
    return SplitColumns(plan, replace(spec, schema=computed), frozenset(field.name for field in fields if field))


class _Tracer:
    """Follows nodes of a mapping back along a route. Each method returns None for a node that needs a program."""

    def __init__(self, form: Format, route: RecordRoute, spec: ColumnSpec) -> None:
        self._record, self._presentation = form.record, spec.presentation
        self._effects, self._origins = programs_to_effects(route.programs), origins(route.programs)

    def column(self, node: Mapped, above: Path, struct: Struct, source_above: Path) -> Mapped | None:
        """A column of the structure at `above`, from a field of the stored structure at `source_above`."""
        if node.field is None:
            return node
        path = (*above, node.field.name)
        effect = effect_at(self._effects, path)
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
        effect = effect_at(self._effects, path)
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
        effect = effect_at(self._effects, path)
        return isinstance(effect, Copy) and len({*ends, *(operation.type for operation in effect.operations)}) == 1


def _are_alike(reached: Type | None, stored: Type) -> bool:
    """Whether two types are arrays with the same dimensions, where the first may vary although the second does not."""
    if not (isinstance(reached, Array) and isinstance(stored, Array)) or len(reached.dims) != len(stored.dims):
        return False
    return all(isinstance(dim, str) or dim == other for dim, other in zip(reached.dims, stored.dims, strict=True))
