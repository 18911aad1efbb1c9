"""Decodes the records of consecutive small files in one batch, since a batch has a high fixed cost.

Only the records of a wholly valid file wait for others. If one of them turns out to be bad, each file is decoded by
itself, so errors, warnings and corrupt records name their own files and places.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice
from typing import BinaryIO

import pyarrow as pa

from pbio_spark.base.doubts import hold_doubts
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.batches import BatchMaker
from pbio_spark.engine.reading.compared import release_compared
from pbio_spark.engine.reading.decoders import KeptDecoders
from pbio_spark.engine.reading.parts import decode_chunks, open_chunker, start_batches
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.pooled import FileChunk, join_chunks
from pbio_spark.engine.reading.walking.chunks import FIRST_WINDOW
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatFinder

_GROWTH = 4
"""The files of a batch have this many times fewer bytes than its limit, since columns may be wider than fields."""


class TaskReader:
    """Reads the files of one task, with the same decoders."""

    def __init__(self, plan: ReadPlan) -> None:
        self._plan = plan
        self._decoders: KeptDecoders = {}
        request = plan.selection.request
        is_ordered = request is not None and request.context.ordered
        # State begins anew in each file, and the metadata column names the file.
        self._may_join = not (is_ordered or plan.selection.metadata_column)

    def read(
        self, plan: ReadPlan, part: FilePart, source: BinaryIO, finder: FormatFinder | None
    ) -> Iterator[pa.RecordBatch | FileChunk]:
        """Do as `read_batches` does, but leave the records of a small file to `decode`."""
        chunker, part = open_chunker(plan, part, source, finder)
        chunks = chunker.chunks(part.start, part.end, part.ordinal, joins=True)
        if self._may_join and part.end <= FIRST_WINDOW and (first := next(chunks, None)) is not None:
            formats = (chunker.formats[number] for number in set(first.formats.tolist()))
            if first.is_whole and part.records in (None, len(first.formats)) and all(map(self._is_planned, formats)):
                yield FileChunk(part, chunker.formats, first)
                return
            chunks = chain([first], chunks)
        batches = decode_chunks(start_batches(plan, part, chunker, self._decoders), chunks)
        yield from release_compared(batches, chunker, plan.limits)

    def _is_planned(self, form: Format) -> bool:
        """Whether the records of a format are decoded or passed over without a word about their file."""
        return self._plan.find_converter(form) is not None or not self._plan.selection.has(form)

    def decode(self, items: Iterable[pa.RecordBatch | FileChunk]) -> Iterator[pa.RecordBatch]:
        """Turn the results of `read` into batches, in their order. Raises what `read_batches` raises."""
        for group in self._group(items):
            if isinstance(group, pa.RecordBatch):
                yield group
            elif len(group) > 1 and (batch := self._decode_together(group)) is not None:
                yield from filter(len, [batch])
            else:
                for part, formats, chunk in group:
                    yield from decode_chunks(BatchMaker(self._plan, part, formats, self._decoders), [chunk])

    def _group(self, items: Iterable[pa.RecordBatch | FileChunk]) -> Iterator[pa.RecordBatch | list[FileChunk]]:
        """Collect the consecutive files that fit into a batch."""
        limits = self._plan.limits
        files: list[FileChunk] = []
        records = size = 0
        try:
            for item in items:
                if isinstance(item, pa.RecordBatch):
                    yield from (files, item)
                    files, records, size = [], 0, 0
                    continue
                records += len(item.chunk.positions)
                size += len(item.chunk.data)
                is_full = records > limits.most_records or size * _GROWTH > limits.most_bytes
                if files and (is_full or not _are_alike(files[0].part, item.part)):
                    yield files
                    files, records, size = [], len(item.chunk.positions), len(item.chunk.data)
                files.append(item)
        except Exception:
            yield files  # Their rows, and their errors, come before this error.
            raise
        yield files

    def _decode_together(self, files: Sequence[FileChunk]) -> pa.RecordBatch | None:
        """Return None if a record is bad, or if the rows are too large for one batch."""
        errors = replace(self._plan.errors, mode="FAILFAST")
        strict = replace(self._plan, errors=errors, reported=set(self._plan.reported))
        part, formats, chunk = join_chunks(files)
        maker = BatchMaker(strict, part, formats, self._decoders)
        try:
            with hold_doubts() as doubts:
                batch, *rest = islice(maker.chunk_to_batches(chunk), 2)
        except PbioError, MemoryError:
            return None
        if rest or doubts:
            return None
        maker.log_omissions()
        return batch


def _are_alike(part: FilePart, other: FilePart) -> bool:
    """Whether one batch can have the rows of both. Floats are not compared, since Arrow takes -0.0 for 0.0."""
    has_floats = any(pa.types.is_floating(value.type) for value in part.partition)
    return (part.raw is None) == (other.raw is None) and part.partition == other.partition and not has_floats
