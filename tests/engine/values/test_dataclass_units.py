"""An instance of a dataclass that states units is stored in the units of its writer."""

from dataclasses import field, make_dataclass
from math import inf

import pytest

import pbio_spark as pbio


def measured(unit, type_=float):
    return make_dataclass("parcel", [("mass", type_, field(metadata={"units": unit} if unit else {}))])


def through_file(folder, type_, row):
    with pbio.open_writer(folder / "a.ffs", type_) as writer:
        writer.write(row)
        writer.write([row])
    return pbio.read_arrow(folder / "a.ffs").to_pylist()


def publish(channel, row):
    channel.submit(row)
    channel.submit([row] * 300)
    with channel.sender() as sender:
        sender.send(row)


def through_channel(folder, type_, row):
    publish(channel := pbio.ChannelSpace.create(folder).create_channel("parcels", type_), row)
    return [event.values for event in channel.subscribe(start="earliest").events()]


def through_serializer(folder, type_, row):
    return [pbio.PbioDeserializer(str(folder))(pbio.PbioSerializer(type_, str(folder))(row))]


doors = pytest.mark.parametrize("door", [through_file, through_channel, through_serializer])


@pytest.mark.more
@doors
@pytest.mark.parametrize(
    ("type_", "row", "stored"),
    [
        (measured("kg"), measured("g")(1500.0), 1.5),
        (measured("kg"), measured("g", int)(1500), 1.5),
        (measured("kg"), measured("g")(inf), inf),
        (measured("kg"), measured(None)(2.0), 2.0),
        (measured("g", int), measured("kg")(1.1), 1100),
        (measured("degC", list[float]), measured("degF", list[float])([212.0, 32.0]), [100.0, 0.0]),
    ],
)
def test_numbers_are_converted(tmp_path, door, type_, row, stored):
    first, *others = door(tmp_path, type_, row)
    assert (first, others) == ({"mass": stored}, [first] * len(others))


@pytest.mark.more
@doors
def test_instances_inside_a_row_are_converted(tmp_path, door):
    kilos, given, stored = measured("kg"), measured("g")(500.0), {"mass": 0.5}
    truck = make_dataclass("truck", [("top", kilos), ("stacks", list[list[kilos]]), ("named", dict[str, kilos])])
    for row in door(tmp_path, truck, {"top": given, "stacks": [[given]], "named": {"a": given}}):
        assert (row["top"], row["stacks"], dict(row["named"])) == (stored, [[stored]], {"a": stored})


@doors
@pytest.mark.parametrize(("unit", "code"), [("s", "PBIO_INCOMPATIBLE_TYPE"), ("mg", "PBIO_BAD_VALUE")])
def test_what_cannot_be_converted_is_refused(tmp_path, door, unit, code):
    with pytest.raises(pbio.PbioError, match=code):
        door(tmp_path, measured("g", int), measured(unit, int)(1500))


def test_an_instance_means_the_version_with_its_units(tmp_path):
    crates, bottles, space = measured("crates"), measured("bottles"), pbio.ChannelSpace.create(tmp_path)
    old = space.create_channel("parcels", crates)
    new = space.evolve_channel("parcels", pbio.evolve(crates, bottles, changes={"mass": "mass / 12"}))
    publish(old, bottles(24.0))
    publish(new, crates(2.0))
    assert {event.values["mass"] for event in new.subscribe(start="earliest").events()} == {24.0}
