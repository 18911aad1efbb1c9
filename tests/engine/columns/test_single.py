"""One record through prepared buffers gives the row of the batch path, and is left to it only if that has an error."""

from random import Random

import numpy as np
import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

import pbio_spark as pbio
from morph import Rejection
from pbio_spark.engine.columns import RowWriter, SingleConverter, format_to_item_check, one_by_one
from pbio_spark.engine.reading.null_check import unexpected_nulls
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ProgramContext, ReadRequest
from pbio_spark.engine.values.python_rows import batch_to_rows
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.layout import record_to_format
from pbio_spark.versioning.catalogue import Catalogue
from tests.engine.columns import arrow_rows
from tests.engine.columns.encode.test_row_encoder import MACHINES, by_columns
from tests.evolution.folders import Folder
from tests.evolution.histories import History
from tests.selection import LONG, sample


def compile_converter(form, wanted, known=(), **request):
    planner = ReadPlanner(ReadRequest.of_type(wanted, **request), Catalogue([form, *known]))
    return planner.plan(InputSummary([form])).converters[form.id]


def by_batch(converter, item):
    """The row; False if it is refused; None for an error."""
    start = np.array([pa.py_buffer(item).address])
    decoded = converter.decoder().decode(start + 8 + converter.format.header_size, start + len(item))
    if decoded.status[0] or unexpected_nulls(decoded.batch):
        return None
    rows = batch_to_rows(decoded.batch)
    return False if not rows else rows[0] if isinstance(rows[0], dict) else None


def compare(converter, items):
    """By `repr`, which also shows types, the order of keys, NaN and the sign of zero."""
    single = SingleConverter(converter)
    rows = [single.convert(item) for item in items]
    assert list(map(repr, rows)) == [repr(by_batch(converter, item)) for item in items]
    return rows


def damage(chance, form, items, count):
    damaged = [bytearray(item) for item in chance.choices(items, k=count)]
    for item in damaged:
        item[chance.randrange(min(len(item), 400))] = chance.choice([0, 1, 2, 127, 255, chance.randrange(256)])
    return list(filter(format_to_item_check(form), damaged))


@pytest.mark.parametrize("seed", sample(range(300 if LONG else 12), in_ci=4))
def test_each_version_of_a_history_as_each_other(tmp_path, seed):
    chance, history = Random(seed), History(seed)
    folder, rows = Folder(tmp_path / "none", history, chance), []
    for version, form in folder.formats.items():
        items = list(map(RowWriter(form).item, folder.draw_rows(version) + folder.draw_rows(version)))
        items += damage(chance, form, items, 10) + items
        for wanted in chance.sample(list(folder.formats.values()), 3 if LONG else 1):
            request = {"filter": "{ return input.id % 3; }"} if chance.random() < 0.1 else {}
            converter = compile_converter(form, wanted, folder.formats.values(), on_reject="drop", **request)
            rows += [] if isinstance(converter, Rejection) else compare(converter, items)
    assert any(rows)


def computed_copy(form):
    """A converter in which a program writes all columns."""
    return compile_converter(form, form, transform="{ output = input; }", context=ProgramContext(form.record))


@pytest.mark.more
@given(st.data())
def test_columns_of_any_type(data):
    schema, rows = data.draw(arrow_rows.rows(nulls=True))
    form = record_to_format(columns_to_record(schema, "r", "mask"), data.draw(st.sampled_from(MACHINES)))
    items = by_columns(form, rows).to_array().to_pylist()
    for converter in (compile_converter(form, form), *([computed_copy(form)] if LONG else [])):
        compare(converter, items)


C_STRUCT = {
    "r": {
        "n": "int32", "grid": "int16[n][2]", "names": "char[2][4]", "code": "char[3]", "big": "uint64", "ok": "boolean",
        "day": "date", "price": "decimal(30,2)", "parts": "part[]", "data": "binary",
    },
    "part": {"text": "string", "value": "*float32", "samples": "uint8[]"},
}  # fmt: skip


@pytest.mark.more
@pytest.mark.parametrize("is_computed", [False, True])
def test_records_that_outgrow_the_buffers_or_are_damaged(is_computed):
    form, chance = pbio.Format.of(C_STRUCT, "sparc"), Random(1)
    fixed = {"names": ["ab", "cdef"], "code": "é", "big": 2**64 - 1, "ok": True, "day": "2020-02-29", "price": "1.50"}

    def make_row(size):
        parts = [{"text": "é" * n or None, "value": n % 2 or None, "samples": [200] * n} for n in range(size)]
        return fixed | {"n": size, "grid": [[n, -n] for n in range(size)], "parts": parts, "data": b"\0\xff" * size}

    items = list(map(RowWriter(form).item, map(make_row, (1, 0, 150, 3, 300, 2))))
    converter = computed_copy(form) if is_computed else compile_converter(form, form)
    rows = compare(converter, items + damage(chance, form, items[3:4], 300))
    assert [len(row["parts"]) for row in rows[:6]] == [1, 0, 150, 3, 300, 2]
    assert None in rows


def test_a_value_that_its_column_lacks_is_left_to_the_batch():
    form = pbio.Format.of({"r": {"n": "int64", "x": "float64"}})
    converter = compile_converter(form, pbio.Format.of({"r": {"n": "int8", "x": "float32"}}))
    rows = [{"n": n, "x": x} for n, x in ((-128, 0.5), (128, 0.5), (1, 0.1), (1, 1e300), (1, float("nan")))]
    assert list(map(bool, compare(converter, list(map(RowWriter(form).item, rows))))) == [
        True,
        False,
        False,
        False,
        True,
    ]


def test_a_filter_alone():
    form = pbio.Format.of({"r": {"n": "int64"}})
    keeps = one_by_one(compile_converter(form, form, filter="{ return 2 / input.n; }"), form.header_size)
    assert list(map(keeps, RowWriter(form).records([{"n": n} for n in (1, 0, 3)]))) == [True, None, False]
