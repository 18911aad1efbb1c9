"""Reads that skip transforms, or parts of them, give what the whole programs give; and nulls stay null."""

from __future__ import annotations

import math
import random
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pb
from ecode.semantics.arithmetic import limits, round_single
from ecode.types import Array, Basic, Kind, Record, Ref, Type
from morph import compile_transform
from morph.chains.checks import add_checks
from morph.comparison.convertible import shape
from morph.effects import programs_to_effects
from morph.shortform.numbers import type_to_c
from morph.units import field_at
from pbio_spark.formats.arrow.written import columns_to_record
from tests.selection import LONG, sample

NUMBERS = ("int8", "int16", "int32", "int64", "uint16", "uint32", "float32", "float64")
VALUES = ("#", "#", "#", "# * 1.8 + 32", "7 - #", "-#", "# / 3", "# / -4", "# * 1000", "(# - 0.1f) * -3", "# * #")
SHAPES = ("a", "b", "c", "text", "v", "p", "ps")


def version(rng: random.Random, number: int) -> Record:
    """Every field has another name in each version, and each number any type."""
    types = {name: rng.choice(NUMBERS) for name in "abc"}
    types |= {"text": "string", "v": f"{rng.choice(NUMBERS)}[]", "p": "point", "ps": "point[]"}
    fields = rng.sample(sorted(types.items()), len(types))
    point = {f"{name}{number}": rng.choice(NUMBERS) for name in "xy"}
    return pb.parse_record({"r": {f"{name}{number}": type_ for name, type_ in fields}, "point": point})


def transform(rng: random.Random, new: int, old: int, target: Record) -> str:
    def assign(to: str, *sources: str) -> str:
        """Most values are cast, or hardly a record would pass all checks."""
        field = field_at(target, tuple(to.replace("[i]", "").split(".")))
        assert field is not None
        cast = f"({type_to_c(shape(field.type).core)})" * (rng.random() < 0.9)
        return f"old.{to} = {cast} ({rng.choice(VALUES).replace('#', f'new.{rng.choice(sources)}')});"

    def each(name: str, body: str) -> str:
        count = f"new.{name}{new}_count"
        return f"old.{name}{old}_count = {count}; for (i = 0; i < {count}; i++) {{ {body} }}"

    def point(to: str, source: str, *others: str) -> str:
        return " ".join(assign(f"{to}.{x}{old}", f"{source}.x{new}", f"{source}.y{new}", *others) for x in "xy")

    numbers = [f"a{new}", f"b{new}", f"c{new}"]
    parts = [assign(f"{name}{old}", *numbers, *numbers, f"p{new}.x{new}") for name in "abc"]
    parts += [
        f"old.text{old} = new.text{new};",
        each("v", assign(f"v{old}[i]", f"v{new}[i]")),
        point(f"p{old}", f"p{new}", *numbers[: rng.random() < 0.2]),
        each("ps", point(f"ps{old}[i]", f"ps{new}[i]")),
    ]
    rng.shuffle(parts)
    doubts = ["", "", "", f"i = new.a{new} > 3; old.b{old} += i;", f"if (new.c{new} > 0) old.v{old}_count = 1;"]
    return f"{{ int i; {' '.join(parts)} {rng.choice(doubts)} }}"


def value(rng: random.Random, type_: Type, record: Record, near: int) -> Any:
    """Numbers grow with `near`, so that blocks have ranges of their own; a few are at the ends of their types."""
    match type_:
        case Ref(name):
            fields = (field for field in record.struct(name).fields if not field.notes.hidden)
            return {field.name: value(rng, field.type, record, near) for field in fields}
        case Array(element):
            return [value(rng, element, record, near) for _ in range(rng.randrange(3))]
        case Basic(Kind.STRING):
            return rng.choice(["", "text", None])
        case Basic(Kind.FLOAT):
            odd = rng.choice([math.nan, math.inf, -math.inf, -0.0, 3e38])
            return round_single(odd if rng.random() < 0.03 else near + rng.random())
    assert isinstance(type_, Basic)
    low, high = limits(type_)
    return rng.choice([low, high]) if rng.random() < 0.02 else max(low, near + rng.randrange(3))


def shown(output: Any) -> Any:
    """A program's output as a row."""
    if isinstance(output, dict):
        return {name: shown(part) for name, part in output.items() if not name.endswith("_count")}
    if isinstance(output, list):
        return list(map(shown, output))
    return output.decode() if isinstance(output, bytes) else output


