"""Code that C reads otherwise than it looks, or that mixes units, is a doubt at every entry, and its hint works."""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

import pbio_spark as pbio
from ecode.syntax.suspects import find_suspects
from morph import MorphError

Log = pytest.LogCaptureFixture
CODE, UNITS = "PBIO_DOUBTFUL_CODE", "PBIO_UNIT_CONFLICT"
OLD = {"r": {"v": "int64"}}
NEW = {"r": {"x": "int64", "y": "int64"}}
ROWS = [{"x": x, "y": 3} for x in (0, 4, 15, 26)]
CHAIN = "{ return 10 < input.x < 20; }"


def write(path: Path, type_: Any, rows: Any) -> str:
    with pbio.open_writer(str(path), type_) as writer:
        writer.write(rows)
    return str(path)


def follow(hint: str | None, text: str) -> str:
    ((meant, written),) = re.findall(r"write `(.*?)` for `(.*?)`", hint or "")
    return text.replace(written, meant)


def hint_of(code: str, call: Callable[[], object]) -> str:
    with pytest.raises((pbio.PbioError, MorphError)) as caught:
        call()
    assert caught.value.code == code
    return caught.value.hint or ""


def compute(folder: Path, text: str, old: Any = OLD, new: Any = NEW, rows: Any = ROWS) -> list[Any]:
    path = write(folder / "new.ffs", pbio.evolve(old, new, changes={"v": text}, strict="all"), rows)
    return pbio.scan(path, readerFormat="r@1").to_arrow()["v"].to_pylist()


def with_units(type_: str = "float64", **units: str) -> dict[str, Any]:
    return {"r": {name: {"type": type_, "units": unit} for name, unit in units.items()}}


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("x // 10", [0, 0, 1, 2]),
        ("x * 10^3", [0, 4000, 15000, 26000]),
        ("-(x + 1)^2 + y", [2, -22, -253, -726]),
        ("round(2^y)", [8, 8, 8, 8]),
        ("10 < x < 20", [0, 0, 1, 0]),
        ("x == 4 || 15", [0, 1, 1, 0]),
        ("x != 4 || 15 || 0", [0, 0, 0, 1]),
        ("x == (4 || 15)", [0, 1, 1, 0]),
        ("x != (4, 15)", [1, 0, 0, 1]),
        ("x == 4 | 15 && y > 3", [0, 0, 0, 0]),
        ("x == 4 | 15", [0, 1, 1, 0]),
        ("x & 1 == 0", [1, 1, 0, 1]),
        ("x && 4", [0, 4, 4, 0]),
        ("x || 7", [7, 4, 15, 26]),
        ("!x == 4", [1, 0, 1, 1]),
        ("!x & 4", [1, 0, 0, 1]),
        ("~(x > 4)", [1, 1, 0, 0]),
        ("x << 8 + y", [3, 1027, 3843, 6659]),
    ],
)
def test_the_hint_for_suspect_changes_gives_what_was_meant(tmp_path: Path, text: str, meant: list[int]) -> None:
    hint = hint_of(CODE, lambda: compute(tmp_path, text))
    assert compute(tmp_path, follow(hint, text)) == meant


@pytest.mark.parametrize(
    "text",
    [
        *("(10 < x) < 20", "x & (1 == 0)", "x == 4 || (15)", "(!x) == 4", "x << (8 + y)", "~(int) (x > 4)"),
        *("x ^ 0x3", "0xA ^ 3", "x /* 1000 */", "x * 1000 // to grams", "x ^ y", "x ^ 1", "x ^ 255", "x >> 2 ^ y"),
        *("x > 1 & y < 2", "(x > 1) | y < 2", "x < 0 == y < 0", "!x == !y", "x > 2 ^ y > 2", "(long) -x << 2"),
        *(
            "x * 9 / 5",
            "10 / 5 * x",
            "x == (4 | 8)",
            "x == pow(2, 3)",
            "x < 1 ? y < 2 : y > 3",
            'strlen("1 < 2 < 3 // 4") + x',
        ),
    ],
)
def test_right_and_silenced_expressions_are_quiet(text: str, caplog: Log) -> None:
    pbio.evolve(OLD, NEW, changes={"v": text}, strict="all")
    assert not caplog.messages


def test_a_comment_in_a_long_condition_is_quiet_unless_it_reads_like_a_divisor() -> None:
    assert not find_suspects("{ if (a) // 1\n return a > 1 // hot\n && b > 2 // 2 or more\n; // 3\n }")
    assert [(one.line, one.column) for one in find_suspects("{\n return a // 1000\n > 2; }")] == [(2, 11)]


