"""Stored data opens whole: files and channel spaces of each release are read and continued."""

import json
from datetime import timedelta

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.base.stored_formats import UPGRADE
from pbio_spark.channels.upkeep.check import problems
from pbio_spark.connectors.kafka.address import Address
from pbio_spark.connectors.kafka.outward import OutwardOptions, RelayOut
from pbio_spark.wire.indexes.summary import bytes_to_segment
from tests.connectors.kafka.test_relay import messages
from tests.connectors.kafka.test_store import make, say
from tests.releases.conftest import after_the_first, since
from tests.releases.reading import numbers
from tests.releases.store import (
    EVEN,
    LATER,
    METER,
    PRODUCERS,
    SCHEMA,
    SENSOR,
    SLOW,
    TYPED,
    WIDE,
    append,
    feed,
    meters,
    store_evolution,
    store_fee,
    store_finite,
    store_folder_types,
    store_origin,
    store_returned,
    store_skipped,
    store_swap,
)
from tests.spark.local import load, plan


@pytest.mark.more
def test_files_keep_their_values_and_format_ids(root, release):
    assert list(pbio.read(root / "typed")) == ([TYPED] if release == "0.1.0" else [TYPED, dict.fromkeys(TYPED)])
    assert list(pbio.read_formats(root / "large.ffs")) == [METER, LATER]
    append(root / "indexed.ffs", 2, indexed=True)
    assert list(pbio.read(root / "indexed.ffs")) == meters(0, 1, 2)


@pytest.mark.more
@since("1.2", store_swap)
def test_a_type_that_returned_with_another_meaning_keeps_it(root):
    assert list(pbio.read(root / "swapped.ffs", readerFormat="oldest")) == [{"lat": 8.0, "lon": 47.0}]


@pytest.mark.more
@since("1.3", store_finite)
def test_a_step_with_later_words_of_ecode_runs(root):
    assert b'{"version":3' in (root / "finite.ffs").read_bytes()
    assert list(pbio.read(root / "finite.ffs", readerFormat="oldest")) == [{"level": -1.0}]


@pytest.mark.more
@since("1.7", store_fee)
def test_a_stored_default_of_a_decimal_keeps_its_fraction(root):
    (sale,) = pbio.read_formats(root / "fee.ffs")
    pbio.write(pa.table({"id": [2]}), root / "later.ffs", writeFormat=sale)
    assert [str(row["fee"]) for row in pbio.read([root / "fee.ffs", root / "later.ffs"])] == ["0.25", "1.50"]
    assert b'{"version":4' in sale.body


@since("2.0", store_folder_types)
def test_partitions_keep_their_types(root):
    rows = pbio.read_arrow(root / "firmwares")
    assert (rows.to_pylist(), rows["day"].type) == ([{"n": 1, "fw": "1.10", "day": 3}], pa.int8())
    (file,) = root.glob("firmwares/*/*/*.ffs")
    file.rename(file.with_name(file.name.replace(".k1-", ".k2-")))
    with pytest.raises(pbio.PbioError, match=UPGRADE):
        pbio.read_arrow(root / "firmwares")


@pytest.mark.more
@since("1.4", store_origin)
def test_a_later_version_joins_an_export_by_its_origin(root):
    sale = {"sale": {"price": "float64"}}
    space = pbio.ChannelSpace.open(root / "exported")
    space.evolve_channel("sales", pbio.evolve(sale, sale, changes={"price": "price / 100.0"}))
    with pytest.raises(pbio.PbioError, match=r'(?s)PBIO_TWO_MEANINGS.*readerFormat="sale@2"'):
        pbio.write(pbio.scan(space.root, channel="sales"), root / "export", mode="append")
    pbio.write(pbio.scan(space.root, channel="sales", readerFormat="sale@2"), root / "export", mode="append")
    assert pbio.read_arrow(root / "export", readerFormat="record@1")["price"].to_pylist() == [2.5, 2.5]


@pytest.mark.more
@since("1.4", store_returned)
def test_a_subscriber_goes_on_catching_up_with_its_new_code(root):
    assert numbers(root / "returned", "meters", name="pager", modulator=pbio.Modulator(filter=EVEN)) == [2, 4]


