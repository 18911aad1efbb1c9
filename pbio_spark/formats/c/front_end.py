"""A header -> the declaration of one struct, as clang lays it out for a machine.

Clang sees a virtual file system with the header, `standard`, and the folders that the user names. No other file exists
for it, whatever an `#include` says.
"""

from __future__ import annotations

import json
import os
import re
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias

from ecode.suggest import did_you_mean
from pbio_spark.errors import PbioError
from pbio_spark.extras import require
from pbio_spark.formats.c.header import CHeader
from pbio_spark.formats.c.standard import IMPLIED, STANDARD_HEADERS, VENDOR_PACKING
from pbio_spark.formats.c.units import unit_at
from pbio_spark.formats.machine import compiler_flags

if TYPE_CHECKING:
    from clang.cindex import Cursor, Diagnostic, TranslationUnit

CType: TypeAlias = Any
"""A `clang.cindex.Type`."""

_MAIN, _STANDARD = "/<pbio>/main/<header>", "/<pbio>/include"
_FLAGS = (
    *("-xc", "-std=gnu17", "-nostdinc", "-isystem", _STANDARD, "-ferror-limit=0", "-fno-spell-checking"),
    *("-Wunknown-pragmas", "-Werror=ignored-pragmas", "-Wno-error=implicit-int"),
    *("-fgnuc-version=12", "-U__clang__"),  # headers choose their attributes by the compiler
    *("-Xclang", "-disable-pragma-debug-crash"),
)
_OWN_BYTE_ORDER = re.compile(rb"#\s*pragma\s+scalar_storage_order")
_PACK = re.compile(rb"^\s*#\s*pragma\s+pack\b", re.MULTILINE)
_PACKS = re.compile(r"pack(?!et|age)|align|pragma", re.IGNORECASE)
"""In the name of a macro that may change layouts."""
_MACRO_AS_VARIABLE = re.compile(r"__\w*(pack|align)\w*|\w*(PACK|ALIGN)\w*")
_MACRO_AS_TAG = re.compile(r"_+packed_*|[A-Z_]*PACKED_*")
_UNKNOWN_NAME = re.compile(r"unknown type name|undeclared|incomplete (\w+ )?type|never completed|return function type")
_CODE = re.compile(rb"(^[ \t]*#(?:\\\r?\n|[^\n])*|/\*.*?\*/|//[^\n]*|\s)|.", re.MULTILINE | re.DOTALL)
"""A directive, a comment or space, as group 1; or a byte of code."""
_TYPEDEF = re.compile(rb"^[ \t]*typedef\s+\w+\s*\(\s*\*[^;{}#]*", re.MULTILINE)
"""Of a pointer to a function, which has no extent if its result is of an unknown type."""
_INITIAL_VALUE = re.compile(rb"\s*=[^;]*")
"""Which the extent of a variable lacks if it is invalid."""
_TYPES = ("STRUCT_DECL", "UNION_DECL", "ENUM_DECL")
_ERROR = 3
_SHOWN = 12


def find_struct(header: CHeader, flags: Sequence[str] = ()) -> tuple[str, CType]:
    """The name and the type of the struct that a header is read for.

    Args:
        flags: more flags of the compiler.

    Raises PBIO_BAD_HEADER, PBIO_MISSING_EXTRA, PBIO_PATH_NOT_FOUND.
    """
    try:
        unit = _compiled(header, flags)
    except PbioError as error:
        unit = _compiled_with_implied(header, flags, error)
    _check_byte_order(unit, header)
    return _chosen(unit, header)


def kind_of(node: CType | Cursor) -> str:
    """The name of the kind of a type or a cursor; empty if the bindings lack it."""
    try:
        return str(node.kind.name)
    except ValueError:
        return ""


def place_of(node: Cursor | Diagnostic, header: CHeader) -> str:
    """The file and the line of a declaration or a message."""
    file = node.location.file
    if file is None:
        return header.name
    return f"{header.name if file.name == _MAIN else file.name.removeprefix(_STANDARD + '/')}:{node.location.line}"


def unit_of(field: Cursor, header: CHeader) -> str | None:
    """The unit in the comment of a member. Clang's own rules would give some comments to its neighbours."""
    start, end = field.extent.start, field.extent.end
    return unit_at(_text_of(end.file.name, header), start.offset, end.offset)


