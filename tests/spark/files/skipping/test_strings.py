"""Statistics of strings skip blocks, and never a row."""

import logging
import random

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.cli.verify import range_problems
from pbio_spark.storage.files import opened
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire.indexes.ranges import TEXT
from pbio_spark.wire.indexes.sidecar import read_sidecar
from tests.spark.files.skipping.made import FS, index

LONG = "k" * TEXT
WORDS = sorted(["", "a", "ab", "b", "é", "éa", "日本", "z", LONG[1:], LONG, LONG + "a", LONG + "b", LONG[1:] + "é"])
TESTS = [
    "= '{}'",
    "!= '{}'",
    "< '{}'",
    "<= '{}'",
    "> '{}'",
    ">= '{}'",
    "LIKE '{}%'",
    "NOT LIKE '{}%'",
    "IN ('b', '{}')",
]


def write(path, texts, **options):
    rows = pa.table({"n": range(len(texts)), "s": texts})
    with pbio.open_writer(path, rows.schema, **options) as writer:
        writer.write(rows)
    index(path)


@pytest.mark.more
@pytest.mark.parametrize("options", [{}, {"byteOrder": "big", "pointerSize": 4}])
@pytest.mark.machine_code
def test_no_predicate_loses_a_row(tmp_path, options):
    chance = random.Random(3)
    texts = [text for word in WORDS for text in [word] * 60] + chance.choices([*WORDS, None], k=40)
    write(tmp_path / "a.ffs", texts, **options)
    for test in TESTS:
        for word in chance.sample(WORDS, 3) + WORDS[WORDS.index(LONG) :][:2]:
            predicate = f"s {test.format(word)}"
            found, every = (pbio.read_arrow(tmp_path, predicate=predicate, skipBlocks=skips) for skips in (True, False))
            assert found == every, predicate


def test_blocks_are_skipped_unless_strings_are_decoded(tmp_path, caplog):
    caplog.set_level(logging.INFO, "pbio_spark.source")
    write(tmp_path / "a.ffs", [f"é{n:04}" for n in range(500)])
    assert pbio.read_arrow(tmp_path, predicate="s = 'Ã©0499'", encoding="ISO-8859-1")["n"].to_pylist() == [499]
    assert "skips" not in caplog.text
    assert pbio.read_arrow(tmp_path, predicate="s = 'é0499'")["n"].to_pylist() == [499]
    assert "skips" in caplog.text


def test_verify_compares_them(tmp_path):
    write(path := tmp_path / "a.ffs", ["bad", "good"])
    file_index = read_sidecar(FS, str(path), FileVersion.of_stat(path.stat()))
    path.write_bytes(path.read_bytes().replace(b"good", b"gold"))
    with opened(str(path)) as source:
        (problem,) = range_problems(str(path), source, file_index)
    assert "the greatest s" in problem.reason
