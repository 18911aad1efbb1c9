"""`ChannelVersions` says how the types that a channel has had are related, and how an event's format fits them.

A *channel* is a named stream of events. It has one type at a time, and may evolve to a later one. Its *lineage* is the
list of these types, and in this module each of them is a *version*. Many channels share a folder, their *space*, and
its one store of formats.

A type may carry a *step*, a program that converts its events to the type before. The rule is that order stands in for
missing steps: a version without one gets an *implied* step to the version before, which copies fields by name. So does
the format of a foreign event, if it has all fields of some version. Here a channel gains a field without a step, and
its two types still become one history. A foreign event has all fields of the first only:

>>> from pbio_spark.formats.store import MemoryStore
>>> first, second = Format.of({"load": {"a": "int32"}}), Format.of({"load": {"a": "int32", "b": "int32"}})
>>> versions = ChannelVersions([first, second], MemoryStore([first, second]))
>>> versions.known.label(second), versions.only_adds(first, second)
('load@2', True)
>>> foreign = Format.of({"probe": {"a": "int32", "c": "int32"}})
>>> versions.find_relative(foreign), versions.find_filled(foreign) == [first]
(None, True)

A reader of that event needs the two versions, the implied step between them, and that from the event to the first:

>>> needed = versions.describe([foreign])
>>> [(form.name, len(form.transforms)) for form in needed]
[('load', 0), ('load', 0), ('load', 1), ('probe', 1)]
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import cache, cached_property, lru_cache

from morph import MorphError, Policy, Route
from morph.matcher import Matcher
from morph.meanings.table import Equivalence
from morph.resolution import Verdict
from morph.units import NO_UNITS, Path, record_to_leaves, units_differ
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.implied import find_root, imply_step, link_lineage, only_adds
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.schema_names import has_type

WHOLE = Policy(mismatch_threshold=0.0, same_name=False, unwritten_is_missing=False)
"""What a channel requires of an event: all fields of its type, under any record name, directly or by transforms.
A transform may leave a field null, which is how a sender gives up a field."""


class ChannelVersions:
    """The versions of one channel. `load_versions` keeps them, and no program is compiled until a question needs it.

    Attributes:
        formats: the type that the channel got in each evolution, the oldest first.
    """

    def __init__(self, formats: Iterable[Format], store: FormatStore) -> None:
        self.formats = tuple(formats)
        self._store = store
        self._numbers = {version.id: number for number, version in enumerate(self.formats, 1)}
        self._names: dict[Format, str] = {}
        self._next_only_adds = cache(lambda number: only_adds(*self.formats[number - 1 : number + 1]))

    def number(self, version: Format) -> int:
        """Return the place of a version in the lineage, from 1. The space may give it another number."""
        return self._numbers[version.id]

    def label(self, version: Format) -> str:
        """Spell a version for people, by its place in the lineage and its ID, as in `2 (0200...)`."""
        return f"{self.number(version)} ({version.id.hex()})"

    def name(self, form: Format) -> str:
        """Return what an option can call a format: `name@N` if that means it in the space, and otherwise its ID."""
        if form not in self._names:
            self._names[form] = KnownVersions.in_store(self._store).adding(form).name(form)
        return self._names[form]

    @cached_property
    def known(self) -> KnownVersions:
        """The versions, their ancestors, and the implied steps between them."""
        return KnownVersions(link_lineage([self._with_history(form) for form in self.formats]))

    @cached_property
    def ancestors(self) -> dict[Format, int]:
        """The formats that the versions' steps lead to, each with the index of the first version whose steps do."""
        places: dict[Format, int] = {}
        for place, version in enumerate(self.formats):
            for older in reversed(self._with_history(version).history):
                places.setdefault(older, place)
        return places

    def describe(self, events: Iterable[Format] = (), *, has_steps: bool = False) -> tuple[Format, ...]:
        """Return the formats that a reader must know to convert events of some formats.

        These are the versions with their ancestors, and the copies of formats that carry the implied steps.

        Args:
            has_steps: whether the reader brings steps of its own.
        """
        events = tuple(events)
        if len(self.formats) == 1 and not (has_steps or any(map(carries_transforms, (*self.formats, *events)))):
            return ()  # Without any step, fields match by name.
        return *self.known.formats, *filter(None, map(self._imply_join, events))

    def as_readers_know(self, form: Format) -> KnownVersions:
        """Return the versions that a reader knows once it has met an event of some format."""
        return KnownVersions((*self.describe([form], has_steps=True), form))

    def find(self, form: Format) -> Format | None:
        """Return the version that a format is. A format without steps is the earliest version that has its type."""
        if form in self.formats:
            return form
        has_steps = carries_transforms(form)
        # A format whose steps lead to some version can only be a later one.
        candidates = self.formats[self._number_root(form) :] if has_steps else self.formats
        same_type = [version for version in candidates if version.record == form.record]
        if not same_type:
            return None
        if not has_steps:
            return same_type[0]
        routes = self._find_routes(form)
        # An empty route says that the two formats are one version, such as the layouts of two machines.
        # Of a version that has been corrected, the last format counts.
        return next((version for version in reversed(same_type) if routes.get(version) == ()), None)

    def find_relative(self, form: Format) -> Format | None:
        """Return the version that the fewest steps link to a format; of two such versions, the later one."""
        if form in self.formats:
            return form
        routes = self._find_routes(form)
        return min(reversed(routes), key=lambda version: len(routes[version]), default=None)

    def find_filled(self, form: Format) -> list[Format]:
        """List the versions of which a format has all fields, by name and unit; the oldest first."""
        pairs, _ = self._matcher.best("", form.record, len(self.formats))
        filled = {pair.wanted for pair in pairs if pair.verdict is Verdict.ACCEPTED}
        return [version for version in self.formats if version.id.hex() in filled]

    def find_root(self, form: Format) -> Format:
        """Return the format at which the history of a format begins."""
        return find_root(self._with_history(form))

    def reaches_all(self, form: Format) -> bool:
        """Return True if events of a format have a route to each version, or need none since fields were only added.

        The versions are all linked to each other, so a link to one of them is enough.
        """
        if self.only_adds(self.formats[0], self.formats[-1]):
            return True
        return bool(self.find_relative(form) or self._imply_join(form))

    def list_redefined(self, first: Format, second: Format, paths: Collection[Path] | None = None) -> list[Path]:
        """List the fields, of all or of some, that have one name and two meanings in two versions, such as two units.

        Subscribers get no value across a version that lacks a field, so such a gap changes its meaning too.
        """
        if self.only_adds(*sorted((first, second), key=self.number)):
            return []
        compared = record_to_leaves(first.record) if paths is None else paths
        return sorted(self.known.list_redefined(second, first, compared, counts_gaps=True))

    def only_adds(self, old: Format, new: Format) -> bool:
        """Return True if the evolutions from one version to a later one only add fields, which old events lack."""
        first = self.number(old)
        last = self.number(new)
        return first <= last and all(map(self._next_only_adds, range(first, last)))

    @cached_property
    def _matcher(self) -> Matcher:
        return Matcher({version.id.hex(): version.record for version in self.formats}, WHOLE)

    def _number_root(self, form: Format) -> int:
        """Return the number of the earliest version that has the type at which a format's steps end, or else 0."""
        root = self.find_root(form)
        return next((self.number(version) for version in self.formats if has_type(root, version)), 0)

    def _imply_join(self, form: Format) -> Format | None:
        """Return a format that carries the implied step from an unlinked type of events to a version.

        Return None if steps link the format already, or if it has the fields of no version.

        Suppose that the versions are `{a}`, `{a, b}`, and `{a, b, c}` with `a` in another unit. An event with all three
        fields and no units fits each. Its `a` is taken in the earliest meaning, which the first two share, and the step
        leads to the one of those that has more fields: `{a, b}`.
        """
        if self.find_relative(form):
            return None
        root = self.find_root(form)
        filled = self.find_filled(root)
        if not filled:
            return None
        earliest = filled[0]
        alike = (other for other in reversed(filled) if not self._is_converted(earliest, other))
        return imply_step(max(alike, key=lambda version: len(record_to_leaves(version.record))), root)

    def _is_converted(self, old: Format, new: Format) -> bool:
        """Return True if a field has two units in two versions, or steps that are shown to change all its values.

        This decides how stored events are read. So steps that change only some values, or cannot be analysed, do not
        count: they would move such events to another version than their readers have always got.
        """
        old_fields = record_to_leaves(old.record)
        new_fields = record_to_leaves(new.record)
        paths = self.list_redefined(old, new)
        if any(units_differ(old_fields[path].notes.units, new_fields[path].notes.units) for path in paths):
            return True
        if not paths:
            return False
        history = self.known.history
        route = history.find_routes(new.id.hex())[self.known.locate(old)]
        try:
            meanings = history.meanings.along(route)
            return any(meanings.compare(path).equivalence is not Equivalence.SAME for path in paths)
        except MorphError:
            return False

    def _find_routes(self, form: Format) -> dict[Format, Route]:
        """Return the steps from a format to each version that they reach."""
        history = self.known.adding(self._with_history(form)).history
        routes = history.find_routes(form.id.hex())
        places = {version: history.version_of(version.id.hex()) for version in self.formats}
        return {version: routes[place] for version, place in places.items() if place in routes}

    def _with_history(self, form: Format) -> Format:
        return with_history(form, self._store.get)


@lru_cache(maxsize=256)
def load_versions(lineage: tuple[str, ...], store: FormatStore) -> ChannelVersions:
    """Return the versions of a channel by the IDs of its types. Raises PBIO_UNKNOWN_FORMAT."""
    return ChannelVersions((stored_format(format_id, store) for format_id in lineage), store)


def needs_step(old: Format, new: Format, store: FormatStore) -> bool:
    """Return True if events of type `new` must be converted for code that was written for `old`.

    That is so if a field has another unit, or if steps link the two types and do more than add fields.
    """
    if only_adds(old, new):
        return False
    is_linked = carries_transforms(new) and ChannelVersions([old], store).find_relative(new)
    return bool(is_linked or NO_UNITS.stated_by(old.record).conflict(new.record))
