"""What a reader asks for: `ReadRequest` and its parts. The planner turns it into a `ReadPlan`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeAlias

import pyarrow as pa

import ecode
from ecode.types import Default, Record
from morph import PAPER, Policy, Transform
from morph.evolution.entry_ends import BY_IDS, EntryEnds
from morph.planning.padded import with_padded_nulls
from morph.planning.reader import Pin, ReaderSpec
from morph.twins import list_fixed_arrays
from morph.units import NO_UNITS, Units
from pbio_spark.base.doubts import Doubt, Strictness, resolve_strict
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.schema import DEFAULT, Presentation, record_to_arrow
from pbio_spark.formats.formats_to_graph import formats_to_history
from pbio_spark.formats.transform_text import TransformText

if TYPE_CHECKING:
    from morph.suspects.find import Concern
    from pbio_spark.versioning.names.reader_types import ReaderType

PARAMETERS = "param"
"""The name by which programs know their parameter block."""

STATE = "state"
"""The name by which programs know the record that they keep from event to event."""


OnReject: TypeAlias = Literal["fail", "drop", "corrupt"]


@dataclass(frozen=True, slots=True)
class Selection:
    """Which records are read, and the columns that they become.

    Attributes:
        schema: of the batches; all columns except the special ones below are fields of records.
        presentation, aliases, defaults, symbols: see `ColumnSpec`.
        names, ids: of the formats whose records are read; empty means all.
        only_name: the only name that formats may have; None if `names` or `ids` select formats.
        corrupt_column: of CORRUPT_TYPE, parts of it, or binary.
        metadata_column: of METADATA_TYPE or parts of it.
        partition_columns: whose values the `FilePart` gives.
        request: what the reader wants beyond the fields of records; the planner sets it.
        is_inferred: whether the formats seen in planning have given the columns. A further field is then an error.
        units: of the columns, as far as they are settled; see `planning.match`.
        unpruned: the reader's columns from fields of records, if `schema` has only those that a query needs.
    """

    schema: pa.Schema
    presentation: Presentation = DEFAULT
    aliases: Mapping[str, str] = field(default_factory=dict)
    defaults: Mapping[str, Default] = field(default_factory=dict)
    symbols: Mapping[str, tuple[tuple[str, int], ...]] = field(default_factory=dict)
    names: tuple[str, ...] = ()
    ids: tuple[bytes, ...] = ()
    only_name: str | None = None
    corrupt_column: str | None = None
    metadata_column: str | None = None
    partition_columns: tuple[str, ...] = ()
    request: BoundRequest | None = None
    is_inferred: bool = False
    units: Units = NO_UNITS
    unpruned: pa.Schema | None = None

    @property
    def reader_schema(self) -> pa.Schema:
        """The columns from fields of records that the reader has, whichever a query needs."""
        return self.data_schema if self.unpruned is None else self.unpruned

    @property
    def columns(self) -> ColumnSpec:
        """Data columns, with their aliases and defaults."""
        return ColumnSpec(self.data_schema, self.presentation, self.aliases, self.defaults, self.symbols)

    @property
    def data_schema(self) -> pa.Schema:
        """The columns from fields of records."""
        special = {self.corrupt_column, self.metadata_column, *self.partition_columns}
        return pa.schema([f for f in self.schema if f.name not in special])

    def has(self, form: Format) -> bool:
        """Whether records of a format are read."""
        return (not self.names or form.is_called(self.names)) and (not self.ids or form.id in self.ids)


@dataclass(frozen=True, slots=True)
class ErrorPolicy:
    """What happens to bad records and damaged files.

    Attributes:
        mode: for a bad record. PERMISSIVE makes it a row of nulls, with the corrupt-record column if there is one.
        tail: whether a file that ends inside a record is an error (a bad record) or just ends there; or that the part
            must end at an item boundary: if not, the plan was wrong, which is an error in every mode.
        ignore_corrupt_files: whether damage between records is only logged, without an error or a row.
        resync: whether to search for sound records after damage if no index or file index names them.
        takes_zeros: whether a last record counts although the zeros at the end of its file begin in it.
    """

    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] = "FAILFAST"
    tail: Literal["error", "ignore", "planned"] = "error"
    ignore_corrupt_files: bool = False
    resync: bool = False
    takes_zeros: bool = False


@dataclass(frozen=True, slots=True)
class BatchLimits:
    """The most records, and the most bytes of a file, that are read at once. One record may be larger."""

    most_records: int = 32768
    most_bytes: int = 16 << 20


@dataclass(frozen=True, slots=True)
class ProgramContext:
    """What the filter and the transform of a derived channel have besides their input.

    Attributes:
        output: the type that the transform writes; by default that of the columns.
        parameters: the type of the parameter block, `param`, whose values come with each read.
        state: the type of the record `state`, which the programs share and keep from record to record.
        ordered: whether records come in order, so that programs may keep state.
        functions: services that they may call.
        work: units of work that all programs together may take for a record; None for E-code's own limit.
        reads_zero, has_fixed_output: see `RecordRoute`.
    """

    output: Record | None = None
    parameters: Record | None = None
    state: Record | None = None
    ordered: bool = False
    functions: tuple[ecode.Function, ...] = ()
    work: int | None = None
    reads_zero: bool = False
    has_fixed_output: bool = False


@dataclass(frozen=True, slots=True)
class Wording:
    """How a reader has asked, which decides what is in doubt. The attributes are those of its `ReadRequest`."""

    has_types: bool = False
    type_names: tuple[str, ...] = ()
    transforms: tuple[TransformText, ...] = ()
    is_projection: bool = False
    is_stream: bool = False
    has_options: bool = False
    machine_doubts: tuple[Doubt, ...] = ()
    on_unfilled: str | None = "ignore"
    headers: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True)
class ReadRequest:
    """Everything that a reader states, whether it is a query, a subscriber or a channel that checks its events.

    Attributes:
        selection: the records and the columns.
        is_projection: whether the user named the columns; otherwise they were inferred.
        reader_types: the wanted record types or formats, or their names. With any, MaxMatch may reject a format.
        policy: of MaxMatch, for `reader_types`; `has_threshold` if the user gave its mismatch threshold.
        transforms: the reader's own, whose ends are names in the catalogue.
        filter: E-code that says which records are kept; its parameter is `input`.
        transform: E-code that makes the columns, `output`, from `input`; returning 0 leaves the record out.
        pushdown: what the query needs of the columns; None for all rows and columns.
        on_reject: what records do that reach no wanted type: fail the query, be left out, or be bad records.
        on_unfilled: what a column does that nothing fills; None fails only if that looks like a mistake.
        is_stream: whether formats that the request names may appear later.
        is_open: whether unknown formats may appear, and fill what the known ones do not.
        pins: the meanings of the columns, if a stored schema gives them.
        strict: whether a doubt is an error or a warning; with None, `PBIO_STRICT` decides. The default checks no
            meaning and reports no doubt. It is for the reads that the product makes for itself, as to admit an event.
        type_names: the names in `readerFormat`, which stay here when formats take their place in `reader_types`.
        has_options: whether the reader asks with the data source's options; a subscriber or a deserialiser has a type.
        machine_doubts: about the structs of `cHeader`.
        headers: by the ID of each of those structs, what the user calls its header; in the order of that option.
        has_class_defaults: whether a dataclass gives an enumeration a default. A reader's type may say so by its name.
    """

    selection: Selection = field(default_factory=lambda: Selection(pa.schema([])))
    is_projection: bool = False
    reader_types: tuple[Record | Format | ReaderType | str, ...] = ()
    policy: Policy = PAPER
    has_threshold: bool = False
    transforms: tuple[TransformText, ...] = ()
    filter: str | None = None
    transform: str | None = None
    context: ProgramContext = ProgramContext()
    pushdown: Pushdown | None = None
    on_reject: OnReject = "fail"
    on_unfilled: Literal["fail", "warn", "ignore"] | None = "ignore"
    errors: ErrorPolicy = ErrorPolicy()
    limits: BatchLimits = BatchLimits()
    is_stream: bool = False
    is_open: bool = False
    pins: tuple[Pin, ...] = ()
    strict: Strictness = "silent"
    type_names: tuple[str, ...] = ()
    has_options: bool = False
    machine_doubts: tuple[Doubt, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    has_class_defaults: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether the reader names no columns, types or programs, and so takes the records as they are."""
        return not (self.is_projection or self.reader_types or self.transforms or self.filter or self.transform)

    @property
    def wording(self) -> Wording:
        return Wording(
            bool(self.reader_types),
            self.type_names,
            self.transforms,
            self.is_projection,
            self.is_stream,
            self.has_options,
            self.machine_doubts,
            self.on_unfilled,
            self.headers,
        )

    @classmethod
    def of_type(
        cls, type_: Record | Format | ReaderType, versions: Iterable[Format] = (), **attributes: Any
    ) -> ReadRequest:
        """The request for all fields of one record type. The steps of `versions` may pad its arrays with nulls."""
        record = type_ if isinstance(type_, Record) else type_.record
        if list_fixed_arrays(record) and (formats := tuple(versions)):
            record = with_padded_nulls(record, formats_to_history(formats))
        return cls(Selection(record_to_arrow(record)), reader_types=(type_,), **attributes)


