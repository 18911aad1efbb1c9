"""Tells the hand-written statements of a step from those that `changes` generate.

A format stores only the program. A statement that `changes` could have generated, to the letter, means what they mean:
it is null if any operand is.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache

from ecode import Mode, Program
from ecode.analysis.bounds import flat_statements
from ecode.analysis.slices import written_paths
from ecode.passes.written_fields import field_path
from ecode.typed import (
    Assign,
    Block,
    Break,
    Choice,
    Constant,
    Continue,
    Declare,
    Element,
    FieldOf,
    Goto,
    If,
    Local,
    Logical,
    Loop,
    Not,
    Read,
    Return,
    Statement,
    Structs,
    Typed,
    children,
    pointed_variables,
    walk,
)
from ecode.typed.walking import innermost_field, is_null_number, is_of_input, is_of_output
from ecode.types import STRING, Pointer
from morph.analysis.assignments import is_trap
from morph.analysis.marks import find_tested
from morph.analysis.place_slots import is_of_record, place_to_slot
from morph.analysis.slots import FOR_NULLABLE_TWINS, Slot, list_prefixes, record_to_slots, slot_to_path
from morph.effects import parameter_type, program_to_dependences
from morph.refusals import find_refusal_at
from morph.units import Path, overlaps

GENERATED_VARIABLE = re.compile(r"(?:[iv]\d+|length)_*")


@lru_cache(maxsize=1 << 10)
def find_handwritten(
    program: Program, null_elements: frozenset[Slot] = frozenset()
) -> tuple[frozenset[int], frozenset[Path]]:
    """Return the places of the outermost hand-written statements in the text, and the fields that these write.

    A generated statement counts too if it writes a field that they use, or points to a variable of theirs. So does one
    that picks a single element among `null_elements` without a test: only a flag tells its null from those of its
    neighbours. And so does an expression such as `present(t) && t > 100 ? 212 : t * 1.8 + 32`, whose test does not
    cover each use of the field, and one that makes a plain number of the hidden count of a list.
    """
    tree = program.checked
    statements = list(flat_statements(tree.body))
    own = [] if program.source.startswith(FOR_NULLABLE_TWINS) else list(_list_handwritten(program, tree.body))
    own += [statement for statement in statements if _joins_test(statement, tree.structs)]
    own += [statement for statement in statements if _takes_count(statement, tree.structs)]
    if null_elements:
        own += [statement for statement in statements if _picks(program, statement, null_elements)]
    if not own:
        return frozenset(), frozenset()
    variables = {node.variable for statement in own for node in walk(statement) if isinstance(node, Local)}
    own += [other for other in statements if pointed_variables(other) & variables]

    def list_written(statement: Statement) -> Iterator[Path]:
        return (path for node in walk(statement) for path in written_paths(node, tree.structs))

    reads = (node.place for statement in own for node in walk(statement) if isinstance(node, Read))
    used = {*(field_path(place) for place in reads if is_of_output(place)), *(p for s in own for p in list_written(s))}
    own += [other for other in statements if any(overlaps(path, used) for path in list_written(other))]
    return frozenset(statement.at for statement in own), frozenset(path for one in own for path in list_written(one))


def list_optional_inputs(program: Program, path: Path) -> set[Path]:
    """List the inputs that hand-written statements read for a field in only one arm of an `if` with `else`, or of `?:`.

    The other arm gives the field a value without them.
    """
    if ("else" not in program.source and "?" not in program.source) or path not in find_handwritten(program)[1]:
        return set()
    body = program.slices.sliced(path[:1]).body
    return {read for node in walk(body) for read in _list_named(node)} - _list_needed(body)


def _list_named(node: Typed) -> set[Path]:
    return {slot_to_path(place_to_slot(node))} if isinstance(node, FieldOf) and is_of_record(node) else set()


def _list_needed(node: Typed) -> set[Path]:
    if isinstance(node, If | Choice) and node.otherwise is not None:
        return _list_needed(node.condition) | (_list_needed(node.then) & _list_needed(node.otherwise))
    return _list_named(node).union(*map(_list_needed, children(node)))


def _list_handwritten(program: Program, statement: Statement) -> Iterator[Statement]:
    if not isinstance(statement, Block):
        if any(_is_handwritten(program, node) for node in walk(statement)) or _ignores_null(program, statement):
            yield statement
    elif program.source.startswith("{\n    ", statement.at):
        for part in statement.statements:
            yield from _list_handwritten(program, part)
    else:
        yield from flat_statements(statement)


def _joins_test(statement: Statement, structs: Structs) -> bool:
    values = (part for node in walk(statement) if isinstance(node, Assign) for part in walk(node.value))
    operands = (operand for part in values if isinstance(part, Logical) for operand in (part.left, part.right))
    return any(find_tested(operand, structs) for operand in operands)


def _takes_count(statement: Statement, structs: Structs) -> bool:
    def is_hidden_count(node: Typed) -> bool:
        if not (isinstance(node, FieldOf) and node.name in structs[node.struct].controls and is_of_record(node)):
            return False
        return any(field.name == node.name and field.notes.hidden for field in structs[node.struct].fields)

    for node in walk(statement):
        if isinstance(node, Assign) and isinstance(to := node.place, FieldOf):
            parts = list(walk(node.value))
            has_choice = any(isinstance(part, Choice) and not is_trap(part.otherwise) for part in parts)
            if to.name not in structs[to.struct].controls and not has_choice and any(map(is_hidden_count, parts)):
                return True
    return False


def _picks(program: Program, statement: Statement, slots: frozenset[Slot]) -> bool:
    """Whether a statement reads an element of the input by a constant index, and never tests it for null."""
    nodes = list(walk(statement))
    elements = (node for node in nodes if isinstance(node, Element) and isinstance(node.index, Constant))
    picked = {place_to_slot(element) for element in elements if is_of_input(element)} & slots
    return not _tests_all(program, nodes, picked)


def _tests_all(program: Program, nodes: Iterable[Typed], slots: set[Slot]) -> bool:
    """Whether the nodes of a statement test each of some slots for null."""
    operands = program_to_dependences(program).statements if slots else {}
    return slots <= {slot for node in nodes if node.at in operands for slot in operands[node.at].tested}


def _is_handwritten(program: Program, node: Typed) -> bool:
    match node:
        case Local():
            return not GENERATED_VARIABLE.fullmatch(node.variable.name)
        case Declare():
            return bool(node.values)
        case Read():
            return is_of_output(node.place) and not find_refusal_at(program.source, node.at)
        case If(condition=condition):
            is_generated = isinstance(condition, Not) or find_refusal_at(program.source, node.at)
            return not is_generated and _reads_value(program, condition)
        case Loop(condition=condition):
            return condition is None or _reads_value(program, condition)
    return isinstance(node, Return | Goto | Break | Continue) or is_null_number(node, program.source)


def _reads_value(program: Program, condition: Typed) -> bool:
    """Whether a condition asks more of the input than whether it is null, and how long its arrays are."""
    structs = program.checked.structs
    if isinstance(condition, Logical) and condition.op == "&&":
        return _reads_value(program, condition.left) or _reads_value(program, condition.right)
    if find_tested(condition, structs):
        return False
    places = (node.place for node in walk(condition) if isinstance(node, Read) and not isinstance(node.type, Pointer))
    fields = (innermost_field(place) for place in places if is_of_record(place))
    return any(field is None or field.name not in structs[field.struct].controls for field in fields)


def _ignores_null(program: Program, statement: Statement) -> bool:
    """Whether it reads a number that its input type lets be null, and never tests that. Generated code would."""
    slots = record_to_slots(parameter_type(program, Mode.IN))
    nodes = list(walk(statement))
    reads = (node for node in nodes if isinstance(node, Read) and node.type != STRING)
    places = (node.place for node in reads if not isinstance(node.type, Pointer) and is_of_record(node.place))
    nullable = {slot for place in places for slot in list_prefixes(place_to_slot(place)) if slots.get(slot)}
    return not _tests_all(program, nodes, nullable)
