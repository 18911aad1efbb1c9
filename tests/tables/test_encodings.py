"""The option `encoding`: columns, predicates and programs see the text that Python's codecs give."""

import encodings
import json
import operator
import pkgutil
import random
import signal
import struct

import duckdb
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pbio
from ecode.native import recoding
from pbio_spark.engine.columns import RecordRoute, SharedPlans, SingleConverter, route_to_converter
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.schema import Presentation, record_to_arrow
from pbio_spark.wire import ITEM_HEAD, encode
from tests import command
from tests.selection import sample
from tests.spark.files.skipping.made import index
from tests.unreadable import as_other_writers

run_pbio = command.pbio

LETTERS = {
    "shift_jis": "aA\\@ソ表アセ",  # The second bytes of the last four are those of \, A and Z.
    "gbk": "aA@温度丂亅",
    "cp037": "aAzZ09 é",
    "cp1252": "aA€éÿŒ",
    "iso2022_jp": "a$%ソ表",
    "utf-7": "a+-é😀",
    "latin1": "aAéÿÃ©",
}
INCLUDES = "#include <string.h>\n#include <text.h>\n"
ITEM = pbio.Format.of({"item": {"id": "int32", "s": "string", "c": "char[48]"}})


def write(path, form, rows):
    """Write rows whose text is given as bytes. The array `c` is filled up with zeros."""
    if isinstance(rows, list):
        rows = pa.Table.from_pylist([row | {"c": row["c"].ljust(48, b"\0")} for row in rows])
    with as_other_writers(), pbio.open_writer(path, form) as writer:
        writer.write(rows)


def write_items(path, texts, codec):
    stored = [None if text is None else text.encode(codec) for text in texts]
    write(path, ITEM, [{"id": n, "s": data, "c": data or b""} for n, data in enumerate(stored)])


def draw_texts(chance, codec, count):
    return ["".join(chance.choices(LETTERS[codec], k=chance.randrange(4))) for _ in range(count)]


def read_ids(path, **options):
    return pbio.read_arrow(path, **options)["id"].to_pylist()


def refusal(path, **options):
    with pytest.raises(pbio.PbioError) as caught:
        pbio.read_arrow(path, **options)
    return caught.value


def quoted(text):
    return json.dumps(text, ensure_ascii=False)


def decoded(data, codec):
    try:
        return data.decode(codec).encode().decode()
    except UnicodeError:
        return None


@pytest.mark.more
@pytest.mark.filterwarnings("ignore:.*invalid .*escape")
def test_each_codec_of_python_decodes_or_refuses_bytes_as_python_does(tmp_path):
    chance = random.Random(0)
    values = [bytes(chance.choices(range(1, 256), k=chance.randrange(4))) for _ in range(60)]
    values += [b"+2AA-", b"\\ud800", b"xn--", b"\x1b$B%=", b"\xef\xbb\xbfa"]
    write(tmp_path / "a.ffs", ITEM, [{"id": n, "s": data, "c": data} for n, data in enumerate(values)])
    refused = set()
    for name in (module.name for module in pkgutil.iter_modules(encodings.__path__)):
        try:
            rows = pbio.read_arrow(tmp_path, encoding=name, mode="DROPMALFORMED").to_pylist()
        except pbio.PbioError as error:
            assert error.code == "PBIO_BAD_OPTION"  # noqa: PT017 - only some names are refused
            refused.add(name)
            continue
        texts = [decoded(data, "utf-8" if name.startswith(("utf_16", "utf_32")) else name) for data in values]
        assert rows == [{"id": n, "s": text, "c": text} for n, text in enumerate(texts) if text is not None], name
    others = {"_win_cp_codecs", "aliases", "mbcs", "oem", "rot_13", "undefined"}
    assert refused - others == {f"{name}_codec" for name in ("base64", "bz2", "hex", "quopri", "uu", "zlib")}


