"""Raw records: C structs as `fwrite` stores them, one after the other, without headers or formats.

Their places follow from their size, or from a frame at the start of each (`raw_frames`). From there on they are
records like any others, for the same kernels.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import BinaryIO

import numpy as np

from ecode.native import Kernel, Table
from ecode.native.table import address_of
from ecode.support.remedies import Remedies, Remedy, recall_hint
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.columns import ASK_FOR_NUMBERS, Plan, explain
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunks import DAMAGE, JUNK, Chunk, read_into
from pbio_spark.engine.reading.walking.raw_repeats import StructBytes, make_struct_bytes
from pbio_spark.engine.reading.walking.raw_short import Bytes, Int64s
from pbio_spark.engine.reading.walking.raw_unpacking import explain_count, unpack_structs
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.spans import MemberSpan
from pbio_spark.storage.archives import UNPACK
from pbio_spark.wire import MAGIC, TruncatedError
from pbio_spark.wire.container import NO_DATA_HINT, archive_of, truncated_frame
from pbio_spark.wire.header import header_to_bytes
from pbio_spark.wire.holes import skip_padding
from pbio_spark.wire.window import Window

_MANY_RECORDS = 16
"""Among fewer records, a trailer often divides evenly by chance."""
_MAX_END_MARK = 64
"""The most bytes of text after the counted records that pass for a mark such as "END OF LOG"."""
_CONFIRMED = "+0"
"""What `recordCount` ends with if the user vouches for it."""

SIZE_HINT: str = Remedy("check the packing of the struct (#pragma pack, packed), {machine} and {skipBytes}")
SHAPE_HINT = Remedy("a file with a trailer needs {recordCount}, and one with several kinds of record {cFrame}")
UNSEEN = "its bytes could not be looked at"
"""The refusal of a log whose header is yet to be chosen from a list."""
JUNK_HINT = Remedies(
    Remedy("check {cSync}, {cLength}, {cTag}, {cChecksum} and the frame's packing"),
    Remedy("{mode=DROPMALFORMED} passes over such bytes"),
)
APPENDED_HINT = Remedy("if members were only appended, declare the newest struct and give {cShortRecords}=null")
SHORT_HINT = Remedies(
    APPENDED_HINT, Remedy("if the sender drops trailing zeros, give {cShortRecords}=zero"), by="; or, "
)
TAIL_HINT = Remedy("{truncatedTail}=ignore reads the whole records")
"""Only for files whose ends are known not to pass for records."""
SCRATCH = 64
"""The bytes of memory that compiled expressions work in."""
FILE_HEADER = SCRATCH
"""The place after them that holds the address of the file's header, which expressions read as `file`."""
LONGEST = 64 << 20
"""The longest record of a framed log; a greater length is corruption."""
PIECE = 1 << 20
"""The most bytes in one entry of junk."""


