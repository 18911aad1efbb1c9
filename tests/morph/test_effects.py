"""What transforms do to each field."""

from __future__ import annotations

import pytest

import pbio_spark as pbio
from morph import Transform, TransformGraph, compile_transform
from morph.effects import Computed, Copy, Linear, Unwritten, find_exact_source, programs_to_effects
from morph.evolution.changes import ChangeKind, field_changes
from morph.evolution.complete import complete_transform
from morph.twins import with_masks

FIELDS = {
    "a": "int",
    "b": "long",
    "small": "short",
    "x": "double",
    "s": "string",
    "maybe": "*int",
    "v": "int[]",
    "w": "int[]",
    "m": "int[2][3]",
    "p": "point",
    "q": "point",
    "ps": "point[]",
    "bags": "bag[]",
}
TYPE = {"r": FIELDS, "point": {"x": "int", "y": "int"}, "bag": {"v": "int[]"}}
EACH_V = "old.v_count = new.w_count; for (i = 0; i < new.w_count; i++)"
EACH_P = "old.ps_count = new.ps_count; for (i = 0; i < old.ps_count; i++)"


def route_of(*texts: str) -> tuple[TransformGraph, tuple[Transform, ...]]:
    record = pbio.parse_record(TYPE)
    route = tuple(Transform(f"v{n}", f"v{n + 1}", f"{{ int i, j; {text} }}") for n, text in enumerate(texts))
    return TransformGraph({f"v{n}": record for n in range(len(texts) + 1)}, route), route


def effect_of(path: str, *texts: str) -> Copy | Linear | Computed | Unwritten:
    graph, route = route_of(*texts)
    return graph.effects(route)[tuple(path.split("."))]


@pytest.mark.more
@pytest.mark.parametrize(
    ("text", "path", "effect"),
    [
        ("old.b = new.a; return 1;", "b", "a copy of a"),
        ("old.s = new.s;", "a", "never written"),
        ("if (present(new.s)) old.s = new.s; else unset(old.s);", "s", "a copy of s"),
        ("old.s = new.s; if (!present(new.s)) unset(old.s);", "s", "a copy of s"),
        ("if (new.maybe != NULL) old.a = *new.maybe;", "a", "a copy of maybe"),
        ("old.a = *new.maybe;", "a", "a copy of maybe"),
        ("old.maybe = &new.a;", "maybe", "a copy of a"),
        ("if (new.maybe) { j = 2 * *new.maybe; old.maybe = &j; }", "maybe", "2 * maybe"),
        ("old.p = new.q;", "p.y", "a copy of q.y"),
        ("old.p.x = new.q.x; old.p.y = new.q.y;", "p", "a copy of q"),
        ("old.p.x = new.q.y; old.p.y = new.q.x;", "p", "computed from q.x, q.y"),
        ("old.p = new.q; old.p.x = 1;", "p.y", "a copy of q.y"),
        ("old.p = new.q; old.p.x = 1;", "p.x", "computed from q"),
        ("old = new;", "ps", "a copy of ps"),
        (f"{EACH_V} old.v[i] = new.w[i];", "v", "a copy of w"),
        (f"if (present(new.w)) {{ {EACH_V} old.v[i] = 2 * new.w[i]; }}", "v", "2 * w"),
        ("for (i = 0; i < 2; i++) for (j = 0; j < 3; j++) old.m[i][j] = new.m[i][j];", "m", "a copy of m"),
        (f"{EACH_P} old.ps[i] = new.ps[i];", "ps", "a copy of ps"),
        (f"{EACH_P} old.ps[i].x = new.ps[i].y;", "ps.x", "a copy of ps.y"),
        (f"{EACH_P} old.ps[i].x = new.ps[i].y;", "ps.y", "never written"),
        (
            "old.bags_count = new.bags_count; for (i = 0; i < new.bags_count; i++) {"
            "old.bags[i].v_count = new.bags[i].v_count;"
            "for (j = 0; j < new.bags[i].v_count; j++) old.bags[i].v[j] = new.bags[i].v[j]; }",
            "bags",
            "a copy of bags",
        ),
        ("old.x = (new.x - 32) * 5 / 9;", "x", "0.555556 * x - 17.7778"),
        ("old.x = 1 - -new.a;", "x", "a + 1"),
        ("i = new.a; old.a = i; i = new.b; old.b = i;", "b", "computed from b"),
        ("if (new.a) i = new.b; old.b = i;", "b", "computed from a, b"),
        ("old.a = new.a; old.b = old.a;", "b", "computed from a"),
        ("if (new.a) return; old.b = new.b;", "b", "computed from a, b"),
        ("j = new.a * new.a; old.maybe = &j; old.b = new.b;", "maybe", "computed from a"),
        ("old.maybe = &j; j = new.a * new.a; old.b = new.b;", "maybe", "computed from a"),
        ("if (new.a) { old.p.x = new.b; old.p.y = new.x; }", "p.y", "computed from a, x"),
        (f"{EACH_P} {{ old.ps[i].x = 1 / new.ps[i].x; old.ps[i].y = new.a; }}", "ps.x", "computed from ps.x, ps_count"),
        ("for (i = 0; i < 2; i++) { old.a = j; j = new.b; }", "a", "computed from b"),
        ("for (i = 0; i < 2; i++) { j = new.b; if (new.x) break; j = 0; } old.a = j;", "a", "computed from b, x"),
        ("while (1) { old.a++; if (new.x) break; } old.b = 1;", "a", "computed from x"),
        ("while (1) { old.a++; if (new.x) break; } old.b = 1;", "b", "computed from constants"),
        ("old.a = new.b; if (new.x) return; old.a = 1;", "a", "computed from b, x"),
        ("again: old.a = j; j = new.b; if (i++ < new.x) goto again;", "a", "computed from b, x"),
        ("static int last; old.a = last; last = new.b;", "a", "computed from b"),
        ("j = new.b; new.x && (j = 1); old.a = j;", "a", "computed from b, x"),
        ("point at = new.q; old.a = at.y;", "a", "computed from q.y"),
        ("int *at = new.w; old.a = at[new.small];", "a", "computed from small, w"),
        ("int *at = &old.a; *at = new.small;", "a", "computed from small"),
    ],
)
def test_the_effect_on_a_field(text: str, path: str, effect: str) -> None:
    assert str(effect_of(path, text)) == effect


