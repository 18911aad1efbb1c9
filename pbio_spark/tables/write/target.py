"""Reads what a folder or a file holds before a write, and refuses records that would not be one table with it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import are_columns_of, had_steps
from pbio_spark.formats.history import base_id
from pbio_spark.storage.files import opened
from pbio_spark.tables.files.indexing import index_heads, indexes_to_formats, sample_files
from pbio_spark.tables.files.listing import ListedFile, list_files
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import check_names, formats_with_records, infer_schema
from pbio_spark.tables.write.write_format import find_label, is_there
from pbio_spark.versioning.names.stability import FileHistories
from pbio_spark.versioning.origins import CopyOrigin, comment_to_origin
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
from pbio_spark.wire import ItemKind, Scanner

if TYPE_CHECKING:
    import pyarrow as pa

_NEWEST = 3
"""How many of the newest files are asked for the origin, beside the oldest. Each tagged write repeats all of it."""


def files_there(path: str) -> list[ListedFile]:
    """The files that a query of a folder reads; none if it is missing, or unreadable as a whole."""
    if not is_there(path):
        return []
    try:
        return list_files((path,), Options(recursive_file_lookup=False))
    except PbioError as error:
        if error.code not in ("PBIO_CHANNEL_SPACE", "PBIO_BAD_PARTITIONS", "PBIO_NOT_FFS"):
            raise
        return []


def read_target(
    mode: WriteMode, path: str | None, files: Sequence[ListedFile], options: Options, schema: pa.Schema
) -> WriteTarget:
    """The formats of some files, as far as a write of some columns needs them.

    A sample will do if it has their type, since each file carries its history. Only all files tell what a name means.
    """
    files = sorted(files, key=lambda file: file.modified)
    if names_version(options, schema):
        file_indexes = index_heads(files, options, all_formats=True)
    else:
        file_indexes = index_heads(sample_files(files), options)
        has_type = (are_columns_of(schema, form.record) for form in indexes_to_formats(file_indexes))
        is_enough = len(file_indexes) == len(files) or options.write_format is not None or mode is WriteMode.REPLACE_ALL
        if not (is_enough or any(has_type)):
            file_indexes = index_heads(files, options)
    described = indexes_to_formats(file_indexes)
    stored = tuple(formats_with_records(file_indexes))
    is_sample = len(file_indexes) < len(files)
    list_all = partial(_list_described, files, options) if is_sample else None
    return WriteTarget(mode, path, described, stored, files=FileHistories(file_indexes), list_all_described=list_all)


def _list_described(files: Sequence[ListedFile], options: Options) -> Sequence[Format]:
    """List the formats in the heads of all files."""
    with suppress(PbioError):  # Readers report a damaged file.
        return indexes_to_formats(index_heads(files, options))
    return ()


def read_origin(files: Sequence[ListedFile]) -> CopyOrigin | None:
    """Return the origin that the files of a folder note. Raises PBIO_BAD_INDEX for one of a later release."""
    by_time = sorted(files, key=lambda file: file.modified, reverse=True)
    for path in dict.fromkeys(file.path for file in (*by_time[:_NEWEST], *by_time[-1:])):
        try:
            with suppress(FileNotFoundError), opened(path) as source:
                scanner = Scanner(source, path)
                first = next(scanner.items(), None)
                if first and first.kind is ItemKind.COMMENT and (origin := comment_to_origin(scanner.comment(first))):
                    return origin
        except LimitError as error:
            raise error.at(file=path) from None
        except PbioError:  # a damaged file says nothing, and its readers report it
            continue
    return None


def names_version(options: Options, schema: pa.Schema) -> bool:
    """Whether an option or a tag refers to a version of a history, which may be in any file of the target."""
    return bool(find_label(options) if options.write_format else options.transforms or had_steps(schema))


def refuse_other_types(target: WriteTarget, form: Format) -> None:
    """Raise PBIO_CANNOT_MERGE or PBIO_NAME_COLLISION if records of a format would make a folder unreadable as a table.

    Formats of other names do not count, nor do formats that cannot be a table anyway. Steps make one of any types.
    """
    if form.history and (form.transforms or not base_id(form)):
        return
    versions = [known for known in target.stored if known.name == form.name and known.record != form.record]
    if not versions or not _is_table(versions) or not _is_table([form]):
        return
    try:
        check_names(infer_schema([*versions, form], Options(), target.described, is_exact=True))
    except PbioError as error:
        raise PbioError(
            error.code,
            f"the new records and those of the folder would not be one table: {error.reason}",
            file=target.path,
            format=form.name,
            field=error.field,
            hint=Remedies(
                "cast or rename the column as in the folder, choose another folder",
                Remedy("give the new records a name of their own with the option {formatName}"),
                by=", or ",
            ),
        ) from None


def _is_table(formats: Sequence[Format]) -> bool:
    try:
        check_names(infer_schema(formats, Options(), is_exact=True))
    except PbioError:
        return False
    return True
