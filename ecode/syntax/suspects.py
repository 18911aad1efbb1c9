"""Finds valid E-code that probably means something else than its author thinks, who may be used to Python or SQL.

The pass reads tokens, since the syntax tree has neither comments nor brackets. It cuts the text into *runs*: operands
and operators, in which a pair of brackets counts as one token. Each run is split at its loosest operators, as C does,
and the rule of those operators looks at the operands. So no rule sees through brackets.

>>> (suspect,) = find_suspects("{ return 10 < input.price < 20; }")
>>> print(suspect.column, suspect.hint.partition(";")[0])
10 write `10 < input.price && input.price < 20` for `10 < input.price < 20`
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from itertools import islice, pairwise
from typing import TypeAlias

from ecode.errors import Category, Diagnostic, diagnostic
from ecode.limits import Limits
from ecode.syntax.lexer import KEYWORDS, Lexeme, Lexer, Unreadable

_Run: TypeAlias = list[Lexeme]

_EQUALITIES = ("==", "!=")
_COMPARISONS = (*_EQUALITIES, "<", "<=", ">", ">=")
_BITWISE = ("|", "^", "&")
_SHIFTS = ("<<", ">>")
_SUMS = ("+", "-")
_ARITHMETIC = (*_BITWISE, *_COMPARISONS, *_SHIFTS, *_SUMS, "*", "/", "%")
_LITERALS = ("INTEGER", "FLOATING", "CHARACTER", "TEXT")
_GROUP, _CAST, _CONDITION = "group", "cast", "condition"
"""The kinds of the tokens that stand for brackets with their contents."""
_OPERAND_ENDS = (*_LITERALS, "NAME", "MEMBER", "++", "--", _GROUP)
_IN_RUNS = {*_OPERAND_ENDS, *_ARITHMETIC, "&&", "||", "!", "~", ".", "->", "sizeof", _CAST}

_DECIMAL = re.compile(r"(-?[1-9]\d{0,19})[uUlL]*")
_BIT_PATTERN = re.compile(r"\b0[xXbB]")
_LINE_COMMENT = re.compile(r"[ \t]*(//)[ \t]*(.*)")
_PROSE = re.compile(r"\w[,:]?\s+\w")
_MAX_EXPONENT = 64
_ADD_BRACKETS = "; or put an operand in brackets to keep C's meaning"


def find_suspects(source: str, *, is_expression: bool = False, constants: Collection[str] = ()) -> list[Diagnostic]:
    """The warnings about a program or a single expression, in the order of the text.

    Args:
        constants: names that stand for numbers, such as the values of an enumeration.
    """
    try:
        tokens = list(Lexer(source, (), len(source)))
    except Unreadable:  # compiling reports it
        return []
    suspects = _Checker(source, is_expression, constants).check(tokens)
    return sorted(islice(suspects, Limits().mistakes), key=lambda suspect: suspect.at)


class _Checker:
    def __init__(self, source: str, is_expression: bool, constants: Collection[str]) -> None:
        self._source = source
        self._is_expression = is_expression
        self._constants = constants
        self._truths: set[Lexeme] = set()
        """The brackets that hold a condition."""
        self._choices: dict[Lexeme, list[str]] = {}
        """The brackets that list constants, as `(4 || 15)` and `(4, 15)` do."""

    def check(self, tokens: list[Lexeme]) -> Iterator[Diagnostic]:
        levels: list[list[Lexeme]] = [[]]
        for token in tokens:
            if token.kind in ("(", "["):
                levels.append([token])
            elif token.kind in (")", "]") and len(levels) > 1:
                opening, *inner = levels.pop()
                keyword = levels[-1][-1].kind if levels[-1] else ""
                yield from self._check_level(inner)
                if keyword in ("if", "while"):
                    yield from self._check_assignment(inner)
                levels[-1].append(self._group(keyword, opening, inner, token))
            else:
                levels[-1].append(token)
        yield from self._check_level(levels[0])

    def _group(self, keyword: str, opening: Lexeme, inner: list[Lexeme], closing: Lexeme) -> Lexeme:
        kind = _GROUP
        if keyword in ("if", "while", "for"):
            kind = _CONDITION
        elif inner and inner[0].kind in KEYWORDS and "sizeof" not in (keyword, inner[0].kind):
            kind = _CAST
        group = Lexeme(kind, self._spell([opening, closing]), opening.at)
        if inner and self._is_truth(inner):
            self._truths.add(group)
        separators, items = _split(inner, ("||", ","))
        if separators and all(map(self._is_constant, items)):
            self._choices[group] = list(map(self._spell, items))
        return group

    def _check_level(self, tokens: list[Lexeme]) -> Iterator[Diagnostic]:
        """Checks what one pair of brackets holds, or the whole text."""
        runs: list[_Run] = [[]]
        for token in tokens:
            if token.kind in _OPERAND_ENDS:
                yield from self._check_comment(token)
            if token.kind in _IN_RUNS:
                runs[-1].append(token)
            else:
                runs.append([])
        for run in runs:
            yield from self._check_run(run)

    def _check_run(self, run: _Run) -> Iterator[Diagnostic]:
        rules: tuple[tuple[Collection[str], Callable[..., Iterable[Diagnostic]]], ...] = (
            (("||",), self._check_logic),
            (("&&",), self._check_logic),
            (_BITWISE, self._check_bits),
            (_COMPARISONS, self._check_comparisons),
            (_SHIFTS, self._check_shifts),
            (_SUMS, lambda *_: ()),
            (("*", "/", "%"), self._check_fraction),
        )
        for kinds, rule in rules:
            operators, operands = _split(run, kinds)
            if operators:
                yield from rule(run, operators, operands)
                for operand in operands:
                    yield from self._check_run(operand)
                return
        if len(run) == 2 and run[0].kind == "~" and run[1] in self._truths:
            yield self._warn(
                run, "~ inverts bits, so it makes every condition true", f"!{run[1].text}", do_brackets_help=False
            )

    def _check_logic(self, run: _Run, operators: list[str], operands: list[_Run]) -> Iterator[Diagnostic]:
        """Finds `qty == 4 || 15` and `flags && 4`."""
        if all(map(self._is_constant, operands)):
            return  # the comparison around them knows what is meant
        texts = list(map(self._spell, operands))
        meant = texts.copy()
        operator, subject = operators[0], ""
        for number, operand in enumerate(operands):
            if not self._is_constant(operand):
                comparisons, sides = _split(operand, _EQUALITIES)
                subject = f"{self._spell(sides[0])} {comparisons[0]}" if len(comparisons) == 1 else ""
            elif subject:
                meant[number] = f"{subject} {texts[number]}"
                if all(map(self._is_constant, operands[1:])):  # `x != 4 || 15` means neither of the two
                    operator = "&&" if subject.endswith("!=") else operator
        reason = f"a constant beside {operators[0]} is a condition of its own, which never changes"
        if meant != texts:
            yield self._warn(run, reason, f" {operator} ".join(meant))
        elif len(operands) == 2 and _read_decimal(texts[1]) > 1 and not self._is_truth(operands[0]):
            value, constant = texts
            spelling = f"({value} & {constant})" if operator == "&&" else f"({value} ? {value} : {constant})"
            yield self._warn(run, reason, spelling)

    def _check_bits(self, run: _Run, operators: list[str], operands: list[_Run]) -> Iterator[Diagnostic]:
        """Finds `10^3`, `qty & 1 == 0` and `!flags & 4`. Between conditions, as in pandas, `&` and `|` are right."""
        if all(map(self._is_truth, operands)) and "^" not in operators:
            return
        equalities, sides = _split(operands[0], _EQUALITIES)
        others = list(map(self._spell, operands[1:]))
        pairs = (pair for operator, pair in zip(operators, pairwise(operands), strict=True) if operator == "^")
        if powers := [power for left, right in pairs for power in self._check_power(left, right)]:
            yield from powers
        elif set(operators) == {"|"} and len(equalities) == 1 and all(map(_read_decimal, others)):
            yield self._warn_of_choices(run, sides[0], equalities[0], [self._spell(sides[1]), *others])
        elif _split(run, _COMPARISONS)[0] and not all(map(self._is_truth, operands)):
            yield self._warn(run, f"C compares before it applies {operators[0]}", self._regroup(run, _COMPARISONS))
        elif run[0].kind == "!" and operators == ["&"] and self._is_constant(operands[1]):
            yield self._warn_of_negation(run)

    def _check_power(self, left: _Run, right: _Run) -> Iterator[Diagnostic]:
        before, factors = _split(left, _ARITHMETIC)
        base_run, exponent_run = factors[-1], _split(right, _ARITHMETIC)[1][0]
        if base_run[0].kind == "-":  # -x^2 is -(x^2)
            base_run = base_run[1:]
        base, exponent = self._spell(base_run), self._spell(exponent_run)
        base_value, exponent_value = _read_decimal(base), _read_decimal(exponent)
        is_about_bits = _BIT_PATTERN.search(f"{base} {exponent}") or set(before) & set(_SHIFTS)
        joins_conditions = self._is_truth(left) and self._is_truth(right)
        if is_about_bits or joins_conditions or not (base_value in (2, 10) or 1 < exponent_value <= _MAX_EXPONENT):
            return
        remedy = "; or write a number in hexadecimal to keep the exclusive or"
        if base_value and 0 < exponent_value <= _MAX_EXPONENT and base_value**exponent_value < 1 << 63:
            meant = f"{base_value**exponent_value}L"
        elif exponent_value == 2:
            meant = f"({base} * {base})"
        else:
            meant = f"pow({base}, {exponent})"
            remedy = remedy if self._is_expression else f", with #include <math.h>{remedy}"
        yield self._warn(
            base_run + exponent_run, "^ is an exclusive or, and no power", meant, remedy, do_brackets_help=False
        )

    def _check_comparisons(self, run: _Run, operators: list[str], operands: list[_Run]) -> Iterator[Diagnostic]:
        """Finds `10 < price < 20` and `!qty == 4`. To compare two conditions, as `a < 0 == b < 0` does, is right."""
        equalities, sides = _split(run, _EQUALITIES)
        if len(equalities) == 1 and all(self._is_truth(side) or self._spell(side) == "0" for side in sides):
            return
        if len(operators) > 1:
            meant = " && ".join(self._spell(left + right) for left, right in pairwise(operands))
            yield self._warn(run, "comparisons do not chain in C: one gets the 0 or 1 of the other", meant)
        elif equalities and len(sides[1]) == 1 and sides[1][0] in self._choices:
            yield self._warn_of_choices(run, sides[0], equalities[0], self._choices[sides[1][0]])
        elif run[0].kind == "!" and run[1].kind != "!" and not _split(operands[0], _ARITHMETIC)[0]:
            yield self._warn_of_negation(run)

    def _check_shifts(self, run: _Run, operators: list[str], _operands: list[_Run]) -> Iterator[Diagnostic]:
        """Finds `high << 8 + low`."""
        if _split(run, _SUMS)[0]:
            yield self._warn(run, f"C adds and subtracts before it applies {operators[0]}", self._regroup(run, _SUMS))

    def _check_fraction(self, _run: _Run, operators: list[str], operands: list[_Run]) -> Iterator[Diagnostic]:
        """Finds `9 / 5 * celsius`, in which C divides two integers first."""
        dividend, divisor = (_read_decimal(self._spell(operand)) for operand in operands[:2])
        if operators[0] == "/" and divisor and dividend % divisor:
            reason = "C cuts off the fraction when it divides integers"
            yield self._warn(operands[0] + operands[1], reason, f"{dividend}.0 / {divisor}")

    def _check_assignment(self, condition: list[Lexeme]) -> Iterator[Diagnostic]:
        """Finds `if (count = 3)`."""
        operators, sides = _split(condition, ("=", ","))
        if operators == ["="]:
            yield self._warn(condition, "= assigns, and does not compare", " == ".join(map(self._spell, sides)))

    def _check_comment(self, operand: Lexeme) -> Iterator[Diagnostic]:
        """Finds `us // 1000`: a comment that follows an operand, and reads like a divisor."""
        comment = _LINE_COMMENT.match(self._source, operand.at + len(operand.text))
        if comment is None:
            return
        text = comment[2]
        if self._is_expression:
            is_divisor = text[:1].isdigit() or (text and not _PROSE.search(text))
        else:  # one word may explain a line of a long condition
            is_divisor = re.match(r"-?[\d(]|\w+\.\w|.*;", text) and not _PROSE.search(text)
        if is_divisor:
            hint = (
                "between integers that are not negative, write `/` for `//`, and else floor((double) a / b); "
                "or write the comment as /* ... */"
            )
            reason = f"// begins a comment, so {text[:60]!r} is left out"
            yield diagnostic(self._source, comment.start(1), Category.PARSE, reason, hint)

    def _is_truth(self, run: _Run) -> bool:
        """Whether an operand is a condition, whose value is 0 or 1."""
        if any(token.kind == "?" for token in run):
            return False
        if _split(run, ("&&", "||", *_COMPARISONS))[0]:
            return True
        return all(
            not _split(part, _ARITHMETIC)[0] and (part[0].text in ("!", "present", "isnan") or part[0] in self._truths)
            for part in _split(run, _BITWISE)[1]
        )

    def _is_constant(self, run: _Run) -> bool:
        *signs, last = run
        return all(sign.kind in _SUMS for sign in signs) and (last.kind in _LITERALS or last.text in self._constants)

    def _regroup(self, run: _Run, last: Collection[str]) -> str:
        """The text of a run, with the brackets that make C apply some operators last."""
        operators, operands = _split(run, last)
        first, *rest = (
            f"({self._spell(operand)})" if _split(operand, _ARITHMETIC)[0] else self._spell(operand)
            for operand in operands
        )
        return first + "".join(f" {operator} {text}" for operator, text in zip(operators, rest, strict=True))

    def _spell(self, run: _Run) -> str:
        return self._source[run[0].at : run[-1].at + len(run[-1].text)]

    def _warn_of_choices(self, run: _Run, subject: _Run, equality: str, values: list[str]) -> Diagnostic:
        """For `qty == 4 | 15` and `qty == (4 || 15)`."""
        joint = " || " if equality == "==" else " && "
        meant = joint.join(f"{self._spell(subject)} {equality} {value}" for value in values)
        return self._warn(run, "C does not compare with each of several values", f"({meant})")

    def _warn_of_negation(self, run: _Run) -> Diagnostic:
        return self._warn(run, "! negates only the first operand", f"!({self._spell(run[1:])})")

    def _warn(self, run: _Run, reason: str, meant: str, note: str = "", *, do_brackets_help: bool = True) -> Diagnostic:
        remedy = note + _ADD_BRACKETS if do_brackets_help else note
        hint = re.sub(r"\s*\n\s*", " ", f"write `{meant}` for `{self._spell(run)}`{remedy}")
        warning = diagnostic(self._source, run[0].at, Category.PARSE, reason, hint)
        return replace(warning, _is_about_brackets=do_brackets_help)


def _split(run: _Run, kinds: Collection[str]) -> tuple[list[str], list[_Run]]:
    """The binary operators of some kinds in a run, and the operands around them."""
    operators: list[str] = []
    operands: list[_Run] = [[]]
    for token in run:
        if token.kind in kinds and operands[-1] and operands[-1][-1].kind in _OPERAND_ENDS and token is not run[-1]:
            operators.append(token.kind)
            operands.append([])
        else:
            operands[-1].append(token)
    return operators, operands


def _read_decimal(text: str) -> int:
    """The value of a decimal integer; 0 for any other text."""
    number = _DECIMAL.fullmatch(text)
    return int(number[1]) if number else 0
