"""Every option of the data source "bp5": `Bp5Options`. Rows shared with "pbio" come from its table."""

from __future__ import annotations

from collections.abc import Collection, Container, Mapping
from dataclasses import dataclass, field, fields, replace
from datetime import tzinfo
from typing import Any, Literal

from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.predicates import Predicate
from pbio_spark.tables.options import values
from pbio_spark.tables.options.options import READS, Options, Scope, option, option_name
from pbio_spark.tables.options.parse import find_session_strict, parse_table, with_session

STEP, CORRUPT = "step", "_corrupt_record"

_SHARED = {entry.name: entry for entry in fields(Options)}


def shared(name: str) -> Any:
    """A row of the table of "pbio"."""
    entry = _SHARED[name]
    return field(default=entry.default, default_factory=entry.default_factory, repr=entry.repr, metadata=entry.metadata)


@dataclass(frozen=True, slots=True)
class Bp5Options:
    """All options, parsed. The name of an option is the attribute's name in camelCase."""

    rows: Literal["steps", "elements", "blocks", "variables", "attributes", "series"] = option(
        values.one_of("steps", "elements", "blocks", "variables", "attributes"),
        "steps",
        *READS,
        doc="What a row is: a step, an element of the arrays in `variables`, a block as written, a variable, "
        "or an attribute.",
    )
    variables: tuple[str, ...] = option(
        values.names,
        (),
        *READS,
        doc="The variables to read. For `elements`, arrays of equal shape, or arrays that share their first "
        "dimension; otherwise the default is all.",
    )
    species: str | None = option(
        values.text,
        None,
        *READS,
        doc="The particle species of an openPMD series to read, with a row for each particle.",
    )
    mesh: tuple[str, ...] = option(
        values.names,
        (),
        *READS,
        doc="The meshes of an openPMD series to read, with a row for each cell: `E`, several on one grid as `E,B`, or "
        "one component as `E/x`.",
    )
    apply_position_offset: bool = option(
        values.boolean,
        False,
        *READS,
        doc="For `species`, whether `positionOffset` is added to `position`, and left out as a column.",
    )
    columns: tuple[str, ...] = option(
        values.names,
        (),
        *READS,
        doc="For `elements`, the names of the columns that the rows of the arrays make. For other rows, the "
        "columns to read.",
    )
    predicate: Predicate | None = shared("predicate")  # noqa: RUF009 - a field
    time_zone: tzinfo | None = shared("time_zone")  # noqa: RUF009
    column_attributes: str | None = option(
        values.text,
        None,
        *READS,
        doc="A prefix of attributes: `<prefix> 0`, `<prefix> 1` and so on name the columns.",
    )
    index_columns: tuple[str, ...] = option(
        values.names,
        (),
        *READS,
        doc="For `elements`, the names of the columns with the index in each dimension; by default `index`, or "
        "`index0`, `index1` and so on. With one name, arrays of several dimensions have a row for each first index.",
    )
    step_column: str = option(
        values.text,
        STEP,
        *READS,
        doc="The name of the column with the number of the step. The default becomes `_step` if a "
        "variable has that name.",
    )
    where: str | None = option(
        values.text,
        None,
        *READS,
        doc="E-code that selects rows before other data is read, `{ return input.energy > 2.5; }`. `input` has the "
        "scalars of the step, and `step`; for `elements` also the variables and the index. Characters that E-code "
        "does not allow in names become `_`.",
    )
    trust_statistics: Literal["none", "integers", "all"] = option(
        values.one_of("none", "integers", "all"),
        "integers",
        *READS,
        doc="Variables for which `where` and predicates skip blocks by their writer's min/max statistics. ADIOS2 "
        "records wrong values for floating-point blocks that contain a NaN, so `all` loses rows of such blocks.",
    )
    from_step: int = option(values.whole, 0, Scope.READ, doc="The first step to read.")
    to_step: int | None = option(values.whole, None, Scope.READ, doc="The step before which to stop.")
    starting_step: int | Literal["earliest", "latest"] = option(
        values.starting_step,
        "earliest",
        Scope.STREAM,
        doc="Where a new stream begins in each folder that exists at its start.",
    )
    max_steps_per_trigger: int | None = option(
        values.positive, None, Scope.STREAM, doc="The most steps that one micro-batch reads."
    )
    uncovered: Literal["zero", "null"] = option(
        values.one_of("zero", "null"),
        "zero",
        *READS,
        doc="The value of elements that no block contains: zero, as in the reference library with a zeroed buffer, "
        "or null.",
    )
    apply_unit_si: bool = option(
        values.boolean,
        False,
        *READS,
        doc="Whether values are multiplied by the `unitSI` of their variable; they then become doubles. In a series, "
        "times and coordinates are converted too, and integers with the unit 1 stay integers.",
    )
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] = option(
        values.one_of("FAILFAST", "PERMISSIVE", "DROPMALFORMED"),
        "FAILFAST",
        *READS,
        doc="What happens to a corrupt step: it fails the query, becomes a row (or rows) with its valid parts and "
        "the reason in the corrupt-record column, or is left out.",
    )
    column_name_of_corrupt_record: str = option(
        values.text, CORRUPT, *READS, doc="The column that describes the corruption of a step under PERMISSIVE."
    )
    metadata_column: str | None = option(
        values.text, None, *READS, doc="The name of a column with the origin of each row: the folder, the step."
    )
    path_glob_filter: str | None = shared("path_glob_filter")
    recursive_file_lookup: bool | None = shared("recursive_file_lookup")
    modified_before: float | None = shared("modified_before")
    modified_after: float | None = shared("modified_after")
    ignore_missing_files: bool = shared("ignore_missing_files")
    ignore_corrupt_files: bool = option(
        values.boolean,
        False,
        *READS,
        doc="Whether datasets that cannot be opened (BP3, BP4, runs that died at once) and corrupt steps are skipped "
        "with a warning, even under FAILFAST.",
    )
    base_path: str | None = shared("base_path")
    partition_type_inference: bool = shared("partition_type_inference")
    max_partition_bytes: int | None = shared("max_partition_bytes")
    records_per_batch: int = shared("records_per_batch")
    max_batch_bytes: int = shared("max_batch_bytes")
    unsigned_long_as: Literal["decimal", "long", "unsigned", "binary"] = option(
        values.one_of("decimal", "long", "unsigned", "binary"),
        "decimal",
        *READS,
        doc=_SHARED["unsigned_long_as"].metadata["doc"].replace("makes a bad record", "is corruption"),
    )
    on_unfilled: Literal["fail", "warn", "ignore"] | None = option(
        values.one_of("fail", "warn", "ignore"),
        None,
        *READS,
        doc="What happens to a column of `.schema()` or a name in `where` that is not a variable of any dataset. "
        "With `warn` and `ignore`, the column is null and the name is absent. By default a column warns, but fails a "
        "batch if it looks misspelled or no column is a variable; a name in `where` fails a batch, and a stream if it "
        "is close to an existing one.",
    )
    strict: Strict | None = option(values.strictness, None, *READS, doc=_SHARED["strict"].metadata["doc"])
    storage: Mapping[str, Any] = shared("storage")
    schema_inference: bool = shared("schema_inference")
    max_bytes_per_trigger: int | None = shared("max_bytes_per_trigger")


