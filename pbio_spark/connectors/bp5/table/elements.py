"""`rows=elements`: the columns, by the content of datasets and by options."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np
import pyarrow as pa

from ecode.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.variables import Shape
from pbio_spark.connectors.bp5.rows.plan import ColumnOf
from pbio_spark.connectors.bp5.rows.survey import Survey, columns_of
from pbio_spark.connectors.bp5.table.options import STEP, Bp5Options, free_name
from pbio_spark.connectors.bp5.table.resolve import resolve

MOST_COLUMNS = 4096
"""The most columns that the rows of arrays make without being named."""


@dataclass(frozen=True, slots=True)
class ElementColumns:
    """The columns of elements.

    Attributes:
        variables: the variables whose elements are rows.
        index: the names of the index columns.
        parts: for a table, whose rows are those of the first dimension of the arrays, its columns by name.
        widths: for a table, the shape of a row of each array.
    """

    variables: tuple[str, ...]
    index: tuple[str, ...]
    parts: Mapping[str, ColumnOf] = field(default_factory=dict)
    widths: Mapping[str, tuple[int, ...]] = field(default_factory=dict)


def plan_elements(surveys: Sequence[Survey], options: Bp5Options, *, is_stream: bool = False) -> ElementColumns:
    """The columns of elements; none if no step has a variable, which may happen in a micro-batch.

    Raises PBIO_UNFILLED, PBIO_BAD_OPTION, PBIO_INCOMPATIBLE_TYPE, PBIO_NAME_COLLISION.
    """
    names = dict.fromkeys(name for surveyed in surveys for name in surveyed.types)
    if is_stream:  # variables in other steps are known, too
        names |= dict.fromkeys(name for surveyed in surveys for name in surveyed.dataset.formats.variables)
    variables = tuple(resolve(options.variables, names, options, is_stream=is_stream).values()) if surveys else ()
    if not any(name in surveyed.types for surveyed in surveys for name in variables):
        return ElementColumns((), options.index_columns or ("index",))
    dimensions = {_dimensions(surveyed, name) for name in variables for surveyed in surveys if name in surveyed.types}
    named, count = _parts(surveys, options), max(dimensions)
    is_asked = bool(named) or (len(options.index_columns) == 1 and count > 1)
    shapes = _shapes(surveys, variables) if is_asked or (count > 1 and len(variables) > 1) else {}
    if not is_asked and len(dimensions) == 1 and len({shape[1:] for shape in shapes.values()}) <= 1:
        plan = ElementColumns(variables, _index(options, count, list(map(valid_text, variables))))
    else:
        plan = _table(variables, shapes, named, options)
    _check_names(options, plan.index, tuple(plan.parts) or tuple(map(valid_text, variables)))
    return plan


def _shapes(surveys: Sequence[Survey], variables: Sequence[str]) -> dict[str, tuple[int, ...]]:
    """The shape of each array where it first occurs; of a local array, that of its first block with elements."""
    shapes = {}
    for name in variables:
        for surveyed in (surveyed for surveyed in surveys if name in surveyed.types and name not in shapes):
            dataset = surveyed.dataset
            with DatasetFolder(dataset.path) as folder:
                for step in dataset.steps[surveyed.first[name] :]:
                    try:
                        blocks = dataset.blocks(dataset.locate(folder, [step]), name)
                    except PbioError:
                        continue  # reading the step reports it
                    if blocks is not None and len(blocks):
                        own = blocks.count if blocks.variable.shape is Shape.LOCAL_ARRAY else blocks.shape
                        shapes[name] = tuple(own[own.all(axis=1).argmax()].tolist())
                        break
    return shapes


def _table(
    variables: tuple[str, ...], shapes: Mapping[str, tuple[int, ...]], named: Sequence[str], options: Bp5Options
) -> ElementColumns:
    """Arrays that share their first dimension: `x` of N x 2 gives `x_0` and `x_1`, and `u` of N x 1 gives `u`."""
    widths = {name: shape[1:] for name, shape in shapes.items()}
    if named and not any(widths.values()):
        reason = "columns of a table need a variable of two dimensions"
        hint = "name such a variable, or leave columns and columnAttributes out"
        raise PbioError("PBIO_BAD_OPTION", reason, field=", ".join(variables), hint=hint)
    count = sum(map(math.prod, widths.values()))
    if named and len(named) != count:
        if options.mode == "FAILFAST" or len(widths) > 1:
            reason = f"the table has {count} columns, but {len(named)} are named"
            hint = f"name {count} in the option columns, or leave it out"
            raise PbioError("PBIO_BAD_OPTION", reason, field=", ".join(variables), hint=hint)
        widths = dict.fromkeys(widths, (len(named),))  # steps of another width are bad steps
    elif count > MOST_COLUMNS and not named:
        listed = ", ".join(f"{name} {list(shape)}" for name, shape in shapes.items())
        reason = f"arrays differ in shape, and their rows would make {count} columns: {listed}"
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, hint="read variables of other shapes by themselves")
    columns, taken = list[ColumnOf](), {valid_text(name).lower() for name in variables}
    for variable, width in widths.items():
        for part, place in enumerate(np.ndindex(width)):
            name = valid_text(variable)
            if math.prod(width) > 1:
                name = free_name("_".join([name, *map(str, place)]), taken)
                taken.add(name.lower())
            columns.append(ColumnOf(named[len(columns)] if named else name, variable, part if width else None))
    names = [column.name for column in columns]
    _check_names(options, (), names)
    return ElementColumns(variables, _index(options, 1, names), dict(zip(names, columns, strict=True)), widths)


def element_fields(surveys: Sequence[Survey], options: Bp5Options) -> list[pa.Field]:
    """All columns of elements. Raises as `plan_elements` and `columns_of`."""
    plan = plan_elements(surveys, options)
    fields = [pa.field(name, pa.int64()) for name in plan.index]
    for column in columns_of(surveys, plan.variables, options.unsigned_long_as, scaled=options.apply_unit_si):
        type_ = column.type
        while pa.types.is_list(type_):
            type_ = type_.value_type
        names = [name for name, part in plan.parts.items() if valid_text(part.variable) == column.name]
        fields += [column.with_type(type_).with_name(name) for name in (names if plan.parts else [column.name])]
    return fields


def _check_names(options: Bp5Options, index: Sequence[str], columns: Sequence[str]) -> None:
    """Refuse columns whose names Spark cannot distinguish. Raises PBIO_NAME_COLLISION."""
    own = [] if options.step_column == STEP else [(options.step_column, "stepColumn")]
    own += [(name, "indexColumns") for name in index]
    own += [(name, "columns") for name in options.columns]
    others = [(name, "stepColumn or indexColumns") for name in columns if name not in options.columns]
    seen: dict[str, str] = {}
    for name, option in [*own, *others]:
        twin = seen.get(name.lower())
        if twin is not None:
            reason = f"Spark does not distinguish the columns {twin!r} and {name!r}"
            hint = f"rename one with the option {option}"
            raise PbioError("PBIO_NAME_COLLISION", reason, field=name, hint=hint)
        if (name, option) in own:
            seen[name.lower()] = name


def check_shapes(plan: ElementColumns, variables: Sequence[str], surveys: Sequence[Survey]) -> None:
    """Refuse columns of arrays whose dimensions differ from those of the rows' elements.

    Raises PBIO_INCOMPATIBLE_TYPE.
    """
    if not plan.variables:
        return
    first, count = next(
        (name, _dimensions(surveyed, name)) for name in plan.variables for surveyed in surveys if name in surveyed.types
    )
    count = 1 if plan.parts else count
    for name in (name for name in dict.fromkeys(variables) if name not in plan.widths):
        ways = [way for surveyed in surveys for way in surveyed.types.get(name, [])]
        if ways and all(way.is_array and dimensions != count for way, dimensions in ways):
            reason = f"{name!r} has {ways[0][1]} dimensions and {first!r} {count}; elements have one index"
            hint = "read variables of other shapes by themselves"
            raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=name, hint=hint)


def _dimensions(surveyed: Survey, name: str) -> int:
    (variable, dimensions), *_ = surveyed.types[name]
    if variable.shape in (Shape.VALUE, Shape.LOCAL_VALUE) or not dimensions:
        reason = f"{name!r} is a {variable.shape}, which has no elements"
        raise PbioError(
            "PBIO_INCOMPATIBLE_TYPE", reason, file=surveyed.dataset.path, field=name, hint="read it with rows=steps"
        )
    return dimensions


def _index(options: Bp5Options, dimensions: int, columns: Sequence[str]) -> tuple[str, ...]:
    if options.index_columns:
        if len(options.index_columns) != dimensions:
            reason = f"indexColumns has {len(options.index_columns)} names for {dimensions} dimensions"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=f"give {dimensions} names, separated by commas")
        return options.index_columns
    taken = {name.lower() for name in columns}
    return tuple(free_name("index" if dimensions == 1 else f"index{i}", taken) for i in range(dimensions))


def _parts(surveys: Sequence[Survey], options: Bp5Options) -> tuple[str, ...]:
    """The names of a table's columns."""
    if options.columns or options.column_attributes is None:
        return options.columns
    prefix = options.column_attributes
    for surveyed in surveys:
        names: list[str] = []
        while (attribute := surveyed.attributes.get(f"{prefix} {len(names)}")) is not None:
            names.append(valid_text(str(attribute.value)))
        if names:
            return tuple(names)
    raise PbioError(
        "PBIO_BAD_OPTION",
        f"no dataset has the attribute {prefix + ' 0'!r}, which names the first column",
        hint="`pbio bp5 ls -a` lists the attributes; the option columns names columns without them",
    )
