"""Rows encoded without Arrow have the bytes that columns give them, and those that are odd are left to Arrow."""

from __future__ import annotations

import pickle
from datetime import date, datetime, timedelta, timezone
from typing import Any, cast

import numpy as np
import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

from ecode.native import Kernel
from ecode.types import (
    BOOLEAN,
    ENUMERATION,
    FLOAT32,
    FLOAT64,
    INT8,
    INT16,
    INT32,
    INT64,
    STRING,
    UINT8,
    UINT16,
    UINT32,
    UINT64,
    Basic,
    Field,
    Kind,
    Notes,
    record,
)
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import Encoded, RowEncoder, format_to_row_encoder, rows_to_batch
from pbio_spark.engine.columns.encode.encoder import Encoder
from pbio_spark.engine.columns.encode.generate import encode_plan_to_text
from pbio_spark.engine.columns.encode.planner import format_to_encode_plan
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.wire import encode
from tests.engine.columns import arrow_rows
from tests.engine.columns.arrow_rows import TEXTS
from tests.engine.columns.checked import CheckedKernel
from tests.engine.columns.encode.test_generate import MANY

WHOLE = (INT8, INT16, INT32, INT64, UINT8, UINT16, UINT32, UINT64)
TYPES = (*WHOLE, FLOAT32, FLOAT64, BOOLEAN, STRING)
MACHINES = ("le64", "be64", "le32", "be32")
ODD: tuple[Any, ...] = (
    *(None, True, 0, -1, 127, 128, 255, 256, -32769, 65536, 2**31, -(2**31) - 1, 2**32, 2**53 + 1, 2**63, 2**64),
    *(0.0, -0.0, 1.5, float("inf"), float("nan"), 3.4028235e38, 3.4028235677973366e38, 3.41e38, 1e39, 1e308, 1e-46),
    *("", "é", "a\0", "\0", "\ud800", b"a", [1], {}),
)


def right(type_: Basic) -> st.SearchStrategy[Any]:
    """Values that a field of the type can hold."""
    bits = 8 * type_.size
    match type_.kind:
        case Kind.INTEGER:
            return st.integers(-(1 << bits - 1), (1 << bits - 1) - 1)
        case Kind.UNSIGNED:
            return st.integers(0, (1 << bits) - 1)
        case Kind.FLOAT:
            return st.floats(width=32 if bits == 32 else 64)
        case Kind.BOOLEAN:
            return st.booleans()
    return TEXTS


@st.composite
def flat_formats(draw: st.DrawFn) -> Format:
    """Formats of numbers and strings, some of which can be null by bits."""
    types = draw(st.lists(st.sampled_from(TYPES), min_size=1, max_size=6))
    own = record("r", [Field(f"f{i}", type_) for i, type_ in enumerate(types)])
    if draw(st.booleans()):
        own = columns_to_record(record_to_arrow(own), "r", "mask")
    return record_to_format(own, draw(st.sampled_from(MACHINES)))


def fields_of(form: Format) -> list[tuple[str, Basic]]:
    """The fields that rows have."""
    fields = form.record.structs[0].fields
    return [(field.name, field.type) for field in fields if isinstance(field.type, Basic) and not field.notes.hidden]


def made(form: Format) -> RowEncoder | None:
    return format_to_row_encoder(form, record_to_arrow(form.record))


def by_columns(form: Format, rows: list[Any]) -> Encoded:
    """The records as Arrow and the kernel make them."""
    batch = rows_to_batch(rows, form)
    plan = format_to_encode_plan(form, batch.schema)
    text = encode_plan_to_text(plan, wrap=True)
    memory = [(b.address, b.size) for column in batch.columns for b in column.buffers() if b is not None]
    kernel = cast(Kernel, CheckedKernel(text.source, memory))
    return Encoder(plan, True, kernel, text.constants).encode(batch)


def is_same(one: Encoded, other: Encoded) -> bool:
    return bool(one.buffer == other.buffer and (one.offsets == other.offsets).all())


def records_of(encoded: Encoded) -> list[bytes]:
    """The records without the heads of their items."""
    return [data[8:] for data in encoded.to_array().to_pylist()]


def fits(form: Format) -> bool:
    """Whether all columns of a format's own type are numbers and strings: an unsigned long may be a decimal."""
    types = record_to_arrow(form.record).types
    return not any(map(pa.types.is_decimal, types))


@pytest.mark.more
@MANY
@given(st.data())
def test_right_rows_have_the_bytes_of_columns_and_of_the_oracle(data: st.DataObject) -> None:
    form = data.draw(flat_formats())
    values = st.fixed_dictionaries({name: right(type_) for name, type_ in fields_of(form)})
    rows = data.draw(st.lists(values, min_size=1, max_size=4))
    encoder = made(form)
    assert (encoder is not None) == fits(form)
    if encoder is None:
        return
    encoded = pickle.loads(pickle.dumps(encoder)).encode([dict(reversed(row.items())) for row in rows])
    assert is_same(encoded, by_columns(form, rows))
    assert records_of(encoded) == [encode(form, row) for row in rows]


