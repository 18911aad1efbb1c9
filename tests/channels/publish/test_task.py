"""A task's data files have the events of all its batches prepared as one, and are written all or not at all."""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace, Columns, Packed, Preparer, Submission, TaskWriter
from pbio_spark.channels.commits.contents import Contents
from pbio_spark.channels.commits.groups import groups_to_json
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.datafiles.writer import read_back
from pbio_spark.channels.publish import task
from pbio_spark.channels.publish.packed import contents_of_all
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.layout import record_to_format

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
SCHEMA = pa.schema(
    [
        pa.field("n", pa.int32(), nullable=False),
        pa.field("text", pa.string()),
        pa.field("list", pa.list_(pa.field("item", pa.float64(), nullable=False))),
        pa.field("whose", pa.string()),
        pa.field("number", pa.int64()),
        pa.field("at", pa.timestamp("us", "UTC")),
    ]
)
ROW = st.tuples(
    st.integers(-9, 9),
    st.sampled_from([None, "", "a", "a longer text"]),
    st.sampled_from([None, [], [1.5], [0.0, 2.0, 3.0]]),
    st.sampled_from("pq"),
    st.integers(0, 5),
    st.sampled_from([EPOCH, EPOCH + timedelta(seconds=1)]),
)
BATCHES = st.lists(st.lists(ROW, max_size=6), min_size=1, max_size=5)
COLUMNS = st.sampled_from(
    [
        Columns(),
        Columns(event_time="at"),
        Columns(producer="whose"),
        Columns(producer="whose", event_time="at"),
        Columns(producer="whose", sequence="number"),
        Columns(producer="whose", sequence="number", event_time="at"),
    ]
)


def batch_of(rows: Iterable[tuple[object, ...]]) -> pa.RecordBatch:
    return pa.RecordBatch.from_pylist([dict(zip(SCHEMA.names, row, strict=True)) for row in rows], SCHEMA)


class World:
    """A space with one channel, and what writes to it."""

    def __init__(self, root: str) -> None:
        self.space = ChannelSpace.create(root)
        fields = pa.schema([SCHEMA.field(name) for name in ("n", "text", "list")])
        self.space.create_channel("events", record_to_format(columns_to_record(fields, "event", "mask")))
        self.info = self.space.history.state.named("events")
        self.preparer = Preparer(self.space.formats)

    def whole(self, batches: list[pa.RecordBatch], said: Submission) -> list[Prepared]:
        """The oracle: all batches as one."""
        table = pa.Table.from_batches(batches, SCHEMA)
        return self.preparer.prepare(replace(said, events=table), lambda name: self.info)

    def write(self, batches: Iterable[pa.RecordBatch], said: Submission, is_numbered: bool = False) -> list[Packed]:
        writer = TaskWriter(self.space.publisher, self.preparer, said)
        return writer.write(batches, self.space.history.state, 0, is_numbered=is_numbered)


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> World:
    return World(str(tmp_path_factory.mktemp("task") / "space"))


@pytest.mark.more
@given(BATCHES, COLUMNS, st.sampled_from([None, "p"]), st.booleans())
@settings(max_examples=30)
def test_a_file_has_the_events_of_all_batches(
    world: World, rows: list[list[tuple[object, ...]]], columns: Columns, producer: str | None, is_numbered: bool
) -> None:
    said = Submission("events", batch_of([]), producer=producer, columns=columns)
    folder, batches = world.space.folder, [batch_of(part) for part in rows]
    for packed, other in zip(world.write(batches, said, is_numbered), world.whole(batches, said), strict=True):
        (made,) = read_back(folder, world.space.formats, packed.files, packed.own)
        assert made.format == other.format
        assert made.encoded.buffer.to_pybytes() == other.encoded.buffer.to_pybytes()
        assert np.array_equal(made.encoded.offsets, other.encoded.offsets)
        assert groups_to_json(made.groups) == groups_to_json(other.groups)
        assert packed.file.bytes == folder.size(packed.file.path)
        assert packed.contents == (contents_of_all([other]) if is_numbered else Contents())
        assert (len(packed.derived), packed.reports.refused, packed.descendants) == (0, {}, ())
        folder.remove(packed.file.path)


ROWS = [(1, "a", [1.0], "p", 0, EPOCH)]
SAID = Submission("events", batch_of([]))


@pytest.fixture
def small(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    """Each batch becomes a file."""
    monkeypatch.setattr(task, "PIECE", 1)
    return World(f"{tmp_path}/space")


@pytest.mark.more
def test_files_are_written_in_order_while_the_task_goes_on(small: World, monkeypatch: pytest.MonkeyPatch) -> None:
    add, added, went_on = small.space.folder.add, [], threading.Event()

    def slowly(name: str, data: Any) -> None:
        went_on.wait()
        add(name, data)
        added.append(name)

    def batches() -> Iterator[pa.RecordBatch]:
        yield from [batch_of(ROWS)] * 2
        assert added == []
        went_on.set()
        yield batch_of(ROWS)

    monkeypatch.setattr(small.space.folder, "add", slowly)
    files = small.write(batches(), SAID)
    assert len(files) == 3
    assert [one.file.path for one in files] == added


@pytest.mark.more
@pytest.mark.parametrize("failing", [1, 2, 3])
def test_no_file_begins_after_one_that_fails_and_none_is_left(
    small: World, monkeypatch: pytest.MonkeyPatch, failing: int
) -> None:
    add, begun = small.space.folder.add, []

    def full(name: str, data: Any) -> None:
        begun.append(name)
        if len(begun) == failing:
            raise PbioError("PBIO_NO_ROOM", "no room", file=name)
        add(name, data)

    monkeypatch.setattr(small.space.folder, "add", full)
    with pytest.raises(PbioError, match="PBIO_NO_ROOM"):
        small.write([batch_of(ROWS)] * 3, SAID)
    assert len(begun) == failing
    assert small.space.folder.names("data") == []


@pytest.mark.more
def test_an_error_of_the_rows_waits_for_the_file_that_is_being_written(
    small: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = small.space.folder
    add, added, go = folder.add, [], threading.Event()

    def slowly(name: str, data: Any) -> None:
        go.wait()
        add(name, data)
        added.append(name)

    def batches() -> Iterator[pa.RecordBatch]:
        yield from [batch_of(ROWS)] * 2
        threading.Timer(0.05, go.set).start()
        raise KeyError

    monkeypatch.setattr(folder, "add", slowly)
    with pytest.raises(KeyError):
        small.write(batches(), SAID)
    assert len(added) == 1
    assert folder.names("data") == folder.names("data", temporary=True) == []


@pytest.mark.parametrize("producer", [None, "p"])
@pytest.mark.parametrize("event_time", [None, EPOCH])
def test_contents_do_not_depend_on_how_events_are_grouped(
    world: World, producer: str | None, event_time: datetime | None
) -> None:
    said = Submission("events", batch_of([]), producer=producer, event_time=event_time)
    (whole,) = world.whole([batch_of([(n, "a", [], "p", 0, EPOCH) for n in range(7)])], said)
    halves = whole.groups.take(np.array([0, 0]))
    halves.rows["count"] = 3, 4
    halves.rows["ordinal"] = 0, 3
    assert contents_of_all([whole]) == contents_of_all([replace(whole, groups=halves)])
    fewer = whole.groups.take(np.array([0]))
    fewer.rows["count"] = 3
    rest = whole.groups.take(np.array([0]))
    rest.rows["count"], rest.rows["ordinal"] = 4, 3
    parts = [replace(whole, groups=groups) for groups in (fewer, rest)]
    assert contents_of_all(parts) == contents_of_all([whole])
