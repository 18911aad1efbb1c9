"""A hint names only options that the entry which shows it has: in the sources, and as each entry fails."""

import ast
import re
from dataclasses import fields
from functools import cache

import pytest

import pbio_spark as pb
from pbio_spark import cli
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.connectors.kafka.serializers import PbioDeserializer
from pbio_spark.tables.options.options import DECODES, ENCODES, Options, Scope, option_name
from tests.command import build_command
from tests.conftest import ROOT

SCOPES = {option_name(field.name): set(field.metadata["scopes"]) for field in fields(Options)}
OF_BP5 = {option_name(field.name) for field in fields(Bp5Options)}
EXCLUDED_BY_STORED_SCHEMAS = {"readerFormat", "transform", "fieldAliases"}
OF_OTHER_CALLS = re.compile(
    r"(in Python or Spark|in Spark|without pbio.schemaLocation|with --name in place of --all)\b.*|`pbio [^`]*`"
)
"""The words with which a hint says that it speaks of another call."""


def list_options(*scopes):
    return {name for name, its in SCOPES.items() if its & {*scopes}}


ENTRIES = {
    "connectors/bp5": OF_BP5,
    "formats/c_parser": list_options(*DECODES),
    "channels/publish": {"failOnDataLoss"},  # for a batch of a stream
    "channels/subscribe/data_files.py": set(),
    "channels/subscribe/follower.py": set(),
    "channels/subscribe/streams": list_options(Scope.STREAM),
    "engine/columns/decode": list_options(*DECODES),
    "engine/columns/encode": list_options(*ENCODES),
    "engine/columns/programs": list_options(*DECODES),
    "formats/c": list_options(*DECODES),
    "functions.py": list_options(Scope.FROM, Scope.TO),
    "connectors/kafka": set(),
    "engine/reading": list_options(*DECODES),
    "channels/table": list_options(Scope.READ, Scope.STREAM),
    "tables/file_stream": list_options(Scope.STREAM),
    "tables/files": list_options(Scope.READ, Scope.STREAM),
    "tables/query": list_options(*DECODES),
    "tables/stored_schema": list_options(Scope.STREAM) - EXCLUDED_BY_STORED_SCHEMAS,
    # The further ones are those of the read that gave the rows.
    "tables/write": list_options(*ENCODES) | {"readerFormat", "pbio.schemaLocation", "formatId", "recursiveFileLookup"},
    "versioning/rows": list_options(*ENCODES) | {"readerFormat", "pbio.schemaLocation"},
}
"""By a part of the package, the options of the entries that run it."""


def find_options(hint):
    """The options that a hint tells its reader to give."""
    hint = re.sub(r"'[^' ]*'|\"[^\" ]*\"", "", OF_OTHER_CALLS.sub("", hint))
    words = re.findall(r"(?<![\w.-])(?:pbio\.)?[a-z]+[A-Z]\w*|(?<=option )[a-z]+\b", hint)
    return {*words} & {*SCOPES, *OF_BP5}


