"""`rows=elements`: the columns, by the content of datasets and by options."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np
import pyarrow as pa

from ecode.support.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.variables import Shape
from pbio_spark.connectors.bp5.rows.plan import ColumnOf, RunLayout
from pbio_spark.connectors.bp5.rows.survey import Survey, columns_of, merged_type, since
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
        all_parts: for a table, each column once for each place that it has in some run.
        layouts: if runs name the columns differently, by dataset each layout and the step where it begins.
        unnamed: the datasets whose attributes do not name their columns, and that get the first names found.
    """

    variables: tuple[str, ...]
    index: tuple[str, ...]
    parts: Mapping[str, ColumnOf] = field(default_factory=dict)
    widths: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    all_parts: tuple[ColumnOf, ...] = ()
    layouts: Mapping[str, Mapping[int, RunLayout]] = field(default_factory=dict)
    unnamed: tuple[str, ...] = ()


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
    elif options.column_attributes is None:
        plan = _table(variables, [_layout(variables, shapes, named, options)], options)
    else:
        plan = _table_of_runs(surveys, variables, shapes, named, options)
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


def _column_count(shapes: Mapping[str, tuple[int, ...]]) -> int:
    return sum(math.prod(shape[1:]) for shape in shapes.values())


def _table(variables: tuple[str, ...], layouts: Sequence[RunLayout], options: Bp5Options) -> ElementColumns:
    """The table that has the columns of all layouts, in the order in which they first occur."""
    all_parts = tuple(dict.fromkeys(part for layout in layouts for part in layout.parts.values()))
    parts: dict[str, ColumnOf] = {}
    for part in all_parts:
        parts.setdefault(part.name, part)
    widths = {variable: width for layout in layouts for variable, width in layout.widths.items()}
    return ElementColumns(variables, _index(options, 1, list(parts)), parts, widths, all_parts)


def _table_of_runs(
    surveys: Sequence[Survey],
    variables: tuple[str, ...],
    first_shapes: Mapping[str, tuple[int, ...]],
    first_names: tuple[str, ...],
    options: Bp5Options,
) -> ElementColumns:
    """The table of runs whose attributes name their columns: (x, y) and (z, x) give x, y and z.

    A run whose names do not fit its arrays gets the first names, unless it contradicts them.
    """
    by_names: dict[tuple[str, ...], RunLayout] = {}
    by_dataset: dict[str, dict[int, RunLayout]] = {}
    spellings: dict[str, str] = {}
    unnamed: list[str] = []
    for surveyed in surveys:
        for begin, names in _names_by_step(surveyed, variables, options).items():
            shapes = first_shapes
            if names and len(names) != _column_count(shapes):
                own_shapes = _shapes([surveyed], variables)
                shapes = own_shapes if len(names) == _column_count(own_shapes) else shapes
            fits = bool(names) and len(names) == _column_count(shapes)
            agrees = all(name == first for name, first in zip(names, first_names, strict=False))
            if not fits and agrees and names != first_names:
                unnamed.append(surveyed.dataset.path)
                names = first_names
            if names not in by_names:
                # Spark does not distinguish case, so a name keeps the spelling of the first run that has it.
                spelled = [spellings.get(name.lower(), name) for name in names]
                spellings |= {name.lower(): name for name in spelled}
                by_names[names] = _layout(variables, shapes, spelled, options)
            by_dataset.setdefault(surveyed.dataset.path, {})[begin] = by_names[names]
    table = _table(variables, list(by_names.values()), options)
    return replace(table, layouts=by_dataset if len(by_names) > 1 else {}, unnamed=tuple(unnamed))


def _layout(
    variables: tuple[str, ...], shapes: Mapping[str, tuple[int, ...]], named: Sequence[str], options: Bp5Options
) -> RunLayout:
    """Arrays that share their first dimension: `x` of N x 2 gives `x_0` and `x_1`, and `u` of N x 1 gives `u`."""
    widths = {name: shape[1:] for name, shape in shapes.items()}
    if named and not any(widths.values()):
        reason = "columns of a table need a variable of two dimensions"
        hint = "name such a variable, or leave columns and columnAttributes out"
        raise PbioError("PBIO_BAD_OPTION", reason, field=", ".join(variables), hint=hint)
    count = _column_count(shapes)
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
    return RunLayout(dict(zip(names, columns, strict=True)), widths)


def variables_by_column(parts: Iterable[ColumnOf]) -> dict[str, list[str]]:
    """By the name of a table's column, the variables that fill it in some run."""
    variables: dict[str, list[str]] = {}
    for part in parts:
        variables.setdefault(part.name, []).append(part.variable)
    return variables


def element_fields(surveys: Sequence[Survey], options: Bp5Options) -> list[pa.Field]:
    """All columns of elements. Raises as `plan_elements` and `columns_of`."""
    plan = plan_elements(surveys, options)
    fields = [pa.field(name, pa.int64()) for name in plan.index]
    by_variable: dict[str, pa.Field] = {}
    for column in columns_of(surveys, plan.variables, options.unsigned_long_as, scaled=options.apply_unit_si):
        type_ = column.type
        while pa.types.is_list(type_):
            type_ = type_.value_type
        by_variable[column.name] = column.with_type(type_)
    if not plan.parts:
        return [*fields, *by_variable.values()]
    for name, variables in variables_by_column(plan.all_parts).items():
        column, *others = (by_variable[valid_text(variable)] for variable in variables)
        for other in others:
            type_ = merged_type(column.type, other.type, name, surveys[0].dataset.path)
            column = pa.field(name, type_, metadata=column.metadata if column.metadata == other.metadata else None)
        fields.append(column.with_name(name))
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


def _name_histories(surveyed: Survey, options: Bp5Options) -> list[list[tuple[int, object]]]:
    """The history of each attribute that names a column."""
    histories: list[list[tuple[int, object]]] = []
    while history := surveyed.history(f"{options.column_attributes} {len(histories)}"):
        histories.append(history)
    return histories


def _names_in(histories: Sequence[Sequence[tuple[int, object]]], step: int) -> tuple[str, ...]:
    return tuple(valid_text(str(since(history, step)[0][1])) for history in histories)


def _names_by_step(surveyed: Survey, variables: Sequence[str], options: Bp5Options) -> dict[int, tuple[str, ...]]:
    """The names of a dataset's columns, by the step from which they hold; an appended run may change them."""
    first = min((surveyed.first[name] for name in variables if name in surveyed.types), default=None)
    if first is None:
        return {}
    histories = _name_histories(surveyed, options)
    if surveyed.dataset.index.header.flatten:  # all steps count as one
        return {0: _names_in(histories, len(surveyed.dataset.steps))}
    changes = sorted({step for history in histories for step, _ in history if step > first})
    return {0: _names_in(histories, first)} | {step: _names_in(histories, step) for step in changes}


def _parts(surveys: Sequence[Survey], options: Bp5Options) -> tuple[str, ...]:
    """The names of a table's columns; if attributes give them, those that the first such dataset ends with."""
    if options.columns or options.column_attributes is None:
        return options.columns
    prefix = options.column_attributes
    for surveyed in surveys:
        if names := _names_in(_name_histories(surveyed, options), len(surveyed.dataset.steps)):
            return names
    raise PbioError(
        "PBIO_BAD_OPTION",
        f"no dataset has the attribute {prefix + ' 0'!r}, which names the first column",
        hint="`pbio bp5 ls -a` lists the attributes; the option columns names columns without them",
    )
