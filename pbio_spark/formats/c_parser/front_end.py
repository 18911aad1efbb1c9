"""A header -> its structs. A log does not say how its program was compiled, so several settings are tried.

Each struct comes from the first setting that has it without a doubt.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace

from ecode.support.remedies import Remedies, Remedy, recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c_parser.compiler import OWN_TARGET, Compilation, Setting, system_folders
from pbio_spark.formats.c_parser.cursors import Structs, struct_names
from pbio_spark.formats.c_parser.declarations import CPP_SUFFIXES, CRecord, CSource, Declarations, Declared
from pbio_spark.formats.c_parser.doubts import find_doubts
from pbio_spark.formats.c_parser.targets import linux_flags, target_flags

_NO_CODE = re.compile(r'/\*.*?\*/|//[^\n]*|"[^"\n]*"', re.DOTALL)
_CPP = re.compile(
    r"\b(namespace|class)\s+\w+[^;()]*\{|\b(constexpr|using|virtual)\s|\btemplate\s*<|\w::\w|include\s*<\w+>"
)
_IMPLIED_NAME = re.compile(r"int\w*_t|(size|ptrdiff|wchar)_t|bool|true|false|NULL|offsetof|assert|_M(AX|IN)|_C\b|\b__")
_SHOWN = 12


def read_declarations(source: CSource) -> Declarations:
    """The structs of a header.

    If the built-in headers do not do, a target that is this machine has the system's, and one without a system, such as
    `riscv64`, has Linux.
    """
    first = _for_target(source)
    if first.flaw is not None and source.target == target_flags(OWN_TARGET):
        native = _for_target(replace(source, target=()))
        return _merged(first, native, prefers_later=native.failure is None)
    linux = linux_flags(source.target)
    if first.flaw is None or linux is None:
        return first
    on_linux = _for_target(replace(source, target=linux))
    return on_linux if on_linux.flaw is None else _merged(first, on_linux, prefers_later=True)


def _for_target(source: CSource) -> Declarations:
    """As C and, unless that gives all structs, as C++."""
    is_cpp = source.name.lower().endswith(CPP_SUFFIXES)
    first = _in_language(source, is_cpp)
    has_none = not any(one.is_own for one in first.structs.values()) and "__cplusplus" in source.text
    if first.failure is None and (is_cpp or (first.flaw is None and not has_none)):
        return first
    second = _in_language(source, not is_cpp)
    looks_cpp = has_none or second.flaw is None or _CPP.search(_NO_CODE.sub("", source.text)) is not None
    return _merged(first, second, prefers_later=looks_cpp and not is_cpp)


def _in_language(source: CSource, is_cpp: bool) -> Declarations:
    """With the system's headers if the machine is this one, and with the built-in ones if those do not do."""
    if source.target or not system_folders(is_cpp):
        return _with_libraries(source, is_cpp, has_system=False)
    first = _with_libraries(source, is_cpp, has_system=True)
    if first.failure is None:
        return first
    second = _with_libraries(source, is_cpp, has_system=False)
    return _merged(first, second, prefers_later=second.failure is None)


def _with_libraries(source: CSource, is_cpp: bool, has_system: bool) -> Declarations:
    first = _in_setting(Setting(source, is_cpp, has_system, has_implied=False))
    if first.failure is None:
        may_help = any(_IMPLIED_NAME.search(error.reason) for error in first.refusals.values())
    else:
        may_help = not first.failure.reason.endswith("file not found")
    if not may_help:
        return first
    second = _in_setting(Setting(source, is_cpp, has_system, has_implied=True))
    is_worse = second.failure is not None and (first.failure is None or "redefinition" in second.failure.reason)
    return _merged(first, second, prefers_later=not is_worse)


def _merged(first: Declarations, later: Declarations, *, prefers_later: bool) -> Declarations:
    """The structs of both; `prefers_later` says whose errors tell more."""
    other, preferred = (first, later) if prefers_later else (later, first)
    structs = later.structs | first.structs
    refusals = {name: error for name, error in (other.refusals | preferred.refusals).items() if name not in structs}
    default = next((one.default for one in (first, later) if isinstance(one.default, Declared)), preferred.default)
    return Declarations(default, structs, refusals, preferred.failure, first.files | later.files, preferred.flaw)


