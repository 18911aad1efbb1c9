"""What packages offer, and how light an import must be. `make lint` checks the direction of imports."""

from __future__ import annotations

import ast
import pickle
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from itertools import combinations
from pathlib import Path

import pytest

import pbio_spark
from pbio_spark.base.moved import MOVED

ROOT = Path(__file__).parents[1]

HEAVY = {"confluent_kafka", "numba", "llvmlite", "pyarrow", "pyspark", "pandas", "rich", "typer", "lark"}


def module_name(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


SOURCES = {
    module_name(path): path
    for package in ("ecode", "morph", "pbio_spark")
    for path in sorted((ROOT / package).rglob("*.py"))
}


@cache
def syntax(module: str) -> list[ast.AST]:
    """The statements of a module."""
    nodes = ast.walk(ast.parse(SOURCES[module].read_bytes()))
    return [node for node in nodes if isinstance(node, ast.stmt)]


def imports(module: str) -> Iterator[str]:
    """Every module that a module imports anywhere in its text; names taken from a package count as its submodules."""
    for node in syntax(module):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{module} imports relatively"
            assert node.module is not None
            yield node.module
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def is_in(module: str, package: str) -> bool:
    return module == package or module.startswith(package + ".")


CLOSED = ("pbio_spark.channels", "pbio_spark.engine.columns")
"""Packages whose rooms only they themselves know: all others take names from the package."""


@pytest.mark.parametrize("package", CLOSED)
def test_others_reach_a_closed_package_through_its_public_names_only(package: str) -> None:
    public = set(import_module(package).__all__)
    wrong = {
        (module, name)
        for module in SOURCES
        if not is_in(module, package)
        for name in imports(module)
        if name.startswith(f"{package}.") and name.removeprefix(f"{package}.") not in public
    }
    assert wrong == set()


@pytest.mark.parametrize("package", CLOSED)
def test_every_public_name_of_a_closed_package_is_there_and_in_its_own_home(package: str) -> None:
    module = import_module(package)
    assert set(module.__all__) <= set(dir(module))
    assert all(hasattr(module, name) for name in module.__all__)
    with pytest.raises(AttributeError, match="has no attribute 'nothing'"):
        _ = module.nothing
    name = max(module.__all__, key=len)
    with pytest.raises(AttributeError, match=f"; did you mean '{name}'[?]$"):
        getattr(module, name[:3] + name[4:])
    assert not hasattr(module, "__wrapped__")


@pytest.mark.parametrize(
    ("name", "meant"), [("read_arow", "read_arrow"), ("Formt", "Format"), ("parse_recrod", "parse_record")]
)
def test_a_misspelled_name_of_the_module_is_suggested(name: str, meant: str) -> None:
    with pytest.raises(AttributeError, match=f"has no attribute '{name}'; did you mean '{meant}'[?]$"):
        getattr(pbio_spark, name)


@pytest.mark.parametrize("room", ["ecode.types", "ecode.native"])
def test_record_types_and_kernels_know_nothing_of_the_language(room: str) -> None:
    """They live in `ecode` and could live elsewhere (design.md section 3)."""
    modules = [module for module in SOURCES if is_in(module, room)]
    wrong = {(module, name) for module in modules for name in imports(module) if is_in(name, "ecode")}
    wrong = {(module, name) for module, name in wrong if not is_in(name, "ecode.support.signals")}  # as `signal` is
    assert {(module, name) for module, name in wrong if not is_in(name, room)} == set()


def test_only_channels_takes_the_lock_of_the_log() -> None:
    """Other packages ask `History` or `ChannelSpace`, whose queries lock inside."""
    holders = {module for module, path in SOURCES.items() if re.search(r"history\.lock\b", path.read_text("utf-8"))}
    assert "pbio_spark.channels.space" in holders
    assert {module for module in holders if not is_in(module, "pbio_spark.channels")} == set()


def test_only_the_planner_makes_a_plan() -> None:
    """The import contracts keep its steps private; this does the same for the constructor."""
    makers = {module for module, path in SOURCES.items() if re.search(r"(?<!\w)ReadPlan\(", path.read_text("utf-8"))}
    assert makers == {"pbio_spark.engine.reading.planner"}


def test_few_places_choose_the_formats_of_a_catalogue() -> None:
    """What `trip@2` means depends on the formats that count, so other code takes a set that has a name."""
    classes = {"Catalogue", "KnownVersions", "ChannelVersions"}
    homes = {"pbio_spark.versioning.catalogue", "pbio_spark.versioning.known"}
    places = [
        f"{module}:{call.lineno}"
        for module, path in SOURCES.items()
        if is_in(module, "pbio_spark") and module not in homes
        for call in ast.walk(ast.parse(path.read_bytes()))
        if isinstance(call, ast.Call) and (call.args or call.keywords) and getattr(call.func, "id", "") in classes
    ]
    assert 0 < len(places) < 30, places


MOST_FUNCTION_LINES, MOST_PARAMETERS = 60, 7

STILL_TOO_LARGE: dict[str, set[str]] = {
    "functions": {
        "pbio_spark.channels.channel.submit",
        "pbio_spark.channels.channel.subscribe",
        "pbio_spark.explore.channel_flow.channel_flow",
        "pbio_spark.formats.evolve.evolve",
        "pbio_spark.functions.from_pbio",
        "pbio_spark.tables.write.record_writer.open_writer",
    },
    "parameters": {
        "pbio_spark.channels.channel.submit",
        "pbio_spark.channels.channel.subscribe",
        "pbio_spark.channels.space.__init__",
        "pbio_spark.channels.space.derive_channel",
        "pbio_spark.channels.space.create",
        "pbio_spark.cli.convert.convert",
        "pbio_spark.cli.generate.c_sender",
        "pbio_spark.tables.api.read",
        "pbio_spark.tables.api.read_arrow",
        "pbio_spark.tables.api.read_batches",
        "pbio_spark.tables.frames.lazy.scan",
        "pbio_spark.tables.frames.write.write",
    },
}
"""What is beyond a limit: public calls and two commands, whose keywords are what users write and docstrings explain."""


def functions(module: str) -> Iterator[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef]]:
    for node in syntax(module):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield f"{module}.{node.name}", node


