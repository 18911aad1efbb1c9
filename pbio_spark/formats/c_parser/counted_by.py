"""A flexible array -> the argument of its attribute `counted_by`.

Clang keeps the attribute only in C, and headers for older compilers hide it in a macro that is empty. So the text of
the declaration counts too.
"""

from __future__ import annotations

import re
from ctypes import c_void_p

from clang import cindex
from clang.cindex import Cursor

from pbio_spark.formats.c_parser.compiler import Compilation

_ARGUMENT = r"\s*\(\s*((?:[^()]|\([^()]*\))*?)\s*\)"
_ATTRIBUTE = re.compile(rf"counted_by(?:_le|_be|__)?{_ARGUMENT}", re.IGNORECASE)
_MACRO = re.compile(rf"\w+{_ARGUMENT}")
_COMMENT = re.compile(rb"/\*.*?\*/|//[^\n]*", re.DOTALL)
_REACH = 4096


def find_counted_by(member: Cursor, compilation: Compilation) -> str | None:
    """Return `n` for `int x[] __attribute__((counted_by(n)))`, and for Linux's `int x[] __counted_by(n)`."""
    found = _ATTRIBUTE.search(_print_declaration(member))
    if found is None and (file := member.location.file) is not None:
        text = compilation.text_of(file.name)
        found = _ATTRIBUTE.search(_rest_of_declaration(text, member.location.offset + len(member.spelling)))
        # In C++, a macro of any other name gives itself away by a warning.
        for message in compilation.messages:
            place = message.location
            is_here = place.file is not None and (place.file.name, place.line) == (file.name, member.location.line)
            if is_here and place.offset > member.location.offset and "'counted_by' attribute" in message.spelling:
                found = found or _MACRO.match(_rest_of_declaration(text, place.offset))
    return found[1] if found else None


def _rest_of_declaration(text: bytes, offset: int) -> str:
    code = _COMMENT.sub(b" ", text[offset : offset + _REACH])
    return code.partition(b";")[0].decode(errors="replace")


def _print_declaration(member: Cursor) -> str:
    """Return a declaration as clang has understood it, without macros. The Python bindings lack this function."""
    function = cindex.conf.lib.clang_getCursorPrettyPrinted
    function.argtypes = [Cursor, c_void_p]
    function.restype = cindex._CXString
    return str(cindex._CXString.from_result(function(member, None)))
