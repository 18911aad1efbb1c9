"""Tells logs of another struct from logs that a crash or a cut upload has torn. Neither ends with a whole record.

Records resemble each other, so the bytes of a log repeat at the distance of its records. Say that the struct has
8 bytes, and a file 1,212, which also is a multiple of 12:

| a byte equals the one 12 places on | the file |
| --- | --- |
| more often than the one 8 places on | suggests records of 12 bytes; two such files are a doubt |
| about as often, as in noise | allows them; three such files of different lengths in one batch are a doubt |
| less often | is torn |
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np
import numpy.typing as npt

from pbio_spark.base.errors import PbioError
from pbio_spark.tables.file_stream.archives import is_unfinished
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.wire.holes import SECTOR
from pbio_spark.wire.window import Window

MIN_SAMPLE, SAMPLED_RECORDS = 16 << 10, 16
MARGIN = 0.02
"""By how much two shares of equal bytes must differ, beyond chance."""


@dataclass(frozen=True, slots=True)
class OtherSizes:
    """The sizes of records that the length of a file fits, if it does not fit those of its struct.

    Attributes:
        size: that of its struct.
        suggested: those at which its bytes repeat more than at `size`, each with the difference of the shares.
        allowed: the greater ones at which they repeat no less.
    """

    size: int = 0
    length: int = 0
    suggested: Mapping[int, float] = field(default_factory=dict)
    allowed: frozenset[int] = frozenset()


def find_other_sizes(stat: FileStat) -> OtherSizes:
    """Read the start of a finished C log. Nothing is found if it is whole, counts its records or cannot be read."""
    assert stat.file.raw is not None
    try:
        with open_unchanged(stat) as source:
            layout = stat.file.raw.of_file(source, stat.path)
            size, length = layout.record_size, stat.file.size - layout.skip
            if not size or layout.records is not None or length <= 0 or length % size == 0 or is_unfinished(stat):
                return OtherSizes()
            sample = Window(source, chunk=1).read(layout.skip, max(MIN_SAMPLE, SAMPLED_RECORDS * size))
    except FileNotFoundError, PbioError:  # Its walk reports that.
        return OtherSizes()
    gains = _compare_sizes(np.frombuffer(sample.rstrip(b"\0"), np.uint8), size, length)
    suggested = {other: gain for other, gain in gains.items() if gain > 0}
    is_cut_at_block = stat.file.size % SECTOR == 0
    return OtherSizes(
        size, length, suggested, frozenset(other for other in gains if other > size and not is_cut_at_block)
    )


def _compare_sizes(data: npt.NDArray[np.uint8], size: int, length: int) -> dict[int, float]:
    """For the sizes that divide a length, how much more the bytes repeat at them; those with less are left out."""
    others = np.arange(2, min(4 * size + 256, length) + 1)
    gains: dict[int, float] = {}
    own = _share_equal(data, size) if len(data) > size else 0.0
    for other in others[(length % others == 0) & (size % others != 0)].tolist():
        # Neighbours in an array resemble each other too, so no distance is shorter than a record.
        distance = (size // other + 1) * other
        if distance < len(data):
            gain, margin = _share_equal(data, distance) - own, MARGIN + 1 / math.sqrt(len(data) - distance)
            if gain >= -margin:
                gains[other] = gain if gain > margin else 0.0
    return gains


def _share_equal(data: npt.NDArray[np.uint8], distance: int) -> float:
    return int(np.count_nonzero(data[distance:] == data[:-distance])) / (len(data) - distance)


def find_shared_size(
    new: Mapping[str, OtherSizes], others: Iterable[tuple[str, OtherSizes]]
) -> tuple[int, Sequence[str]] | None:
    """Another size of records that several logs of one struct fit, and their paths, of which the first is new.

    Args:
        new: by path, the logs that are about to be read.
        others: further logs of the folder, which are asked for only if a new one suggests a size.
    """
    suggesting: defaultdict[int, dict[str, float]] = defaultdict(dict)
    allowing: defaultdict[int, dict[int, str]] = defaultdict(dict)
    for path, found in new.items():
        for size, gain in found.suggested.items():
            suggesting[size][path] = gain
        for size in found.allowed:
            allowing[size][found.length] = path
    if suggesting and all(len(gains) < 2 for gains in suggesting.values()):
        for path, found in others:
            for size in found.suggested.keys() & suggesting.keys():
                suggesting[size][path] = found.suggested[size]
    if shared := [size for size, gains in suggesting.items() if len(gains) >= 2]:
        best = max(shared, key=lambda size: (sum(suggesting[size].values()), size))
        return best, list(suggesting[best])
    least = min((size for size, paths in allowing.items() if len(paths) >= 3), default=None)
    return None if least is None else (least, list(allowing[least].values()))
