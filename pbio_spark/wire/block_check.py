"""`BlockCheck`: compares a file with its own checksums while it is read, so that no byte is fetched twice."""

from __future__ import annotations

import ctypes
from bisect import bisect_right
from collections.abc import Buffer, Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from itertools import chain
from typing import BinaryIO, NamedTuple, cast

import numpy as np
import xxhash

from pbio_spark.base.errors import PbioError
from pbio_spark.wire.checksums import BlockSum, mismatch_to_error, read_sums
from pbio_spark.wire.container import Item, Scanner
from pbio_spark.wire.indexes.index import last_block

OF_CHECK = ("position", "block", "blocks", "sums", "state", "update", "digest", "reset")
"""The table by which compiled code goes on with a check. It updates the first two.

position               in the file, of the first byte that is not hashed
block, blocks, sums    the number of the open block, that of all, and the address of their `BlockSum`s
state                  of XXH3, and after it the addresses of its functions
"""
_PIECE = 256 << 10
_STATE, _ALIGNMENT = 1024, 64
"""Room for an `XXH3_state_t`, which has 576 bytes, and its alignment."""


class _Library(NamedTuple):
    """Functions of the C library in the package `xxhash`."""

    update: Callable[[int, int, int], int]
    digest: Callable[[int], int]
    reset: Callable[[int], int]
    addresses: tuple[int, ...]


@cache
def _find_library() -> _Library | None:
    """None if this build of the package does not export them; compiled code then leaves the hashing to Python."""
    try:
        library = ctypes.CDLL(xxhash._xxhash.__file__)  # type: ignore[attr-defined]
        update = getattr(library, "XXH3_64bits_update_dispatch", None) or library.XXH3_64bits_update
        digest, reset = library.XXH3_64bits_digest, library.XXH3_64bits_reset
    except OSError, AttributeError:
        return None
    update.argtypes = ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t
    digest.argtypes = reset.argtypes = (ctypes.c_void_p,)
    digest.restype = ctypes.c_uint64
    addresses = tuple(ctypes.cast(function, ctypes.c_void_p).value or 0 for function in (update, digest, reset))
    return _Library(update, digest, reset, addresses)


class _SharedHash:
    """XXH3 with a state that compiled code can use too."""

    def __init__(self, library: _Library) -> None:
        self.library = library
        self._memory = np.zeros(_STATE + _ALIGNMENT, np.uint8)
        self.state = self._memory.ctypes.data + -self._memory.ctypes.data % _ALIGNMENT
        self.reset()

    def update(self, data: Buffer) -> None:
        array = np.frombuffer(data, np.uint8)
        self.library.update(self.state, array.ctypes.data, len(array))

    def intdigest(self) -> int:
        return self.library.digest(self.state)

    def reset(self) -> None:
        self.library.reset(self.state)


class BlockCheck:
    """Hashes the blocks of a file in their order, from the one that has an offset.

    A reader shows it what it has read. What the reader passes over, the check reads itself, which moves the file's
    position. Its methods raise PBIO_CHECKSUM, again and again.

    Args:
        may_share: whether compiled code may want to go on with it.
    """

    def __init__(
        self, source: BinaryIO, name: str, sums: Sequence[BlockSum], start: int = 0, *, may_share: bool = False
    ) -> None:
        self._source, self._name, self._sums = source, name, sums
        library = _find_library() if may_share else None
        self._hash = xxhash.xxh3_64() if library is None else _SharedHash(library)
        self._numbers = memoryview(bytearray(8 * len(OF_CHECK))).cast("q")
        self._numbers[1] = bisect_right(sums, start, key=lambda block: block.end)
        self._numbers[0] = self.compared
        self._table: tuple[np.ndarray, np.ndarray] | None = None

    @property
    def position(self) -> int:
        """The offset up to which bytes are hashed."""
        return self._numbers[0]

    @property
    def compared(self) -> int:
        """The offset up to which blocks are known to be right."""
        return self._sums[block - 1].end if (block := self._numbers[1]) else 0

    def share(self) -> int:
        """The address of the table `OF_CHECK`, valid as long as this object; 0 if there is none."""
        if not isinstance(self._hash, _SharedHash):
            return 0
        if self._table is None:
            sums = np.fromiter(chain.from_iterable(self._sums), np.uint64)
            table = np.frombuffer(self._numbers, np.int64)
            table[2:] = len(self._sums), sums.ctypes.data, self._hash.state, *self._hash.library.addresses
            self._table = table, sums
        return int(self._table[0].ctypes.data)

    def add(self, offset: int, data: Buffer) -> None:
        """Take the bytes of the file from an offset on."""
        self.catch_up(offset)
        view = memoryview(data)
        while (end := self._find_open_end()) is not None and self.position < offset + len(view):
            self._hash_next(view[self.position - offset : end - offset])

    def catch_up(self, offset: int) -> None:
        """Hash all bytes before an offset."""
        while (end := self._find_open_end()) is not None and self.position < offset:
            self._source.seek(self.position)
            if not (data := self._source.read(min(_PIECE, min(end, offset) - self.position))):
                raise self._to_error(end)
            self._hash_next(data)

    def finish(self, offset: int) -> None:
        """Compare all blocks that begin before an offset."""
        while (end := self._find_open_end()) is not None and self.compared < offset:
            self.catch_up(end)

    def _to_error(self, end: int) -> PbioError:
        return mismatch_to_error(self.compared, end, self._name)

    def _is_excused(self, end: int) -> bool:
        """Whether the open block may differ: a writer has gone on in the last index block, which lies in it.

        One that leaves new checksums has compared the old ones itself.
        """
        summed = self._sums[-1].end
        with suppress(PbioError):
            if (sums := read_sums(self._source, self._name)) and sums[-1].end > summed:
                patched = last_block(Scanner(self._source, self._name), summed)
                return max(self.compared, patched.start) < min(end, patched.stop)
        return False

    def _hash_next(self, data: bytes | memoryview) -> None:
        self._hash.update(data)
        self._numbers[0] += len(data)

    def _find_open_end(self) -> int | None:
        """The end of the first block that is not all hashed, once the one before is compared; None after the last."""
        while (number := self._numbers[1]) < len(self._sums):
            end, expected = self._sums[number]
            if self.position < end:
                return end
            if self._hash.intdigest() != expected and not self._is_excused(end):
                raise self._to_error(end)
            self._hash.reset()
            self._numbers[1] += 1
        return None


def find_mismatches(source: BinaryIO, name: str, sums: Sequence[BlockSum]) -> Iterator[PbioError]:
    """The errors of all blocks that do not match their checksums."""
    for start, block in zip((0, *(block.end for block in sums)), sums, strict=False):
        try:
            BlockCheck(source, name, sums, start).finish(block.end)
        except PbioError as error:
            if error.code != "PBIO_CHECKSUM":
                raise
            yield error


def check_items(
    scanner: Scanner, items: Iterable[Item], on_damage: Callable[[PbioError], None] | None = None
) -> Iterator[Item]:
    """The items that a scanner finds in an open file, each once its blocks are compared.

    Raises PBIO_CHECKSUM, unless `on_damage` takes it. The items after that are not compared.
    """
    source, name = cast(BinaryIO, scanner.window.source), scanner.window.name
    check: BlockCheck | None = None
    for item in items:
        try:
            check = check or BlockCheck(source, name, read_sums(source, name))
            check.finish(item.end)
        except PbioError as error:
            if on_damage is None or error.code != "PBIO_CHECKSUM":
                raise
            on_damage(error)
            check = BlockCheck(source, name, ())
        yield item
