"""`pbio check`: what it calls a loss, its exit codes, and that its transforms work."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path
from typing import Any

import pytest

import pbio_spark as pb
from morph.evolution.changes import ChangeKind, field_changes
from tests.pages import manual


def typed(**fields: Any) -> str:
    return json.dumps({"r": {"id": "long", "key": "string", **fields}, "p": {"x": "int"}, "q": {"x": "long"}})


def form(**fields: Any) -> pb.Format:
    return pb.Format.of(pb.parse_record(typed(**fields)))


def enum(**symbols: int) -> dict[str, Any]:
    return {"type": "enumeration", "symbols": symbols}


def unit(name: str, type_: str = "double") -> dict[str, str]:
    return {"type": type_, "units": name}


@pytest.mark.more
def test_the_page_is_true(pbio, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    session = manual.code("changes.md", "console")
    steps = re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", session, re.MULTILINE)
    assert len(steps) == 5
    for command, shown in steps:
        words = shlex.split(command.partition(" | ")[0])
        if words[0] == "echo":
            Path(words[3]).write_text(words[1])
            continue
        ran = pbio(*words[1:])
        assert re.sub(r"^//.*\n", "", re.sub(r"\b02\w{22}\b", "ID", ran.out), flags=re.MULTILINE) == shown
        assert ran.code == ("compatible" not in shown)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ({"a": "int"}, {"b": "double", "a": "int"}, ""),
        ({"a": ["int", 5]}, {}, ""),
        ({"a": "int"}, {"a": "*int"}, ""),
        ({"a": "double"}, {"a": unit("m")}, ""),
        ({"a": enum(x=1)}, {"a": enum(y=1, x=2)}, "old readers lack y"),
        ({"a": enum(x=1) | {"default": "x"}}, {"a": enum(y=1, x=2)}, ""),
        ({"a": "int[]"}, {"a": "int[3]"}, ""),
        ({"a": "int"}, {}, "a: removed"),
        ({"temp": ["int", 5]}, {"temperature": "int"}, "temp: renamed to temperature"),
        ({"rh": unit("%"), "t": "int"}, {"t": "int", "wet": unit("%")}, "rh: renamed to wet"),
        ({"rh": unit("%"), "t": "int"}, {"t": "int", "wet": unit("%"), "full": unit("%")}, "rh: removed"),
        ({"a": "int"}, {"a": "long"}, "int32 -> int64; narrowed for"),
        ({"a": "int"}, {"a": "uint32"}, "narrowed for"),
        ({"a": "float"}, {"a": "int"}, "narrowed for"),
        ({"a": "double"}, {"a": "float"}, "lose range or precision"),
        ({"a": "char[8]"}, {"a": "string"}, "narrowed for"),
        ({"a": "char[8]"}, {"a": "char[4]"}, "lose range or precision"),
        ({"a": "decimal(10,2)"}, {"a": "decimal(30,2)"}, "narrowed for"),
        ({"a": "int"}, {"a": "string"}, "cannot convert"),
        ({"a": "long"}, {"a": "timestamp"}, "cannot convert"),
        ({"a": "int[2]"}, {"a": "int[3]"}, "cannot convert"),
        ({"a": "p"}, {"a": "int"}, "cannot convert"),
        ({"a": enum(x=1, y=2)}, {"a": enum(x=1)}, "no longer get y"),
        ({"a": unit("kPa")}, {"a": unit("Pa")}, "unit kPa -> Pa"),
        ({"a": "p[]", "b": "*p"}, {"a": "q[]", "b": "*q"}, "b.x: int32 -> int64"),
    ],
    ids=lambda value: json.dumps(value)[:24],
)
def test_what_is_a_loss(pbio, old, new, said) -> None:
    ran = pbio("check", typed(**old), typed(**new), "--suggest")
    assert (ran.code, ran.err) == (bool(said), "")
    assert said in "".join(line for line in ran.out.splitlines() if "LOSS" in line)
    if said:
        assert pbio("check", typed(**old), typed(**new), "--transform", ran.out).err == ""


@pytest.mark.parametrize(
    ("step", "lost"),
    [
        ({"changes": {"a": "a == y ? x : a"}}, "z"),
        ({"changes": {"a": "a == x ? a : x"}}, None),
        ({"changes": {}, "ecode": "old.a = new.a;"}, "y, z"),
        ({"changes": {}, "ecode": "old.a = new.a > 1 ? 1 : new.a;"}, None),
    ],
)
def test_a_new_name_is_a_loss_unless_the_transform_gives_it_an_old_one(pbio, step, lost) -> None:
    ran = pbio("check", typed(a=enum(x=1)), typed(a=enum(x=1, y=2, z=3)), "--transform", json.dumps(step))
    assert (ran.code, re.findall("gives (.*) no old name", ran.out)) == ((1, [lost]) if lost else (0, []))


def short_form(suggestion: str) -> dict:
    return json.loads(next(line for line in suggestion.splitlines() if not line.startswith("//")))


def test_a_suggestion_has_renames_and_leaves_the_rest_null(pbio) -> None:
    old = typed(a="int", v=unit("V", "int[2]"), m=unit("kg"), **{"t\u00a0C": "string"})
    new = typed(a_ms="int", v_mv=unit("mV", "int[2]"), m=unit("s"))
    suggestion = pbio("check", old, new, "--suggest").out
    assert short_form(suggestion) == {"changes": {"a": "a_ms", "v": "v_mv", "m": None, "t\u00a0C": None}}
    assert pbio("check", old, new, "--transform", suggestion).code == 1
    assert pbio("check", old, new, "--transform", suggestion, "--allow", "m,t\u00a0C").code == 0


@pytest.mark.more
@pytest.mark.parametrize(
    ("before", "after", "written", "read"),
    [
        ("uint8[4]", "char[4]", "aé", [97, 195, 169, 0]),
        ("uint8", "char", 200, 200),
        ("*int16", "*char", 200, 200),
        ("uint32", "enumeration", 4_000_000_000, 4_000_000_000),
        ("int64", enum(off=0, on=7), "on", 7),
    ],
)
def test_a_suggestion_keeps_what_readers_convert(pbio, tmp_path, before, after, written, read) -> None:
    old, new = typed(a="double", v=before), typed(a_ms="double", v=after)
    suggestion = short_form(pbio("check", old, new, "--suggest").out)
    assert suggestion == {"changes": {"a": "a_ms"}}
    with pb.open_writer(tmp_path / "new.ffs", pb.evolve(old, new, **suggestion)) as writer:
        writer.write({"id": 1, "key": "k", "a_ms": 0.5, "v": written})
    assert list(pb.read(tmp_path, readerFormat=old)) == [{"id": 1, "key": "k", "a": 0.5, "v": read}]


@pytest.mark.parametrize(
    ("transform", "reason"),
    [
        ('{"change": {}}', "did you mean 'changes'?"),
        ('{"changes": {}}', "nothing fills the old field 'a'"),
        ('{"to": "T", "changes": {}}', "leave out 'from' and 'to'"),
        ('{"changes": ', "--transform is wrong"),
    ],
)
def test_a_wrong_short_form(pbio, transform, reason) -> None:
    ran = pbio("check", typed(a="int"), typed(b="int"), "--transform", transform)
    assert (ran.code, reason in ran.err) == (2, True)


def test_changes_are_data() -> None:
    old, new = form(temp=unit("C"), n="int", gone="string"), form(temp_k=unit("K"), n="long", more="int[]")
    assert [(one.kind, one.path, bool(one.loss)) for one in field_changes(old.record, new.record)] == [
        (ChangeKind.RENAMED, ("temp",), True),
        (ChangeKind.UNIT, ("temp",), True),
        (ChangeKind.RETYPED, ("n",), True),
        (ChangeKind.REMOVED, ("gone",), True),
        (ChangeKind.ADDED, ("more",), False),
    ]


@pytest.mark.more
def test_a_suggestion_passes_the_gate_and_converts_records(pbio, tmp_path) -> None:
    same = {"v": "int[]", "m": "int[2][2]", "tag": "char[4]", "ps": "p[]", "maybe": "*p", "if": "*int", 'a "b"': "int"}
    old, new = typed(**same, temp="double"), typed(**same, temperature="double")
    (tmp_path / "t.ec").write_text(code := pbio("check", old, new, "--suggest").out)
    assert pbio("check", old, new, "--transform", f"@{tmp_path / 't.ec'}").code == 0
    row = {"id": 1, "key": "k", "v": [1, 2], "m": [[1, 2], [3, 4]], "tag": "ab", "ps": [{"x": 1}], "maybe": None}
    row |= {"if": 4, 'a "b"': 3}
    before = pb.Format.of(pb.parse_record(old))
    after = pb.evolve(before, new, **short_form(code))
    with pb.open_writer(tmp_path / "a.ffs", after, beside=[before]) as writer:
        writer.write({**row, "temperature": 0.5})
    assert list(pb.read(tmp_path / "a.ffs", readerFormat=old)) == [{**row, "temp": 0.5}]


@pytest.mark.parametrize(
    ("code", "said"),
    [
        ("old.id = new.id; old.key = new.key; old.t = new.k - 273; old.n = new.n > 9 ? 9 : new.n;", ""),
        ("old.id = new.id; old.n = 0;", "t: removed"),
        ("old.id = new.id; old.key = new.key; old.t = new.k; old.n = 0;", "unit C -> K"),
        ("old.id = new.id; old.key = new.key; old.t = 0; old.n = new.n;", "n: int32 -> int64"),
    ],
    ids=range(4),
)
def test_transforms_in_files_and_stores(pbio, tmp_path, code, said) -> None:
    old = form(t=unit("C"), n="int")
    new = pb.evolve(old, form(k=unit("K", "float"), n="long"), code, strict=False)
    pb.open_writer(tmp_path / "old.ffs", old).close()
    pb.open_writer(tmp_path / "new.ffs.gz", new, beside=[old]).close()
    for store, formats in (("before", [old]), ("after", [old, new])):
        for one in formats:
            pb.FolderStore(tmp_path / store).put(one)
    (tmp_path / "old.json").write_text(pb.record_to_json(old.record))
    for pair in (("old.ffs", "new.ffs.gz"), ("before", "after"), ("old.json", "after/_formats#r")):
        ran = pbio("check", *(f"{tmp_path}/{name}" for name in pair))
        assert (ran.code, "through 1 transform" in ran.out, said in ran.out) == (bool(said), True, True)
    assert pbio("check", tmp_path / "after", tmp_path / "after").code == 0


def test_names_of_records(pbio, tmp_path) -> None:
    ran = pbio("check", '{"a": {"n": "int"}}', '{"b": {"n": "int"}}')
    assert (ran.code, "the record is called b, not a" in ran.out) == (1, True)
    assert pbio("check", '{"a": {"n": "int"}}', '{"b": {"n": "int"}}', "--transform", "old.n = new.n;").code == 0
    for name in "ab":
        pb.FolderStore(tmp_path).put(pb.Format.of(pb.parse_record({name: {"n": "int"}})))
    assert pbio("check", '{"a": {"n": "int"}}', tmp_path).code == 0
    ran = pbio("check", tmp_path, '{"a": {"n": "int"}}')
    assert (ran.code, "NEW has no records of this name" in ran.out) == (1, True)


@pytest.mark.more
def test_the_flags_of_headers(pbio, tmp_path) -> None:
    for name, member in (("a.h", "long n;"), ("b.h", "int n;")):
        (tmp_path / name).write_text(f"struct other {{ int x; }}; struct frame {{ {member} void *next; }};")
    check = "check", tmp_path / "a.h", f"{tmp_path}/b.h#frame", "--c-struct", "frame"
    flags = [(), ("--c-skip-fields", "next", "--machine", "x86-64"), ("--c-skip-fields", "next", "--machine", "arm")]
    assert [pbio(*check, *more).code for more in flags] == [2, 1, 0]


def test_a_loss_can_be_allowed(pbio) -> None:
    old, new = typed(a="p", b="int"), typed(a="q")
    assert [pbio("check", old, new, "--allow", names).code for names in ("a", "a, b", "a.x,b", "c")] == [1, 0, 0, 2]
    assert "did you mean 'flag'" in pbio("check", typed(flag="int"), typed(n="int"), "--allow", "flg").err
    verdicts = [pbio("check", old, other, "--allow", "a,b").out.splitlines()[-1] for other in (new, old)]
    assert verdicts == ["compatible: old readers lose only what is allowed", "compatible: old readers lose nothing"]


def test_what_cannot_be_compared_is_not_breaking(pbio, tmp_path) -> None:
    (tmp_path / "bad.h").write_text("struct {")
    (tmp_path / "bad.ffs").write_text("text")
    paths = [tmp_path / name for name in ("bad.h", "bad.ffs", "none.ffs", "none.json", "none.h")]
    wrong = [[], ["{"], *([path] for path in paths), [typed(a="int"), "--transform", "old.x = 1;"], [typed(), "--no"]]
    for arguments in wrong:
        ran = pbio("check", typed(), *arguments)
        assert (ran.code, ran.out, bool(ran.err)) == (2, "", True), arguments


STATE = "enum s {{ {} }}; struct r {{ enum s state; }};"
ACCEL = "struct v {{ float x; }};\nstruct r {{\n struct v accel[2]; // unit: {}\n}};"
BITS = "struct r {{ struct {{ {}; }} in; }};"


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "old", "new", "loss"),
    [
        (BITS, "short adc : 12", "short adc : 4", "in.adc: int16 : 12 -> int16 : 4; narrowed"),
        (BITS, "short adc", "short adc : 15", "lose range"),
        (BITS, "short adc : 4", "short adc : 12", None),
        (BITS, "short adc : 12", "int adc : 12", None),
        (BITS, "enum { A, B = 3 } e : 2", "enum { A, B = 3 } e : 1", "no longer get B"),
        (STATE, "BAD = -1, OFF, ON", "BAD = -1, OFF, WARM, ON", "misread the numbers of ON"),
        (STATE, "BAD = -1, OFF, ON", "BAD = -1, OFF", "no longer get ON"),
        (STATE, "BAD = -1, OFF", "BAD = -1, OFF, ON", None),
        (STATE, "OFF, ON", "OFF, WARM, ON", "old readers lack WARM"),
        (ACCEL, "g", "m/s2", "accel: unit g -> m/s2"),
    ],
)
def test_headers_are_compared_with_widths_constants_and_units(pbio, tmp_path, header, old, new, loss) -> None:
    (tmp_path / "old.h").write_text(header.format(old))
    (tmp_path / "new.h").write_text(header.format(new))
    ran = pbio("check", tmp_path / "old.h", tmp_path / "new.h")
    assert (ran.code, (loss or "compatible") in ran.out) == (1 if loss else 0, True), ran.out
    assert pb.Format.from_c(tmp_path / "old.h").id.hex() in ran.out


@pytest.mark.more
def test_an_enum_that_is_read_as_numbers_must_keep_them(pbio, tmp_path) -> None:
    (tmp_path / "old.h").write_text(STATE.format("OFF, ON"))
    (tmp_path / "new.h").write_text(STATE.format("ON, OFF"))
    assert pbio("check", tmp_path / "old.h", tmp_path / "new.h", "--c-enums-as", "number").code == 1


def test_units_in_brackets_are_a_warning_and_no_loss(pbio, tmp_path) -> None:
    for name, unit_ in (("old.h", "%"), ("new.h", "0.1 %")):
        (tmp_path / name).write_text(f"struct pack {{ short soc; /**< [{unit_}] */ }};")
    ran = pbio("check", tmp_path / "old.h", tmp_path / "new.h")
    assert (ran.code, "the comments of soc say [%] and then [0.1 %]" in ran.out) == (0, True)
