"""`ChannelVersions`: the types that a channel has had, as one history.

An evolution without a program is a step too, and so is the way from an unlinked type of events to the version that it
fills. Such a step is carried by a twin of the bare format, which readers get beside it, and which no space stores.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import cache, cached_property, lru_cache
from itertools import pairwise

from morph import MorphError, Route
from morph.history import History
from morph.matcher import Matcher
from morph.namesakes import Kinship, find_kinships
from morph.resolution import Verdict
from morph.shortform.writer import ProgramDraft
from morph.units import NO_UNITS, Path, record_to_leaves
from morph.versions import Version, record_to_shape
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.types import WHOLE, AnyType, event_format, is_format_of, stored_format, successor_format
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.evolve import with_implied_step
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids, with_history
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.formats.store import FormatStore


class ChannelVersions:
    """`load_versions` makes it. No program is compiled until a question needs it.

    Attributes:
        formats: one for each evolution, the oldest first.
    """

    def __init__(self, formats: Iterable[Format], store: FormatStore) -> None:
        self.formats, self._store = tuple(formats), store
        self._numbers = {version.id: number for number, version in enumerate(self.formats, 1)}
        self._adds_to = cache(lambda number: _only_adds(*self.formats[number - 1 : number + 1]))

    def number(self, version: Format) -> int:
        """From 1."""
        return self._numbers[version.id]

    def label(self, version: Format) -> str:
        return f"{self.number(version)} ({version.id.hex()})"

    @cached_property
    def history(self) -> History:
        return formats_to_history(self._linked)

    @cached_property
    def ancestors(self) -> dict[Format, int]:
        """The formats that the versions' transforms lead to, each with the place of the first version that does."""
        places: dict[Format, int] = {}
        for place, version in enumerate(self.formats):
            for older in reversed(self._with_priors(version)[1:]):
                places.setdefault(older, place)
        return places

    def describe(self, events: Iterable[Format] = (), *, has_steps: bool = False) -> tuple[Format, ...]:
        """The formats that a reader must know for events of some formats; `has_steps` if it brings transforms."""
        if len(self.formats) == 1 and not (has_steps or carries_transforms(self.formats[0])):
            return ()
        return *self._linked, *filter(None, map(self._join, events))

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

    def find_route(self, source: Format, target: Format) -> Route | None:
        return self.history.find_routes(source.id.hex()).get(self.history.version_of(target.id.hex()))

    def find_redefined(self, first: Format, second: Format, paths: Collection[Path] | None = None) -> list[str]:
        """The fields, of all or of some, that have one name and two meanings in two versions, such as two units."""
        if (paths is not None and not paths) or self.only_adds(*sorted((first, second), key=self.number)):
            return []
        kinships = find_kinships(self.history.graph, self.find_route(second, first) or (), paths)
        return sorted(".".join(path) for path, kinship in kinships.items() if kinship is not Kinship.SAME)

    def only_adds(self, old: Format, new: Format) -> bool:
        """Whether the evolutions from one version to a later one do nothing but add empty fields."""
        first, last = self.number(old), self.number(new)
        return first <= last and all(map(self._adds_to, range(first, last)))

    @cached_property
    def _matcher(self) -> Matcher:
        return Matcher({version.id.hex(): version.record for version in self.formats}, WHOLE)

    @cached_property
    def _linked(self) -> tuple[Format, ...]:
        """The versions, what their transforms lead to, and the steps of the evolutions that declare none."""
        stored = dict[Format, None]()
        for form in reversed(self.formats):
            stored |= {} if form in stored else dict.fromkeys(self._with_priors(form))
        formats = [replace(form, history=()) for form in reversed(stored)]
        history, ancestors = formats_to_history(tuple(formats)), set[Version]()
        family = set(history.find_family([history.version_of(self.formats[0].id.hex())]))
        for number, (old, new) in enumerate(pairwise(self.formats), 1):
            ancestors |= history.version_of(old.id.hex()).ancestors
            version = history.version_of(new.id.hex())
            # Without its link, a new root seems to be an ancestor if a step returns from it to the first type.
            is_misplaced = version in ancestors or _has_type(self.find_root(new), old)
            if version not in family or (is_misplaced and self._has_new_root(number)):
                family.update(history.find_family([version]))
                formats += filter(None, [_link(old, self.find_root(new))])
        return tuple(formats)

    def _number_root(self, form: Format) -> int:
        """Of the earliest version that has the type at which the transforms of a format end; or 0."""
        root = self.find_root(form)
        return next((self.number(version) for version in self.formats if _has_type(root, version)), 0)

    def _has_new_root(self, place: int) -> bool:
        earlier = {record_to_shape(form.record) for older in self.formats[:place] for form in self._with_priors(older)}
        return record_to_shape(self.find_root(self.formats[place]).record) not in earlier

    def find_root(self, form: Format) -> Format:
        """The bare format at which the transforms of one end."""
        return self._with_priors(form)[-1]

    def _join(self, form: Format) -> Format | None:
        """The step of an unlinked type to the fullest version that it fills, in the meaning of the earliest."""
        if self.find_relative(form) or not (filled := self.find_filled(root := self.find_root(form))):
            return None
        alike = (version for version in reversed(filled) if not self.find_redefined(filled[0], version))
        return _link(max(alike, key=lambda version: len(record_to_leaves(version.record))), root)

    def _find_routes(self, form: Format) -> dict[Format, Route]:
        history = formats_to_history(tuple(dict.fromkeys((*self._linked, *self._with_priors(form)))))
        routes = history.find_routes(form.id.hex())
        places = {version: history.version_of(version.id.hex()) for version in self.formats}
        return {version: routes[place] for version, place in places.items() if place in routes}

    def _with_priors(self, form: Format) -> tuple[Format, ...]:
        return form, *with_history(form, self._store.get).history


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
    bare = (older for older in versions.ancestors if not carries_transforms(form) and _has_type(older, form))
    return versions.find(form) or next(bare, None)


