"""Paths given by the user -> files, with the values of their `k=v` folders.

The rules are those of Spark's own file sources: names that start with `.` or `_` are hidden, a path may hold globs,
folders below a path are entered if they are called `k=v` or with `recursiveFileLookup`. Unlike there, a hidden file
that is named is read, a path that exists is never a glob, a file is listed once however many paths reach it, and a
folder that is not entered may be a doubt.
"""

from __future__ import annotations

import logging
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Protocol

from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from pbio_spark.base.doubts import Strict, report_doubt
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.plugins import load_plugin
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.compressed import FrameIndex
from pbio_spark.storage.globs import compile_glob, expand, is_glob, is_hidden, is_literal, unescape
from pbio_spark.storage.listing import (
    SPACE,
    FolderTree,
    PathEntry,
    find_entry,
    find_file,
    folder_entries,
    map_requests,
    space_above,
)
from pbio_spark.storage.locations import (
    check_key,
    for_reading,
    from_where,
    full_path,
    is_local,
    like,
    locate,
    protocols,
    real_path,
)
from pbio_spark.storage.pickling import pickled_as_call
from pbio_spark.storage.pool import at_once
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.subfolders import doubt_subfolder, make_record_test, walk_subfolder
from pbio_spark.tables.files.unfinished import Marks, entries_to_marks, find_writes, list_stagings, list_until_steady
from pbio_spark.wire.container import refuse_bp_folder
from pbio_spark.wire.indexes.sidecar import find_sidecar, sidecar_path
from pbio_spark.wire.indexes.summary import FOLDER as SUMMARY_FOLDER

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

    from pbio_spark.engine.reading.walking.raw import RawLayout

NULL_PARTITION = "__HIVE_DEFAULT_PARTITION__"
PAGE = 1000
"""The keys that a bucket lists in one request."""

log = logging.getLogger("pbio_spark.source")


@pickled_as_call
@dataclass(frozen=True, slots=True)
class ListedFile:
    """A file to read, or a folder that is read as one.

    Attributes:
        path: for `opened`, with its protocol unless it is local.
        version: at the time of listing.
        partition: name and value of each `k=v` folder between the root and the file; None is a null.
        has_sidecar: whether it has a sidecar, which may be outdated.
        frames: if it is compressed and they have been found.
        raw: what it holds, if it is a file of raw records.
        sidecar: the stamp of its sidecar.
        summaries: the folders above it whose summaries may have it.
    """

    path: str
    version: FileVersion
    partition: tuple[tuple[str, str | None], ...] = ()
    has_sidecar: bool = False
    frames: FrameIndex | None = None
    raw: RawLayout | None = None
    sidecar: str = field(default="", compare=False)
    summaries: tuple[str, ...] = field(default=(), compare=False)

    @property
    def size(self) -> int:
        """The number of plain bytes, as far as it is known."""
        return self.version.size if self.frames is None else self.frames.size

    @property
    def modified(self) -> float:
        return self.version.modified

    @property
    def may_be_swept(self) -> bool:
        """False if it is known to be compressed or to hold raw records. A sweep reads only plain FFS files."""
        return self.raw is None and self.frames is None


class ListingOptions(Protocol):
    """The options that select files. A listing that is no user's read gives `recursive_file_lookup`."""

    @property
    def path_glob_filter(self) -> str | None: ...
    @property
    def recursive_file_lookup(self) -> bool | None: ...
    @property
    def base_path(self) -> str | None: ...
    @property
    def modified_before(self) -> float | None: ...
    @property
    def modified_after(self) -> float | None: ...
    @property
    def strict(self) -> Strict | None: ...


def vanished_to_error(path: str) -> PbioError:
    """The error for a listed file that is no longer there."""
    hint = "read again; write to folders other than those being read"
    return PathNotFoundError("PBIO_PATH_NOT_FOUND", "the file has vanished since it was listed", file=path, hint=hint)


