"""Mends the programs that fill only some elements of a fixed array, so that the others are null.

A step from `int16[2]` to `int16[3]` copies two elements. Its stored text leaves the third zero, or makes it NaN.
Readers give the array a mark for each element, and set those of the elements that no statement writes:

>>> from ecode.types import INT16, Array, Field, record
>>> from morph.transforms import compile_transform
>>> short, long = (record("r", [Field("a", Array(INT16, (n,)))]) for n in (2, 3))
>>> program = compile_transform("{ int i; for (i = 0; i < 2; i++) old.a[i] = new.a[i]; }", short, long)
>>> list_padded(program)
frozenset({('a',)})
>>> pad_with_nulls(program).run({"new": {"a": [4, 5]}}).outputs
{'old': {'a': [4, 5, None]}}

An element of a list such as `{temp, NULL}` gets its mark too. An array that can have no marks makes a bad record.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache, partial
from itertools import groupby

import ecode
from ecode import Mode, Program
from ecode.analysis.slices import written_paths
from ecode.passes.count_loops import writes
from ecode.passes.written_fields import field_path
from ecode.syntax.lexer import Lexeme, Lexer
from ecode.typed import (
    Assign,
    Block,
    Compare,
    Constant,
    Convert,
    CopyRecord,
    Element,
    Evaluate,
    Expression,
    FieldOf,
    If,
    Local,
    Loop,
    Not,
    Place,
    Read,
    Typed,
    Unset,
    Variable,
    root,
    walk,
)
from ecode.typed.walking import has_assignment, is_of_output
from ecode.types import INT32, STRING, Array, Basic, Field, Pointer, Record, without_pointers
from morph.analysis.assignments import is_refusal
from morph.analysis.indexes import find_indexes
from morph.analysis.marks import find_marked, find_tested
from morph.analysis.pointees import without_pointees
from morph.analysis.slots import list_prefixes
from morph.effects import parameter_type
from morph.places import member
from morph.refusals import TRAP, remark
from morph.twins import list_fixed_arrays, with_marked_elements
from morph.units import Path, record_to_fields

_NANS = re.compile(r"for \((i\d+_*) = \d+; \1 < \d+; \1\+\+\) [^\n;]+\[\1\] = 0\.0 / 0\.0;\n")
"""The statement by which a generated program pads an array of floats."""

_FROM_ZERO = re.compile(r"for \((\w+) = 0; \1 <=? \d+; \1\+\+\)")
"""A loop that need not be followed round by round."""

_COUNTER = "i1000"
"""Named as generated counters are, so that the statement still counts as a generated one."""

type _Edit = tuple[int, int, str]
"""The start and the end of a part of a program, and the text in its place."""


@dataclass(frozen=True, slots=True)
class _Site:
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
class _Filling:
    """How a program fills one fixed array.

    Attributes:
        unwritten: the indexes that no statement writes.
        sites: the first write in each branch and loop.
        nulls: the statements that stand for a `NULL` in a list, each with its index.
        nans: the offsets of the loops that pad it with NaN.
        sets_marks: whether the program makes elements null itself.
    """

    unwritten: set[int]
    sites: dict[int, _Site] = field(default_factory=dict)
    nulls: list[tuple[_Site, int]] = field(default_factory=list)
    nans: list[int] = field(default_factory=list)
    sets_marks: bool = False


def list_padded(program: Program) -> frozenset[Path]:
    """List the fixed arrays in which a program, mended or not, gives some elements no value."""
    return frozenset(_find_fillings(program))


@lru_cache(maxsize=1 << 9)
def pad_with_nulls(program: Program) -> Program:
    """Return a program that makes these elements null. Its output is a twin of the given one's."""
    target = parameter_type(program, Mode.OUT)
    fields = record_to_fields(target)
    fillings = {path: one for path, one in _find_fillings(program).items() if not _is_done(fields[path], one)}
    if not fillings:
        return program
    try:
        return _edit(program, with_marked_elements(target, fillings), fillings)
    except ecode.EcodeError:  # it also assigns a whole structure that has such an array
        return _edit(program, target, fillings)


def _is_done(array: Field, filling: _Filling) -> bool:
    """Pointers and strings are null until they are written."""
    type_ = without_pointers(array.type)
    assert isinstance(type_, Array)
    return filling.sets_marks or type_.element == STRING or isinstance(type_.element, Pointer)


def _edit(program: Program, target: Record, fillings: Mapping[Path, _Filling]) -> Program:
    text = program.source
    marks = {path: record_to_fields(target)[path].notes.null_items for path in fillings}
    edits = [edit for path, filling in fillings.items() for edit in _list_edits(program, path, marks[path], filling)]
    for start, end, replacement in sorted(edits, key=lambda edit: edit[:2], reverse=True):
        text = text[:start] + replacement + text[end:]
    params = [replace(param, type=target) if param.mode is Mode.OUT else param for param in program.params]
    return ecode.compile(text, params, INT32 if program.checked.returns else None, limits=program.limits)


def _list_edits(program: Program, path: Path, marks: str | None, filling: _Filling) -> Iterator[_Edit]:
    text = program.source
    yield from ((at, text.index("\n", at), "") for at in filling.nans)
    for site, index in filling.nulls if marks else ():
        mark = member(_spell_holder(text, site), marks or "")
        yield site.statement, text.index("\n", site.statement), f"{mark}[{index}] = 1;"
    for site in filling.sites.values() if filling.unwritten else ():
        holder = _spell_holder(text, site)
        if marks is None:
            array = member(holder, path[-1])
            padding = f"{array}[{TRAP}] = {array}[0];{remark(path, 'lacks elements, which cannot be null')}\n"
        else:
            mark = f"{member(holder, marks)}[{_COUNTER}] = 1;"
            ranges = _list_ranges(filling.unwritten)
            loops = (f"for ({_COUNTER} = {start}; {_COUNTER} < {end}; {_COUNTER}++) {mark} " for start, end in ranges)
            padding = f"long {_COUNTER}; {''.join(loops)}"
        yield site.around, site.around, f"{{\n    {padding}"
        end = _find_end(program, site.around)
        # A generated statement has its line to itself, apart from a comment.
        rest = re.compile(r"[ \t]*(//[^\n]*)?(?=\n)").match(text, end)
        yield (rest.end(), rest.end(), "\n}") if rest else (end, end, " }")


