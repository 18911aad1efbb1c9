"""`changes` in the option `transforms`, and what rejections say of them."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.formats.test_evolve_changes import V1, V2

OLD_ROW = {"id": 1, "rh": 0.5, "temp": 212.0}
NEW_ROW = {"id": 1, "humidity": 0.5, "temp": 100.0, "site": "roof"}
SCHEMA = pa.schema([pa.field("ms", pa.int64(), nullable=False)])


def write(path, type_, row, **options):
    with pbio.open_writer(path, type_, **options) as writer:
        writer.write(row)
    return writer.format


@pytest.mark.more
def test_the_readers_own_changes_serve_both_directions(tmp_path) -> None:
    write(tmp_path / "1.ffs", V1, OLD_ROW)
    write(tmp_path / "2.ffs", V2, NEW_ROW)
    transforms = [{"from": V2, "to": V1, "changes": {"rh": "humidity"}, "upgrade": {"site": '"roof"'}}]
    assert pbio.read_arrow(tmp_path, readerFormat=V1, transforms=transforms).to_pylist() == [OLD_ROW] * 2
    assert pbio.read_arrow(tmp_path, readerFormat=V2, transforms=transforms).to_pylist() == [NEW_ROW] * 2
    assert pbio.read_arrow(tmp_path / "1.ffs", readerFormat=V2, transforms=transforms).to_pylist() == [NEW_ROW]


@pytest.mark.more
def test_a_writer_attaches_changes(tmp_path) -> None:
    old = {"T": {"s": "long"}}
    transforms = [{"to": old, "changes": {"s": "ms / 1000"}, "upgrade": {"ms": "s * 1000"}}]
    form = write(tmp_path / "2.ffs", SCHEMA, {"ms": 5000}, transforms=transforms, formatName="T")
    write(tmp_path / "1.ffs", old, {"s": 2})
    assert pbio.read_arrow(tmp_path, readerFormat=old).to_pylist() == [{"s": 2}, {"s": 5}]
    assert pbio.read_arrow(tmp_path, readerFormat=form.record).to_pylist() == [{"ms": 2000}, {"ms": 5000}]


def test_a_rejection_names_the_version_and_the_changes_that_mend_it(tmp_path) -> None:
    write(tmp_path / "1.ffs", V1, OLD_ROW)
    form = write(tmp_path / "2.ffs", V2, NEW_ROW)
    with pytest.raises(pbio.PbioError, match="sensor@2 is rejected") as caught:
        pbio.read_arrow(tmp_path, readerFormat=V1)
    assert form.id.hex() not in caught.value.reason
    assert "from sensor@2 to sensor" in caught.value.hint
    changes, _ = json.JSONDecoder().raw_decode(caught.value.hint.partition('"changes": ')[2])
    assert changes == {"rh": "humidity"}
    transforms = [{"from": form.id.hex(), "to": V1, "changes": {"rh": "humidity"}}]
    assert pbio.read_arrow(tmp_path, readerFormat=V1, transforms=transforms).to_pylist() == [OLD_ROW] * 2


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"changes": {}}, "PBIO_BAD_PROGRAM.* is wrong: nothing fills the old field 'rh'"),
        ({"changes": {"rh": 1}}, "'changes' must be a JSON object of strings and nulls"),
        ({"upgrade": {}}, "'changes' or 'ecode' is missing"),
    ],
)
def test_mistakes(tmp_path, given, message) -> None:
    write(tmp_path / "2.ffs", V2, NEW_ROW)
    with pytest.raises(pbio.PbioError, match=message):
        pbio.read_arrow(tmp_path, readerFormat=V1, transforms=[{"from": V2, "to": V1, **given}])


@pytest.mark.parametrize(
    ("names", "error"),
    [
        (["Old.ecode", "._Old.ecode", "Old.ecode.bak", "README"], None),
        (["Old.ECODE", "Old.ECODE.bak"], None),
        (["Old.ecode.txt"], "rename it to Old.ecode"),
        (["Old.c"], "none of the files"),
    ],
)
def test_a_folder_of_programs_is_used_or_refused(tmp_path, names, error) -> None:
    for name in ("programs", "store"):
        (tmp_path / name).mkdir()
    pbio.FolderStore(str(tmp_path / "store")).put(pbio.Format.of(pbio.parse_record({"Old": {"s": "long"}})))
    for name in names:
        (tmp_path / "programs" / name).write_text("\0" if name.startswith(".") else "{ old.s = new.ms / 1000; }")
    options = {"transforms": tmp_path / "programs", "formatStore": tmp_path / "store"}
    if error is None:
        assert len(write(tmp_path / "a.ffs", SCHEMA, {"ms": 1}, **options).transforms) == 1
    else:
        with pytest.raises(pbio.PbioError, match=error):
            write(tmp_path / "a.ffs", SCHEMA, {"ms": 1}, **options)
