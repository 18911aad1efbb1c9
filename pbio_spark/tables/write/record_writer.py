"""`open_writer`: rows and tables -> one file, without Spark."""

from __future__ import annotations

import logging
import os
from collections.abc import Iterable, Mapping, Sized
from contextlib import suppress
from dataclasses import replace
from itertools import accumulate
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, TypeAlias, Unpack

import numpy as np
import pyarrow as pa

from ecode.support.signals import deferring_signals
from morph import units
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import parse_flag
from pbio_spark.base.remedies import PYTHON, hints_for, only_options
from pbio_spark.base.row_errors import at_row
from pbio_spark.engine.columns import Encoded, RowWriter, check_rows, with_row
from pbio_spark.engine.values.frames import as_batches
from pbio_spark.engine.values.losses import warn_of_zones
from pbio_spark.engine.values.objects import as_mapping, of_ctypes
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import check_written_units
from pbio_spark.formats.format import check_format
from pbio_spark.formats.python_types import is_python_type
from pbio_spark.formats.spellings import RecordType, type_to_format
from pbio_spark.storage.errors import into_what_is_there
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import locate
from pbio_spark.tables.files.read_listing import ReadListing
from pbio_spark.tables.options.from_python import options_of, options_to_strings
from pbio_spark.tables.options.options import Options, Scope, machine_of, name_of, nulls_of, option_name
from pbio_spark.tables.options.parse import locations_of
from pbio_spark.tables.query.request import store_of
from pbio_spark.tables.write.encoder import PlacedEncoder
from pbio_spark.tables.write.own_reads import OwnReads
from pbio_spark.tables.write.request import resolve_write
from pbio_spark.tables.write.target import files_there, read_target
from pbio_spark.versioning.names.forks import check_new_format
from pbio_spark.versioning.rows.decision import place_rows
from pbio_spark.versioning.rows.tags import NAME_ONE_VERSION, ColumnTags
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
from pbio_spark.wire import FileWriter
from pbio_spark.wire.indexes.sidecar import drop_sidecar
from pbio_spark.wire.writer import PATIENCE, ItemWriter, open_items, to_item_writer

if TYPE_CHECKING:
    from pbio_spark.tables.options.keywords import FileOptions

log = logging.getLogger("pbio_spark")

Path: TypeAlias = "str | os.PathLike[str]"


_PENDING = 1000
"""How many rows are collected before encoding: encoding one costs as much as hundreds."""

_FIXED = frozenset({bool, int, float, str, bytes, type(None)})


_DECIDED_BY_A_FORMAT = ("machine", "byte_order", "pointer_size", "nulls", "format_name", "transforms", "write_format")
OF_ONE_FILE = (
    *_DECIDED_BY_A_FORMAT,
    *("null_value", "compression", "checksums", "format_store", "format_bodies", "strict", "kafka", "storage"),
)
_ALLOWED = tuple(map(option_name, OF_ONE_FILE))


def open_writer(
    path: Path,
    type: RecordType,  # noqa: A002
    *,
    append: bool = False,
    indexed: bool = False,
    beside: Iterable[Format] = (),
    **options: Unpack[FileOptions],
) -> RecordWriter:
    """A file to write records to; a context manager.

    Rows have the form that `read` returns: times are datetimes, nulls are None. An encoder is compiled for each new
    type, which takes some seconds; `FileWriter` needs none, and takes values as `decode` returns them.

    Args:
        path: of the file, which is created. Without `append`, it replaces an earlier one at the first `flush` or
            at the `close`.
        type: of the records: a record type or its JSON, an Arrow schema, a format, or what `Format.of` takes.
        append: continue an existing file; only on the local disk, and by one writer at a time.
        indexed: interleave FFS's index blocks.
        beside: more formats for the file to describe, apart from the `history` of the records' format.
        options: writing options of the data source that apply to a single file: `machine`, `nullValue`, `formatStore`,
            `strict`, `checksums`, `compression` (by default that of the suffix: .zst, .lz4, .gz, .bz2); for an Arrow
            schema also `nulls`, `formatName`, `transforms`, `writeFormat`. `storage_options` are for the file system of
            a URL.

    Raises:
        PbioError: PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_UNSUPPORTED_TYPE, PBIO_BAD_TYPE, PBIO_BAD_NAME,
            PBIO_BAD_PATH, PBIO_CANNOT_APPEND, and what the file system refuses.

    >>> import tempfile, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads.ffs"
    >>> with pbio.open_writer(path, {"Load": {"host": "string", "load": "float64"}}) as writer:
    ...     writer.write({"host": "ada", "load": 0.5})
    >>> list(pbio.read(path))
    [{'host': 'ada', 'load': 0.5}]
    """
    with hints_for(PYTHON):
        return _open_writer(path, type, append, indexed, beside, options)