@pytest.mark.parametrize("name", ["base64", "rot13", "zlib", "undefined", "GKB", "", "a\0b"])
def test_a_name_of_no_text_codec_is_refused(tmp_path, name):
    write_items(tmp_path / "a.ffs", ["a"], "ascii")
    assert refusal(tmp_path, encoding=name).code == "PBIO_BAD_OPTION"


@pytest.mark.parametrize("codec", sample(LETTERS, in_ci=7))
def test_nested_text_is_decoded_in_batches_and_in_single_records(tmp_path, codec):
    schema = pa.schema(
        {
            "names": pa.list_(pa.string()),
            "tags": pa.map_(pa.string(), pa.string()),
            "inner": pa.struct({"s": pa.string(), "raw": pa.binary()}),
        }
    )
    texts = draw_texts(random.Random(1), codec, 8)

    def make_rows(to_value):
        inners = [{"s": to_value(text), "raw": b"\x83\0"} for text in texts[1:]]
        return [
            {"names": [to_value(text), None], "tags": [(to_value(text), None)], "inner": inner}
            for text, inner in zip(texts, [None, *inners], strict=True)
        ]

    form = pbio.Format.of(schema)
    stored_schema = pa.schema(
        {
            "names": pa.list_(pa.binary()),
            "tags": pa.map_(pa.binary(), pa.binary()),
            "inner": pa.struct({"s": pa.binary(), "raw": pa.binary()}),
        }
    )
    stored = pa.Table.from_pylist(make_rows(lambda text: text.encode(codec)), stored_schema)
    write(tmp_path / "a.ffs", form, stored)
    assert pbio.read_arrow(tmp_path, encoding=codec).to_pylist() == make_rows(str)

    spec = ColumnSpec(record_to_arrow(ITEM.record), Presentation(encoding=codec))
    single = SingleConverter(route_to_converter(ITEM, RecordRoute(), spec, SharedPlans(), fused=False))
    for text in texts:
        data = text.encode(codec)
        record = encode(ITEM, {"id": 1, "s": data, "c": list(data.ljust(48, b"\0"))})
        assert single.convert(bytes(ITEM_HEAD) + record) == {"id": 1, "s": text, "c": text}


def test_a_character_that_a_full_array_cuts_makes_a_bad_record(tmp_path):
    names = ["温度".encode("gbk"), "a温度".encode("gbk"), b"a\0\x81\x81"]
    (tmp_path / "a.bin").write_bytes(b"".join(struct.pack("=i4s", n, name) for n, name in enumerate(names)))
    options = {"cHeader": "struct item { int id; char name[4]; };", "encoding": "GBK"}
    error = refusal(tmp_path, **options)
    assert (error.code, error.field) == ("PBIO_BAD_STRING", "$.name")
    assert pbio.read_arrow(tmp_path, mode="PERMISSIVE", **options)["name"].to_pylist() == ["温度", None, "a"]
    options |= {"filter": INCLUDES + '{ return strndup(input.name, 4) != "a"; }', "columns": ["id"]}
    assert refusal(tmp_path, **options).code == "PBIO_BAD_STRING"
    assert read_ids(tmp_path, mode="DROPMALFORMED", **options) == [0]


@pytest.mark.parametrize("codec", sample(LETTERS, in_ci=7))
def test_predicates_see_decoded_text_and_statistics_lose_no_row(tmp_path, codec):
    chance = random.Random(2)
    words = draw_texts(chance, codec, 6)
    texts = [word for word in words for _ in range(60)]
    write_items(tmp_path / "a.ffs", texts, codec)
    index(tmp_path / "a.ffs")
    for sign, holds in {"=": operator.eq, "<": operator.lt, ">=": operator.ge}.items():
        for word in words[:3]:
            predicate = f"{chance.choice('ssc')} {sign} '{word.replace(chr(92), 2 * chr(92))}'"
            expected = [n for n, text in enumerate(texts) if holds(text, word)]
            assert read_ids(tmp_path, encoding=codec, predicate=predicate) == expected, predicate


