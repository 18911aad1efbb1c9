"""Finds values that fit the bytes of their field, but that a plain read would take for a bad record.

There are two kinds: a number that an enumeration has no name for, and text that is not UTF-8. A writer refuses both.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns.encode.plan import CheckedParts, EncodePlan, offset_size
from pbio_spark.engine.values.leaves import list_leaves
from pbio_spark.formats.arrow.mapping import FieldRule, Mapped
from pbio_spark.formats.arrow.schema import BINARY, VOID


def list_checked(columns: Iterable[Mapped]) -> Iterator[CheckedParts]:
    """Give the columns that may hold such values."""
    for number, column in enumerate(columns):
        nodes = tuple(node if _may_be_unreadable(node) else None for node in _list_basic_parts(column))
        if any(nodes):
            yield number, nodes


def _list_basic_parts(node: Mapped) -> Iterator[Mapped]:
    """Give the nodes of a column's basic parts, in the order of `list_leaves`."""
    if not node.parts and node.rule is not FieldRule.STRUCT:
        yield node
    for part in node.parts:
        yield from _list_basic_parts(part)


def _may_be_unreadable(node: Mapped) -> bool:
    """Whether a basic part fills a named enumeration or a text."""
    is_text = node.rule in (FieldRule.STRING, FieldRule.CHARS) and node.notes.logical not in (BINARY, VOID)
    return is_text or bool(node.notes.symbols)


def check_readable(plan: EncodePlan, batch: pa.RecordBatch) -> None:
    """Look at a batch that was encoded by a plan. Raises PBIO_BAD_VALUE."""
    for number, nodes in plan.checked:
        for node, values in zip(nodes, list_leaves(batch.column(number)), strict=True):
            if node is not None and values.null_count < len(values):
                _check_values(node, values, plan.format.name)


def _check_values(node: Mapped, values: pa.Array, format_name: str) -> None:
    name = ".".join(node.path)
    if node.notes.symbols:
        # A column of text may spell a number by its digits.
        known = {spelling for symbol, number in node.notes.symbols for spelling in (symbol, number, str(number))}
        if known.issuperset(values.unique().drop_null().to_pylist()):
            return
        reason = f"the column {name!r} has a number that its enumeration has no name for"
        hint = "write only the field's symbols; or add the number to them"
    elif _is_utf8(values):
        return
    else:
        reason = f"the column {name!r} has text that is not UTF-8"
        hint = "give UTF-8; or make the field binary"
    raise PbioError("PBIO_BAD_VALUE", reason, format=format_name, field=path_to_text(node.path), hint=hint)


def _is_utf8(values: pa.Array) -> bool:
    """Neither Arrow nor Spark guarantees it, even for a column of strings."""
    size = offset_size(values.type)
    _, offsets, data = values.buffers()
    bounds = np.frombuffer(offsets, f"i{size}", len(values) + 1, size * values.offset)
    if np.frombuffer(data or b"", np.uint8)[bounds[0] : bounds[-1]].max(initial=0) < 128:
        return True
    try:
        values.view(pa.string() if size == 4 else pa.large_string()).validate(full=True)
    except pa.ArrowInvalid:
        return False
    return True