@given(st.lists(st.sampled_from([*"()[]!~-^&<=x2;,?", "||", "==", "<<", "if", "long", "//", "++"]), max_size=9))
def test_any_text_can_be_checked(words: list[str]) -> None:
    text = " ".join(words)
    assert all(suspect.at < len(text) for suspect in find_suspects(text, is_expression=True))


def enter(entry: str, folder: Path, strict: Any) -> object:
    """Give a chain of comparisons to an entry."""
    path = write(folder / "1.ffs", NEW, ROWS)
    write(folder / "0.ffs", OLD, {"v": 1})
    (folder / "raw").write_bytes(bytes(range(8)))
    space = pbio.ChannelSpace.create(str(folder / "space"), strict=strict)
    channel = space.create_channel("c", NEW)
    channel.submit(ROWS[0])
    step = {"changes": {"v": "10 < x < 20"}}

    def read(source: object, **options: Any) -> object:
        return pbio.scan(str(source), strict=strict, **options).to_arrow()

    def subscribe(**options: Any) -> object:
        with channel.subscribe(**options) as subscription:
            return list(subscription.events())

    return {
        "ecode": lambda: pbio.evolve(OLD, NEW, "old.v = 10 < new.x < 20;", strict=strict),
        "upgrade": lambda: pbio.evolve(OLD, NEW, changes={"v": "x"}, upgrade={"y": "1 < v < 2"}, strict=strict),
        "filter": lambda: read(path, filter=CHAIN),
        "entry": lambda: read(folder / "?.ffs", transforms=[step]),
        "step": lambda: read(folder / "?.ffs", transforms=[{"from": NEW, "to": OLD, **step}]),
        "cSync": lambda: read(folder / "raw", cHeader="struct r { short x; };", cSync="1 < x < 9"),
        "derive": lambda: space.derive_channel("d", channel, filter=CHAIN),
        "replace": lambda: space.replace_channel(space.derive_channel("d", "c", filter="{ return 1; }"), filter=CHAIN),
        "modulator": lambda: subscribe(modulator=pbio.Modulator(filter=CHAIN)),
        "subscriber": lambda: subscribe(filter=CHAIN, start="earliest"),
    }[entry]()


@pytest.mark.more
@pytest.mark.parametrize(
    "entry", ["ecode", "upgrade", "filter", "entry", "step", "cSync", "derive", "replace", "modulator", "subscriber"]
)
def test_each_entry_fails_or_without_strict_warns_once(
    entry: str, tmp_path_factory: pytest.TempPathFactory, caplog: Log
) -> None:
    enter(entry, tmp_path_factory.mktemp("false"), False)
    assert caplog.text.count(CODE) == 1
    assert "&&" in hint_of(CODE, lambda: enter(entry, tmp_path_factory.mktemp("default"), None))


@pytest.mark.parametrize(
    "text", ["{ long n = input.x; if (n = 4) return 1; return 0; }", "{ return input.x * (3 / 2) == 6; }"]
)
def test_the_hint_for_an_assignment_or_a_fraction_in_a_filter_selects_what_was_meant(tmp_path: Path, text: str) -> None:
    path = write(tmp_path / "1.ffs", NEW, ROWS)
    hint = hint_of(CODE, lambda: pbio.scan(path, filter=text, strict="all").to_arrow())
    assert pbio.scan(path, filter=follow(hint, text), strict="all").to_arrow()["x"].to_pylist() == [4]


def test_a_stored_step_keeps_its_meaning_and_its_readers_hear_nothing(tmp_path: Path, caplog: Log) -> None:
    path = write(tmp_path / "1.ffs", pbio.evolve(OLD, NEW, changes={"v": "10 < x < 20"}, strict=False), ROWS)
    caplog.clear()
    assert pbio.scan(path, readerFormat=OLD, strict="all").to_arrow()["v"].to_pylist() == [1] * 4
    assert not caplog.messages


@pytest.mark.parametrize(
    ("text", "x", "y", "unit", "type_", "meant"),
    [
        ("x - y", "MB", "MB", "GB", "float64", 1),
        ("round(x - y)", "m", "m", "km", "decimal(9,2)", 1),
        ("x / y", "m", "s", "km/h", "float64", 4.8),
        ("y / x", "MB", "MB", "percent", "float64", 75),
        ("-1 * sqrt(x * x + pow(y, 2))", "m", "m", "km", "float64", -5),
        ("x > y ? x : y", "degC", "degC", "K", "float64", 4273.15),
        ("atan2(x, x)", "m", "m", "deg", "float64", 45),
    ],
)
def test_the_hint_for_another_unit_converts(
    tmp_path: Path, caplog: Log, text: str, x: str, y: str, unit: str, type_: str, meant: float
) -> None:
    old, new = with_units(type_, v=unit), with_units(x=x, y=y)
    pbio.evolve(old, new, changes={"v": text}, strict=False)
    (warning,) = (message for message in caplog.messages if UNITS in message)
    followed = pbio.evolve(old, new, changes={"v": follow(warning, text)}, strict=False)
    path = write(tmp_path / "1.ffs", followed, {"x": 4e3, "y": 3e3})
    assert caplog.text.count(UNITS) == 1
    assert float(pbio.scan(path, readerFormat="r@1").to_arrow()["v"][0].as_py()) == pytest.approx(meant)


