"""What a compiler takes without an error, although it may mean something else to the one that wrote the log.

Each doubt is another reading of the header. A struct that differs in that reading is refused; the others are not.
Only a comment that swallows a line is no reason to refuse it, and is noted with the struct.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from clang.cindex import Cursor, Diagnostic

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c_parser.compiler import PACKS, RECORDS, Compilation, declarations_in, defined_record, kind_of
from pbio_spark.formats.c_parser.standard import VENDOR_PACKING

_MACRO_AS_VARIABLE = re.compile(r"__\w*(pack|align)\w*|\w*(PACK|ALIGN)\w*")
_MACRO_AS_TAG = re.compile(r"_+packed_*|[A-Z_]*PACKED_*")
_ATTRIBUTE = re.compile(r"(?i:\w*(packed|aligned|attr(ibute)?_)\w*)|_+(?i:pack)_*|[A-Z_]*PACK")
_OPENS = re.compile(r"BEGIN|PUSH|START|ENTER", re.IGNORECASE)
_HARMLESS = re.compile(r"DECL|EXTERN|API|EXPORT|NAMESPACE|DEPRECATED|DIAG|WARN|C_?(PLUS|PP|_?LINK)", re.IGNORECASE)
_OF_LIBRARY = re.compile(r"ENDIAN|ORDER|WORD_?SIZE|TIMESIZE|BITS_PER|SIZEOF|_MAX|_WIDTH")
"""In a reserved name that a library defines. Other reserved names tell compilers apart, and are rightly 0."""
_CONDITION = re.compile(rb"^[ \t]*#[ \t]*(?:el)?if\b((?:\\\r?\n|/\*.*?\*/|(?!//)[^\r\n])*)", re.MULTILINE | re.DOTALL)
_COMPARISON = re.compile(rb"[=!]=|[<>]")
_PRAGMA = re.compile(rb"scalar_storage_order|\w*(pack(?!et|age)|align)\w*", re.IGNORECASE)
_PACK_BY_NAME = re.compile(rb"(#[ \t]*pragma[ \t]+pack[ \t]*\([^)\n]*?)\b(?!push\b|pop\b)([A-Za-z_]\w*)(?=[ \t]*\))")
_CONTINUED_COMMENT = re.compile(rb"//[^\n]*\\(?=[ \t\r]*\n[ \t]*(?!//)\S)")
_PACKED = "__attribute__((packed))"


@dataclass(frozen=True, slots=True)
class HeaderDoubt:
    """Another reading of a header, and the error for the structs that it changes.

    Attributes:
        flags: more flags of the compiler.
        texts: to read in place of some files.
        is_refusal: whether those structs are refused, or are read with a warning.
    """

    error: PbioError
    flags: tuple[str, ...] = ()
    texts: Mapping[str, bytes] = field(default_factory=dict)
    is_refusal: bool = True


def find_doubts(compilation: Compilation) -> list[HeaderDoubt]:
    """Raises PBIO_BAD_HEADER for what is certain to be misread."""
    _check_ignored(compilation)
    of_macros = (_undefined_in_conditions, _macros_as_names, _macros_alone, _macros_in_pack)
    finders = (*of_macros, _members_without_names, _other_compilers, _continued_comments)
    return list({doubt.error.reason: doubt for find in finders for doubt in reversed([*find(compilation)])}.values())


def _warnings(compilation: Compilation, *options: str) -> Iterator[tuple[Diagnostic, bytes, int]]:
    """The messages of some kinds, each with the text of its file and its offset in it."""
    for message in compilation.messages:
        if message.option in options and (file := message.location.file) is not None:
            yield message, compilation.text_of(file.name), message.location.offset


def _word_at(text: bytes, offset: int) -> str:
    word = re.compile(rb"\w*").match(text, offset)
    return word[0].decode() if word else ""


def _check_ignored(compilation: Compilation) -> None:
    """Refuse the pragmas and attributes of other compilers, and packing in a place where only they heed it."""
    for warning, text, at in _warnings(compilation, "-Wunknown-pragmas", "-Wunknown-attributes"):
        name = _PRAGMA.match(text, at) or _PRAGMA.search(warning.spelling.encode())
        if name and b"scalar_storage_order" in name[0]:
            hint = "remove it, and name a machine of that byte order"
            raise compilation.refuse("scalar_storage_order is not supported", warning, hint)
        if "gcc_struct" in warning.spelling and re.search("mingw|windows", "".join(compilation.source.target)):
            raise compilation.refuse("gcc_struct is not supported", warning, "remove it, and name a machine with Linux")
        if name and name[0] != b"warn_if_not_aligned":
            hint = "say it with #pragma pack or __attribute__((aligned(n))), or remove it"
            raise compilation.refuse(f"{name[0].decode()} may change the layout, and is not understood", warning, hint)
    macros = [flag[2:].partition("=")[0] for flag in compilation.source.flags]
    macros += VENDOR_PACKING if compilation.setting.has_implied else ()
    for warning, text, at in _warnings(compilation, "-Wignored-attributes"):
        if "packed" in warning.spelling and (macro := _word_at(text, at)) in macros:
            reason = f"compilers disagree on {macro} in this place: Keil and IAR pack the struct, gcc does not"
            raise compilation.refuse(
                reason, warning, f"for a packed struct, write `struct {macro}`; otherwise remove it"
            )


def _undefined_in_conditions(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """A name in `#if` that is not defined counts as 0. That is meant in `#if GPS`, and hardly in `#if VERSION > 2`."""
    places: dict[str, tuple[Diagnostic, dict[str, set[tuple[int, int]]]]] = {}
    for warning, text, at in _warnings(compilation, "-Wundef"):
        name = warning.spelling.split("'")[1]
        condition = next((one for one in _CONDITION.finditer(text) if one.start(1) <= at < one.end(1)), None)
        if condition is None or (re.match("_[_A-Z]", name) and not _OF_LIBRARY.search(name)):
            continue
        before, after = text[condition.start(1) : at], text[at : condition.end(1)]
        term = re.split(rb"&&|\|\|", before)[-1] + re.split(rb"&&|\|\|", after)[0]
        if _COMPARISON.search(term) or _word_at(text, at) != name:  # else it is inside a macro
            spans = places.setdefault(name, (warning, {}))[1]
            spans.setdefault(warning.location.file.name, set()).add(condition.span(1))
    for name, (warning, spans) in reversed(places.items()):
        texts = {file: compilation.text_of(file) for file in spans}
        for file, text in texts.items():
            for start, end in sorted(spans[file], reverse=True):
                texts[file] = b"%s !(%s)%s" % (texts[file][:start], text[start:end], texts[file][end:])
        hint = Remedies(
            "include the header that defines it",
            Remedy("give it with {cDefines}; {}=0 if the compiler lacked it too", name),
            by=", or ",
        )
        reason = f"the layout depends on {name}, which #if compares but nothing defines"
        yield HeaderDoubt(compilation.refuse(reason, warning, hint), texts=texts)


def _macros_as_names(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """If `PACKED` is no macro, it is a variable or a member in `struct s {...} PACKED;`, and a tag in
    `typedef struct PACKED {...} s;`."""
    waiting = [one for _, one in declarations_in(compilation.unit.cursor)]
    for one in waiting:  # grows by the members of structs
        kind = kind_of(one)
        if kind not in (*RECORDS, "ENUM_DECL", "VAR_DECL", "FIELD_DECL", "FUNCTION_DECL", "TYPEDEF_DECL"):
            continue
        if one.location.file is None or not compilation.is_own(one.location.file.name):
            continue
        waiting += one.get_children() if kind in RECORDS else ()
        if (name := _suspect(one, compilation)) is not None:
            after = compilation.text_of(one.location.file.name)[one.location.offset + len(name) :][:80].lstrip()
            arguments = "(...)" if kind != "TYPEDEF_DECL" and after.startswith(b"(") else ""
            aligns = "align" in name.lower()
            example = "__attribute__((aligned(n))) for n bytes" if aligns and "unalign" not in name.lower() else _PACKED
            hint = _suggest_definition(name + arguments, example)
            error = compilation.refuse(f"the macro {name} is not defined", one, hint)
            if (_MACRO_AS_VARIABLE if kind == "VAR_DECL" else _MACRO_AS_TAG).fullmatch(name):
                raise error
            meaning = "__attribute__((aligned(256)))" if arguments or aligns else _PACKED
            yield HeaderDoubt(error, (f"-D{name}{arguments}={meaning}",))


def _suggest_definition(macro: str, example: str) -> str:
    """The example has no comma, at which `cDefines` would split it."""
    return Remedy("define it with {cDefines}, such as {}={}; or as nothing, {}=", macro, example, macro)


def _suspect(one: Cursor, compilation: Compilation) -> str | None:
    """The name in a declaration that may be that of a macro."""
    kind, name = kind_of(one), str(one.spelling)
    if kind in (*RECORDS, "ENUM_DECL"):
        is_tag = kind != "ENUM_DECL" or one.is_definition()
        return name if is_tag and one.is_definition() and _MACRO_AS_TAG.fullmatch(name) else None
    inner = defined_record(one) or next((part for part in one.get_children() if kind_of(part) == "ENUM_DECL"), None)
    if inner is None:
        return None
    tag = "" if inner.is_anonymous() else str(inner.spelling)
    shorter, longer = sorted((_stem(tag), _stem(name)), key=len)
    is_namesake = shorter == longer or (len(shorter) > 2 and shorter in longer)
    if kind == "TYPEDEF_DECL":
        return tag if _ATTRIBUTE.fullmatch(tag) and _stem(tag) not in _stem(name) else None
    text = compilation.text_of(one.location.file.name)
    is_bare = re.fullmatch(rb"\s*\w+\s*(\([^()]*\))?", text[inner.extent.end.offset : one.extent.end.offset])
    if not is_bare or re.match(rb"static|extern", text[one.extent.start.offset :][:6]):
        return None
    if kind == "FIELD_DECL":
        return name if _ATTRIBUTE.fullmatch(name) and name not in ("packed", "unpacked", "aligned") else None
    uses = re.compile(rb"\b%s\s*[.\[]|&\s*%s\b" % (name.encode(), name.encode()))
    return name if PACKS.search(name) or not (is_namesake or uses.search(text)) else None


def _stem(name: str) -> str:
    return re.sub(r"_[st]$|_", "", name.lower())


def _macros_alone(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """An unknown macro between declarations may stand for a `#pragma pack`."""
    for message, text, at in _warnings(compilation, "", "-Wimplicit-int"):
        if not re.match("unknown type name|type specifier missing|a type specifier is required", message.spelling):
            continue
        name = _word_at(text, at)
        rest = text[at + len(name) :][:200].lstrip()
        is_first = not text[text.rfind(b"\n", 0, at) + 1 : at].strip()
        is_alone = re.match(rb";|(typedef|struct|union)\b", rest)
        if re.match(rb"\(\s*(typedef\s+)?(struct|union)[\w\s]*\{", rest):
            hint: str = Remedy("define it with {cDefines}, such as {}(x)=x {}", name, _PACKED)
            raise compilation.refuse(f"the macro {name} is not defined", message, hint)
        if name and is_first and not _HARMLESS.search(name) and (is_alone or _OPENS.search(name) or PACKS.search(name)):
            macro = name + "(...)" * rest.startswith(b"(")
            hint = _suggest_definition(macro, '_Pragma("pack(push)") _Pragma("pack(1)")')
            error = compilation.refuse(f"the macro {name} is not defined", message, hint)
            yield HeaderDoubt(error, (f'-D{macro}=_Pragma("pack(1)")',))


def _members_without_names(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """`struct entry { head_t; int n; }` has the members of `head_t` with -fms-extensions, and otherwise lacks them."""
    for warning, text, at in _warnings(compilation, "-Wmissing-declarations"):
        if member := re.compile(rb"((?:\w+\s+)*\w+)\s*;").match(text, at):
            reason = f"compilers disagree on the member {member[1].decode()}, which has no name"
            hint = "give it a name if the program was compiled with -fms-extensions, and otherwise remove it"
            yield HeaderDoubt(compilation.refuse(reason, warning, hint), ("-fms-extensions",))


def _macros_in_pack(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """clang expands a macro in `#pragma pack(N)`; gcc does so only for Windows, and elsewhere takes it for a label."""
    if re.search("mingw|windows", "".join(compilation.source.target)):
        return
    for name in (compilation.main, *filter(compilation.is_own, compilation.files)):
        if pragma := _PACK_BY_NAME.search(text := compilation.text_of(name)):
            reason = f"gcc and clang disagree on the macro {pragma[2].decode()} in #pragma pack"
            hint = "write the number if the compiler packed the struct, as clang does; otherwise remove the pragma"
            error = PbioError("PBIO_BAD_HEADER", reason, file=compilation.source.name, hint=hint)
            as_gcc = _PACK_BY_NAME.sub(lambda pack: pack[0] + b"_label" if b"," in pack[1] else b"//" + pack[0], text)
            yield HeaderDoubt(error, texts={name: as_gcc})


def _continued_comments(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """A backslash joins the next line to a comment. To a compiler for Shift-JIS or Big5, it may be half a letter."""
    for name in (compilation.main, *filter(compilation.is_own, compilation.files)):
        text = compilation.text_of(name)
        file = compilation.source.name if name == compilation.main else name
        for comment in _CONTINUED_COMMENT.finditer(text):
            before, after = text[: comment.end()], text[comment.end() :]
            line = before.count(b"\n") + 1
            swallowed = after.split(b"\n")[1].partition(b"//")[0].strip().decode(errors="replace")
            reason = f"the comment at {file}:{line} ends in a backslash, and so swallows `{swallowed[:80]}`"
            hint = "end the comment with a full stop if the compiler saw that line, and otherwise remove both"
            error = PbioError("PBIO_DOUBTFUL_LAYOUT", reason, hint=hint)
            yield HeaderDoubt(error, texts={name: before + b"." + after}, is_refusal=False)


def _other_compilers(compilation: Compilation) -> Iterator[HeaderDoubt]:
    """Where gcc and clang differ for one target."""
    source = compilation.source
    target = "".join(source.target)

    def doubt(what: str, hint: str, flag: str) -> HeaderDoubt:
        error = PbioError("PBIO_BAD_HEADER", f"gcc and clang disagree on {what}", file=source.name, hint=hint)
        return HeaderDoubt(error, (flag,))

    if re.search(r"=(arm|thumb)[\w.]*(-none|-unknown)*-eabi", target) and "-fshort-enums" not in target:
        yield doubt("the size of enums", "name the machine cortex-m for gcc's, or arm for clang's", "-fshort-enums")
    texts = [compilation.text_of(name) for name in (compilation.main, *filter(compilation.is_own, compilation.files))]
    for macro in ("__LITTLE_ENDIAN__", "__BIG_ENDIAN__"):
        is_settled = re.search("apple|darwin|powerpc|ppc", target) or any(macro in flag for flag in source.flags)
        if not is_settled and any(macro.encode() in text for text in texts):
            hint = Remedy(
                "give {} with {cDefines} if the compiler defined it, as clang does, and otherwise -U{}", macro, macro
            )
            yield doubt(f"{macro}, on which the layout depends", hint, f"-U{macro}")
