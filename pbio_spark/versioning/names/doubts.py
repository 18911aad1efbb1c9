"""Finds the reasons why a number such as `trip@2`, or `oldest`, may mean another version than a job was written for.

A format may carry a *step*, a program that converts its records to its parent. Numbers count along these steps from the
*root*, the oldest version that a job knows, so they move if a job sees another root or other steps. Each finding is a
*doubt*: a warning that the option `strict` can make an error. The cases are these:

1. *No steps fix the number.* Two unlinked types of one name are numbered by the order of their files. `find_format`
   leaves that doubt in `catalogue.warnings`.
2. *A cut history.* An old file describes the versions 1 and 2, and a new one only 2 and 3. Once the old file is
   deleted, `trip@2` means the third version.
3. *A copy.* A copy of `trip@2` in a new folder brings its history along, renamed to `record@1` and `record@2`. All rows
   are `record@2`, but a job that reads `record@1` may mean these rows. That is a doubt if the two versions differ in
   the name or the meaning of a field.
4. *An implied step.* A *channel*, a stream of events whose type can evolve, went from A to B without a step, and then
   to C with a step to B. The channel links B to A in memory, by an *implied* step, so in its order A is version 1. A
   read counts only declared steps, and so takes B for version 1. That is a doubt if a field means something else in B
   than in A.
5. *Another answer.* A writer also counts the history that its rows bring, so it may get another version by a number
   than a read of its target would.

On a channel, case 4 comes first, and case 1 does not count if the channel's own steps fix the number. Cases 2 and 3 are
sought only for a version that steps link. Here a read meets two unlinked types, so a number is in doubt, while an ID
never is:

>>> from pbio_spark.formats.evolve import evolve
>>> km, m = Format.of({"trip": {"km": "float64"}}), Format.of({"trip": {"m": "float64"}})
>>> def doubt(name, *formats):
...     return [found.kind.name for found in find_name_doubts(name, Catalogue(formats), formats, NO_FILES)]
>>> doubt("trip@2", km, m), doubt(m.id.hex(), km, m)
(['UNFIXED_NUMBER'], [])

A step fixes the number. But a writer that has taken `trip@2` for the first type gets the doubt of case 5:

>>> linked = evolve(km, m, changes={"km": "m / 1000"})
>>> doubt("trip@2", linked)
[]
>>> check_number("trip@2", km, Catalogue([linked])).reason[:45]
'trip@2 means another type here than in a read'

In case 4, A has `length` in km and B in metres:

>>> from pbio_spark.formats.store import MemoryStore
>>> from pbio_spark.versioning.lineage import ChannelVersions
>>> a, b, c = (Format.of({"trip": {"length": {"type": "float64", "units": unit}}}) for unit in ("km", "m", "ft"))
>>> c = evolve(b, c, changes={})
>>> store = MemoryStore([a, b, c])
>>> known = Catalogue(ChannelVersions([a, b, c], store).describe(), store)
>>> find_name_doubts("trip@1", known, [c], NO_FILES, channel=c)[0].reason
'trip@1 counts only declared steps, and has had another meaning before the channel evolved'

A `Catalogue` holds the formats that a job has met, and its store of further ones. A *key* is the hexadecimal ID of a
format. `strict=all` makes all these doubts errors, apart from mere notices, and `strict=true` only some.

Reads call `find_name_doubts`. Writes and subscriptions, which have looked the name up already, call `check_number`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property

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
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.numbers import OLDEST, find_fixed, suggest_ids
from pbio_spark.wire.indexes.sidecar import FileIndex


@dataclass(frozen=True)
class FileHistories:
    """The formats that each file of a read describes, and which of them have records."""

    indexes: Sequence[FileIndex] = ()

    @cached_property
    def described(self) -> list[tuple[Format, ...]]:
        """The formats of each file. Files with the same formats count once."""
        return list(dict.fromkeys(tuple(index.formats) for index in self.indexes))

    @cached_property
    def with_records(self) -> set[Format]:
        """The formats of which any file has records."""
        pairs = (zip(index.formats, index.counts, strict=True) for index in self.indexes)
        return {form for of_file in pairs for form, count in of_file if count}


NO_FILES = FileHistories()


def counts_from_root(name: str) -> bool:
    """Return True if a name is `oldest`, or has a number."""
    return name.lower() == OLDEST or ("@" in name and name.rpartition("@")[2].isdigit())


def find_name_doubts(
    name: str, catalogue: Catalogue, read: Sequence[Format], files: FileHistories, channel: Format | None = None
) -> list[Doubt]:
    """List the doubts of a read about one name. A name that means nothing has none, since its lookup is an error.

    Args:
        read: the formats whose records are read.
        channel: the type of the channel that is read, if it is one.
    """
    if not counts_from_root(name):
        return []
    as_read = _as_read(catalogue, channel)
    try:
        key = find_format(name, as_read, read).id.hex()
    except PbioError:
        return []
    if channel is not None and (moved := _doubt_implied_step(name, key, catalogue)):
        return moved
    doubts = list(as_read.warnings.values())  # Case 1, which the lookup has left there.
    if doubts and channel is not None and _is_fixed_by_channel(name, key, channel, as_read):
        return []
    history, _ = as_read.history_of_names()
    if not doubts and history.version_of(key) in history.chained:  # Stored steps link it to other versions.
        doubts += _doubt_cut_history(name, key, history, as_read, files) or _doubt_copy(name, key, history, files)
    return doubts


def check_number(
    name: str,
    chosen: Format,
    catalogue: Catalogue,
    read: Sequence[Format] = (),
    files: FileHistories = NO_FILES,
    channel: Format | None = None,
) -> Doubt | None:
    """Return the doubt about a name by which a writer or a subscriber has got the format `chosen`.

    It has the reason of the first doubt that would stop a read under `strict=all`, or else says that a read would get
    another version.
    """
    if not counts_from_root(name):
        return None
    catalogue = catalogue.with_formats((*catalogue.formats, chosen))
    as_read = _as_read(catalogue, channel)
    try:
        found = find_format(name, as_read, read)
    except PbioError:
        return None
    history, _ = as_read.history_of_names([chosen])
    doubts = find_name_doubts(name, catalogue, read, files, channel)
    if history.version_of(found.id.hex()).stem is not history.version_of(chosen.id.hex()).stem:
        reason = f"{name} means another type here than in a read, which gets {found.id.hex()}"
        doubts.append(Doubt(DoubtKind.NUMBER_OUTSIDE_READ, reason, "", versions=(name,)))
    if not doubts:
        return None
    # A read's hint names the options of reads, and its kind may stop `strict=true`. Neither suits a writer or
    # subscriber.
    return replace(doubts[0], kind=DoubtKind.NUMBER_OUTSIDE_READ, hint=suggest_ids(chosen.id.hex(), history))


def _as_read(catalogue: Catalogue, channel: Format | None) -> Catalogue:
    """Return a catalogue in which names mean what they do in a read: a channel's type first, and no implied steps."""
    formats = catalogue.formats
    if channel is not None:
        formats = (channel, *(form for form in formats if not carries_implied_step(form)))
    return catalogue.with_formats(formats)


