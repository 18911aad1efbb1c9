"""The table that a kernel is called with, and how its text reads it."""

from __future__ import annotations

import array as arrays
import ctypes
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

if TYPE_CHECKING:
    import numpy as np


def loads(names: Iterable[str], address: str = "table", layout: Sequence[str] = ()) -> str:
    """The first lines of a kernel's text, which give names to the entries of its table.

    If only some entries are wanted, `layout` has the names of all.

    >>> print(loads(["data", "size"]))
        data = load_int64(table)
        size = load_int64(table + 8)
    >>> print(loads(["size"], "row", ["data", "size"]))
        size = load_int64(row + 8)
    """
    entries = ((layout.index(name), name) for name in names) if layout else enumerate(names)
    return "\n".join(f"    {name} = load_int64({address}{f' + {8 * i}' if i else ''})" for i, name in entries)


class Memory(Protocol):
    """A block of memory that knows its address, such as an Arrow buffer. Sizes are in bytes."""

    @property
    def address(self) -> int: ...

    @property
    def size(self) -> int: ...


TableEntry: TypeAlias = "int | np.ndarray[Any, Any] | Memory"


_NO_BYTES = ctypes.c_char * 0


def address_of(array: np.ndarray[Any, Any]) -> int:
    """The address of a numpy array's first byte."""
    if array.flags.writeable:
        try:
            memory: Any = array
            return ctypes.addressof(_NO_BYTES.from_buffer(memory))
        except TypeError, ValueError:  # it has gaps, or, as times, a type that buffers do not know
            pass
    # This takes three times as long: numpy describes the array in words.
    return int(array.__array_interface__["data"][0])


class Table:
    """An int64 array of addresses and parameters; it keeps the memory alive that they point to.

    Attributes:
        entries: the integers or blocks of memory that it was made from.
        numbers: what the kernel sees and may change.
        address: of the numbers.
    """

    __slots__ = ("address", "entries", "numbers")

    def __init__(self, entries: Iterable[TableEntry]) -> None:
        """Entries are integers, or blocks of memory, whose addresses are taken."""
        self.entries = list(entries)
        self.numbers = arrays.array("q", [e if isinstance(e, int) else _find_address(e) for e in self.entries])
        self.address = self.numbers.buffer_info()[0]

    def __add__(self, other: Table) -> Table:
        """A new table with the entries of both, whose addresses need not be taken again."""
        joined = Table.__new__(Table)
        joined.entries = self.entries + other.entries
        joined.numbers = self.numbers + other.numbers
        joined.address = joined.numbers.buffer_info()[0]
        return joined

    def __getitem__(self, index: int) -> int:
        return self.numbers[index]

    def __setitem__(self, index: int, entry: int | Memory) -> None:
        self.entries[index] = entry
        self.numbers[index] = entry if isinstance(entry, int) else entry.address

    @property
    def array(self) -> np.ndarray[Any, np.dtype[np.int64]]:
        """A view of the numbers."""
        import numpy as np

        return np.frombuffer(self.numbers, np.int64)


def _find_address(block: Any) -> int:
    address: int | None = getattr(block, "address", None)
    return address_of(block) if address is None else address
