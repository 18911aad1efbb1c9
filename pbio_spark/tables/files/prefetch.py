"""The objects of a task's splits, requested ahead of the decoder: only the bytes that the splits need."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import compress
from typing import BinaryIO, cast

from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.codecs import codec_of_name
from pbio_spark.storage.compressed import Decompressed, decompressed
from pbio_spark.storage.download import WINDOW, Download
from pbio_spark.storage.errors import if_permitted, translated
from pbio_spark.storage.files import opened_as_stored
from pbio_spark.storage.locations import locate
from pbio_spark.storage.pool import REQUESTS, at_once
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.planning import Split
from pbio_spark.tables.files.skipping import is_as_listed, kept_parts
from pbio_spark.wire.checksums import find_sums_span
from pbio_spark.wire.indexes.sidecar import stored_sample


def check_counts(splits: Sequence[Split]) -> list[bool]:
    """For each split, whether its number of rows is known, and still holds."""
    are_counted = [split.counted is not None for split in splits]
    files = [split.file for split in compress(splits, are_counted)]
    remote = [file for file in files if "://" in file.path]
    listed = _listed_versions(remote)
    each = at_once if remote else map
    answers = iter(each(lambda file: is_as_listed(file, listed.get(file.path)), files))
    return [is_counted and next(answers) for is_counted in are_counted]


def _listed_versions(files: Sequence[ListedFile]) -> dict[str, FileVersion]:
    """The present versions of files, as far as listings of their bucket tell them cheaply."""
    if len({file.path.split("/")[2] for file in files}) == 1:
        fs, _ = locate(files[0].path)
        if (bucket := bucket_of(fs)) is not None:
            paths = {file.path.partition("://")[2]: file.path for file in files}
            with if_permitted(), suppress(FileNotFoundError), translated(files[0].path):
                versions = bucket.listed_versions(list(paths))
                return {paths[path]: version for path, version in versions.items() if path in paths}
    return {}


class Prefetcher:
    """Opens the files of some splits, in their order."""

    def __init__(self, splits: Sequence[Split]) -> None:
        self._coming = deque(splits)
        self._started: deque[tuple[Download | None, int]] = deque()
        """Of the next splits: the object, and how many of its bytes are held."""

    @contextmanager
    def open(self, split: Split) -> Iterator[BinaryIO]:
        """The file of the next split. Raises what `opened` raises."""
        self._start()
        download = self._started.popleft()[0]
        self._start()
        with open_split(split, download) as source:
            yield source

    def close(self) -> None:
        for download, _ in self._started:
            if download is not None:
                download.close()

    def _start(self) -> None:
        started = self._started
        while self._coming and len(started) < REQUESTS and sum(held for _, held in started) < WINDOW:
            download = _download_of(self._coming.popleft())
            started.append((download, WINDOW if download is None else download.start()))


@contextmanager
def open_split(split: Split, download: Download | None = None) -> Iterator[BinaryIO]:
    """The file of a split, which may be on its way. Raises what `opened` raises."""
    file = split.file
    is_plain = file.frames is None and bool(split.start or split.skips)  # and a store need not send its start
    with translated(file.path), download or opened_as_stored(file.path) as source:
        stored = cast(BinaryIO, source if download is None else download.opened())
        yield (plain := stored if is_plain else decompressed(stored, file.path, file.frames))
        if isinstance(plain, Decompressed):
            plain.release()


def _download_of(split: Split) -> Download | None:
    file = split.file
    if "://" not in file.path:
        return None
    fs, path = locate(file.path)
    if (bucket := bucket_of(fs)) is None:
        return None
    parts = [range(start, end) for start, end, _ in kept_parts(split)]
    if split.blocks:  # all of which are compared with their checksums
        parts = [range(split.start, split.end)]
    spans = parts if file.frames is None else list(map(file.frames.stored_span, parts))
    samples = [stored_sample(place, file.size, file.frames) for place, _ in split.samples] if split.skips else []
    may_have_sums = bool(spans) and file.raw is None and file.frames is None and codec_of_name(file.path) is None
    return Download(bucket, path, [*[find_sums_span(file.size)] * may_have_sums, *samples, *spans])
