"""Two results of one step are one version if only one of them states a unit, or if they spell it differently."""

import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused


def trip(name, unit=None, **others):
    return {"trip": {"id": "int64", name: {"type": "float64", "units": unit} if unit else "float64", **others}}


FIRST = trip("way", "km")
STATED = pbio.evolve(FIRST, trip("distance", "km"), changes={"way": "distance"})
UNSTATED = pbio.evolve(FIRST, trip("distance"), changes={"way": "distance"})


def write(folder, *formats):
    """Each file has one record, whose fields all hold the file's number."""
    for number, format_ in enumerate(formats, 1):
        names = format_["trip"] if isinstance(format_, dict) else [field.name for field in format_.record.fields]
        with pbio.open_writer(folder / f"{number}.ffs", format_) as writer:
            writer.write(dict.fromkeys(names, number))


def read(folder, version, column):
    return pbio.read_arrow(folder, readerFormat=version).sort_by("id")[column].to_pylist()


@pytest.mark.parametrize("results", [(STATED, UNSTATED), (UNSTATED, STATED)])
def test_latest_is_the_result_that_states_the_unit(tmp_path, results):
    write(tmp_path, FIRST, *results)
    assert pbio.read_arrow(tmp_path, readerFormat="latest").schema.field("distance").metadata[b"units"] == b"km"
    for version in ("latest", "trip@2", STATED.id.hex(), UNSTATED.id.hex()):
        assert read(tmp_path, version, "distance") == [1, 2, 3]
    assert read(tmp_path, "trip@1", "way") == [1, 2, 3]
    refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat="trip@3")


def test_a_later_step_serves_both_results_and_old_numbers_stay(tmp_path):
    in_metres = pbio.evolve(STATED, trip("distance", "m"), changes={})
    write(tmp_path, FIRST, STATED, UNSTATED, in_metres)
    for version in (in_metres.id.hex(), "trip@3"):
        assert read(tmp_path, version, "distance") == [1000, 2000, 3000, 4]
    for version in (STATED.id.hex(), UNSTATED.id.hex()):
        assert read(tmp_path, version, "distance") == [1, 2, 3, 0.004]


def test_the_children_of_both_results_join_and_take_no_number_from_them(tmp_path):
    children = [
        pbio.evolve(STATED, trip("length", "km"), changes={"distance": "length"}),
        pbio.evolve(UNSTATED, trip("length"), changes={"distance": "length"}),
    ]
    write(tmp_path, FIRST, STATED, UNSTATED, *children)
    for version in ("latest", *(child.id.hex() for child in children)):
        assert read(tmp_path, version, "length") == [1, 2, 3, 4, 5]
    assert read(tmp_path, UNSTATED.id.hex(), "distance") == [1, 2, 3, 4, 5]
    refused("PBIO_UNSTABLE_NUMBER", tmp_path, readerFormat="trip@3")


def test_results_that_spell_a_unit_differently_are_one_version(tmp_path):
    write(tmp_path, FIRST, STATED, pbio.evolve(FIRST, trip("distance", "kilometer"), changes={"way": "distance"}))
    assert read(tmp_path, "latest", "distance") == [1, 2, 3]


@pytest.mark.parametrize(
    "results",
    [
        [STATED, pbio.evolve(FIRST, trip("distance"), changes={"way": "distance / 1000"})],
        [pbio.evolve(FIRST, trip("way", "km", fee=fee), changes={}) for fee in ("float64", "float32")],
        [
            pbio.evolve(FIRST, trip("way", "km", fee={"type": "float64", **notes}), changes={})
            for notes in ({}, {"units": "EUR"}, {"units": "USD"})
        ],
    ],
    ids=["other programs", "other types", "two units"],
)
def test_other_results_stay_branches(tmp_path, results):
    write(tmp_path, FIRST, *results)
    with pytest.raises(pbio.PbioError) as refusal:
        pbio.read_arrow(tmp_path, readerFormat="latest")
    assert refusal.value.code == "PBIO_SEVERAL_FORMATS"
