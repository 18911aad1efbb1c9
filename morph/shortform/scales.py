"""Expressions see decimals and times as stored numbers. `find_scale_doubts` finds those that overlook it.

A constant beside such a field is a stored number too: `price > 100` compares with 1.00. A cast says that this is meant.
A cast of the whole value settles every scale: `(long) price` gives cents. `morph.suspects.rescaled` follows programs.

>>> from ecode.types import INT64, record
>>> price, weight = (Field(name, INT64, Notes("decimal(12,2)")) for name in ("price", "weight"))
>>> sale = record("sale", [price, weight])
>>> print(*find_scale_doubts("price * weight", sale, "new", price))
the expression sees stored numbers, whose scales do not match; did you mean 'round(price * weight / 100.0)'?
>>> find_scale_doubts("(long) price + 100", sale, "new", price)
[]
"""

from __future__ import annotations

import math
import re
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import reduce
from itertools import pairwise
from typing import override

from ecode.syntax import tree as syntax
from ecode.types import CHAR, FLOAT32, FLOAT64, Field, Notes, Record
from morph.comparison.convertible import DECIMAL, shape
from morph.shortform.exact import COMPARISONS, ROUNDINGS, ScaleDoubt, TermReader, spell_type
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import units_to_scale
from morph.shortform.numbers import count_decimals
from morph.shortform.terms import RANKS, Term, join
from morph.units import record_to_fields, same_unit

_ONE = Fraction(1)
_NUMBER = re.compile(r"-?\d*\.?\d+")
_NO_CORRECTION = "timestamps and intervals count microseconds, and dates count days"
_CAST = "a cast of the field or of the constant, such as (long), says that stored numbers are meant"
_MIRRORED = str.maketrans("<>", "><")
_CUT = "a division of integers drops the decimals before the comparison, so that 1.50 counts as 1"
PER_SECOND = dict.fromkeys(("timestamp", "timestamp_ntz", "interval"), Fraction(10**6)) | {"date": _ONE / 86400}
KEEPING = (*ROUNDINGS, "fabs", "hypot", "fmod", "remainder")
"""Functions whose result has the scale of their arguments."""


@dataclass(frozen=True, slots=True)
class Amount:
    """A part of an expression, with its corrected text.

    Attributes:
        scale: the stored number for one, or for one second; None if any fits, as for a constant.
        factors: the constants that multiply it, any of which may be meant to change the scale.
        is_stated: false for plain integers, which may count cents or minutes.
        is_wide: whether it is a decimal of more than 18 digits.
        is_stored: whether it is the stored number of a decimal or a time, and no cast has said that this is meant.
        constant: if it is made of constants alone and has no cast, the text of one that is not zero.
        is_counted: whether a cast to an integer has said that its fields count their last digits, such as cents.
        is_open: whether it may have any scale, and so may a product with it.
        units: those that its fields state.
        converted: the product of the factors that undo the scale of a field, as in `price / 100.0`.
        is_cut: whether a division of integers has dropped its decimals, as in `price / 100`.
        is_quotient: whether it is the result of that division, with nothing added or multiplied.
    """

    term: Term
    scale: Fraction | None = None
    factors: tuple[Fraction, ...] = ()
    is_stated: bool = False
    is_wide: bool = False
    is_stored: bool = False
    constant: str = ""
    is_counted: bool = False
    is_open: bool = False
    units: frozenset[str] = frozenset()
    converted: Fraction = _ONE
    is_cut: bool = False
    is_quotient: bool = False


