"""Finds the reads for which a program's own tests say that a null counts as zero. There are two such forms:

    if (present(a) || present(b)) sum = a + b;      terms of a sum, under a condition that only tests for their nulls
    sum = present(a) * a;                           a factor beside its own test

Any other test only chooses a branch. After `if (present(t) && t > 100) return 0;`, `t * 1.8 + 32` is still null.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from ecode.typed import (
    Arithmetic,
    Block,
    Choice,
    CompoundAssign,
    Constant,
    Convert,
    If,
    Logical,
    Not,
    Place,
    Read,
    Return,
    Structs,
    Target,
    Typed,
    TypedProgram,
    children,
    rewritten,
)
from morph.analysis.marks import find_tested
from morph.analysis.place_slots import is_of_record


def find_optional_terms(program: TypedProgram) -> frozenset[int]:
    """Return where the places of such reads are in the text."""
    return frozenset(_find(program.body, frozenset(), program.structs))


def _find(node: Typed, tested: frozenset[Place], structs: Structs) -> Iterator[int]:
    match node:
        case Block():
            for statement in node.statements:
                yield from _find(statement, tested, structs)
                if isinstance(statement, If) and _returns(statement.then):
                    tested |= _list_tested(statement.condition, structs)
            return
        case If() | Choice():
            tested |= _list_tested(node.condition, structs)
        case Arithmetic(op="+") if not any(isinstance(term, Constant) for term in _list_terms(node)):
            yield from _select(_list_terms(node), tested)
        case Arithmetic(op="+"):
            tested = frozenset()
        case CompoundAssign(op="+"):
            yield from _select(_list_terms(node.value), tested)
        case Arithmetic(op="*"):
            factors = [_unconverted(node.left), _unconverted(node.right)]
            tests = (factor for factor in factors if not isinstance(factor, Read))
            yield from _select(iter(factors), frozenset().union(*(_list_tested(test, structs) for test in tests)))
    for child in children(node):
        yield from _find(child, tested, structs)


def _list_tested(condition: Typed, structs: Structs) -> frozenset[Place]:
    """List the places that a condition tests; none if it also looks at a value."""
    if (test := find_tested(condition, structs)) is not None:
        return frozenset([_strip(test[0])])
    parts = (
        [_list_tested(part, structs) for part in children(condition)] if isinstance(condition, Logical | Not) else []
    )
    return frozenset().union(*parts) if all(parts) else frozenset()


def _returns(branch: Typed) -> bool:
    return any(map(_returns, branch.statements)) if isinstance(branch, Block) else isinstance(branch, Return)


def _strip(place: Place) -> Place:
    """Return a place in a form that is equal wherever it is written. A pointer stands for its target."""
    if isinstance(place, Target) and isinstance(place.pointer, Read):
        return _strip(place.pointer.place)
    return rewritten(place, lambda node: replace(node, at=0))


def _list_terms(node: Typed) -> Iterator[Typed]:
    node = _unconverted(node)
    if isinstance(node, Arithmetic) and node.op == "+":
        yield from (*_list_terms(node.left), *_list_terms(node.right))
    else:
        yield node


def _unconverted(node: Typed) -> Typed:
    return _unconverted(node.value) if isinstance(node, Convert) else node


def _select(operands: Iterator[Typed], tested: frozenset[Place]) -> Iterator[int]:
    places = (operand.place for operand in operands if isinstance(operand, Read) and is_of_record(operand.place))
    return (place.at for place in places if _strip(place) in tested)
