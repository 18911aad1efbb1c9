"""`Catalogue`: the formats that a read knows, and the names by which a reader means their record types.

A record type is named by the ID of any of its formats, by its name if unique, by `name@version` as in `pbio lineage`,
as `latest` or `oldest`, or as JSON. Formats of one record type are equivalent here: naming one means all of them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import product
from typing import NamedTuple, TypeVar

from ecode.support.remedies import Remedies, Remedy
from ecode.types import NO_NOTES, Record, Struct
from morph import Transform
from morph.history import History
from morph.planning.null_room import InnerNulls, find_inner_nulls, with_null_decimals, with_stored_nulls
from morph.transforms import record_to_meaning, record_to_version
from morph.twins import count_nullable, without_nulls
from morph.units import record_to_fields
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids, with_histories, with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.machine import MACHINES
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.formats.spellings import ANY_NAME, DEFAULT_NAME, OF_CLASS, SCHEMA_NAME, is_label, with_name
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.names.numbers import find_called, find_end, find_numbered, is_end, show_versions

T = TypeVar("T")

_HASHED_ID = re.compile("[0-9a-fA-F]{24}")

MOST_GUESSED = 32
"""How many record types are laid out for all machines, in search of a missing body."""


class ReaderType(NamedTuple):
    """A wanted record type. Unless it is bare, a format of its version; `is_exact` if the reader named that one.

    A schema has `inner_nulls`, which its columns allow although `record` does not.
    """

    record: Record
    format: Format | None = None
    is_exact: bool = False
    inner_nulls: InnerNulls = InnerNulls()


class Catalogue:
    """The formats that a read has met, with records or without, and the store that may have more.

    Attributes:
        store: for formats that files do not describe.
        warnings: the doubts about the numbers and types that were looked up; whoever plans a query reports them.
    """

    def __init__(
        self,
        formats: Iterable[Format] = (),
        store: FormatStore | None = None,
        declared: Iterable[Format] = (),
        own: tuple[Transform, ...] = (),
    ) -> None:
        """`declared` are the formats of C headers, which count as read whether or not a file has their records.
        A reader's `own` transforms count for `latest` and `oldest`."""
        self.store, self._own = store, own
        self.warnings: dict[str, Doubt] = {}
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

    def find_history(
        self, more: Iterable[Format] = (), own: tuple[Transform, ...] = ()
    ) -> tuple[History, dict[str, Format]]:
        """Of all formats and some more, with a reader's own steps; and these formats by their keys."""
        by_key = {form.id.hex(): form for form in (*self.with_stored(), *more)}
        return _to_history(by_key.values(), own), by_key

    def trace_history(self, more: Iterable[Format], own: tuple[Transform, ...], types: Iterable[Record]) -> History:
        """That of a query's routes: of the store it has only the ancestors of known formats.

        An ID is a hash of a body, so an ancestor that nobody has stored may be found among the layouts of known types.
        """
        formats = list(dict.fromkeys((*self._formats, *more)))
        records = list(dict.fromkeys((*types, *(form.record for form in formats))))[:MOST_GUESSED]
        by_id: dict[bytes, Format | None] = {form.id: form for form in formats}
        for form in formats:  # grows while it is walked
            for prior in (prior for prior in prior_ids(form) if prior not in by_id):
                by_id[prior] = None if self.store is None else self.store.get(prior)
                formats += filter(None, [by_id[prior]])
        named = {*map(bytes.hex, by_id), *(key for step in own for key in (step.source, step.target))}
        missing = named - {form.id.hex() for form in formats}
        for record, machine in product(records if missing else (), dict.fromkeys(MACHINES.values())):
            with suppress(PbioError):  # the machine cannot hold the type
                formats += [layout] if (layout := record_to_format(record, machine)).id.hex() in missing else []
        return _to_history(formats, own)

    def find(self, name: str, read: Iterable[Format] = (), wanted: Iterable[Format] = ()) -> Format:
        """A format of the named record type. A record type as JSON that no format has gets a new format.

        Args:
            read: the formats whose records are read; with those of the store, they decide what a name means.
            wanted: formats of types that only the reader has.

        Raises PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS, and PBIO_BAD_TYPE for JSON that is not a record type.
        """
        return self._find(name, read, list(wanted), alike=False)[0]

    def find_types(
        self, types: Iterable[Record | Format | ReaderType | str], read: Sequence[Format]
    ) -> list[ReaderType]:
        """Record types, of which some are given as formats or by name. Raises what `find` raises.

        A type called `Load?` is called `Load` if a format is. Otherwise it gets the name of a format with the same
        fields, or else the one name of the formats that are read.
        """
        stored = [form.record for form in read]
        found = (self._find_type(type_, read) for type_ in types)
        return [type_._replace(record=with_null_decimals(type_.record, stored)) for type_ in found]

    def _find_type(self, type_: Record | Format | ReaderType | str, read: Sequence[Format]) -> ReaderType:
        if isinstance(type_, ReaderType):
            return type_
        if isinstance(type_, Record) and type_.name == SCHEMA_NAME:
            plain = with_name(without_nulls(type_), DEFAULT_NAME + ANY_NAME)
            return ReaderType(self._settle_name(plain, read), inner_nulls=find_inner_nulls(type_))
        if isinstance(type_, Record):
            return ReaderType(self._settle_name(type_, read))
        form = type_ if isinstance(type_, Format) else self.find(type_, read)
        if isinstance(type_, Format) or type_.lower() == form.id.hex():
            return ReaderType(form.record, form, is_exact=True)
        return ReaderType(with_stored_nulls(form.record, [other.record for other in read]), form)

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
                hint=Remedies(
                    "name the type by its ID or as JSON", Remedy("keep all formats in a {formatStore}"), by=", or "
                ),
            )

    def _settle_name(self, record: Record, read: Iterable[Format], wanted: Iterable[Format] = ()) -> Record:
        if not record.name.endswith(ANY_NAME):
            return record
        known = [*self.with_stored(), *wanted]
        own = record.name.removesuffix(OF_CLASS if record.name.endswith(OF_CLASS) else ANY_NAME)
        read_names = list({form.name for form in read})
        named = {name: _seen(record_to_version(with_name(record, name))) for name in {form.name for form in known}}
        fitting = [form.name for form in known if named[form.name] == _seen(record_to_version(form.record))]
        is_nameless = own == DEFAULT_NAME and own not in read_names
        names = [
            *(name for name in fitting if is_nameless and name in read_names),
            *(form.name for name in (record.name, own) for form in known if form.name == name),
            *fitting,
            *(read_names if len(read_names) == 1 else ()),
            own or DEFAULT_NAME,
        ]
        return with_name(record, names[0])

    def _find(self, name: str, read: Iterable[Format], wanted: list[Format], *, alike: bool) -> list[Format]:
        known = [*self.with_stored(), *wanted]
        if name.lstrip().startswith("{"):
            record = self._settle_name(json_to_record(name), read, wanted)
            seen = _seen(record)
            same = {
                record_to_meaning(form.record): form
                for form in known
                if alike and _seen(form.record) == seen and _agree(record, form.record)
            }
            return [record_to_known(form.record, known) for form in same.values()] or [record_to_known(record, known)]
        if by_id := [form for form in known if name.lower() == form.id.hex()]:
            return by_id[:1]
        if _HASHED_ID.fullmatch(name) and (
            masked := [form for form in with_histories(known) if _find_unmasked_id(form) == name.lower()]
        ):
            return masked[:1]
        by_key = {form.id.hex(): form for form in known}
        history, read = _to_history(known), list(read)
        if is_end(name) and not any(form.name == name for form in known):
            linked = _to_history(known, self._own)
            twins = (
                by_key[key] for key in find_end(name.lower(), history, linked, [form.id.hex() for form in read]).keys
            )
            return [max(twins, key=lambda form: (count_nullable(form.record), carries_transforms(form)))]
        if not (matches := find_called(name, history)):
            key, doubt = find_numbered(name, history, known)
            if doubt is not None:
                self.warnings[name] = doubt
            return [by_key[key]]
        deciding = {form.id.hex() for form in (*self._declared, *read, *(self.store or ()), *wanted)}
        keys = [key for match in matches for key in match.keys]
        keys = [key for key in keys if key in deciding] or keys
        matches = list(dict.fromkeys(map(history.version_of, keys)))
        types = list(dict.fromkeys(map(history.graph.type_of, keys)))
        formats = [by_key[next(key for key in keys if history.graph.type_of(key) == type_)] for type_ in types]
        if 1 in (len(matches), len(types)) or (alike and len({_seen(form.record) for form in formats}) == 1):
            return formats
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"{len(matches)} record types are called {name!r}",
            hint=f"name one by its version or ID, or give it as JSON: {show_versions(matches, history)}",
        )


