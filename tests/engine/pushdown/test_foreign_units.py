"""The doubt of a write to a foreign column of another unit. tests/lakehouse has it with Delta and Iceberg."""

import pytest

import pbio_spark as pbio
from pbio_spark.spark.adapter import guards


def ask(strict):
    column = {"path": ["probe", "temp"], "unit": "degC", "stated": "degF", "strict": strict}
    guards.answer(
        {"kind": "units", "isNew": False, "table": "t", "path": None, "options": {}, "columns": [column, column]}
    )


def test_it_is_one_warning_unless_all_doubts_are_errors(caplog):
    ask("true")
    (warning,) = caplog.messages
    assert warning.startswith("[PBIO_UNIT_CONFLICT]")
    with pytest.raises(pbio.PbioError) as caught:
        ask("all")
    assert (caught.value.code, caught.value.field) == ("PBIO_UNIT_CONFLICT", "$.probe.temp")