@pytest.mark.more
@since("1.3", store_skipped)
def test_code_goes_on_seeing_a_version_that_its_channel_had_skipped(root):
    pbio.ChannelSpace.open(root / "skipped").channel("sales").submit([{"cents": 100.0}, {"cents": 400.0}])
    assert pbio.read_arrow(root / "skipped", channel="large")["euros"].to_pylist() == [3, 4]


@pytest.mark.more
def test_a_sidecar_gives_the_columns_and_splits_of_a_file_beyond_the_scan_limit(root):
    options = {"scanLimit": "1k", "maxPartitionBytes": "3m"}
    assert len(plan(root / "large.ffs", **options).partitions()) == 2
    assert [row["tenths"] for row in load(root / "large.ffs", **options)] == [None] * 50 + [500]


@pytest.mark.more
@pytest.mark.parametrize("has_checkpoints", [True, False])
def test_a_space_continues(root, has_checkpoints, caplog):
    path = root / "space"
    for checkpoint in () if has_checkpoints else path.glob("_log/*.checkpoint"):
        checkpoint.unlink()
    space = pbio.ChannelSpace.open(str(path))
    assert list(problems(space)) == []
    assert numbers(path, "meters", name="audit") == [*range(100, 201)]
    assert space.channel("meters").submit(meters(199), producer="p", sequence=199).events == 0
    stored_batch = pbio.Submission("meters", [{"tenths": 2000, "site": "s200"}], format=LATER)
    assert space.publish([stored_batch], transaction=("job", 1)).events == 0
    space.channel("meters").submit(meters(299, 300))
    space.set_parameters("high", {"least": 400})
    space.channel("meters").submit(meters(399, 400))
    space.history.checkpoint()
    space.compact()
    space.vacuum(grace=timedelta(0), linger=timedelta(0))
    assert numbers(path, "meters") == [*range(201), 299, 300, 399, 400]
    assert numbers(path, "high") == [*range(90, 100), 198, 199, 300, 400]
    assert list(problems(space)) == []
    assert "checkpoint" not in caplog.text


@pytest.mark.more
def test_the_lines_that_made_channels_open_them(root):
    space = pbio.ChannelSpace.open(str(root / "space"))
    space.derive_channel("slow", "schema", filter=SLOW, exist_ok=True)
    space.create_channel("schema", SCHEMA, exist_ok=True).submit({"n": 2, "5 min": []})
    assert numbers(root / "space", "schema") == [1, 2]
    with pytest.raises(pbio.PbioError, match="PBIO_CHANNEL_EXISTS"):
        space.create_channel("schema", SCHEMA.set(0, pa.field("n", pa.int32())), exist_ok=True)


@pytest.mark.more
@pytest.mark.parametrize("release", ["0.1.0"])
@pytest.mark.parametrize("limit", [b"", b'"max_cost":1000000,'], ids=["own checkpoints", "checkpoints of 0.9.0"])
def test_a_derivation_keeps_its_limits(root, limit):
    for path in root.glob("space/_log/*.checkpoint"):
        path.write_bytes(path.read_bytes().replace(b'"parent":', limit + b'"parent":'))
    space = pbio.ChannelSpace.open(str(root / "space"))
    space.channel("schema").submit([{"n": 0, "5 min": []}] * 1001)  # each divides by zero
    space.channel("schema").submit({"n": 9_999_999, "5 min": []})
    assert numbers(root / "space", "slow", fail_on_loss=False) == [9_999_999]
    assert list(problems(space)) == []


@pytest.mark.more
@pytest.mark.parametrize("release", ["0.1.0"])
def test_a_derivation_that_was_replaced_keeps_its_new_limits(root):
    space = pbio.ChannelSpace.open(str(root / "space"))
    space.replace_channel("slow", filter=SLOW)
    space.history.checkpoint()
    path = max(root.glob("space/_log/*.checkpoint"))
    path.write_bytes(path.read_bytes().replace(b'"format":2,', b""))  # as 0.9.0 writes it
    pbio.ChannelSpace.open(space.root).channel("schema").submit([{"n": n, "5 min": []} for n in (5, 999_999)])
    assert numbers(space.root, "slow", fail_on_loss=False) == [5]
    assert list(problems(space)) == []


def test_a_new_channel_without_nulls_is_not_one_with_them(tmp_path):
    space, field = pbio.ChannelSpace.create(tmp_path), pa.field("n", pa.int64())
    space.create_channel("c", pa.schema([field.with_nullable(False)]))
    with pytest.raises(pbio.PbioError, match="PBIO_CHANNEL_EXISTS"):
        space.create_channel("c", pa.schema([field]), exist_ok=True)


