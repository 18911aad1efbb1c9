"""Text in each dtype of pandas, and numpy's times at the ends of their ranges."""

from datetime import UTC, date, datetime, timedelta
from decimal import Decimal

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import pbio_spark as pbio

TEXTS = {
    "at": ("*timestamp", "2020-01-01T01:00:00+01:00", datetime(2020, 1, 1, tzinfo=UTC)),
    "day": ("*date", "2020-01-01", date(2020, 1, 1)),
    "price": ("*decimal(5,2)", "1.50", Decimal("1.50")),
    "load": ("*float64", "0.5", 0.5),
    "name": ("string", "ada", "ada"),
}
DTYPES = [object, "str", "string", "string[python]", "category", pd.ArrowDtype(pa.string())]


@pytest.mark.parametrize("dtype", DTYPES, ids=str)
def test_text_fills_times_and_numbers(tmp_path, dtype):
    type_ = {"Sale": {name: said[0] for name, said in TEXTS.items()}}
    frame = pd.DataFrame({name: [said[1], None] for name, said in TEXTS.items()}).astype(dtype)
    with pbio.open_writer(tmp_path / "a.ffs", type_) as writer:
        writer.write(frame)
        with pytest.raises(pbio.PbioError) as caught:
            writer.write(frame.assign(price=pd.Series(["1.505", None], dtype=dtype)))
    assert (caught.value.code, caught.value.field) == ("PBIO_BAD_VALUE", "$.price")
    assert list(pbio.read(tmp_path / "a.ffs")) == [
        {name: said[2] for name, said in TEXTS.items()},
        dict.fromkeys(TEXTS),
    ]


def test_text_fills_the_times_of_a_channel(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("sales", {"Sale": {"day": "date", "n": "int64"}})
    channel.submit(pd.DataFrame({"day": ["2020-01-01"], "n": [1]}).set_index("day"))
    assert [one.values for one in channel.subscribe(start="earliest").events()] == [{"day": date(2020, 1, 1), "n": 1}]


@pytest.mark.parametrize("dtype", ["str", "string[python]"])
def test_arrays_of_text_in_cells_are_lists(tmp_path, dtype):
    frame = pd.DataFrame({"k": [1, 1], "v": pd.Series(["a", None], dtype=dtype)}).groupby("k")["v"].unique().to_frame()
    pbio.write(frame, tmp_path / "a.ffs")
    with pbio.open_writer(tmp_path / "b.ffs", {"Row": {"k": "int64", "v": "string[]"}}) as writer:
        writer.write(frame)
    assert [row["v"] for name in "ab" for row in pbio.read(tmp_path / f"{name}.ffs")] == [["a", None]] * 2


def structured(times):
    array = np.zeros(len(times), [("v", times.dtype)])
    array["v"] = times
    return array


SHAPES = {
    "dict": lambda times: {"v": times[0]},
    "array": structured,
    "swapped": lambda times: structured(times.astype(times.dtype.newbyteorder())),
    "objects": lambda times: pd.DataFrame({"v": pd.Series(list(times), dtype=object)}),
}
BEYOND = [
    *(("M8[D]", count, pa.date32()) for count in (2**31, 2**32 + 5, -(2**31) - 1)),
    ("M8[4D]", 2**30, pa.date32()),
    ("M8[4D]", 2**62, pa.date32()),
    ("M8[W]", 2**64 // 7 + 2, pa.date32()),
    ("M8[D]", np.datetime64("20260131-07-12").view(np.int64), pa.timestamp("us", "UTC")),
    *((f"M8[{unit}]", 2**62, pa.timestamp("us")) for unit in ("Y", "4Y", "M", "W", "h", "m", "s", "ms", "1000us")),
    *((f"m8[{unit}]", 2**62, pa.duration("us")) for unit in ("W", "D", "h", "m", "s", "ms", "1000us")),
]


@pytest.mark.more
@pytest.mark.parametrize("shape", SHAPES)
def test_a_time_beyond_its_column_is_refused(tmp_path, shape):
    with pbio.open_writer(tmp_path / "days.ffs", pa.schema({"v": pa.date32()})) as writer:
        writer.write(SHAPES[shape](np.array([5], "M8[D]")))
    assert list(pbio.read(tmp_path / "days.ffs")) == [{"v": date(1970, 1, 6)}]
    for dtype, count, type_ in BEYOND:
        schema = pa.schema({"v": type_})
        with pytest.raises(pbio.PbioError) as caught, pbio.open_writer(tmp_path / "a.ffs", schema) as writer:
            writer.write(SHAPES[shape](np.array([count]).view(dtype)))
        assert (caught.value.code, caught.value.field) == ("PBIO_BAD_VALUE", "$.v"), dtype


def test_the_days_of_an_array_reach_the_ends_of_a_date(tmp_path):
    days = np.array([2**31 - 1, -(2**31), 2**31]).view("M8[D]")
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_VALUE(.|\n)*NaT"):
        pbio.write(structured(days), tmp_path / "days")
    days[2] = "NaT"
    pbio.write(structured(days), tmp_path / "days")
    assert pbio.read_arrow(tmp_path / "days")["v"].cast(pa.int32()).to_pylist() == [2**31 - 1, -(2**31), None]


@pytest.mark.parametrize("beyond", [np.timedelta64(-(2**63) + 1, "us"), pd.Timedelta(np.timedelta64(-(2**62), "s"))])
def test_the_lowest_intervals_are_stored_or_refused(tmp_path, beyond):
    lowest = timedelta(-106_751_991)
    schema = pa.schema({"v": pa.duration("us")})
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_VALUE"), pbio.open_writer(tmp_path / "a.ffs", schema) as writer:
        writer.write({"v": beyond})
    with pbio.open_writer(tmp_path / "a.ffs", schema) as writer:
        writer.write({"v": lowest})
    assert list(pbio.read(tmp_path / "a.ffs")) == [{"v": lowest}]
