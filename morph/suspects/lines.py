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
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from itertools import count
from typing import NamedTuple, TypeAlias

from ecode import Program
from ecode.semantics.arithmetic import is_floating
from ecode.syntax import tree as syntax
from ecode.syntax.lexer import Lexer
from ecode.syntax.text_to_syntax import text_to_syntax
from ecode.typed import Arithmetic, Assign, CompoundAssign, Convert, Declare, Typed, children, walk
from ecode.types import Basic
from morph.shortform.scales import list_divisors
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

    @cached_property
    def divisors(self) -> tuple[int | float, ...]:
        """The constants by which the program divides."""
        return tuple(one for node in walk_syntax(self.body) for one in list_divisors(node))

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

    def correct_sum(self, node: Assignment, value: Term, convert: Callable[[Term], Term]) -> Correction | None:
        """Let a loop add up in a variable, which is converted and rounded once. None if `node` is no such sum."""
        if not (isinstance(node, syntax.Assign) and node.op in ("+", "-")):
            return None
        source, target = self.program.source, self.quote(node.target).text
        for loop in (part for part in walk_syntax(self.body) if isinstance(part, syntax.Loop)):
            end = self._find_end(loop)
            if end is None or not loop.at <= node.at < end or not self._only_adds(loop, node):
                continue
            taken = {token.text for token in self._tokens}
            name = next(name for number in count() if (name := f"sum{number or ''}") not in taken)
            start, stop = self.locate(node)
            adding = f"{source[loop.at : start]}{name} += {value.text}{source[stop:end]}"
            total = self.spell_rounded(convert(Term(name)), is_added=True)
            meant = f"{{ double {name} = 0; {adding} {target} {node.op}= {total}; }}"
            return Correction(loop.at, source[loop.at : end], meant)
        return None

    def _find_end(self, node: syntax.Node) -> int | None:
        """Return the offset behind a statement, if it is of a simple kind."""
        match node:
            case syntax.Block():
                return node.end + 1
            case syntax.Loop() if not self.program.source.startswith("do", node.at):
                return self._find_end(node.body)
            case syntax.If():
                return self._find_end(node.otherwise or node.then)
            case syntax.ExpressionStatement() if node.expression is not None:
                end = self.locate(node.expression)[1]
                return next(token.at + 1 for token in self._tokens if token.at >= end and token.kind == ";")
        return None

    def _only_adds(self, loop: syntax.Loop, adding: syntax.Assign) -> bool:
        """Whether a loop ends in the usual way, uses a sum only to add to it, and changes none of its indexes."""
        nodes, target = list(walk_syntax(loop)), adding.target
        changed = [node.target for node in nodes if isinstance(node, syntax.Assign)]
        changed += (node.operand for node in nodes if isinstance(node, syntax.Increment))
        names = {node.name for node in changed if isinstance(node, syntax.Name)}
        names |= {node.declarator.name for node in nodes if isinstance(node, syntax.InitDeclarator)}
        moves = any(isinstance(part, syntax.Name) and part.name in names for part in walk_syntax(target))
        own = range(self.locate(adding)[0], self.locate(adding.value)[0])
        others = (node for node in nodes if type(node) is type(target) and node.at not in own)
        is_used = any(self.quote(node) == self.quote(target) for node in others)
        return not (moves or is_used) and not any(isinstance(node, syntax.Return | syntax.Goto) for node in nodes)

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
        typed = ((at, node.type) for at, node in self._walk() if isinstance(node, Arithmetic | Assign | CompoundAssign))
        return frozenset(at for at, type_ in typed if isinstance(type_, Basic) and not is_floating(type_))

    @cached_property
    def float_assignments(self) -> frozenset[int]:
        """The offsets of the assignments whose value is a float, before it gets the type of its place."""
        offsets = set()
        for at, node in self._walk():
            if isinstance(node, Assign | CompoundAssign):
                value = node.value
                value = value.value if isinstance(value, Convert) and not value.is_cast else value
                offsets |= {at} if isinstance(value.type, Basic) and is_floating(value.type) else set()
        return frozenset(offsets)

    def _walk(self) -> Iterator[tuple[int, Typed]]:
        """Give the typed nodes with their offsets. The first value of a variable has that of its declaration too."""
        for node in walk(self.program.checked.body):
            yield node.at, node
            if isinstance(node, Declare):
                yield from ((node.at, part) for part in children(node))
