"""Files of raw records in a scan: which they are, and their indexes, which are mostly arithmetic."""

from __future__ import annotations

import logging
from bisect import bisect_left
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import BinaryIO

import numpy as np

from ecode.support.remedies import Remedies, Remedy, recall_hint
from pbio_spark.base.doubts import report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import DAMAGE, JUNK
from pbio_spark.engine.reading.walking.raw import SHAPE_HINT, SIZE_HINT, TAIL_HINT, RawLayout, check_raw
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker
from pbio_spark.formats import Format
from pbio_spark.storage.compressed import Decompressed, FrameIndex
from pbio_spark.storage.files import opened
from pbio_spark.tables.files.header_choice import with_chosen_headers
from pbio_spark.tables.files.listing import ListedFile, list_files
from pbio_spark.tables.files.record_sizes import SizeFinder, suggest_size
from pbio_spark.tables.options.options import Options, fails_on_truncation
from pbio_spark.wire.indexes.sidecar import STEP, FileIndex, SplitPoint

MOST_POINTS = 4096
SEARCHED, REACH = 32 << 20, 256 << 10
"""The size from which a framed log is searched for places to split it, and how far each search walks."""
ERASED_TAIL = 64
"""So many bytes of 0xFF at the end of a file are hardly values."""

log = logging.getLogger("pbio_spark.source")


def list_with_layouts(
    paths: Sequence[str], options: Options, may_be_gone: Callable[[str], bool] = lambda path: False
) -> list[ListedFile]:
    """The files at paths, those of raw records with their layouts. Raises what `list_by_paths` raises."""
    files, raw = list_by_paths(paths, options, may_be_gone), options.c_header
    return with_chosen_headers(files, raw) if raw is not None and raw.has_list else files


def list_by_paths(paths: Sequence[str], options: Options, may_be_gone: Callable[[str], bool]) -> list[ListedFile]:
    """List files without opening any, so that the headers of a list are yet to be chosen.

    Raises what `list_files` and `RawFiles.find_layout` raise.
    """
    files, raw = list_files(paths, options, may_be_gone), options.c_header
    if raw is None:
        return files
    layouts = (raw.find_layout(file.path) for file in files)
    return [
        file if layout is None else replace(file, raw=layout, has_sidecar=False)
        for file, layout in zip(files, layouts, strict=True)
    ]


def raw_file_index(
    file: ListedFile, options: Options, sizes: SizeFinder, *, walk: bool, is_read: bool
) -> tuple[FileIndex, PbioError | None]:
    """The file index of a file of raw records, and why it is not more complete.

    Args:
        walk: whether to decompress a compressed file for its length; otherwise that is left to its task.
        is_read: whether its rows are wanted.

    Raises what `check_raw` and `opened` raise.
    """
    layout, frames = file.raw, None
    assert layout is not None
    unknown = FileIndex(file.size, file.modified, layout.formats, (0,) * len(layout.structs), (), False)
    is_one_task = not layout.has_steps and file.size <= (options.max_partition_bytes or SEARCHED)
    if not is_read or (is_one_task and layout.header is None):  # nothing is to be found out before its task
        return unknown, None
    with opened(file.path) as source:
        if not isinstance(source, Decompressed):
            check_raw(source, file.path)
        elif not walk or layout.framing is not None:
            with suppress(PbioError):  # Its task reports that.
                check_raw(source, file.path)
                return replace(unknown, other_size=sizes.find(file, source, layout.of_file(source, file.path))), None
            return unknown, None
        else:
            try:
                check_raw(source, file.path)
                frames = source.frames
            except PbioError as error:
                return unknown, error
        if layout.refusal:
            return unknown, None
        try:
            layout = layout.of_file(source, file.path)
        except PbioError as error:
            return unknown, error
        if (unknown_tag := layout.explain_tag(file.path)) is not None:
            return unknown, unknown_tag
        other_size = sizes.find(file, source, layout)
        if layout.framing is not None:
            points = _boundaries(source, file, layout, options, may_walk=walk)
            return replace(unknown, points=points, other_size=other_size), None
        size = file.size if frames is None else frames.size
        _warn_of_erased_tail(source, file.path, layout, layout.count(size))
        # A task checks a compressed file.
        if frames is None and (doubt := layout.doubt_size(source)):
            report_doubt(doubt, options.strict, place=file.path)
    points = _points(layout, size, frames, min(options.max_partition_bytes or STEP, STEP))
    counts = tuple(layout.count(size) if number == layout.number else 0 for number in range(len(layout.structs)))
    return FileIndex(
        size, file.modified, layout.formats, counts, points, True, frames=frames, other_size=other_size
    ), None


