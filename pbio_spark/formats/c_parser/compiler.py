"""A header -> a translation unit without errors.

Clang sees a virtual file system with the header, its folder, the folders that the user names, and `standard`; for this
machine, the system's headers too. No other file exists for it, whatever an `#include` says.
"""

from __future__ import annotations

import glob
import json
import os
import re
import sysconfig
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, TypeAlias

from clang import cindex
from clang.cindex import Cursor, Diagnostic, TranslationUnit

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c_parser.declarations import CSource
from pbio_spark.formats.c_parser.process import beyond_limits
from pbio_spark.formats.c_parser.standard import IMPLIED, STANDARD_HEADERS

ClangType: TypeAlias = Any
"""A `clang.cindex.Type`."""

RECORDS = ("STRUCT_DECL", "UNION_DECL", "CLASS_DECL")
PACKS = re.compile(r"pack(?!et|age)|align|pragma", re.IGNORECASE)
"""In the name of a macro that may change layouts."""
OWN_TARGET = sysconfig.get_config_var("MULTIARCH") or "none"
"""This machine, such as `x86_64-linux-gnu`."""

_MAIN, _STANDARD = "/<pbio>/main/<header>", "/<pbio>/include"
_FLAGS = (
    *("-nostdinc", "-ferror-limit=0", "-fno-spell-checking", "-Wunknown-pragmas", "-Werror=ignored-pragmas", "-Wundef"),
    *("-fgnuc-version=12", "-U__clang__"),  # headers choose their attributes by the compiler
    *("-D__FLOAT_WORD_ORDER__=__BYTE_ORDER__", "-D__malloc__(...)=__malloc__"),  # gcc has these, and glibc uses them
    *("-Xclang", "-disable-pragma-debug-crash"),
)
_OF_C = ("-xc", "-std=gnu17", "-Wno-error=implicit-int")
_OF_CPP = ("-xc++", "-std=gnu++20", "-Wno-register", "-Wno-narrowing")
_HEADER_SUFFIXES = (".h", ".hh", ".hpp", ".hxx", ".h++", ".inc", ".inl", ".ipp", ".tpp", ".def", ".c")
_UNKNOWN_NAME = re.compile(
    r"unknown type name|undeclared|incomplete (\w+ )?type|never completed|return function type|no \w+ named"
    r"|expected namespace name|undefined template"
)
_BEYOND_A_DECLARATION = re.compile(
    r"static assertion failed|redefinition|conflict|ambiguous|#pragma|'[\w ]*(PACK(?!ET|AGE)|ALIGN|PRAGMA|packed)\w*'"
)
_CODE = re.compile(rb"(^[ \t]*#(?:\\\r?\n|[^\n])*|/\*.*?\*/|//[^\n]*|\s)|.", re.MULTILINE | re.DOTALL)
"""A directive, a comment or space, as group 1; or a byte of code."""
_TYPEDEF = re.compile(rb"^[ \t]*typedef\s+\w+\s*\(\s*\*[^;{}#]*", re.MULTILINE)
"""Of a pointer to a function, which has no extent if its result is of an unknown type."""
_INITIAL_VALUE = re.compile(rb"\s*=[^;]*")
"""Which the extent of a variable lacks if it is invalid."""
_SPECIALISATION = re.compile(rb"\btemplate\s*<[^;{}]*?\b(?:struct|class|constexpr\s+\w+)\s+(\w+)\s*<[^;{}]*\Z")
"""The beginning of one, up to a place in its arguments. Group 1 is the name of the template."""
_TESTS_A_TYPE = re.compile(rb"void_t|decltype|typename \w+::")
_ASSERTION = re.compile(rb"\b(static_assert|\w*STATIC_ASSERT\w*)\s*\(")
_PARENTHESIS = re.compile(rb'"(?:\\.|[^"\\\n])*"|[()]')
"""Or a string, whose parentheses do not count."""
_FUNCTIONS = ("CXX_METHOD", "CONSTRUCTOR", "DESTRUCTOR", "CONVERSION_FUNCTION", "FUNCTION_TEMPLATE", "FRIEND_DECL")
_MAY_BE_DATA = re.compile(rb"\bvirtual\b|\b[A-Z_][A-Z_0-9]+\b|^[a-z_A-Z]\w*$")
"""In a function up to its name: it adds a pointer to its objects, or it may be a macro that declares members."""
_SCOPES = ("NAMESPACE", "LINKAGE_SPEC", "UNEXPOSED_DECL")
_ERROR = 3


