"""An `upgrade` that is added to a shipped version fills the records of all older versions."""

import pytest

import pbio_spark as pbio
from morph import MorphError
from tests.hints.following import put, read


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def sample(key, temp="int16"):
    return {"sample": {key: "int32", "temp": temp}}


V1 = sample("pack")
V2 = pbio.evolve(V1, sample("id"), changes={"pack": "id"})
CHANGES, UPGRADE = {"temp": "temp[0]"}, {"temp": "{temp, temp}"}
ON_ARM = pbio.evolve(V1, pbio.Format.of(sample("id"), machine="arm"), changes={"pack": "id"})
CHAINED = pbio.evolve(V2, sample("id", "int16[2]"), changes=CHANGES)
SHIPPED = {
    "the same parent": CHAINED,
    "a parent of another machine": pbio.evolve(ON_ARM, sample("id", "int16[2]"), changes=CHANGES),
    "a direct step": pbio.evolve(V1, CHAINED, changes=CHANGES | {"pack": "id"}),
}
FILLED = [[1, 1], [2, 2], [3, 4]]


def put_all(shipped):
    put(V1, {"pack": 1, "temp": 1})
    put(V2, {"id": 2, "temp": 2}, path="in/2.ffs")
    put(shipped, {"id": 3, "temp": [3, 4]}, path="in/3.ffs")


@pytest.mark.parametrize("name", SHIPPED)
def test_it_fills_all_older_records(name):
    put_all(SHIPPED[name])
    with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
        read(readerFormat="sample@3")
    fixed = pbio.evolve(V2, SHIPPED[name], changes=CHANGES, upgrade=UPGRADE)
    assert read(readerFormat=fixed)["temp"] == FILLED
    put(fixed, {"id": 4, "temp": [5, 6]}, path="in/4.ffs")
    assert read(readerFormat="sample@3")["temp"] == [*FILLED, [5, 6]]
    assert read(readerFormat="sample@1")["temp"] == [1, 2, 3, 5]


def test_it_needs_no_changes_and_gives_the_id_of_one_call():
    whole = pbio.evolve(V2, CHAINED.record, changes=CHANGES, upgrade=UPGRADE)
    assert pbio.evolve(V2, CHAINED, upgrade=UPGRADE).id == whole.id
    with pytest.raises(MorphError, match="MORPH_TRANSFORMS_DISAGREE"):
        pbio.evolve(V2, CHAINED, changes={"temp": "temp[1]"}, upgrade=UPGRADE)


def test_one_that_replaces_an_inverse_is_a_second_program():
    put_all(CHAINED)
    put(pbio.evolve(V1, V2, upgrade={"id": "pack + 100"}), {"id": 4, "temp": 4}, path="in/4.ffs")
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        read(readerFormat="sample@2")


def test_a_channel_takes_the_amended_version():
    space = pbio.ChannelSpace.create("space")
    space.create_channel("c", V1).submit({"pack": 1, "temp": 1})
    space.evolve_channel("c", V2).submit({"id": 2, "temp": 2})
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_EVOLVE"):
        space.evolve_channel("c", CHAINED)
    channel = space.evolve_channel("c", pbio.evolve(V2, CHAINED, upgrade=UPGRADE))
    channel.submit({"id": 3, "temp": [3, 4]}, format=CHAINED)
    with channel.subscribe(start="earliest") as subscription:
        assert [event.values["temp"] for event in subscription.events()] == FILLED
