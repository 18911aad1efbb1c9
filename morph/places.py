"""`Spot`: a field or an element as a program writes it, and how it is null.

>>> print(member("new", "id"), member("new", "temp\\u00a0C"))
new.id new["temp\\302\\240C"]
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from ecode.syntax.lexer import KEYWORDS
from ecode.types import NO_NOTES, Array, Field, Notes, Pointer, Record, Ref, Struct, Type, flat
from morph.units import Path


def is_identifier(name: str) -> bool:
    return name.isascii() and name.isidentifier() and name not in KEYWORDS


def quote(text: str) -> str:
    """A string literal in which every character can be seen."""

    def escape(letter: str) -> str:
        if letter.isprintable():
            return "\\" * (letter in '\\"') + letter
        return "".join(f"\\{byte:03o}" for byte in letter.encode("utf-8", "surrogateescape"))

    return f'"{"".join(map(escape, text))}"'


def member(of: str, name: str) -> str:
    return f"{of}.{name}" if is_identifier(name) else f"{of}[{quote(name)}]"


@dataclass(frozen=True, slots=True)
class Spot:
    """A record, a field, or an element of an array.

    Attributes:
        type: as programs see it.
        path: of the field; an element has that of its array.
        holder: the structure that has the field, and its counts.
        presence: the condition that it is not null; empty if it always is there.
        nulling: the statement that makes it null; empty if it is null until it is written, None if it cannot be null.
        by_bits: whether the bits of nulls are read and written themselves, where `present` and `unset` do not compile.
    """

    record: Record
    text: str
    type: Type
    path: Path = ()
    notes: Notes = NO_NOTES
    holder: Spot | None = None
    presence: str = ""
    nulling: str | None = None
    by_bits: bool = False

    @property
    def core(self) -> Type:
        """The type of its value, behind a pointer if it is one."""
        return self.type.target if isinstance(self.type, Pointer) else self.type

    @property
    def value(self) -> str:
        """The text of its value."""
        return f"(*{self.text})" if isinstance(self.type, Pointer) else self.text

    @property
    def struct(self) -> Struct:
        assert isinstance(self.core, Ref)
        return self.record.struct(self.core.name)

    @property
    def is_behind_pointer(self) -> bool:
        return self.holder is not None and (isinstance(self.holder.type, Pointer) or self.holder.is_behind_pointer)

    def enter(self, field: Field) -> Spot:
        """A field of this structure."""
        text, type_ = member(self.text if is_identifier(field.name) else self.value, field.name), flat(field.type)
        spot = replace(self, text=text, type=type_, path=(*self.path, field.name), notes=field.notes, holder=self)
        if field.notes.null_bit is not None and (bits := self.struct.null_bits) is not None:
            number, bit = divmod(field.notes.null_bit, 8)
            byte = f"{self.enter(bits).text}[{number}]"
            if self.by_bits:
                return replace(spot, presence=f"!({byte} & {1 << bit})", nulling=f"{byte} |= {1 << bit};")
            return replace(spot, presence=f"present({text})", nulling=f"unset({text});")
        if isinstance(type_, Pointer):
            return replace(spot, presence=text, nulling="")
        can_ask = isinstance(field.type, Pointer) and not self.by_bits  # to an array, which programs see in place
        return replace(spot, presence=f"present({text})" * can_ask, nulling=None)

    def beside(self, name: str) -> Spot:
        """Another field of the structure that has this one."""
        assert self.holder is not None
        field = self.holder.struct.find(name)
        assert field is not None
        return self.holder.enter(field)

    def index(self, counters: list[str]) -> Spot:
        """An element of this array, with a counter for each dimension; with fewer, a row."""
        assert isinstance(self.core, Array)
        indexes = "".join(f"[{counter}]" for counter in counters)
        rest = self.core.dims[len(counters) :]
        type_ = Array(self.core.element, rest) if rest else self.core.element
        element = replace(self, text=self.value + indexes, type=type_, presence="", nulling=None)
        if isinstance(element.type, Pointer):
            return replace(element, presence=element.text, nulling="")
        if self.notes.null_items is not None:
            marks = self.beside(self.notes.null_items)
            assert isinstance(marks.core, Array)
            mark = marks.text + "".join(f"[{counter}]" for counter in counters[: len(marks.core.dims)])
            return replace(element, presence=f"!{mark}", nulling=f"{mark} = 1;")
        return element
