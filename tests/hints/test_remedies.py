"""Each entry spells the options in hints in its own way, and names none that it lacks."""

import ast
import copy
import pickle
import re
import shlex
from dataclasses import fields
from functools import cache
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from ecode.support.remedies import EntryOptions, Remedy, recall_hint, spell
from pbio_spark import ChannelSpace, Format, PbioError, evolve, read_arrow
from pbio_spark.tables.options.options import Options, option_name
from pbio_spark.wire.container import GO_ON
from tests.hints.following import measured, put

ROOT = Path(__file__).parents[2]
OPTIONS = {option_name(field.name) for field in fields(Options)}
UNMISTAKABLE = "|".join(re.escape(option) for option in OPTIONS if not option.islower())
IN_SPARKS_WORDS = re.compile(
    rf"(?<![\w{{-])({UNMISTAKABLE})\b|\.schema\(|(?<![\w{{-])(transforms|machine|resync)=|(?<!{{)mode=[A-Z]"
)
WITH_ONE_SPELLING = ("pbio_spark/spark/", "pbio_spark/connectors/bp5/")
"""Only Spark shows the hints of the first. The commands of BP5 take options by Spark's names."""


@cache
def list_nodes():
    paths = [path for package in ("ecode", "morph", "pbio_spark") for path in (ROOT / package).rglob("*.py")]
    trees = {path.relative_to(ROOT).as_posix(): ast.parse(path.read_text("utf-8")) for path in paths}
    return [(path, node) for path, tree in trees.items() for node in ast.walk(tree)]


def find_hints(node):
    """The expressions that a node of the source uses as hints."""
    match node:
        case ast.keyword(arg="hint"):
            return [node.value]
        case ast.Call(func=ast.Name("Doubt")):
            return node.args[2:3]
        case ast.Call(func=ast.Name("Remedy" | "Remedies")):
            return node.args
        case ast.Assign(targets=[target]) | ast.AugAssign(target=target) | ast.AnnAssign(target=target) if node.value:
            if ast.unparse(target).lower().endswith(("hint", "remedy")):
                return [node.value]
    return []


@pytest.mark.more
def test_no_hint_names_an_option_in_plain_text():
    plain = {
        (path, text.value)
        for path, node in list_nodes()
        if not path.startswith(WITH_ONE_SPELLING)
        for hint in find_hints(node)
        for text in ast.walk(hint)
        if isinstance(text, ast.Constant) and IN_SPARKS_WORDS.search(str(text.value))
    }
    assert plain == set()


@pytest.mark.more
def test_no_hint_is_passed_on_without_its_parts():
    plain = {
        (path, hint.lineno)
        for path, node in list_nodes()
        for hint in find_hints(node)
        if re.match(r"(error|cause|rejection)\.hint\b", ast.unparse(hint))
    }
    assert plain == set()


@pytest.mark.more
def test_each_template_is_a_literal_with_known_options_and_all_its_values():
    named = set()
    for path, node in list_nodes():
        match node:
            case ast.Call(func=ast.Name("Remedy"), args=[template, *values]) if path != "ecode/support/remedies.py":
                assert isinstance(template, ast.Constant), (path, node.lineno)
                remedy = Remedy(template.value, *["\0"] * len(values))
                assert remedy.count("\0") == len(values), (path, node.lineno)
                named.update(remedy.options)
    assert named - OPTIONS == {
        *("schema", "state", "fail_on_loss", "mode=DROPMALFORMED"),
        *("guardFormulas", "noGuardFormulas", "subscription_id", "name", "start"),
    }


@pytest.fixture
def files():
    put(measured("km"), {"x": 7})
    put(evolve(measured("km"), measured("m"), changes={}), {"x": 5000}, path="in/2.ffs")
    put(measured("km"), {"x": 7}, path="unlinked/1.ffs")
    put(measured("m"), {"x": 7}, path="unlinked/2.ffs")
    put({"r": {"s": "string"}}, {"s": "café"}, path="latin.ffs")
    Path("latin.ffs").write_bytes(Path("latin.ffs").read_bytes().replace("é".encode(), b"\xe9e"))
    whole = Path("in/1.ffs").read_bytes()
    Path("torn").mkdir()
    for number in range(3):
        Path(f"torn/{number}.ffs").write_bytes(whole[:-3])
    Path("corrupt.ffs").write_bytes(whole + b"\xee" * 40)
    Path("raw.bin").write_bytes(bytes(range(1, 14)))
    Path("r.h").write_text("struct r { char c; int n; };")
    Path("two.h").write_text("struct a { int n; }; struct b { int n; };")
    Path("lost.h").write_text('#include "absent.h"\nstruct a { other n; };')


@pytest.mark.more
@pytest.mark.usefixtures("files")
@pytest.mark.parametrize("command", ["count", "schema", "formats", "verify", "index"])
@pytest.mark.parametrize("path", ["in", "unlinked", "torn", "corrupt.ffs", "raw.bin", "latin.ffs"])
def test_a_command_with_few_flags_names_only_these(pbio, caplog, command, path):
    """`tests/entries/test_hints.py` has the commands with all flags."""
    shown = pbio(command, path).err + caplog.text
    own = re.sub("`pbio .*?`|in Python or Spark, .*", "", shown)
    flags = re.findall(r"(?m)^  (?:-\w, )?(--[\w-]+)", pbio(command, "--help").out)
    assert not IN_SPARKS_WORDS.search(own)
    assert set(re.findall(r"--[\w-]+", own)) <= set(flags)


