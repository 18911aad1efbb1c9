"""Finds where the number of a name reaches an enumeration in which that name has another number.

A program sees numbers, so `old.state = new.state;` turns OPEN into SHUT if the versions number their names differently.
The program is followed once for each such name. So one that tests for the name, or computes the right number, passes.
A cast says that the number is meant.

>>> from ecode.types import Basic, Kind, Notes, record
>>> from morph.transforms import compile_transform
>>> door = lambda *names: Field("s", Basic(Kind.ENUMERATION, 4), Notes(symbols=tuple(zip(names, range(2)))))
>>> old, new = record("door", [door("OPEN", "SHUT")]), record("door", [door("SHUT", "OPEN")])
>>> check = lambda text: list(find_renumbered(ProgramText(compile_transform(text, new, old))))
>>> print(check("old.s = new.s;")[0].correction.meant)
old.s = (new.s == 0 ? 1 : new.s == 1 ? 0 : new.s)
>>> check("old.s = 1 - new.s;"), check("old.s = (int) new.s;")
([], [])
"""

from __future__ import annotations

import operator
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import reduce
from itertools import product
from typing import NamedTuple

from ecode import Mode, Program
from ecode.semantics.arithmetic import plain, wrap
from ecode.syntax import tree as syntax
from ecode.types import INT64, Basic, Field
from morph.comparison.convertible import shape
from morph.effects import parameter_type
from morph.refusals import OVERFLOW
from morph.suspects.lines import Assignment, Correction, ProgramText, ValueMistake, walk_syntax
from morph.suspects.program_flow import HeldValue, ProgramFlow
from morph.units import Path, record_to_leaves

