"""A changed bit in the events of a data file is an error for each reader, wherever the events are by now."""

import json
import random
import struct
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark import Modulator, PbioError, Submission
from pbio_spark.channels import problems
from pbio_spark.channels.datafiles import sums, writer
from tests.channels.spaces import again
from tests.hints.following import Hint, to_options
from tests.selection import sample
from tests.spark.channels.query import Query

TYPE = {"r": {"n": "int64"}}
BASE = 0x0102030400000000
ALL = "{ return input.n > 0; }"


def publish(channel, numbers):
    return channel.submit(pa.table({"n": np.array(numbers, np.int64) + BASE}))


def flip(space, number):
    """Change the lowest bit of the event with a number."""
    found = [
        (path, path.read_bytes().find(struct.pack("=q", BASE + number))) for path in Path(space.root).glob("data/*")
    ]
    ((path, offset),) = [(path, offset) for path, offset in found if offset >= 0]
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(struct.pack("=q", BASE + (number ^ 1)))


def merge(space):
    space.compact(small="1 GiB")
    space.vacuum(grace=0, linger=0)


def subscriber(space, **options):
    for delivery in again(space).channel("c").subscribe(start="earliest", **options).deliveries():
        yield from (n - BASE for n in delivery.batch["n"].to_pylist())


def catching_up(space, **options):
    return subscriber(space, modulator=Modulator(filter=ALL), **options)


def scan(space, **options):
    for batch in pbio.read_batches(space.root, channel="c", **options):
        yield from (n - BASE for n in batch["n"].to_pylist())


def stream(space, **options):
    query = Query(space, channel="c", startingOffsets="earliest", **options)
    yield from (row["n"] - BASE for batch in query.batches() for row in batch)


READERS = subscriber, catching_up, scan, stream


def until_error(numbers):
    seen = []
    with pytest.raises(PbioError, match="PBIO_CHECKSUM"):
        seen.extend(numbers)
    return seen


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("is_merged", [False, True])
def test_a_flipped_bit_is_an_error_whose_hint_reads_what_is_stored(space, caplog, reader, is_merged):
    channel = space.create_channel("c", TYPE)
    for number in (0, 2, 4):
        publish(channel, [number])
    if is_merged:
        merge(space)
    flip(space, 2)
    assert until_error(reader(space)) in ([[0]] if reader in (subscriber, catching_up) else [[], [0]])
    assert [problem.code for problem in problems(space)] == ["PBIO_CHECKSUM"]
    pattern = "checksums=false" if reader is stream else "checksums=False"
    assert Hint(lambda text: list(reader(space, **to_options(text))), pattern, None).follow(caplog) == [0, 3, 4]


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(24), in_ci=2))
def test_only_the_readers_of_a_damaged_block_fail_and_get_nothing_of_it(space, monkeypatch, seed):
    draw, count = random.Random(seed), 0
    channel, other = space.create_channel("c", TYPE), space.create_channel("other", TYPE)
    compared = []
    for _ in range(8):
        numbers = range(count, count := count + draw.choice([1, 50, 3000, 30_000]))
        with monkeypatch.context() as patch:
            if compared and draw.random() < 0.2:
                patch.setattr(writer, "sum_pieces", lambda *_: "")  # as releases up to 1.8.0 publish
            else:
                compared += numbers
            beside = [Submission(other, [{"n": 1}])] * draw.randrange(2)
            space.publish([Submission(channel, pa.table({"n": np.array(numbers) + BASE})), *beside])
        if draw.random() < 0.5:
            other.submit([{"n": 1}] * draw.choice([1, 1000]))
    if seed % 3 != 1:
        merge(space)
    for reader in (subscriber, scan):
        assert list(reader(space)) == list(range(count))
    assert list(problems(space)) == []
    flip(space, damaged := draw.choice(compared))
    for reader in READERS[:3]:
        seen = until_error(reader(space))
        assert seen == list(range(min(len(seen), damaged)))


@pytest.mark.more
@pytest.mark.machine_code
def test_a_large_file_is_compared_as_far_as_a_filter_reads_it(space):
    publish(space.create_channel("c", TYPE), range(400_000))
    assert sum(1 for _ in scan(space)) == 400_000
    flip(space, 300_000)
    assert len(until_error(scan(space))) <= 300_000
    assert list(scan(space, filter=f"{{ return input.n < {BASE + 3}; }}")) == [0, 1, 2]
    assert until_error(scan(space, filter=f"{{ return input.n == {BASE + 300_000}; }}")) == []


def test_a_compaction_does_not_hide_damage_from_a_filter(space):
    channel = space.create_channel("c", TYPE)
    publish(channel, range(10_000))
    publish(channel, range(10_000, 20_000))
    flip(space, 19_999)
    merge(space)
    assert until_error(scan(space, filter=f"{{ return input.n == {BASE + 19_999}; }}")) == []


def test_a_file_that_was_damaged_before_a_compaction_can_still_be_put_back(space):
    channel = space.create_channel("c", TYPE)
    for number in (0, 2, 4):
        publish(channel, [number])
    copies = {path: path.read_bytes() for path in Path(space.root).glob("data/*")}
    flip(space, 2)
    merge(space)
    (damaged,) = filter(Path.exists, copies)
    damaged.write_bytes(copies[damaged])
    assert list(scan(space)) == list(subscriber(space)) == [0, 2, 4]


def test_the_hint_to_restore_the_file_reaches_the_published_values(space):
    publish(space.create_channel("c", TYPE), [0, 2])
    (path,) = Path(space.root).glob("data/*")
    copy = path.read_bytes()
    flip(space, 2)
    with again(space).channel("c").subscribe(start="earliest") as subscription:
        with pytest.raises(PbioError, match=r"(?s)PBIO_CHECKSUM.*put the file back"):
            next(subscription.events())
        path.write_bytes(copy)
        assert [event.values["n"] - BASE for event in subscription.events()] == [0, 2]


def test_a_task_finds_the_checksums_of_events_that_have_moved(space):
    channel = space.create_channel("c", TYPE)
    for number in (0, 2):
        publish(channel, [number])
    query = Query(space, channel="c", startingOffsets="earliest")
    (task,) = query.planner.partitions(query.offset, query.end())
    merge(space)
    assert sum(batch.num_rows for batch in query.planner.read(task)) == 2
    flip(space, 2)
    until_error(query.planner.read(task))


@pytest.mark.parametrize("length", [1, sums.BLOCK, sums.BLOCK + 1, 2 * sums.BLOCK, 40 * sums.BLOCK + 7])
def test_the_blocks_cover_all_bytes_after_the_magic(length):
    data = random.Random(length).randbytes(4 + length)
    blocks = sums.find_blocks(sums.sum_pieces([data[4:9], b"", data[9:]], len(data)))
    assert [start for start, _, _ in blocks] + [len(data)] == [4] + [end for _, end, _ in blocks]
    sums.compare_blocks(data, 0, blocks, "")


def test_a_commit_has_the_form_that_earlier_releases_read(space):
    version = publish(space.create_channel("c", TYPE), [1]).version
    commit = json.loads(next(Path(space.root).glob(f"_log/*0{version}.json")).read_bytes())
    assert (commit["version"], [len(file) for file in commit["data"]["files"]]) == (3, [2])
    assert len(commit["data"]["sums"]) == 1
