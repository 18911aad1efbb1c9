"""An overwrite that reads its own target: files that arrive after the read stay, and any other loss makes it fail."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from hashlib import sha256
from posixpath import basename, dirname

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.growing import has_writer
from pbio_spark.storage.listing import find_file
from pbio_spark.storage.locations import among, locate, real_path, real_paths
from pbio_spark.tables.files.listing import ListedFile, ListingOptions, list_files
from pbio_spark.tables.files.read_listing import ReadListing, content_stamp
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.unread import refuse_unread_folders, refuse_unread_records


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

    def find_kept(self, replaced: Iterable[str], columns: Collection[str] = (), *, is_all: bool = True) -> set[str]:
        """Of the files that the overwrite would replace, those that stay, by `full_path`.

        Args:
            columns: the names of those that are written.
            is_all: whether it replaces the whole target, and not only some partitions.

        Raises PBIO_FILE_CHANGED, and PBIO_OVERWRITES_ITSELF if it would erase what the reads have left out.
        """
        if not self._reads:
            return set()
        current, paths = self._list_target(), list(replaced)
        given = dict(zip(real_paths(paths), paths, strict=True))
        files = {path: file for path, file in current.items() if path in given}
        repeated = {path for path in files if self.mark in basename(path)} - self._listed
        arrived = {path for read in self._reads for path in self._find_arrived(read, files)} - repeated
        if doubtful := (arrived & self._listed) | self._find_rewritten(arrived, current):
            # A cache or another read may have its rows.
            raise _change_to_error(files[min(doubtful)].path, "has arrived")
        if is_all:
            self._refuse_staying(given)
        removed = {path: file for path, file in files.items() if path not in arrived and path not in repeated}
        if not is_all:
            reached = set(filter(self._is_reached, set(map(dirname, removed))))
            removed = {path: file for path, file in removed.items() if dirname(path) in reached or path in self._listed}
        for path, file in removed.items():
            if f"{path}/" != self._root and has_writer(path):  # The writer of a target that is one file is this job.
                raise _change_to_error(file.path, "has been open for writing")
        refuse_unread_records(removed, self._reads, self._options)
        refuse_unread_folders(self._root, removed, self._reads, columns)
        return {given[path] for path in arrived}

    def check_writer(self) -> None:
        """For a target that is one file, before the job opens it. Raises PBIO_FILE_CHANGED."""
        if self._reads and has_writer(self._root.rstrip("/")):
            raise _change_to_error(self._path, "has been open for writing")

    def check_file(self) -> None:
        """For a target that is one file, which cannot stay. Raises what `find_kept` raises."""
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

    def _refuse_staying(self, replaced: Collection[str]) -> None:
        """A file that was read and stays, such as one in a subfolder, would have its rows twice in the folder."""
        read = {path for read in self._reads for path in read.files.keys() - read.blank if self._is_inside(path)}
        for path in sorted(read.difference(replaced)):
            if find_file(*locate(among(path, [self._path]))) is not None:
                reason = "the overwrite would double the rows of a file that it has read, and does not replace"
                hint = (
                    "write to another path; an overwrite replaces only the data files of a folder and its `k=v` folders"
                )
                raise PbioError("PBIO_OVERWRITES_ITSELF", reason, file=path, hint=hint)

    def _is_reached(self, folder: str) -> bool:
        """Whether a read has looked into a partition. If none has, the job has made its rows from other ones."""
        for path in (path for read in self._reads for path in read.paths):
            root = real_path(among(path, [self._path])).rstrip("/")
            if is_glob(path) or f"{folder}/".startswith(f"{root}/") or dirname(root) == folder:
                return True
        return False

    def _list_target(self) -> dict[str, ListedFile]:
        try:
            return self._list([self._path], Options(recursive_file_lookup=False))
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
