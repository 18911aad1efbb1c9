"""Finds the fields that the reader's programs read, and cuts the transforms before them down to those fields.

A filter on `input.id` thus neither pays for the statement that computes `area`, nor fails when that statement traps.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager

import ecode
from ecode.in_a_row import EACH
from ecode.typed import CopyRecord, FieldOf, Parameter, walk
from ecode.types import Record
from morph.analysis.slots import Slot, slot_to_path
from morph.chains.assembly import assemble_chain
from morph.chains.checks import add_checks
from morph.chains.null_flags.keeping import keep_nulls
from morph.chains.nulls import InputNulls
from morph.chains.record_route import ColumnGapError, RecordRoute
from morph.chains.renumbering import renumber
from morph.chains.steps import ChainStep, route_to_steps
from morph.comparison.convertible import shape
from morph.effects import parameter_type
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.names import Names, struct_to_counts


@contextmanager
def reporting_gaps() -> Iterator[None]:
    """Report a column that a route cannot fill as PBIO_INCOMPATIBLE_TYPE."""
    try:
        yield
    except ColumnGapError as gap:
        field = ".".join(gap.path)
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", gap.reason, format=gap.record, field=field, hint=gap.hint) from None


@reporting_gaps()
def hops_before(programs: Sequence[ecode.Program], record: Record, route: RecordRoute, names: Names) -> list[ChainStep]:
    """Return the steps of a route, reduced to what the reader's programs need.

    Raises PBIO_AMBIGUOUS_NAME, PBIO_INCOMPATIBLE_TYPE.
    """
    fields = fields_read_by(programs, route.reached or record, names)
    if route.plan is not None and route.plan.foreign:
        route = assemble_chain(route, list(_parts_read_by(programs, route.plan.reached, fields, names)))
    route = renumber(route, record, fields)
    return route_to_steps(record, route, fields, fills_columns=False)


def prepare_program(
    program: ecode.Program,
    record: Record,
    route: RecordRoute,
    hops: Sequence[ChainStep],
    unwanted: Collection[Path] = (),
) -> ecode.Program:
    """Return a reader's program as it runs after some steps: it checks its values, and keeps nulls.

    Args:
        unwanted: see `add_checks`.
    """
    checked = add_checks(program, unwanted, may_drop=True)
    if route.reads_zero:
        return checked
    nulls = (
        InputNulls(parameter_type(hops[-1].program, ecode.Mode.OUT), hops[-1].absences) if hops else InputNulls(record)
    )
    own, arriving = record_to_fields(parameter_type(program, ecode.Mode.IN)), record_to_fields(nulls.record)
    resized = {
        path for path in own.keys() & arriving.keys() if shape(own[path].type).dims != shape(arriving[path].type).dims
    }

    def may_be_null(slot: Slot) -> bool:
        """A record lacks the last elements of an array that is longer for the program."""
        return nulls.may_be_null(slot) or (slot[-1] == EACH and slot_to_path(slot) in resized)

    has_fixed_output = route.has_fixed_output and program is route.transform
    return keep_nulls(checked, may_be_null, written=program, has_fixed_output=has_fixed_output)


def _parts_read_by(
    programs: Sequence[ecode.Program], reached: Record, fields: Collection[str], names: Names
) -> Iterator[Path]:
    """Yield the leaves of `fields` that programs name. If that is unclear for a field, yield all its leaves."""
    nodes = [node for program in programs for node in walk(program.typed.body)]
    is_exact = not names.aliases and not any(isinstance(node, CopyRecord) for node in nodes)
    mentioned = {node.name.lower() for node in nodes if isinstance(node, FieldOf) and is_exact}
    for name in fields:
        parts = [path for path in record_to_leaves(reached) if path[0] == name]
        yield from [path for path in parts if path[-1].lower() in mentioned] or parts


def fields_read_by(programs: Iterable[ecode.Program], reached: Record, names: Names) -> set[str]:
    """Return the names of the outermost fields of `reached` that programs may read."""
    top = reached.structs[0]
    used = set[str]()
    for program in programs:
        nodes = list(walk(program.typed.body))
        mentioned = [node.name for node in nodes if isinstance(node, FieldOf) and _is_input(node.record)]
        if len(mentioned) < sum(map(_is_input, nodes)):
            # The program uses its input as a whole, for example to copy it.
            return {field.name for field in top.fields}
        # A count reads as the length of its array, so it needs that array.
        counts = struct_to_counts(parameter_type(program, ecode.Mode.IN).structs[0])
        mentioned += [array for name in mentioned for array, _ in counts.get(name, ())]
        for name in mentioned:
            field = names.find(top, name, (name,))
            if field is not None:
                used.add(field.name)
    return used


def _is_input(node: object) -> bool:
    return isinstance(node, Parameter) and node.param.mode is ecode.Mode.IN
