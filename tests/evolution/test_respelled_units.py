"""A unit that is only spelled anew changes nothing for readers and writers."""

import pyarrow as pa
import pytest

import pbio_spark as pbio


def station(unit, name="wind", type_="float64"):
    return {"station": {name: {"type": type_, "units": unit}}}


def write(folder, *formats):
    for number, format_ in enumerate(formats):
        with pbio.open_writer(folder / f"{number}.ffs", format_) as writer:
            writer.write({"wind": number})


@pytest.mark.parametrize("version", [None, "latest", "oldest", station("meter/second")])
def test_a_folder_with_two_spellings_has_one_column(tmp_path, version):
    write(tmp_path, station("m/s"), station("m s-1"))
    options = {"readerFormat": version} if version else {}
    assert pbio.read_arrow(tmp_path, **options).to_pydict() == {"wind": [0, 1]}


def test_units_of_equal_size_do_not_merge(tmp_path):
    write(tmp_path, station("Gy"), station("Sv"))
    with pytest.raises(pbio.PbioError) as refusal:
        pbio.read_arrow(tmp_path)
    assert refusal.value.code == "PBIO_CANNOT_MERGE"


def test_a_writer_and_a_channel_take_another_spelling(tmp_path):
    rows = pa.table([[5.0]], pa.schema([pa.field("wind", pa.float64(), metadata={"units": "m s-1"})]))
    with pbio.open_writer(tmp_path / "a.ffs", station("m/s")) as writer:
        writer.write(rows)
    assert pbio.read_arrow(tmp_path / "a.ffs")["wind"].to_pylist() == [5]
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("winds", station("m/s"))
    channel.submit(rows)
    with channel.subscribe(start="earliest") as subscription:
        assert [event.values["wind"] for event in subscription.events()] == [5]


def test_a_copy_between_two_spellings_is_inverted(tmp_path):
    write(tmp_path, station("m/s"))
    renamed = pbio.evolve(station("m/s"), station("m s-1", "speed"), "{ old.wind = new.speed; }")
    assert pbio.read_arrow(tmp_path, readerFormat=renamed)["speed"].to_pylist() == [0]


def test_a_step_that_scales_is_followed_between_two_spellings(tmp_path):
    write(tmp_path, station("m/s"), pbio.evolve(station("m/s"), station("m s-1"), changes={"wind": "wind * 2"}))
    assert pbio.read_arrow(tmp_path, readerFormat="oldest")["wind"].to_pylist() == [0, 2]


def test_a_step_between_two_spellings_has_the_id_that_1_3_0_gave_it():
    respelled = pbio.evolve(station("m/s"), station("m s-1"), changes={})
    assert respelled.transforms[0].upgrade == (("wind", "wind"),)
    assert respelled.id.hex() == "02000040a4920c9b2e1f5a44"
