"""Every entry gives the same columns, rows and error codes for the same input."""

from __future__ import annotations

from functools import cache

import pytest

from tests.entries import entries
from tests.entries.entries import COMMANDS, ENTRIES, IN_SPARK, Read, answer, error_code
from tests.entries.inputs import INPUTS


def where(condition):
    return [name for name, given in INPUTS.items() if condition(given)]


def with_option(*options):
    return where(lambda given: any(option in given.options for option in options))


CHANNELS, BP5 = where(lambda given: given.kind == "channel"), where(lambda given: given.kind == "bp5")

DIFFERENCES = [
    ([entries.subscription], where(lambda given: given.kind != "channel"), "only channels have subscribers"),
    ([entries.subscription, *COMMANDS], where(lambda given: given.is_projection), "they take no schema"),
    ([entries.scan, entries.scan_by_polars, entries.write], BP5, "`read_bp5` reads BP5 folders"),
    (COMMANDS, CHANNELS, "the commands of `pbio space` read channels"),
    (COMMANDS, ["unknown option"], "an unknown flag is an error of usage, which has no code"),
    ([entries.pbio_count, entries.pbio_convert], BP5, "`pbio bp5` has no such commands"),
    ([entries.spark_stream], ["chosen columns"], "`columns` is an option of batch reads; a stream takes a schema"),
    ([entries.pbio_count, entries.pbio_schema], ["chosen columns"], "they have no flag --columns"),
    ([entries.pbio_schema], with_option("predicate"), "it has no flag --predicate"),
    ([entries.pbio_count, entries.pbio_schema], ["bad record"], "they decode no record"),
    ([entries.from_pbio], ["two meanings"], "the schema of schema_of_pbio states the unit"),
    ([entries.pbio_count], ["two meanings"], "it selects no column"),
    ([entries.spark_stream], ["two meanings", "two meanings with a schema"], "its first batch pins each column"),
    ([entries.pbio_count, entries.pbio_schema], ["two names"], "they report on all names"),
    (
        [entries.from_pbio],
        [*where(lambda given: not given.records and given.kind != "raw"), "partition folders", "compressed files"],
        "it decodes values, which have no files, folders or log",
    ),
    ([entries.from_pbio], with_option("Columns", "predicate"), "a function leaves that to the query around it"),
]
"""The differences that are meant: these entries do not read these inputs, for this reason."""

REPEATED = [
    ([entries.spark_adapter, entries.spark_stream], where(lambda given: given.error), "the batch read has the error"),
    (
        [entries.spark_stream],
        ["added field", "newest file", "predicate", "channel as the old type", "BP5 with a schema"],
        "other streams take the same path",
    ),
]
"""The cells that take seconds and run only before a release, and why that is enough."""


def reasons(table, entry, name):
    return [reason for some_entries, names, reason in table if entry in some_entries and name in names]


def cells(some_entries):
    for name in INPUTS:
        for entry in some_entries:
            if not reasons(DIFFERENCES, entry, name):
                marks = [pytest.mark.release] if reasons(REPEATED, entry, name) else []
                yield pytest.param(name, entry, id=f"{name}-{entry.__name__}", marks=marks)


@pytest.fixture(scope="module")
def folder_of(tmp_path_factory):
    @cache
    def store(name):
        folder = tmp_path_factory.mktemp("input")
        INPUTS[name].store(folder)
        return folder

    return store


def check(read, entry):
    given = read.input
    if given.error is None:
        got, wanted = entry(read), answer(given.columns, given.rows)
        assert got == {key: wanted[key] for key in got}
    else:
        with pytest.raises(Exception, match="PBIO_") as raised:
            entry(read)
        assert error_code(raised.value) == given.error


@pytest.mark.more
@pytest.mark.parametrize(("name", "entry"), list(cells([entry for entry in ENTRIES if entry not in IN_SPARK])))
def test_without_spark(name, entry, folder_of, request):
    check(Read(INPUTS[name], folder_of(name), request), entry)


@pytest.mark.more
@pytest.mark.usefixtures("spark")
@pytest.mark.parametrize(("name", "entry"), list(cells(IN_SPARK)))
def test_in_spark(name, entry, folder_of, request):
    check(Read(INPUTS[name], folder_of(name), request), entry)


def test_the_tables_name_only_inputs_that_exist():
    assert {name for _, names, _ in (*DIFFERENCES, *REPEATED) for name in names} <= set(INPUTS)
