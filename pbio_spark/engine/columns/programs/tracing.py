"""Traces a column back through the transforms of a route to a stored field.

If a transform says `old.mm = new.cm * 10`, the column `mm` is first mapped to the field `mm` at the end of the route.
Tracing maps it to the stored field `cm` instead, with the operation `* 10`. The plain decoder can fill that, and takes
care of nulls, pointers and layouts. A structure or an array is traced only if all its requested parts are.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

import pyarrow as pa

from ecode.types import Array, Basic, Field, Pointer, Ref, Struct, Type
from morph.chains.record_route import RecordRoute
from morph.chains.stored_range import UnorderedError, find_stored_range
from morph.effects import Copy, Linear, Unwritten, find_origins
from morph.linear import Operations
from morph.planning.format_plan import FormatPlan
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.numbers import field_to_conversion
from pbio_spark.engine.columns.programs.scaling import can_scale
from pbio_spark.engine.pushdown.pruning import pruned
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns


class ColumnTracer:
    """Rewrites the nodes of a mapping so that they name stored fields. None stands for a node that needs a program."""

    def __init__(self, plan: FormatPlan, route: RecordRoute, spec: ColumnSpec) -> None:
        self._plan = plan
        self._record = plan.record
        self._spec = spec
        self._presentation = spec.presentation
        self._reached = plan.reached.flattened() if plan.route else plan.reached
        self._origins = {} if plan.end is None else find_origins(plan.end.effects, route.transforms[-1].program)
        touched = {path[0] for path in plan.foreign}
        self._untouched = {
            field.name: field for field in plan.record.fields if not (plan.route or field.name in touched)
        }

    def map(self, schema: pa.Schema) -> tuple[Mapped, ...]:
        """Map columns to the fields at the end of the route."""
        try:
            return map_columns(self._reached, replace(self._spec, schema=schema))
        except PbioError as error:
            raise error.at(format=self._reached.name) from None

    def can_trace(self, parts: Collection[Path]) -> bool:
        """Say whether these parts of one column need no program."""
        return self.trace(*self.map(pruned(self._spec.schema, parts))) is not None

    def is_copied(self, field: Path, parts: Collection[Path]) -> bool:
        """Say whether a field is a copy of the stored field with the same path, and its `parts` can be traced.

        The structures around a copied field are from then on traced to the stored ones with their paths, too.
        """
        effect = self._plan.effect_at(field)
        if not (isinstance(effect, Copy) and effect.source == field):
            return False
        for depth in range(1, len(field)):
            self._origins.setdefault(field[:depth], field[:depth])
        return self.can_trace(parts)

    def trace(self, column: Mapped) -> Mapped | None:
        """Trace an outermost column."""
        is_stored = column.field is None or self._untouched.get(column.field.name) == column.field
        return column if is_stored else self._column(column, (), self._record.structs[0], ())

    def _column(self, node: Mapped, parent: Path, struct: Struct, source_parent: Path) -> Mapped | None:
        """Trace a field of the structure at `parent` to one of `struct`, which is stored at `source_parent`."""
        if node.field is None:
            return node
        path = (*parent, node.field.name)
        effect = self._plan.effect_at(path)
        if isinstance(effect, Unwritten):
            return Mapped(
                FieldRule.ABSENT, node.path, node.where, node.arrow, nullable=node.nullable, default=node.default
            )
        source = effect.source if isinstance(effect, Copy | Linear) else self._origins.get(path)
        stored: Field | None = struct.find(source[-1]) if source and source[:-1] == source_parent else None
        if source is None or stored is None:
            return None
        if node.rule is FieldRule.COUNT:
            is_plain = _are_alike(node.type, stored.type) and stored.notes.null_bit is None
            return replace(node, field=stored, type=stored.type) if is_plain else None
        return self._value(replace(node, field=stored), stored.type, path, source)

    def _value(self, node: Mapped, stored: Type, path: Path, source: Path) -> Mapped | None:
        """Trace a value of a stored type. The result has the pointers of the format, not those of the route's end."""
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
        parts = [self._column(part, path, self._record.struct(struct), source) for part in node.parts]
        return None if None in parts else replace(node, parts=tuple(filter(None, parts)))

    def _array(self, node: Mapped, stored: Array, path: Path, source: Path) -> Mapped | None:
        assert isinstance(node.type, Array)
        element = node.type.element
        node = replace(node, type=stored)
        if node.rule is FieldRule.MAP:
            if not isinstance(stored.element, Ref) or path in self._plan.made_maps:  # a program checks its keys
                return None
            return self._with_columns(node, stored.element.name, path, source)
        if node.rule is FieldRule.LIST:
            part = self._value(node.parts[0], stored.element, path, source)
            return part and replace(node, parts=(part,))
        return node if self._is_unchanged(path, (stored.element, element)) else None  # characters

    def _basic(self, node: Mapped, stored: Basic, path: Path) -> Mapped | None:
        """Trace a string or a number that is copied, or a number that is scaled."""
        effect = self._plan.effect_at(path)
        assert isinstance(node.type, Basic)
        if self._is_unchanged(path, (stored, node.type)):
            return node
        operations = effect.operations if isinstance(effect, Copy | Linear) else ()
        if not can_scale(operations) or operations[0].type != stored or operations[-1].type != node.type:
            return None
        conversion = field_to_conversion(node.type, node.notes, node.arrow, self._presentation.unsigned_long_as)
        is_number = isinstance(conversion, str) or conversion.store not in ("symbol", "binary")
        return replace(node, operations=operations) if is_number and _has_bounds(operations) else None

    def _is_unchanged(self, path: Path, ends: Sequence[Type]) -> bool:
        """Say whether a value is copied, and has one type from end to end."""
        effect = self._plan.effect_at(path)
        return isinstance(effect, Copy) and len({*ends, *(operation.type for operation in effect.operations)}) == 1


def _has_bounds(operations: Operations) -> bool:
    """Say whether the plain decoder can refuse the numbers that would wrap."""
    try:
        find_stored_range(operations)
    except UnorderedError:
        return False
    return True


def _are_alike(reached: Type | None, stored: Type) -> bool:
    """Say whether two arrays have the same dimensions. A variable one of `reached` matches any stored one."""
    if not (isinstance(reached, Array) and isinstance(stored, Array)) or len(reached.dims) != len(stored.dims):
        return False
    return all(isinstance(dim, str) or dim == other for dim, other in zip(reached.dims, stored.dims, strict=True))
