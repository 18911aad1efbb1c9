"""A null stays a null in a filter, a transform and a hand-written step, or makes a bad record."""

from dataclasses import replace

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace, Source
from tests.evolution.test_twins import write_schema

INT, INTS = pa.int64(), pa.list_(pa.int64())
PLACE = pa.struct({"lat": INT, "lon": INT})
COLUMNS = pa.schema({"id": INT, "n": INT, "s": pa.string(), "v": INTS, "at": PLACE, "stops": pa.list_(PLACE)})
ROWS = [
    {"id": 1, "n": 2, "s": "ab", "v": [1, 2], "at": {"lat": 1, "lon": 2}, "stops": [{"lat": 3, "lon": 4}]},
    {"id": 2, "n": None, "s": None, "v": None, "at": None, "stops": None},
    {"id": 3, "n": 0, "s": "", "v": [5, None], "at": {"lat": None, "lon": 2}, "stops": [{"lat": None, "lon": 4}]},
]
BAD = "a bad record"
EACH = "for (i = 0; i < input.v_count; i++)"


@pytest.fixture(params=["mask", "pointer"])
def folder(tmp_path, request):
    write_schema(tmp_path / "1.ffs", COLUMNS, *ROWS, nulls=request.param)
    return tmp_path


def ids(folder, **options):
    return [row["id"] for row in pbio.read(folder, **options)]


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("input.n < 1", [3]),
        ("!input.n", [3]),
        ("(present(input.n) && input.n > 1) || input.n < 1", [1, 3]),
        ("input.n > 1 || input.id == 2", [1, 2]),
        ("!(input.n > 1 && input.id == 1)", [2, 3]),
        ("!present(input.n) || input.n > 1", [1, 2]),
        ("10 / (input.n + input.id - 2) > 0", [1, 3]),
        ('input.s != "ab"', [3]),
        ("!input.s", [2]),
        ("input.n == NULL", [2]),
        ("input.s[0] != NULL", [1]),
        ("NULL != input.n + 1", [1, 3]),
        ("strlen(input.s) < 2", [3]),
        ('!strstr(input.s, "a")', [3]),
        ("input.v_count < 5", [1, 3]),
        ("input.v[1] < 5", [1]),
        ("input.v[input.n] < 9 || input.id == 1", None),
        ("present(input.v) && !present(input.v[1])", [3]),
        ("input.at.lat < 5", [1]),
        ("input.stops[0].lat < 5", [1]),
    ],
)
def test_a_filter_passes_no_record_by_a_null(folder, condition, expected):
    options = {"filter": f"#include <string.h>\n{{ return {condition}; }}"}
    if expected is None:  # the index of the first record is beyond its array
        assert ids(folder, mode="DROPMALFORMED", **options) == [3]
    else:
        assert ids(folder, **options) == expected


def test_a_test_for_null_skips_no_block_by_its_numbers(tmp_path):
    write_schema(tmp_path / "1.ffs", pa.schema({"id": INT, "n": INT}), {"id": 1, "n": 0}, nulls="mask")
    assert ids(tmp_path, filter="{ return input.n != NULL; }") == [1]


def test_a_filter_passes_no_record_that_lacks_its_field(tmp_path):
    write_schema(tmp_path / "1.ffs", pa.schema({"id": INT}), {"id": 1})
    write_schema(tmp_path / "2.ffs", pa.schema({"id": INT, "n": INT}), {"id": 2, "n": 0})
    assert ids(tmp_path, filter="{ return input.n < 1; }") == [2]
    assert ids(tmp_path, filter="{ return input.n < 1; }", defaults={"n": 0}) == [1, 2]