def check_portable(declared: CType, header: CHeader) -> None:
    """Raise PBIO_BAD_HEADER for a struct that gcc and clang lay out differently: a log does not say who wrote it."""
    struct = declared.get_declaration()
    start, end = struct.extent.start, struct.extent.end
    if start.line < end.line and _PACK.search(_text_of(start.file.name, header)[start.offset : end.offset]):
        reason, hint = "compilers disagree on #pragma pack inside a struct", "move it before the struct"
        raise PbioError("PBIO_BAD_HEADER", reason, file=place_of(struct, header), hint=hint)
    for field in (one for one in declared.get_fields() if one.is_bitfield()):
        attributes = map(kind_of, field.get_children())
        if "ALIGNED_ATTR" in attributes or field.type.get_align() > field.type.get_size():
            reason = f"compilers disagree on the place of the aligned bit field {field.spelling}".strip()
            hint = "state the padding instead of the alignment"
            raise PbioError("PBIO_BAD_HEADER", reason, file=place_of(field, header), hint=hint)


def _compiled_with_implied(header: CHeader, flags: Sequence[str], without: PbioError) -> TranslationUnit:
    """The header after what compilers, and the headers before it, commonly provide."""
    try:
        return _compiled(header, (*flags, *(f"-include{_STANDARD}/{name}" for name in IMPLIED)), VENDOR_PACKING)
    except PbioError as error:
        raise (without if "redefinition" in error.reason else error) from None


def _compiled(header: CHeader, flags: Sequence[str], implied: Sequence[str] = ()) -> TranslationUnit:
    """The header, compiled without an error.

    Declarations that use names from elsewhere are taken out. If the struct needs one of them, it is taken out in turn,
    and the first error is raised.

    Args:
        implied: macros for packing that the flags define.
    """
    texts, first = {_MAIN: _text_of(_MAIN, header)}, None
    unit = whole = _parse(header, flags, texts)
    while errors := [one for one in unit.diagnostics if one.severity >= _ERROR]:
        first = first or _refused(errors[0], header)
        before, extents = dict(texts), _dispensable(unit, header)
        for at in (error.location for error in errors if _is_of_unknown_name(error)):
            name = at.file.name
            text = texts.get(name) or _text_of(name, header)
            for start, end in (*extents.get(name, ()), *(found.span() for found in _TYPEDEF.finditer(text))):
                value = _INITIAL_VALUE.match(text, end)
                if start <= at.offset <= (stop := value.end() if value else end):
                    text = texts[name] = _blanked(text, start, stop)
        if texts == before:
            raise first if _is_of_unknown_name(errors[0]) else _refused(errors[0], header)
        unit = _parse(header, flags, texts)
    if first is not None and header.struct is not None:
        wanted = {one.spelling for one in whole.cursor.get_children()}.intersection(header.struct.split())
        if wanted.difference(one.spelling for one in _declared(unit).values()):
            raise first
    _check_attributes(unit, header, (*implied, *(one.partition("=")[0] for one in header.defines)))
    return unit


def _is_of_unknown_name(error: Diagnostic) -> bool:
    """Whether an error is about a missing name, other than that of a macro that may pack the structs after it."""
    is_placed = error.severity == _ERROR and error.location.file is not None
    return is_placed and bool(_UNKNOWN_NAME.search(error.spelling)) and not _PACKS.search(error.spelling)


def _dispensable(unit: TranslationUnit, header: CHeader) -> dict[str, list[tuple[int, int]]]:
    """By file, the extents of declarations. If no struct is named, one that defines a type might be the wanted one."""
    extents: dict[str, list[tuple[int, int]]] = {}
    for one in unit.cursor.get_children():
        start, end = one.extent.start, one.extent.end
        if start.file is not None and (header.struct is not None or not _defines_type(one)):
            extents.setdefault(start.file.name, []).append((start.offset, end.offset))
    return extents


def _defines_type(one: Cursor) -> bool:
    return any(kind_of(part) in _TYPES and part.is_definition() for part in (one, *one.get_children()))


def _blanked(text: bytes, start: int, end: int) -> bytes:
    """A text with spaces for the code between two offsets; its directives and comments stay."""
    code = _CODE.sub(lambda found: found[1] or b" ", text[start:end])
    return text[:start] + code + text[end:]


