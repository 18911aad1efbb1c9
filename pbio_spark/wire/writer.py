"""Writes files: the magic, comments, each format before its first record, records, and optionally the index."""

from __future__ import annotations

import io
import math
import os
import select
from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from itertools import pairwise
from types import TracebackType
from typing import TYPE_CHECKING, BinaryIO, Self, cast

from ecode.support.remedies import Remedies, Remedy
from ecode.support.signals import deferring_signals
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.forks import ProcessBound
from pbio_spark.base.option_values import parse_flag
from pbio_spark.formats import Format
from pbio_spark.storage.codecs import CODECS, Codec, codec_of_frame, codec_of_name
from pbio_spark.storage.compressed import FRAME, Compressing, FrameIndex, decompressed
from pbio_spark.storage.errors import UNKNOWN, translated
from pbio_spark.storage.files import abandon, is_pipe, is_upload, open_to_write, opened_as_stored
from pbio_spark.storage.growing import GrowingFile
from pbio_spark.storage.locations import full_path, is_local, locate
from pbio_spark.wire.attributes import Attribute, attributes_to_bytes
from pbio_spark.wire.block_check import BlockCheck
from pbio_spark.wire.checksums import SummingFile, read_sums
from pbio_spark.wire.container import ITEM_HEAD, MAGIC, Item, ItemKind, Scanner, TruncatedError
from pbio_spark.wire.encode import encode
from pbio_spark.wire.header import check_header
from pbio_spark.wire.images import Value
from pbio_spark.wire.indexes.index import IndexWriter, check_room, read_block
from pbio_spark.wire.indexes.sidecar import sidecar_path

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

PATIENCE = 2.0
"""The seconds for which a signal waits for a write to a file that may be stuck, such as a pipe or an object."""


def _check_local(file: str | os.PathLike[str], *, append: bool) -> None:
    fs, path = locate(file)
    if not is_local(fs):
        hint = "pass fsspec.open(...).open(), or use pbio_spark.open_writer"
        raise PbioError("PBIO_BAD_PATH", "the path is not on the local disk", file=os.fsdecode(file), hint=hint)
    if append and not os.path.exists(path) and os.path.isdir(os.path.dirname(path)):
        raise PathNotFoundError(
            "PBIO_PATH_NOT_FOUND", "the file does not exist", file=path, hint="append=False creates it"
        )


def open_items(
    path: str | os.PathLike[str],
    compression: str | None = None,
    *,
    append: bool = False,
    indexed: bool = False,
    is_hidden: bool = False,
    checksums: bool = False,
) -> ItemWriter:
    """The writer of a file on any file system; see `GrowingFile`. Raises what `FileWriter` raises."""
    fs, target = locate(path)
    codec = None if append else codec_to_write(compression, target, indexed=indexed)  # before a file is replaced
    file = _open_output(fs, target, append=append, is_hidden=is_hidden)
    return ItemWriter(file, codec.name if codec else compression, append=append, indexed=indexed, checksums=checksums)


def _open_output(fs: AbstractFileSystem, path: str, *, append: bool, is_hidden: bool) -> BinaryIO:
    where = full_path(fs, path)
    try:
        with translated(path, fs):
            if is_local(fs) and (os.path.isfile(path) or not os.path.exists(path)):
                return cast(BinaryIO, GrowingFile(path, append=append, is_hidden=is_hidden, hints=[sidecar_path(path)]))
            if append and not (is_local(fs) and os.path.isdir(path)):
                hint = "write another file beside it: readers take a folder"
                raise PbioError("PBIO_CANNOT_APPEND", "only files on the local disk can grow", file=where, hint=hint)
            return open_to_write(fs, path)
    except FileNotFoundError:
        reason, hint = "the folder of the file does not exist", "make it first"
        raise PathNotFoundError("PBIO_PATH_NOT_FOUND", reason, file=where, hint=hint) from None


