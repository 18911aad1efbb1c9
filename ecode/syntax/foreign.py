"""What E-code writes for the words and operators of Python and SQL. These are the hints of errors.

>>> explain_foreign("abs(x) + 1", ["x"])
'E-code writes fabs(x) for abs(x), from <math.h>'
"""

from __future__ import annotations

import re
from collections.abc import Collection

POWER = "E-code writes pow(x, y) for a power, from <math.h>, and round(pow(x, y)) for a whole one"

OPERATOR_WORDS = {
    "and": "E-code writes && for 'and'",
    "or": "E-code writes || for 'or'",
    "not": "E-code writes ! for 'not'",
    "is": "E-code compares with == and !=; present(input.x) says whether there is a value",
    "in": "E-code has no 'in'; compare with each value: a == 1 || a == 2",
    "between": "E-code has no 'between'; compare with both ends: a >= 1 && a <= 2",
    "like": "E-code has no 'like'; strcmp and strstr compare strings: #include <string.h>",
}
"""The words that people write in conditions, in lower case."""

NAMES = {
    **dict.fromkeys(("none", "null"), "present(input.x) says whether a field has a value"),
    **dict.fromkeys(("max", "fmax", "greatest"), "E-code writes (x > y ? x : y) for max(x, y) and fmax(x, y)"),
    **dict.fromkeys(("min", "fmin", "least"), "E-code writes (x < y ? x : y) for min(x, y) and fmin(x, y)"),
    **dict.fromkeys(("math", "np", "numpy"), "E-code writes sqrt(x) for math.sqrt(x), from <math.h>"),
    "not": OPERATOR_WORDS["not"],
    "abs": "E-code writes fabs(x) for abs(x), from <math.h>",
    "ln": "E-code writes log(x) for ln(x), from <math.h>",
    "len": "E-code writes strlen(s) for the bytes of a string, from <string.h>; a field counts an array's elements",
    "coalesce": "E-code writes (present(x) ? x : y) for coalesce(x, y)",
    "power": POWER,
}
"""The names that a program may use without declaring them, in lower case."""

_IN_EXPRESSIONS = {
    **OPERATOR_WORDS,
    **NAMES,
    **dict.fromkeys(("is", "none"), "E-code writes NULL for None, and present(x) says whether a field has a value"),
    **dict.fromkeys(("if", "case"), "E-code writes (x > 0 ? x : y) for x if x > 0 else y"),
    "int(": "E-code writes (long) x for int(x)",
    "float(": "E-code writes (double) x for float(x)",
    "//": "E-code writes floor((double) x / y) for x // y, since // begins a comment",
    "**": POWER,
    "^": f"^ is an exclusive or of integers; {POWER}",
}
_WORD = re.compile(
    r'"(?:\\.|[^"\\])*"|/\*.*?\*/|\.\w+|(?:int|float)\(|\w+|\*\*|//(?= *[\d(]|.*\))|//.*|\^(?= *-?(?:[1-9]|0\.))'
)


def explain_foreign(expression: str, fields: Collection[str]) -> str:
    """The hint for the first foreign word of an expression that does not compile; empty if it has none."""
    words = (word.lower() for word in _WORD.findall(expression) if word not in fields and word != "NULL")
    return next((_IN_EXPRESSIONS[word] for word in words if word in _IN_EXPRESSIONS), "")