def list_files(
    paths: Sequence[str],
    options: ListingOptions,
    may_be_gone: Callable[[str], bool] = lambda path: False,
    *,
    mark: str | None = None,
) -> list[ListedFile]:
    """The files at and below paths, in the order of the paths and then of their names.

    Args:
        may_be_gone: whether a path may be missing, or a glob match nothing.
        mark: the name of a file by which a folder counts as a file itself; only such folders are listed then, and the
            time and identity of each are those of this file in it.

    Raises PBIO_PATH_NOT_FOUND, PBIO_BAD_PARTITIONS, PBIO_CHANNEL_SPACE, PBIO_NOT_FFS for another format's folder,
    PBIO_BAD_OPTION for a file outside `basePath`, and the doubt PBIO_LEFT_OUT.
    """
    listers: list[_Lister] = []
    files = list(list_until_steady(partial(_list_once, paths, options, may_be_gone, mark, listers)).values())
    for lister in listers if options.recursive_file_lookup is None else ():
        lister.report_subfolders(files)
    if options.base_path is not None and files and not options.recursive_file_lookup:
        _, base = locate(like(options.base_path, paths[0]))
        files = [replace(file, partition=_below(base, file.path, is_folder=mark is not None)) for file in files]
    named = {tuple(name for name, _ in file.partition): file for file in files}
    if len(named) > 1:
        first, other, *_ = named.values()
        raise PbioError(
            "PBIO_BAD_PARTITIONS",
            f"the `k=v` folders of the files differ: {first.path} and {other.path}",
            hint=Remedies(
                "load the folders one by one",
                Remedy("with {recursiveFileLookup}=true, which makes no columns from them"),
                by=", or ",
            ),
        )
    return _without_aliases(files)


def _without_aliases(files: list[ListedFile]) -> list[ListedFile]:
    """Each file once, although symbolic links give it several paths; by its own path if that is among them."""
    if len({file.version.identity for file in files}) == len(files):
        return files
    counts = Counter(file.version.identity for file in files)
    shared = [file for file in files if file.path.startswith("/") and counts[file.version.identity] > 1]
    kept: dict[str, ListedFile] = {}
    for real, file in ((real_path(file.path), file) for file in shared):
        first = kept.setdefault(real, file)
        if first.partition != file.partition:
            reason = f"links put one file into two partitions: {first.path} and {file.path}"
            raise PbioError("PBIO_BAD_PARTITIONS", reason, hint="remove the link, or leave it out with a glob")
        if file.path == real:
            kept[real] = file
    aliases = {file.path for file in shared} - {file.path for file in kept.values()}
    return [file for file in files if file.path not in aliases]


def _list_once(
    paths: Sequence[str],
    options: ListingOptions,
    may_be_gone: Callable[[str], bool],
    mark: str | None,
    listers: list[_Lister],
) -> tuple[dict[str, ListedFile], bool]:
    """The files by their paths, and whether a write has met the listing. `listers` gets those of this attempt."""

    def lister_of(path: str) -> _Lister | None:
        try:
            return _Lister(path, options, mark)
        except PbioError as error:
            if error.code != "PBIO_PATH_NOT_FOUND" or not may_be_gone(path):
                raise
        return None

    each = at_once if any("://" in path for path in paths) else map
    listers[:] = [lister for lister in each(lister_of, paths) if lister is not None]
    for fs in dict.fromkeys(lister.fs for lister in listers):
        roots = [root.path for lister in listers if lister.fs == fs for root in lister.roots]
        if bucket_of(fs) is not None:  # the listing of a root shows whether it is a space itself
            roots = [root.rpartition("/")[0] for root in roots]
        if (inside := space_above(fs, *roots, tree=listers[0].tree if len(listers) == 1 else None)) is not None:
            raise _space_to_error(inside)
    files = {file.path: file for listed in each(_Lister.files, listers) for file in listed}
    is_busy = False
    for fs in dict.fromkeys(lister.fs for lister in listers if mark is None and "http" not in protocols(lister.fs)):
        seen = {folder: marks for lister in listers if lister.fs == fs for folder, marks in lister.marks.items()}
        hidden, has_writes = find_writes(fs, seen, files)
        for path in hidden:
            del files[full_path(fs, path)]
        is_busy |= has_writes
    return files, is_busy


def _below(base: str, path: str, *, is_folder: bool) -> tuple[tuple[str, str | None], ...]:
    """The names and values of the `k=v` folders between a base and a file."""
    _, plain = locate(path)
    base = base.rstrip("/")
    if not f"{plain}/".startswith(f"{base}/"):
        hint = "name a folder that holds all paths"
        raise PbioError("PBIO_BAD_OPTION", f"the path is not below the basePath {base}", file=path, hint=hint)
    *above, own = plain[len(base) :].split("/")
    names = [*above, own] if is_folder and not own.lower().endswith(RUNS) else above
    return tuple(_pair(name) for name in names if "=" in name)


