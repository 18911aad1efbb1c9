"""The doubts about a number or `oldest` that may mean another version.

Reads call `find_name_doubts`. Writes, subscriptions and code at the sources reach it through `check_number`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from ecode.support.caching import cached_property
from ecode.support.remedies import Remedies, Remedy
from morph.errors import MorphError
from morph.history import History
from morph.transforms import Route
from morph.units import record_to_leaves
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.implied import carries_implied_step
from pbio_spark.versioning.names.numbers import OLDEST, suggest_ids
from pbio_spark.wire.indexes.sidecar import FileIndex


@dataclass(frozen=True)
class FileHistories:
    """What each file of a read describes, and which of their formats have records."""

    indexes: Sequence[FileIndex] = ()

    @cached_property
    def described(self) -> list[tuple[Format, ...]]:
        """The formats of each file. Files with the same formats count once."""
        return list(dict.fromkeys(tuple(index.formats) for index in self.indexes))

    @cached_property
    def with_records(self) -> set[Format]:
        pairs = (zip(index.formats, index.counts, strict=True) for index in self.indexes)
        return {form for of_file in pairs for form, count in of_file if count}


NO_FILES = FileHistories()


def counts_from_root(name: str) -> bool:
    """Whether a name is a number or `oldest`."""
    return name.lower() == OLDEST or (name.rpartition("@")[2].isdigit() and "@" in name)


def find_name_doubts(
    name: str, catalogue: Catalogue, read: Sequence[Format], files: FileHistories, channel: Format | None = None
) -> list[Doubt]:
    """The doubts about one name. A name that means nothing has none, since its lookup raises an error elsewhere.

    Args:
        channel: the type of the channel that is read.
    """
    if not counts_from_root(name):
        return []
    trial = _as_read(catalogue, channel)
    try:
        key = trial.find(name, read).id.hex()
    except PbioError:
        return []
    if channel is not None and (moved := _doubt_implied(name, key, catalogue)):
        return moved
    doubts = list(trial.warnings.values())
    if doubts and channel is not None and _is_fixed_by_channel(name, key, channel, trial):
        return []
    history, _ = trial.find_history()
    if not any(doubt.is_error("all") for doubt in doubts) and history.version_of(key) in history.chained:
        doubts += _doubt_cut(name, key, history, trial, files) or _doubt_copy(name, key, history, files)
    return doubts


def check_number(
    name: str,
    chosen: Format,
    catalogue: Catalogue,
    read: Sequence[Format] = (),
    files: FileHistories = NO_FILES,
    channel: Format | None = None,
) -> Doubt | None:
    """The doubt that a read would have about a name, for another entry, which has found `chosen` by that name.

    It is also a doubt if a read would find another version.
    """
    if not counts_from_root(name):
        return None
    catalogue = Catalogue((*catalogue.formats, chosen), catalogue.store)
    trial = _as_read(catalogue, channel)
    try:
        found = trial.find(name, read)
    except PbioError:
        return None
    history, _ = trial.find_history([chosen])
    doubts = [doubt for doubt in find_name_doubts(name, catalogue, read, files, channel) if doubt.is_error("all")]
    if history.version_of(found.id.hex()).stem is not history.version_of(chosen.id.hex()).stem:
        reason = f"{name} means another type here than in a read, which gets {found.id.hex()}"
        doubts.append(Doubt(DoubtKind.NUMBER_OUTSIDE_READ, reason, "", versions=(name,)))
    if not doubts:
        return None
    hint = suggest_ids(chosen.id.hex(), history)
    return replace(doubts[0], kind=DoubtKind.NUMBER_OUTSIDE_READ, hint=hint)


def _as_read(catalogue: Catalogue, channel: Format | None) -> Catalogue:
    """A new catalogue in which names mean what they do in a read: with a channel's type first, and no implied steps."""
    formats = catalogue.formats
    if channel is not None:
        formats = (channel, *(form for form in formats if not carries_implied_step(form)))
    return Catalogue(formats, catalogue.store)


def _is_fixed_by_channel(name: str, key: str, channel: Format, catalogue: Catalogue) -> bool:
    """Other types of that name in the space, such as events with further fields, do not move a channel's numbers."""
    history = Catalogue([channel, *filter(prior_ids, catalogue.formats)], catalogue.store).trace_history((), (), ())
    return history.labels.get(key) == name and history.version_of(key) in history.fixed_numbers


