"""The option `writeFormat`: a version, or an exact format by its file, ID or type."""

from __future__ import annotations

import re

from ecode.types import Record
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.chosen import chosen_format, split_choice
from pbio_spark.formats.history import with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import is_label
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import AZURE, like, locate
from pbio_spark.tables.files.indexing import (
    index_files,
    indexes_to_formats,
    paths_to_formats,
)
from pbio_spark.tables.files.listing import list_files
from pbio_spark.tables.options.options import Options, machine_of, option_name
from pbio_spark.tables.query.request import options_to_catalogue, store_of
from pbio_spark.tables.query.schema import formats_with_records
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.rows.target import NO_VERSIONS

_ID = re.compile(r"(?:[0-9a-fA-F]{2}){8,12}")


def find_label(options: Options) -> str | None:
    """`name@N`, `latest` or `oldest`, if the option has that form, and no file has that name."""
    text = options.write_format
    if not isinstance(text, str) or not (is_end(text) or (is_label(text) and "@" in text)):
        return None
    return None if is_there(like(split_choice(text, is_there)[0], text)) else text


def find_exact_format(options: Options, folder: str | None, held: KnownVersions = NO_VERSIONS) -> Format:
    """The format with its history, as far as the store, the file that it comes from or the `held` versions have it.

    Raises:
        PbioError: PBIO_BAD_OPTION for options that the format decides; PBIO_PATH_NOT_FOUND, PBIO_UNKNOWN_FORMAT,
            PBIO_SEVERAL_FORMATS if it is not found.
    """
    assert options.write_format is not None
    form, store = _given(options, options.write_format, folder), store_of(options)
    stored = form if store is None else with_history(form, store.get)
    return held.adding(form, stored).with_ancestors(form)


def _given(options: Options, said: str | Record, target: str | None) -> Format:
    is_type = isinstance(said, Record)
    decided: dict[str, object] = {"format_name": options.format_name, "transforms": options.transforms}
    decided["nulls"] = options.nulls == "pointer"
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
        there = paths_to_formats((target,)) if target is not None and is_there(target) else ()
        known = tuple(dict.fromkeys((*stored, *there)))
        return find_format(said, options_to_catalogue(options, known), known), known
    path, which = split_choice(said, is_there)
    path = like(path, said)
    if not is_there(path):
        reason = f"option 'writeFormat' does not name a file: {said!r}"
        hint = 'give NAME@N, latest, FILE, FILE#NAME, the ID of a format, or JSON {"name": {"field": "type"}}'
        raise PathNotFoundError("PBIO_PATH_NOT_FOUND", reason, hint=hint)
    file_indexes = index_files(list_files((path,), Options(recursive_file_lookup=False)), Options(), all_formats=True)
    known, with_records = indexes_to_formats(file_indexes), {form.id for form in formats_with_records(file_indexes)}
    return chosen_format(known, with_records, which, path), known


def is_there(path: str) -> bool:
    if "#" in path and path.partition("://")[0] in AZURE:  # where no name has one
        return False
    fs, root = locate(path)
    fs.invalidate_cache()
    return find_entry(fs, root) is not None
