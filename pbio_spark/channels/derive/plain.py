"""Interpreted steps: for functions that only Python can call, and to verify kernels."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa

import ecode
from ecode.defaults import find_counted_bytes, stored_default
from ecode.in_a_row import EACH, Inputs
from ecode.interpreter.convert import NULL
from ecode.passes.written_fields import written_fields
from ecode.types import Array, Pointer, Record, Ref, Struct, Type, item_type
from morph.chains.steps import ChainStep
from morph.refusals import find_refusal
from morph.twins import can_be_null
from morph.units import Path, overlaps, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.derivation import block_to_inputs
from pbio_spark.engine.columns import Encoded, RecordRoute, hops_before, prepare_program
from pbio_spark.engine.reading.request import PARAMETERS
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.names import Names
from pbio_spark.wire import ITEM_HEAD
from pbio_spark.wire.decode import decode
from pbio_spark.wire.encode import encode
from pbio_spark.wire.writer import record_to_item

if TYPE_CHECKING:
    from pbio_spark.channels.derive.step import EventSlice, Stage, Statics, StepResult, Tally


@dataclass(frozen=True)
class PlainProgram:
    """A step that is interpreted."""

    format: Format
    route: RecordRoute
    stage: Stage

    @cached_property
    def row(self) -> ecode.Row:
        """The filter and the transform, one after the other."""
        named = {"filter": self.route.filter, "transform": self.route.transform}
        prepare = partial(prepare_program, record=self.format.record, route=self.route, hops=self.hops)
        programs = {name: prepare(program) for name, program in named.items() if program is not None}
        return ecode.Row(tuple(programs.values()), tuple(programs) if len(programs) > 1 else (), fit=_fitted)

    @cached_property
    def hops(self) -> list[ChainStep]:
        """What they need of the transforms before them."""
        programs = list(filter(None, (self.route.filter, self.route.transform)))
        return hops_before(programs, self.format.record, self.route, Names())

    @cached_property
    def unwritten(self) -> list[Path]:
        """The fields that the transform never writes, and that are null for it, as they are in a kernel."""
        if self.stage.output is None or self.route.reads_zero:
            return []
        written = written_fields(self.row.programs[-1].typed, "output")
        fields = record_to_fields(self.stage.output.record).items()
        return [path for path, field in fields if can_be_null(field) and not overlaps(path, written)]

    def __reduce__(self) -> tuple[object, ...]:
        return PlainProgram, (self.format, self.route, self.stage)  # the row is not pickled

    @property
    def statics(self) -> Statics:
        return self.row.statics

    def run(
        self, events: EventSlice, values: Mapping[str, Any], statics: Statics | None, tally: Tally
    ) -> Iterator[StepResult]:
        from pbio_spark.channels.derive.step import StepResult

        given = {PARAMETERS: block_to_inputs(values)} if values else {}
        kept, made = [], []
        data, offsets = memoryview(events.encoded.buffer), events.encoded.offsets
        for ordinal in events.ordinals.tolist():
            start, end = offsets[ordinal : ordinal + 2].tolist()
            try:
                output = self.event(bytes(data[start + ITEM_HEAD : end]), given, statics)
            except Exception as error:  # a service may return anything
                tally.add(1, str(error))
                continue
            if output is not None:
                kept.append(ordinal)
                made.append(output)
        left = np.array(kept, np.int64)
        if self.stage.output is None:
            yield StepResult(left, None)
            return
        parts = [record_to_item(encode(self.stage.output, output)) for output in made]
        yield StepResult(left, Encoded(pa.py_buffer(b"".join(parts)), np.cumsum([0, *map(len, parts)])))

    def event(self, record: bytes, given: Mapping[str, Any], statics: Statics | None) -> dict[str, Any] | None:
        """The result of one event: the transform's values, or an empty dict without a transform; None if the event is
        left out. Raises ecode.Trap, ecode.ParameterError and PbioError, with the state unchanged."""
        values: dict[str, Any] = decode(self.format, record, text=None, empty=True)
        seen: list[dict[str, Any]] = []
        for hop in self.hops:
            new, old = hop.program.params
            seen.append(_fitted(values, new.type))
            flags = {name: _are_present(seen, inputs) for name, inputs in hop.program.typed.flags.items()}
            with explaining_refusals([hop.program]):
                values = hop.program.run({new.name: seen[-1], **flags}).outputs[old.name]
            for path, absence in hop.absences.items():
                if not isinstance(absence, frozenset):
                    _replace(values, path, {} if absence is None else {path[-1]: absence})
                elif not _are_present(seen, absence):
                    _replace(values, path, {path[-1]: None})
        inputs = {"input": values, **given}
        with explaining_refusals(self.row.programs):
            outcome = self.row.run(inputs, statics, self.stage.work)
        if not outcome.passed:
            return None
        if self.stage.output is None:
            return {}
        for path in self.unwritten:
            _replace(outcome.output, path, {path[-1]: None})
        return dict(outcome.output)


@contextmanager
def explaining_refusals(programs: Sequence[ecode.Program]) -> Iterator[None]:
    """Raise PBIO_VALUE_BEYOND_TYPE for a trap by which one of some programs in a row refuses a value."""
    try:
        yield
    except ecode.Trap as trap:
        is_division = trap.kind is ecode.TrapKind.DIVISION_BY_ZERO
        if is_division and (reason := find_refusal(programs[trap.program].source, trap.line, trap.column)):
            raise PbioError("PBIO_VALUE_BEYOND_TYPE", reason, hint="let the program limit or cast the value") from trap
        raise


def _are_present(seen: Sequence[Mapping[str, Any]], inputs: Inputs) -> bool:
    return not any(_has_null(seen[program], path) for program, path in inputs)


def _has_null(value: Any, path: Sequence[str]) -> bool:
    """Whether a value has a null at the path of an `InputField`."""
    if value is None or value is NULL:
        return not path
    if not path:
        return False
    if path[0] == EACH:
        return any(_has_null(item, path if isinstance(item, list) else path[1:]) for item in value)
    return _has_null(value.get(path[0]), path[1:])


def _replace(value: Any, path: Sequence[str], fields: Mapping[str, Any]) -> None:
    """Puts some fields in place of the one at a path, in all elements of the arrays around it."""
    if isinstance(value, list):
        for item in value:
            _replace(item, path, fields)
    elif value is not None and len(path) > 1:
        _replace(value.get(path[0]), path[1:], fields)
    elif value is not None:
        value.pop(path[0], None)
        value.update(fields)


def _marks(values: Mapping[str, Any], struct: Struct) -> dict[str, list[int]]:
    """The values of the hidden fields that mark nulls, for a copy of the structure."""
    made: dict[str, list[int]] = {}
    bits = struct.null_bits
    if bits is not None and isinstance(bits.type, Array) and isinstance(bits.type.dims[0], int):
        made[bits.name] = [0] * bits.type.dims[0]
        for field in struct.fields:
            if field.notes.null_bit is not None and values.get(field.name) is None:
                byte, bit = divmod(field.notes.null_bit, 8)
                made[bits.name][byte] |= 1 << bit
    for field in struct.fields:
        items = values.get(field.name)
        if (
            items
            and field.notes.null_items is not None
            and isinstance(field.type, Array)
            and field.type.dims[1:] in ((), (16,))
        ):
            made[field.notes.null_items] = [int(item is None) for item in items]
    return made


def _fitted(value: Any, type_: Type | Record, record: Record | None = None) -> Any:
    """A decoded value in the form that a program takes: the fields of its type, with defaults for missing ones."""
    match type_:
        case _ if value is None:
            return None
        case Record():
            return _fitted(value, Ref(type_.name), type_)
        case Ref() if record is not None:
            struct = record.struct(type_.name)
            given = {f.name: value.get(f.name, stored_default(f)) for f in struct.fields}
            for count in struct.fields:
                if (array := find_counted_bytes(struct, count)) and isinstance(given[array.name], bytes):
                    given[count.name] = len(given[array.name])
            given |= _marks(given, struct)
            return {
                f.name: NULL if given[f.name] is None else _fitted(given[f.name], f.type, record) for f in struct.fields
            }
        case Array():
            return [_fitted(item, item_type(type_), record) for item in value]
        case Pointer():
            return _fitted(value, type_.target, record)
    return value
