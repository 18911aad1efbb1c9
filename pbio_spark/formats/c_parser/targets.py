"""The flags of clang for a target, and what clang knows of one."""

from __future__ import annotations

import re

from pbio_spark.formats.c_parser.declarations import CSource, Declared

AVR = ("--target=avr", "-fpack-struct=1", "-Xclang", "-fno-bitfield-type-align")
"""Unlike clang, avr-gcc aligns no `short`, and lets a bit field cross any byte."""
XTENSA = (
    *("--target=mipsel-none-elf", "-funsigned-char", "-fshort-wchar", "-U__mips__", "-U__mips", "-Umips", "-U_mips"),
    *("-UMIPSEL", "-U_MIPSEL", "-U__MIPSEL", "-U__MIPSEL__", "-D__XTENSA__", "-D__xtensa__", "-D__XTENSA_EL__"),
)
"""libclang 18 lacks this target. With these flags, MIPS has its sizes, alignments and bit fields."""

_TRIPLE = re.compile(r"[a-z]\w*(\.\w+)*(-[\w.]+){0,4}", re.ASCII)
_NO_SYSTEM = re.compile(r"none|unknown|pc|elf|eabi(hf)?|esp\w*|wasi\w*|emscripten|atmel|ibm|ti")
_PROBE = """struct target {
    char pointer[sizeof(void *)], alignment[_Alignof(long long)];
    char is_big[__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__];
#if defined __unix__ || defined __linux__ || defined __APPLE__ || defined _WIN32 || defined _AIX || defined __rtems__
    char has_system;
#endif
};"""


def target_flags(triple: str) -> tuple[str, ...]:
    """The flags with which a header sees the usual compiler of a target.

    >>> target_flags("i686-windows-msvc")
    ('--target=i686-windows-msvc', '-fgnuc-version=0')
    """
    stand_in = {"avr": AVR, "xtensa": XTENSA}.get(triple.partition("-")[0])
    is_microsoft = re.search("windows|win32", triple) and not re.search("gnu|cygnus", triple)
    return stand_in or (f"--target={triple}", *(["-fgnuc-version=0"] if is_microsoft else []))


def describe_target(triple: str) -> tuple[bool, int, int] | None:
    """Whether a target is big-endian, the size of its pointers and the alignment of its `long long`; None if clang
    does not know it. Clang would take a misspelled system for none at all.

    Raises PBIO_MISSING_EXTRA.
    """
    from pbio_spark.formats.c_parser.process import parse_header

    if not _TRIPLE.fullmatch(triple):
        return None
    probe = parse_header(CSource(_PROBE, triple, target=target_flags(triple))).default
    if not isinstance(probe, Declared):
        return None
    sizes = {member.name: member.type.size for member in probe.record.fields}
    if "has_system" not in sizes and not all(map(_NO_SYSTEM.fullmatch, triple.split("-")[1:])):
        return None
    return bool(sizes["is_big"]), sizes["pointer"], sizes["alignment"]


def linux_flags(flags: tuple[str, ...]) -> tuple[str, ...] | None:
    """The flags for Linux on a 64-bit processor that is named without a system; None for any other target.

    >>> linux_flags(target_flags("riscv64")), linux_flags(target_flags("riscv64-none-elf"))
    (('--target=riscv64-linux-gnu',), None)
    """
    is_bare = len(flags) == 1 and re.fullmatch(r"--target=\w*64\w*", flags[0])
    return (f"{flags[0]}-linux-gnu",) if is_bare else None
