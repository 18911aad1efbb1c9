"""C divides integers without the remainder. For a floating-point field, that is nearly always a mistake."""

from __future__ import annotations

from collections.abc import Mapping

from ecode.semantics.arithmetic import is_floating
from ecode.typed.expressions import Arithmetic, Choice, Constant, Convert, Negate
from ecode.typed.places import Typed
from ecode.typed.walking import children, walk
from ecode.types import Record
from morph.errors import MorphError
from morph.shortform.expressions import Formula
from morph.shortform.inverse import compile_upgrade, draft_upgrade
from morph.shortform.writer import Fill
from morph.units import Path

_HINT = "write 100.0 for 100, or (double)a / b; to drop the remainder on purpose, write trunc((double)a / b)"


def check_divisions(fills: Mapping[Path, Fill], argument: str, source: Record, target: Record) -> None:
    """Raise MORPH_BAD_CHANGES if an expression makes a floating-point number of a quotient of integers."""
    for path, fill in fills.items():
        if isinstance(fill, Formula) and "/" in fill.parts:
            program = compile_upgrade(*draft_upgrade(source, target, {path: fill}), target)
            conversions = (
                node for node in walk(program.typed.body) if isinstance(node, Convert) and is_floating(node.type)
            )
            if any(map(_drops_remainder, conversions)):
                reason = "the expression divides integers, so that 40 / 100 would give 0.0"
                raise MorphError("MORPH_BAD_CHANGES", reason, f"{argument}[{'.'.join(path)!r}]", _HINT)


def _drops_remainder(node: Typed) -> bool:
    """Whether a value comes from a quotient of integers; one in an index or a condition does not count."""
    match node:
        case Arithmetic(op="/") if not is_floating(node.type):
            return not (isinstance(node.right, Constant) and node.right.value == 0)  # which refuses a record
        case Arithmetic(op="+" | "-" | "*") | Negate() | Convert():
            return any(map(_drops_remainder, children(node)))
        case Choice():
            return _drops_remainder(node.then) or _drops_remainder(node.otherwise)
    return False
