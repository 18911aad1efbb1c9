"""Which blocks of a file hold no record that a filter or a predicate lets pass, by the ranges of stored fields.

A filter's rules are those by which a program reads a record (see `binding`): names, aliases and defaults, nulls as
zero. A block in which a value would not fit the program's type is read, so that the error is met. A predicate speaks
of columns, so it proves something only of those that are stored fields, unchanged or scaled.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import numpy.typing as npt
import pyarrow as pa

import ecode
from ecode.analysis.bounds import Bound, program_to_bounds
from ecode.semantics.arithmetic import limits
from ecode.typed import FieldOf, Read, TypedProgram, static_path, walk
from ecode.types import FLOAT32, Array, Basic, Kind, Record
from morph.chains.record_route import RecordRoute
from morph.effects import Computed, Copy, Effect, Linear
from morph.linear import Operations
from morph.planning.format_plan import FormatPlan
from pbio_spark.columns.defaults import default_of
from pbio_spark.columns.numbers import field_to_conversion
from pbio_spark.columns.programs.scaling import can_scale, scaled_statistics
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns
from pbio_spark.formats.arrow.names import Names, Path, struct_to_counts, walk_path
from pbio_spark.pushdown.predicates import FALSE, TRUE, Condition, Predicate, all_of, conditions, rewritten
from pbio_spark.pushdown.pruning import assuming
from pbio_spark.pushdown.statistics import Statistics, TextStatistics, bound_to_predicate, may_hold
from pbio_spark.wire.hints.ranges import TEXT, Ranges

_EXACT = {4: 2**24, 8: 2**53}
_WHOLE = (Kind.INTEGER, Kind.UNSIGNED)


@dataclass(frozen=True, slots=True)
class Seen:
    """A number field as a program sees it.

    Attributes:
        wanted: its type in the program.
        path: of the field in the format; None if the format has none.
        found: its type there.
        value: what it reads as if the format has none.
    """

    wanted: Basic
    path: Path | None
    found: Basic | None = None
    value: int | float = 0

    def fits(self, ranges: Ranges) -> npt.NDArray[np.bool_]:
        """In which blocks all values certainly have the program's type, too."""
        every = np.ones(ranges.blocks, np.bool_)
        if self.path is None or self.found is None or self.found == self.wanted:
            return every
        if self.found.kind is Kind.FLOAT:
            return every & (self.wanted.kind is Kind.FLOAT and self.wanted.size > self.found.size)
        known = ranges.of(self.path)
        if known is None:
            return ~every
        low, high = limits(self.wanted) if self.wanted.kind in _WHOLE else (0, _EXACT[self.wanted.size])
        low = low if self.wanted.kind in _WHOLE else -high
        pairs = zip(known[0].tolist(), known[1].tolist(), strict=True)
        return np.array([least > most or (low <= least and most <= high) for least, most in pairs], np.bool_)


@dataclass(frozen=True, slots=True)
class ScaledCondition(Condition):
    """A condition on what transforms make of a stored number."""

    operations: Operations = ()