@pytest.mark.more
def test_polars_duckdb_and_the_command_see_decoded_text(tmp_path, run_pbio):
    write_items(tmp_path / "a.ffs", ["pump"] * 99 + ["PUMP", "7", None], "cp037")
    index(tmp_path / "a.ffs")
    table = pbio.scan(tmp_path, encoding="cp037")
    assert table.to_polars().filter(pl.col("s") < "a").collect()["id"].to_list() == [99, 100]
    assert duckdb.from_arrow(table).filter("s = 'PUMP'").fetchall() == [(99, "PUMP", "PUMP")]
    ran = run_pbio("cat", tmp_path, "--encoding", "cp037", "--predicate", "s = '7'")
    assert json.loads(ran.out) == {"id": 100, "s": "7", "c": "7"}


@pytest.mark.more
@pytest.mark.spark
def test_spark_sees_decoded_text_in_pushed_filters_and_programs(tmp_path, spark):
    texts = ["pump"] * 99 + ["PUMP", "7é", None]
    write_items(tmp_path / "a.ffs", texts, "cp037")
    index(tmp_path / "a.ffs")

    def find_ids(condition, **options):
        frame = spark.read.format("pbio").options(encoding="cp037", **options).load(str(tmp_path))
        return sorted(row.id for row in frame.where(condition).collect())

    assert find_ids("s < 'a'") == [99, 100]
    assert find_ids("s LIKE 'PU%' OR c IN ('7é', 'x')") == [99, 100]
    assert find_ids("true", filter='{ return input.s == "7é"; }') == [100]

    record = encode(ITEM, {"id": 1, "s": "7é".encode("cp037"), "c": [0] * 48})
    column = pbio.from_pbio("value", "s string", [ITEM], {"encoding": "cp037"})
    assert spark.createDataFrame([(bytearray(record),)], "value binary").select(column).first()[0].s == "7é"


