"""A converter is what the driver sends to executors for each format: immutable, compiled and picklable.

Each thread asks it for a `Decoder`, which does the work and has the mutable state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import chain
from typing import Any, ClassVar

from pbio_spark.engine.columns.decode.compiled import CompiledPlan, SharedPlans
from pbio_spark.engine.columns.decode.decoder import Decoder
from pbio_spark.engine.columns.decode.plan import Absent, Deref, Items, Masked, Node, Plan, Structure
from pbio_spark.formats import Format


@dataclass(frozen=True, slots=True)
class Converter:
    """Converts the records of one format to batches of one schema, without running E-code.

    The converters of `columns.programs` have the same members, so readers need not tell them apart.

    Attributes:
        route, target: the versions through which and as which records are read, for display (see `RecordRoute`).
        programs: the E-code that runs, which is none here.
        is_filter: whether that E-code only selects records.
    """

    format: Format
    compiled: CompiledPlan
    route: str = "direct"
    target: str | None = None
    programs: ClassVar[None] = None
    is_filter: ClassVar[bool] = False

    @property
    def direct_plan(self) -> Plan:
        """The plan of the columns that no program computes, whose nodes the status of a bad record names."""
        return self.plan

    @property
    def plan(self) -> Plan:
        return self.compiled.plan

    @property
    def unfilled(self) -> frozenset[str]:
        """The paths of the columns that are always null: no field, no default and no program fills them."""
        return frozenset(chain.from_iterable(map(_list_unfilled, self.plan.nodes, self.plan.schema.names)))

    @property
    def sharing_key(self) -> tuple[int, ...]:
        """Converters with equal keys can share a decoder."""
        return (id(self.compiled),)

    def sharing(self, shared: SharedPlans) -> Converter:
        """Return the converter with its parts interned. This one's plan was interned when it was compiled."""
        return self

    def decoder(self, most_bytes: int = 0) -> Decoder:
        """Create a decoder. It ignores `most_bytes`, which limits only the output of programs."""
        return Decoder(self.compiled)

    @property
    def source(self) -> str:
        """The text of all kernels, for display."""
        return "\n\n".join(kernel.source for level in self.compiled.levels for _, kernel in level.kernels)

    def __reduce__(self) -> tuple[Callable[..., Converter], tuple[Any, ...]]:
        # There may be thousands; a dataclass with slots takes five times as long to unpickle by itself.
        return Converter, (self.format, self.compiled, self.route, self.target)


def _list_unfilled(node: Node, path: str) -> Iterator[str]:
    match node:
        case Absent(value=None):
            yield path
        case Deref(target=child) | Items(item=child) | Masked(node=child):
            yield from _list_unfilled(child, path)
        case Structure(type=struct, nodes=nodes):
            for number, child in enumerate(nodes):
                yield from _list_unfilled(child, f"{path}.{struct.field(number).name}")
