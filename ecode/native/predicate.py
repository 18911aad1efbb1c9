"""A filter's kernel as a built-in function of Python, which takes the bytes of one record.

Calling the kernel through ctypes, and preparing its memory in Python, costs as much as sending the record. The function
here does both in machine code. It uses only Python's stable ABI, and holds the GIL while the kernel runs.
"""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from ecode.native.guard import LINKER, guarding
from ecode.native.kernel import find_engine

_NAME = "ecode_predicate"
_METH_O = 8
_VIEW_WORDS = 10
"""The size of a `Py_buffer`, whose first word is the address of the bytes, and whose third is their number."""


class PredicateMemory(NamedTuple):
    """The addresses that one call needs.

    Attributes:
        kernel, table: what is called, for one record.
        start, end: int64s that get the addresses of the record's bytes, without the first `head`.
        counters, counters_size: bytes that are zeroed before the call.
        trapped: an int64 that is not zero after a trap.
        passed: a byte that is not zero if the record has passed.
    """

    kernel: int
    table: int
    start: int
    end: int
    head: int
    counters: int
    counters_size: int
    trapped: int
    passed: int


class _MethodDef(ctypes.Structure):
    _fields_ = (("name", ctypes.c_char_p), ("code", ctypes.c_void_p), ("flags", ctypes.c_int), ("doc", ctypes.c_char_p))


def to_predicate(memory: PredicateMemory, owner: object) -> Callable[[Any], bool | None]:
    """A function that says whether a record passes; None if the kernel has trapped, or has returned a status.

    Args:
        owner: keeps the memory alive, and lives as long as the function.
    """
    held = struct.pack(f"{len(memory)}q", *memory), owner
    arguments = ctypes.POINTER(_MethodDef), ctypes.py_object, ctypes.c_void_p
    new_function = ctypes.PYFUNCTYPE(ctypes.py_object, *arguments)(("PyCFunction_NewEx", ctypes.pythonapi))
    with guarding(LINKER):
        method = _load_method()
    predicate: Callable[[Any], bool | None] = new_function(method, held, None)
    return predicate


@cache
def _load_method() -> _MethodDef:
    import llvmlite.binding as llvm

    engine = find_engine()
    engine.add_module(llvm.parse_assembly(write_predicate()))
    engine.finalize_object()
    return _MethodDef(b"predicate", engine.get_function_address(_NAME), _METH_O, None)


def write_predicate() -> str:
    """The LLVM text of `PyObject *predicate(PyObject *held, PyObject *record)`. Pointers are 64-bit integers there."""
    from llvmlite import ir

    word, int32, byte = ir.IntType(64), ir.IntType(32), ir.IntType(8)
    function = ir.Function(ir.Module(), ir.FunctionType(word, [word, word]), _NAME)
    code, (held, record) = ir.IRBuilder(function.append_basic_block()), function.args

    def call(target: Any, returns: Any, *arguments: Any) -> Any:
        if isinstance(target, str):
            target = word(ctypes.cast(getattr(ctypes.pythonapi, target), ctypes.c_void_p).value)
        kind = ir.FunctionType(returns, [argument.type for argument in arguments])
        return code.call(code.inttoptr(target, kind.as_pointer()), arguments)

    def at(address: Any, index: int = 0, kind: Any = word) -> Any:
        return code.inttoptr(code.add(address, word(8 * index)), kind.as_pointer())

    def is_set(value: Any) -> Any:
        return code.icmp_unsigned("!=", value, value.type(0))

    view, status, exception = (code.ptrtoint(code.alloca(word, size), word) for size in (_VIEW_WORDS, 1, 1))
    code.store(word(0), at(status))
    words = call("PyBytes_AsString", word, call("PyTuple_GetItem", word, held, word(0)))
    memory = PredicateMemory(*(code.load(at(words, index)) for index in range(len(PredicateMemory._fields))))
    with code.if_then(is_set(call("PyObject_GetBuffer", int32, record, view, int32(0)))):
        code.ret(word(0))  # it has raised
    first = code.load(at(view))
    code.store(code.add(first, memory.head), at(memory.start))
    code.store(code.add(first, code.load(at(view, 2))), at(memory.end))
    memset = word(ctypes.cast(ctypes.memset, ctypes.c_void_p).value)
    call(memset, word, memory.counters, int32(0), memory.counters_size)
    has_raised = is_set(call(memory.kernel, int32, status, exception, word(1), memory.table))
    call("PyBuffer_Release", ir.VoidType(), view)
    has_failed = is_set(code.or_(code.load(at(status)), code.load(at(memory.trapped))))
    verdict = code.select(is_set(code.load(at(memory.passed, kind=byte))), word(id(True)), word(id(False)))
    result = code.select(code.or_(has_raised, has_failed), word(id(None)), verdict)
    call("Py_IncRef", ir.VoidType(), result)
    code.ret(result)
    return str(function.module)
