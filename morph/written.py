"""The part of a record type that transforms in a row really fill, and the fields that they only copy."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import lru_cache

import ecode
from ecode.analysis.bounds import flat_statements
from ecode.passes.written_fields import field_path
from ecode.typed import (
    AddressOf,
    Assign,
    CompoundAssign,
    Convert,
    CopyRecord,
    Element,
    Evaluate,
    Goto,
    Parameter,
    Place,
    Read,
    Return,
    StateMachine,
    root,
    walk,
)
from ecode.types import Record, Struct, references, referring_to
from morph.units import Path


def unwritten_fields(steps: Iterable[tuple[ecode.Program, Record]]) -> tuple[Path, ...]:
    """The fields that the last of some transforms never writes, or only copies from fields that were not written.

    Args:
        steps: each transform, and the record type that it fills.
    """
    lacking: list[Path] = []
    for program, record in steps:
        whole, sized, holes = _written(program, lacking)
        entered = {path[:n] for path in whole | sized for n in range(len(path))}
        lacking = sorted(holes - whole)
        waiting: list[tuple[str, Path]] = [] if () in whole else [(record.name, ())]
        for name, above in waiting:  # grows while it is walked
            for field in record.struct(name).fields:
                path = (*above, field.name)
                if path in whole or field.notes.hidden:
                    continue
                if path in entered:
                    waiting += [(inner, path) for inner in references(field.type)]
                elif path not in sized:
                    lacking.append(path)
    return tuple(lacking)


def copied_fields(program: ecode.Program) -> dict[Path, Path]:
    """The fields of a transform's output that always end with the value of a field of its input, and that field.

    A null may become zero.
    """
    body = program.typed.body
    writes = [node for node in walk(body) if isinstance(node, Assign | CompoundAssign | CopyRecord | AddressOf)]
    written = [path for node in writes if (path := _path(node.place, ecode.Mode.OUT)) is not None]
    copied: dict[Path, Path] = {}
    for statement in flat_statements(body):
        if any(isinstance(node, Return | Goto | StateMachine) for node in walk(statement)):
            break
        match statement:
            case Evaluate(expression=Assign(place=place, value=Read(place=source))):
                to, from_ = _path(place, ecode.Mode.OUT), _path(source, ecode.Mode.IN)
                is_plain = not any(isinstance(node, Element) for node in walk(statement))
                if to and from_ and is_plain and sum(path == to[: len(path)] for path in written) == 1:
                    copied[to] = from_
    return copied


def assigned_fields(program: ecode.Program) -> dict[Path, Path]:
    """The fields of a transform's output that only one statement writes, by assigning a field of the input or an
    element of it; and that field. The statement may convert the value, and may not run."""
    times = Counter(path for path, _, _ in _writes(program))
    return {path: source for path, source, _ in _writes(program) if path and source and times[path] == 1}


@lru_cache(maxsize=256)
def _writes(program: ecode.Program) -> tuple[tuple[Path, Path | None, tuple[str, ...]], ...]:
    """For each write to the output: its field, the field of the input that it only copies, the arrays it resizes."""
    return tuple(
        (path, _copied(node), tuple(node.resizes) if isinstance(node, Assign | CompoundAssign) else ())
        for node in walk(program.typed.body)
        if isinstance(node, Assign | CompoundAssign | CopyRecord | AddressOf)
        and (path := _path(node.place, ecode.Mode.OUT)) is not None
    )


def _written(program: ecode.Program, lacking: Collection[Path]) -> tuple[set[Path], set[Path], set[Path]]:
    """The fields that get values, the arrays that get lengths, and the unwritten fields inside copied records."""
    whole: set[Path] = set()
    sized: set[Path] = set()
    holes: set[Path] = set()
    for path, source, resizes in _writes(program):
        if source is not None:
            if any(source[: len(one)] == one for one in lacking):
                continue
            holes |= {path + one[len(source) :] for one in lacking if one[: len(source)] == source}
        whole.add(path)
        sized.update((*path[:-1], name) for name in resizes)
    return whole, sized, holes


def _copied(node: Assign | CompoundAssign | CopyRecord | AddressOf) -> Path | None:
    """The field of the input that an assignment only copies."""
    if isinstance(node, CopyRecord):
        return _path(node.source, ecode.Mode.IN)
    value = node.value if isinstance(node, Assign) else None
    while isinstance(value, Convert):
        value = value.value
    return _path(value.place, ecode.Mode.IN) if isinstance(value, Read) else None


def _path(place: Place, mode: ecode.Mode) -> Path | None:
    base = root(place)
    return field_path(place) if isinstance(base, Parameter) and base.param.mode is mode else None


def without_fields(record: Record, paths: Collection[Path]) -> Record:
    """A record type without some fields, for comparison. Other uses of their structures keep them."""
    made: list[Struct] = []

    def copy(struct: Struct, name: str, above: Path) -> Struct:
        fields = []
        for field in struct.fields:
            path = (*above, field.name)
            if path in paths:
                continue
            if any(one[: len(path)] == path for one in paths):
                made.append(copy(record.struct(next(references(field.type))), f"{name}\0{field.name}", path))
                field = replace(field, type=referring_to(field.type, made[-1].name))
            fields.append(field)
        return Struct(name, tuple(fields))

    return Record((copy(record.structs[0], record.name, ()), *made, *record.structs[1:]))
