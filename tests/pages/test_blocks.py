"""Every code block of the manual is run by a test, or is marked as text. Pages without a test of their own run here."""

from __future__ import annotations

import doctest

import pytest
from typer.testing import CliRunner

from pbio_spark import read_arrow
from pbio_spark.cli import app
from pbio_spark.spark.compat import VERSION
from tests.pages.guides import blocks_in_folder
from tests.pages.manual import DOCS, EXAMPLES, PROSE, blocks, code, run_examples
from tests.spark.test_session import run
from tests.test_layers import ROOT

HERE = "tests/pages/test_blocks.py"
BASICS = ("", "Reading", "Writing", "SQL and tables")
RUN_BY = {
    "README.md": {"python sh": "tests/pages/test_readme.py"},
    "docs/bp5.md": {"python sh": "tests/pages/test_bp5.py"},
    "docs/c-logs.md": {"c python sh": "tests/pages/test_c_structs.py", "bash python": "tests/c/test_ulog.py"},
    "docs/changes.md": {"bash python": "tests/pages/test_explore.py", "console": "tests/cli/test_check.py"},
    "docs/channels.md": {"bash python": "tests/pages/test_channels.py"},
    "docs/code.md": {"python": "tests/pages/test_eager_handlers.py", "ecode": "tests/ecode/test_pages.py"},
    "docs/concepts.md": {"python": "tests/pages/test_evolution.py"},
    "docs/gateways.md": {"bash python toml": "tests/pages/test_gateways.py"},
    "docs/hdfs.md": {"python": "tests/storage/test_hdfs_in_spark.py"},
    "docs/internals/maxmatch.md": {"pycon": "tests/pages/test_matching.py"},
    "docs/internals/spec/log.md": {"pycon": HERE},
    "docs/kafka.md": {"python sh": "tests/connectors/kafka/test_page.py"},
    "docs/lakehouse.md": {"python": "tests/lakehouse/in_spark.py tests/lakehouse/test_without_spark.py"},
    "docs/machines.md": {"python sh": "tests/pages/test_live.py"},
    "docs/operating.md": {
        "pycon": "tests/spark/files/test_compression.py",
        "python": "tests/spark/test_session.py tests/storage/test_stores.py",
        "sh": "tests/hadoop/cluster.py",
    },
    "docs/python.md": {"python": "tests/engine/values/test_python_types.py"},
    "docs/reference/api.md": {"pycon": "tests/pages/test_api.py"},
    "docs/reference/cli.md": {"sh": "tests/cli/test_examples.py"},
    "docs/reference/doubts.md": {"python": "tests/test_doubts.py"},
    "docs/reference/errors.md": {"python": HERE},
    "docs/reference/python.md": {"python": "tests/engine/values/test_python_types.py"},
    "docs/reference/spark.md": {"sql": HERE},
    "docs/reference/versions.md": {"python": "tests/pages/test_evolution.py"},
    "docs/spark.md": {
        "python": f"{HERE} tests/engine/pushdown/test_adapter.py",
        "sh": "tests/cli/test_examples.py",
    },
    "docs/speed.md": {"python": "tests/pages/test_performance.py"},
    "docs/streams.md": {"python sh": HERE},
    "docs/tutorial.md": {"python": "tests/pages/test_fleet.py"},
    "docs/versions.md": {"python": "tests/pages/test_evolution.py"},
}
"""By page, the languages of its blocks and the test that runs them."""


@pytest.mark.parametrize("page", [str(page.relative_to(ROOT)) for page in PROSE])
def test_every_block_has_a_test(page: str) -> None:
    languages = {language for language, _ in blocks(ROOT / page)} - {"text"}
    assert languages == {language for some in RUN_BY.get(page, ()) for language in some.split()}


@pytest.mark.parametrize(
    ("page", "language", "sections"),
    [
        ("spark.md", "python", (*BASICS, "Reading less", "Testing a job", "Registering the source yourself")),
        ("reference/spark.md", "sql", ("Rules of tables", "The JVM adapter")),
        ("operating.md", "python", ("Spark Connect", "Storage")),
    ],
)
def test_pages_that_run_by_sections_run_whole(page, language, sections) -> None:
    assert code(page, language, *sections) == code(page, language)


@pytest.mark.parametrize("page", [DOCS / "internals/spec/log.md", EXAMPLES / "matching.md"], ids=["log", "matching"])
def test_sessions_print_what_is_shown(page) -> None:
    results = doctest.testfile(str(page), module_relative=False)
    assert (results.failed, results.attempted > 0) == (0, True)


def test_the_command_for_the_jar_is_the_example_of_its_help() -> None:
    assert code("spark.md", "sh") in code("reference/cli.md", "sh")


@pytest.mark.more
def test_reading_and_writing(on, tmp_path) -> None:
    try:
        run_examples(blocks_in_folder(tmp_path, "spark.md", *BASICS))
    finally:
        on.catalog.dropTempView("loads")


@pytest.mark.release
@pytest.mark.spark
def test_registering_the_class_and_then_testing_a_job(tmp_path) -> None:
    (job := tmp_path / "test_job.py").write_text(code("spark.md", "python", "Testing a job"))
    registering = code("spark.md", "python", "Registering the source yourself") if VERSION >= (4, 1) else ""
    assert "1 passed" in run(f"{registering}\nimport pytest\nraise SystemExit(pytest.main())", job)


@pytest.mark.more
def test_streams(on, tmp_path) -> None:
    examples = blocks_in_folder(tmp_path, "streams.md")
    if VERSION < (4, 2):  # Sources have no metrics there.
        examples = [block for block in examples if block not in blocks(DOCS / "streams.md", "Monitoring")]
    progress = run_examples(examples)["query"].lastProgress
    assert read_arrow(tmp_path / "copy" / "day=2").to_pylist() == [{"celsius": 20}]
    assert progress.sink.description == f"pbio[{tmp_path}/copy]"
    assert progress.sources[0].description == f"pbio[{tmp_path}/logs]" or VERSION < (4, 2)
    (command,) = [text for language, text in examples if language == "sh"]
    listed = CliRunner().invoke(app, command.split()[1:])
    assert [line.split()[1:3] for line in listed.stdout.splitlines()[1:]] == 2 * [["1", "read"]] + 3 * [["0", "more"]]


@pytest.mark.more
def test_troubleshooting(spark, tmp_path) -> None:
    python = code("reference/errors.md", "python").replace("/data/", f"{tmp_path}/")
    sql = code("reference/spark.md", "sql", "The JVM adapter").replace("/data/", f"{tmp_path}/")
    exec(python, {"spark": spark})
    try:
        for statement in sql.splitlines():
            spark.sql(statement)
        assert spark.table("fresh").count() == read_arrow(tmp_path / "readings").num_rows == 4
    finally:
        spark.catalog.dropTempView("fresh")
        spark.sql("DROP TABLE IF EXISTS readings")


def test_tables(on, tmp_path) -> None:
    statements = code("reference/spark.md", "sql", "Rules of tables").replace("/data", str(tmp_path))
    try:
        *_, rows = [on.sql(statement) for statement in statements.splitlines()]
        assert [(*row[:3], row[3].endswith(".ffs")) for row in rows.collect()] == [("bob", 1.5, 2, True)]
    finally:
        for name in ("loads", "same"):
            on.sql(f"DROP TABLE IF EXISTS {name}")
