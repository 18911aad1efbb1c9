"""A declared struct -> its format. Every size and offset is the compiler's.

Members of anonymous structs and unions belong to the struct around them, as in C. A member's path is how C reaches it
from the record, without indices: `payload.gps.lat`.
"""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from math import prod
from typing import NoReturn

from ecode.semantics.layout import align
from ecode.support.remedies import Remedies, Remedy, recall_hint
from ecode.support.suggest import did_you_mean
from ecode.types import CHAR, INT32, Array, Basic, Field, Kind, Notes, Ref, Type
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.encodings import WIDE_ORDERS
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.body.opt_info import notes_to_opt_info
from pbio_spark.formats.body.struct_layout import FieldLayout, StructLayout
from pbio_spark.formats.body.type_string import BASE_TYPES, type_to_type_string
from pbio_spark.formats.c.bracket_units import list_brackets
from pbio_spark.formats.c.front_end import find_struct, header_to_source
from pbio_spark.formats.c.header import CHeader, CStruct, PlainChar
from pbio_spark.formats.c.unpacking import (
    BitField,
    ByteCopy,
    ElementCount,
    FlexibleArray,
    Nested,
    Step,
    Unpacking,
    WideText,
)
from pbio_spark.formats.c_parser.declarations import CField, CRecord, CType, Declared
from pbio_spark.formats.c_parser.process import parse_header, parse_headers
from pbio_spark.formats.format import Format
from pbio_spark.formats.layout import LARGEST_STRUCT, unused_name
from pbio_spark.formats.machine import MACHINES

_KINDS = {
    **dict.fromkeys(("CHAR_S", "SCHAR", "SHORT", "INT", "LONG", "LONGLONG"), Kind.INTEGER),
    **dict.fromkeys(("CHAR_U", "UCHAR", "USHORT", "UINT", "ULONG", "ULONGLONG"), Kind.UNSIGNED),
    **dict.fromkeys(("FLOAT", "DOUBLE", "LONGDOUBLE"), Kind.FLOAT),
    "BOOL": Kind.BOOLEAN,
}
_PLAIN_CHARS = ("CHAR_S", "CHAR_U")
_WIDE_CHARS = frozenset(("wchar_t", "char16_t", "char32_t"))
_DEEPEST = 30
_MOST_REPEATED_CHARS = 64
"""Structs that repeat each other can have millions of chars. Beyond this number, the first one stands for all."""


def header_to_declared(header: CHeader) -> Declared:
    """The declaration of a header's struct. Raises PBIO_BAD_HEADER, PBIO_MISSING_EXTRA, PBIO_PATH_NOT_FOUND."""
    return find_struct(header, parse_header(header_to_source(header)))


def header_to_format(header: CHeader, *, has_all_notes: bool = False) -> Format:
    """The format of a header's struct. Raises what `header_to_struct` and `check_chosen` raise."""
    struct = header_to_struct(header, has_all_notes=has_all_notes)
    check_chosen((*header.union_members, *header.skip_fields), [struct])
    for doubt in struct.doubts:
        report_doubt(doubt, None)
    return struct.format


