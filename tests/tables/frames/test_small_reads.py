"""A small read compiles nothing, and gives the values and the errors of machine code."""

import os
import pickle
import struct
import subprocess
import sys
from math import inf, nan
from unittest.mock import patch

import pyarrow as pa
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

import pbio_spark as pbio
from ecode.native import lazy
from ecode.native.plain import is_runnable
from pbio_spark.testing import strategies
from tests.selection import LONG

JOB = """
import sys, pbio_spark as pbio
def read(**options):
    return pbio.read_arrow("*.ffs", readerFormat="oldest", **options)["free"].to_pylist()
assert read() == [3, 5]
assert read(predicate="id > 1 AND rh > 0.5") == read(filter="{ return input.id > 1; }") == [5]
print(*sys.modules)
"""


def run(job, folder):
    environment = os.environ | {"ECODE_CACHE_DIR": str(folder / "cache")}
    return subprocess.check_output([sys.executable, "-c", job], cwd=folder, env=environment, text=True).split()


def read_both_ways(path, **options):
    """The rows as text, or the error: by plain Python and by machine code."""
    for few_bytes in (inf, 0):
        with patch.multiple(lazy, FEW_BYTES=few_bytes, FEW_VALUES=inf):
            try:
                yield repr(pbio.read_arrow(path, **options).to_pylist())
            except pbio.PbioError as error:
                yield str(error)


@pytest.mark.more
def test_a_small_read_of_versions_loads_neither_a_compiler_nor_pandas(tmp_path):
    old = {"sensor": {"id": "int64", "rh": "float64", "free": "int64", "gone": "int32"}}
    new = {"sensor": {"id": "int64", "humidity": "float64", "total": "int64", "used": "int64"}}
    with pbio.open_writer(tmp_path / "1.ffs", old) as writer:
        writer.write({"id": 1, "rh": 0.5, "free": 3, "gone": 1})
    with pbio.open_writer(
        tmp_path / "2.ffs", pbio.evolve(old, new, changes={"rh": "humidity", "free": "total - used", "gone": None})
    ) as writer:
        writer.write({"id": 2, "humidity": 0.75, "total": 9, "used": 4})
    assert {"numba", "llvmlite", "pandas"}.isdisjoint(run(JOB, tmp_path))


@pytest.mark.more
def test_rows_of_alternating_layouts_are_put_in_order_without_pandas(tmp_path):
    for number in range(4):
        fields = dict.fromkeys(["n", "m"] if number % 2 else ["m", "n"], "int64")
        with pbio.open_writer(tmp_path / f"{number}.ffs", {"r": fields}) as writer:
            writer.write({"n": number, "m": 0})
    job = "import sys, pbio_spark as pbio; print(*pbio.read_arrow('*.ffs')['n'].to_pylist(), 'pandas' in sys.modules)"
    assert run(job, tmp_path) == ["0", "1", "2", "3", "False"]


@pytest.mark.more
def test_compiling_begins_when_reads_add_up(tmp_path):
    pbio.write(pa.table({"n": range(3_000)}), tmp_path / "t")
    job = """
import sys, pbio_spark as pbio
for _ in range(7):
    assert pbio.read_arrow("t")["n"].to_pylist() == list(range(3_000))
    print("llvmlite" in sys.modules)
"""
    assert run(job, tmp_path)[::6] == ["False", "True"]


@pytest.mark.more
def test_a_filter_with_a_loop_is_compiled_since_one_event_may_take_long(tmp_path):
    pbio.write(pa.table({"n": [30_000_000]}), tmp_path / "t")
    job = """
import sys, pbio_spark as pbio
print(len(pbio.read_arrow("t", filter="{ long i = 0; while (i < input.n) i += 7; return i % 7 == 0; }")))
print("llvmlite" in sys.modules)
"""
    assert run(job, tmp_path) == ["1", "True"]


