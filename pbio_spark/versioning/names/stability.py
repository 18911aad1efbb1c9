"""Refuses a number such as `trip@2`, or `oldest`, that may mean another version than a job was written for.

Numbers count along steps from the *root*, the oldest version that a job knows, so they move if a job sees another root
or other steps. The lookup refuses a number that no steps fix. These cases remain, each as PBIO_UNSTABLE_NUMBER:

1. *A cut history.* An old file describes the versions 1 and 2, and a new one only 2 and 3. Once the old file is
   deleted, `trip@2` means the third version.
2. *An implied step.* A channel went from A to B without a step, and then to C with a step to B. The channel links B to
   A in memory, by an *implied* step, so in its order A is version 1. A read counts only declared steps, and so takes B
   for version 1. That is an error if a field means something else in B than in A.
3. *Another answer.* A writer also counts the history that its rows bring, so it may get another version by a number
   than a read of its target would.

In this example of case 2, A has `length` in km and B in metres:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.formats.store import MemoryStore
>>> from pbio_spark.versioning.lineage import ChannelVersions
>>> a, b, c = (Format.of({"trip": {"length": {"type": "float64", "units": unit}}}) for unit in ("km", "m", "ft"))
>>> c = evolve(b, c, changes={})
>>> store = MemoryStore([a, b, c])
>>> known = Catalogue(ChannelVersions([a, b, c], store).describe(), store)
>>> find_name_error("trip@1", known, [c], NO_FILES, channel=c).reason
'trip@1 counts only declared steps, and has had another meaning before the channel evolved'

Reads call `find_name_error`. Writes and subscriptions, which have looked the name up already, call `check_number`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from ecode.support.remedies import Remedies, Remedy
from morph.history import History
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.implied import carries_implied_step
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.numbers import OLDEST, find_fixed, suggest_ids
from pbio_spark.wire.indexes.sidecar import FileIndex


@dataclass(frozen=True)
class FileHistories:
    """The formats that each file of a read describes."""

    indexes: Sequence[FileIndex] = ()

    @cached_property
    def described(self) -> list[tuple[Format, ...]]:
        """The formats of each file. Files with the same formats count once."""
        return list(dict.fromkeys(tuple(index.formats) for index in self.indexes))


NO_FILES = FileHistories()


def counts_from_root(name: str) -> bool:
    """Return True if a name is `oldest`, or has a number."""
    return name.lower() == OLDEST or ("@" in name and name.rpartition("@")[2].isdigit())


def find_name_error(
    name: str, catalogue: Catalogue, read: Sequence[Format], files: FileHistories, channel: Format | None = None
) -> PbioError | None:
    """Return the error of a read about one name. A name that means nothing has none here, since its lookup fails.

    Args:
        read: the formats whose records are read.
        channel: the type of the channel that is read, if it is one.
    """
    if not counts_from_root(name):
        return None
    as_read = _as_read(catalogue, channel)
    try:
        key = find_format(name, as_read, read).id.hex()
    except PbioError:
        return None
    if channel is not None and (moved := _refuse_implied_step(name, key, catalogue)):
        return moved
    history, _ = as_read.history_of_names()
    is_linked = history.version_of(key) in history.chained
    return _refuse_cut_history(name, key, history, as_read, files) if is_linked else None


def check_number(
    name: str,
    chosen: Format,
    catalogue: Catalogue,
    read: Sequence[Format] = (),
    files: FileHistories = NO_FILES,
    channel: Format | None = None,
    place: str | None = None,
) -> None:
    """Check a name by which a writer or a subscriber has got the format `chosen`.

    Raises PBIO_UNSTABLE_NUMBER if a read would stop at that name, or would get another version by it.
    """
    if not counts_from_root(name):
        return
    catalogue = catalogue.with_formats((*catalogue.formats, chosen))
    as_read = _as_read(catalogue, channel)
    history, _ = as_read.history_of_names([chosen])
    try:
        found = find_format(name, as_read, read)
    except PbioError as error:
        if error.code != "PBIO_UNSTABLE_NUMBER":
            return
        reason = error.reason
    else:
        if of_read := find_name_error(name, catalogue, read, files, channel):
            reason = of_read.reason
        elif history.version_of(found.id.hex()).stem is not history.version_of(chosen.id.hex()).stem:
            reason = f"{name} means another type here than in a read, which gets {found.id.hex()}"
        else:
            return
    # A read's hint names the options of reads, which do not suit a writer or a subscriber.
    raise refusal("PBIO_UNSTABLE_NUMBER", reason, suggest_ids(chosen.id.hex(), history), versions=(name,), place=place)


def _as_read(catalogue: Catalogue, channel: Format | None) -> Catalogue:
    """Return a catalogue in which names mean what they do in a read: a channel's type first, and no implied steps."""
    formats = catalogue.formats
    if channel is not None:
        formats = (channel, *(form for form in formats if not carries_implied_step(form)))
    return catalogue.with_formats(formats, channel=channel)


def _refuse_implied_step(name: str, key: str, catalogue: Catalogue) -> PbioError | None:
    """Return the error if a channel's first type has lost its number to a later type with another meaning.

    That happens if no declared step leads to the channel's first type. The catalogue has the implied steps, which
    give the channel's own order, while `key` is the format that the declared steps alone have given.
    """
    implied = {form.id.hex() for form in catalogue.formats if carries_implied_step(form)}
    if not implied:
        return None
    history = catalogue.history_of_routes()
    in_channel_order = find_fixed(name, history)
    if key not in history.labels or in_channel_order is None:
        return None
    route = history.find_routes(key).get(in_channel_order, ())
    if not history.meanings.find_changes(route):
        return None
    # The format that holds an implied step exists only in memory, so the hint prefers an ID that is stored.
    earlier = min(in_channel_order.keys, key=implied.__contains__)
    reason = f"{name} counts only declared steps, and has had another meaning before the channel evolved"
    hint = Remedy("to keep that, give {readerFormat}={}; for the later one, give {readerFormat}={}", earlier, key)
    return refusal("PBIO_UNSTABLE_NUMBER", reason, hint, versions=(name,))


def _refuse_cut_history(
    name: str, key: str, history: History, catalogue: Catalogue, files: FileHistories
) -> PbioError | None:
    """Return the error if the history of some file begins after the root, and the store does not complete it."""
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
                return refusal("PBIO_UNSTABLE_NUMBER", reason, hint, versions=labels)
    return None


def _find_cuts(formats: Sequence[Format], continuing: Iterable[Format], history: History) -> Iterator[Version]:
    """Yield the versions of a file's formats that have a parent, but no step to it among the formats `continuing`."""
    continued = {history.version_of(form.id.hex()) for form in continuing}
    for form in formats:
        version = history.version_of(form.id.hex())
        if version.parents and version not in continued:
            yield version
