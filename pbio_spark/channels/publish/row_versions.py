"""Rows without a format, for a channel whose type has evolved -> the version of the type that they have."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Any

import pyarrow as pa

from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.type_versions import TypeVersions, some
from pbio_spark.columns import RowWriter
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import check_written_units, schema_key
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.reading.column_paths import schema_to_paths


class RowVersions:
    """Tells versions apart by their fields. If rows fit two that give a field different meanings, they have the version
    that this program used before; without one they are refused.

    Attributes:
        used: by the ID of a channel, the ID of the format of that version.
    """

    def __init__(self, admission: Admission) -> None:
        self.used: dict[int, str] = {}
        self._admission = admission
        self._writers: dict[Format, RowWriter] = {}
        self._fitting: dict[tuple[tuple[str, ...], bytes], list[Format]] = {}

    def of_format(self, info: ChannelInfo, form: Format) -> Format:
        """A given format; in place of a version's type without its transforms, the version."""
        versions = self._admission.versions(info).formats if info.earlier and not carries_transforms(form) else []
        return next((one for one in versions if (one.record, one.machine) == (form.record, form.machine)), form)

    def of_rows(self, info: ChannelInfo, rows: Sequence[Any]) -> Format:
        """The version with the fewest fields that holds some rows; the latest if none does. Raises PBIO_REJECTED."""
        return self._smallest(info, lambda version: self._holds(version, rows))

    def of_names(self, info: ChannelInfo, names: Collection[str]) -> Format:
        """`of_rows` for rows whose values are still text."""
        return self._smallest(info, lambda version: set(names) <= set(record_to_arrow(version.record).names))

    def _smallest(self, info: ChannelInfo, fits: Callable[[Format], bool]) -> Format:
        versions = self._admission.versions(info)
        ranked = sorted(versions.formats, key=lambda version: (len(_paths(version)), -versions.number(version)))
        return self._chosen(info, versions, ranked, fits)

    def of_columns(self, info: ChannelInfo, schema: pa.Schema) -> Format:
        """The version with the most fields that some columns fill, or else the latest. Raises PBIO_REJECTED."""
        versions, key = self._admission.versions(info), (info.types, schema_key(schema))
        if key not in self._fitting:
            fitting = [version for version in reversed(versions.formats) if _fills(schema, version)]
            most = max((len(_paths(version)) for version in fitting), default=0)
            fullest = [version for version in fitting if len(_paths(version)) == most]
            self._fitting[key] = sorted(fullest, key=lambda version: _count_other_types(schema, version))
        return self._chosen(info, versions, self._fitting[key], lambda _: True)

    def _chosen(
        self, info: ChannelInfo, versions: TypeVersions, ranked: Sequence[Format], fits: Callable[[Format], bool]
    ) -> Format:
        best = next(filter(fits, ranked), None)
        if best is None:
            return versions.formats[-1]
        rivals = [other for other in ranked if frozenset((best, other)) in versions.redefined and fits(other)]
        if rivals:
            used = next((one for one in (best, *rivals) if one.id.hex() == self.used.get(info.id)), None)
            if used is None:
                raise _ambiguous(info, versions, best, rivals[0])
            return used
        self.used[info.id] = best.id.hex()
        return best

    def _holds(self, version: Format, rows: Sequence[Any]) -> bool:
        if version not in self._writers:
            self._writers[version] = RowWriter(version)
        try:
            self._writers[version].items(list(rows))
        except PbioError:
            return False
        return True


def _paths(version: Format) -> set[str]:
    """Without counts, which follow from their arrays."""
    return set(schema_to_paths(record_to_arrow(version.record))) - version.record.structs[0].controls


def _fills(schema: pa.Schema, version: Format) -> bool:
    try:
        check_written_units(schema, version.record)
    except PbioError:
        return False
    return _paths(version) <= set(schema_to_paths(schema))


def _count_other_types(schema: pa.Schema, version: Format) -> int:
    types = dict(zip(schema.names, schema.types, strict=True))
    return sum(types.get(column.name, column.type) != column.type for column in record_to_arrow(version.record))


def _ambiguous(info: ChannelInfo, versions: TypeVersions, *pair: Format) -> PbioError:
    first, second = (f"{versions.number(one)} ({one.id.hex()})" for one in sorted(pair, key=versions.number))
    return PbioError(
        "PBIO_REJECTED",
        f"the events fit the versions {first} and {second} of the type of the channel {info.name!r}, in which "
        f"{some(versions.redefined[frozenset(pair)])} has different meanings",
        hint="name the version with format=, or give the columns their units, in Spark with withMetadata",
    )
