"""Live channels from the command line and from Spark."""

from __future__ import annotations

import json
import signal
import subprocess
import sys

import pytest

from pbio_spark import PbioError
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.spaces import everything
from tests.conftest import ROOT
from tests.spark.local import load


def command(*arguments):
    line = [sys.executable, "-c", "from pbio_spark.cli import main; main()", "space", *arguments]
    return subprocess.Popen(line, cwd=ROOT, stdout=subprocess.PIPE, text=True)


@pytest.mark.more
def test_create_publish_record_and_tail(space, pbio, tmp_path):
    assert pbio("space", "create", space.root, "now", "--live", "--type", json.dumps(SAMPLE)).code == 0
    (tmp_path / "some.jsonl").write_text("".join(json.dumps(sample(n)) + "\n" for n in range(3)))
    with command("record", space.root, "now", "kept") as recorder, command("tail", space.root, "now") as tail:
        try:
            assert recorder.stdout.readline() == "kept: recording now\n"
            published = pbio("space", "publish", space.root, "now", tmp_path / "some.jsonl", "--wait", "600")
            assert (published.out, numbers(everything(space.channel("kept")))) == ("now: events sent: 3\n", [0, 1, 2])
            recorder.send_signal(signal.SIGTERM)
            assert (recorder.stdout.read(), recorder.wait()) == ("kept: events stored: 3, lost: 0\n", 0)
            now = space.channel("now")
            while not space.live.flows.outlet.is_wanted(now.id):
                now.submit(sample(0))
            now.submit(sample(7))
            assert any(json.loads(line)["event"] == sample(7) for line in tail.stdout)
        finally:
            recorder.kill()
            tail.kill()
    assert "live" in pbio("space", "ls", space.root).out
    assert pbio("space", "verify", space.root).code == 0


@pytest.mark.parametrize("options", [{}, {"modulator": "{ return 1; }"}])
def test_a_query_of_a_live_channel_is_told_to_record_it(space, live, options):
    with pytest.raises(PbioError, match=r"(?s)PBIO_LIVE.*pbio space record SPACE live DURABLE"):
        load(space.root, channel="live", **options)
    assert len(space.channels()) == 1


@pytest.mark.more
@pytest.mark.spark
def test_spark_reads_the_recording_and_writes_no_live_channel(spark, space, live):
    with space.record(live, "kept"):
        live.submit([sample(1), sample(2)])
    frame = spark.read.format("pbio").option("channel", "kept").load(space.root)
    assert [row.n for row in frame.collect()] == [1, 2]
    with pytest.raises(Exception, match="pbio space record"):
        frame.write.format("pbio").option("channel", "live").mode("append").save(space.root)
