"""The options `columns` and `predicate`, through `read_arrow` and the command line."""

import json
import math
import random
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb
from ecode.native import compile as compiling
from pbio_spark.engine.columns.decode.decoder import Decoder
from pbio_spark.storage import files
from pbio_spark.tables.files import splits
from pbio_spark.wire.indexes import sidecar
from tests.engine.pushdown.table import ROWS, index, predicate
from tests.selection import LONG


def seqs(path, **options):
    return pb.read_arrow(path, **options).column("seq").to_pylist()


def code_of(path, **options):
    with pytest.raises(pb.PbioError) as caught:
        pb.read_arrow(path, **options)
    return caught.value.code


def save(path, fields, rows, form=None):
    path.parent.mkdir(exist_ok=True)
    form = form or pb.Format.of(pb.parse_record({"r": fields}))
    with pb.FileWriter(path) as writer:
        for row in rows:
            writer.data(form, dict(zip(fields, row, strict=True)))
    return form


@pytest.fixture
def decoded(monkeypatch):
    """By column, how many values have been decoded."""
    counts, decode = {}, Decoder.decode

    def counting(self, starts, ends):
        found = decode(self, starts, ends)
        for name in pa.table(found.batch).flatten().schema.names:
            counts[name] = counts.get(name, 0) + len(starts)
        return found

    monkeypatch.setattr(Decoder, "decode", counting)
    return counts


@pytest.mark.more
@pytest.mark.parametrize("mode", ["FAILFAST", "PERMISSIVE"])
def test_random_predicates_keep_the_rows_that_sql_keeps(table, mode):
    rng, rows = random.Random(mode), pb.read_arrow(table).to_pylist()
    for _ in range(2000 if LONG else 120):
        text, meaning = predicate(rng)
        columns = rng.choice([["seq"], ["seq", "hops.ms", "place.name", "day"], None])
        wanted = [row["seq"] for row in rows if meaning(row)]
        assert seqs(table, predicate=text, columns=columns, mode=mode) == wanted, text


def test_only_needed_columns_of_needed_records_are_decoded(table, decoded):
    found = pb.read_arrow(table, columns=["place.x", "hops.ms", "host"], predicate="seq = 7", skipBlocks=False)
    assert found.select(["place", "hops"]).to_pylist() == [{"place": {"x": -7}, "hops": [{"ms": 7}]}]
    assert decoded == {"seq": 6 * ROWS + 1, "place.x": 1, "hops": 1, "host": 1}


@pytest.mark.parametrize(
    "text",
    [
        "seq = 7",
        "price = 1.75",
        "at = '2026-03-01 07:00'",
        "load > 1 AND load < 2",
        "extra > 49",
        "seq IS NULL AND small = 3",
    ],
)
def test_statistics_skip_blocks(table, decoded, text):
    pb.read_arrow(table, columns=["seq"], predicate=text)
    assert decoded.get("seq", 0) < 2 * ROWS


def test_statistics_of_a_field_in_a_structure(tmp_path, decoded):
    form = pb.Format.of(pb.parse_record({"r": {"seq": "long", "at": "point"}, "point": {"x": "uint64"}}))
    save(tmp_path / "a.ffs", ["seq", "at"], [(n, {"x": 2**64 - 1 - n}) for n in range(100)], form)
    index(tmp_path)
    assert seqs(tmp_path, predicate=f"at.x = {2**64 - 8}") == [7]
    assert decoded["seq"] < 30


def test_nan_is_found_in_blocks_of_small_numbers_also_by_sidecars_that_do_not_tell(tmp_path, decoded, monkeypatch):
    save(tmp_path / "a.ffs", {"seq": "long", "x": "double"}, [(n, math.nan if n == 50 else 0.0) for n in range(100)])
    index(tmp_path)
    assert seqs(tmp_path, predicate="x > 1") == [50]
    assert decoded["x"] < 30
    now = sidecar.ranges_to_json
    monkeypatch.setattr(sidecar, "ranges_to_json", lambda one: {k: v for k, v in now(one).items() if k != "nans"})
    index(tmp_path)
    assert seqs(tmp_path, predicate="x > 1") == [50]


def test_a_new_constant_compiles_nothing(table, monkeypatch):
    assert seqs(table, predicate="seq = 7 AND host <> 'q'") == [7]
    monkeypatch.setattr(compiling, "_compile", None)
    known = set(compiling._compiled)
    assert seqs(table, predicate="seq = 9 AND host <> '\"; }'") == [9]
    assert set(compiling._compiled) == known


