"""Rows decoded without Arrow are those of the kernel, and corrupt records are left to it."""

from __future__ import annotations

import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import format_to_row_decoder
from pbio_spark.engine.values.record_to_row import Shown
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.wire import decode
from tests.engine.columns import arrow_rows
from tests.engine.columns.encode.test_generate import MANY
from tests.engine.columns.encode.test_row_encoder import MACHINES, by_columns
from tests.engine.columns.records import same

pytestmark = pytest.mark.more

FLAT = {"r": {"a": "int8", "text": "string", "f": "float32", "data": "binary", "u": "uint16", "last": "string"}}
ROW = {"a": -1, "text": "é", "f": 1.5, "data": b"\0\1" * 2000, "u": 65535, "last": ""}


def by_oracle(form, item):
    try:
        return Shown(form).shown(decode(form, item[8:], empty=True))
    except PbioError:
        return None


@MANY
@given(st.data())
def test_rows_come_back(data):
    schema, rows = data.draw(arrow_rows.rows(nulls=True))
    form = record_to_format(columns_to_record(schema, "r", "mask"), data.draw(st.sampled_from(MACHINES)))
    for item in by_columns(form, rows).to_array().to_pylist():
        row = format_to_row_decoder(form).row(item)
        assert len(item) > 2048 or (same(row, by_oracle(form, item)) and list(row) == schema.names)


@MANY
@given(st.data())
def test_a_message_of_flat_rows_with_nulls_is_read_by_the_generated_function_alone(data):
    types = {"n": pa.int16(), "text": pa.string(), "data": pa.binary(), "f": pa.float64()}
    values = {"n": st.integers(0, 9), "text": arrow_rows.TEXTS, "data": st.binary(max_size=3), "f": st.floats(0, 1)}
    rows = data.draw(st.lists(st.fixed_dictionaries({name: st.none() | values[name] for name in types}), min_size=1))
    form = record_to_format(columns_to_record(pa.schema(types), "r", "mask"), data.draw(st.sampled_from(MACHINES)))
    items, decoder = memoryview(by_columns(form, rows).buffer).cast("B"), format_to_row_decoder(form)
    decoder.rows.__globals__["decode"] = None
    assert decoder.rows(items, len(rows)) == rows
    assert decoder.rows(items, len(rows) - 1) is decoder.rows(items, len(rows) + 1) is None
    assert decoder.rows(items[:-1], len(rows)) is None


@MANY
@given(st.sampled_from(MACHINES), st.integers(8, 100), st.integers(0, 255))
def test_a_changed_byte_gives_the_oracles_row_or_none(machine, at, byte):
    form = record_to_format(json_to_record(FLAT), machine)
    item, decoder = bytearray(by_columns(form, [ROW]).buffer), format_to_row_decoder(form)
    assert decoder.row(item) == ROW
    assert type(decoder).row(decoder, item=item) == ROW  # as release 1.4.0 offered it
    item[at] = byte
    row = decoder.row(item)
    assert row is None or same(row, by_oracle(form, bytes(item)))
