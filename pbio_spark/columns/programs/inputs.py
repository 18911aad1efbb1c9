"""What the programs of a reader need of the transforms before them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager

import ecode
from ecode.typed import CopyRecord, FieldOf, Parameter, walk
from ecode.types import Record
from morph.chains.assembly import assemble_chain
from morph.chains.record_route import ColumnGapError, RecordRoute
from morph.chains.renumbering import renumber
from morph.chains.steps import ChainStep, route_to_steps
from morph.effects import (
    parameter_type,
)
from morph.units import Path, record_to_leaves
from pbio_spark.errors import PbioError
from pbio_spark.formats.arrow.names import Names, struct_to_counts


@contextmanager
def reporting_gaps() -> Iterator[None]:
    try:
        yield
    except ColumnGapError as gap:
        field = ".".join(gap.path)
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", gap.reason, format=gap.record, field=field, hint=gap.hint) from None


@reporting_gaps()
def hops_before(programs: Sequence[ecode.Program], record: Record, route: RecordRoute, names: Names) -> list[ChainStep]:
    """The transforms of a route, as far as programs of the reader need them.

    Raises PBIO_AMBIGUOUS_NAME, PBIO_INCOMPATIBLE_TYPE.
    """
    fields = fields_read_by(programs, route.reached or record, names)
    if route.plan is not None and route.plan.foreign:
        route = assemble_chain(route, list(_parts_read_by(programs, route.plan.reached, fields, names)))
    route = renumber(route, record, fields)
    return route_to_steps(record, route, fields, fills_columns=False)


def _parts_read_by(
    programs: Sequence[ecode.Program], reached: Record, fields: Collection[str], names: Names
) -> Iterator[Path]:
    """Of some outermost fields, the parts that programs name; a whole field if they name none, or copy structures."""
    nodes = [node for program in programs for node in walk(program.typed.body)]
    is_exact = not names.aliases and not any(isinstance(node, CopyRecord) for node in nodes)
    mentioned = {node.name.lower() for node in nodes if isinstance(node, FieldOf) and is_exact}
    for name in fields:
        parts = [path for path in record_to_leaves(reached) if path[0] == name]
        yield from [path for path in parts if path[-1].lower() in mentioned] or parts


def fields_read_by(programs: Iterable[ecode.Program], reached: Record, names: Names) -> set[str]:
    top, used = reached.structs[0], set[str]()
    for program in programs:
        nodes = list(walk(program.typed.body))
        mentioned = [node.name for node in nodes if isinstance(node, FieldOf) and _is_input(node.record)]
        if len(mentioned) < sum(map(_is_input, nodes)):
            return {field.name for field in top.fields}
        counts = struct_to_counts(parameter_type(program, ecode.Mode.IN).structs[0])
        mentioned += [array for name in mentioned for array, _ in counts.get(name, ())]
        used |= {field.name for name in mentioned if (field := names.find(top, name, (name,))) is not None}
    return used


def _is_input(node: object) -> bool:
    return isinstance(node, Parameter) and node.param.mode is ecode.Mode.IN
