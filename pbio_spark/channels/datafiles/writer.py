"""Batches of events -> data files, which nothing refers to yet; and back."""

from __future__ import annotations

import io
from collections.abc import Buffer, Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeAlias

import numpy as np
import pyarrow as pa

from ecode.native import Kernel
from pbio_spark.channels.commits.checked import Keep, bad
from pbio_spark.channels.commits.commit import EventFile
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.footer_builder import placed_to_footer
from pbio_spark.channels.datafiles.prepared import Prepared, channels_of
from pbio_spark.channels.datafiles.sums import compare_blocks, find_blocks, sum_pieces
from pbio_spark.channels.layout import new_data_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.state import State
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import Chunker
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.wire import MAGIC
from pbio_spark.wire.writer import format_to_item

Add: TypeAlias = "Callable[[str, Sequence[Any]], None]"
"""Creates a file of some buffers, as `Folder.add` does."""


def write_events(
    add: Add, events: Sequence[Prepared], derived: Sequence[Prepared], state: State, ranging: Kernel | None = None
) -> tuple[tuple[EventFile, ...], Groups, Groups]:
    """Write events and those derived from them to new data files; returns these, and the groups of both in them.

    There is one file for each `keep` of their channels, since a file stays as long as any of its events.

    Args:
        ranging: for `RangeMaker`; without one, each process gets its own.
    """
    by_keep: dict[Keep, list[int]] = {}
    for channel in sorted(channels_of((*events, *derived))):
        by_keep.setdefault(state.owner_of(channel).keep, []).append(channel)
    if len(by_keep) < 2:
        file, own_groups, derived_groups = _write_file(add, events, derived, ranging)
        return (file,), own_groups, derived_groups
    written = [_write_file(add, _select(events, ids), _select(derived, ids), ranging) for ids in by_keep.values()]
    files, own_parts, derived_parts = zip(*written, strict=True)
    own_groups, derived_groups = (
        Groups.concat(groups.moved(number, 0, 0) for number, groups in enumerate(parts))
        for parts in (own_parts, derived_parts)
    )
    return files, own_groups, derived_groups


def _select(events: Sequence[Prepared], channels: Sequence[int]) -> list[Prepared]:
    return [chosen.without_gaps() for batch in events if len((chosen := batch.of_channels(channels)).groups)]


def _write_file(
    add: Add, events: Sequence[Prepared], derived: Sequence[Prepared], ranging: Kernel | None
) -> tuple[EventFile, Groups, Groups]:
    pieces: list[Buffer] = [MAGIC]
    size, ordinal = len(MAGIC), 0
    described = set()
    places: dict[int, tuple[int, int]] = {}
    written = []
    for one in (*events, *derived):
        if id(one.encoded) in places:  # shared by channels
            continue
        if one.format not in described:
            pieces.append(item := format_to_item(one.format))
            described.add(one.format)
            size += len(item)
        places[id(one.encoded)] = size, ordinal
        pieces.append(one.encoded.buffer)
        written.append((one.format, one.encoded, size, one.groups.rows))
        size += one.encoded.buffer.size
        ordinal += len(one.encoded.offsets) - 1
    footer = placed_to_footer(written, size, ranging)
    path = new_data_path()
    add(path, [*pieces, footer])
    file = EventFile(path, size + len(footer), sum_pieces(pieces[1:], size))
    return file, _placed(events, places), _placed(derived, places)


def _placed(events: Sequence[Prepared], places: Mapping[int, tuple[int, int]]) -> Groups:
    """The groups of events in a file, given the offset and the ordinal at which their bytes begin."""
    if not events:
        return Groups()
    made = Groups.concat(one.groups for one in events)
    shifts = np.array([places[id(one.encoded)] for one in events], np.int64).reshape(-1, 2)
    further, ordinals = shifts.repeat([len(one.groups) for one in events], 0).T
    made.rows["file"] = 0
    made.rows["start"] += further
    made.rows["end"] += further
    made.rows["ordinal"] += ordinals
    return made


def read_back(folder: Folder, formats: FormatStore, files: Sequence[EventFile], groups: Groups) -> list[Prepared]:
    """The events of some groups of data files, file by file. Raises PBIO_BAD_LOG and PBIO_CHECKSUM."""
    return [
        events
        for number in np.unique(groups.rows["file"]).tolist()
        for events in _read_file(
            folder, formats, files[number], groups.take(np.flatnonzero(groups.rows["file"] == number))
        )
    ]


def _read_file(folder: Folder, formats: FormatStore, file: EventFile, groups: Groups) -> list[Prepared]:
    data = folder.read(file.path)
    if data is None or len(data) != file.bytes:
        bad(f"the data file {file.path} is not the one that was written")
    compare_blocks(data, 0, find_blocks(file.sums), folder.path(file.path))
    made = []
    # Groups of one format and one submission are contiguous.
    changes = (groups.rows["start"][1:] != groups.rows["end"][:-1]) | (np.diff(groups.rows["format"]) != 0)
    for run in np.split(np.arange(len(groups)), np.flatnonzero(changes) + 1):
        rows = groups.rows[run]
        start, end, ordinal = int(rows["start"][0]), int(rows["end"][-1]), int(rows["ordinal"][0])
        form = stored_format(groups.formats[rows["format"][0]], formats)
        chunks = Chunker(io.BytesIO(data), file.path, [form], formats, BatchLimits(1 << 20, 1 << 26))
        offsets = [chunk.offset + chunk.positions for chunk in chunks.chunks(start, end, ordinal)]
        encoded = Encoded(pa.py_buffer(data).slice(start, end - start), np.concatenate([*offsets, [end]]) - start)
        own = replace(groups.take(run).moved(-int(rows["file"][0]), -start, -ordinal), formats=groups.formats)
        made.append(Prepared(form, encoded, own))
    return made
