"""Fields in lists and maps that the steps only pass on keep their values, and are in no program."""

import random

import pyarrow as pa
import pytest

import pbio_spark as pbio
from ecode.columns import BatchProgram
from ecode.types import INT32, Field, Struct

PASSED = {"idle0": pa.float64(), "idle1": pa.string(), "idle2": pa.int32(), "idle3": pa.bool_(), "idle4": pa.int64()}
VALUES = {"idle0": 0.5, "idle1": "text", "idle2": 7, "idle3": True, "idle4": -(2**40), "tax": 1.0}


def some(chance, make):
    return None if chance.random() < 0.25 else make()


def list_of(chance, make):
    return some(chance, lambda: [make() for _ in range(chance.randrange(4))])


def map_of(chance, make):
    return some(chance, lambda: [(f"k{n}", make()) for n in range(chance.randrange(4))])


SHAPES = {
    "map": ("c.value", lambda item: pa.map_(pa.string(), item), map_of),
    "list": ("c", pa.list_, list_of),
    "lists in a map": (
        "c.value",
        lambda item: pa.map_(pa.string(), pa.list_(item)),
        lambda chance, make: map_of(chance, lambda: list_of(chance, make)),
    ),
}


def to_oldest(cell):
    """What the steps make of a cell: each takes the tax off."""
    if isinstance(cell, list | tuple):
        return type(cell)(map(to_oldest, cell))
    if not isinstance(cell, dict):
        return cell
    (name, value), *others = cell.items()
    for _ in range(int(name[1:])):
        value = None if None in (value, cell["tax"]) else value - cell["tax"]
    return {"v0": value, **dict(others)}


def write_versions(folder, shape):
    """Three versions with nulls at each level. Returns the cells as they are written."""
    path, make_type, make_cell = SHAPES[shape]
    chance, written = random.Random(shape), []
    for number in range(3):
        values = {f"v{number}": 10.0, "tax": 1.0, **VALUES}
        item = pa.struct([(name, PASSED.get(name, pa.float64())) for name in values])

        def make_item(values=values):
            return some(chance, lambda: {name: some(chance, lambda v=value: v) for name, value in values.items()})

        cells = [make_cell(chance, make_item) for _ in range(40)]
        changes = {f"{path}.v{number - 1}": f"{path}.v{number} - {path}.tax"}
        step = [{"to": f"record@{number}", "changes": changes}] if number else None
        rows = pa.table({"id": range(len(written), len(written) + 40), "c": pa.array(cells, make_type(item))})
        pbio.write(rows, folder, mode="append", transforms=step)
        written += cells
    return written


@pytest.fixture
def compiled(monkeypatch):
    """The texts of the programs that become kernels."""
    texts, in_row = [], BatchProgram.in_row

    def noting(programs, *given, **named):
        texts.extend(program.source for program in programs)
        return in_row(programs, *given, **named)

    monkeypatch.setattr(BatchProgram, "in_row", noting)
    return texts


@pytest.mark.more
@pytest.mark.parametrize(
    "shape", [pytest.param(name, marks=pytest.mark.more if name != "map" else ()) for name in SHAPES]
)
def test_passed_fields_keep_their_values_and_nulls_outside_the_programs(tmp_path, shape, compiled):
    written = write_versions(tmp_path, shape)
    found = pbio.read_arrow(tmp_path, readerFormat="oldest").sort_by("id")["c"].combine_chunks()
    found.validate(full=True)
    assert found.to_pylist() == list(map(to_oldest, written))
    assert any("tax" in text for text in compiled)
    assert not [text for text in compiled if "idle" in text]


@pytest.mark.more
def test_a_table_of_all_versions_has_the_passed_fields_of_a_map(tmp_path):
    written = write_versions(tmp_path, "map")
    found = pbio.read_arrow(tmp_path, onUnfilled="ignore").sort_by("id")["c"].to_pylist()

    def as_oldest(item):
        return item and {name: value for name, value in item.items() if name not in ("v1", "v2")}

    assert [cell and [(key, as_oldest(item)) for key, item in cell] for cell in found] == list(map(to_oldest, written))


def test_equal_wide_types_compare_their_fields_once(monkeypatch):
    """Planning looks a type up in caches for each of its columns, which must not take time in the square of these."""
    comparisons, are_equal = [], Field.__eq__
    monkeypatch.setattr(Field, "__eq__", lambda one, other: comparisons.append(one) or are_equal(one, other))
    first, second, longer = (Struct("r", tuple(Field(f"c{n}", INT32) for n in range(count))) for count in (3, 3, 4))
    comparisons.clear()
    assert all(first == second for _ in range(10))
    assert len(comparisons) == 3
    assert first != longer != Struct("s", longer.fields)
