"""With the encoding UTF-16 or UTF-32, arrays of wide characters are text."""

import random
import struct

import pytest

import pbio_spark as pbio
from tests.selection import sample

ITEM = "#include <uchar.h>\nstruct item { uint16_t id; char16_t name[4]; };"


def wide(text, units, size=2, order="le"):
    return text.encode(f"utf-{8 * size}-{order}", "surrogatepass").ljust(units * size, b"\0")[: units * size]


def read(folder, data, **options):
    (folder / "a.bin").write_bytes(data)
    return pbio.read_arrow(folder, **{"encoding": "UTF-16", "machine": "x86_64", **options}).to_pylist()


@pytest.mark.parametrize("machine", sample(["x86_64", "sparc", "avr"], in_ci=3))
def test_wide_arrays_are_text_in_the_byte_order_of_the_machine(tmp_path, machine):
    header = """#include <uchar.h>
    #pragma pack(1)
    typedef wchar_t label_t[6];
    struct part { uint8_t n; char32_t name[3]; };
    struct item { label_t label; char plain[12]; char16_t rows[2][6]; struct part parts[2]; char16_t one; };"""
    order, size = "be" if machine == "sparc" else "le", 2 if machine == "avr" else 4
    chance, rows, data = random.Random(0), [], b""
    for _ in range(50):
        label, plain, first, second, name = (
            "".join(chance.choices("aĀ温😀\ufeff", k=chance.randrange(4))) for _ in "12345"
        )
        data += wide(label + "\0\ud800", 6, size, order) + plain.encode().ljust(12, b"\0")
        data += wide(first, 6, 2, order) + wide(second, 6, 2, order)
        data += 2 * (b"\7" + wide(name, 3, 4, order)) + wide("A", 1, 2, order)
        parts = 2 * [{"n": 7, "name": name}]
        rows.append({"label": label, "plain": plain, "rows": [first, second], "parts": parts, "one": 65})
    assert read(tmp_path, data, cHeader=header, machine=machine) == rows
    assert read(tmp_path, data, cHeader=header, machine=machine, encoding=f"utf_32_{order}") == rows


def test_the_wide_types_of_cpp_are_text(tmp_path):
    header = "#include <array>\nstruct item { const wchar_t a[2]; std::array<char16_t, 2> b; uint16_t c[2]; };"
    data = wide("温度", 2, 4) + wide("😀", 2) + wide("ab", 2)
    assert read(tmp_path, data, cHeader=header) == [{"a": "温度", "b": "😀", "c": [97, 98]}]


@pytest.mark.parametrize("encoding", ["UTF-8", "GBK", "binary"])
def test_other_encodings_leave_wide_arrays_numbers_in_the_same_format(tmp_path, encoding):
    numbers = pbio.Format.from_c("struct item { uint16_t id; uint16_t name[4]; };", machine="x86_64")
    rows = read(tmp_path, b"\1\0" + wide("ab", 4), cHeader=ITEM, encoding=encoding, formatId=numbers.id.hex())
    assert rows == [{"id": 1, "name": [97, 98, 0, 0]}]


def test_units_that_are_no_text_make_a_bad_record(tmp_path):
    data = b"".join(struct.pack("<H", n) + wide(name, 4) for n, name in enumerate(["温度计温", "abc😀", "\udc00"]))
    with pytest.raises(pbio.PbioError) as caught:
        read(tmp_path, data, cHeader=ITEM)
    assert (caught.value.code, caught.value.field) == ("PBIO_BAD_STRING", "$.name")
    assert read(tmp_path, data, cHeader=ITEM, mode="DROPMALFORMED") == [{"id": 0, "name": "温度计温"}]
    assert read(tmp_path, data, cHeader=ITEM, columns=["id"]) == [{"id": 0}, {"id": 1}, {"id": 2}]


def test_predicates_and_filters_see_wide_text(tmp_path):
    data = b"\0\0" + wide("温度", 4) + b"\1\0" + wide("a", 4)
    source = '#include <text.h>\n{ return strndup(input.name, 12) == "温度"; }'
    for options in ({"predicate": "name > 'z'"}, {"filter": source}):
        assert read(tmp_path, data, cHeader=ITEM, **options) == [{"id": 0, "name": "温度"}]


@pytest.mark.parametrize(
    ("member", "tails", "values"),
    [
        ("name[]", ["温度", "", "\0a", "a😀"], ["温度", "", "", "a😀"]),
        ("name[][2]", ["温度a\0", "", "😀"], [["温度", "a"], [], ["😀"]]),
    ],
)
def test_a_flexible_array_of_wide_characters_is_text(tmp_path, member, tails, values):
    data = b"".join(struct.pack("<H", len(units)) + units for units in (tail.encode("utf-16-le") for tail in tails))
    header = f"#include <uchar.h>\nstruct item {{ uint16_t size; char16_t {member}; }};"
    assert [row["name"] for row in read(tmp_path, data, cHeader=header, cLength="size + 2")] == values


def test_a_short_record_lacks_its_wide_text(tmp_path):
    header = "#include <uchar.h>\nstruct item { uint16_t size; char16_t name[2]; uint16_t n; };"
    data = b"\x08\0" + wide("温度", 2) + b"\7\0" + b"\6\0" + wide("a", 2) + b"\2\0"
    rows = read(tmp_path, data, cHeader=header, cLength="size", cShortRecords="null")
    assert [(row["name"], row["n"]) for row in rows] == [("温度", 7), ("a", None), (None, None)]


@pytest.mark.parametrize("options", [{"encoding": "UTF-16BE"}, {"cSync": "name[0] == 'a'", "cLength": "10"}])
def test_options_that_contradict_wide_text_are_refused(tmp_path, options):
    with pytest.raises(pbio.PbioError) as caught:
        read(tmp_path, b"\1\0" + wide("a", 4), cHeader=ITEM, **options)
    assert caught.value.code == "PBIO_BAD_OPTION"


def test_half_of_a_surrogate_pair_is_no_text_and_is_not_lost(tmp_path):
    data = struct.pack("<H", 1) + wide("abc😀", 4)
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_BAD_STRING.*encoding=.?binary"):
        read(tmp_path, data, cHeader=ITEM)
    assert read(tmp_path, data, cHeader=ITEM, encoding="binary")[0]["name"] == [97, 98, 99, 0xD83D]
    stored = read(tmp_path, data, cHeader=ITEM, charArraysAs="binary")[0]["name"]
    assert stored.rstrip(b"\0").decode(errors="surrogatepass") == "abc\ud83d"