@pytest.mark.more
def test_a_wide_commit_keeps_its_producers_and_numbers(root):
    events = pbio.ChannelSpace.open(str(root / "wide")).channel("meters").subscribe(start="earliest").events()
    found = sorted((event.values["n"], event.producer, event.sequence) for event in events)
    assert found == [(n, f"producer {n % PRODUCERS}", n // PRODUCERS * 2) for n in range(WIDE)]


@pytest.mark.more
@after_the_first
def test_states_continue_and_footers_are_used(root):
    assert {path.suffix for path in root.glob("*/_log/*")} >= {".fold", ".groups", ".numbers", ".states"}
    (data,) = root.glob("wide/data/*")
    pbio.ChannelSpace.open(str(root / "wide")).channel("meters").submit(meters(-1, -2), producer="producer 5")
    assert numbers(root / "wide", "seventh") == [-1]
    with data.open("r+b") as file:  # only a reader that skips these records succeeds
        file.seek(100_000)
        file.write(b"\xff" * 1000)
    assert numbers(root / "wide", "meters", filter="{ return input.n < 0; }") == [-1, -2]


@pytest.mark.more
@since("1.0", store_evolution)
def test_compressed_versions_keep_their_upgrade_and_their_summary(root):
    rows = pbio.read_arrow(root / "sensors", readerFormat="latest").sort_by("n").to_pylist()
    assert rows == [{"n": 0, "humidity": 0.25, "site": "roof"}, {"n": 1, "humidity": 0.5, "site": "hall"}]
    assert list(pbio.read(root / "sensors", readerFormat="oldest", predicate="n > 0")) == [{"n": 1, "rh": 0.5}]
    (segment,) = root.glob("sensors/_pbio_summary/*")  # queries do not trust it for copies of its files
    counts = {file.path: sum(file.file_index.counts) for file in bytes_to_segment(segment.read_bytes())}
    assert counts == {"old.ffs.zst": 1, "new.ffs.gz": 1}


@pytest.mark.more
@since("1.0", store_evolution)
@pytest.mark.parametrize("has_checkpoints", [True, False])
def test_an_evolved_channel_and_a_writable_block_continue(root, has_checkpoints):
    for checkpoint in () if has_checkpoints else root.glob("evolved/_log/*.checkpoint"):
        checkpoint.unlink()
    space = pbio.ChannelSpace.open(str(root / "evolved"))
    assert space.channel("now").is_live
    assert space.parameters("best") == {"most": 1}
    space.create_channel("sensors", SENSOR, exist_ok=True).submit([{"n": n, "rh": 1.0} for n in (1, 2)])
    events = space.channel("sensors").subscribe(start="earliest").events()
    assert [event.values["site"] for event in events] == ["roof", "hall", "cellar", "cellar"]
    assert numbers(space.root, "highs") == [0, 1, 2]
    assert list(problems(space)) == []


@pytest.mark.more
@after_the_first
def test_a_relay_continues_from_its_progress_in_kafka(root, broker, topic):
    stored = json.loads((root / "kafka.json").read_text())
    for name, pairs in stored.items():
        make(broker, f"{topic}-{name}", cleanup_policy="delete" if name == "released" else "compact")
        for key, value in (map(bytes.fromhex, pair) for pair in pairs):
            progress_key = key.replace(b'released"', f'{topic}-released"'.encode())
            say(broker, f"{topic}-{name}", (progress_key, value))
    options = OutwardOptions(formats=f"kafka://{broker}/{topic}-pbio-formats", progress=f"{topic}-pbio-relays")
    assert list(pbio.KafkaStore(options.formats)) == [METER]
    feed(root, "channel", 4)
    channel, to = pbio.ChannelSpace.open(str(root / "channel")).channel("meters"), Address(broker, f"{topic}-released")
    assert RelayOut(channel, to, options).run() == 1
    decode = pbio.PbioDeserializer(options.formats)
    assert [decode(message.value()) for message in messages(broker, to.topic)] == meters(*range(5))
    say(broker, options.progress, (progress_key, b'{"version": 2}'))
    with pytest.raises(pbio.PbioError, match=UPGRADE):
        RelayOut(channel, to, options)
