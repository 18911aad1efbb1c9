"""`declared_changes`: what a transform says of each field, by the test of meaning that reads use.

>>> from ecode.types import FLOAT64, Field, record
>>> old, new = (record("node", [Field(name, FLOAT64)]) for name in ("load", "busy"))
>>> step = Transform("v2", "v1", "{ old.load = new.busy / 100.0; }")
>>> print(*declared_changes(TransformGraph({"v1": old, "v2": new}, [step]), step), sep="\\n")
load: renamed, load = busy / 100
load: rescaled, load = busy / 100
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from ecode.types import Record
from morph.effects import Effect, Unwritten, find_exact_source
from morph.evolution.changes import OF_MEANING, ChangeKind, FieldChange, field_changes
from morph.evolution.formulas import line_to_formula, program_to_formulas
from morph.evolution.moves import find_successors, with_moves
from morph.evolution.renames import known_renames
from morph.meanings.table import GuessedLink, MeaningTable
from morph.meanings.trials import TrialResult
from morph.transforms import Transform, TransformGraph
from morph.units import Path, record_to_fields, record_to_leaves

_WITH_FORMULA = (ChangeKind.RENAMED, *OF_MEANING)


def declared_changes(graph: TransformGraph, transform: Transform) -> tuple[FieldChange, ...]:
    """`field_changes` from the target of a written transform to its source, with the fields that it renames, rescales,
    shifts, computes or leaves empty.

    Raises what `TransformGraph.effects` raises.
    """
    old, new = graph.known(transform.target), graph.known(transform.source)
    table = MeaningTable(graph, {})
    links = table.find_seeming_links(transform)
    effects = graph.effects((transform,))
    origins = {link.path: origin for origin, link in links.items()}
    changes = field_changes(old, new, known_renames(graph, transform.target, transform.source))
    changes = tuple(with_moves(changes, origins, old, new))
    olds, news, successors = record_to_fields(old), record_to_fields(new), find_successors(changes, old, new)
    formulas: dict[Path, str] = {}
    meanings: list[FieldChange] = []
    written: Mapping[Path, str] | None = None
    for path in record_to_leaves(old):
        if path in origins and _is_line(table, transform, origins[path], link := links[origins[path]]):
            kind, formulas[path] = _link_to_kind(link), line_to_formula(origins[path], link.factor, link.offset)
        elif isinstance(effects[path], Unwritten):
            kind = ChangeKind.UNWRITTEN if path in successors else None
        elif (copied := find_exact_source(effects[path])) and copied == successors.get(path):
            kind, formulas[path] = None, ".".join(copied)
        else:
            written = program_to_formulas(graph.program(transform)) if written is None else written
            kind, formulas[path] = ChangeKind.COMPUTED, written.get(path) or _list_operands(effects[path], new)
        meanings += [FieldChange(kind, path, olds[path], news.get(successors.get(path, ())))] if kind else []
    order = {path: number for number, path in enumerate(olds)}
    listed = sorted((*changes, *meanings), key=lambda change: order[change.path] if change.old else len(order))
    return tuple(
        replace(change, loss="", formula=f"{'.'.join(change.path)} = {formulas[change.path]}")
        if change.kind in _WITH_FORMULA and change.path in formulas
        else change
        for change in listed
    )


def _is_line(table: MeaningTable, transform: Transform, origin: Path, link: GuessedLink) -> bool:
    """Whether the factor and the offset of a link say what the step does. A seeming copy must be shown to be one."""
    if math.isnan(link.factor):
        return False
    return _link_to_kind(link) is not None or table.check_step(transform, origin, link.path) <= TrialResult.UNTRIED


def _link_to_kind(link: GuessedLink) -> ChangeKind | None:
    if not math.isclose(link.factor, 1):
        return ChangeKind.RESCALED
    return ChangeKind.SHIFTED if link.offset else None


def _list_operands(effect: Effect, new: Record) -> str:
    """A formula that only names what it reads."""
    visible = record_to_fields(new)
    return f"f({', '.join('.'.join(path) for path in visible if path in effect.sources)})"
