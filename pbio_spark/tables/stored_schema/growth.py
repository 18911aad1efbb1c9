"""`grow`: the fields that no stored column determines become columns at the end."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, count

import pyarrow as pa

from ecode.types import Basic, Field, Kind
from morph.comparison.convertible import shape
from morph.effects import Copy, effect_to_assignment, find_exact_source
from morph.planning.columns import field_to_kind, fold
from morph.planning.format_plan import FormatPlan
from morph.planning.new_fields import find_new_fields
from morph.units import Path, record_to_fields
from pbio_spark.engine.reading.planner import ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_catalogue
from pbio_spark.tables.stored_schema.schema import INTEGERS, StoredColumn, StoredSchema


def with_formats(schema: StoredSchema, formats: Iterable[Format]) -> StoredSchema:
    known = {form.id for form in schema.formats}
    new = {form.id: form for newest in formats for form in (newest, *newest.history) if form.id not in known}
    return replace(schema, formats=(*schema.formats, *new.values()))


def with_folders(schema: StoredSchema, folders: pa.Schema) -> StoredSchema:
    """The schema with the columns of `k=v` folders."""
    names = {column.column[0].lower() for column in schema.columns}
    fields = json.loads(arrow_to_spark_json(folders))["fields"]
    new = (StoredColumn((field["name"],), field["type"]) for field in fields if field["name"].lower() not in names)
    return replace(schema, columns=(*schema.columns, *new))


def grow(schema: StoredSchema, formats: Sequence[Format], options: Options, met: Sequence[Format] = ()) -> StoredSchema:
    """The schema with all fields of some formats; the oldest version comes first.

    Args:
        met: the formats that a query has met before. They keep the columns that they have filled.

    Raises what `bind_request` raises.
    """
    schema, kept = with_formats(schema, formats), len(schema.columns)
    formats = make_planner(schema, options).sort_by_age(formats)
    for number, form in enumerate(formats):
        schema = _refine(schema, kept, form, formats[:number], options)
        plan = plan_format(schema, form, options)
        schema = replace(
            schema, columns=(*schema.columns[:kept], *(_widen(column, plan) for column in schema.columns[kept:]))
        )
        while fields := find_new_fields(plan):  # twice if a new column takes a field from one that only had its name
            added = tuple(_make_columns(schema, form, fields, plan))
            senders = _find_senders(replace(schema, columns=schema.columns[:kept]), added, met, options)
            schema = replace(schema, columns=(*schema.columns, *added), senders=(*schema.senders, *senders))
            plan = plan_format(schema, form, options)
    return schema


def plan_format(schema: StoredSchema, form: Format, options: Options) -> FormatPlan:
    """How a format fills the columns."""
    return make_planner(schema, options).find_sources(form)


def field_to_column(path: Path, form: Format, field: Path) -> StoredColumn:
    return StoredColumn(path, _name_integer(record_to_fields(form.record)[field]), form.id.hex(), field)


def make_planner(schema: StoredSchema, options: Options) -> ReadPlanner:
    """The planner of a stream that has these columns."""
    request = ReadRequest(transforms=options.transforms, pins=schema.pins, is_stream=True)
    return ReadPlanner(request, options_to_catalogue(options, schema.formats))


def _find_senders(
    schema: StoredSchema, added: Sequence[StoredColumn], met: Sequence[Format], options: Options
) -> Iterator[StoredColumn]:
    """The fields of some formats that fill a column of another format, and have the name of an added column's field."""
    names = {fold(column.field) for column in added}
    contested = [column for column in schema.columns if column.format and fold(column.field) in names]
    if not contested:
        return
    planner = make_planner(schema, options)
    for form in met:
        sources, key = planner.find_sources(form).sources, form.id.hex()
        for column in contested:
            source = sources.get(column.column)
            if source is not None and isinstance(source.effect, Copy) and not source.route and key != column.format:
                sender = StoredColumn(column.column, format=key, field=source.effect.source)
                if sender not in schema.senders:
                    yield sender


def _make_columns(
    schema: StoredSchema, form: Format, fields: Sequence[Path], plan: FormatPlan
) -> Iterator[StoredColumn]:
    """Each goes into the structure that has the columns of its neighbours, or else into one of its own name."""
    stored, own = record_to_fields(schema.to_record()), record_to_fields(form.record)
    taken = {*map(fold, stored), *(fold(column.column) for column in schema.columns)}
    places: dict[Path, Path] = {(): ()}
    copies = ((column, effect_to_assignment(source.effect)) for column, source in plan.sources.items())
    pairs = [(copy.source, column) for column, copy in copies if copy and len(copy.source) == len(column)]
    for field, column in (*pairs, *((field, field) for field in fields)):
        for inner, outer in ((field[:depth], column[:depth]) for depth in range(1, len(field))):
            is_free = outer in stored and places.get(inner[:-1]) == outer[:-1] and outer not in places.values()
            if is_free and field_to_kind(own[inner]) == field_to_kind(stored[outer]):
                places.setdefault(inner, outer)
    for field in fields:
        for path in (field[: depth + 1] for depth in range(len(field))):
            if path not in places:
                suffixed = (f"{path[-1]}_{number}" for number in count(2))
                names = chain(path[-1:], (name for name in suffixed if (*path[:-1], name) not in own))
                places[path] = next(place for name in names if fold(place := (*places[path[:-1]], name)) not in taken)
                taken.add(fold(places[path]))
        yield field_to_column(places[field], form, field)


def _refine(schema: StoredSchema, kept: int, form: Format, earlier: Sequence[Format], options: Options) -> StoredSchema:
    """A column after the kept ones takes a namesake with more digits, if earlier formats fill that in the same way."""
    fields = set(find_new_fields(plan_format(schema, form, options)))
    for place, column in enumerate(schema.columns[kept:], kept):
        if column.field in fields:
            finer = field_to_column(column.column, form, column.field)
            refined = replace(schema, columns=(*schema.columns[:place], finer, *schema.columns[place + 1 :]))
            before, after = (
                [plan_format(variant, other, options).effect_at(column.column) for other in earlier]
                for variant in (schema, refined)
            )
            schema = refined if before == after else schema
    return schema


def _widen(column: StoredColumn, plan: FormatPlan) -> StoredColumn:
    """A column that is not stored yet holds the integers of all versions at hand."""
    source = plan.sources.get(column.column)
    field = record_to_fields(plan.record).get((source and find_exact_source(source.effect)) or ())
    if not (column.type and field and (other := _name_integer(field))):
        return column
    widest = max(column.type, other, key=lambda name: INTEGERS[name].size)
    return StoredColumn(column.column, widest, column.format, column.field)


def _name_integer(field: Field) -> str:
    """Spark's type for the plain integers of a field; empty for other values."""
    core = shape(field.type).core
    if not isinstance(core, Basic) or field.notes.logical or field.notes.symbols:
        return ""
    size = {Kind.INTEGER: core.size, Kind.UNSIGNED: 2 * core.size}.get(core.kind)
    return next((name for name, type_ in INTEGERS.items() if type_.size == size), "")
