"""Finds *splits*: a sender's values leave a column for another field, and nothing says why.

If a sender renames `rh` to `humidity` without declaring it, a reader's column `rh` turns null from then on, in silence.
A read with a reader's type and a stream with a stored schema therefore ask here about the columns that a format leaves
null. They report a split as a `Doubt`, whose hint spells out the declaration that would mend it.

A *step* converts the records of one format, its *source*, to another, its *target*. The source is usually the newer
one. A format can carry a step, or the reader can give it as an *entry* of the option `transforms`. An entry either
names its two formats by `from` and `to`, or has only `changes`, which apply wherever their fields fit. A *missing step*
is one that nobody has declared between two formats that arrived after each other.

The rule: follow the missing steps from a format back to the version that has the column. A step is a split if its
target fills the column, while its source has another field instead. So with these formats in turn:

    {id, rh}
    {id, humidity}          the source of a split: it loses rh, and brings humidity
    {id, humidity, site}    no further one: the version before it has left rh null already

A format that only drops `rh` makes no split, since it brings no field to which the values could have gone. Nor
does one that drops a text and brings a number with an unlike name, or the reverse, nor one whose loss an entry
explains. `_is_lost` has a rarer case, in which a declared rename follows the missing step.

Formats are given by their *keys*, which are their IDs, and fields by their *paths*, the names that lead to them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from ecode.types import Basic, Field, Kind, Record
from morph.analysis.slots import list_prefixes
from morph.comparison.convertible import shape
from morph.effects import Copy, Effects, effect_at
from morph.errors import MorphError
from morph.evolution.entries import EntryRule, parse_rules
from morph.evolution.entry_ends import EntryEnds
from morph.evolution.missing_steps import MissingStep, MissingSteps
from morph.evolution.names import compare_names
from morph.evolution.suggest import SuggestedEntry, entries_to_hint, suggest_entry
from morph.history import History
from morph.shortform.numbers import count_decimals
from morph.transforms import Key
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats.transform_text import TransformText

_NAMES_SHOWN = 12


class ColumnSplit(NamedTuple):
    """The columns that are `lost` on a missing step, and the fields of its source that may have their values."""

    step: MissingStep
    lost: Sequence[Path]
    brought: Sequence[Path]


@dataclass(frozen=True)
class SplitFinder:
    """Finds the splits of one reader's columns, and words their doubts.

    Attributes:
        missing: The steps that neither the formats nor the entries with `from` and `to` declare.
        history: The versions, linked by the entries without `from` and `to` as well. Such an entry joins any two
            formats that it fits, but explains only the fields that it names.
        effects: A function that says how a format fills each column. The columns that it leaves null are absent.
        owners: For each column, a format of the version whose field it shows.
        texts: The entries of the option `transforms`.
        ends: How a hint orders and names the two types of an entry.
    """

    missing: MissingSteps
    history: History
    effects: Callable[[Key], Effects]
    owners: Mapping[Path, Key]
    texts: Sequence[TransformText]
    ends: EntryEnds

    def find(self, key: Key, columns: Iterable[Path]) -> Iterator[ColumnSplit]:
        """Yield the splits that keep the format `key` from filling some of `columns`.

        The split that is nearest to the versions of the columns comes first, and the one nearest to the format last.
        """
        null_columns = [column for column in columns if column in self.owners and column not in self.effects(key)]
        owners = [self.owners[column] for column in null_columns]
        for step in reversed(self.missing.between(key, *owners)):
            lost = [column for column in null_columns if self._is_lost(column, step, key)]
            kept = record_to_leaves(self._record(step.target)).keys() - self._list_fields(step.target, lost)
            brought = [field for field in record_to_leaves(self._record(step.source)) if field not in kept]
            split = ColumnSplit(step, lost, brought)
            if self.may_have_moved(split):
                yield split

    def to_doubt(self, split: ColumnSplit, brought: str, outcome: str = "") -> Doubt:
        """Return the doubt about a split. Its hint has the entries that would declare the missing steps.

        Args:
            brought: The words for what the format brings instead, such as "the field 'humidity'".
            outcome: A sentence that says what happens if the doubt stays a warning.
        """
        source = split.step.source
        reason = (
            f"records of the format {self._record(source).name} ({source}) leave {list_names('column', split.lost)} "
            f"null and bring {brought}, and no step explains that"
        )
        entries = [self._suggest(split.step), *self._suggest_further(split.step)]
        hint = entries_to_hint(entries, "link them", self.ends, has_entries=bool(self.texts))
        return Doubt(DoubtKind.SPLIT_COLUMN, reason, hint, ".".join(split.lost[0]), outcome=outcome)

    def may_have_moved(self, split: ColumnSplit) -> bool:
        """Return True if one of the fields that a step's source brings may have the values of a lost column."""
        step, lost, brought = split
        old = record_to_fields(self._record(step.target))
        new = record_to_fields(self._record(step.source))
        dropped = [old[path] for path in self._list_fields(step.target, lost) if path in old]
        if not dropped:  # A step of the target computes the columns from no field.
            return bool(lost and brought)
        return any(not are_unrelated(field, new[path]) for field in dropped for path in brought)

    def _is_lost(self, column: Path, step: MissingStep, key: Key) -> bool:
        """Return True if the format `key` leaves a column null because `step` is missing, and for no other reason."""
        if column not in self.effects(step.target):  # It is null before this step already.
            return False
        if column not in self.effects(step.source):
            return not self._is_explained(column, step)
        # Both ends fill the column, but the source does so only by name. If the format has renamed that field by a
        # declared step, its values reach the source, and only the missing step keeps them from the column. An example
        # is `{rh}`, then `{rh, n}` without a step, then `{humidity, n}` with a step that renames the field.
        declared = self.missing.history
        route = declared.find_routes(key).get(declared.version_of(step.source))
        if route:
            with suppress(MorphError):  # A read that needs the faulty program reports it.
                effects = declared.graph.effects(route)
                return any(effect_at(effects, field).sources for field in self._list_fields(step.source, [column]))
        return False

    def _is_explained(self, column: Path, step: MissingStep) -> bool:
        """Return True if an entry without `from` and `to` says what has become of the field that filled a column."""
        # An entry may name the field itself, or a structure around it.
        lost = {prefix for field in self._list_fields(step.target, [column]) for prefix in list_prefixes(field)}
        source_fields = record_to_fields(self._record(step.source)).keys()
        for rule in self._parse_rules(step):
            fills_lost_field = rule.path in lost and source_fields >= set(rule.reads)
            reads_lost_field = rule.path in source_fields and not lost.isdisjoint(rule.reads)
            if fills_lost_field or reads_lost_field:
                return True
        return False

    def _parse_rules(self, step: MissingStep) -> Iterator[EntryRule]:
        """Parse the `changes` of the entries without `to` that apply to a step's source. Each field gets a rule."""
        record_name = self._record(step.source).name
        texts = (text for text in self.texts if not text.target and text.format_name in ("", record_name))
        no_upgrades = ()
        entries = [(tuple((text.changes or {}).items()), no_upgrades) for text in texts]
        return parse_rules(entries, [self._record(step.source), self._record(step.target)])

    def _suggest_further(self, split_step: MissingStep) -> Iterator[SuggestedEntry]:
        """Yield the further entries that keep the other columns filled once the step of a split is declared.

        Formats without a step fill each other's columns by name, but not once an entry names one of them. So after
        `{a}` and `{a, n}`, the entry for `{b, n}` needs a second one, from `{a, n}` to `{a}`, or the column `a`
        would stay null.
        """
        owners = (self.owners[column] for column in self.effects(split_step.target) if column in self.owners)
        for step in self.missing.between(split_step.source, *owners):
            source = self.history.version_of(step.source)
            target = self.history.version_of(step.target)
            if step != split_step and target not in self.history.find_family([source]):
                # This entry must fill the columns as they are filled today, so it guesses no rename.
                yield self._suggest(step).without_guesses()

    def _suggest(self, step: MissingStep) -> SuggestedEntry:
        """Return the entry that would declare a step, in two forms: with guessed renames (`linked`), and without."""
        step = self.ends.orient(step, self.missing.history)
        new = self._record(step.source)
        old = self._record(step.target)
        lost = [column for column in self.effects(step.target) if column not in self.effects(step.source)]
        return suggest_entry(step, old, new, self._find_known_changes(step), self._list_fields(step.target, lost))

    def _find_known_changes(self, step: MissingStep) -> dict[str, str | None]:
        """Return the `changes` of a step that need no guess, as expressions by the fields of its target."""
        new_fields = record_to_fields(self._record(step.source)).keys()
        old_fields = record_to_fields(self._record(step.target)).keys()
        dropped_fields = old_fields - new_fields
        changes = {}
        # Entries without `from` and `to` may say how the source fills a field that it has dropped.
        for rule in self._parse_rules(step):
            if rule.path in dropped_fields and new_fields >= set(rule.reads):
                changes[".".join(rule.path)] = rule.text
        # If the two formats copy different fields to one column, other steps have shown that to be a rename.
        for column, old_effect in self.effects(step.target).items():
            new_effect = self.effects(step.source).get(column)
            if isinstance(old_effect, Copy) and isinstance(new_effect, Copy) and old_effect.source != new_effect.source:
                changes[".".join(old_effect.source)] = ".".join(new_effect.source)
        return changes

    def _list_fields(self, key: Key, columns: Iterable[Path]) -> list[Path]:
        """List the fields from which the format `key` fills some columns."""
        return list_sources(self.effects(key), columns)

    def _record(self, key: Key) -> Record:
        """Return the record type of the format `key`."""
        return self.missing.history.graph.known(key)