def find_scale_doubts(text: str, source: Record, prefix: str, target: Field) -> list[ScaleDoubt]:
    """The doubts about the factors that an expression lacks, and about its constants.

    Raises NotExpressibleError, also for arithmetic on decimals of more than 18 digits.
    """
    if not any(is_scaled(field.notes) for field in (target, *record_to_fields(source).values())):
        return []
    reader = TermReader(text, source, prefix, target)
    paths = [mention.path for mention in reader.formula.mentions]
    read = (field for path, field in record_to_fields(source).items() if any(path[: len(p)] == p for p in paths))
    meanings = {field.notes.logical for field in (target, *read) if is_scaled(field.notes)}
    if reader.formula.copied or not meanings:
        return []
    has_times = not meanings.isdisjoint(PER_SECOND)
    follower = _ExpressionFollower(reader, has_times=has_times)
    follower.correct(target)
    has_mismatch = follower.has_corrected
    constant = follower.unscaled
    if not (has_mismatch or constant) or isinstance(reader.tree, syntax.Cast):
        return []
    follower.has_corrected, follower.unscaled, follower.spares_roundings = True, "", not has_mismatch
    corrected = follower.correct(target)  # now that all constants count as what they say
    question = f"did you mean {corrected!r}?"
    doubts = []
    if has_mismatch:
        reason = follower.reason or "the expression sees stored numbers, whose scales do not match"
        doubts.append(ScaleDoubt(reason, _NO_CORRECTION if follower.has_other_units else question))
    if constant and follower.unscaled:  # the correction has left it as it was
        scales = _NO_CORRECTION if has_times else "a decimal(10,2) of 1.50 is 150"
        doubts.append(ScaleDoubt(f"the constant {follower.unscaled} counts as a stored number", f"{scales}; {_CAST}"))
    elif constant and not has_mismatch:
        doubts.append(ScaleDoubt(f"the constant {constant} counts as a stored number", f"{_CAST}; {question}"))
    return doubts


def list_roundings(node: syntax.Node) -> Iterator[Fraction]:
    """Give the constants that may round a node, if it is a division: the 50 and the 99 for `/ 100`."""
    for divisor in list_divisors(node):
        if isinstance(divisor, int):
            yield from (Fraction(divisor, 2), Fraction(divisor - 1))


def list_divisors(node: syntax.Node) -> list[int | float]:
    """List the constants by which a node divides."""
    divisors: list[syntax.Node] = []
    match node:
        case syntax.Binary(op="/", right=divisor) | syntax.Assign(op="/", value=divisor):
            divisors = [divisor]
        case syntax.Operations():
            divisors = [step.operand for step in node.rest if step.op == "/"]
    return [number.value for number in divisors if isinstance(number, syntax.NumberLiteral)]


def _list_product_divisors(node: syntax.Node) -> list[int | float]:
    if not (isinstance(node, syntax.Binary) and node.op in ("*", "/")):
        return []
    return [*list_divisors(node), *_list_product_divisors(node.left), *_list_product_divisors(node.right)]


