"""`arrays="numpy"` gives the values of lists as read-only arrays, however events travel."""

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.arrow.written import columns_to_record
from tests.channels.live.conftest import runtime

__all__ = ["runtime"]

TRACE = {
    "trace": {"id": "int64", "samples": "float64[]", "xyz": "int16[3]", "grid": "float32[2][2]", "tags": "string[]"}
}
any_channel = pytest.mark.parametrize("is_live", [True, False], ids=["live", "durable"])
any_size = pytest.mark.parametrize("size", [1, 70], ids=["single", "batch"])


def trace(n):
    return {"id": n, "samples": [n + 0.5] * n, "xyz": [n, -n, 1], "grid": [[n, 1], [2, 3]], "tags": ["a"]}


def describe(value):
    """Replace each array by its type and its numbers."""
    if isinstance(value, np.ndarray):
        assert not value.flags.writeable
        assert value.flags.aligned
        return value.dtype.name, value.tolist()
    if isinstance(value, dict):
        return {name: describe(part) for name, part in value.items()}
    return type(value)(map(describe, value)) if isinstance(value, list | tuple) else value


@pytest.mark.more
@any_channel
@any_size
@pytest.mark.parametrize("machine", ["native", "be32"])
def test_arrays_stay_valid_after_the_handler(space, is_live, size, machine):
    channel = space.create_channel("traces", TRACE, live=is_live)
    rows, kept = list(map(trace, range(3 * size))), []
    with channel.subscribe(kept.append, arrays="numpy") as arrays, channel.subscribe() as lists:
        for first in range(0, len(rows), size):
            channel.submit(rows[first : first + size], format=pbio.Format.of(TRACE, machine))
        arrays.run()
        assert [describe(event.values) for event in lists.events()] == rows
    for row, event in zip(rows, kept, strict=True):
        assert list(event.values) == list(row)
        assert describe(event.values) == row | {
            "samples": ("float64", row["samples"]),
            "xyz": ("int16", row["xyz"]),
            "grid": [("float32", line) for line in row["grid"]],
        }


@pytest.mark.more
@any_channel
@any_size
def test_nested_lists_become_arrays_unless_they_have_a_null(space, is_live, size):
    numbers = pa.list_(pa.int32())
    schema = pa.schema(
        {"top": numbers, "parts": pa.list_(pa.struct({"x": numbers})), "map": pa.map_(pa.string(), numbers)}
    )

    def nest(value):
        return {"top": value, "parts": [{"x": value}], "map": [("key", value)]}

    channel = space.create_channel("nested", columns_to_record(schema, "nested", "mask"), live=is_live)
    with channel.subscribe(arrays="numpy") as subscription:
        for sent, expected in (([1, 2], ("int32", [1, 2])), ([], ("int32", [])), ([1, None], [1, None]), (None, None)):
            channel.submit(pa.Table.from_pylist([nest(sent)] * size, schema))
            assert [describe(event.values) for event in subscription.events()] == [nest(expected)] * size


@pytest.mark.more
@any_channel
@any_size
def test_filtered_arrays_have_the_readers_type_and_can_be_submitted_again(space, is_live, size):
    channel = space.create_channel("traces", TRACE, live=is_live)
    wider = pbio.Format.of({"trace": {"id": "int64", "xyz": "int64[3]"}})
    copies = space.create_channel("copies", wider)
    with channel.subscribe({wider: None}, filter="{ return input.id % 2; }", arrays="numpy") as subscription:
        channel.submit(list(map(trace, range(size + 1))))
        rows = [event.values for event in subscription.events()]
    copies.submit(rows)
    copied = [event.values for event in copies.subscribe(start="earliest", arrays="numpy").events()]
    assert (
        describe(rows) == describe(copied) == [{"id": n, "xyz": ("int64", [n, -n, 1])} for n in range(1, size + 1, 2)]
    )


def test_another_word_is_refused(space):
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        space.create_channel("traces", TRACE).subscribe(arrays="np")
