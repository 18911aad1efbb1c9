"""`Traps` holds what checks add to a program: variables, and a line of text with the reason for each trap."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import cast

from ecode.typed import (
    Arithmetic,
    Assign,
    Block,
    Call,
    Choice,
    CompoundAssign,
    Constant,
    Declare,
    Element,
    Expression,
    FieldOf,
    Local,
    Read,
    Statement,
    Target,
    Typed,
    TypedProgram,
    ValueType,
    Variable,
    children,
    walk,
)
from ecode.typed.walking import has_assignment, with_children
from ecode.types import INT32
from morph.refusals import TRAP, remark
from morph.units import Path

type _Check = Callable[[Expression], Expression]


class Traps:
    """
    Attributes:
        at: a place in the added text. The nodes of checks have it, and so cost the program none of its budget.
    """

    def __init__(self, program: TypedProgram) -> None:
        self._program = program
        self._lines: list[str] = []
        self._variables = list(program.variables)
        self.at = self._end = len(program.source) + 1

    def add(self, path: Path, reason: str) -> Expression:
        """Return an integer expression that ends the record. The reason goes on from the name of a field, if any."""
        at, line = self._end, f"{TRAP};{remark(path, reason)}"
        self._lines.append(line)
        self._end += len(line) + 1
        return Arithmetic(at, INT32, "/", Constant(at, INT32, 1), Constant(at, INT32, 0))

    def require(self, test: Expression, trap: Expression) -> Expression:
        """Return an expression that is a trap unless a test holds."""
        return Choice(self.at, INT32, test, Constant(self.at, INT32, 0), trap)

    def declare(self, type_: ValueType) -> Local:
        """Return a new variable, which is zero at first."""
        number = len(self._variables)
        self._variables.append(Variable(f"check {number}", number, type_, False, False, self.at))
        return Local(self.at, type_, self._variables[-1])

    def keep(self, value: Expression, before: list[Expression]) -> Expression:
        """Return what reads a value any number of times. It is computed once, by a further expression in `before`."""
        if isinstance(value, Constant) or (isinstance(value, Read) and value.at == self.at):
            return value
        assert value.type is not None
        kept = self.declare(value.type)
        before.append(Assign(self.at, value.type, kept, value))
        return Read(self.at, value.type, kept)

    def fix_update(self, node: CompoundAssign, before: list[Expression], check: _Check) -> CompoundAssign:
        """Return an update whose place can be evaluated twice. As in E-code, its value is computed before its place.

        Args:
            check: rewrites the value, the indexes and the pointers that are kept.
        """
        value = self.keep(check(node.value), before) if any(map(has_assignment, children(node))) else node.value
        return replace(node, place=self._fix_place(node.place, before, check), value=value)

    def _fix_place[N: Typed](self, node: N, before: list[Expression], check: _Check) -> N:
        if isinstance(node, FieldOf | Element) or (isinstance(node, Target) and not has_assignment(node)):
            return with_children(node, partial(self._fix_place, before=before, check=check))
        if isinstance(node, Target):
            return cast(N, replace(node, pointer=self.keep(check(node.pointer), before)))
        is_impure = any(isinstance(part, Assign | CompoundAssign | Call) for part in walk(node))
        return cast(N, self.keep(check(cast(Expression, node)), before)) if is_impure else node

    def finish(self, body: Statement, *last: Statement) -> TypedProgram:
        """Return the program with a new body, and some statements after it; the same object if it has no trap."""
        return self.rebuild(body, *last) if self._lines else self._program

    def rebuild(self, body: Statement, *last: Statement) -> TypedProgram:
        """`finish` for a body that may differ without any trap."""
        program = self._program
        declared = (Declare(self.at, variable, ()) for variable in self._variables[len(program.variables) :])
        statements = body.statements if isinstance(body, Block) else (body,)
        return replace(
            program,
            source="\n".join((program.source, *self._lines)),
            variables=tuple(self._variables),
            body=Block(body.at, (*declared, *statements, *last)),
            added_at=program.added_at or self.at,
        )
