"""Writes files: the magic, comments, each format before its first record, records, and optionally the index."""

from __future__ import annotations

import os
from collections.abc import Iterable
from types import TracebackType
from typing import BinaryIO, Self, cast

from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.storage.codecs import CODECS, Codec, codec_of_frame, codec_of_name
from pbio_spark.storage.compressed import Compressing, decompressed
from pbio_spark.storage.files import open_to_write
from pbio_spark.storage.locations import is_local, locate
from pbio_spark.wire.attributes import Attribute, attributes_to_bytes
from pbio_spark.wire.container import MAGIC, Item, ItemKind, Scanner, TruncatedError
from pbio_spark.wire.encode import encode
from pbio_spark.wire.header import check_header
from pbio_spark.wire.hints.index import IndexWriter, check_room, read_block
from pbio_spark.wire.images import Value


def _opened(file: str | os.PathLike[str] | BinaryIO, *, append: bool) -> tuple[BinaryIO, bool]:
    """The file to write to, and whether it was opened here."""
    if hasattr(file, "write"):
        return cast("BinaryIO", file), False
    fs, path = locate(file)
    if not is_local(fs):
        hint = "pass fsspec.open(...).open(), or use pbio_spark.open_writer"
        raise PbioError("PBIO_BAD_PATH", "the path is not on the local disk", file=os.fsdecode(file), hint=hint)
    try:
        return open_to_write(fs, path, "r+b" if append else "wb"), True
    except FileNotFoundError:
        is_there = os.path.isdir(os.path.dirname(path))
        reason, hint = "the folder of the file does not exist", "make it first"
        if is_there:
            reason, hint = "the file does not exist", "append=False creates it"
        raise PbioError("PBIO_PATH_NOT_FOUND", reason, file=path, hint=hint) from None


def codec_to_write(compression: str | None, path: str = "", *, indexed: bool) -> Codec | None:
    """The codec that the option `compression` names, or else the suffix of a path. Raises PBIO_BAD_OPTION."""
    if compression not in (None, "none", "uncompressed", *CODECS):
        hint = f"the codecs are {', '.join(CODECS)} and none"
        raise PbioError("PBIO_BAD_OPTION", f"unknown compression {compression!r}", hint=hint)
    codec = codec_of_name(path) if compression is None else CODECS.get(compression)
    if codec is not None and indexed:
        reason = f"FFS's index blocks are filled in afterwards, which a file compressed with {codec.name} cannot be"
        hint = "leave out the index: a sidecar index splits compressed files; or give compression=none"
        raise PbioError("PBIO_BAD_OPTION", reason, file=path or None, hint=hint)
    return codec


class FileWriter:
    """An FFS file being written; a context manager.

    Args:
        file: a path, or a binary file at its start; an index needs a file that can seek.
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
        name = os.fsdecode(file) if isinstance(file, str | os.PathLike) else ""
        codec = None if append else codec_to_write(compression, name, indexed=indexed)  # before a file is replaced
        self._file, is_own = _opened(file, append=append)
        self._owned = owned or is_own
        self._formats: dict[bytes, Format] = {}
        self._index = IndexWriter(self._file) if indexed else None
        try:
            is_begun = append and self._file.seek(0, os.SEEK_END) > 0
            if append:
                codec = self._go_on(compression) if is_begun else codec_to_write(compression, name, indexed=indexed)
            if codec is not None:
                self._file = cast("BinaryIO", Compressing(self._file, codec))
            if not is_begun:
                self._file.write(MAGIC)
        except BaseException:
            self._close_file()
            raise

    def comment(self, text: str | bytes) -> None:
        """Writes a comment.

        Raises:
            PbioError: PBIO_BAD_VALUE if it contains a NUL or is longer than 2**24 - 2 bytes; PBIO_BAD_INDEX as for
                `data`.
        """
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
        self._file.write((ItemKind.COMMENT << 24 | len(data) + 1).to_bytes(4) + data + b"\0")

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
        if listed and self._index is None:
            raise PbioError(
                "PBIO_BAD_ATTRIBUTES",
                "the index holds attributes, and this file has no index",
                hint="open the writer with indexed=True",
            )
        if self._index is not None:
            check_room(format.id, listed)
            self._index.check_end(len(record) + sum(len(form.body) for form in (format, *format.history)))
        self.describe(format)
        if self._index is not None:
            self._index.data_at_end(format.id, listed)
        self._file.write(record_to_item(record))

    def flush(self) -> None:
        """Passes the written data to the file system; an incomplete index block waits, a compressed frame ends."""
        self._file.flush()

    def close(self) -> None:
        """Completes the index, and closes the file if this writer opened it."""
        try:
            if self._index is not None:
                self._index.flush()
            self._file.flush()
        finally:
            self._close_file()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def describe(self, format: Format) -> None:  # noqa: A002
        """Writes the items of a format and of its `history`, if the file lacks them; `data` does so before a record.

        Raises PBIO_FORMAT_CONFLICT.
        """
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
        for form in formats:
            if form.id not in self._formats:
                if self._index is not None:
                    self._index.format_at_end(form.id)
                self._file.write(format_to_item(form))
                self._formats[form.id] = form
        self._formats[format.id] = format

    def _go_on(self, compression: str | None) -> Codec | None:
        """Prepare to continue the file, and return its codec."""
        name, indexed = str(getattr(self._file, "name", "")), self._index is not None
        self._file.seek(0)
        source = decompressed(self._file, name)
        codec = None if source is self._file else codec_of_frame(self._file.read(4)) or CODECS["zstd"]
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
        if last is not None:
            self._index = IndexWriter.resume(self._file, read_block(scanner, last), scanner)
        self._formats = scanner.formats
        self._file.seek(0, os.SEEK_END)
        return codec

    def _close_file(self) -> None:
        if self._owned:
            self._file.close()


def format_to_item(format: Format) -> bytes:  # noqa: A002
    """The item that describes a format (ffs-wire-format 2.2)."""
    return (ItemKind.FORMAT << 24 | len(format.id)).to_bytes(4) + len(format.body).to_bytes(4) + format.id + format.body


def format_to_items(form: Format) -> bytes:
    """The items that describe a format and, after it, its history."""
    return b"".join(map(format_to_item, (form, *form.history)))


def record_to_item(record: bytes) -> bytes:
    """The item of an encoded record (ffs-wire-format 2.2)."""
    return (ItemKind.DATA << 24 | len(record) >> 32).to_bytes(4) + (len(record) & 0xFFFFFFFF).to_bytes(4) + record