@pytest.mark.more
@MANY
@given(st.data())
def test_what_is_encoded_of_odd_rows_is_what_columns_make_of_them(data: st.DataObject) -> None:
    form = data.draw(flat_formats().filter(fits))
    odd = st.sampled_from(ODD)
    values = {name: st.one_of(right(type_), right(type_), odd) for name, type_ in fields_of(form)}
    rows = data.draw(st.lists(st.fixed_dictionaries(values), min_size=1, max_size=2))
    if data.draw(st.integers(0, 9)) == 0:
        rows[-1] = data.draw(st.sampled_from(({}, rows[-1] | {"other": 1}, 5, [("f0", 1)])))
    encoder = made(form)
    assert encoder is not None
    encoded = encoder.encode(rows)
    try:
        expected = by_columns(form, rows)
    except PbioError:
        assert encoded is None
    else:
        assert encoded is None or is_same(encoded, expected)


def spoilt(data: st.DataObject, value: Any) -> Any:
    """The value with an odd one somewhere inside, or without a part."""
    keys = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    if not keys or data.draw(st.integers(0, 4)) == 0:
        return data.draw(st.sampled_from(ODD))
    key, made = data.draw(st.sampled_from(keys)), value.copy()
    made[key] = spoilt(data, value[key])
    if data.draw(st.integers(0, 4)) == 0:
        del made[key]
    return made


NESTED = {
    "array": ("int32[3]", [1, -2, 3]),
    "list": ("float32[]", [0.1, 2]),
    "numpy": ("float64[]", np.arange(3.0)),
    "empty": ("int16[]", []),
    "texts": ("string[]", ["a", "", "é"]),
    "characters": ("char[4]", "éa"),
    "bytes": ("binary", b"\0\1\2"),
    "date": ("date", date(1969, 1, 2)),
    "time": ("timestamp", datetime(2026, 1, 2, 3, 4, 5, 6, timezone(timedelta(hours=2)))),
    "pointer": ("*float64", 1.5),
    "null": ("*float64", None),
    "structure": ("s", {"k": 1, "name": "x"}),
    "structures": ("s[]", [{"k": 1, "name": "x"}, {"k": 2, "name": None}]),
}


def nested_format(what: str, machine: str) -> Format:
    type_ = {"r": {"before": "string", "f": NESTED[what][0], "x": "int8", "after": "string"}}
    type_ |= {"s": {"k": "int8", "name": "string"}} if what.startswith("structure") else {}
    return record_to_format(json_to_record(type_), machine)


@pytest.mark.parametrize("what", NESTED)
def test_lists_structures_and_times_have_the_bytes_of_columns(what: str) -> None:
    form, rows = nested_format(what, "le64"), [{"before": "ab", "f": NESTED[what][1], "x": 7, "after": "c"}]
    assert is_same(made(form).encode(rows), by_columns(form, rows))


@pytest.mark.more
@MANY
@given(st.data())
def test_what_is_encoded_of_any_schema_is_what_columns_make_of_it(data: st.DataObject) -> None:
    schema, rows = data.draw(arrow_rows.rows(nulls=True))
    machine, what = data.draw(st.sampled_from(MACHINES)), data.draw(st.sampled_from(sorted(NESTED)))
    cases = [(nested_format(what, machine), {"before": "", "f": NESTED[what][1], "x": 7, "after": "c"})]
    for field in schema:
        own = columns_to_record(pa.schema([field]), "r", "mask")
        cases += [(record_to_format(own, machine), {field.name: row[field.name]}) for row in rows]
    for form, row in cases:
        encoder = made(form)
        for tried in (row, spoilt(data, row)) if encoder is not None else ():
            encoded = encoder.encode([tried])
            assert encoded is None or is_same(encoded, by_columns(form, [tried]))


def test_a_symbol_is_written_as_its_number() -> None:
    form = record_to_format(record("r", [Field("f", ENUMERATION, Notes(symbols=(("a", 5),)))]))
    assert records_of(made(form).encode([{"f": "a"}])) == [encode(form, {"f": 5})]
    assert made(form).encode([{"f": "b"}]) is None


def test_columns_that_do_not_fill_the_format_are_left_to_arrow() -> None:
    form = record_to_format(record("r", [Field("x", INT32), Field("y", INT32, Notes(default=7))]))
    assert format_to_row_encoder(form, pa.schema([("x", pa.int32())])) is None


def test_numbers_that_fit_the_field_but_not_the_column_are_left_to_arrow() -> None:
    form = record_to_format(record("r", [Field("x", INT64)]))
    assert format_to_row_encoder(form, pa.schema([("x", pa.int16())])) is None
    encoder = format_to_row_encoder(record_to_format(record("r", [Field("x", INT16)])), pa.schema([("x", pa.int64())]))
    assert encoder is not None
    assert encoder.encode([{"x": 40_000}]) is None
