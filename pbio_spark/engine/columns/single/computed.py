"""The buffers of a program's output for one record -> the expression of its row."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.columns import Run
from ecode.columns.column import ITEMS, TARGET
from ecode.types import INT64, Array, Basic, Kind, Ref, Struct, Type, static_count
from pbio_spark.engine.columns.defaults import default_of
from pbio_spark.engine.columns.numbers import INT128
from pbio_spark.engine.columns.programs.output import ProgramOutput
from pbio_spark.engine.columns.single.text import Conditions, RowText, as_nested, unless_null
from pbio_spark.formats.arrow.mapping import FieldRule, Mapped
from pbio_spark.formats.arrow.names import Path
from pbio_spark.formats.arrow.schema import BINARY, VOID


def output_to_row(output: ProgramOutput, run: Run, text: RowText) -> str:
    """Raises NotImplementedError for an output that only batches can show."""
    if output.unique:
        raise NotImplementedError
    return _Values(output, run, text).structure(output.schema, output.mapped, output.record.name, _Place((), "0"))


@dataclass(frozen=True, slots=True)
class _Place:
    """A value: the path of its column in the output, its index there, and when it is not null."""

    path: Path
    at: str
    present: Conditions = ()

    def below(self, step: str) -> _Place:
        return replace(self, path=(*self.path, step))

    def where(self, condition: str) -> _Place:
        return replace(self, present=(*self.present, condition))

    def beside(self, name: str) -> _Place:
        return _Place((*self.path[:-1], name), self.at)


class _Values:
    def __init__(self, output: ProgramOutput, run: Run, text: RowText) -> None:
        self._output, self._text = output, text
        self._codec = output.presentation.codec
        self._buffers: dict[tuple[Path, str], npt.NDArray[Any]] = {}
        for entry, buffer in run.program.outputs[0].buffers.items():
            memory = run.memory[entry]
            self._buffers[buffer.path, buffer.part] = np.frombuffer(
                memory, buffer.dtype, len(memory) // buffer.dtype.itemsize
            )
        self._written = {path[: depth + 1] for path, _ in self._buffers for depth in range(len(path))}

    def structure(self, fields: Any, columns: tuple[Mapped, ...], name: str, place: _Place) -> str:
        struct, inside = self._output.structs[name], replace(place, present=())
        return self._text.structure(fields, [self._column(column, struct, inside) for column in columns])

    def _column(self, mapped: Mapped, struct: Struct, home: _Place) -> str:
        place = home if mapped.field is None else home.below(mapped.field.name)
        names = tuple(step for step in place.path if step not in (ITEMS, TARGET))
        if mapped.field is None or place.path not in self._written or names in self._output.unwritten:
            return self._text.default(default_of(replace(mapped, rule=FieldRule.ABSENT)), mapped.arrow)
        if mapped.rule is FieldRule.COUNT:
            return self._count(mapped, place)
        bit, bits = mapped.field.notes.null_bit, struct.null_bits
        if bit is not None and bits is not None and (mask := home.below(bits.name)).path in self._written:
            start, _ = self._span(bits.type, mask)
            place = place.where(
                f"not {self._read((*mask.path, ITEMS), 'data', f'{start} + {bit // 8}')} & {1 << bit % 8}"
            )
        if names in self._output.presence:
            place = place.where(self._read((self._output.presence[names],), "present", "0"))
        return self._value(mapped, place)

    def _count(self, mapped: Mapped, place: _Place) -> str:
        if isinstance(mapped.dimension, int):
            return self._text.default(default_of(mapped), mapped.arrow)
        assert isinstance(mapped.type, Array)
        count = self._extents(mapped.type, place)[mapped.axis]
        return unless_null(self._text.integer(count, self._output.conversion(INT64, mapped)[0]), place.present)

    def _value(self, mapped: Mapped, place: _Place) -> str:
        if (place.path, "present") in self._buffers:
            place = place.where(self._read(place.path, "present", place.at))
        match mapped.rule, mapped.type:
            case FieldRule.STRING, _ if mapped.notes.logical == VOID:
                return "None"
            case FieldRule.POINTER, _:
                return self._value(mapped.parts[0], place.below(TARGET))
            case FieldRule.ITEM, Ref(name):
                return self._column(mapped.parts[0], self._output.structs[name], place)
            case FieldRule.STRUCT, Ref(name):
                value = self.structure(mapped.arrow, mapped.parts, name, place)
            case FieldRule.STRING, Basic() as string:
                value = self._text.string(
                    self._read(place.path, "data", ":".join(self._span(string, place))), mapped.arrow, self._codec
                )
            case _, Basic() as basic:
                conversion = self._output.conversion(basic, mapped)[0]
                value = self._text.number(self._numbers(basic, place.path), place.at, conversion, mapped.notes.symbols)
            case _, Array() as array:
                value = self._array(mapped, array, place)
        return unless_null(value, place.present)

    def _numbers(self, basic: Basic, path: Path) -> npt.NDArray[Any]:
        numbers = self._buffers[path, "data"]  # in E-code characters and enumerations have a sign
        return numbers if basic.kind in (Kind.INTEGER, Kind.FLOAT) else numbers.view(f"u{basic.size}")

    def _array(self, mapped: Mapped, array: Array, place: _Place) -> str:
        text, items, (start, end) = self._text, (*place.path, ITEMS), self._span(array, place)
        if mapped.rule in (FieldRule.CHARS, FieldRule.DECIMAL):
            return self._chars(mapped, items, start, end)
        extents, part = self._extents(array, place), mapped.parts[0]
        if mapped.rule is FieldRule.ROWS:
            if mapped.field and mapped.field.notes.null_items:
                raise NotImplementedError("rows of characters that may be null")
            width = extents.pop()
            rows = text.elements(
                mapped.arrow,
                len(extents),
                f"{start}, {end}, {width}",
                lambda at: self._chars(part, items, at, f"{at} + {width}"),
            )
            return as_nested(rows, extents)
        marks = place.beside((mapped.field and mapped.field.notes.null_items) or "").below(ITEMS).path
        is_number = mapped.rule is FieldRule.LIST and part.rule in (FieldRule.NUMBER, FieldRule.SYMBOL)
        if is_number and isinstance(part.type, Basic) and marks not in self._written:
            conversion = self._output.conversion(part.type, part)[0]
            return as_nested(
                text.numbers(self._numbers(part.type, items), start, end, conversion, part.notes.symbols), extents
            )

        def element(at: str) -> str:
            item = _Place(items, at)
            if mapped.rule is FieldRule.MAP and isinstance(array.element, Ref):
                return self.structure(
                    (mapped.arrow.key_field, mapped.arrow.item_field), mapped.parts, array.element.name, item
                )
            return self._value(
                part, item.where(f"not {self._read(marks, 'data', at)}") if marks in self._written else item
            )

        return as_nested(text.elements(mapped.arrow, len(extents), f"{start}, {end}", element), extents)

    def _chars(self, mapped: Mapped, items: Path, start: str, end: str) -> str:
        data = self._read(items, "data", f"{start}:{end}")
        if mapped.rule is FieldRule.DECIMAL:
            return self._text.wide_number(data, self._output.conversion(INT128, mapped)[0])
        is_cut = mapped.notes.logical != BINARY and pa.types.is_string(mapped.arrow)
        return self._text.string(f"bytes({data}).partition(b'\\0')[0]" if is_cut else data, mapped.arrow, self._codec)

    def _span(self, type_: Type, place: _Place) -> tuple[str, str]:
        """Where the elements of an array or the bytes of a string begin and end."""
        if isinstance(type_, Array) and (place.path, "offsets") not in self._buffers:
            return f"{static_count(type_)} * {place.at}", f"{static_count(type_)} * ({place.at} + 1)"
        return self._read(place.path, "offsets", place.at), self._read(place.path, "offsets", f"{place.at} + 1")

    def _extents(self, array: Array, place: _Place) -> list[str]:
        if len(array.dims) == 1:
            return ["({1} - {0})".format(*self._span(array, place))]
        return [
            str(dim) if isinstance(dim, int) else self._read(place.beside(dim).path, "data", place.at)
            for dim in array.dims
        ]

    def _read(self, path: Path, part: str, at: str) -> str:
        if (path, part) not in self._buffers:
            raise NotImplementedError("a value that is written in part")
        return f"{self._text.name(self._buffers[path, part].data)}[{at}]"
