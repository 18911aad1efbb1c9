"""Rows without a format -> the version of their channel's type that they mean. No row changes that for later ones."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import groupby
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa

from ecode.types import Basic, Kind
from morph.twins import is_nullable
from morph.units import Path, record_to_fields
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.admission import ambiguity_to_error
from pbio_spark.channels.versions import ChannelVersions
from pbio_spark.columns import Encoded, RowWriter
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import find_claim
from pbio_spark.formats.arrow.metadata import schema_key, schema_to_units
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.reading.planning.column_paths import schema_to_paths
from pbio_spark.values.objects import as_mapping, of_ctypes
from pbio_spark.values.units import class_to_units


@dataclass(frozen=True, slots=True)
class HandleVersion:
    """What a handle has said, or found, of its channel's versions; by the IDs of their formats.

    Attributes:
        version: the one that it named, or else the channel's type at its opening.
        is_superseded: whether the channel, or the parent of a filtered one, had another type by then.
        meant: the version that its program has used, which decides between two meanings.
        knows_earlier: whether its rows may be of earlier versions, although it names one.
    """

    version: str
    is_named: bool = False
    is_superseded: bool = False
    meant: str | None = None
    knows_earlier: bool = False


class _Choice(NamedTuple):
    """The versions that rows with some keys may have, the best first, and whether they differ in meaning."""

    versions: tuple[Format, ...]
    is_doubtful: bool = False


class RowVersions:
    """Encodes the rows of one handle, for the versions that its channel has at one time. Threads may share one.

    Attributes:
        own: the handle's version.
    """

    def __init__(
        self,
        info: ChannelInfo,
        versions: ChannelVersions,
        binding: HandleVersion,
        writer_of: Callable[[Format], RowWriter],
    ) -> None:
        by_id = {version.id.hex(): version for version in versions.formats}
        self.own = by_id.get(binding.version, versions.formats[-1])
        self._channel, self._versions, self._writer_of = info.name, versions, writer_of
        self._meant = by_id.get(binding.meant or "")
        is_open = binding.knows_earlier or not binding.is_named
        earlier = versions.formats[: versions.number(self.own) - 1] if is_open else ()
        self._known = *(version for version in earlier if version.id.hex() not in info.skipped), self.own
        """The versions for which the program may have been written."""
        self._choose = lru_cache(maxsize=1024)(self._rank)
        self._by_schema: dict[bytes, Format] = {}

    @cached_property
    def _quick_item(self) -> Callable[[Any], bytearray | None]:
        return self._writer_of(self.own).quick_item if len(self._known) == 1 else lambda _: None

    def encode(self, row: Any) -> tuple[Format, bytes | bytearray]:
        """The version of a row, and its data item. Raises PBIO_REJECTED, and what `RowWriter.item` raises."""
        if (quick := self._quick_item(row)) is not None:
            return self.own, quick
        versions, is_doubtful = self._choose_for(row)
        items, errors = {}, []
        for version in versions:
            try:
                items[version] = item = self._writer_of(version).item(row)
            except PbioError as error:
                errors.append(error)
            else:
                if not is_doubtful:
                    return version, item
        if not items:
            raise errors[0]
        version = self._decide(list(items), _keys_to_paths(self.list_keys(row)))
        return version, items[version]

    def encode_all(self, rows: list[Any]) -> list[tuple[Format, Encoded]]:
        """Each run of rows of one version. Raises what `encode` raises."""
        if len(self._versions.formats) == 1:
            return [(self.own, self._writer_of(self.own).items(rows))]
        choices = set(map(self._choose_for, rows))
        best, *others = {choice.versions[0] for choice in choices}
        if not others and not any(choice.is_doubtful for choice in choices):
            with suppress(PbioError):  # another version may hold the value
                return [(best, self._writer_of(best).items(rows))]
        runs = groupby(self._encode_each(rows), key=lambda pair: pair[0])
        return [(version, _join([item for _, item in run])) for version, run in runs]

    def _encode_each(self, rows: list[Any]) -> Iterator[tuple[Format, bytes | bytearray]]:
        for number, row in enumerate(rows):
            try:
                yield self.encode(row)
            except PbioError as error:
                error.reason = f"row {number}: {error.reason.removeprefix('row 0: ')}"
                raise

    def of_keys(self, keys: tuple[Any, ...], units: Collection[tuple[Path, str]] = ()) -> Format:
        """The version of a row whose values are still text, and may state their units. Raises PBIO_REJECTED."""
        versions, is_doubtful = self._choose(keys)
        if not is_doubtful:
            return versions[0]
        noted = [
            version for version in versions if all(_list_units(version).get(path, unit) == unit for path, unit in units)
        ] or versions
        converted = {path for path, _ in units if all(path in _list_units(version) for version in noted)}
        return self._decide(noted, _keys_to_paths(keys) - converted)

    def of_columns(self, schema: pa.Schema) -> Format:
        """Columns may be more than the fields of their version, but not fewer. Raises PBIO_REJECTED."""
        if (key := schema_key(schema)) not in self._by_schema:
            self._by_schema[key] = self._fit_columns(schema)
        return self._by_schema[key]

    def _fit_columns(self, schema: pa.Schema) -> Format:
        units, columns, claim = schema_to_units(schema), set(schema_to_paths(schema)), find_claim(schema)
        versions = [version for version in reversed(self._versions.formats) if not units.conflict(version.record)]
        versions = [version for version in versions if version.id == claim] or versions
        filled = [version for version in versions if _list_columns(version) <= columns]
        most = max((len(_list_columns(version)) for version in filled), default=0)
        fullest = [version for version in filled if len(_list_columns(version)) == most]
        fullest.sort(key=lambda version: (_count_other_types(schema, version), version != self.own))
        if not fullest:
            return self.own
        fits_own = self.own in versions and any(_list_columns(v) <= _list_columns(self.own) for v in fullest)
        meant = self.own if fits_own and len(self._known) == 1 else self._decide(self._prefer_known(fullest), None)
        for version in fullest:
            if not (redefined := self._versions.find_redefined(meant, version)):
                return version
        hint = "give all columns of the version that you mean, or name it with format="
        raise ambiguity_to_error(self._channel, self._versions, (meant, version), redefined, hint)

    def _choose_for(self, row: Any) -> _Choice:
        if type(row) is dict and not self._structures:
            return self._choose(tuple(row))
        fields = dict(self._walk(row, ()))
        return self._choose(tuple(fields), frozenset((path, unit) for path, unit in fields.items() if unit))

    def _rank(self, keys: tuple[Any, ...], units: frozenset[tuple[Path, str]] = frozenset()) -> _Choice:
        """A version fits if it has all keys. Those after the first are for values that it cannot hold.

        A row that states units means a version with these units, if there is one; otherwise its writer converts it.
        """
        if len(self._versions.formats) == 1:
            return _Choice((self.own,))
        paths = _keys_to_paths(keys) & self._paths  # the writer judges the others
        fitting = [form for form in reversed(self._versions.formats) if paths <= record_to_fields(form.record).keys()]
        if not fitting:
            return _Choice((self.own,))
        complete = [version for version in fitting if _list_required(version) <= paths]
        if units and (stated := [version for version in complete if units <= _list_units(version).items()]):
            fitting = complete = stated
        likely = self._prefer_known(fitting)
        likely = [version for version in likely if version in complete] or likely
        if not self._filled <= paths:  # only a row of a version without such a field gets its value
            likely.sort(key=lambda version: len(self._filled & record_to_fields(version.record).keys()))
        is_doubtful = any(self._versions.find_redefined(likely[0], version, paths) for version in likely)
        if is_doubtful and self._meant not in likely:
            return _Choice(tuple(likely), is_doubtful)
        best = self._meant if is_doubtful and self._meant else likely[0]
        alike = [
            version
            for version in dict.fromkeys((best, *complete))
            if not self._versions.find_redefined(best, version, paths)
        ]
        return _Choice(tuple(version for version in alike if version in complete) or (best,))

    def _prefer_known(self, versions: list[Format]) -> list[Format]:
        return [version for version in versions if version in self._known] or versions

    def _decide(self, versions: Sequence[Format], paths: Collection[Path] | None) -> Format:
        """The first of some versions, if they agree in meaning. Raises PBIO_REJECTED."""
        for other in versions[1:]:
            if redefined := self._versions.find_redefined(versions[0], other, paths):
                if self._meant is not None and self._meant in versions:
                    return self._meant
                hint = "name the version with format=, or give the columns their units, in Spark with withMetadata"
                raise ambiguity_to_error(self._channel, self._versions, (versions[0], other), redefined, hint)
        return versions[0]

    @cached_property
    def _paths(self) -> set[Path]:
        return {path for version in self._versions.formats for path in record_to_fields(version.record)}

    @cached_property
    def _structures(self) -> set[Path]:
        return {path[:-1] for path in self._paths if len(path) > 1}

    @cached_property
    def _filled(self) -> set[Path]:
        """The fields that a default or an upgrade fills for the events of earlier versions."""
        later = self._versions.formats[1:]
        fields = (pair for version in later for pair in record_to_fields(version.record).items())
        upgraded = (name for version in later for step in version.transforms for name, _ in step.upgrade)
        return {path for path, field in fields if field.notes.default is not None} | {
            tuple(name.split(".")) for name in upgraded
        }

    def list_keys(self, row: Any) -> tuple[Any, ...]:
        """The names of a row's fields; their paths if any version has structures."""
        if type(row) is dict and not self._structures:
            return tuple(row)
        return tuple(dict(self._walk(row, ())))

    def _walk(self, value: Any, above: Path) -> Iterator[tuple[Path, str | None]]:
        """The path of each field, with the unit that its dataclass states."""
        units = class_to_units(value.__class__)
        if isinstance(value := as_mapping(of_ctypes(value)), Mapping):
            for name, part in value.items():
                yield (path := (*above, name)), units.get(name)
                if path in self._structures:
                    yield from self._walk(part, path)
        elif isinstance(value, list | tuple) or (isinstance(value, np.ndarray) and value.ndim):
            for element in value:
                yield from self._walk(element, above)


