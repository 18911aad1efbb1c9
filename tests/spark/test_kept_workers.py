"""A process that has served earlier queries gives what a new one would. This process stands for Spark's worker."""

import json
import shutil
import time
from pathlib import Path
from unittest.mock import Mock

import fsspec.config
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.spark import channel_plan
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.storage.locations import locate
from tests.channels.sensors import V1, C, row
from tests.channels.spaces import values
from tests.spark.by_hand import run_task, stream_writer, task, write, write_stream, writer
from tests.spark.local import batches, load, plan, source
from tests.spark.schemas import convert_with_metadata
from tests.storage.conftest import s3, watched_server
from tests.storage.watched import file_of

__all__ = ["s3", "watched_server"]

pytestmark = pytest.mark.usefixtures("driver_folder")

ROWS = pa.RecordBatch.from_pylist([row(1, 1)])
IN_CELSIUS = {"sensor": {"n": "int64", "rh": "float64", "temp": C}}
TO_LATEST = {"channel": "sensors", "transforms": json.dumps([{"to": "latest", "changes": {}}])}


@pytest.fixture
def space(tmp_path):
    made = pbio.ChannelSpace.create(tmp_path / "space")
    made.create_channel("sensors", V1)
    return made


@pytest.fixture
def rotate(s3, tmp_path, monkeypatch):
    """A function that puts a key into a file of AWS or of fsspec, and forgets the requests so far."""
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setattr(fsspec.config, "conf_dir", str(tmp_path))
    monkeypatch.setattr(fsspec.config, "conf", {})

    def put(key, file="credentials"):
        of_aws = f"[default]\naws_access_key_id={key}\naws_secret_access_key=dummy-secret"
        (tmp_path / file).write_text(of_aws if file == "credentials" else f"[s3]\nkey={key}\nsecret=dummy-secret")
        s3.requests.clear()

    put("first")
    return put


def list_keys(s3):
    return {request.access_key for request in s3.requests}


@pytest.mark.more
@pytest.mark.parametrize("file", ["credentials", "fsspec.ini"])
def test_a_stream_to_a_channel_takes_a_rotated_key(s3, rotate, file):
    root, options = f"{s3.root}/space", {"channel": "sensors", "storage.endpoint_url": s3.url}
    pbio.ChannelSpace.create(root, **s3.options).create_channel("sensors", V1)
    for number, key in enumerate(["second", "third"]):
        rotate(key, file)
        write_stream(root, number, ROWS, **options)
        assert list_keys(s3) == {key}
    rotate("fourth", file)
    assert len(load(root, **options)) == 2
    assert list_keys(s3) == {"fourth"}


@pytest.mark.more
def test_tasks_take_a_rotated_key(s3, rotate):
    root, options = f"{s3.root}/space", {"storage.endpoint_url": s3.url}
    pbio.ChannelSpace.create(root, **s3.options).create_channel("sensors", V1).submit(row(1, 1))
    s3.put("data/a.ffs", file_of(1))
    writing = writer(root, ROWS.schema, channel="sensors", **options)
    readers = {"of-channel": plan(root, channel="sensors", **options), "of-files": plan(f"{s3.root}/data", **options)}
    rotate("of-writer")
    run_task(writing, 0, ROWS)
    assert list_keys(s3) == {"of-writer"}
    for key, reader in readers.items():
        rotate(key)
        assert batches(reader)
        assert list_keys(s3) == {key}


def test_a_space_is_restored_from_a_copy(space, tmp_path):
    shutil.copytree(space.root, tmp_path / "copy")
    for _ in range(2):
        write(space, ROWS, channel="sensors")
    shutil.rmtree(space.root)
    shutil.copytree(tmp_path / "copy", space.root)
    write(space, ROWS, channel="sensors")
    assert load(space.root, channel="sensors") == [row(1, 1)]


def test_a_name_means_the_type_of_a_channel_that_was_made_again(space):
    options = {"channel": "sensors", "transforms": json.dumps([{"to": "sensor", "changes": {}}])}
    write(space, ROWS, **options)
    space.drop_channel("sensors")
    sensors = space.create_channel("sensors", IN_CELSIUS)
    write(space, ROWS, **options)
    assert values(sensors) == [row(1, 1)]


def as_run(run, query="query"):
    return {"query": query, "spark.jobGroup.id": run}


def evolve_to_celsius(space, name="sensors"):
    return space.evolve_channel(name, pbio.evolve(V1, IN_CELSIUS, changes={}))


def list_temperatures(channel):
    return [event["temp"] for event in values(channel)]


@pytest.mark.parametrize("later", [as_run("second"), as_run("second", "other query")])
def test_only_the_running_stream_keeps_its_version(space, later):
    write_stream(space, 0, ROWS, conf=as_run("first"), channel="sensors")
    sensors = evolve_to_celsius(space)
    write_stream(space, 1, ROWS, conf=as_run("first"), channel="sensors")
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write_stream(space, 2, ROWS, conf=later, channel="sensors")
    write_stream(space, 2, ROWS, conf=as_run("first"), channel="sensors")
    assert list_temperatures(sensors) == [100, 100, 100]