def _is_fixed_by_channel(name: str, key: str, channel: Format, catalogue: Catalogue) -> bool:
    """Return True if the channel's own history fixes a number.

    Other types of that name in the store, such as events with further fields, do not move a channel's numbers.
    """
    history = catalogue.with_formats([channel, *filter(prior_ids, catalogue.formats)]).history_of_routes()
    return history.labels.get(key) == name and history.version_of(key) in history.fixed_numbers


def _doubt_implied_step(name: str, key: str, catalogue: Catalogue) -> list[Doubt]:
    """List the doubt if a channel's first type has lost its number to a later type with another meaning.

    That happens if no declared step leads to the channel's first type. The catalogue has the implied steps, which
    give the channel's own order, while `key` is the format that the declared steps alone have given.
    """
    implied = {form.id.hex() for form in catalogue.formats if carries_implied_step(form)}
    if not implied:
        return []
    history = catalogue.history_of_routes()
    in_channel_order = find_fixed(name, history)
    if key not in history.labels or in_channel_order is None:
        return []
    route = history.find_routes(key).get(in_channel_order, ())
    if not history.meanings.find_changes(route):
        return []
    # The format that holds an implied step exists only in memory, so the hint prefers an ID that is stored.
    earlier = min(in_channel_order.keys, key=implied.__contains__)
    reason = f"{name} counts only declared steps, and has had another meaning before the channel evolved"
    hint = Remedy("to keep that, give {readerFormat}={}; for the later one, give {readerFormat}={}", earlier, key)
    kind = DoubtKind.NUMBER_SKIPS_IMPLIED_STEP
    return [Doubt(kind, reason, hint, versions=(name,))]