@pytest.mark.more
@given(st.data())
@settings(
    max_examples=300 if LONG else 8,
    suppress_health_check=list(HealthCheck),
    phases=(Phase.explicit, Phase.generate),  # Shrinking would compile at each step.
)
def test_drawn_files_with_corrupt_bytes_read_alike(tmp_path_factory, data):
    form = data.draw(strategies.formats(strategies.Limits(long_double=False)))
    path = tmp_path_factory.mktemp("drawn") / "rows.ffs"
    with pbio.FileWriter(path) as writer:
        for value in data.draw(st.lists(strategies.values(form), min_size=1, max_size=4)):
            writer.data(form, value)
    content = bytearray(path.read_bytes())
    first_record = content.index(form.body) + len(form.body)
    for _ in range(3):
        for mode in ("FAILFAST", "DROPMALFORMED"):
            plain, compiled = read_both_ways(path, mode=mode, encoding="ISO-8859-1")
            assert plain == compiled
        content[data.draw(st.integers(first_record, len(content) - 1))] = data.draw(
            st.sampled_from(b"\0\1\x7f\x80\xff")
        )
        path.write_bytes(content)


@pytest.mark.more
@pytest.mark.parametrize(
    "statement",
    [
        "output.x = input.n * 3 + 1;",
        "output.x = (unsigned long) input.n / 3 + (input.n << 7) % -5;",
        "output.x = input.f * input.f + 0.1f;",
        "output.x = (float) input.n;",
        "output.x = input.f / (input.f - input.f);",
        "output.x = (int) input.f + (unsigned long) input.f;",
        "output.x = 7 / (input.n - 1);",
    ],
)
def test_the_arithmetic_of_programs_and_their_traps_are_those_of_machine_code(tmp_path, statement):
    numbers = [2**63 - 1, -(2**63), 2**60 + 2**36 + 1, -7, 1]
    pbio.write(pa.table({"n": numbers, "f": pa.array([0.1, -0.0, 3e38, nan, -inf], pa.float32())}), tmp_path / "t")
    options = {"transform": f"{{ {statement} }}", "schema": pa.schema({"x": "double"}), "strict": False}
    for mode in ("FAILFAST", "DROPMALFORMED"):
        plain, compiled = read_both_ways(tmp_path / "t", mode=mode, **options)
        assert plain == compiled
    assert plain.startswith("[{'x': ")


def test_a_text_that_is_too_deep_for_plain_python_is_left_to_the_compiler():
    assert not is_runnable(f"def kernel(count, table):\n    return {' + '.join(['count'] * 900)}\n")


def test_a_signalling_nan_keeps_its_bits(tmp_path, monkeypatch):
    monkeypatch.setattr(lazy, "FEW_BYTES", inf)
    monkeypatch.setattr(lazy, "FEW_VALUES", inf)
    (tmp_path / "log.bin").write_bytes(bits := struct.pack("I", 0x7F80_0001))
    (column,) = pbio.read_arrow(tmp_path / "log.bin", cHeader="struct r { float x; };")["x"].chunks
    assert column.buffers()[1].to_pybytes() == bits


@pytest.mark.more
def test_the_tables_of_parsers_come_only_from_a_private_and_intact_cache(tmp_path):
    class Intruder:
        def __reduce__(self):
            return print, ("unpickled",)

    pbio.write(pa.table({"n": [1, 2]}), tmp_path / "t")
    job = """
import sys, pbio_spark as pbio, lark.lark
load_grammar = lark.lark.load_grammar
lark.lark.load_grammar = lambda *arguments: print("built") or load_grammar(*arguments)
print(len(pbio.read_arrow("t", predicate="n > 1")))
"""
    assert (run(job, tmp_path), run(job, tmp_path)) == (["built", "1"], ["1"])
    (tables,) = (tmp_path / "cache").iterdir()
    intact = tables.read_bytes()
    tables.write_bytes(intact[:32] + pickle.dumps(Intruder()))
    assert run(job, tmp_path) == ["built", "1"]
    (tmp_path / "cache").chmod(0o777)
    assert run(job, tmp_path) == ["built", "1"]
