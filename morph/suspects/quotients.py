"""Finds the divisions of integers whose result becomes a float or meets a fraction, so that 40 / 100 gives 0.0.

The remainder is dropped on purpose if the quotient is cast, kept in an integer, floored, or multiplied by its divisor,
or if the program also takes that remainder.

>>> from ecode.types import FLOAT64, INT32, Field, record
>>> from morph.transforms import compile_transform
>>> old, new = record("r", [Field("load", FLOAT64)]), record("r", [Field("percent", INT32)])
>>> (mistake,) = find_cut_quotients(ProgramText(compile_transform("old.load = new.percent / 100;", new, old)))
>>> print(mistake.correction.meant)
old.load = new.percent / 100.0
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode import Program
from ecode.semantics.arithmetic import is_floating
from ecode.syntax import tree as syntax
from ecode.typed import Arithmetic, Call, Choice, Compare, Constant, Convert, Negate, Read, Typed, children, walk
from morph.shortform.exact import COMPARISONS
from morph.suspects.lines import Correction, ProgramText, ValueMistake, apply_corrections, walk_syntax

_CAST = "or cast the quotient, as in `(long) (a / b)`, to drop the remainder"


def list_cut_quotients(program: Program) -> list[int]:
    """List the offsets of the divisions that the typed tree shows. It lacks the casts that change no type."""
    return list(_search(program.checked.body)) if "/" in program.source else []


def _search(body: Typed) -> Iterator[int]:
    waiting = [body]
    for node in waiting:  # grows while it is walked
        if isinstance(node, Convert) and is_floating(node.type) and not node.is_cast:
            yield from _list_quotients(node.value)
        if isinstance(node, Compare) and any(_is_fraction(side) for side in (node.left, node.right)):
            waiting += (side for side in (node.left, node.right) if isinstance(side, Convert))
        if not (isinstance(node, Compare) or (isinstance(node, Call) and node.function.name in ("floor", "trunc"))):
            waiting += children(node)


def _is_fraction(node: Typed) -> bool:
    return isinstance(node, Constant) and isinstance(node.value, float) and node.value % 1 > 0


def _list_quotients(node: Typed) -> Iterator[int]:
    """Give those in an integer. A quotient of constants is a suspect of the text."""
    match node:
        case Arithmetic() if is_floating(node.type):
            pass
        case Arithmetic(op="/") if any(isinstance(part, Read) for part in walk(node)):
            yield from (node.at, *_list_quotients(node.left))
        case Arithmetic(op="+" | "-" | "*", left=first, right=second) | Choice(then=first, otherwise=second):
            yield from (*_list_quotients(first), *_list_quotients(second))
        case Negate(value=value) | Convert(value=value, is_cast=False):
            yield from _list_quotients(value)


def find_cut_quotients(text: ProgramText) -> Iterator[ValueMistake]:
    if not (offsets := set(list_cut_quotients(text.program))):
        return
    nodes = list(walk_syntax(text.body))
    offsets -= {part.at for node in nodes if isinstance(node, syntax.Cast) for part in walk_syntax(node)}
    operations = [node for node in nodes if isinstance(node, syntax.Binary)]
    harmless = {"0", "1", *(text.quote(node.right).text for node in operations if node.op == "%")}
    for node in operations:
        if node.op == "*" and isinstance(node.left, syntax.Binary) and _are_equal(text, node.left.right, node.right):
            offsets.discard(node.left.at)
    quotients = [n for n in operations if n.at in offsets and n.op == "/" and text.quote(n.right).text not in harmless]
    lines = (node for node in nodes if isinstance(node, syntax.Assign | syntax.InitDeclarator) and node.value)
    for line in (*lines, *(node for node in operations if node.op in COMPARISONS)):
        start, end = text.locate(line) if quotients else (0, 0)
        if inside := [quotient for quotient in quotients if start <= quotient.at < end]:
            quotients = [quotient for quotient in quotients if quotient not in inside]
            edits = [_to_fraction(text, quotient) for quotient in inside]
            written = text.program.source[start:end]
            meant = apply_corrections(written, (edit._replace(start=edit.start - start) for edit in edits))
            reason = f"`{text.quote(inside[0]).text}` divides integers, so that 40 / 100 would give 0.0"
            yield ValueMistake(line.at, None, reason, Correction(start, written, meant), _CAST)


def _are_equal(text: ProgramText, first: syntax.Expression, second: syntax.Expression) -> bool:
    if isinstance(first, syntax.NumberLiteral) and isinstance(second, syntax.NumberLiteral):
        return first.value == second.value
    return text.quote(first) == text.quote(second)


def _to_fraction(text: ProgramText, quotient: syntax.Binary) -> Correction:
    """A cast would do too, but would also say that the scale of its operand is meant."""
    if isinstance(quotient.right, syntax.NumberLiteral):
        return text.correct(quotient.right, f"{quotient.right.value}.0")
    return Correction(quotient.at, "/", "* 1.0 /")
