"""`sample_field`: some values of a field in each version, as stored and as a read gives them."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import pyarrow as pa
import pyarrow.compute as pc

from ecode.types import Notes
from morph.evolution.lineages import Relative
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.units import Path, field_at
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown, pruned
from pbio_spark.explore.axes import split_name
from pbio_spark.explore.evidence.samples import (
    RECORDS,
    SILENT,
    limit_to_head,
    open_sample,
    pick,
    pick_origins,
    read_in_turn,
)
from pbio_spark.explore.inventory import Origin
from pbio_spark.explore.survey import FormatSurvey
from pbio_spark.explore.tracks import FieldTrack
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import metadata_to_notes
from pbio_spark.formats.arrow.tags import with_tags
from pbio_spark.tables.api import open_table, query_table
from pbio_spark.tables.query.schema import infer_schema, tag_columns

_PLACE = "_place_of_the_sampled_record"
_SINCE_1970 = "seconds since 1970"
_NOT_STORED = "not stored"
_ITEMS = 4 * RECORDS
"""The most items of arrays that are kept of a version."""


class Dots(NamedTuple):
    """Finite numbers, each with the number of its record among all that were sampled, in their order.

    `nulls` has the record of each null.
    """

    records: npt.NDArray[np.int64] = np.zeros(0, np.int64)
    values: npt.NDArray[np.float64] = np.zeros(0)
    nulls: npt.NDArray[np.int64] = np.zeros(0, np.int64)


@dataclass(slots=True)
class ReadColumn:
    """A field as a reader of the whole place gets it.

    Attributes:
        schema: the column that contains it, with the tag of its version; None if no read has one.
        dots: by version.
        failures: why a read fails.
    """

    path: Path
    schema: pa.Schema | None = None
    unit: str | None = None
    is_time: bool = False
    dots: dict[Relative, Dots] = field(default_factory=dict)
    failures: dict[str, None] = field(default_factory=dict)

    @property
    def label(self) -> str:
        return _with_unit(self.path, self.unit)

    @property
    def number_label(self) -> str:
        """`label` for an axis of numbers."""
        return _with_unit(self.path, _SINCE_1970 if self.is_time else self.unit)

    def explain_gaps(self, labels: dict[Relative, str]) -> list[str]:
        """The versions of which the reader gets no value, the nulls of the others, and the first error."""
        empty = [labels[version] for version, dots in self.dots.items() if not len(dots.values)]
        notes = [f"No value from {', '.join(empty)}."] if empty else []
        with_nulls = {version: dots for version, dots in self.dots.items() if len(dots.values) and len(dots.nulls)}
        if with_nulls:
            counts = ", ".join(f"{len(dots.nulls):,} from {labels[version]}" for version, dots in with_nulls.items())
            notes.append(f"Nulls in the sample: {counts}.")
        return [*notes, *list(self.failures)[:1]]


@dataclass(frozen=True, slots=True)
class FieldSample:
    """The sampled values of one field, as stored and as read.

    Attributes:
        stored, names: for each sampled version its values, and the field's name and unit there.
        read: the field, and those that were asked for beside it.
        count: of the sampled records.
    """

    stored: dict[Relative, Dots]
    names: dict[Relative, str]
    read: list[ReadColumn]
    count: int

    @property
    def has_values(self) -> bool:
        return any(len(dots.values) for dots in (*self.stored.values(), *self.read[0].dots.values()))

    @property
    def shared_name(self) -> str:
        """The field's name and unit, if all versions that store it agree in them."""
        names = set(self.names.values()) - {_NOT_STORED}
        return names.pop() if len(names) == 1 else ""

    def label_versions(self) -> tuple[str, dict[Relative, str], list[str]]:
        """The name of the record type, a short label for each version, and the texts of a legend."""
        name, rests = split_name([version.label for version in self.names])
        labels = {version: rests[version.label] for version in self.names}
        legend = [labels[version] + f": {own}" * (own != self.shared_name) for version, own in self.names.items()]
        return name, labels, legend


class _SampledRows(NamedTuple):
    """Some records of one format in a file or a channel; `places` sort them among those of others."""

    version: Relative
    form: Format
    origin: Origin
    rows: list[int]
    places: list[tuple[int, ...]]
    table: pa.Table


