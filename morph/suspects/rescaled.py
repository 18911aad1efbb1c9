"""Finds where a program takes the stored number of a decimal or a time for one of another scale.

A program sees 1.50 as 150, so a product of two such numbers has four decimals. The scales are followed as in an
expression (`morph.shortform.scales`), with three differences. Every cast is an order. A whole constant is a stored
number. And beside a time, a number without a unit may count anything.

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
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from typing import override

from ecode.syntax import tree as syntax
from ecode.types import CHAR, Basic, Field, Kind
from morph.comparison.convertible import shape
from morph.refusals import OVERFLOW, TRAP
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import units_to_scale
from morph.shortform.numbers import count_decimals
from morph.shortform.scales import KEEPING, PER_SECOND, Amount, ScaleFollower, is_scaled, list_scales
from morph.shortform.terms import Term, join
from morph.suspects.lines import Assignment, ProgramText, ValueMistake
from morph.suspects.program_flow import HeldValue, ProgramFlow
from morph.units import Path, units_differ

_CAST = "or cast the value to say that its stored number is meant"
_FLOAT_RANGE = re.compile(r" > -[\d.e+]+ && [^&]* < [\d.]+(?:e\+\d+)?$")
"""How `evolve` checks a float before it casts that to an integer."""


def find_rescaled(text: ProgramText) -> Iterator[ValueMistake]:
    for has_times in (False, True):
        flow = _ScaleFlow(text, has_times=has_times)
        if any(map(flow.is_stored, (*flow.inputs.values(), *flow.outputs.values()))):
            yield from flow.find_mistakes()


class _ScaleFlow(ScaleFollower, ProgramFlow[Amount]):
    """Follows either the times of a program, or its decimals."""

    def __init__(self, text: ProgramText, *, has_times: bool) -> None:
        ScaleFollower.__init__(self, has_times=has_times)
        ProgramFlow.__init__(self, text)
        self._mistakes: dict[tuple[int, Path], ValueMistake] = {}

    def is_stored(self, field: Field) -> bool:
        return field.notes.logical in PER_SECOND if self._has_times else count_decimals(field.notes) > 0

    def find_mistakes(self) -> Iterator[ValueMistake]:
        for path, field, write in self.run():
            if not self._fits(write.value, wanted := self._measure_field(field, "")):
                self._note(write, self.align(write.value, wanted), self._explain(path, write.value, wanted), path)
        return iter(self._mistakes.values())

    def _explain(self, path: Path, have: Amount, want: Amount) -> str:
        assert have.scale is not None
        assert want.scale is not None
        one = "a second" if self._has_times else "1"
        stored = (f"{float(scale):g}" for scale in (want.scale, have.scale))
        return "{!r} stores {} as {}, but the value has it as {}".format(".".join(path), one, *stored)

    def _note(self, write: HeldValue[Amount], meant: Amount, reason: str = "", path: Path | None = None) -> None:
        node, term = write.node, meant.term
        correction = None
        op = node.op if isinstance(node, syntax.Assign) else ""
        if not (write.part or write.value.is_wide or meant.is_wide or term.text.startswith("&")):
            has_fraction = " / " in term.text or node.at in self.text.float_assignments
            is_cut = has_fraction and node.at in self.text.whole_operations
            value = self.text.spell_rounded(term, is_added=op in ("+", "-")) if is_cut else term.text
            if is_cut and path is not None and self._is_date(path):  # the day that it is in, not the nearest
                value = f"(long) ({term.text}) - ((long) ({term.text}) > {term.after('>')})"
            correction = self.text.correct(node, value)
            if isinstance(node, syntax.Assign) and op not in ("", "+", "-"):
                correction = self.text.correct(node, f"{self.text.quote(node.target).text} = {value}", node)
        reason = reason or "the program sees stored numbers, whose scales do not match"
        self._mistakes[node.at, write.part] = ValueMistake(node.at, path, reason, correction, _CAST)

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
            reason = "the condition compares stored numbers, whose scales do not match"
            correction = self.text.correct(condition, meant, condition)
            self._mistakes[condition.at, ()] = ValueMistake(condition.at, None, reason, correction, _CAST)

    @override
    def store(self, node: Assignment, value: syntax.Expression) -> Sequence[HeldValue[Amount]]:
        """The terms of a running sum stay apart, so that each is corrected in its own line."""
        earlier: Sequence[HeldValue[Amount]] = ()
        place = self.find_place(node.target) if isinstance(node, syntax.Assign) else ()
        if isinstance(node, syntax.Assign) and node.op in ("+", "-"):
            earlier, value = self.find_writes(place), node.value
        self.has_corrected = False
        amount = self.follow(value)
        is_product = isinstance(value, syntax.Binary) and value.op in ("*", "/")
        if self.loops and place and is_product and self.reads(value, place):  # once for each round
            amount = Amount(amount.term, is_open=True)
        write = HeldValue(node, amount)
        if self.has_corrected:
            self._note(write, amount)
        self.has_corrected = False
        return [*earlier, write]

    # Expressions

    @override
    def follow(self, node: syntax.Expression) -> Amount:
        match node:
            case _ if self.find_place(node):
                return self.read(node)
            case syntax.Conditional() if self._is_refusal(node.otherwise):
                return self._follow_checked(node)
            case syntax.Cast():
                was_corrected, amount = self.has_corrected, self.follow(node.operand)
                self.has_corrected = was_corrected
                return Amount(self.text.quote(node), is_open=amount.is_open or amount.is_stored or bool(amount.factors))
            case syntax.Binary(op="%" | "&" | "|" | "^" | "<<" | ">>"):  # whose operands must stay integers
                was_corrected, amount = self.has_corrected, super().follow(node)
                self.has_corrected = was_corrected
                return replace(amount, term=self.text.quote(node), is_open=amount.scale is None)
            case syntax.Call(function=syntax.Name(name=name)) if name not in (*KEEPING, "sqrt"):
                return Amount(self.text.quote(node), is_open=True)
        return super().follow(node)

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
        return self._join(self.find_writes(place), term)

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
            return replace(writes[0].value, term=term, constant="") if writes else Amount(term, is_open=True)
        was_corrected, self.has_corrected = self.has_corrected, False
        terms, model = self._unify([replace(write.value, constant="") for write in writes])
        for write, meant in zip(writes, terms, strict=True):
            if meant != write.value.term:
                self._note(write, Amount(meant))
        self.has_corrected = was_corrected
        return replace(model, term=term)

    @override
    def _apply(self, op: str, left: Amount, right: Amount) -> Amount:
        """The bytes of a wide decimal have no scale of their own, and `price % 100` may count cents."""
        if left.is_wide or right.is_wide or (op == "%" and None in (left.scale, right.scale)):
            return Amount(join(op, left.term, right.term, None), is_open=True)
        return super()._apply(op, left, right)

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
    def _to_stored(self, amount: Amount, model: Amount) -> Fraction | None:
        """Only a fraction cannot be a stored number. A half rounds, and beside a unit one may be an offset."""
        is_fraction = amount.constant and any(factor.denominator > 1 for factor in amount.factors)
        is_amount = is_fraction and amount.factors != (Fraction(1, 2),) and model.is_stored and not model.units
        return super()._to_stored(amount, model) if is_amount and not model.factors else None

    @override
    def _spell_factor(self, factor: Fraction) -> str:
        return f"{factor}L"  # an `int` would overflow

    @override
    def _spell_dividend(self, dividend: Term, divisor: Term) -> Term:
        """A cast would also say that its scale is meant."""
        return dividend if re.fullmatch(r"\d+\.\d*", divisor.text) else join("*", dividend, Term("1.0"), None)