def run_all(programs: list[ecode.Program], row: dict[str, Any]) -> dict[str, Any] | None:
    """The output of the last program; None if one cannot carry a value."""
    try:
        for program in programs:
            row = program.run({"new": row}).outputs["old"]
    except ecode.Trap:
        return None
    return row


def write(path: Path, formats: list[pb.Format], rows: list[dict[str, Any]]) -> None:
    with pb.open_writer(path, formats[-1], beside=formats[:-1]) as writer:
        writer.write(rows)


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(200 if LONG else 6), in_ci=2))
@pytest.mark.usefixtures("doubts_warn")
def test_any_query_gives_what_the_whole_programs_give(seed: int, tmp_path: Path, pbio) -> None:
    rng = random.Random(seed)
    records = [version(rng, number) for number in range(rng.randint(2, 4))]
    formats, programs = [pb.Format.of(records[0])], []
    for number, (old, new) in enumerate(pairwise(records)):
        text = transform(rng, number + 1, number, old)
        formats.append(pb.evolve(formats[-1], pb.Format.of(new), text))
        programs.insert(0, add_checks(compile_transform(text, new, old)))
    wanted = []
    for part in range(8):
        drawn = (value(rng, Ref("r"), records[-1], 10 * part - 40) for _ in range(200))
        carried = list(islice(((row, output) for row in drawn if (output := run_all(programs, row))), 5))
        write(tmp_path / f"{part}.ffs", formats, [row for row, _ in carried])
        wanted += (shown(output) for _, output in carried)
    assert pbio("index", tmp_path).code == 0
    names = [field.name for field in records[0].fields if not field.notes.hidden]
    for columns in (names, rng.sample(names, 3)):
        read = pb.read_arrow(tmp_path, readerFormat=records[0], columns=columns).to_pylist()
        assert repr(read) == repr([{name: row[name] for name in columns} for row in wanted])
    for name in ("a0", "b0", "c0"):
        bound = rng.choice([row[name] for row in wanted if math.isfinite(row[name])] or [0])
        constant = f"{bound:.17e}" if isinstance(bound, float) else bound
        for op in ("<=", ">="):
            read = pb.read_arrow(tmp_path, readerFormat=records[0], predicate=f"{name} {op} {constant}")
            passing = [row for row in wanted if (row[name] <= bound if op == "<=" else not row[name] < bound)]
            assert repr(read.to_pylist()) == repr(passing)


def chain(folder: Path, first: str, second: str) -> Record:
    """Records with nulls, and two transforms to a type without any."""
    point = pa.struct([("x", pa.float64())])
    schema = pa.schema([("id", pa.int32()), ("t", pa.float64()), ("v", pa.list_(pa.int32())), ("p", point)])
    plain = {"id": "int", "t": "double", "v": "int[]", "p": "point", "x": "double"}
    old, middle = (pb.parse_record({"r": {**plain, name: "int"}, "point": {"x": "double"}}) for name in ("o", "m"))
    formats = [pb.Format.of(old)]
    formats.append(pb.evolve(formats[0], pb.Format.of(middle), second))
    formats.append(pb.evolve(formats[1], pb.Format.of(columns_to_record(schema, "r", "mask")), first))
    rows = [{"id": 1, "t": 10.0, "v": [1, 2], "p": {"x": 2.0}}, {"id": 2, "t": None, "v": None, "p": None}]
    write(folder / "new.ffs", formats, rows)
    return old


ARRAY = "old.v_count = new.v_count; for (i = 0; i < new.v_count; i++) old.v[i] = new.v[i] + 1;"
FIRST = f"int i; old.id = new.id; old.t = new.t + 1; old.x = new.p.x; old.p.x = new.p.x; {ARRAY}"
SECOND = f"int i; old.id = new.id; old.t = 2 * new.t; old.x = new.x - 1; old.p = new.p; old.o = new.m; {ARRAY}"


@pytest.mark.more
def test_nulls_stay_null_through_copies_and_linear_functions(tmp_path: Path) -> None:
    old = chain(tmp_path, FIRST, SECOND)
    assert pb.read_arrow(tmp_path, readerFormat=old, onUnfilled="ignore").to_pylist() == [
        {"id": 1, "t": 22.0, "v": [3, 4], "p": {"x": 2.0}, "x": 1.0, "o": None},
        {"id": 2, "t": None, "v": None, "p": None, "x": None, "o": None},
    ]


