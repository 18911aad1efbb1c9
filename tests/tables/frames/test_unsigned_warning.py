"""A `uint64` that reaches pandas or Polars as a decimal gets one warning, which names `unsignedLongAs`."""

import pickle
import re
import struct
from decimal import Decimal

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio

TYPE = {
    "tick": {"n": "int32", "ts": "uint64", "price": "decimal(20,0)", "gps": "fix", "marks": "uint64[]"},
    "fix": {"week": "int32", "ns": "uint64"},
}
ROW = {"n": 1, "ts": 2**63, "price": Decimal(5), "gps": {"week": 2, "ns": 3}, "marks": [4]}
ALL = ["ts", "gps.ns", "marks"]
LIBRARIES = {"pandas": lambda scan: scan.to_pandas(), "polars": lambda scan: scan.to_polars().collect()}


@pytest.fixture
def ticks(tmp_path):
    with pbio.open_writer(tmp_path / "ticks.ffs", TYPE) as writer:
        writer.write([ROW])
    return tmp_path / "ticks.ffs"


@pytest.fixture(params=LIBRARIES)
def to_frame(request):
    return LIBRARIES[request.param]


def list_named(caplog):
    """Return the columns that each logged message names. All of them must be about the option."""
    assert all("unsignedLongAs" in message for message in caplog.messages), caplog.messages
    return [re.findall("'(.*?)'", message) for message in caplog.messages]


def test_a_scan_warns_once_of_all_its_uint64_columns_even_if_it_is_strict(ticks, to_frame, caplog):
    scan = pbio.scan(ticks, strict="all", unsignedLongAs=None)
    assert to_frame(scan)["ts"][0] == 2**63
    for convert in LIBRARIES.values():
        convert(scan)
    assert list_named(caplog) == [ALL]


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"columns": ["n", "price", "gps.week"]}, []),
        ({"columns": ["n"], "predicate": "ts > 0"}, []),
        ({"columns": ["gps.ns"]}, [["gps.ns"]]),
        ({"columnNotes": "units"}, [ALL]),
        ({"readerFormat": {"tick": {"n": "uint64", "ts": "decimal(20,0)"}}}, [["n"]]),
        ({"schema": pa.schema({"ts": pa.decimal128(20, 0)})}, []),
        ({"unsignedLongAs": "decimal"}, []),
        ({"unsigned_long_as": "decimal"}, []),
        ({"unsignedLongAs": "unsigned"}, []),
    ],
    ids=str,
)
def test_only_a_selected_uint64_whose_type_the_user_has_not_chosen_is_named(ticks, to_frame, caplog, options, named):
    assert len(to_frame(pbio.scan(ticks, **options))) == 1
    assert list_named(caplog) == named


def test_polars_is_warned_only_when_a_query_selects_the_column(ticks, caplog):
    frame = pickle.loads(pickle.dumps(pbio.scan(ticks))).to_polars()
    assert frame.select("n", "price").collect().height == frame.select(pl.len()).collect().item() == 1
    assert list_named(caplog) == []
    frame.select("ts").collect()
    assert list_named(caplog) == [["ts"]]


def test_arrow_gets_no_warning(ticks, caplog):
    assert pbio.scan(ticks).to_arrow().to_pylist() == [ROW]
    assert list_named(caplog) == []


def test_a_channel_warns_like_a_file(tmp_path, to_frame, caplog):
    pbio.ChannelSpace.create(tmp_path / "space").create_channel("ticks", TYPE).submit(ROW)
    assert len(to_frame(pbio.scan(tmp_path / "space", channel="ticks"))) == 1
    assert list_named(caplog) == [ALL]


def test_the_option_in_the_warning_makes_a_time_of_a_c_log(tmp_path, caplog):
    (tmp_path / "a.bin").write_bytes(struct.pack("Q", 1_767_225_600_000))
    header = "#include <stdint.h>\nstruct s { uint64_t ts_ms; };"
    pbio.scan(tmp_path, cHeader=header).to_pandas()
    name, value = re.search(r'(\w+)="(\w+)"', caplog.text).groups()
    frame = pbio.scan(tmp_path, cHeader=header, **{name: value}).to_pandas()
    assert pd.to_datetime(frame["ts_ms"], unit="ms")[0] == pd.Timestamp("2026-01-01")
    assert list_named(caplog) == [["ts_ms"]]
