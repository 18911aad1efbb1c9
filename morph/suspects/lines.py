"""Quotes the parts of a program, and spells corrections that compile in their place.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import compile_transform
>>> both = record("r", [Field("n", INT32)])
>>> text = ProgramText(compile_transform("old.n = (new.n + 1) * 2;", both, both))
>>> (assignment,) = (node for node in walk_syntax(text.body) if isinstance(node, syntax.Assign))
>>> correction = text.correct(assignment, "new.n")
>>> print(correction.hint)
write `old.n = new.n` for `old.n = (new.n + 1) * 2`
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import NamedTuple, TypeAlias

from ecode import Program
from ecode.semantics.arithmetic import is_floating
from ecode.syntax import tree as syntax
from ecode.syntax.lexer import Lexer
from ecode.syntax.text_to_syntax import text_to_syntax
from ecode.typed import Arithmetic, Assign, CompoundAssign, Convert, walk
from ecode.types import Basic
from morph.shortform.terms import RANKS, Term
from morph.units import Path

Assignment: TypeAlias = syntax.Assign | syntax.InitDeclarator


class Correction(NamedTuple):
    """The text `meant` in place of `written`, which begins at the offset `start` of a program."""

    start: int
    written: str
    meant: str

    @property
    def hint(self) -> str:
        return f"write `{self.meant}` for `{self.written}`"


class ValueMistake(NamedTuple):
    """A place at which a program gives a value another meaning.

    Attributes:
        at: the offset of an assignment or an operator.
        field: of the output; None if the value goes to a variable or a condition.
        correction: None if no line can be corrected.
        other_way: what else settles it.
    """

    at: int
    field: Path | None
    reason: str
    correction: Correction | None
    other_way: str


def apply_corrections(source: str, corrections: Iterable[Correction]) -> str:
    """Return a program with some corrections. Of two that overlap, the first in the list counts."""
    chosen: list[Correction] = []
    for one in corrections:
        if all(one.start >= c.start + len(c.written) or c.start >= one.start + len(one.written) for c in chosen):
            chosen.append(one)
    for start, written, meant in sorted(chosen, reverse=True):
        source = source[:start] + meant + source[start + len(written) :]
    return source


def list_children(node: syntax.Node) -> Iterator[syntax.Node]:
    waiting = [getattr(node, name) for name in reversed(node.__match_args__)]
    while waiting:
        if isinstance(held := waiting.pop(), syntax.Node):
            yield held
        elif isinstance(held, tuple):
            waiting += reversed(held)


def walk_syntax(node: syntax.Node) -> Iterator[syntax.Node]:
    yield node
    for child in list_children(node):
        yield from walk_syntax(child)


class ProgramText:
    """A program with its syntax tree, which still has every cast."""

    def __init__(self, program: Program) -> None:
        self.program = program
        tree = text_to_syntax(program.source, program.type_names, program.limits)
        self.body, self._has_round = tree.body, "math.h" in tree.includes
        self._tokens = list(Lexer(program.source, program.type_names, program.limits.nesting))

    def locate(self, node: syntax.Node) -> tuple[int, int]:
        """Return the offsets at which an expression begins and ends, without any brackets around it."""
        offsets = [part.at for part in walk_syntax(node)]
        first, last = (bisect_left(self._tokens, at, key=lambda t: t.at) for at in (min(offsets), max(offsets)))
        last += self._tokens[last + 1].kind == "("  # a call without arguments
        depth = lowest = 0
        for token in self._tokens[first : last + 1]:
            depth += (token.kind in ("(", "[")) - (token.kind in (")", "]"))
            lowest = min(lowest, depth)
        end = self._tokens[last + depth - lowest]
        return self._tokens[first + lowest].at, end.at + len(end.text)

    def quote(self, node: syntax.Node) -> Term:
        """Return an expression as it is written."""
        start, end = self.locate(node)
        match node:
            case syntax.Binary(op=op) | syntax.Operations(rest=(*_, syntax.RightOperand(op=op))):
                rank = RANKS[op]
            case syntax.Conditional() | syntax.Conditionals():
                rank = RANKS["?"]
            case syntax.Assign() | syntax.Comma():
                return Term(f"({self.program.source[start:end]})")
            case _:
                rank = RANKS["!" if isinstance(node, syntax.Unary | syntax.Cast) else "."]
        return Term(self.program.source[start:end], rank)

    def correct(self, around: syntax.Node, meant: str, part: syntax.Node | None = None) -> Correction:
        """Replace a part of an expression. By default that is the value of an assignment, or else all."""
        value = around.value if isinstance(around, syntax.Assign | syntax.InitDeclarator) else None
        (start, end), (inner_start, inner_end) = self.locate(around), self.locate(part or value or around)
        source = self.program.source
        return Correction(start, source[start:end], source[start:inner_start] + meant + source[inner_end:end])

    def spell_rounded(self, value: Term, *, is_added: bool = False) -> str:
        """Spell the nearest whole number. A program need not include the header that has `round`.

        Args:
            is_added: whether it stands after `+=`, which would cut off the fraction of the sum instead.
        """
        if self._has_round:
            return f"round({value.text})"
        text = f"{value.before('<')} < 0 ? {value.before('-')} - 0.5 : {value.before('+')} + 0.5"
        return f"(long) ({text})" if is_added else text

    @cached_property
    def whole_operations(self) -> frozenset[int]:
        """The offsets of the operators that give an integer, and of the assignments to one."""
        nodes = walk(self.program.checked.body)
        typed = (node for node in nodes if isinstance(node, Arithmetic | Assign | CompoundAssign))
        return frozenset(node.at for node in typed if isinstance(node.type, Basic) and not is_floating(node.type))

    @cached_property
    def float_assignments(self) -> frozenset[int]:
        """The offsets of the assignments whose value is a float, before it gets the type of its place."""
        offsets = set()
        for node in walk(self.program.checked.body):
            if isinstance(node, Assign | CompoundAssign):
                value = node.value
                value = value.value if isinstance(value, Convert) and not value.is_cast else value
                offsets |= {node.at} if isinstance(value.type, Basic) and is_floating(value.type) else set()
        return frozenset(offsets)