@pytest.mark.more
@pytest.mark.usefixtures("files")
@pytest.mark.parametrize(
    ("command", "remedy"),
    [
        ("convert unlinked -o out.csv", "--reader-format"),
        ("convert unlinked --all -o out", "--transforms='["),
        ("convert latin.ffs -o out.csv", "--encoding"),
        ("cat raw.bin", "--c-header"),
        ("cat raw.bin --c-header r.h", "--skip-bytes"),
        ("cat raw.bin --c-header two.h", "--c-struct"),
        ("cat raw.bin --c-header lost.h", "--c-include-path"),
        ("verify torn", "`pbio cat --truncated-tail=ignore`"),
    ],
)
def test_a_command_keeps_the_remedies_that_it_has(pbio, command, remedy):
    assert remedy in pbio(*command.split()).err


@pytest.mark.usefixtures("files")
def test_the_entry_in_a_hint_can_be_pasted_into_a_shell(pbio):
    command = f"convert unlinked --reader-format={Format.of(measured('km')).id.hex()} -o out.parquet"
    flag = re.search(r"--transforms=.*?\]'?", pbio(*command.split()).err)[0]
    pbio(*shlex.split(f"{command} {flag}"))
    assert pq.read_table("out.parquet")["x"].to_pylist() == pytest.approx([7, 0.007])


@pytest.mark.parametrize("on_unfilled", [None, "warn"])
def test_a_subscriber_is_not_told_of_thresholds(on_unfilled):
    channel = ChannelSpace.create("space").create_channel("c", {"r": {"x": "int32", "y": "int32"}})
    channel.submit({"x": 1, "y": 2})
    wanted = Format.of({"r": {"x": "int32", "p": "int32", "q": "int32"}})
    with pytest.raises(PbioError, match="PBIO_REJECTED") as raised:
        channel.subscribe({wanted: print}, start="earliest", on_unfilled=on_unfilled).run()
    assert "add a transform" in raised.value.hint
    assert "Threshold" not in raised.value.hint


@pytest.mark.usefixtures("files")
def test_the_warnings_of_other_threads_name_flags_too(pbio, caplog):
    pbio("cat", "torn", "--truncated-tail=ignore")
    assert caplog.text.count("--truncated-tail") == 3


@pytest.mark.usefixtures("files")
def test_convert_all_says_how_to_get_the_other_meaning(pbio):
    error = pbio("convert", "in", "--all", "-o", "out").err
    flag = re.search(r"in place of --all, .* for m, give (\S+)", error)[1]
    pbio("convert", "in", "-o", "later.parquet", flag)
    assert pq.read_table("later.parquet")["x"].to_pylist() == [7000, 5000]


@pytest.mark.parametrize("name", ["readerFormat", "formatId"])
def test_a_record_named_like_an_option_keeps_its_name(pbio, name):
    old, new = ({name: measured(unit)["r"]} for unit in ("km", "m"))
    put(old, {"x": 7})
    put(evolve(old, new, changes={}), {"x": 5000}, path="in/2.ffs")
    error = pbio("convert", "in", "-o", "out.csv").err
    assert f"km in {name}@1" in error
    assert f"--reader-format={name}@2" in error


def test_a_path_named_like_options_keeps_its_name(pbio):
    put(measured("km"), {"x": 7})
    Path(folder := "a readerFormat {mode}; or formatId b").mkdir()
    assert f"such as {folder}/records.parquet" in pbio("convert", "in", "-o", folder).err


@pytest.mark.parametrize(("name", "value"), [("param", "n=1"), ("state", '{"n": 1}')])
def test_the_flag_for_a_name_that_code_lacks_derives_the_channel(pbio, name, value):
    ChannelSpace.create("space").create_channel("c", measured("m"))
    command = shlex.split(f"space derive space d --from c --filter '{{ return input.x > {name}.n; }}'")
    flag = re.search(r"hint: give (--\w+)", pbio(*command).err)[1]
    assert pbio(*command, flag, value).code == 0


@pytest.mark.parametrize(("path", "values"), [("in", [b"caf\xe9"]), ("empty", [])])
def test_python_names_its_own_argument_for_the_schema(path, values):
    Path("empty").mkdir()
    put({"r": {"s": "char[4]"}}, {"s": "cafe"})
    Path("in/1.ffs").write_bytes(Path("in/1.ffs").read_bytes().replace(b"cafe", b"caf\xe9"))
    with pytest.raises(PbioError) as caught:
        read_arrow(path)
    argument = re.search(r"(\w+)=\.\.\.", caught.value.hint)[1]
    assert read_arrow(path, **{argument: pa.schema({"s": pa.binary()})})["s"].to_pylist() == values


@pytest.mark.parametrize("clone", [copy.deepcopy, lambda error: pickle.loads(pickle.dumps(error))])
def test_the_copy_of_an_error_has_a_hint_that_is_text_and_can_still_be_spelled(clone):
    error = clone(PbioError("PBIO_BAD_ITEM", "damage", hint=GO_ON))
    assert type(error.hint) is str
    assert error.hint == GO_ON
    assert "RESYNC=true" in spell(recall_hint(error), [EntryOptions(str.upper)])
