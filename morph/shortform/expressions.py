"""A user's expression over the fields of a record, split into its text and the fields that it names.

>>> from ecode.types import FLOAT64, Field, record
>>> speeds = record("wind", [Field("u", FLOAT64), Field("v", FLOAT64)])
>>> formula = parse_formula("hypot(u, new.v)", speeds, "new")
>>> [mention.path for mention in formula.mentions], formula.includes
([('u',), ('v',)], ('math.h',))
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import reduce
from itertools import accumulate, pairwise

from ecode import library
from ecode.limits import Limits
from ecode.support.remedies import recall_hint
from ecode.support.suggest import did_you_mean
from ecode.syntax.lexer import Lexeme, Lexer, Unreadable
from ecode.types import Field, Record, Struct, references
from morph.places import is_identifier, member
from morph.units import Path

_STATEMENTS = {";", "{", "}", "++", "--", "=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "<<=", ">>="}
_CLOSING = {"(": ")", "[": "]"}
HEADERS = ("math.h", "string.h", "limits.h", "text.h")
_HEADER_OF = {
    name: header for header in HEADERS for name in {*library.hints(()).keys() - library.hints((header,)).keys()}
}


NOT_FINITE = {"NAN": "(0.0 / 0.0)", "INFINITY": "(1.0 / 0.0)"}
_STDINT_LIMITS = {
    "INT8_MIN": "SCHAR_MIN",
    "INT8_MAX": "SCHAR_MAX",
    "UINT8_MAX": "UCHAR_MAX",
    "INT16_MIN": "SHRT_MIN",
    "INT16_MAX": "SHRT_MAX",
    "UINT16_MAX": "USHRT_MAX",
    "INT32_MIN": "INT_MIN",
    "INT32_MAX": "INT_MAX",
    "UINT32_MAX": "UINT_MAX",
    "INT64_MIN": "LONG_MIN",
    "INT64_MAX": "LONG_MAX",
    "UINT64_MAX": "ULONG_MAX",
}
"""Their names in `limits.h`. Programs are stored with those, which every reader of E-code knows."""
CONSTANTS = ("NULL", *NOT_FINITE, *library.LIMITS, *_STDINT_LIMITS, *library.TRUTHS)


class NotExpressibleError(Exception):
    """Why a field cannot be filled as it is asked for."""

    def __init__(self, reason: str, hint: str = "") -> None:
        super().__init__(reason)
        self.reason, self.hint = reason, hint


@dataclass(frozen=True, slots=True)
class Mention:
    """A field in an expression.

    Attributes:
        is_indexed: whether the expression chooses an element of it itself.
        is_tested: whether it stands for `present(field)`.
    """

    path: Path
    is_indexed: bool = False
    is_tested: bool = False


@dataclass(frozen=True, slots=True)
class Formula:
    """An expression: text and fields in turn, and the headers that its functions need."""

    parts: tuple[str | Mention, ...]
    includes: tuple[str, ...] = ()

    @property
    def mentions(self) -> tuple[Mention, ...]:
        return tuple(part for part in self.parts if isinstance(part, Mention))

    @property
    def copied(self) -> Path | None:
        """The field, if the expression is nothing else."""
        match self.parts:
            case [Mention(path, is_tested=False)]:
                return path
        return None

    def split_null(self) -> tuple[tuple[str | Mention, ...], tuple[str | Mention, ...]]:
        """`a` and `b` in `a ? NULL : b`, the one place where a number can be null; else no parts, and all."""
        depths = accumulate((part in _CLOSING) - (part in _CLOSING.values()) for part in self.parts)
        at = next((n for n, depth in enumerate(depths) if not depth and self.parts[n] == "?"), 0)
        if self.parts[at - 1 : at + 6] == (" ", "?", " ", "NULL", " ", ":", " "):
            return self.parts[: at - 1], self.parts[at + 6 :]
        return (), self.parts


def path_to_text(path: Path, prefix: str) -> str:
    """A field as an expression names it."""
    is_plain = is_identifier(path[0]) and path[0] != prefix
    return reduce(member, path[1:], path[0] if is_plain else member(prefix, path[0]))


def split_list(text: str) -> list[str] | None:
    """The expressions in `{x, y, z}`; None for other text. Raises NotExpressibleError."""
    if not (text := text.strip()).startswith("{") or not text.endswith("}"):
        return None
    tokens = tokenize(f"({text[1:-1]})")
    depths = accumulate((token.kind in _CLOSING) - (token.kind in _CLOSING.values()) for token in tokens)
    commas = [token.at for token, depth in zip(tokens, depths, strict=True) if token.kind == "," and depth == 1]
    return [text[start + 1 : end].strip() for start, end in pairwise([0, *commas, len(text) - 1])] * (len(tokens) > 2)


def split_names(text: str, prefix: str, constants: Collection[str]) -> tuple[str, ...]:
    """Text and the dotted names of fields in turn, where no record type is known. Raises NotExpressibleError.

    >>> split_names('fabs(new.at["x y"]) + v[0].z', "new", ())
    ('fabs(', 'at.x y', ') + ', 'v', '[0].z')
    """
    text = text.strip()
    tokens, parts, end = tokenize(text if split_list(text) is None else f"({text[1:-1]})"), list[str](), 0
    for after, token in enumerate(tokens, 1):
        if (
            token.kind == "NAME"
            and token.text not in constants
            and [t.kind for t in tokens[after : after + 1]] != ["("]
        ):
            names = [token.text]
            while part := _read_member(tokens, after):
                name, after = part
                names.append(name)
            parts += [text[end : token.at], ".".join(names).removeprefix(f"{prefix}.")]
            end = tokens[after - 1].at + len(tokens[after - 1].text)
    return *parts, text[end:]


def text_to_path(text: str, record: Record) -> Path | None:
    """The field that a text names, with dots between the names of nested fields; a name may contain dots itself."""
    struct: Struct | None = record.structs[0]
    path: Path = ()
    while struct is not None:
        if struct.find(text) is not None:
            return (*path, text)
        outer = [field for field in struct.fields if text.startswith(f"{field.name}.") and struct_of(record, field)]
        if not outer:
            break
        path, text = (*path, outer[0].name), text[len(outer[0].name) + 1 :]
        struct = struct_of(record, outer[0])
    return None


def struct_of(record: Record, field: Field) -> Struct | None:
    """The structure of a field, of its target or of its elements."""
    return next(map(record.struct, references(field.type)), None)


def parse_formula(text: str, record: Record, prefix: str, constants: Collection[str] = ()) -> Formula:
    """The parts of one expression. It names a field as `x`, `prefix.x` or `prefix["x"]`.

    Raises NotExpressibleError for an unknown name, and for text that is more than an expression.
    """
    if (path := text_to_path(text, record)) is not None:
        return Formula((Mention(path),))
    tokens = tokenize(text)
    parts: list[str | Mention] = []
    includes: set[str] = set()
    number = 0
    while number < len(tokens):
        token, before = tokens[number], tokens[number - 1]
        if number and before.at + len(before.text) < token.at:
            parts.append(" ")
        ahead = [after.kind for after in tokens[number + 1 : number + 3]]
        if token.text == "present" and ahead == ["(", "NAME"]:
            path, after = _read_path(tokens, number + 2, record, prefix)
            if tokens[after].kind == ")":
                parts.append(Mention(path, is_tested=True))
                number = after + 1
                continue
        is_constant = record.structs[0].find(token.text) is None and token.text in (*CONSTANTS, *constants)
        if token.kind != "NAME" or ahead[:1] == ["("] or is_constant:
            word = token.text if token.text in constants else _STDINT_LIMITS.get(token.text, token.text)
            includes |= {_HEADER_OF[word]} if token.kind == "NAME" and word in _HEADER_OF else set()
            parts.append(word)
            number += 1
            continue
        path, number = _read_path(tokens, number, record, prefix)
        parts.append(Mention(path, is_indexed=number < len(tokens) and tokens[number].kind == "["))
    return Formula(tuple(parts), tuple(sorted(includes)))


def tokenize(text: str) -> list[Lexeme]:
    hint = "give one expression; statements and loops belong in `ecode`"
    try:
        tokens = list(Lexer(text, (), Limits().nesting).rest())
    except Unreadable as error:
        raise NotExpressibleError(error.message, recall_hint(error) or hint) from None
    awaited: list[str] = []
    for token in tokens:
        is_unpaired = token.kind in _CLOSING.values() and (not awaited or awaited.pop() != token.kind)
        if is_unpaired or token.kind in _STATEMENTS or (token.kind == "," and not awaited):
            raise NotExpressibleError(f"{token.text!r} has no place in the expression", hint)
        awaited += _CLOSING.get(token.kind, "")
    if awaited or not tokens:
        raise NotExpressibleError(f"the expression lacks {awaited[-1]!r}" if awaited else "it is empty", hint)
    return tokens


def _read_path(tokens: list[Lexeme], start: int, record: Record, prefix: str) -> tuple[Path, int]:
    """The field that begins at a token, and the number of the token after it."""
    name, after = tokens[start].text, start + 1
    if name == prefix and (part := _read_member(tokens, after)) is not None:
        name, after = part
    struct, path = record.structs[0], list[str]()
    while True:
        field = struct.find(name)
        path.append(name)
        if field is None:
            names = [known.name for known in struct.fields if not known.notes.hidden]
            hint = did_you_mean(name, names) or f"there are: {', '.join(names[:20])}"
            raise NotExpressibleError(f"the {prefix} type has no field {'.'.join(path)!r}", hint)
        inner, part = struct_of(record, field), _read_member(tokens, after)
        if inner is None or part is None:
            return tuple(path), after
        struct, (name, after) = inner, part


def _read_member(tokens: list[Lexeme], start: int) -> tuple[str, int] | None:
    """The name in `.x`, `->x` or `["x"]`, and the number of the token after it."""
    from ecode.syntax.mentions import fields_named

    match [token.kind for token in tokens[start : start + 3]]:
        case ["." | "->", "MEMBER", *_]:
            return tokens[start + 1].text, start + 2
        case ["[", "TEXT", "]"]:
            return fields_named(f"{{ r[{tokens[start + 1].text}]; }}", "r")[0], start + 3
    return None
