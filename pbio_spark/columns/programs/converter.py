"""Converters for routes that lead through E-code: record bytes -> columns, transforms and filter included, in one pass.

`FilterConverter` runs a filter over the record bytes and decodes what it keeps. `ProgramConverter` runs the programs of
a route as one kernel, from record bytes to the columns that they compute. Both travel compiled, as plain converters do.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from itertools import combinations
from typing import Any, ClassVar, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

import ecode
from ecode import Mode, Param, TrapKind
from ecode.columns import BatchProgram, BatchResult, Column, OutputMemory, Run, columns_of
from ecode.errors import BatchTooLarge
from ecode.interpreter.convert import completed
from ecode.native.table import TableEntry
from ecode.outcome import Statics
from ecode.typed_to_numba.kernel import PROGRESS
from ecode.types import Record
from morph.chains.assembly import assemble_chain
from morph.chains.narrowing import narrow
from morph.chains.record_route import RecordRoute
from morph.chains.steps import ChainStep, route_to_steps, with_presence
from morph.effects import programs_to_effects, unwritten_paths
from morph.refusals import NOT_NULLABLE, find_refusal
from pbio_spark.columns.decode.compiled import CompiledPlan, SharedPlans
from pbio_spark.columns.decode.converter import Converter
from pbio_spark.columns.decode.decoded import AnyDecoder, Decoded, Int64s
from pbio_spark.columns.decode.steps import KernelCall, Stepper, Steps, chain_steppers
from pbio_spark.columns.programs.binding import WireBinding
from pbio_spark.columns.programs.direct import ColumnGroup, find_fallible, split_columns
from pbio_spark.columns.programs.excluded import NOTHING_EXCLUDED, BlockFilter, program_to_excluding
from pbio_spark.columns.programs.inputs import fields_read_by, hops_before, reporting_gaps
from pbio_spark.columns.programs.joining import JoiningDecoder, OptionalDecoder, RetryingDecoder
from pbio_spark.columns.programs.output import ProgramOutput
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.names import Names

FILTER, TRANSFORM = "filter", "transform"

MOST_BYTES = 16 << 20
"""What the columns that programs make of a batch may take, unless one record takes more."""

_DECIDING = ("program", "names", "texts", "blocks", "samples")
"""What decides how programs without state run."""

AnyConverter: TypeAlias = "Converter | FilterConverter | ProgramConverter"


def route_to_converter(
    form: Format, route: RecordRoute, spec: ColumnSpec, shared: SharedPlans, *, fused: bool
) -> AnyConverter:
    """Compile a route; fused kernels also where they are in the cache.

    Raises what `format_to_plan` raises, PBIO_INCOMPATIBLE_TYPE, and ecode.NotCompilable if the programs of the
    route are too much for one kernel.
    """
    try:
        inner = None if route.transform is not None else _without_own_programs(form, route, spec, shared, fused=fused)
        if inner is not None and route.filter is None:
            return inner
        converter = _with_own_programs(form, route, spec, inner)
        fallback = None
        for emptied in reversed(_list_retries(route, spec)):
            fallback = replace(_with_own_programs(form, emptied, spec, inner), fallback=fallback)
        return replace(converter, fallback=fallback)
    except ecode.ParameterError as error:
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", error.message, format=form.name, hint=error.hint or None) from error


def _list_retries(route: RecordRoute, spec: ColumnSpec) -> list[RecordRoute]:
    """The route without each set of the optional columns that the reader's programs read and that may trap, the
    smallest first. Each takes a kernel, so of more than three columns only one is emptied, or all."""
    if route.plan is None or not (fallible := find_fallible(route.plan, route)):
        return []
    read = fields_read_by(filter(None, (route.filter, route.transform)), route.plan.reached, Names(spec.aliases))
    paths = [path for path in fallible if path[0] in read]
    sizes = range(1, len(paths) + 1) if len(paths) <= 3 else (1, len(paths))
    return [replace(route, plan=route.plan.without(some)) for size in sizes for some in combinations(paths, size)]


def _with_own_programs(
    form: Format, route: RecordRoute, spec: ColumnSpec, inner: Converter | ProgramConverter | None
) -> FilterConverter | ProgramConverter:
    """The reader's filter before the converter of the columns; or without one, its filter and its transform."""
    if inner is not None:
        return FilterConverter(
            inner, _own_programs(form, route, {FILTER: route.filter}, spec), route.text, route.target
        )
    assert route.transform is not None
    programs = _own_programs(form, route, {FILTER: route.filter, TRANSFORM: route.transform}, spec)
    output = ProgramOutput(_output(route.transform), route.fill(spec))
    return _tried(ProgramConverter(programs, output, route.text, route.target))


