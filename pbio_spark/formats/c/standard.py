"""The headers of the C library, as far as layouts need them: types and limits, from the compiler's own macros.

The headers of the machine that runs the query describe another machine, if they exist at all.
"""

from __future__ import annotations

_WIDTHS = (8, 16, 32, 64)


def _each(line: str) -> str:
    return "".join(line.replace("@", str(bits)) + "\n" for bits in _WIDTHS)


_STDINT = (
    _each("typedef __INT@_TYPE__ int@_t, int_least@_t; typedef __UINT@_TYPE__ uint@_t, uint_least@_t;")
    + _each("#define INT@_MAX __INT@_MAX__\n#define INT@_MIN (-INT@_MAX - 1)\n#define UINT@_MAX __UINT@_MAX__")
    + _each("#define INT@_C(n) (n + 0 * INT@_MAX)\n#define UINT@_C(n) (n + 0 * UINT@_MAX)")
    + """
#if defined __linux__ || defined _WIN32
typedef signed char int_fast8_t; typedef unsigned char uint_fast8_t;
#else
typedef int int_fast8_t; typedef unsigned uint_fast8_t;
#endif
#ifdef __linux__
typedef long int_fast16_t, int_fast32_t; typedef unsigned long uint_fast16_t, uint_fast32_t;
#else
typedef int int_fast16_t, int_fast32_t; typedef unsigned uint_fast16_t, uint_fast32_t;
#endif
typedef int64_t int_fast64_t, intmax_t; typedef uint64_t uint_fast64_t, uintmax_t;
typedef __INTPTR_TYPE__ intptr_t; typedef __UINTPTR_TYPE__ uintptr_t;
#define SIZE_MAX __SIZE_MAX__
"""
)

_STDDEF = """
typedef __SIZE_TYPE__ size_t; typedef __PTRDIFF_TYPE__ ptrdiff_t; typedef __WCHAR_TYPE__ wchar_t;
#define NULL ((void *)0)
#define offsetof(type, member) __builtin_offsetof(type, member)
"""

_LIMITS = """
#define CHAR_BIT 8
#define SCHAR_MAX 127
#define SCHAR_MIN (-128)
#define UCHAR_MAX 255
#define SHRT_MAX 32767
#define SHRT_MIN (-32768)
#define USHRT_MAX 65535
#define INT_MAX __INT_MAX__
#define INT_MIN (-INT_MAX - 1)
#define UINT_MAX (2U * INT_MAX + 1)
#define LONG_MAX __LONG_MAX__
#define LONG_MIN (-LONG_MAX - 1)
#define ULONG_MAX (2UL * LONG_MAX + 1)
#define LLONG_MAX __LONG_LONG_MAX__
#define LLONG_MIN (-LLONG_MAX - 1)
#define ULLONG_MAX (2ULL * LLONG_MAX + 1)
#ifdef __linux__
#define NAME_MAX 255
#define PATH_MAX 4096
#endif
"""

_TIME = """
#include <stddef.h>
#ifdef __linux__
typedef long time_t;
#else
typedef long long time_t;
#endif
struct timespec { time_t tv_sec; long tv_nsec; };
struct tm {
    int tm_sec, tm_min, tm_hour, tm_mday, tm_mon, tm_year, tm_wday, tm_yday, tm_isdst;
#ifdef __linux__
    long tm_gmtoff; const char *tm_zone;
#endif
};
#ifdef __linux__
typedef long clock_t;
#endif
"""

_TYPES = """
#include <stdint.h>
#include <time.h>
typedef __PTRDIFF_TYPE__ ssize_t; typedef int pid_t;
typedef unsigned char u_char; typedef unsigned short u_short; typedef unsigned u_int; typedef unsigned long u_long;
#ifdef __linux__
typedef unsigned uid_t, gid_t, mode_t, useconds_t; typedef long suseconds_t;
#if defined __LP64__ || _FILE_OFFSET_BITS == 64
typedef int64_t off_t;
#else
typedef long off_t;
#endif
#endif
""" + _each("typedef uint@_t u_int@_t;")

_VENDORS = "".join(
    f"#ifndef {macro.partition('(')[0]}\n#define {macro} {value}\n#endif\n"
    for macro, value in {
        **dict.fromkeys(("__I", "__O", "__IO", "__IM", "__OM", "__IOM"), "volatile"),
        **dict.fromkeys(("__packed", "__PACKED"), "__attribute__((packed))"),
        **dict.fromkeys(("__aligned(n)", "__ALIGNED(n)"), "__attribute__((aligned(n)))"),
        "__PACKED_STRUCT": "struct __attribute__((packed))",
        "__PACKED_UNION": "union __attribute__((packed))",
        "__STATIC_INLINE": "static inline",
    }.items()
)
"""Macros that mean the same in CMSIS, newlib, Zephyr and Linux."""
VENDOR_PACKING = ("__packed", "__PACKED")

_SIZE_T = "#include <stddef.h>\n"

_HEADERS = {
    "stdint.h": _STDINT,
    "inttypes.h": "#include <stdint.h>\n",
    "stddef.h": _STDDEF,
    "limits.h": _LIMITS,
    "stdbool.h": "#define bool _Bool\n#define true 1\n#define false 0\n",
    "stdalign.h": "#define alignas _Alignas\n#define alignof _Alignof\n",
    "stdnoreturn.h": "#define noreturn _Noreturn\n",
    "assert.h": "#define static_assert _Static_assert\n",
    "stdarg.h": "typedef __builtin_va_list va_list;\n",
    "stdio.h": _SIZE_T + "typedef struct _FILE FILE;\n",
    "time.h": _TIME,
    "sys/time.h": "#include <sys/types.h>\nstruct timeval { time_t tv_sec; long tv_usec; };\n",
    "sys/types.h": _TYPES,
    "unistd.h": "#include <sys/types.h>\n",
    "linux/types.h": "#include <stdint.h>\n" + _each("typedef int@_t __s@; typedef uint@_t __u@;"),
    "sys/cdefs.h": _VENDORS,
    **dict.fromkeys(("netinet/in.h", "arpa/inet.h", "sys/socket.h", "sys/stat.h"), "#include <sys/types.h>\n"),
    **dict.fromkeys(("pthread.h", "semaphore.h", "setjmp.h", "stdatomic.h", "termios.h", "threads.h"), _SIZE_T),
    **dict.fromkeys(("stdlib.h", "string.h", "strings.h", "wchar.h"), _SIZE_T),
    **dict.fromkeys(("ctype.h", "errno.h", "fcntl.h", "float.h", "math.h", "signal.h"), ""),
}

STANDARD_HEADERS = {name: f"#pragma once\n{text}" for name, text in _HEADERS.items()}
"""The text of each, by the name that `#include` gives."""

IMPLIED = ("stdint.h", "stddef.h", "stdbool.h", "assert.h", "sys/cdefs.h")
"""Those that a header may rely on without including them."""