def _parse(header: CHeader, flags: Sequence[str], texts: Mapping[str, bytes]) -> TranslationUnit:
    cindex = require("clang.cindex", "c")
    folders = [os.path.abspath(folder) for folder in header.include_path]
    for folder in folders:
        if not os.path.isdir(folder):
            hint = "name folders on the local disk of the driver"
            raise PbioError("PBIO_PATH_NOT_FOUND", "the folder of headers does not exist", file=folder, hint=hint)
    roots = [{"type": "directory-remap", "name": folder, "external-contents": folder} for folder in folders]
    files = [*({f"{_STANDARD}/{name}": text.encode() for name, text in STANDARD_HEADERS.items()} | {**texts}).items()]
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".json") as overlay:
        json.dump({"version": 0, "fallthrough": False, "roots": roots}, overlay, ensure_ascii=False)
        overlay.flush()
        arguments = [*_FLAGS, *compiler_flags(header.machine), *flags, "-ivfsoverlay", overlay.name]
        arguments += [*(f"-I{folder}" for folder in folders), *map(_defining, header.defines)]
        try:
            skip_bodies = cindex.TranslationUnit.PARSE_SKIP_FUNCTION_BODIES
            return cindex.Index.create().parse(_MAIN, arguments, files, skip_bodies)
        except cindex.TranslationUnitLoadError:
            hint = "leave out what the struct does not need"
            raise PbioError("PBIO_BAD_HEADER", "libclang fails on the header", file=header.name, hint=hint) from None


def _defining(macro: str) -> str:
    if not re.fullmatch(r"[A-Za-z_]\w*(\([\w ,.]*\))?(=[^\0\r\n]*)?", macro, re.ASCII):
        hint = "write NAME, NAME=VALUE or NAME(x)=VALUE; with commas inside, give a JSON list"
        raise PbioError("PBIO_BAD_OPTION", f"{macro[:80]!r} defines no macro", hint=hint)
    return f"-D{macro}"


def _refused(error: Diagnostic, header: CHeader) -> PbioError:
    hint = "the header must compile as C: give macros with cDefines, and begin it with the #include lines that it needs"
    if error.spelling.endswith("file not found"):
        hint = "#include reads only the folders in cIncludePath; an empty file there stands in for a header not needed"
    elif "static assertion" in error.spelling:
        hint = "if it asserts a size, name the machine that the header is for"
    elif header.struct is None and _is_of_unknown_name(error):
        hint += "; with cStruct, other structs may use unknown names"
    return PbioError("PBIO_BAD_HEADER", error.spelling, file=place_of(error, header), hint=hint)


def _check_byte_order(unit: TranslationUnit, header: CHeader) -> None:
    """Refuse gcc's `scalar_storage_order`, which clang would ignore."""
    for warning in unit.diagnostics:
        is_meant = "scalar_storage_order" in warning.spelling
        if warning.option == "-Wunknown-pragmas" and (file := warning.location.file) is not None:
            is_meant = _OWN_BYTE_ORDER.search(_text_of(file.name, header)) is not None
        if is_meant:
            reason, hint = "scalar_storage_order is not supported", "remove it, and name a machine of that byte order"
            raise PbioError("PBIO_BAD_HEADER", reason, file=place_of(warning, header), hint=hint)


def _text_of(name: str, header: CHeader) -> bytes:
    if name == _MAIN:
        return header.text.encode("utf-8", "replace")
    if name.startswith(_STANDARD):
        return STANDARD_HEADERS[name.removeprefix(_STANDARD + "/")].encode()
    with open(name, "rb") as file:
        return file.read()