def sample_field(
    survey: FormatSurvey, track: FieldTrack, versions: Sequence[Relative], beside: Sequence[FieldTrack] = ()
) -> FieldSample:
    """Times count as seconds since 1970; what is neither a number nor a time gives no dots."""
    columns, failures = [_find_column(survey, one) for one in (track, *beside)], dict[str, None]()
    pieces = [piece for version in versions for piece in _sample_version(survey, track, version, failures)]
    order = sorted((place, number) for number, piece in enumerate(pieces) for place in piece.places)
    ranks: list[list[int]] = [[] for _ in pieces]
    for rank, (_, number) in enumerate(order):
        ranks[number].append(rank)
    stored, names = {}, {}
    for version in dict.fromkeys(piece.version for piece in pieces):
        own = [(piece, np.array(ranks[number])) for number, piece in enumerate(pieces) if piece.version == version]
        path = track.paths.get(version, ())
        stored[version] = _join([_to_dots(piece.table, path, records) for piece, records in own])
        notes = found.notes if (found := field_at(own[0][0].form.record, path)) else Notes()
        unit = _SINCE_1970 if notes.logical in ("timestamp", "timestamp_ntz", "date") else notes.units
        names[version] = _with_unit(path, unit) if path else _NOT_STORED
        for column in columns:
            tables = ((_read_again(survey, piece, column), records) for piece, records in own)
            column.dots[version] = _join([_to_dots(table, column.path, records) for table, records in tables])
    columns[0].failures |= failures
    return FieldSample(stored, names, columns, len(order))


def _with_unit(path: Path, unit: str | None) -> str:
    return ".".join(path) + f" in {unit}" * bool(unit)


