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
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import groupby

import ecode
from ecode import Mode, Program
from ecode.passes.written_fields import field_path
from ecode.syntax.lexer import Lexeme, Lexer
from ecode.typed import Assign, Element, walk
from ecode.typed.walking import is_null_number, is_of_output
from ecode.types import INT32, STRING, Array, Field, Pointer, Record, without_pointers
from morph.analysis.sources import ValueSources
from morph.effects import parameter_type
from morph.places import member
from morph.refusals import LACKS_ELEMENTS, TRAP, remark
from morph.stored_steps.fillings import Filling, Site, find_fillings
from morph.twins import list_fixed_arrays, with_marked_elements
from morph.units import Path, record_to_fields

_COUNTER = "i1000"
"""Named as generated counters are, so that the statement still counts as a generated one."""

type _Edit = tuple[int, int, str]
"""The start and the end of a part of a program, and the text in its place."""


def list_padded(program: Program) -> frozenset[Path]:
    """List the fixed arrays in which a program, mended or not, gives some elements no value, or `NULL`."""
    arrays = list_fixed_arrays(parameter_type(program, Mode.OUT)) if "NULL" in program.source else {}
    if not arrays:
        return frozenset(find_fillings(program))
    sources, paths = ValueSources(program.checked.body), set[Path]()
    for node in walk(program.checked.body):
        if isinstance(node, Assign) and isinstance(node.place, Element) and is_of_output(node.place):
            parts = (part for value in sources.list_values(node.value) for part in walk(value))
            paths |= {field_path(node.place) for part in parts if is_null_number(part, program.source)}
    return frozenset({*find_fillings(program), *(paths & arrays.keys())})


@lru_cache(maxsize=1 << 9)
def pad_with_nulls(program: Program) -> Program:
    """Return a program that makes these elements null. Its output is a twin of the given one's."""
    target = parameter_type(program, Mode.OUT)
    fields = record_to_fields(target)
    fillings = {path: one for path, one in find_fillings(program).items() if not _is_done(fields[path], one)}
    if not fillings:
        return program
    try:
        return _edit(program, with_marked_elements(target, fillings), fillings)
    except ecode.EcodeError:  # it also assigns a whole structure that has such an array
        return _edit(program, target, fillings)


def _is_done(array: Field, filling: Filling) -> bool:
    """Pointers and strings are null until they are written."""
    type_ = without_pointers(array.type)
    assert isinstance(type_, Array)
    return filling.sets_marks or type_.element == STRING or isinstance(type_.element, Pointer)


def _edit(program: Program, target: Record, fillings: Mapping[Path, Filling]) -> Program:
    text = program.source
    marks = {path: record_to_fields(target)[path].notes.null_items for path in fillings}
    edits = [edit for path, filling in fillings.items() for edit in _list_edits(program, path, marks[path], filling)]
    # Where two statements touch, the brace that closes the first comes before the one that opens the second.
    for start, end, replacement in sorted(edits, key=lambda edit: (*edit[:2], edit[2].startswith("{")), reverse=True):
        text = text[:start] + replacement + text[end:]
    params = [replace(param, type=target) if param.mode is Mode.OUT else param for param in program.params]
    return ecode.compile(text, params, INT32 if program.checked.returns else None, limits=program.limits)


def _list_edits(program: Program, path: Path, marks: str | None, filling: Filling) -> Iterator[_Edit]:
    text = program.source
    yield from ((at, text.index("\n", at), "") for at in filling.nans)
    for site, index in filling.nulls if marks else ():
        mark = member(_spell_holder(text, site), marks or "")
        yield site.statement, text.index("\n", site.statement), f"{mark}[{index}] = 1;"
    if marks and filling.is_open:
        yield from _mark_unreached(program, marks, filling)
        return
    sites = list(filling.sites.values()) if filling.unwritten else []
    if marks and filling.fork:
        sites = [replace(site, around=filling.fork) for site in sites[:1]]
    for site in sites:
        holder = _spell_holder(text, site)
        if marks is None:
            array = member(holder, path[-1])
            padding = f"{array}[{TRAP}] = {array}[0];{remark(path, LACKS_ELEMENTS)}\n"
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


def _mark_unreached(program: Program, name: str, filling: Filling) -> Iterator[_Edit]:
    """All elements are null before an open loop, and each round takes back the mark of the element that it reaches."""
    before = set[tuple[int, str]]()
    for site, loop in filling.open_writes:
        marks, index, length = member(_spell_holder(program.source, site), name), loop.counter, filling.length
        nulling = f"for ({_COUNTER} = 0; {_COUNTER} < {length}; {_COUNTER}++) {marks}[{_COUNTER}] = 1;"
        clearing = f"if ({index} >= 0 && {index} < {length}) {marks}[{index}] = 0;"
        guard = f"if ({loop.guard}) " * bool(loop.guard)
        before |= {
            (min(filling.fork or loop.at, loop.at), f"long {_COUNTER}; {guard}{nulling}"),
            (site.statement, clearing),
        }
        before |= {(loop.branch, guard + clearing)} if loop.branch else set()
    for start, statement in sorted(before):
        end = _find_end(program, start)
        yield start, start, f"{{ {statement} "
        yield end, end, " }"


def _spell_holder(text: str, site: Site) -> str:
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