def _doubt_implied(name: str, key: str, catalogue: Catalogue) -> list[Doubt]:
    """Numbers count only declared steps. So the first type of a channel loses its number to a later one, if it has
    evolved without a step to it, or by a step between two schemas."""
    if not any(map(carries_implied_step, catalogue.formats)):
        return []
    history = catalogue.trace_history((), (), ())
    adopted = [version for version in history.fixed_numbers if history.label(version) == name]
    if key not in history.labels or not adopted:
        return []
    route = history.find_routes(key).get(adopted[0], ())
    if not history.meanings.find_changes(route):
        return []
    implied = {form.id.hex() for form in catalogue.formats if carries_implied_step(form)}
    earlier = min(adopted[0].keys, key=implied.__contains__)
    reason = f"{name} counts only declared steps, and has had another meaning before the channel evolved"
    hint = Remedy("to keep that, give {readerFormat}={}; for the later one, give {readerFormat}={}", earlier, key)
    kind = (
        DoubtKind.NUMBER_SKIPS_IMPLIED_STEP
        if _is_established(history, route)
        else DoubtKind.SUSPECTED_NUMBER_SKIPS_IMPLIED_STEP
    )
    return [Doubt(kind, reason, hint, versions=(name,))]


def _doubt_cut(name: str, key: str, history: History, catalogue: Catalogue, files: FileHistories) -> list[Doubt]:
    """Numbers count from the root. If a file lacks the root, they shift once the files that have it are gone."""
    named = history.version_of(key)
    family = history.find_family([named])
    stored = list(catalogue.store or ())
    known = {form.id: form for formats in (stored, *files.described) for form in formats}
    with_priors = {format_id for format_id, form in known.items() if prior_ids(form)}
    for formats in files.described:
        continued = (form for form in (*formats, *stored) if form.id in with_priors)
        for start in _find_starts(formats, continued, history):
            is_counted = name.lower() == OLDEST or any(older.name == named.name for older in start.ancestors)
            if start in family and is_counted:
                label = history.label(named)
                reason = (
                    f"{name} means another version once older files expire, or did before they came, since the history "
                    f"of some files begins at {history.label(start)}"
                )
                hint = Remedies(
                    suggest_ids(key, history),
                    Remedy(
                        "if it has always meant the first of these, give a {formatStore} that has the whole history"
                    ),
                    by="; or, ",
                )
                return [Doubt(DoubtKind.CUT_HISTORY, reason, hint, versions=(label, history.label(start)))]
    return []


def _find_starts(formats: Sequence[Format], with_priors: Iterable[Format], history: History) -> Iterator[Version]:
    """The versions of a file's formats that have a parent, to which none of the formats `with_priors` leads."""
    continued = {history.version_of(form.id.hex()) for form in with_priors}
    for form in formats:
        version = history.version_of(form.id.hex())
        if version.parents and version not in continued:
            yield version


def _doubt_copy(name: str, key: str, history: History, files: FileHistories) -> list[Doubt]:
    """A copy in a new folder is called `record`, and brings its history. Up to release 1.2.0 it brought none, so its
    rows were `record@1`. Nothing tells such a copy from a history of that name whose first records have expired."""
    first = history.version_of(key)
    if first.name != DEFAULT_NAME or first.parents:
        return []
    written = {history.version_of(form.id.hex()): form for form in files.with_records if form.name == DEFAULT_NAME}
    if not written or not all(first in version.stem.ancestors for version in written):
        return []
    copied = min(written, key=history.age_of)
    route = history.find_routes(copied.key)[first]
    has_same_names = record_to_leaves(first.shape).keys() == record_to_leaves(copied.shape).keys()
    if has_same_names and not history.meanings.find_changes(route):
        return []
    labels = history.label(copied), history.label(first)
    reason = (
        f"{name} means the first version, which no record has. The rows were written as {labels[0]}, with other "
        "names or meanings, perhaps as a copy that brought its history along"
    )
    own = labels[0] if copied in history.fixed_numbers else written[copied].id.hex()
    hint = Remedy(
        "for the rows as they were written, give {readerFormat}={}; for {}, give {readerFormat}={}", own, labels[1], key
    )
    is_established = not has_same_names or _is_established(history, route)
    kind = (
        DoubtKind.FIRST_VERSION_WITHOUT_RECORDS if is_established else DoubtKind.SUSPECTED_FIRST_VERSION_WITHOUT_RECORDS
    )
    return [Doubt(kind, reason, hint, versions=labels)]


def _is_established(history: History, route: Route) -> bool:
    """Whether release 1.5.0 had a doubt about the meanings along a route."""
    with suppress(MorphError):
        return not history.meanings.seems_same(route)
    return True