def test_a_name_moves_with_a_restart_and_not_within_a_run(space):
    options = {"channel": "sensors", "transforms": json.dumps([{"to": "sensor", "changes": {}}])}
    in_celsius = pa.RecordBatch.from_pylist([row(1, 1) | {"temp": 100.0}])
    write_stream(space, 0, ROWS, conf=as_run("first"), **options)
    sensors = evolve_to_celsius(space)
    stored = set(space.formats)
    for cache in (channel_plan._spaces, channel_plan._named, channel_plan._task_writers):
        cache.clear()  # as in another worker
    write_stream(space, 1, ROWS, conf=as_run("first"), **options)
    assert set(space.formats) == stored
    for number in (2, 3):
        write_stream(space, number, in_celsius, conf=as_run("second"), **options)
    assert list_temperatures(sensors) == [100, 100, 100, 100]


def test_a_stream_keeps_the_version_of_each_channel_that_its_rows_have_named(space):
    names = ["sensors", "outside", "cellar"]
    for name in names[1:]:
        space.create_channel(name, V1)
    rows = pa.RecordBatch.from_pylist([row(1, 1) | {"to": name} for name in names])
    write_stream(space, 0, rows, channelColumn="to")
    channels = [evolve_to_celsius(space, name) for name in names]
    write_stream(space, 1, rows, channelColumn="to")
    assert list(map(list_temperatures, channels)) == [[100, 100]] * 3


def test_a_job_has_no_version_of_a_channel_that_it_has_not_written_to(space):
    space.create_channel("other", IN_CELSIUS)
    write(space, pa.RecordBatch.from_pylist([row(1, 1) | {"to": "other"}]), channelColumn="to")
    evolve_to_celsius(space)
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write(space, pa.RecordBatch.from_pylist([row(1, 1) | {"to": "sensors"}]), channelColumn="to")


def test_a_write_to_a_copy_of_a_space_does_not_inherit_a_version_from_the_original(space, tmp_path):
    copy = pbio.ChannelSpace.open(shutil.copytree(space.root, tmp_path / "copy"))
    evolve_to_celsius(copy)
    write(space, ROWS, channel="sensors")
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write(copy, ROWS, channel="sensors")


def test_a_doubtful_expression_stops_each_attempt_of_a_strict_session(space):
    space.create_channel("counts", {"count": {"whole": "int64"}})
    rows = pa.RecordBatch.from_pylist([{"part": 3}])
    transforms = json.dumps([{"to": "count", "changes": {"whole": "part * 0.7"}}])
    for _ in range(4):
        made = writer(space, rows.schema, channel="counts", transforms=transforms)
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
            task(made, 0, [rows], {"spark.pbio.strict": "all"})


def test_a_batch_after_a_pause_does_not_inherit_the_version_of_earlier_ones(space, monkeypatch):
    def wait(seconds):
        monkeypatch.setattr("pbio_spark.spark.job_notes.time", lambda: time.time() + seconds)

    space.create_channel("busy", V1)
    write(space, ROWS, channel="sensors")
    sensors = evolve_to_celsius(space)
    for seconds, channel in [(50, "sensors"), (100, "sensors"), (150, "busy")]:
        wait(seconds)
        write(space, ROWS, channel=channel)
    wait(200)
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write(space, ROWS, channel="sensors")
    assert list_temperatures(sensors) == [100, 100, 100]


@pytest.mark.parametrize("is_stream", [False, True])
@pytest.mark.parametrize("about", ["option", "tags"])
def test_each_job_meets_its_doubts(space, caplog, is_stream, about):
    schema, options = convert_with_metadata(ROWS.schema), TO_LATEST
    if about == "tags":
        scaled = pbio.evolve(V1, V1.record, changes={"rh": "rh * 100"})
        space.evolve_channel("sensors", scaled)
        schema = source(space.root, channel="sensors", readerFormat=V1.id.hex()).schema()
        options = {"channel": "sensors", "writeFormat": scaled.id.hex()}
    make = PbioDataSource.streamWriter if is_stream else PbioDataSource.writer
    for number, run in enumerate(["first", "first", "second"]):
        made = make(source(space.root, **options), schema, False)
        with pytest.raises(pbio.PbioError) as raised:
            task(made, 0, [ROWS], {**as_run("strict"), "spark.pbio.strict": "all"})
        made.commit([task(made, 0, [ROWS], as_run(run))], *[number][:is_stream])
    assert caplog.text.count(f"[{raised.value.code}]") == (2 if is_stream else 3)


def test_a_stream_publishes_nothing_if_it_cannot_note_its_version(space, driver_folder):
    driver_folder.rmdir()
    made = stream_writer(space, ROWS.schema, channel="sensors")
    message = run_task(made, 0, ROWS)
    driver_folder.write_text("no folder")
    with pytest.raises(pbio.PbioError, match=driver_folder.name):
        made.commit([message], 0)
    assert load(space.root, channel="sensors") == []


def test_a_file_system_of_gcs_is_not_reused_after_its_key_file_is_replaced(tmp_path, monkeypatch):
    def read_key(project, access, token, **_):
        return Mock(key=Path(token).read_text())

    monkeypatch.setattr("gcsfs.core.GoogleCredentials", read_key)
    for key in ("first", "second"):
        (tmp_path / "new").write_text(key)
        file = (tmp_path / "new").replace(tmp_path / "key.json")
        fs, _ = locate("gs://bucket/data", token=str(file), endpoint_url="http://127.0.0.1:1")
        assert fs.credentials.key == key
