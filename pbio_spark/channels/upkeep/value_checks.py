"""`may_refuse_values`: whether an evolution must read the kept events of a format, to know that all of them convert.

A converter without E-code only copies and scales stored fields, which cannot trap. It refuses an event only by a check:
that a number fits its column, that characters are text, or that an element is not null. Those checks that the format's
own type has too say nothing about the new type. So these are some answers:

    a field gets another name                       no
    a float64 in km becomes one in m                no; only its readers refuse a value such as 1e306
    an int32 becomes an int64                       no
    an int64 becomes an int32                       yes
    `upgrade={"rate": "n / seconds"}`               yes, as whenever E-code runs
    any change of a type with a named enumeration   yes, since an old event may have a number without a name
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

import pyarrow as pa

from ecode.types import FLOAT32
from morph import Rejection
from morph.linear import list_overflows
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import Absent, Converter, Deref, Items, Masked, Node, Scalar, Structure, format_to_plan
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.schema import record_to_arrow

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter

_Place = tuple[object, ...]
"""The offsets of the arrays and pointers that lead to a value. Unlike its path, they stay the same in a rename."""


class _Check(NamedTuple):
    """Two checks are equal if they test the same bytes in the same way."""

    place: _Place
    what: object


def may_refuse_values(converter: AnyConverter | Rejection) -> bool:
    """Whether a converter may refuse an event that its publisher has accepted."""
    if isinstance(converter, Rejection):
        return False  # its events are left out, whatever their values
    if not isinstance(converter, Converter):
        return True
    checks = set(_list_checks_of_fields(converter.plan.schema, converter.plan.nodes, ()))
    if not checks:
        return False
    if any(isinstance(check.what, Scalar) and check.what.symbols for check in checks):
        return True
    try:
        own = format_to_plan(converter.format, ColumnSpec(record_to_arrow(converter.format.record)))
    except PbioError:  # some field of the format has no column
        return True
    return not checks.issubset(_list_checks_of_fields(own.schema, own.nodes, ()))


def _list_checks_of_fields(fields: Iterable[pa.Field], nodes: Iterable[Node], place: _Place) -> Iterator[_Check]:
    for field, node in zip(fields, nodes, strict=True):
        if not field.nullable and not isinstance(node, Scalar | Structure):
            yield _Check(place, ("not null", field.name, type(node)))
        yield from _list_checks(node, place)


def _list_checks(node: Node, place: _Place) -> Iterator[_Check]:
    match node:
        case Absent():
            pass
        case Scalar():
            if node.conversion.is_checked or node.bounds or FLOAT32 in list_overflows(node.operations):
                yield _Check(place, replace(node, number=0))
        case Structure():
            yield from _list_checks_of_fields(node.type, node.nodes, place)
        case Masked():
            yield from _list_checks(node.node, place)
        case Deref():
            yield from _list_checks(node.target, (*place, node.slot))
        case Items() if pa.types.is_map(node.type):
            yield from _list_checks(node.item, (*place, node.place))
        case Items():
            element = _find_element(node)
            if node.marks is not None and not element.nullable:
                yield _Check(place, ("no null elements", node.place))
            yield from _list_checks_of_fields([element], [node.item], (*place, node.place))
        case _:  # a string, or an array of characters
            yield _Check(place, replace(node, number=0))


def _find_element(array: Items) -> pa.Field:
    element = array.type.value_field
    for _ in array.extents[1:]:
        element = element.type.value_field
    return element
