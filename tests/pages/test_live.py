"""The examples of live channels and senders run."""

from __future__ import annotations

from tests.channels.live.conftest import runtime  # noqa: F401
from tests.pages.manual import EXAMPLES
from tests.pages.test_eager_handlers import examples


def test_the_examples_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = {}
    exec(compile(examples((EXAMPLES / "live.md").read_text(encoding="utf-8")), "live.md", "exec"), names)
    assert names["archive"].info.events == 1001
