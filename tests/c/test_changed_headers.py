"""A process remembers the structs of a header only as long as the compiler would find the same ones."""

import os

import pytest

from pbio_spark import Format
from pbio_spark.formats.c_parser import process

pytestmark = pytest.mark.more

HEADER = '#include "board/sizes.h"\nstruct frame { char tag[TAG]; };'


@pytest.fixture
def folders(tmp_path):
    """Two folders of headers, of which the first overrides the second."""
    folders = [tmp_path / "own", tmp_path / "vendor"]
    for folder in folders:
        (folder / "board").mkdir(parents=True)
    define_tag(folders[1], 4)
    return folders


def define_tag(folder, length):
    path = folder / "board" / "sizes.h"
    path.write_text(f"#define TAG {length}\n")
    return path


def measure_frame(folders):
    return Format.from_c(HEADER, include_path=folders).base_length


def test_an_included_file_that_changes_with_its_size_and_time_is_read_again(folders):
    for length in (4, 8):
        os.utime(define_tag(folders[1], length), (0, 0))
        assert measure_frame(folders) == length


def test_a_new_file_in_an_earlier_folder_replaces_an_included_one(folders):
    assert measure_frame(folders) == 4
    define_tag(folders[0], 8)
    assert measure_frame(folders) == 8


def test_an_included_file_that_is_saved_while_the_compiler_runs_is_read_again(folders, monkeypatch):
    parse_headers = process.parse_headers

    def parse_and_save(sources):
        parsed = parse_headers(sources)
        define_tag(folders[1], 8)
        return parsed

    with monkeypatch.context() as patch:
        patch.setattr(process, "parse_headers", parse_and_save)
        assert measure_frame(folders) == 4
    assert measure_frame(folders) == 8


def test_an_unchanged_header_is_compiled_once(folders, monkeypatch):
    measure_frame(folders)
    monkeypatch.delattr(process, "parse_headers")
    assert measure_frame(folders) == 4
