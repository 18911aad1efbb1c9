"""Success means stored, also on storage that gives less than S3 or a local disk."""

import errno
import shutil

import pyarrow as pa
import pytest
from botocore.exceptions import ClientError
from s3fs import S3FileSystem
from s3fs.errors import translate_boto_error

import pbio_spark as pbio
from tests.spark.by_hand import run_task, save, writer

ROWS = pa.record_batch({"n": [1]})


def stored(root):
    return [
        event.values["n"] for event in pbio.ChannelSpace.open(root).channel("c").subscribe(start="earliest").events()
    ]


@pytest.fixture
def intercept(monkeypatch):
    """Lets functions see and change each request to the store, and each reply."""
    call = S3FileSystem._call_s3

    def install(request=len, reply=len):
        async def intercepted(self, method, *defaults, **arguments):
            request(arguments)
            reply(answer := await call(self, method, *defaults, **arguments))
            return answer

        monkeypatch.setattr(S3FileSystem, "_call_s3", intercepted)

    return install


@pytest.mark.more
def test_a_store_that_ignores_conditions_is_read_but_not_written(bucket, intercept):
    pbio.ChannelSpace.create(bucket).create_channel("c", ROWS.schema).submit(ROWS)
    intercept(lambda request: request.pop("IfNoneMatch", None))
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_CREATE"):
        pbio.ChannelSpace.open(bucket).channel("c").submit(ROWS)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_CREATE"):
        pbio.ChannelSpace.create(f"{bucket}-new")
    assert stored(bucket) == [1]


@pytest.mark.more
def test_a_conflict_is_tried_again_but_not_for_ever(bucket, intercept, monkeypatch):
    def conflict(request):
        if "IfNoneMatch" in request and "/_log/" in request["Key"] and next(conflicts, False):
            raise translate_boto_error(ClientError({"Error": {"Code": "ConditionalRequestConflict"}}, "PutObject"))

    monkeypatch.setattr("pbio_spark.storage.errors.CONFLICT_RETRIES", 2)
    channel = pbio.ChannelSpace.create(bucket).create_channel("c", ROWS.schema)
    intercept(conflict)
    conflicts = iter([True] * 2)
    channel.submit(ROWS)
    conflicts = iter([True] * 3)
    with pytest.raises(pbio.PbioError, match="PBIO_OUTCOME_UNKNOWN"):
        channel.submit(ROWS)
    assert stored(bucket) == [1]


@pytest.mark.more
def test_checksums_count_where_listings_have_milliseconds(bucket, intercept):
    def stamp(reply):
        if "LastModified" in reply:
            reply["LastModified"] = reply["LastModified"].fromtimestamp(1000)

    async def listed(*arguments, listing=S3FileSystem._lsdir, **options):
        entries = await listing(*arguments, **options)
        return [entry | {"LastModified": 1000.25} for entry in entries]

    intercept(reply=stamp)
    save(bucket, pa.record_batch({"text": ["." * 5000 + "good" + "." * 5000]}), checksums=True)
    store = S3FileSystem(skip_instance_cache=True)
    (path,) = store.glob(f"{bucket}/*.ffs")
    store.pipe_file(path, store.cat_file(path).replace(b"good", b"gold"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(S3FileSystem, "_lsdir", listed)
        with pytest.raises(pbio.PbioError, match="PBIO_CHECKSUM"):
            pbio.read_arrow(bucket)


@pytest.mark.parametrize("number", [errno.EPERM, errno.ENOTSUP, errno.ENOSYS])
def test_a_mount_without_hard_links_is_refused_for_that(tmp_path, monkeypatch, number):
    def refuse(*_):
        raise OSError(number, "no links")

    monkeypatch.setattr("os.link", refuse)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_CREATE"):
        pbio.ChannelSpace.create(tmp_path)


def test_files_that_only_an_executor_has_are_not_committed(tmp_path):
    root = tmp_path / "mount"
    channel = pbio.ChannelSpace.create(root).create_channel("c", ROWS.schema)
    shutil.copytree(root, tmp_path / "of the driver")
    job = writer(root, ROWS.schema, channel="c")
    message = run_task(job, 0, ROWS)
    root.rename(tmp_path / "of the executor")
    (tmp_path / "of the driver").rename(root)
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND"):
        job.commit([message])
    channel.submit({"n": 2})
    assert stored(root) == [2]
