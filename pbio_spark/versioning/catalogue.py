"""`Catalogue` holds all formats that one job knows, and gives the sets of them that its questions are about.

A *format* is a record type with its layout in bytes. It may carry *steps*: programs that convert its records to an
older format, which it names by ID. Steps link formats into a *history*, whose versions have numbers such as `trip@2`.

A read builds one catalogue and passes it on. It begins with the formats that the options give, learns those of each
file or event, and may have a *store* in which further formats are kept. What a number means depends on the formats
that count, so the sets differ on purpose:

    set                  its formats                                   its use
    `met_versions`       those that the job has met                    the columns of a read without `readerFormat`
    `all_versions`       these, and the whole store                    tagging columns; the parent of a writer's step
    `history_of_names`   the same, and any steps that are passed       what `trip@2` and `latest` mean
    `history_of_routes`  those met, and the ancestors that are found   how each record reaches the reader's columns

For example, a store has three versions of `trip`, and the files of a read have only the second one. `trip@3` is a
valid name, but no record needs a route through that version:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.formats.store import MemoryStore
>>> km, m, ft = ({"trip": {"length": {"type": "float64", "units": unit}}} for unit in ("km", "m", "ft"))
>>> second = evolve(km, m, changes={})
>>> catalogue = Catalogue([second], MemoryStore([evolve(second, ft, changes={})]))
>>> sorted(catalogue.history_of_names()[0].labels.values())
['trip@1', 'trip@2', 'trip@3']
>>> sorted(catalogue.history_of_routes().labels.values())
['trip@1', 'trip@2']
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import product

from ecode.types import Record
from morph import Transform
from morph.history import History
from morph.transforms import record_to_meaning
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.machine import MACHINES
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.known import KnownVersions

MAX_GUESSED_TYPES = 32
"""How many record types are laid out for all machines, in search of a format that nobody has stored."""


class Catalogue:
    """The formats that a job has met, with records or without, and the store that may have more.

    The order of the formats matters, since messages and pictures number unlinked types in the order of their meeting.

    Attributes:
        store: the place of the formats that files do not describe. It may grow, so it is listed anew each time.
        declared: the formats that a C header declares for raw logs. They count as read, even without records.
        own_steps: the reader's own steps, which the lookup of names heeds. No method here uses them.
        channel: the type of the channel that is read or written, whose own history fixes its numbers.
    """

    def __init__(
        self,
        formats: Iterable[Format] = (),
        store: FormatStore | None = None,
        declared: Iterable[Format] = (),
        own_steps: tuple[Transform, ...] = (),
        channel: Format | None = None,
    ) -> None:
        self.store = store
        self.declared = tuple(declared)
        self.own_steps = own_steps
        self.channel = channel
        self._formats = dict.fromkeys(append_histories((*self.declared, *formats)))

    @classmethod
    def of_store(cls, store: FormatStore, channel: Format | None = None) -> Catalogue:
        """Return the catalogue of a job that knows nothing but a store, and perhaps the type of its channel."""
        return cls(store=store, channel=channel)

    @property
    def formats(self) -> tuple[Format, ...]:
        """The formats in the order in which they were met, without those that only the store has."""
        return tuple(self._formats)

    def add(self, formats: Iterable[Format]) -> None:
        """Learn some formats, and the older ones that they bring along."""
        new = {form: None for form in append_histories(formats) if form not in self._formats}
        # The IDs in old FFS files are not hashes, so a new format replaces an earlier one that has the same ID.
        if new_ids := {form.id for form in new}:
            self._formats = {form: None for form in self._formats if form.id not in new_ids} | new

    def with_formats(
        self, formats: Iterable[Format], own_steps: tuple[Transform, ...] = (), channel: Format | None = None
    ) -> Catalogue:
        """Return a new catalogue of other formats, which takes nothing from this one but its store."""
        return Catalogue(formats, self.store, own_steps=own_steps, channel=channel)

    def list_all(self) -> list[Format]:
        """List all formats in the order that decides numbers: the declared ones, those met, those in the store."""
        return list(dict.fromkeys((*self._formats, *(self.store or ()))))

    def met_versions(self) -> KnownVersions:
        """Return the versions of the formats that the job has met so far."""
        return KnownVersions(self._formats)

    def all_versions(self) -> KnownVersions:
        """Return the versions of the formats that the job has met, and of those in the store."""
        return KnownVersions(self.list_all())

    def history_of_names(
        self, more: Iterable[Format] = (), own_steps: tuple[Transform, ...] = ()
    ) -> tuple[History, dict[str, Format]]:
        """Return the history of all formats and some more, and these formats by their hexadecimal IDs."""
        by_key = {form.id.hex(): form for form in (*self.list_all(), *more)}
        return link_formats(by_key.values(), own_steps), by_key

    def history_of_routes(
        self, more: Iterable[Format] = (), own_steps: tuple[Transform, ...] = (), types: Iterable[Record] = ()
    ) -> History:
        """Return the history along which records are converted. Of the store it has only the ancestors of formats.

        Args:
            more: further formats, beside those that the job has met.
            own_steps: the transforms that the reader has given.
            types: the record types that the reader names. One of them may be an ancestor that nobody has stored.
        """
        formats = list(dict.fromkeys((*self._formats, *more)))
        records = list(dict.fromkeys((*types, *(form.record for form in formats))))
        by_id: dict[bytes, Format | None] = {form.id: form for form in formats}
        for form in formats:  # The list grows while it is walked.
            for prior_id in prior_ids(form):
                if prior_id not in by_id:
                    prior = None if self.store is None else self.store.get(prior_id)
                    by_id[prior_id] = prior
                    if prior is not None:
                        formats.append(prior)
        named = {*map(bytes.hex, by_id), *(key for step in own_steps for key in (step.source, step.target))}
        if missing := named - {form.id.hex() for form in formats}:
            formats += _guess_formats(missing, records[:MAX_GUESSED_TYPES])
        return link_formats(formats, own_steps)

    def list_stored_carriers(self, types: Iterable[Record]) -> list[Format]:
        """List the formats in the store that carry steps, and whose type is in `types` but has not been met.

        A reader may want a newer type than its files have. Only the newer format knows the step between the two.
        """
        unmet = set(map(record_to_meaning, types))
        if unmet:
            unmet -= {record_to_meaning(form.record) for form in self._formats}
        if not unmet or self.store is None:
            return []
        return [form for form in self.store if carries_transforms(form) and record_to_meaning(form.record) in unmet]


def _guess_formats(keys: set[str], records: Sequence[Record]) -> list[Format]:
    """List the layouts of some record types that have one of some IDs. The ID of a layout is its hash."""
    found = []
    for record, machine in product(records, dict.fromkeys(MACHINES.values())):
        with suppress(PbioError):  # The machine cannot hold the type.
            layout = record_to_format(record, machine)
            if layout.id.hex() in keys:
                found.append(layout)
    return found


def link_formats(formats: Iterable[Format], own_steps: tuple[Transform, ...] = ()) -> History:
    """Return the history of exactly these formats. Of two formats with one ID, the later one counts."""
    distinct = tuple({form.id: form for form in formats}.values())
    # The cache of histories would take an empty tuple of steps for another key than no argument.
    return formats_to_history(distinct, own_steps) if own_steps else formats_to_history(distinct)


def append_histories(formats: Iterable[Format]) -> list[Format]:
    """List some formats, and after them the older ones that they bring along."""
    formats = list(formats)
    return [*formats, *(older for form in formats for older in form.history)]


def order_versions(
    earlier: Sequence[Format], formats: Sequence[Format], known: Sequence[Format], own_steps: Iterable[Transform] = ()
) -> tuple[Format, ...]:
    """Return the formats of `earlier` in their order, and then the other `formats` from old to new.

    Formats that no steps order stay in the order in which they are given.

    Args:
        known: further formats, through which steps may lead.
        own_steps: the transforms that the reader has given.
    """
    own_steps = tuple(own_steps)
    if not own_steps and not any(map(prior_ids, (*known, *formats))):
        return tuple(dict.fromkeys((*earlier, *formats)))  # No step orders them, so no history is needed.
    history = link_formats((*known, *formats), own_steps)
    ordered = sorted(formats, key=lambda form: history.age_of(history.version_of(form.id.hex())))
    return tuple(dict.fromkeys((*earlier, *ordered)))
