"""The headers of the C and C++ libraries, as far as layouts need them: types and limits, from the compiler's macros.

They serve other machines than the one that runs the query, and that one too if it has no headers.
"""

from __future__ import annotations

from pbio_spark.formats.c_parser.standard_cpp import CPP_HEADERS

_WIDTHS = (8, 16, 32, 64)


def _each(line: str) -> str:
    return "".join(line.replace("@", str(bits)) + "\n" for bits in _WIDTHS)


_GCC = """
#ifndef __cplusplus
#if defined __linux__ && __GNUC__
#define _Float32 float
#define _Float64 double
#define _Float32x double
#define _Float64x long double
#ifdef __SIZEOF_FLOAT128__
#define _Float128 __float128
#else
#define _Float128 long double
#endif
#endif
#endif
"""
"""The types that gcc has and clang lacks."""

_FEATURES = """
#ifdef __linux__
#define __WORDSIZE (8 * __SIZEOF_LONG__)
#endif
"""

_ENDIAN = "".join(
    f"#define {prefix}LITTLE_ENDIAN 1234\n#define {prefix}BIG_ENDIAN 4321\n#define {prefix}PDP_ENDIAN 3412\n"
    f"#define {prefix}BYTE_ORDER __BYTE_ORDER__\n"
    for prefix in ("", "__")
)
_BSD_ENDIAN = "#include <endian.h>\n" + "".join(
    f"#define _{name} {name}\n" for name in ("LITTLE_ENDIAN", "BIG_ENDIAN", "BYTE_ORDER")
)
_WITH_ENDIAN = "#if defined __linux__ || defined __APPLE__\n#include <endian.h>\n#endif\n"
_BYTEORDER = """
#include <linux/types.h>
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
#define __BIG_ENDIAN 4321
#define __BIG_ENDIAN_BITFIELD
#else
#define __LITTLE_ENDIAN 1234
#define __LITTLE_ENDIAN_BITFIELD
#endif
"""

_STDINT = (
    "#include <features.h>\n"
    + _each("typedef __INT@_TYPE__ int@_t, int_least@_t; typedef __UINT@_TYPE__ uint@_t, uint_least@_t;")
    + _each("#define INT@_MAX __INT@_MAX__\n#define INT@_MIN (-INT@_MAX - 1)\n#define UINT@_MAX __UINT@_MAX__")
    + _each("#define INT@_C(n) (n + 0 * INT@_MAX)\n#define UINT@_C(n) (n + 0 * UINT@_MAX)")
    + """
#if defined __linux__ || defined _WIN32 || defined __APPLE__ || defined __AVR__
typedef signed char int_fast8_t; typedef unsigned char uint_fast8_t;
#else
typedef int int_fast8_t; typedef unsigned uint_fast8_t;
#endif
#ifdef __linux__
typedef long int_fast16_t, int_fast32_t; typedef unsigned long uint_fast16_t, uint_fast32_t;
#elif __SIZEOF_INT__ == 2 || defined __APPLE__
typedef int16_t int_fast16_t; typedef int32_t int_fast32_t;
typedef uint16_t uint_fast16_t; typedef uint32_t uint_fast32_t;
#else
typedef int int_fast16_t, int_fast32_t; typedef unsigned uint_fast16_t, uint_fast32_t;
#endif
typedef int64_t int_fast64_t, intmax_t; typedef uint64_t uint_fast64_t, uintmax_t;
typedef __INTPTR_TYPE__ intptr_t; typedef __UINTPTR_TYPE__ uintptr_t;
#define INTPTR_MIN (-INTPTR_MAX - 1)
"""
    + "".join(f"#define {name}_MAX __{name}_MAX__\n" for name in ("SIZE", "PTRDIFF", "INTPTR", "UINTPTR", "INTMAX"))
    + "#define UINTMAX_MAX __UINTMAX_MAX__\n#define WCHAR_MAX __WCHAR_MAX__\n"
)

_STDDEF = """
typedef __SIZE_TYPE__ size_t; typedef __PTRDIFF_TYPE__ ptrdiff_t;
typedef struct { long long __integer; long double __float; } max_align_t;
#ifdef __cplusplus
#define NULL __null
#else
typedef __WCHAR_TYPE__ wchar_t;
#define NULL ((void *)0)
#endif
#define offsetof(type, member) __builtin_offsetof(type, member)
"""

_LIMITS = """
#include <features.h>
#ifdef __CHAR_UNSIGNED__
#define CHAR_MIN 0
#define CHAR_MAX 255
#else
#define CHAR_MIN (-128)
#define CHAR_MAX 127
#endif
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
#include <features.h>
#include <stddef.h>
#if defined __linux__ && _TIME_BITS != 64 || defined _USE_32BIT_TIME_T
typedef long time_t;
#elif defined __AVR__
typedef unsigned long time_t;
#else
typedef long long time_t;
#endif
#if _TIME_BITS != 64 || defined __LP64__
struct timespec { time_t tv_sec; long tv_nsec; };
#endif
#ifndef __AVR__
struct tm {
    int tm_sec, tm_min, tm_hour, tm_mday, tm_mon, tm_year, tm_wday, tm_yday, tm_isdst;
#ifdef __linux__
    long tm_gmtoff; const char *tm_zone;
#endif
};
#endif
#ifdef __linux__
typedef long clock_t;
#endif
"""