_OPERATORS: Mapping[str, Callable[[int, int], int]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "&": operator.and_,
    "|": operator.or_,
    "^": operator.xor,
    "/": lambda a, b: int(a / b),
    "%": lambda a, b: a - int(a / b) * b,
}
_COMPARISONS: Mapping[str, Callable[[int, int], bool]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_MOST_NUMBERS = 16
_CAST = "or cast the value to say that its number is meant"


class _Number(NamedTuple):
    """One of the numbers that an expression may have.

    Attributes:
        number: None if it is unknown.
        read: if it is computed from the enumeration's number, the expression that has read that.
        site: the assignment that has this expression.
        is_refused: whether it divides by zero, as a program does to make a bad record.
    """

    number: int | None = None
    read: syntax.Expression | None = None
    site: Assignment | None = None
    is_refused: bool = False


type _Value = Sequence[_Number]
_UNKNOWN: _Value = (_Number(),)


class _NameFlow(ProgramFlow[_Value]):
    """Follows a program for records whose field `source` has one number, or any if that is None."""

    def __init__(self, text: ProgramText) -> None:
        super().__init__(text)
        self.source: Path = ()
        self.number: int | None = None

    def read_input(self, place: Path, node: syntax.Expression) -> _Value:
        return [_Number(self.number, node)] if place == self.source else _UNKNOWN

    def decide(self, condition: syntax.Expression) -> bool | None:
        truths = {None if one.number is None else bool(one.number) for one in self.evaluate(condition)}
        return truths.pop() if len(truths) == 1 else None

    def store(self, node: Assignment, value: syntax.Expression) -> Sequence[HeldValue[_Value]]:
        numbers = [one._replace(site=one.site or node) if one.read else one for one in self.evaluate(value)]
        is_counter = self.loops and isinstance(node, syntax.Assign) and self.reads(value, self.find_place(node.target))
        return [HeldValue(node, _UNKNOWN if is_counter and not any(one.read for one in numbers) else numbers)]

    def evaluate(self, node: syntax.Expression) -> _Value:
        if (place := self.find_place(node)) in self.inputs:
            return self.read_input(place, node)
        match node:
            case _ if place:
                return _join(self.find_writes(place))
            case syntax.NumberLiteral(value=int(number)) | syntax.CharacterLiteral(value=number):
                return [_Number(number)]
            case syntax.Assign():
                return _join(self.assign(node))
            case syntax.Increment():
                one = syntax.NumberLiteral(node.at, 1, 1, "", True)
                self.assign(syntax.Assign(node.at, node.depth, node.op, node.operand, one))
            case syntax.Cast():
                return [_Number(one.number, is_refused=one.is_refused) for one in self.evaluate(node.operand)]
            case syntax.Unary(op="+" | "-" | "!"):
                return _apply("==" if node.op == "!" else node.op, [_Number(0)], self.evaluate(node.operand))
            case syntax.Binary():
                return _apply(node.op, self.evaluate(node.left), self.evaluate(node.right))
            case syntax.Operations():
                first = self.evaluate(node.first)
                return reduce(lambda left, step: _apply(step.op, left, self.evaluate(step.operand)), node.rest, first)
            case syntax.Conditional():
                return self._choose([(node.condition, node.then)], node.otherwise)
            case syntax.Conditionals():
                return self._choose(node.alternatives, node.otherwise)
            case syntax.Comma():
                return [*map(self.evaluate, node.parts)][-1]
        return _UNKNOWN

    def _choose(self, pairs: Sequence[tuple[syntax.Expression, syntax.Expression]], last: syntax.Expression) -> _Value:
        numbers: list[_Number] = []
        for condition, result in pairs:
            if (holds := self.decide(condition)) is not False:
                numbers += self.evaluate(result)
            if holds:
                return numbers
        return [*numbers, *self.evaluate(last)]


def _join(writes: Sequence[HeldValue[_Value]]) -> _Value:
    return _limit([one for write in writes for one in write.value]) or _UNKNOWN


def _limit(numbers: list[_Number]) -> _Value:
    """Keep few numbers, and those of the enumeration first."""
    if len(numbers) <= _MOST_NUMBERS:
        return numbers
    return [*sorted(numbers, key=lambda one: one.read is None)[:_MOST_NUMBERS], *_UNKNOWN]


def _apply(op: str, left: _Value, right: _Value) -> _Value:
    return _limit([_compute(op, first, second) for first, second in product(left, right)])


def _compute(op: str, left: _Number, right: _Number) -> _Number:
    if op in ("&&", "||"):
        truths = {None if side.number is None else bool(side.number) for side in (left, right)}
        deciding = op == "||"
        return _Number(int(deciding) if deciding in truths else None if None in truths else int(not deciding))
    if op in ("/", "%") and right.number == 0:
        return _Number(is_refused=True)
    if left.number is None or right.number is None:
        return (left if left.read else right)._replace(number=None) if op in _OPERATORS else _Number()
    if op in _COMPARISONS:
        return _Number(int(_COMPARISONS[op](left.number, right.number)))
    if op not in _OPERATORS:
        return _Number()
    return (left if left.read else right)._replace(number=wrap(_OPERATORS[op](left.number, right.number), INT64))


class _Arrival(NamedTuple):
    """A name whose number reaches a field of the output, and is wrong there."""

    name: str
    number: _Number
    write: HeldValue[_Value]


def find_renumbered(text: ProgramText) -> Iterator[ValueMistake]:
    fields = _NameFlow(text)
    targets = {place[1:]: field for place, field in fields.outputs.items() if field.notes.symbols}
    for source, field in fields.inputs.items():
        if not any(_list_misread(field, target) for target in targets.values()):
            continue
        reached = {path for path, _, _ in _follow(text, source, None) if path in targets}
        misread = {path: _list_misread(field, targets[path]) for path in reached}
        arrivals: defaultdict[Path, list[_Arrival]] = defaultdict(list)
        for name, number in _list_numbers(field).items():
            is_followed = any(name in names for names in misread.values())
            for path, one, write in _follow(text, source, number) if is_followed else ():
                if name in misread.get(path, ()) and _is_wrong(name, one.number, field, targets[path]):
                    arrivals[path].append(_Arrival(name, one, write))
        for path, wrong in arrivals.items():
            yield _describe(text, source[1:], field, path, targets[path], wrong)


def _follow(text: ProgramText, source: Path, number: int | None) -> Iterator[tuple[Path, _Number, HeldValue[_Value]]]:
    flow = _NameFlow(text)
    flow.source, flow.number = source, number
    return ((path, one, write) for path, _, write in flow.run() for one in write.value if one.read)


def list_stopping_names(programs: Sequence[Program], origin: Path, path: Path) -> list[str]:
    """List the names of a field for which some steps make a bad record, or give `path` an unnamed number."""
    texts = list(map(ProgramText, programs))
    source = record_to_leaves(parameter_type(programs[0], Mode.IN))[origin]
    return [name for name, number in _list_numbers(source).items() if _stops(texts, origin, number, path)]


def _stops(texts: Sequence[ProgramText], origin: Path, number: int, path: Path) -> bool:
    flow = _NameFlow(texts[0])
    flow.source, flow.number = next((place for place in flow.inputs if place[1:] == origin), ()), number
    results: defaultdict[tuple[Path, Field], list[_Number]] = defaultdict(list)
    for reached, field, write in flow.run():
        if field.notes.symbols and (len(texts) > 1 or reached == path):
            results[reached, field] += write.value
    for (reached, field), numbers in results.items():
        if all(one.is_refused for one in numbers):
            return True
        known = {one.number for one in numbers if one.number is not None and (one.read or len(numbers) == 1)}
        if len(texts) == 1 and not known <= {*_list_numbers(field).values()}:
            return True
        if len(texts) > 1 and any(_stops(texts[1:], reached, own, path) for own in known):
            return True
    return False


def _list_numbers(field: Field) -> dict[str, int]:
    """Return the numbers of an enumeration as a program sees them."""
    core = shape(field.type).core
    type_ = plain(core) if isinstance(core, Basic) else None
    return {name: wrap(number, type_) for name, number in field.notes.symbols} if type_ else {}


def _list_misread(source: Field, target: Field) -> list[str]:
    """List the names to check: all, if a copy would change one. A name that only one side has may be a new spelling."""
    before, after = dict(source.notes.symbols), dict(target.notes.symbols)
    return list(before) if any(after.get(name, number) != number for name, number in before.items()) else []


def _is_wrong(name: str, number: int | None, source: Field, target: Field) -> bool:
    """A name that the target lacks is wrong only in the place of a name that the source has too."""
    after = _list_numbers(target)
    if number is None or name in after:
        return number is not None and number != after[name]
    is_copy = number == _list_numbers(source)[name]
    return is_copy and any(after.get(other) == number for other, _ in source.notes.symbols)


def _describe(
    text: ProgramText, origin: Path, source: Field, path: Path, target: Field, arrivals: Sequence[_Arrival]
) -> ValueMistake:
    before, after = _list_numbers(source), _list_numbers(target)
    name, number, write = arrivals[0]
    becomes = next((repr(other) for other in after if after[other] == number.number), f"the number {number.number}")
    reason = f"{'.'.join(path)!r} gets the number of {'.'.join(origin)!r}, so {name!r} becomes {becomes}"
    default = target.notes.default
    lacking = OVERFLOW if default is None else after.get(default, default) if isinstance(default, str) else default
    numbers = {before[arrival.name]: after.get(arrival.name, lacking) for arrival in arrivals}
    refused = dict.fromkeys(repr(one.name) for one in arrivals if one.name not in after and default is None)
    note = f"`{OVERFLOW}` makes a bad record of {', '.join(refused)}, unless you put an old number there; "
    correction = _correct(text, number, write, numbers)
    return ValueMistake(write.node.at, path, reason, correction, note + _CAST if refused and correction else _CAST)


def _correct(
    text: ProgramText, number: _Number, write: HeldValue[_Value], results: Mapping[int, object]
) -> Correction | None:
    """Convert the number where it is read. If a variable holds it for tests too, do so where it is stored."""
    site, read = number.site, number.read
    if write.part or site is None or site.value is None or read is None:
        return None
    choices = "".join(f"{text.quote(read).text} == {before} ? {after} : " for before, after in results.items())
    name = site.declarator.name if isinstance(site, syntax.InitDeclarator) else text.quote(site.target).text
    names = [node for node in walk_syntax(text.body) if isinstance(node, syntax.Name) and node.name == name]
    is_tested = any(node in names for node in _list_tested(text))
    if is_tested and not any(isinstance(part, syntax.Index) for part in walk_syntax(read)):
        site = write.node
    assert site.value is not None
    if isinstance(site, syntax.Assign) and site.op:
        return None
    result = _find_result(site.value, read)
    return text.correct(site, f"({choices}{text.quote(result).text})", result)


def _list_tested(text: ProgramText) -> list[syntax.Node]:
    tests = (node for node in walk_syntax(text.body) if isinstance(node, syntax.Binary) and node.op in _COMPARISONS)
    return [side for test in tests for side in (test.left, test.right)]


def _find_result(value: syntax.Node, read: syntax.Expression) -> syntax.Node:
    """Return the result of a choice that has an expression in it, or else the whole value."""
    results: Sequence[syntax.Node] = ()
    if isinstance(value, syntax.Conditional):
        results = value.then, value.otherwise
    elif isinstance(value, syntax.Conditionals):
        results = *(result for _, result in value.alternatives), value.otherwise
    return next((_find_result(result, read) for result in results if read in walk_syntax(result)), value)