@dataclass(frozen=True, slots=True)
class BlockFilter:
    """What the stored fields of a record must meet, if it is to become a row.

    Attributes:
        bounds: by a filter's first comparisons.
        reads: all number fields that the filter may read.
        predicate: by the predicate of the query.
    """

    bounds: Predicate = TRUE
    reads: tuple[Seen, ...] = ()
    predicate: Predicate = TRUE

    def excluded(self, ranges: Ranges) -> npt.NDArray[np.bool_]:
        """Blocks of which no record passes; for the filter, only if none has a number that it could not read."""

        def statistics(path: Path, *, with_nan: bool = True) -> Statistics | None:
            known = ranges.of(path)
            return known and Statistics(*known, with_nan and ranges.has_nan(path))

        def tested(condition: Condition) -> Statistics | TextStatistics | None:
            if condition.values and isinstance(condition.values[0], str | bytes):
                texts = ranges.of_text(condition.path)
                return texts and TextStatistics(*texts, TEXT)
            known = statistics(condition.path)
            if known is None or not isinstance(condition, ScaledCondition):
                return known
            return scaled_statistics(known, condition.operations)

        out = ~may_hold(self.bounds, partial(statistics, with_nan=False), ranges.blocks)
        for seen in self.reads if out.any() else ():
            out &= seen.fits(ranges)
        # One stored field may be tested as several columns.
        numbered = {condition: (str(number),) for number, condition in enumerate(conditions(self.predicate))}
        known: dict[Path, Statistics | TextStatistics | None] = {path: tested(test) for test, path in numbered.items()}
        predicate = rewritten(self.predicate, lambda condition: replace(condition, path=numbered[condition]))
        return out | ~may_hold(predicate, known.get, ranges.blocks)


NOTHING_EXCLUDED = BlockFilter()


def program_to_excluding(program: ecode.Program, form: Format, names: Names) -> BlockFilter:
    """What the bounds of a filter, the first program that sees records of a format, exclude."""
    first = program.params[0]
    if not isinstance(first.type, Record):
        return NOTHING_EXCLUDED
    known = ((_seen(first.type, one.path, one.type, form, names), one) for one in program_to_bounds(program.typed))
    bounds = all_of(_required(seen, bound) for seen, bound in known if seen is not None)
    if bounds == TRUE:
        return NOTHING_EXCLUDED
    paths = dict(_reads(program.typed, first.name))
    reads = (_seen(first.type, path, type_, form, names) for path, type_ in paths.items())
    return BlockFilter(bounds, tuple(seen for seen in reads if seen is not None))


def _required(seen: Seen, bound: Bound) -> Predicate:
    predicate = bound_to_predicate(bound, seen.path or ())
    if seen.path is not None:
        return predicate
    value = np.full(1, seen.value)
    return TRUE if may_hold(predicate, lambda _: Statistics(value, value), 1)[0] else FALSE


def stored_predicate(predicate: Predicate, form: Format, route: RecordRoute, spec: ColumnSpec) -> Predicate:
    """What the stored fields of a record meet, if its row meets a predicate on some columns."""
    if route.transform is not None:
        return TRUE
    spec = route.fill(spec)
    plan = route.plan or FormatPlan(form.record)
    columns = map_columns(plan.reached.flattened() if plan.route else plan.reached, spec)

    def stored(condition: Condition) -> Predicate:
        nodes = _nodes(columns, condition.path)
        last = nodes[-1] if nodes else None
        is_masked = any(node.notes.null_bit is not None for node in nodes)
        if last is not None and last.rule is FieldRule.ABSENT:
            value = default_of(last)
            if value is not None and (is_masked or (not plan.is_direct and len(nodes) > 1)):
                return TRUE  # the structure around it may be null
            return assuming(condition, {condition.path: pa.scalar(value, last.arrow if value is not None else None)})
        is_text = last is not None and _is_stored_text(last, spec) and "null" not in condition.op
        if last is None or not (is_text or _is_as_stored(last, spec)):
            return TRUE
        if "null" in condition.op:
            return FALSE if condition.op == "is null" and plan.is_direct and not is_masked else TRUE
        path = tuple(node.field.name for node in nodes if node.field is not None)
        return _through(plan.effect_at(path), condition)

    return rewritten(predicate, stored)


def _through(effect: Effect, condition: Condition) -> Predicate:
    """A condition on a field that transforms write, as one on the stored field."""
    if isinstance(effect, Computed) and effect.is_checked:
        effect = effect.assigned or effect
    if isinstance(effect, Copy) and len({operation.type for operation in effect.operations}) <= 1:
        return replace(condition, path=effect.source)
    if isinstance(effect, Copy | Linear) and can_scale(effect.operations):
        return ScaledCondition(effect.source, condition.op, condition.values, effect.operations)
    return TRUE