def _sample_version(
    survey: FormatSurvey, track: FieldTrack, version: Relative, failures: dict[str, None]
) -> Iterator[_SampledRows]:
    draw = random.Random(0)
    origins = pick_origins(survey.inventory, survey.formats_of(version), draw)
    for form, origin in origins:
        place, batches = "position" if origin.options.reads_channels else "offset", list[pa.RecordBatch]()
        paths = [(_PLACE, place), *([track.paths[version][:1]] if version in track.paths else [])]
        try:
            query = query_table(open_sample(form, origin, form, metadata_column=_PLACE))
            batches.extend(limit_to_head(read_in_turn(query, Pushdown(pruned(query.schema, paths)))))
        except PbioError as error:
            failures[_explain(error)] = None
        if batches:
            head = pa.Table.from_batches(batches)
            table = head.take(rows := pick(len(head), RECORDS // len(origins), draw))
            first, inner = survey.inventory.paths[origin.path], table[_PLACE].to_pylist()
            places = [(first, *map(int, str(own[place]).split("."))) for own in inner]
            yield _SampledRows(version, form, origin, rows, places, table)


def _find_column(survey: FormatSurvey, track: FieldTrack) -> ReadColumn:
    """Under the name of the track, or else under the newest other name that the reader knows."""
    for path in dict.fromkeys((track.path, *reversed(list(track.paths.values())))):
        try:
            schema = _infer_columns(survey, track.family, path[0])
        except PbioError as error:
            return ReadColumn(path, failures={_explain(error): None})
        if (found := _find_leaf(schema, path)) is not None:
            own = pa.schema([schema.field(path[0])])
            return ReadColumn(path, own, metadata_to_notes(found).units, _is_time(_to_item_type(found.type)))
    return ReadColumn(track.path)


def _infer_columns(survey: FormatSurvey, family: list[Relative], needed: str) -> pa.Schema:
    """Those of a read of the family's channels or files; no file is opened again."""
    inventory, keys = survey.inventory, {form.id for version in family for form in survey.formats_of(version)}
    origins = [origin for key, own in inventory.origins.items() if key in keys for origin in own]
    if not origins:
        return pa.schema([])
    options = replace(origins[0].options, columns=(needed,), strict=SILENT)
    if options.reads_channels:
        names = tuple(dict.fromkeys(origin.name for origin in origins if origin.path == origins[0].path))
        return open_table([origins[0].path], replace(options, channel=None, channels=names)).schema()
    formats, described = (
        [inventory.formats[key] for key in inventory.origins if key in keys],
        [*inventory.known, *inventory.formats.values()],
    )
    schema = infer_schema(formats, options, described)
    if options.transforms and not options.reader_format:
        return _tag_as_bound(survey, schema, formats)
    return tag_columns(schema, formats, options, described)


def _tag_as_bound(survey: FormatSurvey, schema: pa.Schema, formats: Sequence[Format]) -> pa.Schema:
    """Tag each column with the version whose meaning it has in a read of all the formats.

    A read with `transforms` leaves its columns untagged. But a sample is read from one file at a time, and without a
    tag each file would keep its own meaning.
    """
    keys = tuple(form.id.hex() for form in formats)
    bound = Binder(survey.history, ReaderSpec(read=keys)).bind(None, set(survey.history.versions), keys[0])
    by_version = {survey.history.version_of(key.hex()): form for key, form in survey.inventory.formats.items()}
    tags = {path[0]: by_version[version] for path, version in bound.references.items() if len(path) == 1}
    return with_tags(schema, tags)


def _read_again(survey: FormatSurvey, piece: _SampledRows, column: ReadColumn) -> pa.Table | None:
    """The same records in the reader's column, as far as the read gets."""
    if column.schema is None:
        return None
    batches, count = [], 0
    inventory, options = survey.inventory, piece.origin.options
    own = {"transforms": options.transforms, "reader_format": options.reader_format}
    try:
        table = open_sample(
            piece.form, piece.origin, None, format_bodies=(*inventory.known, *inventory.formats.values()), **own
        )
        for batch in read_in_turn(query_table(table, column.schema)):
            rows = np.array(piece.rows) - count
            batches.append(batch.take(rows[(rows >= 0) & (rows < len(batch))]))
            if (count := count + len(batch)) > piece.rows[-1]:
                break
    except PbioError as error:
        column.failures[_explain(error)] = None
    return pa.Table.from_batches(batches) if batches else None


def _explain(error: PbioError) -> str:
    return f"A read fails: {error.reason} [{error.code}]"


def _to_item_type(type_: pa.DataType) -> pa.DataType:
    return _to_item_type(type_.value_type) if _is_list(type_) else type_


def _is_list(type_: pa.DataType) -> bool:
    return bool(pa.types.is_list(type_) or pa.types.is_fixed_size_list(type_))


def _is_time(type_: pa.DataType) -> bool:
    return bool(pa.types.is_timestamp(type_) or pa.types.is_date(type_))


def _find_leaf(fields: Any, path: Path) -> pa.Field | None:
    found = next((own for own in fields if own.name == path[0]), None)
    if found is None or len(path) == 1:
        return found
    return _find_leaf(inner, path[1:]) if pa.types.is_struct(inner := _to_item_type(found.type)) else None


def _to_dots(table: pa.Table | None, path: Path, records: npt.NDArray[np.int64]) -> Dots:
    """Each item of an array is a dot of its record."""
    if table is None or not path or _find_leaf(table.schema, path) is None:
        return Dots()
    values, records = table.to_struct_array().combine_chunks(), records[: len(table)]
    nulls = []
    for name in path:
        values = pc.struct_field(values, [values.type.get_field_index(name)])
        while _is_list(values.type):
            nulls.append(records[np.asarray(values.is_null())])
            lengths = pc.list_value_length(values).fill_null(0).to_numpy()
            values, records = values.flatten(), np.repeat(records, lengths)
    numbers = _to_numbers(values)
    nulls.append(records[np.asarray(values.is_null())])
    return Dots(records[np.isfinite(numbers)], numbers[np.isfinite(numbers)], np.concatenate(nulls))


def _to_numbers(values: pa.Array) -> npt.NDArray[np.float64]:
    """NaN stands for null, and for what is no number."""
    type_, types = values.type, pa.types
    if _is_time(type_) or types.is_duration(type_):
        times = values.to_numpy(zero_copy_only=False)
        return np.asarray((times - np.datetime64(0, "s") if _is_time(type_) else times) / np.timedelta64(1, "s"))
    if types.is_integer(type_) or types.is_floating(type_) or types.is_decimal(type_) or types.is_boolean(type_):
        return np.asarray(values.cast(pa.float64(), safe=False).to_numpy(zero_copy_only=False))
    return np.full(len(values), np.nan)


def _join(parts: Sequence[Dots]) -> Dots:
    records, values, nulls = (np.concatenate(arrays) for arrays in zip(*parts, strict=True))
    kept = pick(len(values), _ITEMS, random.Random(0)) if len(values) > _ITEMS else slice(None)
    return Dots(records[kept], values[kept], nulls)