def are_unrelated(dropped: Field, added: Field) -> bool:
    """Return True if the names of two fields are unlike, and one is text while the other is a number."""
    sorts = {_find_sort(dropped), _find_sort(added)}
    return sorts == {"text", "number"} and not compare_names(dropped.name, added.name)


def _find_sort(field: Field) -> str | None:
    """Enumerations and times are neither, since either may replace a text."""
    dims, core = shape(field.type).dims, shape(field.type).core
    if not isinstance(core, Basic):
        return None
    if core.kind is Kind.STRING or (core.kind is Kind.CHAR and dims):
        return None if field.notes.logical else "text"
    is_number = core.kind in (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT) and not field.notes.symbols
    return "number" if is_number and (not field.notes.logical or count_decimals(field.notes)) else None


def list_sources(effects: Effects, columns: Iterable[Path]) -> list[Path]:
    """List the fields that fill some columns, each once. `effects` must say how each of these columns is filled."""
    return list(dict.fromkeys(field for column in columns for field in sorted(effects[column].sources)))


def list_names(noun: str, paths: Collection[Path]) -> str:
    """Return the words that name some columns or fields in a message. A long list ends in "and more".

    >>> list_names("column", [("rh",), ("gps", "alt")])
    "the columns 'rh', 'gps.alt'"
    """
    names = ", ".join(repr(".".join(path)) for path in list(paths)[:_NAMES_SHOWN])
    plural = "s" if len(paths) > 1 else ""
    more = " and more" if len(paths) > _NAMES_SHOWN else ""
    return f"the {noun}{plural} {names}{more}"
