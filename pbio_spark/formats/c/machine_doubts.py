"""The doubts about a struct whose values depend on more than the option `machine` has said."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from ecode.support.remedies import Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.c.header import CHeader, CStruct, PlainChar
from pbio_spark.formats.c.structs import header_to_struct
from pbio_spark.formats.c_parser.targets import linux_flags


def find_char_doubts(struct: CStruct, expressions: str) -> Iterator[Doubt]:
    """The doubts about numbers of type `char` whose bytes no read looks at (see `char_check`).

    Args:
        expressions: those that find the records. A member in them concerns all columns.
    """
    for char in struct.plain_chars:
        if re.search(rf"\b{re.escape(char.path)}\b", expressions):
            yield replace(PlainChar(char.path, None).to_doubt(struct.name), column="")
        elif char.offset is None:
            yield char.to_doubt(struct.name)


def find_system_doubts(struct: CStruct, header: CHeader) -> Iterator[Doubt]:
    """A doubt if the machine is only a processor, such as `riscv64`, and Linux would lay the struct out otherwise."""
    linux = linux_flags(header.machine.flags)
    if linux is None:
        return
    header = replace(header, struct=struct.name, has_length=True)
    try:
        as_read = header_to_struct(header)
        on_linux = header_to_struct(replace(header, machine=replace(header.machine, flags=linux)))
    except PbioError:  # the header is not for Linux
        return
    if (as_read.format, as_read.unpacking) != (on_linux.format, on_linux.unpacking):
        processor = header.machine.flags[0].removeprefix("--target=")
        reason = f"{struct.name} is read as without an operating system, and has another layout on Linux"
        yield Doubt(
            DoubtKind.UNNAMED_MACHINE,
            reason,
            Remedy("give {machine}={}-linux-gnu or {machine}={}-none-elf", processor, processor),
        )