@pytest.mark.parametrize(
    ("text", "path"),
    [
        ("if (new.b) old.a = new.a;", "a"),
        ("if (present(new.s)) old.a = new.a;", "a"),
        ("if (!present(new.a)) old.a = new.a;", "a"),
        ("if (present(new.a)) old.a = new.a; else old.a = 7;", "a"),
        ("old.s = new.s; if (!present(new.a)) unset(old.s);", "s"),
        ("old.a = new.a; old.a++;", "a"),
        ("j = new.a; old.maybe = &j; j = 0;", "maybe"),
        ("i = new.a; old.maybe = &i; old.maybe = &j;", "maybe"),
        ("j = new.a; if (new.b) old.maybe = &j;", "maybe"),
        ("j = new.a; if (new.s) old.maybe = &j;", "maybe"),
        ("old.a = new.v[0];", "a"),
        ("old.a = 0 * new.a;", "a"),
        ("old.a = 7 / new.a;", "a"),
        ("old.a = new.a / 0;", "a"),
        ("goto end; old.a = new.a; end: ;", "a"),
        ("for (i = 0; i < new.w_count; i++) old.a = new.a;", "a"),
        ("for (i = 0; i < new.w_count; i++) old.v[i] = new.w[i];", "v"),
        ("for (i = 0; i < new.w_count; i++) old.v[i] = new.w[i]; old.v_count = new.w_count;", "v"),
        (f"{EACH_V} old.v[i] = new.v[i];", "v"),
        (f"{EACH_V} old.v[i] = new.w[0];", "v"),
        (f"{EACH_V} old.v[i] = new.w[i]; old.v_count = 1;", "v"),
        (f"{EACH_V} {{ if (i) continue; old.v[i] = new.w[i]; }}", "v"),
        (f"{EACH_V} {{ old.v[i] = new.w[i]; break; }}", "v"),
        ("old.v_count = new.w_count; for (i = 1; i < new.w_count; i++) old.v[i] = new.w[i];", "v"),
        ("old.v_count = (char) new.w_count; for (i = 0; i < new.w_count; i++) old.v[i] = new.w[i];", "v"),
        ("old = new; old.v_count = 1;", "v"),
        ("for (i = 0; i < 2; i++) for (j = 0; j < 2; j++) old.m[i][j] = new.m[i][j];", "m"),
        ("for (i = 0; i < 2; i++) old.m[i][i] = new.m[i][i];", "m"),
    ],
)
def test_what_is_in_doubt_is_computed(text: str, path: str) -> None:
    assert isinstance(effect_of(path, text), Computed)