RESULTS = [
    ("output.r = input.n * 2 + 1;", INT, [5, None, 1]),
    ("output.r = input.id == 2 ? 7 : input.n;", INT, [2, 7, 0]),
    ("if (input.id == 2) output.r = 7; else output.r = input.n;", INT, [2, 7, 0]),
    ("i = present(input.n); output.r = input.n + 1;", INT, [3, None, 1]),
    (
        "if (present(input.n) || present(input.at.lat)) output.r = input.n + input.at.lat; else output.r = 7;",
        INT,
        [3, 7, 0],
    ),
    ("if (present(input.v) && present(input.v[0])) output.r = input.v[0] + input.v[1];", INT, [3, 0, None]),
    ("int n; for (i = 0; i < input.v_count; n += 2, i++) ; output.r = n;", INT, [4, None, 4]),
    ("while (i < input.v_count) output.r += input.v[i++];", INT, [3, None, None]),
    ("output.r = present(input.n) * input.n;", INT, [2, 0, 0]),
    ("if (present(input.n) && input.n > 1) output.r = 7; else output.r = input.n + input.id;", INT, [7, None, 3]),
    ("if (present(input.n) || present(input.id)) output.r = input.n * 2 + 32;", INT, [36, None, 32]),
    ("output.r = input.n + i++; output.r = i;", INT, [1, 1, 1]),
    ("output.r = input.id > 1 ? input.id : NULL;", INT, [None, 2, 3]),
    ("output.r = input.n == NULL ? -1 : input.n;", INT, [2, -1, 0]),
    ("output.r_count = 2; for (i = 0; i < 2; i++) output.r[i] = i ? NULL : 7;", INTS, [[7, None]] * 3),
    ("output.r = strlen(input.s);", INT, [2, None, 0]),
    ("output.r = ltoa(input.n);", pa.string(), ["2", None, "0"]),
    ('string own = input.s; output.r = own == "ab";', INT, [1, None, 0]),
    (f"{EACH} output.r += input.v[i];", INT, [3, None, None]),
    (f"{EACH} if (present(input.v[i])) output.r += input.v[i];", INT, [3, None, 5]),
    (
        f"output.r_count = input.v_count; {EACH} output.r[i] = input.v[i] * input.v[i];",
        INTS,
        [[1, 4], None, [25, None]],
    ),
    ("output.r_count = 2; output.r[i++] = input.n; output.r[i++] = 4;", INTS, [[2, 4], [None, 4], [0, 4]]),
    ("output.r = input.at.lat + input.at.lon;", INT, [3, None, None]),
    ("if (input.n > 1) output.r = 1;", INT, [1, BAD, 0]),
    ("for (i = 0; i < input.n; i++) output.r += 2;", INT, [4, BAD, 0]),
    (f"{EACH} if (input.v[i] > 1) output.r += 1;", INT, [1, None, BAD]),
    ("long own[1]; own[0] = input.n; output.r = own[0] * own[0];", INT, [4, BAD, 0]),
    ("long own = input.n; long *p = &own; output.r = *p * *p;", INT, [4, None, 0]),
    ("long own; long *p = &own; own = input.n; output.r = *p * *p;", INT, [4, BAD, 0]),
    ("long *p = input.v; output.r = p[1] * p[1];", INT, [4, None, BAD]),
]
HEAD = "#include <string.h>\n#include <text.h>\n"


def list_results(folder, **options):
    found = {row["id"]: row["r"] for row in pbio.read(folder, mode="DROPMALFORMED", **options)}
    return [found.get(row["id"], BAD) for row in ROWS]


@pytest.mark.parametrize(("text", "type_", "expected"), RESULTS)
def test_a_transform_keeps_a_null(folder, text, type_, expected):
    program = f"{HEAD}{{ int i; output.id = input.id; {text} }}"
    assert list_results(folder, schema=pa.schema({"id": INT, "r": type_}), transform=program) == expected


