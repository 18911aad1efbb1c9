"""A file that begins with a long history is read as if each of its formats had been looked at alone."""

import gzip
import random
from unittest.mock import patch

import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading.walking import chunks
from pbio_spark.wire import Scanner


@pytest.fixture(scope="module")
def content(tmp_path_factory):
    version = {"r": {"f0": "int64"}}
    for number in range(1, 12):
        version = pbio.evolve(version, {"r": {f"f{number}": "int64"}}, changes={f"f{number - 1}": f"f{number}"})
    path = tmp_path_factory.mktemp("history") / "whole.ffs"
    with pbio.open_writer(path, version) as writer:
        writer.write([{"f11": 7}, {"f11": 8}])
    return path.read_bytes()


def read(path):
    try:
        return pbio.read_arrow(path, readerFormat="oldest").to_pylist()
    except pbio.PbioError as error:
        return str(error)


@pytest.mark.more
@pytest.mark.parametrize(("name", "window"), [("a.ffs", chunks.FIRST_WINDOW), ("a.ffs", 512), ("a.ffs.gz", 512)])
def test_a_cut_or_damaged_history_gives_the_same_rows_or_error(content, tmp_path, monkeypatch, name, window):
    monkeypatch.setattr(chunks, "FIRST_WINDOW", window)
    chance = random.Random(1)
    places = [4, 5, 11, 12, *chance.sample(range(len(content)), 8)]
    cut = [content[:place] for place in places]
    flipped = [content[:place] + bytes([content[place] ^ 1]) + content[place + 1 :] for place in places]
    results = []
    for number, variant in enumerate([content, *cut, *flipped]):
        path = tmp_path / f"{number}{name}"
        path.write_bytes(gzip.compress(variant) if name.endswith(".gz") else variant)
        results.append(read(path))
        with patch.object(Scanner, "pass_formats", return_value=[]):
            assert read(path) == results[-1]
    assert results[0] == [{"f0": 7}, {"f0": 8}]