@pytest.mark.parametrize(
    ("path", "texts", "effect", "may_lose"),
    [
        ("b", ["old.a = new.small;", "old.b = new.a;"], "a copy of small", False),
        ("a", ["old.small = new.a;", "old.a = new.small;"], "a copy of a", True),
        ("x", ["old.x = new.a + 1.0;", "old.x = -2 * new.x;"], "-2 * a - 2", False),
        ("b", ["old.b = new.b / 1000;"], "0.001 * b", True),
        ("a", ["old.a = new.a * 1000;"], "1000 * a", True),
        ("a", ["old.a = new.small * 1000;"], "1000 * small", False),
        ("a", ["old.a = new.x;"], "a copy of x", True),
        ("a", ["old.q.x = new.b * new.x;", "old.p = new.q;", "old.a = new.p.x;"], "computed from b, x", True),
        ("x", ["old.a = 1;", "old.b = new.b;", "old.x = new.b * 1.5;"], "never written", False),
    ],
)
def test_effects_compose_along_a_route(path: str, texts: list[str], effect: str, may_lose: bool) -> None:
    composed = effect_of(path, *texts)
    assert (str(composed), composed.may_lose) == (effect, may_lose)


def test_only_what_a_field_needs_can_trap() -> None:
    first = f"old.a = 9 / new.a; old.x = new.x * new.x; {EACH_V} old.v[i] = new.w[i];"
    second = f"old.b = new.a; old.x = new.x; old.small = new.v[0]; {EACH_P} old.ps[i] = new.ps[i];"
    graph, route = route_of(first, second)
    assert {name for name in FIELDS if graph.can_trap(route, [(name,)])} == {"b", "small"}


def effects_along(newest, *steps):
    """Each step is the fields of an older version, and its changes or its program."""
    new, programs = pbio.parse_record({"r": newest}), []
    for fields, changes in steps:
        old = pbio.parse_record({"r": fields})
        text = changes if isinstance(changes, str) else complete_transform(old, new, changes).ecode
        programs.append(compile_transform(text, new, old))
        new = old
    return programs_to_effects(programs)


@pytest.mark.parametrize(
    ("wide", "narrow", "changes", "is_exact"),
    [
        ("int64", "int8", {}, True),
        ("*int64", "int8", {}, True),
        ("*int64", "*int8", {}, True),
        ("int64[]", "int8[]", {}, True),
        ("float64", "int8", {}, True),
        ("float64", "float32", {}, True),
        ("int64", "float32", {}, False),
        ("int64", "int8", "old.x = new.x;", False),
        ("int64", "int8", "old.x = new.x > 0 ? new.x : 1 / 0;", False),
        ("int8", "int64", "if (new.x > 0) old.x = new.x;", False),
    ],
)
def test_a_checked_copy_is_exact(wide, narrow, changes, is_exact):
    steps = ({"x": wide}, {"x": "w"}), ({"x": narrow}, changes), ({"y": narrow}, {"y": "x"})
    assert find_exact_source(effects_along({"w": wide}, *steps)["y",]) == (("w",) if is_exact else None)


def test_the_earliest_default_is_copied_and_computed_with():
    five, six = ({"type": "int", "default": number} for number in (5, 6))
    dropped = {"a": "int", "b": five, "c": "int"}, {"b": None, "c": None}
    oldest = {"b": six, "c": six, "twice": "int", "sum": "int"}, {"twice": "2 * b", "sum": "a + c"}
    effects = effects_along({"a": "int"}, dropped, oldest)
    assert [effects[name,].default for name in ("b", "c", "sum")] == [5, 6, None]
    assert str(effects["twice",]) == "computed from constants"


