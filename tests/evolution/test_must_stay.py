"""Right programs that a rule about version tags could easily break."""

import pyarrow as pa
import pyarrow.compute as pc
import pytest

import pbio_spark as pbio

FRACTIONS = {"node": {"load": "float64"}}
PERCENTAGES = pbio.evolve(FRACTIONS, FRACTIONS, changes={"load": "load / 100.0"})


@pytest.fixture
def space(tmp_path):
    return pbio.ChannelSpace.create(tmp_path / "space")


def create_evolved(space, name):
    """Create a channel that began with fractions, and now holds one event of 50 percent."""
    space.create_channel(name, FRACTIONS)
    space.evolve_channel(name, PERCENTAGES).submit({"load": 50.0})


def read_loads(path, **options):
    return pbio.read_arrow(path, **options)["load"].to_pylist()


@pytest.mark.parametrize("reader", ["node@2", PERCENTAGES.id.hex()], ids=["number", "ID"])
def test_a_bridge_that_rescales_stores_its_own_values_once_it_drops_the_tag(space, reader):
    create_evolved(space, "percentages")
    fractions = space.create_channel("fractions", FRACTIONS)

    table = pbio.read_arrow(space.root, channel="percentages", readerFormat=reader)
    with pytest.raises(pbio.PbioError, match="PBIO_TAG_CONFLICT"):
        fractions.submit(pa.table([pc.divide(table["load"], 100.0)], schema=table.schema))
    fractions.submit(table.set_column(0, "load", pc.divide(table["load"], 100.0)))

    assert read_loads(space.root, channel="fractions") == [0.5]
    with fractions.subscribe(start="earliest") as subscription:
        assert [event.values["load"] for event in subscription.events()] == [0.5]


@pytest.mark.parametrize("read", [pbio.read_arrow, pbio.scan])
def test_an_export_of_an_evolved_channel_keeps_its_version(space, tmp_path, read):
    create_evolved(space, "loads")
    pbio.write(read(space.root, channel="loads", readerFormat="node@2"), tmp_path / "export")
    assert [read_loads(tmp_path / "export", readerFormat=name) for name in ("record@1", "record@2")] == [[0.5], [50.0]]


@pytest.mark.parametrize("options", [{"channels": "north,south"}, {"channelPattern": ".*th"}], ids=["list", "pattern"])
def test_two_channels_that_have_both_evolved_are_read_in_one_meaning(space, options):
    create_evolved(space, "north")
    create_evolved(space, "south")
    assert read_loads(space.root, readerFormat="node@2", **options) == [50.0, 50.0]


@pytest.mark.parametrize("names_version", [False, True], ids=["no version", "number"])
def test_copies_of_two_record_names_with_equal_fields_share_one_format(tmp_path, names_version):
    for name, load in [("node", 0.25), ("router", 0.5)]:
        source = tmp_path / f"{name}.ffs"
        with pbio.open_writer(source, {name: {"load": "float64"}}) as writer:
            writer.write({"load": load})
        table = pbio.read_arrow(source, readerFormat=f"{name}@1" if names_version else None)
        pbio.write(table, tmp_path / "copies", mode="append")

    copies = pbio.read_arrow(tmp_path / "copies", metadataColumn="origin")
    assert len({origin["format_id"] for origin in copies["origin"].to_pylist()}) == 1
    assert sorted(read_loads(tmp_path / "copies", readerFormat="oldest")) == [0.25, 0.5]
