"""`pbio index`: write the file index of each file beside it: its formats, and where it can be split."""

from __future__ import annotations

from dataclasses import replace
from pathlib import PurePath
from typing import TYPE_CHECKING, Annotated, BinaryIO

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import Files, printable, printable_path, progress_bar, report
from pbio_spark.storage.locations import full_path, locate
from pbio_spark.wire.block_check import BlockCheck
from pbio_spark.wire.checksums import read_sums
from pbio_spark.wire.indexes.sidecar import FileIndex, load_sidecar, write_sidecar

if TYPE_CHECKING:
    from pbio_spark.tables.files.listing import ListedFile


def index(
    files: Files,
    checksums: Annotated[
        bool, typer.Option("--checksums", help="Add checksums to the sidecar of a file that has none of its own.")
    ] = False,
) -> None:
    """Write a sidecar index beside each file, so that Spark can split a large file without walking it first, and
    leave out blocks in which no record passes a filter.

    The sidecar index of `a.ffs` is the hidden file `.a.ffs.outline`. It is valid until the file changes. A
    folder also gets a summary of them, by which a query or a stream is planned without reading its files.
    Checksums that a file has are compared and kept; --checksums makes those of its sidecar anew.

    \b
    Example:
      pbio index readings.ffs
    """
    from pbio_spark.storage.compressed import decompressed, frames_of
    from pbio_spark.storage.errors import translated
    from pbio_spark.storage.files import opened_as_stored
    from pbio_spark.tables.files.indexing import index_file
    from pbio_spark.tables.files.listing import list_files
    from pbio_spark.tables.options.options import Options
    from pbio_spark.wire.indexes.summary import Summarized, add_to_summary

    def file_index_of(file: ListedFile) -> FileIndex:
        with opened_as_stored(file.path, [range(file.size)] if file.size else ()) as stored:
            name = printable(PurePath(file.path).name)
            source = decompressed(bar.wrap_file(stored, total=file.size, description=name), file.path)
            file_index, error = index_file(replace(file, frames=frames_of(source)), source, ranged=True)
            if error is not None:
                raise error
            return _add_sums(file_index, file, source, is_anew=checksums)

    failed, indexed = False, list[Summarized]()
    with progress_bar() as bar:
        for file in list_files(files, Options(recursive_file_lookup=True)):
            try:
                file_index = file_index_of(file)
            except PbioError as error:
                report(error)
                failed = True
                continue
            with translated(file.path):
                sidecar = write_sidecar(*locate(file.path), file_index)
            indexed.append(Summarized(file.path, file.version.stamp, sidecar, file_index))
            records, places = sum(file_index.counts), len(file_index.points)
            print(
                f"{printable_path(file.path)}: formats: {len(file_index.formats)}, records: {records}, places: {places}"
            )
    for fs, root in map(locate, files):
        start = f"{full_path(fs, root)}/"
        below = [file._replace(path=file.path[len(start) :]) for file in indexed if file.path.startswith(start)]
        if below:
            add_to_summary(fs, root, below, is_kept=lambda path: False)
    if failed:
        raise typer.Exit(1)


def _add_sums(file_index: FileIndex, file: ListedFile, source: BinaryIO, *, is_anew: bool) -> FileIndex:
    """The index with the checksums that it needs. Raises PBIO_CHECKSUM, so that no index describes damage."""
    if sums := read_sums(source, file.path):
        BlockCheck(source, file.path, sums).finish(sums[-1].end)
        return file_index
    earlier = load_sidecar(*locate(file.path)) if file.has_sidecar and not is_anew else None
    blocks = () if earlier is None else earlier.blocks
    if earlier is not None and not earlier.is_replaced_by(source):
        for block in blocks:
            block.check(source, file.path)
    return file_index.with_sums(source) if is_anew or blocks else file_index
