"""`pbio verify`: decode every record, compare the index with its items, and report everything that is wrong."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Annotated, BinaryIO, cast

import typer

from ecode.support.remedies import Remedies, recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import Files, each_file, items, name_damage, name_record, printable_path, report
from pbio_spark.storage.compressed import has_checksums
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import locate
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire import IndexCheck, Item, ItemKind, Scanner, decode
from pbio_spark.wire.block_check import find_mismatches
from pbio_spark.wire.checksums import read_sums
from pbio_spark.wire.indexes.sidecar import (
    ChecksumBlock,
    FileIndex,
    SplitPoint,
    find_sidecar,
    load_sidecar,
    read_sidecar,
)
from pbio_spark.wire.resync import damage_to_text, resume


def verify(
    files: Files,
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Print nothing about valid files.")] = False,
) -> None:
    """Check files to the last byte: items, formats and their IDs, records, the index, the checksums, and the min/max
    statistics in the sidecar index. Of a file without checksums, it says that its values were not checked.

    After corruption between records, checking continues at the next item that an index block or the sidecar index
    names or, without one, at the next place where valid items follow each other; the last line says how much is
    corrupt.

    Exit code 1: something is wrong; each line names the record and the place.

    \b
    Examples:
      pbio verify readings.ffs
      pbio verify --quiet old.ffs readings.ffs
    """

    def check(scanner: Scanner) -> bool:
        sound = True
        name = scanner.window.name
        file_index = file_index_of(name)
        stored = file_index or (load_sidecar(*locate(name)) if find_sidecar(*locate(name)) is not None else None)
        anchors = () if file_index is None else file_index.points
        source = cast(BinaryIO, scanner.window.source)  # `each_file` has opened it
        lies = () if file_index is None else range_problems(name, source, file_index)
        sums = ChecksumReport(name, source, stored)
        for problem in chain(Walk(scanner, anchors).problems(), sums.problems(), lies):
            report(problem)
            sound = False
        if sound and not quiet:
            counts = f"formats: {len(scanner.formats)}, records: {scanner.ordinal}"
            print(f"{printable_path(name)}: {sums.describe(counts)}")
        return sound

    each_file(files, check, is_strict=True)


class Walk:
    """A walk over all items of a file, also after damage."""

    def __init__(self, scanner: Scanner, points: Sequence[SplitPoint]) -> None:
        """
        Args:
            points: item boundaries that the file's index names.
        """
        self._scanner = scanner
        self._index = IndexCheck(scanner)
        self._points = points
        self._ordinals = {point.offset: point.ordinal for point in points}
        self._damages: list[tuple[int, int | None]] = []

    def problems(self) -> Iterator[PbioError]:
        """Everything wrong with the file, in order."""
        while True:
            try:
                yield from self._items()
                break
            except PbioError as error:
                error.at(file=self._scanner.window.name)
                if self._index.is_counted:
                    name_damage(self._scanner, error)
                is_resumed = self._scanner.offset > 0 and self._resume(error)
                yield error
                if not is_resumed:
                    break
        if len(self._damages) > 1:
            yield PbioError("PBIO_BAD_ITEM", damage_to_text(self._damages), file=self._scanner.window.name)

    def _items(self) -> Iterator[PbioError]:
        scanner = self._scanner
        for item in items(scanner):
            known = self._ordinals.get(item.offset)
            if known is not None and not self._index.is_counted:
                scanner.ordinal, self._index.is_counted = known + (item.kind is ItemKind.DATA), True
            try:
                check_item(scanner, item)
            except PbioError as error:
                yield name_record(scanner, item, error, is_counted=self._index.is_counted)
            yield from self._index.check(item)
        yield from self._index.end(scanner.offset)

    def _resume(self, error: PbioError) -> bool:
        """Resume after damage at the scanner's place, and tell the error where; False if nothing sound follows."""
        scanner, index = self._scanner, self._index
        damage, end = scanner.offset, scanner.window.size()
        source, formats = scanner.window.source, scanner.formats
        anchors = sorted((*index.anchors(), *self._points), key=lambda point: point.offset)
        place = resume(source, formats, damage, end, anchors, search=not index.announced)
        place = place or resume(source, formats, damage, end, (), search=True)
        offset, ordinal = place or (end, None)
        records = None if ordinal is None or not self._index.is_counted else max(ordinal - scanner.ordinal, 0)
        self._damages.append((offset - damage, records))
        said = [
            damage_to_text(self._damages[-1:]),
            f"valid items follow at offset {offset}" if place else "",
            recall_hint(error),
        ]
        error.hint = Remedies(*said)
        scanner.offset, self._index.is_counted = offset, ordinal is not None
        scanner.ordinal = scanner.ordinal if ordinal is None else ordinal
        index.resume(offset)
        return place is not None


