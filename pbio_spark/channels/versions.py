"""`ChannelVersions`: a channel is a history, and the ordered list of the versions that it has adopted.

The history is that of `versioning`, as for a folder. Beside the declared steps it has implied ones: for an evolution
without a transform, and from an unlinked type of events to the version that it fills.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache, lru_cache

from ecode.support.caching import cached_property
from morph import Route
from morph.matcher import Matcher
from morph.meanings.table import Certainty
from morph.resolution import Verdict
from morph.units import NO_UNITS, Path, record_to_leaves
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.types import WHOLE, AnyType, event_format, is_format_of, stored_format, successor_format
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.implied import find_root, imply_step, link_lineage, only_adds
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.schema_names import has_type


class ChannelVersions:
    """`load_versions` makes it. No program is compiled until a question needs it.

    Attributes:
        formats: one for each evolution, the oldest first.
    """

    def __init__(self, formats: Iterable[Format], store: FormatStore) -> None:
        self.formats, self._store = tuple(formats), store
        self._numbers = {version.id: number for number, version in enumerate(self.formats, 1)}
        self._names: dict[Format, str] = {}
        self._adds_to = cache(lambda number: only_adds(*self.formats[number - 1 : number + 1]))

    def number(self, version: Format) -> int:
        """From 1."""
        return self._numbers[version.id]

    def label(self, version: Format) -> str:
        return f"{self.number(version)} ({version.id.hex()})"

    def name(self, form: Format) -> str:
        """What a program can call a format by: `name@N` if that means it in the space, and otherwise its ID."""
        if form not in self._names:
            self._names[form] = KnownVersions((*self._store, form)).name(form)
        return self._names[form]

    @cached_property
    def known(self) -> KnownVersions:
        """The versions, their ancestors, and the implied steps between them."""
        return KnownVersions(link_lineage([self._with_history(form) for form in self.formats]))

    @cached_property
    def ancestors(self) -> dict[Format, int]:
        """The formats that the versions' transforms lead to, each with the place of the first version that does."""
        places: dict[Format, int] = {}
        for place, version in enumerate(self.formats):
            for older in reversed(self._with_history(version).history):
                places.setdefault(older, place)
        return places

    def describe(self, events: Iterable[Format] = (), *, has_steps: bool = False) -> tuple[Format, ...]:
        """The formats that a reader must know for events of some formats; `has_steps` if it brings transforms."""
        events = tuple(events)
        if len(self.formats) == 1 and not (has_steps or any(map(carries_transforms, (*self.formats, *events)))):
            return ()  # without any step, fields match by name
        return *self.known.formats, *filter(None, map(self._join, events))

    def find(self, form: Format) -> Format | None:
        """The version that a format is; for a bare type, the earliest that has it."""
        if form in self.formats:
            return form
        later = self.formats[self._number_root(form) if carries_transforms(form) else 0 :]
        if not (equals := [version for version in later if version.record == form.record]):
            return None
        routes = self._find_routes(form) if carries_transforms(form) else dict.fromkeys(equals, ())
        return next((version for version in equals if routes.get(version) == ()), None)

    def find_relative(self, form: Format) -> Format | None:
        """The version that the fewest declared steps link to a format."""
        if form in self.formats:
            return form
        routes = self._find_routes(form)
        return min(reversed(routes), key=lambda version: len(routes[version]), default=None)

    def find_filled(self, form: Format) -> list[Format]:
        """The versions of which a format has all fields, by name and unit; the oldest first."""
        pairs, _ = self._matcher.best("", form.record, len(self.formats))
        filled = {pair.wanted for pair in pairs if pair.verdict is Verdict.ACCEPTED}
        return [version for version in self.formats if version.id.hex() in filled]

    def reaches_all(self, form: Format) -> bool:
        """Whether events take the steps to each version, or need none."""
        return self.only_adds(self.formats[0], self.formats[-1]) or bool(self.find_relative(form) or self._join(form))

    def list_redefined(
        self,
        first: Format,
        second: Format,
        paths: Collection[Path] | None = None,
        certainty: Certainty = Certainty.POSSIBLE,
    ) -> list[Path]:
        """The fields, of all or of some, that have one name and two meanings in two versions, such as two units.

        Subscribers get no value across a version that lacks a field, so such a gap changes its meaning too.
        """
        if self.only_adds(*sorted((first, second), key=self.number)):
            return []
        compared = record_to_leaves(first.record) if paths is None else paths
        return sorted(self.known.list_redefined(second, first, compared, certainty, counts_gaps=True))

    def only_adds(self, old: Format, new: Format) -> bool:
        """Whether the evolutions from one version to a later one do nothing but add empty fields."""
        first, last = self.number(old), self.number(new)
        return first <= last and all(map(self._adds_to, range(first, last)))

    @cached_property
    def _matcher(self) -> Matcher:
        return Matcher({version.id.hex(): version.record for version in self.formats}, WHOLE)

    def _number_root(self, form: Format) -> int:
        """Of the earliest version that has the type at which the transforms of a format end; or 0."""
        root = self.find_root(form)
        return next((self.number(version) for version in self.formats if has_type(root, version)), 0)

    def find_root(self, form: Format) -> Format:
        """The format at which the history of a format begins."""
        return find_root(self._with_history(form))

    def _join(self, form: Format) -> Format | None:
        """The step of an unlinked type to the fullest version that it fills, in the meaning of the earliest."""
        if self.find_relative(form) or not (filled := self.find_filled(root := self.find_root(form))):
            return None
        alike = (
            other for other in reversed(filled) if not self.list_redefined(filled[0], other, None, Certainty.SHOWN)
        )
        return imply_step(max(alike, key=lambda version: len(record_to_leaves(version.record))), root)

    def _find_routes(self, form: Format) -> dict[Format, Route]:
        history = KnownVersions((*self.known.formats, self._with_history(form))).history
        routes = history.find_routes(form.id.hex())
        places = {version: history.version_of(version.id.hex()) for version in self.formats}
        return {version: routes[place] for version, place in places.items() if place in routes}

    def _with_history(self, form: Format) -> Format:
        return with_history(form, self._store.get)


