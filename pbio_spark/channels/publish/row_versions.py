"""Rows without a format -> the version of their channel's type that they mean.

`choose_version` finds the versions that fit, as it does for a folder. This module adds the policy of a channel:

* The handle says which versions are likely, and which one its program has used. No row changes that for later ones.
* If two meanings remain, the rows are refused.
* If the chosen version cannot hold a value, the row is stored in another of the same meaning that can.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import groupby
from typing import Any

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.units import Path, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.base.row_errors import at_row
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.admission import ambiguity_to_error
from pbio_spark.engine.columns import Encoded, RowWriter
from pbio_spark.engine.values.objects import as_mapping, of_ctypes
from pbio_spark.engine.values.units import class_to_units
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key, schema_to_units
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.tags import find_common_tag, has_moving_tag, without_plain_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.versioning.lineage import ChannelVersions
from pbio_spark.versioning.rows.choice import (
    Ambiguity,
    Preferred,
    VersionChoice,
    VersionList,
    choose_version,
    find_ambiguity,
    is_complete,
)
from pbio_spark.versioning.rows.evidence import RowEvidence, list_columns
from pbio_spark.versioning.rows.tags import ColumnTags


@dataclass(frozen=True, slots=True)
class HandleVersion:
    """What a handle has said, or found, of its channel's versions; by the IDs of their formats.

    Attributes:
        version: the one that it named, or else the channel's type at its opening.
        meant: the version that its program has used, which decides between two meanings.
        knows_earlier: whether its rows may be of earlier versions, although it names one.
    """

    version: str
    is_named: bool = False
    meant: str | None = None
    knows_earlier: bool = False

    @property
    def named(self) -> str | None:
        """The version that the handle names, if it names one."""
        return self.version if self.is_named else None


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
        is_open = binding.knows_earlier or not binding.is_named
        earlier = versions.formats[: versions.number(self.own) - 1] if is_open else ()
        likely = (*(version for version in earlier if version.id.hex() not in info.skipped), self.own)
        self._preferred = Preferred(likely, by_id.get(binding.meant or ""), takes_fullest=True)
        self._latest_first = VersionList(versions.formats[::-1], versions.list_redefined)
        self._choose = lru_cache(maxsize=1024)(self._choose_for_keys)
        self._by_schema: dict[bytes, Format] = {}

    @cached_property
    def quick(self) -> tuple[Format, Callable[[Any], bytearray | None]]:
        """A version, and the encoder of the dicts that have all its fields and are known to mean it."""
        return self.own, self._writer_of(self.own).quick_item if len(self._preferred.likely) == 1 else lambda _: None

    def find_full_version(self, row: Any) -> Format | None:
        """The version that every dict with the keys of a row means, if these are all its fields."""
        if len(self._versions.formats) == 1:
            return self.own
        if type(row) is not dict or self._structures or (choice := self._choose_for(row)).ambiguity is not None:
            return None
        return choice.versions[0] if self._writer_of(choice.versions[0]).quick_item(row) is not None else None

    def encode(self, row: Any) -> tuple[Format, bytes | bytearray]:
        """The version of a row, and its data item. Raises PBIO_REJECTED, and what `RowWriter.item` raises."""
        version, quick_item = self.quick
        if (quick := quick_item(row)) is not None:
            return version, quick
        if len(self._preferred.likely) > 1 and (full := self.find_full_version(row)) is not None:
            self.quick = full, self._writer_of(full).quick_item
        choice = self._choose_for(row)
        items, errors = {}, []
        for version in choice.versions:
            try:
                items[version] = item = self._writer_of(version).item(row)
            except PbioError as error:
                errors.append(error)
            else:
                if choice.ambiguity is None:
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
        if not others and not any(choice.ambiguity for choice in choices):
            with suppress(PbioError):  # another version may hold the value
                return [(best, self._writer_of(best).items(rows))]
        runs = groupby(self._encode_each(rows), key=lambda pair: pair[0])
        return [(version, _join([item for _, item in run])) for version, run in runs]

    def _encode_each(self, rows: list[Any]) -> Iterator[tuple[Format, bytes | bytearray]]:
        for number, row in enumerate(rows):
            try:
                yield self.encode(row)
            except PbioError as error:
                at_row(error, number)
                raise

    def of_keys(self, keys: tuple[Any, ...], units: Collection[tuple[Path, str]] = ()) -> Format:
        """The version of a row whose values are still text, and may state their units. Raises PBIO_REJECTED."""
        choice = self._choose(keys)
        if choice.ambiguity is None:
            return choice.versions[0]
        evidence = RowEvidence((), tuple(units))
        noted = [form for form in choice.versions if not evidence.has_other_unit(form.record)] or choice.versions
        converted = {path for path, _ in units if all(_states_unit(form, path) for form in noted)}
        return self._decide(noted, _keys_to_paths(keys) - converted)

    def of_columns(self, schema: pa.Schema) -> Format:
        """Columns may be more than the fields of their version, but not fewer. Raises PBIO_REJECTED."""
        if (key := schema_key(schema)) not in self._by_schema:
            self._by_schema[key] = self._choose_for_columns(schema)
        return self._by_schema[key]

    def _choose_for_columns(self, schema: pa.Schema) -> Format:
        rows = self._columns_to_evidence(schema)
        choice = choose_version(rows, self._latest_first, self._preferred)
        if not choice.fitting:
            return self.own
        tagged = dict(rows.tags).values()
        fitting = sorted(
            choice.fitting, key=lambda form: (form not in tagged, _count_other_types(schema, form), form != self.own)
        )
        if self._means_own(rows, fitting):
            meant = self.own
        elif choice.ambiguity is None:
            meant = next(form for form in fitting if form in choice.versions)
        else:
            meant = self._decide_by_tags(schema, fitting, choice.ambiguity)
        for form in fitting:
            if not (redefined := self._versions.list_redefined(meant, form, None)):
                return form
        hint = Remedies("give all columns of the version that you mean", self._suggest_name(form), by=", or ")
        raise ambiguity_to_error(self._channel, self._versions, Ambiguity(tuple(redefined), meant, form), hint)

    def _columns_to_evidence(self, schema: pa.Schema) -> RowEvidence:
        """A tag counts here if the reader named the version, and the channel has it. `tagged` judges the others."""
        paths: dict[Path, None] = {
            (name,): None for form in self._versions.formats for name in form.record.structs[0].controls
        }
        for column in schema:
            with suppress(PbioError):  # no record can hold it; that is an error only if it is a field
                paths |= dict.fromkeys(record_to_fields(columns_to_record(pa.schema([column]), self.own.name)))
            paths[column.name,] = None
        tag_id = find_common_tag(without_plain_tags(schema))
        tags = tuple(((name,), form) for form in self._versions.formats if form.id == tag_id for name in schema.names)
        return RowEvidence(tuple(paths), schema_to_units(schema).wanted, tags)

    def _means_own(self, rows: RowEvidence, fitting: Sequence[Format]) -> bool:
        """Whether the handle names one version, which has the columns and perhaps more."""
        is_contradicted = rows.has_other_unit(self.own.record) or any(tag != self.own for _, tag in rows.tags)
        has_columns = any(list_columns(form.record) <= list_columns(self.own.record) for form in fitting)
        return len(self._preferred.likely) == 1 and has_columns and not is_contradicted

    def _decide_by_tags(self, schema: pa.Schema, fitting: Sequence[Format], ambiguity: Ambiguity) -> Format:
        """The version that the tags of the ambiguous columns leave. Raises PBIO_REJECTED."""
        tags, described = ColumnTags(schema), self._versions.known.formats
        current = {path for path in tags.formats if not has_moving_tag(schema.field(path[0]))}
        if all(path[:1] in current for path in ambiguity.paths) and tags.is_related(self.own, described):
            agreeing = [form for form in fitting if tags.find_conflict(form, described) is None]
            untagged = [path for path in self._paths if path[:1] not in current]
            if agreeing:
                return self._decide(agreeing, untagged)
            if tags.are_untouched:  # they will be converted from their own version
                return self._decide(fitting, untagged)
        raise self._refuse(ambiguity)

    def _choose_for(self, row: Any) -> VersionChoice:
        if type(row) is dict and not self._structures:
            return self._choose(tuple(row))
        fields = dict(self._walk(row, ()))
        return self._choose(tuple(fields), tuple((path, unit) for path, unit in fields.items() if unit))

    def _choose_for_keys(self, keys: tuple[Any, ...], units: tuple[tuple[Path, str], ...] = ()) -> VersionChoice:
        """Without an ambiguity, the versions after the first are for values that it cannot hold."""
        if len(self._versions.formats) == 1:
            return VersionChoice((self.own,), ())
        paths = tuple(sorted(_keys_to_paths(keys) & self._paths))  # the writer judges the others
        choice = choose_version(RowEvidence(paths, units, is_partial=True), self._latest_first, self._preferred)
        if choice.ambiguity is not None or not choice.versions:
            return choice._replace(versions=choice.versions or (self.own,))
        best = choice.versions[0]
        complete = [form for form in dict.fromkeys((best, *choice.fitting)) if is_complete(paths, form)]
        alike = tuple(form for form in complete if not self._versions.list_redefined(best, form, paths))
        return choice._replace(versions=alike or (best,))

    def _decide(self, versions: Sequence[Format], paths: Collection[Path]) -> Format:
        """The first of some versions, if they agree in meaning. Raises PBIO_REJECTED."""
        if ambiguity := find_ambiguity(paths, self._latest_first, versions):
            raise self._refuse(ambiguity)
        return versions[0]

    def _refuse(self, ambiguity: Ambiguity) -> PbioError:
        earlier = min(ambiguity.first, ambiguity.second, key=self._versions.number)
        hint = Remedies(
            self._suggest_name(earlier), "give the columns their units, in Spark with withMetadata", by="; or "
        )
        return ambiguity_to_error(self._channel, self._versions, ambiguity, hint)

    def _suggest_name(self, form: Format) -> str:
        return Remedy(
            "name the version with format=, in Spark with {writeFormat}, such as {}", self._versions.name(form)
        )

    @cached_property
    def _paths(self) -> set[Path]:
        return {path for version in self._versions.formats for path in record_to_fields(version.record)}

    @cached_property
    def _structures(self) -> set[Path]:
        return {path[:-1] for path in self._paths if len(path) > 1}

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


def _states_unit(form: Format, path: Path) -> bool:
    field = record_to_fields(form.record).get(path)
    return field is not None and bool(field.notes.units)


def _count_other_types(schema: pa.Schema, version: Format) -> int:
    types = dict(zip(schema.names, schema.types, strict=True))
    return sum(types.get(column.name, column.type) != column.type for column in record_to_arrow(version.record))