@pytest.mark.parametrize("declares_nulls", [False, True])
@pytest.mark.parametrize(("text", "type_", "expected"), RESULTS)
def test_a_step_keeps_a_null(tmp_path, declares_nulls, text, type_, expected):
    program = f"{HEAD}{{ int i; old.id = new.id; {text.replace('input', 'new').replace('output', 'old')} }}"
    old = write_schema(tmp_path / "1.ffs", pa.schema({"id": INT, "r": type_}), nulls="mask")
    new = write_schema(tmp_path / "1.ffs", COLUMNS, ROWS[0], nulls="mask" if declares_nulls else None)
    with pbio.open_writer(tmp_path / "1.ffs", pbio.evolve(old, new, program)) as writer:
        writer.write(ROWS[0])
    write_schema(tmp_path / "2.ffs", COLUMNS, *ROWS[1:], nulls="mask")
    assert list_results(tmp_path, readerFormat=old) == expected


@pytest.mark.parametrize("declared", ["float64", "*float64"])
def test_a_test_in_changes_does_not_make_a_null_zero(tmp_path, declared):
    old = {"m": {"f": "*float64"}}
    new = pbio.evolve(old, {"m": {"t": declared}}, changes={"f": "present(t) && t > 100 ? 212 : t * 1.8 + 32"})
    with pbio.open_writer(tmp_path / "1.ffs", new) as writer:
        writer.write({"t": 150.0})
    write_schema(tmp_path / "2.ffs", pa.schema({"t": pa.float64()}), {"t": None}, {"t": 0.0}, nulls="mask")
    assert [row["f"] for row in pbio.read(tmp_path, readerFormat=old)] == [212, None, 32]


def test_code_sees_null_for_the_elements_that_a_shorter_array_lacks(tmp_path):
    old = {"m": {"id": "int64", "a": "int16[2]"}}
    new = pbio.evolve(old, {"m": {"id": "int64", "a": "int16[4]"}}, changes={})
    for number, (version, values) in enumerate([(old, [1, 2]), (new, [1, 2, 0, 0])]):
        with pbio.open_writer(tmp_path / f"{number}.ffs", version) as writer:
            writer.write({"id": number, "a": values})
    for options in ({}, {"readerFormat": new}):
        assert ids(tmp_path, filter="{ return input.a[3] == 0; }", **options) == [1]
        assert ids(tmp_path, filter="{ return !present(input.a[3]) && input.a[1] == 2; }", **options) == [0]


def test_a_copy_of_a_structure_keeps_the_nulls_of_its_members(tmp_path):
    kind = {"trip": {"id": "int64", "at": "place"}, "place": {"lat": "*int64", "lon": "int64"}}
    with pbio.open_writer(tmp_path / "1.ffs", kind) as writer:
        writer.write([{"id": 1, "at": {"lat": 1, "lon": 2}}, {"id": 2, "at": {"lat": None, "lon": 2}}])
    for text in ("place own = input.at; output.r = own.lat + 1;", "place *p = &input.at; output.r = p->lat + 1;"):
        rows = pbio.read(tmp_path, schema=pa.schema({"r": INT}), transform=f"{{ {text} }}")
        assert [row["r"] for row in rows] == [2, None]


def test_the_error_names_the_null_and_its_hint_works(folder):
    with pytest.raises(pbio.PbioError, match=r"a null in input\.n reaches the `if` in line 2") as raised:
        ids(folder, filter="{\n if (input.n > 1) return 1; return 0; }")
    assert raised.value.code == "PBIO_TRAP"
    assert "present(" in raised.value.hint
    assert ids(folder, filter="{ if (present(input.n) && input.n > 1) return 1; return 0; }") == [1]


def test_present_evaluates_its_index_once(folder):
    program = "{ int i; output.r = present(input.stops[i++].lat) + 10 * present(input.v[i++]) + 100 * i; }"
    rows = pbio.read(folder, schema=pa.schema({"r": INT}), filter="{ return input.id != 2; }", transform=program)
    assert [row["r"] for row in rows] == [211, 200]