@pytest.mark.parametrize(("x", "y", "unit"), [("m", "km", "m"), ("m", "m", "s"), ("degC", "degC", "degF")])
def test_no_factor_is_suggested_where_none_is_certain(x: str, y: str, unit: str) -> None:
    old, new = with_units(v=unit), with_units(x=x, y=y)
    assert "`" not in hint_of(UNITS, lambda: pbio.evolve(old, new, changes={"v": "x + y"}, strict="all"))


@pytest.mark.parametrize(
    ("text", "x", "y", "unit"),
    [
        ("x", "m", "m", "km"),
        ("x - y + 0", "MB", "MB", "GB"),
        ("(x - y) / 1024", "MB", "MB", "GB"),
        ("x + y * 1000", "m", "km", "m"),
        ("x - y", "degC", "degC", "K"),
        ("x - y", "C", "C", "K"),
        ("x * y", "V", "A", "W"),
        ("x * y", "rad/s", "m", "m s-1"),
        ("x / y", "count", "min", "rpm"),
        ("1 / x", "ms", "m", "kHz"),
        ("x * cos(y)", "m/s", "rad", "m/s"),
        ("x - y", "dBm", "dBm", "dB"),
        ("x * y", "USD", "pieces", "USD"),
    ],
)
def test_right_and_converted_units_are_quiet(caplog: Log, text: str, x: str, y: str, unit: str) -> None:
    pbio.evolve(with_units(v=unit), with_units(x=x, y=y), changes={"v": text}, strict="all")
    assert not caplog.messages


@pytest.mark.parametrize(
    ("body", "is_doubted"),
    [
        ("double d = new.v; old.v = -d;", True),
        ("double sum = 0; sum += new.v; old.v = sum;", True),
        ("old = new;", True),
        ("old = new; old.v = new.v / 1000;", False),
        ("old.v = new.v; old.v /= 1000;", False),
        ("double k = 1000; old.v = new.v / k;", False),
    ],
)
def test_units_are_followed_through_statements(caplog: Log, body: str, is_doubted: bool) -> None:
    pbio.evolve(with_units(v="km"), with_units(v="m"), body, strict=False)
    assert (UNITS in caplog.text) == is_doubted


def test_a_derived_channel_converts_by_its_hint(tmp_path: Path) -> None:
    space = pbio.ChannelSpace.create(str(tmp_path), strict="all")
    trips = space.create_channel("trips", with_units(v="m"))

    def derive(value: str) -> pbio.Channel:
        return space.derive_channel("d", trips, type=with_units(v="km"), transform=f"{{output.v = {value}; return 1;}}")

    legs = derive(hint_of(UNITS, lambda: derive("input.v")).split("`")[1].replace("...", "input.v"))
    trips.submit({"v": 2000.0})
    with legs.subscribe(start="earliest") as subscription:
        assert [event.values["v"] for event in subscription.events()] == [2.0]


def test_a_readers_transform_is_held_against_the_units_of_its_columns(tmp_path: Path) -> None:
    path = write(tmp_path / "1.ffs", with_units(x="m"), {"x": 1.0})
    schema = pa.schema([pa.field("v", pa.float64(), metadata={"units": "km"})])
    options: dict[str, Any] = {"schema": schema, "transform": "{ output.v = input.x; }", "strict": "all"}
    assert "/ 1000.0" in hint_of(UNITS, lambda: pbio.scan(path, **options).to_arrow())


@pytest.mark.more
def test_pint_is_not_loaded_without_units_or_for_equal_ones() -> None:
    pairs = [(OLD, NEW), (with_units(v="MB"), with_units(x="MB", y="MB"))]
    script = f"import sys, pbio_spark\nfor pair in {pairs}: pbio_spark.evolve(*pair, changes={{'v': 'x - y'}})\n"
    assert subprocess.check_output([sys.executable, "-c", script + "print('pint' in sys.modules)"]) == b"False\n"


