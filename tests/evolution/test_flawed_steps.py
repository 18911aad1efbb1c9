"""A read that needs a stored step which cannot run is an error. All other reads of its records work."""

from dataclasses import replace

import pytest

import pbio_spark as pbio
from pbio_spark.formats.evolve import with_transforms
from tests.hints.following import put, read

OLD = pbio.Format.of({"p": {"id": "int32", "x": "int32"}})
PROGRAMS = {
    "state": "{ static int sum; sum += new.$; old.id = new.id; old.x = sum; }",
    "unknown function": "{ /* id */ old.id = new.id; old.x = calibrate(new.$, new.id); }",
}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def ship(old, name, program):
    """Return a version with any text as its step, as a sender in C can make it."""
    new = pbio.Format.of({"p": {"id": "int32", name: "int32", "gain": "int32"}})
    (step,) = pbio.evolve(old, new, changes={"x": f"{name} * gain"}).transforms
    return with_transforms(new, [replace(step, ecode=program.replace("$", name))], (old, *old.history))


@pytest.mark.parametrize("name", ["x", "raw"])
@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_only_a_read_that_needs_the_step_fails(name, program):
    new = ship(OLD, name, program)
    put(new, {"id": 1, name: 5, "gain": 2})
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_PROGRAM.*'x' needs the step from p@2 to p@1"):
        read(readerFormat=OLD)
    assert read(readerFormat=OLD, columns=["id"]) == {"id": [1]}
    assert read(readerFormat=new) == {"id": [1], name: [5], "gain": [2]}
    entry = {"from": "p@2", "to": "p@1", "ecode": f"{{ old.id = new.id; old.x = new.{name} * new.gain; }}"}
    assert read(readerFormat=OLD, transforms=[entry]) == {"id": [1], "x": [10]}


@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_a_column_that_a_further_step_makes_of_the_field_fails_too(program):
    first = pbio.Format.of({"p": {"id": "int32", "level": "int32"}})
    new = ship(pbio.evolve(first, OLD, changes={"level": "x"}), "raw", program)
    put(first, {"id": 1, "level": 3}, path="in/0.ffs")
    put(new, {"id": 2, "raw": 5, "gain": 2})
    for options in ({"readerFormat": first}, {}):
        with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_PROGRAM.*'level' needs the step"):
            read(**options)
    assert read(columns=["raw"]) == {"raw": [None, 5]}


def test_a_newer_reader_gets_no_value_past_a_step_that_does_not_compile():
    new = ship(OLD, "x", PROGRAMS["unknown function"])
    put(OLD, {"id": 1, "x": 10})
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PROGRAM"):
        read(readerFormat=new)
