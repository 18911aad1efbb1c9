"""Everything that walks over types ends on structures that each use the one before twice: 2^40 paths never would."""

import pickle
from contextlib import suppress
from dataclasses import make_dataclass
from types import SimpleNamespace

import pytest

import ecode
import morph
import pbio_spark as pb
from morph.evolution.names import split_name
from pbio_spark.connectors.bp5.data.structures import structure_to_dtype
from tests.command import pbio  # noqa: F401

LEVELS = 40
REFUSALS = (pb.PbioError, ecode.EcodeError, morph.MorphError)
CODES = (
    *("PBIO_SCHEMA_TOO_LARGE", "MORPH_TOO_COMPLEX", "ECODE_PARAMETER", "ECODE_TYPE", "PBIO_BAD_LAYOUT"),
    *("PBIO_BAD_PROGRAM", "MORPH_BAD_TRANSFORM", "PBIO_BAD_VALUE", "PBIO_UNSUPPORTED_BP5"),
)

LINKS = {
    "in place": pb.Ref,
    "hidden": pb.Ref,
    "hidden pointers": lambda name: pb.Pointer(pb.Ref(name)),
    "empty": pb.Ref,
    "pointers": lambda name: pb.Pointer(pb.Ref(name)),
    "arrays": lambda name: pb.Array(pb.Ref(name), ("n",)),
}

STORED = [link for link in LINKS if link != "empty"]


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    """What lists every path stops at a limit; smaller ones stop it sooner."""
    monkeypatch.setattr("morph.errors.MAX_PATHS", 2000)
    monkeypatch.setattr("pbio_spark.formats.arrow.schema.MAX_COLUMNS", 2000)
    monkeypatch.setattr("ecode.typed_to_numba.emitter.MOST_WRITTEN", 2000)


def shared(link, leaf=pb.INT8, prefix="t", more=()):
    levels = 26 if link in ("in place", "hidden") else LEVELS  # a format has less than 2 GB
    count = (pb.Field("n", pb.INT32),) * (link == "arrays")
    structs = [
        pb.Struct(
            f"{prefix}{LEVELS - levels}",
            () if link == "empty" else (pb.Field("x", leaf, pb.Notes(default=1, units="m")),),
        )
    ]
    for level in range(LEVELS - levels, LEVELS):
        inner = LINKS[link](f"{prefix}{level}")
        structs.append(pb.Struct(f"{prefix}{level + 1}", (*count, pb.Field("a", inner), pb.Field("b", inner))))
    tree = pb.Field("tree", pb.Ref(structs[-1].name), pb.Notes(hidden="hidden" in link))
    return pb.record("T", [pb.Field("id", pb.INT32), tree, *more], structs)


def later(link):
    return shared(link, pb.INT16, "u", [pb.Field("extra", pb.INT32)])


def write(path, record, link):
    """A file of the type, with one record if that is small."""
    form = pb.Format.of(record)
    tree = {"pointers": {"a": None, "b": None}, "arrays": {"n": 0, "a": [], "b": []}}.get(link.removeprefix("hidden "))
    with pb.FileWriter(path) as writer:
        writer.describe(form)
        if tree is not None:
            writer.data(form, {field.name: 1 for field in record.fields} | {"tree": tree})
    return form


def refusal(use, *arguments):
    try:
        use(*arguments)
    except REFUSALS as error:
        return error.code
    return None


def every_use(source, params=(), inputs=None, returns=None):
    program = ecode.compile(source, params, returns)
    for use in (
        lambda: program.run(inputs or {}),
        lambda: str(program.analysis),
        lambda: program.slices,
        program.kernel,
    ):
        with suppress(*REFUSALS):
            use()


def transform(source):
    def use(old, new):
        params = [ecode.Param("new", old), ecode.Param("old", new, ecode.Mode.OUT)]
        every_use(source, params, {"new": {"id": 1}})

    return use


def graph(old, new):
    first, second = pb.Format.of(old), pb.Format.of(new)
    return pb.evolve(first, second, "{ old.id = new.id; }")


