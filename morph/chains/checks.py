"""Adds to a program the checks by which a value that it cannot carry makes a bad record.

E-code is C, and the text of a stored program decides an ID. So only the tree that a read or a channel runs has these
checks: of integers (`integer_range`), of floats (`float_range`), and of decimals (`decimal_range`).

>>> from ecode.types import INT16, INT32, Field, record
>>> from morph.refusals import find_refusal
>>> from morph.transforms import compile_transform
>>> old, new = (record("stock", [Field("count", type_)]) for type_ in (INT16, INT32))
>>> step = compile_transform("old.count = new.count;", new, old)
>>> step.run({"new": {"count": 70000}}).outputs["old"]
{'count': 4464}
>>> try:
...     (checked := add_checks(step)).run({"new": {"count": 70000}})
... except ecode.Trap as trap:
...     print(find_refusal(checked.source, trap.line))
count (int16) cannot hold the value that is assigned in line 1
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

import ecode
from ecode.program import replace_tree
from ecode.typed import walk
from morph.chains.decimal_range import check_decimal_range
from morph.chains.float_range import check_float_range
from morph.chains.integer_range import check_integer_range
from morph.units import Path


def add_checks(program: ecode.Program, unwanted: Collection[Path] = (), *, may_drop: bool = False) -> ecode.Program:
    """Return a program with its checks, or itself if it needs none. The result pickles without them.

    Args:
        unwanted: fields of the output that nobody takes. They are checked only if the program reads them.
        may_drop: whether the program drops a record by returning zero. What it has assigned then does not matter.
    """
    tree = check_decimal_range(check_float_range(program.checked, unwanted))
    tree = check_integer_range(tree, unwanted, may_drop=may_drop)
    return program if tree is program.checked else replace_tree(program, tree)


def make_room(programs: Sequence[ecode.Program]) -> list[ecode.Program]:
    """Raise the limits of a kernel, which are those of its first program, so that checks make none too large."""
    first, *others = programs
    trees = (program.checked for program in programs)
    added = sum(node.at >= tree.added_at for tree in trees if tree.added_at for node in walk(tree.body))
    if added:
        first, limits = replace_tree(first, first.checked), first.limits
        lines, blocks = limits.kernel_lines + 2 * added, limits.kernel_blocks + added
        first.limits = replace(limits, kernel_lines=lines, kernel_blocks=blocks)
    return [first, *others]
