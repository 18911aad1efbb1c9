"""Chunks of many files -> batches of many tables. They are decoded together: a log has few rows of most topics."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, BinaryIO, NamedTuple

import numpy as np
import pyarrow as pa

from ecode.native.table import address_of
from ecode.support.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.batches import BatchMaker, group_entries
from pbio_spark.engine.reading.compared import compare_read
from pbio_spark.engine.reading.parts import open_chunker
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.walking.chunks import Chunk
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatFinder

POOLED = 32 << 20
"""How many bytes of files are decoded together."""


class FileChunk(NamedTuple):
    """Valid records in memory of their own, with the formats that they number."""

    part: FilePart
    formats: list[Format]
    chunk: Chunk


def walk_part(plan: ReadPlan, part: FilePart, source: BinaryIO, finder: FormatFinder | None) -> Iterator[FileChunk]:
    """What is no valid record is an error or is left out, as in `read_batches`; it never becomes a row."""
    chunker, part = open_chunker(plan, part, source, finder)
    reporter = BatchMaker(replace(plan, selection=replace(plan.selection, names=())), part, chunker.formats)
    for chunk in map(Chunk.select_asked, chunker.chunks(part.start, part.end, part.ordinal, joins=True)):
        compare_read(chunker)
        are_valid = chunk.is_valid & (chunk.formats >= 0)
        list(reporter.chunk_to_batches(chunk.select(np.flatnonzero(~are_valid))))
        if are_valid.any():
            yield FileChunk(part, chunker.formats, _concatenate([chunk.select(np.flatnonzero(are_valid))]))
    compare_read(chunker)
    reporter.log_omissions()


def decode_tables(
    plans: Mapping[str, ReadPlan], chunks: Iterable[FileChunk], left_out: Collection[str]
) -> Iterator[tuple[str, pa.RecordBatch, pa.Array]]:
    """The name of the records, their rows, and the path of each row's file, apart from the names `left_out`.

    Raises what `BatchMaker` raises.
    """
    strict = {name: replace(plan, errors=replace(plan.errors, mode="FAILFAST")) for name, plan in plans.items()}
    for pool in _pool(chunks):
        paths = pa.array([valid_text(own.part.name) for own in pool], pa.string())
        owners = np.repeat(np.arange(len(pool)), [len(own.chunk.formats) for own in pool])
        part, formats, chunk = join_chunks(pool)
        names = sorted({form.name for form in formats})
        for place, entries in group_entries(np.array([names.index(form.name) for form in formats])[chunk.formats], 0):
            if (name := names[place]) in left_out:
                continue
            if name not in plans:
                reason, file = (
                    "the file has records of a name that planning did not find",
                    pool[owners[entries[0]]].part.name,
                )
                raise PbioError("PBIO_FILE_CHANGED", reason, file=file, format=name, hint="convert it again")
            try:
                batches = list(BatchMaker(strict[name], part, formats).chunk_to_batches(chunk.select(entries)))
            except PbioError:  # which only the chunk of a file can locate
                for own, path in zip(pool, paths, strict=True):
                    yield from ((name, batch, pa.repeat(path, len(batch))) for batch in _decode_alone(plans[name], own))
            else:
                rows = owners[entries]
                for batch in batches:
                    yield name, batch, paths.take(rows[: len(batch)])
                    rows = rows[len(batch) :]


def _decode_alone(plan: ReadPlan, own: FileChunk) -> Iterator[pa.RecordBatch]:
    maker = BatchMaker(plan, own.part, own.formats)
    yield from filter(len, maker.chunk_to_batches(own.chunk))
    maker.log_omissions()


def _pool(chunks: Iterable[FileChunk]) -> Iterator[list[FileChunk]]:
    """Runs of one partition and one kind of file."""
    pool, size, kind = list[FileChunk](), 0, None
    for own in chunks:
        if (kind != (kind := (own.part.partition, own.part.raw is None)) or size >= POOLED) and pool:
            yield pool
            pool, size = [], 0
        pool.append(own)
        size += len(own.chunk.data)
    if pool:
        yield pool


def join_chunks(pool: Sequence[FileChunk]) -> FileChunk:
    """As if they were of one file. Two structs may have one format, and other bytes."""
    numbers: dict[Any, int] = {}
    chunks, part = [], pool[0].part
    for own in pool:
        types = own.formats if own.part.raw is None else own.part.raw.structs
        renumbered = [numbers.setdefault(type_, len(numbers)) for type_ in types]
        if renumbered == list(range(len(types))):
            chunks.append(own.chunk)
        else:
            chunks.append(replace(own.chunk, formats=np.array(renumbered, np.int32)[own.chunk.formats]))
    raw = part.raw and replace(part.raw, structs=list(numbers))
    return FileChunk(replace(part, raw=raw), list(raw.formats if raw else numbers), _concatenate(chunks))


def _concatenate(chunks: Sequence[Chunk]) -> Chunk:
    """A copy of the bytes from the first record to the last of each. Offsets and ordinals hold for the first chunk."""
    spans = [chunk.data[chunk.positions[0] : chunk.ends[-1] - address_of(chunk.data)] for chunk in chunks]
    data, places, columns = np.concatenate(spans), np.cumsum([0, *map(len, spans[:-1])]), []
    for chunk, span, place in zip(chunks, spans, places, strict=True):
        shift, positions = address_of(data) + place - address_of(span), chunk.positions - chunk.positions[0] + place
        columns.append((positions, chunk.starts + shift, chunk.ends + shift, chunk.formats, chunk.is_valid))
    (positions, starts, ends, formats, are_valid), first = map(np.concatenate, zip(*columns, strict=True)), chunks[0]
    offset = first.offset + int(first.positions[0])
    return Chunk(data, offset, positions, starts, ends, formats, are_valid, first.ordinal, is_counted=first.is_counted)