@dataclass(frozen=True, slots=True)
class FileHeader:
    """The struct at the start of each file, and the kernel that computes some options from it.

    Attributes:
        options: those whose values the kernel stores, in this order. `cTag` and `cLength` are among them if they read
            only the header.
        choices: the structs among which such a `cTag` chooses.
    """

    name: str
    size: int
    kernel: Kernel
    options: tuple[str, ...]
    choices: tuple[StructChoice, ...] = ()

    def evaluate(self, data: Bytes, file: str) -> dict[str, int]:
        """The value of each option for the header of a file. Raises PBIO_NOT_FFS."""
        scratch, results = np.zeros(FILE_HEADER // 8 + 1, np.int64), np.zeros(len(self.options), np.int64)
        scratch[FILE_HEADER // 8] = address_of(data)
        failed = self.kernel(1, Table([data, scratch, results]))
        values = dict(zip(self.options, results.tolist(), strict=True))
        faults = [f"{self.options[failed - 1]} has no value"] if failed else []
        faults += [f"{name} is {values[name]}" for name in ("skipBytes", "recordCount") if values.get(name, 0) < 0]
        if faults:
            reason = f"the file does not begin with a valid {self.name}: {faults[0]}"
            raise PbioError("PBIO_NOT_FFS", reason, file=file, hint=Remedies(SIZE_HINT, NO_DATA_HINT, by="; or, "))
        return values


@dataclass(frozen=True, slots=True)
class StructChoice:
    """What a file holds if its header gives a tag: records of one struct, by its number, and how they are framed."""

    tag: int
    number: int
    framing: Framing | None


@dataclass(frozen=True, slots=True)
class Framing:
    """The size of the frame with which each record begins, and the kernel of the walk.

    Attributes:
        has_sync: whether records can be recognised anywhere in a file.
        step: their size, if they lie at multiples of it also after corruption.
        tables: of a checksum.
        hint: for bytes that are no record.
        file_header: the bytes that the kernel reads as `file`; see `RawLayout.of_file`.
        record_size: that of every record, if the options fix it; otherwise 0.
        length: the text of `cLength`, if that reads the frame.
        spans: which bytes of the frame hold what.
    """

    size: int
    kernel: Kernel
    has_sync: bool
    step: int = 0
    tables: bytes = b""
    hint: str = JUNK_HINT
    file_header: bytes = b""
    record_size: int = 0
    length: str = field(default="", compare=False)
    spans: tuple[MemberSpan, ...] = field(default=(), compare=False)


@dataclass(frozen=True, slots=True)
class LengthCheck:
    """What the lengths of the records of a struct are compared with, to find out whether it is the wrong one.

    Attributes:
        format_id: tells apart the structs of one name.
        members_end: the offset after `last_member`, which is less than `size` if padding follows.
        last_size: the bytes of that member, or of each element if it is an array.
        trailer: the bytes of a checksum or trailer at the end of a record.
        after_checksum: how many of these follow the checksum.
    """

    name: str
    format_id: bytes
    size: int
    last_member: str
    members_end: int
    last_size: int
    trailer: int
    after_checksum: int


@dataclass(frozen=True, slots=True)
class RawLayout:
    """What a file of raw records holds, or a binary value with one.

    Attributes:
        structs: of the records; several only with `framing` or `header`. Chunks number formats by their places here.
        skip: the bytes before the first record.
        records: how many there are; None if they reach the end of the file.
        header: gives the other attributes for each file; see `of_file`.
        number: of the struct that all records have, if there is no `framing`.
        unknown_tag: what the header of a file says, if that chooses no struct.
        length_checks: for each struct, unless there are none; None for one that fits records of any length.
        count_expression: what computes `records` from the header; empty if the user gave a number.
        spans: of each struct, which of its bytes hold what.
        refusal: why no header of a list has been chosen for the file, which then cannot be read; see `refuse`.
    """

    structs: Sequence[CStruct]
    skip: int = 0
    records: int | None = None
    header: FileHeader | None = None
    framing: Framing | None = None
    number: int = 0
    unknown_tag: int | None = None
    length_checks: tuple[LengthCheck | None, ...] = ()
    count_expression: str = ""
    spans: tuple[tuple[MemberSpan, ...], ...] = field(default=(), compare=False)
    refusal: str = ""

    @property
    def formats(self) -> tuple[Format, ...]:
        return tuple(struct.format for struct in self.structs)

    @property
    def struct(self) -> CStruct:
        """Of records without a frame."""
        return self.structs[self.number]

    @property
    def size(self) -> int:
        """Of a record without a frame, in bytes."""
        return self.struct.size

    @property
    def is_plain(self) -> bool:
        """Whether the length of a file says where its records are."""
        return self.header is None and self.framing is None

    @property
    def record_size(self) -> int:
        """The size of every record of a file, or 0 if they may differ. Ask the layout that `of_file` gives."""
        return self.size if self.framing is None else self.framing.step or self.framing.record_size

    @property
    def has_steps(self) -> bool:
        """Whether records of one struct lie at multiples of one size, whatever their bytes are."""
        return self.framing is None or (self.framing.step > 0 and len(self.structs) == 1)

    @property
    def possible_sizes(self) -> set[int]:
        """The values that `record_size` can have, whatever the header of a file says; 0 stands for any."""
        choices = () if self.header is None else self.header.choices
        kinds = [(choice.number, choice.framing) for choice in choices] or [(self.number, self.framing)]
        return {self.structs[number].size if framing is None else framing.record_size for number, framing in kinds}

    @property
    def struct_bytes(self) -> StructBytes:
        """What the struct says of the bytes of a record. Ask a layout that has a `record_size`."""
        return make_struct_bytes(self.spans[self.number], self.size, self.record_size)

    def refuse(self, reason: str = UNSEEN) -> RawLayout:
        """Return the layout of a file for which no header is chosen. With an empty reason, it has no records."""
        return RawLayout(self.structs, records=0, spans=self.spans, refusal=reason)

    def of_file(self, source: BinaryIO, name: str) -> RawLayout:
        """The layout that the header of a file gives. Raises PBIO_NOT_FFS, and PBIO_BAD_OPTION for a refusal."""
        if self.refusal:
            raise refusal_to_error(self.refusal, name)
        if self.header is None:
            return self
        return replace(self._apply_header(self.header, source, name), spans=self.spans)

    def _apply_header(self, header: FileHeader, source: BinaryIO, name: str) -> RawLayout:
        source.seek(0)
        data = np.zeros(header.size, np.uint8)
        is_complete = read_into(source, data) == header.size
        framing = self.framing and replace(self.framing, file_header=data.tobytes())
        if not is_complete:
            return RawLayout(self.structs, header.size, None if source.tell() else 0, framing=framing)
        values, number = header.evaluate(data, name), 0
        if header.choices:
            choice = next((choice for choice in header.choices if choice.tag == values["cTag"]), None)
            if choice is None:
                return RawLayout(self.structs, records=0, framing=framing, unknown_tag=values["cTag"])
            number = choice.number
            framing = choice.framing and replace(choice.framing, file_header=data.tobytes())
        if framing is not None and framing.step and "cLength" in values:
            framing = replace(framing, step=min(max(values["cLength"], 1), LONGEST))
        layout = RawLayout(self.structs, values["skipBytes"], values.get("recordCount"), framing=framing, number=number)
        return replace(layout, count_expression=self.count_expression)

    def read_start(self, source: BinaryIO, length: int) -> bytes:
        """Read at most so many bytes from the start of the first record, if all records have one size."""
        source.seek(self.skip)
        return source.read(length if self.records is None else min(length, self.records * self.record_size))

    def explain_tag(self, file: str) -> PbioError | None:
        """The error of a file whose header chooses no struct; None for any other file."""
        if self.unknown_tag is None:
            return None
        reason = f"by the file's header, cTag is {self.unknown_tag}, for which cStruct has no struct"
        hint = Remedies(
            Remedies(
                Remedy("add the tag {} to {cStruct} and its struct to {formatName}", self.unknown_tag),
                Remedy("if the sender has the other byte order, give {machine}"),
                by="; or, ",
            ),
            Remedy("{mode=DROPMALFORMED} leaves such files out"),
            by="; or ",
        )
        return PbioError("PBIO_BAD_ITEM", reason, file=file, offset=0, hint=hint)

    def count(self, length: int) -> int:
        """The whole records in so many bytes of a file."""
        count = max(length - self.skip, 0) // self.size
        return count if self.records is None else min(count, self.records)

    def offset(self, ordinal: int) -> int:
        """The place of a record in a file."""
        return self.skip + ordinal * self.size

    def misfit(self, length: int, file: str) -> TruncatedError | None:
        """The error of a file of a length that does not end with a record; None if it does, or is empty."""
        count = self.count(length)
        end, hint = self.offset(count), SIZE_HINT
        if length == 0 or (length == end if self.records is None else count == self.records):
            return None
        reason = f"the file has {length} bytes, fewer than the {self.skip} of skipBytes"
        if self.records is not None:
            reason = f"the file has {count} whole records of {self.size} bytes, but recordCount is {self.records}"
        elif length > self.skip:
            after = f", {length - self.skip} after skipBytes" if self.skip else ""
            reason = f"the file has {length} bytes{after}, which is no multiple of the record's {self.size} bytes"
            reason, hint = f"{reason}: {length - end} are left over", Remedies(SIZE_HINT, SHAPE_HINT)
        offset, name = end if length > self.skip else 0, self.struct.format.name
        return TruncatedError("PBIO_TRUNCATED", reason, file=file, offset=offset, format=name, hint=hint)

    def doubt_size(self, source: BinaryIO) -> Doubt | None:
        """What follows the counted records of a file is a trailer, unless it divides evenly among many of them."""
        if self.records is None or self.records < _MANY_RECORDS:
            return None
        end = self.offset(self.records)
        missing, remainder = divmod(source.seek(0, os.SEEK_END) - end, self.records)
        if missing <= 0 or remainder or self._is_end_certain(source, end):
            return None
        reason = (
            f"{self.struct.name} has {self.size} bytes, but the {self.records} records of "
            f"{spell_hint(Remedy('{recordCount}'))} would fill the file if it had {self.size + missing}"
        )
        hint = Remedies(
            f"check the machine and the packing, or add the missing members, such as `unsigned char rest[{missing}];`",
            self._suggest_count(source),
            by="; or, ",
        )
        return Doubt(DoubtKind.BYTES_AFTER_COUNT, reason, hint)

    def doubt_count(self, source: BinaryIO, end: int | None = None) -> Doubt | None:
        """Records may follow those that the header counts, as when a logger has crashed before it updated the count.

        Args:
            end: of the counted records, if they have frames.
        """
        if self.records is None or not self.count_expression:
            return None
        end = self.offset(self.records) if end is None else end
        rest = source.seek(0, os.SEEK_END) - end
        if rest < (self.framing or self).size or self._is_end_certain(source, end):
            return None
        if rest <= _MAX_END_MARK and re.fullmatch(rb"[ -~\s]+", Window(source).read(end, rest)):
            return None
        reason = f"the file's header counts {self.records} records, and the {rest} bytes after them may hold more"
        return Doubt(DoubtKind.BYTES_AFTER_COUNT, reason, self._suggest_count(source))

    def _is_end_certain(self, source: BinaryIO, end: int) -> bool:
        """Whether the user vouches for the count, or only zeros or erased flash follow the counted records."""
        is_confirmed = self.count_expression.replace(" ", "").endswith(_CONFIRMED)
        return is_confirmed or any(skip_padding(source, end, padding) is None for padding in (b"\0", b"\xff"))

    def _suggest_count(self, source: BinaryIO) -> str:
        if not self.count_expression:
            return Remedy("if the rest of the file is a trailer, read it without {strict}=all")
        remedy = "correct it in the file"
        last = max(source.seek(0, os.SEEK_END) - self.size, 0)
        if not self._is_end_certain(source, last):  # Without a count, padding would become rows.
            remedy = Remedies(remedy, Remedy("leave out {recordCount}"), by=", or ")
        confirmed = Remedy("{recordCount}={}{}", self.count_expression, _CONFIRMED)
        return Remedies(
            Remedy("if the count is stale, {}", remedy),
            Remedy("if the rest of the file is a trailer, give {}", confirmed),
            by="; or, ",
        )

    def explain(self, number: int, record: bytes, plan: Plan | None, status: int, encoding: str) -> PbioError:
        """The error of a bad entry in a file or a binary value, without its place. See `explain` for the rest.

        Args:
            number: of its struct, or JUNK.
        """
        if number == JUNK:
            return junk_to_error(len(record), self.framing.hint if self.framing else JUNK_HINT)
        struct = self.structs[number]
        form = struct.format
        if not status and self.framing is not None:
            return explain_count(struct, record) or _explain_length(struct, len(record))
        if not status:  # no kernel has seen it
            skipped = f" after the {self.skip} of skipBytes" if self.skip else ""
            reason = f"the value has {len(record)} bytes, but the record has {struct.size}{skipped}"
            return PbioError("PBIO_BAD_RECORD", reason, format=form.name, hint=SIZE_HINT)
        data = np.frombuffer(record if self.framing else record[-struct.size :], np.uint8)
        has_own_length = struct.flexible or struct.short_records or struct.to_image
        edges = address_of(data) + np.array([0, len(data) if has_own_length else struct.size])
        memory, starts, ends = unpack_structs(struct, data, edges[:1], edges[1:])
        image = memory[: ends[0] - starts[0]].tobytes()
        error = explain(header_to_bytes(form, len(image)) + image, form, plan, status, encoding, "", 0)
        error.file = error.offset = None
        if error.hint == ASK_FOR_NUMBERS:
            error.hint = Remedy("{cEnumsAs}=number reads the numbers")
        error.hint = Remedies(recall_hint(error), Remedy("if the record should be valid, {}", SIZE_HINT))
        return error


def _explain_length(struct: CStruct, length: int) -> PbioError:
    """The error of a record of a framed log that is too short."""
    reason = f"the record has {length} bytes by cLength"
    if struct.short_records is not None:
        reason += f", too few for its frame and a trailer of {struct.short_records.trailer}"
        hint: str = Remedy("check {cLength}, {cChecksum} and {cTrailer}")
    else:
        reason += f", but its struct has {struct.size}"
        if struct.flexible is not None and struct.flexible.trailer:
            reason += f" and its trailer {struct.flexible.trailer}"
        hint = SIZE_HINT if struct.to_image else Remedies(SIZE_HINT, SHORT_HINT, by="; or, ")
    return PbioError("PBIO_BAD_RECORD", reason, format=struct.format.name, hint=hint)


def junk_to_error(size: int, hint: str = JUNK_HINT) -> PbioError:
    """The error of bytes between the records of a framed log."""
    reason = f"{size} bytes are no record: their frame is not valid, or the record is half written or corrupt"
    return PbioError("PBIO_BAD_ITEM", reason, hint=hint)


def refusal_to_error(reason: str, file: str) -> PbioError:
    """Return the error of a log for which no header of a list can be chosen."""
    # The name alone would also fit its namesakes in other folders.
    pattern = json.dumps(re.sub(r"[][*?{}\\]", r"\\\g<0>", file), ensure_ascii=False)
    hint = Remedies(
        Remedy('give its header a path pattern, before the list: {cHeader}={{{}: header, "**": [headers]}}', pattern),
        "add its header if the list lacks it",
        Remedy("leave the log out with {pathGlobFilter}"),
        by="; or ",
    )
    return PbioError(
        "PBIO_BAD_OPTION", f"no header of the list can be chosen for the log: {reason}", file=file, hint=hint
    )


def check_raw(source: BinaryIO, name: str) -> None:
    """Raise PBIO_BAD_OPTION for an FFS file or an archive, whose bytes would pass for raw records."""
    window = Window(source, name, chunk=1)
    if (kind := archive_of(window)) is not None:
        reason = f"this is an archive ({kind}), not a file of raw records"
        raise PbioError("PBIO_BAD_OPTION", reason, file=name, hint=UNPACK)
    if window.read(0, len(MAGIC)) == MAGIC:
        hint = Remedy(
            'read it without {cHeader}; or, beside raw files, map its pattern to null: {{"*.ffs": null, "*": header}}'
        )
        raise PbioError("PBIO_BAD_OPTION", "this is an FFS file, not one of raw records", file=name, hint=hint)


class RawChunker:
    """Reads chunks of one file of raw records, as a `Chunker` does of an FFS file."""

    def __init__(self, source: BinaryIO, name: str, layout: RawLayout, limits: BatchLimits) -> None:
        self.formats = list(layout.formats)
        self.source, self._name, self.layout = source, name, layout
        self._limits = limits

    @cached_property
    def file_layout(self) -> RawLayout:
        """The layout with what the header of the file says."""
        return self.layout.of_file(self.source, self._name)

    def chunks(self, start: int, end: int, ordinal: int | None, *, joins: bool = False) -> Iterator[Chunk]:
        """The records from one record boundary, or 0, up to an offset; a torn one at the end is a chunk of damage.

        Raises what `check_raw` and `RawLayout.of_file` raise.
        """
        source = self.source
        if start == 0:
            check_raw(source, self._name)
        layout = self.file_layout
        end = min(end, source.seek(0, os.SEEK_END))
        if (unknown := layout.explain_tag(self._name)) is not None:
            yield unreadable_chunk(source, unknown, end)
            return
        first, stop = layout.count(start), layout.count(end)
        max_records = max(min(self._limits.most_records, self._limits.most_bytes // layout.size), 1)
        buffer = np.empty(max(min(max_records, stop - first), 1) * layout.size, np.uint8)
        whole = _chunk(buffer, np.arange(0, len(buffer) + 1, layout.size), layout.number)
        is_whole = start == 0 and stop <= max_records and self._misfit(end) is None
        source.seek(layout.offset(first))
        while first < stop:
            count = read_into(source, buffer[: (stop - first) * layout.size]) // layout.size
            if not count:
                return  # the file has shrunk, which the caller finds out
            is_full = count == len(whole.ends)
            chunk = whole if is_full else _chunk(buffer, layout.size * np.arange(count + 1), layout.number)
            yield replace(chunk, offset=layout.offset(first), ordinal=first, is_whole=is_whole and count == stop)
            first += count
        if not is_whole and (error := self._misfit(end)) is not None:
            yield torn_chunk(source, error, stop, end)

    def check_length(self, end: int) -> None:
        """Raise PBIO_TRUNCATED for a part that does not end with a record, before any is read with a wrong layout."""
        if (error := self._misfit(end)) is not None:
            raise error

    def doubt_size(self) -> Doubt | None:
        return self.file_layout.doubt_size(self.source)

    def doubt_count(self) -> Doubt | None:
        return self.file_layout.doubt_count(self.source)

    def _misfit(self, end: int) -> TruncatedError | None:
        layout, length = self.file_layout, self.source.seek(0, os.SEEK_END)
        cut = truncated_frame(self.source, self._name, layout.offset(layout.count(length))) if end >= length else None
        is_inside = end < length and end == layout.offset(layout.count(end))
        return cut or (None if is_inside else layout.misfit(min(end, length), self._name))


def torn_chunk(source: BinaryIO, error: PbioError, ordinal: int, end: int) -> Chunk:
    """The bytes from the place of an error up to an offset, as a chunk of damage."""
    offset = min(error.offset or 0, end)
    source.seek(offset)
    rest = np.frombuffer(source.read(end - offset), np.uint8)
    chunk = replace(_chunk(rest, np.array([0, len(rest)])), formats=np.array([DAMAGE], np.int32), error=error)
    return replace(chunk, offset=offset, ordinal=ordinal, is_valid=np.array([False]), left_out=(len(rest), None))


def unreadable_chunk(source: BinaryIO, error: PbioError, size: int) -> Chunk:
    """A whole file as a chunk of damage, which holds only its first bytes."""
    return replace(torn_chunk(source, error, 0, min(size, PIECE)), left_out=(size, None))


def values_to_chunk(data: Bytes, edges: Int64s, layout: RawLayout, ordinal: int) -> Chunk:
    """Binary values between edges in memory, each of which should be one raw record."""
    chunk, is_valid = _chunk(data, edges), np.diff(edges) == layout.skip + layout.size
    return replace(chunk, starts=chunk.starts + layout.skip, is_valid=is_valid, ordinal=ordinal)


def _chunk(data: Bytes, edges: Int64s, number: int = 0) -> Chunk:
    addresses, count = address_of(data) + edges, len(edges) - 1
    formats, is_valid = np.full(count, number, np.int32), np.ones(count, np.bool_)
    return Chunk(data, 0, edges[:-1], addresses[:-1], addresses[1:], formats, is_valid, 0)
