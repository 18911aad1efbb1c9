"""Finds the fixed arrays in which a program gives some elements no value, and where it writes the others."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache

from ecode import Mode, Program
from ecode.analysis.slices import written_paths
from ecode.passes.count_loops import writes
from ecode.passes.written_fields import field_path
from ecode.typed import (
    Assign,
    Block,
    Compare,
    CopyRecord,
    Element,
    Evaluate,
    FieldOf,
    If,
    Local,
    Loop,
    Not,
    Place,
    Read,
    Return,
    Typed,
    Unset,
    Variable,
    root,
    static_path,
    walk,
)
from ecode.typed.walking import has_assignment, is_of_output
from ecode.types import Basic
from morph.analysis.assignments import is_refusal
from morph.analysis.indexes import find_indexes
from morph.analysis.marks import find_marked, find_tested
from morph.analysis.pointees import without_pointees
from morph.analysis.slots import list_prefixes
from morph.analysis.sources import ValueSources
from morph.effects import parameter_type
from morph.handwritten import GENERATED_VARIABLE
from morph.stored_steps.open_loops import OpenLoop, find_open_loop, to_constant, to_variable
from morph.twins import list_fixed_arrays
from morph.units import Path, overlaps

_NANS = re.compile(r"for \((i\d+_*) = \d+; \1 < \d+; \1\+\+\) [^\n;]+\[\1\] = 0\.0 / 0\.0;\n")
"""The statement by which a generated program pads an array of floats."""

_FROM_ZERO = re.compile(r"for \((\w+) = 0; \1 <=? \d+; \1\+\+\)")
"""A loop that need not be followed round by round."""

type _Counters = Mapping[Variable, tuple[int, Loop, int]]
"""For the counters of loops: the constant bound, the loop and its branch."""


@dataclass(frozen=True, slots=True)
class Site:
    """Where a program writes an element.

    Attributes:
        statement: the offset of the statement that does.
        array: the offset at which that statement names the array, after its structure.
        around: the offset of the loop over the array, or else of the statement.
    """

    statement: int
    array: int
    around: int


@dataclass(slots=True)
class Filling:
    """How a program fills one fixed array.

    Attributes:
        length: of the array.
        unwritten: the indexes that no statement writes.
        sites: the first write in each branch and loop.
        nulls: the statements that stand for a `NULL` in a list, each with its index.
        nans: the offsets of the loops that pad it with NaN.
        sets_marks: whether the program makes elements null itself.
        open_writes: the writes in open loops.
        fork: outside lists and pointers, the offset of a statement that may pass by its first write.
        has_values: whether one of those writes more than a constant. Beside flags, the zeros may be meant.
        has_other_uses: whether the program also writes the array elsewhere, or reads it.
    """

    length: int
    unwritten: set[int]
    sites: dict[int, Site] = field(default_factory=dict)
    nulls: list[tuple[Site, int]] = field(default_factory=list)
    nans: list[int] = field(default_factory=list)
    sets_marks: bool = False
    open_writes: list[tuple[Site, OpenLoop]] = field(default_factory=list)
    fork: int | None = None
    has_values: bool = False
    has_other_uses: bool = False

    @property
    def is_open(self) -> bool:
        """Whether one open loop alone fills the array."""
        return self.has_values and not self.has_other_uses and len({loop.at for _, loop in self.open_writes}) == 1


@lru_cache(maxsize=1 << 9)
def find_fillings(program: Program) -> Mapping[Path, Filling]:
    lengths = list_fixed_arrays(parameter_type(program, Mode.OUT))
    if not lengths:
        return {}
    written = {node.at: node.place for node in walk(program.checked.body) if isinstance(node, Assign | CopyRecord)}
    body = without_pointees(program.checked.body)
    fillings = {path: Filling(length, set(range(length))) for path, length in lengths.items()}
    indexes = cache(lambda: find_indexes(body, max(lengths.values())).indexes)
    finder = _Finder(program, ValueSources(program.checked.body), fillings, written, indexes)
    finder.visit(body, {}, 0)
    read = {field_path(node.place) for node in walk(body) if isinstance(node, Read) and is_of_output(node.place)}
    for path in (path for path in fillings if overlaps(path, read)):
        fillings[path].has_other_uses = True
    return {path: one for path, one in fillings.items() if one.nulls or one.is_open or (one.sites and one.unwritten)}


@dataclass(slots=True)
class _Finder:
    """`written` has the place of each assignment as its text names it, which may be a variable for a pointer."""

    program: Program
    sources: ValueSources
    fillings: Mapping[Path, Filling]
    written: Mapping[int, Place]
    find_indexes: Callable[[], Mapping[int, set[int | None]]]
    _entered: list[Loop | If] = field(default_factory=list)
    _returning: int | None = None
    """The offset of the first outermost loop or `if` with a `return`."""

    def visit(self, node: Typed, loops: _Counters, branch: int) -> None:
        """Note the writes of a statement.

        Args:
            loops: those around it.
            branch: a number that all statements of one branch or loop have.
        """
        match node:
            case Block():
                for part in node.statements:
                    self.visit(part, loops, branch)
            case Loop() if _NANS.match(self.program.source, node.at):
                for path in self._list_written(node) & self.fillings.keys():
                    self.fillings[path].nans.append(node.at)
            case Loop():
                self._note_unknown(node.condition, node.step)
                counted = {variable: (bound, node, branch) for variable, bound in self._find_bound(node)}
                self._entered.append(node)
                self.visit(node.body, {**loops, **counted}, id(node))
                self._entered.pop()
            case If():
                self._note_unknown(node.condition)
                self._entered.append(node)
                self.visit(node.then, loops, id(node.then))
                if node.otherwise and not self._note_null(node):
                    self.visit(node.otherwise, loops, id(node.otherwise))
                self._entered.pop()
            case Evaluate(expression=Assign(place=place, value=value) as assignment):
                self._note_unknown(value)
                if marked := find_marked(place, self.program.checked.structs):
                    self._note_mark(marked)
                elif not is_refusal(assignment):
                    self._note_write(assignment, loops, branch)
            case Evaluate(expression=CopyRecord() as copy):
                self._note_write(copy, loops, branch)
            case _:
                self._note_unknown(node)
                if isinstance(node, Return) and self._entered and self._returning is None:
                    self._returning = self._entered[0].at

    def _find_bound(self, loop: Loop) -> Iterator[tuple[Variable, int]]:
        match loop.condition:
            case Compare(op="<" | "<=" as op, left=left, right=right) if loop.tests_first:
                variable, bound = to_variable(left), to_constant(right)
                if variable and bound is not None and not writes([loop.body], variable):
                    yield variable, bound + (op == "<=")

    def _list_written(self, node: Typed) -> set[Path]:
        return {path for part in walk(node) for path in written_paths(part, self.program.checked.structs)}

    def _note_unknown(self, *nodes: Typed | None) -> None:
        """Any other write may fill every element."""
        for node in filter(None, nodes):
            for part in walk(node):
                if not isinstance(part, Unset):
                    for path in list(written_paths(part, self.program.checked.structs))[:1]:
                        self._fill_whole([*list_prefixes(path), *self._list_inside(path)])

    def _list_inside(self, path: Path) -> list[Path]:
        return [array for array in self.fillings if array[: len(path)] == path]

    def _fill_whole(self, paths: Sequence[Path]) -> None:
        for path in self.fillings.keys() & paths:
            self.fillings[path].unwritten.clear()
            self.fillings[path].has_other_uses = True

    def _note_mark(self, marked: Place) -> None:
        if filling := self.fillings.get(field_path(marked)):
            filling.sets_marks = True

    def _note_null(self, choice: If) -> bool:
        """Note the end of `if (!(condition)) a[1] = x; else ...`, by which a list has `NULL` for an element."""
        structs = self.program.checked.structs
        match choice.otherwise:
            case Evaluate(expression=Assign(place=Element(array=FieldOf() as array) as place) as assignment):
                marked = find_marked(place, structs)
                filling = self.fillings.get(field_path(marked or place))
                index = to_constant(place.index)
                is_ordered = isinstance(choice.condition, Not) and find_tested(choice.condition, structs) is None
                if filling and index is not None and is_ordered and (marked or is_refusal(assignment)):
                    filling.nulls.append((Site(self._find_start(assignment), array.at, choice.at), index))
                    filling.sets_marks |= marked is not None
                    return True
        return False

    def _find_start(self, assignment: Assign | CopyRecord) -> int:
        before = self.program.source[: root(self.written[assignment.at]).at]
        return len(before.removesuffix("(*"))

    def _note_write(self, assignment: Assign | CopyRecord, loops: _Counters, branch: int) -> None:
        place = assignment.place
        if is_of_output(place) and not field_path(place):  # `old = new`
            self._fill_whole(list(self.fillings))
        if not (is_of_output(place) and field_path(place)):
            self._note_unknown(assignment if field_path(place) else place)
            return
        start = self._find_start(assignment)
        if has_assignment(place.array if isinstance(place, Element) else place) or self.program.source[
            :start
        ].rstrip().endswith("("):
            self._note_unknown(assignment)
            return
        if not isinstance(place.type, Basic):
            whole = field_path(place)
            self._fill_whole([path for path in self._list_inside(whole) if path != whole or isinstance(place, FieldOf)])
        while isinstance(place, Element | FieldOf):
            array = place.array if isinstance(place, Element) else None
            if isinstance(place, Element) and isinstance(array, FieldOf) and field_path(array) in self.fillings:
                filling, site = self.fillings[field_path(array)], Site(start, array.at, start)
                index, counter = to_constant(place.index), to_variable(place.index)
                is_generated = counter and GENERATED_VARIABLE.fullmatch(counter.name)
                if static_path(array) and not (filling.fork or is_generated):
                    filling.fork = self._find_fork(start)
                if open_loop := find_open_loop(self.sources, self._entered, place):
                    filling.open_writes.append((site, open_loop))
                    filling.has_values |= self._has_value(assignment, counter)
                else:
                    filling.has_other_uses = True
                if index is not None:
                    filling.unwritten.discard(index)
                    filling.sites.setdefault(branch, site)
                elif counter is not None and counter in loops:
                    bound, loop, outer = loops[counter]
                    is_plain = _FROM_ZERO.match(self.program.source, loop.at)
                    reached = None if is_plain else self._list_reached(place)
                    filling.unwritten -= reached or {index for index in filling.unwritten if index < bound}
                    indexes = (part.variable for part in walk(array) if isinstance(part, Local))
                    if any(writes([loop.body], variable) for variable in indexes):  # it passes several such arrays
                        filling.sites.setdefault(branch, site)
                    else:
                        filling.sites.setdefault(outer, replace(site, around=loop.at))
                elif reached := self._list_reached(place):
                    filling.unwritten -= reached
                    filling.sites.setdefault(branch, site)
                else:
                    filling.unwritten.clear()
            place = place.array if isinstance(place, Element) else place.record

    def _find_fork(self, start: int) -> int | None:
        """Find the first outermost statement by which the program may pass by a write."""
        if self._returning is not None and self._returning < start:
            return self._returning
        return self._entered[0].at if any(isinstance(one, If) for one in self._entered) else None

    def _has_value(self, write: Assign | CopyRecord, counter: Variable | None) -> bool:
        """Whether a write is no constant, or one that the element of its round has chosen."""
        if isinstance(write, CopyRecord) or any(isinstance(node, Read) for node in walk(write.value)):
            return True
        tested = (node for choice in self._entered if isinstance(choice, If) for node in walk(choice.condition))
        return any(isinstance(node, Element) and to_variable(node.index) is counter for node in tested)

    def _list_reached(self, element: Element) -> set[int] | None:
        """List the values of an index; None if it may have any."""
        indexes = self.find_indexes().get(id(element), {None})
        return None if None in indexes else {index for index in indexes if index is not None}