class StepDoubt(NamedTuple):
    """A doubt about a written step; with `concerns`, about some of its expressions."""

    step: Transform
    concerns: tuple[Concern, ...]
    doubt: Doubt


@dataclass(frozen=True, slots=True)
class BoundRequest:
    """The part of a `ReadRequest` that decides routes, with its names looked up. Tasks get it inside the plan.

    Attributes:
        reader: the wanted types or columns; formats are named by their hexadecimal IDs.
        input_type: what `filter` and `transform` see where no type is wanted; without it, `filter` sees the columns.
        transforms: the reader's own, beside those that formats carry.
        step_doubts: about these. A read reports those that bear on its columns.
        unused_changes: the fields whose entries in that option name no types, and fit none.
        described: formats that the reader names, which no file need have.
        read: the formats that `reader` has read.
        table: the record type of inferred columns.
        has_class_defaults: whether the defaults of enumerations are a dataclass's, and so no order to replace a name.
        ends: for the hints that suggest entries of `transforms`. It decides no route.
    """

    reader: ReaderSpec = field(default_factory=ReaderSpec)
    input_type: Record | None = None
    transforms: tuple[Transform, ...] = ()
    filter: str | None = None
    transform: str | None = None
    context: ProgramContext = ProgramContext()
    on_reject: OnReject = "fail"
    described: tuple[Format, ...] = ()
    read: tuple[Format, ...] = ()
    table: Record | None = None
    unused_changes: tuple[str, ...] = ()
    step_doubts: tuple[StepDoubt, ...] = ()
    has_class_defaults: bool = False
    ends: EntryEnds = field(default=BY_IDS, compare=False)

    def with_reader(self, **changes: Any) -> BoundRequest:
        return replace(self, reader=replace(self.reader, **changes))


def records_to_targets(records: Iterable[Record]) -> tuple[tuple[str, Record], ...]:
    """The targets of a request: wanted record types, each under its own name, made unique."""
    named: dict[str, Record] = {}
    for record in records:
        name = record.name
        while name in named:
            name += "'"
        named[name] = record
    return tuple(named.items())


def resolve_strictness(strict: Strictness) -> Strictness:
    """Return what `resolve_strict` returns, except that a tool which only looks stays silent."""
    return strict if strict == "silent" else resolve_strict(strict)