class ScaleFollower(ABC):
    """Follows the scales through an expression, and corrects its text.

    Attributes:
        has_other_units: whether times meet a unit such as km/h, whose factor is not followed.
        unscaled: the first constant that meets a stored number and is not corrected.
        reason: what is wrong with the last part that has been corrected, unless scales do not match there.
    """

    def __init__(self, *, has_times: bool) -> None:
        self._has_times = has_times
        self.has_corrected = self.has_other_units = False
        self.unscaled = self.reason = ""
        self._divisors: tuple[int | float, ...] = ()
        """The constants that divide the part that is being followed."""
        self._at = 0
        """The offset of the last operation."""
        self._operator = "="
        """That by which amounts meet."""
        self._sums: dict[int, Fraction | None] = {}
        """For the offsets of the sums that are the whole value of a field, its scale."""
        self._result_scale: Fraction | None = None
        """The same for the operation that is being applied."""

    def note_sums(self, value: syntax.Expression, wanted: Amount) -> None:
        """Note that a value fills a field. No factor in its outermost sums then leaves the scale of that field."""
        parts: list[syntax.Expression] = []
        match value:
            case syntax.Binary(op="+" | "-"):
                self._sums[value.at] = wanted.scale
                parts += value.left, value.right
            case syntax.Conditional():
                parts += value.then, value.otherwise
            case syntax.Call(function=syntax.Name(name=name)) if name in ROUNDINGS:
                parts += value.arguments
        for part in parts:
            self.note_sums(part, wanted)

    @abstractmethod
    def read(self, node: syntax.Expression) -> Amount:
        """Return the amount of a node that `follow` does not take apart, such as a field or a constant."""

    @abstractmethod
    def _is_whole(self, node: syntax.Binary) -> bool:
        """Whether an operation gives an integer."""

    def follow(self, node: syntax.Expression) -> Amount:
        match node:
            case syntax.Binary():
                return self._follow_operation(node)
            case syntax.Operations():
                steps = ((step.op, self.follow(step.operand)) for step in node.rest)
                return reduce(lambda left, step: self._apply(step[0], left, step[1]), steps, self.follow(node.first))
            case syntax.Conditional():
                return self._choose([(node.condition, node.then)], node.otherwise)
            case syntax.Conditionals():
                return self._choose(node.alternatives, node.otherwise)
            case syntax.Unary() | syntax.Cast():
                self._check_narrow(amount := self.follow(node.operand))
                op = node.op if isinstance(node, syntax.Unary) else f"({spell_type(node.type)}) "
                term = Term(op + amount.term.after("!"), RANKS["!"])
                if isinstance(node, syntax.Cast):
                    is_whole = {"float", "double"}.isdisjoint(spell_type(node.type).split())
                    is_counted = amount.is_counted or (
                        is_whole and amount.term.is_integer and amount.term.field is not None
                    )
                    return replace(amount, term=term, is_stored=False, constant="", is_counted=is_counted)
                return Amount(term) if op in "!~" else replace(amount, term=term)
            case syntax.Call(function=syntax.Name(name=name)) if node.arguments:
                return self._call(name, list(map(self.follow, node.arguments)))
        return self.read(node)

    def _follow_operation(self, node: syntax.Binary) -> Amount:
        around = self._divisors
        self._divisors = (*around, *_list_product_divisors(node))
        left, right = self.follow(node.left), self.follow(node.right)
        self._divisors = around
        self._result_scale, self._at = self._sums.get(node.at), node.at
        amount, self._result_scale = self._apply(node.op, left, right), None
        is_converted = node.op == "/" and 1 in list_scales(amount) - list_scales(left)
        if is_converted and self._is_whole(node) and not _is_rounded(node):
            return replace(amount, is_cut=True, is_quotient=True)
        return amount

    def measure(self, term: Term) -> Amount:
        """Of a field or a constant."""
        if term.field is None:
            is_factor = term.is_constant and 0 < term.low < math.inf
            return Amount(term, factors=(Fraction(repr(term.low)),), constant=term.text) if is_factor else Amount(term)
        notes, core = term.field.notes, shape(term.field.type).core
        scale = PER_SECOND.get(notes.logical or "", Fraction(10 ** count_decimals(notes)))
        is_stated = is_scaled(notes) or (core in (FLOAT32, FLOAT64) and not self._has_times)
        if self._has_times and notes.units and notes.logical not in PER_SECOND:
            try:
                scale, is_stated = scale * units_to_scale("s", notes.units).factor, True
            except NotExpressibleError:
                self.has_other_units = True
        amount = Amount(term, scale, (), is_stated, core == CHAR and is_scaled(notes), is_scaled(notes))
        return replace(amount, units=frozenset(filter(None, [notes.units])))

    def align(self, amount: Amount, wanted: Amount) -> Amount:
        """An amount in the scale of another."""
        if amount.scale is None or wanted.scale is None or self._fits(amount, wanted):
            return amount
        self.has_corrected, ratio = True, wanted.scale / amount.scale
        if self._has_times:  # a wrong conversion, as in `(end - start) / 1000` for seconds
            ratio /= math.prod(factor for factor in amount.factors if _converts_times(factor))
        else:
            ratio /= amount.converted
        if ratio.denominator == 1:
            term = self._spell_product(amount.term, ratio.numerator)
        else:
            term = join("/", amount.term, Term(repr(float(1 / ratio))), None)
        return replace(wanted, term=term, factors=(), converted=_ONE)

    def _spell_product(self, term: Term, factor: int) -> Term:
        return join("*", term, Term(str(factor)), None)

    def _fits(self, amount: Amount, wanted: Amount) -> bool:
        is_chosen = any(self._has_times or is_power(factor, 10) for factor in amount.factors)
        return wanted.scale in list_scales(amount) or (is_chosen and not (amount.is_stated and wanted.is_stated))

    def _unify(self, amounts: Sequence[Amount]) -> tuple[list[Term], Amount]:
        """Amounts in one scale, and the one that gives it: one that all fit, or else the finest."""
        scaled = sorted((a for a in amounts if a.scale), key=lambda a: (not a.is_stated, -(a.scale or 0)))
        fitting = (model for model in scaled if all(self._fits(amount, model) for amount in scaled))
        constant = next((amount.constant for amount in amounts if amount.constant), "")
        if not scaled:
            model = Amount(Term(""), constant=constant, is_open=any(amount.is_open for amount in amounts))
        elif (fitted := next(fitting, None)) is not None:
            model = fitted
        else:  # each may have been brought to a third scale
            shared = set.intersection(*map(list_scales, scaled))
            is_one = len({(amount.scale or _ONE) * math.prod(amount.factors) for amount in scaled}) == 1
            model = (
                replace(scaled[0], scale=max(shared), factors=(), converted=_ONE)
                if shared and not is_one
                else scaled[0]
            )
        model = replace(model, is_counted=bool(scaled) and all(amount.is_counted for amount in scaled))
        amounts = [self._scale_constant(amount, model) for amount in amounts]
        if len({(amount.scale or _ONE) * math.prod(amount.factors) for amount in scaled}) == 1:
            return [amount.term for amount in amounts], model
        return [self.align(amount, model).term for amount in amounts], model

    def _scale_constant(self, amount: Amount, model: Amount) -> Amount:
        """A constant in the scale of what it meets, or else as it is. Other amounts stay."""
        if (stored := self._to_stored(amount, model)) is not None:
            self.has_corrected = True
            return Amount(Term(spell_stored(stored), RANKS["!"]))
        if amount.constant and self._lacks_scale(amount, model):
            self.unscaled = self.unscaled or amount.constant
        return amount

    def _to_stored(self, amount: Amount, model: Amount) -> Fraction | None:
        """Beside a decimal, 99.99 is no stored number; nor is 1, in an expression that overlooks scales elsewhere."""
        scale = model.scale or _ONE
        if self._has_times or scale == 1 or not (amount.constant and _NUMBER.fullmatch(amount.term.text)):
            return None
        value = Fraction(amount.term.text)
        is_meant = self.has_corrected or (value.denominator > 1 and not model.factors)
        is_open = any(is_power(factor, 10) for factor in model.factors) or self._may_be_one(value, model)
        return value * scale if is_meant and not is_open and (value * scale).denominator == 1 else None

    def _may_be_one(self, size: Fraction, model: Amount) -> bool:
        """Whether a constant is as likely a stored one as an amount, as the first 100 of `(100 + rate) / 100`."""
        return size == model.scale and size in self._divisors and self._operator in ("+", "-")

    def _is_converted(self, model: Amount) -> bool:
        """Whether its factors may have brought a decimal to another scale: to none, or to that of the field to fill."""
        if self._result_scale is None and _may_be_percentage(model):
            return False
        return not {_ONE, self._result_scale}.isdisjoint(list_scales(model) - {model.scale})

    def _keeps_scale(self, model: Amount) -> bool:
        """Whether the factors of a decimal convert nothing, as in `price * 15 / 100 + 5` for a field like `price`."""
        return not self._has_times and self._result_scale == model.scale != 1

    def _lacks_scale(self, constant: Amount, model: Amount) -> bool:
        """Whether neither side has the factor between a constant and a stored number, as `5 * 100` or `price / 100`."""
        is_converted = self._fits(model, Amount(Term(""), _ONE)) if self._has_times else self._is_converted(model)
        if not model.is_stored or ((is_converted or model.scale == 1) and not self._keeps_scale(model)):
            return False
        return len(constant.factors) < 2 or not self._fits(replace(constant, is_stated=True), model)

    def _apply(self, op: str, left: Amount, right: Amount) -> Amount:
        self._check_narrow(left, right)
        if op in ("*", "/"):
            power, first = (1, left.term) if op == "*" else (-1, self._spell_dividend(left.term, right.term))
            if left.is_open or right.is_open:
                return Amount(join(op, first, right.term, None), is_open=True)
            scale = (left.scale or _ONE) * (right.scale or _ONE) ** power if left.scale or right.scale else None
            factors = (*left.factors, *(factor**power for factor in right.factors))
            product = Amount(join(op, first, right.term, None), scale, factors, left.is_stated or right.is_stated)
            constant = left.constant if right.constant else ""
            # In a product, the cast of a plain integer only avoids an overflow. A decimal has 64 bits anyway.
            scaled = [side for side in (left, right) if side.scale]
            is_counted = len(scaled) == 1 and scaled[0].is_counted and scaled[0].is_stated
            is_stored = left.is_stored or right.is_stored
            units = left.units | right.units
            undoes = left.term.field and left.is_stored and right.constant and factors == (1 / (left.scale or _ONE),)
            converted = factors[0] if undoes else left.converted * right.converted**power
            product = replace(product, converted=converted, is_cut=left.is_cut or right.is_cut)
            return replace(product, is_stored=is_stored, constant=constant, is_counted=is_counted, units=units)
        if op not in ("+", "-", "%", *COMPARISONS):
            return Amount(join(op, left.term, right.term, None))
        if not self._has_times and (left.is_stored or right.is_stored):
            if _compares_cut(op, left, right) or _compares_cut(op.translate(_MIRRORED), right, left):
                self.has_corrected, self.reason = True, _CUT
            left, right = (self._meet(op, *pair) for pair in ((left, right), (right, left)))
        self._operator = op
        (first, second), model = self._unify([left, right])
        self._operator = "="
        term = join(op, first, second, None)
        is_cut = op != "%" and (left.is_cut or right.is_cut)
        return Amount(term) if op in COMPARISONS else replace(model, term=term, is_cut=is_cut, is_quotient=False)

    def _meet(self, op: str, amount: Amount, other: Amount) -> Amount:
        """Return an operand of a sum or a comparison with a decimal. There, `n * 0.10` converts no cents."""
        is_float = other.scale == 1 and other.is_stated and not (other.is_stored or other.factors)
        if op in COMPARISONS and amount.is_stored and is_float:  # 1999 / 100.0 is 19.99, but 19.99 * 100 is not 1999
            return self.align(amount, other)
        return replace(amount, is_stated=True) if amount.scale and op != "%" else amount

    def _spell_dividend(self, dividend: Term, divisor: Term) -> Term:
        """Spell it so that the quotient keeps its fraction."""
        return Term(f"(double) {dividend.before('!')}", RANKS["!"])

    def _choose(self, pairs: Sequence[tuple[syntax.Expression, syntax.Expression]], last: syntax.Expression) -> Amount:
        tests, results = ([self.follow(pair[side]) for pair in pairs] for side in (0, 1))
        self._check_narrow(*tests)
        self._check_alike(results := [*results, self.follow(last)])
        if any("present(" in test.term.text for test in tests):
            self._check_narrow(*results)
        (*terms, otherwise), model = self._unify(results)
        text = "".join(f"{test.term.after('?')} ? {term.text} : " for test, term in zip(tests, terms, strict=True))
        return replace(model, term=Term(text + otherwise.text, RANKS["?"]))

    def _call(self, name: str, arguments: Sequence[Amount]) -> Amount:
        self._check_narrow(*arguments)
        terms, model = [argument.term for argument in arguments], Amount(Term(""))
        if name in ROUNDINGS and not self._has_times and arguments[0].is_stored and terms[0].field is not None:
            units = self.align(arguments[0], Amount(Term(""), _ONE, is_stated=True))  # its stored number is whole
            return self.align(replace(units, term=Term(f"{name}({units.term.text})")), arguments[0])
        if name in KEEPING:
            terms, model = self._unify(arguments)
        elif name == "sqrt" and (scale := arguments[0].scale) and not arguments[0].factors:
            model = replace(arguments[0], scale=Fraction(repr(math.sqrt(scale))))
        return replace(
            model,
            term=Term(f"{name}({', '.join(term.text for term in terms)})"),
            is_cut=model.is_cut and name == "fabs",
        )

    def _check_alike(self, amounts: Sequence[Amount]) -> None:
        """Wide decimals are chosen byte by byte, which is right among those of one scale, and zero."""
        if len({(amount.is_wide, amount.scale) for amount in amounts if amount.term.text != "0"}) > 1:
            self._check_narrow(*amounts)

    def _check_narrow(self, *amounts: Amount) -> None:
        if any(amount.is_wide for amount in amounts):
            hint = "copy or rename it, use decimals of at most 18 digits, or compute the column in Spark"
            raise NotExpressibleError("an expression cannot compute with a decimal of more than 18 digits", hint)


