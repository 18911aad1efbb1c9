"""`LazyKernel`: a text that runs as the Python that it is written in, until compiling it is worth the time."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import astuple
from functools import lru_cache
from typing import TYPE_CHECKING, Any, TypeAlias

from ecode.caching import cached_property
from ecode.native.compile import compile_kernel
from ecode.native.kernel import EntryPoint, Kernel
from ecode.native.plain import is_runnable, to_function
from ecode.native.table import Table

if TYPE_CHECKING:
    import ctypes
    from collections.abc import Callable

FEW_VALUES = 16_384
"""Python takes about a tenth of a second for so many, and the compiler at least a second."""
FEW_BYTES = 256 << 10
"""The kernels for more input than this are compiled at once."""
_LINES_PER_VALUE = 32
"""A longer text counts each element as several values."""

_is_deferring = ContextVar("is_deferring", default=False)


class LazyKernel:
    """Stands in for the `Kernel` of a text that `plain` can run, and pickles as that."""

    def __init__(self, source: str) -> None:
        self.source = source
        self._values = 0
        self._values_per_element = max(source.count("\n") // _LINES_PER_VALUE, 1)

    def __call__(self, count: int, table: Table) -> int:
        return self.run(count, table, count * self._values_per_element)

    def run(self, count: int, table: Table, values: int) -> int:
        self._values += values
        return self._plain(count, table.address) if self._values <= FEW_VALUES else self._compiled(count, table)

    def bind(self, count: int, table: Table) -> tuple[Callable[[], int], ctypes.c_int64]:
        return self._compiled.bind(count, table)

    @property
    def address(self) -> int:
        return self._compiled.address

    @cached_property
    def _plain(self) -> EntryPoint:
        return to_function(self.source)

    @cached_property
    def _compiled(self) -> Kernel:
        return compile_kernel(self.source)

    def __reduce__(self) -> tuple[type[Kernel], tuple[Any, ...]]:
        return Kernel, astuple(self._compiled)

    def __str__(self) -> str:
        return self.source


AnyKernel: TypeAlias = Kernel | LazyKernel


@lru_cache(maxsize=1024)
def defer_kernel(source: str) -> LazyKernel:
    """The lazy kernel of a text. A process has one, so that many small jobs add up."""
    return LazyKernel(source)


@contextmanager
def deferring_for(size: int | None) -> Iterator[None]:
    """Plan the work on so many bytes, or None for many. If they are few, `try_deferring` gives lazy kernels meanwhile.

    It concerns only this thread.
    """
    token = _is_deferring.set(size is not None and size < FEW_BYTES)
    try:
        yield
    finally:
        _is_deferring.reset(token)


def is_deferring() -> bool:
    return _is_deferring.get()


def try_deferring(source: str) -> LazyKernel | None:
    """The lazy kernel of a text if the work that is being planned is small; None if the caller should compile it."""
    return defer_kernel(source) if is_deferring() and is_runnable(source) else None


def run_kernel(kernel: AnyKernel, count: int, table: Table, values: int) -> int:
    """Run a kernel that will look at about so many values."""
    return kernel.run(count, table, values) if isinstance(kernel, LazyKernel) else kernel(count, table)
