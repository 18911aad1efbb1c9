"""An array of characters compares as text."""

import pytest

import pbio_spark as pbio
from morph import compile_transform
from tests.evolution.test_tables import write

NODE = {"node": {"name": "char[3]", "other": "char[5]", "s": "string", "n": "int32", "open": "char[n]"}}
ROWS = [
    {"name": "abc", "other": "abc", "s": "abc", "n": 3, "open": "abc"},
    {"name": "ab", "other": "abcde", "s": "", "n": 0, "open": ""},
    {"name": "x", "other": "x", "s": "y", "n": 4, "open": "abcd"},
]
TESTS = {
    'new.name == "abc"': [1, 0, 0],
    '"abc" != new.name': [0, 1, 1],
    'new.name < "abc"': [0, 1, 0],
    '"abc" <= new.name': [1, 0, 1],
    "new.name == new.other": [1, 0, 1],
    "new.name > new.s": [0, 1, 0],
    'new.open == "abc"': [1, 0, 0],
}


def test_both_engines_compare_an_array_of_characters_as_text(tmp_path):
    old = {"node": {f"t{number}": "int32" for number in range(len(TESTS))}}
    text = " ".join(f"old.t{number} = {test};" for number, test in enumerate(TESTS))
    form = pbio.evolve(old, NODE, text)
    write(tmp_path / "1.ffs", form, *ROWS)
    assert list(pbio.read_arrow(tmp_path, readerFormat=old).to_pydict().values()) == list(TESTS.values())
    program = compile_transform(text, form.record, form.history[0].record)
    sizes = {"name": 3, "other": 5, "open": 0}
    rows = (row | {name: list(row[name].encode().ljust(size, b"\0")) for name, size in sizes.items()} for row in ROWS)
    results = [program.run({"new": row}).outputs["old"].values() for row in rows]
    assert list(map(list, zip(*results, strict=True))) == list(TESTS.values())


def test_a_filter_finds_a_name_but_refuses_bytes(tmp_path):
    type_ = {"node": {"name": "char[3]", "key": {"type": "char[3]", "logical": "binary"}}}
    write(tmp_path / "1.ffs", type_, {"name": "abc", "key": b"a\0b"}, {"name": "ab", "key": b"a\0c"})
    assert pbio.read_arrow(tmp_path, filter='{ return input.name == "abc"; }')["name"].to_pylist() == ["abc"]
    with pytest.raises(pbio.PbioError, match="does not compare as text"):
        pbio.read_arrow(tmp_path, filter='{ return input.key == "a"; }')
