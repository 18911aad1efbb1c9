"""Finds the *splits* of a growing schema: a sender's values leave one column for another, and no step says why.

Each format that brings a column is compared with its *predecessor*: the earlier format with which it shares the most
columns, and of several the latest. Only a column that the predecessor fills can be lost. So with these formats in turn:

    {id, rh}
    {id, humidity}          a split: it loses rh, and brings humidity
    {id, humidity, site}    none: its predecessor has left rh null already
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache

from morph.analysis.slots import list_prefixes
from morph.effects import Copy, Effect, Effects, Unwritten
from morph.errors import MorphError
from morph.evolution.complete import complete_transform
from morph.evolution.entries import parse_rules
from morph.evolution.suggest import suggest_changes
from morph.history import History
from morph.planning.new_fields import find_new_fields
from morph.shortform.writer import ProgramDraft
from morph.units import Path, record_to_fields
from morph.versions import Version
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.planning.own_transforms import bind_transforms
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.history import oldest_first, with_histories
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_catalogue
from pbio_spark.tables.query.schema import is_wanted
from pbio_spark.tables.stored_schema.growth import make_planner
from pbio_spark.tables.stored_schema.schema import StoredSchema

_NAMES_SHOWN = 12
_Entry = Mapping[str, object]


@dataclass(frozen=True)
class _Sender:
    """A format, and how its fields fill each column that they do not leave null."""

    form: Format
    effects: Mapping[Path, Effect]

    @property
    def key(self) -> str:
        return self.form.id.hex()

    def needs(self, column: Path) -> bool:
        """Whether a column is the only place of one of its fields. `temp_2` is not, if `temp` gets the same field."""
        if column not in self.effects:
            return False
        return not self.effects[column].sources.issubset(self.list_fields(self.effects.keys() - {column}))

    def list_fields(self, columns: Iterable[Path]) -> list[Path]:
        return list(dict.fromkeys(field for column in columns for field in sorted(self.effects[column].sources)))


def find_splits(
    stored: StoredSchema, grown: StoredSchema, formats: Sequence[Format], options: Options
) -> Iterator[Doubt]:
    """One doubt for each of some formats that has split a column while a schema has grown by them."""
    added = [column for column in grown.columns[len(stored.columns) :] if column.format]
    if not added or len(grown.formats) < 2:
        return
    planner = make_planner(grown, options)
    plan = cache(planner.find_sources)

    def to_sender(form: Format) -> _Sender:
        effects = {column: source.effect for column, source in plan(form).sources.items()}
        return _Sender(
            form, {column: effect for column, effect in effects.items() if not isinstance(effect, Unwritten)}
        )

    bringing = {column.format for column in added}
    arrived = planner.sort_by_age(formats)
    # A stored format with fields that no stored column has was only described, or a new entry has cut it off from them.
    met = [form for form in _sort_by_arrival(stored.formats) if form.id.hex() not in bringing]
    met = [form for form in met if is_wanted(form, options)]
    find_stored_sources = make_planner(replace(grown, columns=stored.columns), options).find_sources
    met = [form for form in met if not find_new_fields(find_stored_sources(form))]
    for number, form in enumerate(arrived):
        if form.id.hex() not in bringing:
            continue
        new = to_sender(form)
        namesakes = (other for other in arrived[:number] if other.name == form.name)
        earlier = list(map(to_sender, dict.fromkeys((*met, *namesakes))))
        if not earlier:
            continue
        old = _find_predecessor(new, earlier)
        gained = [own.column for own in added if own.format == new.key and not old.needs(own.column)]
        lost = [column for column in old.effects if column not in new.effects]
        if gained and lost:
            dropped = _list_dropped(new, earlier, grown, options)
            if lost := [column for column in lost if not (column in dropped or _has_rule(column, old, new, options))]:
                yield _to_doubt(old, new, lost, gained, _spell_ties(old, earlier, grown, options), options)


def _find_predecessor(new: _Sender, earlier: Sequence[_Sender]) -> _Sender:
    return max(
        reversed(earlier), key=lambda one: (one.form.name == new.form.name, len(one.effects.keys() & new.effects))
    )


def _sort_by_arrival(formats: Sequence[Format]) -> list[Format]:
    """A schema stores formats as they come, but a format's history after it."""
    return list(dict.fromkeys(older for form in with_histories(formats) for older in oldest_first(form)))


def _list_dropped(new: _Sender, earlier: Sequence[_Sender], schema: StoredSchema, options: Options) -> set[Path]:
    """The columns that stored steps, or entries with `from` and `to`, account for. Other entries link any two formats.

    An entry that fills a column's field does not account for its null: the column is then cut off from that entry.
    """
    named = tuple(text for text in options.transforms if text.target)
    history = _find_history([new, *earlier], schema, replace(options, transforms=named))
    routes = history.find_routes(new.key)
    dropped = set[Path]()
    for relative in earlier:
        if (route := routes.get(history.version_of(relative.key))) is None:
            continue
        effects: Effects = {}
        with suppress(MorphError):  # a route that needs the program reports it
            effects = history.graph.effects(route) if any(step.is_own for step in route) else {}
        filled = {field for field, effect in effects.items() if effect.sources}
        dropped |= {column for column, effect in relative.effects.items() if not (filled and effect.sources <= filled)}
    return dropped


def _find_history(senders: Sequence[_Sender], schema: StoredSchema, options: Options) -> History:
    catalogue = options_to_catalogue(options, schema.formats)
    request = ReadRequest(transforms=options.transforms, is_stream=True)
    own = bind_transforms(request, catalogue, [sender.form for sender in senders], ())
    return catalogue.find_history(own.formats, own.transforms)[0]


