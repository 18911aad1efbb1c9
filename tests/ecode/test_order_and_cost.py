"""The order in which records are assigned, and the cost of loops whose bounds subtract."""

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from morph import compile_transform

TYPE = pbio.parse_record({"r": {"a": "int", "ps": "P[3]"}, "P": {"x": "int"}})
ROW = {"a": 2, "ps": [{"x": 1}, {"x": 5}, {"x": 9}]}


def test_the_right_side_of_a_record_assignment_comes_first(tmp_path):
    body = """P a[3]; int k = input.a, n; a[1].x = 5; a[2].x = 9;
        a[k--] = a[k]; n = a[2].x;
        a[k] = a[k--]; n = 10 * n + a[0].x;
        a[k++] = input.ps[k]; n = 10 * n + a[0].x;"""
    assert ecode.compile(f"{{ {body} return n; }}", [ecode.Param("input", TYPE)]).run({"input": ROW}).returned == 951
    with pbio.open_writer(tmp_path / "a.ffs", TYPE) as writer:
        writer.write(ROW)
    compiled = pbio.read(tmp_path, schema=pa.schema([("n", pa.int32())]), transform=f"{{ {body} output.n = n; }}")
    assert list(compiled) == [{"n": 951}]


@pytest.mark.parametrize("loop", ["i = 0; i < 3 - input.a; i++", "i = input.a; i < 3; i++", "i = 3; i > input.a; i--"])
def test_a_loop_that_a_negative_field_makes_long_has_no_constant_cost(loop):
    program = ecode.compile(f"{{ int i, n = 0; for ({loop}) n++; return n; }}", [ecode.Param("input", TYPE)])
    outcome = program.run({"input": {"a": -997}})
    assert 1000 == outcome.returned < outcome.work <= program.analysis.cost.at({"rounds(1)": 1000})


@pytest.mark.more
@pytest.mark.parametrize(
    "body",
    [
        "P a[9], b; b.x = 7; a[b.x++] = b; old.x = a[7].x;",
        "old.n = 1; old.ps[0].x = 7; old.ps[(old.n = 50) - old.ps[0].x++] = old.ps[0]; old.x = old.ps[43].x;",
        "old.n = 3; old.ps[2].x = 7; old.ps[(old.n = 1) - 1] = old.ps[2]; old.x = old.ps[0].x;",
        "old.q[0].k = 1; old.q[0].v[0] = 7; old.q[old.q[0].k--] = old.q[0]; old.x = old.q[1].v[0];",
        "old.q[0].k = 1; old.q[0].v[0] = 7; old.q[0] = old.q[new.a - 2]; old.x = old.q[0].v[0];",
    ],
)
def test_the_left_side_does_not_change_the_record_that_is_assigned(body):
    parts = {"P": {"x": "int"}, "Q": {"k": "int", "v": "int[k]"}}
    old = pbio.Format.of(pbio.parse_record({"r": {"x": "int", "n": "int", "ps": "P[n]", "q": "Q[2]"}, **parts}))
    assert compile_transform(body, TYPE, old.record).run({"new": ROW}).outputs["old"]["x"] == 7
    store = pbio.MemoryStore()
    record = pbio.PbioSerializer(pbio.evolve(old, pbio.Format.of(TYPE), body), store, beside=[old])(ROW)
    assert pbio.PbioDeserializer(store, pbio.parse_record({"r": {"x": "int"}}))(record) == {"x": 7}
