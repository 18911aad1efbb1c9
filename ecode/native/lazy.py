"""`LazyKernel`: a text that runs as the Python that it is written in, until compiling it is worth the time."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable
from dataclasses import astuple
from functools import cache, cached_property, lru_cache
from typing import Any

from ecode.native.compile import compile_kernel
from ecode.native.kernel import EntryPoint, Kernel
from ecode.native.table import Table

FEW_VALUES = 16_384
"""Python takes about a tenth of a second for so many, and the compiler at least a second."""

_CODES = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "float32": "f", "float64": "d"}
_CODES |= {f"u{name}": code.upper() for name, code in _CODES.items() if name.startswith("int")}
_ORDERS: dict[str, Callable[[bytes], bytes]] = {
    "": bytes,
    "_swapped": lambda data: data[::-1],
    "_mixed": lambda data: data[4:] + data[:4],
}


class LazyKernel:
    """For texts that call only what `define_memory` has, and need no sum to wrap. It pickles as its `Kernel`."""

    def __init__(self, source: str) -> None:
        self.source, self._values = source, 0

    def run(self, count: int, table: Table, values: int) -> int:
        self._values += values
        return self._plain(count, table.address) if self._values <= FEW_VALUES else self._compiled(count, table)

    @cached_property
    def _plain(self) -> EntryPoint:
        namespace = dict(_define_raw_memory())
        exec(self.source, namespace)  # noqa: S102  (text of our own generators, never a user's)
        entry: EntryPoint = namespace["kernel"]
        return entry

    @cached_property
    def _compiled(self) -> Kernel:
        return compile_kernel(self.source)

    def __reduce__(self) -> tuple[type[Kernel], tuple[Any, ...]]:
        return Kernel, astuple(self._compiled)


@lru_cache(maxsize=1024)
def defer_kernel(source: str) -> LazyKernel:
    """The lazy kernel of a text. A process has one, so that many small jobs add up."""
    return LazyKernel(source)


def run_kernel(kernel: Kernel | LazyKernel, count: int, table: Table, values: int) -> int:
    """Run a kernel that will look at about so many values."""
    return kernel.run(count, table, values) if isinstance(kernel, LazyKernel) else kernel(count, table)


@cache
def _define_raw_memory() -> dict[str, Any]:
    return define_memory(
        lambda address, size: ctypes.string_at(address, size) if size else b"",
        lambda address, data: ctypes.memmove(address, data, len(data)),
    )


def define_memory(read: Callable[[int, int], bytes], write: Callable[[int, bytes], object]) -> dict[str, Any]:
    """The decorators of helpers, and the loads, stores, conversions and copies of `memory`, in plain Python."""
    names: dict[str, Any] = dict.fromkeys(("inline", "early", "within", "shared"), lambda function: function)
    names["copy"] = lambda to, from_, size: write(to, read(from_, size))
    names["zero"] = lambda to, size: write(to, bytes(size))
    names["find_zero"] = lambda address, size: len(read(address, size).partition(b"\0")[0])

    def define(name: str, number: struct.Struct, turn: Callable[[bytes], bytes]) -> None:
        names[f"load_{name}"] = lambda address: number.unpack(turn(read(address, number.size)))[0]
        names[f"store_{name}"] = lambda address, value: write(address, turn(number.pack(value)))

    for name, code in _CODES.items():
        names[f"as_{name}"] = _define_conversion(code)
        for suffix, turn in _ORDERS.items():
            define(name + suffix, struct.Struct(code), turn)
    return names


def _define_conversion(code: str) -> Callable[[float], float]:
    if code in "fd":
        return float if code == "d" else lambda value: ctypes.c_float(value).value
    bits = 8 * struct.calcsize(code)
    mask, sign = (1 << bits) - 1, 0 if code.isupper() else 1 << bits - 1
    return lambda value: ((int(value) & mask) ^ sign) - sign