def _without_own_programs(
    form: Format, route: RecordRoute, spec: ColumnSpec, shared: SharedPlans, *, fused: bool
) -> Converter | ProgramConverter:
    """The converter of the transforms of a route, which run only for columns that they compute."""
    columns = split_columns(form, route, spec)
    direct = Converter(form, shared.compiled(columns.plan, fused=fused), route.text, route.target)
    if not columns.computed:
        return direct
    first, *others = (_group_to_converter(form, route, group) for group in columns.computed)
    return replace(first, beside=(*others, *[direct] * bool(columns.plan.schema)), schema=spec.schema)


@reporting_gaps()
def _group_to_converter(form: Format, route: RecordRoute, group: ColumnGroup) -> ProgramConverter:
    route, fields = assemble_chain(narrow(route, group.fields), group.fields), {path[0] for path in group.fields}
    assert route.reached is not None
    hops = route_to_steps(form.record, route, fields, fills_columns=True)
    filled = _output(hops[-1].program)  # which may be a twin of the type that is reached
    hops, presence = with_presence(hops, fields)
    unwritten = unwritten_paths(programs_to_effects(route.programs), route.reached)
    output = ProgramOutput(filled, group.spec, unwritten, presence)
    programs = _programs(form, hops, len(hops), {}, has_output=True)
    return _tried(ProgramConverter(programs, output, route.text, route.target, is_optional=group.is_optional))


def _tried(converter: ProgramConverter) -> ProgramConverter:
    """Finds the columns that can never be, by a batch of nothing."""
    sampled = with_samples(converter, dict.fromkeys(samples_of(converter), 0.0))
    sampled.decoder().decode(np.empty(0, np.int64), np.empty(0, np.int64))
    return converter


def with_parameters(converter: AnyConverter, block: Mapping[str, Any]) -> AnyConverter:
    """The same converter with other values in the parameter block of its programs; nothing is compiled.

    Args:
        block: plain values by field (see `ecode.semantics.values`). What it leaves out is zero, and a size field the
            length of its array.

    Raises:
        ecode.ParameterError: a value does not fit its field, or there is no such field.
    """
    return _with_programs(converter, lambda programs: programs.with_block(block))


def with_state(converter: AnyConverter, statics: Statics) -> AnyConverter:
    """The same converter, whose programs keep their state in a dict: they take it from there and update it in place
    as records are decoded, each record once, in order.

    After `decode`, and so after each batch that `read_batches` gives, it is the state after the records handed out, not
    after any that come again. A record on which a program traps does not change it. A record that becomes a bad one
    only after its program ran (its string is not text, or NULL where the schema has NOT NULL) does. Where reading
    fails, the state may be that of a batch that nobody got: keep a copy.

    Args:
        statics: the values by name (see `statics_of`); what it lacks has its initial value. Converters of several
            formats may have one, if records are decoded one after another.
    """
    if isinstance(converter, Converter):
        return converter
    return replace(converter, programs=replace(converter.programs, statics=statics))


def with_samples(converter: AnyConverter, samples: Mapping[str, float]) -> AnyConverter:
    """The same converter with other results of its programs' sampled services (see `ecode.Function.is_sampled`).

    Decoding raises ecode.ParameterError where one is missing.
    """
    return _with_programs(converter, lambda programs: replace(programs, samples=samples))