def _open_writer(
    path: Path, type_: RecordType, append: bool, indexed: bool, beside: Iterable[Format], options: Mapping[str, Any]
) -> RecordWriter:
    if not isinstance(path, str | os.PathLike):
        hint = "the path comes first, and then the type of the records"
        raise PbioError("PBIO_BAD_PATH", f"a path cannot be of type {path.__class__.__name__}", hint=hint)
    append = parse_flag("append", append)
    indexed = parse_flag("indexed", indexed)
    given = options_to_strings(options)
    with hints_for(only_options(_ALLOWED, elsewhere="in pbio.write")):
        parsed = options_of(options, Scope.WRITE, ("type", "append", "indexed", "beside"), os.fsdecode(path))
    (path,) = locations_of([os.fsdecode(path)], given)
    _check_options(given, path)
    is_columns = isinstance(type_, pa.Schema)
    form = _columns_to_format(type_, parsed, path, append=append) if is_columns else _format_of(type_, parsed, given)
    if (store := store_of(parsed)) is not None:
        if not is_columns:
            check_new_format(form, store, path)
        store.put(form)
    formats = list(beside) if isinstance(beside, Iterable) else [beside]
    for one in formats:
        check_format(one)
    file = open_items(path, parsed.compression, append=append, indexed=indexed, checksums=parsed.checksums)
    try:
        for one in (form, *formats):
            file.describe(one)
        if not file.is_hidden:
            file.flush()
        return RecordWriter(path, form, file, parsed)
    except BaseException:
        file.abandon()
        raise


def write_file(
    path: str,
    options: Options,
    given: Mapping[str, str],
    schema: pa.Schema,
    batches: Iterable[pa.RecordBatch],
    *,
    reads: Iterable[ReadListing],
) -> int:
    """Write one file, whole or not at all, with masks from the first null on. Returns the number of rows."""
    _check_options(given, path)
    placement = place_rows(resolve_write(options, schema, _read_target(path, options, schema)))
    encoder, rows, written_units = PlacedEncoder(placement, options), 0, dict[units.Path, str]()
    own_reads = OwnReads(path, options, reads, [path])
    own_reads.check_writer()
    file = open_items(path, options.compression, is_hidden=True, checksums=options.checksums)
    try:
        if placement.origin is not None:
            file.comment(placement.origin.to_comment())
        for batch in batches:
            check_written_units(batch.schema, encoder.format.record, written_units)
            encoded = encoder.encode(batch)
            file.check_room()
            file.add_items(encoder.format, memoryview(encoded.buffer), encoded.offsets.data)
            rows += batch.num_rows
        file.describe(encoder.format)
        own_reads.check_file()
        RecordWriter(path, encoder.format, file, options).close()
    except BaseException:
        file.abandon()
        raise
    return rows


def _check_options(given: Iterable[str], path: str) -> None:
    for name in given:
        if name.lower().partition(".")[0] not in (one.lower() for one in _ALLOWED):
            reason = f"option {name!r} does not apply to a single file"
            raise PbioError("PBIO_BAD_OPTION", reason, file=path, hint=f"options that apply: {', '.join(_ALLOWED)}")