def is_strict(options: Bp5Options) -> bool:
    """Whether a corrupt step fails the query."""
    return options.mode == "FAILFAST" and not options.ignore_corrupt_files


def parse_bp5_options(given: Mapping[str, str], *scopes: Scope) -> Bp5Options:
    """The options as given. Raises PBIO_UNKNOWN_OPTION and PBIO_BAD_OPTION."""
    parsed = parse_table(Bp5Options, given, *scopes)
    if "strict" not in parsed:
        parsed["strict"] = find_session_strict(given)
    options = Bp5Options(**parsed)  # type: ignore[arg-type]
    options = _with_series(with_session(options, parsed, given))
    if options.to_step is not None and options.to_step < options.from_step:
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"toStep {options.to_step} comes before fromStep {options.from_step}",
            hint="swap the two",
        )
    for name in ("column_attributes", "index_columns"):
        if getattr(options, name) and options.rows != "elements":
            raise _other_rows(option_name(name), options, "rows=elements has such columns; else leave it out")
    if options.variables and options.rows == "attributes":
        raise _other_rows("variables", options, "leave it out, and select the rows in Spark by the attribute's name")
    if options.columns and options.column_attributes:
        raise PbioError(
            "PBIO_BAD_OPTION", "options columns and columnAttributes exclude each other", hint="leave one of them out"
        )
    if options.rows == "elements" and not options.variables:
        raise PbioError(
            "PBIO_BAD_OPTION",
            "rows=elements needs the option variables",
            hint='name arrays of equal shapes, .option("variables", "x,y,id"); rows=variables lists all',
        )
    if options.trust_statistics != "integers" and options.rows != "elements":
        raise PbioError(
            "PBIO_BAD_OPTION",
            "option 'trustStatistics' needs rows=elements",
            hint="add it, or leave the option out",
        )
    if options.apply_unit_si and options.rows not in ("steps", "elements", "series"):
        raise _other_rows("applyUnitSI", options, "leave it out; these rows show what writers put")
    if options.where and options.rows not in ("steps", "elements", "series"):
        raise _other_rows("where", options, "leave it out, or filter the rows in Spark")
    return options


def _with_series(options: Bp5Options) -> Bp5Options:
    """The options, with the rows that `species` and `mesh` stand for."""
    if options.apply_position_offset and options.species is None:
        raise PbioError("PBIO_BAD_OPTION", "option 'applyPositionOffset' needs the option species", hint="add it")
    if options.species is None and not options.mesh:
        return options
    if options.species is not None and options.mesh:
        raise PbioError("PBIO_BAD_OPTION", "options species and mesh exclude each other", hint="read them one by one")
    if options.rows not in ("steps", "elements"):
        raise _other_rows("species" if options.species else "mesh", options, "leave the option rows out")
    series = replace(options, rows="series")
    if options.variables:
        raise _other_rows("variables", series, "the option columns chooses among the records")
    if options.step_column != STEP:
        raise _other_rows("stepColumn", series, "rows have the column iteration; metadataColumn gives the step")
    return series


def _other_rows(name: str, options: Bp5Options, hint: str) -> PbioError:
    rows = "an openPMD series" if options.rows == "series" else f"rows={options.rows}"
    return PbioError("PBIO_BAD_OPTION", f"option {name!r} does not apply to {rows}", hint=hint)


def free_name(name: str, taken: Container[str], asked: Collection[str] = ()) -> str:
    """The name of a column that the source adds. One that a dataset uses itself gets `_` before it.

    Args:
        taken: other names, in lower case.
        asked: the columns of a schema, in lower case. It may have been found when other names were taken.

    >>> free_name("Seed", {"seed", "_seed"}), free_name("step", set(), {"_step"})
    ('__Seed', '_step')
    """
    while name.lower() in taken or (f"_{name}".lower() in asked and f"_{name}".lower() not in taken):
        name = f"_{name}"
    return name
