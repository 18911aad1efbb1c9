"""Lets E-code read its input directly from the bytes of a record.

The compiler asks a *binding* for the code of each access. For `input.points[i].x` it calls `root`, `field`, `element`
and `field`, each of which turns a `WireSite` into the next one, and then `number` for the load. So only the fields that
a program reads are touched. A slot or count that leads outside the record traps as a bad record (`wire_record`).

The program may have been written for another type than the format has:

* A missing field reads as its default, or else as zero.
* Anything behind a null reads as zero, and so does an element beyond those that the record has.
* A missing count reads as the length of its array, however the format stores that length.
"""

from __future__ import annotations

from dataclasses import replace

from ecode.defaults import Stored, find_counted_bytes, stored_default
from ecode.semantics.arithmetic import plain
from ecode.support.remedies import Remedies, Remedy
from ecode.typed_to_numba.emitter import Emitter
from ecode.typed_to_numba.fitting import fitted
from ecode.typed_to_numba.numbers import byte_of, constant
from ecode.types import (
    CHAR,
    INT64,
    STRING,
    Array,
    Basic,
    Field,
    Kind,
    Pointer,
    Ref,
    Type,
)
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns.decode.plan import number_at
from pbio_spark.engine.columns.programs.wire_record import (
    GuardedAddress,
    StoredArray,
    WireRecord,
    WireSite,
    unmarked,
    unravelled,
)
from pbio_spark.formats.arrow.names import Path, dims_of, struct_to_counts