def test_files_in_other_folders_are_not_opened_but_their_columns_remain(tmp_path, monkeypatch):
    save(tmp_path / "day=1/a.ffs", {"seq": "long"}, [(1,)])
    save(tmp_path / "day=2/a.ffs", {"seq": "long", "more": "int"}, [(2, 5)])
    index(tmp_path)
    (tmp_path / "day=3").mkdir()
    (tmp_path / "day=3/a.ffs").write_bytes(b"no records")
    opened = []
    monkeypatch.setattr(files, "_open_file", lambda path, open_=files._open_file: opened.append(path) or open_(path))
    assert pb.read_arrow(tmp_path, predicate="day = 1").to_pylist() == [{"seq": 1, "more": None, "day": 1}]
    assert {Path(path).parent.name for path in opened if path.endswith(".ffs")} == {"day=1", "day=3"}
    assert seqs(tmp_path, schema=pa.schema({"seq": pa.int64()}), predicate="DAY < 3 AND seq > 1") == [2]


def test_counts_come_from_sidecars_while_they_are_valid(tmp_path, monkeypatch):
    save(tmp_path / "day=1/a.ffs", {"seq": "long"}, [(1,), (2,)])
    save(tmp_path / "day=2/a.ffs", {"seq": "long"}, [(3,)])
    index(tmp_path)
    late = pb.read_batches(tmp_path, columns=[])
    with monkeypatch.context() as patch:
        patch.setattr(splits, "read_split", None)
        assert pb.read_arrow(tmp_path, columns=[]).num_rows == 3
        assert pb.read_arrow(tmp_path, columns=["day"], predicate="day <> 2").to_pydict() == {"day": [1, 1]}
    assert pb.read_arrow(tmp_path, columns=[], filter="{ return input.seq > 1; }").num_rows == 2
    save(tmp_path / "day=2/a.ffs", {"seq": "long"}, [])
    assert pb.read_arrow(tmp_path, columns=[]).num_rows == 2
    with pytest.raises(pb.PbioError) as caught:
        late.read_all()
    assert caught.value.code == "PBIO_ROWS_GONE"


OLD = {"seq": "long", "kpa": "double", "note": "int", "same": "int"}


@pytest.mark.more
@pytest.mark.parametrize(
    ("code", "text", "wanted", "skips"),
    [
        ("old.seq = new.id;", "seq < 2", [0, 1], True),
        ("old.seq = new.id;", "kpa = 99", [99], True),
        ("old.seq = new.id;", "same = 99", [1], True),
        ("old.seq = (char) (3 * new.id);", "seq = -127", [-127], False),
        ("old.seq = new.id; if (new.id == 90) old.seq = -1;", "seq < 0", [-1], False),
        ("old.seq = new.id; { long *p = &old.seq; *p -= 99; }", "seq < -98", [-99], False),
        ("if (new.id == 90) return; old.seq = new.id;", "seq < 1 OR seq IS NULL", [0, 0], False),
    ],
)
def test_a_predicate_speaks_of_values_after_transforms(tmp_path, decoded, code, text, wanted, skips, caplog):
    old = pb.Format.of(pb.parse_record({"r": OLD}))
    fields = {"id": "long", "kpa": "double", "same": "int"}
    code = f"{{ old.kpa = new.kpa / 1000; old.note = 1; old.same = 100 - new.same; {code} }}"
    save(tmp_path / "a.ffs", fields, [(n, 1000.0 * n, n) for n in range(100)])
    index(tmp_path)
    transforms = [{"from": pb.parse_record({"r": fields}), "to": old.record, "ecode": code}]
    with caplog.at_level("INFO"):
        assert seqs(tmp_path, readerFormat=old.record, transforms=transforms, predicate=text, columns=["seq"]) == wanted
    assert ("skips" in caplog.text) == skips


def test_the_route_is_that_of_the_whole_type(tmp_path):
    """For the column `seq` alone, the record as it is would be a perfect match."""
    fields = {"seq": "long", "b": "int"}
    old, new = pb.parse_record({"r": {"seq": "long", "a": "int"}}), save(tmp_path / "a.ffs", fields, [(1, 2)])
    transforms = [{"from": new.record, "to": old, "ecode": "{ old.seq = 10 * new.seq; old.a = new.b; }"}]
    assert seqs(tmp_path, readerFormat=old, transforms=transforms, columns=["seq"], predicate="seq > 5") == [10]


