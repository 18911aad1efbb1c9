"""In a notebook, a mistake shows the user's frames and its message; a defect shows everything."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import traceback
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient

import pbio_spark as pbio
from tests.conftest import ROOT

SET_UP = """
import ecode, pbio_spark as pbio
load, bad = {"Load": {"host": "string", "load": "float64"}}, "{ return input.lod > 1; }"
with pbio.FileWriter("a.ffs") as writer:
    writer.data(pbio.Format.of(pbio.parse_record(load)), {"host": "a", "load": 1.0})
"""
AS_IPYTHON = """import sys, traceback
render = lambda error: getattr(error, "_render_traceback_", lambda: traceback.format_exception(error))()
sys.excepthook = lambda kind, error, trace: sys.stderr.writelines(render(error))
"""
CHANNEL = 'space = pbio.ChannelSpace.create("space"); channel = space.create_channel("loads", load)\n'
DEFECT = "import pbio_spark.tables.api as api; api.listed_paths = lambda paths: {}[paths]; pbio.read_arrow('a.ffs')"


def stderr_of(folder: Path, program: str, **env: str) -> str:
    (folder / "program.py").write_text(SET_UP + AS_IPYTHON + program)
    env = {**os.environ, "PYTHONPATH": str(ROOT), "PBIO_TRACEBACK": "", **env}
    return subprocess.run([sys.executable, "program.py"], cwd=folder, env=env, capture_output=True, text=True).stderr


def files_in(shown: str) -> set[str]:
    return {Path(file).name for file in re.findall(r'File "([^"]+)"', shown)}


@pytest.mark.more
@pytest.mark.parametrize(
    ("program", "code"),
    [
        ('list(pbio.read("a.ffs", filter=bad))', "PBIO_BAD_PROGRAM"),
        ('pbio.read_arrow("a.ffs", speed=3)', "PBIO_UNKNOWN_OPTION"),
        ('pbio.open_writer("b.ffs", load, machine="vax")', "PBIO_BAD_OPTION"),
        ('pbio.evolve(load, {"Load": {"cpu": "float64"}}, "{ old.load = new.cpus; }")', "MORPH_BAD_TRANSFORM"),
        (CHANNEL + 'space.derive_channel("busy", "loads", filter=bad)', "PBIO_BAD_PROGRAM"),
        (CHANNEL + "channel.subscribe(filter=bad)", "PBIO_BAD_PROGRAM"),
        ('ecode.compile("{ return y; }", [])', "ECODE_NAME"),
    ],
)
def test_a_program_shows_its_own_line_and_the_message_once(tmp_path: Path, program: str, code: str) -> None:
    shown = stderr_of(tmp_path, program)
    assert (files_in(shown), re.findall(r"Error: \[(\w+)\]", shown)) == ({"program.py"}, [code])
    assert len(shown.splitlines()) <= 10
    assert "PBIO_TRACEBACK=1" in shown.splitlines()[-1]


def test_an_import_leaves_the_hooks_of_the_program_alone() -> None:
    hooks = "(sys.excepthook, threading.excepthook)"
    program = f"import sys, threading; own = {hooks}; from pbio_spark import PbioError; print(own == {hooks})"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True) == "True\n"


@pytest.mark.more
def test_a_handler_keeps_its_frame(tmp_path: Path) -> None:
    program = """def handle(event):
    pbio.read_arrow("absent.ffs")
channel.submit({"host": "a", "load": 1.0})
channel.subscribe(handle, start="earliest").run()
"""
    assert re.findall(r", in (\S+)", stderr_of(tmp_path, CHANNEL + program)) == ["<module>", "handle"]


@pytest.mark.more
def test_the_variable_brings_the_frames_back(tmp_path: Path) -> None:
    shown = stderr_of(tmp_path, 'pbio.read_arrow("a.ffs", filter=bad)', PBIO_TRACEBACK="1")
    assert files_in(shown) > {"program.py", "api.py", "planner.py"}
    assert "CompileError" in shown


@pytest.mark.more
def test_a_command_shows_frames_only_with_the_variable(tmp_path: Path) -> None:
    program = "import sys, pbio_spark.cli; sys.argv = 'pbio cat a.ffs --columns x'.split(); pbio_spark.cli.main()"
    assert stderr_of(tmp_path, program).startswith("[PBIO_UNKNOWN_COLUMN]")
    assert "api.py" in files_in(stderr_of(tmp_path, program, PBIO_TRACEBACK="1"))


@pytest.mark.more
def test_a_defect_keeps_its_traceback(tmp_path: Path) -> None:
    shown = stderr_of(tmp_path, DEFECT)
    assert (files_in(shown), shown.splitlines()[-1]) == ({"program.py", "api.py"}, "KeyError: 'a.ffs'")


def test_showing_an_error_leaves_it_whole(tmp_path: Path) -> None:
    with pytest.raises(pbio.PbioError) as raised:
        pbio.ChannelSpace.create(tmp_path).create_channel("c", {"c": {"n": "int32"}}).subscribe(filter="{ return x; }")
    whole = traceback.format_exception(raised.value)
    assert len(raised.value._render_traceback_()) < len(whole)
    assert traceback.format_exception(raised.value) == whole


@pytest.mark.more
def test_a_cause_that_says_more_is_shown(tmp_path: Path) -> None:
    program = """try:
    pbio.read_arrow("absent.ffs")
except pbio.PbioError as error:
    raise pbio.PbioError("PBIO_BAD_VALUE", "no input") from error
"""
    shown = stderr_of(tmp_path, program)
    assert re.findall(r"Error: \[(\w+)\]", shown) == ["PBIO_PATH_NOT_FOUND", "PBIO_BAD_VALUE"]
    assert files_in(shown) == {"program.py"}


@pytest.mark.more
def test_a_notebook_shows_the_cell_and_the_message(tmp_path: Path) -> None:
    cells = [nbformat.v4.new_code_cell(text) for text in (SET_UP, 'pbio.read_arrow("a.ffs", filter=bad)', DEFECT)]
    notebook = nbformat.v4.new_notebook(cells=cells)
    NotebookClient(notebook, allow_errors=True, resources={"metadata": {"path": tmp_path}}).execute()
    mistake, defect = (re.sub(r"\x1b\[[\d;]*m", "", "\n".join(cell.outputs[-1].traceback)) for cell in cells[1:])
    assert '1 pbio.read_arrow("a.ffs", filter=bad)' in mistake
    assert "did you mean 'load'?" in mistake
    assert ("File " in mistake, len(mistake.splitlines()) <= 12) == (False, True), mistake
    assert "tables/api.py" in defect