def _spell_ties(old: _Sender, earlier: Sequence[_Sender], schema: StoredSchema, options: Options) -> list[_Entry]:
    """The entries that link a predecessor with the formats that brought its columns, and fill these as today.

    Formats without a step fill each other's columns by name, but not once an entry names one of them. So after
    `{a}` and `{a, n}`, the entry for `{b, n}` needs a second one, from `{a, n}` to `{a}`.
    """
    history = _find_history(earlier, schema, options)
    needed = {old.key, *(column.format for column in schema.columns if column.column in old.effects)}
    family: set[Version] = set()
    tied: list[_Sender] = []
    entries = []
    for sender in earlier:
        version = history.version_of(sender.key)
        if version not in family and sender.key in needed:
            if tied:
                parent = _find_predecessor(sender, tied)
                lost = [column for column in parent.effects if column not in sender.effects]
                entries.append(_to_entry(parent, sender, _suggest_unrelated(parent, sender, lost)))
            family.update(history.find_family([version]))
        if version in family:
            tied.append(sender)
    return entries


def _to_entry(old: _Sender, new: _Sender, changes: Mapping[str, str | None]) -> _Entry:
    return {"from": new.key, "to": old.key, "changes": changes}


def _has_rule(column: Path, old: _Sender, new: _Sender, options: Options) -> bool:
    """Whether an entry without `from` and `to` says what has become of the field that filled a column."""
    texts = (text for text in options.transforms if not text.target and text.format_name in ("", new.form.name))
    entries = [(tuple((text.changes or {}).items()), ()) for text in texts]
    lost = {prefix for field in old.list_fields([column]) for prefix in list_prefixes(field)}
    present = record_to_fields(new.form.record).keys()
    for rule in parse_rules(entries, [old.form.record, new.form.record]):
        leads_down = rule.path in lost and present >= set(rule.reads)
        leads_up = rule.path in present and not lost.isdisjoint(rule.reads)
        if leads_down or leads_up:
            return True
    return False


def _to_doubt(
    old: _Sender, new: _Sender, lost: Sequence[Path], gained: Sequence[Path], ties: Sequence[_Entry], options: Options
) -> Doubt:
    def spell(changes: Mapping[str, str | None]) -> str:
        return f"transforms={json.dumps([_to_entry(old, new, changes), *ties])}"

    reason = (
        f"records of the format {new.form.name} ({new.key}) leave {_list_names(lost)} null and bring "
        f"{_list_names(gained)}, and no step explains that"
    )
    unrelated, linked = _suggest_unrelated(old, new, lost), _suggest_link(old, new, gained)
    if linked != unrelated:
        hint = f"to link them, give {spell(linked)}; or, if they are unrelated, give {spell(unrelated)}"
    elif None in linked.values():
        hint = f"if they are unrelated, give {spell(unrelated)}; to link them, replace a null of that entry by an "
        hint += "expression over the new fields"
    else:
        hint = f"to link them, give {spell(linked)}"
    if options.transforms:
        hint += "; keep the entries that the query has"
    outcome = "The stored schema grows, and the values are split between these columns"
    return Doubt("PBIO_SPLIT_COLUMN", reason, hint, ".".join(lost[0]), is_new=True, outcome=outcome)


def _list_names(columns: Sequence[Path]) -> str:
    names = ", ".join(repr(".".join(column)) for column in columns[:_NAMES_SHOWN])
    return f"the column{'s' * (len(columns) > 1)} {names}{' and more' * (len(columns) > _NAMES_SHOWN)}"


def _find_known_renames(old: _Sender, new: _Sender) -> dict[str, str | None]:
    """The fields that fill one column under two names, since the steps of other versions rename them."""
    pairs = ((effect, new.effects.get(column)) for column, effect in old.effects.items())
    copies = ((one.source, other.source) for one, other in pairs if isinstance(one, Copy) and isinstance(other, Copy))
    return {".".join(one): ".".join(other) for one, other in copies if one != other}


def _suggest_unrelated(old: _Sender, new: _Sender, lost: Sequence[Path]) -> dict[str, str | None]:
    """The `changes` that leave the lost columns null, except those whose fields the sender has not changed."""
    before, after = record_to_fields(old.form.record), record_to_fields(new.form.record)
    changed = (field for field in old.list_fields(lost) if before.get(field) != after.get(field))
    gaps = ProgramDraft(new.form.record, old.form.record, {}).gaps
    others = (field for field in changed if set(gaps).isdisjoint(list_prefixes(field)))
    return dict.fromkeys(map(".".join, (*gaps, *others))) | _find_known_renames(old, new)


def _suggest_link(old: _Sender, new: _Sender, gained: Sequence[Path]) -> dict[str, str | None]:
    """The `changes` that pair fields by similar names, then by equal types, and then in their order."""
    before, after = record_to_fields(old.form.record), record_to_fields(new.form.record)
    types = {".".join(path): field.type for path, field in before.items()}
    brought = (path for field in new.list_fields(gained) for path in list_prefixes(field) if path not in before)
    unpaired = {".".join(path): after[path].type for path in brought}
    changes = suggest_changes(old.form.record, new.form.record) | _find_known_renames(old, new)
    for needs_equal_type in (True, False):
        for name in [name for name, text in changes.items() if text is None]:
            free = (other for other in unpaired if other not in changes.values())
            likely = (other for other in free if not needs_equal_type or unpaired[other] == types[name])
            changes[name] = next((other for other in likely if _is_valid(changes | {name: other}, old, new)), None)
    return changes


def _is_valid(changes: Mapping[str, str | None], old: _Sender, new: _Sender) -> bool:
    try:
        complete_transform(old.form.record, new.form.record, changes)
    except MorphError:
        return False
    return True
