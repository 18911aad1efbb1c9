"""Finds the formats that leave a column of `readerFormat` or of a schema null, and bring a field that it does not show.

That is a rename without `evolve`. While a known format has the old name, `splits` has the rule. Once its last file is
gone, only the reader's own type has that name, and stands in for the old version.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import product
from operator import itemgetter

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from morph import Rejection
from morph.effects import Effects, Unwritten
from morph.evolution.missing_steps import MissingStep
from morph.evolution.names import compare_names
from morph.evolution.suggest import changes_to_json
from morph.planning.columns import fold
from morph.planning.planner import FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.transforms import Key
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.entry_hints import find_entry_ends, find_missing_steps, rank_versions
from pbio_spark.engine.reading.planning.own_transforms import select_named
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.versioning.catalogue import link_formats
from pbio_spark.versioning.columns.splits import SplitFinder, are_unrelated, list_names, list_sources
from pbio_spark.versioning.names.stability import NO_FILES

_COLUMNS = "columns"
"""The name under which the columns of a schema count as a reader's type."""


def to_split_query(plan: ReadPlan, formats: Sequence[Format], needed: pa.Schema) -> ReadQuery | None:
    """Return the query in which splits are sought, or None if the read can have none.

    A stored schema finds its own splits.
    """
    request, wording = plan.selection.request or BoundRequest(), plan.wording
    converters = (plan.converters[form.id] for form in formats)
    has_nulls = any(not isinstance(converter, Rejection) and converter.unfilled for converter in converters)
    if not (wording.has_options or request.reader.channel) or wording.on_unfilled == "ignore" or request.reader.pins:
        return None
    if request.reader.channel and not (wording.has_types and has_nulls):
        return None
    planner = None if plan.router is None else plan.router.planner_for(formats)
    if wording.has_types:
        return None if planner is None else ReadQuery(plan, request, planner, needed, formats, NO_FILES)
    if not (wording.is_projection and has_nulls) or request.transform is not None:
        return None
    try:
        columns = arrow_to_record(plan.selection.data_schema, formats[0].name)
    except PbioError:  # No record type has such columns.
        return None
    if planner is None:
        planner = FormatPlanner(link_formats((*plan.formats, *formats)), ReaderSpec(columns=columns))
        request = replace(request, ends=find_entry_ends(wording, formats))
    return ReadQuery(plan, request.with_reader(types=((_COLUMNS, columns),)), planner, needed, formats, NO_FILES)


def find_reader_splits(query: ReadQuery) -> Iterator[Doubt]:
    """One doubt for each missing step that costs the query a needed column."""
    if query.request.reader.channel:  # It admits only events that fill its type.
        return
    reported: set[MissingStep] = set()
    for form, _, empty, finder in _list_gaps(query):
        for split in finder.find(form.id.hex(), empty):
            effects = finder.effects(split.step.source)
            seen = list_sources(effects, effects.keys() - split.lost)
            unseen = [field for field in split.brought if field not in seen]
            if unseen and split.step not in reported and finder.may_have_moved(split._replace(brought=unseen)):
                reported.add(split.step)
                yield finder.to_doubt(split, list_names("field", unseen))
            if unseen:  # The entries for a later split depend on the answer to this one.
                break


def find_replaced_columns(query: ReadQuery) -> Iterator[Doubt]:
    """One doubt for each format that may have replaced a column which no known version fills.

    A schema and a reader of a channel leave many fields out on purpose, so there only a similar name counts.
    """
    for form, wanted, empty, finder in _list_gaps(query):
        effects = finder.effects(form.id.hex())
        seen = list_sources(effects, effects)
        unseen = {path: field for path, field in record_to_leaves(form.record).items() if path not in seen}
        owned = _list_owned(query, form, finder)
        columns = {path: record_to_leaves(wanted)[path] for path in empty if path not in owned}
        pairs = [
            (compare_names(column.name, field.name), ".".join(path), ".".join(other))
            for (path, column), (other, field) in product(columns.items(), unseen.items())
            if not (column.notes.hidden or field.notes.hidden or are_unrelated(column, field))
        ]
        likeness, name, other_name = max(pairs, key=itemgetter(0), default=(0, "", ""))
        is_whole = query.plan.wording.has_types and not query.request.reader.channel
        if name and (likeness or is_whole):
            reason = (
                f"records of the format {form.name} ({form.id.hex()}) leave the column {name!r} null and bring the "
                f"field {other_name!r}, and no step explains that"
            )
            yield Doubt(DoubtKind.SPLIT_COLUMN, reason, _suggest_rename(query, name, other_name), name)


def _list_owned(query: ReadQuery, form: Format, finder: SplitFinder) -> Collection[Path]:
    """The columns that `find_reader_splits` judges. On a channel, those that a relative of a format fills."""
    if not query.request.reader.channel:
        return finder.owners.keys()
    history = finder.history
    relatives = history.find_family([history.version_of(form.id.hex())])
    return {column for version in relatives for column in finder.effects(version.key)}


def _suggest_rename(query: ReadQuery, column: str, field: str) -> str:
    if not query.plan.wording.has_options:
        return f"if they are the same, call the type's field {field!r}; or, if not, give on_unfilled='ignore'"
    entries = f"[{changes_to_json({'changes': {column: field}})}]"
    return Remedies(
        Remedy("if that is its new name, give {transforms}={}", entries),
        Remedy("if they are unrelated, give {onUnfilled}=ignore"),
        by="; or, ",
    )


def _list_gaps(query: ReadQuery) -> Iterator[tuple[Format, Record, list[Path], SplitFinder]]:
    """Yield each format that leaves needed columns null, with the type that it is read as and these columns."""
    make_finder = cache(partial(_make_finder, query))
    types = dict(query.request.reader.types)
    for form in query.formats:
        answer = query.planner.plan(form.id.hex()).answer
        if isinstance(answer, Rejection):
            continue
        wanted = _COLUMNS if answer is None else answer.wanted
        if empty := _list_empty(query, types[wanted], form.id.hex()):
            yield form, types[wanted], empty, make_finder(wanted, form.name)


def _list_empty(query: ReadQuery, wanted: Record, key: Key) -> list[Path]:
    """The needed columns that neither a format nor the option `defaults` fills. An array fills its own count."""
    filled = _find_effects(query, wanted, key)
    counts = {name for struct in wanted.structs for name in struct.controls}
    empty = (column for column in record_to_leaves(wanted) if column not in filled and column[-1] not in counts)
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
    reached = {fold(path): path for path in record_to_fields(plan.reached)}
    effects = {}
    for column in record_to_leaves(wanted):
        alias = query.to_alias(column)
        found = (plan.effect_at(reached[name]) for name in map(fold, (column, alias)) if name in reached)
        if effect := next((effect for effect in found if not isinstance(effect, Unwritten)), None):
            effects[column] = effect
    return effects
