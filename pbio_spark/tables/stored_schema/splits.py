"""Finds the formats whose values leave a stored column for a new one. `versioning.columns.splits` has the rule.

Only the run that adds the column reports a split.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import takewhile

from morph.effects import Effects
from morph.evolution.entry_ends import EntryEnds
from morph.evolution.missing_steps import MissingStep, MissingSteps
from morph.planning.format_plan import FormatPlan
from morph.planning.new_fields import find_new_fields
from morph.transforms import Key
from morph.units import Path
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.planning.own_transforms import bind_transforms, select_named
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.history import oldest_first, with_histories
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_catalogue
from pbio_spark.tables.query.schema import is_wanted
from pbio_spark.tables.stored_schema.growth import make_planner
from pbio_spark.tables.stored_schema.schema import StoredSchema
from pbio_spark.versioning.columns.splits import ColumnSplit, SplitFinder, list_names, list_sources

_OUTCOME = "The stored schema grows, and the values are split between these columns"


def find_splits(
    stored: StoredSchema, grown: StoredSchema, formats: Sequence[Format], options: Options
) -> Iterator[Doubt]:
    """One doubt for each step on which some formats have split a column while a schema has grown by them."""
    added = grown.pins[len(stored.pins) :]
    if not added or len(grown.formats) < 2:
        return
    earlier = [form for form in _sort_by_arrival(stored.formats) if is_wanted(form, options)]
    finder = _make_finder(grown, earlier, formats, options)
    # A stored format with fields that no stored column has was only described, or a new entry has cut it off from them.
    find_stored_sources = make_planner(replace(grown, columns=stored.columns), options).find_sources
    plans = {form.id.hex(): find_stored_sources(form) for form in earlier}
    met = {key: _plan_to_effects(plan) for key, plan in plans.items() if not find_new_fields(plan)}
    reported: set[MissingStep] = set()
    for key in dict.fromkeys(pin.key for pin in added):
        own = [pin.column for pin in added if pin.key == key]
        older_columns = takewhile(own[0].__ne__, finder.owners)
        for split in finder.find(key, older_columns):
            lost = _list_newly_lost(split, finder, met)
            gained = [column for column in own if not _is_only_place(column, finder.effects(split.step.target))]
            if lost and gained and split.step not in reported:
                reported.add(split.step)
                yield finder.to_doubt(split._replace(lost=lost), list_names("column", gained), _OUTCOME)


def _make_finder(
    schema: StoredSchema, earlier: Sequence[Format], formats: Sequence[Format], options: Options
) -> SplitFinder:
    planner = make_planner(schema, options)
    catalogue = options_to_catalogue(options, schema.formats)
    request = ReadRequest(transforms=options.transforms, is_stream=True)
    own = bind_transforms(request, catalogue, [*earlier, *formats], ())
    history, by_key = catalogue.history_of_names(own.formats, own.transforms)
    declared, _ = catalogue.history_of_names(own.formats, select_named(own.transforms))
    find_effects = cache(lambda key: _plan_to_effects(planner.find_sources(by_key[key])))
    owners = {pin.column: pin.key for pin in schema.pins}
    keys = [*(form.id.hex() for form in planner.sort_by_age(formats)), *owners.values()]
    missing = MissingSteps(declared, keys, [form.id.hex() for form in earlier])
    headers = {} if options.c_header is None else dict(options.c_header.headers)
    ends = EntryEnds(tuple(headers), headers)
    return SplitFinder(missing, history, find_effects, owners, options.transforms, ends)


def _plan_to_effects(plan: FormatPlan) -> Effects:
    return {column: source.effect for column, source in plan.sources.items() if column not in plan.unwritten}


def _sort_by_arrival(formats: Sequence[Format]) -> list[Format]:
    """A schema stores formats as they come, but a format's history after it."""
    return list(dict.fromkeys(older for form in with_histories(formats) for older in oldest_first(form)))


def _list_newly_lost(split: ColumnSplit, finder: SplitFinder, met: Mapping[Key, Effects]) -> list[Path]:
    """The lost columns, without those that the sender's versions have left null in earlier runs."""
    history = finder.missing.history
    source, target = map(history.version_of, split.step)
    if source.name != target.name and met.keys().isdisjoint(target.keys):  # Two kinds of record begin side by side.
        return []
    relatives = [key for version in history.find_family([source]) for key in version.keys if key in met]
    return [column for column in split.lost if not relatives or any(column in met[key] for key in relatives)]


def _is_only_place(column: Path, effects: Effects) -> bool:
    """Whether a column is the only place of a format's field. `temp_2` is not, if `temp` gets the same field."""
    return column in effects and not effects[column].sources.issubset(list_sources(effects, effects.keys() - {column}))