class RecordWriter:
    """A file of records of one format that is being written. `open_writer` creates it.

    Attributes:
        format: of its records.
    """

    def __init__(self, path: Path, format: Format, file: FileWriter | ItemWriter, options: Options) -> None:  # noqa: A002
        self.format = format
        self._path = os.fsdecode(path)
        self._file = to_item_writer(file)
        self._writer = RowWriter(format, options.null_value)
        self._pending: list[Any] = []
        self._items: list[bytearray] = []
        """Rows that were encoded one by one; the pending ones, which wait for the kernel, come after them."""
        self._before = 0
        self._checked: pa.Schema | None = None
        self._fields = frozenset(field.name for field in format.record.fields)

    def write(self, rows: Any) -> None:
        """Write a row, several rows, or the rows of a table. A nullable field may be left out.

        Args:
            rows: a row is a mapping, or an instance of a dataclass, a ctypes structure or a structured dtype. A table
                is Arrow's, a pandas frame, a structured array, or anything with `__arrow_c_stream__`, which is read
                batch by batch.

        Raises PBIO_UNKNOWN_COLUMN, PBIO_BAD_VALUE, PBIO_CANNOT_BE_NULL, with the number of the row since the writer was
        opened. They may come from `flush` or `close`, since some hundreds of rows are collected and encoded together.
        After PBIO_NO_ROOM, the rows of earlier calls wait for the next one.

        >>> import tempfile, pbio_spark as pbio
        >>> path = tempfile.mkdtemp() + "/loads.ffs"
        >>> with pbio.open_writer(path, {"Load": {"host": "string", "load": "float64"}}) as writer:
        ...     writer.write({"host": "ada", "load": 0.5})
        ...     writer.write([{"host": "bob", "load": 2.0}, {"host": "cy", "load": 1.5}])
        >>> pbio.scan(path).count()
        3
        """
        self._file.check_room()
        if type(rows) is dict:
            self._take(rows)
            return
        if isinstance(rows, pa.Table | pa.RecordBatch):
            warn_of_zones(rows.schema, self._path)
            self._check_tags(rows.schema)
            self._encode_pending()
            try:
                with hints_for(PYTHON):
                    self._add(self._writer.items(rows))
            except PbioError as error:
                raise with_row(error, rows) from None
            self._before += rows.num_rows
            return
        rows = of_ctypes(self._writer.to_mapping(rows))
        if not isinstance(rows, Mapping):
            if (batches := as_batches(rows, lambda: self.format, self._path)) is not None:
                for batch in batches:
                    self.write(batch)
                return
            check_rows(rows)
        given: Iterable[Any] = (rows,) if isinstance(rows, Mapping) else rows
        may_not_end = not isinstance(given, Sized)
        for row in map(self._writer.to_mapping, given):
            if may_not_end:
                self._file.check_room()
            self._take(row)

    def _check_tags(self, schema: pa.Schema) -> None:
        """Raise PBIO_TAG_CONFLICT if columns were read in another meaning than the writer's version has."""
        if self._checked is not None and schema.equals(self._checked, check_metadata=True):
            return
        conflict = ColumnTags(schema, self.format.history).find_conflict(self.format, self.format.history)
        if conflict is not None and conflict.is_certain:
            raise conflict.to_error(NAME_ONE_VERSION, self._path)
        self._checked = schema

    def _take(self, row: Any) -> None:
        if not self._pending and (item := self._writer.quick_item(row)) is not None:
            self._items.append(item)
            is_due = len(self._items) >= _PENDING
        else:
            self._pending.append(_copied(self._writer.to_mapping(row)))
            is_odd = not isinstance(row, Mapping) or not self._fields.issuperset(row)  # reported at once
            is_due = is_odd or len(self._items) + len(self._pending) >= _PENDING
        if is_due:
            self._encode_pending()

    def comment(self, text: str) -> None:
        """Write a comment, after the rows so far. Raises PBIO_BAD_VALUE."""
        self._file.check_process()
        self._encode_pending()
        self._file.comment(text)

    def flush(self) -> None:
        """Write collected rows, and hand everything to the file system. Raises what `write` raises."""
        self._file.check_process()
        with deferring_signals():
            self._encode_pending()
            self._file.flush()

    def close(self) -> None:
        """Write collected rows, and close the file. Raises what `write` raises, after closing."""
        self._close(has_failed=False)

    def _close(self, *, has_failed: bool) -> None:
        if self._file.is_inherited:
            return
        with deferring_signals():
            with into_what_is_there(self._path):
                try:
                    self._encode_pending()
                except BaseException:
                    has_failed = True
                    raise
                finally:
                    self._file.close_after_error() if has_failed else self._file.close()
            if self._file.is_upload and not has_failed:
                with deferring_signals(PATIENCE):
                    drop_sidecar(*locate(self._path))

    def __del__(self) -> None:
        count = len(getattr(self, "_pending", ())) + len(getattr(self, "_items", ()))  # none are left after closing
        if count and not self._file.is_inherited:
            log.warning("%s: the writer was never closed: %d rows are lost; use `with`, or close()", self._path, count)
            with suppress(Exception):
                self._file.close_after_error()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._close(has_failed=error is not None)

    def _encode_pending(self) -> None:
        """Move the collected rows to the file, in one step that a signal cannot divide."""
        if not (self._items or self._pending):
            return
        with deferring_signals():
            items, self._items = self._items, []
            self._before += len(items)
            self._file.add_items(self.format, memoryview(b"".join(items)), [0, *accumulate(map(len, items))])
            if self._pending:
                with hints_for(PYTHON):
                    self._add_pending_rows()

    def _add_pending_rows(self) -> None:
        rows, self._pending = self._pending, []
        before = self._before
        self._before += len(rows)
        try:
            encoded = self._writer.items(rows)
        except PbioError:
            self._add_until_refused(rows, before)
            raise
        self._add(encoded)

    def _add_until_refused(self, rows: list[Any], first_number: int) -> None:
        """Write the rows before the first bad one, and raise its error."""
        for number, row in enumerate(rows, first_number):
            try:
                self._add(self._writer.items([row]))
            except PbioError as refused:
                raise at_row(with_row(refused, [row]), number) from None

    def _add(self, encoded: Encoded) -> None:
        self._file.add_items(self.format, memoryview(encoded.buffer), encoded.offsets.data)


