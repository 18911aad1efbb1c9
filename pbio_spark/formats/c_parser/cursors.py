"""A translation unit -> its structs as plain values. Every size and offset is the compiler's."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Literal

from clang import cindex
from clang.cindex import Cursor, TranslationUnit

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c_parser.compiler import (
    RECORDS,
    ClangType,
    Compilation,
    declarations_in,
    defined_record,
    kind_of,
)
from pbio_spark.formats.c_parser.counted_by import find_counted_by
from pbio_spark.formats.c_parser.declarations import CField, CRecord, CType, Declared
from pbio_spark.formats.c_parser.targets import AVR
from pbio_spark.formats.c_parser.units import any_unit_at, brackets_at, period_to_unit, unit_at

_PACK = re.compile(rb"^\s*#\s*pragma\s+pack\b", re.MULTILINE)
_OF_LIBRARY = re.compile(r"(?:const |volatile )*std::(?:__\w+::)?(?:(array|chrono::duration|chrono::time_point)<)?")
"""Each C++ library has its own members in its classes; only these, which have one member, are the same in all."""
_NO_STRUCT = re.compile(r"std::(?:__\w+::)?(chrono::|(basic_)?string_view)")
"""An alias of a time or a text is not the struct that a header is about."""
_UNSIGNED = ("CHAR16", "CHAR32")


def struct_names(unit: TranslationUnit, is_cpp: bool) -> dict[str, Cursor]:
    """The structs and unions that a unit defines, valid or not, by their spellings in a program; typedefs first."""
    typedefs: dict[str, Cursor] = {}
    tags: dict[str, Cursor] = {}
    waiting = list(declarations_in(unit.cursor))
    for prefix, one in waiting:  # grows: a struct may define others
        kind = kind_of(one)
        if kind in ("TYPEDEF_DECL", "TYPE_ALIAS_DECL"):
            meant = one.type.get_canonical()
            is_defined = kind_of(meant) == "RECORD" and meant.get_declaration().is_definition()
            if is_defined or (one.type.get_size() < 0 and defined_record(one) is not None):
                typedefs[prefix + one.spelling] = one
        elif kind in RECORDS and one.is_definition():
            inner = f"{prefix}{one.spelling}::" if is_cpp else ""
            waiting += ((inner, member) for member in one.get_children())
            if not one.is_anonymous():
                tags[f"{kind.removesuffix('_DECL').lower()} {prefix}{one.spelling}"] = one
    return typedefs | tags


class Structs:
    """The structs of a compilation.

    Attributes:
        declared: by their spellings.
        direct: the spellings of those in the header itself.
    """

    def __init__(self, compilation: Compilation) -> None:
        self._compilation = compilation
        self._records: dict[tuple[int, str], CRecord] = {}
        self.declared: dict[str, Declared] = {}
        self.direct: set[str] = set()
        for spelling, one in struct_names(compilation.unit, compilation.setting.is_cpp).items():
            meant, file = one.type.get_canonical(), one.location.file.name
            if kind_of(meant) == "RECORD" and meant.get_size() >= 0:
                self.declared[spelling] = Declared(
                    one.spelling, spelling, self._record(meant), compilation.is_own(file)
                )
                if file == compilation.main and not _NO_STRUCT.match(meant.spelling):
                    self.direct.add(spelling)

    def _record(self, type_: ClangType) -> CRecord:
        declaration = type_.get_declaration()
        key = declaration.hash, declaration.type.spelling
        if key not in self._records:
            members, bases = list(type_.get_fields()), _parts(declaration, "CXX_BASE_SPECIFIER")
            refusal = next(self._refusals(declaration, members, bases), None)
            place = self._compilation.place_of(declaration)
            inherited = [CField("", self._type(base.type), 0, 0, None, place) for base in bases]
            fields = (*inherited, *map(self._field, members))
            digest = hash((type_.get_size(), *((one.name, one.bit, one.width, _digest(one.type)) for one in fields)))
            name, is_union = "" if declaration.is_anonymous() else declaration.spelling, _is_union(declaration)
            self._records[key] = CRecord(name, is_union, type_.get_size(), fields, place, digest, refusal)
        return self._records[key]

    def _field(self, member: Cursor) -> CField:
        start, end = member.extent.start, member.extent.end
        # Clang's own rules would give some comments to the neighbours of their member.
        unit = unit_at(self._compilation.text_of(end.file.name), start.offset, end.offset) if end.file else None
        name = "" if "(" in member.spelling else member.spelling  # libclang describes an anonymous member
        width = member.get_bitfield_width() if member.is_bitfield() else 0
        place = self._compilation.place_of(member)
        typedefs = list(_list_typedefs(member.type))
        any_unit = next(filter(None, (self._any_unit(member), unit, *map(self._any_unit, typedefs))), None)
        order = _find_byte_order(typedefs)
        type_ = self._type(member.type)
        if type_.unit is not None:
            unit = any_unit = type_.unit
        counted_by = find_counted_by(member, self._compilation) if type_.is_flexible else None
        brackets = tuple(text for one in (member, *typedefs) for text in self._list_brackets(one))
        bit = member.get_field_offsetof()
        names = tuple(typedef.spelling for typedef in typedefs)
        return CField(name, type_, bit, width, unit, place, any_unit, order, counted_by, brackets, names)

    def _list_brackets(self, declaration: Cursor) -> list[str]:
        start, end = declaration.extent.start, declaration.extent.end
        if end.file is None or not self._compilation.is_own(end.file.name):
            return []
        return brackets_at(self._compilation.text_of(end.file.name), start.offset, end.offset)

    def _any_unit(self, declaration: Cursor) -> str | None:
        start, end = declaration.extent.start, declaration.extent.end
        if end.file is None or not self._compilation.is_own(end.file.name):
            return None
        return any_unit_at(self._compilation.text_of(end.file.name), start.offset, end.offset)

    def _type(self, type_: ClangType) -> CType:
        type_ = type_.get_canonical()
        plain = CType(kind_of(type_), type_.spelling, type_.get_size())
        match plain.kind:
            case "CONSTANTARRAY" | "INCOMPLETEARRAY":
                count = type_.element_count if plain.kind == "CONSTANTARRAY" else 0
                element = self._type(type_.element_type)
                return replace(plain, element=element, count=count, unit=element.unit)
            case "ENUM":
                enum = type_.get_declaration()
                constants = tuple((one.spelling, one.enum_value) for one in _parts(enum, "ENUM_CONSTANT_DECL"))
                return replace(plain, element=self._type(enum.enum_type), constants=constants)
            case "RECORD":
                if not (of_library := _OF_LIBRARY.match(plain.spelling)):
                    return replace(plain, record=self._record(type_))
                content = next(type_.get_fields(), None) if of_library[1] else None
                if content is None:
                    return plain
                if of_library[1] != "chrono::duration":
                    return self._type(content.type)
                period = type_.get_template_argument_type(1).get_canonical()
                return replace(self._type(content.type), unit=period_to_unit(period.spelling))
            case "WCHAR":
                return replace(plain, kind="INT" if plain.size == 4 else "USHORT")
        return replace(plain, kind="UINT") if plain.kind in _UNSIGNED else plain

    def _refusals(self, struct: Cursor, members: list[Cursor], bases: list[Cursor]) -> Iterator[PbioError]:
        """Of a class that is no plain struct, and of what gcc and clang lay out differently."""
        refuse = self._compilation.refuse
        if self._compilation.setting.is_cpp and (flaw := _flaw_of_class(struct, bases)):
            hint: str = Remedies(
                "name a struct of plain data", Remedy("leave this one out with {cSkipFields}"), by=", or "
            )
            yield refuse(f"{struct.spelling} is no plain struct: it has {flaw}", struct, hint)
        start, end = struct.extent.start, struct.extent.end
        if start.line < end.line and _PACK.search(
            self._compilation.text_of(start.file.name)[start.offset : end.offset]
        ):
            yield refuse("compilers disagree on #pragma pack inside a struct", struct, "move it before the struct")
        if self._compilation.source.target == AVR and (struct.type.get_align() > 1 or any(map(_aligns, members))):
            hint = "state the padding instead of an alignment, a bit field of 0 bits, or a #pragma pack of more than 1"
            yield refuse("compilers for AVR disagree on a struct that is aligned", struct, hint)
        for member in (one for one in members if one.is_bitfield()):
            if _parts(member, "ALIGNED_ATTR") or member.type.get_align() > member.type.get_size():
                reason = f"compilers disagree on the place of the aligned bit field {member.spelling}".strip()
                yield refuse(reason, member, "state the padding instead of the alignment")


def _list_typedefs(type_: ClangType) -> Iterator[Cursor]:
    """Those through which a type, or the element of an array, is declared; the nearest first."""
    if kind_of(type_) in ("CONSTANTARRAY", "INCOMPLETEARRAY"):
        yield from _list_typedefs(type_.element_type)
    elif kind_of(typedef := type_.get_declaration()) in ("TYPEDEF_DECL", "TYPE_ALIAS_DECL"):
        yield typedef
        yield from _list_typedefs(typedef.underlying_typedef_type)


def _find_byte_order(typedefs: list[Cursor]) -> Literal["little", "big"] | None:
    for typedef in typedefs:
        if match := re.fullmatch(r"__(be|le)(16|32|64)", typedef.spelling):
            return "big" if match[1] == "be" else "little"
    return None


def _flaw_of_class(struct: Cursor, bases: list[Cursor]) -> str | None:
    """What keeps the members of a class from being found. libclang has no offsets of bases, but one alone is at 0."""
    template = cindex.conf.lib.clang_getSpecializedCursorTemplate(struct)  # an instance of one has no children
    parts = [*struct.get_children(), *(() if template is None else template.get_children())]
    if any(one.is_virtual_method() for one in parts) or any(map(cindex.conf.lib.clang_isVirtualBase, bases)):
        return "virtual functions or a virtual base"
    if not bases and any(kind_of(one) == "CXX_BASE_SPECIFIER" for one in parts):
        return "a base that a template gives it"
    return "several bases" if len(bases) > 1 else None


def _parts(declaration: Cursor, kind: str) -> list[Cursor]:
    return [one for one in declaration.get_children() if kind_of(one) == kind]


def _aligns(member: Cursor) -> bool:
    return bool(_parts(member, "ALIGNED_ATTR") or (member.is_bitfield() and not member.get_bitfield_width()))


def _is_union(declaration: Cursor) -> bool:
    return kind_of(declaration) == "UNION_DECL"


def _digest(type_: CType) -> int:
    inner = type_.record.digest if type_.record else type_.element and _digest(type_.element)
    return hash((type_.kind, type_.size, type_.constants, type_.unit, inner))
