"""A doubt about an entry of `transforms` stops only the reads that take its expression."""

import json
import re
from decimal import Decimal

import pytest

import pbio_spark as pbio
from tests.entries.test_suspect_code import write


def frame(name, *members, **more):
    state = {"type": "enumeration32", "symbols": {member: number for number, member in enumerate(members)}}
    return {"frame": {name: "float32", "state": state, **more}}


OLD, NEW = frame("rh", "IDLE", "RUN"), frame("humidity", "IDLE", "RUN", "CHARGING")


@pytest.fixture(params=["short", "with types"])
def read(request, tmp_path):
    """Reads the files under strict=all, with one entry in either form."""

    def read_(old, new, entry, pattern="*.ffs", **options):
        entry = entry if request.param == "short" else {"from": new, "to": old, **entry}
        return pbio.read_arrow(tmp_path / pattern, transforms=[entry], strict="all", **options).to_pydict()

    return read_


@pytest.mark.more
def test_a_new_member_is_a_doubt_only_on_the_way_to_the_old_enumeration(tmp_path, read):
    write(tmp_path / "1.ffs", OLD, {"rh": 40.0, "state": "RUN"})
    write(tmp_path / "2.ffs", NEW, {"humidity": 41.0, "state": "CHARGING"})
    entry = {"changes": {"rh": "humidity"}}
    assert read(OLD, NEW, entry, readerFormat=NEW) == {"humidity": [40, 41], "state": ["RUN", "CHARGING"]}
    assert read(OLD, NEW, entry, readerFormat=OLD, columns=["rh"]) == {"rh": [40, 41]}
    assert read(OLD, NEW, entry, "1.ffs", readerFormat=OLD) == {"rh": [40], "state": ["RUN"]}
    for options in ({}, {"columns": ["rh"], "predicate": "state = 'RUN'"}):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
            read(OLD, NEW, entry, readerFormat=OLD, **options)

    (expression,) = re.findall("such as '(.*)'", caught.value.hint)
    mended = {"from": NEW, "to": OLD, "changes": {"rh": "humidity", "state": expression}}
    assert read(OLD, NEW, mended, readerFormat=OLD) == {"rh": [40, 41], "state": ["RUN", "IDLE"]}


def test_a_wrong_unit_is_a_doubt_for_its_column_and_its_direction(tmp_path, read):
    old = {"trip": {"id": "int32", "place": "spot"}, "spot": {"way": {"type": "float64", "units": "km"}}}
    new = {"trip": {"id": "int32", "length": {"type": "float64", "units": "m"}}}
    write(tmp_path / "1.ffs", old, {"id": 1, "place": {"way": 2.0}})
    write(tmp_path / "2.ffs", new, {"id": 2, "length": 500.0})
    entry = {"changes": {"place.way": "length + length"}}
    assert read(old, new, entry, readerFormat=old, columns=["id"]) == {"id": [1, 2]}
    for column in ("place", "place.way"):
        with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
            read(old, new, entry, readerFormat=old, columns=[column])

    entry = {"changes": {"place.way": "length / 1000"}, "upgrade": {"length": "place.way + place.way"}}
    assert read(old, new, entry, readerFormat=old)["place"] == [{"way": 2}, {"way": 0.5}]
    with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
        read(old, new, entry, readerFormat=new)


def test_a_doubtful_expression_is_one_for_the_readers_of_its_inverse(tmp_path, read):
    old, new = ({"sale": {"id": "int32", name: "decimal(9,2)"}} for name in ("gross", "net"))
    write(tmp_path / "1.ffs", old, {"id": 1, "gross": Decimal("7.00")})
    write(tmp_path / "2.ffs", new, {"id": 2, "net": Decimal("3.00")})
    entry = {"changes": {"gross": "net + 5"}}
    assert read(old, new, entry, readerFormat=new, columns=["id"]) == {"id": [1, 2]}
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        read(old, new, entry, readerFormat=new)


@pytest.mark.parametrize(("wanted", "temps"), [("degF", [212, 68]), ("degC", [100, 20])])
def test_the_entry_in_the_hint_converts_a_unit(tmp_path, wanted, temps):
    versions = {unit: {"s": {"temp": {"type": "float64", "units": unit}}} for unit in ("degF", "degC")}
    write(tmp_path / "1.ffs", versions["degF"], {"temp": 212.0})
    write(tmp_path / "2.ffs", versions["degC"], {"temp": 20.0})
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED") as caught:
        pbio.read_arrow(tmp_path, readerFormat=versions[wanted])
    entries = json.loads(re.findall(r"\[.*\]", caught.value.hint)[0])
    table = pbio.read_arrow(tmp_path, readerFormat=versions[wanted], transforms=entries, strict="all")
    assert table["temp"].to_pylist() == pytest.approx(temps)