def codec_to_write(compression: str | None, path: str = "", *, indexed: bool) -> Codec | None:
    """The codec that the option `compression` names, or else the suffix of a path. Raises PBIO_BAD_OPTION."""
    if compression not in (None, "none", "uncompressed", *CODECS):
        hint = f"the codecs are {', '.join(CODECS)} and none"
        raise PbioError("PBIO_BAD_OPTION", f"unknown compression {compression!r}", hint=hint)
    codec = codec_of_name(path) if compression is None else CODECS.get(compression)
    if codec is not None and indexed:
        reason = f"FFS's index blocks are filled in afterwards, which a file compressed with {codec.name} cannot be"
        hint = Remedies(
            "leave out the index: a sidecar index splits compressed files",
            Remedy("give {compression}=none"),
            by="; or ",
        )
        raise PbioError("PBIO_BAD_OPTION", reason, file=path or None, hint=hint)
    return codec


class FileWriter:
    """An FFS file being written; a context manager.

    Args:
        file: a path, or a binary file at its start; an index needs a file that can seek. An earlier file at the
            path stays until the first `flush` or the `close`.
        indexed: interleave index blocks; decide this at the start of a file.
        append: continue at the end of a file, which must be readable and whole; an indexed file continues in its last
            block.
        owned: close a file object that the caller passed; otherwise it stays open.
        compression: zstd, lz4, gzip, bzip2 or none. By default that of the file to append to, or else that of the
            suffix of a path. A compressed file has no index blocks.

    Raises:
        PbioError: what the file system refuses; PBIO_BAD_OPTION; PBIO_CANNOT_APPEND if `indexed` or `compression` is
            not that of the file; and the errors of a `Scanner` in a file to append to.

    >>> import io
    >>> from ecode.types import INT32, Field, record
    >>> from pbio_spark.formats.layout import record_to_format
    >>> count = record_to_format(record("count", [Field("n", INT32)]))
    >>> file = io.BytesIO()
    >>> with FileWriter(file) as writer:
    ...     writer.comment("two counts")
    ...     writer.data(count, {"n": 1})
    ...     writer.data(count, {"n": 2})
    >>> [item.kind.name for item in Scanner(file.getvalue()).items()]
    ['COMMENT', 'FORMAT', 'DATA', 'DATA']
    """

    def __init__(
        self,
        file: str | os.PathLike[str] | BinaryIO,
        *,
        indexed: bool = False,
        append: bool = False,
        owned: bool = False,
        compression: str | None = None,
    ) -> None:
        append = parse_flag("append", append)
        indexed = parse_flag("indexed", indexed)
        if not hasattr(file, "write"):
            _check_local(file, append=append)
            self._items = open_items(file, compression, append=append, indexed=indexed)
        else:
            self._items = ItemWriter(cast(BinaryIO, file), compression, append=append, indexed=indexed, owned=owned)

    def comment(self, text: str | bytes) -> None:
        """Writes a comment.

        Raises:
            PbioError: PBIO_BAD_VALUE if it contains a NUL or is longer than 2**24 - 2 bytes; PBIO_BAD_INDEX as for
                `data`.
        """
        self._items.comment(text)

    def data(
        self,
        format: Format,  # noqa: A002
        record: bytes | dict[str, Value],
        attributes: Iterable[Attribute] | None = None,
    ) -> None:
        """Writes a record: values, or an encoded record with its header.

        Raises:
            PbioError: PBIO_BAD_VALUE or PBIO_BAD_RECORD if the record does not fit the format, PBIO_BAD_ATTRIBUTES if
                the file has no index to hold attributes or they do not fit, PBIO_FORMAT_CONFLICT if the file holds
                another format with the same ID, PBIO_BAD_INDEX if the file has an index and would become longer than
                an index can say. Nothing is written then.
        """
        if isinstance(record, dict):
            record = encode(format, record)
        elif not isinstance(record, bytes | bytearray | memoryview):
            reason = f"expected a dict of values or an encoded record, not {type(record).__name__}"
            raise PbioError(
                "PBIO_BAD_VALUE",
                reason,
                format=format.name,
                hint="a dict needs a key for each field; `encode` makes an encoded record",
            )
        else:
            check_header(format, record)
        listed = b"" if attributes is None else attributes_to_bytes(attributes, format.byte_order)
        if listed and not self._items.is_indexed:
            raise PbioError(
                "PBIO_BAD_ATTRIBUTES",
                "the index holds attributes, and this file has no index",
                hint="open the writer with indexed=True",
            )
        if self._items.is_indexed:
            check_room(format.id, listed)
        self._items.check_room()
        self._items.add(format, record_to_item(record), listed)

    def describe(self, format: Format) -> None:  # noqa: A002
        """Writes the items of a format and of its `history`, if the file lacks them; `data` does so before a record.

        Raises PBIO_FORMAT_CONFLICT.
        """
        self._items.check_process()
        self._items.describe(format)

    def flush(self) -> None:
        """Passes the written data to the file system; an incomplete index block waits, a compressed frame ends."""
        self._items.flush()

    def close(self) -> None:
        """Completes the index, and closes the file if this writer opened it."""
        self._items.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close() if error is None else self._items.close_after_error()