def _pair(folder: str) -> tuple[str, str | None]:
    key, _, value = folder.partition("=")
    return unescape_name(key), None if value == NULL_PARTITION else unescape_name(value)


def refuse_folder_of_spaces(paths: Sequence[str]) -> None:
    """Raise PBIO_CHANNEL_SPACE if a folder without files holds a channel space."""
    for path in paths:
        fs, root = _file_system(path)
        top = find_entry(fs, root)
        if top is None or top.kind != "folder":
            continue
        for _, entry in sorted(folder_entries(fs, root).items()):
            if entry.kind == "folder" and _is_space(fs, entry.path):
                raise _space_to_error(full_path(fs, entry.path))


def unescape_name(text: str) -> str:
    """The name or value in the name of a `k=v` folder, where Spark escapes single characters.

    >>> unescape_name("a%2Fb%zz%")
    'a/b%zz%'
    """
    return re.sub(r"%([0-9A-Fa-f]{2})", lambda match: chr(int(match[1], 16)), text)


RUNS = (".bp", ".bp5")
"""The suffix of folders that count as files: `T=300.bp` is a name, not a column."""


class _Lister:
    """Lists the files below one path."""

    def __init__(self, path: str, options: ListingOptions, mark: str | None) -> None:
        self.given = path
        self.options = options
        self.mark = mark
        self.fs, self.path = _file_system(path)
        glob = options.path_glob_filter
        self.wanted = None if glob is None else compile_glob(glob, hidden=True)
        self.tree = FolderTree(self.fs)
        self.marks: dict[str, Marks | None] = {}
        """Of the folders whose writes may have met the listing; None for one that was not listed."""
        self._watched: set[str] = set()
        self._passed: list[PathEntry] = []
        """The subfolders that were not entered."""
        root = self.tree.entry(self.path)
        if root is not None and root.kind == "file" and path.endswith("/") and bucket_of(self.fs) is not None:
            with suppress(FileNotFoundError):  # a folder may have the same name
                self.tree.entries(self.path)
                root = PathEntry(self.path, "folder", FileVersion(0, 0.0))
        self._is_glob = root is None
        self.roots = self._matches() if root is None else [replace(root, path=self.path)]

    def _near(self) -> str | None:
        """A hint for a missing path: a similar name beside it, or that its folder is also missing."""
        folder, _, name = self.path.rstrip("/").rpartition("/")
        with suppress(PbioError, OSError):
            if not folder:
                return None
            if find_entry(self.fs, folder) is None:
                return f"its folder does not exist either: {full_path(self.fs, folder)}"
            return did_you_mean(name, (n for n in folder_entries(self.fs, folder) if not is_hidden(n))) or None
        return None

    def _matches(self) -> list[PathEntry]:
        """The entries that the given one matches as a glob."""
        if not is_glob(self.path):
            hint = self._near() or "check the spelling of the path, and whether this machine can reach it"
            if "%" in self.path and find_entry(self.fs, unescape_name(self.path)) is not None:
                hint = f"a % is literal in a path; {unescape_name(self.path)} exists"
            raise PathNotFoundError(
                "PBIO_PATH_NOT_FOUND", f"file or folder not found{from_where(self.given)}", file=self.given, hint=hint
            )
        try:
            globs = expand(self.path)
            for glob in globs:
                check_key(full_path(self.fs, glob))
            roots = {(root.path, root.kind): root for glob in globs for root in _walk(self.tree, glob)}
        except ValueError as error:
            hint = "a backslash makes the next character literal"
            raise PbioError("PBIO_BAD_PATH", f"the path is not a glob: {error}", file=self.given, hint=hint) from None
        if not roots:
            hint = "check the spelling of the glob; * does not match names that begin with _ or ."
            if "**" in self.path:
                hint = Remedies(
                    "** means * in Spark's globs",
                    Remedy("name the folder before it, and give {recursiveFileLookup}=true"),
                )
            raise PathNotFoundError(
                "PBIO_PATH_NOT_FOUND",
                "nothing matches this path",
                file=self.given,
                hint=hint,
            )
        return [roots[key] for key in sorted(roots)]

    def files(self) -> list[ListedFile]:
        return [file for files in map_requests(self.fs, self._root, self.roots) for file in files]

    def report_subfolders(self, listed: Collection[ListedFile]) -> None:
        """Report the first subfolder with files that the read would take, and that none of its paths has listed."""
        if self._is_glob or not self._passed:
            return
        paths = {file.path for file in listed}
        identities = {file.version.identity for file in listed} if is_local(self.fs) else ()
        takes_any = self.mark is not None or getattr(self.options, "c_header", None) is not None
        has_records = make_record_test(self.fs)
        for folder in sorted(self._passed, key=lambda folder: folder.path):
            for entry in walk_subfolder(self.tree, folder, self.mark):
                file = self._file(entry, ())
                is_unread = file is not None and file.path not in paths and file.version.identity not in identities
                if is_unread and (takes_any or has_records(entry)):
                    place = full_path(self.fs, folder.path.rpartition("/")[0])
                    report_doubt(doubt_subfolder(folder.name), self.options.strict, place=place)
                    return

    def _root(self, root: PathEntry) -> list[ListedFile]:
        folder = root.path.rpartition("/")[0]
        if (root.kind == "folder" and "=" in root.name) or (root.kind == "file" and root.path != self.path):
            self._watch(folder)
        if root.kind == "folder":
            return list(self._folder(root, (), (), self._summaries_above(root.path)))
        if root.kind == "other":
            reason, hint = "not a file, but a pipe, a socket or a device", "copy its content to a file first"
            raise PbioError("PBIO_NOT_FFS", reason, file=full_path(self.fs, root.path), hint=hint)
        if not self._may_be_read(root):
            return []
        own = () if self.tree.lacks(folder, SUMMARY_FOLDER) else (full_path(self.fs, folder),)
        summaries = (*own, *self._summaries_above(folder)) if len(self.roots) > 1 else ()
        file = self._file(root, (), find_sidecar(self.fs, root.path, self.tree.file), summaries)
        return [] if file is None else [file]

    def _watch(self, folder: str) -> None:
        """A part of a table is read. The path of a write may be the table, or any `k=v` folder on the way."""
        table = strip_partitions(folder)
        self.marks.setdefault(table, None)
        while folder != table and folder not in self._watched:
            self._watched.add(folder)
            if not self.tree.has_listed(folder) or list_stagings(folder, self.tree.entries(folder)):
                self.marks.setdefault(folder, None)
            folder = folder.rpartition("/")[0]

    def _summaries_above(self, folder: str) -> tuple[str, ...]:
        """The folder of the table that a `k=v` folder is a part of."""
        table = strip_partitions(folder)
        return () if table == folder else (full_path(self.fs, table),)

    def _folder(
        self,
        folder: PathEntry,
        partition: tuple[tuple[str, str | None], ...],
        above: tuple[str, ...],
        summaries: tuple[str, ...],
    ) -> Iterator[ListedFile]:
        """The files in a folder; `above` are the identities of the folders that lead to it."""
        if folder.version.identity and folder.version.identity in above:
            log.warning("%s is a link that leads back to a folder above it: left out", folder.path)
            return
        above = (*above, folder.version.identity)
        try:
            entries = self.tree.entries(folder.path)
        except FileNotFoundError:
            return  # removed since it was listed
        if self.mark is not None and self.mark in entries:
            yield from self._as_file(folder, entries, partition)
            return
        if self.mark is None:
            refuse_bp_folder(folder.path, entries)
        if SPACE in entries:
            raise _space_to_error(full_path(self.fs, folder.path))
        if SUMMARY_FOLDER in entries:
            summaries = (full_path(self.fs, folder.path), *summaries)
        shown = [(entry.name, entry) for name, entry in sorted(entries.items()) if not is_hidden(name)]
        enters_all = self.options.recursive_file_lookup or self.mark is not None
        below = [name for name, entry in shown if entry.kind == "folder" and (enters_all or "=" in name)]
        marks, is_one_request = entries_to_marks(entries), bucket_of(self.fs) and not below and len(entries) < PAGE
        if list_stagings(folder.path, marks) or (len(above) == 1 and not is_one_request):
            self.marks[folder.path] = marks
        self.tree.expect(folder.path, below)
        for name, entry in shown:
            if entry.kind == "other":
                log.warning("%s is a pipe, a socket or a device: left out", entry.path)
            elif entry.kind == "file":
                sidecar = entries.get(sidecar_path(name))
                if self._may_be_read(entry) and (
                    file := self._file(entry, partition, None if sidecar is None else sidecar.version.stamp, summaries)
                ):
                    yield file
            elif self.options.recursive_file_lookup:
                yield from self._folder(entry, (), above, summaries)
            elif "=" in name and not (self.mark is not None and name.lower().endswith(RUNS)):
                yield from self._folder(entry, (*partition, _pair(name)), above, summaries)
            elif self.mark is not None and self.tree.file(f"{entry.path}/{self.mark}") is not None:
                yield from self._folder(entry, partition, above, summaries)
            else:
                self._passed.append(entry)

    def _may_be_read(self, file: PathEntry) -> bool:
        """Among marked folders, a file with the suffix of one is listed too, for its reader to say what it is."""
        return self.mark is None or file.name.lower().endswith(RUNS)

    def _as_file(
        self, folder: PathEntry, entries: Mapping[str, PathEntry], partition: tuple[tuple[str, str | None], ...]
    ) -> Iterator[ListedFile]:
        """A folder that counts as a file, unless the options leave it out."""
        assert self.mark is not None
        size = sum(entry.version.size for entry in entries.values() if entry.kind == "file")
        file = self._file(replace(folder, version=replace(entries[self.mark].version, size=size)), partition)
        if file is not None:
            yield file

    def _file(
        self,
        entry: PathEntry,
        partition: tuple[tuple[str, str | None], ...],
        sidecar: str | None = None,
        summaries: tuple[str, ...] = (),
    ) -> ListedFile | None:
        """The file, unless the options leave it out."""
        before, after, modified = self.options.modified_before, self.options.modified_after, entry.version.modified
        if self.wanted is not None and not self.wanted.fullmatch(entry.name):
            return None
        if not modified and not entry.version.identity and (before, after) != (None, None):
            reason = "modifiedAfter and modifiedBefore need the time of each file, which this file system does not tell"
            hint = Remedy("leave them out, and choose the files with {pathGlobFilter}")
            raise PbioError("PBIO_BAD_OPTION", reason, file=full_path(self.fs, entry.path), hint=hint)
        if (before is not None and modified >= before) or (after is not None and modified <= after):
            return None
        path = full_path(self.fs, entry.path)
        return ListedFile(path, entry.version, partition, sidecar is not None, None, None, sidecar or "", summaries)