@cache
def list_hints(part):
    """The texts that a part of the package gives as hints, each with its place."""
    hints, root = [], ROOT / "pbio_spark" / part
    for path in [root] if root.is_file() else sorted(root.rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            is_argument = isinstance(node, ast.keyword) and node.arg == "hint"
            if is_argument or (isinstance(node, ast.Assign) and "hint" in ast.unparse(node.targets[0]).lower()):
                pieces = (piece.value for piece in ast.walk(node.value) if isinstance(piece, ast.Constant))
                hints.append((f"{path.name}:{node.lineno}", re.sub("[{}]", "", " ".join(map(str, pieces)))))
    return hints


@pytest.mark.more
@pytest.mark.parametrize("part", ENTRIES)
def test_the_hints_in_the_sources_name_options_of_their_entries(part):
    assert list_hints(part)
    foreign = {place: find_options(hint) - ENTRIES[part] for place, hint in list_hints(part)}
    assert {place: names for place, names in foreign.items() if names} == {}


def write(path, type_, row):
    path.parent.mkdir(exist_ok=True)
    with pb.open_writer(path, type_, append=True, checksums=False) as writer:
        writer.write(row)


def write_two(folder, first, second):
    for number, (type_, row) in enumerate((first, second)):
        write(folder / f"{number}.ffs", type_, row)


def write_edited(folder, edit):
    write(path := folder / "a.ffs", {"r": {"s": "string"}}, {"s": "word"})
    path.write_bytes(edit(path.read_bytes()))


OLD = {"r": {"t": {"type": "double", "units": "degF"}}}
NEW = {"r": {"t": {"type": "double", "units": "degC"}}}
FAULTS = {
    "shapes": lambda to: write_two(to, ({"r": {"a": "int"}}, {"a": 1}), ({"r": {"a": "int[2]"}}, {"a": [1, 2]})),
    "units": lambda to: write_two(to, (OLD, {"t": 1.0}), (NEW, {"t": 1.0})),
    "meanings": lambda to: write_two(to, (OLD, {"t": 1.0}), (pb.evolve(OLD, NEW, changes={}), {"t": 1.0})),
    "case": lambda to: write(to / "a.ffs", {"r": {"a": "int", "A": "int"}}, {"a": 1, "A": 2}),
    "folder": lambda to: write(to / "a=1" / "a.ffs", {"r": {"a": "int"}}, {"a": 1}),
    "zeros": lambda to: write(to / "zip=02134" / "a.ffs", {"r": {"a": "int"}}, {"a": 1}),
    "latin": lambda to: write_edited(to, lambda data: data.replace(b"word", b"w\xf6rd")),
    "torn": lambda to: write_edited(to, lambda data: data[:-3]),
    "junk": lambda to: write_edited(to, lambda data: data + b"\xff" * 40),
    "raw": lambda to: (to / "a.bin").write_bytes(bytes(range(40))),
}
COMMANDS = {
    "convert": ("-o", "out.parquet"),
    "convert --all": ("-o", "out"),
    "cat": ("--predicate", "true"),
}


@pytest.mark.more
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("fault", FAULTS)
def test_a_command_names_only_its_own_flags(tmp_path, monkeypatch, pbio, caplog, fault, command):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "in").mkdir()
    FAULTS[fault](tmp_path / "in")
    error = pbio(*command.split(), "in", *COMMANDS[command]).err
    assert error or caplog.messages
    flags = {flag for option in build_command(cli.app).commands[command.split()[0]].params for flag in option.opts}
    flags -= {"--name", "--columns", "--predicate", "--reader-format"} if "--all" in command else set()
    for hint in (*re.findall("hint: (.*)", error), *caplog.messages):
        assert find_options(hint) == set(), hint
        assert {*re.findall(r"--[a-z-]+", OF_OTHER_CALLS.sub("", hint))} <= flags, hint


def test_convert_takes_the_encoding_that_its_hint_names(tmp_path, pbio):
    FAULTS["latin"](tmp_path)
    command = "convert", tmp_path / "a.ffs", "-o", tmp_path / "a.jsonl"
    assert "--encoding" in pbio(*command).err
    assert pbio(*command, "--encoding", "ISO-8859-1").code == 0
    assert "wörd" in (tmp_path / "a.jsonl").read_text(encoding="utf-8")


@pytest.mark.more
@pytest.mark.spark
def test_a_stream_with_a_stored_schema_is_offered_no_option_that_excludes_it(spark, tmp_path):
    (tmp_path / "in").mkdir()
    FAULTS["folder"](tmp_path / "in")
    frame = spark.readStream.format("pbio").load(str(tmp_path / "in"), schemaLocation=str(tmp_path / "schema"))
    query = frame.writeStream.format("noop").option("checkpointLocation", str(tmp_path / "checkpoint"))
    with pytest.raises(Exception, match="PBIO_NAME_COLLISION") as caught:
        query.trigger(availableNow=True).start().awaitTermination()
    hints = re.findall("hint: (.*)", str(caught.value))
    assert hints
    assert not EXCLUDED_BY_STORED_SCHEMAS & find_options(" ".join(hints))


def test_subscribers_and_deserialisers_are_offered_the_type_of_each_meaning(tmp_path, caplog):
    new = pb.evolve(OLD, NEW, changes={})
    space = pb.ChannelSpace.create(tmp_path)
    space.create_channel("c", OLD)
    space.evolve_channel("c", new).submit({"t": 100.0})

    def subscribe(type_):
        with space.channel("c").subscribe({type_: None}, start="earliest") as subscription:
            return next(subscription.events()).values

    def deserialise(type_):
        return PbioDeserializer(space.formats, type_)(pb.encode(new, {"t": 100.0}))

    for read in (subscribe, deserialise):
        with pytest.raises(pb.PbioError, match="PBIO_TWO_MEANINGS") as refusal:
            read(pb.Format.of({"r": {"t": "double"}}).record)
        hint = refusal.value.hint
        assert find_options(hint) == set()
        assert [read(type_)["t"] for type_ in re.findall(r"as the type ([\w@]+)", hint)] == [212.0, 100.0]
        assert caplog.messages == []
