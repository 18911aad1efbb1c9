"""How a generated program ends a record, and how a reader learns why.

E-code has no statement for it that every release knows. The program divides by zero, and a comment gives the reason.

>>> line = f"old.n = new.n < 128 ? new.n : {TRAP};{remark(('n',), '(int8) cannot hold the value')}"
>>> print(line)
old.n = new.n < 128 ? new.n : 1 / 0;  // bad record: n (int8) cannot hold the value
>>> find_refusal(line, 1)
'n (int8) cannot hold the value'
"""

from __future__ import annotations

import re

from ecode.types import Record
from morph.places import is_identifier, quote
from morph.type_names import name_type
from morph.units import Path, field_at

TRAP = "1 / 0"
NOT_NULLABLE = "cannot be null"
MISFIT = "cannot hold the value"
LACKS_ELEMENTS = "lacks elements, which cannot be null"
OTHER_LENGTH = "elements, and the value has another number"

OVERFLOW, RESULT_MISFIT = f"{TRAP}L", "cannot hold the result"
"""The same in a user's expression. The letter tells it from the user's own `1 / 0`, so hints use it too."""

ASSIGNED_MISFIT, WRAPS = "cannot hold the value that is assigned", "overflows"
RETURN_MISFIT = "becomes zero"
DECIMAL_MISFIT = "is NaN, or too large for its decimal"
"""The reasons of the checks that readers add to a program (`chains.checks`). All but the last go on with a line."""

NULL_IN = "a null in "
"""How the reason begins if a null reaches a part of hand-written code that needs a value (`chains.null_flags`)."""
TEST_FOR_NULL = "let the program test that field first, as in `if (present(input.x) && input.x > 0)`"

_MARK = ";  // bad record: "
_STORED_TYPE = re.compile(
    rf"(?<={_MARK})(?P<field>[\w.]+) \([\w\[\]]+\)(?= (?:{MISFIT}|{RESULT_MISFIT}|{ASSIGNED_MISFIT} .*)$)", re.MULTILINE
)


def remark(path: Path, reason: str) -> str:
    """The comment after a statement with `TRAP`; the reason goes on from the name of the field."""
    name = ".".join(name if is_identifier(name) else quote(name) for name in path)
    return _MARK.removeprefix(";") + (f"{name} {reason}" if path else reason)


def declare_types(source: str, target: Record) -> str:
    """Put logical types into the remarks of a program. Stored remarks name the storage, and are part of an ID."""

    def declare(found: re.Match[str]) -> str:
        field = field_at(target, tuple(found["field"].split(".")))
        if field is None or field.notes.logical is None:
            return found[0]
        return f"{found['field']} ({name_type(field.type, field.notes, field.name)})"

    return _STORED_TYPE.sub(declare, source)


def list_refusals(source: str, path: Path) -> list[str]:
    """All reasons for which a program may refuse a field, or an array around it."""
    marks = [remark(path[: depth + 1], "") for depth in range(len(path))]
    return [find_refusal(line, 1) for line in source.split("\n") if any(mark in line for mark in marks)]


def find_refusal_at(source: str, at: int) -> str:
    """`find_refusal` for the line of a place in the text."""
    return find_refusal(source, source.count("\n", 0, at) + 1)


def find_refusal(source: str, line: int, column: int | None = None) -> str:
    """Why a line divides by zero, anywhere or at a column, both counted from 1; empty if not on purpose."""
    statement, _, reason = source.split("\n")[line - 1].rpartition(_MARK)
    if column and not statement and reason.startswith(OVERFLOW, column - 1 - OVERFLOW.index("/")):
        return f"the program refuses the value in line {line}"
    if column and reason.endswith(RESULT_MISFIT):
        return reason * statement.startswith(OVERFLOW, column - 1 - OVERFLOW.index("/"))
    return reason if TRAP in statement else ""
