"""`draft_transform`: a transform between two record types for a person to complete.

>>> from ecode.types import FLOAT64, INT32, Field, Notes, record
>>> old = record("reading", [Field("temp", FLOAT64, Notes(units="C")), Field("id", INT32), Field("x", INT32)])
>>> new = record("reading", [Field("temp_k", FLOAT64, Notes(units="K")), Field("id", INT32)])
>>> print(draft_transform(old, new))
{
    old.temp = new.temp_k;  // to do: convert K to C
    old.id = new.id;
    // to do: fill old.x
}
"""

from __future__ import annotations

import json
from collections.abc import Iterator

from ecode.syntax.lexer import KEYWORDS
from ecode.types import Array, Basic, Field, Kind, Pointer, Record, Ref, Struct, Type, flat, item_type, references
from morph.errors import check_pairs
from morph.evolution.changes import ChangeKind, partners_of, value_changes

_INDENT = "    "
_DEEPEST = 20


def draft_transform(old: Record, new: Record) -> str:
    """E-code that copies what it can from `new` to `old`; comments say what is left. Raises MORPH_TOO_COMPLEX."""
    draft = _Draft(old, new)
    lines = list(draft.of_struct(old.structs[0], new.structs[0], "old", "new", 0))
    counters = [f"int {', '.join(f'i{number}' for number in sorted(draft.counters))};"] if draft.counters else []
    return "\n".join(["{", *(_INDENT + line for line in (*counters, *lines)), "}"])


def _member(of: str, name: str) -> str:
    is_plain = name.isascii() and name.isidentifier() and name not in KEYWORDS
    return f"{of}.{name}" if is_plain else f"{of}[{json.dumps(name, ensure_ascii=False)}]"


def _to_do(text: str) -> str:
    return "// to do: " + "".join(letter if letter.isprintable() else "?" for letter in text)


def _block(head: str, lines: list[str]) -> list[str]:
    if len(lines) == 1 and not lines[0].startswith("//"):
        return [f"{head} {lines[0]}"]
    return [f"{head} {{", *(_INDENT + line for line in lines), "}"]


class _Draft:
    def __init__(self, old: Record, new: Record) -> None:
        self._old, self._new = old, new
        self._depth = self._structs = 0
        self.counters: set[int] = set()

    def of_struct(self, old: Struct, new: Struct, to: str, source: str, loops: int) -> Iterator[str]:
        self._structs += 1
        check_pairs(self._structs)
        self._depth += 1
        partners, counted = partners_of(old, new), set[str]()
        for field in old.fields:
            if field.notes.hidden or field.name in old.controls:
                continue
            partner, place = partners.get(field.name), _member(to, field.name)
            if partner is None:
                yield _to_do(f"fill {place}")
                continue
            mine, theirs = flat(field.type), flat(partner.type)
            bounds: list[str] = []
            if isinstance(mine, Array) and isinstance(theirs, Array) and len(mine.dims) == len(theirs.dims):
                for own, other in zip(mine.dims, theirs.dims, strict=True):
                    length = _member(source, other) if isinstance(other, str) else str(other)
                    if isinstance(own, str) and own not in counted:
                        counted.add(own)
                        yield f"{_member(to, own)} = {length};"
                    bounds.append(_bound(own, other, length, f"i{loops + len(bounds)}"))
            yield from self._of_field(field, partner, place, _member(source, partner.name), bounds, loops)
        self._depth -= 1

    def _of_field(self, old: Field, new: Field, to: str, source: str, bounds: list[str], loops: int) -> list[str]:
        mine, theirs = flat(old.type), flat(new.type)
        numbers = range(loops, loops + len(bounds))
        for number in numbers:
            assert isinstance(mine, Array)
            assert isinstance(theirs, Array)
            mine, theirs, to, source = item_type(mine), item_type(theirs), f"{to}[i{number}]", f"{source}[i{number}]"
        lines = self._of_value(mine, theirs, to, source, numbers.stop)
        if lines is None:
            return [_to_do(f"fill {to} from {source}, which is of type {new.type}")]
        left = [
            f"convert {new.notes.units} to {old.notes.units}"
            if one.kind is ChangeKind.UNIT
            else f"was {old.type}, is {new.type}"
            for one in value_changes((), old, new)
            if one.loss
        ]
        if old.notes.symbols and new.notes.symbols and not set(old.notes.symbols) <= set(new.notes.symbols):
            left.append("map the numbers of the enumeration")
        if left and lines:
            lines[0] += "  " + _to_do("; ".join(left))
        for number, bound in reversed(list(zip(numbers, bounds, strict=True))):
            self.counters.add(number)
            lines = _block(f"for (i{number} = 0; {bound}; i{number}++)", lines)
        return lines

    def _of_value(self, old: Type, new: Type, to: str, source: str, loops: int) -> list[str] | None:
        """None if no assignment does it."""
        if old == new and all(self._old.subrecord(name) == self._new.subrecord(name) for name in references(old)):
            return [f"{to} = {source};"]
        match old, (new.target if isinstance(new, Pointer) else new):
            case Ref(mine), Ref(theirs) if self._depth < _DEEPEST:
                return list(self.of_struct(self._old.struct(mine), self._new.struct(theirs), to, source, loops))
            case Basic() as mine, Basic() as theirs if (mine.kind is Kind.STRING) == (theirs.kind is Kind.STRING):
                return [f"{to} = {'*' * isinstance(new, Pointer)}{source};"]
        return None


def _bound(own: int | str, other: int | str, length: str, counter: str) -> str:
    """The condition of a loop over one dimension."""
    if isinstance(own, str):
        return f"{counter} < {length}"
    return f"{counter} < {own} && {counter} < {length}" if isinstance(other, str) else f"{counter} < {min(own, other)}"