def test_a_walk_along_a_linked_list_has_an_end():
    new = pbio.parse_record({"r": {"first": "*node", "k": "int"}, "node": {"x": "int", "next": "*node"}})
    text = "node *at; for (at = new.first; at; at = at->next) old.sum += at->x;"
    program = compile_transform(text, new, pbio.parse_record({"r": {"sum": "int"}}))
    assert str(programs_to_effects([program])["sum",]) == "computed from first.next, first.x"


def test_a_program_for_masks_expects_the_nulls_of_pointers():
    new, old = pbio.parse_record({"r": {"a": "*int", "b": "int"}}), pbio.parse_record({"r": {"x": "int"}})
    program = compile_transform("old.x = new.a + new.b;", with_masks(new), old)
    assert programs_to_effects([program])["x",].strict == {("b",)}


def form(**fields: str) -> pbio.Format:
    return pbio.Format.of(pbio.parse_record({"S": fields}))


def described(folder, *formats: pbio.Format):
    for number, version in enumerate(formats):
        with pbio.open_writer(folder / f"{number}.ffs", version) as writer:
            writer.write({field.name: 1 for field in version.record.fields})
    return pbio.describe(folder)


def test_a_narrow_field_in_the_middle_is_a_loss(tmp_path) -> None:
    first = form(x="int32")
    second = pbio.evolve(first, form(y="int16"), "old.x = new.y;")
    third = pbio.evolve(second, form(z="int32"), "old.y = new.z;")
    readers = described(tmp_path, first, second, third).readers
    outcomes = {row["writer"]: row["outcome"] for row in readers if row["reader"] == "S@1"}
    assert outcomes == {"S@1": "complete", "S@2": "complete", "S@3": "lossy"}


@pytest.mark.parametrize(("middle", "outcome"), [("uint32", "lossy"), ("int64", "complete")])
@pytest.mark.parametrize("copies", [1, 2])
def test_a_narrow_field_in_the_middle_is_a_loss_for_what_is_computed_from_it(tmp_path, middle, outcome, copies) -> None:
    versions = [form(free="int64")]
    versions.append(pbio.evolve(versions[0], form(total=middle, used=middle), "old.free = new.total - new.used;"))
    for before, after in [("total", "size"), ("size", "room")][:copies]:
        later = form(**{after: "int64"}, used=middle)
        versions.append(pbio.evolve(versions[-1], later, f"old.{before} = new.{after}; old.used = new.used;"))
    readers = described(tmp_path, *versions).readers
    outcomes = [row["outcome"] for row in readers if row["reader"] == "S@1"]
    assert outcomes == ["complete", "complete", *[outcome] * copies]


def test_a_transform_overrules_guessed_renames(tmp_path) -> None:
    old = form(load="float32", left="int", right="int")
    text = "old.load = new.cpus * new.busy; old.left = new.second; old.right = 2 * new.first;"
    new = pbio.evolve(old, form(cpus="int", first="int", second="int", busy="double"), text)
    changes = described(tmp_path, old, new).changes
    renames = {row["before"]: row["after"] for row in changes if row["change"] == "renamed"}
    assert renames == {"left": "second", "right": "first"}


def test_many_renames_are_guessed() -> None:
    old, new = (form(**{name.format(n): "int" for n in range(300)}) for name in ("sensor_{}_temp", "sensor{}Temp"))
    changes = field_changes(old.record, new.record)
    assert [(change.kind, change.new and change.new.name) for change in changes] == [
        (ChangeKind.RENAMED, field.name) for field in new.record.fields
    ]


@pytest.mark.parametrize(
    "text",
    [
        "if (present(new.a)) old.a = new.a; else unset(old.a); old.b = new.b;",
        "if (present(new.b)) old.a = new.b; else unset(old.a);",
        "if (present(new.b)) old.a = new.a; else unset(old.a);",
        "if (present(new.a)) old.a = new.a; else unset(old.b);",
    ],
)
def test_guarded_copies_have_the_same_effects_beside_any_other_statement(text):
    record = with_masks(pbio.parse_record({"r": {"a": "*int", "b": "*int"}}))
    alone, beside = (compile_transform(f"{{ {start}{text} }}", record, record) for start in ("", "int unused; "))
    assert programs_to_effects([alone]) == programs_to_effects([beside])
