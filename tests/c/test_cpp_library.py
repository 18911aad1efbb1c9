"""Headers that use the C++ library, with and without the option `machine`."""

import platform
import re

import pytest

import pbio_spark as pb
from tests.c.compilers import needed, run

TICKS = """#include <array>
#include <chrono>
#include <cstdint>
#include <limits>
#include <string>
#include <type_traits>
#include <version>
using namespace std::chrono_literals;
enum class Side : std::uint16_t { buy, sell };
constexpr auto timeout = 5ms;
struct Tick {
    std::chrono::system_clock::time_point time;
    std::chrono::time_point<std::chrono::steady_clock, std::chrono::microseconds> uptime;
    std::chrono::minutes age{0};
    std::array<std::chrono::duration<std::uint16_t, std::milli>, 2> delays;
    std::chrono::duration<float> lag = 1s;
    std::chrono::duration<std::uint32_t, std::ratio<1, 32768>> clock;
    std::underlying_type_t<Side> side;
    std::conditional_t<sizeof(long) == 8, std::int16_t, std::int8_t> level;
    static_assert(std::numeric_limits<float>::is_iec559, "needs IEEE (754)");
    std::string describe() const { return std::to_string(age.count()); }
};
static_assert(std::is_trivially_copyable<Tick>::value && sizeof(Tick) == 40, "is written with fwrite");
static_assert(std::is_nothrow_move_assignable<Tick>::value, "");
"""
WRITER = """#include <cstdio>
int main() {
    Tick tick{decltype(tick.time){1700000000123456789ns}, decltype(tick.uptime){7us},
              2h, {3ms, 4ms}, 1500ms, 1s, 1, -2};
    std::fwrite(&tick, sizeof tick, 1, stdout);
}"""
ROW = {"time": 1700000000123456789, "uptime": 7, "age": 120, "delays": [3, 4], "lag": 1.5, "clock": 32768}
ROW |= {"side": 1, "level": -2}


def list_units(form):
    return [field.notes.units for field in form.record.fields]


@pytest.mark.more
def test_durations_and_time_points_are_numbers_with_units_on_any_machine(tmp_path):
    (tmp_path / "tick.hpp").write_text(TICKS)
    (tmp_path / "log").write_bytes(run(needed("g++", "-std=c++20"), TICKS + WRITER, tmp_path))
    for machine in ("native", "aarch64"):
        table = pb.read_arrow(tmp_path / "log", cHeader=tmp_path / "tick.hpp", cStruct="Tick", machine=machine)
        assert table.to_pylist() == [ROW]
        form = pb.Format.from_c(tmp_path / "tick.hpp", "Tick", machine=machine)
        assert list_units(form) == ["ns", "us", "min", "ms", "s", "3.0517578125e-05 s", None, None]


@pytest.mark.more
@pytest.mark.parametrize("hertz", [100, 32768, 44100])
def test_the_entry_in_the_hint_converts_any_tick_to_seconds(tmp_path, hertz):
    header = f"#include <chrono>\nstruct Rec {{ std::chrono::duration<int, std::ratio<1, {hertz}>> t; }};"
    (tmp_path / "log").write_bytes((hertz // 2).to_bytes(4, "little"))
    options = {
        "cHeader": header,
        "machine": "x86-64",
        "readerFormat": {"Rec": {"t": {"type": "float64", "units": "s"}}},
    }
    with pytest.raises(pb.PbioError, match="PBIO_REJECTED") as caught:
        pb.read_arrow(tmp_path, **options)
    entries = re.findall(r"\[.*\]", caught.value.hint)[0]
    assert pb.read_arrow(tmp_path, transforms=entries, strict="all", **options)["t"].to_pylist() == [pytest.approx(0.5)]


@pytest.mark.more
@pytest.mark.parametrize(("machine", "unit", "size"), [("win64", "100 ns", 4), ("arm64-apple-macos", "us", 8)])
def test_the_clocks_are_those_of_the_machine_s_library(machine, unit, size):
    header = "#include <chrono>\nstruct S { std::chrono::system_clock::time_point at; std::chrono::hours age; };"
    form = pb.Format.from_c(header, machine=machine)
    assert (list_units(form), form.record.fields[1].type.size) == ([unit, "h"], size)


def test_what_stands_beside_the_members_compiles_for_another_machine():
    header = """#define max(a, b) a
    #include <chrono>
    #include <functional>
    #include <limits>
    #include <string>
    #undef max
    using Nanos = std::chrono::duration<std::uint64_t, std::nano>;
    enum class Side : unsigned char { buy, none = std::numeric_limits<std::uint8_t>::max() };
    struct Order {
        using Text = std::string;
        static constexpr std::string_view name = "order";
        static constexpr std::chrono::seconds period{5};
        Nanos time = Nanos::zero();
        Side sides[N];
        std::int64_t price{std::numeric_limits<std::int64_t>::min()};
    };
    template <> struct std::hash<Order> { std::size_t operator()(const Order &) const; };
    """
    time, sides, _ = pb.Format.from_c(header, machine="cortex-m", defines=["N=2"]).record.fields
    assert (time.notes.units, sides.notes.symbols) == ("ns", (("buy", 0), ("none", 255)))


@pytest.mark.more
def test_an_assertion_beside_a_trait_still_rejects_the_wrong_machine():
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_HEADER.*static assertion failed"):
        pb.Format.from_c(TICKS.replace("== 40", "== 48"), "Tick", machine="aarch64")


@pytest.mark.more
@pytest.mark.skipif(platform.machine() != "x86_64" or platform.system() != "Linux", reason="they need Linux on x86-64")
def test_naming_this_machine_keeps_the_system_s_headers():
    header = "#include <sys/uio.h>\nstruct s { char name[UIO_MAXIOV / 128]; };"
    assert pb.Format.from_c(header, machine="x86-64") == pb.Format.from_c(header)


DETECTING = """#include <cstdint>
#include <type_traits>
#include <utility>
struct Timed { int time; };
template <class T, class = void> struct fits : std::false_type {};
template <class T> struct fits<T, TEST> : std::true_type {};
template <class T> using Count = std::conditional_t<fits<T>::value, std::int64_t, std::int8_t>;
struct Pair { Count<Timed> timed; Count<int> plain; };
"""


@pytest.mark.more
@pytest.mark.parametrize(
    "test",
    [
        "std::void_t<decltype(std::declval<T &>().time)>",
        "std::enable_if_t<std::is_member_pointer_v<decltype(&std::remove_reference_t<T>::time)>>",
        "std::enable_if_t<std::conjunction_v<std::is_default_constructible<T>, std::negation<std::is_scalar<T>>>>",
    ],
)
def test_a_trait_chooses_members_for_another_machine(test):
    form = pb.Format.from_c(DETECTING.replace("TEST", test), "Pair", machine="cortex-m")
    assert [field.type.size for field in form.record.fields] == [8, 1]


@pytest.mark.more
@pytest.mark.parametrize(
    "test",
    [
        "std::enable_if_t<std::is_invocable_v<int T::*, T>>",
        "typename std::type_identity<void>::type",
        "std::void_t<decltype(std::addressof(std::declval<T &>().time))>",
    ],
)
def test_a_trait_that_the_library_lacks_fails_only_the_structs_that_use_it(test):
    timed = pb.Format.from_c(DETECTING.replace("TEST", test), "Timed", machine="cortex-m")
    assert [field.type.size for field in timed.record.fields] == [4]
    with pytest.raises(pb.PbioError, match=r"(?s)PBIO_BAD_HEADER.*library is small"):
        pb.Format.from_c(DETECTING.replace("TEST", test), "Pair", machine="cortex-m")
