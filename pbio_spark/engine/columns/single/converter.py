"""`SingleConverter`: one data item -> its row, by the kernels that convert batches."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

import numpy as np
import pyarrow as pa

from ecode.errors import BatchTooLarge
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.columns.single.stored import StoredColumns
from pbio_spark.engine.columns.single.text import MISFITS, RowText
from pbio_spark.wire import ITEM_HEAD

if TYPE_CHECKING:
    from ecode.columns import Run
    from pbio_spark.engine.columns.programs.converter import AnyConverter, FilterConverter

Item: TypeAlias = bytes | bytearray | memoryview
_Part: TypeAlias = "tuple[StoredColumns | Run, Callable[[RowText], str] | None]"
"""Kernels with their buffers, and what writes the expression of their columns; a filter has none."""


class SingleConverter:
    """A converter with memory for one record, for one thread at a time.

    Args:
        only_selects: whether the rows of a filter are not needed.
        has_views: as for `RowText`.

    Attributes:
        runs: of its programs, the reader's own first. They keep their state from one record to the next.
        head: the bytes of an item before its base record.
    """

    def __init__(self, converter: AnyConverter, *, only_selects: bool = False, has_views: bool = False) -> None:
        self.head, self._has_views = ITEM_HEAD + converter.format.header_size, has_views
        self._starts, self._ends = np.zeros(1, np.int64), np.zeros(1, np.int64)
        self._start, self._end = self._starts.data, self._ends.data
        self._schema: pa.Schema | None = None
        self.runs: list[Run] = []
        parts = self._find_parts(converter)
        self._parts = [next(parts)] if only_selects else list(parts)
        self._row: Callable[[], Any] | None = None

    def convert(self, item: Item) -> Any:
        """The row of an item whose header has been checked, or True if it `only_selects`; False if a program refuses
        the item; None if the decoder of batches must decide."""
        address = pa.py_buffer(item).address
        self._start[0], self._end[0] = address + self.head, address + len(item)
        try:
            while (row := (self._row or self._prepare())()) is None:
                function, self._row = self._row, None  # even after Ctrl-C, it must not write to buffers that are gone
                if not any(part.enlarge() for part, _ in self._parts):
                    self._row = function
                    break
        except (*MISFITS, BatchTooLarge):
            return None
        return row

    def to_predicate(self) -> Callable[[Item], bool | None]:
        """A faster `convert` for a converter that `only_selects`. It makes no room: `convert` decides after a None."""
        return self.runs[0].predicate(self._starts, self._ends, self.head)

    def sample(self, results: Mapping[str, float]) -> None:
        """Give the reader's programs new results of their sampled services. Raises ecode.ParameterError."""
        run = self.runs[0]
        run.memory["samples"][:] = run.program.sampled(results)["samples"]

    def _find_parts(self, converter: AnyConverter) -> Iterator[_Part]:
        if isinstance(converter, Converter):
            stored = StoredColumns(converter.compiled, self._starts, self._ends)
            yield stored, stored.to_row
            return
        # Imported here: the compiler of programs takes long to load.
        from pbio_spark.engine.columns.programs.converter import FilterConverter
        from pbio_spark.engine.columns.single.computed import output_to_row

        programs = converter.programs
        memory = programs.memory(self._starts, self._ends)
        self.runs.append(run := programs.program.begin(programs.blocks, 1, programs.statics, memory=memory))
        if isinstance(converter, FilterConverter):
            yield run, None
            yield from self._find_parts(converter.inner)
        else:
            self._schema = self._schema or converter.schema
            yield run, partial(output_to_row, converter.output, run)
            for other in converter.beside:
                yield from self._find_parts(other)

    def _prepare(self) -> Callable[[], Any]:
        """The function that calls the kernels and reads their present buffers."""
        text = RowText(has_views=self._has_views)
        try:
            calls = [part.repeater() for part, _ in self._parts]
            rows = [to_row(text) for _, to_row in self._parts if to_row is not None]
            if len(rows) > 1:
                rows = [f"{text.name(_to_join(pa.struct(self._schema)))}([{', '.join(rows)}])"]
            self._row = (
                text.to_function(" and ".join([*(f"{text.name(call)}()" for call in calls), *rows]))
                if rows
                else calls[0]
            )
        except NotImplementedError, SyntaxError, RecursionError:
            self._row = lambda: None
        return self._row


def one_by_one(converter: FilterConverter, head: int) -> Callable[[bytes | bytearray], bool | None]:
    """`SingleConverter.convert` of a filter, for records after `head` bytes."""
    single = SingleConverter(converter, only_selects=True)
    single.head = head
    return single.convert


def _to_join(type_: pa.DataType) -> Callable[[Sequence[Any]], Any] | None:
    """What makes one value of those that each have some of its parts, as `JoiningDecoder` does; None without parts."""
    if pa.types.is_struct(type_):
        blank = dict.fromkeys(part.name for part in type_)
        joins = [(part.name, join) for part in type_ if (join := _to_join(part.type))]

        def join_structures(values: Sequence[Any]) -> Any:
            whole = None
            for value in values:
                if value is not None:
                    whole = (whole or blank) | value
            if whole is not None:
                for name, join in joins:
                    whole[name] = join([value[name] for value in values if value is not None and name in value])
            return whole

        return join_structures
    if not (pa.types.is_list(type_) and (join_items := _to_join(type_.value_type))):
        return None

    def join_lists(values: Sequence[Any]) -> Any:
        lists = [value for value in values if value is not None]
        # Lists of different lengths raise a ValueError, which leaves the record to the decoder of batches.
        return list(map(join_items, zip(*lists, strict=True))) if lists else None

    return join_lists
