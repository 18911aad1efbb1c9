"""Comparisons of an array of characters with a string or another such array. C would compare their addresses.

The text of an array ends at its first zero, or with the array. The typed tree has the calls that a program could write:

    name == "abc"     strndup(name, 8) == "abc"
    name < "abc"      strcmp(strndup(name, 8), "abc") < 0
"""

from __future__ import annotations

from typing import TypeGuard

from ecode import library
from ecode.semantics.arithmetic import limits, plain
from ecode.syntax_to_typed.calls import call
from ecode.syntax_to_typed.context import Context
from ecode.syntax_to_typed.conversions import number_type
from ecode.typed import AddressOf, Compare, Constant, Expression, Place
from ecode.typed.walking import innermost_field
from ecode.types import CHAR, INT32, INT64, STRING, Array

_FUNCTIONS = {function.name: function for function in library.functions(("string.h", "text.h"))}


def is_comparison_of_text(left: Expression, right: Expression) -> bool:
    """Whether one operand is an array of characters, and the other is one too, or a string."""
    return any(map(_is_char_array, (left, right))) and all(_is_char_array(s) or s.type == STRING for s in (left, right))


def compare_text(context: Context, op: str, left: Expression, right: Expression, at: int) -> Compare:
    left, right = _to_string(context, left), _to_string(context, right)
    if op in ("==", "!="):
        return Compare(at, INT32, op, left, right)
    return Compare(at, INT32, op, call(context, _FUNCTIONS["strcmp"], [left, right], at), Constant(at, INT32, 0))


def _is_char_array(node: Expression) -> TypeGuard[AddressOf]:
    return isinstance(node, AddressOf) and node.is_decay and number_type(node.type.target) == plain(CHAR)


def _to_string(context: Context, node: Expression) -> Expression:
    if not _is_char_array(node):
        return node
    if logical := _find_logical(context, node.place):
        hint = "compare its elements; or its bytes up to the first zero, as `strndup(bytes, n)` of <text.h> gives them"
        raise context.wrong_type(node.at, f"an array that holds {logical} does not compare as text", hint)
    assert isinstance(node.place.type, Array)
    (extent,) = node.place.type.dims
    most = extent if isinstance(extent, int) else limits(INT32)[1]  # `strndup` stops at the end of the array
    return call(context, _FUNCTIONS["strndup"], [node, Constant(node.at, INT64, most)], node.at)


def _find_logical(context: Context, place: Place) -> str | None:
    named = innermost_field(place)
    field = None if named is None else context.structs[named.struct].find(named.name)
    return None if field is None else field.notes.logical
