"""A scan and a schema -> what to read from the datasets, and the parts for tasks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.meta.variables import Variable
from pbio_spark.connectors.bp5.rows.arrow.leaves import wider
from pbio_spark.connectors.bp5.rows.blocks import VALUES, block_fields
from pbio_spark.connectors.bp5.rows.catalogue import ATTRIBUTES, VARIABLES
from pbio_spark.connectors.bp5.rows.openpmd.columns import Iteration
from pbio_spark.connectors.bp5.rows.openpmd.rows import may_be_wanted
from pbio_spark.connectors.bp5.rows.plan import CORRUPT_TYPE, METADATA_TYPE, Bp5ReadPlan, ColumnOf, DatasetPart
from pbio_spark.connectors.bp5.rows.read import read_all
from pbio_spark.connectors.bp5.rows.survey import Survey, columns_of, element_type, scales_of
from pbio_spark.connectors.bp5.table.elements import check_shapes, element_fields, plan_elements
from pbio_spark.connectors.bp5.table.fitting import check_blocks, check_fixed, check_variables
from pbio_spark.connectors.bp5.table.options import CORRUPT, STEP, Bp5Options, free_name
from pbio_spark.connectors.bp5.table.pruning import pushed_down, wanted_steps
from pbio_spark.connectors.bp5.table.resolve import resolve
from pbio_spark.connectors.bp5.table.scan import DatasetScan, Scanned, is_ignored
from pbio_spark.connectors.bp5.table.selection import scan_to_where
from pbio_spark.connectors.bp5.table.series import check_records, series_fields, series_kinds, with_free_names
from pbio_spark.connectors.bp5.table.units import SeenUnits
from pbio_spark.engine.pushdown.predicates import TRUE
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.tables.base import PARTITION_BYTES
from pbio_spark.tables.files.partitions import (
    infer_partition_columns,
    partition_values,
    refuse_merged_folders,
    with_tested_folders,
)
from pbio_spark.tables.query.request import check_special, options_to_pushdown
from pbio_spark.tables.query.schema import check_names
from pbio_spark.tables.task_sizes import pack_in_order

OPEN_COST = 1 << 20
"""The cost of opening a dataset, in bytes that could be read instead."""


def scan_to_schema(scan: DatasetScan, *, checked: bool = True) -> pa.Schema:
    """All columns that a scan can give. Raises what `DatasetScan.surveyed` and `columns_of` raise.

    Args:
        checked: whether columns that differ only in case are an error, PBIO_NAME_COLLISION.
    """
    scan = _named(scan.surveyed(), None, folds=checked)
    schema = _all_columns(scan)
    if checked:
        _check_columns(schema, scan.options)
    return schema


def _all_columns(scan: DatasetScan) -> pa.Schema:
    options = scan.options
    surveys = scan.surveys
    if options.rows == "series":
        path = scan.datasets[0].dataset.path if scan.datasets else ""
        return with_special_columns(series_fields(scan.iterations, options, path), scan)
    if options.rows == "elements":
        fields = [pa.field(options.step_column, pa.int64()), *element_fields(surveys, options)]
        return with_special_columns(fields, scan)
    if options.rows != "steps":
        return with_special_columns(_catalogue_fields(scan), scan)
    names = list(dict.fromkeys(name for surveyed in surveys for name in surveyed.types))
    if options.variables:
        names = list(dict.fromkeys(resolve(options.variables, names, options, is_stream=False).values()))
    else:
        names = [name for name in names if any(name in surveyed.valued for surveyed in surveys)]
    fields = columns_of(surveys, names, options.unsigned_long_as, scaled=options.apply_unit_si)
    fields = [pa.field(options.step_column, pa.int64()), *fields]
    return with_special_columns(fields, scan)


def _catalogue_fields(scan: DatasetScan) -> list[pa.Field]:
    options = scan.options
    if options.rows == "blocks":
        types = [
            _element(surveyed.dataset, *way, options)
            for surveyed in scan.surveys
            for _, way in _arrays(surveyed, options)
        ]
        element = next(iter(types), pa.float64())
        for type_ in types:
            element = wider(element, type_) or pa.string()
        return [pa.field(options.step_column, pa.int64()), *block_fields(element)]
    return list(VARIABLES if options.rows == "variables" else ATTRIBUTES)


def _arrays(surveyed: Survey, options: Bp5Options) -> Iterator[tuple[str, tuple[Variable, int]]]:
    """The requested arrays of a dataset, by name."""
    asked = set(resolve(options.variables, surveyed.types, options, is_stream=True).values())
    for name, ways in surveyed.types.items():
        for way in ways:
            if way[0].is_array and (not options.variables or name in asked):
                yield name, way


def _element(dataset: Dataset, variable: Variable, _: int, options: Bp5Options) -> pa.DataType:
    return element_type(dataset, variable, options.unsigned_long_as, scaled=False)


def with_special_columns(fields: Sequence[pa.Field], scan: DatasetScan) -> pa.Schema:
    """The schema of the columns, the `k=v` folders, and the columns that options request."""
    options = scan.options
    fields = [*fields, *infer_partition_columns(scan.files, scan.options.partition_type_inference)]
    if options.mode == "PERMISSIVE":
        fields.append(pa.field(options.column_name_of_corrupt_record, CORRUPT_TYPE))
    if options.metadata_column is not None:
        fields.append(pa.field(options.metadata_column, METADATA_TYPE))
    return pa.schema(fields)


def _check_columns(schema: pa.Schema, options: Bp5Options) -> None:
    try:
        check_names(schema)
    except PbioError as error:
        special = {
            options.step_column: "stepColumn",
            options.metadata_column: "metadataColumn",
            options.column_name_of_corrupt_record: "columnNameOfCorruptRecord",
        }
        alike = [option for name, option in special.items() if f"$.{name}".lower() == (error.field or "").lower()]
        remedy = f"rename one with {alike[0]}" if alike else "read one at a time, with the option variables"
        error.hint = Remedies(
            remedy, Remedy("set spark.sql.caseSensitive=true and name the columns with {schema}"), by="; or "
        )
        raise


def scan_to_read_plan(
    scan: DatasetScan, schema: pa.Schema, *, is_stream: bool = False, pushdown: Pushdown | None = None
) -> Bp5ReadPlan:
    """What to read from the datasets, for what a query needs of a schema.

    Raises PBIO_INCOMPATIBLE_TYPE for a special column of a wrong type, and what `resolve` and `options_to_pushdown`
    raise.
    """
    scan = prepare_scan(scan, schema)
    table = with_tested_folders(schema, scan.files, scan.options.predicate, scan.options.partition_type_inference)
    wanted = _all_wanted(scan, table, is_stream=is_stream)
    wanted = replace(wanted, bounds=() if wanted.where is None else wanted.where.bounds)
    pushdown = options_to_pushdown(scan.options, table, pushdown or Pushdown(schema))
    return wanted if pushdown is None else pushed_down(wanted, pushdown)


def _all_wanted(scan: DatasetScan, schema: pa.Schema, *, is_stream: bool) -> Bp5ReadPlan:
    options = scan.options
    variables = _variables(scan) if options.rows in ("steps", "elements") else []
    corrupt = as_asked(options.column_name_of_corrupt_record, schema, variables)
    metadata = None if options.metadata_column is None else as_asked(options.metadata_column, schema, variables)
    step = as_asked(options.step_column, schema, variables)
    check_special(schema, corrupt, CORRUPT_TYPE, "columnNameOfCorruptRecord")
    check_special(schema, metadata, METADATA_TYPE, "metadataColumn")
    has_step = step in schema.names and options.rows != "series"
    if has_step:
        if step in variables:
            reason = f"the column {step!r} may be the number of the step or the variable"
            hint = "rename the step number with the option stepColumn"
            raise PbioError("PBIO_AMBIGUOUS_NAME", reason, field=step, hint=hint)
        check_fixed(step, schema.field(step).type, pa.int64())
    folders = {name.lower() for file in scan.files[:1] for name, _ in file.partition}
    partition = tuple(name for name in schema.names if name.lower() in folders)
    special = {corrupt, metadata, step if has_step else None, *partition}
    asked = [name for name in schema.names if name not in special]
    wanted = Bp5ReadPlan(
        schema,
        (),
        options.rows,
        step_column=step if has_step else None,
        corrupt_column=corrupt if corrupt in schema.names else None,
        metadata_column=metadata if metadata in schema.names else None,
        partition_columns=partition,
        mode=options.mode,
        ignore_corrupt=options.ignore_corrupt_files,
        unsigned_long_as=options.unsigned_long_as,
        uncovered=options.uncovered,
        records_per_batch=options.records_per_batch,
        max_batch_bytes=options.max_batch_bytes,
    )
    if options.rows == "series":
        variables = list(series_kinds(scan.iterations))
    if not scan.datasets or (options.rows == "series" and not variables):
        return wanted  # no rows, or only those of damage
    if options.rows in ("blocks", "variables", "attributes"):
        return _with_catalogue(wanted, scan, asked, is_stream=is_stream)
    if options.rows == "elements":
        return _with_elements(wanted, scan, asked, is_stream=is_stream)
    resolved = resolve(asked, variables, options, is_stream=is_stream, are_columns=True)
    columns = tuple(ColumnOf(name, variable) for name, variable in resolved.items())
    wanted = replace(wanted, columns=columns, where=scan_to_where(scan, (), (), is_stream=is_stream))
    if options.rows == "series":
        check_records(wanted, scan.iterations)
    else:
        check_variables(wanted, scan)
    return wanted


def as_asked(name: str, schema: pa.Schema, variables: Sequence[str]) -> str:
    """The name of a special column in the schema's spelling, unless a variable has that name."""
    if name in schema.names:
        return name
    near = [column for column in schema.names if column.lower() == name.lower() and column not in variables]
    return near[0] if len(near) == 1 else name