def file_index_of(path: str) -> FileIndex | None:
    """The file's index, if it has one."""
    fs, plain = locate(path)
    entry = find_entry(fs, plain)
    return None if entry is None or find_sidecar(fs, plain) is None else read_sidecar(fs, plain, entry.version)


class ChecksumReport:
    """Compares a file with its own checksums, or else with those of its sidecar index."""

    def __init__(self, path: str, source: BinaryIO, stored: FileIndex | None) -> None:
        """
        Args:
            stored: the sidecar, whose checksums also hold for a copy, and for the start of a file that has grown.
        """
        self._path, self._source, self._stored = path, source, stored
        self._count = self._unchecked = 0

    def problems(self) -> Iterator[PbioError]:
        """The blocks that do not match."""
        path, source = self._path, self._source
        try:
            if sums := read_sums(source, path, unpacks=True):
                self._count = len(sums)
                yield from find_mismatches(source, path, sums)
                return
        except PbioError as error:
            yield error
        for block in (blocks := self._find_blocks()):
            try:
                block.check(source, path)
            except PbioError as error:
                yield error
        if blocks:
            self._count, self._unchecked = len(blocks), source.seek(0, os.SEEK_END) - blocks[-1].end

    def describe(self, counts: str) -> str:
        """The verdict on a file without problems."""
        if has_checksums(self._source):
            return f"valid ({counts}, checksums: in its frames)"
        if not self._count:
            return f"well-formed ({counts}); it has no checksums, so its values were not checked"
        rest = f"; the values in its last {self._unchecked} bytes were not checked" if self._unchecked else ""
        return f"valid ({counts}, checksums: {self._count}){rest}"

    def _find_blocks(self) -> Sequence[ChecksumBlock]:
        stored = self._stored
        return () if stored is None or not stored.sums or stored.is_replaced_by(self._source) else stored.blocks


def range_problems(path: str, source: BinaryIO, file_index: FileIndex) -> Iterator[PbioError]:
    """Errors in the file index's statistics; none for a file with bad records, which are reported separately."""
    from pbio_spark.tables.files.indexing import index_file
    from pbio_spark.tables.files.listing import ListedFile

    if not file_index.ranges:
        return
    file = ListedFile(path, FileVersion(file_index.size, file_index.modified))
    found, error = index_file(file, source, ranged=True, points_of=file_index.points)
    if error is not None or not found.ranges:
        return
    hint = "remove the sidecar index, or write it again with `pbio index`"
    if (found.formats, found.counts) != (file_index.formats, file_index.counts):
        yield PbioError(
            "PBIO_BAD_INDEX", "the sidecar index has other formats, or other counts of records", file=path, hint=hint
        )
        return
    starts = (0, *(point.offset for point in file_index.points))
    for form, said, true in zip(file_index.formats, file_index.ranges, found.ranges, strict=True):
        for what, block in said.unlike(true):
            reason = f"the sidecar index is wrong about {what} of the block from offset {starts[block]} on"
            yield PbioError("PBIO_BAD_INDEX", reason, file=path, format=form.name, offset=starts[block], hint=hint)


def check_item(scanner: Scanner, item: Item) -> None:
    """Raise what is wrong with one item. Strings may be in any encoding."""
    match item.kind:
        case ItemKind.DATA:
            format_, record = scanner.format_of(item), scanner.read(item)
            decode(format_, record, strict=False, file=scanner.window.name, offset=item.payload)
        case ItemKind.COMMENT:
            scanner.comment(item)
        case ItemKind.FORMAT:
            scanner.formats[item.format_id].verify_id()