def _keys_to_paths(keys: tuple[Any, ...]) -> set[Path]:
    return {key if isinstance(key, tuple) else (key,) for key in keys}


def _join(items: list[bytes | bytearray]) -> Encoded:
    return Encoded(pa.py_buffer(b"".join(items)), np.cumsum([0, *map(len, items)]))


@lru_cache(maxsize=256)
def _list_required(version: Format) -> set[Path]:
    """The outermost numbers that a row cannot leave out."""
    top = version.record.structs[0]
    numbers = (field for field in top.fields if isinstance(field.type, Basic) and field.type.kind is not Kind.STRING)
    names = {field.name for field in numbers if not (field.notes.hidden or is_nullable(field))}
    return {(name,) for name in names - top.controls}


def _list_units(version: Format) -> dict[Path, str]:
    return {path: field.notes.units for path, field in record_to_fields(version.record).items() if field.notes.units}


@lru_cache(maxsize=256)
def _list_columns(version: Format) -> set[str]:
    """Without counts, which follow from their arrays."""
    return set(schema_to_paths(record_to_arrow(version.record))) - version.record.structs[0].controls


def _count_other_types(schema: pa.Schema, version: Format) -> int:
    types = dict(zip(schema.names, schema.types, strict=True))
    return sum(types.get(column.name, column.type) != column.type for column in record_to_arrow(version.record))