USES = {
    "text": lambda old, _: (str(old), repr(old), hash(old), pickle.loads(pickle.dumps(old)) == old),
    "json": lambda old, _: pb.parse_record(pb.record_to_json(old)),
    "format": lambda old, _: (str(form := pb.Format.of(old)), form._repr_html_(), pb.Format.from_body(form.body)),
    "encode": lambda old, _: pb.encode(pb.Format.of(old), {"id": 1}),
    "compare": lambda old, new: (morph.compare(old, new), str(morph.scores({"a": old, "b": new}))),
    "renames": lambda old, new: morph.suspected_renames(old, new),
    "evolve": graph,
    "changes": lambda old, new: pb.evolve(pb.Format.of(old), pb.Format.of(new), changes={"id": "id + 1"}),
    "field": transform("{ old.id = new.id; }"),
    "copy": lambda old, _: transform("{ old.tree = new.tree; }")(old, shared_like(old)),
    "variable": transform("{ t40 v, w; v = new.tree; w = v; old.id = sizeof(w); }"),
    "static": transform("{ static t40 v; old.id = 1; }"),
}


def shared_like(record):
    return next(shared(link, prefix="u") for link in LINKS if shared(link) == record)


@pytest.mark.more
@pytest.mark.parametrize("link", LINKS)
@pytest.mark.parametrize("use", USES)
def test_a_function_ends(use, link):
    assert refusal(USES[use], shared(link), later(link)) in (None, *CODES)


DECLARED = {
    "unused": ("char a;", "{0} a, b;", 40, "bytes are more than a program may use"),
    "pointers": ("char a;", "{0} *a, *b;", 40, None),
    "large": ("char a;", "{0} a, b;", 10, None),
    "deep": ("char a;", "{0} a;", 2000, "nested more than 100 levels"),
    "deep pointers": ("char a;", "{0} *a;", 2000, "nested more than 100 levels"),
}


@pytest.mark.more
@pytest.mark.parametrize("name", DECLARED)
def test_types_that_a_program_declares_are_used_or_refused(name):
    first, members, levels, refusal = DECLARED[name]
    types = "".join(
        f"typedef struct {{ {members.format(f'{prefix}{n - 1}') if n else first} }} {prefix}{n};"
        for prefix in "tu"
        for n in range(levels + 1)
    )
    source = f"{{ {types} t{levels} v; u{levels} w; w = v; return sizeof(w) > 0; }}"
    if refusal is None:
        assert ecode.compile(source).run({}).returned == 1
    else:
        with pytest.raises(ecode.CompileError, match=refusal):
            ecode.compile(source)


def test_a_kernel_of_a_large_variable_is_refused_before_all_of_it_is_written():
    types = "typedef struct { char a; } t0;" + "".join(f"typedef struct {{ t{n} a, b; }} t{n + 1};" for n in range(14))
    with pytest.raises(ecode.NotCompilable, match="lines and variables"):
        ecode.compile(f"{{ {types} t14 v; static t14 w; w = v; return 1; }}").kernel()


@pytest.mark.more
@pytest.mark.parametrize("link", STORED)
@pytest.mark.parametrize(
    "command",
    [
        *("formats --layout A", "schema A B", "schema --spark A", "schema --json A", "cat A", "cat --json --all A"),
        *("cat A --columns id", "cat A B --reader-format oldest --columns id", "cat A --predicate id>0", "verify A"),
        *("diff A B", "match --explain A B", "lineage A B", "check A B", "check A B --suggest", "check A C"),
        *("report A B C -o OUT.html", "index A", "convert A -o OUT.parquet", "convert A B -o OUT.ffs"),
        *("hexdump A", "generate c A", "space create SPACE c --like A"),
    ],
)
def test_a_command_ends(tmp_path, pbio, command, link):  # noqa: F811
    old, new = shared(link), later(link)
    paths = {name: tmp_path / name for name in ("A", "B", "C", "SPACE", "OUT.html", "OUT.parquet", "OUT.ffs")}
    pb.ChannelSpace.create(paths["SPACE"])
    for name, record in {"A": old, "B": new, "C": shared(link, prefix="u")}.items():
        write(paths[name], record, link)
    ran = pbio(*(paths.get(word, word) for word in command.split()))
    assert "--help" not in ran.err
    assert ran.code == 0 or ran.out or "[PBIO_" in ran.err or "[MORPH_" in ran.err


