"""What programs and people get from errors and warnings: their classes, their codes, and the names in their text."""

import errno
import logging
import pickle
import shutil

import pyarrow as pa
import pytest

import morph
import pbio_spark as pbio
from pbio_spark.base.text import LOGGERS

ROW = {"row": {"x": "int64"}}
MISSING = {
    "file": lambda path: pbio.scan(f"{path}.ffs"),
    "folder": lambda path: list(pbio.read(path)),
    "glob": lambda path: pbio.read_arrow(f"{path}/*.ffs"),
    "formats": pbio.read_formats,
    "describe": pbio.describe,
    "bp5": pbio.read_bp5,
    "space": pbio.ChannelSpace.open,
    "channel": lambda path: pbio.read_arrow(path, channel="c"),
    "header": lambda path: pbio.read_arrow(__file__, cHeader=f"{path}.h", cStruct="row"),
    "folder of a file": lambda path: pbio.FileWriter(f"{path}/a.ffs"),
    "format to write": lambda path: pbio.write(pa.table({"x": [1]}), f"{path}-out", writeFormat=f"{path}.ffs"),
    "key": lambda path: pbio.LiveTcp("127.0.0.1", key=path).keys(),
}


def write(path, type_, value):
    with pbio.open_writer(path, type_) as writer:
        writer.write({"x": value})


@pytest.mark.parametrize("call", MISSING.values(), ids=MISSING)
def test_a_missing_path_is_a_file_not_found_error_also_after_pickling(tmp_path, call):
    with pytest.raises(pbio.PbioError) as raised:
        call(str(tmp_path / "absent"))
    error = pickle.loads(pickle.dumps(raised.value))
    assert isinstance(error, FileNotFoundError)
    assert (str(error), error.errno, error.filename) == (str(raised.value), errno.ENOENT, raised.value.file)


def test_a_removed_space_is_not_taken_for_a_missing_file_of_it(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    shutil.rmtree(tmp_path / "space")
    with pytest.raises(FileNotFoundError, match="PBIO_NO_SPACE"):
        space.channels()


def test_a_loop_of_links_is_not_ignored_as_a_missing_file(tmp_path):
    (tmp_path / "a.ffs").symlink_to("a.ffs")
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND") as raised:
        pbio.read_arrow(tmp_path / "a.ffs", ignoreMissingFiles=True)
    assert not isinstance(raised.value, OSError)


def test_the_base_of_errors_catches_a_typo_in_changes():
    with pytest.raises(pbio.CodedError) as raised:
        pbio.evolve(ROW, {"row": {"count": "int64"}}, changes={"x": "cuont"})
    assert raised.value.code.startswith("MORPH_")


def test_warnings_have_their_codes(tmp_path, caplog):
    write(tmp_path / "a.ffs", ROW, 1)
    write(tmp_path / "b.ffs", ROW, 2)
    (tmp_path / "c.ffs").write_text("these are no records")
    schema = pa.schema({"x": pa.int64(), "y": pa.int64()})
    pbio.read_arrow(tmp_path, schema=schema, ignoreCorruptFiles=True, onUnfilled="warn")
    assert {record.code for record in caplog.records} == {"PBIO_NOT_FFS", "PBIO_UNFILLED"}


@pytest.mark.parametrize("name", LOGGERS)
def test_a_notice_without_a_code_has_the_attribute_too(name, caplog):
    logging.getLogger(name).warning("%s", "a notice")
    assert caplog.records[0].code is None


@pytest.mark.parametrize(
    ("declared", "value"),
    [("timestamp", "2024-03-01T12:00:00Z"), ("date[]", []), ("decimal(38,18)", "1.5"), ("binary", b"a")],
)
def test_messages_name_the_declared_type(tmp_path, declared, value):
    own, other = {"row": {"x": declared}}, {"row": {"x": "boolean[2][2]"}}
    write(tmp_path / "a.ffs", own, value)
    write(tmp_path / "b.ffs", other, [[True, True]] * 2)
    space = pbio.ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("c", own)
    for call in (
        lambda: pbio.read_arrow(tmp_path / "*.ffs"),
        lambda: pbio.read_arrow(tmp_path / "a.ffs", schema=pa.schema({"x": pa.bool_()})),
        lambda: pbio.write(pa.table({"x": [True]}), tmp_path / "out", writeFormat=own),
        lambda: channel.submit(pa.table({"y": [True]})),
    ):
        with pytest.raises(pbio.PbioError) as raised:
            call()
        assert declared in raised.value.reason
        assert f"({declared}" not in raised.value.reason
    assert f"x: {declared} -> " in str(morph.edit_script(*map(pbio.parse_record, (own, other))))


@pytest.mark.parametrize(
    ("declared", "value"),
    [("timestamp", "noon"), ("timestamp_ntz", "noon"), ("date", "today"), ("decimal(4,2)", 100), ("float32", 1e300)],
)
def test_a_bad_value_and_a_bad_predicate_name_the_declared_type(tmp_path, declared, value):
    with pytest.raises(pbio.PbioError) as of_value:
        write(tmp_path / "a.ffs", {"row": {"x": declared}}, value)
    pbio.open_writer(tmp_path / "b.ffs", {"row": {"x": declared}}).close()
    with pytest.raises(pbio.PbioError) as of_predicate:
        pbio.read_arrow(tmp_path / "b.ffs", predicate="x > true")
    for raised in of_value, of_predicate:
        assert declared in raised.value.reason.replace(":", "").split()


def test_a_step_names_the_declared_type_that_cannot_hold_a_value(tmp_path):
    old = {"row": {"x": "decimal(18,6)"}}
    write(tmp_path / "b.ffs", pbio.evolve(old, {"row": {"x": "float64"}}, changes={}), 1e30)
    with pytest.raises(pbio.PbioError, match=r"x \(decimal\(18,6\)\) cannot hold"):
        pbio.read_arrow(tmp_path / "b.ffs", readerFormat="oldest")


@pytest.mark.parametrize("is_linked", [False, True])
def test_a_change_of_unit_is_shown_under_one_label(tmp_path, is_linked):
    old, new = ({"row": {"x": {"type": "float64", "units": unit}}} for unit in ("degF", "degC"))
    write(tmp_path / "a.ffs", old, 68.0)
    write(tmp_path / "b.ffs", pbio.evolve(old, new, changes={}) if is_linked else new, 20.0)
    description = pbio.describe(tmp_path)
    for text in (f"{description}{description.findings}", description._repr_html_()):
        assert [label for label in ("other unit", "other scale", "rescaled") if label in text] == ["other unit"]
    assert ("x = x * 1.8 + 32" in repr(description.changes)) == is_linked
    for_programs = [row["change"] for row in description.changes] + [row["finding"] for row in description.findings]
    assert for_programs == ["other unit", "rescaled" if is_linked else "other scale"]
