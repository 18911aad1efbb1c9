"""Finds the format that a name in an option means. Reads, writes and channels all ask here.

The forms of a name are tried in this order:

    `{"trip": {...}}`    a record type as JSON; if no known format has it, it gets a new format
    `0200004c...`        the ID of a format
    `latest`, `oldest`   an end of the history of the records that are read
    `trip`               the only record type of that name, apart from those that are mere ancestors
    `trip@2`             the second version of `trip`, as `pbio lineage` shows it

A record type may have several formats, such as the layouts of two machines. The lookup returns one of them, and its
callers take it for the type.

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"trip": {"km": "float64"}}, {"trip": {"m": "float64"}}, changes={"km": "m / 1000"})
>>> catalogue = Catalogue([second])
>>> find_format("latest", catalogue) == find_format("trip@2", catalogue) == second
True
>>> find_format("trip@1", catalogue).record.fields[0].name
'km'

Here a *step*, the conversion that `changes` declares, fixes the two numbers. So do the reader's own steps, and the
order of a list of headers. Any other number is an error.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from morph import Key
from morph.history import History
from morph.twins import count_nullable, without_nulls
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import prior_ids, with_histories, with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue, link_formats
from pbio_spark.versioning.names.ends import find_end, is_end
from pbio_spark.versioning.names.numbers import (
    find_along_own_steps,
    find_called,
    find_listed,
    find_numbered,
    refuse_number,
    show_versions,
)
from pbio_spark.versioning.names.record_types import (
    as_programs_see,
    has_open_name,
    list_alike,
    record_to_known,
    settle_name,
)

_HASHED_ID = re.compile("[0-9a-fA-F]{24}")
_ANY_ID = re.compile("(?:[0-9a-fA-F]{2})+")


def find_format(name: str, catalogue: Catalogue, read: Iterable[Format] = (), wanted: Iterable[Format] = ()) -> Format:
    """Return a format of the record type that a name means.

    Args:
        read: the formats whose records are read. With those of the store, they decide between types of one name.
        wanted: formats that were made of the types in `readerFormat`, and that no file need have.

    Raises PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS, PBIO_UNSTABLE_NUMBER, and PBIO_BAD_TYPE for JSON that is not a
    record type.
    """
    return _Lookup(catalogue, read, wanted).find(name, takes_alike=False)[0]


def find_alike(name: str, catalogue: Catalogue, read: Iterable[Format] = ()) -> list[Format]:
    """List a format of each record type that a name means, if these types differ only in how they store nulls."""
    return _Lookup(catalogue, read).find(name, takes_alike=True)


def has_format(name: str, catalogue: Catalogue, read: Iterable[Format] = ()) -> bool:
    """Return True if a known format has the record type that a name means.

    Raises PBIO_BAD_TYPE, PBIO_SEVERAL_FORMATS.
    """
    try:
        return find_alike(name, catalogue, read)[0] in catalogue.list_all()
    except PbioError as error:
        if error.code != "PBIO_UNKNOWN_FORMAT":
            raise
        return False


def find_among(name: str, formats: Iterable[Format], read: Iterable[Format] = ()) -> Format:
    """Look a name up among just some formats and their histories. Raises what `find_format` raises."""
    return find_format(name, Catalogue(formats), read)


def resolve_label[T](type_: T, store: FormatStore, channel: Format | None = None) -> T | Format:
    """Return the format that `name@N` or an ID means in a store, and any other type as it is.

    Args:
        channel: the type of the channel on which the name is used.

    Raises PBIO_UNKNOWN_FORMAT, PBIO_UNSTABLE_NUMBER.
    """
    if not is_label(type_):
        return type_
    return with_history(find_format(type_, Catalogue.of_store(store, channel)), store.get)


def check_lasting(name: str, catalogue: Catalogue, lasting: Collection[str] = ()) -> None:
    """Raise PBIO_BAD_OPTION for a name whose meaning the next file of a stream may change.

    Args:
        lasting: the names that the reader has defined itself.
    """
    is_exact = _is_json(name) or _ANY_ID.fullmatch(name) is not None
    if not (is_exact or name in lasting or catalogue.store is not None):
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"{name!r} may mean another record type when the next files of the stream come",
            hint=Remedies(
                "name the type by its ID or as JSON", Remedy("keep all formats in a {formatStore}"), by=", or "
            ),
        )


class _Lookup:
    """One search for a name. It has a method for each form of name."""

    def __init__(self, catalogue: Catalogue, read: Iterable[Format], wanted: Iterable[Format] = ()) -> None:
        self._catalogue = catalogue
        self._read = list(read)
        self._wanted = list(wanted)
        self._known = [*catalogue.list_all(), *self._wanted]
        self._by_key = {form.id.hex(): form for form in self._known}

    def find(self, name: str, *, takes_alike: bool) -> list[Format]:
        """List the formats that a name means. With `takes_alike`, their types may differ in how they store nulls."""
        if _is_json(name):
            return self._find_spelled(name, takes_alike=takes_alike)
        if (form := self._find_by_id(name)) is not None:
            return [form]
        history = link_formats(self._known)
        # Records may really be called `latest`, and then the word means them.
        if is_end(name) and not any(form.name == name for form in self._known):
            return [self._find_end(name.lower(), history)]
        if versions := find_called(name, history):
            return self._choose_called(name, versions, history, takes_alike=takes_alike)
        return [self._by_key[self._find_number(name, history)]]

    def _find_number(self, label: str, history: History) -> Key:
        """Ask the stored steps, and then whatever else fixes a number. Raises what `refuse_number` returns."""
        catalogue = self._catalogue
        key = find_numbered(label, history)
        if key is None and catalogue.channel is not None:
            # The types of other channels do not move the numbers of this one, but a branch of its own history does.
            own = [catalogue.channel, *filter(prior_ids, catalogue.formats)]
            key = find_numbered(label, catalogue.with_formats(own).history_of_routes())
        if key is None and catalogue.declared:
            key = find_listed(label, link_formats(catalogue.declared))
        if key is None and catalogue.own_steps:
            key = find_along_own_steps(label, link_formats(self._known, catalogue.own_steps))
        if key is None:
            raise refuse_number(label, history)
        return key

    def _find_spelled(self, text: str, *, takes_alike: bool) -> list[Format]:
        record = json_to_record(text)
        if has_open_name(record):
            record = settle_name(record, self._known, self._read)
        alike = list_alike(record, self._known) if takes_alike else []
        return alike or [record_to_known(record, self._known)]

    def _find_by_id(self, name: str) -> Format | None:
        key = name.lower()
        found = next((form for form in self._known if form.id.hex() == key), None)
        if found is None and _HASHED_ID.fullmatch(name):
            return next((form for form in with_histories(self._known) if _find_unmasked_id(form) == key), None)
        return found

    def _find_end(self, word: str, history: History) -> Format:
        """Return a format of the latest or oldest version: the one with the most room for nulls, and with steps."""
        with_own_steps = link_formats(self._known, self._catalogue.own_steps)
        version = find_end(word, history, with_own_steps, [form.id.hex() for form in self._read])
        formats = (self._by_key[key] for key in version.keys)
        return max(formats, key=lambda form: (count_nullable(form.record), carries_transforms(form)))

    def _choose_called(
        self, name: str, versions: Sequence[Version], history: History, *, takes_alike: bool
    ) -> list[Format]:
        """List a format of each type among the versions that have a record name. Raises PBIO_SEVERAL_FORMATS."""
        catalogue = self._catalogue
        # A version that files describe only as an ancestor does not make a name ambiguous.
        in_use = (*catalogue.declared, *self._read, *(catalogue.store or ()), *self._wanted)
        deciding = {form.id.hex() for form in in_use}
        keys = [key for version in versions for key in version.keys]
        keys = [key for key in keys if key in deciding] or keys
        rivals = list(dict.fromkeys(map(history.version_of, keys)))
        by_type: dict[str, Format] = {}
        for key in keys:
            by_type.setdefault(history.graph.type_of(key), self._by_key[key])
        formats = list(by_type.values())
        if len(rivals) == 1 or len(formats) == 1:
            return formats
        if takes_alike and len({as_programs_see(form.record) for form in formats}) == 1:
            return formats
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"{len(rivals)} record types are called {name!r}",
            hint=f"name one by its version or ID, or give it as JSON: {show_versions(rivals, history)}",
        )


def _is_json(name: str) -> bool:
    return name.lstrip().startswith("{")


def _find_unmasked_id(form: Format) -> str | None:
    """Return the ID that a format has without its masks for nulls.

    With `nulls=mask`, a writer stores such a variant in place of the format whose ID the user has named.
    """
    from pbio_spark.formats.evolve import with_transforms

    with suppress(PbioError):
        unmasked = record_to_format(without_nulls(form.record), form.machine or "native")
        return with_transforms(unmasked, form.transforms, form.history).id.hex()
    return None
