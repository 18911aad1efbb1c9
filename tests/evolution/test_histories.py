"""Any subset of a history's records, from any writer, reads as any version, as the model says."""

import os

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.arrow.schema import record_to_arrow
from tests.evolution.histories import History, flatten
from tests.spark.by_hand import save
from tests.spark.channels.query import Query

SEEDS = range(40 if os.environ.get("PBIO_LONG") else 4)
pytestmark = pytest.mark.slow
LENIENT = {"mismatchThreshold": 1, "onUnfilled": "ignore"}


def by_open_writer(path, form, rows):
    path.parent.mkdir(exist_ok=True)
    with pbio.open_writer(path, form) as writer:
        writer.write(rows)


def by_spark(path, form, rows):
    """Spark's writer takes the format from a file, which is gone when the records are read."""
    by_open_writer(like := path.parent.parent / "like.ffs", form, [])
    batch = pa.RecordBatch.from_pylist(rows, record_to_arrow(form.record))
    save(path.parent, batch, writeFormat=f"{like}#{form.id.hex()}")
    like.unlink()


def write(history, folder, number, id_):
    """Two records of a version, in a file of their own; returns them by their IDs."""
    records = {key: (number, history.draw(number, key)) for key in (id_, id_ + 1)}
    writer = history.chance.choice([by_open_writer, by_spark])
    writer(folder / f"{id_}.ffs", history.formats[number], [history.to_row(*record) for record in records.values()])
    return records


def by_id(rows):
    assert len({row["id"] for row in rows}) == len(rows)
    return {row["id"]: flatten(row) for row in rows}


def choose_versions(history):
    numbers = range(len(history.versions))
    return history.chance.sample(numbers, history.chance.randint(1, len(numbers)))


@pytest.mark.parametrize("seed", SEEDS)
def test_a_batch_of_files(tmp_path, seed):
    history, folder = History(seed), tmp_path / "in"
    present, records = choose_versions(history), {}
    for number in present:
        records |= write(history, folder, number, len(records))
    names = {"oldest": 0, "latest": max(present), f"reading@{min(present) + 1}": min(present)}
    for name, reader in [*names.items(), *((form, number) for number, form in enumerate(history.formats))]:
        rows = pbio.read_arrow(folder, readerFormat=name, **LENIENT).to_pylist()
        assert by_id(rows) == {key: history.as_version(*record, reader) for key, record in records.items()}, name
    table = pbio.read_arrow(folder)
    assert by_id(table.to_pylist()) == {key: history.as_table(*record, present) for key, record in records.items()}


@pytest.mark.parametrize("seed", SEEDS)
def test_a_stream_that_restarts_while_its_files_expire(tmp_path, seed):
    history, folder = History(seed), tmp_path / "in"
    first, *later = choose_versions(history)
    reader, records = history.chance.randint(0, first), write(history, folder, first, 0)
    options = {"readerFormat": history.formats[reader].id.hex(), **LENIENT}
    query = Query(folder, **options)
    rows = query.batch()
    for number in later:
        for path in folder.glob("*.ffs"):
            path.unlink()
        records |= write(history, folder, number, len(records))
        options["readerFormat"] = pbio.record_to_json(history.formats[reader].record)
        query = Query(folder, query.offset, **options)
        rows += query.batch()
    assert by_id(rows) == {key: history.as_version(*record, reader) for key, record in records.items()}


@pytest.mark.parametrize("seed", SEEDS)
def test_a_channel_and_a_topic(tmp_path, seed):
    history = History(seed)
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("readings", history.formats[0])
    store, present = pbio.FolderStore(tmp_path / "formats"), choose_versions(history)
    records = {key: (number, history.draw(number, key)) for key, number in enumerate(present)}
    values = []
    for number, record in records.values():
        channel.submit(history.to_row(number, record), format=history.formats[number])
        values.append(pbio.PbioSerializer(history.formats[number], store)(history.to_row(number, record)))
    reader = history.chance.randint(0, max(present))
    wanted = {key: history.as_version(*record, reader) for key, record in records.items()}
    options = {"channel": "readings", "readerFormat": history.formats[reader].record, **LENIENT}
    assert by_id(pbio.read_arrow(channel.space.root, **options).to_pylist()) == wanted
    for key, value in enumerate(values):
        number = records[key][0]
        for near in {max(number - 1, 0), number}:  # a deserialiser has the default threshold
            if len(history.as_version(number, dict.fromkeys(history.versions[number], 0), near)) * 2 > len(
                history.versions[near]
            ):
                row = pbio.PbioDeserializer(store, history.formats[near].record)(value)
                assert flatten(row) == history.as_version(*records[key], near)