@cache
def system_folders(is_cpp: bool) -> tuple[str, ...]:
    """Where the compilers of this machine find their libraries; none if the headers of the C library are missing."""
    folders = ["/usr/local/include", f"/usr/include/{OWN_TARGET}", "/usr/include"]
    if is_cpp and (versions := glob.glob("/usr/include/c++/[0-9]*")):
        newest = max(map(os.path.basename, versions), key=lambda version: (len(version), version))
        inside = glob.glob(f"/usr/include/c++/{newest}/*-linux*")
        folders = [f"/usr/include/c++/{newest}", f"/usr/include/{OWN_TARGET}/c++/{newest}", *inside, *folders]
    return tuple(filter(os.path.isdir, folders)) if os.path.isfile("/usr/include/features.h") else ()


@dataclass(frozen=True, slots=True)
class Setting:
    """One way to compile a header.

    Attributes:
        has_system: whether the system's headers come before the built-in ones.
        has_implied: whether the header comes after what compilers, and the headers before it, commonly provide.
    """

    source: CSource
    is_cpp: bool
    has_system: bool
    has_implied: bool


class Compilation:
    """A header, compiled without an error that concerns a layout. Declarations with unknown names are taken out.

    Args:
        flags: more flags of the compiler.
        texts: to read in place of some files.

    Attributes:
        whole: the unit before anything was taken out.
        causes: by the name of what was taken out, the error that began it.
        messages: the errors and warnings of `whole`.
        flaw: the first of those errors.
        files: that it includes from the disk.

    Raises PBIO_BAD_HEADER.
    """

    def __init__(self, setting: Setting, flags: Sequence[str] = (), texts: Mapping[str, bytes] | None = None) -> None:
        self.setting, self.source = setting, setting.source
        self.main = self.source.path or _MAIN
        self._flags = flags
        self._system = system_folders(setting.is_cpp) if setting.has_system else ()
        self._texts = {self.main: _with_newlines(self.source.text.encode("utf-8", "replace")), **(texts or {})}
        self._changed = dict(self._texts)
        self.causes: dict[str, PbioError] = {}
        self._dropped: dict[str, PbioError] = {}
        self.unit = self.whole = self._parse()
        self.files = {name for one in self.whole.get_includes() if not (name := one.include.name).startswith(_STANDARD)}
        self._check_files()
        self.messages: list[Diagnostic] = list(self.whole.diagnostics)
        self.flaw = next((self._cause_of(one) for one in self.messages if one.severity >= _ERROR), None)
        while errors := [one for one in self.unit.diagnostics if one.severity >= _ERROR]:
            if not self._take_out(errors):
                break
            self.unit = self._parse()
        if setting.is_cpp and (self.causes or self._dropped):
            self._check_namesakes()

    def text_of(self, name: str) -> bytes:
        """The text of a file, before anything was taken out."""
        if name not in self._texts:
            if name.startswith(_STANDARD):
                return STANDARD_HEADERS[name.removeprefix(_STANDARD + "/")].encode()
            with open(name, "rb") as file:
                self._texts[name] = _with_newlines(file.read())
        return self._texts[name]

    def is_own(self, name: str) -> bool:
        """Whether a file is the user's, and not one of the system or a built-in one."""
        is_named = name == self.main or _is_below(name, self.source.include_path)
        return is_named or not _is_below(name, (_STANDARD, *self._system))

    def refuse(self, reason: str, node: Cursor | Diagnostic, hint: str) -> PbioError:
        """The error about a declaration or a message."""
        return PbioError("PBIO_BAD_HEADER", reason, file=self.place_of(node), hint=hint)

    def place_of(self, node: Cursor | Diagnostic) -> str:
        """The file and the line of a declaration or a message."""
        location = node.location
        if location.file is None:
            return self.source.name
        name = location.file.name
        return f"{self.source.name if name == self.main else name.removeprefix(_STANDARD + '/')}:{location.line}"

    def _check_files(self) -> None:
        """Errors quote what they are about, and a header may lie beside files that are nobody's business."""
        for name in sorted(self.files - {self.main}):
            is_named = _is_below(name, (*self.source.include_path, *self._system))
            if not is_named and not name.lower().endswith(_HEADER_SUFFIXES):
                reason, hint = (
                    f"the included file {name} is not named like a header",
                    Remedy("add its folder to {cIncludePath}"),
                )
                raise PbioError("PBIO_BAD_HEADER", reason, file=self.source.name, hint=hint)

    def _check_namesakes(self) -> None:
        """Where a declaration was taken out of a namespace, its name must not mean one of an outer scope instead."""
        for _, one in declarations_in(self.unit.cursor):
            if one.spelling in self._dropped:
                raise self._dropped[one.spelling]
        before, after = (
            {(prefix, one.spelling) for prefix, one in declarations_in(unit.cursor) if one.spelling in self.causes}
            for unit in (self.whole, self.unit)
        )
        for prefix, name in sorted(before - after):
            if name and any(name == other and prefix.startswith(outer) for outer, other in after):
                raise self.causes[name]

    def _take_out(self, errors: Sequence[Diagnostic]) -> bool:
        """Blank the declarations with errors. Returns False if all errors are harmless, and raises if none can go."""
        for error in errors:
            if error.severity > _ERROR:  # a missing file
                raise self._cause_of(error)
        before, serious, by_file = dict(self._changed), [], self._extents()
        for error in errors:
            if not self._is_dispensable(error):
                serious.append(error)
                continue
            name, at = error.location.file.name, error.location.offset
            text = before.get(name) or self.text_of(name)
            if self.setting.is_cpp and (assertion := _find_assertion(text, at)) is not None:
                serious.append(error)
                self._changed[name] = _blanked(self._changed.get(name) or text, *assertion)
                continue
            around = [extent for extent in by_file(name) if extent[0] <= at <= extent[1]]
            if around:
                is_harmless = all(one is not None and _is_beside_data(one, at, text) for *_, one in around)
            else:  # clang has dropped the declaration, so that its uses are errors too
                is_harmless = self.setting.is_cpp and bool(_UNKNOWN_NAME.search(error.spelling))
                if alias := re.search(rb"\busing\s+(\w+)\s*=[^;]*$", text[max(at - 400, 0) : at]):
                    self._dropped.setdefault(alias[1].decode(), self._cause_of(error))
            head = _SPECIALISATION.search(text, max(at - 2000, 0), at) if self.setting.is_cpp else None
            if head is not None and all(start >= head.start() for start, *_ in around):
                would_end_all = not around and not is_harmless
                if would_end_all or _TESTS_A_TYPE.search(head[0]):
                    self._take_out_template(name, head, errors)
                    is_harmless = False
            if is_harmless:
                continue
            serious.append(error)
            for start, end, one in around:
                self._changed[name] = _blanked(self._changed.get(name) or text, start, end)
                for lost in _names_in(one) if one is not None else ():
                    self.causes.setdefault(lost, self._cause_of(error))
        if serious and self._changed == before:
            raise self._cause_of(serious[0])
        return bool(serious)

    def _take_out_template(self, file: str, head: re.Match[bytes], errors: Sequence[Diagnostic]) -> None:
        """Blank a specialisation that does not compile. Its template goes too, since it would choose wrong types."""
        name, start = head[1].decode(), head.start()
        first = next(one for one in errors if str(one.location.file) == file and one.location.offset >= start)
        self.causes.setdefault(name, self._cause_of(first))
        spans = [(file, start, _end_of_declaration(head.string, start))]
        for _, one in declarations_in(self.unit.cursor):
            if one.spelling == name:
                spans.append((one.extent.start.file.name, one.extent.start.offset, one.extent.end.offset))
        for own, *span in spans:
            self._changed[own] = _blanked(self._changed.get(own) or self.text_of(own), *span)

    def _extents(self) -> Callable[[str], list[tuple[int, int, Cursor | None]]]:
        """What gives the declarations in a file, each after its first and its last offset."""
        texts, by_file = dict(self._changed), dict[str, list[Cursor]]()
        for _, one in declarations_in(self.unit.cursor):
            if (file := one.extent.start.file) is not None:
                by_file.setdefault(file.name, []).append(one)

        @cache
        def in_file(name: str) -> list[tuple[int, int, Cursor | None]]:
            text = texts.get(name) or self.text_of(name)
            known = ((one.extent.start.offset, one.extent.end.offset, one) for one in by_file.get(name, ()))
            typedefs = ((*found.span(), None) for found in _TYPEDEF.finditer(text))
            return [(start, _end_of(text, end), one) for start, end, one in (*known, *typedefs)]

        return in_file

    def _is_dispensable(self, error: Diagnostic) -> bool:
        """Whether an error may be about a missing name, other than that of a macro that packs the structs after it."""
        if error.location.file is None:
            return False
        if self.setting.is_cpp:  # where a missing name has too many messages to list
            return not _BEYOND_A_DECLARATION.search(error.spelling)
        return bool(_UNKNOWN_NAME.search(error.spelling)) and not PACKS.search(error.spelling)

    def _cause_of(self, error: Diagnostic) -> PbioError:
        for name in re.findall(r"(\w+)'", error.spelling) if self._is_dispensable(error) else ():
            if cause := self.causes.get(name) or self._dropped.get(name):
                return cause
        hint: str = Remedy(
            "the header must compile: give macros with {cDefines}, and begin it with the #include lines that it needs"
        )
        if error.spelling.endswith("file not found"):
            hint = Remedy(
                "add its folder to {cIncludePath}; an empty file there stands in for a header that is not needed"
            )
        elif error.spelling.endswith("in namespace 'std'"):
            hint = "include its header; for another machine the C++ library is small, so copy the struct without it"
        elif "static assertion" in error.spelling:
            hint = "if it asserts a size, name the machine that the header is for"
        elif error.spelling.startswith("expected") and error.location.file is not None:
            text, at = self.text_of(error.location.file.name), error.location.offset
            line = text[text.rfind(b"\n", 0, at) + 1 : at] + text[at:].partition(b"\n")[0]
            hint = Remedies(hint, f"the line is `{line.decode(errors='replace').strip()[:80]}`")
        return self.refuse(error.spelling, error, hint)

    def _parse(self) -> TranslationUnit:
        source, setting = self.source, self.setting
        folders = {*source.include_path, *self._system, *([os.path.dirname(source.path)] if source.path else [])}
        outermost = sorted(folder for folder in folders if not _is_below(folder, list(folders - {folder})))
        roots = [{"type": "directory-remap", "name": folder, "external-contents": folder} for folder in outermost]
        files = {f"{_STANDARD}/{name}": text.encode() for name, text in STANDARD_HEADERS.items()} | self._changed
        arguments = [*(_OF_CPP if setting.is_cpp else _OF_C), *_FLAGS, *source.target, *source.flags, *self._flags]
        arguments += [f"-I{folder}" for folder in source.include_path]
        arguments += [f"-isystem{folder}" for folder in (*self._system, _STANDARD)]
        arguments += [f"-include{_STANDARD}/{name}" for name in ("<gcc>", *([IMPLIED] if setting.has_implied else []))]
        with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".json") as overlay:
            json.dump({"version": 0, "fallthrough": False, "roots": roots}, overlay, ensure_ascii=False)
            overlay.flush()
            arguments += ["-ivfsoverlay", overlay.name]
            try:
                skip_bodies = TranslationUnit.PARSE_SKIP_FUNCTION_BODIES
                return cindex.Index.create().parse(self.main, arguments, [*files.items()], skip_bodies)
            except cindex.TranslationUnitLoadError:
                raise beyond_limits(source, "it gives up") from None


