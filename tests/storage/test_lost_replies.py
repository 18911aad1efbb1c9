"""A store carries out a write, the reply is lost, and the repeated request is refused."""

import pytest
from fsspec.implementations.memory import MemoryFileSystem

import pbio_spark as pbio
from pbio_spark.channels.layout import DATA
from tests.channels.spaces import COUNT, values
from tests.storage.test_commit import AFTER, NEW, Folder
from tests.storage.watched import DENIED

EXPIRED = 400, "ExpiredToken"
LOST = 503, "SlowDown"
WITHOUT_RETRIES = {"config_kwargs": {"retries": {"total_max_attempts": 1}}}
"""Then s3fs repeats a request, of which botocore knows nothing."""


def refuse_from(s3, part, *, is_stored=True, may_read=False):
    """Refuse the requests after the first write of a key with some part, which is stored or also refused."""

    def refuse(request):
        if may_read:
            return DENIED if request.kind == "PUT" else None
        return EXPIRED

    def await_write(request):
        if request.kind != "PUT" or part not in request.key:
            return None
        s3.answer = refuse
        request.late_answer = LOST
        return None if is_stored else refuse(request)

    s3.answer = await_write


def make_channel(s3, **options):
    return pbio.ChannelSpace.create(f"{s3.root}/space", **s3.options, **options).create_channel("counts", COUNT)


@pytest.mark.more
@pytest.mark.parametrize(
    ("part", "is_stored", "options", "code", "known"),
    [
        ("_log/0", True, {}, "PBIO_OUTCOME_UNKNOWN", 1),
        ("_log/0", True, WITHOUT_RETRIES, "PBIO_OUTCOME_UNKNOWN", 1),
        ("_log/0", False, {}, "PBIO_OUTCOME_UNKNOWN", 0),
        (f"{DATA}/", True, {}, "PBIO_NO_PERMISSION", 0),
    ],
)
def test_only_a_commit_that_may_be_stored_has_an_unknown_outcome(s3, part, is_stored, options, code, known):
    counts = make_channel(s3, **options)
    refuse_from(s3, part, is_stored=is_stored)
    with pytest.raises(pbio.PbioError) as caught:
        counts.submit({"n": 1}, producer="p", sequence=0)
    assert caught.value.code == code
    assert "expired" in caught.value.hint
    s3.answer = lambda request: None
    assert counts.submit({"n": 1}, producer="p", sequence=0).known == known
    assert values(counts) == [{"n": 1}]


@pytest.mark.more
def test_a_commit_that_can_be_read_back_succeeds(s3):
    counts = make_channel(s3)
    refuse_from(s3, "_log/0", may_read=True)
    assert counts.submit({"n": 1}).events == 1
    assert values(counts) == [{"n": 1}]


@pytest.mark.more
@pytest.mark.parametrize(("replies", "code"), [([], "PBIO_NO_PERMISSION"), ([LOST], "PBIO_OUTCOME_UNKNOWN")])
def test_a_missing_commit_is_refused_unless_an_earlier_request_may_yet_store_it(s3, replies, code):
    counts = make_channel(s3)
    earlier = iter(replies)
    s3.answer = lambda request: next(earlier, DENIED) if request.kind == "PUT" and "_log/0" in request.key else None
    with pytest.raises(pbio.PbioError, match=code):
        counts.submit({"n": 1})
    assert values(counts) == []


@pytest.mark.more
def test_a_refusal_while_sync_waits_says_that_the_events_are_published(s3):
    counts = make_channel(s3)
    s3.answer = lambda request: EXPIRED if "subscribers" in request.key else None
    with pytest.raises(pbio.NotDeliveredError):
        counts.submit({"n": 1}, delivery="sync")
    s3.answer = lambda request: None
    assert values(counts) == [{"n": 1}]


@pytest.mark.more
@pytest.mark.parametrize("mode", ["append", "static"])
def test_a_write_to_a_folder_has_an_unknown_outcome(s3, mode):
    folder = Folder(f"{s3.root}/rows", s3.options)
    commit = folder.stage(NEW, mode)
    refuse_from(s3, "_receipt")
    assert commit().code == "PBIO_OUTCOME_UNKNOWN"
    s3.answer = lambda request: None
    assert folder.read() == AFTER[mode]


def test_another_store_is_asked_whether_it_has_a_refused_commit(tmp_path, monkeypatch):
    counts = pbio.ChannelSpace.create(f"memory://{tmp_path}").create_channel("counts", COUNT)
    write = MemoryFileSystem.pipe_file
    is_stored = iter([True, False])

    def refuse_commits(fs, path, data, **options):
        if "_log/0" not in path or next(is_stored):
            write(fs, path, data, **options)
        if "_log/0" in path:
            raise PermissionError

    monkeypatch.setattr(MemoryFileSystem, "pipe_file", refuse_commits)
    counts.submit({"n": 1})
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        counts.submit({"n": 2})
    assert values(counts) == [{"n": 1}]