def as_read(info: ChannelInfo, version: str | None) -> ChannelInfo:
    """A derived channel in a version of its parent, if it passes the parent's events on."""
    return info.as_of(version) if info.derivation and info.derivation.transform is None else info


def is_successor(form: Format, info: ChannelInfo, store: FormatStore) -> bool:
    """Whether the transforms of a format lead to a channel's type."""
    own = stored_format(info.format, store)
    return any(_has_type(older, own) for older in with_history(form, store.get).history)


def _has_type(older: Format, form: Format) -> bool:
    """Also if both are made of one schema, to which `evolve` gives another name than a channel does."""
    if older.name == DEFAULT_NAME != form.name:
        return is_format_of(record_to_arrow(older.record), form, is_of_first_release=False)
    return older.record == form.record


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


def find_redefined(info: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields that have another meaning in a channel's type than in its version with the ID `earlier`."""
    pair = stored_format(earlier, store), stored_format(info.format, store)
    return load_versions(info.lineage, store).find_redefined(*pair)


def needs_step(old: Format, new: Format, store: FormatStore) -> bool:
    """Whether programs of one type would misread another by name, as a unit or a declared step shows."""
    if _only_adds(old, new):
        return False
    is_linked = carries_transforms(new) and ChannelVersions([old], store).find_relative(new)
    return bool(is_linked or NO_UNITS.stated_by(old.record).conflict(new.record))


@lru_cache(maxsize=1024)
def _link(old: Format, bare: Format) -> Format | None:
    """The twin of a format that takes its fields to another by name; None if no program can."""
    with suppress(PbioError, MorphError):
        return replace(with_implied_step(bare, replace(old, history=())), history=())
    return None


@lru_cache(maxsize=1024)
def _only_adds(old: Format, new: Format) -> bool:
    """By the text of a step, which is much cheaper than its analysis."""
    if not record_to_leaves(old.record).items() <= record_to_leaves(new.record).items():
        return False
    if new == old or not carries_transforms(new):
        return True
    steps = [(step.ecode, step.upgrade) for step in new.transforms] if prior_ids(new) == [old.id] else None
    return steps == [(ProgramDraft(new.record, old.record, {}).render(), ())]