@pytest.mark.more
@pytest.mark.parametrize(
    ("text", "code", "meant"),
    [
        ("x ** y", "TRANSFORM", 16),
        ("abs(x)", "TRANSFORM", 4),
        ("max(x, y)", "TRANSFORM", 4),
        ("fmin(x, y)", "TRANSFORM", 2),
        ("coalesce(x, y)", "TRANSFORM", 4),
        ("math.sqrt(x)", "CHANGES", 2),
        ("x if x > 0 else y", "CHANGES", 4),
        ("int(x)", "CHANGES", 4),
        ("(x // y)", "CHANGES", 2),
    ],
)
def test_an_error_shows_the_users_text_and_its_hint_works(tmp_path: Path, text: str, code: str, meant: int) -> None:
    old = {"r": {"v": "float64"}}
    with pytest.raises(MorphError) as caught:
        compute(tmp_path, text, old)
    error = caught.value
    assert (error.code, error.at) == (f"MORPH_BAD_{code}", "changes['v']")
    assert text in error.reason
    assert "new." not in str(error)
    (spelling,) = re.findall("writes (.*?) for ", error.hint)
    assert compute(tmp_path, spelling, old, rows={"x": 4, "y": 2}) == [meant]


def test_a_power_leads_to_pow_in_an_upgrade_and_in_a_program() -> None:
    code = "MORPH_BAD_TRANSFORM"
    assert "pow" in hint_of(code, lambda: pbio.evolve(OLD, NEW, changes={"v": "x"}, upgrade={"y": "v ** 2"}))
    assert "pow" in hint_of(code, lambda: pbio.evolve(OLD, NEW, "old.v = new.x ** 2;"))


def read_gps(folder: Path, files: str, name: str, field: str, source: str, **options: Any) -> Any:
    if not any(folder.iterdir()):
        write(folder / "1.ffs", {"gps": {"id": "int64", "alt": "int64"}}, {"id": 1, "alt": 5000})
        write(folder / "2.ffs", {"gps": {"id": "int64", "altitude_m": "float64"}}, {"id": 2, "altitude_m": 6.0})
    entry = {"formatName": name, "changes": {field: f"round({source} * 1000)"}}
    return pbio.scan(str(folder / files), transforms=[entry], **options).to_arrow()


@pytest.mark.parametrize(
    "words", ["gps alt altitude", "gps altt altitude_m", "gsp alt altitude_m", "GPS alt altitude_m"]
)
def test_a_misspelt_entry_leaves_no_null_in_the_type_of_a_reader(tmp_path: Path, words: str) -> None:
    old = {"gps": {"id": "int64", "alt": "int64"}}
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
        read_gps(tmp_path, "?.ffs", *words.split(), readerFormat=old)
    assert read_gps(tmp_path, "?.ffs", "gps", "alt", "altitude_m", readerFormat=old)["alt"].to_pylist() == [5000, 6000]


@pytest.mark.parametrize(("files", "name"), [("2.ffs", "gps"), ("?.ffs", "baro"), ("?.ffs", "gps2")])
def test_one_layout_and_other_topics_are_quiet(tmp_path: Path, caplog: Log, files: str, name: str) -> None:
    read_gps(tmp_path, files, name, "alt", "altitude")
    assert not caplog.text


@pytest.mark.parametrize("expression", ["day + night", "(day + night) * 1000.0"])
def test_an_expression_for_a_field_in_two_units_is_doubted_until_its_entry_names_the_types(tmp_path, expression):
    wh, kwh = ({"type": "float64", "units": unit} for unit in ("Wh", "kWh"))
    first, second, third = {"r": {"e": wh}}, {"r": {"e": kwh}}, {"r": {"day": kwh, "night": kwh}}
    write(tmp_path / "1.ffs", first, [{"e": 1000.0}])
    write(tmp_path / "2.ffs", second, [{"e": 2.0}])
    write(tmp_path / "3.ffs", third, [{"day": 1.0, "night": 2.0}])

    def read(*entries, strict="all"):
        return pbio.read_arrow(tmp_path, readerFormat=second, transforms=list(entries), strict=strict)["e"].to_pylist()

    entry = {"changes": {"e": expression}}
    assert "`from`" in hint_of(UNITS, lambda: read(entry))
    assert read(entry, strict=False)[:2] == [1.0, 2.0]
    named = entry | {"from": third, "to": first if "1000" in expression else second}
    assert read(named, {"from": second, "to": first, "changes": {}}) == [1.0, 2.0, 3.0]


def test_a_derived_channel_that_compares_a_nullable_number_is_told_how(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    parent = space.create_channel("all", {"r": {"x": "*float64"}})
    with pytest.raises(pbio.PbioError) as refused:
        space.derive_channel("high", parent, filter="{ return input.x > 1; }")
    example = re.findall("`(.*?)`", str(refused.value))[0]
    space.derive_channel("high", parent, filter=f"{{ return {example}; }}")
    parent.submit([{"x": 2.0}, {"x": None}, {"x": 0.0}])
    assert pbio.read_arrow(tmp_path, channel="high")["x"].to_pylist() == [2.0]
