"""Derives from an E-code filter the conditions that the stored fields of a passing record meet.

`return input.price > 5;` gives the condition `price > 5`. Fields are found as `binding` finds them, with aliases and
defaults. If a format has no `price`, the filter finds none above 5, so no record of that format can pass.
"""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

import ecode
from ecode.analysis.bounds import Bound, program_to_bounds
from ecode.defaults import stored_default
from ecode.semantics.arithmetic import limits
from ecode.typed import FieldOf, Read, TypedProgram, static_path, walk
from ecode.types import FLOAT32, Array, Basic, Kind, Record
from pbio_spark.engine.columns.programs.excluded import (
    INTEGER_KINDS,
    MAX_EXACT_INTEGER,
    NOTHING_EXCLUDED,
    BlockFilter,
    FilterInput,
)
from pbio_spark.engine.pushdown.predicates import FALSE, TRUE, Predicate, all_of
from pbio_spark.engine.pushdown.statistics import Statistics, bound_to_predicate, may_hold
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import Names, Path, struct_to_counts, walk_path


def program_to_block_filter(program: ecode.Program, format_: Format, names: Names) -> BlockFilter:
    """Build the block filter for a program that reads the stored records of a format."""
    first = program.params[0]
    if not isinstance(first.type, Record):
        return NOTHING_EXCLUDED
    required = []
    for bound in program_to_bounds(program.typed):
        read = _find_input(first.type, bound.path, bound.type, format_, names)
        if read is not None:
            required.append(_bound_to_stored(read, bound))
    bounds = all_of(required)
    if bounds == TRUE:
        return NOTHING_EXCLUDED
    paths = dict(_reads(program.typed, first.name))
    reads = (_find_input(first.type, path, type_, format_, names) for path, type_ in paths.items())
    return BlockFilter(bounds, tuple(read for read in reads if read is not None))


def _bound_to_stored(read: FilterInput, bound: Bound) -> Predicate:
    """Turn a bound into a condition on the stored field, or decide it at once if the field is missing."""
    predicate = bound_to_predicate(bound, read.path or ())
    if read.path is not None:
        return predicate
    value = np.full(1, read.value)
    return TRUE if may_hold(predicate, lambda _: Statistics(value, value), 1)[0] else FALSE


def _reads(program: TypedProgram, name: str) -> Iterator[tuple[Path, Basic]]:
    """Yield the inline numbers that a program reads of a parameter, including the counts of the arrays that it uses."""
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


def _path(expression: object, name: str) -> Path:
    """Return the path of a field of the named parameter, or () unless only inline structures lead to it."""
    path = static_path(expression) if isinstance(expression, FieldOf) else None
    return path[1:] if path and path[0] == name else ()


def _find_input(record: Record, path: Path, wanted: Basic, format_: Format, names: Names) -> FilterInput | None:
    """Find what a program reads at a path. Return None unless it is an inline number or a constant."""
    steps = walk_path(path, record, format_.record, names)
    *outer, (name, struct, field, _, found) = steps
    if field is None or any(step.found is not None and step.found.notes.null_bit is not None for step in outer):
        return None
    if found is None:
        value = stored_default(field) if len(steps) == len(path) else None
        if name in struct_to_counts(struct):
            return None  # A missing count reads as the length of its array, which is not a constant.
        if isinstance(value, bytes) or (value is not None and not _is_value_of(wanted, value)):
            return None
        value = 0 if value is None else value
        return FilterInput(wanted, None, value=float(np.float32(value)) if wanted == FLOAT32 else value)
    if not isinstance(found.type, Basic) or found.type.kind not in (*INTEGER_KINDS, Kind.FLOAT, Kind.ENUMERATION):
        return None
    kind = Kind.UNSIGNED if found.type.kind is Kind.ENUMERATION else found.type.kind
    stored_path = tuple(step.found.name for step in steps if step.found is not None)
    return FilterInput(wanted, stored_path, Basic(kind, found.type.size)) if len(stored_path) == len(path) else None


def _is_value_of(type_: Basic, value: object) -> bool:
    """Say whether a default is a value of a type."""
    if type_.kind is Kind.FLOAT:
        return isinstance(value, int | float) and abs(value) <= MAX_EXACT_INTEGER[type_.size]
    return isinstance(value, int) and type_.kind in INTEGER_KINDS and limits(type_)[0] <= value <= limits(type_)[1]
