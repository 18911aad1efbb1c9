"""A header -> the declaration of the struct that it is read for."""

from __future__ import annotations

import copy
import os
import re

from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.formats.c.header import CHeader
from pbio_spark.formats.c_parser.declarations import CSource, Declarations, Declared
from pbio_spark.formats.machine import compiler_flags

_SHOWN = 12


def header_to_source(header: CHeader, *flags: str) -> CSource:
    """What the compiler needs of a header; the same for all its structs.

    Raises PBIO_PATH_NOT_FOUND, PBIO_BAD_OPTION, PBIO_UNKNOWN_MACHINE.
    """
    folders = tuple(map(os.path.abspath, header.include_path))
    for folder in folders:
        if not os.path.isdir(folder):
            hint = "name folders on the local disk of the driver"
            raise PathNotFoundError(
                "PBIO_PATH_NOT_FOUND", "the folder of headers does not exist", file=folder, hint=hint
            )
    macros = map(_macro_to_flag, header.defines)
    return CSource(header.text, header.name, header.path, compiler_flags(header.machine), folders, (*macros, *flags))


def find_struct(header: CHeader, declarations: Declarations) -> Declared:
    """The struct with the wanted name or, without one, the only struct that no other contains.

    Raises PBIO_BAD_HEADER.
    """
    outcome: Declared | PbioError | None = declarations.default
    name = " ".join((header.struct or "").split()).removeprefix("::")
    if header.struct is not None:
        outcome = declarations.structs.get(name) or declarations.refusals.get(name) or declarations.failure
        if outcome is None and re.search(rf"\b{re.escape(name)}(\s+\w+)?\s*[;{{:]", header.text):
            outcome = declarations.flaw
    if isinstance(outcome, Declared):
        return outcome
    if outcome is not None:
        raise copy.copy(outcome)  # which is remembered, and callers add to errors
    names = list(dict.fromkeys(one.spelling.split()[-1] for one in declarations.structs.values() if one.is_own))
    hint = did_you_mean(name, names) or (f"it defines {', '.join(names[:_SHOWN])}" if names else None)
    raise PbioError("PBIO_BAD_HEADER", f"the header defines no struct {name[:80]!r}", file=header.name, hint=hint)


def _macro_to_flag(macro: str) -> str:
    if re.fullmatch(r"-U[A-Za-z_]\w*", macro, re.ASCII):
        return macro
    if not re.fullmatch(r"[A-Za-z_]\w*(\([\w ,.]*\))?(=[^\0\r\n]*)?", macro, re.ASCII):
        hint = "write NAME, NAME=VALUE, NAME(x)=VALUE or -UNAME; with commas inside, give a JSON list"
        raise PbioError("PBIO_BAD_OPTION", f"{macro[:80]!r} defines no macro", hint=hint)
    return f"-D{macro}"
