"""Statements that could end the event run only where their results are of use: where some inputs are present."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from functools import partial
from typing import TypeGuard

from ecode.analysis.slices import can_trap
from ecode.environment import Mode, Param
from ecode.in_a_row import Inputs
from ecode.passes.fold_constants import fold_constants
from ecode.typed import (
    Arithmetic,
    Block,
    Constant,
    Declare,
    Evaluate,
    If,
    Local,
    Loop,
    Not,
    Parameter,
    Read,
    Typed,
    TypedProgram,
    rewritten,
    walk,
)
from ecode.types import INT32


def needs_guard(node: Typed) -> TypeGuard[Evaluate | Declare | If | Loop]:
    """Whether a node is a statement that may end the event by itself, once constants are folded, or that sets state."""
    own = node.condition if isinstance(node, If) else node
    return isinstance(node, Evaluate | Declare | If | Loop) and any(map(_has_consequence, walk(own)))


def _has_consequence(node: Typed) -> bool:
    return can_trap(node) or (isinstance(node, Local) and node.variable.is_static)


def _unguard(implied: Collection[Param], node: Typed) -> Typed:
    """A statement without a guard that one around it has passed."""
    match node:
        case If(condition=Read(place=Parameter(param=flag))) if flag in implied:
            return node.then
    return node


def guard_statements(
    program: TypedProgram, find_needed: Callable[[int], Inputs | None], required: Mapping[str, Inputs]
) -> TypedProgram:
    """A checked program with such guards, which read its `flags`.

    Args:
        find_needed: for a statement, by its place in the text, what must be present; None if it is never of use.
        required: by a line to add to the text, inputs without which the program divides by zero in that line.
    """
    flags: dict[Inputs, Param] = {}

    def ask(at: int, inputs: Inputs) -> Read:
        flag = flags.setdefault(inputs, Param(f"are present {len(flags)}", INT32, Mode.PARAM))
        return Read(at, INT32, Parameter(at, INT32, flag))

    def guard(node: Typed) -> Typed:
        at = node.at
        if not needs_guard(node) or (needed := find_needed(at)) == frozenset():
            return node
        condition = Constant(at, INT32, 0) if needed is None else ask(at, needed)
        implied = [flag for inputs, flag in flags.items() if inputs <= (needed or frozenset())]
        guarded = rewritten(node, partial(_unguard, implied))
        return If(at, condition, guarded, replace(node, values=()) if isinstance(node, Declare) else None)

    source, body = program.source, rewritten(fold_constants(program).body, guard)
    for line, inputs in required.items():
        at, source = len(source) + 1, f"{source}\n{line}"
        trap = Evaluate(at, Arithmetic(at, INT32, "/", Constant(at, INT32, 1), Constant(at, INT32, 0)))
        statements = body.statements if isinstance(body, Block) else (body,)
        body = Block(body.at, (If(at, Not(at, INT32, ask(at, inputs)), trap, None), *statements))
    return replace(
        program,
        source=source,
        body=body,
        params=(*program.params, *flags.values()),
        param_types={**program.param_types, **{flag.name: INT32 for flag in flags.values()}},
        flags={flag.name: inputs for inputs, flag in flags.items()},
    )