def _with_programs(converter: AnyConverter, change: Callable[[Programs], Programs]) -> AnyConverter:
    if isinstance(converter, Converter):
        return converter
    if isinstance(converter, FilterConverter):
        inner = _with_programs(converter.inner, change)
        assert not isinstance(inner, FilterConverter)
        converter = replace(converter, inner=inner)
    return replace(converter, programs=change(converter.programs))


def samples_of(converter: AnyConverter) -> frozenset[str]:
    """The sampled services that a converter's programs call."""
    if isinstance(converter, Converter):
        return frozenset()
    inner = samples_of(converter.inner) if isinstance(converter, FilterConverter) else frozenset()
    return inner | converter.programs.program.event.samples.keys()


def statics_of(converter: AnyConverter) -> Statics:
    """The state of a converter's programs before the first record: static variables, and the record `state`.

    Where there are both a filter and a transform, their static variables are `filter.n` and `transform.n`.
    """
    return {} if isinstance(converter, Converter) else deepcopy(dict(converter.programs.initial))


def _own_programs(
    form: Format, route: RecordRoute, own: Mapping[str, ecode.Program | None], spec: ColumnSpec
) -> Programs:
    """Programs of the reader, after what they need of the transforms of a route."""
    steps = [ChainStep(name, program, {}) for name, program in own.items() if program is not None]
    hops = hops_before([step.program for step in steps], form.record, route, Names(spec.aliases))
    return _programs(form, [*hops, *steps], len(hops), spec.aliases, has_output=TRANSFORM in own)


def _programs(
    form: Format,
    steps: Sequence[ChainStep],
    morphs: int,
    aliases: Mapping[str, str],
    *,
    has_output: bool,
) -> Programs:
    """The programs of a route, of which so many at the beginning are transforms of formats."""
    names, called = Names(aliases), [step.name for step in steps]
    binding = WireBinding(form, _record(steps[0].program.params[0]), Names() if morphs else names)
    is_pair = FILTER in called and TRANSFORM in called
    program = BatchProgram.in_row(
        [step.program for step in steps],
        binding,
        has_output=has_output,
        morphs=morphs,
        find=names.find,
        names=[name if is_pair else "" for name in called],
        absences=[step.absences for step in steps],
    )
    is_first = not morphs and not program.initial
    excluding = program_to_excluding(steps[0].program, form, names) if is_first else NOTHING_EXCLUDED
    return Programs(form, program, tuple(called), dict(binding.texts), excluding=excluding).with_block({})