def _with_catalogue(wanted: Bp5ReadPlan, scan: DatasetScan, asked: Sequence[str], *, is_stream: bool) -> Bp5ReadPlan:
    options = scan.options
    known = {field.name: field for field in _catalogue_fields(replace(scan, surveys=()))}
    columns = resolve(asked, known, options, is_stream=is_stream)
    arrays = [
        name
        for scanned in scan.datasets
        for name, ways in scanned.dataset.formats.variables.items()
        if any(variable.is_array for variable in ways)
    ]
    if options.rows == "blocks":
        _check_have_blocks(scan)
    chosen = resolve(options.variables, arrays, options, is_stream=is_stream)
    for column, name in columns.items():
        if options.rows != "blocks" or name not in VALUES:
            check_fixed(column, wanted.schema.field(column).type, known[name].type)
    wanted = replace(
        wanted,
        columns=tuple(ColumnOf(column, name) for column, name in columns.items()),
        variables=tuple(chosen.values() if options.variables else dict.fromkeys(arrays)),
    )
    if options.rows == "blocks":
        check_blocks(wanted, scan)
    return wanted


def _check_have_blocks(scan: DatasetScan) -> None:
    """Refuse variables that are only scalars. Raises PBIO_INCOMPATIBLE_TYPE."""
    for name in scan.options.variables:
        ways = [way for scanned in scan.datasets for way in scanned.dataset.formats.variables.get(name, [])]
        if ways and not any(way.is_array for way in ways):
            reason, hint = (
                f"{name!r} is a {ways[0].shape}, which has no blocks",
                Remedy("it is a column of rows=steps, and of rows=elements in {schema}"),
            )
            raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=name, hint=hint)


