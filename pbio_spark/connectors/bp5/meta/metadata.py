"""md.0 -> the metadata blocks of a range of steps, in one buffer, by format: `Located`.

Blocks of one format have the same fixed part, so that a number in them is a column of a matrix of bytes; what their
pointers lead to is gathered for all blocks at once. Each pointer is checked before it is followed.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import accumulate
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.errors import bad
from pbio_spark.connectors.bp5.folder import Bytes, DatasetFolder
from pbio_spark.connectors.bp5.meta.formats import HEAD, Formats, Listed, MetadataFormat, Slot, VariablePlace
from pbio_spark.connectors.bp5.meta.index import Header, Int64s, Step

Array: TypeAlias = npt.NDArray[Any]

NAME = "md.0"
_PAD = 16
_ID = 12


@dataclass
class FormatBlocks:
    """The blocks of one format, in the order of steps and writers.

    Attributes:
        step, writer: of each block; `step` is its place in `Located.steps`.
        start, room: of each block's record in the buffer.
        bits: the presence bits, a row for each block.
    """

    form: MetadataFormat
    buffer: Bytes
    step: Int64s
    writer: Int64s
    start: Int64s
    room: Int64s
    located: Located
    bits: npt.NDArray[np.bool_] = field(init=False)

    def __len__(self) -> int:
        return len(self.start)

    def fail(self, row: int, reason: str, variable: str | None = None) -> PbioError:
        return self.located.fail(int(self.step[row]), int(self.writer[row]), reason, variable)

    @cached_property
    def fixed(self) -> Bytes:
        """The fixed parts, one row for each block."""
        return _windows(self.buffer, self.form.record_length)[self.start]

    def numbers(self, slot: Slot, rows: Int64s | None = None) -> Array:
        """The content of a slot, in the writer's byte order."""
        fixed = self.fixed
        numbers: Array = np.ndarray(len(fixed), slot.type, fixed, slot.offset, fixed.strides[:1])
        return numbers.copy() if rows is None else numbers[rows]

    def integers(self, slot: Slot, rows: Int64s | None = None) -> Int64s:
        """Counts, or pointers: 0 is null; those beyond 2^63 are negative."""
        return self.numbers(slot, rows).astype(np.int64)

    def gather(self, listed: Listed, rows: Int64s, counts: Int64s, variable: str | None = None) -> Array:
        """The numbers of all lists of some blocks, one after the other; `counts` says how many each has.

        Raises PBIO_BAD_BP5 for a list outside its block.
        """
        kind = np.dtype(listed.type)
        targets, room = self.integers(listed.pointer, rows), self.room[rows]
        # As unsigned numbers, negative ones are too large; a null pointer has no room.
        most = (room - targets) // kind.itemsize * (targets > 0)
        wrong = (targets.view(np.uint64) > room.view(np.uint64)) | (counts.view(np.uint64) > most.view(np.uint64))
        if np.count_nonzero(wrong):
            row = int(np.flatnonzero(wrong)[0])
            reason = f"a pointer leads to {counts[row]} numbers at {targets[row]} of {room[row]} bytes"
            raise self.fail(int(rows[row]), reason, variable)
        index = (self.start[rows] + targets - (counts.cumsum() - counts) * kind.itemsize).repeat(counts)
        index += np.arange(0, len(index) * kind.itemsize, kind.itemsize)
        found: Array = np.ndarray(len(self.buffer) - kind.itemsize + 1, kind, self.buffer, strides=(1,))[index]
        return found

    def present(self, place: VariablePlace) -> npt.NDArray[np.bool_]:
        """Which blocks have a variable."""
        return self.bits[:, place.bit]

    def places(self) -> list[VariablePlace]:
        """The variables that some block has."""
        some = np.logical_or.reduce(self.bits).tolist()
        return [place for place in self.form.places.values() if some[place.bit]]

    def read_bits(self) -> None:
        """Fill `bits`; those of missing words are zero. Raises PBIO_BAD_BP5."""
        counts = self.integers(self.form.bit_count)
        flat = self.gather(self.form.bits, np.arange(len(self)), counts)
        most = -(-len(self.form.form.structs[0].fields) // (8 * flat.itemsize))
        words = np.zeros((len(self), most), f"<u{flat.itemsize}")
        has = np.arange(most) < counts[:, None]
        words[has] = flat[((counts.cumsum() - counts)[:, None] + np.arange(most))[has]]
        self.bits = np.unpackbits(words.view(np.uint8), axis=1, bitorder="little").view(np.bool_)


@dataclass
class Located:
    """The metadata blocks of some steps.

    Attributes:
        steps: in order.
        header: of the dataset.
        groups: the blocks by format.
    """

    file: str
    steps: Sequence[Step]
    header: Header
    groups: list[FormatBlocks] = field(default_factory=list)

    @property
    def flatten(self) -> bool:
        """Whether the steps are one row together."""
        return self.header.flatten

    @property
    def rows(self) -> int:
        return min(1, len(self.steps)) if self.flatten else len(self.steps)

    def rows_of(self, step: Int64s) -> Int64s:
        """The row that each step belongs to."""
        return np.zeros_like(step) if self.flatten else step

    def fail(self, step: int, writer: int | None, reason: str, variable: str | None = None) -> PbioError:
        """The error of damage in a step, given by its place in `steps`."""
        at = self.steps[step]
        return bad(reason, file=self.file, offset=at.position, step=at.number, writer=writer, variable=variable)

    def having(self, name: str) -> Iterator[tuple[FormatBlocks, VariablePlace, Int64s]]:
        """The groups in which some blocks have a variable, with its place and these blocks."""
        for group in self.groups:
            place = group.form.places.get(name)
            if place is not None and len(rows := np.flatnonzero(group.present(place))):
                yield group, place, rows


def locate(folder: DatasetFolder, steps: Sequence[Step], formats: Formats, header: Header) -> Located:
    """The metadata blocks of steps. Raises PBIO_BAD_BP5, and PBIO_UNKNOWN_FORMAT for blocks that nothing describes."""
    located, order = Located(folder.file(NAME), steps, header), header.order
    buffer, bases = _read(folder, steps, located.file)
    step, writer, start, length = _blocks(buffer, bases, order, located, attributes=False)
    if not len(start):
        return located
    start = start + bases[step]
    ids = _ids(buffer, start)
    heads = buffer[(start + _ID)[:, None] + np.arange(8)].reshape(-1).view(f"{order}u8").astype(np.int64)
    wrong = (heads < 0) | (heads > length - HEAD)
    if wrong.any():
        row = int(np.flatnonzero(wrong)[0])
        raise located.fail(int(step[row]), int(writer[row]), f"a block says that {heads[row]} bytes follow")
    by_id: dict[bytes, list[int]] = {}
    for row, id_ in enumerate(ids.tolist()):
        by_id.setdefault(id_, []).append(row)
    for id_, rows in by_id.items():
        located.groups.append(_group(located, formats, id_, buffer, np.array(rows), (step, writer, start, heads)))
    return located


def attribute_blocks(folder: DatasetFolder, steps: Sequence[Step], header: Header) -> Iterator[tuple[Step, int, bytes]]:
    """The step, writer and bytes of each attribute block of steps. Other blocks are not read.

    Raises PBIO_BAD_BP5.
    """
    located = Located(folder.file(NAME), steps, header)
    heads = [replace(step, length=min(step.length, 8 + 16 * step.writers)) for step in steps]
    buffer, bases = _read(folder, heads, located.file)
    blocks = _blocks(buffer, bases, header.order, located, attributes=True)
    for place, writer, start, length in zip(*(column.tolist() for column in blocks), strict=True):
        step = steps[place]
        block = folder.read(NAME, step.position + start, length)
        if len(block) < length:
            reason = f"the metadata is beyond the end of md.0: {step.length} bytes at {step.position}"
            raise located.fail(place, writer, reason)
        yield step, writer, block


def _group(
    located: Located,
    formats: Formats,
    id_: bytes,
    buffer: Bytes,
    rows: Int64s,
    blocks: tuple[Int64s, Int64s, Int64s, Int64s],
) -> FormatBlocks:
    step, writer, start, room = (column[rows] for column in blocks)
    first = located.steps[int(step[0])]
    try:
        form = formats.metadata(id_)
    except PbioError as error:
        error.reason = f"step {first.number}, writer {writer[0]}: {error.reason}"
        raise error.at(offset=None) from None
    if (room < form.record_length).any():
        row = int(np.flatnonzero(room < form.record_length)[0])
        reason = f"a metadata block of {room[row]} bytes is shorter than its format's {form.record_length}"
        raise located.fail(int(step[row]), int(writer[row]), reason)
    group = FormatBlocks(form, buffer, step, writer, start + HEAD, room, located)
    group.read_bits()
    return group


def _windows(buffer: Bytes, length: int) -> Bytes:
    """A view whose rows are the bytes from each position on."""
    return np.ndarray((len(buffer) - length + 1, length), np.uint8, buffer, strides=(1, 1))


def _ids(buffer: Bytes, start: Int64s) -> Array:
    return np.ascontiguousarray(_windows(buffer, _ID)[start]).view(f"V{_ID}")[:, 0]


def _read(folder: DatasetFolder, steps: Sequence[Step], file: str) -> tuple[Bytes, Int64s]:
    """The chunks of steps in one buffer, and where each begins there."""
    size = folder.size(NAME)
    if size is None:
        raise bad("md.0 is missing", file=file, step=steps[0].number if steps else None)
    bases = np.zeros(len(steps), np.int64)
    total = 0
    runs: list[tuple[int, int, int]] = []  # position, length, place in the buffer
    for i, step in enumerate(steps):
        if step.position + step.length > size:
            reason = f"the metadata is beyond the end of md.0: {step.length} bytes at {step.position} of {size}"
            raise bad(reason, file=file, step=step.number)
        padding = -total % 8
        if runs and runs[-1][0] + runs[-1][1] == step.position:
            runs[-1] = runs[-1][0], runs[-1][1] + step.length, runs[-1][2]
            padding = 0
        else:
            runs.append((step.position, step.length, total + padding))
        bases[i] = total + padding
        total += padding + step.length
    buffer = np.zeros(-(-total // 8) * 8 + _PAD, np.uint8)
    for position, length, at in runs:
        if folder.read_into(NAME, position, buffer[at : at + length]) < length:
            raise bad("md.0 has become shorter", file=file, offset=position)
    return buffer, bases


def _blocks(
    buffer: Bytes, bases: Int64s, order: str, located: Located, *, attributes: bool
) -> tuple[Int64s, Int64s, Int64s, Int64s]:
    """Step, writer, start in the step's chunk and length of all metadata blocks, or of all attribute blocks."""
    found: list[tuple[int, int, int, int]] = []
    for place, (step, base) in enumerate(zip(located.steps, bases.tolist(), strict=True)):
        writers = step.writers
        if step.length < 8 + 16 * writers:
            raise located.fail(place, None, "the metadata is shorter than its own head")
        sizes = struct.unpack_from(f"{order}{2 * writers}Q", buffer, base + 8)
        starts = list(accumulate(sizes, initial=8 + 16 * writers))
        if starts[-1] > step.length:
            writer = (bisect_right(starts, step.length) - 1) % writers
            raise located.fail(place, writer, "a block leads beyond the end of the step's metadata")
        if starts[-1] < step.length:
            reason = f"the blocks end at {starts[-1]} of the {step.length} bytes of the step's metadata"
            raise located.fail(place, None, reason)
        for writer, at in enumerate(range(writers, 2 * writers) if attributes else range(writers)):
            if 0 < sizes[at] < HEAD:
                raise located.fail(place, writer, f"a block has {sizes[at]} bytes, fewer than its head")
            if sizes[at]:
                found.append((place, writer, starts[at], sizes[at]))
    step_of, writer_of, start, length = np.array(found, np.int64).reshape(-1, 4).T
    return step_of, writer_of, start, length
