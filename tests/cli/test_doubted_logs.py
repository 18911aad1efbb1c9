"""A doubt about a C log stops a command that reads its records, and no tool that only looks."""

import pytest

import pbio_spark as pb
from tests.c.fleets import pack_log
from tests.c.test_wrong_sizes import V2


@pytest.fixture
def log(tmp_path):
    """A log of another struct than `V2`."""
    (tmp_path / "log.bin").write_bytes(pack_log(1, 0, 240))
    return tmp_path / "log.bin"


def test_a_command_accepts_the_doubt_as_its_hint_says(pbio, log):
    refused = pbio("cat", log, "--c-header", V2)
    assert (refused.code, refused.out, "--accept-doubts=lengths" in refused.err) == (1, "", True)
    accepted = pbio("cat", log, "--c-header", V2, "--accept-doubts=lengths")
    assert (accepted.code, len(accepted.out.splitlines()), accepted.err) == (0, 120, "")


def test_the_tools_for_looking_read_the_log(pbio, log, tmp_path):
    assert pb.describe(log, cHeader=V2).problems == []
    assert pbio("report", log, "--c-header", V2, "-o", tmp_path / "report.html").code == 0
