"""Text that people save is read in one way, within limits; text that is written stays text; long files are streamed."""

import json
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb
from pbio_spark.connectors.gateways.config import read_config

OLD = pb.Format.of(pb.parse_record({"r": {"s": "string"}}))


def lines(folder, save, pbio):
    ran = pbio("convert", save("a.jsonl", '{"s": "a"}\n\n{"s": "Küche"}\n'), "-o", folder / "a.ffs")
    return ran.err or list(pb.read(folder / "a.ffs"))[1]["s"]


def type_(folder, save, pbio):
    space, path = pb.ChannelSpace.create(folder / "space"), save("a.json", '{"r":\n{"Küche": "int"}}')
    ran = pbio("space", "create", space.root, "c", "--type", f"@{path}")
    return ran.err or space.channel("c").format.record.fields[0].name


def transform(folder, save, pbio):
    pb.FolderStore(folder).put(OLD)
    save(f"{OLD.id.hex()}.ecode", '{ // a comment\n old.s = "Küche"; }')
    options = {"formatName": "r", "formatStore": folder, "transforms": folder}
    with pb.open_writer(folder / "a.ffs", pa.schema([("n", pa.int64())]), **options) as writer:
        writer.write({"n": 1})
    return next(pb.read(folder / "a.ffs", readerFormat=OLD.record))["s"]


def configuration(folder, save, pbio):
    return read_config(str(save("a.toml", '[grid]\narchive = "Küche"\n'))).grid.archive


@pytest.mark.more
@pytest.mark.parametrize("reader", [lines, type_, transform, configuration])
@pytest.mark.parametrize(
    ("encoding", "mark", "end", "named"),
    [
        ("utf-8", "", "\r", None),
        ("utf-8", "\ufeff", "\r\n", None),
        ("utf-16-le", "\ufeff", "\r\n", None),
        ("utf-16-be", "\ufeff", "\n", None),
        ("utf-32-le", "\ufeff", "\n", None),
        ("utf-16-le", "", "\n", "UTF-16"),
        ("cp1252", "", "\n", "Windows-1252"),
    ],
)
def test_text_is_read_or_its_encoding_is_named(tmp_path, pbio, reader, encoding, mark, end, named):
    def save(name, text):
        (tmp_path / name).write_text(mark + text, encoding, newline=end)
        return tmp_path / name

    try:
        found = reader(tmp_path, save, pbio)
    except pb.PbioError as error:
        found = str(error)
    assert found == "Küche" if named is None else found.startswith("[PBIO_") and named in found


@pytest.mark.parametrize(
    ("text", "type_", "code"),
    [
        ('{"a":' * 101 + "1" + "}" * 101, None, "PBIO_BAD_VALUE"),
        ('{"a":' * 99 + "1" + "}" * 99, None, "PBIO_SCHEMA_TOO_LARGE"),
        ('{"a": "' + "x" * 20_000 + '"}', None, "PBIO_BAD_VALUE"),
        ('{"a": 1e99999999999999999999}', None, "PBIO_BAD_VALUE"),
        ("".join(f'{{"k{n}": 1}}\n' for n in range(20_000)), None, "PBIO_SCHEMA_TOO_LARGE"),
        ('{"a": "x"}', '{"r": {"a": "char[2000000000]"}}', "PBIO_RECORD_TOO_LARGE"),
        ("{}", "[" * 5000, "PBIO_BAD_TYPE"),
    ],
    ids=range(7),
)
def test_limits(tmp_path, pbio, monkeypatch, text, type_, code):
    monkeypatch.setattr("ecode.support.text.LONGEST", 10_000)
    (tmp_path / "a.jsonl").write_text(text)
    ran = pbio("convert", tmp_path / "a.jsonl", "-o", tmp_path / "a.ffs", *(["--type", type_] if type_ else []))
    assert (ran.code, ran.err.partition("]")[0]) == (1, f"[{code}")


@pytest.mark.more
def test_cat_shows_decimals_and_no_control_characters(tmp_path, pbio):
    row = {"s": "ü\x9b\x7f\u202e", "d": Decimal("19.99"), "wide": [Decimal(f"-{'9' * 36}.01")]}
    with pb.open_writer(tmp_path / "a", {"r": {"s": "string", "d": "decimal(9,2)", "wide": "decimal(38,2)[1]"}}) as out:
        out.write(row)
    line = pbio("cat", "--json", tmp_path).out.strip()
    assert line.isprintable()
    assert json.loads(line, parse_float=Decimal)["value"] == row


def test_small_files_share_a_row_group(tmp_path, pbio):
    names = [f"{n:03}" for n in range(150)]
    for name in names:
        with pb.FileWriter(tmp_path / name) as writer:
            writer.data(OLD, {"s": name})
    pbio("convert", tmp_path, "-o", tmp_path / "_all.parquet")
    with pq.ParquetFile(tmp_path / "_all.parquet") as file:
        assert (file.num_row_groups, file.read()["s"].to_pylist()) == (1, names)


def test_a_long_file_is_published_in_pieces_and_in_one_commit(tmp_path, pbio, monkeypatch):
    monkeypatch.setattr("pbio_spark.cli.from_json.BATCH_BYTES", 300)
    monkeypatch.setattr("pbio_spark.channels.publish.submission.PIECE", 500)
    space = pb.ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("c", {"r": {"n": "long"}})
    odd = space.derive_channel("odd", "c", filter="{ return input.n % 2; }")

    def publish(*values):
        (tmp_path / "a.jsonl").write_text("".join(f'{{"n": {n}}}\n' for n in values))
        return pbio("space", "publish", space.root, "c", tmp_path / "a.jsonl", "--producer", "p", "--sequence", "0")

    assert "line 101" in publish(*range(100), "null").err
    assert (channel.info.events, "no commit names" in pbio("space", "verify", space.root).out) == (0, False)
    assert publish(*range(55)).code == publish(*range(100)).code == 0
    events = list(channel.subscribe(start="earliest").events())
    assert [(one.sequence, one.values["n"]) for one in events] == [(n, n) for n in range(100)]
    assert len({one.position.version for one in events}) == 2 < len({one.position.file for one in events})
    assert odd.info.events == 50