class WireBinding(WireRecord):
    """Binds a parameter of a program to the records of one format.

    The table needs the entries `starts` and `ends`: for each event the addresses of the record's first byte after its
    header, and of the byte after its last.

    Args:
        format_: the format of the records.
        record: the type that the program was written for.
        names: which field a name means.
    """

    def _check_symbols(self, wanted: Field, found: Field, path: Path) -> None:
        """Refuse an enumeration that the program and the format number differently, since programs see numbers."""
        numbers = dict(wanted.notes.symbols)
        names = {number: name for name, number in wanted.notes.symbols}
        for name, number in found.notes.symbols:
            if numbers.get(name, number) != number or names.get(number, name) != name:
                raise PbioError(
                    "PBIO_INCOMPATIBLE_TYPE",
                    f"the program's numbers of the enumeration are not the format's, where {name!r} is {number}",
                    format=self.format.name,
                    field=path_to_text(path),
                    hint=Remedies(
                        "compare the column's names in Spark",
                        Remedy("read this version by itself with {formatId}"),
                        by=", or ",
                    ),
                )

    def field(self, emitter: Emitter, site: WireSite, field: Field) -> WireSite:
        """Step into a field, which is stored, or is the count of a stored array, or is missing."""
        if isinstance(site.wanted, Ref):
            # The program may know structures by other names, where two parameters have one of the same name.
            field = self._wanted[site.wanted.name].find(field.name) or field
        path = (*site.path, field.name)
        if not isinstance(site.found, Ref):
            # A missing structure is null, so the defaults of its fields do not apply.
            return _missing(field.type, path, None if site.found is None else stored_default(field))
        struct = self._structs[site.found.name]
        found = self.names.find(struct, field.name, path)
        if found is not None:
            self._check_symbols(field, found, path)
            return self._stored_field(emitter, site, field, found)
        dim = self._stored_dimension(site, field.name)
        if isinstance(dim, str):
            count_field = struct.find(dim)
            assert count_field is not None
            return self._value(emitter, self._member(site, field, count_field))
        array = find_counted_bytes(self._wanted[site.wanted.name], field) if isinstance(site.wanted, Ref) else None
        if dim is None and array is not None and isinstance(text := stored_default(array), bytes):
            dim = len(text)
        return _missing(field.type, path, stored_default(field) if dim is None else dim)

    def _member(self, parent: WireSite, wanted: Field, found: Field) -> WireSite:
        """Return the site at the offset of a stored field, before any null bit or slot is looked at."""
        assert isinstance(parent.found, Ref)
        struct = parent.found.name
        address = f"{parent.address} + {self._offsets[struct][found.name]}"
        return WireSite(wanted.type, found.type, address, struct, parent.address, (*parent.path, wanted.name))

    def _stored_field(self, emitter: Emitter, parent: WireSite, wanted: Field, found: Field) -> WireSite:
        site = self._member(parent, wanted, found)
        if found.notes.null_bit is not None:
            site = self._unless_null(emitter, site, found.notes.null_bit)
        if not isinstance(wanted.type, Array):
            return self._value(emitter, site)
        site = self._array(emitter, site)
        if found.notes.null_items is not None and len(site.arrays) == 1:
            site = replace(site, marks=self._marks(emitter, site, found.notes.null_items))
        return replace(site, extents=self._program_extents(emitter, parent, site))

    def element(self, emitter: Emitter, site: WireSite, array: Array, index: str) -> WireSite:
        """Step into the element of an array with a flat row-major index."""
        wanted = site.wanted.element if isinstance(site.wanted, Array) else array.element
        if not site.arrays:
            return replace(_missing(wanted, site.path, site.default), address=index)  # an offset into the default
        if site.extents or len(site.arrays) > 1:
            address, is_stored = self._element_within(emitter, site, index)
        else:
            (stored,) = site.arrays
            if self.format.column_major and len(stored.extents) > 1:
                index = self._transposed(emitter, stored.extents, index)
            is_number = isinstance(stored.element, Basic) and plain(stored.element) is not None
            if is_number and site.is_stored and site.marks is None:
                return self._number_at(emitter, site, stored, wanted, index)
            is_stored = " and ".join(filter(None, (site.is_stored, unmarked(site, index))))
            address = self._element_address(emitter, stored, site.address, index, is_stored)
        element = WireSite(wanted, site.arrays[-1].element, address, site.struct, site.struct_address, site.path)
        if site.marks or (len(site.arrays) > 1 if wanted == CHAR else site.extents):
            element = replace(element, is_present=is_stored)
        return self._value(emitter, element)

    def _number_at(self, emitter: Emitter, site: WireSite, stored: StoredArray, wanted: Type, index: str) -> WireSite:
        """Step into a number of an array that may be null.

        The load is guarded, and not redirected to zeros. The address then moves with the index, so LLVM vectorises
        loops.
        """
        element = self._value(
            emitter, WireSite(wanted, stored.element, "0", site.struct, site.struct_address, site.path)
        )
        address = f"{site.address} + {self._size(stored.element)} * ({index})"
        return replace(element, address=address, load_guard=site.is_stored)

    def elements(self, emitter: Emitter, site: WireSite) -> str | None:
        """Return the address of an array whose bytes are exactly what the program expects, or else None."""
        if len(site.arrays) != 1 or site.extents or site.marks or not isinstance(site.wanted, Array):
            return None
        (stored,) = site.arrays
        element = stored.element
        wanted = site.wanted.element
        is_transposed = self.format.column_major and len(stored.extents) > 1
        if not (isinstance(element, Basic) and isinstance(wanted, Basic)) or is_transposed:
            return None
        is_same = element == wanted and plain(element) is not None and element.kind is not Kind.BOOLEAN
        if not is_same or number_at(self.format, element, 0).order != "":
            return None
        return f"({site.address} if {site.is_stored} else 0)" if site.is_stored else site.address

    def target(self, emitter: Emitter, site: WireSite) -> WireSite:
        """Step through a pointer of the program's type. The format may store the value inline."""
        assert isinstance(site.wanted, Pointer)
        site = replace(site, wanted=site.wanted.target)
        if not isinstance(site.found, Pointer):
            return site if site.found is None else self._value(emitter, site)
        address, is_stored = self._follow(emitter, site.address, site.found.target)
        site = replace(site, found=site.found.target, address=address, is_stored=is_stored, is_present=is_stored)
        return self._array(emitter, site) if isinstance(site.wanted, Array) else self._value(emitter, site)

    def present(self, emitter: Emitter, site: WireSite) -> str:
        """Return the condition that a value is not null."""
        match site.found:
            case None:
                return "False" if site.default is None else "True"
            case Pointer() | Basic(Kind.STRING):
                return f"{self._slot(emitter, site.address)} != 0"
        return site.is_present or "True"

    def number(self, emitter: Emitter, site: WireSite, type_: Basic) -> str:
        """Return the expression that loads a number and converts it to the program's type."""
        found = site.found
        wanted = plain(type_)
        assert wanted is not None
        if isinstance(site.default, bytes):
            return byte_of(self._address_of(emitter, site.default), len(site.default), site.address)
        if not isinstance(found, Basic):
            return _default(site.default, wanted)
        load = number_at(self.format, found, 0)
        kind = found.kind
        if kind is Kind.BOOLEAN:
            is_true = f"load_{load.type}{load.order}({site.address}) != 0"
            guard = f"{site.load_guard} and " if site.load_guard else ""
            text = f"(1 if {guard}{is_true} else 0)"
            return text if wanted.kind is not Kind.FLOAT else f"as_{wanted}{text}"
        # A character or an enumeration has a sign where the program sees it as one, and none as a number.
        has_sign = kind is Kind.INTEGER or (kind in (Kind.CHAR, Kind.ENUMERATION) and type_.kind is kind)
        number = found if kind is Kind.FLOAT else Basic(Kind.INTEGER if has_sign else Kind.UNSIGNED, found.size)
        text = f"load_{number}{load.order}({site.address})"
        if kind is not Kind.FLOAT:
            text = f"as_int64({text})"
        if site.load_guard:
            text = f"({text} if {site.load_guard} else {constant(0, number if kind is Kind.FLOAT else INT64)})"
        return fitted(emitter, text, number, wanted, path_to_text(site.path))

    def string(self, emitter: Emitter, site: WireSite) -> tuple[str, str]:
        """Return the address and the length of a default, of an array of characters or of a C string."""
        if site.found is None:
            if not isinstance(site.default, bytes):
                return "0", "0"
            return self._address_of(emitter, site.default), str(len(site.default))
        if site.arrays:
            (extent,) = site.arrays[0].extents
            max_size = f"{extent} if {site.is_stored} else 0" if site.is_stored else extent
            size = emitter.temp(f"find_zero({site.address}, {max_size})")
            is_present = self.present(emitter, site)
            return (site.address if is_present == "True" else f"({site.address} if {is_present} else 0)"), size
        slot = self._slot(emitter, site.address)
        self._trap_if(emitter, f"{slot} != 0 and ({self._is_outside(slot)})")
        max_size = emitter.temp(f"{self._length} - {slot} if {slot} != 0 else 0")
        size = emitter.temp(f"find_zero({self._start} + {slot}, {max_size})")
        self._trap_if(emitter, f"{slot} != 0 and {size} == {max_size}")
        return emitter.temp(f"{self._start} + {slot} if {slot} != 0 else 0"), size

    def _address_of(self, emitter: Emitter, default: bytes) -> str:
        entry = next((name for name, known in self._texts.items() if known == default), None)
        if entry is None:
            entry = emitter.name("default_text")
            self._texts[entry] = default
        return emitter.entry(entry)

    # Reconciling the stored type with the program's

    def _value(self, emitter: Emitter, site: WireSite) -> WireSite:
        """Follow the pointers that only the format has, and check that the program can read the value there."""
        while isinstance(site.found, Pointer) and not isinstance(site.wanted, Pointer):
            address, is_stored = self._follow(emitter, site.address, site.found.target)
            site = replace(site, found=site.found.target, address=address, is_stored=is_stored, is_present=is_stored)
        found = _final_target(site.found)
        wanted = _final_target(site.wanted)
        if wanted == STRING and found == site.found and _is_text(found):
            assert isinstance(found, Array)
            chars = self._array(emitter, replace(site, wanted=Array(CHAR, found.dims)))
            return replace(chars, wanted=STRING)
        if not (isinstance(wanted, Array) or _is_readable(found, wanted)):
            self._refuse(site)
        return replace(site, address=emitter.temp(site.address))

    def _array(self, emitter: Emitter, site: WireSite) -> WireSite:
        """Follow pointers and slots to the elements of an array, and load its extents."""
        found = site.found
        address = site.address
        is_stored = site.is_stored
        while isinstance(found, Pointer):
            address, is_stored = self._follow(emitter, address, found.target)
            found = found.target
        is_present = is_stored
        arrays = self._stored_arrays(emitter, replace(site, found=found))
        if arrays[0].is_dynamic:
            address, is_stored = self._follow_array(emitter, address, arrays[0])
            # An empty array has no bytes to point to.
            is_stored_or_empty = " or ".join((is_stored, *(f"{extent} == 0" for extent in arrays[0].extents)))
            is_present = f"{is_present} and ({is_stored_or_empty})" if is_present else f"({is_stored_or_empty})"
        return replace(
            site, found=found, address=emitter.temp(address), is_stored=is_stored, is_present=is_present, arrays=arrays
        )

    def _stored_arrays(self, emitter: Emitter, site: WireSite) -> tuple[StoredArray, ...]:
        """List the nested arrays of the format that have the dimensions of the program's array."""
        assert isinstance(site.wanted, Array)
        arrays: list[StoredArray] = []
        type_ = site.found
        dims_left = len(site.wanted.dims)
        while dims_left > 0:
            while isinstance(type_, Pointer):
                type_ = type_.target
            if not isinstance(type_, Array) or len(type_.dims) > dims_left:
                self._refuse(site)
            extents = tuple(self._extent(emitter, site, dim) for dim in type_.dims)
            arrays.append(StoredArray(type_.element, type_.dims, extents, type_.is_dynamic))
            dims_left -= len(type_.dims)
            type_ = type_.element
        return tuple(arrays)

    def _program_extents(self, emitter: Emitter, record: WireSite, site: WireSite) -> tuple[str, ...]:
        """Return the extents that the program sees, or () if they are those of a single stored array."""
        assert isinstance(record.found, Ref)
        assert isinstance(record.wanted, Ref)
        assert isinstance(site.wanted, Array)
        struct = self._structs[record.found.name]
        wanted = self._wanted[record.wanted.name]
        # Nested arrays need the counts without clamping, since the program computes its flat index from them.
        extents = []
        is_same = True
        found = [pair for stored in site.arrays for pair in zip(stored.dims, stored.extents, strict=True)]
        for dim, (stored_dim, extent) in zip(site.wanted.dims, found, strict=True):
            program_dim: int | str | None = dim
            if isinstance(dim, str):
                count_field = self.names.find(struct, dim, (*record.path, dim))
                program_dim = count_field.name if count_field is not None else self._stored_dimension(record, dim)
            is_same = is_same and program_dim == stored_dim
            if program_dim == stored_dim and len(site.arrays) == 1:
                extents.append(extent)
            elif isinstance(dim, int):
                extents.append(str(dim))
            else:
                size = wanted.find(dim)
                assert size is not None
                assert isinstance(size.type, Basic)
                extents.append(emitter.temp(self.number(emitter, self.field(emitter, record, size), size.type)))
        return () if is_same and len(site.arrays) == 1 else tuple(extents)

    def _stored_dimension(self, site: WireSite, name: str) -> int | str | None:
        """Find the count field or the constant length that the format has for the program's count `name`."""
        assert isinstance(site.found, Ref)
        assert isinstance(site.wanted, Ref)
        arrays = struct_to_counts(self._wanted[site.wanted.name]).get(name, ())
        counted = self.names.counted(self._structs[site.found.name], arrays, (*site.path, name))
        return None if counted is None else dims_of(counted[0].type)[counted[1]]

    # Elements

    def _element_within(self, emitter: Emitter, site: WireSite, index: str) -> GuardedAddress:
        """Locate an element if the stored arrays are nested, or have other extents than the program's.

        The flat index is split by the program's extents, and each part is checked against the stored extent.
        """
        extents = site.extents or tuple(extent for stored in site.arrays for extent in stored.extents)
        indices = unravelled(emitter, index, extents)
        address = site.address
        is_stored = site.is_stored
        for depth, stored in enumerate(site.arrays):
            if depth:
                type_ = site.arrays[depth - 1].element
                is_stored = ""
                while isinstance(type_, Pointer):
                    address, is_stored = self._follow(emitter, address, type_.target)
                    type_ = type_.target
                if stored.is_dynamic:
                    address, is_stored = self._follow_array(emitter, address, stored)
                address = emitter.temp(address)
            array_indices = indices[: len(stored.extents)]
            indices = indices[len(stored.extents) :]
            # An index can be negative if the program's extents are so large that the flat index has overflowed.
            inside = [f"0 <= {i} < {extent}" for i, extent in zip(array_indices, stored.extents, strict=True)]
            is_stored = " and ".join([is_stored, *inside] if is_stored else inside)
            order = reversed(range(len(array_indices))) if self.format.column_major else range(len(array_indices))
            position = ""
            for axis in order:
                position = (
                    f"({position}) * {stored.extents[axis]} + {array_indices[axis]}"
                    if position
                    else array_indices[axis]
                )
            is_stored = " and ".join(filter(None, (is_stored, unmarked(site, position))))
            address = self._element_address(emitter, stored, address, position, is_stored)
        return GuardedAddress(address, is_stored)


def _missing(wanted: Type, path: Path, default: Stored = None) -> WireSite:
    """Return the site of a value that the format lacks."""
    return WireSite(wanted, found=None, address="0", struct="", struct_address="0", path=path, default=default)


def _final_target(type_: Type | None) -> Type | None:
    """Return the type behind any pointers."""
    while isinstance(type_, Pointer):
        type_ = type_.target
    return type_


def _is_text(type_: Type | None) -> bool:
    return isinstance(type_, Array) and type_.element == CHAR and len(type_.dims) == 1


def _is_readable(found: Type | None, wanted: Type | None) -> bool:
    """Say whether a program can read a stored type as the type that it wants. A float is never an integer."""
    if not isinstance(found, Basic) or not isinstance(wanted, Basic):
        return type(found) is type(wanted) or (wanted == STRING and _is_text(found))
    if found.kind is wanted.kind:
        return plain(found) is not None or plain(wanted) is None
    if Kind.STRING in (found.kind, wanted.kind) or found.kind is Kind.FLOAT:
        return False
    return wanted.kind in (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT)


def _default(default: Stored, wanted: Basic) -> str:
    return constant(default if isinstance(default, int | float) else 0, wanted)
