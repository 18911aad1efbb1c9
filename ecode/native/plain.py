"""Runs the text of a kernel as the Python that it is written in, with the results of its machine code.

Python's numbers differ from the machine's in three ways, which this module removes. Integers are unbounded, so each
sum, product and left shift is wrapped to 64 bits. There is no float of 32 bits, so `Float32` rounds after each
operation. A division by zero raises, so floats are divided by numpy in that case.

>>> run = to_function("def kernel(count, table):\\n    return count * 2 + 1\\n")
>>> run(2**62, 0)
-9223372036854775807
"""

from __future__ import annotations

import ast
import ctypes
import math
import operator
import struct
from collections.abc import Callable, Mapping
from functools import cache, lru_cache, partial
from types import CodeType
from typing import Any

from ecode.native.kernel import EntryPoint
from ecode.native.recoding import recode_text

_CODES = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "float32": "f", "float64": "d"}
_CODES |= {f"u{name}": code.upper() for name, code in _CODES.items() if name.startswith("int")}
_ORDERS: dict[str, Callable[[bytes], bytes]] = {
    "": bytes,
    "_swapped": lambda data: data[::-1],
    "_mixed": lambda data: data[4:] + data[:4],
}
_WRAP, _DIVIDE = "<wrap>", "<divide>"
"""No variable of a text can have these names."""
_SINGLE = struct.Struct("f")


def to_function(source: str, memory: Mapping[str, Any] | None = None) -> EntryPoint:
    """Return the entry of a text. `memory` is a result of `define_memory`, by default for that of this process."""
    namespace = {**_define_arithmetic(), **(memory or _define_raw_memory())}
    exec(_translate(source)[0], namespace)  # noqa: S102  (text of our own generators, never a user's)
    entry: EntryPoint = namespace["kernel"]
    return entry


def is_runnable(source: str) -> bool:
    """Say whether this module has all that a text calls. It lacks most of the C library, and calls no kernels."""
    try:
        _, called = _translate(source)
    except SyntaxError, RecursionError, MemoryError:  # The compiler takes deeper texts, and has its own errors.
        return False
    return called <= {"range", "min", "max", *_define_arithmetic(), *_define_raw_memory()}


@lru_cache(maxsize=1024)
def _translate(source: str) -> tuple[CodeType, frozenset[str]]:
    """Return the code of a text, and the functions that it calls without defining them."""
    translator = _Translator()
    tree = translator.visit(ast.parse(source))
    defined = {function.name for function in tree.body if isinstance(function, ast.FunctionDef)}
    return compile(tree, "<kernel>", "exec"), frozenset(translator.called - defined)


class _Translator(ast.NodeTransformer):
    """Rewrites `a + b` as `wrap(a + b)` and `a / b` as `divide(a, b)`, and notes the names of called functions."""

    def __init__(self) -> None:
        self.called: set[str] = set()

    def visit_Call(self, node: ast.Call) -> ast.AST:
        self.called.add(node.func.id if isinstance(node.func, ast.Name) else "")
        return self.generic_visit(node)

    def visit_Name(self, node: ast.Name) -> ast.Name:
        return node  # Most nodes are these two, and the default visit of each takes long.

    def visit_Constant(self, node: ast.Constant) -> ast.Constant:
        return node

    def visit_BinOp(self, node: ast.BinOp) -> ast.expr:
        node.left, node.right = self.visit(node.left), self.visit(node.right)
        if isinstance(node.op, ast.Div):
            return _call(node, _DIVIDE, node.left, node.right)
        if isinstance(node.op, ast.Add | ast.Sub | ast.Mult):
            # The low 64 bits of these results depend only on those of the operands, so one wrap serves `a + 8 * i`.
            node.left, node.right = _unwrap(node.left), _unwrap(node.right)
            return _call(node, _WRAP, node)
        return _call(node, _WRAP, node) if isinstance(node.op, ast.LShift) else node

    def visit_UnaryOp(self, node: ast.UnaryOp) -> ast.expr:
        node.operand = self.visit(node.operand)
        may_overflow = isinstance(node.op, ast.USub) and not isinstance(node.operand, ast.Constant)
        return _call(node, _WRAP, node) if may_overflow else node

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.stmt:
        assert isinstance(node.target, ast.Name)
        value = ast.copy_location(ast.BinOp(_load(node, node.target.id), node.op, node.value), node)
        return ast.copy_location(ast.Assign([node.target], self.visit_BinOp(value)), node)


def _load(at: ast.expr | ast.stmt, name: str) -> ast.Name:
    return ast.Name(name, ast.Load(), lineno=at.lineno, col_offset=0)


def _call(at: ast.expr, name: str, *arguments: ast.expr) -> ast.Call:
    return ast.Call(_load(at, name), list(arguments), [], lineno=at.lineno, col_offset=0)


def _unwrap(node: ast.expr) -> ast.expr:
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == _WRAP:
        return node.args[0]
    return node


def _wrap(value: Any) -> Any:
    if -0x8000_0000_0000_0000 <= value <= 0x7FFF_FFFF_FFFF_FFFF or isinstance(value, float):
        return value
    return (value + (1 << 63)) % (1 << 64) - (1 << 63)


def _divide(a: float, b: float) -> float:
    if b:
        return a / b
    import numpy as np

    with np.errstate(all="ignore"):
        quotient = float(np.float64(a) / float(b))
    return Float32(quotient) if isinstance(a, Float32) and isinstance(b, Float32) else quotient


def _rounding(operation: Callable[[float, float], float]) -> Callable[[float, float], float]:
    def operate(a: float, b: float) -> float:
        result = operation(float(a), float(b))
        return _as_float32(result) if isinstance(b, Float32) else result

    return operate


