"""The format that files are written in: made from the columns, or an existing one (option `writeFormat`)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from typing import TYPE_CHECKING

from ecode.types import Record
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import are_columns_of
from pbio_spark.formats.arrow.schema import shown
from pbio_spark.formats.chosen import chosen_format, split_choice
from pbio_spark.formats.history import with_history
from pbio_spark.formats.known_versions import KnownVersions
from pbio_spark.formats.layout import record_to_format
from pbio_spark.options.options import Options, machine_of, nulls_of, option_name
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import AZURE, like, locate
from pbio_spark.tables.files.indexing import (
    index_files,
    index_heads,
    indexes_to_formats,
    paths_to_formats,
    sample_files,
)
from pbio_spark.tables.files.listing import ListedFile, list_files
from pbio_spark.tables.query.request import options_to_catalogue, store_of
from pbio_spark.tables.query.schema import check_names, formats_with_records, infer_schema
from pbio_spark.tables.write.parents import is_spelled_out
from pbio_spark.tables.write.placement import names_version, place_columns
from pbio_spark.wire.hints.sidecar import FileIndex

if TYPE_CHECKING:
    import pyarrow as pa

_ID = re.compile(r"(?:[0-9a-fA-F]{2}){8,12}")


def format_to_write(options: Options, schema: pa.Schema, target: str | None, held: Sequence[Format] = ()) -> Format:
    """The format for columns, with its history as far as the target, the store or the file that it comes from has it.

    Args:
        target: the target folder; None if the target is not a folder.
        held: the formats of the target from which it may inherit.

    Raises:
        PbioError: PBIO_UNSUPPORTED_TYPE, PBIO_BAD_LAYOUT for columns; PBIO_UNKNOWN_FORMAT and what `evolve` raises for
            transforms; PBIO_BAD_OPTION for options that an existing format decides;
            PBIO_PATH_NOT_FOUND, PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS if it is not found.
    """
    if options.write_format is None:
        placement = place_columns(options, schema, held, is_append=False)
        return placement.to_format(nulls_of(options), machine_of(options))
    form, store = _given(options, options.write_format, target), store_of(options)
    stored = form if store is None else with_history(form, store.get)
    return KnownVersions((*held, form, stored)).with_ancestors(form)


def files_there(path: str, without: Collection[str] = ()) -> list[ListedFile]:
    """The files that a query of a folder reads; none if it is missing, or unreadable as a whole.

    Args:
        without: paths of files to ignore.

    """
    if not _is_there(path):
        return []
    try:
        return [file for file in list_files((path,), Options()) if file.path not in without]
    except PbioError as error:
        if error.code not in ("PBIO_CHANNEL_SPACE", "PBIO_BAD_PARTITIONS", "PBIO_NOT_FFS"):
            raise
        return []


def formats_of(files: Iterable[ListedFile], options: Options) -> list[Format]:
    """The formats of the records in files; of many files, only some are read."""
    return list(formats_with_records(index_heads(sample_files(files), options)))


def index_target(files: Sequence[ListedFile], options: Options, schema: pa.Schema) -> list[FileIndex]:
    """The file indexes that a write of some columns needs, the oldest first.

    A sample will do if it has their type, since each file carries its history. Only all files tell what a name means.
    """
    files, is_named = sorted(files, key=lambda file: file.modified), names_version(options, schema)
    if not is_named:
        sample = index_heads(sample_files(files), options)
        has_type = (are_columns_of(schema, form.record) for form in indexes_to_formats(sample))
        if len(sample) == len(files) or options.write_format is not None or any(has_type):
            return sample
    return index_heads(files, options, all_formats=is_named)


def name_replaced(options: Options, there: Iterable[Format]) -> str | None:
    """The name of records that replace all others, if the user gives none: theirs, if `to` continues their history."""
    names = {form.name for form in there}
    return names.pop() if len(names) == 1 and not all(map(is_spelled_out, options.transforms)) else None


def name_there(path: str, there: Iterable[Format]) -> str | None:
    """The name of records added to a folder, if the user gives none: that of the existing records, if any.

    Raises PBIO_SEVERAL_FORMATS if it has several.
    """
    names = sorted({form.name for form in there})
    if len(names) > 1:
        raise several_there(path, names)
    return names[0] if names else None


def refuse_other_types(path: str, form: Format, there: Iterable[Format]) -> None:
    """Raise PBIO_CANNOT_MERGE or PBIO_NAME_COLLISION if records of a format would make a folder unreadable as a table.

    Formats of other names do not count, nor do formats that cannot be a table anyway.
    """
    versions = [known for known in there if known.name == form.name and known.record != form.record]
    if not versions or not _is_table(versions) or not _is_table([form]):
        return
    try:
        check_names(infer_schema([*versions, form], Options()))
    except PbioError as error:
        raise PbioError(
            error.code,
            f"the new records and those of the folder would not be one table: {error.reason}",
            file=path,
            format=form.name,
            field=error.field,
            hint="cast or rename the column as in the folder, choose another folder, or give the new records a name of "
            "their own with the option formatName",
        ) from None


def _is_table(formats: Sequence[Format]) -> bool:
    try:
        check_names(infer_schema(formats, Options()))
    except PbioError:
        return False
    return True


def several_there(path: str, names: Collection[str]) -> PbioError:
    return PbioError(
        "PBIO_SEVERAL_FORMATS",
        f"the folder would hold records of several types: {', '.join(map(shown, names))}",
        file=path,
        hint=f"name the new records with the option formatName={shown(next(iter(names)))}",
    )


def _given(options: Options, said: str | Record, target: str | None) -> Format:
    is_type = isinstance(said, Record)
    decided: dict[str, object] = {"format_name": options.format_name, "transforms": options.transforms}
    decided["nulls"] = options.nulls in ("pointer", "mask")
    if not is_type:
        decided |= {"byte_order": options.byte_order, "pointer_size": options.pointer_size}
        decided["machine"] = options.machine != "native"
    for name, value in decided.items():
        if value:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"option {option_name(name)!r} has no effect with writeFormat, which decides that",
                hint="leave one of them out",
            )
    if isinstance(said, Record):
        return record_to_format(said, machine_of(options))
    form, known = _find(options, said, target)
    return KnownVersions(known).with_ancestors(form)


def _find(options: Options, said: str, target: str | None) -> tuple[Format, tuple[Format, ...]]:
    """The named format, and all known formats at its place."""
    if _ID.fullmatch(said):
        stored = tuple(store_of(options) or ())
        there = paths_to_formats((target,)) if target is not None and _is_there(target) else ()
        known = tuple(dict.fromkeys((*stored, *there)))
        return options_to_catalogue(options, known).find(said, known), known
    path, which = split_choice(said, _is_there)
    path = like(path, said)
    if not _is_there(path):
        reason = f"option 'writeFormat' does not name a file: {said!r}"
        hint = 'give FILE, FILE#NAME, FILE#ID, the ID of a format in formatStore, or JSON {"name": {"field": "type"}}'
        raise PbioError("PBIO_PATH_NOT_FOUND", reason, hint=hint)
    file_indexes = index_files(list_files((path,), Options()), Options(), all_formats=True)
    known, with_records = indexes_to_formats(file_indexes), {form.id for form in formats_with_records(file_indexes)}
    return chosen_format(known, with_records, which, path), known


def _is_there(path: str) -> bool:
    if "#" in path and path.partition("://")[0] in AZURE:  # where no name has one
        return False
    fs, root = locate(path)
    fs.invalidate_cache()
    return find_entry(fs, root) is not None