@dataclass(frozen=True, slots=True)
class Programs:
    """Programs in a row over the records of a format, compiled.

    Attributes:
        names: of the programs.
        texts: the string constants they read.
        blocks: the values of their parameter block, by its name.
        statics: their state, if it outlives a decoder.
        samples: the results of sampled services.
        excluding: which records the first program never lets pass.
    """

    form: Format
    program: BatchProgram
    names: tuple[str, ...]
    texts: Mapping[str, bytes]
    blocks: Mapping[str, Column] = field(default_factory=dict, compare=False, repr=False)
    statics: Statics | None = field(default=None, compare=False)
    samples: Mapping[str, float] = field(default_factory=dict, compare=False)
    excluding: BlockFilter = NOTHING_EXCLUDED

    @property
    def initial(self) -> Statics:
        return self.program.initial

    def sharing(self, shared: SharedPlans) -> Programs:
        """With the parts of equal programs, unless they keep state or have parameters."""
        parts = () if self.initial or self.blocks else (*_DECIDING, "excluding")
        return replace(
            self, **{part: shared.same((part, self.program.kernel.source), getattr(self, part)) for part in parts}
        )

    def with_block(self, values: Mapping[str, Any]) -> Programs:
        """The same programs with other values in the parameter block."""
        types, structs = self.program.types, self.program.structs
        blocks = {
            name: columns_of([completed(values, type_, structs, name)], type_, structs) for name, type_ in types.items()
        }
        return replace(self, blocks=blocks)

    def run(self, starts: Int64s, ends: Int64s, room: dict[str, int], most_bytes: int, statics: Statics) -> BatchResult:
        """Run over records that lie in memory, or the first of them: see `ecode.columns.OutputMemory`.

        Raises OverflowError if that makes more than one batch should hold; `statics` is as it was then.
        """
        outputs = OutputMemory(room, pa.allocate_buffer, most_bytes)
        try:
            return self.program.run(
                self.blocks, len(starts), statics, memory=self.memory(starts, ends), outputs=outputs
            )
        except BatchTooLarge as error:
            raise OverflowError(str(error)) from error

    def begin(self, starts: Int64s, ends: Int64s) -> Run:
        """The same for programs that only select, to be run bit by bit."""
        return self.program.begin(self.blocks, len(starts), memory=self.memory(starts, ends))

    def find_stepper(self, room: Mapping[str, int], records: int, output: ProgramOutput | None) -> Stepper | None:
        """`room` is what batches of up to so many records have needed. Without `output`, batches are empty."""
        program, nowhere = self.program, np.empty(0, np.int64)
        if self.initial or "log" in program.event.entries:
            return None
        (buffers,) = program.outputs
        per_record = {level: room.get(level, 0) / records for level in buffers.capacities}

        def begin(most: int) -> Steps:
            scaled = {level: int(places * most) + 1024 for level, places in per_record.items()}
            outputs = OutputMemory({**room, **scaled}, pa.allocate_buffer)
            run = program.begin(self.blocks, most, {}, memory=self.memory(nowhere, nowhere), outputs=outputs)

            def finish(rows: int) -> pa.RecordBatch | None:
                result = run.result()
                if result.traps or output is None:
                    return None if result.traps else pa.record_batch([])
                try:
                    batch, bad = output.to_batch(result.filled[buffers.name].column())
                except OverflowError:
                    return None
                return None if len(bad) else batch

            table, index = run.table, program.event.entries.index
            starts, ends = (table.address + 8 * index(name) for name in ("starts", "ends"))
            event, trapped = (table[index("progress")] + 8 * PROGRESS.index(name) for name in ("event", "trapped"))
            passed = table[index("passed")] if {FILTER, TRANSFORM} & set(self.names) else 0
            call = KernelCall(program.kernel.address, table.address, starts, ends, event, passed)
            return Steps([call], [(trapped, 0)], finish)

        return Stepper(sum(size * per_record.get(level, 1) for level, size in buffers.bytes_of.items()), begin)

    def memory(self, starts: Int64s, ends: Int64s) -> dict[str, TableEntry]:
        """The table entries of records, and of what the programs read besides."""
        # Arrow tells where memory is faster than numpy does.
        memory = {name: pa.py_buffer(text) for name, text in self.texts.items()}
        memory |= {"starts": pa.py_buffer(starts), "ends": pa.py_buffer(ends)}
        return memory | self.program.sampled(self.samples) if self.program.event.samples else memory

    def traps(self, result: BatchResult) -> dict[int, PbioError | None]:
        """Why events ended; None where the record itself is bad, which the codec explains better."""
        return {event: self._error(trap) for event, trap in result.traps}

    def _error(self, trap: ecode.Trap) -> PbioError | None:
        name, form = self.names[trap.program], f"{self.form.name} ({self.form.id.hex()})"
        reason = trap.reason
        if trap.kind is TrapKind.DIVISION_BY_ZERO:
            reason = find_refusal(self.program.program_texts[trap.program], trap.line, trap.column)
        if reason:
            hint = "name a type that has the value with readerFormat, or a wider column"
            if reason.endswith(NOT_NULLABLE):
                hint = 'let the field be null in the type that the transform leads to, as in "*float64"; or let its '
                hint += 'expression give a value, as in "present(x) ? x : 0"'
            return PbioError(
                "PBIO_VALUE_BEYOND_TYPE",
                f"the {name} cannot read the record: {reason}",
                format=form,
                hint=hint,
            )
        if trap.kind is TrapKind.BAD_RECORD:
            return None
        first = "set the count of an array before its elements, or " if "has length 0" in trap.message else ""
        return PbioError(
            "PBIO_TRAP",
            f"the {name} ended: {trap.message}\n{trap.excerpt}",
            format=form,
            hint=f"{first}let the program check for it; in mode DROPMALFORMED such a record is left out",
        )


