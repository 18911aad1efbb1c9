"""Which texts spell one unit."""

import subprocess
import sys
from itertools import product

import pytest

import pbio_spark as pbio
from docs.reference.generate_measures import MEASURES, measures
from morph import spellings as spellings_module
from morph.measures import read_kept_measures
from morph.shortform import factors
from morph.shortform.expressions import NotExpressibleError
from morph.spellings import COMMON_NAMES, are_synonyms, find_registry
from morph.units import same_unit
from tests.selection import LONG


@pytest.mark.parametrize(
    "spellings",
    [
        ("m/s", "m s-1", "m.s-1", "meter/second", "meters per second"),
        ("degC", "degree_Celsius", "°C", "deg C", "celsius"),
        ("kg m-2 s-1", "kg/(m²·s)", "kg/m^2/s"),
        ("%", "percent"),
        ("um", "µm"),
        ("0.1 m", "1e-1 metre"),
        ("degrees_north", "degree_N"),
    ],
)
def test_spellings_of_one_unit_are_the_same(spellings):
    assert all(same_unit(a, b) for a in spellings for b in spellings)


@pytest.mark.parametrize(
    "pair",
    [
        ("Gy", "Sv"),
        ("Hz", "Bq"),
        ("kg/kg", "mol/mol"),
        ("degrees_north", "degrees_east"),
        ("m/s", "m s"),
        ("ms", "m s"),
        ("mm", "Mm"),
        ("m", "0.1 m"),
        ("K", "degC"),
        ("C", "coulomb"),
        ("kg/m s", "kg s/m"),
        ("apples", "pears"),
        ("m", "9**9**9 m"),
    ],
)
def test_other_units_and_ambiguous_spellings_are_not_the_same(pair):
    assert not same_unit(*pair)
    assert not same_unit(*reversed(pair))


def test_no_two_common_names_are_one_unit_for_pint():
    registry = find_registry()
    units = [str(registry.parse_units(name)) for name in COMMON_NAMES if name in registry]
    assert len(set(units)) == len(units) > 100


def test_the_kept_measures_are_those_of_pint():
    assert MEASURES.read_text(encoding="utf-8") == measures()


@pytest.mark.more
def test_kept_units_convert_and_compare_exactly_as_by_pint(monkeypatch):
    def answer(pair):
        try:
            scale = factors.units_to_scale.__wrapped__(*pair)
        except NotExpressibleError as error:
            scale = str(error)
        return scale, are_synonyms.__wrapped__(*pair)

    kept = read_kept_measures()
    pairs = [(a, b) for a, b in product(kept, kept) if LONG or kept[a].dimensions == kept[b].dimensions]
    answers = {pair: answer(pair) for pair in pairs}
    for module in (factors, spellings_module):
        monkeypatch.setattr(module, "read_kept_measures", dict)
    assert answers == {pair: answer(pair) for pair in pairs}


def test_equal_spellings_and_common_units_are_compared_without_pint():
    program = (
        "import sys; from morph.units import same_unit as same;"
        "print(same('Gy', 'Gy'), same('degF', 'degC'), same('km/h', 'm s-1'), same('%', '1'), 'pint' in sys.modules)"
    )
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert result.stdout.split() == ["True", "False", "False", "False", "False"]


@pytest.mark.parametrize(
    ("old", "new", "factor"),
    [
        ("acre", "m^2", 43560 * (1200 / 3937) ** 2),
        ("acre_feet", "m^3", 43560 * (1200 / 3937) ** 3),
        ("fathom", "m", 6 * 1200 / 3937),
        ("sq_rod", "m^2", (16.5 * 1200 / 3937) ** 2),
        ("li", "m", 0.66 * 1200 / 3937),
        ("section", "acre", 640),
        ("ch", "s", 36),
        ("Nm", "kNm", 0.001),
        ("mil", "deg", 360 / 6400),
    ],
)
def test_a_unit_keeps_its_size_whatever_pint_redefines(tmp_path, old, new, factor):
    first, second = ({"plot": {"x": {"type": "float64", "units": unit}}} for unit in (old, new))
    with pbio.open_writer(tmp_path / "1.ffs", first) as writer:
        writer.write({"x": 1.0})
    rows = pbio.read_arrow(tmp_path, readerFormat=pbio.evolve(first, second, changes={}), strict="all")
    assert rows["x"].to_pylist() == [pytest.approx(factor, rel=1e-12)]


@pytest.mark.parametrize(
    ("old", "new", "changes", "values", "shipped"),
    [
        (("float64", "nmile"), ("float64", "m"), {}, (1.0, 1852.0), "0200003e13e0774178afa89f"),
        (("int32", "nmile"), ("int64", "m"), {}, (2, 3704), "0200006b3c85505297beb2ce"),
        (("float64", "nmile"), ("float64", "nmi"), {}, (3.0, 3.0), "02000040790ba1115fdf61ff"),
        (("float64[2]", "nmile"), ("float64", "m"), {"d": "{d, 0}"}, ([1, 0], 1852), "02000057982e4d74c47ff157"),
        (("float64", "printers_pica"), ("float64", "pica"), {}, (1.0, 0.996264), "02000045eac6eabb299187c6"),
    ],
)
def test_readers_mend_the_factor_of_a_misread_unit_and_its_id_stays(tmp_path, old, new, changes, values, shipped):
    first, second = ({"leg": {"id": "int32", "d": {"type": type_, "units": unit}}} for type_, unit in (old, new))
    versions = first, pbio.evolve(first, second, changes=changes)
    assert versions[1].id.hex() == shipped
    for number, (version, value) in enumerate(zip(versions, values, strict=True)):
        with pbio.open_writer(tmp_path / f"{number}.ffs", version) as writer:
            writer.write({"id": number, "d": value})
    for version, value in zip(versions, values, strict=True):
        assert pbio.read_arrow(tmp_path, readerFormat=version)["d"].to_pylist() == [pytest.approx(value)] * 2


@pytest.mark.parametrize(
    ("symbol", "misread"), [("ppt", "mL"), ("ph", "s"), ("nt", "kg"), ("ua", "s"), ("amps", "m/s")]
)
def test_a_symbol_of_udunits_is_not_split_into_a_prefix_and_another_unit(symbol, misread):
    assert factors.units_to_scale(f"0.1 {symbol}", symbol).factor * 10 == 1
    with pytest.raises(NotExpressibleError):
        factors.units_to_scale(symbol, misread)
