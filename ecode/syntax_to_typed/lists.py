"""Long rows of operators and alternatives, as a sequence of short ones that hidden variables connect.

So the typed tree is never much higher than `ROW`, and every pass may recurse. The order of evaluation, and every
conversion, is that of the nested form.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Sequence as Row
from contextlib import suppress
from dataclasses import replace

from ecode.limits import ROW
from ecode.syntax_to_typed import operators
from ecode.syntax_to_typed.constants import NotConstant, fold
from ecode.syntax_to_typed.context import Context
from ecode.syntax_to_typed.conversions import number_type, to_number
from ecode.typed import Assign, Block, Choice, Constant, Evaluate, Expression, If, Local, Read, Sequence, Statement
from ecode.types import INT32, Basic


def operations(context: Context, result: Expression, rest: Iterable[tuple[str, Expression, int]]) -> Expression:
    """A first operand, and operators with their right operands and places."""
    before: list[Expression] = []
    for number, (op, operand, at) in enumerate(rest):
        if number and not number % ROW:
            result = _kept(context, result, before)
        result = operators.binary(context, op, result, operand, at)
    return Sequence(result.at, result.type, tuple(before), result) if before else result


def _kept(context: Context, value: Expression, before: list[Expression]) -> Expression:
    """A value without operands: a constant, or a variable that `before` assigns."""
    assert value.type is not None
    with suppress(NotConstant):
        return Constant(value.at, value.type, fold(value))
    variable = context.hidden("so_far", value.type, value.at)
    before.append(_assigned(variable, value))
    return _read(variable)


def conditionals(
    context: Context, alternatives: Row[tuple[Expression, Expression]], otherwise: Expression, at: int
) -> Expression:
    """`a ? b : c ? d : ... : otherwise`."""
    choices: list[Choice] = []
    for condition, then in reversed(alternatives):
        rest = Sequence(at, choices[-1].type, (), otherwise) if choices else otherwise  # only its type counts
        choice = operators.choice(context, condition, then, rest, at)
        assert isinstance(choice, Choice)
        choices.append(choice)
    choices.reverse()
    type_, outer, converted = choices[0].type, list[Basic](), []
    for choice in choices:
        if (number := number_type(choice.type)) is not None and number not in outer[:1]:
            outer.insert(0, number)
        converted.append(replace(choice, type=type_, then=_converted(choice.then, outer)))
    last = _converted(choices[-1].otherwise, outer)
    with suppress(NotConstant):
        chosen = next((choice.then for choice in converted if fold(choice.condition) not in (0, None)), last)
        if type_ is not None:
            return Constant(at, type_, fold(chosen))
    result = None if type_ is None else context.hidden("chosen", type_, at)
    is_open = context.hidden("is_open", INT32, at)
    parts: list[Expression] = []
    for start in range(0, len(converted), ROW):
        # Nothing fits so far: the next part goes on.
        nothing = Constant(at, type_, 0 if outer else None) if type_ is not None else _flag(is_open, 1)
        part = last if start + ROW >= len(converted) else Sequence(at, type_, (_flag(is_open, 1),), nothing)
        for choice in reversed(converted[start : start + ROW]):
            part = replace(choice, otherwise=part)
        part = Sequence(at, None, (_flag(is_open, 0),), part if result is None else _assigned(result, part))
        parts.append(Choice(at, None, _read(is_open), part, Sequence(at, None, (), _read(is_open))) if start else part)
    return Sequence(at, type_, tuple(parts), _read(result or is_open))


def ifs(context: Context, alternatives: Row[If], otherwise: Statement | None, at: int) -> Statement:
    """`if (a) b else if (c) d ... else otherwise`."""
    is_open = context.hidden("is_open", INT32, at)
    parts: list[Statement] = []
    for start in range(0, len(alternatives), ROW):
        part = otherwise if start + ROW >= len(alternatives) else Evaluate(at, _flag(is_open, 1))
        for alternative in reversed(alternatives[start : start + ROW]):
            part = replace(alternative, otherwise=part)
        assert part is not None
        block = Block(part.at, (Evaluate(part.at, _flag(is_open, 0)), part))
        parts.append(If(part.at, _read(is_open), block, None) if start else block)
    return Block(at, tuple(parts))


def _converted(value: Expression, types: Row[Basic]) -> Expression:
    """The result of an alternative, after the conversions of all that enclose it."""
    for type_ in types:
        value = to_number(value, type_)
    return value


def _flag(variable: Local, value: int) -> Assign:
    return _assigned(variable, Constant(variable.at, INT32, value))


def _assigned(variable: Local, value: Expression) -> Assign:
    return Assign(variable.at, variable.type, variable, value)


def _read(variable: Local) -> Read:
    return Read(variable.at, variable.type, variable)