def kind_of(node: ClangType | Cursor) -> str:
    """The name of the kind of a type or a cursor; empty if the bindings lack it."""
    try:
        return str(node.kind.name)
    except ValueError:
        return ""


def declarations_in(scope: Cursor, prefix: str = "") -> Iterator[tuple[str, Cursor]]:
    """The declarations of a unit, also those in namespaces and in `extern "C"`, each after the names of its scopes.

    Those of the C++ library are left out.
    """
    for one in scope.get_children():
        if (kind := kind_of(one)) in _SCOPES:
            is_named = kind == "NAMESPACE" and one.spelling.isidentifier()
            if is_named and not prefix and re.fullmatch(r"std|__\w+", one.spelling):
                continue
            yield from declarations_in(one, f"{prefix}{one.spelling}::" if is_named else prefix)
        else:
            yield prefix, one


def defined_record(declaration: Cursor) -> Cursor | None:
    """The struct that a declaration defines, as a typedef or a variable may."""
    parts = (declaration, *declaration.get_children())
    return next((part for part in parts if kind_of(part) in RECORDS and part.is_definition()), None)


def _is_beside_data(record: Cursor, offset: int, text: bytes) -> bool:
    """Whether a place in a declaration concerns no layout: it is in a function, or in the initial value of a member."""
    if kind_of(record) in (*_FUNCTIONS, "FUNCTION_DECL"):
        return defined_record(record) is None
    for member in record.get_children() if kind_of(record) in RECORDS and record.type.get_size() >= 0 else ():
        start, end, kind = member.extent.start.offset, member.extent.end.offset, kind_of(member)
        if start <= offset <= _end_of(text, end):
            if kind in _FUNCTIONS:
                head = text[start : member.location.offset] + member.spelling.encode()
                return not _MAY_BE_DATA.search(head) or member.spelling == record.spelling
            if kind == "FIELD_DECL":
                return re.match(rb"\w+\s*(\[[^]]*\]\s*)*[={]", text[member.location.offset : offset]) is not None
            return _is_beside_data(member, offset, text)
    return False


