"""A step that may leave zeros in a fixed array is a doubt wherever readers cannot make them null."""

import pytest

import pbio_spark as pbio
from tests.hints.following import put, read

DOUBT = "PBIO_DOUBTFUL_CODE.*elements of 'a[.m]*' that the program does not reach"
NEW = {"r": {"id": "int32", "v": "int16[]"}}
EACH = "for (i = 0; i < new.v_count; i++)"
ROW, GRID = "int16[3]", "int16[2][2]"
ZEROS = {ROW: "for (i = 0; i < 3; i++) old.a[i] = 0;", GRID: "for (i = 0; i < 4; i++) old.a[i / 2][i % 2] = 0;"}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def older(type_):
    return {"r": {"id": "int32", "a": type_}, **({"cell": {"m": ROW}} if "cell" in type_ else {})}


def evolve(type_, code, **options):
    return pbio.evolve(older(type_), NEW, f"{{ int i, j; {code} }}", changes={}, **options)


@pytest.mark.parametrize(
    ("type_", "code", "expected"),
    [
        (GRID, f"{EACH} for (j = 0; j < 2; j++) old.a[i][j] = new.v[i];", [[5, 5], [0, 0]]),
        (GRID, "for (i = 0; i < 2; i++) old.a[i][0] = 7;", [[7, 0], [7, 0]]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; old.a[2] = 9;", [5, 0, 9]),
        (GRID, f"{EACH} old.a[i / 2][i % 2] = new.v[i];", [[5, 0], [0, 0]]),
        (ROW, f"{EACH} old.a[j++] = new.v[i];", [5, 0, 0]),
        (ROW, f"{EACH} old.a[new.v_count - i] = new.v[i];", [0, 5, 0]),
        (ROW, f"{EACH} j = old.a[i] = new.v[i];", [5, 0, 0]),
        (ROW, f"{EACH} old.a[i] = new.v[i], j++;", [5, 0, 0]),
        (ROW, "for (i = 0; i < 2; i++) (old.a[i]) = 7;", [7, 7, 0]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; j = old.a[2];", [5, 0, 0]),
        (ROW, "for (j = 0; j < 2; j++) for (i = j; i < j + new.v_count; i++) old.a[i] = 7;", [7, 7, 0]),
        (ROW, f"{EACH} old.a[i] = 1;", [1, 0, 0]),
        (ROW, f"if (!new.id) for (i = 0; i < 3; i++) old.a[i] = -1; else {EACH} old.a[i] = new.v[i];", [5, 0, 0]),
        (ROW, "for (i = 0; i < 3; i++) { if (new.v[0] & 1 << i) continue; old.a[j] = 7; j = j + 1; }", [7, 0, 0]),
        (GRID, f"if (new.v_count != 4) return 0; {EACH} old.a[i / 2][i % 2] = 1; return 1;", [[0, 0], [0, 0]]),
        (ROW, "if (new.v_count > 0) old.a[0] = new.v[0]; if (new.v_count > 1) old.a[1] = new.v[1];", [5, 0, 0]),
        (ROW, "for (i = 0; i < 2; i++) if (i < new.v_count) old.a[i] = 1;", [1, 0, 0]),
        (ROW, "for (i = 0; i < 3; i++) if (new.v[0] > 4 * i) old.a[i] = 1;", [1, 1, 0]),
        (ROW, "for (i = 0; i < 3; i++) if (new.v[0] & 1 << i) old.a[j++] = 7;", [7, 7, 0]),
        (ROW, "for (i = new.v_count; i < 3; i++) old.a[i] = 7;", [0, 7, 7]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; for (i = 2; i < 3; i++) old.a[i] = -1;", [5, 0, -1]),
        (GRID, f"{EACH} old.a[i / 2][i % 2] = new.v[i]; old.id = new.v_count > 0;", [[5, 0], [0, 0]]),
        (GRID, f"{EACH} old.a[i / 2][i % 2] = new.v[i]; i = new.id; old.id = i;", [[5, 0], [0, 0]]),
        (GRID, "for (i = 0; i < new.v_count / 4; i++) old.a[i / 2][i % 2] = new.v[i];", [[0, 0], [0, 0]]),
        (GRID, "for (i = 0; i < 4 && new.v[i] < 5; i++) old.a[i / 2][i % 2] = new.v[i];", [[0, 0], [0, 0]]),
    ],
)
def test_the_zeros_are_doubted_until_the_step_assigns_them(type_, code, expected):
    with pytest.raises(pbio.PbioError, match=DOUBT):
        evolve(type_, code)
    shipped = evolve(type_, code, strict=False)
    put(shipped, {"id": 1, "v": [5]})
    with pytest.raises(pbio.PbioError, match=DOUBT):
        read(readerFormat=older(type_))
    assert read(readerFormat=older(type_), columns=["id"]) == {"id": [1]}
    assert read(readerFormat=shipped)["v"] == [[5]]

    entry = {"from": "r@2", "to": "r@1", "changes": {}}
    with pytest.raises(pbio.PbioError, match=DOUBT):
        read(readerFormat=older(type_), transforms=[entry | {"ecode": f"{{ int i, j; {code} }}"}])
    corrected = entry | {"ecode": f"{{ int i, j; {ZEROS[type_]} {code} }}"}
    assert read(readerFormat=older(type_), transforms=[corrected])["a"] == [expected]


def test_a_loop_that_makes_the_structure_around_its_array_is_doubted():
    with pytest.raises(pbio.PbioError, match=DOUBT):
        evolve("cell[]", f"{EACH} {{ old.a_count = 1; old.a[0].m[i] = new.v[i]; }}")


@pytest.mark.parametrize(
    ("type_", "code", "expected"),
    [
        (GRID, "for (i = 0; i < 2; i++) old.a[i][i] = 1;", [[1, 0], [0, 1]]),
        (GRID, f"{EACH} old.a[i][0] += new.v[i];", [[5, 0], [0, 0]]),
        (
            GRID,
            "for (i = 0; i < 2; i++) for (j = 0; j < 2; j++) "
            "if (i < new.v_count) old.a[i][j] = 1; else old.a[i][j] = 2;",
            [[1, 1], [2, 2]],
        ),
        (GRID, "for (i = 0; i < new.id; i++) for (j = 0; j < 2; j++) old.a[i][j] = 7;", [[7, 7], [0, 0]]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; for (i = new.v_count; i < 3; i++) old.a[i] = -1;", [5, -1, -1]),
        (ROW, f"old.a[0] = old.a[1] = old.a[2] = 1; {EACH} old.a[i] = new.v[i];", [5, 1, 1]),
        (ROW, "old.a[new.id] = 1;", [0, 1, 0]),
        (ROW, f"{EACH} for (j = 2; j >= 0; j--) old.a[j] = new.v[i];", [5, 5, 5]),
        (GRID, "for (i = new.id; i > 0; i--) j++; for (i = 0; i < 4; i++) old.a[i / 2][i % 2] = j;", [[1, 1], [1, 1]]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; for (i = 2; i >= new.v_count; i--) old.a[i] = -1;", [5, -1, -1]),
        (GRID, f"{EACH} for (j = 0; j < 2; j++) old.a[i][j] = 7; old.id = i;", [[7, 7], [0, 0]]),
        (ROW, "for (i = 0; i < 3; i++) old.a[i] = i < new.v_count ? new.v[i] : NULL;", [5, None, None]),
        (ROW, f"for (i = 0; i < 3; i++) old.a[i] = NULL; {EACH} old.a[j++] = new.v[i];", [5, None, None]),
        (ROW, "for (i = 0; i < 3; i++) { if (i >= new.v_count) continue; old.a[i] = new.v[i]; }", [5, None, None]),
        (ROW, "for (i = 0; i < new.v_count; i = 1 + i) old.a[i] = new.v[i];", [5, None, None]),
        (ROW, "for (j = 0; j < 3; j++) { " + EACH + " if (new.v[i] > j) break; old.a[j] = i; }", [0, 0, 0]),
        (ROW, "for (i = 0; i < 3; i++) if ((new.v[0] & 1 << i) > 0) old.a[i] = 1;", [1, 0, 1]),
        (ROW, "j = new.v[0]; for (i = 0; i < 3; i++) { if (j % 2 > 0) old.a[i] = j; j /= 2; }", [5, 0, 1]),
        (ROW, "for (i = 0; i < 3; i++) if (i < new.v[0] - 4) old.a[i] = new.v[i];", [5, None, None]),
        (ROW, f"{EACH} old.a[i] = new.v[i]; i = new.v[0]; old.id = i;", [5, None, None]),
        (ROW, "for (i = 0; i < 3; i++) { if (i >= new.v_count) if (i) break; old.a[i] = new.v[i]; }", [5, None, None]),
        (ROW, "for (i = 0; i < 3; i++) { j = i < new.v_count ? new.v[i] : NULL; old.a[i] = j; }", [5, None, None]),
        (ROW, f"{EACH} old.a[j++] = new.v[i]; old.id = j;", [5, 0, 0]),
        (ROW, f"{EACH} old.a[j++] = new.v[i]; old.id = new.v_count + new.id;", [5, 0, 0]),
        ("cell", f"if (new.id) return; {EACH} old.a.m[i] = new.v[i];", {"m": [None, None, None]}),
        (ROW, "if (new.id > 1) old.a[0] = 7;", [0, None, None]),
        (ROW, "for (i = 0; i < 3; i++) if (i << 1 < new.v_count) old.a[i] = new.v[i << 1];", [5, None, None]),
        (ROW, "j = new.v[0]; for (i = 0; i < 3; i++) { if (j % 2 > 0) old.a[i] = j; j = j / 2; }", [5, 0, 1]),
        (ROW, f"{EACH} if (new.v[i] > 3) old.a[i] = 2; else old.a[i] = 1;", [2, None, None]),
        (ROW, "for (i = 0; i < 3; i++) if (new.v[0] > 4.5 * i) old.a[i] = 1; else old.a[i] = -1;", [1, 1, -1]),
        (GRID, f"{EACH} old.a[i / 2][i % 2] = 5; for (; i < 4; i++) old.a[i / 2][i % 2] = 1;", [[5, 1], [1, 1]]),
        (ROW, "for (i = new.id; i < 3; i++) old.a[j++] = i; for (i = 0; i < new.id; i++) old.a[j++] = 9;", [1, 2, 9]),
        (ROW, "for (i = 0; i < 3; i++) { if (i >= new.v_count) return 0; old.a[i] = i; } return 1;", [0, None, None]),
        (ROW, f"if (new.v_count < 2) return; {EACH} old.a[i] = new.v[i];", [None, None, None]),
        (ROW, f"if (new.v_count > 1) {EACH} old.a[i] = new.v[i];", [None, None, None]),
        (ROW, "if (new.id) return; for (i = 0; i < 2; i++) old.a[i] = 7;", [0, 0, None]),
    ],
)
def test_a_step_that_means_its_zeros_or_leaves_none_is_silent(type_, code, expected, caplog):
    put(evolve(type_, code), {"id": 1, "v": [5]})
    assert read(readerFormat=older(type_))["a"] == [expected]
    assert not caplog.text


def test_a_count_in_each_structure_of_a_list_bounds_its_array():
    new = {"r": {"id": "int32", "a": "buffer[]"}, "buffer": {"n": "int32", "w": ROW}}
    each = "for (j = 0; j < new.a_count; j++) for (i = 0; i < 3; i++)"
    code = f"{{ int i, j; old.a_count = new.a_count; {each} if (i < new.a[j].n) old.a[j].m[i] = new.a[j].w[i]; }}"
    put(pbio.evolve(older("cell[]"), new, code, changes={}), {"id": 1, "a": [{"n": 1, "w": [5, 6, 7]}]})
    assert read(readerFormat=older("cell[]"))["a"] == [[{"m": [5, None, None]}]]
