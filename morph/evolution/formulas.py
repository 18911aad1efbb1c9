"""What a transform gives one field, as a short formula for people. No program is made of it.

>>> print(line_to_formula(("busy",), 0.01, 0), line_to_formula(("celsius",), 1.8, 32), sep="; ")
busy / 100; celsius * 1.8 + 32
"""

from __future__ import annotations

import math
from contextlib import suppress

from ecode import Mode, Program
from ecode.syntax import tree as syntax
from ecode.types import Basic, Kind, Record
from morph.comparison.convertible import shape
from morph.effects import parameter_type
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.numbers import count_decimals
from morph.shortform.recovery import count_writes, find_outermost, node_to_path
from morph.transforms import FFS_NAMES
from morph.units import Path, field_at

LONGEST = 60
"""The most letters of a formula that is taken from a program."""
_RANKS = {"*": 3, "/": 3, "%": 3, "+": 2, "-": 2}
"""Other operators have rank 1, and are in parentheses beside each other."""
_NEW, _OLD = FFS_NAMES


def line_to_formula(source: Path, factor: float, offset: float) -> str:
    """The shorter of a product and a quotient, with the offset."""
    size, shift = abs(factor), _spell_number(abs(offset))
    scalings = [f" * {_spell_number(size)}", *([f" / {_spell_number(1 / size)}"] if 0 < size < 1 else [])]
    term = ".".join(source) + ("" if scalings[0] == " * 1" else min(reversed(scalings), key=len))
    if factor < 0 < offset:
        return f"{shift} - {term}"
    return "-" * (factor < 0) + term + f" {'-' if offset < 0 else '+'} {shift}" * (offset != 0)


def _spell_number(number: float) -> str:
    """A number without the noise of its computation. One that must lose more digits is marked.

    >>> [_spell_number(number) for number in (31.999999999999936, 1767225600.125, 160 / 9)]
    ['32', '1767225600.125', '≈17.7778']
    """
    text = f"{number:.13g}"
    return text if math.isclose(float(text), number, rel_tol=5e-15) else f"≈{number:.6g}"


def program_to_formulas(program: Program) -> dict[Path, str]:
    """For each field that one short assignment always fills, its expression without generated checks."""
    new, old = parameter_type(program, Mode.IN), parameter_type(program, Mode.OUT)
    if "return" in program.source or "goto" in program.source:
        return {}
    writes = count_writes(program)
    formulas = {}
    for path, assignment in find_outermost(program).items():
        is_only_write = sum(writes[path[:depth]] for depth in range(len(path) + 1)) == 1
        with suppress(NotExpressibleError):
            text = _spell(assignment.node.value, new)
            if is_only_write and len(text) <= LONGEST:
                formulas[_to_path(assignment.node.target, _OLD, old)] = text
    return formulas


def _spell(node: syntax.Expression, new: Record, least: int = 0) -> str:
    """An operation of a rank below `least` gets parentheses. Raises NotExpressibleError."""
    match node:
        case syntax.NumberLiteral(value=value):
            return repr(value).removesuffix(".0")
        case syntax.Index(array=array, index=index):
            return f"{_spell(array, new)}[{_spell(index, new)}]"
        case syntax.Call(function=syntax.Name(name=name), arguments=arguments):
            return f"{name}({', '.join(_spell(argument, new) for argument in arguments)})"
        case syntax.Unary(op="-" | "!" | "~" as op, operand=operand):
            return op + _spell(operand, new, 4)
        case syntax.Cast(operand=operand) if _only_widens(node, new):
            return _spell(operand, new, least)
        case syntax.Conditional(
            then=checked,
            otherwise=syntax.Binary(
                op="/", left=syntax.NumberLiteral(value=1), right=syntax.NumberLiteral(value=0)
            ),  # see `morph.refusals`
        ):
            return _spell(checked, new, least)
        case syntax.Conditional(condition=condition, then=then, otherwise=otherwise):
            rank, text = 0, "{} ? {} : {}".format(*(_spell(part, new, 1) for part in (condition, then, otherwise)))
        case syntax.Binary(op=op, left=left, right=right):
            rank = _RANKS.get(op, 1)
            text = f"{_spell(left, new, max(rank, 2))} {op} {_spell(right, new, rank + 1)}"
        case _:
            return ".".join(_to_path(node, _NEW, new))
    return f"({text})" if rank < least else text


def _only_widens(cast: syntax.Cast, new: Record) -> bool:
    """Whether a cast is one that keeps the arithmetic on a field exact. Raises NotExpressibleError."""
    words = [getattr(part, "text", "") for part in cast.type.specifiers.parts]
    if words != ["long"]:
        return words == ["double"]
    field = field_at(new, _to_path(cast.operand, _NEW, new))
    return field is not None and isinstance(core := shape(field.type).core, Basic) and core.kind is not Kind.FLOAT


def _to_path(node: syntax.Expression, parameter: str, record: Record) -> Path:
    """Raises NotExpressibleError for what is no field, and for a decimal, of which a program sees only the digits."""
    path = node_to_path(node, parameter)
    field = field_at(record, path)
    if field is None or field.notes.hidden or count_decimals(field.notes):
        raise NotExpressibleError("it has no short formula", "")
    return path