def _in_setting(setting: Setting) -> Declarations:
    try:
        compilation = Compilation(setting)
        doubts = find_doubts(compilation)
    except PbioError as error:
        return Declarations(error, failure=error, flaw=error)
    structs = Structs(compilation)
    outcomes: dict[str, Declared | PbioError] = {**structs.declared}
    for doubt in doubts:
        with suppress(PbioError):  # the program was not compiled in that way
            for spelling, other in Structs(Compilation(setting, doubt.flags, doubt.texts)).declared.items():
                if isinstance(own := outcomes.get(spelling), Declared) and own.record.digest != other.record.digest:
                    outcomes[spelling] = doubt.error if doubt.is_refusal else replace(own, warning=doubt.error)
    lost, direct = _lost(compilation, structs)
    own_spellings = [*(spelling for spelling, one in structs.declared.items() if one.is_own), *lost]
    candidates = [spelling for spelling in own_spellings if spelling in direct] or own_spellings
    flaw = compilation.flaw
    default = flaw if flaw and not candidates else _default(candidates, structs, outcomes, lost, setting.source)
    declarations = Declarations(default, files=compilation.files, flaw=flaw)
    for name, outcome in _by_any_name(outcomes | lost, setting.source):
        if isinstance(outcome, Declared):
            declarations.structs[name] = outcome
        else:
            declarations.refusals[name] = outcome
    return declarations


def _lost(compilation: Compilation, structs: Structs) -> tuple[dict[str, PbioError], set[str]]:
    """Why each struct that was taken out is gone; and the spellings of the header's own structs, gone or not."""
    lost, direct = {}, set(structs.direct)
    causes = compilation.causes
    for spelling, one in struct_names(compilation.whole, compilation.setting.is_cpp).items() if causes else ():
        if spelling not in structs.declared:
            meant = one.type.get_canonical().get_declaration().spelling
            lost[spelling] = causes.get(one.spelling) or causes.get(meant) or next(iter(causes.values()))
            if one.location.file.name == compilation.main:
                direct.add(spelling)
    return lost, direct


def _by_any_name(
    outcomes: Mapping[str, Declared | PbioError], source: CSource
) -> Iterable[tuple[str, Declared | PbioError]]:
    """A tag may lack its keyword unless a typedef has its name, and a name its outer namespaces if it is unique."""
    named = dict(outcomes)
    for spelling, outcome in outcomes.items():
        named.setdefault(spelling.rpartition(" ")[2], outcome)
    full_names: dict[str, list[str]] = {}
    for name in (name for name in named if " " not in name):
        parts = name.split("::")
        for start in range(1, len(parts)):
            full_names.setdefault("::".join(parts[start:]), []).append(name)
    for short, names in full_names.items():
        reason = f"the header defines several structs {short}: {', '.join(names[:_SHOWN])}"
        several = PbioError("PBIO_BAD_HEADER", reason, file=source.name, hint="name one with its namespace")
        named.setdefault(short, named[names[0]] if len(names) == 1 else several)
    return named.items()


def _default(
    candidates: list[str],
    structs: Structs,
    outcomes: Mapping[str, Declared | PbioError],
    lost: Mapping[str, PbioError],
    source: CSource,
) -> Declared | PbioError:
    """The only one of some structs that no other contains."""
    for cause in (lost[spelling] for spelling in candidates if spelling in lost):
        hint: str = Remedies(recall_hint(cause), Remedy("with {cStruct}, other structs may use unknown names"))
        return PbioError(cause.code, cause.reason, file=cause.file, hint=hint)
    records: dict[CRecord, str] = {}
    for spelling in candidates:  # a typedef is preferred to a tag
        records.setdefault(structs.declared[spelling].record, spelling)
    parts = {part for record in records for part in _parts(record)}
    outer = [spelling for record, spelling in records.items() if record not in parts and record.fields]
    outer = outer or [spelling for record, spelling in records.items() if record not in parts]
    if len(outer) == 1:
        return outcomes[outer[0]]
    if not outer:
        hint = "give the text of a header with the definition of the struct, or its path"
        return PbioError("PBIO_BAD_HEADER", "the header defines no struct", file=source.name, hint=hint)
    reason = f"the header defines several structs: {', '.join(one.rpartition(' ')[2] for one in outer[:_SHOWN])}"
    return PbioError("PBIO_BAD_HEADER", reason, file=source.name, hint=Remedy("name one with {cStruct}"))


def _parts(record: CRecord) -> Iterator[CRecord]:
    """The structs that a struct holds, and those that the ones without a name in it hold."""
    for member in record.fields:
        type_ = member.type
        while type_.element is not None:
            type_ = type_.element
        if type_.record is not None:
            yield type_.record
            if not type_.record.name:
                yield from _parts(type_.record)
