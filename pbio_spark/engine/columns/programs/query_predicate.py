"""Rewrites the predicate of a query, which is about columns, as one about the stored fields that have statistics.

If a transform says `old.mm = new.cm * 10`, then `mm > 50` becomes `cm * 10 > 50`. A condition on a missing column is
decided at once. One that cannot be rewritten becomes TRUE, which excludes nothing.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import pyarrow as pa

from ecode.types import Basic
from morph.chains.record_route import RecordRoute
from morph.effects import Computed, Copy, Effect, Linear
from morph.planning.format_plan import FormatPlan
from pbio_spark.base.encodings import UTF_8
from pbio_spark.engine.columns.defaults import default_of
from pbio_spark.engine.columns.numbers import field_to_conversion
from pbio_spark.engine.columns.programs.excluded import ScaledCondition
from pbio_spark.engine.columns.programs.scaling import can_scale
from pbio_spark.engine.pushdown.predicates import FALSE, TRUE, Condition, Predicate, rewritten
from pbio_spark.engine.pushdown.pruning import assuming
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns
from pbio_spark.formats.arrow.names import Path


def stored_predicate(predicate: Predicate, form: Format, route: RecordRoute, spec: ColumnSpec) -> Predicate:
    """Return a predicate that the stored fields of a record meet whenever its row meets `predicate`."""
    if route.transform is not None:
        return TRUE
    spec = route.fill(spec)
    plan = route.plan or FormatPlan(form.record)
    columns = map_columns(plan.reached.flattened() if plan.route else plan.reached, spec)

    def stored(condition: Condition) -> Predicate:
        nodes = _nodes_along(columns, condition.path)
        if not nodes:
            return TRUE
        last = nodes[-1]
        is_masked = any(node.notes.null_bit is not None for node in nodes)
        if last.rule is FieldRule.ABSENT:
            value = default_of(last)
            if value is not None and (is_masked or (not plan.is_direct and len(nodes) > 1)):
                return TRUE  # the structure around it may be null
            return assuming(condition, {condition.path: pa.scalar(value, last.arrow if value is not None else None)})
        is_text = _is_stored_text(last, spec) and "null" not in condition.op
        if not (is_text or _is_as_stored(last, spec)):
            return TRUE
        if "null" in condition.op:
            return FALSE if condition.op == "is null" and plan.is_direct and not is_masked else TRUE
        path = tuple(node.field.name for node in nodes if node.field is not None)
        return _to_stored_condition(plan.effect_at(path), condition)

    return rewritten(predicate, stored)


def _to_stored_condition(effect: Effect, condition: Condition) -> Predicate:
    """Rewrite a condition on a field that transforms write as one on the field that they read."""
    if isinstance(effect, Computed) and effect.is_checked:
        effect = effect.assigned or effect
    if isinstance(effect, Copy) and len({operation.type for operation in effect.operations}) <= 1:
        return replace(condition, path=effect.source)
    if isinstance(effect, Copy | Linear) and can_scale(effect.operations):
        return ScaledCondition(effect.source, condition.op, condition.values, effect.operations)
    return TRUE


def _nodes_along(columns: Sequence[Mapped], path: Path) -> list[Mapped]:
    """List the nodes along a path, up to the first absent one. The list is empty if it leaves inline structures."""
    node = next((column for column in columns if column.name == path[0]), None)
    if node is None or len(path) == 1 or node.rule is FieldRule.ABSENT:
        return [] if node is None else [node]
    below = _nodes_along(node.parts, path[1:]) if node.rule is FieldRule.STRUCT else []
    return [node, *below] if below else []


def _is_as_stored(node: Mapped, spec: ColumnSpec) -> bool:
    """Say whether the constants of a predicate on a column are in the units of its field. Conversions lose nothing."""
    if node.rule is not FieldRule.NUMBER or not isinstance(node.type, Basic) or pa.types.is_boolean(node.arrow):
        return False
    conversion = field_to_conversion(node.type, node.notes, node.arrow, spec.presentation.unsigned_long_as)
    if isinstance(conversion, str) or conversion.store in ("bool", "binary"):
        return False
    return conversion.scale == getattr(node.arrow, "scale", 0)


def _is_stored_text(node: Mapped, spec: ColumnSpec) -> bool:
    """Say whether a column has the bytes of a string. Text in another codec has other bytes, in another order."""
    is_text = pa.types.is_string(node.arrow) and spec.presentation.codec == UTF_8
    return node.rule is FieldRule.STRING and (is_text or pa.types.is_binary(node.arrow))
