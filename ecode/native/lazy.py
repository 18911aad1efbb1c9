"""`LazyKernel`: a text that runs as the Python that it is written in, until compiling it is worth the time."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import astuple
from functools import cache, cached_property, lru_cache
from typing import TYPE_CHECKING, Any, TypeAlias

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
_SHIPPED_SHARE = 16
"""`FEW_BYTES` is divided by this for executors, so that a task stays below `FEW_VALUES` and need not compile."""
_LINES_PER_VALUE = 32
"""A longer text counts each element as several values."""

_defer: ContextVar[Callable[[str], LazyKernel] | None] = ContextVar("defer", default=None)
_draft: ContextVar[Callable[[str], LazyKernel] | None] = ContextVar("draft", default=None)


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

    def __reduce__(self) -> tuple[type[AnyKernel], tuple[Any, ...]]:
        return Kernel, astuple(self._compiled)

    def __str__(self) -> str:
        return self.source


class _ShippedKernel(LazyKernel):
    """Pickles as its text, so that neither the driver nor an executor compiles it for a tiny input."""

    def __reduce__(self) -> tuple[type[AnyKernel], tuple[Any, ...]]:
        return _ShippedKernel, (self.source,)


class _DraftKernel(LazyKernel):
    """Stands in for the kernel of any text in a plan that is not meant to run. It is compiled if it does."""

    def run(self, count: int, table: Table, values: int) -> int:
        return self._compiled(count, table)


AnyKernel: TypeAlias = Kernel | LazyKernel


@lru_cache(maxsize=1024)
def defer_kernel(source: str) -> LazyKernel:
    """The lazy kernel of a text. A process has one, so that many small jobs add up."""
    return LazyKernel(source)


@contextmanager
def deferring_for(size: int | None, *, is_shipped: bool = False) -> Iterator[None]:
    """Plan the work on so many bytes, or None for many. If they are few, `try_deferring` gives lazy kernels meanwhile.

    It concerns only this thread. `is_shipped` says that the plan will be pickled for executors.
    """
    limit = FEW_BYTES // _SHIPPED_SHARE if is_shipped else FEW_BYTES
    defer = cache(_ShippedKernel) if is_shipped else defer_kernel
    token = _defer.set(defer if size is not None and size < limit else None)
    try:
        yield
    finally:
        _defer.reset(token)


def is_deferring() -> bool:
    return _defer.get() is not None


def try_deferring(source: str) -> LazyKernel | None:
    """The lazy kernel of a text if the work that is being planned is small; None if the caller should compile it."""
    defer = _defer.get()
    return defer(source) if defer is not None and is_runnable(source) else None


@contextmanager
def drafting() -> Iterator[None]:
    """Plan work only to learn whether it is possible. Meanwhile `try_drafting` gives stand-ins in this thread."""
    token = _draft.set(cache(_DraftKernel))
    try:
        yield
    finally:
        _draft.reset(token)


def is_drafting() -> bool:
    return _draft.get() is not None


def try_drafting(source: str) -> LazyKernel | None:
    """A stand-in while `drafting`. For a text that Python finds too deep, only the compiler has the answer."""
    draft = _draft.get()
    if draft is None:
        return None
    try:
        compile(source, "<kernel>", "exec")
    except SyntaxError, RecursionError, MemoryError:
        return None
    return draft(source)


def run_kernel(kernel: AnyKernel, count: int, table: Table, values: int) -> int:
    """Run a kernel that will look at about so many values."""
    return kernel.run(count, table, values) if isinstance(kernel, LazyKernel) else kernel(count, table)
