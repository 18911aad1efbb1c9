"""Kernels run as the Python that they are written in, and every access is checked against their memory.

Nothing is compiled, so that thousands of formats can be tried; and what would be a silent stray access in machine code
is a failure here.
"""

from __future__ import annotations

import ctypes
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ecode.native import Table
from ecode.native.plain import define_memory, to_function
from ecode.native.table import address_of


class StrayAccessError(AssertionError):
    pass


@dataclass(frozen=True)
class CheckedKernel:
    """Replaces a `Kernel`. `readable` are (address, size) of memory that only the addresses in the table lead to."""

    source: str
    readable: Sequence[tuple[int, int]]

    def __call__(self, count: int, table: Table) -> int:
        given = [(table.address, table.array.nbytes)]
        for entry in table.entries:
            if hasattr(entry, "__array_interface__"):
                given.append((address_of(entry), entry.nbytes))
            elif not isinstance(entry, int):
                given.append((entry.address, entry.size))
        return int(to_function(self.source, _memory(given, [*given, *self.readable]))(count, table.address))


def _memory(writable: list[tuple[int, int]], readable: list[tuple[int, int]]) -> dict[str, Any]:
    def check(address: int, size: int, regions: list[tuple[int, int]]) -> None:
        if size and not any(start <= address and address + size <= start + length for start, length in regions):
            raise StrayAccessError(f"{size} bytes at {address}")

    def read(address: int, size: int) -> bytes:
        check(address, size, readable)
        return ctypes.string_at(address, size)

    def write(address: int, data: bytes) -> None:
        check(address, len(data), writable)
        ctypes.memmove(address, data, len(data))

    return define_memory(read, write)
