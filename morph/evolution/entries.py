"""`EntryRule`: what an entry without types says of one field; and the types of the fields that rules name."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TypeAlias

from ecode.support.remedies import recall_hint
from ecode.types import FLOAT64, INT64, STRING, Array, Field, Notes, Record, references
from morph.comparison.convertible import shape
from morph.errors import MorphError
from morph.evolution.waypoints import Fields, fields_to_record
from morph.shortform.exact import TermReader
from morph.shortform.expressions import CONSTANTS, NotExpressibleError, split_list, split_names
from morph.units import Path, record_to_fields

Entry: TypeAlias = tuple[tuple[tuple[str, str | None], ...], ...]
"""The items of its `changes` and of its `upgrade`."""


@dataclass(frozen=True, eq=False, slots=True)
class EntryRule:
    """
    Attributes:
        entry: the number of its entry.
        path, text: the field that it fills, and the expression.
        operators: the expression without its fields.
    """

    entry: int
    is_upgrade: bool
    path: Path
    text: str | None
    reads: tuple[Path, ...]
    operators: str

    @property
    def is_rename(self) -> bool:
        return bool(self.reads) and not self.operators

    @property
    def may_invert(self) -> bool:
        return not self.is_upgrade and (len(self.reads) == 1 or self.operators.startswith("{"))


def parse_rules(entries: Sequence[Entry], records: Sequence[Record]) -> Iterator[EntryRule]:
    """Raises MORPH_BAD_CHANGES."""
    paths = {".".join(path): path for record in records for path in record_to_fields(record)}
    notes = (field.notes for record in records for field in record_to_fields(record).values())
    constants = {*CONSTANTS, *(name for note in notes for name, _ in note.symbols + note.constants)} - paths.keys()
    for number, entry in enumerate(entries):
        for changes, prefix in zip(map(dict, entry), ("new", "old"), strict=True):
            for name, text in changes.items():
                try:
                    parts = (
                        () if text is None else ("", text) if text in paths else split_names(text, prefix, constants)
                    )
                except NotExpressibleError as error:
                    raise MorphError("MORPH_BAD_CHANGES", error.reason, name, recall_hint(error)) from None
                if kept := next((read for read in parts[1::2] if read in changes), None):
                    reason = (
                        f"{kept!r} keeps its name and changes its meaning, so its fields do not show which a type has"
                    )
                    raise MorphError("MORPH_BAD_CHANGES", reason, name, "name the two types with `from` and `to`")
                path, *reads = (paths.get(own) or tuple(own.split(".")) for own in dict.fromkeys((name, *parts[1::2])))
                yield EntryRule(number, prefix == "old", path, text, tuple(reads), "".join(parts[::2]))


def move_fields(fields: Fields, origin: Path, place: Path) -> dict[Path, Field]:
    """A field and its parts under another name."""
    return {place + path[len(origin) :]: field for path, field in fields.items() if path[: len(origin)] == origin}


def infer_fields(known: Fields, rules: Sequence[EntryRule]) -> Mapping[Path, Field]:
    """With the fields that only absent types have: as before or after a rename, or as an expression gives them."""
    fields, count = dict(known), 0
    while count != (count := sum(path in fields for rule in rules for path in (rule.path, *rule.reads))):
        for rule in (rule for rule in rules if rule.is_rename):
            fields = (
                move_fields(fields, rule.path, rule.reads[0]) | move_fields(fields, rule.reads[0], rule.path) | fields
            )
        for rule in (rule for rule in rules if rule.path not in fields and all(map(fields.get, rule.reads))):
            with suppress(NotExpressibleError):  # the rule then fits no type
                fields[rule.path] = _infer_result(rule, fields)
    for rule in (rule for rule in rules if rule.operators and not rule.operators.strip("+-() ")):
        paths = {rule.path, *rule.reads}  # which a sign or a sum leaves in one unit
        if len(units := {known[path].notes.units for path in paths & known.keys()} - {None}) == 1:
            for path in (paths & fields.keys()) - known.keys():
                if fields[path].notes.units not in units:
                    type_ = (
                        fields[path].type if shape(fields[path].type).dims or not fields[path].notes.units else FLOAT64
                    )
                    fields[path] = Field("", type_, Notes(units=next(iter(units))))
    return fields


def _infer_result(rule: EntryRule, fields: Fields) -> Field:
    if rule.text is None:
        return Field("", INT64)
    tops, texts = {read[0] for read in rule.reads}, split_list(rule.text)
    source = fields_to_record("fields", {path: field for path, field in fields.items() if path[0] in tops})
    readers = [
        TermReader(text, source, "old" if rule.is_upgrade else "new", Field("", INT64)) for text in texts or [rule.text]
    ]
    terms = [reader.read(reader.tree) for reader in readers]
    core = FLOAT64 if any(term.is_float for term in terms) else INT64 if terms[0].is_integer else STRING
    types = (fields[mention.path].type for mention in readers[0].formula.mentions if not mention.is_indexed)
    arrays = (
        replace(type_, element=core) for type_ in types if isinstance(type_, Array) and not any(references(type_))
    )
    return Field("", Array(core, (len(texts),)) if texts else next(arrays, core))
