"""Decimals, times and the other values whose stored numbers are not what people mean."""

import json
import math
import re
from datetime import UTC, date, datetime
from decimal import Decimal
from functools import partial
from unittest.mock import patch

import pytest

import ecode
import pbio_spark as pbio
from ecode.types import FLOAT64
from morph import MorphError
from pbio_spark import cli
from tests.evolution.test_nulls import as_oldest, typed
from tests.evolution.test_tables import read, write

MONEY, WIDE, SECONDS = "decimal(12,2)", "decimal(30,2)", {"type": "int64", "units": "s"}
SALE = typed(price=MONEY, weight=MONEY, fee="decimal(12,4)", start="timestamp", end="timestamp", n="int32", big=WIDE)
START, END = (datetime(2024, 5, 1, 23, minute, tzinfo=UTC) for minute in (0, 10))
ROW = {"price": Decimal("2.5"), "weight": Decimal(4), "fee": Decimal("0.25"), "start": START, "end": END, "n": 600}


@pytest.mark.more
@pytest.mark.parametrize(
    ("type_", "text", "meant"),
    [
        (MONEY, "price * weight", Decimal(10)),
        (MONEY, "weight / price", Decimal("1.6")),
        (MONEY, "price > fee ? price + fee : 0", Decimal("2.75")),
        ("float64", "price * 1.5", 3.75),
        (SECONDS, "end - start", 600),
        (SECONDS, "(end - start) / 1000", 600),
        ("timestamp", "start + n", END),
        (MONEY, "weight * (1 - fee)", Decimal(3)),
        (MONEY, "price + 1.5", Decimal(4)),
        ("int8", "price > 99.99", 0),
        ("int8", "price > 100", 0),
        ("int8", "-3 < price && price * 1.5 < 4", 1),
        (MONEY, "price - 1", Decimal("1.5")),
        (MONEY, "n < 0 ? price : 7", Decimal(7)),
        (MONEY, "5", Decimal(5)),
        ({"type": "float64", "units": "min"}, "(end - start) / 60.0", 10),
    ],
)
def test_the_corrected_expression_gives_what_was_meant(tmp_path, caplog, type_, text, meant):
    pbio.evolve(typed(x=type_), SALE, changes={"x": text}, strict=False)
    (corrected,) = re.findall("did you mean '(.*)'", caplog.text)
    caplog.clear()
    write(tmp_path / "1.ffs", pbio.evolve(typed(x=type_), SALE, changes={"x": corrected}), ROW | {"big": Decimal(1)})
    assert not caplog.text
    assert as_oldest(tmp_path) == [{"x": meant}]


@pytest.mark.more
@pytest.mark.parametrize(
    ("type_", "text"),
    [
        *((MONEY, text) for text in ("price * n / 100", "price + fee / 100", "round(price * 1.2)", "0")),
        *((MONEY, text) for text in ("(long) price - 1", "price - (long) 1", "price + 5 * 100")),
        *(("int8", text) for text in ("price > 0", "price / 100 >= 5", "price > 0 && n > 5", "price > weight * 2")),
        *(("int8", text) for text in ("(end - start) / 60000000 > 5", "(long) end - (long) start > 5")),
        *(("timestamp", text) for text in ("(long) start + 5", "start + 3600 * 1000000")),
        ("int64", "(end - start) / 60000000"),
        *(("int32", text) for text in ("(long) price", "(long) price * 2 + 1", "(long) price - (long) weight")),
        *((MONEY, text) for text in ("(long) n", "(long) fee", "(long) (price * weight)")),
        ("float64", "(double) price"),
        ("timestamp", "n * 1000"),
        ("int8", "end > start"),
        (WIDE, "n ? big : 0"),
    ],
)
def test_matching_scales_give_no_warning(caplog, type_, text):
    pbio.evolve(typed(x=type_), SALE, changes={"x": text})
    assert not caplog.text


