"""The doubt that a header is not the one of a log, because its bytes repeat at another size than the struct has."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import BinaryIO

import numpy as np

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.walking.raw import SIZE_HINT, RawLayout
from pbio_spark.engine.reading.walking.raw_repeats import StructBytes, measure_sample, needs_search, search_other_size
from pbio_spark.tables.files.accepted import report_unless_accepted
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import is_wanted
from pbio_spark.wire.indexes.sidecar import FileIndex, OtherSize

IF_HEADER_IS_RIGHT = "if the header is right"
"""When a user may accept the doubt."""

_NAMED = 3
"""So many sizes are named at most, each with its first log."""
_SMALL, _MAX_SEARCHES, _KINDS = 1 << 20, 12, 16
"""Of the logs below a size, so many are searched in vain for each of so many shares of zero bytes."""


class SizeFinder:
    """Looks at the first records of the logs of one query.

    A glance clears most logs. It cannot clear noise, or structs whose members are all alike, and a search would triple
    the time of reading many small logs of these. So once some have been searched in vain, further ones with the same
    struct and about the same share of zero bytes are passed over.
    """

    def __init__(self) -> None:
        self._in_vain = Counter[tuple[StructBytes, int]]()

    def find(self, file: ListedFile, source: BinaryIO, layout: RawLayout) -> OtherSize | None:
        """Return the size that a log's struct cannot explain. If its records vary in length, only their frames tell."""
        if not layout.has_steps:
            return None
        struct = layout.struct_bytes
        data = layout.read_start(source, measure_sample(struct.size))
        if not needs_search(data, struct):
            return None
        kind = struct, _KINDS * (len(data) - int(np.count_nonzero(np.frombuffer(data, np.uint8)))) // len(data)
        if file.size < _SMALL and self._in_vain[kind] >= _MAX_SEARCHES:
            return None
        if found := search_other_size(data, struct):
            return OtherSize(layout.number, struct.size, found)
        self._in_vain[kind] += 1
        return None


def report_other_sizes(files: Sequence[ListedFile], file_indexes: Sequence[FileIndex], options: Options) -> None:
    """Report one doubt for all the logs of a struct. Raises PBIO_DOUBTFUL_LAYOUT."""
    sizes: defaultdict[tuple[str, int], dict[str, int]] = defaultdict(dict)
    for file, file_index in zip(files, file_indexes, strict=True):
        other = file_index.other_size
        if other is not None and is_wanted(form := file_index.formats[other.number], options):
            sizes[form.name, other.own][file.path] = other.found
    for (name, size), by_path in sizes.items():
        doubt = doubt_sizes(name, size, by_path)
        report_unless_accepted(doubt, "lengths", IF_HEADER_IS_RIGHT, options, next(iter(by_path)))


def doubt_sizes(name: str, own_size: int, sizes: Mapping[str, int]) -> Doubt:
    """Return the doubt about the logs of a struct. `sizes` has, by path, the size at which their bytes repeat."""
    paths: defaultdict[int, list[str]] = defaultdict(list)
    for path, size in sizes.items():
        paths[size].append(path)
    commonest = sorted(paths, key=lambda size: -len(paths[size]))[:_NAMED]
    places = (
        f"every {size} bytes in {paths[size][0]}" + f" and {len(paths[size]) - 1} more" * (len(paths[size]) > 1)
        for size in commonest
    )
    reason = f"a record of {name} has {own_size} bytes, but the bytes repeat {', and '.join(places)}"
    return Doubt(DoubtKind.BYTES_REPEAT_AT_OTHER_SIZE, reason, Remedies(suggest_size(commonest), SIZE_HINT, by="; or "))


def suggest_size(sizes: Iterable[int]) -> str:
    """Return the hint for logs whose bytes repeat at some sizes."""
    return Remedy(
        "the records seem to have {} bytes: give their header, or for several firmwares a list of headers in {cHeader}",
        " or ".join(map(str, sorted(sizes))),
    )
