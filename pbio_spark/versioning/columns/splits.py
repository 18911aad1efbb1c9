"""Finds *splits*: a sender's values leave a column for another field, and no step says why.

A split lies on a missing step between a format and the version that has the column. The target of that step fills the
column, and its source has another field instead. So with these formats in turn:

    {id, rh}
    {id, humidity}          a split: it loses rh, and brings humidity
    {id, humidity, site}    no further one: its nearest version has left rh null already

`reader_splits` asks this of a reader's type, and `tables.stored_schema.splits` of a stored schema.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from ecode.types import Record
from morph.analysis.slots import list_prefixes
from morph.effects import Copy, Effects, effect_at
from morph.errors import MorphError
from morph.evolution.entries import EntryRule, parse_rules
from morph.evolution.missing_steps import MissingStep, MissingSteps
from morph.evolution.suggest import SuggestedEntry, entries_to_hint, suggest_entry
from morph.history import History
from morph.transforms import Key
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats.transform_text import TransformText

_NAMES_SHOWN = 12


class ColumnSplit(NamedTuple):
    """The columns that are `lost` on a step, and the fields of its source that may have their values."""

    step: MissingStep
    lost: Sequence[Path]
    brought: Sequence[Path]


@dataclass(frozen=True)
class SplitFinder:
    """
    Attributes:
        missing: the steps that neither the formats nor entries with `from` and `to` declare.
        history: with the links of the other entries too. These join any two formats, but explain only their fields.
        effects: how the fields of a format fill each column that they do not leave null.
        owners: for each column, a format of the version whose field it shows.
        texts: the option `transforms`.
    """

    missing: MissingSteps
    history: History
    effects: Callable[[Key], Effects]
    owners: Mapping[Path, Key]
    texts: Sequence[TransformText]

    def find(self, key: Key, columns: Iterable[Path]) -> Iterator[ColumnSplit]:
        """The splits that keep a format from filling some columns; the one nearest to these comes first."""
        empty = [column for column in columns if column in self.owners and column not in self.effects(key)]
        for step in reversed(self.missing.between(key, *(self.owners[column] for column in empty))):
            lost = [column for column in empty if self._is_lost(column, step, key)]
            kept = record_to_leaves(self._record(step.target)).keys() - self._list_fields(step.target, lost)
            brought = [field for field in record_to_leaves(self._record(step.source)) if field not in kept]
            if lost and brought:
                yield ColumnSplit(step, lost, brought)

    def to_doubt(self, split: ColumnSplit, brought: str, outcome: str = "") -> Doubt:
        source = split.step.source
        reason = (
            f"records of the format {self._record(source).name} ({source}) leave {list_names('column', split.lost)} "
            f"null and bring {brought}, and no step explains that"
        )
        entries = [self._suggest(split.step), *self._suggest_ties(split.step)]
        hint = entries_to_hint(entries, "link them", has_entries=bool(self.texts))
        return Doubt(DoubtKind.SPLIT_COLUMN, reason, hint, ".".join(split.lost[0]), outcome=outcome)

    def _is_lost(self, column: Path, step: MissingStep, key: Key) -> bool:
        """Whether it is for want of this step that a format leaves a column null."""
        if column not in self.effects(step.target):
            return False
        if column not in self.effects(step.source):
            return not self._has_rule(column, step)
        # The source fills the column only by name, so a declared rename of that field does not reach the column.
        history = self.missing.history
        if route := history.find_routes(key).get(history.version_of(step.source)):
            with suppress(MorphError):  # a route that needs the program reports it
                effects = history.graph.effects(route)
                return any(effect_at(effects, field).sources for field in self._list_fields(step.source, [column]))
        return False

    def _has_rule(self, column: Path, step: MissingStep) -> bool:
        """Whether an entry without `from` and `to` says what has become of the field that filled a column."""
        lost = {prefix for field in self._list_fields(step.target, [column]) for prefix in list_prefixes(field)}
        present = record_to_fields(self._record(step.source)).keys()
        for rule in self._parse_rules(step):
            leads_down = rule.path in lost and present >= set(rule.reads)
            leads_up = rule.path in present and not lost.isdisjoint(rule.reads)
            if leads_down or leads_up:
                return True
        return False

    def _parse_rules(self, step: MissingStep) -> Iterator[EntryRule]:
        name = self._record(step.source).name
        texts = (text for text in self.texts if not text.target and text.format_name in ("", name))
        entries = [(tuple((text.changes or {}).items()), ()) for text in texts]
        return parse_rules(entries, list(map(self._record, step)))

    def _suggest_ties(self, split_step: MissingStep) -> Iterator[SuggestedEntry]:
        """The entries that lead on to the versions of the columns, and fill these as today.

        Formats without a step fill each other's columns by name, but not once an entry names one of them. So after
        `{a}` and `{a, n}`, the entry for `{b, n}` needs a second one, from `{a, n}` to `{a}`.
        """
        owners = (self.owners[column] for column in self.effects(split_step.target) if column in self.owners)
        for step in self.missing.between(split_step.source, *owners):
            source, target = map(self.history.version_of, step)
            if step != split_step and target not in self.history.find_family([source]):
                entry = self._suggest(step)
                yield entry._replace(linked=entry.unrelated)

    def _suggest(self, step: MissingStep) -> SuggestedEntry:
        new, old = map(self._record, step)
        lost = [column for column in self.effects(step.target) if column not in self.effects(step.source)]
        return suggest_entry(step, old, new, self._find_known_changes(step), self._list_fields(step.target, lost))

    def _find_known_changes(self, step: MissingStep) -> dict[str, str | None]:
        """What the steps of other versions, and entries without `from` and `to`, say of the fields of a step."""
        new, old = (record_to_fields(self._record(key)).keys() for key in step)
        rules = (rule for rule in self._parse_rules(step) if rule.path in old - new and new >= set(rule.reads))
        changes = {".".join(rule.path): rule.text for rule in rules}
        for column, before in self.effects(step.target).items():
            after = self.effects(step.source).get(column)
            if isinstance(before, Copy) and isinstance(after, Copy) and before.source != after.source:
                changes[".".join(before.source)] = ".".join(after.source)
        return changes

    def _list_fields(self, key: Key, columns: Iterable[Path]) -> list[Path]:
        return list_sources(self.effects(key), columns)

    def _record(self, key: Key) -> Record:
        return self.missing.history.graph.known(key)


def list_sources(effects: Effects, columns: Iterable[Path]) -> list[Path]:
    """The fields that fill some columns."""
    return list(dict.fromkeys(field for column in columns for field in sorted(effects[column].sources)))


def list_names(noun: str, paths: Collection[Path]) -> str:
    names = ", ".join(repr(".".join(path)) for path in list(paths)[:_NAMES_SHOWN])
    return f"the {noun}{'s' * (len(paths) > 1)} {names}{' and more' * (len(paths) > _NAMES_SHOWN)}"
