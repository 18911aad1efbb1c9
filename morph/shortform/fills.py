"""The arguments `changes` and `upgrade` -> what fills each field, and their errors."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import TypeAlias

from ecode.support.remedies import NearWord, recall_hint
from ecode.support.suggest import did_you_mean
from ecode.syntax.foreign import explain_foreign
from ecode.types import Record
from morph.errors import MorphError
from morph.shortform.exact import Exact, make_exact
from morph.shortform.expressions import NotExpressibleError, parse_formula, split_list, text_to_path
from morph.shortform.scales import find_scale_doubts
from morph.shortform.writer import NO_SOURCE, ElementList, Fill, Take
from morph.units import Path, field_at, record_to_fields

Changes: TypeAlias = Mapping[str, str | None]
"""For a field, by its path with dots, the expression that fills it; None leaves it unwritten."""

_FILLED = {"changes": ("old", "new"), "upgrade": ("new", "old")}
"""For each argument, the version whose fields are its keys, and the version that its expressions read."""


def parse_fills(changes: Changes, argument: str, source: Record, target: Record) -> dict[Path, Fill]:
    """What the argument `changes` or `upgrade` says of each field of `target`. Raises MORPH_BAD_CHANGES."""

    def parse(text: str, path: Path) -> Fill:
        if text_to_path(text, source) is None and (parts := split_list(text)) is not None:
            return ElementList(tuple(parse(part, path) for part in parts))
        formula = parse_formula(text, source, _FILLED[argument][1])
        return Take(formula.copied) if formula.copied else formula

    return _read_entries(changes, argument, source, target, parse)


def rewrite_exactly(changes: Changes, argument: str, source: Record, target: Record) -> dict[Path, Exact | None]:
    """The expressions of an argument, as C must get them to give what they mean. Raises MORPH_BAD_CHANGES."""

    def rewrite(text: str, path: Path, *, is_listed: bool = False) -> Exact:
        if text_to_path(text, source) is None and (texts := split_list(text)) is not None:
            parts = [rewrite(part, path, is_listed=True) for part in texts]
            warnings = dict.fromkeys(warning for part in parts for warning in part.warnings)
            doubts = dict.fromkeys(doubt for part in parts for doubt in part.doubts)
            return Exact(f"{{{', '.join(part.text for part in parts)}}}", warnings=(*warnings,), doubts=(*doubts,))
        field = field_at(target, path)
        assert field is not None
        of_scales = find_scale_doubts(text, source, _FILLED[argument][1], field)
        exact = make_exact(text, source, _FILLED[argument][1], field, is_listed=is_listed)
        return exact._replace(doubts=(*of_scales, *exact.doubts))

    return _read_entries(changes, argument, source, target, rewrite)


def _read_entries[T](
    changes: Changes, argument: str, source: Record, target: Record, parse: Callable[[str, Path], T]
) -> dict[Path, T | None]:
    filled, read = _FILLED[argument]
    example = f'give {argument}={{"{filled} field": "expression over the {read} fields"}}; None leaves a field out'
    if not isinstance(changes, Mapping):
        raise MorphError("MORPH_BAD_CHANGES", f"{argument} cannot be of type {type(changes).__name__}", hint=example)
    fills: dict[Path, T | None] = {}
    for name, text in changes.items():
        place = f"{argument}[{name!r}]"
        if not isinstance(name, str) or not isinstance(text, str | None):
            raise MorphError("MORPH_BAD_CHANGES", "a field and its expression must be strings", place, example)
        if (path := text_to_path(name, target)) is None:
            hint = did_you_mean(name, map(".".join, record_to_fields(target)))
            if name.endswith("]"):
                hint = f"list all elements of an array: {json.dumps({name.rpartition('[')[0]: '{x, y, z}'})}"
            if text_to_path(name, source) is not None:
                is_turned = text is not None and text_to_path(text, target) is not None
                turned = json.dumps({text: name}, ensure_ascii=False)
                order = f"it is a field of the {read} type; if the two types are not swapped,"
                hint = f"{order} did you mean {turned}?" if is_turned else f"{order} {example}"
            raise MorphError("MORPH_BAD_CHANGES", f"the {filled} type has no field {name!r}", place, hint or example)
        try:
            fills[path] = None if text is None else parse(text, path)
        except NotExpressibleError as error:
            assert text is not None
            hint = explain_expression(text, source, recall_hint(error)) or example
            raise MorphError("MORPH_BAD_CHANGES", f"{error.reason}, in {text[:200]!r}", place, hint) from None
    return fills


def explain_expression(text: str, source: Record, hint: str) -> str:
    """The hint for a wrong expression: what E-code has for a word of Python or SQL in it, or else the given one."""
    fields = record_to_fields(source)
    names = {path[0] for path in fields} | {name for field in fields.values() for name, _ in field.notes.symbols}
    foreign = explain_foreign(text, names)
    return f"{foreign}; or {hint}" if foreign and isinstance(hint, NearWord) else foreign or hint


def check_gaps(gaps: Mapping[Path, NotExpressibleError], argument: str, target: Record) -> None:
    """Raise MORPH_BAD_CHANGES for the fields that a program does not fill."""
    filled, read = _FILLED[argument]
    for path, gap in gaps.items():
        names = [".".join(path)]
        reason = f"the {filled} field {names[0]!r} cannot be filled: {gap.reason}"
        if gap is NO_SOURCE:
            names = [".".join(other) for other in gaps if gaps[other] is NO_SOURCE]
            reason = f"nothing fills the {filled} field{'s' * (len(names) > 1)} {', '.join(map(repr, names))}"
        key = json.dumps(names[0], ensure_ascii=False)
        hint = f"give an expression over the {read} fields, {argument}={{{key}: ...}}, or None to leave the field null"
        raise MorphError("MORPH_BAD_CHANGES", reason, target.name, gap.hint or hint)
