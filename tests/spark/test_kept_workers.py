"""A process that has served earlier queries gives what a new one would. This process stands for Spark's worker."""

import json
import shutil
from pathlib import Path
from unittest.mock import Mock

import fsspec.config
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.spark import channel_plan
from pbio_spark.storage.locations import locate
from tests.channels.sensors import V1, C, row
from tests.channels.spaces import values
from tests.spark.by_hand import run_task, stream_writer, write, write_stream, writer
from tests.spark.local import batches, load, plan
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


def test_a_step_to_a_name_does_not_apply_twice_once_the_channel_has_its_result(space):
    def options(parent):
        return {"channel": "sensors", "transforms": json.dumps([{"to": parent, "changes": {"rh": "rh / 100.0"}}])}

    percent = pa.RecordBatch.from_pylist([row(1, 1) | {"rh": 50.0}])
    first = space.channel("sensors")
    write_stream(space, 0, percent, conf=as_run("first"), **options("sensor"))
    space.evolve_channel("sensors", "sensor@2")
    for cache in (channel_plan._spaces, channel_plan._named, channel_plan._task_writers):
        cache.clear()  # as in another worker
    write_stream(space, 1, percent, conf=as_run("first"), **options("sensor"))
    with pytest.raises(pbio.PbioError, match=f"(?s)PBIO_UNSTABLE_NUMBER.*{V1.id.hex()}"):
        write_stream(space, 2, percent, conf=as_run("second"), **options("sensor"))
    write_stream(space, 2, percent, conf=as_run("second"), **options(V1.id.hex()))
    assert [event["rh"] for event in values(first)] == [0.5] * 3


def test_a_stream_keeps_the_version_of_each_channel_that_its_rows_have_named(space):
    names = ["sensors", "outside", "cellar"]
    for name in names[1:]:
        space.create_channel(name, V1)
    rows = pa.RecordBatch.from_pylist([row(1, 1) | {"to": name} for name in names])
    write_stream(space, 0, rows, channelColumn="to")
    channels = [evolve_to_celsius(space, name) for name in names]
    write_stream(space, 1, rows, channelColumn="to")
    assert list(map(list_temperatures, channels)) == [[100, 100]] * 3


def test_a_stream_has_no_version_of_a_channel_that_it_has_not_written_to(space):
    space.create_channel("other", IN_CELSIUS)
    write_stream(space, 0, pa.RecordBatch.from_pylist([row(1, 1) | {"to": "other"}]), channelColumn="to")
    evolve_to_celsius(space)
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write_stream(space, 1, pa.RecordBatch.from_pylist([row(1, 1) | {"to": "sensors"}]), channelColumn="to")


def test_a_write_to_a_copy_of_a_space_does_not_inherit_a_version_from_the_original(space, tmp_path):
    copy = pbio.ChannelSpace.open(shutil.copytree(space.root, tmp_path / "copy"))
    evolve_to_celsius(copy)
    write_stream(space, 0, ROWS, channel="sensors")
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        write_stream(copy, 0, ROWS, channel="sensors")


def test_a_doubtful_expression_stops_each_attempt(space):
    space.create_channel("counts", {"count": {"whole": "int64"}})
    rows = pa.RecordBatch.from_pylist([{"part": 3}])
    transforms = json.dumps([{"to": "count", "changes": {"whole": "part * 0.7"}}])
    for _ in range(4):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
            write(space, rows, channel="counts", transforms=transforms)


@pytest.mark.parametrize("is_stream", [False, True])
def test_each_lenient_job_warns_of_its_doubts(space, caplog, is_stream):
    space.create_channel("counts", {"count": {"whole": "int64"}})
    rows = pa.RecordBatch.from_pylist([{"part": 3}])
    transforms = json.dumps([{"to": "count@1", "changes": {"whole": "part * 0.7"}}])
    options = {"channel": "counts", "transforms": transforms, "strict": False}
    for number, run in enumerate(["first", "first", "second"]):
        if is_stream:
            write_stream(space, number, rows, conf=as_run(run), **options)
        else:
            write(space, rows, **options)
    assert caplog.text.count("[PBIO_DOUBTFUL_SCALE]") == (2 if is_stream else 3)


def test_a_batch_does_not_inherit_the_version_of_earlier_ones(space):
    write(space, ROWS, channel="sensors")
    sensors = evolve_to_celsius(space)
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_REJECTED.*sensor@1"):
        write(space, ROWS, channel="sensors")
    write(space, ROWS, channel="sensors", writeFormat="sensor@1")
    assert list_temperatures(sensors) == [100, 100]


def test_a_step_to_latest_is_refused(space):
    with pytest.raises(pbio.PbioError, match=f"(?s)PBIO_UNSTABLE_NUMBER.*writeFormat={V1.id.hex()}"):
        write(space, ROWS, **TO_LATEST, strict=False)
    write(space, ROWS, channel="sensors", writeFormat=V1.id.hex())
    assert values(space.channel("sensors")) == [row(1, 1)]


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
