"""`WriteTarget`: what a folder, a file or a store holds before a write."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import visible_fields
from pbio_spark.formats.arrow.schema import shown
from pbio_spark.formats.arrow.tags import are_columns_of, had_steps, list_tags
from pbio_spark.formats.history import are_one_history, base_id
from pbio_spark.tables.files.indexing import (
    index_heads,
    indexes_to_formats,
    sample_files,
)
from pbio_spark.tables.files.listing import ListedFile, list_files
from pbio_spark.tables.options.options import Options, name_of
from pbio_spark.tables.query.schema import check_names, formats_with_records, infer_schema
from pbio_spark.tables.write.write_format import find_label, is_there
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.doubts import NO_FILES, FileHistories
from pbio_spark.versioning.origins import CopyOrigin

if TYPE_CHECKING:
    import pyarrow as pa


class WriteMode(Enum):
    APPEND = auto()
    REPLACE_SOME = auto()
    REPLACE_ALL = auto()
    STORE = auto()
    """The format is added to others that need not be one table, as in a store of formats."""


@dataclass(frozen=True, slots=True)
class WriteTarget:
    """
    Attributes:
        path: of a folder.
        described: its formats, the oldest first; `stored` are those that have records.
        takes_twins: whether the writer can go on in another format when a value needs that.
        keeps_formats: whether readers get the format from it.
        may_stay: whether Spark's session may yet limit an overwrite of all files to some partitions.
        continues_stream: whether the rows are a batch of a stream, and a stream has written there before.
        origin: of its plain records, if its files note one and the write needs it.
        files: what each file describes.
        sampled: all files, if only a sample of them has been read.
    """

    mode: WriteMode
    path: str | None = None
    described: tuple[Format, ...] = ()
    stored: tuple[Format, ...] = ()
    takes_twins: bool = True
    keeps_formats: bool = True
    may_stay: bool = False
    continues_stream: bool = False
    origin: CopyOrigin | None = None
    files: FileHistories = NO_FILES
    sampled: Sequence[ListedFile] = ()

    @property
    def remaining(self) -> tuple[Format, ...]:
        """The formats that readers may meet beside the new one."""
        return () if self.mode is WriteMode.REPLACE_ALL else self.described

    def find_name(self, options: Options, schema: pa.Schema) -> str | None:
        """The name of new records: the given one, or that of the records which they join, or which `to` continues.

        Raises PBIO_SEVERAL_FORMATS if they would join several that no history links.
        """
        if options.format_name:
            return name_of(options)
        names = sorted({form.name for form in self.stored})
        if self.mode is WriteMode.REPLACE_ALL:
            is_continued = not all(text.is_spelled_out for text in options.transforms)
            return names[0] if len(names) == 1 and is_continued else None
        if len(names) <= 1:
            return names[0] if names else None
        if not are_one_history(names, self.described):
            raise several_there(self.path, names)
        tags, history = {key for _, key in list_tags(schema)}, KnownVersions(self.described).history

        def rank(form: Format) -> tuple[object, ...]:
            """A step has renamed the records: the version that the columns are decides, or else the latest."""
            fields = {field.name for field in visible_fields(form.record.structs[0])}
            is_filled = not options.transforms and fields <= {*schema.names}
            return is_filled, is_filled and form.id.hex() in tags, len(history.version_of(form.id.hex()).ancestors)

        return max(self.stored, key=rank).name


def files_there(path: str, without: Collection[str] = ()) -> list[ListedFile]:
    """The files that a query of a folder reads; none if it is missing, or unreadable as a whole.

    Args:
        without: paths of files to ignore.

    """
    if not is_there(path):
        return []
    try:
        return [file for file in list_files((path,), Options()) if file.path not in without]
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
    sampled = files if len(file_indexes) < len(files) else ()
    return WriteTarget(mode, path, described, stored, files=FileHistories(file_indexes), sampled=sampled)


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


def several_there(path: str | None, names: Collection[str]) -> PbioError:
    return PbioError(
        "PBIO_SEVERAL_FORMATS",
        f"the folder would hold records of several types: {', '.join(map(shown, names))}",
        file=path,
        hint=Remedy("name the new records with the option {formatName}={}", shown(next(iter(names)))),
    )