class _ExpressionFollower(ScaleFollower):
    """For an expression of `changes` or `upgrade`."""

    def __init__(self, reader: TermReader, *, has_times: bool) -> None:
        super().__init__(has_times=has_times)
        self._reader = reader
        self._units: set[str] = set()
        self.spares_roundings = False
        """Whether a correction leaves the 50 of `(fee + 50) / 100` as it is."""
        self._roundings = set[Fraction]()
        """The constants that may round the quotient that is being followed."""

    @override
    def follow(self, node: syntax.Expression) -> Amount:
        self._roundings.update(list_roundings(node))
        return super().follow(node)

    @override
    def _to_stored(self, amount: Amount, model: Amount) -> Fraction | None:
        is_rounding = len(amount.factors) == 1 and amount.factors[0] in self._roundings
        return None if is_rounding and self.spares_roundings else super()._to_stored(amount, model)

    @override
    def _is_whole(self, node: syntax.Binary) -> bool:
        return self._reader.read(node).is_integer

    def correct(self, target: Field) -> str:
        self.note_sums(self._reader.tree, wanted := self.measure(Term("", field=target)))
        result = self.follow(self._reader.tree)
        self._check_alike([result, wanted])
        if self._counts_last_digits(result, target):
            wanted = replace(wanted, scale=result.scale)
        text = self.align(self._scale_constant(result, wanted), wanted).term.text
        if shape(target.type).core in (FLOAT32, FLOAT64) or not (result.scale and self.has_corrected):
            return text
        rounding = "floor" if target.notes.logical == "date" else "round"
        return f"{rounding}({text})" if " / " in text or self._reader.read(self._reader.tree).has_fraction else text

    def _counts_last_digits(self, result: Amount, target: Field) -> bool:
        """Return True if a cast passes stored numbers between a decimal and a plain integer.

        Two fields that state one unit must have one amount, so a cast does not settle their scales.
        """
        if self._has_times or not result.is_counted or shape(target.type).core in (FLOAT32, FLOAT64):
            return False
        has_one_unit = any(same_unit(unit, target.notes.units) for unit in self._units if target.notes.units)
        return result.is_stated != is_scaled(target.notes) and not has_one_unit

    def read(self, node: syntax.Expression) -> Amount:
        if isinstance(node, syntax.Name) and not self._reader.names_field(node):
            return Amount(Term(node.name))
        term = self._reader.read(node)
        if term.field and term.field.notes.units:
            self._units.add(term.field.notes.units)
        return self.measure(term)


