"""Emits the code that computes addresses in a record, and checks each slot and count before it is used.

Addresses, extents and conditions are strings here: they are expressions in the source of a kernel. An empty condition
always holds. Following a pointer emits, in effect:

    slot = load(address)
    if slot != 0 and (the target is outside the record): trap
    target = start + slot if slot != 0 else zeros

A null thus leads to a block of zeros. Zeros read as 0, as an empty array or as another null, whatever the type, so the
code that follows needs no branch.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import NamedTuple, NoReturn

from ecode.defaults import Stored
from ecode.errors import TrapKind
from ecode.support.remedies import Remedies, Remedy
from ecode.typed_to_numba.emitter import Emitter
from ecode.types import (
    CHAR,
    UINT8,
    Basic,
    Record,
    Ref,
    Type,
)
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns.decode.plan import order_of
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import Names, Path
from pbio_spark.formats.body.slots import slot_size
from pbio_spark.wire.images import align


class GuardedAddress(NamedTuple):
    """The address points into the record if the condition `is_stored` holds, and otherwise to the block of zeros."""

    address: str
    is_stored: str


@dataclass(frozen=True, slots=True)
class StoredArray:
    """Describes one array of the format. A program may see arrays of arrays as one with more dimensions.

    Attributes:
        element: the type of its elements.
        dims: its dimensions as the format declares them.
        extents: the expressions for their lengths.
        is_dynamic: whether a slot points to it.
    """

    element: Type
    dims: tuple[int | str, ...]
    extents: tuple[str, ...]
    is_dynamic: bool


@dataclass(frozen=True, slots=True)
class WireSite:
    """A site says how to reach the value of an expression such as `input.points[i]` in a record.

    Attributes:
        wanted: the type that the program sees.
        found: the type that the format has; None if it lacks the field.
        address: the address of the value or of its first element, or that of the block of zeros.
        struct, struct_address: the enclosing structure, which holds the counts of arrays.
        path: the names of the fields that lead here.
        is_stored: the condition that the address is in the record.
        is_present: the condition that the value is not null. An empty array is present, although it is not stored.
        arrays: the nested arrays of the format that the program sees as this one, outermost first.
        extents: the extents that the program sees; empty if they are those of a single stored array.
        default: the value of a field that the format lacks.
        marks: the bytes that say which elements of an array are null; None if none can be.
        load_guard: the condition under which a number's address may be read. Otherwise the number is zero.
    """

    wanted: Type
    found: Type | None
    address: str
    struct: str
    struct_address: str
    path: Path = ()
    is_stored: str = ""
    is_present: str = ""
    arrays: tuple[StoredArray, ...] = ()
    extents: tuple[str, ...] = ()
    default: Stored = None
    marks: GuardedAddress | None = None
    load_guard: str = ""


class WireRecord:
    """Emits the addresses of values in records of a format; see `WireBinding` for the arguments."""

    def __init__(self, format_: Format, record: Record, names: Names | None = None) -> None:
        self.format = format_
        self.record = record
        self.names = names or Names()
        self._texts: dict[str, bytes] = {}
        self._zeros = ""
        self._zeros_size = 0
        self._order = order_of(format_)
        self._lengths = {layout.name: layout.record_length for layout in format_.structs}
        self._structs = {struct.name: struct for struct in format_.record.structs}
        self._wanted = {struct.name: struct for struct in record.flattened().structs}
        self._offsets = format_.offsets()
        self._min_slot = align(format_.structs[0].record_length)

    @property
    def texts(self) -> dict[str, bytes]:
        """The kernel's table needs these constants, by entry: default strings, and the block of zeros."""
        return self._texts | ({self._zeros: bytes(self._zeros_size)} if self._zeros else {})

    def root(self, emitter: Emitter) -> WireSite:
        """Return the site of the whole record."""
        starts = emitter.entry("starts")
        ends = emitter.entry("ends")
        start = emitter.temp(f"load_int64({starts} + 8 * event)")
        self._start = start
        self._length = emitter.temp(f"load_int64({ends} + 8 * event) - {start}")
        return WireSite(Ref(self.record.name), Ref(self.format.name), start, self.format.name, start)

    def size(self, emitter: Emitter) -> str:
        """Return the expression for the record's length in bytes."""
        return self._length

    def _element_address(self, emitter: Emitter, stored: StoredArray, address: str, index: str, is_stored: str) -> str:
        """Emit the address of the element at an index in memory order, or of zeros unless `is_stored` holds."""
        size = self._size(stored.element)
        element = f"{address} + {size} * ({index})"
        return emitter.temp(
            f"{element} if {is_stored} else {self._zero_block(emitter, size)}" if is_stored else element
        )

    def _transposed(self, emitter: Emitter, extents: tuple[str, ...], index: str) -> str:
        """Convert a row-major index to the position in a column-major array."""
        position = ""
        indices = unravelled(emitter, index, extents)
        for axis_index, extent in zip(reversed(indices), reversed(extents), strict=True):
            position = f"({position}) * {extent} + {axis_index}" if position else axis_index
        return emitter.temp(position)

    # Null bits and null marks

    def _unless_null(self, emitter: Emitter, site: WireSite, number: int) -> WireSite:
        """Redirect a field to the block of zeros if the null bit with this number is set."""
        assert site.found is not None
        mask = self._structs[site.struct].null_bits
        assert mask is not None
        offset = self._offsets[site.struct][mask.name] + number // 8
        is_stored = (
            emitter.temp(f"as_int64(load_uint8({site.struct_address} + {offset})) & {1 << number % 8}") + " == 0"
        )
        address = emitter.temp(
            f"{site.address} if {is_stored} else {self._zero_block(emitter, self._size(site.found))}"
        )
        return replace(site, address=address, is_stored=is_stored, is_present=is_stored)

    def _marks(self, emitter: Emitter, site: WireSite, name: str) -> GuardedAddress:
        """Locate the field `name`, whose bytes say which elements of an array are null."""
        address = f"{site.struct_address} + {self._offsets[site.struct][name]}"
        (stored,) = site.arrays
        if not stored.is_dynamic:
            return GuardedAddress(emitter.temp(address), "")
        extents = stored.extents[:-1] if _holds_decimals(stored) else stored.extents
        return self._follow_array(emitter, address, replace(stored, element=UINT8, extents=extents))

    # Slots and counts

    def _follow(self, emitter: Emitter, address: str, target: Type) -> GuardedAddress:
        """Follow the pointer at an address. Its whole target must be inside the record."""
        slot = self._slot(emitter, address)
        size = self._size(target)
        self._trap_if(emitter, f"{slot} != 0 and ({self._is_outside(slot, size)})")
        is_stored = f"{slot} != 0"
        target_address = emitter.temp(f"{self._start} + {slot} if {is_stored} else {self._zero_block(emitter, size)}")
        return GuardedAddress(target_address, is_stored)

    def _follow_array(self, emitter: Emitter, address: str, stored: StoredArray) -> GuardedAddress:
        """Follow the slot of a dynamic array. All its elements must be inside the record."""
        slot = self._slot(emitter, address)
        size = self._size(stored.element)
        # Neither factor is greater than a record can be long, so their product does not wrap.
        too_many = f"{self._length} + 1"
        extents = [f"min_int64({e}, {too_many})" if e.isdigit() and int(e) >= 2**31 else e for e in stored.extents]
        count = emitter.temp(extents[0])
        for extent in extents[1:]:
            count = emitter.temp(f"min_int64({count} * {extent}, {too_many})")
        max_count = f"({self._length} - {slot}) // {max(size, 1)}"
        self._trap_if(emitter, f"{slot} != 0 and ({self._is_outside(slot)} or {count} > {max_count})")
        is_stored = f"{slot} != 0"
        target_address = emitter.temp(f"{self._start} + {slot} if {is_stored} else {self._zero_block(emitter, size)}")
        return GuardedAddress(target_address, is_stored)

    def _extent(self, emitter: Emitter, site: WireSite, dim: int | str) -> str:
        if isinstance(dim, int):
            return str(dim)
        count_field = self._structs[site.struct].find(dim)
        assert count_field is not None
        assert isinstance(count_field.type, Basic)
        size = count_field.type.size
        suffix = self._order if size > 1 else ""
        address = f"{site.struct_address} + {self._offsets[site.struct][dim]}"
        extent = emitter.temp(f"as_int64(load_uint{8 * size}{suffix}({address}))")
        # Clamp a count that the record cannot hold, so that products cannot overflow.
        return emitter.temp(f"{extent} if 0 <= {extent} <= {self._length} else {self._length} + 1")

    def _zero_block(self, emitter: Emitter, size: int) -> str:
        """Return the address of the block of zeros, and let it have at least `size` bytes."""
        self._zeros = self._zeros or emitter.name("nothing")
        self._zeros_size = max(self._zeros_size, size, 8)
        return emitter.entry(self._zeros)

    def _slot(self, emitter: Emitter, address: str) -> str:
        return emitter.temp(f"as_int64(load_uint{8 * self.format.pointer_size}{self._order}({address}))")

    def _is_outside(self, slot: str, size: int = 1) -> str:
        """Return the condition that `size` bytes at a slot's target are not all inside the record.

        It cannot overflow, since `length - slot` is computed only for a slot between 0 and the length.
        """
        beyond = f" or {size} > {self._length} - {slot}" if size > 1 else ""
        return f"{slot} < {self._min_slot} or {slot} >= {self._length}{beyond}"

    def _trap_if(self, emitter: Emitter, condition: str) -> None:
        emitter.trap(condition, TrapKind.BAD_RECORD, 0)

    def _size(self, type_: Type) -> int:
        return slot_size(type_, self._lengths, self.format.pointer_size)

    def _refuse(self, site: WireSite) -> NoReturn:
        raise PbioError(
            "PBIO_INCOMPATIBLE_TYPE",
            f"the format's {site.found} cannot be read as {site.wanted}",
            format=self.format.name,
            field=path_to_text(site.path),
            hint=Remedies(
                Remedy("name the type that the program is to see with {readerFormat}"),
                "leave the field out of it",
                by=", or ",
            ),
        )


def unravelled(emitter: Emitter, index: str, extents: tuple[str, ...]) -> list[str]:
    """Split a flat row-major index into one index for each dimension."""
    rest = emitter.temp(index)
    indices = []
    for extent in reversed(extents[1:]):
        indices.append(emitter.temp(f"{rest} % {extent}"))
        rest = emitter.temp(f"{rest} // {extent}")
    return [rest, *reversed(indices)]


def _holds_decimals(stored: StoredArray) -> bool:
    """Say whether each mark stands for the 16 characters of a wide decimal."""
    return stored.element == CHAR and stored.dims[1:] == (16,)


def unmarked(site: WireSite, position: str) -> str:
    """Return the condition that the element at a position in memory is not null."""
    if site.marks is None:
        return ""
    address, is_stored = site.marks
    position = f"({position}) >> 4" if _holds_decimals(site.arrays[0]) else position
    unmarked = f"load_uint8({address} + ({position})) == 0"
    return f"(not ({is_stored}) or {unmarked})" if is_stored else unmarked
