"""A value beyond a reader's unsigned field arrives intact if its column holds it."""

import pyarrow as pa
import pytest

import pbio_spark as pbio

CODE = "PBIO_VALUE_BEYOND_TYPE"
NARROW = {"count": {"n": "uint8"}}
WIDE = pbio.evolve(NARROW, {"count": {"n": "uint16"}}, changes={})


def store(folder, type_, *rows):
    with pbio.open_writer(folder / "a.ffs", type_) as writer:
        for row in rows:
            writer.write(row)
    return folder / "a.ffs"


def from_file(folder, old, new, row):
    return pbio.read_arrow(store(folder, new, row, row), readerFormat=old, maxBatchBytes=1).to_pylist()[0]


def from_channel(folder, old, new, row):
    space = pbio.ChannelSpace.create(folder)
    space.create_channel("c", old)
    space.create_channel("c", new, exist_ok=True).submit(row)
    return pbio.read_arrow(folder, channel="c", readerFormat=old).to_pylist()[0]


def from_subscription(folder, old, new, row, *, live=False):
    space = pbio.ChannelSpace.create(folder)
    with space.create_channel("c", old, live=live).subscribe() as subscription:
        space.create_channel("c", new, live=live, exist_ok=True).submit(row)
        return next(iter(subscription.events(timeout=30))).values


def from_live_channel(*arguments):
    return from_subscription(*arguments, live=True)


def from_kafka(folder, old, new, row):
    return pbio.PbioDeserializer(folder, old)(pbio.PbioSerializer(new, folder)(row))


@pytest.mark.more
@pytest.mark.parametrize("read", [from_file, from_channel, from_subscription, from_live_channel, from_kafka])
@pytest.mark.parametrize(
    ("narrow", "wide", "beyond"),
    [
        (pa.uint8(), pa.uint16(), 300),
        (pa.uint32(), pa.int64(), -5),
        (pa.uint64(), pa.int64(), -1),
        (pa.list_(pa.struct({"a": "uint8"})), pa.list_(pa.struct({"a": "int16"})), [{"a": 1}, {"a": 256}]),
        (pa.map_("string", "uint8"), pa.map_("string", "int16"), {"a": -1}),
    ],
)
def test_a_value_beyond_the_type_arrives_intact(tmp_path, caplog, read, narrow, wide, beyond):
    old = pbio.Format.of(pa.schema({"n": narrow}))
    new = pbio.evolve(old, pa.schema({"n": wide}), changes={})
    delivered = read(tmp_path, old, new, {"n": beyond})["n"]
    assert (dict(delivered) if isinstance(beyond, dict) else delivered) == beyond
    assert CODE not in caplog.text


@pytest.mark.parametrize(("type_", "expression", "value"), [("int16", "m", 300), ("uint8", "m * 2", 150)])
def test_a_step_that_assigns_the_value_refuses_it(tmp_path, type_, expression, value):
    sender = pbio.evolve(NARROW, {"count": {"m": type_}}, changes={"n": expression})
    with pytest.raises(pbio.PbioError, match=CODE):
        pbio.read_arrow(store(tmp_path, sender, {"m": value}), readerFormat=NARROW)


def test_the_value_is_not_written_as_that_type(tmp_path):
    rows = pbio.scan(store(tmp_path, WIDE, {"n": 300}), readerFormat=NARROW)
    with pytest.raises(pbio.PbioError):
        pbio.write(rows, tmp_path / "copy", writeFormat=NARROW)