def to_item_writer(file: FileWriter | ItemWriter) -> ItemWriter:
    return file._items if isinstance(file, FileWriter) else file


class _Steps:
    """Keeps signals from dividing the writes to one file that belong together.

    Args:
        patience: the seconds after which a signal ends a step all the same; None for a file that cannot be stuck.
    """

    def __init__(self, patience: float | None) -> None:
        self._patience = patience
        self.is_divided = False

    def step(self) -> AbstractContextManager[None]:
        """Return the context of one step."""
        return deferring_signals(self._patience, self._note_division)

    def check(self) -> None:
        """Raise PBIO_OUTCOME_UNKNOWN if a signal has ended a step."""
        if self.is_divided:
            reason = "a signal has ended a wait for the file, which may be missing, lack records or end inside one"
            raise PbioError(UNKNOWN, reason, hint="write the file again")

    def _note_division(self) -> None:
        self.is_divided = True


class ItemWriter(ProcessBound):
    """Encoded items -> a file, with its formats, index and compression. As a context, it abandons the file on an error.

    Takes and raises what `FileWriter` does. `collect` sees each piece before it is compressed, apart from index blocks.
    With `checksums`, the file ends with them, unless it is compressed, or is continued and has had none.

    A signal leaves each record written with its entry in the index, or not written. It can divide only a write to a
    stuck file, and from then on each call raises PBIO_OUTCOME_UNKNOWN.

    In a forked child, `check_room` and `flush` raise PBIO_DISCONNECTED, and closing does nothing.
    """

    def __init__(
        self,
        file: BinaryIO,
        compression: str | None = None,
        *,
        append: bool = False,
        indexed: bool = False,
        owned: bool = True,
        collect: Callable[[bytes | memoryview], None] | None = None,
        checksums: bool = False,
    ) -> None:
        self._file = self._stored = file
        self.is_indexed, self.is_upload = indexed, is_upload(file)
        self._owned, self._collect, self._has_records = owned, collect, False
        self._on_disk = file if isinstance(file, GrowingFile) else None
        name = self._name = "" if self._on_disk is None else self._on_disk.name
        self._steps = _Steps(PATIENCE if self._on_disk is None else None)
        self._is_closed = False
        """Whether nothing was written since it has closed its file."""
        self._whole_size = select.PIPE_BUF if is_pipe(file) else math.inf
        """The most bytes that one write takes whole or not at all."""
        self._formats: dict[bytes, Format] = {}
        self._index = IndexWriter(self._file) if indexed else None
        self._summing: SummingFile | None = None
        if not isinstance(file, io.BytesIO):  # of which a child has its own copy
            self.bind_to_process()
        try:
            is_begun = append and self._file.seek(0, os.SEEK_END) > 0
            if is_begun:
                with opened_as_stored(name) if self._on_disk else nullcontext(self._file) as stored:
                    codec = self._go_on(stored, compression, checksums=checksums)
            else:
                codec = codec_to_write(compression, name, indexed=indexed)
            if codec is not None:
                self._file = cast("BinaryIO", Compressing(self._file, codec, self._steps.step))
                self._whole_size = math.inf
            elif checksums and not is_begun:
                self._start_summing()
                self._index = IndexWriter(self._file) if indexed else None
            if not is_begun:
                self._write(MAGIC)
        except BaseException:
            self.abandon()
            raise

    @property
    def is_hidden(self) -> bool:
        """Whether the file appears only at the first flush."""
        return self._on_disk is not None and self._on_disk.is_hidden

    @property
    def frames(self) -> FrameIndex | None:
        return self._file.frames if isinstance(self._file, Compressing) else None

    def comment(self, text: str | bytes) -> None:
        if not isinstance(text, str | bytes):
            raise PbioError(
                "PBIO_BAD_VALUE",
                f"a comment is text or bytes, not {type(text).__name__}",
                hint="convert it: str(value)",
            )
        try:
            data = text.encode() if isinstance(text, str) else text
        except UnicodeEncodeError as error:
            hint = "give bytes, or leave out the characters that UTF-8 lacks"
            raise PbioError("PBIO_BAD_VALUE", f"the comment is not text: {error.reason}", hint=hint) from None
        if 0 in data or len(data) + 1 >> 24:
            raise PbioError(
                "PBIO_BAD_VALUE",
                f"the comment of {len(data)} bytes is too long or contains a NUL",
                hint="comments hold up to 16 MB of text without NUL",
            )
        if self._index is not None:
            self._index.check_end(len(data))
        self.check_room()
        with self._steps.step():
            self._write((ItemKind.COMMENT << 24 | len(data) + 1).to_bytes(4) + data + b"\0")

    def add(self, form: Format, item: bytes | memoryview, attributes: bytes = b"") -> None:
        """Write the item of a record; without an index, of any number of them."""
        if self._index is not None:
            self._index.check_end(len(item) - ITEM_HEAD + sum(len(own.body) for own in (form, *form.history)))
        self.describe(form)
        index = self._index
        # A step costs more than a record, so it is left out where one write is enough, and cannot be divided.
        if len(item) > self._whole_size or (index is not None and not index.has_room(form.id, attributes)):
            with self._steps.step():
                if index is not None:
                    index.data_at_end(form.id, attributes)
                self._write(item)
        elif index is None:
            self._write(item)
        else:
            index.add_record(form.id, attributes, item, self._write)
        self._has_records = True

    def add_items(self, form: Format, items: memoryview, offsets: Sequence[int]) -> None:
        """Write the items that an encoder has made, in pieces after which a frame may end."""
        if self._index is None:
            firsts = {bisect_left(offsets, offset) for offset in (*range(0, offsets[-1], FRAME // 8), offsets[-1])}
            offsets = [offsets[first] for first in sorted(firsts)]
        for start, end in pairwise(offsets):
            if self._on_disk is not None:
                self.add(form, items[start:end])
                continue
            self._steps.check()
            with self._steps.step():
                self.add(form, items[start:end])

    def check_process(self) -> None:
        if self.is_inherited:
            reason, hint = (
                "the writer belongs to the parent of this process",
                "open a writer in each process, each with a file of its own",
            )
            raise PbioError("PBIO_DISCONNECTED", reason, file=self._name or None, hint=hint)

    def check_room(self) -> None:
        self.check_process()
        if self._on_disk is not None:
            self._on_disk.check()
        else:
            self._steps.check()

    def flush(self) -> None:
        self.check_process()
        self._steps.check()
        with self._steps.step():
            self._file.flush()

    def close(self) -> None:
        if self.is_inherited:
            return
        if self._is_closed:  # after Ctrl-C, the caller cannot know whether an earlier call has finished
            return
        with self._steps.step():
            try:
                self._steps.check()
                self._write_end()
                self._file.flush()
            except BaseException:
                self.abandon()
                raise
            if self._owned:
                self._file.close()
                self._is_closed = True

    def _write_end(self) -> None:
        summing, self._summing = self._summing, None
        if self._index is not None:
            self._index.flush(0 if summing is None else summing.measure_sums())
        if summing is not None:
            item = summing.write_sums()
            if self._collect is not None:
                self._collect(item)

    def close_after_error(self) -> None:
        """A disk keeps the records so far, as a log needs. Without any, and in a bucket, the earlier file stays."""
        is_given_up = self.is_upload or (self.is_hidden and not self._has_records)
        if is_given_up or self._steps.is_divided:
            self.abandon()
        else:
            self.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close() if error is None else self.abandon()

    def describe(self, format: Format) -> None:  # noqa: A002
        if self._formats.get(format.id) is format:
            return
        formats = (format, *format.history)
        for form in formats:
            if self._formats.get(form.id, form).body != form.body:
                raise PbioError(
                    "PBIO_FORMAT_CONFLICT",
                    "the file holds another format with this ID",
                    format=form.id.hex(),
                    hint="one of the two bodies is corrupt; write to another file",
                )
        new = {form.id: form for form in formats if form.id not in self._formats}
        if new:
            with self._steps.step():
                self._write_formats(new.values())
                self._formats |= new
        self._formats[format.id] = format

    def _write_formats(self, formats: Iterable[Format]) -> None:
        if self._index is None:  # as one piece, so that a split point after it starts a frame
            self._write(b"".join(map(format_to_item, formats)))
            return
        for form in formats:
            self._index.format_at_end(form.id)
            self._write(format_to_item(form))

    def _write(self, piece: bytes | memoryview) -> None:
        self._is_closed = False
        self._file.write(piece)
        if self._collect is not None:
            self._collect(piece)

    def _start_summing(self) -> SummingFile:
        self._summing = SummingFile(self._file, is_patched=self.is_indexed)
        self._file = cast("BinaryIO", self._summing)
        return self._summing

    def _resume_summing(self, source: BinaryIO, name: str, last: Item | None) -> None:
        """The blocks that change get new checksums, once they have matched their old ones."""
        if sums := read_sums(source, name):
            patched = None if last is None else last.offset
            kept = [block for block in sums[:-1] if patched is None or block.end <= patched]
            BlockCheck(source, name, sums, kept[-1].end if kept else 0).finish(sums[-1].end)
            self._start_summing().resume(source, kept, patched)

    def _go_on(self, stored: BinaryIO, compression: str | None, *, checksums: bool) -> Codec | None:
        """Prepare to continue the file, and return its codec."""
        name, indexed = str(getattr(self._file, "name", "")), self._index is not None
        stored.seek(0)
        source = decompressed(stored, name)
        codec = None if source is stored else codec_of_frame(stored.read(4)) or CODECS["zstd"]
        own = "none" if codec is None else codec.name
        if codec_to_write(compression or own, name, indexed=indexed) != codec:
            reason, hint = f"the compression of the file is {own}", "leave out compression, or write another file"
            raise PbioError("PBIO_CANNOT_APPEND", reason, file=name, hint=hint)
        scanner = Scanner(source, name)
        last: Item | None = None
        try:
            for item in scanner.items():
                last = item if item.kind is ItemKind.INDEX else last
        except TruncatedError as error:
            error.hint = "write to a new file; an uncompressed one can also be cut at this offset, and continued"
            raise
        if last is not None if not indexed else last is None and bool(scanner.formats):
            raise PbioError(
                "PBIO_CANNOT_APPEND",
                f"the file has {'no ' if indexed else 'an '}index",
                file=scanner.window.name,
                hint=f"append with indexed={not indexed}",
            )
        file = self._file
        if checksums:
            self._resume_summing(source, name, last)
        if last is not None:
            self._index = IndexWriter.resume(self._file, read_block(scanner, last), scanner)
        elif indexed:
            self._index = IndexWriter(self._file)
        self._formats = scanner.formats
        file.seek(0, os.SEEK_END)
        return codec

    def abandon(self) -> None:
        if self._owned and not self.is_inherited:
            with self._steps.step():  # it waits for writes that are under way
                abandon(self._stored)


def format_to_item(format: Format) -> bytes:  # noqa: A002
    """The item that describes a format (spec/ffs.md 2.2)."""
    return (ItemKind.FORMAT << 24 | len(format.id)).to_bytes(4) + len(format.body).to_bytes(4) + format.id + format.body


def format_to_items(form: Format) -> bytes:
    """The items that describe a format and, after it, its history."""
    return b"".join(map(format_to_item, (form, *form.history)))


def record_to_item(record: bytes) -> bytes:
    """The item of an encoded record (spec/ffs.md 2.2)."""
    return (ItemKind.DATA << 24 | len(record) >> 32).to_bytes(4) + (len(record) & 0xFFFFFFFF).to_bytes(4) + record
