"""The templates of the C++ library that members, their sizes and assertions about them use.

Where libraries differ, each target gets its usual one: Microsoft's, LLVM's for Apple, Android and FreeBSD, or gcc's.
"""

from __future__ import annotations

_UNARY_TRAITS = """abstract aggregate arithmetic array class const empty enum final floating_point fundamental integral
pod pointer polymorphic scalar signed standard_layout trivial trivially_copyable trivially_destructible union unsigned
void"""
_BINARY_TRAITS = "base_of convertible same"
_TRANSFORMATIONS = "decay make_signed make_unsigned remove_const remove_cv remove_extent underlying_type"


def _trait(name: str, parameters: str, expression: str) -> str:
    """Define `name<T>::value` and `name_v<T>`."""
    return (
        f"template <{parameters}> struct {name} : bool_constant<{expression}> {{}};\n"
        f"template <{parameters}> constexpr bool {name}_v = {expression};\n"
    )


def _transformation(name: str) -> str:
    """Define `name<T>::type` and `name_t<T>`."""
    return (
        f"template <class T> struct {name} {{ using type = __{name}(T); }};\n"
        f"template <class T> using {name}_t = __{name}(T);\n"
    )


_TYPE_TRAITS = """
template <class T, T v> struct integral_constant {
    static constexpr T value = v;
};
template <bool v> using bool_constant = integral_constant<bool, v>;
using true_type = bool_constant<true>;
using false_type = bool_constant<false>;
template <bool, class T = void> struct enable_if {};
template <class T> struct enable_if<true, T> { using type = T; };
template <bool v, class T = void> using enable_if_t = typename enable_if<v, T>::type;
template <bool, class T, class F> struct conditional { using type = F; };
template <class T, class F> struct conditional<true, T, F> { using type = T; };
template <bool v, class T, class F> using conditional_t = typename conditional<v, T, F>::type;
""" + "".join(
    (
        *(_trait(f"is_{name}", "class T", f"__is_{name}(T)") for name in _UNARY_TRAITS.split()),
        *(_trait(f"is_{name}", "class T, class U", f"__is_{name}(T, U)") for name in _BINARY_TRAITS.split()),
        *map(_transformation, _TRANSFORMATIONS.split()),
    )
)

_RATIO = """
template <intmax_t N, intmax_t D = 1> struct ratio {};
using pico = ratio<1, 1000000000000>; using nano = ratio<1, 1000000000>; using micro = ratio<1, 1000000>;
using milli = ratio<1, 1000>; using centi = ratio<1, 100>; using deci = ratio<1, 10>;
using deca = ratio<10>; using hecto = ratio<100>; using kilo = ratio<1000>; using mega = ratio<1000000>;
"""

_CHRONO = """
namespace chrono {
template <class Rep, class Period = ratio<1>> class duration {
    Rep ticks;
public:
    using rep = Rep; using period = Period;
    duration() = default;
    template <class T> constexpr explicit duration(const T &);
};
template <class Clock, class Duration = typename Clock::duration> class time_point {
    Duration since_epoch;
public:
    using clock = Clock; using duration = Duration; using rep = typename Duration::rep;
    constexpr time_point();
};
using nanoseconds = duration<int64_t, nano>; using microseconds = duration<int64_t, micro>;
using milliseconds = duration<int64_t, milli>; using seconds = duration<int64_t>;
#if defined _MSC_VER
using __minute_count = int; using __day_count = int; using __system_tick = duration<int64_t, ratio<1, 10000000>>;
#elif defined __APPLE__ || defined __ANDROID__ || defined __FreeBSD__
using __minute_count = long; using __day_count = int; using __system_tick = microseconds;
#else
using __minute_count = int64_t; using __day_count = int64_t; using __system_tick = nanoseconds;
#endif
using minutes = duration<__minute_count, ratio<60>>; using hours = duration<__minute_count, ratio<3600>>;
using days = duration<__day_count, ratio<86400>>; using weeks = duration<__day_count, ratio<604800>>;
template <class Clock, class Tick> struct __clock {
    using duration = Tick; using rep = typename Tick::rep; using time_point = chrono::time_point<Clock, Tick>;
};
struct system_clock : __clock<system_clock, __system_tick> {};
struct steady_clock : __clock<steady_clock, nanoseconds> {};
using high_resolution_clock = steady_clock;
template <class Duration> using sys_time = time_point<system_clock, Duration>;
using sys_seconds = sys_time<seconds>; using sys_days = sys_time<days>;
}
"""


def _in_std(text: str, *headers: str) -> str:
    includes = "".join(f"#include <{name}>\n" for name in ("cstddef", "cstdint", *headers))
    return f"{includes}namespace std {{\n{text}}}\n"


CPP_HEADERS = {
    "array": _in_std("template <class T, size_t N> struct array { T elements[N]; };", "type_traits"),
    "chrono": _in_std(_CHRONO, "ratio", "type_traits"),
    "ratio": _in_std(_RATIO),
    "type_traits": _in_std(_TYPE_TRAITS),
}
"""The text of each, by the name that `#include` gives."""