def _warn_of_erased_tail(source: BinaryIO, name: str, layout: RawLayout, records: int) -> None:
    last = max(ERASED_TAIL // layout.size, 1)
    if records >= last:
        source.seek(layout.offset(records - last))
        if set(source.read(min(last * layout.size, REACH))) == {0xFF}:
            remedy = Remedy(
                "to leave them out, give {mode=DROPMALFORMED} and a {cSync} that they fail, such as "
                '"time != 0xFFFFFFFF"'
            )
            log.warning("%s ends with records of only 0xFF, as erased flash has them; %s", name, spell_hint(remedy))


def _boundaries(
    source: BinaryIO, file: ListedFile, layout: RawLayout, options: Options, *, may_walk: bool
) -> tuple[SplitPoint, ...]:
    """Where a large framed log can be split: where a search finds records, or else where a walk has passed."""
    assert layout.framing is not None
    step = options.max_partition_bytes or max(SEARCHED, file.size // MOST_POINTS)
    chunker = FrameChunker(source, file.path, layout, BatchLimits())
    if file.size <= step:
        return ()
    if (size := layout.framing.step) and layout.records is None:
        step = max(step // 2 // size, file.size // MOST_POINTS // size, 1) * size
        return tuple(SplitPoint(offset, None) for offset in range(layout.skip + step, file.size - size, step))
    if layout.framing.has_sync and layout.records is None:
        step = max(step // 2, file.size // MOST_POINTS)
        starts = range(layout.skip + step, file.size, step)
        offsets = (chunker.find_boundary(offset, min(step, REACH), file.size) for offset in starts)
        return tuple(SplitPoint(offset, None) for offset in sorted(set(filter(None, offsets)) - {file.size}))
    points = [SplitPoint(0, 0)]
    for chunk in chunker.chunks(0, file.size, 0) if may_walk else ():
        while (row := np.searchsorted(chunk.positions, points[-1].offset + step // 2 + 1 - chunk.offset)) < len(
            chunk.ends
        ):
            if chunk.formats[row] in (DAMAGE, JUNK):
                return tuple(points[1:])
            points.append(SplitPoint(chunk.offset + int(chunk.positions[row]), chunk.ordinal + int(row)))
    return tuple(points[1:])


def _points(layout: RawLayout, size: int, frames: FrameIndex | None, step: int) -> tuple[SplitPoint, ...]:
    """Records about a step apart; in a compressed file, the first ones of frames."""
    step = max(step, size // MOST_POINTS)
    offsets: Sequence[int] = range(step, size, step)
    if frames is not None:
        starts = [start for start, _ in frames.starts]
        offsets = [starts[at] for offset in offsets if (at := bisect_left(starts, offset)) < len(starts)]
    ordinals = dict.fromkeys(layout.count(offset + layout.size - 1) for offset in offsets)
    return tuple(
        SplitPoint(layout.offset(ordinal), ordinal) for ordinal in ordinals if 0 < ordinal < layout.count(size)
    )


def check_lengths(files: Sequence[ListedFile], file_indexes: Sequence[FileIndex], options: Options) -> None:
    """Raise PBIO_TRUNCATED for a file whose length does not fit its records, unless the options tolerate that.

    Tasks would find that too, but only the driver can ask the compiler what would fit.
    """
    for file, file_index in zip(files, file_indexes, strict=True):
        if file_index.is_whole and (error := _misfit(file, file_index.size, file_index.frames, options)) is not None:
            error = _with_fitting(error, file, file_index.size, options)
            if options.c_header is not None and options.c_header.list_candidates(file.path):
                # The bytes have shown that the struct fits, so the log is most likely torn.
                torn = Remedy("if the log is torn and has no trailer, {}", TAIL_HINT)
                error.hint = Remedies(torn, recall_hint(error), by="; or ")
            if file_index.other_size is not None:
                error.hint = Remedies(suggest_size([file_index.other_size.found]), recall_hint(error), by="; or ")
            raise error


def check_finished(files: Sequence[ListedFile], options: Options) -> None:
    """The same for the files that a new stream finds finished, which would otherwise wait for the rest of a record.

    One such file may be torn; a second one of the same struct says that the layout is wrong.
    """
    torn: set[tuple[Format, ...]] = set()
    for file in files:
        if file.raw is not None and (error := _misfit(file, file.size, file.frames, options)) is not None:
            if file.raw.formats in torn:
                raise _with_fitting(error, file, file.size, options)
            torn.add(file.raw.formats)


def _misfit(file: ListedFile, size: int, frames: FrameIndex | None, options: Options) -> PbioError | None:
    is_tolerated = not fails_on_truncation(options)
    is_cut = frames is not None and frames.is_truncated
    return (
        None
        if file.raw is None or not file.raw.is_plain or is_tolerated or is_cut
        else file.raw.misfit(size, file.path)
    )


def _with_fitting(error: PbioError, file: ListedFile, plain: int, options: Options) -> PbioError:
    """The error with the packing and the machines whose records would fit the plain size of the file."""
    from pbio_spark.formats.c.structs import other_sizes

    assert options.c_header is not None
    assert file.raw is not None
    header, length = options.c_header.find_version(file.path, file.raw).header, plain - file.raw.skip
    assert header is not None
    fitting: dict[int, list[str]] = {}
    for words, size in other_sizes(header) if length > 0 else ():
        if size and length % size == 0:
            fitting.setdefault(size, []).append(words)
    if fitting:
        sizes = (Remedy("{} bytes ({})", size, Remedies(*ways, by=", ")) for size, ways in fitting.items())
        would = Remedies(*sizes, by=" or ")
        error.hint = Remedies(Remedy("{}: the length fits records of {}", SIZE_HINT, would), SHAPE_HINT)
    return error
