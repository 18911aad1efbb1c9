"""A name cannot add a line to what people read, and the case of a suffix does not matter."""

import json
import logging
import re
from pathlib import Path

import pytest

import pbio_spark as pb
from ecode.semantics.values import zero
from pbio_spark.base.text import LOGGERS

FORGED = "\nforged"


def version(**fields):
    inner = pb.Struct(f"S{FORGED}", (pb.Field(f"x{FORGED}", pb.INT32),))
    own = [pb.Field(name + FORGED, type_, pb.Notes(units=f"m{FORGED}")) for name, type_ in fields.items()]
    return pb.Format.of(pb.record(f"T{FORGED}", [*own, pb.Field(f"s{FORGED}", pb.Ref(inner.name))], [inner]))


@pytest.mark.more
@pytest.mark.parametrize(
    "command",
    [
        *("schema A", "schema A B", "schema --arrow A", "schema --spark A", "formats A", "formats --layout A"),
        *(
            "cat A B",
            "cat --all A",
            "count A B",
            "hexdump A",
            "verify A",
            "index A",
            "lineage A B",
            "lineage --dot A B",
        ),
        *("diff A B", "match B A", "match B A --explain", "check A B", "check A B --suggest"),
        *("cat A --columns missing", "cat A --predicate missing>1", "cat A --reader-format missing"),
        *("cat MISSING", "convert A -o OUT", "space create SPACE c --like A"),
    ],
)
def test_no_command_prints_a_line_of_a_name(tmp_path, pbio, caplog, command):
    paths = {name: tmp_path / f"{name}{FORGED}.ffs" for name in ("A", "B", "MISSING", "OUT", "SPACE")}
    pb.ChannelSpace.create(paths["SPACE"])
    for name, form in (("A", version(a=pb.INT32, b=pb.INT32)), ("B", version(a=pb.STRING, c=pb.INT32))):
        with pb.FileWriter(paths[name]) as writer:
            writer.data(form, zero(pb.Ref(form.name), {struct.name: struct for struct in form.record.structs}))
    ran = pbio(*(paths.get(word, word) for word in command.split()))
    assert "--help" not in ran.err
    assert ran.out + ran.err
    assert not re.search(r"^\s*forged", ran.out + ran.err + caplog.text, re.MULTILINE)


def test_errors_and_logs_escape_names(caplog):
    error = pb.PbioError("PBIO_BAD_BODY", FORGED, file=FORGED, format=FORGED, field=FORGED, hint=FORGED)
    assert len(str(error).splitlines()) == 3
    sources = "".join(path.read_text() for path in Path(pb.__file__).parent.rglob("*.py"))
    assert set(re.findall(r'getLogger\("(pbio_spark.*?)"\)', sources)) == set(LOGGERS)
    for name in LOGGERS:
        logging.getLogger(name).warning("%s: %s", FORGED, error)
    assert FORGED not in caplog.text


@pytest.mark.parametrize(
    ("name", "text"), [("R.H", "struct r { int id; };"), ("R.Json", json.dumps({"r": {"id": "int32"}}))]
)
def test_a_suffix_counts_in_any_case(tmp_path, pbio, name, text):
    (tmp_path / name).write_text(text)
    assert pbio("check", tmp_path / name, '{"r": {"id": "int32"}}').code == 0
