"""A long row of operators or alternatives is not nested, and means what its nested form means."""

import pytest

import ecode
from ecode.columns import columns_of, values_of
from ecode.types import FLOAT64, INT32, STRING, Field, Ref, record

pytestmark = pytest.mark.more

INPUT = [ecode.Param("input", record("input", [Field("a", INT32), Field("s", STRING)]))]


def row(text, count, between=" "):
    return between.join(text.replace("N", str(n)) for n in range(count))


PROGRAMS = {
    "or": lambda n: f"return {row('input.a == N', n, ' || ')};",
    "and": lambda n: f"int x = 0; {row('x++ != input.a', n, ' && ')}; return x;",
    "strings": lambda n: "return " + row('input.s == "N"', n, " || ") + ";",
    "sum": lambda n: f"return 1e16 + {row('input.a - N', n // 2, ' + ')};",
    "constant": lambda n: f"static int x = {row('N', n, ' + ')}, y = {row('N == 30 ? N :', n)} 0; return x + y;",
    "else if": lambda n: f"int x = 0; {row('if (input.a <= N) x += N; else', n)} x = -1; return x;",
    "returns": lambda n: f"{row('if (input.a == N) return N; else', n)} return -1;",
    "jumps": lambda n: (
        "int x = 0; if (input.a == 2) goto in; if (0) in: x = 7; else "
        + f"{row('if (input.a < N) x++; else', n)}; return x;"
    ),
    "choice": lambda n: f"return input.a < 0 ? 0.5 : input.a == 0 ? 1u : {row('input.a == N ? -N :', n)} -7;",
    "texts": lambda n: "string s = " + row('input.a == N ? "N" :', n) + " NULL; return s == input.s;",
    "pointer": lambda n: f"int v[2] = {{4, 5}}; return *(v + {row('0 * input.a', n, ' + ')} + 1);",
}


def results(source, numbers):
    program = ecode.compile(f"{{ {source} }}", INPUT, FLOAT64)
    events = [{"a": number, "s": str(number)} for number in numbers]
    return program, events, [program.run({"input": event}).returned for event in events]


def compiled(program, events):
    columns = columns_of(events, Ref("input"), program.typed.structs)
    return values_of(program.kernel(ecode.Keep.ALL).run({"input": columns}, len(events)).returned, FLOAT64, {})


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_list_means_what_the_nested_form_means(name, monkeypatch):
    program, events, returned = results(PROGRAMS[name](50), range(-1, 52))
    assert compiled(program, events) == returned
    monkeypatch.setattr("ecode.syntax.builder.ROW", 100)
    assert results(PROGRAMS[name](50), range(-1, 52))[2] == returned


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_thousand_in_a_row_are_interpreted(name):
    expected = {"or": 1, "and": 1000, "strings": 1, "constant": 499_530, "jumps": 0, "texts": 1, "pointer": 5}
    expected |= {"sum": pytest.approx(1e16), "else if": 999, "returns": 999, "choice": 2**32 - 999}
    program, _, returned = results(PROGRAMS[name](1000), [999])
    assert returned == [expected[name]]
    assert not program.analysis.warnings


@pytest.mark.parametrize("name", ["or", "sum", "else if"])
@pytest.mark.release_cases("or", "sum")
def test_a_thousand_in_a_row_are_compiled(name):
    program, events, returned = results(PROGRAMS[name](1000), [0, 500, 999, 1000])
    assert compiled(program, events) == returned