def header_to_struct(header: CHeader, name: str | None = None, *, has_all_notes: bool = False) -> CStruct:
    """The struct of a header.

    Args:
        name: of the format, instead of the struct's.
        has_all_notes: whether the format also states the widths of bit fields, the constants of enums that are read as
            numbers, and the units of structs. They change no value but they do change the ID, which checkpoints and
            options name. So such a format only serves to compare headers.

    Raises PBIO_BAD_HEADER, PBIO_UNSUPPORTED_TYPE, PBIO_RECORD_TOO_LARGE, PBIO_MISSING_EXTRA.
    """
    chosen = header_to_declared(header)
    own, declared = chosen.name, chosen.record
    if declared.size > LARGEST_STRUCT:
        reason = f"{own} takes {declared.size:,} bytes, and {LARGEST_STRUCT:,} are allowed"
        raise PbioError("PBIO_RECORD_TOO_LARGE", reason, file=header.name, hint="name the struct of one record")
    walk = _Walk(header, name or own, declared, has_all_notes)
    top = walk.struct(declared, "")
    if top is None:
        raise PbioError("PBIO_BAD_HEADER", f"{own} has no member to read", file=header.name, hint="name another struct")
    layouts = (replace(top.layout, name=name or own), *walk.layouts.values())
    form = Format.from_structs(layouts, header.machine)
    size = declared.size if top.unpacking is None else top.unpacking.size
    struct = CStruct(form, size, top.unpacking, frozenset(walk.chosen), tuple(walk.paths), own, top.flexible)
    warning = chosen.warning
    doubts = (
        ()
        if warning is None
        else (Doubt(DoubtKind.COMMENT_SWALLOWS_MEMBER, warning.reason, recall_hint(warning) or ""),)
    )
    members = ((path, None if is_irregular else find_member(declared, path)) for path, is_irregular in walk.plain_chars)
    chars = tuple(PlainChar(path, None if member is None else member.bit // 8) for path, member in members)
    struct = replace(struct, plain_chars=chars, doubts=doubts, spelling=chosen.spelling)
    return _with_count(replace(struct, brackets=list_brackets(declared)), declared, header)


def _with_count(struct: CStruct, declared: CRecord, header: CHeader) -> CStruct:
    """Give the flexible array the member that its `counted_by` names. That member need not be read as a column."""
    array = declared.fields[-1]
    if struct.flexible is None or array.counted_by is None:
        return struct
    count = find_member(declared, array.counted_by)
    kind = count and _KINDS.get(count.type.kind)
    if count is None or kind not in (Kind.INTEGER, Kind.UNSIGNED):
        reason = (
            f"{array.name} of {struct.name} takes the rest of its record, since counted_by({array.counted_by[:80]}) "
            "names no integer member"
        )
        hint = "name the member that holds the number of elements, or remove counted_by"
        return replace(struct, doubts=(*struct.doubts, Doubt(DoubtKind.COUNTED_BY_NO_INTEGER, reason, hint)))
    bits = BitField(count.bit, count.width or 8 * count.type.size, 0, 8, kind is Kind.INTEGER)
    order = count.order if count.order and not count.width else header.machine.byte_order
    return replace(struct, flexible=replace(struct.flexible, counted_by=ElementCount(array.counted_by, bits, order)))


def find_member(declared: CRecord, path: str) -> CField | None:
    """Return the member at a path such as `head.size`, with its offset from the start of the struct."""
    name, _, rest = path.partition(".")
    for field in declared.fields:
        if field.name == name.strip() and not rest:
            return field
        if field.type.record is not None and field.name in ("", name.strip()):
            inner = find_member(field.type.record, rest if field.name else path)
            if inner is not None:
                return replace(inner, bit=field.bit + inner.bit)
    return None


def check_chosen(paths: Iterable[str], structs: Sequence[CStruct]) -> None:
    """Raise PBIO_BAD_HEADER for a path of `union_members` or `skip_fields` that none of the structs has."""
    for path in paths:
        if not any(path in struct.chosen for struct in structs):
            known = [one for struct in structs for one in struct.paths]
            near = did_you_mean(path, [one for one in known if one != path])
            reason = f"{structs[0].name} has no such member to choose or skip: {path[:80]!r}"
            hint = near or "write the path from the record, such as payload.gps; only members of unions can be chosen"
            raise PbioError("PBIO_BAD_HEADER", reason, hint=hint)


def other_sizes(header: CHeader) -> Iterator[tuple[str, int]]:
    """The size of the struct if it were packed, and on each machine, with words that say which."""
    tried = {"packed": header_to_source(header, "-fpack-struct=1")}
    for name, machine in MACHINES.items():
        if machine.flags:
            tried[Remedy("{machine}={}", name)] = header_to_source(replace(header, machine=machine))
    try:
        results = parse_headers(list(tried.values()))
    except PbioError:  # all of them together take too long
        return
    for words, declarations in zip(tried, results, strict=True):
        try:
            yield words, find_struct(header, declarations).record.size
        except PbioError:  # the header asserts its layout
            continue


@dataclass(frozen=True, slots=True)
class _Laid:
    """The layout of a struct in the format, and the steps to it."""

    layout: StructLayout
    unpacking: Unpacking | None
    flexible: FlexibleArray | None = None


@dataclass(frozen=True, slots=True)
class _Member:
    """A member that is read.

    Attributes:
        bit: its offset in the struct, in bits.
        size: of one element in the format, in bytes.
        count: of its elements; 0 for a flexible array.
        width: of a bit field; 0 for other members.
        unpacking: of an element that is a struct.
        text: of an array of wide characters that becomes text, without offsets. In a flexible array it describes one
            row, or has no units if the array itself is the text.
    """

    field: Field
    bit: int
    size: int
    count: int
    width: int
    unpacking: Unpacking | None
    text: WideText | None = None


class _Walk:
    """One walk over a struct and those in it."""

    def __init__(self, header: CHeader, name: str, top: CRecord, has_all_notes: bool) -> None:
        self.layouts: dict[str, StructLayout] = {}
        """The inner structs, by their names in the format."""
        self.chosen: set[str] = set()
        self.paths: list[str] = []
        self.plain_chars: list[tuple[str, bool]] = []
        """Their paths, each with whether it stands for more or less than one byte."""
        self._header = header
        self._name = name
        self._top = top
        self._has_all_notes = has_all_notes
        self._laid: dict[tuple[CRecord, str], _Laid | None] = {}
        self._chars: dict[tuple[CRecord, str], list[tuple[str, bool]]] = {}

    def struct(self, declared: CRecord, prefix: str) -> _Laid | None:
        """The layout, without a name, of a struct whose members' paths have a prefix; None if none of them is read."""
        is_special = any(path.startswith(prefix) for path in (*self._header.union_members, *self._header.skip_fields))
        key = declared, prefix if is_special else ""
        if key in self._laid:  # its members are not walked again
            self.plain_chars += [(prefix + path, is_irregular) for path, is_irregular in self._chars[key]]
        else:
            known = len(self.plain_chars)
            members = list(self._members(declared, prefix, 0, is_named=bool(prefix)))
            chars = [(path.removeprefix(prefix), is_irregular) for path, is_irregular in self.plain_chars[known:]]
            self._chars[key] = chars if len(chars) <= _MOST_REPEATED_CHARS else [(chars[0][0], True)]
            if members and not members[-1].count:
                self._laid[key] = _lay_out_flexible(members, self._header.machine.pointer_size)
            else:
                self._laid[key] = _lay_out(members, declared.size) if members else None
        return self._laid[key]

    def _members(self, declared: CRecord, prefix: str, base: int, *, is_named: bool = False) -> Iterator[_Member]:
        if declared.refusal is not None:
            raise copy.copy(declared.refusal)
        for field in self._of_union(declared, prefix, is_named) if declared.is_union else declared.fields:
            bit, path = base + field.bit, prefix + field.name
            if not field.name and field.type.record is not None:
                yield from self._members(field.type.record, prefix, bit)
            elif path in self._header.skip_fields:
                self.chosen.add(path)
            elif field.name:  # else it is a bit field that only pads
                self.paths.append(path)
                if (member := self._member(field, path, bit)) is not None:
                    yield member

    def _of_union(self, declared: CRecord, prefix: str, is_named: bool) -> list[CField]:
        """The chosen members of a union. A union that has one member left needs no choice."""
        header, fields = self._header, declared.fields
        paths = [[prefix + name for name in _names(field)] for field in fields]
        every = [path for of_field in paths for path in of_field]
        self.paths += every
        self.chosen.update(set(every).intersection(header.skip_fields))
        left = [(field, own) for field, own in zip(fields, paths, strict=True) if set(own) - set(header.skip_fields)]
        named = {
            said: path for said in header.union_members for path in every if said == path or said.startswith(path + ".")
        }
        self.chosen.update(said for said, path in named.items() if said == path)
        if named or len(left) <= 1:
            return [field for field, own in left if not named or set(own).intersection(named.values())]
        what = f"{prefix[:-1]} is a union" if is_named else "there is a union"
        raise PbioError(
            "PBIO_UNSUPPORTED_TYPE",
            f"{what} of {', '.join(every[:12])}, and a record does not say which it holds",
            file=declared.place,
            format=self._name,
            field=f"$.{prefix[:-1]}" if prefix else None,
            hint=Remedies(
                Remedy("choose with {cUnionMembers}, such as {}", left[0][1][0]),
                Remedy("leave it out with {cSkipFields}: {}", prefix[:-1] if is_named else ",".join(every)),
                by="; or ",
            ),
        )

    def _member(self, field: CField, path: str, bit: int) -> _Member | None:
        declared, dims = field.type, list[int]()
        if declared.element is not None and self._is_flexible(field, path):
            declared, dims = declared.element, [0]
        while declared.element is not None and declared.count:
            dims.append(declared.count)
            declared = declared.element
        element: Type
        text = None
        size, unpacking, notes = declared.size, None, Notes(units=field.any_unit if self._has_all_notes else field.unit)
        if declared.record is not None:
            if path.count(".") >= _DEEPEST:
                self._refuse(field, path, f"nested more than {_DEEPEST} deep")
            if (inner := self.struct(declared.record, path + ".")) is None:
                return None
            element = Ref(self._named(inner.layout, declared.record.name or field.name))
            size, unpacking = inner.layout.record_length, inner.unpacking
            notes = notes if self._has_all_notes else Notes()
        elif declared.kind == "ENUM":
            element, symbols = self._enumeration(declared, field, path)
            notes = replace(notes, symbols=symbols)
        elif dims and declared.kind in _PLAIN_CHARS:
            element = CHAR
        elif dims and self._is_wide_text(declared, field, path):
            text = WideText(0, 0, prod(filter(None, dims[:-1])), dims[-1], declared.size)
            element, size, dims[-1] = CHAR, 1, text.length
        else:
            element = self._number(declared, field, path)
            if field.order not in (None, self._header.machine.byte_order) and not field.width:
                unpacking = Unpacking(size, size, tuple(ByteCopy(at, size - 1 - at, 1) for at in range(size)))
        if element != CHAR and (declared.element or declared).kind in _PLAIN_CHARS:  # also an enum of C++ on char
            self.plain_chars.append((path, bool(dims or field.width)))
        if self._has_all_notes:
            notes = replace(notes, bits=field.width or None, constants=() if notes.symbols else declared.constants)
        extents = tuple(dim or f"{field.name}_count" for dim in dims)
        made = Field(field.name, Array(element, extents) if dims else element, notes)
        return _Member(made, bit, size, prod(dims), field.width, unpacking, text)

    def _is_wide_text(self, element: CType, field: CField, path: str) -> bool:
        """Say whether an array has wide characters, and the encoding makes text of them. Raises PBIO_BAD_OPTION."""
        encoding, order = self._header.encoding, self._header.machine.byte_order
        # These types are keywords in C++, and typedefs of integers in C.
        names = (*field.typedefs, *element.spelling.split())
        if encoding not in WIDE_ORDERS or _WIDE_CHARS.isdisjoint(names) or element.size not in (2, 4):
            return False
        if WIDE_ORDERS[encoding] not in (None, order):
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"the encoding is {encoding}, but the machine stores wide characters {order}-endian",
                format=self._name,
                field=f"$.{path}",
                hint=Remedy("give {encoding}={}, and the right {machine}", encoding[:-2]),
            )
        return True

    def _is_flexible(self, field: CField, path: str) -> bool:
        """Whether a member is `x[]` or `x[0]` at the end of a record whose length is known."""
        is_last = "." not in path and not self._top.is_union and field is self._top.fields[-1]
        return field.type.is_flexible and is_last and self._header.has_length

    def _number(self, declared: CType, field: CField, path: str) -> Basic:
        kind = declared.kind
        if kind == "POINTER":
            self._refuse(field, path, "a pointer, whose target is not in the record")
        if kind in ("CONSTANTARRAY", "INCOMPLETEARRAY"):
            self._refuse(field, path, "an array of no fixed length, which only the last member with cLength can be")
        if kind not in _KINDS or declared.size > 8:
            self._refuse(field, path, f"of type {declared.spelling}, which no column can hold")
        return Basic(_KINDS[kind], declared.size)

    def _enumeration(self, enum: CType, field: CField, path: str) -> tuple[Basic, tuple[tuple[str, int], ...]]:
        """The type and the symbols of an enum. Formats have no negative symbols: such an enum is an integer."""
        number = self._number(enum.element or enum, field, path)
        names = {value: name for name, value in reversed(enum.constants)}  # the first name of a value counts
        if self._header.enums_as == "number" or min(names, default=-1) < 0:
            return number, ()
        return Basic(Kind.ENUMERATION, number.size), tuple((names[value], value) for value in sorted(names))

    def _named(self, layout: StructLayout, wanted: str) -> str:
        """The name of an inner struct in the format; other choices of members make another struct."""
        wanted += "_t" if wanted.lower() in BASE_TYPES else ""
        taken = {name for name, known in self.layouts.items() if known != replace(layout, name=name)}
        name = unused_name(wanted, taken | {self._name})
        self.layouts[name] = replace(layout, name=name)
        return name

    def _refuse(self, field: CField, path: str, what: str) -> NoReturn:
        raise PbioError(
            "PBIO_UNSUPPORTED_TYPE",
            f"{path} is {what}",
            file=field.place,
            format=self._name,
            field=f"$.{path}",
            hint=Remedy("leave it out with {cSkipFields}: {}", path),
        )


def _names(field: CField) -> Iterator[str]:
    """The names by which C reaches a member."""
    if not field.name and field.type.record is not None:
        for inner in field.type.record.fields:
            yield from _names(inner)
    elif field.name:
        yield field.name


def _lay_out_flexible(members: Sequence[_Member], pointer_size: int) -> _Laid:
    """The other members, followed by the hidden count and the pointer of a dynamic array."""
    *fixed, last = members
    assert isinstance(last.field.type, Array)
    name = unused_name(f"{last.field.name}_count", {member.field.name for member in members})
    count, dims = Field(name, INT32, Notes(hidden=True)), (name, *last.field.type.dims[1:])
    array = replace(last.field, type=replace(last.field.type, dims=dims))
    laid = _lay_out(fixed, last.bit // 8, is_unpacked=True)
    assert laid.unpacking is not None
    at, length = laid.unpacking.length, laid.unpacking.length + 8 + pointer_size
    fields = (
        *laid.layout.fields,
        FieldLayout(name, type_to_type_string(INT32), 4, at),
        FieldLayout(array.name, type_to_type_string(array.type), last.size, at + 8),
    )
    notes = notes_to_opt_info([*(member.field for member in fixed), count, array])
    rows = prod(dim for dim in dims if isinstance(dim, int))
    inner = last.unpacking and Unpacking(
        rows * last.unpacking.size, rows * last.size, (Nested(0, 0, rows, last.unpacking),)
    )
    if (text := last.text) is not None and text.units:
        inner = Unpacking(text.count * text.size, text.count * text.length, (text,))
    flexible = FlexibleArray(inner.size if inner else rows * last.size, inner, at, at + 8)
    if text is not None and not text.units:
        flexible = replace(flexible, size=text.unit_size, is_wide_text=True)
    return _Laid(
        StructLayout("", fields, length, opt_info=notes), replace(laid.unpacking, length=align(length, 8)), flexible
    )


def _lay_out(members: Sequence[_Member], size: int, *, is_unpacked: bool = False) -> _Laid:
    """Members where they are if a format can say that, and otherwise one after the other."""
    overlap = (a.bit + 8 * a.size * a.count > b.bit for a, b in pairwise(members))
    offsets, length, unpacking = [member.bit // 8 for member in members], size, None
    if is_unpacked or any(member.width or member.unpacking or member.text for member in members) or any(overlap):
        offsets, length = [], 0
        for member in members:
            alignment = min(member.size & -member.size, 8)
            offsets.append(align(length, alignment))
            length = offsets[-1] + member.size * member.count
        length = align(length, 8)
        unpacking = Unpacking(size, length, _steps(members, offsets))
    fields = tuple(
        FieldLayout(member.field.name, type_to_type_string(member.field.type), member.size, offset)
        for member, offset in zip(members, offsets, strict=True)
    )
    notes = notes_to_opt_info([member.field for member in members])
    return _Laid(StructLayout("", fields, length, opt_info=notes), unpacking)


def _steps(members: Sequence[_Member], offsets: Sequence[int]) -> tuple[Step, ...]:
    steps: list[Step] = []
    for member, target in zip(members, offsets, strict=True):
        source, size, type_ = member.bit // 8, member.size * member.count, member.field.type
        if member.width:
            is_signed = isinstance(type_, Basic) and type_.kind is Kind.INTEGER
            steps.append(BitField(member.bit, member.width, target, size, is_signed))
        elif member.text is not None:
            steps.append(replace(member.text, source=source, target=target))
        elif member.unpacking is not None:
            steps.append(Nested(source, target, member.count, member.unpacking))
        elif steps and isinstance(last := steps[-1], ByteCopy) and source - last.source == target - last.target:
            steps[-1] = replace(last, size=target + size - last.target)
        else:
            steps.append(ByteCopy(source, target, size))
    return tuple(steps)