@pytest.mark.parametrize(
    ("type_", "text"),
    [
        ("int8", "price > 100"),
        ("int8", "price > 10 + 5"),
        (MONEY, "n ? 1 : 2"),
        (MONEY, "price * weight"),
        ("int8", "end - start > 60"),
        ("timestamp", "start + 3600"),
        ("int32", "n * 0.37"),
        (MONEY, "(long) price * weight"),
        (MONEY, "(long) n * n"),
        ("int64", "(long) price + (long) fee"),
        ("float64", "(double) price / n"),
    ],
)
def test_a_doubtful_scale_is_an_error_or_without_strict_one_warning(caplog, monkeypatch, type_, text):
    evolve = partial(pbio.evolve, typed(x=type_), SALE, changes={"x": text})
    lenient = evolve(strict=False)
    assert caplog.text.count("PBIO_DOUBTFUL_SCALE") == 1
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        evolve()
    monkeypatch.setenv("PBIO_STRICT", "0")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        evolve(strict=True)
    assert evolve() == lenient


def test_an_upgrade_is_doubted_too_but_no_conversion_that_evolve_writes():
    old, new = typed(price=MONEY, at="date"), typed(price="decimal(12,4)", at="timestamp", large="boolean")
    assert pbio.evolve(old, new, changes={}, strict=True) == pbio.evolve(old, new, changes={})
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        pbio.evolve(old, new, changes={}, upgrade={"large": "price > 100"}, strict=True)


def test_a_factor_that_depends_on_other_units_is_not_guessed(caplog):
    pbio.evolve(
        typed(x={"type": "float64", "units": "km/h"}), SALE, changes={"x": "(double) n / (end - start)"}, strict=False
    )
    assert "microseconds" in caplog.text
    assert "did you mean" not in caplog.text


@pytest.mark.parametrize(("type_", "text"), [(WIDE, "big + big"), (WIDE, "-big"), (WIDE, "n * 2"), ("int", "big > 0")])
def test_wide_decimals_have_no_arithmetic(type_, text):
    with pytest.raises(MorphError, match=r"MORPH_BAD_CHANGES.*18 digits"):
        pbio.evolve(typed(x=type_), SALE, changes={"x": text})


@pytest.mark.more
def test_check_fails_for_a_given_step_and_for_a_stored_one(tmp_path, capsys):
    old, step = typed(x=MONEY), {"changes": {"x": "price * weight"}}
    write(tmp_path / "1.ffs", pbio.evolve(old, SALE, **step, strict=False), ROW | {"big": Decimal(1)})
    for new in ([json.dumps(SALE), "--transform", json.dumps(step)], [str(tmp_path / "1.ffs")]):
        with patch("sys.argv", ["pbio", "check", json.dumps(old), *new]), pytest.raises(SystemExit, match="1"):
            cli.main()
        assert re.search(r"DOUBT .*price \* (new\.)?weight / 100\.0", capsys.readouterr().out)


def test_a_date_becomes_a_timestamp_and_a_temperature_loses_its_prefix(tmp_path):
    old = typed(at="date", t={"type": "int16", "units": "cdegC"})
    new = pbio.evolve(old, typed(at="timestamp", t={"type": "float64", "units": "degF"}), changes={})
    write(tmp_path / "1.ffs", old, {"at": START.date(), "t": 2500})
    write(tmp_path / "2.ffs", new, *({"at": END.replace(year=year), "t": 212.0} for year in (2024, 1960)))
    assert as_oldest(tmp_path)[1:] == [{"at": date(year, 5, 1), "t": 10000} for year in (2024, 1960)]
    assert read(tmp_path, readerFormat=new)[0] == {"at": START.replace(hour=0), "t": pytest.approx(77)}
    assert b'{"version":3' in new.body


def test_truths_and_isnan_yield_to_other_meanings(tmp_path):
    new = typed(v="float64", false="int", s={"type": "enumeration32", "symbols": {"true": 5}})
    changes = {"a": "isnan(v) ? true : false", "b": "s == true"}
    form = pbio.evolve(typed(a="int", b="int"), new, changes=changes)
    write(tmp_path / "1.ffs", form, *({"v": v, "false": 7, "s": "true"} for v in (math.nan, 1.0)))
    assert as_oldest(tmp_path) == [{"a": 1, "b": 1}, {"a": 7, "b": 1}]
    assert b'{"version":' not in form.body
    assert b'{"version":3' in pbio.evolve(typed(a="int"), new, "old.a = true;").body
    text = "#include <math.h>\n{ int false = 1; return isnan(%s) ? !true : false; }"
    assert [row["v"] for row in read(tmp_path, filter=text % "input.v")] == [1.0]
    program = ecode.compile(text % "true", [ecode.Param("true", FLOAT64)])
    assert [program.run({"true": v}).returned for v in (math.nan, 1.0)] == [0, 1]