def _variables(scan: DatasetScan) -> list[str]:
    return list(dict.fromkeys(name for scanned in scan.datasets for name in scanned.dataset.formats.variables))


def _with_elements(wanted: Bp5ReadPlan, scan: DatasetScan, asked: Sequence[str], *, is_stream: bool) -> Bp5ReadPlan:
    plan = plan_elements(scan.surveys, scan.options, is_stream=is_stream)
    if not plan.variables:
        return wanted  # no rows
    folded = {name.lower(): part for name, part in plan.parts.items()}
    index = {name.lower(): i for i, name in enumerate(plan.index)}
    others = [name for name in asked if name.lower() not in folded and name.lower() not in index]
    resolved = resolve(others, _variables(scan), scan.options, is_stream=is_stream, are_columns=True)
    columns = [ColumnOf(name, variable) for name, variable in resolved.items()]
    for column in columns:
        if plan.widths.get(column.variable):
            own = ", ".join(name for name, part in plan.parts.items() if part.variable == column.variable)
            reason = f"the rows of {column.variable!r} are split into columns"
            raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=column.name, hint=f"ask for {own}")
    columns += [replace(folded[n.lower()], name=n) for n in asked if n.lower() in folded]
    for name in asked:
        if name.lower() in index:
            check_fixed(name, wanted.schema.field(name).type, pa.int64())
    check_shapes(plan, [column.variable for column in columns], scan.surveys)
    wanted = replace(
        wanted,
        columns=tuple(columns),
        variables=plan.variables,
        index_names=plan.index,
        index_columns={name: index[name.lower()] for name in asked if name.lower() in index},
        parts=plan.parts,
        widths=plan.widths,
        layouts=plan.layouts,
        where=scan_to_where(scan, plan.index, plan.all_parts, is_stream=is_stream),
        trust_statistics=scan.options.trust_statistics,
    )
    check_variables(wanted, scan)
    if plan.unnamed:
        _report_unnamed(plan.unnamed, scan.options)
    return wanted


