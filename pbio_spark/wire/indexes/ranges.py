"""`Ranges`: the least and the greatest value of fields in each block of a file, so that readers can skip blocks.

A block is the part of a file between two points of its index. Ranges are a hint, like the rest of a file index;
docs/internals/decisions/statistics.md says how they are checked.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt

from pbio_spark.storage.pickling import pickled_as_call

Path: TypeAlias = tuple[str, ...]

EMPTY = (2**63 - 1, -(2**63))
"""Least and most of no values, as keys."""
MOST_VALUES = 1 << 16
"""How many pairs of values the ranges of a file may have."""
TEXT = 32
"""How many of the first bytes of a string count."""
_WORD = np.dtype("<i8")
_SIGN = np.int64(-(2**63))


@pickled_as_call
@dataclass(frozen=True, slots=True)
class Ranges:
    """What the records of one format hold, block by block.

    Attributes:
        counts: int64 of each block: how many records it has.
        paths: of each field that is known: the names that lead to it, through structures in place.
        kinds: of each field: `i`, `u` or `f`.
        least, most: int64[fields, blocks] of keys (see `keys_to_values`). NaN does not count; a null counts as zero, as
            programs see it.
        nans: bool[fields, blocks]: whether there is a NaN; empty if that is not known.
        text_paths: as `paths`, of strings.
        first, last: uint8[strings, blocks, TEXT]: the least and the greatest of their first bytes, filled up with NULs.
            A null counts as empty.

    All are bytes, little-endian, so that ranges can be compared and sent.
    """

    counts: bytes
    paths: tuple[Path, ...] = ()
    kinds: str = ""
    least: bytes = b""
    most: bytes = b""
    nans: bytes = b""
    text_paths: tuple[Path, ...] = ()
    first: bytes = b""
    last: bytes = b""

    @property
    def blocks(self) -> int:
        return len(self.counts) // _WORD.itemsize

    @property
    def records(self) -> npt.NDArray[np.int64]:
        """How many records each block has."""
        return np.frombuffer(self.counts, _WORD)

    def has_blocks(self, blocks: int) -> bool:
        """Whether all its parts are of so many blocks."""
        size, fields = _WORD.itemsize * blocks, len(self.paths)
        return (
            len(self.counts) == size
            and len(self.least) == len(self.most) == size * fields
            and len(self.nans) in (0, blocks * fields)
            and len(self.kinds) == fields
            and len(self.first) == len(self.last) == TEXT * blocks * len(self.text_paths)
        )

    def of(self, path: Path) -> tuple[npt.NDArray[Any], npt.NDArray[Any]] | None:
        """Least and most of a field in each block, as int64, uint64 or float64; None if they are not known.

        Where a block has no values (only NaN, or no records) the least is greater than the most.
        """
        if path not in self.paths:
            return None
        at = self.paths.index(path)
        row = slice(at * self.blocks, (at + 1) * self.blocks)
        least, most = (np.frombuffer(keys, _WORD)[row] for keys in (self.least, self.most))
        return keys_to_values(least, self.kinds[at]), keys_to_values(most, self.kinds[at])

    def of_text(self, path: Path) -> tuple[list[bytes], list[bytes]] | None:
        """The same of the first `TEXT` bytes of a string."""
        if path not in self.text_paths:
            return None
        at = self.text_paths.index(path)
        row = slice(at * self.blocks, (at + 1) * self.blocks)
        first, last = (np.frombuffer(texts, f"S{TEXT}")[row].tolist() for texts in (self.first, self.last))
        return first, last

    def has_nan(self, path: Path) -> npt.NDArray[np.bool_]:
        """In which blocks a known field may be NaN."""
        at = self.paths.index(path)
        if not self.nans:
            return np.full(self.blocks, self.kinds[at] == "f")
        return np.frombuffer(self.nans, np.uint8)[at * self.blocks : (at + 1) * self.blocks].astype(np.bool_)

    def unlike(self, other: Ranges) -> Iterator[tuple[str, int]]:
        """The differences from other ranges of the same blocks: what differs, and in which block."""
        for block in np.flatnonzero(self.records != other.records).tolist():
            yield "the number of records", block
        for path in self.paths:
            ours, theirs = self.of(path), other.of(path)
            assert ours is not None
            for name, own, true in zip(("least", "greatest"), ours, theirs or (None, None), strict=True):
                differs = np.ones(self.blocks, np.bool_) if true is None else own != true
                for block in np.flatnonzero(differs).tolist():
                    yield f"the {name} {'.'.join(path)}", block
            for block in np.flatnonzero(other.has_nan(path) & ~self.has_nan(path)).tolist() if theirs else ():
                yield f"the NaN in {'.'.join(path)}", block
        for path in self.text_paths:
            stated, actual = self.of_text(path), other.of_text(path)
            assert stated is not None
            for side, name in enumerate(("least", "greatest")):
                for block in range(self.blocks):
                    if actual is None or stated[side][block] != actual[side][block]:
                        yield f"the {name} {'.'.join(path)}", block


def runs_of(blocks: npt.NDArray[np.bool_]) -> list[tuple[int, int]]:
    """The start and the stop of each run of marked blocks.

    >>> runs_of(np.array([True, True, False, True]))
    [(0, 2), (3, 4)]
    """
    edges = np.flatnonzero(np.diff(blocks, prepend=False, append=False)).tolist()
    return list(zip(edges[::2], edges[1::2], strict=True))


def keys_to_values(keys: npt.NDArray[np.int64], kind: str) -> npt.NDArray[Any]:
    """The values that int64 keys represent, in the same order.

    Integers are their own keys. Unsigned ones are shifted by 2^63. A floating-point number is the bits of
    the double; if the sign bit is set, the other bits are inverted. An empty range of floating-point numbers goes from
    infinity to minus infinity.

    >>> keys_to_values(np.array([-(2**63), 0]), "u").tolist()
    [0, 9223372036854775808]
    """
    keys = np.ascontiguousarray(keys, np.int64)
    if kind == "i":
        return keys
    if kind == "u":
        return (keys ^ _SIGN).view(np.uint64)
    values = np.where(keys < 0, keys ^ ~_SIGN, keys).view(np.float64)
    values = np.where(keys == EMPTY[0], np.inf, values)
    return np.where(keys == EMPTY[1], -np.inf, values)


def ranges_to_json(ranges: Ranges) -> dict[str, Any]:
    """Ranges as JSON values. Those of strings are under a key of their own, which earlier releases pass over."""
    first, last = b64encode(ranges.first).decode(), b64encode(ranges.last).decode()
    texts = {"fields": list(map(list, ranges.text_paths)), "least": first, "most": last}
    return {
        **({"strings": texts} if ranges.text_paths else {}),
        "counts": b64encode(ranges.counts).decode(),
        "fields": [[kind, *path] for kind, path in zip(ranges.kinds, ranges.paths, strict=True)],
        "least": b64encode(ranges.least).decode(),
        "most": b64encode(ranges.most).decode(),
        "nans": b64encode(ranges.nans).decode(),
    }


def ranges_from_json(said: Any, blocks: int) -> Ranges | None:
    """The ranges of a file of so many blocks; None if the value does not hold them."""
    try:
        fields = [(str(kind), tuple(map(str, path))) for kind, *path in said["fields"]]
        values = (b64decode(said[name], validate=True) for name in ("counts", "least", "most"))
        counts, least, most = values
        nans = b64decode(said.get("nans", ""), validate=True)
        texts = said.get("strings", {"fields": (), "least": "", "most": ""})
        text_paths = tuple(tuple(map(str, path)) for path in texts["fields"])
        first, last = (b64decode(texts[name], validate=True) for name in ("least", "most"))
    except ValueError, LookupError, TypeError:
        return None
    paths, kinds = tuple(path for _, path in fields), "".join(kind for kind, _ in fields)
    ranges = Ranges(counts, paths, kinds, least, most, nans, text_paths, first, last)
    is_sound = ranges.has_blocks(blocks) and all(kind in ("i", "u", "f") and path for kind, path in fields)
    return ranges if is_sound else None


def concatenated(ranges: Sequence[Ranges]) -> Ranges:
    """The blocks of several ranges of the same fields, as those of one file.

    >>> concatenated([Ranges(bytes(8), (("n",),), "i", bytes(8), bytes(8), b"\\0")] * 3).blocks
    3
    """
    if len(ranges) == 1:
        return ranges[0]
    model = ranges[0]

    def join(parts: list[bytes], fields: int) -> bytes:
        if not fields:
            return b""
        if len(set(map(len, parts))) == 1:  # many times as fast
            return np.frombuffer(b"".join(parts), np.uint8).reshape(len(parts), fields, -1).swapaxes(0, 1).tobytes()
        return np.hstack([np.frombuffer(part, np.uint8).reshape(fields, -1) for part in parts]).tobytes()

    numbers, texts = len(model.paths), len(model.text_paths)
    return replace(
        model,
        counts=b"".join(own.counts for own in ranges),
        least=join([own.least for own in ranges], numbers),
        most=join([own.most for own in ranges], numbers),
        nans=join([own.nans for own in ranges], numbers) if all(own.nans for own in ranges) else b"",
        first=join([own.first for own in ranges], texts),
        last=join([own.last for own in ranges], texts),
    )