def _may_be_percentage(amount: Amount) -> bool:
    """Whether the divisor that undoes a scale may belong to the factor before it, as in `price * 15 / 100`."""
    pairs = pairwise(amount.factors)
    return amount.converted == 1 and any(rate > 1 and share * (amount.scale or _ONE) == 1 for rate, share in pairs)


def _is_rounded(quotient: syntax.Binary) -> bool:
    """Whether the dividend has a constant that rounds the quotient, as in `(price + 50) / 100`."""
    waiting: list[syntax.Node] = [quotient.left]
    for node in waiting:  # grows while it is walked
        match node:
            case syntax.Binary(op="+" | "-"):
                waiting += node.left, node.right
            case syntax.Conditional():
                waiting += node.then, node.otherwise
            case syntax.Cast() | syntax.Unary():
                waiting.append(node.operand)
    roundings = set(list_roundings(quotient))
    return any(isinstance(node, syntax.NumberLiteral) and node.value in roundings for node in waiting)


def _compares_cut(op: str, amount: Amount, other: Amount) -> bool:
    """Whether the decimals that an amount has lost could change a comparison. They cannot in `price / 100 >= 2`."""
    is_count = re.fullmatch(r"[1-9]\d*[uUlL]*", other.term.text) is not None
    is_exact = op in (">=", "<") and amount.is_quotient and is_count
    is_limit = other.scale is None and (bool(other.factors) or other.is_open)  # which zero is not
    is_in_cents = other.is_stored or (is_limit and _may_be_percentage(amount))
    return op in COMPARISONS and amount.is_cut and amount.is_stored and not (is_in_cents or is_exact)


def list_scales(amount: Amount) -> set[Fraction]:
    """List the scales that an amount may have, depending on which of its factors are meant to change it."""
    scales = {amount.scale or _ONE}
    for factor in amount.factors[:12]:
        scales |= {scale * factor for scale in scales}
    return scales


def spell_stored(number: Fraction) -> str:
    return f"(long) {number}" if number.denominator == 1 else f"(double) {float(number)!r}"


def is_scaled(notes: Notes) -> bool:
    return notes.logical in PER_SECOND or (notes.logical or "").startswith(DECIMAL)


def _converts_times(factor: Fraction) -> bool:
    return any(is_power(max(factor, 1 / factor) / seconds, 1000) for seconds in (1, 60, 3600, 86400))


def is_power(number: Fraction, base: int) -> bool:
    return bool(Fraction(base) ** round(math.log(number, base)) == number)
