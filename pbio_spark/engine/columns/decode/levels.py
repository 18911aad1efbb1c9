"""Cuts the tree of a plan into levels, so that each kernel is one flat loop.

A level is the list of all values of one type in a batch. These *instances* are known by their addresses. The root level
has the base records. The elements of an array form another level, unless they are numbers, and so do the targets of a
pointer. An inline structure adds no level: its fields belong to the enclosing instance, at a greater offset.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pbio_spark.engine.columns.decode.plan import (
    Absent,
    Deref,
    Filled,
    Items,
    Masked,
    Node,
    Plan,
    Structure,
    is_contiguous,
)


@dataclass(frozen=True, slots=True)
class Level:
    """A level has the nodes that are filled once for each of its instances.

    Attributes:
        parent: the number of the node whose kernel lists the instances; None at the root.
        is_nullable: whether an instance may be null, with the address 0.
        has_homes: whether the counts of its arrays are stored in an outer level (see `plan`).
    """

    parent: int | None
    is_nullable: bool
    has_homes: bool
    nodes: tuple[Filled, ...]


def levels_of(plan: Plan) -> tuple[Level, ...]:
    """List the levels of a plan, each after its parent."""
    levels: list[Level] = []

    def add(nodes: tuple[Node, ...], parent: int | None, *, is_nullable: bool, has_homes: bool) -> None:
        # Up to eight fields share a byte of null bits, which is filled only once.
        by_number = {node.number: node for node in _filled(nodes)}
        filled = tuple(by_number.values())
        levels.append(Level(parent, is_nullable, has_homes, filled))
        for node in filled:
            if isinstance(node, Items) and not is_contiguous(node):
                add((node.item,), node.number, is_nullable=False, has_homes=node.homes)
            elif isinstance(node, Deref):
                add((node.target,), node.number, is_nullable=True, has_homes=node.homes)

    add(plan.nodes, None, is_nullable=False, has_homes=False)
    return tuple(levels)


def _filled(nodes: tuple[Node, ...]) -> Iterator[Filled]:
    """Yield the nodes that kernels fill, without descending into lower levels."""
    for node in nodes:
        if isinstance(node, Structure):
            yield from _filled(node.nodes)
        elif isinstance(node, Masked):
            yield node.flags
            yield from _filled((node.node,))
        elif not isinstance(node, Absent):
            yield node
            if isinstance(node, Items) and node.marks is not None:
                yield node.marks