def test_defaults_and_aliases_come_before_the_predicate(tmp_path):
    save(tmp_path / "a.ffs", {"seq": "long", "n": "int"}, [(1, 5)])
    save(tmp_path / "b.ffs", {"seq": "long", "n": "int", "m": "int"}, [(2, 6, 0)])
    index(tmp_path)
    assert seqs(tmp_path, defaults={"m": 9}, predicate="m = 9") == [1]
    assert seqs(tmp_path, predicate="m IS NULL") == [1]
    assert seqs(tmp_path, fieldAliases={"k": "n"}, predicate="k = 6") == [2]


def test_lenient_modes_see_bad_values_in_columns_that_are_left_out(tmp_path):
    save(
        tmp_path / "a.ffs",
        {"seq": "long", "s": "string", "t": "string"},
        [(1, "a", ""), (2, b"\xff", ""), (3, "c", "")],
    )
    index(tmp_path)
    assert seqs(tmp_path, columns=["seq"]) == [1, 2, 3]
    assert seqs(tmp_path, columns=["seq"], mode="DROPMALFORMED") == [1, 3]
    assert seqs(tmp_path, columns=["seq"], mode="PERMISSIVE", predicate="seq IS NULL OR seq > 9") == [None]
    assert seqs(tmp_path, mode="PERMISSIVE", predicate="_corrupt_record IS NULL AND seq > 1") == [3]
    assert pb.read_arrow(tmp_path, columns=[], mode="DROPMALFORMED").num_rows == 2
    assert code_of(tmp_path, predicate="s = 'c'") == "PBIO_BAD_STRING"


def test_times_without_an_offset_are_in_the_time_zone(table):
    assert seqs(table, predicate="at = '2026-03-01 03:00'", timeZone="Europe/Paris") == [2]
    assert seqs(table, predicate="at = TIMESTAMP '2026-03-01 03:00Z'", timeZone="-05:00") == [3]
    assert seqs(table, predicate="at = DATE '2026-03-01'") == [0]


@pytest.mark.parametrize(
    ("options", "code"),
    [
        *(
            ({"predicate": text}, "PBIO_BAD_OPTION")
            for text in ("seq >", "seq + 1 > 2", "host LIKE '%a'", "f(seq, 'a')")
        ),
        *(({"predicate": text}, "PBIO_BAD_OPTION") for text in ("at > DATE '2026-13-01'", "{ return 1; }", 3)),
        ({"predicate": "(ok AND (ok OR " * 40 + "ok" + "))" * 40}, "PBIO_BAD_OPTION"),
        ({"timeZone": "Mars/Olympus"}, "PBIO_BAD_OPTION"),
        *(({"predicate": text}, "PBIO_UNKNOWN_COLUMN") for text in ("sek = 1", "place.z = 1", "hops.ms = 1")),
        ({"columns": ["place.z"]}, "PBIO_UNKNOWN_COLUMN"),
        *(({"predicate": text}, "PBIO_INCOMPATIBLE_TYPE") for text in ("host = 1", "seq = 'a'", "seq", "on_day = 1")),
        *(({"predicate": text}, "PBIO_INCOMPATIBLE_TYPE") for text in ("seq LIKE '1%'", "place = 1", "seq = true")),
    ],
)
def test_mistakes_are_refused(table, options, code):
    assert code_of(table, **options) == code


def test_the_command_line(pbio, table, tmp_path):
    assert pbio("count", table, "--predicate", "day = 1").out == f"{2 * ROWS}\n"
    ran = pbio("cat", table, "--columns", "day,seq", "--predicate", "seq between 39 and 41", "-n", "2")
    assert list(map(json.loads, ran.out.splitlines())) == [{"day": 0, "seq": 39}, {"day": 1, "seq": 40}]
    assert pbio("convert", table, "-o", tmp_path / "a.parquet", "--columns", "seq", "--predicate", "seq < 2").code == 0
    assert pq.read_table(tmp_path / "a.parquet").to_pydict() == {"seq": [0, 1]}
    assert "PBIO_UNKNOWN_COLUMN" in pbio("cat", table, "--predicate", "sek = 1").err


def test_a_comparison_with_negative_zero_leaves_later_predicates_right(tmp_path):
    pb.write(pa.table({"x": [0.0, 1.0]}), tmp_path / "t")
    assert pb.read_arrow(tmp_path / "t", predicate="x <= '-0.0' or x > 0.5")["x"].to_pylist() == [0.0, 1.0]
    assert pb.read_arrow(tmp_path / "t", predicate="x != '0.0'")["x"].to_pylist() == [1.0]