class KeptState:
    """The state that outlives decoders: only what has been decoded for good changes it."""

    def __init__(self, initial: Statics, kept: Statics | None) -> None:
        """
        Args:
            initial: what programs begin with.
            kept: the caller's dict, which is updated; None for one of its own.
        """
        self._initial = initial
        self._kept: Statics = {} if kept is None else kept

    def copy(self) -> Statics:
        """The state now, for programs to change."""
        return {name: self._kept[name] if name in self._kept else deepcopy(v) for name, v in self._initial.items()}

    def keep(self, statics: Statics) -> None:
        """Take what they made of it."""
        self._kept.update(statics)


@dataclass(frozen=True, slots=True)
class FilterConverter:
    """Decodes the records that a filter keeps; the others are not looked at any further. Only the filter may keep state
    (`make` is in one kernel with it). `fallback` is as for `ProgramConverter`."""

    inner: Converter | ProgramConverter
    programs: Programs
    route: str = "direct"
    target: str | None = None
    fallback: FilterConverter | ProgramConverter | None = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = True

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        """The text of all kernels."""
        return f"{self.programs.program.kernel.source}\n\n{self.inner.source}"

    @property
    def compiled(self) -> CompiledPlan | None:
        return self.inner.compiled

    @property
    def unfilled(self) -> frozenset[str]:
        return self.inner.unfilled

    @property
    def sharing_key(self) -> tuple[int, ...]:
        if self.programs.initial or self.programs.statics is not None:
            return (id(self),)
        return *(id(getattr(self.programs, part)) for part in _DECIDING), *self.inner.sharing_key

    def sharing(self, shared: SharedPlans) -> FilterConverter:
        return replace(self, programs=self.programs.sharing(shared), inner=self.inner.sharing(shared))

    def decoder(self, most_bytes: int = MOST_BYTES) -> AnyDecoder:
        own = FilterDecoder(self, most_bytes)
        return own if self.fallback is None else RetryingDecoder(own, self.fallback.decoder(most_bytes))


class FilterDecoder:
    """Runs a `FilterConverter`."""

    def __init__(self, converter: FilterConverter, most_bytes: int) -> None:
        self.converter, self._most_bytes = converter, most_bytes
        self._inner = converter.inner.decoder(most_bytes)
        self._room: dict[str, int] = {}
        self._state = KeptState(converter.programs.initial, converter.programs.statics)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        programs, statics = self.converter.programs, self._state.copy()
        result = programs.run(starts, ends, self._room, self._most_bytes, statics)
        kept = np.flatnonzero(result.passed)
        decoded = self._inner.decode(starts[kept], ends[kept])
        if len(decoded.status) < len(kept):
            # The first record that was not decoded, and all after it, come again.
            done = int(kept[len(decoded.status)])
            result = result.first(done)
            kept = kept[: len(decoded.status)]
            if statics:
                statics = self._state.copy()
                programs.run(starts[:done], ends[:done], self._room, self._most_bytes, statics)
        self._state.keep(statics)
        return _with_rows(decoded, kept, self.converter.programs, result)

    def find_stepper(self) -> Stepper | None:
        own = self.converter.programs.find_stepper(self._room, 1, None)
        return chain_steppers([own, self._inner.find_stepper()], lambda batches, _: batches[1])

    def select(self, starts: Int64s, ends: Int64s) -> tuple[npt.NDArray[np.bool_], Mapping[int, PbioError | None]]:
        """Which records pass, and those on which the filter ended in a trap, with the reasons; nothing is decoded."""
        programs, statics = self.converter.programs, self._state.copy()
        result = programs.run(starts, ends, self._room, self._most_bytes, statics)
        self._state.keep(statics)
        return result.passed.view(np.bool_), programs.traps(result)


