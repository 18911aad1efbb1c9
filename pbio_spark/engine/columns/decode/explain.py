"""Finds out why a record is bad, which kernels only detect.

The plain-Python codec decodes the record again, and its error names any damage. If it finds none, a value does not fit
its column, and the record's status says which.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from morph.linear import list_overflows
from morph.units import record_to_leaves
from pbio_spark.base.encodings import WIDE_ORDERS, codec_of_chars
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.decoded import EXPANDS, NULL_KEY
from pbio_spark.engine.columns.decode.plan import (
    Absent,
    Chars,
    Deref,
    Filled,
    Items,
    Masked,
    Node,
    Plan,
    Scalar,
    Structure,
    Text,
)
from pbio_spark.formats import Format
from pbio_spark.wire import decode, room_of
from pbio_spark.wire.foreign import unknown_format
from pbio_spark.wire.images import Value

ASK_FOR_NUMBERS = "ask for the numbers: BIGINT"
"""The hint for a number of an enumeration that has no name."""

READ_AS_SENT = Remedies(
    "leave the column out, or read the record as its own version",
    Remedy("with {readerFormat}, or as the type of a subscriber"),
    by=" ",
)
LEAVE_OUT = Remedy("with {mode=DROPMALFORMED} such a record is left out")


def explain(
    record: bytes, form: Format | None, plan: Plan | None, status: int, encoding: str, file: str, offset: int
) -> PbioError:
    """Return the error of a bad record.

    Args:
        record: with its header.
        form: None if the record's format is unknown.
        plan, status: the plan that decoded the record, and the kernels' result (`Decoded.status`).
        encoding: of strings, as in `Presentation`.
        offset: of the record's item in the file.
    """
    if form is None:
        hint: str = Remedy("if the format was described elsewhere, name its store with the option {formatStore}")
        return unknown_format(record, hint, file=file, offset=offset)
    try:
        codec = None if encoding == "binary" else codec_of_chars(encoding).lower()
        values = decode(form, record, text=codec, file=file, offset=offset + 8)
    except PbioError as error:
        return error
    node, path = _find_blamed(plan, status)
    if status > 0 and status & NULL_KEY:
        return explain_key(path, is_null=True).at(file=file, offset=offset, format=form.name)
    if status > 0 and status & EXPANDS:
        return PbioError(
            "PBIO_RECORD_EXPANDS",
            f"the record's {len(record)} bytes become more than {room_of(len(record))} in columns",
            file=file,
            offset=offset,
            format=form.name,
            field=path,
            hint=Remedies(
                "shared targets of pointers are decoded each time; ask for fewer columns",
                Remedy("for fewer levels with {recursiveFieldMaxDepth}"),
                by=", or ",
            ),
        )

    if isinstance(node, Text | Chars):
        reason, hint = _explain_text(encoding)
        return PbioError("PBIO_BAD_STRING", reason, file=file, offset=offset, format=form.name, field=path, hint=hint)
    reason, hint, path = _explain_value(form.record, values, node, path)
    return PbioError(
        "PBIO_VALUE_BEYOND_TYPE", reason, file=file, offset=offset, format=form.name, field=path, hint=hint
    )


def _explain_value(record: Record, values: Value, node: Filled | None, path: str | None) -> tuple[str, str, str | None]:
    """Return the reason, the hint and the column for a sound record that does not fit its columns."""
    if isinstance(node, Scalar) and (node.bounds or list_overflows(node.operations)):
        return *_explain_step(node), path
    if isinstance(node, Scalar) and not node.symbols:
        return *beyond_to_text(node.type), path
    if unnamed := _find_unnamed(record, values, node.symbols if isinstance(node, Scalar) else (), path):
        field, number = unnamed
        return *unnamed_to_text(number, field), path or f"$.{field}"
    if isinstance(node, Scalar):
        return "a number of the enumeration has no name", ASK_FOR_NUMBERS, path
    return "the record does not fit into a batch", "it has pointers with shared targets, or is too large", path


def unnamed_to_text(number: int, field: str) -> tuple[str, str]:
    """Return the reason and the hint for a number that its enumeration lacks."""
    return f"the number {number} of the enumeration {field!r} has no name", ASK_FOR_NUMBERS


def explain_key(path: str | None, *, is_null: bool) -> PbioError:
    """Return the error of a record that has a null key for a map, or else the same key twice."""
    hint = Remedies(
        Remedy("if a version has the entries as a list, read that with {readerFormat}"),
        Remedy("leave such records out with {mode}=DROPMALFORMED"),
        by="; or ",
    )
    if is_null:
        return PbioError("PBIO_UNEXPECTED_NULL", "a key of the map is null", field=path, hint=hint)
    return PbioError("PBIO_VALUE_BEYOND_TYPE", "the map that a step makes has a key twice", field=path, hint=hint)


def beyond_to_text(want: pa.DataType) -> tuple[str, str]:
    """Return the reason and the hint for a number that does not fit its column."""
    return f"the value does not survive as {want}", "ask for a type that has all values of the field"


def _find_unnamed(
    record: Record, values: Value, symbols: Sequence[tuple[str, int]], column: str | None
) -> tuple[str, int] | None:
    """Find a field of a record, and a number in it that has no name.

    Args:
        symbols, column: of the column to blame, if that is known. Its field comes first, unless it is renamed.
    """
    fields = record_to_leaves(record)
    name = (column or "").rstrip("[]").rpartition(".")[2]
    for path in sorted(fields, key=lambda path: path[-1] != name):
        is_blamed = bool(symbols) and path[-1] == name
        if known := {number for _, number in (symbols if is_blamed else fields[path].notes.symbols)}:
            for number in _list_numbers(values, path):
                if number not in known:
                    return ".".join(path), number
    return None


def _list_numbers(value: Value, path: Sequence[str]) -> Iterator[int]:
    if isinstance(value, list):
        for item in value:
            yield from _list_numbers(item, path)
    elif isinstance(value, dict) and path:
        yield from _list_numbers(value.get(path[0]), path[1:])
    elif isinstance(value, int):
        yield value


def _explain_step(node: Scalar) -> tuple[str, str]:
    """Return the reason and the hint for a number that steps copy or scale, and may not be able to carry."""
    reason = f"the value does not survive as {node.type}"
    if not node.bounds:
        return reason, Remedies(
            READ_AS_SENT, "let the step limit the value, or cast it if it may be infinite", LEAVE_OUT
        )
    reason += f": the steps between the versions can carry only {node.bounds[0]} to {node.bounds[1]}"
    return reason, Remedies(
        READ_AS_SENT,
        "let the step cast an operand to `long` if it overflows, limit the value, or cast it if it may wrap",
        LEAVE_OUT,
    )


def _explain_text(encoding: str) -> tuple[str, str]:
    """Return the reason and the hint for characters that are no text in an encoding."""
    expected, as_stored = encoding, Remedy("ask for bytes, as BINARY in {schema}")
    if encoding in WIDE_ORDERS:
        expected = f"UTF-8 (char) or {encoding} (wide characters)"
        as_stored = Remedy("give {encoding}=binary, for the stored bytes and units")
    hint = Remedies(Remedy("name their encoding with the option {encoding}"), as_stored, by=", or ")
    return f"the characters are not {expected}", hint


def _find_blamed(plan: Plan | None, status: int) -> tuple[Filled, str] | tuple[None, None]:
    """Find the node that a status blames, and the path of its column."""
    number = (status & ~(EXPANDS | NULL_KEY)) - 1
    if plan is not None:
        for node, path in _paths(plan.nodes, plan.schema.names, "$"):
            if node.number == number:
                return node, path
    return None, None


def _paths(nodes: tuple[Node, ...], names: list[str], path: str) -> Iterator[tuple[Filled, str]]:
    """Yield every numbered node with the path of its column."""
    for node, name in zip(nodes, names, strict=True):
        yield from _paths_in(node, f"{path}.{name}")


def _paths_in(node: Node, path: str) -> Iterator[tuple[Filled, str]]:
    match node:
        case Absent():
            return
        case Structure(type=type_, nodes=nodes):
            yield from _paths(nodes, [type_.field(i).name for i in range(type_.num_fields)], path)
            return
        case Masked(node=inner):
            yield from _paths_in(inner, path)
            return
        case Items(item=item):
            yield from _paths_in(item, f"{path}[]")
        case Deref(target=target):
            yield from _paths_in(target, path)
    yield node, path
