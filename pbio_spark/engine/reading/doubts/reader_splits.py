"""Finds the formats that leave a column of `readerFormat` null, and bring a field that the reader does not see.

That is a gradual rollout of a rename without `evolve`. `splits` has the rule. A column that no known version fills is
left to `planning.unfilled`, since a reader may be deployed before its senders.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, partial

from ecode.types import Record
from morph import Resolution
from morph.analysis.slots import list_prefixes
from morph.effects import Effects, Unwritten
from morph.evolution.missing_steps import MissingStep
from morph.planning.columns import fold
from morph.transforms import Key
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.planning.entry_hints import find_missing_steps, rank_versions
from pbio_spark.engine.reading.planning.own_transforms import select_named
from pbio_spark.versioning.columns.splits import SplitFinder, list_names, list_sources


def find_reader_splits(query: ReadQuery) -> Iterator[Doubt]:
    """One doubt for each missing step that costs the query a needed column."""
    make_finder = cache(partial(_make_finder, query))
    reported: set[MissingStep] = set()
    for form in query.formats:
        key = form.id.hex()
        answer = query.planner.plan(key).answer
        if not isinstance(answer, Resolution):
            continue
        if not (empty := _list_empty(query, dict(query.request.reader.types)[answer.wanted], key)):
            continue
        finder = make_finder(answer.wanted, form.name)
        for split in finder.find(key, empty):
            effects = finder.effects(split.step.source)
            seen = list_sources(effects, effects.keys() - split.lost)
            unseen = [field for field in split.brought if field not in seen]
            if unseen and split.step not in reported:
                reported.add(split.step)
                yield finder.to_doubt(split, list_names("field", unseen))
            if unseen:  # The entries for a later split depend on the answer to this one.
                break


def _list_empty(query: ReadQuery, wanted: Record, key: Key) -> list[Path]:
    """The needed columns that neither a format nor the option `defaults` fills."""
    filled = _find_effects(query, wanted, key)
    empty = (column for column in record_to_leaves(wanted) if column not in filled)
    return [column for column in empty if query.needs(column) and ".".join(column) not in query.plan.selection.defaults]


def _make_finder(query: ReadQuery, wanted: Key, name: str) -> SplitFinder:
    request = query.request
    types = dict(request.reader.types)
    more = (*request.described, *request.read)
    declared = query.catalogue.history_of_routes(more, select_named(request.transforms), types.values())
    versions = rank_versions(declared, request.reader, wanted, name)
    effects = cache(partial(_find_effects, query, types[wanted]))
    owners: dict[Path, Key] = {}
    for version in versions:
        owners = dict.fromkeys(effects(version.key), version.key) | owners
        if len(owners) == len(record_to_leaves(types[wanted])):
            break
    missing = find_missing_steps(declared, request.reader, versions)
    return SplitFinder(missing, query.planner.history, effects, owners, query.plan.wording.transforms, request.ends)


def _find_effects(query: ReadQuery, wanted: Record, key: Key) -> Effects:
    """How a format fills the fields of a wanted type: by their names in any letter case, or by their aliases."""
    plan = query.planner.plan(key).plan
    aliases = query.plan.selection.aliases
    reached = {fold(path): path for path in record_to_fields(plan.reached)}
    effects = {}
    for column in record_to_leaves(wanted):
        alias = tuple(aliases.get(".".join(prefix), prefix[-1]) for prefix in list_prefixes(column))
        found = (plan.effect_at(reached[name]) for name in map(fold, (column, alias)) if name in reached)
        if effect := next((effect for effect in found if not isinstance(effect, Unwritten)), None):
            effects[column] = effect
    return effects