@dataclass(frozen=True, slots=True)
class ProgramConverter:
    """All programs of a route as one kernel.

    Attributes:
        beside: the converters of the other columns of `schema`.
        is_optional: whether its own columns are null where they cannot be computed.
        fallback: for records on which the reader's programs trap: the same programs, with optional columns null.
    """

    programs: Programs
    output: ProgramOutput
    route: str = "direct"
    target: str | None = None
    beside: tuple[Converter | ProgramConverter, ...] = ()
    schema: pa.Schema | None = None
    is_optional: bool = False
    compiled: ClassVar[None] = None
    fallback: FilterConverter | ProgramConverter | None = None
    plan: ClassVar[None] = None
    is_filter: ClassVar[bool] = False

    @property
    def format(self) -> Format:
        return self.programs.form

    @property
    def source(self) -> str:
        """The text of all kernels."""
        return "\n\n".join((self.programs.program.kernel.source, *(other.source for other in self.beside)))

    @property
    def unfilled(self) -> frozenset[str]:
        return frozenset(self.output.unfilled).union(*(other.unfilled for other in self.beside))

    @property
    def sharing_key(self) -> tuple[int, ...]:
        return (id(self),)

    def sharing(self, shared: SharedPlans) -> ProgramConverter:
        return replace(self, programs=self.programs.sharing(shared))

    def decoder(self, most_bytes: int = MOST_BYTES) -> AnyDecoder:
        own: AnyDecoder = ProgramDecoder(self, most_bytes)
        own = own if self.fallback is None else RetryingDecoder(own, self.fallback.decoder(most_bytes))
        own = OptionalDecoder(own) if self.is_optional else own
        others = [other.decoder(most_bytes) for other in self.beside]
        return JoiningDecoder([own, *others], self.schema) if others else own

    def decoded(self, result: BatchResult) -> Decoded:
        """What the programs made of records, as columns. Raises OverflowError if that is too much for them."""
        (filled,) = result.filled.values()
        batch, bad = self.output.to_batch(filled.column())
        status = np.zeros(filled.lengths[0], np.int32)
        if len(bad):
            status[bad] = -1
        kept = None if len(status) == len(result.passed) else np.flatnonzero(result.passed)
        return _with_rows(Decoded(batch, status), kept, self.programs, result)


class ProgramDecoder:
    """Runs a `ProgramConverter`: on the first of the records where all of them would make too large a batch."""

    def __init__(self, converter: ProgramConverter, most_bytes: int) -> None:
        self.converter, self._most_bytes = converter, most_bytes
        self._room: dict[str, int] = {}
        self._most_records = 1
        self._state = KeptState(converter.programs.initial, converter.programs.statics)

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        statics = self._state.copy()
        result = self.converter.programs.run(starts, ends, self._room, self._most_bytes, statics)
        decoded = self.converter.decoded(result)
        self._state.keep(statics)
        self._most_records = max(self._most_records, len(decoded.status))
        return decoded

    def find_stepper(self) -> Stepper | None:
        return self.converter.programs.find_stepper(self._room, self._most_records, self.converter.output)


def _with_rows(decoded: Decoded, kept: Int64s | None, programs: Programs, result: BatchResult) -> Decoded:
    """What was decoded of the records that programs kept (None: all), and what became of the others."""
    count = len(result.passed)
    if kept is None or len(kept) == count:
        return decoded
    decoded = decoded.among(kept, count)
    assert decoded.refused is not None
    traps = programs.traps(result)
    decoded.status[list(traps)], decoded.refused[list(traps)] = -1, False
    return replace(decoded, errors={**decoded.errors, **{at: error for at, error in traps.items() if error}})


def _output(program: ecode.Program) -> Record:
    return _record(next((p for p in program.params if p.mode is Mode.OUT), program.params[0]))


def _record(param: Param) -> Record:
    assert isinstance(param.type, Record)
    return param.type
