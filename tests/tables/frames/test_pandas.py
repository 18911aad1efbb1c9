"""pandas gets its values back as from Parquet, in the dtypes of the manual; a write warns of what it cannot store."""

import re

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.pages.manual import DOCS

TABLE = (DOCS / "reference" / "python.md").read_text("utf-8").partition("## pandas dtypes")[2]
DTYPES = {
    dtype: (whole, with_gap)
    for written, whole, with_gap in re.findall(r"^\| (`.*?) \| `?(.*?)`? \| `?(.*?)`? \|", TABLE, re.MULTILINE)
    for dtype in re.findall("`(.*?)`", written)
}
REFUSED = [dtype for dtype, (whole, _) in DTYPES.items() if whole == "refused"]
LARGE = 2**53 + 1
DAYS = pd.date_range("2024-01-01", periods=2)
TOKYO = DAYS.tz_localize("Asia/Tokyo")


def make_series(dtype):
    samples = {"str|object|category": ["a", "b"], "date|period": ["2024-01-01", "2024-01-02"]}
    samples |= {"timedelta": ["1s", "2s"], "interval": pd.interval_range(0, 2), "": [0, 1]}
    return pd.Series(next(values for pattern, values in samples.items() if re.match(pattern, dtype)), dtype=dtype)


@pytest.mark.parametrize("has_gap", [False, True])
def test_the_table_of_dtypes(tmp_path, has_gap):
    frame = pd.DataFrame({dtype: make_series(dtype) for dtype in DTYPES if dtype not in REFUSED})
    frame = frame.reindex(range(2 + has_gap))
    wanted = [DTYPES[dtype][has_gap] for dtype in frame if frame[dtype].dtype == dtype]
    frame = pd.DataFrame({f"c{n}": frame[dtype] for n, dtype in enumerate(frame) if frame[dtype].dtype == dtype})
    pbio.write(frame, tmp_path / "t")
    frame.to_parquet(tmp_path / "a.parquet")
    ours, theirs = pbio.scan(tmp_path / "t").to_pandas(), pd.read_parquet(tmp_path / "a.parquet")
    assert list(map(str, ours.dtypes)) == wanted != []
    for name in frame:
        assert ours[name].dropna().to_dict() == theirs[name].dropna().to_dict()


@pytest.mark.parametrize("values", [*map(make_series, REFUSED), pd.to_datetime([1]), pd.to_timedelta([1])])
def test_what_the_table_refuses(tmp_path, values):
    with pytest.raises(pbio.PbioError, match="odd"):
        pbio.write(pd.DataFrame({"odd": values}), tmp_path / "t")


@pytest.mark.parametrize("options", [{}, {"self_destruct": True, "split_blocks": True}])
def test_no_integer_is_rounded(tmp_path, options):
    columns = {"n": [-LARGE, None], "small": [2**53, None], "whole": [LARGE, 1], "list": [[LARGE], [None]]}
    columns |= {"struct": [{"n": LARGE}, None], "deep": [[{"n": [LARGE, None]}], None]}
    pairs = pa.array([[("a", LARGE)], [("b", None)]], pa.map_(pa.string(), pa.int64()))
    pbio.write(rows := pa.table({**columns, "map": pairs}), tmp_path / "t", maxRecordsPerFile=1)
    frame = pbio.scan(tmp_path / "t").to_pandas(**options)
    assert list(map(str, frame.dtypes[:3])) == ["Int64", "float64", "int64"]
    assert pa.Table.from_pandas(frame, rows.schema).to_pylist() == rows.to_pylist()
    assert pbio.scan(tmp_path / "t", predicate="whole = 0").to_pandas(**options).shape == (0, 7)


def test_the_arguments_of_pyarrow_choose_dtypes(tmp_path):
    pbio.write(rows := pa.table({"n": [LARGE, None]}), tmp_path / "t")
    for options in ({"types_mapper": pd.ArrowDtype}, {"integer_object_nulls": True}, {"categories": ["n"]}):
        assert pbio.scan(tmp_path / "t").to_pandas(**options).equals(rows.to_pandas(**options))


@pytest.fixture(params=["folder", "file", "writer", "submit", "publish"])
def warnings_of(request, tmp_path, caplog):
    """Writes a frame twice through one entry."""

    def write(frame):
        plain = frame
        if isinstance(frame, pd.DataFrame):  # pyarrow 20 would drop the zone of categories from the schema
            dtypes = {name: column.cat.categories.dtype for name, column in frame.select_dtypes("category").items()}
            plain = frame.reset_index(drop=True).astype(dtypes)
        schema = pa.table(plain).schema
        if request.param in ("submit", "publish"):
            space = pbio.ChannelSpace.create(tmp_path / "space")
            channel = space.create_channel(tmp_path.name, schema)
        for _ in range(2):
            if request.param == "submit":
                channel.submit(frame)
            elif request.param == "publish":
                space.publish([pbio.Submission(channel.name, frame)])
            elif request.param == "writer":
                with pbio.open_writer(tmp_path / "t.ffs", schema, nulls="mask") as writer:
                    writer.write(frame)
            else:
                pbio.write(frame, tmp_path / {"folder": "t", "file": "t.ffs"}[request.param], mode="overwrite")
        return caplog.messages

    return write


@pytest.mark.more
@pytest.mark.parametrize("index", [DAYS, ["a", "b"], DAYS.rename("x"), pd.Index([7, 8], name="x"), [[0, 1], DAYS]])
def test_a_dropped_index_warns(warnings_of, index):
    (warning,) = warnings_of(pd.DataFrame({"x": [1.5, 2.5]}, index=index))
    assert "rename_axis" in warning


def test_a_renamed_index_is_stored(tmp_path, caplog):
    pbio.write(pd.DataFrame(index=DAYS).rename_axis("x"), tmp_path / "t")
    assert (list(pbio.scan(tmp_path / "t").to_pandas()["x"]), caplog.text) == (list(DAYS), "")


@pytest.mark.more
@pytest.mark.parametrize(
    "frame",
    [
        *(load(pd.DataFrame({"x": TOKYO})) for load in (pd.DataFrame, pa.table, pl.DataFrame)),
        pd.DataFrame({"x": pd.Series(TOKYO, dtype=object)}),
        pd.DataFrame({"x": pd.Categorical(TOKYO)}),
        pd.DataFrame({"x": [[{"at": TOKYO[0]}]]}),
    ],
)
def test_a_dropped_zone_warns(warnings_of, frame):
    (warning,) = warnings_of(frame)
    assert re.search(r"column 'x'.*tz_convert\('Asia/Tokyo'\)", warning)


@pytest.mark.parametrize(
    "frame",
    [
        pd.DataFrame({"x": [1.5, None]}, index=[9, 5]),
        pd.DataFrame({"x": TOKYO.tz_convert("Etc/UTC")}).set_index("x", drop=False),
    ],
)
def test_an_ordinary_frame_is_quiet(warnings_of, frame):
    assert warnings_of(frame) == []