@pytest.mark.more
def test_a_channel_is_filtered_by_the_reader_and_not_by_a_modulator(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("items", ITEM)
    stored = [{"id": n, "s": text.encode("cp037"), "c": bytes(48)} for n, text in enumerate(["a", "b"])]
    with as_other_writers():
        channel.submit(pa.Table.from_pylist(stored))
    source = '{ return input.s == "b"; }'
    assert read_ids(tmp_path, channel="items", encoding="cp037", filter=source) == [1]
    error = refusal(tmp_path, channel="items", encoding="cp037", modulator={"filter": source})
    assert (error.code, "do not decode cp037" in str(error)) == ("PBIO_BAD_OPTION", True)


@pytest.mark.parametrize("codec", sample(LETTERS, in_ci=7))
def test_filters_see_decoded_text(tmp_path, codec):
    chance = random.Random(3)
    texts = [None, *draw_texts(chance, codec, 40)]
    write_items(tmp_path / "a.ffs", texts, codec)
    word, letter = max(texts[1:], key=len), chance.choice(LETTERS[codec][:4])
    tests = {
        f"input.s == {quoted(word)}": lambda text: text == word,
        f"input.c != {quoted(word)}": lambda text: text != word,
        f"strcmp(input.s, {quoted(word)}) < 0": lambda text: text < word,
        f"strstr(input.s, {quoted(letter)}) != 0": lambda text: letter in text,
        "strchr(input.s, 'A') != 0": lambda text: "A" in text,
        "input.s[0] == 'a'": lambda text: text.startswith("a"),
        'strlen(input.s) == strlen("aa")': lambda text: len(text.encode(codec if codec == "latin1" else "utf-8")) == 2,
        'input.s == "\u0416"': lambda _: False,
    }
    outputs = "".join(f"output.t{n} = {test};" for n, test in enumerate(tests))
    table = pbio.read_arrow(
        tmp_path,
        encoding=codec,
        filter="{ return input.s != 0; }",
        transform=INCLUDES + "{" + outputs + "}",
        schema=pa.schema({f"t{n}": pa.bool_() for n in range(len(tests))}),
    )
    for (test, holds), column in zip(tests.items(), table.columns, strict=True):
        assert column.to_pylist() == list(map(holds, texts[1:])), test
    found = read_ids(tmp_path, encoding=codec, filter=f"{{ return input.s == {quoted(word)}; }}")
    assert found == [n for n, text in enumerate(texts) if text == word]


@pytest.mark.parametrize("codec", sample(LETTERS, in_ci=7))
def test_a_transform_writes_copies_literals_defaults_and_numbers_as_text(tmp_path, codec):
    word = LETTERS[codec]
    write_items(tmp_path / "a.ffs", [word, None], codec)
    transform = f"""{INCLUDES}{{
        output.s = input.s; output.c = strndup(input.c, 48); output.literal = {quoted(word)};
        output.number = ltoa(input.id); output.note = input.note;
        output.tail = input.s ? strndup(strstr(input.s, {quoted(word[-2])}), 9) : "";
    }}"""
    reader = {"item": {"id": "int32", "s": "string", "c": "char[48]", "note": {"type": "string", "default": word}}}
    names = ("s", "c", "literal", "number", "note", "tail")
    schema = pa.schema(dict.fromkeys(names, pa.string()))
    table = pbio.read_arrow(tmp_path, encoding=codec, transform=transform, schema=schema, readerFormat=reader)
    expected = [(word, word, word, "0", word, word[-2:]), (None, "", word, "1", word, "")]
    assert table.to_pylist() == [dict(zip(names, row, strict=True)) for row in expected]


@pytest.mark.parametrize("codec", sample(LETTERS, in_ci=7))
def test_steps_between_versions_keep_text(tmp_path, codec):
    word = LETTERS[codec]
    note = {"type": "char[40]", "default": word}
    old = pbio.Format.of({"item": {"id": "int32", "a": "char[48]", "b": "string", "n": "int32", "label": "char[48]"}})
    new = pbio.Format.of({"item": {"id": "int32", "s": "string", "c": "char[48]", "digits": "string"}})
    stored = word.encode(codec)
    write(tmp_path / "a.ffs", new, [{"id": 0, "s": stored, "c": stored, "digits": "42".encode(codec)}])
    reader = {"item": {"id": "int32", "a": "char[48]", "b": "string", "n": "int32", "label": "char[48]", "note": note}}
    changes = {"a": "s", "b": "c", "n": "digits", "label": quoted(word)}
    options = {
        "encoding": codec,
        "readerFormat": reader,
        "formatBodies": f"{old.id.hex()}:{old.body.hex()}",
        "transforms": [{"from": new.id.hex(), "to": old.id.hex(), "changes": changes}],
    }
    expected = [{"id": 0, "a": word, "b": word, "n": 42, "label": word, "note": word}]
    assert pbio.read_arrow(tmp_path, **options).to_pylist() == expected
    tests = (f"{text} == {quoted(word)}" for text in ("strndup(input.a, 48)", "input.b", "strndup(input.note, 40)"))
    assert read_ids(tmp_path, filter=f"{INCLUDES}{{ return {' && '.join(tests)}; }}", **options) == [0]


@pytest.mark.parametrize(
    ("codec", "test"),
    [
        ("cp037", "input.c[0] == 'a'"),
        ("shift_jis", "input.c[1] == 'A'"),
        ("gbk", 'strstr(input.s, "a") == input.s'),
        ("cp1252", 'input.c[0] == input.s[strcspn(input.s, "a")]'),
        ("ascii", '(input.id ? "é" : "a") == input.s'),
    ],
)
def test_a_filter_that_would_misread_stored_bytes_is_refused(tmp_path, codec, test):
    write_items(tmp_path / "a.ffs", ["a"], codec)
    assert refusal(tmp_path, encoding=codec, filter=f"{INCLUDES}{{ return {test}; }}").code == "PBIO_BAD_PROGRAM"


@pytest.mark.parametrize(("codec", "word"), [("cp037", "a"), ("cp1252", "é")])
def test_an_array_that_starts_as_a_literal_of_other_bytes_is_refused(tmp_path, codec, word):
    write_items(tmp_path / "a.ffs", [word], codec)
    source = f'{INCLUDES}{{ char word[4] = "{word}"; return input.s == strndup(word, 4); }}'
    assert refusal(tmp_path, encoding=codec, filter=source).code == "PBIO_BAD_PROGRAM"


def test_a_single_char_meets_a_literal_only_where_they_mean_the_same(tmp_path):
    (tmp_path / "a.bin").write_bytes(b"NY")
    options = {"cHeader": "struct item { char id; };", "filter": "{ return input.id == 'Y'; }"}
    assert read_ids(tmp_path, encoding="gbk", **options) == [ord("Y")]
    assert refusal(tmp_path, encoding="cp037", **options).code == "PBIO_BAD_PROGRAM"


@pytest.mark.parametrize("codec", sample(["cp037", "shift_jis"], in_ci=2))
def test_a_string_that_is_copied_by_its_elements_keeps_its_text(tmp_path, codec):
    write_items(tmp_path / "a.ffs", [LETTERS[codec]], codec)
    transform = f"""{INCLUDES}{{
        char copy[48]; char *next = copy; string text = input.s; int i;
        for (i = 0; i < strlen(text); i++) *next++ = input.s[i];
        output.s = strndup(copy, 48); output.same = input.s[0] == input.c[0];
    }}"""
    schema = pa.schema({"s": pa.string(), "same": pa.bool_()})
    table = pbio.read_arrow(tmp_path, encoding=codec, transform=transform, schema=schema)
    assert table.to_pylist() == [{"s": LETTERS[codec], "same": True}]


def test_a_step_from_binary_to_a_string_keeps_its_text(tmp_path):
    stored = pbio.Format.of({"item": {"data": "binary"}})
    reader = pbio.Format.of({"item": {"s": "string"}})
    write(tmp_path / "a.ffs", stored, pa.table({"data": ["温度".encode("gbk"), b"a\0b"]}))
    options = {
        "readerFormat": {"item": {"s": "string"}},
        "formatBodies": f"{reader.id.hex()}:{reader.body.hex()}",
        "transforms": [{"from": stored.id.hex(), "to": reader.id.hex(), "changes": {"s": "data"}}],
    }
    assert pbio.read_arrow(tmp_path, encoding="gbk", mode="DROPMALFORMED", **options).to_pylist() == [{"s": "温度"}]


@pytest.mark.parametrize(
    ("codec", "test"),
    [
        ("cp1252", "input.c[1] == 'a'"),
        ("cp037", "(input.c[1] & 255) == 0x81"),
        ("cp1252", r'input.s == "\351a"'),
        ("latin1", r'input.s == "\351a"'),
    ],
)
def test_a_filter_may_name_stored_bytes(tmp_path, codec, test):
    write_items(tmp_path / "a.ffs", ["b", "éa"], codec)
    assert read_ids(tmp_path, encoding=codec, filter=f"{{ return {test}; }}") == [1]


def test_escapes_spell_latin_bytes_whatever_else_a_program_has(tmp_path):
    write_items(tmp_path / "a.ffs", ["é", "Ã©", "ÿ"], "latin1")
    program = r'{ /* température */ return input.s == "\303\251" || input.s == "ÿ"; }'
    assert read_ids(tmp_path, encoding="latin1", filter=program) == [1, 2]


@pytest.mark.more
@pytest.mark.machine_code
def test_ctrl_c_inside_a_filter_ends_the_read_and_drops_no_row(tmp_path, monkeypatch, request):
    given = signal.signal(signal.SIGINT, signal.default_int_handler)  # a script's background job ignores it
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, given))
    write_items(tmp_path / "a.ffs", ["a", "b"], "gbk")
    recode = recoding.recode_text

    def interrupt(*arguments):
        signal.raise_signal(signal.SIGINT)
        return recode(*arguments)

    monkeypatch.setattr(recoding, "recode_text", interrupt)
    with pytest.raises(KeyboardInterrupt):
        pbio.read_arrow(tmp_path, encoding="gbk", mode="DROPMALFORMED", filter='{ return input.s == "a"; }')
