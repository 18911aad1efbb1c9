"""No column holds two units, and notes survive every spelling of a type."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pb


def in_unit(unit, **more):
    return pb.Format.of(pb.parse_record({"r": {"id": "int", "x": {"type": "double", "units": unit}, **more}}))


def column(name="x", unit=None):
    return pa.schema([pa.field(name, pa.float64(), metadata=unit and {"units": unit})])


KILO, BARE = in_unit("kPa"), in_unit("Pa")
PLAIN = pb.evolve(KILO, BARE, "{ old.id = new.id; old.x = new.x / 1000; }")
UNSTATED = in_unit(None).record
READERS = [
    {"readerFormat": KILO.id.hex()},
    {"readerFormat": KILO.record},
    {"readerFormat": UNSTATED},
    {"readerFormat": KILO.record, "filter": "{ return input.x < 3; }"},
    {"schema": column()},
    {"schema": column("X", "kPa")},
    {"schema": column("pressure", "kPa"), "fieldAliases": {"pressure": "x"}},
    {"schema": column("pressure"), "fieldAliases": {"pressure": "x"}},
]
NAMING_NO_UNIT = 2, 4, 7


def save(path, form, x, **more):
    with pb.open_writer(path, form, beside=[KILO] if form.transforms else []) as writer:
        writer.write({"id": 1, "x": x, **more})
    return path


def refused(code):
    return pytest.raises(pb.PbioError, match=rf"(?s)(?=.*\bPa\b)(?=.*\bkPa\b).*PBIO_({code})")


@pytest.mark.more
@pytest.mark.parametrize("number", range(len(READERS)))
def test_a_transform_converts_or_the_read_is_refused(tmp_path, number):
    reader = READERS[number]
    save(tmp_path / "2.ffs", KILO, 2.0)
    save(tmp_path / "1.ffs", PLAIN, 2000.0)
    if number in NAMING_NO_UNIT:
        with refused("TWO_MEANINGS"):
            pb.read_arrow(tmp_path, **reader)
    else:
        assert pb.read_arrow(tmp_path, **reader).columns[-1].to_pylist() == [2.0, 2.0]
    save(tmp_path / "1.ffs", BARE, 2000.0)
    with refused("REJECTED|INCOMPATIBLE_TYPE"):
        pb.read_arrow(tmp_path, **reader)
    assert pb.read_arrow(tmp_path, schema=pa.schema([("id", pa.int32())])).num_rows == 2


def test_the_unit_of_a_field_that_is_not_read_does_not_matter(tmp_path):
    assert list(pb.read(save(tmp_path / "a", BARE, 1.0), readerFormat=KILO.record, columns=["id"])) == [{"id": 1}]


def test_a_transform_to_a_type_without_units_is_not_bypassed(tmp_path):
    save(tmp_path / "1", in_unit(None), 2.0)
    save(tmp_path / "2", pb.evolve(in_unit(None), BARE, PLAIN.transforms[0].ecode), 2000.0)
    assert pb.read_arrow(tmp_path, readerFormat=UNSTATED)["x"].to_pylist() == [2.0, 2.0]


def test_the_transform_of_a_reader_converts_to_the_version_that_it_names(tmp_path):
    save(tmp_path / "1", BARE, 2000.0), save(tmp_path / "2", KILO, 2.0)
    own = [{"from": BARE, "to": KILO, "ecode": PLAIN.transforms[0].ecode}]
    assert pb.read_arrow(tmp_path, readerFormat=KILO, transforms=own)["x"].to_pylist() == [2.0, 2.0]
    with refused("TWO_MEANINGS"):
        pb.read_arrow(tmp_path, schema=column(), transforms=own)


def test_one_writer_does_not_mix_units_in_a_field_without_one(tmp_path, pbio):
    paths = save(tmp_path / "1", BARE, 2000.0), save(tmp_path / "2", KILO, 2.0)
    pb.ChannelSpace.create(tmp_path / "space").create_channel("c", UNSTATED)
    assert "PBIO_INCOMPATIBLE_TYPE" in pbio("space", "publish", tmp_path / "space", "c", *paths).err
    with pb.open_writer(tmp_path / "3", UNSTATED) as writer:
        writer.write(pb.read_arrow(paths[0]))
        with refused("INCOMPATIBLE_TYPE"):
            writer.write(pb.read_arrow(paths[1]))


def test_an_alias_does_not_join_nested_fields_of_two_units(tmp_path):
    for name, unit in (("a", "kPa"), ("b", "Pa")):
        type_ = {"r": {"parts": "part[]"}, "part": {name: {"type": "double", "units": unit}}}
        with pb.open_writer(tmp_path / name, type_) as writer:
            writer.write({"parts": [{name: 1.0}]})
    with refused("INCOMPATIBLE_TYPE"):
        pb.read_arrow(tmp_path, fieldAliases={"parts.a": "b"})


def test_a_reader_without_units_is_refused_where_they_have_changed(tmp_path):
    channel = pb.ChannelSpace.create(tmp_path).create_channel("c", KILO)
    channel.submit({"id": 1, "x": 2000.0}, format=PLAIN)
    with refused("TWO_MEANINGS"):
        list(channel.subscribe({UNSTATED: print}, start="earliest").events())
    assert [one.values["x"] for one in channel.subscribe(start="earliest").events()] == [2.0]
    read = pb.PbioDeserializer(channel.space.formats, UNSTATED)
    with refused("TWO_MEANINGS"):
        [read(pb.encode(form, {"id": 1, "x": x})) for form, x in ((KILO, 2.0), (PLAIN, 2000.0))]


def test_columns_are_not_written_to_fields_of_another_unit(tmp_path, pbio):
    kilo, bare = (pb.read_arrow(save(tmp_path / "a.ffs", form, 2.0)) for form in (KILO, BARE))
    channel = pb.ChannelSpace.create(tmp_path / "space").create_channel("c", KILO)
    with pb.open_writer(tmp_path / "b.ffs", KILO) as writer:
        for write in (writer.write, channel.submit):
            write(kilo)  # whose encoder is cached
            with refused("INCOMPATIBLE_TYPE"):
                write(bare)
    assert "PBIO_INCOMPATIBLE_TYPE" in pbio("space", "publish", tmp_path / "space", "c", tmp_path / "a.ffs").err
    assert channel.info.events == 1


def test_notes_survive_json_arrow_and_spark(tmp_path):
    from pbio_spark.functions import schema_of_pbio

    notes = {"units": "°C", "accuracy": "0.1", "default": 1.5, "weight": 2.0}
    colour = {"type": "enumeration32", "symbols": {"red": 0, "green": 5}}
    type_ = {"r": {"x": {"type": "float64", **notes}, "colour": colour}}
    assert json.loads(pb.record_to_json(pb.parse_record(type_))) == type_
    with pb.open_writer(tmp_path / "a.ffs", type_) as writer:
        writer.write({"x": 1.0, "colour": "green"})
    space = pb.ChannelSpace.create(tmp_path / "space")
    for name, schema in (("a", pb.read_arrow(tmp_path / "a.ffs").schema), ("b", schema_of_pbio([writer.format]))):
        assert space.create_channel(name, schema).format.record.fields[0].notes == pb.Notes(**notes, null_bit=0)
    with pytest.raises(pb.PbioError, match=r"(?s)PBIO_BAD_TYPE.*'units'"):
        pb.parse_record({"r": {"x": {"type": "double", "unit": "K"}}})


def test_a_channel_that_took_no_notes_from_its_schema_still_exists(tmp_path):
    space = pb.ChannelSpace.create(tmp_path)
    assert space.create_channel("c", column()).id == space.create_channel("c", column(unit="K"), exist_ok=True).id


@pytest.mark.parametrize(("form", "x"), [(BARE, 1.0), (in_unit(None, x="string"), "a")], ids=["unit", "type"])
def test_match_refuses_what_a_read_refuses(tmp_path, pbio, form, x):
    old, new = save(tmp_path / "1.ffs", KILO, 1.0), save(tmp_path / "2.ffs", form, x)
    ran = pbio("match", new, old, "--explain")
    assert (ran.code, "null" in ran.out) == (1, False)
    with pytest.raises(pb.PbioError):
        pb.read_arrow(new, readerFormat=KILO.record)


def test_a_subscriber_must_accept_that_a_transform_leaves_fields_null(tmp_path):
    own = in_unit("kPa", y="int")
    channel = pb.ChannelSpace.create(tmp_path).create_channel("c", own)
    channel.submit({"id": 1, "x": 1.0}, format=pb.evolve(own, BARE, "{ old.id = new.id; }"))
    with pytest.raises(pb.PbioError, match="PBIO_UNFILLED"):
        list(channel.subscribe(start="earliest").events())
    events = channel.subscribe(start="earliest", on_unfilled="ignore").events()
    assert [one.values for one in events] == [{"id": 1, "x": None, "y": None}]