def _nodes(columns: Sequence[Mapped], path: Path) -> list[Mapped]:
    """The nodes along a path through structures in place, up to one that is absent; none for another path."""
    node = next((column for column in columns if column.name == path[0]), None)
    if node is None or len(path) == 1 or node.rule is FieldRule.ABSENT:
        return [] if node is None else [node]
    below = _nodes(node.parts, path[1:]) if node.rule is FieldRule.STRUCT else []
    return [node, *below] if below else []


def _is_as_stored(node: Mapped, spec: ColumnSpec) -> bool:
    """Whether the constants of a predicate on a column are in the units of its field. Conversions lose nothing."""
    if node.rule is not FieldRule.NUMBER or not isinstance(node.type, Basic) or pa.types.is_boolean(node.arrow):
        return False
    conversion = field_to_conversion(node.type, node.notes, node.arrow, spec.presentation.unsigned_long_as)
    if isinstance(conversion, str) or conversion.store in ("bool", "binary"):
        return False
    return conversion.scale == getattr(node.arrow, "scale", 0)


def _is_stored_text(node: Mapped, spec: ColumnSpec) -> bool:
    """Whether a column has the bytes of a string."""
    is_text = pa.types.is_string(node.arrow) and spec.presentation.encoding != "ISO-8859-1"
    return node.rule is FieldRule.STRING and (is_text or pa.types.is_binary(node.arrow))


def _reads(program: TypedProgram, name: str) -> Iterator[tuple[Path, Basic]]:
    """The number fields in place that a program reads of a parameter, with the sizes of arrays that it goes into."""
    for node in walk(program.body):
        if isinstance(node, Read) and isinstance(node.type, Basic) and node.type.kind is not Kind.STRING:
            path = _path(node.place, name)
            if path:
                yield path, node.type
        elif isinstance(node, FieldOf) and isinstance(node.type, Array):
            path = _path(node, name)
            for size in (program.structs[node.struct].find(dim) for dim in node.type.dims if isinstance(dim, str)):
                if path and size is not None and isinstance(size.type, Basic):
                    yield (*path[:-1], size.name), size.type


def _path(place: object, name: str) -> Path:
    """The names that lead to a place in a parameter through structures; () if others do."""
    path = static_path(place) if isinstance(place, FieldOf) else None
    return path[1:] if path and path[0] == name else ()


def _seen(record: Record, path: Path, wanted: Basic, form: Format, names: Names) -> Seen | None:
    """The field of a format that a program's path leads to; None unless that is a number in place."""
    steps = walk_path(path, record, form.record, names)
    *outer, (name, inside, field, _, found) = steps
    if field is None or any(step.found is not None and step.found.notes.null_bit is not None for step in outer):
        return None
    if found is None:
        value = field.notes.default if len(steps) == len(path) else None
        if name in struct_to_counts(inside) or isinstance(value, str) or not (value is None or _has(wanted, value)):
            return None
        value = 0 if value is None else value
        return Seen(wanted, None, value=float(np.float32(value)) if wanted == FLOAT32 else value)
    if not isinstance(found.type, Basic) or found.type.kind not in (*_WHOLE, Kind.FLOAT, Kind.ENUMERATION):
        return None
    kind = Kind.UNSIGNED if found.type.kind is Kind.ENUMERATION else found.type.kind
    place = tuple(step.found.name for step in steps if step.found is not None)
    return Seen(wanted, place, Basic(kind, found.type.size)) if len(place) == len(path) else None


def _has(type_: Basic, value: object) -> bool:
    """Whether a default is a value of a type."""
    if type_.kind is Kind.FLOAT:
        return isinstance(value, int | float) and abs(value) <= _EXACT[type_.size]
    return isinstance(value, int) and type_.kind in _WHOLE and limits(type_)[0] <= value <= limits(type_)[1]