def _check_attributes(unit: TranslationUnit, header: CHeader, macros: Sequence[str]) -> None:
    """Refuse packing that would be lost without an error.

    If `PACKED` is no macro, it is a variable in `struct s {...} PACKED;` and a tag in `typedef struct PACKED {...} s;`.
    One of the `macros`, which are not the header's own, may stand where gcc ignores attributes.
    """
    for one in unit.cursor.get_children():
        is_macro = (_MACRO_AS_VARIABLE if kind_of(one) == "VAR_DECL" else _MACRO_AS_TAG).fullmatch(one.spelling)
        if is_macro and kind_of(one) != "TYPEDEF_DECL" and _defines_type(one):
            hint = f"define it with cDefines, such as {one.spelling}=__attribute__((packed))"
            reason = f"the macro {one.spelling} is not defined"
            raise PbioError("PBIO_BAD_HEADER", reason, file=place_of(one, header), hint=hint)
    for warning in unit.diagnostics:
        if warning.option == "-Wignored-attributes" and "packed" in warning.spelling:
            name = re.split(rb"\W", _text_of(warning.location.file.name, header)[warning.location.offset :], maxsplit=1)
            if (macro := name[0].decode()) in macros:
                reason = f"compilers disagree on {macro} in this place: Keil and IAR pack the struct, gcc does not"
                hint = f"for a packed struct, write `struct {macro}`; otherwise remove it"
                raise PbioError("PBIO_BAD_HEADER", reason, file=place_of(warning, header), hint=hint)


def _chosen(unit: TranslationUnit, header: CHeader) -> tuple[str, CType]:
    """The struct with the wanted name or, without one, the only struct that no other contains."""
    declared = _declared(unit)
    own = {name: one for name, one in declared.items() if not one.location.file.name.startswith(_STANDARD)}
    if header.struct is not None:
        found = declared.get(" ".join(header.struct.split())) or declared.get(f"struct {header.struct.strip()}")
        found = found or declared.get(f"union {header.struct.strip()}")
        if found is not None:
            return found.spelling, found.type.get_canonical()
        names = list(dict.fromkeys(one.spelling for one in own.values()))
        hint = did_you_mean(header.struct, names) or (f"it defines {', '.join(names[:_SHOWN])}" if names else None)
        reason = f"the header defines no struct {header.struct[:80]!r}"
        raise PbioError("PBIO_BAD_HEADER", reason, file=header.name, hint=hint)
    direct = [one for one in own.values() if one.location.file.name == _MAIN] or list(own.values())
    types = {_identity(one.type): one for one in reversed(direct)}  # a typedef is preferred to a tag
    parts = {_identity(field.type) for one in direct for field in _members(one.type)}
    outer = [one for key, one in reversed(types.items()) if key not in parts]
    if len(outer) == 1:
        return outer[0].spelling, outer[0].type.get_canonical()
    if not outer:
        hint = "give the text of a header with the definition of the struct, or its path"
        raise PbioError("PBIO_BAD_HEADER", "the header defines no struct", file=header.name, hint=hint)
    reason = f"the header defines several structs: {', '.join(one.spelling for one in outer[:_SHOWN])}"
    raise PbioError("PBIO_BAD_HEADER", reason, file=header.name, hint="name one with cStruct")


def _declared(unit: TranslationUnit) -> dict[str, Cursor]:
    """The complete structs and unions by their names in C, typedefs first."""
    typedefs: dict[str, Cursor] = {}
    tags: dict[str, Cursor] = {}
    waiting = list(unit.cursor.get_children())
    for one in waiting:  # grows: a tag inside a struct is visible outside
        kind = kind_of(one)
        if kind == "TYPEDEF_DECL" and kind_of(meant := one.type.get_canonical()) == "RECORD":
            if meant.get_size() >= 0:
                typedefs[one.spelling] = one
        elif kind in ("STRUCT_DECL", "UNION_DECL") and one.is_definition():
            waiting += one.get_children()
            if not one.is_anonymous():
                tags[f"{kind.removesuffix('_DECL').lower()} {one.spelling}"] = one
    return typedefs | tags


def _identity(type_: CType) -> int:
    """The same number for all names of a struct, and for arrays of it."""
    type_ = type_.get_canonical()
    while kind_of(type_) in ("CONSTANTARRAY", "INCOMPLETEARRAY"):
        type_ = type_.element_type.get_canonical()
    return int(type_.get_declaration().hash)


def _members(type_: CType) -> Iterator[Cursor]:
    """The members of a struct, and those of the structs without a name in it."""
    for field in type_.get_canonical().get_fields():
        yield field
        inner = field.type.get_canonical()
        while kind_of(inner) == "CONSTANTARRAY":
            inner = inner.element_type.get_canonical()
        if kind_of(inner) == "RECORD" and inner.get_declaration().is_anonymous():
            yield from _members(inner)
