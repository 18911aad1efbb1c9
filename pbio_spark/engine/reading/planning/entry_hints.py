"""Puts suggested entries of `transforms` into hints, such as those of PBIO_REJECTED and PBIO_CANNOT_MERGE."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache

from ecode.support.remedies import Remedies, Remedy, recall_hint
from ecode.types import Record
from morph import MorphError, Rejection
from morph.evolution.entry_ends import BY_IDS, EntryEnds
from morph.evolution.missing_steps import MissingStep, MissingSteps, measure_nearness
from morph.evolution.suggest import entries_to_hint, spell_entries, suggest_entry
from morph.history import History
from morph.planning.joining import Conflict
from morph.planning.planner import FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.transforms import Key
from morph.units import record_to_fields
from morph.versions import Version
from pbio_spark.engine.reading.request import BoundRequest, Wording
from pbio_spark.formats import Format
from pbio_spark.versioning.catalogue import Catalogue

_suggest_entry = lru_cache(maxsize=1 << 8)(suggest_entry)
"""The ways of many rejected formats share their steps."""


def find_entry_ends(wording: Wording, formats: Sequence[Format]) -> EntryEnds:
    """The order of the headers says which format is older, and then the order of some formats with records."""
    headers = dict(wording.headers)
    return EntryEnds((*headers, *(form.id.hex() for form in formats)), headers)


def suggest_for_rejection(rejection: Rejection, planner: FormatPlanner, request: BoundRequest) -> str:
    """The hint that leads a rejected format over its nearest version to the reader's type."""
    if not rejection.considered:  # No wanted type has its name.
        return recall_hint(rejection)
    history = planner.history
    wanted = rejection.considered[0].wanted
    versions = rank_versions(history, request.reader, wanted, rejection.name)
    nearest = versions[0].key
    steps = find_missing_steps(history, request.reader, versions).between(rejection.incoming, nearest)
    is_own_type = versions[0] is not find_exact(history, request.reader, wanted)
    if is_own_type and isinstance(planner.plan(nearest).answer, Rejection):
        steps.append(MissingStep(nearest, wanted))
    types = dict(request.reader.types)
    return with_entries(
        recall_hint(rejection), steps, history, types, request.ends, has_entries=bool(request.transforms)
    )


def suggest_for_merge(hint: str, formats: Sequence[Format], catalogue: Catalogue, request: BoundRequest) -> str:
    """The hint that links all formats of a table to its first."""
    history = catalogue.history_of_routes((*request.described, *formats), request.transforms)
    keys = [form.id.hex() for form in formats]
    missing = MissingSteps(history, keys)
    steps = dict.fromkeys(request.ends.orient(step, history) for key in keys for step in missing.between(key, keys[0]))
    hint = with_entries(hint, list(steps), history, {}, request.ends, has_entries=bool(request.transforms))
    with suppress(MorphError):  # `with_entries` has suggested none.
        if name := next((name for step in steps for name in _list_unconverted(step, history)), None):
            return Remedy("no copy converts {}, so write an expression in place of its null: {}", repr(name), hint)
    return hint


def _list_unconverted(step: MissingStep, history: History) -> list[str]:
    """The fields that both ends of a step have, and that its entry leaves null. They still conflict in a table."""
    new, old = map(history.graph.known, step)
    changes = _suggest_entry(step, old, new).linked
    return [name for name in map(".".join, record_to_fields(new)) if changes.get(name, name) is None]


def suggest_for_conflict(
    key: Key, conflict: Conflict, missing: MissingSteps, label: Callable[[Key], str], ends: EntryEnds
) -> str:
    """The hint for a format that fits versions with different meanings. It offers the nearest first."""
    nearest = missing.between(key, conflict.first.key)[-1]
    return suggest_links(key, (nearest.target, conflict.second.key, conflict.first.key), missing.history, label, ends)


def suggest_links(
    key: Key, targets: Iterable[Key], history: History, label: Callable[[Key], str], ends: EntryEnds
) -> str:
    """The hint that offers an entry from a format to each of some versions, whose meanings it may have."""
    remedies = []
    for target in dict.fromkeys(targets):
        step = ends.orient(MissingStep(key, target), history)
        entry = _suggest_entry(step, history.graph.known(step.target), history.graph.known(step.source))
        remedies.append(Remedy("for {}, give {}", label(target), spell_entries({step: entry.unrelated}, ends)))
    return Remedy("link it to the version whose meanings it has: {}", Remedies(*remedies, by="; or "))


def with_entries(
    hint: str,
    steps: Sequence[MissingStep],
    history: History,
    types: Mapping[Key, Record],
    ends: EntryEnds = BY_IDS,
    *,
    has_entries: bool = False,
) -> str:
    """Replace the first remedy of a hint, which asks for a transform in general words, by the entries of some steps.

    Args:
        types: the reader's own, at which a step may end.
    """
    known = history.graph.known
    steps = [ends.orient(step, history) for step in steps]
    with suppress(MorphError):  # The types are too complex to compare.
        if entries := [_suggest_entry(s, types.get(s.target) or known(s.target), known(s.source)) for s in steps]:
            source, target = (ends.headers.get(key) or history.labels.get(key, key) for key in steps[0])
            purpose = f"add a transform from {source} to {target}" if len(steps) == 1 else "link the versions"
            others = hint.parts[1:] if isinstance(hint, Remedies) else ()
            return Remedies(entries_to_hint(entries, purpose, ends, has_entries=has_entries), *others, by="; or ")
    return hint


def rank_versions(history: History, reader: ReaderSpec, wanted: Key, name: str) -> list[Version]:
    """The versions with a record name and their relatives, from the nearest to a wanted type to the furthest."""
    record = dict(reader.types)[wanted]
    exact = find_exact(history, reader, wanted)
    versions = history.find_family(version for version in history.versions if version.name == name)
    return sorted(
        versions, key=lambda version: (version is exact, measure_nearness(version.shape, record)), reverse=True
    )


def find_missing_steps(history: History, reader: ReaderSpec, ranked: Sequence[Version]) -> MissingSteps:
    """The steps that are missing among some versions, of which the reader is nearest to the first."""
    known = {key for version in ranked for key in version.keys}
    keys = [key for key in history.graph.keys if key in known]
    return MissingSteps(history, keys, [key for key in reader.earlier if key in known], ranked[0].key)


def find_exact(history: History, reader: ReaderSpec, wanted: Key) -> Version | None:
    """The version that a wanted type is, if a known format has it."""
    named = dict(reader.named).get(wanted)
    return history.find_version(dict(reader.types)[wanted]) if named is None else history.version_of(named)