_TIMEVAL = """
#include <sys/types.h>
#if _TIME_BITS == 64
struct timeval { time_t tv_sec, tv_usec; };
#elif defined _WIN32
struct timeval { long tv_sec, tv_usec; };
#elif defined __APPLE__
struct timeval { time_t tv_sec; int tv_usec; };
#else
struct timeval { time_t tv_sec; long tv_usec; };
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
        **dict.fromkeys(("__counted_by(n)", "__counted_by_le(n)", "__counted_by_be(n)"), ""),
        "__STATIC_INLINE": "static inline",
        **dict.fromkeys(("__BEGIN_DECLS", "__END_DECLS"), ""),
    }.items()
)
"""Macros that mean the same in CMSIS, newlib, Zephyr and Linux."""
VENDOR_PACKING = ("__packed", "__PACKED")

_SIZE_T = "#include <features.h>\n#include <stddef.h>\n"
_FLOAT = "".join(
    f"#define {type_}_{name} __{type_}_{name}__\n"
    for type_ in ("FLT", "DBL", "LDBL")
    for name in ("MANT_DIG", "DIG", "MAX", "MIN", "EPSILON", "MAX_EXP", "MIN_EXP")
)
_LINUX_TYPES = _each("typedef int@_t __s@; typedef uint@_t __u@, __le@, __be@;")


def _in_c(text: str) -> str:
    return f"#ifndef __cplusplus\n{text}#endif\n"


def _in_std(header: str, *names: str) -> str:
    return f"#include <{header}>\nnamespace std {{ {' '.join(f'using ::{name};' for name in names)} }}\n"


_INTEGERS = _each("int@_t uint@_t int_least@_t uint_least@_t int_fast@_t uint_fast@_t").split()
_OF_C = "assert ctype errno fenv float inttypes limits locale math signal stdarg stdbool stdio stdlib string wchar"
_OF_CPP = """any atomic bit bitset charconv compare complex concepts condition_variable deque exception filesystem
format forward_list fstream future initializer_list iomanip ios iosfwd iostream istream iterator list map memory
mutex new numbers numeric ostream queue random ranges regex set shared_mutex source_location span sstream stack
stdexcept streambuf system_error thread tuple typeindex typeinfo unordered_map unordered_set utility valarray variant
version"""
"""They declare only traits and limits here: a struct that holds one of their types is no plain struct."""

IMPLIED = "<implied>"
"""What a header may rely on without including it."""

_HEADERS = {
    "<gcc>": _GCC,
    IMPLIED: "".join(f"#include <{name}.h>\n" for name in ("stdint", "stddef", "stdbool", "assert")) + _VENDORS,
    "features.h": _FEATURES,
    "stdint.h": _STDINT,
    "inttypes.h": "#include <stdint.h>\n",
    "stddef.h": _STDDEF,
    "limits.h": _LIMITS,
    "float.h": _FLOAT,
    "stdbool.h": _in_c("#define bool _Bool\n#define true 1\n#define false 0\n"),
    "stdalign.h": _in_c("#define alignas _Alignas\n#define alignof _Alignof\n"),
    "stdnoreturn.h": _in_c("#define noreturn _Noreturn\n"),
    "assert.h": _in_c("#define static_assert _Static_assert\n"),
    "stdarg.h": "typedef __builtin_va_list va_list, __gnuc_va_list;\n",
    "stdio.h": _SIZE_T + "typedef struct _FILE FILE;\n",
    "uchar.h": _SIZE_T + _in_c("typedef __CHAR16_TYPE__ char16_t; typedef __CHAR32_TYPE__ char32_t;\n"),
    "time.h": _TIME,
    "sys/time.h": _TIMEVAL,
    "sys/types.h": _WITH_ENDIAN + _TYPES,
    "endian.h": _ENDIAN,
    **dict.fromkeys(("sys/endian.h", "machine/endian.h"), _BSD_ENDIAN),
    "asm/byteorder.h": _BYTEORDER,
    **dict.fromkeys(("linux/types.h", "asm/types.h"), "#include <stdint.h>\n" + _LINUX_TYPES),
    "sys/cdefs.h": _VENDORS,
    "Arduino.h": "#include <stdint.h>\n#include <stdbool.h>\n#include <stddef.h>\n"
    "typedef uint8_t byte; typedef bool boolean;\n",
    **dict.fromkeys(
        ("unistd.h", "netinet/in.h", "arpa/inet.h", "sys/socket.h", "sys/stat.h", "sys/param.h"),
        "#include <sys/types.h>\n",
    ),
    **dict.fromkeys(("stdlib.h", "ctype.h", "pthread.h"), _SIZE_T + _WITH_ENDIAN),
    **dict.fromkeys(("semaphore.h", "setjmp.h", "stdatomic.h", "termios.h", "threads.h"), _SIZE_T),
    **dict.fromkeys(("string.h", "strings.h", "wchar.h"), _SIZE_T),
    **dict.fromkeys(("errno.h", "fcntl.h", "fenv.h", "iso646.h", "locale.h", "signal.h"), ""),
    "math.h": "#if __FLT_EVAL_METHOD__ == 2\ntypedef long double float_t, double_t;\n"
    "#else\ntypedef float float_t;\ntypedef double double_t;\n#endif\n",
    **{f"c{name}": f"#include <{name}.h>\n#include <cstddef>\n" for name in _OF_C.split()},
    **dict.fromkeys(_OF_CPP.split(), "#include <limits>\n"),
    "cinttypes": "#include <cstdint>\n",
    "cstdint": _in_std("stdint.h", *_INTEGERS, "intptr_t", "uintptr_t", "intmax_t", "uintmax_t"),
    "cstddef": _in_std("stddef.h", "size_t", "ptrdiff_t") + "namespace std { enum class byte : unsigned char {}; }\n",
    "ctime": _in_std("time.h", "time_t"),
    **CPP_HEADERS,
}

STANDARD_HEADERS = {name: f"#pragma once\n{text}" for name, text in _HEADERS.items()}
"""The text of each, by the name that `#include` gives."""