def _find_assertion(text: bytes, offset: int) -> tuple[int, int] | None:
    """Return the start and the end of the `static_assert(...)` around a place. One that does not compile declares
    nothing, so it can go without the struct in which it stands."""
    assertions = list(_ASSERTION.finditer(text, 0, offset))
    if not assertions:
        return None
    depth = 1
    for token in _PARENTHESIS.finditer(text, assertions[-1].end()):
        depth += (token[0] == b"(") - (token[0] == b")")
        if not depth:
            return (assertions[-1].start(), token.end()) if offset < token.end() else None
    return None


def _names_in(declaration: Cursor) -> Iterator[str]:
    yield declaration.spelling
    for part in declaration.get_children():
        if kind_of(part) in (*RECORDS, "ENUM_DECL", "ENUM_CONSTANT_DECL", "TYPEDEF_DECL"):
            yield from _names_in(part)


def _end_of(text: bytes, end: int) -> int:
    return value.end() if (value := _INITIAL_VALUE.match(text, end)) else end


def _end_of_declaration(text: bytes, start: int) -> int:
    """The offset of the next semicolon outside braces."""
    depth = 0
    for token in _CODE.finditer(text, start):
        depth += (token[0] == b"{") - (token[0] == b"}")
        if token[0] == b";" and depth == 0:
            return token.start()
    return start


def _blanked(text: bytes, start: int, end: int) -> bytes:
    """A text with spaces for the code between two offsets; its directives and comments stay."""
    code = _CODE.sub(lambda found: found[1] or b" ", text[start:end])
    return text[:start] + code + text[end:]


def _with_newlines(text: bytes) -> bytes:
    return re.sub(rb"\r(?!\n)", b"\n", text)


def _is_below(path: str, folders: Sequence[str]) -> bool:
    return any(os.path.normpath(path).startswith(os.path.join(folder, "")) for folder in folders)
