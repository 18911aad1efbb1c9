"""A forked child neither finishes nor gives up what its parent has open, and reports nothing of it as lost."""

import subprocess
import sys

import pytest

from tests.channels.concentrator.conftest import sockets  # noqa: F401
from tests.channels.conftest import bucket, endpoint  # noqa: F401
from tests.channels.live.conftest import runtime  # noqa: F401
from tests.conftest import ROOT

PROGRAM = """
import gc, os, sys, threading
from contextlib import ExitStack
import pbio_spark as pbio
from pbio_spark.channels import Concentrator

folder, bucket = sys.argv[1:]
COUNT = pbio.Format.of({"count": {"n": "int64"}})
rows = [{"n": n} for n in range(3)]
paths = [f"{folder}/{name}" for name in ("new.ffs", "replaced.ffs", "packed.ffs.zst", "plain.ffs")]
paths.append(f"{bucket}/object.ffs")
pbio.open_writer(paths[1], COUNT).close()
os.mkfifo(pipe := f"{folder}/pipe")
reading = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
space = pbio.ChannelSpace.create(f"{folder}/space")
counts, live = space.create_channel("counts", COUNT), space.create_channel("live", COUNT, live=True)

stack = ExitStack()
writers = [stack.enter_context(pbio.open_writer(path, COUNT)) for path in (*paths[:3], paths[4], pipe)]
plain = stack.enter_context(pbio.FileWriter(paths[3]))
watcher = stack.enter_context(counts.subscribe(modulator=pbio.Modulator(filter="{ return input.n; }")))
stack.enter_context(Concentrator(pbio.ChannelSpace.open(space.root)))
stack.enter_context(space.record(live, "recorded"))
sender = stack.enter_context(counts.sender(linger=60))
for row in rows:
    for writer in writers:
        writer.write(row)
    plain.data(COUNT, row)
    sender.send(row)
    live.submit(row)
writers[-1].comment("waits in the buffer of the pipe")

for ending in ("exit", "drop", "close", "fail", "use"):
    if not (child := os.fork()):
        if ending == "drop":
            del stack, writers, writer, plain, watcher, sender
            gc.collect()
        elif ending == "close":
            stack.close()
        elif ending == "fail":
            with stack:
                sys.exit(0)
        elif ending == "use":
            for use in (writers[0].flush, lambda: writers[0].write(rows), lambda: plain.data(COUNT, rows[0])):
                try:
                    use()
                    sys.exit("a child has used the writer")
                except pbio.PbioError as error:
                    assert error.code == "PBIO_DISCONNECTED"
            with pbio.open_writer(f"{folder}/own.ffs", COUNT) as own:
                own.write(rows)
        sys.exit(0)
    assert os.waitpid(child, 0)[1] == 0, ending

assert pbio.scan(paths[1], readerFormat=COUNT).count() == 0
assert not pbio.storage.locations.locate(paths[4])[0].exists(paths[4])
pbio.ChannelSpace.open(space.root, concentrator="required")
sender.flush()
assert [event.values for event in watcher.events()] == rows[1:]
stack.close()
with open(f"{folder}/piped.ffs", "wb") as piped:
    piped.write(os.read(reading, 1 << 16))
for path in (*paths, f"{folder}/own.ffs", piped.name):
    assert list(pbio.read(path)) == rows, path
for name in ("counts", "recorded"):
    assert pbio.read_arrow(space.root, channel=name).to_pylist() == rows, name
"""


@pytest.mark.more
@pytest.mark.usefixtures("sockets")
def test_a_child_leaves_writers_senders_and_subscriptions_to_its_parent(tmp_path, bucket):  # noqa: F811
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", PROGRAM, tmp_path, bucket]
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False)
    assert (ran.returncode, ran.stderr) == (0, ""), ran.stderr
