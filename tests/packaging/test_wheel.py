"""The wheel, installed into an environment without the rest of this project, as by a user's `pip install`."""

from __future__ import annotations

import re
import tomllib

import pytest
from packaging.requirements import Requirement

from pbio_spark.base.extras import EXTRAS
from tests.conftest import ROOT
from tests.packaging.environment import Environment

PROGRAM = """
import pathlib, sys
import ecode, morph, pbio_spark as pbio
for module in (ecode, morph, pbio):
    assert pathlib.Path(module.__file__).is_relative_to(sys.prefix), module.__file__

with pbio.open_writer("loads.ffs", {"Load": {"host": "string", "load": "float64"}}, machine="sparc") as writer:
    writer.write([{"host": "ada", "load": 0.5}, {"host": "bob", "load": 2.0}])
spark = pbio.spark_session()
busy = spark.read.format("pbio").option("filter", "{ return input.load > 1; }").load("loads.ffs")
assert [tuple(row) for row in busy.collect()] == [("bob", 2.0)]
spark.stop()
"""


@pytest.mark.more
@pytest.mark.spark
def test_the_wheel_and_spark_are_enough(installed: Environment) -> None:
    installed.output(installed.python, "-c", PROGRAM)
    assert installed.output(installed.pbio, "count", "loads.ffs").split()[0] == "2"


def test_hints_install_what_the_extras_do() -> None:
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    for_this_python = {
        name: tuple(library.partition(";")[0] for library in libraries if applies(Requirement(library)))
        for name, libraries in extras.items()
        if name != "test"
    }
    assert for_this_python == EXTRAS


def test_the_manual_names_the_versions_that_the_extras_require() -> None:
    named = re.findall(r"'([\w-]+>=[\d.]+)'", (ROOT / "docs/reference/operating.md").read_text("utf-8"))
    assert named == [library for extra in ("s3", "azure", "gcs", "hdfs") for library in EXTRAS[extra]]


def applies(requirement: Requirement) -> bool:
    return requirement.marker is None or requirement.marker.evaluate()
