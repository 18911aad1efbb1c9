"""What a later release stored is never misread: the message says to upgrade."""

import json
import time
from dataclasses import replace

import pytest
from pyspark.sql.datasource import CaseInsensitiveDict

import pbio_spark as pbio
from pbio_spark.base.stored_formats import UPGRADE
from pbio_spark.channels.layout import missing_path
from pbio_spark.channels.upkeep.check import problems
from pbio_spark.formats.body.opt_info import NOTES
from pbio_spark.formats.format import OptInfo
from pbio_spark.spark.bp5 import Bp5DataSource
from tests.releases.reading import COLUMNS, numbers, offset
from tests.releases.store import METER
from tests.spark.local import next_offset, source


@pytest.fixture
def release():
    return "0.9.0"


def make_later(path, key="version"):
    """Nothing but the version is known of the object, which keeps its length."""
    head, newline, rest = path.read_bytes().partition(b"\n")
    path.write_bytes(json.dumps({key: 99}).encode().ljust(len(head)) + newline + rest)


def refused(code):
    return pytest.raises(pbio.PbioError, match=f"(?s){code}.*{UPGRADE}")


@pytest.mark.more
@pytest.mark.parametrize(
    "files",
    ["wide/_space.json", "wide/_log/*3.json", "wide/_log/*.groups", "wide/_log/*.states", "space/_log/*.fold"],
)
def test_files_of_a_log(root, files):
    make_later(next(root.glob(files)))
    with refused("PBIO_BAD_LOG"):
        numbers(root / files.partition("/")[0], "meters")


def test_a_subscriber_and_the_note_of_its_absence(root, monkeypatch):
    space = pbio.ChannelSpace.open(str(root / "space"))
    (one,) = space.subscribers()
    (root / "space" / missing_path(one.channel, one.name)).write_text('{"version": 99}')
    monkeypatch.setattr(time, "time_ns", lambda: (one.seen + one.expires_after) * 1000)
    with refused("PBIO_BAD_LOG"):
        space.vacuum()
    make_later(next(root.glob("space/_subscribers/*.json")))
    with refused("PBIO_BAD_LOG"):
        numbers(root / "space", "meters", name=one.name)


@pytest.mark.more
def test_a_checkpoint_is_not_needed(root, caplog):
    make_later(max(root.glob("space/_log/*.checkpoint")), "format")
    assert numbers(root / "space", "meters") == [*range(201)]
    assert UPGRADE in caplog.text
    assert [one.hint for one in problems(pbio.ChannelSpace.open(str(root / "space")))] == [UPGRADE]


def test_a_sidecar(root):
    make_later(root / ".large.ffs.outline")
    with refused("PBIO_BAD_INDEX"):
        pbio.read_arrow(root / "large.ffs", ignoreCorruptFiles=True)


def test_a_format_and_its_notes():
    with refused("PBIO_BAD_BODY"):
        pbio.Format.from_body(METER.body[:3] + b"\3" + METER.body[4:])
    with refused("PBIO_BAD_OPT_INFO"):
        pbio.Format.from_structs([replace(METER.structs[0], opt_info=(OptInfo(NOTES, b'{"version": 5}'),))])


@pytest.mark.parametrize("stream", ["folder", "channel", "run.bp"])
def test_the_offset_of_a_stream(root, stream):
    made = source(root / stream, **({"channel": "meters"} if stream == "channel" else {}))
    if stream == "run.bp":
        made = Bp5DataSource(CaseInsensitiveDict({"path": str(root / stream)}))
    reader = made.streamReader(COLUMNS[:1])
    with refused("PBIO_BAD_OFFSET"):
        next_offset(reader, offset(root, 1, stream) | {"version": 99})
