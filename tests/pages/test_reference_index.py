"""The examples in the tables of docs/reference/index.md do what the page says."""

from __future__ import annotations

import re
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.pages.manual import DOCS

PAGE = (DOCS / "reference" / "index.md").read_text(encoding="utf-8")
TRIPS = [{"fare": 20.0, "tip": 1.0}, {"fare": 2.0, "tip": 3.0}]


def examples_of(subject: str) -> list[str]:
    """The code in the third column of a subject's row."""
    [row] = [line for line in PAGE.splitlines() if line.startswith(f"| {subject} |")]
    return re.findall("`(.*?)`", row.split("|")[3])


@pytest.fixture
def trips(tmp_path: Path) -> Path:
    pbio.write(pa.Table.from_pylist(TRIPS), tmp_path / "trips", formatName="trip")
    return tmp_path / "trips"


@pytest.mark.parametrize(("option", "expected"), [("predicate", TRIPS[:1]), ("filter", TRIPS[1:])])
def test_the_four_reads_select_the_same_rows(trips: Path, option: str, expected: list[dict]) -> None:
    [example] = examples_of(f"the option `{option}`")
    options = {option: example}
    assert pbio.scan(trips, **options).to_arrow().to_pylist() == expected
    assert pbio.read_arrow(trips, **options).to_pylist() == expected
    assert pa.Table.from_batches(pbio.read_batches(trips, **options)).to_pylist() == expected
    assert list(pbio.read(trips, **options)) == expected


def test_transform_computes_the_columns_of_a_schema(trips: Path) -> None:
    [program] = examples_of("`transform`")
    totals = pbio.read_arrow(trips, schema=pa.schema({"total": pa.float64()}), transform=program)
    assert totals.to_pydict() == {"total": [21, 5]}


@pytest.mark.parametrize("is_stored", [True, False])
def test_transforms_links_versions_in_a_write_or_a_read(tmp_path: Path, is_stored: bool) -> None:
    in_write, in_read = examples_of("`transforms`")
    write_options = {"transforms": in_write} if is_stored else {}
    read_options = {} if is_stored else {"transforms": in_read}
    pbio.write(pa.table({"fee": [9.0]}), tmp_path, mode="append", formatName="trip")
    pbio.write(pa.table({"fare": [4.0]}), tmp_path, mode="append", **write_options)
    assert set(pbio.read_arrow(tmp_path, **read_options)["fee"].to_pylist()) == {9, 4}
