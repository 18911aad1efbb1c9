"""Lists which bytes of a C struct hold what, so that the bytes of a log can be compared with the struct.

`struct s { int time; short volts[4]; }` has two spans: one element of 4 bytes at 0, and four of 2 bytes at 4.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pbio_spark.formats.c_parser.declarations import CRecord

_FLOATS = ("FLOAT", "DOUBLE", "LONGDOUBLE")


class MemberSpan(NamedTuple):
    """A number, or an array of some `elements`, at an offset. `size` is that of one element."""

    offset: int
    size: int
    elements: int = 1
    is_float: bool = False


def list_spans(declared: CRecord, base: int = 0) -> Iterator[MemberSpan]:
    """Yield the spans of a struct in their order; padding has none. A union counts as an array of bytes.

    Args:
        base: the offset of the struct in its record.
    """
    if declared.is_union:
        yield MemberSpan(base, 1, declared.size)
        return
    for field in declared.fields:
        offset, element, count = base + field.bit // 8, field.type, 1
        while element.element is not None and element.kind != "ENUM":
            count *= element.count
            element = element.element
        if field.width:
            end = base + (field.bit + field.width + 7) // 8
            yield from (MemberSpan(place, 1) for place in range(offset, end))
        elif element.record is not None and count == 1:
            yield from list_spans(element.record, offset)
        elif count and element.size > 0:
            yield MemberSpan(offset, element.size, count, element.kind in _FLOATS)
