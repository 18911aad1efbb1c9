"""Generates the source of the kernels of a level.

A kernel is a function `kernel(count, table)` that loops over `count` instances; `fill` writes the body of the loop. The
*table* is an array of int64 with all other arguments: first `HEADER`, then `KernelText.entries`. There are two kinds:

* A *fused* kernel fills several nodes, and has offsets and extents as literals. It is the faster one, but is compiled
  for each format. Strings and arrays are filled by functions that all kernels share, so numba compiles those once.
* A *ready-made* kernel fills one node, and reads offsets and extents from its table. It serves all fields of that shape
  in all formats, so it is usually in the cache.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from hashlib import sha256

from ecode.native import Lines
from pbio_spark.engine.columns.decode.fill import NodeWriter
from pbio_spark.engine.columns.decode.levels import Level
from pbio_spark.engine.columns.decode.plan import Filled, Scalar

NODES_PER_KERNEL = 8


HEADER = ("at", "homes", "rows", "starts", "ends", "status", "visited", "minimum", "first", "padding")
"""Every table starts with these entries.

at, homes, rows  arrays with each instance's address, its home (see `plan`) and the index of its record
starts, ends     arrays with the addresses of each record's first byte and of the byte after its last
status, visited  arrays with each record's `Decoded.status` and the bytes that it has expanded to
minimum          the least offset that a slot may hold, which is the end of the base record
first            the instance to start with; unless it is 0, the kernel appends to what its last call wrote
padding          how many bytes after the end of each record may be loaded
"""

_LOOP_VARIABLES = ("i", "at", "row", "start", "home", "length", "status_", "visited_", "minimum_", "padding_")
"""These are the first parameters of every shared function."""


@dataclass(frozen=True, slots=True)
class KernelText:
    """Holds the source of one kernel, and describes its table.

    Attributes:
        nodes: the nodes that it fills, in order.
        entries: the entries after the header. Each is a constant, or a node's number with the name of a buffer or
            count.
    """

    nodes: tuple[Filled, ...]
    source: str
    entries: tuple[tuple[int, str] | int, ...]


def level_to_texts(level: Level, is_fused: bool) -> Iterator[KernelText]:
    """Generate the kernels that together fill all nodes of a level."""
    size = NODES_PER_KERNEL if is_fused else 1
    groups = [level.nodes[i : i + size] for i in range(0, len(level.nodes), size)]
    return (_KernelWriter(level, is_fused).generate(nodes) for nodes in groups)


class _KernelWriter(NodeWriter):
    """Writes one kernel, whose variables come from its table."""

    def __init__(self, level: Level, is_fused: bool) -> None:
        super().__init__()
        self.level = level
        self.is_root = level.parent is None
        self.is_fused = is_fused
        self.table_loads: list[str] = []
        self.table_stores: list[str] = []
        self.entries: list[tuple[int, str] | int] = []
        self.helpers: dict[str, str] = {}

    def generate(self, nodes: Sequence[Filled]) -> KernelText:
        for suffix, node in enumerate(nodes):
            if self.is_fused and not isinstance(node, Scalar):
                self._fill_by_call(node, str(suffix))
            else:
                self.fill(node, str(suffix))
        text = Lines()
        text.line(*self.helpers.values())
        with text.block("def kernel(count, table):"):
            text.line(*(f"{name}_ = load_int64(table + {8 * i})" for i, name in enumerate(HEADER)))
            text.line(*self.table_loads, *self.prologue)
            with text.block("for i in range(first_, count):"):
                text.line("at = load_int64(at_ + 8 * i)")
                if self.is_root:
                    text.line("row = i", "start = at")
                else:
                    text.line("row = as_int64(load_int32(rows_ + 4 * i))", "start = load_int64(starts_ + 8 * row)")
                text.line("home = load_int64(homes_ + 8 * i)" if self.level.has_homes else "home = at")
                text.line("length = load_int64(ends_ + 8 * row) - start")
                if self.level.is_nullable:
                    with text.block("if at != 0:"):
                        text.line(*str(self.body).splitlines())
                    with text.block("else:"):
                        text.line(*str(self.if_null).splitlines())
                else:
                    text.line(*str(self.body).splitlines())
            text.line(*self.table_stores, "return 0")
        return KernelText(tuple(nodes), f"{text}\n", tuple(self.entries))

    def _fill_by_call(self, node: Filled, suffix: str) -> None:
        """Fill a node by calling a function. Its name is a hash of its text, so nodes of one shape share it."""
        function = _FunctionWriter()
        function.fill(node, "0")
        parameters = [*_LOOP_VARIABLES, *function.outputs, *function.constants]
        body = Lines()
        with body.block(f"({', '.join(parameters)}):"):
            body.line(*str(function.body).splitlines())
            body.line(f"return {', '.join(function.counters) or 0}")
        name = f"fill_{sha256(str(body).encode()).hexdigest()[:24]}"
        self.helpers[name] = f"@shared\ndef {name}{body}\n"
        # The kernel still needs the node's table entries and its other statements. The call replaces only the body.
        kernel_body = self.body
        self.body = Lines()
        self.fill(node, suffix)
        self.body = kernel_body
        arguments = [
            *_LOOP_VARIABLES,
            *(f"{entry}_{suffix}" for entry in function.outputs.values()),
            *map(str, function.constants.values()),
        ]
        counters = ", ".join(f"{function.outputs[variable]}_{suffix}" for variable in function.counters)
        self.body.line(f"{counters or 'done'} = {name}({', '.join(arguments)})")

    def entry(self, node: Filled, suffix: str, name: str) -> str:
        self.table_loads.append(f"{name}_{suffix} = load_int64(table + {self._next_entry_offset()})")
        self.entries.append((node.number, name))
        return f"{name}_{suffix}"

    def counter(self, node: Filled, suffix: str, name: str) -> str:
        self.table_loads.append(
            f"{name}_{suffix} = load_int64(table + {self._next_entry_offset()}) if first_ != 0 else 0"
        )
        self.table_stores.append(f"store_int64(table + {self._next_entry_offset()}, {name}_{suffix})")
        self.entries.append((node.number, name))
        return f"{name}_{suffix}"

    def constant(self, value: int) -> str:
        if self.is_fused:
            return str(value)
        variable = f"constant_{len(self.entries)}"
        self.table_loads.append(f"{variable} = load_int64(table + {self._next_entry_offset()})")
        self.entries.append(value)
        return variable

    def _next_entry_offset(self) -> int:
        return 8 * (len(HEADER) + len(self.entries))


class _FunctionWriter(NodeWriter):
    """Writes the body of a shared function, whose variables are parameters. It returns its counters."""

    def __init__(self) -> None:
        super().__init__()
        self.outputs: dict[str, str] = {}
        self.counters: list[str] = []
        self.constants: dict[str, int] = {}

    def entry(self, node: Filled, suffix: str, name: str) -> str:
        self.outputs[f"{name}_{suffix}"] = name
        return f"{name}_{suffix}"

    def counter(self, node: Filled, suffix: str, name: str) -> str:
        self.counters.append(self.entry(node, suffix, name))
        return self.counters[-1]

    def constant(self, value: int) -> str:
        variable = f"constant_{len(self.constants)}"
        self.constants[variable] = value
        return variable
