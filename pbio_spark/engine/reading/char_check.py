"""Looks for a byte above 127 in the plain `char`s of C structs that are read without `machine`.

Such a byte is negative on x86 and positive on ARM Linux. All others mean the same everywhere, and so need no `machine`.
"""

from __future__ import annotations

import pyarrow as pa

from ecode.native.table import address_of
from pbio_spark.base.doubts import report_doubt
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.walking.raw_short import Bytes, Int64s
from pbio_spark.formats.c.header import CStruct

_LARGEST_ON_ALL_MACHINES = 127


def check_chars(plan: ReadPlan, struct: CStruct, data: Bytes, starts: Int64s, ends: Int64s, file: str) -> None:
    """Report PBIO_AMBIGUOUS_MACHINE for the records between some addresses in `data`, before they are decoded."""
    for char in struct.plain_chars:
        if char.offset is not None and may_reach(plan, char.path, plan.selection.schema):
            addresses = starts + char.offset
            values = data[addresses[addresses < ends] - address_of(data)]  # A short record may lack the member.
            if values.max(initial=0) > _LARGEST_ON_ALL_MACHINES:
                report_doubt(char.to_doubt(struct.name), plan.strict, place=file, reported=plan.reported)


def may_reach(plan: ReadPlan, member: str, needed: pa.Schema) -> bool:
    """Return True if the member of a struct at a path can have an effect on the needed columns."""
    request, wording = plan.selection.request, plan.wording
    has_programs = request is not None and bool(request.filter or request.transform)
    if has_programs or wording.transforms or wording.has_types or plan.selection.aliases:
        return True
    return member.partition(".")[0].lower() in (name.lower() for name in needed.names)
