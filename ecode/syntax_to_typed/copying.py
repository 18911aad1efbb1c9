"""Assignments of records: which types can be copied."""

from __future__ import annotations

from dataclasses import replace

from ecode.syntax_to_typed.context import Context
from ecode.syntax_to_typed.conversions import called
from ecode.typed import (
    Assign,
    CompoundAssign,
    CopyRecord,
    Expression,
    Place,
    Sequence,
    Target,
    ValueType,
    is_of_input,
    place_text,
    root,
    walk,
)
from ecode.types import Array, Basic, Kind, Pointer, Ref

_Pairs = set[tuple[str, str]]

# Kinds of unsigned numbers: readers see characters and enumerations as such.
_UNSIGNED = {Kind.CHAR, Kind.ENUMERATION, Kind.UNSIGNED}


def copy_record(context: Context, target: Place, source: Place, at: int) -> CopyRecord:
    if not _is_copied(context, target.type, source.type, set(), set()):
        types = f"{called(source.type, context)} to {called(target.type, context)}"
        raise context.wrong_type(at, f"cannot copy {types}", "records are copied between equal types only")
    return CopyRecord(at, None, target, source)


def assign_record(context: Context, target: Place, source: Place, at: int) -> Expression:
    """An assignment of records. If finding the target may change the source, a hidden variable keeps its value."""
    copy = copy_record(context, target, source, at)
    changes = (node.place for node in walk(target) if isinstance(node, Assign | CompoundAssign | CopyRecord))
    if is_of_input(source) or not any(_may_overlap(place, source) for place in changes):
        return copy
    kept = context.hidden("assigned", source.type, at)
    return Sequence(at, None, (replace(copy, place=kept),), replace(copy, source=kept))


def _may_overlap(one: Place, other: Place) -> bool:
    first, second = root(one), root(other)
    return isinstance(first, Target) or isinstance(second, Target) or place_text(first) == place_text(second)


def _is_copied(context: Context, left: ValueType, right: ValueType, met: _Pairs, same: _Pairs) -> bool:
    """Whether values can be copied. Their types must be equal, except that an unsigned number of the same size may
    match a character or an enumeration, as it does for readers. Pointer targets are shared, so their types must be the
    same. `met` and `same` are the pairs of structures that need not be compared again, in place and as targets."""
    match left, right:
        case (Ref(), Ref()):
            if left == right or (left.name, right.name) in met:
                return True
            met.add((left.name, right.name))
            left_fields, right_fields = (context.structs[name].fields for name in (left.name, right.name))
            return [f.name for f in left_fields] == [f.name for f in right_fields] and all(
                _is_copied(context, a.type, b.type, met, same) for a, b in zip(left_fields, right_fields, strict=True)
            )
        case (Array(), Array()):
            return left.dims == right.dims and _is_copied(context, left.element, right.element, met, same)
        case (Basic(), Basic()) if left != right:
            return left.size == right.size and {left.kind, right.kind} <= _UNSIGNED
    return _same_shape(context, left, right, same)


def _same_shape(context: Context, left: ValueType, right: ValueType, assumed: _Pairs) -> bool:
    match left, right:
        case (Ref(), Ref()):
            pair = left.name, right.name
            if left == right or pair in assumed:
                return True
            assumed.add(pair)
            left_fields, right_fields = (context.structs[name].fields for name in pair)
            return [f.name for f in left_fields] == [f.name for f in right_fields] and all(
                _same_shape(context, a.type, b.type, assumed) for a, b in zip(left_fields, right_fields, strict=True)
            )
        case (Array(), Array()):
            return left.dims == right.dims and _same_shape(context, left.element, right.element, assumed)
        case (Pointer(), Pointer()):
            return _same_shape(context, left.target, right.target, assumed)
    return left == right