def strip_partitions(folder: str) -> str:
    return re.sub(r"(/[^/]*=[^/]*)+$", "", folder)


def _walk(tree: FolderTree, glob: str) -> list[PathEntry]:
    """The entries that a glob without slashes in braces matches. Raises ValueError if it is invalid."""

    def matches(pattern: re.Pattern[str], is_all_needed: bool, folder: str) -> list[PathEntry]:
        if bucket_of(tree.fs) is None and ((entry := tree.entry(folder or "/")) is None or entry.kind != "folder"):
            return []
        with suppress(FileNotFoundError):
            entries = tree.entries(folder or "/").values()
            own = [replace(entry, path=f"{folder}/{entry.name}") for entry in entries if pattern.fullmatch(entry.name)]
            if is_all_needed and 2 * len(own) > len(entries):
                tree.expect(folder, [entry.name for entry in own if entry.kind == "folder"])
            return own
        return []

    start, *components = glob.split("/")
    paths, matched = [start], None
    for number, component in enumerate(components, 1):
        if is_literal(component):
            paths, matched = [f"{path}/{unescape(component)}" for path in paths], None
            continue
        is_all_needed = [rest[:1] for rest in components[number:]] in ([], ["*"])  # of what is below the matches
        matched = list(
            chain.from_iterable(map_requests(tree.fs, partial(matches, compile_glob(component), is_all_needed), paths))
        )
        paths = list(dict.fromkeys(entry.path for entry in matched))
    if matched is not None:
        return matched
    entries = map_requests(tree.fs, tree.entry, paths)
    return [replace(entry, path=path) for path, entry in zip(paths, entries, strict=True) if entry]


def _is_space(fs: AbstractFileSystem, folder: str) -> bool:
    """Whether a folder that is not read is a channel space, as far as one may look."""
    with suppress(PbioError):
        return find_file(fs, f"{folder}/{SPACE}") is not None
    return False


def _space_to_error(root: str) -> PbioError:
    known = load_plugin("suggest_channels")(root)
    return PbioError(
        "PBIO_CHANNEL_SPACE",
        "this folder is a channel space: read its channels",
        file=root,
        hint=Remedies(Remedy("load the space itself with the option {channel}, channels or {channelPattern}"), known),
    )


def _file_system(path: str) -> tuple[AbstractFileSystem, str]:
    fs, stripped = locate(for_reading(path))
    # Listings must be fresh: a file system object lives as long as the process.
    fs.invalidate_cache()
    return fs, stripped