def parameters(node: ast.FunctionDef | ast.AsyncFunctionDef) -> int:
    given = [one.arg for one in (*node.args.posonlyargs, *node.args.args, *node.args.kwonlyargs)]
    return len([name for name in given if name not in ("self", "cls")])


def lines(node: ast.FunctionDef | ast.AsyncFunctionDef) -> int:
    assert node.end_lineno is not None
    return node.end_lineno - node.lineno + 1


def test_functions_stay_small() -> None:
    everything = [found for module in SOURCES for found in functions(module)]
    found = {
        "functions": {name for name, node in everything if lines(node) > MOST_FUNCTION_LINES},
        "parameters": {name for name, node in everything if parameters(node) > MOST_PARAMETERS},
    }
    assert {kind: names - STILL_TOO_LARGE[kind] for kind, names in found.items()} == {kind: set() for kind in found}


SAME_NAMES = {
    ("ecode.native.table", "pbio_spark.tables.base"): "the addresses that a kernel gets, and what Spark reads",
    ("ecode.syntax.tree", "ecode.typed.statements"): "a statement as it is written and as it is typed",
    ("ecode.syntax.tree", "ecode.typed.expressions"): "an expression as it is written and as it is typed",
    (
        "pbio_spark.engine.columns.decode.plan",
        "pbio_spark.engine.columns.encode.plan",
    ): "the two directions of one plan",
    ("ecode.typed.places", "pbio_spark.connectors.bp5.meta.variables"): "E-code and ADIOS2 both call it a variable",
    ("ecode.limits", "pbio_spark.testing.strategies"): "both are public, each in a room of its own",
    ("pbio_spark.channels.subscribe.delivered", "pbio_spark.connectors.gateways.grid.protocol.messages"): (
        "the classes of messages have the names of their XML elements"
    ),
}
"""Pairs of modules that may share names of classes, and why. All other names mean one class."""


