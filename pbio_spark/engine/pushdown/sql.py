"""SQL text -> a predicate: the part of Spark's WHERE clause that compares columns with constants.

    >>> sql_to_predicate("3 <= day AND NOT (host LIKE 'a%')").parts
    (Condition(path=('day',), op='>=', values=(Decimal('3'),)), \
Condition(path=('host',), op='does not start with', values=('a',)))
"""

from __future__ import annotations

import re
from datetime import date, datetime
from decimal import Decimal
from functools import cache

from lark import Lark, Token, Transformer, UnexpectedInput, UnexpectedToken, v_args

from ecode.support.remedies import Remedies, Remedy
from ecode.syntax.tables import make_parser
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.predicates import Condition, Path, Predicate, all_of, any_of, compared, negated

MOST_DEPTH = 64

_GRAMMAR = r"""
?either: both ("OR"i both)*
?both: negation ("AND"i negation)*
?negation: "NOT"i negation -> negated
    | "(" either ")"
    | column OP constant -> comparison
    | constant OP column -> turned
    | column "IS"i [NOT] "NULL"i -> is_null
    | column [NOT] "IN"i "(" constant ("," constant)* ")" -> is_in
    | column [NOT] "BETWEEN"i constant "AND"i constant -> between
    | column [NOT] "LIKE"i STRING -> like
    | NAME "(" column "," STRING ")" -> call
    | column -> is_true
column: (NAME | QUOTED) ("." (NAME | QUOTED))*
constant: NUMBER | STRING | TRUE | FALSE | NULL | NAME STRING -> typed

NOT: "NOT"i
TRUE: "TRUE"i
FALSE: "FALSE"i
NULL: "NULL"i
OP: "<=>" | "<=" | ">=" | "<>" | "!=" | "==" | "=" | "<" | ">"
NAME: /[^\W\d]\w*/
QUOTED: /`([^`]|``)*`/
NUMBER: /[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?/
STRING: /'([^'\\]|\\.|'')*'/s | /"([^"\\]|\\.|"")*"/s
%ignore /\s+/
"""

_HINT = Remedies(
    "compare columns with constants by =, <>, <, <=, >, >=, <=>, IN, BETWEEN, IS NULL and LIKE 'prefix%', and join "
    "them by AND, OR and NOT; write other names in `backticks`",
    Remedy("other conditions in where() or the option {filter}"),
    by=", and ",
)
_TURNED = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_ESCAPED = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a", "%": "\\%", "_": "\\_"}
_WORDS = {"TRUE": True, "FALSE": False, "NULL": None}


def sql_to_predicate(text: str) -> Predicate:
    """The predicate, not yet bound to a schema. Raises PBIO_BAD_OPTION."""
    try:
        predicate: Predicate = _parser().parse(text)  # type: ignore[assignment]
    except UnexpectedInput as error:
        if isinstance(error, UnexpectedToken) and error.token.type == "$END":
            raise _refused("it ends too early") from None
        at = error.pos_in_stream or 0
        raise _refused(f"unexpected {text[at : at + 20]!r} at character {at + 1}") from None
    if _depth(predicate) > MOST_DEPTH:
        raise _refused(f"AND and OR are nested more than {MOST_DEPTH} levels deep")
    return predicate


@cache
def _parser() -> Lark:
    return make_parser(_GRAMMAR, _Builder(), start="either")


def _depth(predicate: Predicate) -> int:
    return 0 if isinstance(predicate, Condition) else 1 + max(map(_depth, predicate.parts))


def _refused(reason: str) -> PbioError:
    return PbioError("PBIO_BAD_OPTION", reason, hint=_HINT)


def _unquoted(token: Token) -> str:
    """The value of a string constant, with Spark's escapes."""

    def plain(found: re.Match[str]) -> str:
        if found[1] or found[2]:
            return chr(int(found[1], 16) if found[1] else int(found[2], 8))
        return _ESCAPED.get(found[3], found[3]) if found[3] else token[0]

    return re.sub(rf"\\u([0-9a-fA-F]{{4}})|\\([01][0-7]{{2}})|\\(.)|{token[0] * 2}", plain, token[1:-1], flags=re.S)


def _unless(is_negated: Token | None, predicate: Predicate) -> Predicate:
    return negated(predicate) if is_negated else predicate


@v_args(inline=True)
class _Builder(Transformer[Token, Predicate]):
    def either(self, *parts: Predicate) -> Predicate:
        return any_of(parts)

    def both(self, *parts: Predicate) -> Predicate:
        return all_of(parts)

    def negated(self, part: Predicate) -> Predicate:
        return negated(part)

    def comparison(self, path: Path, op: Token, value: object) -> Predicate:
        return compared(path, op.value, value)

    def turned(self, value: object, op: Token, path: Path) -> Predicate:
        return compared(path, _TURNED.get(op.value, op.value), value)

    def is_null(self, path: Path, is_negated: Token | None) -> Predicate:
        return _unless(is_negated, Condition(path, "is null"))

    def is_in(self, path: Path, is_negated: Token | None, *values: object) -> Predicate:
        return _unless(is_negated, Condition(path, "in", values))

    def between(self, path: Path, is_negated: Token | None, low: object, high: object) -> Predicate:
        return _unless(is_negated, all_of([compared(path, ">=", low), compared(path, "<=", high)]))

    def like(self, path: Path, is_negated: Token | None, pattern: Token) -> Predicate:
        found = re.fullmatch(r"((?:[^\\%_]|\\[\\%_])*)(%*)", _unquoted(pattern))
        if found is None:
            raise _refused(f"the pattern {pattern.value} is not a prefix followed by %")
        start = re.sub(r"\\(.)", r"\1", found[1])
        return _unless(is_negated, Condition(path, "starts with" if found[2] else "in", (start,)))

    def call(self, name: Token, path: Path, start: Token) -> Predicate:
        if name.lower() != "startswith":
            raise _refused(f"startswith is the only function, not {name.value}")
        return Condition(path, "starts with", (_unquoted(start),))

    def is_true(self, path: Path) -> Predicate:
        return compared(path, "=", True)

    def column(self, *names: Token) -> Path:
        return tuple(name[1:-1].replace("``", "`") if name.type == "QUOTED" else name.value for name in names)

    def constant(self, token: Token) -> object:
        if token.type == "NUMBER":
            return float(token) if "e" in token.lower() else Decimal(token.value)
        return _unquoted(token) if token.type == "STRING" else _WORDS[token.type]

    def typed(self, kind: Token, token: Token) -> object:
        text = _unquoted(token)
        try:
            match kind.upper():
                case "DATE":
                    return date.fromisoformat(text)
                case "TIMESTAMP" | "TIMESTAMP_NTZ" | "TIMESTAMP_LTZ":
                    return datetime.fromisoformat(text)
                case "X":
                    return bytes.fromhex(text)
        except ValueError:
            pass
        raise _refused(f"{kind.value} {token.value} is not a constant")
