"""The refusal of a write to a foreign column of another unit. tests/lakehouse has it with Delta and Iceberg."""

import pytest

import pbio_spark as pbio
from pbio_spark.spark.adapter import guards


@pytest.mark.parametrize("options", [{}, {"strict": "false"}])
def test_it_is_an_error_whatever_strict_is(options):
    column = {"path": ["probe", "temp"], "unit": "degC", "stated": "degF"}
    question = {"kind": "units", "isNew": False, "table": "t", "path": None, "options": options, "columns": [column]}
    with pytest.raises(pbio.PbioError) as caught:
        guards.answer(question)
    assert (caught.value.code, caught.value.field) == ("PBIO_UNIT_CONFLICT", "$.probe.temp")
