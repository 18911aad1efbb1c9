"""The encoder and the decoder that take one call give what the general ones give, or leave the message to them."""

from __future__ import annotations

from random import Random

import pyarrow as pa
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pbio_spark.engine.columns import OneCallDecoder, OneCallEncoder, RowWriter, format_to_encoder, rows_to_batch
from pbio_spark.engine.reading.walking.walk import Walker
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.layout import record_to_format
from tests.engine.columns import arrow_rows
from tests.engine.columns.encode.test_generate import MANY
from tests.engine.columns.encode.test_row_encoder import MACHINES
from tests.engine.columns.test_single import compile_converter
from tests.selection import LONG

pytestmark = pytest.mark.more

COMPILED = settings(MANY, max_examples=150 if LONG else 5, deadline=None)

POINT = pa.struct([("x", pa.float32()), ("label", pa.string())])
TYPES = {"n": pa.int64(), "flag": pa.bool_(), "text": pa.string(), "raw": pa.binary(), "point": POINT}
SCHEMA = pa.schema(TYPES | {"samples": pa.list_(pa.field("element", pa.int16(), nullable=False))})


def draw_rows(chance, count):
    """Nulls are rare in some batches and absent in others, and the lengths of values change between batches."""
    nulls, size, letter = chance.choice([0, 0, 0.3]), chance.choice([0, 3, 300]), chance.choice("xxé")

    def maybe(value):
        return None if chance.random() < nulls else value

    return [
        {
            "n": maybe(n),
            "flag": maybe(chance.random() < 0.5),
            "text": maybe(letter * chance.randint(0, size)),
            "raw": maybe(chance.randbytes(chance.randint(0, 303 - size))),
            "point": maybe({"x": maybe(n / 2), "label": maybe(str(n))}),
            "samples": maybe([n % 100] * chance.randint(0, size)),
        }
        for n in range(count)
    ]


def make_decoders(form, wanted):
    """Two functions from items and their number to a batch, or to None for bad ones."""
    converter = compile_converter(form, wanted)
    walker, own_walker = Walker(), Walker()
    walker.learn([form])
    own_walker.learn([form])

    def decode(items, count):
        walked = walker.walk_again(pa.py_buffer(items), count)
        if walked.next != len(items) or walked.is_valid.sum() != count:
            return None
        decoded = converter.decoder().decode(walked.starts, walked.ends)
        return None if decoded.status.any() else decoded.batch

    return OneCallDecoder(converter.compiled, own_walker.to_call, converter.plan.schema).decode, decode


def show(batch):
    if batch is None:
        return None
    batch.validate(full=True)
    return batch.schema, [column.null_count for column in batch.columns], repr(batch.to_pylist())


def with_points(rows):
    """A structure that may be null lies behind a pointer, which needs the general decoder."""
    return [row | {"point": row["point"] or {"x": None, "label": None}} for row in rows]


@pytest.fixture(scope="module", params=["le64", "be32"])
def form(request):
    schema = SCHEMA.set(4, pa.field("point", POINT, nullable=False))
    return record_to_format(columns_to_record(schema, "r", "mask"), request.param)


def test_messages_of_changing_sizes_are_decoded_as_by_the_general_decoder(form):
    chance, writer = Random(1), RowWriter(form)
    in_one_call, general = make_decoders(form, form)
    for count in chance.choices([1, 2, 7, 8, 9, 127, 128, 129, 400], k=40):
        rows = with_points(draw_rows(chance, count))
        items = writer.items(rows).buffer.to_pybytes()
        batch = in_one_call(items, count)
        assert batch.to_pylist() == rows
        assert show(batch) == show(general(items, count))


