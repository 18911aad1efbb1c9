"""The templates of the C++ library that members, their sizes and assertions about them use.

Where libraries differ, each target gets its usual one: Microsoft's, LLVM's for Apple, Android and FreeBSD, or gcc's.
"""

from __future__ import annotations

import re

_UNARY_TRAITS = """abstract aggregate arithmetic array class const destructible empty enum final floating_point function
fundamental integral lvalue_reference member_function_pointer member_object_pointer member_pointer object pod pointer
polymorphic reference rvalue_reference scalar signed standard_layout trivial trivially_copyable trivially_destructible
union unsigned void volatile"""
_BINARY_TRAITS = "assignable base_of convertible same"
_TRANSFORMATIONS = """add_lvalue_reference add_pointer add_rvalue_reference decay make_signed make_unsigned
remove_all_extents remove_const remove_cv remove_cvref remove_extent remove_pointer remove_volatile underlying_type"""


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
    using type = integral_constant; using value_type = T;
    static constexpr T value = v;
    constexpr operator T() const { return v; }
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
template <class...> using void_t = void;
template <class T> T &&declval() noexcept;
template <class T> struct remove_reference { using type = __remove_reference_t(T); };
template <class T> using remove_reference_t = __remove_reference_t(T);
""" + "".join(
    (
        *(_trait(f"is_{name}", "class T", f"__is_{name}(T)") for name in _UNARY_TRAITS.split()),
        *(_trait(f"is_{name}", "class T, class U", f"__is_{name}(T, U)") for name in _BINARY_TRAITS.split()),
        _trait("is_constructible", "class T, class... Arguments", "__is_constructible(T, Arguments...)"),
        _trait("is_default_constructible", "class T", "__is_constructible(T)"),
        _trait("conjunction", "class... T", "(bool(T::value) && ...)"),
        _trait("disjunction", "class... T", "(bool(T::value) || ...)"),
        _trait("negation", "class T", "!T::value"),
        *map(_transformation, _TRANSFORMATIONS.split()),
    )
)

_LIMITS = """
template <class T> struct numeric_limits;
template <class T> requires (__is_integral(T) && !__is_same(T, bool)) struct numeric_limits<T> {
    static constexpr bool is_signed = __is_signed(T);
    static constexpr int digits = 8 * sizeof(T) - is_signed;
    static constexpr T max() { return ((T(1) << (digits - 1)) - 1) * 2 + 1; }
    static constexpr T min() { return is_signed ? -max() - 1 : 0; }
    static constexpr T lowest() { return min(); }
};
template <class T> requires (__is_same(T, float) || __is_same(T, double)) struct numeric_limits<T> {
    static constexpr T max() { return sizeof(T) == 4 ? __FLT_MAX__ : __DBL_MAX__; }
    static constexpr T lowest() { return -max(); }
    static constexpr T infinity() { return __builtin_inf(); }
    static constexpr T quiet_NaN() { return __builtin_nan(""); }
};
"""

_ALGORITHM = """
template <class T> constexpr T min(T a, T b) { return b < a ? b : a; }
template <class T> constexpr T max(T a, T b) { return a < b ? b : a; }
"""

_STRING_VIEW = """
class string_view {
    size_t length = 0; const char *text = nullptr;
public:
    constexpr string_view() = default;
    constexpr string_view(const char *letters) : text(letters) {}
};
"""

_ARRAY = """
template <class T, size_t N> struct array {
    T elements[N];
    constexpr size_t size() const { return N; }
};
"""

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
    constexpr explicit duration(Rep count) : ticks(count) {}
    template <class R, class P> duration(const duration<R, P> &);
    constexpr Rep count() const { return ticks; }
    static constexpr duration zero() { return duration(0); }
    static constexpr duration max() { return duration(numeric_limits<Rep>::max()); }
};
template <class Clock, class Duration = typename Clock::duration> class time_point {
    Duration since_epoch;
public:
    using clock = Clock; using duration = Duration; using rep = typename Duration::rep;
    constexpr explicit time_point(Duration since) : since_epoch(since) {}
    constexpr time_point() : since_epoch() {}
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
    """Make a header of declarations. The user's macros, such as `max` or `N`, are suspended inside it."""
    includes = "".join(f"#include <{name}>\n" for name in ("cstddef", "cstdint", *headers))
    names = sorted(set(re.findall(r"\b[A-Za-z]\w*", text)) - {"defined"})
    suspend = "".join(f'#pragma push_macro("{name}")\n#undef {name}\n' for name in names)
    restore = "".join(f'#pragma pop_macro("{name}")\n' for name in names)
    return f"{includes}{suspend}namespace std {{\n{text}\n}}\n{restore}"


CPP_HEADERS = {
    "type_traits": _in_std(_TYPE_TRAITS),
    "limits": _in_std(_LIMITS, "type_traits"),
    "algorithm": _in_std(_ALGORITHM, "limits"),
    "array": _in_std(_ARRAY, "limits"),
    "ratio": _in_std(_RATIO, "limits"),
    "chrono": _in_std(_CHRONO, "ratio"),
    "string_view": _in_std(_STRING_VIEW, "limits"),
    # The sizes of these depend on the library. They stay incomplete, so that they serve functions, but no member.
    "functional": _in_std("template <class T> struct hash;", "limits"),
    "optional": _in_std("template <class T> class optional;", "limits"),
    "string": _in_std("class string;", "string_view"),
    "vector": _in_std("template <class T, class... Allocator> class vector;", "limits"),
}
"""The text of each, by the name that `#include` gives."""