def with_dataclasses(_):
    type_ = make_dataclass("t0", [("x", int)])
    for level in range(LEVELS):
        type_ = make_dataclass(f"t{level + 1}", [("a", type_ | None), ("b", type_ | None)])
    return pb.Format.of(type_)


def with_header(path):
    # libclang itself visits every path, and 2^26 of them exceed its limit of time on a slow processor.
    structs = "".join(f"struct t{n + 1} {{ struct t{n} {'a, b' if n < 24 else 'a'}; }};" for n in range(26))
    path.with_suffix(".h").write_text(f"struct t0 {{ char x; }}; {structs}")
    return pb.Format.from_c(path.with_suffix(".h"), "t26")


def with_writer(path, form):
    with pb.open_writer(path.with_name("b.ffs"), form) as writer:
        writer.write({"id": 1})


def with_channel(path, form):
    channel = pb.ChannelSpace.create(path.with_name("space")).create_channel("c", form)
    channel.submit({"id": 1})


ENTRIES = {
    "rows": lambda path, _: list(pb.read(path)),
    "reader": lambda path, form: pb.read_arrow(path, readerFormat=form.record, columns=["id"]),
    "filter": lambda path, _: pb.read_arrow(path, columns=["id"], filter="{ return input.id > 0; }"),
    "copy": lambda path, _: pb.read_arrow(path, filter="{ T v; v = input; return 1; }", columns=["id"]),
    "describe": lambda path, _: str(pb.describe(path)),
    "bp5": lambda _, form: structure_to_dtype(form, SimpleNamespace(name="v", size=None)),
    "writer": with_writer,
    "channel": with_channel,
    "grid": lambda _, form: pb.GridProducer({"T": form.record}),
}


@pytest.mark.more
@pytest.mark.parametrize("link", STORED)
@pytest.mark.parametrize("entry", ENTRIES)
def test_reading_and_writing_end(tmp_path, entry, link):
    form = write(tmp_path / "a.ffs", shared(link), link)
    assert refusal(ENTRIES[entry], tmp_path / "a.ffs", form) in (None, *CODES)


@pytest.mark.more
@pytest.mark.parametrize("declare", [with_dataclasses, with_header])
def test_declaring_ends(tmp_path, declare):
    assert len(declare(tmp_path / "a").structs) > 26


def test_guessing_renames_is_limited(monkeypatch):
    compared = []
    monkeypatch.setattr("morph.evolution.renames.compare_names", lambda *names: compared.append(names) or 0)
    monkeypatch.setattr("morph.evolution.renames.MOST_GUESSED", 10)
    for count, most in ((10, 100), (11, 0)):
        old, new = (pb.record("T", [pb.Field(f"{n}{c * 999}", pb.INT32) for n in range(count)]) for c in "ab")
        compared.clear()
        morph.suspected_renames(old, new)
        assert len(compared) == most
    assert split_name("a" * 999) == (("a" * 100,), "")


def test_the_matrix_of_large_types_has_fewer_versions(tmp_path, monkeypatch):
    monkeypatch.setattr("pbio_spark.explore.survey.MOST_FIELDS_COMPARED", 30)
    with pb.FileWriter(tmp_path / "a.ffs") as writer:
        for count in range(1, 6):
            writer.describe(pb.Format.of(pb.record("T", [pb.Field(f"f{n}", pb.INT32) for n in range(count)])))
    assert "only the newest 2 of the 5 versions" in str(pb.describe(tmp_path / "a.ffs"))
