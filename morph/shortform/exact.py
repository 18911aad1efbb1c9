"""`make_exact`: a user's expression -> one that gives by C's rules, and so in every release, the value that was meant.

>>> from ecode.types import UINT16, UINT32, Field, record
>>> log = record("log", [Field("ms", UINT32)])
>>> for type_, text in [(INT64, "ms*1000"), (UINT16, "ms/1000"), (UINT32, "ms/1000")]:
...     print(make_exact(text, log, "new", Field("t", type_)).text)
(long) ms * 1000
ms / 1000 <= 65535L ? ms / 1000 : 1 / 0L
ms/1000
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import partial, reduce
from typing import NamedTuple

from ecode import CompileError, library
from ecode.semantics.arithmetic import Number, is_floating, limits, plain, promote, wrap
from ecode.support.remedies import Remedies, Remedy
from ecode.syntax import tree as syntax
from ecode.syntax.text_to_syntax import text_to_syntax
from ecode.syntax_to_typed.expressions import literal_to_constant
from ecode.types import CHAR, FLOAT32, FLOAT64, INT32, INT64, STRING, UINT64, Basic, Field, Kind, Record
from morph.comparison.convertible import shape
from morph.places import Spot, member
from morph.refusals import OVERFLOW, TRAP
from morph.shortform import terms
from morph.shortform.expressions import (
    HEADERS,
    NOT_FINITE,
    Mention,
    NotExpressibleError,
    parse_formula,
    path_to_text,
    struct_of,
    tokenize,
)
from morph.shortform.factors import SAME, Scale
from morph.shortform.numbers import CODES, WORDS, convert_value, count_decimals
from morph.shortform.terms import Term, combine
from morph.twins import has_null_elements, is_nullable
from morph.units import Path, field_at, record_to_fields

_NULL = Term("NULL", nulls=("1",))
ROUNDINGS = ("round", "floor", "ceil", "trunc", "rint", "nearbyint", "lround", "lrint")
_RETURNS = {function.name: function.returns for function in library.functions(HEADERS)}
COMPARISONS = {"<": ">=", "<=": ">", ">": "<=", ">=": "<", "==": "!=", "!=": "=="}
"""Each with its opposite."""
_HEAD = "{ return "


class ScaleDoubt(NamedTuple):
    """An expression may give a number in another scale than its author means."""

    reason: str
    hint: str

    def __str__(self) -> str:
        return f"{self.reason}; {self.hint}"


class Exact(NamedTuple):
    """
    Attributes:
        text: the user's own, if C never gives another value for it.
        line: the linear function of its one field that it is, but for rounding and checks.
        has_names: whether it names values of enumerations.
        warnings: of mistakes that make bad records; `doubts` are those that may give wrong values.
    """

    text: str
    line: Scale | None = None
    has_names: bool = False
    warnings: tuple[ScaleDoubt, ...] = ()
    doubts: tuple[ScaleDoubt, ...] = ()


def make_exact(text: str, source: Record, prefix: str, target: Field, *, is_listed: bool = False) -> Exact:
    """`is_listed` is for an element of a list, which readers can make null in any fixed array.

    Raises NotExpressibleError.
    """
    reader = TermReader(text, source, prefix, target)
    if reader.formula.copied or not isinstance(core := shape(target.type).core, Basic):
        return Exact(text)
    term = reader.fill(reader.tree, _Use())
    if term is _NULL:
        term = replace(_NULL, nulls=()) if core == STRING else replace(_NULL, text="0")
    has_room = reader.has_room_for_null or (is_listed and None not in shape(target.type).dims)
    if reader.says_null and term.nulls and not has_room:
        ways = Remedies(f'as in "*{core}"', Remedy("with {nulls}=mask"), by=" or ")
        hint = Remedy("let the field be null, {}; or give None to leave it out in all records", ways)
        raise NotExpressibleError("the expression may give NULL, but the field cannot be null", hint)
    doubts = (_doubt_fraction(text, reader, source, target),) if reader.cuts_fraction else ()
    exact = Exact(text, term.line, reader.has_names, tuple(reader.warnings), doubts)
    # A result that always fits needs only the low bits that its field has.
    if not (
        term.checks or term.nulls or (term.is_changed and reader.fill(reader.tree, _Use(bits=8 * core.size)).is_changed)
    ):
        return exact
    refusal = f'({OVERFLOW}, "")' if term.type is None else OVERFLOW
    text = f"{' && '.join(term.checks)} ? {term.after('?')} : {refusal}" if term.checks else term.text
    return exact._replace(text=f"{' || '.join(term.nulls)} ? NULL : {text}" if term.nulls else text)


def _doubt_fraction(text: str, reader: TermReader, source: Record, target: Field) -> ScaleDoubt:
    """Rounding alone is no remedy if plain numbers fill a decimal: `round(cents / 100.0)` stores 1250 cents as 0.13."""
    hint = "say what is meant with round(...), floor(...) or a cast"
    read = (field_at(source, mention.path) for mention in reader.formula.mentions)
    scale = 10 ** count_decimals(target.notes)
    if scale > 1 and not any(field and count_decimals(field.notes) for field in read):
        hint = (
            f"the field stores 1 as {scale}: write 'round(({text}) * {scale})' if the expression gives the amount, "
            f"or 'round({text})' if it gives the stored number"
        )
    return ScaleDoubt("a fraction is cut off", hint)


@dataclass(frozen=True, slots=True)
class _Use:
    """Where a part of an expression stands.

    Attributes:
        bounds: by their text, the ranges that conditions around it give integers.
        bits: how many of its low bits matter; by default its value does.
        is_cut: whether it ends in an integer field; `is_whole`: through nothing but sums and products.
        beside: the field that it is compared with or assigned to, whose names of values come first.
    """

    bounds: Mapping[str, tuple[Number, Number]] = field(default_factory=dict)
    bits: int | None = None
    is_cut: bool = False
    is_whole: bool = False
    beside: Field | None = None


class TermReader:
    """Makes terms of the syntax tree of a formula, in which `_0`, `_1`, ... stand for the fields."""

    def __init__(self, text: str, source: Record, prefix: str, target: Field) -> None:
        names = [name for own in (target, *record_to_fields(source).values()) for name in _list_names(own)]
        self.formula = formula = parse_formula(text, source, prefix, names)
        self._source, self._prefix, self._target = source, prefix, target
        self.mentions = {f"_{n}": part for n, part in enumerate(formula.parts) if isinstance(part, Mention)}
        text = "".join(f" _{n} " if isinstance(part, Mention) else part for n, part in enumerate(formula.parts))
        self._literals = {len(_HEAD) + token.at: token.text for token in tokenize(text)}
        try:
            (statement,) = text_to_syntax(f"{_HEAD}{text}; }}").body.items
        except CompileError:
            raise NotExpressibleError(
                "the expression does not compile", "write it as in C: a > 0 && !b ? x : y"
            ) from None
        assert isinstance(statement, syntax.Return)
        assert statement.value is not None
        self.tree = statement.value
        self.has_room_for_null = has_null_elements(target) if shape(target.type).dims else is_nullable(target)
        self.has_names = self.says_null = self.cuts_fraction = False
        self.warnings: dict[ScaleDoubt, None] = {}
        self._tested = {mention.path for mention in formula.mentions if mention.is_tested}
        self._branches = 0

    def read(self, node: syntax.Expression) -> Term:
        """A part of the tree by itself."""
        return self._read(node, _Use())

    def names_field(self, node: syntax.Name) -> bool:
        return node.name in self.mentions

    # The result

    def fill(self, node: syntax.Expression, use: _Use) -> Term:
        """A term whose value the target holds."""
        if isinstance(node, syntax.Conditional | syntax.Conditionals):
            return self._choose(node, use, self.fill)
        core = shape(self._target.type).core
        assert isinstance(core, Basic)
        number = plain(core)
        is_cut = number is not None and not is_floating(number) and core.kind is not Kind.BOOLEAN
        term = terms.settle(
            self._read(node, _Use(use.bounds, use.bits if is_cut else None, is_cut, is_cut, self._target))
        )
        if term.type and (own := term.field) and self._is_copy(node, own):
            return self._convert(term, own, core)
        if term.type is None or number is None:
            return term
        if core.kind is Kind.BOOLEAN:
            is_truth = term.low >= 0 and term.high <= 1 and not term.has_fraction
            return term if is_truth else replace(terms.compare("!=", term, terms.number_to_term(0)), is_changed=True)
        if not is_cut:
            terms.check_remainder(term)
            return term if term.is_float else replace(terms.cast(term, FLOAT64), is_changed=term.is_changed)
        least, most = limits(number)
        most += (most + 1) * (core.kind in CODES)
        if term.high <= least - 1 or term.low >= most + 1:
            reason = f"{term.text} never fits {core}, and makes a bad record"
            self.warnings[ScaleDoubt(reason, "a cast keeps its low bits")] = None
        self.cuts_fraction |= term.has_fraction
        if term.is_float:
            return terms.cut_fraction(term, least, most)
        return term if use.bits else terms.confine(term, least, most)

    def _is_copy(self, node: syntax.Expression, own: Field) -> bool:
        """Whether a field keeps its meaning, not its number: an enumeration beside names, and an element by itself."""
        wanted = self._target.notes
        if self.has_names and own.notes.symbols:
            return bool(wanted.symbols) or shape(self._target.type).core == STRING
        return node is self.tree and len({own.notes.units, wanted.units} - {None}) > 1

    def _convert(self, term: Term, own: Field, core: Basic) -> Term:
        have = shape(own.type).core
        assert isinstance(have, Basic)
        source, target = (
            Spot(self._source, term.text, have, notes=own.notes),
            Spot(self._source, "", core, notes=self._target.notes),
        )
        return combine(
            convert_value(source, target, None).replace(TRAP, OVERFLOW), "?", plain(core), [term], is_changed=True
        )

    # Operands

    def _read(self, node: syntax.Expression, use: _Use) -> Term:
        term = self._read_node(node, use)
        low, high = use.bounds.get(term.text, (term.low, term.high))
        return replace(term, low=low, high=high) if term.is_integer and low <= high else term

    def _read_node(self, node: syntax.Expression, use: _Use) -> Term:
        alone = _Use(use.bounds)
        match node:
            case syntax.Name():
                return self._read_name(node.name, use)
            case syntax.StringLiteral() if (name := node.value.decode(errors="replace")) in _list_names(use.beside):
                return self._read_symbol(name, use)
            case syntax.StringLiteral() | syntax.CharacterLiteral() | syntax.NumberLiteral():
                return _read_literal(node, self._literals[node.at])
            case syntax.Index() | syntax.Member():
                return self._read_part(node, alone)
            case syntax.Conditional() | syntax.Conditionals():
                return self._choose(node, use, self._read)
            case syntax.Unary():
                return self._read_unary(node, use)
            case syntax.Binary():
                return self._read_binary(node.op, node.left, node.right, use)
            case syntax.Operations():
                return reduce(partial(self._extend_row, alone), node.rest, self._read(node.first, alone))
            case syntax.Cast():
                return self._read_cast(node, alone)
            case syntax.Call(function=syntax.Name(name=name)):
                arguments = (self._read(part, replace(alone, is_cut=use.is_cut)) for part in node.arguments)
                return _call(name, list(map(self._pass_null, arguments)))
            case syntax.Comma():
                parts = [terms.settle(self._read(part, alone)) for part in node.parts]
                return combine(f"({', '.join(part.text for part in parts)})", ".", parts[-1].type, parts)
            case syntax.SizeOf(operand=inner):
                text = spell_type(inner) if isinstance(inner, syntax.TypeName) else self._read(inner, alone).text
                return combine(f"sizeof({text})", "!", INT32, (), low=0)
        raise NotExpressibleError("the expression does not compile", "only a named function can be called")

    def _read_name(self, name: str, use: _Use) -> Term:
        if (mention := self.mentions.get(name)) is not None:
            text = path_to_text(mention.path, self._prefix)
            if mention.is_tested:
                return Term(f"present({text})", type=INT32, low=0, high=1)
            term = _field_to_term(text, field_at(self._source, mention.path))
            return replace(term, nulls=(f"!present({text})",) * self._is_alternative(mention.path), line=SAME)
        if name == "NULL":
            self.says_null = True
            return _NULL
        if name in library.LIMITS:
            number = library.LIMITS[name]
            return replace(terms.number_to_term(number + (number < 0)), text=name, low=number, high=number)
        if name in NOT_FINITE:
            return combine(NOT_FINITE[name], ".", FLOAT64, (), is_changed=True, has_fraction=False)
        return self._read_symbol(name, use)

    def _is_alternative(self, path: Path) -> bool:
        """Whether a field is as `b` in `present(a) ? a : b`, whose null counts only where it is chosen."""
        own = field_at(self._source, path)
        is_open = bool(self._tested and self._branches) and not any(path[: len(t)] == t for t in self._tested)
        return is_open and own is not None and own.type != STRING and not own.notes.hidden

    def _pass_null(self, argument: Term) -> Term:
        """A function would end the record for a null string."""
        is_open = self.has_room_for_null and not (self._tested or self._branches)
        is_text = argument.type is None and argument.field is not None and shape(argument.field.type).core == STRING
        return replace(argument, nulls=(*argument.nulls, f"!{argument.text}")) if is_open and is_text else argument

    def _read_symbol(self, name: str, use: _Use) -> Term:
        mentioned = [field_at(self._source, mention.path) for mention in self.mentions.values()]
        owners = [use.beside] if _list_names(use.beside) else [self._target, *mentioned]
        numbers = {_list_names(owner)[name] for owner in owners if name in _list_names(owner)}
        if not numbers and name in library.TRUTHS:
            return replace(terms.number_to_term(library.TRUTHS[name]), is_changed=True)
        if len(numbers) != 1:
            known = dict.fromkeys(known for owner in owners for known in _list_names(owner))
            reason = f"{name!r} has several numbers here" if numbers else f"{name!r} is no value of the field beside it"
            raise NotExpressibleError(reason, f"compare a field with one of its values: {', '.join(known)[:200]}")
        self.has_names = True
        return replace(terms.number_to_term(*numbers), is_changed=True)

    def _read_part(self, node: syntax.Index | syntax.Member, use: _Use) -> Term:
        """An element or a field of one, whose null the program itself does not see."""
        outer = self._read(node.array if isinstance(node, syntax.Index) else node.record, use)
        match node:
            case syntax.Member(name=name):
                pass
            case syntax.Index(index=syntax.StringLiteral(value=value)):
                name = value.decode("utf-8", "surrogateescape")
            case syntax.Index():
                index, own = terms.settle(self._read(node.index, use)), outer.field
                text = f"{outer.before('.')}[{index.text}]"
                if own is None or own.type == STRING:
                    return combine(text, ".", plain(CHAR), (outer, index))
                term = _field_to_term(text, own, outer, index)
                array = self.mentions.get(node.array.name) if isinstance(node.array, syntax.Name) else None
                if not (array and own.notes.null_items and len(shape(own.type).dims) == 1):
                    return term
                marks = path_to_text((*array.path[:-1], own.notes.null_items), self._prefix)
                return replace(term, nulls=(*term.nulls, f"{marks}[{index.text}]"))
        struct = struct_of(self._source, outer.field) if outer.field else None
        term = _field_to_term(member(outer.before("."), name), struct.find(name) if struct else None, outer)
        is_masked = term.field is not None and term.field.notes.null_bit is not None
        return replace(term, nulls=(*term.nulls, *[f"!present({term.text})"] * is_masked))

    def _read_cast(self, node: syntax.Cast, use: _Use) -> Term:
        words = spell_type(node.type).split()
        size = next((size for size, word in WORDS.items() if word in words and size != 4), 4)
        type_ = Basic(Kind.UNSIGNED if "unsigned" in words else Kind.INTEGER, size)
        type_ = FLOAT64 if "double" in words else FLOAT32 if "float" in words else type_
        term = terms.settle(self._read(node.operand, replace(use, bits=None if is_floating(type_) else 8 * size)))
        made = combine(f"({' '.join(words)}) {term.before('!')}", "!", term.type and type_, [term])
        if is_floating(type_):
            terms.check_remainder(term)
            errors = term.errors + made.errors * (type_ == FLOAT32)
            return replace(term, text=made.text, rank=made.rank, type=made.type, errors=errors, field=None)
        if term.is_integer and term.fits(type_):
            return replace(made, low=term.low, high=term.high, line=term.line, drops_remainder=term.drops_remainder)
        return replace(made, line=term.line if term.is_float else None)

    # Operators

    def _read_unary(self, node: syntax.Unary, use: _Use) -> Term:
        term = terms.settle(self._read(node.operand, use if node.op in "+-" else _Use(use.bounds, beside=use.beside)))
        text = f"{node.op}{term.after('!')}"
        if node.op == "!":
            return terms.negate(term)
        if node.op in "+*" or term.type is None:
            return replace(term, text=text, rank=terms.RANKS["!"], field=None)
        if node.op == "-":
            negative = terms.compute("-", terms.number_to_term(0), term, use.bits)
            if term.is_float or (negative.type == promote(term.type) and not negative.estimate):
                return replace(negative, text=text, rank=terms.RANKS["!"], errors=term.errors, size=term.size)
            return negative
        if node.op == "&" or term.is_float:
            return combine(text, "!", None, [term])
        width = promote(term.type) if use.bits and use.bits <= 8 * term.type.size else term.type
        low, high = (wrap(~int(bound), width) for bound in (term.high, term.low))
        inverse = combine(text, "!", promote(width), [term], low=low, high=high)
        return terms.cast(inverse, width) if width.kind is Kind.UNSIGNED else inverse

    def _read_binary(self, op: str, first: syntax.Expression, second: syntax.Expression, use: _Use) -> Term:
        if op in ("&&", "||"):
            left = self._read(first, _Use(use.bounds))
            return self._apply(op, left, self._read(second, self._assume(first, _Use(use.bounds), op == "&&")), use)
        if op in COMPARISONS:
            return self._apply(op, *self._read_pair(first, second, _Use(use.bounds)), use)
        inner = _Use(use.bounds, use.bits if op in terms.WRAPPING else None, use.is_cut, use.is_whole and op in "+-*")
        right = self._read(second, replace(inner, bits=None) if op == "<<" else inner)
        if op == "&" and right.is_integer and right.low >= 0:
            inner = replace(inner, bits=min(int(right.high).bit_length() or 1, inner.bits or 64))
        return self._apply(op, self._read(first, inner), right, inner if op != "&" else use)

    def _read_pair(self, first: syntax.Expression, second: syntax.Expression, use: _Use) -> tuple[Term, Term]:
        """The sides of a comparison, of which one may be the name of a value of the other."""
        if isinstance(first, syntax.StringLiteral) or (
            isinstance(first, syntax.Name) and first.name not in self.mentions
        ):
            right = self._read(second, use)
            return self._read(first, replace(use, beside=right.field)), right
        left = self._read(first, use)
        return left, self._read(second, replace(use, beside=left.field))

    def _extend_row(self, use: _Use, left: Term, step: syntax.RightOperand) -> Term:
        return self._apply(step.op, left, self._read(step.operand, replace(use, beside=left.field)), use)

    def _apply(self, op: str, left: Term, right: Term, use: _Use) -> Term:
        if op in ("&&", "||"):
            right = terms.guard(left if op == "&&" else terms.negate(left), right)
            return terms.join(op, left, right, INT32, low=0, high=1)
        if op in ("==", "!=") and _NULL in (left, right):
            other = right if left is _NULL else left
            if other.type and other.field:
                return Term(
                    f"{'!' * (op == '==')}present({other.text})", terms.RANKS["!"], INT32, 0, 1, is_changed=True
                )
            return terms.compare(op, other, Term("NULL"))
        if op in COMPARISONS:
            return terms.compare(op, left, right)
        compute = partial(
            terms.compute, op, bits=use.bits, prefers_unsigned=use.is_whole and shape(self._target.type).core == UINT64
        )
        term = compute(left, right)
        if use.is_cut and term.type == FLOAT32 and term.errors:
            term = compute(terms.cast(terms.settle(left), FLOAT64), right)
        if use.is_whole and term.is_float and max(-term.low, term.high) > 1 << 53:  # a double has too few digits
            left, right = _to_integer(left), _to_integer(right)
            return replace(compute(left, right), is_changed=True) if left.is_integer and right.is_integer else term
        return term

    # Conditions

    def _choose(
        self, node: syntax.Conditional | syntax.Conditionals, use: _Use, read: Callable[[syntax.Expression, _Use], Term]
    ) -> Term:
        pairs = node.alternatives if isinstance(node, syntax.Conditionals) else [(node.condition, node.then)]
        branches = []
        for test, result in pairs:
            condition = self._read(test, _Use(use.bounds))
            self._branches += 1
            branches.append((condition, read(result, self._assume(test, use, True))))
            use = self._assume(test, use, False)
        term = read(node.otherwise, use)
        self._branches -= len(branches)
        for condition, then in reversed(branches):
            term = _branch(condition, then, term)
        return term

    def _assume(self, condition: syntax.Expression, use: _Use, holds: bool) -> _Use:
        """With the ranges that follow where a condition holds, or where it does not."""
        match condition:
            case syntax.Binary(op="&&" | "||") if (condition.op == "&&") == holds:
                return self._assume(condition.right, self._assume(condition.left, use, holds), holds)
            case syntax.Binary(op="<" | "<=" | ">" | ">="):
                op = condition.op if holds else COMPARISONS[condition.op]
                sides = self._read_pair(condition.left, condition.right, _Use(use.bounds))
                less, more = map(terms.settle, sides if "<" in op else sides[::-1])
                if less.is_integer and more.is_integer:
                    gap = "=" not in op
                    bounds = {
                        less.text: (less.low, min(less.high, more.high - gap)),
                        more.text: (max(more.low, less.low + gap), more.high),
                    }
                    return replace(use, bounds={**use.bounds, **bounds})
        return use


def _branch(condition: Term, then: Term, otherwise: Term) -> Term:
    """C has a null only for strings."""
    other = terms.settle(otherwise if then is _NULL else then)
    if _NULL not in (then, otherwise) or (other.type is None and other is not _NULL):
        return terms.choose(condition, *(Term("NULL") if side is _NULL else side for side in (then, otherwise)))
    needs = terms.choose(condition, then, otherwise)
    return other if other is _NULL else replace(other, checks=needs.checks, nulls=needs.nulls, line=None, field=None)


def _read_literal(node: syntax.StringLiteral | syntax.CharacterLiteral | syntax.NumberLiteral, text: str) -> Term:
    if isinstance(node, syntax.StringLiteral):
        return Term(text)
    type_, value = INT32 if isinstance(node, syntax.CharacterLiteral) else literal_to_constant(node).type, node.value
    assert isinstance(type_, Basic)
    is_exact = math.isfinite(value) and Fraction(value).denominator <= 256
    errors = () if is_exact else (terms.ROUNDOFF[type_],)
    return Term(text, type=type_, low=value, high=value, has_fraction=value % 1 != 0, errors=errors)


def _call(name: str, arguments: list[Term]) -> Term:
    returns, arguments = _RETURNS.get(name), list(map(terms.settle, arguments))
    text = f"{name}({', '.join(argument.text for argument in arguments)})"
    if name == "isnan" and len(arguments) == 1 and arguments[0].type:  # as every release can compute it
        return replace(terms.compare("!=", arguments[0], arguments[0]), is_changed=True)
    if name == "present":
        return Term(text, type=INT32, low=0, high=1)
    term = combine(text, ".", plain(returns) if isinstance(returns, Basic) else None, arguments)
    if term.is_float and name not in ("ldexp", "scalbn", "scalbln"):
        terms.check_remainder(*arguments)
    if name not in ROUNDINGS or len(arguments) != 1:
        errors = [error for argument in arguments for error in argument.errors]
        has_fraction = term.has_fraction and (name != "fabs" or any(argument.has_fraction for argument in arguments))
        return replace(term, errors=(*errors, *term.errors) * term.is_float, has_fraction=has_fraction)
    (number,) = arguments
    term = replace(term, has_fraction=False, errors=(), line=number.line)
    if number.fits(INT64):
        slack = max(-number.low, number.high) * sum(number.errors)
        return replace(term, low=math.floor(number.low - slack), high=math.ceil(number.high + slack))
    return term.requiring(*[f"fabs({number.text}) < {2.0**63!r}"] * term.is_integer)


def _to_integer(term: Term) -> Term:
    """`1000` for `1e3`."""
    is_whole = term.is_float and term.is_constant and not term.has_fraction and term.fits(INT64)
    return terms.number_to_term(int(term.low)) if is_whole and not (term.checks or term.nulls) else term


def _field_to_term(text: str, own: Field | None, *around: Term) -> Term:
    core = own and shape(own.type).core
    if own is None or not isinstance(core, Basic):
        return combine(text, ".", None, around, field=own)
    term = combine(text, ".", plain(core), around, field=own)
    bits = 1 if core.kind is Kind.BOOLEAN else own.notes.bits if core.kind is Kind.UNSIGNED else None
    return replace(term, high=(1 << bits) - 1) if bits else term


def _list_names(own: Field | None) -> dict[str, int]:
    """The names of a field's values, with the numbers that programs see."""
    core = own and shape(own.type).core
    number = plain(core) if isinstance(core, Basic) else None
    if own is None or number is None:
        return {}
    return {name: wrap(value, number) for name, value in (*own.notes.constants, *own.notes.symbols)}


def spell_type(type_: syntax.TypeName) -> str:
    return " ".join(
        [*(word.text for word in type_.specifiers.parts if isinstance(word, syntax.Word)), *"*" * type_.pointers]
    )