def resolve_label(type_: T, store: FormatStore) -> T | Format:
    """The format that `name@version` or an ID means in a store; any other type as it is. Raises PBIO_UNKNOWN_FORMAT."""
    return with_history(Catalogue(store=store).find(type_), store.get) if is_label(type_) else type_


def _find_unmasked_id(form: Format) -> str | None:
    """The ID that a writer named, if `nulls=mask` has stored this variant in place of that format."""
    from pbio_spark.formats.evolve import with_transforms

    with suppress(PbioError):
        unmasked = record_to_format(without_nulls(form.record), form.machine or "native")
        return with_transforms(unmasked, form.transforms, form.history).id.hex()
    return None


def _to_history(formats: Iterable[Format], own: tuple[Transform, ...] = ()) -> History:
    distinct = tuple({form.id: form for form in formats}.values())
    return formats_to_history(distinct, own) if own else formats_to_history(distinct)


def _and_histories(formats: Iterable[Format]) -> list[Format]:
    """Formats, and after them the older ones that they bring along."""
    formats = list(formats)
    return [*formats, *(older for form in formats for older in form.history)]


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
    history = _to_history((*known, *formats), own)
    ordered = sorted(formats, key=lambda form: history.age_of(history.version_of(form.id.hex())))
    return tuple(dict.fromkeys((*earlier, *ordered)))


def record_to_known(record: Record, known: Sequence[Format]) -> Format:
    """A format of the earliest version with a record type, else the one that differs only in notes, else a new one."""
    meaning, bare = record_to_meaning(record), _bare(record)
    if same := [form for form in known if record_to_meaning(form.record) == meaning]:
        history = _to_history(known)
        return min(same, key=lambda form: len(history.version_of(form.id.hex()).ancestors))
    fitting = (form for form in reversed(known) if _bare(form.record) == bare and _agree(record, form.record))
    alike = {record_to_meaning(form.record): form for form in fitting}
    return next(iter(alike.values())) if len(alike) == 1 else record_to_format(record, "x86-64")


def _agree(record: Record, other: Record) -> bool:
    """Whether two types have the same units, logical types and names of values wherever both state them."""
    theirs = record_to_fields(other)
    pairs = ((field.notes, theirs[path].notes) for path, field in record_to_fields(record).items() if path in theirs)
    return not any(
        a and b and a != b
        for x, y in pairs
        for a, b in ((x.units, y.units), (x.logical, y.logical), ({*x.symbols}, {*y.symbols}))
    )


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
