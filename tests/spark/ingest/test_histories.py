"""Whichever versions arrive, each stored column holds what a read as its version gives for its field."""

import json
from random import Random

import pytest

from tests.evolution.folders import Folder
from tests.evolution.histories import History
from tests.evolution.reads import Read, attempt, expect
from tests.selection import LONG, sample
from tests.spark.ingest.job import Job


@pytest.mark.parametrize("seed", sample(range(200 if LONG else 6), in_ci=4))
def test_columns_agree_with_the_model(tmp_path, seed):
    folder = Folder(tmp_path / "in", History(seed), Random(f"files {seed}"))
    job, before = Job(folder.path, schemaLocation=tmp_path / "schema"), []
    versions = {form.id.hex(): version for version, form in folder.formats.items()}
    chosen = folder.choose_versions(folder.history.versions)
    for arrivals in [chosen] if seed % 2 else zip(chosen):
        since = len(folder.records)
        folder.expire()
        for version in arrivals:
            folder.write(version)
        rows, allowed = attempt(job.run), {}
        columns = json.loads(max((tmp_path / "schema").iterdir()).read_text())["columns"]
        for column in columns:
            field, bound = ".".join(column["field"]), versions[column["format"]]
            allowed[".".join(column["column"])] = expect(folder, {field: [bound]}, since=since)[field]
        faults = list(Read(str(arrivals), rows, allowed).find_faults(folder.records))
        assert not faults, "\n".join([str(folder.history), *folder.log, *faults])
        assert columns[: len(before)] == before
        before = columns
        if isinstance(rows, str):
            break
