"""What flows into each variable of a transform and into each field of its output: by values, conditions and pointers.

The program is followed from its first statement to its last, again and again until its loops bring nothing new.
"""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from enum import Enum, auto
from typing import NamedTuple, TypeAlias

from ecode import Mode
from ecode.in_a_row import EACH
from ecode.passes.guard_statements import needs_guard
from ecode.typed import (
    AddressOf,
    Assign,
    Block,
    Break,
    Call,
    Choice,
    CompoundAssign,
    Continue,
    CopyRecord,
    Declare,
    Element,
    FieldOf,
    Goto,
    If,
    Label,
    Local,
    Logical,
    Loop,
    Parameter,
    Place,
    Read,
    Return,
    Target,
    Typed,
    TypedProgram,
    ValueType,
    Variable,
    children,
    pointed_variables,
    root,
    walk,
)
from ecode.types import Array, Pointer, Ref
from morph.analysis.assignments import is_refusal
from morph.analysis.marks import find_marked, find_nulled, find_tested, list_masked
from morph.analysis.slots import Slot, list_prefixes
from morph.errors import MorphError, check_paths
from morph.refusals import NOT_NULLABLE, find_refusal_at


class Cell(NamedTuple):
    """A slot of a variable or of a parameter. As a fact, a pointer to it."""

    owner: Variable | Mode
    slot: Slot = ()


class Purpose(Enum):
    READ = auto()
    TESTED = auto()
    NULLS = auto()
    """Where the slot is null, the program writes a null, or ends the record because it cannot."""


class Use(NamedTuple):
    """What a program does with a slot of its input."""

    purpose: Purpose
    slot: Slot


Facts: TypeAlias = frozenset[Use | Cell | int]
"""A number is a statement that may trap or that jumps, by its place in the text."""

_MOST_WORK = 50_000_000
"""How many facts may be handled; a visit to a node counts as `_VISIT` of them."""
_VISIT = 50

_NONE: Facts = frozenset()
_LIBRARY = Cell(Mode.STATE)
"""What functions keep from one call to the next."""