@pytest.mark.parametrize("services", [[], ["double unused(double x)"]], ids=["compiled", "interpreted"])
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ({"filter": "{ state.sum += input.n; return 1; }", "state": {"sum": 0}}, [1, 3]),
        ({"filter": "{ static string last; last = input.s; return 1; }"}, [1, 3]),
        ({"transform": "{ output.id = input.id + input.n * 0; return 1; }", "type": {"e": {"id": "int64"}}}, [1, 3]),
        ({"dequeue": "{ if (input.v[1] > 0) return 1; return 0; }"}, [1]),
    ],
)
def test_a_null_that_a_channel_cannot_keep_is_a_loss(tmp_path, services, code, expected):
    source = Source(services=[ecode.service("double unused(double x)", abs)])
    space = ChannelSpace.create(tmp_path, source=source)
    parent = space.create_channel("parent", COLUMNS)
    child = space.derive_channel("child", parent, services=services, **code)
    parent.submit(ROWS)
    with pytest.raises(pbio.PbioError, match="PBIO_EVENTS_GONE"), child.subscribe(start="earliest") as subscription:
        list(subscription.events())
    with child.subscribe(start="earliest", fail_on_loss=False) as subscription:
        assert [event.values["id"] for event in subscription.events()] == expected


def test_code_that_an_earlier_release_stored_reads_zero_until_it_is_replaced(tmp_path, monkeypatch):
    code = "{ return input.n < 1; }"
    parent = ChannelSpace.create(tmp_path).create_channel("parent", COLUMNS)
    with monkeypatch.context() as earlier:  # which stored no such key, and so commits of version 3
        to_derivation = pbio.Modulator.to_derivation
        earlier.setattr(
            pbio.Modulator, "to_derivation", lambda *a, **k: replace(to_derivation(*a, **k), keeps_nulls=False)
        )
        parent.space.derive_channel("low", parent, filter=code)
        parent.subscribe(name="named", modulator=pbio.Modulator(filter=code)).close()
    assert not any("keeps_nulls" in path.read_text() for path in tmp_path.glob("_log/*.json"))

    def list_ids(subscription):
        return [event.values["id"] for event in subscription.events()]

    space = ChannelSpace.open(tmp_path)
    parent = space.channel("parent")
    low = space.derive_channel("low", parent, filter=code, exist_ok=True)
    with (
        parent.subscribe(name="named", modulator=pbio.Modulator(filter=code)) as named,
        parent.subscribe(modulator=pbio.Modulator(filter=code)) as new,
    ):
        parent.submit(ROWS)
        assert (list_ids(named), list_ids(new)) == ([2, 3], [3])
    space.replace_channel("low", filter=code)
    parent.submit(ROWS)
    with low.subscribe(start="earliest") as subscription:
        assert list_ids(subscription) == [2, 3, 3]


def test_a_field_that_a_transform_never_writes_is_null_in_both_engines(tmp_path):
    service = "double unused(double x)"
    space = ChannelSpace.create(tmp_path, source=Source(services=[ecode.service(service, abs)]))
    parent = space.create_channel("parent", COLUMNS)
    code = {"transform": "{ output.id = input.id; return 1; }", "type": COLUMNS}
    children = [space.derive_channel(f"c{len(some)}", parent, services=some, **code) for some in ([], [service])]
    parent.submit(ROWS[0])
    for child in children:
        with child.subscribe(start="earliest") as subscription:
            assert [event.values for event in subscription.events()] == [{**ROWS[1], "id": 1}]


def test_the_target_of_a_pointer_to_a_byte_is_no_character(tmp_path):
    with pbio.open_writer(tmp_path / "1.ffs", {"m": {"id": "int32", "b": "*int8"}}) as writer:
        writer.write([{"id": 1, "b": None}, {"id": 2, "b": 0}])
    assert ids(tmp_path, filter="{ return *input.b == NULL; }") == [1]
