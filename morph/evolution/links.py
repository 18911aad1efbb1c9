"""`link_types`: changes that name no types -> the steps between the types at hand.

Each two types get a direct step, so that no field is lost or rounded in a third one.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import TransformGraph
>>> types = {name: record("r", [Field(name, INT32)]) for name in "ca"}
>>> entries = [({"a": "b"}, {}), ({"b": "c / 2"}, {}), ({"x": "y"}, {})]
>>> links = link_types(History(TransformGraph(types)), entries, ["r"])
>>> links.steps, links.unused
([DeclaredStep(source='c', target='a', changes={'a': 'c / 2'}, upgrade={})], ['x'])
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations, permutations, product
from typing import NamedTuple

from ecode.types import Record
from morph.errors import MorphError
from morph.history import History
from morph.shortform.exact import make_exact
from morph.shortform.expressions import (
    CONSTANTS,
    NotExpressibleError,
    parse_formula,
    path_to_text,
    split_names,
    text_to_path,
)
from morph.shortform.fills import Changes
from morph.shortform.inverse import find_field
from morph.shortform.upgrades import invert_line
from morph.shortform.writer import ProgramDraft, Take
from morph.transforms import Key
from morph.twins import count_nullable
from morph.units import record_to_fields


class DeclaredStep(NamedTuple):
    source: Key
    target: Key
    changes: Changes
    upgrade: Changes


class Links(NamedTuple):
    """`unused` are the fields whose changes fit none of the types."""

    steps: list[DeclaredStep]
    unused: list[str]


class _Rule(NamedTuple):
    """What fills a field. `parts` has text, and at odd places the names of fields; it is empty for None."""

    name: str
    parts: tuple[str, ...]

    @property
    def reads(self) -> tuple[str, ...]:
        return self.parts[1::2]

    @property
    def is_rename(self) -> bool:
        return self.parts[::2] == ("", "")


def link_types(history: History, entries: Sequence[tuple[Changes, Changes]], names: Collection[str]) -> Links:
    """For the `changes` and `upgrade` of some entries, among the types of each of some names.

    Versions that steps link already keep those, and their history is joined where it is nearest. Of types that no entry
    orders, the one with more fields is the newer.

    Raises MORPH_BAD_CHANGES.
    """
    graph = history.graph
    keys = [max(version.keys, key=lambda key: count_nullable(graph.known(key))) for version in history.versions]
    records = {key: graph.known(key) for key in keys}
    down = [rule for changes, _ in entries for rule in _parse_rules(changes, "new", records.values())]
    up = [rule for _, upgrade in entries for rule in _parse_rules(upgrade, "old", records.values())]
    steps, fitting = list[DeclaredStep](), set[_Rule]()
    for name in sorted(names):
        linker = _Linker({key: record for key, record in records.items() if record.name == name}, down, up)
        steps += linker.link(history) if linker.fitting else ()
        fitting |= linker.fitting
    return Links(steps, [rule.name for rule in down if rule not in fitting])


def _parse_rules(changes: Changes, prefix: str, records: Collection[Record]) -> Iterator[_Rule]:
    fields = {".".join(path): field for record in records for path, field in record_to_fields(record).items()}
    notes = (field.notes for record in records for field in record_to_fields(record).values())
    constants = {*CONSTANTS, *(name for note in notes for name, _ in note.symbols + note.constants)} - fields.keys()
    for name, text in changes.items():
        try:
            rule = _Rule(
                name, () if text is None else ("", text, "") if text in fields else split_names(text, prefix, constants)
            )
        except NotExpressibleError as error:
            raise MorphError("MORPH_BAD_CHANGES", error.reason, name, error.hint) from None
        if kept := next((read for read in rule.reads if read in changes), None):
            reason = f"{kept!r} keeps its name and changes its meaning, so its fields do not show which a type has"
            raise MorphError("MORPH_BAD_CHANGES", reason, name, "name the two types with `from` and `to`")
        yield rule


class _Linker:
    """For the types of one name.

    Attributes:
        fitting: the changes that lead from one type to another, or of which each type has one side.
    """

    def __init__(self, records: Mapping[Key, Record], down: Sequence[_Rule], up: Sequence[_Rule]) -> None:
        self._records = records
        self._up = [*up, *(_Rule(rule.reads[0], ("", rule.name, "")) for rule in down if rule.is_rename)]
        self._down, self._given = down, set(up)
        self.fitting = {rule for rule in down if all(_has_side(rule, record) for record in records.values())}
        self._ages = Counter[Key]()
        for new, old in permutations(records, 2):
            used = {
                rule for _, rules in _derive_all(down, records[new], records[old], "new").values() for rule in rules
            }
            self.fitting |= used
            weight = bool(used) + any(not rule.is_rename for rule in used)  # only a rename also serves the other way
            self._ages.update({new: weight, old: -weight})

    def link(self, history: History) -> Iterator[DeclaredStep]:
        families: dict[object, list[Key]] = {}
        for key in self._records:
            families.setdefault(frozenset(history.find_family([history.version_of(key)])), []).append(key)
        paths = {key: record_to_fields(record).keys() for key, record in self._records.items()}
        for first, second in combinations(families.values(), 2):
            pairs = (
                sorted(pair, key=lambda key: (self._ages[key], len(paths[key]))) for pair in product(first, second)
            )
            age = {key: history.age_of(history.version_of(key))[0] for key in (*first, *second)}
            old, new = min(pairs, key=lambda pair: (len(paths[pair[0]] ^ paths[pair[1]]), age[pair[1]] - age[pair[0]]))
            yield self._write_step(new, old)

    def _write_step(self, source: Key, target: Key) -> DeclaredStep:
        new, old = self._records[source], self._records[target]
        downs = _derive_all(self._up, new, old, "new") | _derive_all(self._down, new, old, "new")
        changes = {name: text for name, (text, _) in downs.items()}
        # A type that has both the old field and the new one keeps each, so the change only serves the way up.
        kept = {name: changes.pop(name) for name in list(changes) if text_to_path(name, new)}
        ups = _derive_all(self._up, old, new, "old").items()
        upgrade = dict(pair for name, text in kept.items() if text for pair in _invert(name, text, old, new))
        upgrade |= {name: text for name, (text, rules) in ups if not self._given.isdisjoint(rules)}
        crossed = _derive_all(self._down, old, new, "old").items()  # where each type has made a change of its own
        upgrade |= {name: text for name, (text, _) in crossed}
        upgrade = {name: text for name, text in upgrade.items() if not text_to_path(name, old)}
        origins = {text_to_path(name, old) or (): text and text_to_path(text, new) for name, text in changes.items()}
        gaps = ProgramDraft(new, old, {path: Take(origin) if origin else None for path, origin in origins.items()}).gaps
        return DeclaredStep(source, target, dict.fromkeys(map(".".join, gaps)) | changes, upgrade)


def _invert(name: str, text: str, old: Record, new: Record) -> Iterator[tuple[str, str | None]]:
    """The entry of `upgrade` for a rename or a linear function."""
    with suppress(NotExpressibleError):
        path, formula = text_to_path(name, old) or (), parse_formula(text, new, "new")
        if formula.copied:
            yield ".".join(formula.copied), name
        elif line := make_exact(text, new, "new", find_field(old, path)).line:
            source = formula.mentions[0].path
            yield ".".join(source), invert_line(line, path_to_text(path, "old"), find_field(new, source)) or None


def _has_side(rule: _Rule, record: Record) -> bool:
    return bool(text_to_path(rule.name, record)) or all(text_to_path(read, record) for read in rule.reads or [""])


_Derived = tuple[str | None, list[_Rule]]


def _derive_all(rules: Sequence[_Rule], source: Record, target: Record, prefix: str) -> dict[str, _Derived]:
    """For fields of the target, an expression over the source, and the rules that it was put together from."""
    derived: dict[str, _Derived] = {}
    for rule in (rule for rule in rules if text_to_path(rule.name, target)):
        is_shared = text_to_path(rule.name, source) and all(text_to_path(read, target) for read in rule.reads)
        if not is_shared and (expression := _derive(rule, rules, source, prefix)):
            derived.setdefault(rule.name, expression)
    return derived


def _derive(rule: _Rule, rules: Sequence[_Rule], source: Record, prefix: str) -> _Derived | None:
    parts, used, others = list(rule.parts), [rule], [other for other in rules if other.name != rule.name]
    for place, name in list(enumerate(parts))[1::2]:
        if path := text_to_path(name, source):
            parts[place] = path_to_text(path, prefix)
            continue
        candidates = (_derive(other, others, source, prefix) for other in others if other.name == name)
        if (inner := next(filter(None, candidates), None)) is None:
            return None
        text, more = inner
        used += more
        if text is None:
            return None, used
        parts[place] = text if rule.is_rename or all(other.is_rename for other in more) else f"({text})"
    return "".join(parts) or None, used
