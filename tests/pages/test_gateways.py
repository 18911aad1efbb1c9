"""The pages about gateways: the examples and commands run, in their order, and the table of settings is complete."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from dataclasses import MISSING, fields
from pathlib import Path

import pytest

from pbio_spark.connectors.gateways.config import Tls, text_to_config
from pbio_spark.connectors.gateways.evpath import Stone, ThinSettings
from pbio_spark.connectors.gateways.grid import GridSettings
from pbio_spark.connectors.gateways.limits import GatewayLimits
from tests.command import Ran
from tests.pages.manual import DOCS, EXAMPLES, blocks, run_examples

PAGE = (DOCS / "reference" / "gateways.md").read_text(encoding="utf-8")


@pytest.mark.more
@pytest.mark.parametrize("folder", [DOCS, EXAMPLES], ids=["page", "examples"])
def test_every_example_and_every_command_of_the_page_runs(
    folder: Path, pbio: Callable[..., Ran], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    found = blocks(folder / "gateways.md")
    assert {language for language, _ in found} <= {"python", "bash", "toml", "text"}
    names: dict[str, object] = {}
    for index, (language, block) in enumerate(found):
        if language == "python":
            output = [following for following in found[index + 1 : index + 2] if following[0] == "text"]
            run_examples([(language, block), *output], names)
        elif language == "toml":
            assert text_to_config(block) != text_to_config("")
        elif language == "bash":
            for command in block.splitlines():
                assert pbio(*shlex.split(command)[1:]).code == 0, command


def rows_of(section: str) -> dict[str, str]:
    """Of the table's part about a section: what each key is without it."""
    part = PAGE.partition(f"| **`[{section}]`**")[2].partition("\n| **")[0]
    rows = re.findall(r"^\| (`[^|]*) \|([^|]*)\|", part, re.MULTILINE)
    found = {}
    for keys, values in rows:
        names, defaults = keys.split(", "), values.strip().split(", ")
        for name, default in zip(
            names, defaults if len(defaults) == len(names) else defaults * len(names), strict=True
        ):
            found[name.strip("`")] = default
    return found


@pytest.mark.parametrize(
    ("section", "cls"), [("limits", GatewayLimits), ("tls", Tls), ("evpath", ThinSettings), ("grid", GridSettings)]
)
def test_the_table_of_the_configuration_has_every_key_and_its_default(section: str, cls: type) -> None:
    rows = rows_of(section)
    own = [field for field in fields(cls) if field.name not in ("stones", "names")]
    assert set(rows) == {field.name for field in own}
    for field in own:
        default = "" if field.default in (MISSING, "") else str(field.default).lower()
        assert rows[field.name] == default, field.name


def test_the_table_has_what_a_stone_may_say() -> None:
    assert set(rows_of("evpath.stones")) == {field.name for field in fields(Stone)}
