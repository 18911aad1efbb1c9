"""Finds the fields that get a value in another unit than they state, and spells the conversion.

>>> from ecode.types import Notes, record
>>> from morph.transforms import compile_transform
>>> old, new = (record("trip", [Field("way", FLOAT64, Notes(units=unit))]) for unit in ("km", "m"))
>>> (mistake,) = find_other_units(ProgramText(compile_transform("old.way = new.way;", new, old)))
>>> print(mistake.correction.meant)
old.way = new.way / 1000.0
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode import Mode
from ecode.syntax import tree as syntax
from ecode.types import FLOAT32, FLOAT64, Field, Record
from morph.comparison.convertible import shape
from morph.shortform.terms import RANKS, Term, join
from morph.suspects.lines import Correction, ProgramText, ValueMistake
from morph.suspects.quantities import Mismatch, Quantity, find_mismatch, is_temperature
from morph.suspects.unit_flow import UnitFlow, Value, field_to_quantity
from morph.units import field_at

ADD_ZERO = "or add 0 to say that the number is right"


def find_other_units(text: ProgramText) -> Iterator[ValueMistake]:
    records = {param: param.type for param in text.program.params if isinstance(param.type, Record)}
    outputs = {param.name: record for param, record in records.items() if param.mode is Mode.OUT}
    flow = UnitFlow({param.name: (record, ()) for param, record in records.items() if param.mode is Mode.IN})
    flow.follow(text.body)
    for place, value in list(flow.assigned.items()):
        field = field_at(outputs[place[0]], place[1:]) if place[0] in outputs else None
        if field is None or not (reason := explain_units(".".join(place[1:]), field, value)):
            continue
        nodes = flow.assignments.get(place, [])
        corrections = {node.at: one for node in nodes if (one := _correct(text, flow, node, field))}
        for at, correction in corrections.items():
            yield ValueMistake(at, place[1:], reason, correction, ADD_ZERO)
        if not corrections:
            other_way = f"convert each term so that the result is in {field.notes.units}; {ADD_ZERO}"
            yield ValueMistake(nodes[-1].at if nodes else text.body.at, place[1:], reason, None, other_way)


def explain_units(name: str, field: Field, value: Value) -> str:
    """Return the reason why a field must not get a value; empty if their units agree, or are not known."""
    wanted = field_to_quantity(field)
    if wanted is None or not isinstance(value, frozenset) or not any(find_mismatch(unit, wanted) for unit in value):
        return ""
    return f"the value has the unit {' and '.join(sorted(set(map(str, value))))}, but the field {name!r} has {wanted}"


def convert_term(term: Term, value: Value, wanted: Quantity) -> Term | None:
    """Return a term in a unit; None if no single conversion is certain."""
    mismatches = {find_mismatch(unit, wanted) for unit in value} if isinstance(value, frozenset) else {None}
    if len(mismatches) != 1:
        return None
    factor, offset = mismatches.pop() or Mismatch(1)
    if factor is None:
        return None
    op, number = ("*", factor) if factor >= 1 else ("/", 1 / factor)
    if (number := float(f"{number:.15g}")) != 1:
        term = join(op, term, Term(repr(number)), None)
    return join("+" if offset > 0 else "-", term, Term(repr(abs(offset))), None) if offset else term


def is_float(field: Field) -> bool:
    return shape(field.type).core in (FLOAT32, FLOAT64)


def _correct(text: ProgramText, flow: UnitFlow, node: syntax.Assign, field: Field) -> Correction | None:
    wanted = field_to_quantity(field)
    assert wanted is not None
    term = _convert_terms(text, flow, node.value, wanted) if node.op in ("", "+", "-") else None
    if term is None or term.text == text.quote(node.value).text or term.text.startswith("&"):
        return None
    value = flow.follow(node.value)
    if not (is_float(field) or is_temperature(str(wanted))) and convert_term(term, value, wanted):
        whole = text.correct_sum(node, text.quote(node.value), lambda own: convert_term(own, value, wanted) or own)
        if whole is not None:
            return whole
    return text.correct(node, term.text if is_float(field) else text.spell_rounded(term, is_added=bool(node.op)))


def _convert_terms(text: ProgramText, flow: UnitFlow, node: syntax.Expression, wanted: Quantity) -> Term | None:
    """Convert a value as a whole, or else each term of a sum and each result of a choice."""
    if (whole := convert_term(text.quote(node), flow.follow(node), wanted)) is not None:
        return whole
    match node:
        case syntax.Binary() if is_temperature(str(wanted)):  # a term may be a difference, which has no offset
            return None
        case syntax.Binary(op="+" | "-", left=first, right=second) | syntax.Conditional(then=first, otherwise=second):
            one, other = (_convert_terms(text, flow, part, wanted) for part in (first, second))
            if one is None or other is None:
                return None
            if isinstance(node, syntax.Conditional):
                return Term(f"{text.quote(node.condition).after('?')} ? {one.text} : {other.text}", RANKS["?"])
            return join(node.op, one, other, None)
    return None