@pytest.mark.more
@pytest.mark.parametrize("nulls", ["mask", "pointer"])
def test_the_programs_of_the_short_form_need_not_run(tmp_path: Path, nulls: str) -> None:
    def typed(name: str, unit: str) -> Record:
        number = pa.field(name, pa.float64(), metadata={"units": unit})
        columns = [number, ("v", pa.list_(pa.int32())), ("p", pa.struct([number])), ("s", pa.string())]
        return columns_to_record(pa.schema(columns), "r", nulls)

    old = typed("metres", "m")
    new = pb.evolve(old, typed("km", "km"), changes={"metres": "km", "p.metres": "p.km"})
    rows = [{"km": 2.0, "v": [1, None], "p": {"km": None}, "s": None}, {"km": None, "v": None, "p": None, "s": "a"}]
    write(tmp_path / "new.ffs", [*new.history, new], rows)
    assert pb.read_arrow(tmp_path, readerFormat="r@1").to_pylist() == [
        {"metres": 2000.0, "v": [1, None], "p": {"metres": None}, "s": None},
        {"metres": None, "v": None, "p": None, "s": "a"},
    ]
    effects = programs_to_effects([compile_transform(new.transforms[0].ecode, new.record, old)])
    assert [str(effects[path]) for path in (("v",), ("p", "metres"))] == ["a copy of v", "1000 * p.km"]


@pytest.mark.more
def test_later_programs_see_these_nulls(tmp_path: Path) -> None:
    second = SECOND.replace("old.o = new.m;", "old.o = present(new.t) + 10 * present(new.m) + 100 * new.t;")
    old = chain(tmp_path, FIRST, second)
    assert pb.read_arrow(tmp_path, readerFormat=old, columns=["o"])["o"].to_pylist() == [1101, None]
    test = "{ return !present(input.t) && !present(input.p.x); }"
    read = pb.read_arrow(tmp_path, readerFormat=old, columns=["id", "t"], filter=test)
    assert read.to_pylist() == [{"id": 2, "t": None}]


def test_a_null_that_a_transform_writes_stays_null(tmp_path: Path) -> None:
    masked = pb.Format.of(columns_to_record(pa.schema([("id", pa.int32()), ("t", pa.float64())]), "r", "mask"))
    old, new = (pb.Format.of(pb.parse_record({"r": {"id": "int", name: "double"}})) for name in ("f", "raw"))
    middle = pb.evolve(old, masked, "old.id = new.id; old.f = new.t + 32;")
    new = pb.evolve(middle, new, "old.id = new.id; if (new.raw < 0) unset(old.t); else old.t = new.raw;")
    write(tmp_path / "new.ffs", [old, middle, new], [{"id": 1, "raw": 1.0}, {"id": 2, "raw": -1.0}])
    assert pb.read_arrow(tmp_path, readerFormat=old.record).to_pylist() == [{"id": 1, "f": 33}, {"id": 2, "f": None}]


@pytest.mark.more
def test_a_query_meets_only_the_traps_that_it_needs(tmp_path: Path) -> None:
    old = pb.Format.of(pb.parse_record({"r": {"id": "int", "twice": "int", "share": "int", "square": "int"}}))
    text = "old.id = new.id; old.share = 6 / new.n; old.twice = 2 * new.n; old.square = new.n * new.n;"
    new = pb.evolve(old, pb.Format.of(pb.parse_record({"r": {"id": "int", "n": "int"}})), text)
    write(tmp_path / "new.ffs", [old, new], [{"id": 1, "n": 0}, {"id": 2, "n": 3}])

    def read(**options: Any) -> list[list[int]]:
        return [list(row.values()) for row in pb.read_arrow(tmp_path, readerFormat=old.record, **options).to_pylist()]

    with pytest.raises(pb.PbioError, match="PBIO_TRAP"):
        read()
    assert read(columns=["square", "id"]) == [[0, 1], [9, 2]]
    assert read(predicate="twice > 0") == read(filter="{ return input.id > 1; }") == [[2, 6, 2, 9]]
    assert read(mode="DROPMALFORMED", columns=["id"]) == [[2]]