def _doubt_cut_history(
    name: str, key: str, history: History, catalogue: Catalogue, files: FileHistories
) -> list[Doubt]:
    """List the doubt if the history of some file begins after the root, and the store does not complete it."""
    named = history.version_of(key)
    family = history.find_family([named])
    stored = list(catalogue.store or ())
    known = {form.id: form for formats in (stored, *files.described) for form in formats}
    with_priors = {format_id for format_id, form in known.items() if prior_ids(form)}
    for formats in files.described:
        continuing = (form for form in (*formats, *stored) if form.id in with_priors)
        for start in _find_cuts(formats, continuing, history):
            # Each record name has numbers of its own, so lost ancestors of another name shift none.
            shifts = name.lower() == OLDEST or any(older.name == named.name for older in start.ancestors)
            if start in family and shifts:
                reason = (
                    f"{name} means another version once older files expire, or did before they came, since the history "
                    f"of some files begins at {history.label(start)}"
                )
                complete = Remedy(
                    "if it has always meant the first of these, give a {formatStore} that has the whole history"
                )
                hint = Remedies(suggest_ids(key, history), complete, by="; or, ")
                labels = history.label(named), history.label(start)
                return [Doubt(DoubtKind.CUT_HISTORY, reason, hint, versions=labels)]
    return []


def _find_cuts(formats: Sequence[Format], continuing: Iterable[Format], history: History) -> Iterator[Version]:
    """Yield the versions of a file's formats that have a parent, but no step to it among the formats `continuing`."""
    continued = {history.version_of(form.id.hex()) for form in continuing}
    for form in formats:
        version = history.version_of(form.id.hex())
        if version.parents and version not in continued:
            yield version


def _doubt_copy(name: str, key: str, history: History, files: FileHistories) -> list[Doubt]:
    """List the doubt if a name means the root of a history called `record`, and all its rows are of later versions.

    A copy in a new folder is called `record`, and brings its history. Up to release 1.2.0 it brought none, so its rows
    were `record@1`. Nothing tells such a copy from a history of that name whose first records have expired.
    """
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
        return []  # Either answer gives the same columns.
    copied_label = history.label(copied)
    first_label = history.label(first)
    reason = (
        f"{name} means the first version, which no record has. The rows were written as {copied_label}, with other "
        "names or meanings, perhaps as a copy that brought its history along"
    )
    as_written = copied_label if copied in history.fixed_numbers else written[copied].id.hex()
    hint = Remedy(
        "for the rows as they were written, give {readerFormat}={}; for {}, give {readerFormat}={}",
        as_written,
        first_label,
        key,
    )
    kind = DoubtKind.FIRST_VERSION_WITHOUT_RECORDS
    return [Doubt(kind, reason, hint, versions=(copied_label, first_label))]


def _is_established(history: History, route: Route) -> bool:
    """Return True if some steps plainly change a meaning, as `x / 100` does, or cannot be analysed.

    Only such a change may stop a job under `strict=true`. No release changes `seems_same`, so no upgrade stops more
    jobs.
    """
    with suppress(MorphError):
        return not history.meanings.seems_same(route)
    return True