@lru_cache(maxsize=256)
def load_versions(lineage: tuple[str, ...], store: FormatStore) -> ChannelVersions:
    """Of a `ChannelInfo.lineage`. Raises PBIO_UNKNOWN_FORMAT."""
    return ChannelVersions((stored_format(format_id, store) for format_id in lineage), store)


def find_version(
    type_: AnyType, lineage: tuple[str, ...], store: FormatStore, *, is_of_first_release: bool = False
) -> Format | None:
    """The version that a program means by a type: one of a channel, or one that their transforms lead to."""
    versions, form = load_versions(lineage, store), successor_format(type_, lineage, store)
    if form in versions.formats:
        return form
    for number, version in enumerate(versions.formats):
        if is_format_of(type_, version, is_of_first_release=is_of_first_release and not number):
            return version
    for skipped in (form, event_format(type_)):
        if skipped in versions.ancestors:
            return skipped
    bare = (older for older in versions.ancestors if not carries_transforms(form) and has_type(older, form))
    return versions.find(form) or next(bare, None)


def find_labelled(label: str, infos: Iterable[ChannelInfo], store: FormatStore, carried: Sequence[Format]) -> Format:
    """The format that a writer means by a label, with its history. Raises what `Catalogue.find` raises.

    The space decides where its history fixes a number. Otherwise the channels do, and then the histories that the rows
    carry: the space may have unrelated types of one name, or lack a version.
    """
    own = [with_history(stored_format(info.format, store), store.get) for info in infos]
    if "@" in label:
        for known in map(KnownVersions, ([*store], own, [*own, *carried], [*carried])):
            if any(known.history.label(version) == label for version in known.history.fixed_numbers):
                return known.with_stored_ancestors(Catalogue(known.formats).find(label))
    catalogue = Catalogue(carried if label in (form.id.hex() for form in carried) else (), store)
    return KnownVersions(catalogue.with_stored()).with_stored_ancestors(catalogue.find(label, own))


def as_read(info: ChannelInfo, version: str | None) -> ChannelInfo:
    """A derived channel in a version of its parent, if it passes the parent's events on."""
    return info.as_of(version) if info.derivation and info.derivation.transform is None else info


def is_successor(form: Format, info: ChannelInfo, store: FormatStore) -> bool:
    """Whether the transforms of a format lead to a channel's type."""
    own = stored_format(info.format, store)
    return any(has_type(older, own) for older in with_history(form, store.get).history)


def describe_event(
    seen: ChannelInfo,
    form: Format,
    store: FormatStore,
    look_up: Callable[[int], ChannelInfo | None],
    *,
    has_steps: bool,
) -> tuple[Format, ...]:
    """`ChannelVersions.describe` for a running reader; `look_up` gives its channel, which may have evolved since."""
    now = None if form.id.hex() in seen.lineage else look_up(seen.id)
    lineage = now.lineage if now is not None and seen.format in now.lineage else seen.lineage
    return load_versions(lineage, store).describe([form], has_steps=has_steps)


def find_redefined(
    info: ChannelInfo, earlier: str, store: FormatStore, certainty: Certainty = Certainty.POSSIBLE
) -> list[str]:
    """The fields that have another meaning in a channel's type than in its version with the ID `earlier`."""
    pair = stored_format(earlier, store), stored_format(info.format, store)
    return [".".join(path) for path in load_versions(info.lineage, store).list_redefined(*pair, None, certainty)]


def needs_step(old: Format, new: Format, store: FormatStore) -> bool:
    """Whether programs of one type would misread another by name, as a unit or a declared step shows."""
    if only_adds(old, new):
        return False
    is_linked = carries_transforms(new) and ChannelVersions([old], store).find_relative(new)
    return bool(is_linked or NO_UNITS.stated_by(old.record).conflict(new.record))
