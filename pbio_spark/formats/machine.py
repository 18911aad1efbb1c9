"""The machine types that records can be laid out for."""

from __future__ import annotations

import struct
import sys
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Literal

from ecode.support.suggest import suggest_spelling
from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import install_hint
from pbio_spark.formats.c_parser.targets import AVR, XTENSA, describe_target, target_flags

ByteOrder = Literal["little", "big"]
_TARGET_HINT = f"or a target of clang, such as mips-linux-gnu, after {install_hint('c')}"


@dataclass(frozen=True, slots=True)
class Machine:
    """The properties that determine a C compiler's memory layout; sizes in bytes.

    `flags` make clang lay out the structs of a header as the machine's usual compiler does.
    """

    byte_order: ByteOrder
    pointer_size: int
    max_alignment: int = 16
    flags: tuple[str, ...] = field(default=(), compare=False, repr=False)

    @property
    def float_format(self) -> int:
        """The code of the machine's IEEE floats in a body (spec/ffs.md 5.6)."""
        return 1 if self.byte_order == "big" else 2


MACHINES: dict[str, Machine] = {
    "native": Machine(sys.byteorder, struct.calcsize("P"), 16 if struct.calcsize("@iq") == 16 else 4),
    "le64": Machine("little", 8),
    "be64": Machine("big", 8),
    "le32": Machine("little", 4, max_alignment=4),
    "be32": Machine("big", 4),
    "x86-64": Machine("little", 8, flags=("--target=x86_64-linux-gnu",)),
    "aarch64": Machine("little", 8, flags=("--target=aarch64-linux-gnu",)),
    "i386": Machine("little", 4, max_alignment=4, flags=("--target=i386-linux-gnu",)),
    "arm": Machine("little", 4, flags=("--target=armv7-linux-gnueabihf",)),
    "ppc64": Machine("big", 8, flags=("--target=powerpc64-linux-gnu",)),
    "s390x": Machine("big", 8, flags=("--target=s390x-linux-gnu",)),
    "sparc": Machine("big", 4, flags=("--target=sparc-linux-gnu",)),
    "cortex-m": Machine("little", 4, flags=("--target=thumbv7em-none-eabi", "-fshort-enums")),
    "riscv32": Machine("little", 4, flags=("--target=riscv32-none-elf",)),
    "win64": Machine("little", 8, flags=("--target=x86_64-windows-msvc", "-fgnuc-version=0")),
    "win32": Machine("little", 4, flags=target_flags("i686-windows-msvc")),
    "esp32": Machine("little", 4, flags=XTENSA),
    "avr": Machine("little", 4, max_alignment=1, flags=AVR),
}
"""Machines by name. `le32` is 32-bit x86, which aligns nothing beyond 4 bytes, unlike 32-bit ARM and SPARC.
`cortex-m` has the small enums of arm-none-eabi-gcc; with `-fno-short-enums`, it is `arm`. No format has pointers of
2 bytes, so those of `avr` take 4."""


def machine_named(name: str | Machine) -> Machine:
    """The machine of that name, or of a target as clang names it; or itself. Raises PBIO_UNKNOWN_MACHINE."""
    if isinstance(name, Machine):
        return name
    machine = (MACHINES.get(name) or _target_to_machine(name)) if isinstance(name, str) else None
    if machine is None:
        hint = suggest_spelling(str(name), MACHINES) or f"one of {', '.join(MACHINES)}; {_TARGET_HINT}"
        raise PbioError("PBIO_UNKNOWN_MACHINE", f"unknown machine {name!r}", hint=hint)
    return machine


@lru_cache(64)
def _target_to_machine(triple: str) -> Machine | None:
    try:
        target = describe_target(triple)
    except PbioError:  # libclang is not installed
        return None
    if target is None:
        return None
    is_big, pointer_size, alignment = target
    order: ByteOrder = "big" if is_big else "little"
    return Machine(order, 8 if pointer_size >= 8 else 4, 16 if alignment >= 8 else alignment, target_flags(triple))


def compiler_flags(machine: Machine) -> tuple[str, ...]:
    """The flags of clang for a machine: its own, none for this one, or those of the first one like it.

    Raises PBIO_UNKNOWN_MACHINE.

    >>> compiler_flags(MACHINES["be32"])
    ('--target=sparc-linux-gnu',)
    """
    if machine.flags or machine is MACHINES["native"]:
        return machine.flags
    for known in MACHINES.values():
        if known.flags and known == machine:
            return known.flags
    raise PbioError("PBIO_UNKNOWN_MACHINE", f"no compiler is known for {machine}", hint=f"one of {', '.join(MACHINES)}")
