"""Finds where a program takes the stored number of a decimal or a time for one of another scale.

A program sees 1.50 as 150, so a product of two such numbers has four decimals. The scales are followed as in an
expression (`morph.shortform.scales`), with three differences. Every cast is an order. A whole constant is a stored
number beside a time or a cast, and where it rounds a quotient. And beside a time, a number without a unit may count
anything.

>>> from ecode.types import FLOAT64, INT64, Notes, record
>>> from morph.transforms import compile_transform
>>> old = record("sale", [Field("amount", FLOAT64)])
>>> new = record("sale", [Field("price", INT64, Notes("decimal(12,2)"))])
>>> (mistake,) = find_rescaled(ProgramText(compile_transform("long p = new.price; old.amount = p;", new, old)))
>>> print(mistake.correction.meant)
old.amount = p / 100.0
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import override

from ecode import Mode
from ecode.syntax import tree as syntax
from ecode.types import CHAR, Basic, Field, Kind
from morph.comparison.convertible import shape
from morph.refusals import OVERFLOW, TRAP
from morph.shortform.exact import COMPARISONS
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import units_to_scale
from morph.shortform.numbers import count_decimals
from morph.shortform.scales import KEEPING, PER_SECOND, Amount, is_scaled, list_scales
from morph.shortform.terms import RANKS, Term, join
from morph.suspects.constants import CAST, ConstantFlow, list_results
from morph.suspects.lines import Assignment, ProgramText, ValueMistake, walk_syntax
from morph.suspects.other_units import is_float
from morph.suspects.program_flow import HeldValue
from morph.suspects.unit_flow import node_to_place
from morph.units import Path, units_differ

_FLOAT_RANGE = re.compile(r" > -[\d.e+]+ && [^&]* < [\d.]+(?:e\+\d+)?$")
"""How `evolve` checks a float before it casts that to an integer."""
_WHOLE_FACTOR = re.compile(r"(?<=\* )\d+(?![\w.])|(?<![\w.])\d+(?= \*)")


def find_rescaled(
    text: ProgramText, others: Sequence[ProgramText] = (), started: Collection[Path] = ()
) -> Iterator[ValueMistake]:
    """
    Args:
        others: the programs that share its state.
        started: the places of state whose first value is not zero.
    """
    nodes = (node for own in (*others, text) for node in walk_syntax(own.body))
    assigned = {node_to_place(node.target) for node in nodes if isinstance(node, syntax.Assign)}
    for has_times in (False, True):
        kept: dict[Path, Amount] = {}
        for own in (*others, text):
            kept |= _ScaleFlow(own, {}, (), has_times=has_times).list_kept(has_statics=own is text)
        flow = _ScaleFlow(text, kept, set(started) - assigned, has_times=has_times)
        if kept or any(map(flow.is_stored, (*flow.inputs.values(), *flow.outputs.values()))):
            yield from flow.find_mistakes()
        for place in (place for place in started if not has_times and place in kept and _is_scaled_up(kept[place])):
            reason = (
                f"the first value of {'.'.join(place)} counts as a stored number, which has 1 as {kept[place].scale}"
            )
            hint = "give that value as a stored number, and cast each decimal that the code puts there with (long)"
            yield ValueMistake(0, None, reason, None, hint)


def _is_scaled_up(amount: Amount) -> bool:
    return amount.is_stored and 1 not in list_scales(amount)


class _ScaleFlow(ConstantFlow):
    """Follows either the times of a program, or its decimals.

    Args:
        kept: what earlier records have left in state, parameters and static variables.
        plain: the places of state that only hold their first values.
    """

    def __init__(
        self, text: ProgramText, kept: Mapping[Path, Amount], plain: Collection[Path], *, has_times: bool
    ) -> None:
        super().__init__(text, has_times=has_times)
        self._kept = kept
        fixed = {place: field for place, field in self.list_fields(Mode.STATE).items() if place in plain}
        self._parameters = {} if has_times else self.list_fields(Mode.PARAM) | fixed
        self._has_cast = False
        """Whether the current value has cast a stored number. A plain number that is added to it is then one too."""
        self._unrounded: dict[HeldValue[Amount], HeldValue[Amount]] = {}
        """For each write that comes from a float which is not rounded, the write that may cut off its fraction."""

    def is_stored(self, field: Field) -> bool:
        return field.notes.logical in PER_SECOND if self._has_times else count_decimals(field.notes) > 0

    def find_mistakes(self) -> Iterator[ValueMistake]:
        for path, field, write in self.run():
            if not self._fits(write.value, wanted := self._measure_field(field, "")):
                self._note(write, wanted, self._explain(path, write.value, wanted), path)
            elif self._has_times or not wanted.is_stored or wanted.is_wide or write.part:
                continue
            elif write.value.constant:
                self._check_constants(write.node, wanted, path)
            elif (cut := self._unrounded.get(write)) and not write.value.is_stored and write.value.factors:
                self._note(cut, None, f"a fraction is cut off for {'.'.join(path)!r}, so 19.99 may give 19.98", path)
        return iter(self._mistakes.values())

    def list_kept(self, *, has_statics: bool) -> dict[Path, Amount]:
        """List the stored numbers and the counts that the program leaves for the next record."""
        program = self.text.program
        names = {param.name for param in program.params if param.mode in (Mode.STATE, Mode.PARAM)}
        names |= {variable.name for variable in program.typed.statics if has_statics}
        kept: dict[Path, Amount] = {}
        if not names:
            return kept
        list(self.run())
        for place, writes in (self._state or {}).items():
            amounts = [write.value for write in writes if write.value.scale or write.value.is_open]
            if not place or place[0] not in names:
                continue
            if len({(one.scale, one.factors) for one in amounts}) == 1 and amounts[0].is_stored:
                kept[place] = amounts[0]
            elif not amounts and any(isinstance(one.node, syntax.Assign) and one.node.op == "+" for one in writes):
                kept[place] = Amount(Term(""))
        return kept

    def _explain(self, path: Path, have: Amount, want: Amount) -> str:
        assert have.scale is not None
        assert want.scale is not None
        one = "a second" if self._has_times else "1"
        stored = (f"{float(scale):g}" for scale in (want.scale, have.scale))
        return "{!r} stores {} as {}, but the value has it as {}".format(".".join(path), one, *stored)

    def _note(
        self, write: HeldValue[Amount], wanted: Amount | None, reason: str = "", path: Path | None = None
    ) -> None:
        """Note a write that is right in the scale of `wanted`, or without that as its term is."""

        def convert(term: Term) -> Term:
            return self.align(replace(write.value, term=term), wanted).term if wanted else term

        node, term = write.node, convert(write.value.term)
        correction = None
        op = node.op if isinstance(node, syntax.Assign) else ""
        if not (write.part or write.value.is_wide or (wanted and wanted.is_wide) or term.text.startswith("&")):
            is_truth = RANKS["?"] < term.rank <= RANKS["<"]
            has_fraction = (" / " in term.text and not is_truth) or node.at in self.text.float_assignments
            is_cut = has_fraction and node.at in self.text.whole_operations
            value = self.text.spell_rounded(term, is_added=op in ("+", "-")) if is_cut else term.text
            if is_cut and path is not None and self._is_date(path):  # the day that it is in, not the nearest
                value = f"(long) ({term.text}) - ((long) ({term.text}) > {term.after('>')})"
            correction = self.text.correct(node, value)
            if isinstance(node, syntax.Assign) and op not in ("", "+", "-"):
                correction = self.text.correct(node, f"{self.text.quote(node.target).text} = {value}", node)
            if is_cut and path is not None:
                correction = self.text.correct_sum(node, write.value.term, convert) or correction
        reason = reason or self._take_reason() or "the program sees stored numbers, whose scales do not match"
        self._mistakes[node.at, write.part] = ValueMistake(node.at, path, reason, correction, CAST)

    def _is_date(self, path: Path) -> bool:
        return any(place[1:] == path and field.notes.logical == "date" for place, field in self.outputs.items())

    # Statements

    @override
    def evaluate(self, node: syntax.Expression) -> Amount:
        return self.follow(node)

    @override
    def decide(self, condition: syntax.Expression) -> None:
        self.has_corrected = False
        meant = self.follow(condition).term.text
        if self.has_corrected:
            reason = self._take_reason() or "the condition compares stored numbers, whose scales do not match"
            correction = self.text.correct(condition, meant, condition)
            self._mistakes[condition.at, ()] = ValueMistake(condition.at, None, reason, correction, CAST)

    @override
    def assign(self, node: Assignment) -> Sequence[HeldValue[Amount]]:
        """In a loop, `sum = sum + x` is a running sum too."""
        match node:
            case syntax.InitDeclarator(value=syntax.InitList() as table) if (
                node.declarator.extents and self._state is not None
            ):
                self._state[node.declarator.name,] = (HeldValue(node, self._follow_table(table)),)
            case syntax.Assign(op="", value=syntax.Binary(op="+" | "-") as value) if self.loops:
                if self.text.quote(value.left) == self.text.quote(node.target):
                    node = replace(node, op=value.op, value=value.right)
        return super().assign(node)

    def _follow_table(self, table: syntax.InitList) -> Amount:
        """Return the amount of the elements. Constants may be factors for any scale."""
        items = (item.value for item in table.items)
        amounts = [self._follow_table(one) if isinstance(one, syntax.InitList) else self.follow(one) for one in items]
        constant = next((amount.constant for amount in amounts if amount.constant), "")
        stored = {(amount.scale, amount.factors): amount for amount in amounts if amount.is_stored}
        return stored.popitem()[1] if len(stored) == 1 else Amount(Term(""), constant=constant, is_open=True)

    @override
    def store(self, node: Assignment, value: syntax.Expression) -> Sequence[HeldValue[Amount]]:
        """The terms of a running sum stay apart, so that each is corrected in its own line."""
        earlier: Sequence[HeldValue[Amount]] = ()
        place = self.find_place(node.target) if isinstance(node, syntax.Assign) else ()
        if isinstance(node, syntax.Assign) and node.op in ("+", "-"):
            earlier, value = self.find_writes(place), node.value
        self.has_corrected = self._has_cast = False
        self._at, around = node.at, self._divisors
        if place in self.outputs:
            self.note_sums(value, self._measure_field(self.outputs[place], ""))
        else:
            self._divisors = self.text.divisors  # any of which may divide the variable
        amount = self.follow(value)
        self._divisors = around
        is_product = isinstance(value, syntax.Binary) and value.op in ("*", "/")
        if self.loops and place and is_product and self.reads(value, place):  # once for each round
            amount = Amount(amount.term, is_open=True)
        write = HeldValue(node, amount)
        if self.has_corrected:
            self._note(write, None)
        self.has_corrected = False
        if cut := self._find_unrounded(value, write):
            self._unrounded[write] = cut
        return [*earlier, write]

    def _find_unrounded(self, node: syntax.Node, write: HeldValue[Amount]) -> HeldValue[Amount] | None:
        """Return the write that must round a float of the input. A cast, a function or an added fraction may have."""
        parts: Sequence[syntax.Node] = ()
        if (place := self.find_place(node)) in self.inputs:
            return write if is_float(self.inputs[place]) else None
        match node:
            case _ if place and not self._adds_fraction(node):
                cut = next(filter(None, map(self._unrounded.get, self.find_writes(place))), None)
                return cut and (cut if cut.node.at in self.text.whole_operations else write)
            case syntax.Binary(op="*" | "/"):
                parts = node.left, node.right
            case syntax.Binary(op="+" | "-") if not any(map(self._adds_fraction, (node.left, node.right))):
                parts = node.left, node.right
            case syntax.Unary(op="-"):
                parts = (node.operand,)
            case syntax.Conditional() if not self._is_refusal(node.otherwise):
                parts = node.then, node.otherwise
        return next(filter(None, (self._find_unrounded(part, write) for part in parts)), None)

    def _adds_fraction(self, node: syntax.Node) -> bool:
        values = (write.node.value for write in self.find_writes(self.find_place(node)))
        return any(_has_fraction(part) for part in (node, *values) if part is not None)

    # Expressions

    @override
    def follow(self, node: syntax.Expression) -> Amount:
        match node:
            case _ if self.find_place(node):
                return self.read(node)
            case syntax.Conditional() if self._is_refusal(node.otherwise):
                return self._follow_checked(node)
            case syntax.Cast():
                with self._as_written():
                    amount = self.follow(node.operand)
                self._has_cast |= amount.is_stored
                return Amount(self.text.quote(node), is_open=amount.is_open or amount.is_stored or bool(amount.factors))
            case syntax.Binary(op="%" | "&" | "|" | "^" | "<<" | ">>"):  # whose operands must stay integers
                with self._as_written():
                    amount = super().follow(node)
                return replace(amount, term=self.text.quote(node), is_open=amount.scale is None)
            case syntax.Binary() if node.op in COMPARISONS:
                was_corrected, self.has_corrected = self.has_corrected, False
                amount = super().follow(node)
                if self.has_corrected:
                    self._comparisons[node.at] = self.text.correct(node, amount.term.text, node)
                self.has_corrected |= was_corrected
                return amount
            case syntax.Call(function=syntax.Name(name=name)) if name not in (*KEEPING, "sqrt"):
                return Amount(self.text.quote(node), is_open=True)
            case syntax.Call(function=syntax.Name(name="round")):
                was_in_round, self._is_in_round = self._is_in_round, True
                amount = super().follow(node)
                self._is_in_round = was_in_round
                return amount
        amount = super().follow(node)
        if amount.constant and isinstance(node, syntax.Conditional | syntax.Conditionals):
            self._origins[amount.term.text] = node
        return amount

    @contextmanager
    def _as_written(self) -> Iterator[None]:
        """Forget the corrections of a part, and those of the constants that it reads."""
        before = self.has_corrected, self.reason, dict(self._mistakes), dict(self._comparisons)
        yield
        self.has_corrected, self.reason, self._mistakes, self._comparisons = before

    def _is_refusal(self, node: syntax.Expression) -> bool:
        return isinstance(node, syntax.Binary) and self.text.quote(node).text in (TRAP, OVERFLOW)

    def _follow_checked(self, node: syntax.Conditional) -> Amount:
        """`evolve` puts checks around an expression, and may cast it. Neither is the user's."""
        value = node.then
        if isinstance(value, syntax.Cast) and _FLOAT_RANGE.search(self.text.quote(node.condition).text):
            value = value.operand
            if isinstance(value, syntax.Conditional) and "remainder(" in self.text.quote(value.condition).text:
                value = value.otherwise
        return self.follow(value)

    @override
    def read(self, node: syntax.Expression) -> Amount:
        term = self.text.quote(node)
        if (place := self.find_place(node)) in self.inputs:
            return self.read_input(place, node)
        match node:
            case syntax.NumberLiteral():
                return self.measure(replace(term, low=node.value, high=node.value))
            case syntax.Assign():
                return self._join(self.assign(node), term)
            case syntax.Increment():
                one = syntax.CharacterLiteral(node.at, 1, 1)
                self.assign(syntax.Assign(node.at, node.depth, node.op, node.operand, one))
            case syntax.CharacterLiteral():
                return Amount(term)
            case syntax.Comma():
                return replace([*map(self.follow, node.parts)][-1], term=term)
        writes = self.find_writes(place)
        amount = self._meet_constants(place, writes, self._join(writes, term))
        if place in self._kept and not (writes and (amount.scale or amount.is_open)):
            return replace(self._kept[place], term=term)
        if place in self._parameters and not writes:
            return self._measure_field(self._parameters[place], term.text)
        return amount

    @override
    def read_input(self, place: Path, node: syntax.Expression) -> Amount:
        return self._measure_field(self.inputs[place], self.text.quote(node).text)

    def _measure_field(self, field: Field, text: str) -> Amount:
        self.has_other_units = False
        amount, core = self.measure(Term(text, field=field)), shape(field.type).core
        is_number = isinstance(core, Basic) and core.kind not in (Kind.STRING, Kind.BOOLEAN) and not field.notes.symbols
        if self._has_times:
            is_number &= self.is_stored(field) or (bool(field.notes.units) and not self.has_other_units)
        else:
            is_number &= field.notes.logical not in PER_SECOND and (core != CHAR or is_scaled(field.notes))
        return replace(amount, is_stored=self.is_stored(field)) if is_number else Amount(amount.term, is_open=True)

    def _join(self, writes: Sequence[HeldValue[Amount]], term: Term) -> Amount:
        """Return the amount of a variable. A write in another scale than the rest is corrected where it stands."""
        if len(writes) <= 1:
            return (
                replace(writes[0].value, term=term, constant="", is_cut=False) if writes else Amount(term, is_open=True)
            )
        was_corrected, self.has_corrected = self.has_corrected, False
        terms, model = self._unify([replace(write.value, constant="") for write in writes])
        for write, meant in zip(writes, terms, strict=True):
            if meant != write.value.term:
                self._note(replace(write, value=replace(write.value, term=meant)), None)
        self.has_corrected = was_corrected
        return replace(model, term=term, is_cut=False)

    @override
    def _apply(self, op: str, left: Amount, right: Amount) -> Amount:
        """The bytes of a wide decimal have no scale of their own, and `price % 100` may count cents."""
        if left.is_wide or right.is_wide or (op == "%" and None in (left.scale, right.scale)):
            return Amount(join(op, left.term, right.term, None), is_open=True)
        is_parameter = tuple(right.term.text.split(".")) in self._parameters and not right.is_stored
        if op == "/" and is_parameter:  # it may convert the scale
            right = Amount(right.term, is_open=True)
        is_beside_cast = self._has_cast and (left.is_open or right.is_open) and not (left.is_stored or right.is_stored)
        if op in ("+", "-") and is_beside_cast:
            return Amount(join(op, left.term, right.term, None), is_open=True)
        if op in COMPARISONS and is_beside_cast:
            self._cast_limits.update(factor for one in (left, right) if one.constant for factor in one.factors)
        return super()._apply(op, left, right)

    @override
    def _call(self, name: str, arguments: Sequence[Amount]) -> Amount:
        """The constant in `fmod(price, 100)` may count cents."""
        return super()._call(name, [replace(one, constant="") if len(arguments) > 1 else one for one in arguments])

    @override
    def _check_narrow(self, *amounts: Amount) -> None:
        pass

    @override
    def _fits(self, amount: Amount, wanted: Amount) -> bool:
        """A constant may be rounded, and may convert a unit as well. A unit without any factor is another suspect."""
        if amount.scale is None or wanted.scale is None or not (amount.is_stored or wanted.is_stored):
            return True
        if amount.is_wide != wanted.is_wide:
            return True
        scales = {wanted.scale}
        if not self._has_times and len(amount.units) == len(wanted.units) == 1:
            (have,), (want,) = amount.units, wanted.units
            if units_differ(have, want):
                with suppress(NotExpressibleError):
                    scales.add(wanted.scale * units_to_scale(have, want).factor)
                if len(scales) == 1 or not amount.factors:
                    return True
        is_near = any(math.isclose(own, scale, rel_tol=0.01) for own in list_scales(amount) for scale in scales)
        return is_near or super()._fits(amount, wanted)

    @override
    def _spell_product(self, term: Term, factor: int) -> Term:
        """Every factor is a `long`, since an `int` would overflow."""
        if self._has_times and term.rank == RANKS["*"] and (last := re.fullmatch(r"(.*) \* (10+)L?", term.text)):
            term, factor = Term(last[1], term.rank), factor * int(last[2])
        return join("*", replace(term, text=_WHOLE_FACTOR.sub(r"\g<0>L", term.text)), Term(f"{factor}L"), None)

    @override
    def _spell_dividend(self, dividend: Term, divisor: Term) -> Term:
        """A cast would also say that its scale is meant."""
        return dividend if re.fullmatch(r"\d+\.\d*", divisor.text) else join("*", dividend, Term("1.0"), None)


def _has_fraction(node: syntax.Node) -> bool:
    """Whether a term is such as `0.5`, `x < 0 ? -0.5 : 0.5` or `copysign(0.5, x)`."""
    if isinstance(node, syntax.Call) and node.arguments:
        node = node.arguments[0]
    parts = (part for result in list_results(node) for part in walk_syntax(result))
    return any(isinstance(part, syntax.NumberLiteral) and part.value % 1 for part in parts)
