"""`Catalogue`: the formats that a read knows, and the names by which a reader means their record types.

A record type is named by the ID of any of its formats, by its name if unique, by `name@version` as in `pbio lineage`,
as `latest` or `oldest`, or as JSON. Formats of one record type are equivalent here: naming one means all of them.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TypeVar

from ecode.errors import valid_text
from ecode.suggest import did_you_mean
from ecode.types import NO_NOTES, Record, Struct
from morph import Key, Transform, TransformGraph
from morph.evolution.lineages import Relative
from morph.transforms import record_to_meaning
from morph.twins import count_nullable, has_null_elements, with_null_elements, without_nulls
from morph.units import Units
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_graph, versions
from pbio_spark.formats.history import prior_ids, with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.formats.spellings import ANY_NAME, DEFAULT_NAME, is_label, with_name
from pbio_spark.formats.store import FormatStore

LATEST, OLDEST = "latest", "oldest"
T = TypeVar("T")

SHOWN = 8
"""The most versions that an error lists."""


class Catalogue:
    """The formats that a read has met, with records or without, and the store that may have more.

    Attributes:
        store: for formats that files do not describe.
    """

    def __init__(
        self, formats: Iterable[Format] = (), store: FormatStore | None = None, declared: Iterable[Format] = ()
    ) -> None:
        """`declared` are the formats of C headers, which count as read whether or not a file has their records."""
        self.store = store
        self._declared = tuple(declared)
        self._formats = dict.fromkeys(_and_histories((*self._declared, *formats)))

    @property
    def formats(self) -> tuple[Format, ...]:
        """The formats in the order in which they were met, without those that only the store has."""
        return tuple(self._formats)

    def add(self, formats: Iterable[Format]) -> None:
        """Learn formats. Old kinds of ID are not hashes, so a new body replaces an earlier one with the same ID."""
        new = {form: None for form in _and_histories(formats) if form not in self._formats}
        if ids := {form.id for form in new}:
            self._formats = {form: None for form in self._formats if form.id not in ids} | new

    def with_stored(self) -> list[Format]:
        """All formats in the order of `pbio lineage`: those of headers, of the files, and of the store."""
        return list(dict.fromkeys((*self._formats, *(self.store or ()))))

    def find(self, name: str, read: Iterable[Format] = (), wanted: Iterable[Format] = ()) -> Format:
        """A format of the named record type. A record type as JSON that no format has gets a new format.

        Args:
            read: the formats whose records are read; with those of the store, they decide what a name means.
            wanted: formats of types that only the reader has.

        Raises PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS, and PBIO_BAD_TYPE for JSON that is not a record type.
        """
        return self._find(name, read, list(wanted), alike=False)[0]

    def find_types(self, types: Iterable[Record | str], read: Sequence[Format]) -> list[Record]:
        """Record types, of which some are given by name. Raises what `find` raises.

        A type called `Load?` is called `Load` if a format is. Otherwise it gets the name of a format with the same
        fields, or else the one name of the formats that are read.
        """
        return [
            self._settle_name(type_, read) if isinstance(type_, Record) else self._find_record(type_, read)
            for type_ in types
        ]

    def _find_record(self, name: str, read: Sequence[Format]) -> Record:
        """`latest` and `oldest` have room for the null elements that only the twin of another version may have."""
        record = self.find(name, read).record
        is_end = name.lower() in (LATEST, OLDEST) and name != record.name
        fields = (field for form in read for struct in form.record.structs for field in struct.fields)
        return with_null_elements(record) if is_end and any(map(has_null_elements, fields)) else record

    def find_stored(self, types: Iterable[Record]) -> list[Format]:
        """The formats with transforms that the store has of some types, if the input describes none of that type.

        Only a newer format knows the way from older records to its type.
        """
        unmet = set(map(record_to_meaning, types))
        unmet -= {record_to_meaning(form.record) for form in self._formats} if unmet else set()
        stored = self.store if unmet and self.store is not None else ()
        return [form for form in stored if carries_transforms(form) and record_to_meaning(form.record) in unmet]

    def find_alike(self, name: str, read: Iterable[Format]) -> list[Format]:
        """A format of each record type that programs see as the named one: the types differ in how they write nulls."""
        return self._find(name, read, [], alike=True)

    def has(self, name: str, read: Iterable[Format]) -> bool:
        """Whether any format has the named record type. Raises PBIO_BAD_TYPE."""
        try:
            return self.find_alike(name, read)[0] in self.with_stored()
        except PbioError as error:
            if error.code != "PBIO_UNKNOWN_FORMAT":
                raise
            return False

    def check_lasting(self, name: str, lasting: Collection[str] = ()) -> None:
        """Raise PBIO_BAD_OPTION for a name, unless `lasting`, whose meaning the next file of a stream may change."""
        is_exact = name.lstrip().startswith("{") or re.fullmatch("(?:[0-9a-fA-F]{2})+", name) is not None
        if not (is_exact or name in lasting or self.store is not None):
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"{name!r} may mean another record type when the next files of the stream come",
                hint="name the type by its ID or as JSON, or keep all formats in a formatStore",
            )

    def _settle_name(self, record: Record, read: Iterable[Format], wanted: Iterable[Format] = ()) -> Record:
        if not record.name.endswith(ANY_NAME):
            return record
        known, own = [*self.with_stored(), *wanted], record.name.removesuffix(ANY_NAME)
        read_names = list({form.name for form in read})
        names = [
            *(form.name for name in (record.name, own) for form in known if form.name == name),
            *(form.name for form in known if _seen(with_name(record, form.name)) == _seen(form.record)),
            *(read_names if len(read_names) == 1 else ()),
            own or DEFAULT_NAME,
        ]
        return with_name(record, names[0])

    def _find(self, name: str, read: Iterable[Format], wanted: list[Format], *, alike: bool) -> list[Format]:
        known = [*self.with_stored(), *wanted]
        if name.lstrip().startswith("{"):
            record = self._settle_name(json_to_record(name), read, wanted)
            seen = _seen(record)
            same = [form for form in known if _seen(form.record) == seen] if alike else []
            first_of_type = {record_to_meaning(form.record): form for form in reversed(same)}
            return list(first_of_type.values())[::-1] or [record_to_known(record, known)]
        if by_id := [form for form in known if name.lower() == form.id.hex()]:
            return by_id[:1]
        read = list(read)
        is_word = name.lower() in (LATEST, OLDEST) and not any(form.name == name for form in known)
        matches = _find_end(name.lower(), known, read) if is_word else _versions_called(name, known)
        if len(matches) > 1:
            deciding = {form.id.hex() for form in (*self._declared, *read, *(self.store or ()), *wanted)}
            matches = [match for match in matches if not deciding.isdisjoint((match.key, *match.others))] or matches
        formats = [next(form for form in known if form.id.hex() == match.key) for match in matches]
        if len(formats) == 1 or (alike and len({_seen(form.record) for form in formats}) == 1):
            return formats
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"{len(matches)} record types are called {name!r}",
            hint=f"name one by its version or ID, or give it as JSON: {shown_versions(matches)}",
        )


def resolve_label(type_: T, store: FormatStore) -> T | Format:
    """The format that `name@version` or an ID means in a store; any other type as it is. Raises PBIO_UNKNOWN_FORMAT."""
    return with_history(Catalogue(store=store).find(type_), store.get) if is_label(type_) else type_


def _and_histories(formats: Iterable[Format]) -> list[Format]:
    """Formats, and after them the older ones that they bring along."""
    formats = list(formats)
    return [*formats, *(older for form in formats for older in form.history)]


def _versions_called(name: str, known: Sequence[Format]) -> list[Relative]:
    """The versions with a name, or else with a label such as `sensor@2`. Raises PBIO_UNKNOWN_FORMAT for none."""
    types = versions(tuple(known))
    matches = [version for version in types if name in (version.name, valid_text(version.name))]
    matches = matches or [version for version in types if name in (version.label, valid_text(version.label))]
    if not matches:
        near = did_you_mean(
            name, [*(text for version in types for text in (version.name, version.label)), LATEST, OLDEST]
        )
        raise PbioError(
            "PBIO_UNKNOWN_FORMAT",
            f"no file and no store describes a format {name!r}",
            hint=near
            or f"name a version, {LATEST} or {OLDEST}; describe the record type as JSON, "
            '{"name": {"field": "type"}}; or name a formatStore',
        )
    return matches


def order_versions(
    earlier: Sequence[Format], formats: Sequence[Format], known: Sequence[Format], own: Iterable[Transform] = ()
) -> tuple[Format, ...]:
    """The formats of `earlier`, and then the others from old to new: transforms lead from newer formats to older ones.

    Args:
        known: further formats, through which transforms may lead.
        own: the reader's transforms.
    """
    if not (own := tuple(own)) and not any(map(prior_ids, (*known, *formats))):
        return tuple(dict.fromkeys((*earlier, *formats)))
    graph = formats_to_graph({form.id: form for form in (*known, *formats)}.values())
    for transform in own:
        graph.add_transform(transform)
    of_versions, of_formats = _find_priors(graph, graph.version_of), _find_priors(graph, str)

    def age(form: Format) -> tuple[int, int]:
        """If a history returns to an earlier type, its versions have the same ancestors, but its formats do not."""
        key = form.id.hex()
        return _count_ancestors(graph.version_of(key), of_versions), _count_ancestors(key, of_formats)

    return tuple(dict.fromkeys((*earlier, *sorted(formats, key=age))))


def _find_priors(graph: TransformGraph, to_node: Callable[[Key], Key]) -> dict[Key, set[Key]]:
    """For the formats or versions that have transforms to others, these others."""
    priors: dict[Key, set[Key]] = {}
    for transform in graph.transforms:
        if (source := to_node(transform.source)) != (target := to_node(transform.target)):
            priors.setdefault(source, set()).add(target)
    return priors


def _count_ancestors(key: Key, priors: Mapping[Key, Collection[Key]]) -> int:
    keys = [key]
    for newer in keys:  # grows while it is walked
        keys += [prior for prior in priors.get(newer, ()) if prior not in keys]
    return len(keys)


def _find_end(word: str, known: Sequence[Format], read: Iterable[Format]) -> list[Relative]:
    """The latest or the oldest version in the history of some formats; of its twins, the one with room for most nulls.

    Raises PBIO_SEVERAL_FORMATS if the history branches.
    """
    graph = formats_to_graph(known)
    ids, priors = {form.id.hex() for form in read}, _find_priors(graph, graph.version_of)
    family = {graph.version_of(key) for key in graph.records if not ids or key in ids}
    links = [{newer, older} for newer in priors for older in priors[newer]]
    while joining := [link for link in links if link & family and link - family]:
        family = family.union(*joining)
    members = {key for key in family if graph.record(key) is not None}
    if not members:
        reason = f"no file and no store describes a format, so there is no {word} version"
        raise PbioError("PBIO_NO_SCHEMA", reason, hint="check the path, or give the record type as JSON")
    ends = _ends_among(word, members, priors)
    if not ends:  # the history returns to an earlier type; its formats have no cycle
        priors = _find_priors(graph, str)
        linked = {key for key in set(priors).union(*priors.values()) if graph.version_of(key) in members}
        ends = set(map(graph.version_of, _ends_among(word, linked, priors)))
    twins = {max(graph.twins_of(key), key=lambda twin: count_nullable(graph.known(twin))) for key in ends or members}
    candidates = [version for version in versions(tuple(known)) if version.key in twins]
    if len(ends) != 1:
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"the formats' own transforms do not say which version is the {word}; it may be "
            + shown_versions(candidates),
            hint="name one of them with readerFormat, or link them with pbio.evolve(old, new, changes={...})",
        )
    return candidates


def _ends_among(word: str, keys: set[Key], priors: Mapping[Key, set[Key]]) -> set[Key]:
    if word == LATEST:
        return keys.difference(*(priors.get(key, ()) for key in keys))
    return {key for key in keys if keys.isdisjoint(priors.get(key, ()))}


def record_to_known(record: Record, known: Sequence[Format]) -> Format:
    """The first format of a record type, else the first that differs only in notes, else a new one."""
    meaning, bare = record_to_meaning(record), _bare(record)
    for form in known:
        if record_to_meaning(form.record) == meaning:
            return form
    units = Units().stated_by(record)
    fitting = (form for form in reversed(known) if _bare(form.record) == bare and not units.conflict(form.record))
    alike = {record_to_meaning(form.record): form for form in fitting}
    return next(iter(alike.values())) if len(alike) == 1 else record_to_format(record, "x86-64")


def shown_versions(types: Sequence[Relative]) -> str:
    """Versions for people, each with the ID of one format."""
    more = f" and {len(types) - SHOWN} more" if len(types) > SHOWN else ""
    return ", ".join(f"{version.label} ({version.key})" for version in types[:SHOWN]) + more


def _seen(record: Record) -> Record:
    """A record type as programs see it, with units and logical types, without pointers to numbers and null masks."""

    def seen(struct: Struct) -> Struct:
        fields = (
            replace(f, notes=replace(NO_NOTES, logical=f.notes.logical, units=f.notes.units)) for f in struct.fields
        )
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(seen, record_to_meaning(without_nulls(record)).structs)))


def _bare(record: Record) -> Record:
    """A record type without notes."""
    meant = record_to_meaning(record)
    return Record(tuple(Struct(s.name, tuple(replace(f, notes=NO_NOTES) for f in s.fields)) for s in meant.structs))