def _report_unnamed(paths: Sequence[str], options: Bp5Options) -> None:
    others = f" (nor do those of {len(paths) - 1} more)" if len(paths) > 1 else ""
    doubt = Doubt(
        DoubtKind.UNNAMED_COLUMNS,
        f"the attributes {options.column_attributes!r} of this run do not name its columns{others}",
        "read such runs by themselves, and name their columns with the option columns",
        outcome="The names of the first run that has some are used",
    )
    report_doubt(doubt, options.strict, place=paths[0])


@dataclass(frozen=True, slots=True)
class _Sized:
    part: DatasetPart
    size: int


def plan_parts(scan: DatasetScan, wanted: Bp5ReadPlan, seen: SeenUnits) -> list[tuple[DatasetPart, ...]]:
    """The parts that tasks read of a prepared scan: ranges of steps of about `maxPartitionBytes`.

    Small ones share a part. Their units are added to those `seen`. Raises what `SeenUnits.report` raises.
    """
    refuse_merged_folders(scan.files, wanted.schema, wanted.pushdown.predicate if wanted.pushdown else TRUE)
    partitions = [partition_values(scanned.file, wanted.partition_columns, wanted.schema) for scanned in scan.datasets]
    pruned = (
        replace(scanned, steps=wanted_steps(scanned, wanted, partition))
        for scanned, partition in zip(scan.datasets, partitions, strict=True)
    )
    scan = replace(scan, datasets=tuple(pruned))
    variables = _used_variables(wanted)
    _check_units(scan, wanted, variables, seen)
    most = scan.options.max_partition_bytes or PARTITION_BYTES
    parts = _parts(scan, wanted, partitions, set(variables), most)
    tasks = pack_in_order(parts, lambda sized: sized.size + OPEN_COST, most + OPEN_COST)
    return [tuple(sized.part for sized in task) for task in tasks]


def _check_units(scan: DatasetScan, wanted: Bp5ReadPlan, variables: Sequence[str], seen: SeenUnits) -> None:
    """Add the units of a scan's steps to those seen, and report the used variables that have several."""
    if wanted.rows not in ("steps", "elements", "series"):
        return
    for i, scanned in enumerate(scan.datasets):
        if scanned.steps and wanted.rows == "series":
            iterations = [iteration for iteration in scan.iterations[i] if may_be_wanted(iteration, wanted.bounds)]
            seen.add_iterations(scanned.dataset.path, iterations)
        elif scanned.steps:
            seen.add_steps(scanned.dataset, scanned.steps, variables, scan.surveys[i] if scan.surveys else None)
    seen.report(variables)


