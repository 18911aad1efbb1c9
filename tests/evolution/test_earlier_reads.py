"""A read gives the same values, whichever reads the process has made before."""

import math

import pbio_spark as pbio
from ecode.types import FLOAT64, INT32, Field, Notes, record


def store(path, type_, row):
    with pbio.open_writer(path, type_) as writer:
        writer.write(row)


def test_an_entry_of_transforms_applies_only_to_the_record_name_that_this_read_gives_it(tmp_path):
    fields = {"id": "int32", "cm": "float64"}
    second = pbio.Format.of({"gauge": fields})
    store(tmp_path / "1.ffs", {"gauge": {"n": "int32", "mm": "float64"}}, {"n": 1, "mm": 2.0})
    store(tmp_path / "2.ffs", second, {"id": 2, "cm": 4.0})
    store(tmp_path / "3.ffs", pbio.evolve(second, pbio.Format.of({"meter": fields}), changes={}), {"id": 3, "cm": 6.0})

    def read_millimetres(name):
        entries = [{"changes": {"n": "id"}}, {"changes": {"mm": "cm * 10"}, "formatName": name}]
        return pbio.read_arrow(tmp_path, transforms=entries)["mm"].to_pylist()

    assert read_millimetres("meter") == [2, None, None]
    assert read_millimetres("gauge") == [2, 40, 60]


def test_a_default_of_zero_keeps_its_sign_after_a_read_with_the_other_sign(tmp_path):
    for sign in (1, -1):
        offset = Field("offset", FLOAT64, Notes(default=math.copysign(0, sign)))
        old = pbio.Format.of(record("probe", [Field("n", INT32), offset]))
        new = pbio.evolve(old, pbio.Format.of({"probe": {"id": "int32"}}), changes={"n": "id", "offset": None})
        store(tmp_path / f"{sign}.ffs", new, {"id": 1})
        (row,) = pbio.read_arrow(tmp_path / f"{sign}.ffs", readerFormat="probe@1").to_pylist()
        assert math.copysign(1, row["offset"]) == sign


def test_a_channel_opens_with_a_default_of_zero_of_the_other_sign(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    for number, zero in enumerate([-0.0, 0.0]):
        type_ = {"probe": {"n": "int64", "offset": {"type": "float64", "default": zero}}}
        space.create_channel("probes", type_, exist_ok=True).submit({"n": number, "offset": 1.0})
    assert pbio.read_arrow(space.root, channel="probes")["n"].to_pylist() == [0, 1]