def _copied(value: Any) -> Any:
    """A row that may wait while its caller reuses the object and its arrays."""
    if type(value) in _FIXED:
        return value
    if isinstance(value := of_ctypes(as_mapping(value)), dict):
        return (
            dict(value) if _FIXED.issuperset(map(type, value.values())) else {k: _copied(v) for k, v in value.items()}
        )
    if isinstance(value, list):
        return list(value) if _FIXED.issuperset(map(type, value)) else list(map(_copied, value))
    if type(value) is tuple:
        return tuple(map(_copied, value))
    return value.copy() if isinstance(value, np.ndarray | bytearray) else value


def _columns_to_format(schema: pa.Schema, options: Options, path: str, *, append: bool) -> Format:
    target = replace(_read_target(path, options, schema), takes_twins=False)
    if append:
        name = name_of(options) if options.format_name else target.find_name(schema, options.transforms)
        options = replace(options, format_name=(name,) if name else ())
        target = replace(target, mode=WriteMode.STORE, stored=())
    placement = place_rows(resolve_write(options, schema, target))
    return placement.to_format(nulls_of(options), machine_of(options))


def _read_target(path: str, options: Options, schema: pa.Schema) -> WriteTarget:
    """The file that is continued or replaced. It may hold records of any names, so it gives new ones none."""
    entry = find_entry(*locate(path))
    files = files_there(path) if entry is not None and entry.kind == "file" else ()
    return read_target(WriteMode.REPLACE_ALL, None, files, options, schema)


def _format_of(type_: RecordType, options: Options, given: Mapping[str, str]) -> Format:
    decided = _DECIDED_BY_A_FORMAT if isinstance(type_, Format) else _DECIDED_BY_A_FORMAT[3:]
    for name in decided:
        if name == "format_name" and isinstance(type_, np.dtype):  # which has no name
            continue
        if option_name(name).lower() in (one.lower() for one in given):
            reason = f"option {option_name(name)!r} has no effect with a {type(type_).__name__}, which decides that"
            hint = "leave it out, or give an Arrow schema"
            if name == "nulls":
                hint = "a field can be null if it is a pointer, such as '*float64' in JSON or Pointer(FLOAT64); or "
                hint += "give an Arrow schema, to which the option applies"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
    is_native = is_python_type(type_) and not {"machine", "byteorder", "pointersize"} & {name.lower() for name in given}
    return type_to_format(type_, "native" if is_native else machine_of(options), name=name_of(options))