def test_damaged_messages_are_refused_exactly_if_the_general_decoder_refuses_them(form):
    chance, writer, outcomes = Random(2), RowWriter(form), set()
    in_one_call, general = make_decoders(form, form)
    for _ in range(3000 if LONG else 300):
        count = chance.choice([1, 3, 130])
        items = bytearray(writer.items(with_points(draw_rows(chance, count))).buffer)
        items[chance.randrange(min(len(items), 300))] = chance.choice([0, 1, 127, 255, chance.randrange(256)])
        items = bytes(items[: chance.choice([None] * 9 + [-1])])
        count += chance.choice([0] * 9 + [1])
        batch = in_one_call(items, count)
        assert show(batch) == show(general(items, count))
        outcomes.add(batch is None)
    assert outcomes == {True, False}


def test_columns_that_a_version_lacks_are_added():
    sent = Format.of({"r": {"a": "int32", "gone": "string", "c": "string"}})
    wanted = Format.of({"r": {"new": "string", "a": "int64", "b": "float64", "c": "string"}})
    in_one_call, general = make_decoders(sent, wanted)
    items = RowWriter(sent).items([{"a": 1, "gone": "x", "c": "y"}] * 2).buffer.to_pybytes()
    assert show(in_one_call(items, 2)) == show(general(items, 2))
    assert in_one_call(items, 2).select(["a", "c"]).to_pylist() == [{"a": 1, "c": "y"}] * 2


def test_a_batch_holds_little_more_memory_than_its_values(form):
    in_one_call, _ = make_decoders(form, form)
    items = RowWriter(form).items(with_points(draw_rows(Random(5), 1000))).buffer.to_pybytes()
    before = pa.total_allocated_bytes()
    batch = in_one_call(items, 1000)
    assert pa.total_allocated_bytes() - before < 1.3 * batch.nbytes + 30_000


def assert_encodes_alike(encoder, batches):
    in_one_call = OneCallEncoder(encoder)
    for batch in batches:
        records, wanted = in_one_call.encode(batch), encoder.encode(batch)
        assert (bytes(records.items), records.offsets.tolist()) == (bytes(wanted.buffer), wanted.offsets.tolist())


def test_slices_of_nested_columns_are_encoded_as_by_the_general_encoder():
    chance = Random(3)
    encoder = format_to_encoder(Format.of(columns_to_record(SCHEMA, "r", "mask")), SCHEMA, wrap=True)
    batches = [pa.RecordBatch.from_pylist(draw_rows(chance, 50), SCHEMA) for _ in range(30)]
    # The fields of a structure may have an offset of their own, beside that of the structure.
    points = pa.StructArray.from_arrays([part[5:] for part in batches[0]["point"].flatten()], fields=list(POINT))
    batches.append(batches[1][5:].set_column(4, SCHEMA.field("point"), points))
    assert_encodes_alike(encoder, [batch[chance.randrange(20) : chance.randint(21, 50)] for batch in batches])


@COMPILED
@given(st.data())
def test_drawn_columns_are_encoded_and_decoded_as_by_the_general_ones(data):
    schema, rows = data.draw(arrow_rows.rows(nulls=True))
    form = record_to_format(columns_to_record(schema, "r", "mask"), data.draw(st.sampled_from(MACHINES)))
    batch = rows_to_batch(rows * 3, form)
    encoder = format_to_encoder(form, batch.schema, wrap=True)
    assert_encodes_alike(encoder, [batch, batch[1:], batch[2:3]])
    try:
        in_one_call, general = make_decoders(form, form)
    except NotImplementedError:
        return
    items = encoder.encode(batch).buffer.to_pybytes()
    assert show(in_one_call(items, len(batch))) == show(general(items, len(batch))) is not None


def test_the_encoder_says_which_batches_need_a_closer_look():
    schema = pa.schema({"n": pa.int64(), "text": pa.string()})
    encoder = OneCallEncoder(format_to_encoder(Format.of({"r": {"n": "int8", "text": "string"}}), schema))
    batch = pa.record_batch([[1, 2, 300, 4], ["plain", "é", "", "a\0"]], schema=schema)
    assert [encoder.encode(batch[at : at + 1]).may_be_unreadable for at in (0, 1, 0)] == [False, True, False]
    assert [encoder.encode(batch[at : at + 1]) for at in (2, 3)] == [None, None]
