"""The steps from the bytes of a C struct to a record of its format, where the two differ.

In a format every field has whole bytes of its own. So a struct with bit fields, or with several members of one union,
has a format in which these lie one after the other. Offsets count from the start of the struct and of the record.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TypeAlias

from pbio_spark.formats.machine import ByteOrder


@dataclass(frozen=True, slots=True)
class ByteCopy:
    """Bytes that stay as they are."""

    source: int
    target: int
    size: int


@dataclass(frozen=True, slots=True)
class BitField:
    """Bits that become an integer of `size` bytes.

    `bit` counts from the lowest bit of the first byte on a little-endian machine, and otherwise from the highest.
    """

    bit: int
    width: int
    target: int
    size: int
    is_signed: bool

    def shift_of(self, byte: int, order: str) -> int:
        """How far a byte of the struct moves to the left in the value, on a machine of a byte order."""
        return 8 * byte - self.bit if order == "little" else self.bit + self.width - 8 * byte - 8


@dataclass(frozen=True, slots=True)
class Nested:
    """`count` structs in a row that need unpacking themselves."""

    source: int
    target: int
    count: int
    unpacking: Unpacking


@dataclass(frozen=True, slots=True)
class WideText:
    """`count` arrays in a row, of `units` wide characters of `unit_size` bytes each, become arrays of `char` in UTF-8.

    Everything after unpacking thus sees ordinary text.
    """

    source: int
    target: int
    count: int
    units: int
    unit_size: int

    @property
    def size(self) -> int:
        """One array takes so many bytes in the struct."""
        return self.units * self.unit_size

    @property
    def length(self) -> int:
        """One array takes so many bytes in the record: UTF-8 needs up to 3 for a unit of UTF-16, and 4 for UTF-32."""
        return self.units * (3 if self.unit_size == 2 else 4)


Step: TypeAlias = ByteCopy | BitField | Nested | WideText


@dataclass(frozen=True, slots=True)
class Unpacking:
    """The steps that turn a struct of `size` bytes into a record of `length` bytes."""

    size: int
    length: int
    steps: tuple[Step, ...]


@dataclass(frozen=True, slots=True)
class ElementCount:
    """The member that `counted_by` names: its path, its bits in the struct, and their byte order."""

    path: str
    bits: BitField
    order: ByteOrder


@dataclass(frozen=True, slots=True)
class NullMask:
    """The bits at an offset in the format's record. Each is set if a record has fewer bytes than its `min_lengths`."""

    offset: int
    min_lengths: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class ShortRecords:
    """How a record that is shorter than its struct is read: the missing bytes are zeros.

    Attributes:
        trailer: the bytes at the end of each record that are no member, and that `min_lengths` do not count.
        masks: make the missing members null; empty if they are zero.
    """

    trailer: int
    masks: tuple[NullMask, ...] = ()


@dataclass(frozen=True, slots=True)
class FlexibleArray:
    """The last member of a struct, which takes the rest of its record. In the format it is a dynamic array.

    Attributes:
        size: of an element in the struct.
        unpacking: of an element that is a struct.
        count, slot: the offsets, in the format's record, of the number of elements and of the pointer to them.
        trailer: the bytes at the end of the record that it does not take.
        counted_by: says how many elements there are, if they need not fill the record.
        is_wide_text: whether the elements are wide characters, which become `char` as in `WideText`.
    """

    size: int
    unpacking: Unpacking | None
    count: int
    slot: int
    trailer: int = 0
    counted_by: ElementCount | None = None
    is_wide_text: bool = False