class Flow:
    """The facts at the end of a program whose nulls and jumps are not lowered.

    Args:
        inputs: the slots of its input. Those of a structure that contains itself stand for all below them.

    Attributes:
        guards: for each cell that gets a value, the slots of the input that are known to be present whenever it does.
        copied: the cells that get their values as parts of a whole structure.
        operands: for each statement, what flows into it.

    Raises MORPH_TOO_COMPLEX.
    """

    def __init__(self, program: TypedProgram, inputs: Collection[Slot]) -> None:
        self._structs, self._text, self._inputs = program.structs, program.source, inputs
        self.guards: dict[Cell, frozenset[Slot]] = {}
        self.copied: set[Cell] = set()
        self.operands: dict[int, Facts] = {}
        self._control, self._work = _NONE, 0
        self._present = self._absent = frozenset[Slot]()
        self._rounds: dict[object, dict[Cell, Facts]] = {}
        """What each loop has written in earlier rounds."""
        self._repeats: dict[object, Facts] = {}
        """What decides whether a loop or a label is reached again."""
        self._may_replace = not (program.statics or any(isinstance(node, Goto) for node in walk(program.body)))
        self._private = set(program.variables) - pointed_variables(program.body)
        """The variables whose values do not matter after a return."""
        self._cells = ChainMap[Cell, Facts]()
        before = None
        while before != (known := (dict(self._rounds), dict(self._repeats), dict(self._cells))):
            before = known
            self._leaving = self._returning = _NONE
            if self._may_replace:
                self._cells.clear()
            self._run(program.body)

    def enter(self, cells: Iterable[Cell], *steps: str) -> set[Cell]:
        """A part of each cell."""
        pairs = ((cell, Cell(cell.owner, cell.slot + steps)) for cell in cells)
        return {cell if cell.owner is Mode.IN and part.slot not in self._inputs else part for cell, part in pairs}

    def read(self, cells: Iterable[Cell], type_: ValueType | None = None) -> Facts:
        """What has flowed into some cells and into those around them; for a pointer also where it may lead."""
        facts: set[Use | Cell | int] = set()
        for cell in cells:
            if cell.owner is Mode.IN:
                facts.update((Use(Purpose.READ, slot) for slot in list_prefixes(cell.slot)), [cell])
            else:
                facts.update(*(self._cells.get(Cell(cell.owner, slot), ()) for slot in ((), *list_prefixes(cell.slot))))
        self._spend(facts)
        return frozenset(facts) if isinstance(type_, Pointer) else _without_targets(facts)

    def _spend(self, facts: Collection[object] = ()) -> None:
        self._work += _VISIT + len(facts)
        if self._work > _MOST_WORK:
            reason = "the statements of a transform depend on each other in too many ways"
            raise MorphError("MORPH_TOO_COMPLEX", reason, hint="use loops in place of repeated statements")

    # Statements

    def _run(self, statement: Typed) -> None:
        outer = self._control
        self._spend(outer)
        if needs_guard(statement) or isinstance(statement, Break | Continue | Goto | Return):
            self._control |= {statement.at}
        match statement:
            case Block():
                for part in statement.statements:
                    self._run(part)
            case If():
                self._choose(statement)
            case Loop():
                self._repeat(statement)
            case Label():
                self._returning |= self._repeats.get(statement.name, _NONE)
                self._run(statement.statement)
            case Goto():
                self._returning |= self._control | self._leaving
                self._repeats[statement.label] = self._repeats.get(statement.label, _NONE) | self._returning
            case Break() | Continue():
                self._leaving |= self._control
            case _:
                if isinstance(statement, Declare):
                    self._write([Cell(statement.variable)], _NONE, replaces=not statement.variable.is_static)
                self._note(statement, _NONE.union(*map(self._evaluate, children(statement))))
                if isinstance(statement, Return):
                    self._returning |= self._control | self._leaving
        self._control = outer

    def _note(self, statement: Typed, facts: Facts) -> None:
        self._control |= _without_targets(facts)
        self.operands[statement.at] = self.operands.get(statement.at, _NONE) | self._control

    def _choose(self, choice: If) -> None:
        self._note(choice, self._ask(choice.condition))
        present, absent, branches = self._present, self._absent, []
        for branch, holds in ((choice.then, True), (choice.otherwise, False)):
            self._present = present | self._find_present(choice.condition, holds=holds)
            self._absent = self._find_present(choice.condition, holds=not holds)
            with self._aside() as written:
                if branch is not None:
                    self._run(branch)
            branches.append(written)
        self._present, self._absent = present, absent
        self._join(*branches)

    def _repeat(self, loop: Loop) -> None:
        leaving = self._leaving
        self._join(self._rounds.get(id(loop), {}), {})
        self._control |= self._repeats.get(id(loop), _NONE)
        with self._aside() as tested:
            self._note(loop, _NONE if loop.condition is None else self._ask(loop.condition))
        self._join(tested, {})
        with self._aside() as written:
            self._run(loop.body)
            if loop.step is not None:
                self._evaluate(loop.step)
        self._join(written, {})
        self._rounds[id(loop)] = {cell: self._cells[cell] for cell in (*tested, *written)}
        self._repeats[id(loop)] = self._control | self._leaving | self._returning
        self._leaving = leaving

    @contextmanager
    def _aside(self) -> Iterator[dict[Cell, Facts]]:
        """Collects the writes of code that may not run."""
        written: dict[Cell, Facts] = {}
        self._cells.maps.insert(0, written)
        yield written
        del self._cells.maps[0]

    def _join(self, first: Mapping[Cell, Facts], second: Mapping[Cell, Facts]) -> None:
        for cell in first.keys() | second.keys():
            before = self._cells.get(cell, _NONE)
            self._cells[cell] = first.get(cell, before) | second.get(cell, before)

    # Tests for null

    def _find_present(self, condition: Typed, *, holds: bool) -> frozenset[Slot]:
        """The slots of the input that are present where a condition holds, or where it does not."""
        if isinstance(condition, Logical) and (condition.op == "&&") == holds:
            return self._find_present(condition.left, holds=holds) | self._find_present(condition.right, holds=holds)
        test = find_tested(condition, self._structs)
        cells = self._locate(test[0])[0] if test is not None and test[1] == holds else ()
        return frozenset(_list_tested(cells) if len(cells) == 1 else ())

    def _ask(self, condition: Typed) -> Facts:
        test = find_tested(condition, self._structs)
        return _without_targets(self._evaluate(condition)) if test is None else self._test(test[0])

    def _test(self, place: Place) -> Facts:
        cells, facts = self._locate(place)
        return facts | self.read(cells) | {Use(Purpose.TESTED, slot) for slot in _list_tested(cells)}

    def _list_marked(self, place: Place) -> list[Place]:
        """The places whose nulls a byte of a hidden field marks."""
        element = find_marked(place, self._structs)
        return [element] if element else list(list_masked(place, self._structs).values())

    # Expressions

    def _evaluate(self, node: Typed) -> Facts:
        self._spend()
        if (nulled := find_nulled(node, self._structs)) is not None:
            cells, facts = self._locate(nulled)
            absent = () if isinstance(nulled, Element) else self._absent
            self._write(cells, facts | {Use(Purpose.NULLS, slot) for slot in absent})
            return _NONE
        match node:
            case Read():
                cells, facts = self._locate(node.place)
                tests = [self._test(place) for place in self._list_marked(node.place)]
                return facts.union(*tests or [self.read(cells, node.type)])
            case AddressOf():
                cells, facts = self._locate(node.place)
                return facts | (self.enter(cells, EACH) if node.is_decay and not _is_row(node.place) else cells)
            case Assign() if is_refusal(node):
                return self._refuse(node)
            case Assign() | CompoundAssign():
                return self._assign(node)
            case CopyRecord():
                return self._copy(node)
            case Choice() | Logical():
                return self._evaluate_lazily(node)
            case Call():
                return self._call(node)
        test = find_tested(node, self._structs)
        return _NONE.union(*map(self._evaluate, children(node))) if test is None else self._test(test[0])

    def _evaluate_lazily(self, node: Choice | Logical) -> Facts:
        condition, *operands = children(node)
        outer, facts = self._control, self._ask(condition)
        self._control |= facts
        for operand in operands:
            with self._aside() as written:
                facts |= self._evaluate(operand) if isinstance(node, Choice) else self._ask(operand)
            self._join(written, {})
        self._control = outer
        return facts

    def _call(self, call: Call) -> Facts:
        facts = _NONE.union(*map(self._evaluate, call.arguments))
        cells = find_targets(facts) | (set() if call.function.is_pure else {_LIBRARY})
        facts |= self.read(cells)
        self._write(cells, _without_targets(facts))
        return facts

    def _locate(self, place: Place) -> tuple[set[Cell], Facts]:
        """The cells that a place may be, and what decides which."""
        match place:
            case Local():
                return {Cell(place.variable)}, _NONE
            case Parameter():
                return {Cell(place.param.mode)}, _NONE
            case FieldOf():
                cells, facts = self._locate(place.record)
                return self.enter(cells, place.name), facts
            case Element():
                cells, facts = self._locate(place.array)
                facts |= self.read(cells) if not _is_row(place.array) else _NONE
                index = _without_targets(self._evaluate(place.index))
                return cells if _is_row(place.array) else self.enter(cells, EACH), facts | index
            case Target():
                facts = self._evaluate(place.pointer)
                return find_targets(facts), _without_targets(facts)

    # Writes

    def _assign(self, node: Assign | CompoundAssign) -> Facts:
        facts = self._evaluate(node.value)
        cells, choosing = self._locate(node.place)
        if isinstance(node, CompoundAssign):
            facts |= self.read(cells, node.type)
        self._store(node.place, cells, facts | choosing)
        resized = [Cell(cell.owner, (*cell.slot[:-1], name)) for cell in cells for name in node.resizes]
        marked = [cell for place in self._list_marked(node.place) for cell in self._locate(place)[0]]
        self._write([*resized, *marked], facts | choosing)
        return facts | choosing

    def _refuse(self, node: Assign) -> Facts:
        """A refusal gives its field no value, so what it reads makes none null."""
        cells, facts = self._locate(node.place)
        if find_refusal_at(self._text, node.at).endswith(NOT_NULLABLE):
            self._write(cells, facts | {Use(Purpose.NULLS, slot) for slot in self._absent})
        else:
            statements = {fact for fact in self._control if isinstance(fact, int)}
            earlier = statements - {max((at for at in statements if at <= node.at), default=0)}
            self._join(dict.fromkeys(cells, frozenset(earlier)), {})
        return _NONE

    def _copy(self, node: CopyRecord) -> Facts:
        (sources, reading), (targets, writing) = self._locate(node.source), self._locate(node.place)
        parts: list[tuple[Slot, ValueType]] = [((), node.place.type)]
        for slot, type_ in parts:  # grows while it is walked
            check_paths(len(parts))
            around = (outer for prefix, outer in parts if len(prefix) < len(slot) and slot[: len(prefix)] == prefix)
            if isinstance(type_, Array):
                parts.append(((*slot, EACH), type_.element))
            elif isinstance(type_, Ref) and (EACH not in slot or type_ not in around):
                parts += [((*slot, field.name), field.type) for field in self._structs[type_.name].fields]
        values = {slot: self.read(self.enter(sources, *slot), type_) for slot, type_ in parts}
        for slot, facts in values.items():
            self.copied |= self.enter(targets, *slot)
            self._store(node.place, self.enter(targets, *slot), facts | reading | writing)
        return reading | writing

    def _store(self, place: Place, cells: Collection[Cell], facts: Facts) -> None:
        self._write(cells, facts, replaces=not isinstance(root(place), Target))
        for cell in cells:
            self.guards[cell] = self.guards.get(cell, self._present) & self._present

    def _write(self, cells: Iterable[Cell], facts: Facts, *, replaces: bool = False) -> None:
        facts |= self._control | self._leaving | self._returning
        for cell in cells:
            self._spend(facts)
            may_be_skipped = self._leaving or (self._returning and cell.owner not in self._private)
            is_replaced = replaces and self._may_replace and not may_be_skipped and EACH not in cell.slot
            self._cells[cell] = facts if is_replaced else facts | self._cells.get(cell, _NONE)


def find_targets(facts: Facts) -> set[Cell]:
    """Where a pointer may lead."""
    return {fact for fact in facts if isinstance(fact, Cell)}


def _without_targets(facts: Iterable[Use | Cell | int]) -> Facts:
    return frozenset(fact for fact in facts if not isinstance(fact, Cell))


def _is_row(array: Place) -> bool:
    """Whether an array is a part of one with more dimensions, which has one slot for all elements."""
    return isinstance(array, Element)


def _list_tested(cells: Iterable[Cell]) -> Iterator[Slot]:
    """A test of a field of the input also tests the structures around it, but not an array."""
    for owner, slot in cells:
        if owner is Mode.IN:
            yield from (prefix for prefix in list_prefixes(slot) if EACH not in slot[len(prefix) :])
