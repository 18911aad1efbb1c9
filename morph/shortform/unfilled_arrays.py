"""Finds the arrays that a program gives a length and no elements, so that they come out as zeros.

Two arrays `a` and `b` may share the count `n`. The program `old.n = new.n; old.a[0] = 7;` then resizes both, and
leaves `b` unfilled.
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode import Mode, Program
from ecode.passes.fold_constants import fold_constants
from ecode.passes.written_fields import field_path
from ecode.typed import Assign, CompoundAssign, Constant, walk
from morph.analysis.assignments import program_to_writes
from morph.effects import parameter_type
from morph.units import Path, overlaps, record_to_fields


def list_unfilled(program: Program) -> list[Path]:
    """List the visible arrays that a program gives a length and no elements. Raises MORPH_TOO_COMPLEX."""
    target = parameter_type(program, Mode.OUT)
    if not any(struct.controls for struct in target.structs):
        return []
    writes = program_to_writes(program.checked)
    filled = {write.path for write in writes if not write.is_resize and write.null_with is None and not write.marks}
    visible = (path for path in dict.fromkeys(_list_resized(program)) if path in record_to_fields(target))
    return [path for path in visible if not overlaps(path, filled)]


def _list_resized(program: Program) -> Iterator[Path]:
    """A count of zero makes an empty array on purpose, which lacks no element."""
    for node in walk(fold_constants(program.checked).body):
        if isinstance(node, Assign | CompoundAssign) and node.resizes:
            is_zero = isinstance(node.value, Constant) and node.value.value == 0
            yield from () if is_zero else ((*field_path(node.place)[:-1], name) for name in node.resizes)