def _spell_holder(text: str, site: _Site) -> str:
    """The text of the structure that has the array."""
    return re.sub(r"\s*(\.|->|\[)\s*$", "", text[site.statement : site.array])


def _list_ranges(indexes: set[int]) -> Iterator[tuple[int, int]]:
    for _, pairs in groupby(enumerate(sorted(indexes)), key=lambda pair: pair[1] - pair[0]):
        run = [index for _, index in pairs]
        yield run[0], run[-1] + 1


def _find_end(program: Program, start: int) -> int:
    """Return the offset behind the statement that begins at an offset."""
    lexer = Lexer(program.source, program.type_names, program.limits.nesting)
    lexer.position = start
    tokens = list(lexer.rest())
    return tokens[_skip_statement(tokens, 0) - 1].at + 1


def _skip_statement(tokens: Sequence[Lexeme], first: int) -> int:
    kind = tokens[first].kind
    if kind in ("for", "while", "if"):
        after = _skip_statement(tokens, _skip_to(tokens, first + 1, ")"))
        return _skip_statement(tokens, after + 1) if kind == "if" and tokens[after].kind == "else" else after
    if kind == "do":
        return _skip_to(tokens, _skip_statement(tokens, first + 1), ";")
    return _skip_to(tokens, first, "}" if kind == "{" else ";")


def _skip_to(tokens: Sequence[Lexeme], first: int, last: str) -> int:
    depth = 0
    for number in range(first, len(tokens)):
        depth += (tokens[number].kind in ("(", "{")) - (tokens[number].kind in (")", "}"))
        if tokens[number].kind == last and not depth:
            return number + 1
    raise AssertionError("the program has been parsed")


@lru_cache(maxsize=1 << 9)
def _find_fillings(program: Program) -> Mapping[Path, _Filling]:
    lengths = list_fixed_arrays(parameter_type(program, Mode.OUT))
    if not lengths:
        return {}
    written = {node.at: node.place for node in walk(program.checked.body) if isinstance(node, Assign | CopyRecord)}
    body = without_pointees(program.checked.body)
    fillings = {path: _Filling(set(range(length))) for path, length in lengths.items()}
    finder = _Finder(program, fillings, written, cache(partial(find_indexes, body, max(lengths.values()))))
    finder.visit(body, {}, 0)
    return {path: one for path, one in finder.fillings.items() if one.nulls or (one.sites and one.unwritten)}


@dataclass(slots=True)
class _Finder:
    """`written` has the place of each assignment as its text names it, which may be a variable for a pointer."""

    program: Program
    fillings: Mapping[Path, _Filling]
    written: Mapping[int, Place]
    find_indexes: Callable[[], Mapping[int, set[int | None]]]

    def visit(self, node: Typed, loops: Mapping[Variable, tuple[int, Loop, int]], branch: int) -> None:
        """Note the writes of a statement.

        Args:
            loops: for the counters of the loops around it, the constant bound, the loop and its branch.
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
                self.visit(node.body, {**loops, **counted}, id(node))
            case If():
                self._note_unknown(node.condition)
                self.visit(node.then, loops, id(node.then))
                if node.otherwise and not self._note_null(node):
                    self.visit(node.otherwise, loops, id(node.otherwise))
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

    def _find_bound(self, loop: Loop) -> Iterator[tuple[Variable, int]]:
        match loop.condition:
            case Compare(op="<" | "<=" as op, left=left, right=right) if loop.tests_first:
                variable, bound = _to_variable(left), _to_constant(right)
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
                index = _to_constant(place.index)
                is_ordered = isinstance(choice.condition, Not) and find_tested(choice.condition, structs) is None
                if filling and index is not None and is_ordered and (marked or is_refusal(assignment)):
                    filling.nulls.append((_Site(self._find_start(assignment), array.at, choice.at), index))
                    filling.sets_marks |= marked is not None
                    return True
        return False

    def _find_start(self, assignment: Assign | CopyRecord) -> int:
        before = self.program.source[: root(self.written[assignment.at]).at]
        return len(before.removesuffix("(*"))

    def _note_write(
        self, assignment: Assign | CopyRecord, loops: Mapping[Variable, tuple[int, Loop, int]], branch: int
    ) -> None:
        place = assignment.place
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
                filling, site = self.fillings[field_path(array)], _Site(start, array.at, start)
                index, counter = _to_constant(place.index), _to_variable(place.index)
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

    def _list_reached(self, element: Element) -> set[int] | None:
        """List the values of an index; None if it may have any."""
        indexes = self.find_indexes().get(id(element), {None})
        return None if None in indexes else {index for index in indexes if index is not None}


def _unconverted(value: Expression) -> Expression:
    while isinstance(value, Convert) and not value.is_cast:
        value = value.value
    return value


def _to_constant(value: Expression) -> int | None:
    match _unconverted(value):
        case Constant(value=int(number)):
            return number
    return None


def _to_variable(value: Expression) -> Variable | None:
    match _unconverted(value):
        case Read(place=Local(variable=variable)):
            return variable
    return None