class Float32(float):
    """A float of 32 bits. A double has enough bits that rounding its result once more gives the machine's result.

    Attributes:
        loaded: the bytes that it was loaded from, since a conversion to a double changes a signalling NaN.
    """

    loaded: bytes | None = None

    __add__ = _rounding(operator.add)
    __sub__ = _rounding(operator.sub)
    __mul__ = _rounding(operator.mul)
    __truediv__ = _rounding(operator.truediv)

    def __neg__(self) -> Float32:
        return Float32(-float(self))


def _as_float32(value: float) -> Float32:
    if isinstance(value, Float32):
        return value
    if isinstance(value, int) and abs(value) > 1 << 53 and value & 0x7FF:
        value = value & ~0x7FF | 0x800  # A double holds this exactly, so the number is rounded only once.
    return Float32(ctypes.c_float(value).value)


def _unpack_float32(data: bytes) -> Float32:
    value = Float32(_SINGLE.unpack(data)[0])
    value.loaded = data
    return value


def _pack_float32(value: float) -> bytes:
    single = _as_float32(value)
    return single.loaded or _SINGLE.pack(single)


def define_memory(read: Callable[[int, int], bytes], write: Callable[[int, bytes], object]) -> dict[str, Any]:
    """Return the loads, stores and copies of `memory`, over functions that read and write bytes."""
    names: dict[str, Any] = {
        "copy": lambda to, from_, size: write(to, read(from_, size)),
        "zero": lambda to, size: write(to, bytes(size)),
        "find_zero": lambda address, size: len(read(address, size).partition(b"\0")[0]),
        "find_zero_in_32": lambda address: len(read(address, 32).partition(b"\0")[0]),
        "prefetch": lambda address: None,
    }

    def define(name: str, suffix: str) -> None:
        number, turn, convert = struct.Struct(_CODES[name]), _ORDERS[suffix], _define_arithmetic()[f"as_{name}"]
        if name == "float32":
            names[f"load_{name}{suffix}"] = lambda address: _unpack_float32(turn(read(address, 4)))
            names[f"store_{name}{suffix}"] = lambda address, value: write(address, turn(_pack_float32(value)))
        else:
            names[f"load_{name}{suffix}"] = lambda address: number.unpack(turn(read(address, number.size)))[0]
            names[f"store_{name}{suffix}"] = lambda address, value: write(address, turn(number.pack(convert(value))))

    for name in _CODES:
        for suffix in _ORDERS:
            define(name, suffix)
    return names


@cache
def _define_raw_memory() -> dict[str, Any]:
    names = define_memory(
        lambda address, size: ctypes.string_at(address, size) if size > 0 else b"",
        lambda address, data: ctypes.memmove(address, data, len(data)),
    )

    names["recode_text"] = recode_text

    def define(name: str, view: Callable[[int], Any]) -> None:
        def store(address: int, value: float) -> None:
            view(address).value = value

        names[f"load_{name}"] = lambda address: view(address).value
        names[f"store_{name}"] = store

    # Most accesses are in the machine's own byte order, where a view takes a third of the time of a copy.
    for name in _CODES.keys() - {"float32"}:
        define(name, getattr(ctypes, "c_double" if name == "float64" else f"c_{name}").from_address)
    return names


@cache
def _define_arithmetic() -> dict[str, Any]:
    """Return the decorators of helpers, the conversions of `memory`, and most of `arithmetic`."""
    names: dict[str, Any] = dict.fromkeys(("inline", "early", "within", "shared"), lambda function: function)
    names |= {_WRAP: _wrap, _DIVIDE: _divide, "as_float32": _as_float32, "as_float64": float}
    names["c_fabs"] = math.fabs  # The checks of exact steps call it.
    roundings: dict[str, Callable[[float], int]] = {
        "trunc": math.trunc,
        "floor": math.floor,
        "ceil": math.ceil,
        "round": _round_half_away,
    }
    names |= {f"c_{name}": partial(_round_float, rounding) for name, rounding in roundings.items()}
    for bits in (8, 16, 32, 64):
        names |= _define_integer(f"int{bits}", -(1 << bits - 1), bits) | _define_integer(f"uint{bits}", 0, bits)
    narrow = names["as_int32"]
    names["add_int32"] = lambda a, b: narrow(a + b)
    names["subtract_int32"] = lambda a, b: narrow(a - b)
    names["multiply_int32"] = lambda a, b: narrow(a * b)
    return names


def _round_float(to_integer: Callable[[float], int], value: float) -> float:
    """C's roundings keep NaN, the infinities and the sign of zero."""
    return math.copysign(to_integer(value), value) if math.isfinite(value) else float(value)


def _round_half_away(value: float) -> int:
    fraction, whole = math.modf(value)
    return int(whole) + int(2 * fraction)


def _define_integer(name: str, low: int, bits: int) -> dict[str, Any]:
    """Except in the conversion, an unsigned result of 64 bits is the int64 of the same bits."""
    mask = (1 << bits) - 1
    high = low + mask

    def convert(value: float) -> int:
        return (int(value) - low & mask) + low

    def saturate(value: float) -> Any:
        return 0 if value != value else _wrap(int(min(max(value, low), high)))

    def quotient(a: int, b: int) -> Any:
        a, b = convert(a), convert(b)
        return _wrap(convert(a // b if (a < 0) == (b < 0) else -(-a // b)))

    def remainder(a: int, b: int) -> Any:
        return _wrap(convert(a - quotient(a, b) * b))

    functions = {"as": convert, "saturated": saturate, "quotient": quotient, "remainder": remainder}
    return {f"{word}_{name}": function for word, function in functions.items()}