def test_one_name_means_one_class() -> None:
    homes: dict[str, list[str]] = {}
    for module, path in SOURCES.items():
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                homes.setdefault(node.name, []).append(module)
    shared = {(one, other): name for name, modules in homes.items() for one, other in combinations(modules, 2)}
    assert {pair: name for pair, name in shared.items() if pair not in SAME_NAMES} == {}
    assert set(SAME_NAMES) - set(shared) == set()


def loaded_by(module: str) -> set[str]:
    """The modules that are there after a fresh process imported one."""
    command = [sys.executable, "-c", f"import {module}, sys; print(*sys.modules)"]
    ran = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True)
    return set(ran.stdout.split())


@pytest.mark.parametrize(
    "module",
    [
        "ecode",
        "pbio_spark",
        "pbio_spark.channels",
        "pbio_spark.engine.columns",
        "pbio_spark.formats",
        "pbio_spark.wire",
    ],
)
def test_importing_is_light(module: str) -> None:
    assert HEAVY & loaded_by(module) == set()


@pytest.mark.parametrize("module", ["pyspark_pbio", "pyspark_bp5"])
def test_what_spark_imports_to_find_us_is_light(module: str) -> None:
    """Spark starts a process that does so for every load."""
    assert {*HEAVY, "ecode.typed"} & loaded_by(module) <= {"pyspark"}


def test_a_scan_and_a_write_of_files_load_only_the_core_and_no_compiler_of_ecode(tmp_path):
    job = """
import sys, pyarrow, pbio_spark as pbio
pbio.write(pyarrow.table({"n": [1]}), "rows", formatStore="formats")
assert {"ecode.typed", "ecode.syntax.tree", "pbio_spark.engine.reading.planner"}.isdisjoint(sys.modules)
assert pbio.scan("rows", formatStore="formats", readerFormat="latest").to_arrow().to_pylist() == [{"n": 1}]
print(*sys.modules)
"""
    loaded = subprocess.check_output([sys.executable, "-c", job], cwd=tmp_path, text=True).split()
    parts = {module.split(".")[1] for module in loaded if module.startswith("pbio_spark.")}
    assert parts == {"base", "storage", "formats", "wire", "versioning", "engine", "tables"}
    assert {"lark", "ecode.typed_to_numba", "fsspec", "networkx"}.isdisjoint(loaded)


def test_evolving_common_units_and_writing_load_no_library_that_they_do_not_need(tmp_path):
    job = """
import sys, pbio_spark as pbio
old, new = ({"r": {"t": {"type": "float64", "units": unit}}} for unit in ("degF", "degC"))
with pbio.open_writer("rows.ffs", pbio.evolve(old, new, changes={})) as writer:
    writer.write({"t": 20.0})
print(*sys.modules)
"""
    loaded = subprocess.check_output([sys.executable, "-c", job], cwd=tmp_path, text=True).split()
    assert {"pint", "networkx", "fsspec", "pandas", "numba", "pbio_spark.engine.reading.planner"} & {*loaded} == set()


@pytest.mark.parametrize(("old", "new"), [*MOVED.items(), ("source.datasource", "spark.datasource")])
def test_an_old_import_path_gives_the_module_of_the_new_one(old, new):
    module = import_module(f"pbio_spark.{old}")
    assert module is import_module(f"pbio_spark.{new}")
    assert module.__spec__.name == f"pbio_spark.{new}"
    with pytest.raises(ModuleNotFoundError):
        import_module(f"pbio_spark.{old}.nothing")


def test_a_pickle_of_an_earlier_release_finds_its_class():
    assert pickle.loads(b"cpbio_spark.errors\nPbioError\n.") is pbio_spark.PbioError
