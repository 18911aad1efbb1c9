"""Finds where a program copies a stored number into a field in which that number means something else.

A program sees the number of a name, and the digits of a decimal. So `old.state = new.state;` turns OPEN into CLOSED if
the versions number their names differently, and `old.price = new.price;` moves the point if their scales differ. A cast
says that the stored number is meant.

>>> from ecode.types import INT64, Notes, record
>>> from morph.transforms import compile_transform
>>> old, new = (record("sale", [Field("price", INT64, Notes(f"decimal(12,{scale})"))]) for scale in (2, 4))
>>> (copy,) = find_number_copies(compile_transform("old.price = new.price;", new, old))
>>> print(copy.reason)
'price' gets the digits of 'price', and the point moves from decimal(12,4) to decimal(12,2)
>>> find_number_copies(compile_transform("old.price = (long) new.price;", new, old))
[]
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from ecode import Mode, Program
from ecode.passes.written_fields import field_path
from ecode.typed import (
    AddressOf,
    Assign,
    CompoundAssign,
    Convert,
    CopyRecord,
    Element,
    FieldOf,
    Local,
    Parameter,
    Place,
    Read,
    Target,
    Variable,
    root,
    walk,
)
from ecode.types import Field, Record
from morph.analysis.assignments import find_input_path
from morph.analysis.pointees import without_pointees
from morph.comparison.convertible import DECIMAL
from morph.effects import parameter_type
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.units import Path, record_to_leaves

CAST = r"\(\s*(?:(?:un)?signed|char|short|int|long|float|double|\s)+\)"
"""The typed tree has no node for a cast to the type that a value has already, so such a cast is found in the text."""

_AFTER_CAST = re.compile(rf"{CAST}[\s(*]*$")


class NumberCopy(NamedTuple):
    """A copy that changes values.

    Attributes:
        at: the place of the assignment in the text.
        numbers: those of an enumeration that get another name. It is empty for a decimal.
    """

    at: int
    target: Path
    source: Path
    numbers: tuple[int, ...]
    reason: str

    def reverse(self) -> NumberCopy:
        """Return the copy between the same fields in the other direction, for its hint."""
        return self._replace(target=self.source, source=self.target)

    @property
    def hint(self) -> str:
        entry = json.dumps({".".join(self.target): ".".join(self.source)}, ensure_ascii=False)
        how = "matches the names" if self.numbers else "keeps the amount"
        return f"leave the field to changes={entry}, which {how}; or cast the value to say that its number is meant"


def find_number_copies(program: Program) -> list[NumberCopy]:
    """List such copies in a transform, also those of a whole structure or through a pointer."""
    types = [parameter_type(program, mode) for mode in (Mode.IN, Mode.OUT)]
    if not all(map(has_coded_fields, types)):
        return []
    inputs, outputs = map(record_to_leaves, types)
    found = []
    for at, source, target in _list_plain_copies(program):
        parts = [target] if target in outputs else [path for path in outputs if path[: len(target)] == target]
        for path in parts:
            origin = source + path[len(target) :]
            if origin in inputs and (difference := _compare(inputs[origin], outputs[path])):
                numbers, change = difference
                what = "number" if numbers else "digits"
                reason = f"{'.'.join(path)!r} gets the {what} of {'.'.join(origin)!r}, and {change}"
                found.append(NumberCopy(at, path, origin, numbers, reason))
    return found


def has_coded_fields(record: Record) -> bool:
    """Whether a record type has an enumeration or a decimal."""
    return any(field.notes.symbols or _is_decimal(field) for struct in record.structs for field in struct.fields)


def _is_decimal(field: Field) -> bool:
    return (field.notes.logical or "").startswith(DECIMAL)


def _list_plain_copies(program: Program) -> Iterator[tuple[int, Path, Path]]:
    """Give the place in the text, the field of the input and the field of the output of each copy without a cast.

    A copy may lead through variables that get no other value.
    """
    nodes = list(walk(without_pointees(program.checked.body)))
    places = (node.place for node in nodes if isinstance(node, Assign | CompoundAssign | AddressOf))
    writes = Counter(place.variable for place in places if isinstance(place, Local))
    held: dict[Variable, Path] = {}
    for node in nodes:
        if not isinstance(node, Assign | CopyRecord) or (read := _find_copied(node, program.source)) is None:
            continue
        source = held.get(read.variable) if isinstance(read, Local) else find_input_path(read)
        if source is None:
            continue
        if isinstance(root(node.place), Parameter):
            yield node.at, source, field_path(node.place)
        elif isinstance(node.place, Local) and writes[node.place.variable] == 1:
            held[node.place.variable] = source


def _find_copied(node: Assign | CopyRecord, text: str) -> Place | None:
    """Return the place whose value an assignment takes without a cast."""
    value = node.source if isinstance(node, CopyRecord) else node.value
    while isinstance(value, Convert) and not value.is_cast:
        value = value.value
    read = value.place if isinstance(value, Read | AddressOf) else value
    if not isinstance(read, Local | Parameter | FieldOf | Element | Target):
        return None
    start = min((part.at for part in walk(read) if isinstance(part, Parameter | Local)), default=read.at)
    return None if _AFTER_CAST.search(text, min(node.at, start), start) else read


def _compare(source: Field, target: Field) -> tuple[tuple[int, ...], str] | None:
    """Return the numbers of an enumeration that a copy changes, and words for the change; None if there is none."""
    if source.notes.symbols and target.notes.symbols:
        before, after = dict(source.notes.symbols), dict(target.notes.symbols)
        moved = [name for name in before if after.get(name, before[name]) != before[name]]
        taken = {after[name] for name in moved}
        changed = [name for name in before if name in moved or (name not in after and before[name] in taken)]
        if moved:
            name = moved[0]
            change = f"{name!r} is {before[name]} in one and {after[name]} in the other"
            return tuple(before[name] for name in changed), change
    elif _is_decimal(source) and _is_decimal(target) and count_decimals(source.notes) != count_decimals(target.notes):
        with suppress(NotExpressibleError):  # Units that do not convert are another doubt.
            if notes_to_scale(source.notes, target.notes) != SAME:
                return (), f"the point moves from {source.notes.logical} to {target.notes.logical}"
    return None
