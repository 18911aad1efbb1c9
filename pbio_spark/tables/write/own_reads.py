"""An overwrite that reads its own target: files that arrive after the read stay, and those that change make it fail."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping, Sequence
from hashlib import sha256
from posixpath import basename, dirname

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.listing import find_file
from pbio_spark.storage.locations import among, locate, real_path, real_paths
from pbio_spark.tables.files.indexing import index_heads
from pbio_spark.tables.files.listing import ListedFile, ListingOptions, list_files
from pbio_spark.tables.files.read_listing import ReadListing, content_stamp
from pbio_spark.tables.options.options import Options

log = logging.getLogger("pbio_spark.source")


class OwnReads:
    """Those reads of a query that have listed the folder or the file that it overwrites. Files go by `real_path`."""

    def __init__(self, path: str, options: Options, reads: Iterable[ReadListing], present: Iterable[str]) -> None:
        """`present` are the paths of the target's files when the write begins."""
        self._path, self._options, self._root = path, options, real_path(path).rstrip("/") + "/"
        self._reads = [read for read in reads if any(map(self._is_inside, (*read.paths, *read.files)))]
        self._listed = {file for read in self._reads for file in read.files if self._is_inside(file)}
        is_strict = self._reads and not any(read.ignore_missing_files for read in self._reads)
        self._unneeded = self._listed.difference(real_paths(present)) if is_strict else set()
        """Files that are gone already: if the query succeeds, it has their rows in a cache, or leaves them out."""
        times = repr(sorted({read.began for read in self._reads})).encode()
        self.mark = f"-{sha256(times).hexdigest()[:8]}" if self._reads else ""
        """For the names of the new files: a repeated overwrite from the same reads replaces them."""

    def find_kept(self, replaced: Iterable[str]) -> set[str]:
        """Of the files that the overwrite would replace, those that stay, by `full_path`. Raises PBIO_FILE_CHANGED."""
        if not self._reads:
            return set()
        current, paths = self._list_target(), list(replaced)
        given = dict(zip(real_paths(paths), paths, strict=True))
        files = {path: file for path, file in current.items() if path in given}
        arrived = {path for read in self._reads for path in self._find_arrived(read, files)}
        doubtful = (arrived & self._listed) | self._find_rewritten(arrived, current)
        if doubtful:
            log.warning(
                "an overwrite of %s removes files that a read of its query has not seen, such as %s, since it may have "
                "their rows from a cache or another read; load the folder once, just before each overwrite",
                self._path,
                min(doubtful),
            )
        kept = {path for path in arrived - doubtful if self.mark not in basename(path)}
        self._warn_of_other_names({path: file for path, file in files.items() if path not in kept})
        return {given[path] for path in kept}

    def check_file(self) -> None:
        """For a target that is one file, which cannot stay. Raises PBIO_FILE_CHANGED."""
        if self.find_kept([self._path]):
            raise _change_to_error(self._path, "has been created")

    def _find_arrived(self, read: ReadListing, files: Mapping[str, ListedFile]) -> set[str]:
        """The files that a read would list now, but did not. Of those beyond its paths and filters, the time tells."""
        for path, file in files.items():
            if read.files.get(path) not in (None, content_stamp(file.version)):
                raise _change_to_error(file.path, "has grown or changed")
        unlisted = {path: file.version for path, file in files.items() if path not in read.files}
        selected = self._list(read.paths, read) if unlisted else {}
        return {
            path
            for path, version in unlisted.items()
            if path in selected or (version.changed_ns / 1e9 or version.modified) > read.began
        }

    def _find_rewritten(self, arrived: Collection[str], current: Iterable[str]) -> set[str]:
        """The new files that may have the rows of listed ones, which are gone: keeping them would double these rows."""
        missing = self._listed.difference(current) if arrived else ()
        gone = {path for path in missing if find_file(*locate(among(path, [self._path]))) is None}
        is_all_gone = bool(gone) and gone == self._listed
        folders = set(map(dirname, gone)) & set(map(dirname, arrived))
        for path in sorted(gone - self._unneeded):
            if is_all_gone or dirname(path) in folders:
                raise _change_to_error(path, "has been renamed or replaced")
        return {path for path in arrived if is_all_gone or dirname(path) in folders}

    def _warn_of_other_names(self, removed: Mapping[str, ListedFile]) -> None:
        known = {path for read in self._reads for path in read.files if path not in read.mixed}
        unknown = [file for path, file in removed.items() if path not in known]
        names = {
            form.name
            for index in index_heads(unknown, self._options, all_formats=True)
            for form, count in zip(index.formats, index.counts, strict=True)
            if count
        }
        if others := names.difference(*(read.names for read in self._reads)):
            log.warning(
                "an overwrite of %s also removes the records named %s, which its query has not read; to keep records "
                "of other names, write to another path",
                self._path,
                ", ".join(sorted(others)),
            )

    def _list_target(self) -> dict[str, ListedFile]:
        try:
            return self._list([self._path], Options())
        except PbioError as error:
            if error.code != "PBIO_BAD_PARTITIONS":  # which an overwrite may mend
                raise
        return self._list([self._path], Options(recursive_file_lookup=True))

    def _list(self, paths: Sequence[str], options: ListingOptions) -> dict[str, ListedFile]:
        files = list_files([among(path, [self._path]) for path in paths], options, may_be_gone=lambda _: True)
        return dict(zip(real_paths(file.path for file in files), files, strict=True))

    def _is_inside(self, path: str) -> bool:
        return f"{path}/".startswith(self._root)


def _change_to_error(path: str, change: str) -> PbioError:
    reason = f"the file {change} since the query listed it, so the overwrite would lose or double rows"
    hint = "nothing was written or removed; read the path again when its writer has ended, and repeat the overwrite"
    return PbioError("PBIO_FILE_CHANGED", reason, file=path, hint=hint)