def _parts(
    scan: DatasetScan, wanted: Bp5ReadPlan, partitions: Sequence[tuple[pa.Scalar, ...]], variables: set[str], most: int
) -> Iterator[_Sized]:
    for i, (scanned, partition) in enumerate(zip(scan.datasets, partitions, strict=True)):
        if wanted.rows == "series":
            yield from _iterations(scanned, scan.iterations[i], wanted, partition, most) if scanned.steps else ()
            continue
        scales = {}
        if scan.options.apply_unit_si:
            scales = scales_of(scan.surveys[i], filter(variables.__contains__, scan.surveys[i].units))
        for steps, size in _ranges(scanned, wanted, most):
            # A step that is too large for one task is divided, if it has more than one row.
            is_one = len(steps) == 1 or scanned.dataset.index.header.flatten
            shares = -(-size // most) if wanted.rows in ("elements", "blocks") and is_one else 1
            for share in range(shares):
                part = DatasetPart(scanned.dataset.without_steps(), steps, partition, scales, (share, shares))
                yield _Sized(part, size // shares)


def _iterations(
    scanned: Scanned, iterations: Sequence[Iteration], wanted: Bp5ReadPlan, partition: tuple[pa.Scalar, ...], most: int
) -> Iterator[_Sized]:
    dataset, size = scanned.dataset.without_steps(), max(1, scanned.file.size // max(1, len(iterations)))
    shares = -(-size // most)
    for iteration in iterations:
        for share in range(shares) if may_be_wanted(iteration, wanted.bounds) else ():
            part = DatasetPart(dataset, iteration.steps, partition, {}, (share, shares), replace(iteration, notes={}))
            yield _Sized(part, size // shares)


def prepare_scan(scan: DatasetScan, schema: pa.Schema, *, is_stream: bool = False) -> DatasetScan:
    """The scan for a schema, surveyed if more than the types of columns is needed.

    Raises what `DatasetScan.surveyed` and `plan_elements` raise.
    """
    if scan.options.apply_unit_si or scan.options.rows in ("elements", "series"):
        scan = scan.surveyed(is_stream=is_stream)
    return _named(scan, schema, folds=False, is_stream=is_stream)


def _named(scan: DatasetScan, schema: pa.Schema | None, *, folds: bool, is_stream: bool = False) -> DatasetScan:
    """The scan, whose added columns have names that nothing else has, unless options chose them.

    Args:
        folds: whether the number of the step also gives way to a column that differs in case.
    """
    if scan.is_named:
        return scan
    options, asked = scan.options, {name.lower() for name in (() if schema is None else schema.names)}
    variables = _variables(scan) if options.rows in ("steps", "elements") else []
    own: list[str] = []
    if options.rows == "series":
        scan = replace(scan, iterations=with_free_names(scan.iterations, asked))
        own = list(series_kinds(scan.iterations))
    elif options.rows == "elements":
        plan = plan_elements(scan.surveys, options, is_stream=is_stream)
        own = [*plan.index, *plan.parts]
    elif options.rows != "steps":
        own = [
            field.name for field in _catalogue_fields(replace(scan, surveys=())) if field.name != options.step_column
        ]
    columns = [*own, *((options.variables or variables) if folds else ())]
    taken = {name.lower() for name in columns} | {name for name in variables if name == name.lower()}
    if options.step_column == STEP and options.rows != "series":
        options = replace(options, step_column=free_name(STEP, taken, asked))
    if options.column_name_of_corrupt_record == CORRUPT:
        options = replace(options, column_name_of_corrupt_record=free_name(CORRUPT, taken, asked))
    added = [options.metadata_column or "", "" if options.rows == "series" else options.step_column]
    taken = {name.lower() for name in (*own, *variables, *added)}
    renamed_datasets = []
    for scanned in scan.datasets:
        partition = tuple((free_name(name, taken, asked), value) for name, value in scanned.file.partition)
        renamed_datasets.append(replace(scanned, file=replace(scanned.file, partition=partition)))
    return replace(scan, options=options, datasets=tuple(renamed_datasets), is_named=True)


def _used_variables(wanted: Bp5ReadPlan) -> list[str]:
    """The variables whose values are used, in columns and in a program."""
    if wanted.layouts:
        layouts = {id(layout): layout for by_step in wanted.layouts.values() for layout in by_step.values()}
        return list(dict.fromkeys(name for one in layouts.values() for name in _used_variables(wanted.in_layout(one))))
    reads = () if wanted.where is None else wanted.where.reads
    asked = [wanted.variable_of(given.name) for given in reads if not given.is_step]
    return list(dict.fromkeys([*(column.variable for column in wanted.columns), *asked]))


def _ranges(scanned: Scanned, wanted: Bp5ReadPlan, most: int) -> Iterator[tuple[tuple[Step, ...], int]]:
    """The steps of a dataset in ranges of about `most` bytes. A flattened dataset is one range."""
    if not scanned.steps:
        return
    each = max(1, scanned.file.size // max(1, len(scanned.dataset.steps)))
    is_whole = scanned.dataset.index.header.flatten or wanted.rows in ("variables", "attributes")
    count = len(scanned.steps) if is_whole else max(1, most // each)
    for begin in range(0, len(scanned.steps), count):
        steps = scanned.steps[begin : begin + count]
        yield steps, each * len(steps)


def read_parts(wanted: Bp5ReadPlan, parts: tuple[DatasetPart, ...], options: Bp5Options) -> Iterator[pa.RecordBatch]:
    """The rows of parts, in order."""
    return read_all((part for part in parts if not is_ignored(part.dataset.path, options)), wanted)
