"""Finds the constants of a program that meet a decimal, and so count as its stored numbers: `price > 100` tests 1.00.

A constant is corrected where it is written, also in a variable or a table. One that is computed with gets a factor.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from functools import cached_property
from typing import override

from ecode.syntax import tree as syntax
from morph.shortform.exact import COMPARISONS
from morph.shortform.scales import Amount, ScaleFollower, is_power, list_roundings, list_scales, spell_stored
from morph.shortform.terms import RANKS, Term
from morph.suspects.lines import Assignment, Correction, ProgramText, ValueMistake, apply_corrections, walk_syntax
from morph.suspects.program_flow import HeldValue, ProgramFlow
from morph.suspects.quantities import is_temperature
from morph.suspects.unit_flow import node_to_place
from morph.units import Path

CAST = "or, if its stored number is meant, such as cents, only cast the value with (long)"
_NUMBER = re.compile(r"-?[\d.][\w.]*(?:[-+]\d+)?")
_HALF = re.compile(r"-?0?\.5[fF]?")
"""How the half that rounds is spelled. `0.50` is an amount."""


class ConstantFlow(ScaleFollower, ProgramFlow[Amount]):
    """The part of `morph.suspects.rescaled` that judges constants."""

    def __init__(self, text: ProgramText, *, has_times: bool) -> None:
        ScaleFollower.__init__(self, has_times=has_times)
        ProgramFlow.__init__(self, text)
        self._mistakes: dict[tuple[int, Path], ValueMistake] = {}
        self._roundings = _list_roundings(text.body)
        self._cast_limits = set[Fraction]()
        """The constants that the cast of a decimal has been compared with."""
        self._comparisons: dict[int, Correction] = {}
        """The corrections of comparisons, by their offsets."""
        self._origins: dict[str, Sequence[Assignment] | syntax.Expression] = {}
        """By their texts: the assignments of the variables that hold constants, and the choices among constants."""
        self._computing = _list_computing(text.body)
        self._checking = set[int]()
        """The offsets of the assignments that are being corrected."""
        self._is_in_round = False

    @cached_property
    def _tests_sign(self) -> bool:
        return any(map(_is_sign_test, walk_syntax(self.text.body)))

    @cached_property
    def _multiplied(self) -> set[int]:
        """The offsets of factors."""
        products = (node for node in walk_syntax(self.text.body) if isinstance(node, syntax.Binary) and node.op == "*")
        return {side.at for node in products for side in (node.left, node.right)}

    def _check_constants(self, node: Assignment, wanted: Amount, path: Path | None = None) -> None:
        """Note an assignment of constants that count as the stored numbers of a decimal."""
        if node.value is None or node.at in self._checking:  # as for `h = -h`
            return
        self._checking.add(node.at)
        self._at = node.at
        was_corrected = self.has_corrected  # which is about the expression that reads the constants
        correction = self._correct_constants(node, node.value, wanted)
        self.has_corrected = was_corrected
        self._checking.remove(node.at)
        if correction:
            self._mistakes[node.at, ()] = ValueMistake(node.at, path, self._take_reason(), correction, CAST)

    def _correct_constants(self, around: syntax.Node, value: syntax.Node, wanted: Amount) -> Correction | None:
        """Correct the constants among which a value chooses, and with them its conditions."""
        edits = []
        for result in list_results(value):
            amount = self.follow(result)
            if (meant := self._scale_constant(amount, wanted)) is not amount:
                edits.append(self.text.correct(result, meant.term.text, result))
        if not edits:
            return None
        edits += (self._comparisons[part.at] for part in walk_syntax(value) if part.at in self._comparisons)
        whole = self.text.correct(around, "")
        shifted = (edit._replace(start=edit.start - whole.start) for edit in edits)
        return whole._replace(meant=apply_corrections(whole.written, shifted))

    def _take_reason(self) -> str:
        reason, self.reason = self.reason, ""
        return reason

    def _meet_constants(self, place: Path, writes: Sequence[HeldValue[Amount]], amount: Amount) -> Amount:
        """Return the amount of a variable. Its constant values must have the scale of its others."""
        constants = [write.node for write in writes if write.value.constant]
        if constants and amount.scale is None:
            if place not in self._computing:
                self._origins[amount.term.text] = constants
            return replace(amount, constant=amount.term.text)
        for node in constants:
            op = node.op if isinstance(node, syntax.Assign) else ""
            if op in ("", "+", "-"):
                self._operator = op or "="
                self._check_constants(node, amount)
                self._operator = "="
        return amount

    @override
    def _scale_constant(self, amount: Amount, model: Amount) -> Amount:
        if self._has_times or not amount.constant:
            return amount
        origin = self._origins.get(amount.term.text.lstrip("-"))
        if isinstance(origin, syntax.Node):
            correction = self._correct_constants(origin, origin, model)
            return Amount(Term(correction.meant, RANKS["?"])) if correction else amount
        if origin is not None:
            for node in origin:
                self._check_constants(node, model)
            return amount
        if _NUMBER.fullmatch(amount.term.text):
            return super()._scale_constant(amount, model)
        has_factor = model.scale in list_scales(amount) and (len(amount.factors) > 1 or " * " in amount.term.text)
        size = math.prod(amount.factors, start=Fraction(1))
        is_meant = bool(amount.factors) and self._is_meant(size, f"{float(size)}", model)
        if amount.is_open or has_factor or is_meant or not self._counts_stored(model):
            return amount
        if self._note_readings(amount.term.text, size, model):
            return amount
        self.has_corrected, self.reason = True, f"the constant {amount.term.text} counts as a stored number"
        return Amount(self._spell_product(amount.term, int(model.scale or 1)))

    @override
    def _to_stored(self, amount: Amount, model: Amount) -> Fraction | None:
        """Return the stored number for a literal that is probably none itself."""
        text, scale, (size,) = amount.term.text, model.scale or 1, amount.factors
        if not self._counts_stored(model) or self._is_meant(size, text, model):
            return None
        if self._note_readings(text, size, model):
            return None
        self.reason = f"the constant {text} counts as a stored number, and so means {float(size / scale):.15g}"
        return size * scale * (-1 if text.startswith("-") else 1)

    def _note_readings(self, text: str, size: Fraction, model: Amount) -> bool:
        """Note a constant that may mean several numbers, and so gets no corrected line. Return False for any other."""
        if hint := self._spell_readings(text, size, model):
            reason = f"the constant {text} counts as a stored number"
            self._mistakes[self._at, ()] = ValueMistake(self._at, None, reason, None, hint)
        return bool(hint)

    def _spell_readings(self, text: str, size: Fraction, model: Amount) -> str:
        def spell(times: Fraction) -> str:
            if _NUMBER.fullmatch(text):
                return spell_stored(size * times * (-1 if text.startswith("-") else 1))
            return f"(double) (({text}) * {float(times)!r})"

        scale = model.scale or Fraction(1)
        stored, amount = spell(Fraction(1)), spell(scale)
        if self._may_be_one(size, model):
            return f"for {text}, write `{stored}` if it means 1, or else `{amount}`"
        if size in self._roundings and self._needs_sign():
            return f"for {text}, write `{stored}` if it rounds, or else `{amount}`"
        factor = math.prod((one for one in model.factors if is_power(one, 10)), start=Fraction(1))
        if factor == 1 or self._keeps_scale(model):
            return ""
        if scale * factor == 1:
            return (
                f"if the division makes a percentage, write `{amount}` for an amount of {text}, or `{stored}` for the "
                f"stored number; if it only converts the scale, divide by {float(scale)} before you multiply"
            )
        return (
            f"for an amount of {text}, write `{spell(scale * factor)}` if the power of ten only converts the scale, "
            f"or `{amount}` if that changes the amount; for the stored number, write `{stored}`"
        )

    def _counts_stored(self, model: Amount) -> bool:
        """Whether an amount is a stored number with decimals, which its factors have not converted."""
        return (
            model.is_stored and (model.scale or 1) > 1 and (self._keeps_scale(model) or not self._is_converted(model))
        )

    @override
    def _is_whole(self, node: syntax.Binary) -> bool:
        return node.at in self.text.whole_operations

    def _is_meant(self, size: Fraction, text: str, model: Amount) -> bool:
        """Whether a constant rounds, is the offset of a temperature, or repeats the limit of a cast."""
        if self._operator in COMPARISONS:
            return False
        rounds = _HALF.fullmatch(text) and not (self._is_in_round or self._is_sum_of_inputs(model.term))
        if self._operator != "=" and (rounds or any(map(is_temperature, model.units))):
            return True
        is_behind_division = 1 / (2 * size) in model.factors  # as the 1 of `price / 2 + 1`, which rounds nothing
        may_round = size in self._roundings and (self._tests_sign or not self._needs_sign())
        is_stored = may_round or size in self._cast_limits
        return size.denominator == 1 and is_stored and not is_behind_division

    def _needs_sign(self) -> bool:
        """Whether the current sum can round only with the help of a sign: it subtracts, or is multiplied."""
        return self._operator == "-" or self._at in self._multiplied

    def _is_sum_of_inputs(self, term: Term) -> bool:
        """Whether a term only adds fields, and so has no fraction of a stored number."""
        parts = re.split(r" [-+] ", re.sub(r"\[\w*\]|[()*]", "", term.text))
        return all(tuple(part.split(".")) in self.inputs for part in parts)


def _list_computing(body: syntax.Node) -> set[Path]:
    """List the variables that are factors or divisors, or get a computed value. Their constants must stay."""
    found: list[syntax.Node] = []
    for node in walk_syntax(body):
        match node:
            case syntax.Binary(op="*" | "/"):
                found += node.left, node.right
            case syntax.Increment():
                found.append(node.operand)
            case syntax.Assign(op="*" | "/"):
                found += node.target, node.value
            case syntax.Assign() if _computes(node.value):
                found.append(node.target)
            case syntax.InitDeclarator() if node.value and _computes(node.value):
                found.append(syntax.Name(node.at, 1, node.declarator.name))
    return set(map(node_to_place, found))


def _computes(value: syntax.Node) -> bool:
    return isinstance(value, syntax.Binary) or any(map(node_to_place, list_results(value)))


def _is_sign_test(node: syntax.Node) -> bool:
    if not (isinstance(node, syntax.Binary) and node.op in ("<", "<=", ">", ">=")):
        return False
    sides = (side.operand if isinstance(side, syntax.Cast) else side for side in (node.left, node.right))
    return any(isinstance(side, syntax.NumberLiteral) and side.value == 0 for side in sides)


def _list_roundings(body: syntax.Node) -> set[Fraction]:
    """List the constants that may round a quotient of a program, whose divisor may have a name."""
    nodes = list(walk_syntax(body))
    named = {node.declarator.name: node.value for node in nodes if isinstance(node, syntax.InitDeclarator)}
    for node in nodes:  # grows while it is walked
        match node:
            case syntax.Binary(op="/", right=syntax.Name(name=name)):
                if isinstance(number := named.get(name), syntax.NumberLiteral):
                    nodes.append(replace(node, right=number))
    return {one for node in nodes for one in list_roundings(node)}


def list_results(node: syntax.Node) -> list[syntax.Expression]:
    """List the values among which an expression chooses."""
    match node:
        case syntax.Conditional():
            return [*list_results(node.then), *list_results(node.otherwise)]
        case syntax.Index():
            return [node]
        case syntax.InitList():
            return [one for item in node.items for one in list_results(item.value)]
        case syntax.Conditionals():
            results = (*(result for _, result in node.alternatives), node.otherwise)
            return [one for result in results for one in list_results(result)]
        case (
            syntax.NumberLiteral()
            | syntax.Name()
            | syntax.Unary(op="-", operand=syntax.NumberLiteral() | syntax.Name())
        ):
            return [node]
    return []
