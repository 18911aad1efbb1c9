"""Stops a stream whose sink does not fit its checkpoint, as after a restore of only one of them.

A sink takes a batch whose number it has for a repetition, and drops its rows. Spark stores the offset of a batch before
the sink gets it, so after a crash the sink is never ahead of the offsets:

    last offset   last batch of the sink
    7             6 or 7                   Spark runs batch 7 again, with the same rows, unless it is committed
    7             9                        batches 8 and 9 would get other rows than before, and be dropped
    7             4                        Spark's file sink has lost batches 5 and 6, which never come again

`StreamRun` asks before Spark plans a new batch. So a strict job changes no offset, and its retry stops again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyspark.sql.datasource import CaseInsensitiveDict

from pbio_spark.base.checkpoint_hints import BEHIND_CHECKPOINT, BEHIND_TABLE
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import parse_options, paths_of


def check_file_sink(question: Mapping[str, Any]) -> None:
    """Report that Spark's own file sink is ahead or behind. Raises PBIO_OTHER_BATCH if any source is strict.

    It is a doubt, since a job may rebuild a lost checkpoint in this way, and the sink has no option that says so.
    The question has the sink's `path`, the last batch that it has `written`, and the last ones that the checkpoint has
    `planned` and `committed`. `strict` has that option of each source, or null.
    """
    of_sources = (question["options"] | ({"strict": text} if text else {}) for text in question["strict"])
    levels = [resolve_strict(parse_options(CaseInsensitiveDict(given), Scope.READ).strict) for given in of_sources]
    planned, written = question["planned"], question["written"]
    if written > planned:
        reason, hint = _describe(planned, written), BEHIND_TABLE
        outcome = f"The sink drops the rows of every batch up to {written}"
    else:
        reason = f"the table ends at batch {written}, but the checkpoint has committed batch {question['committed']}"
        hint, outcome = BEHIND_CHECKPOINT, "The table will lack the rows of the batches between them"
    doubt = Doubt(DoubtKind.TABLE_OF_OTHER_TIME, reason, hint, outcome=outcome)
    report_doubt(doubt, any(levels), place=question["path"])


def check_folder_sink(question: Mapping[str, Any]) -> None:
    """Refuse a folder of records that is ahead. Its commit would miss that if the batch had as many rows as before.

    The question has the `options` of the sink, the ID of the `query`, and the last batch that it has `planned`.
    Raises PBIO_OTHER_BATCH unless `failOnDataLoss` is false.
    """
    from pbio_spark.tables.write.sink import find_last_batch, older_checkpoint_to_error

    sink = PbioDataSource(CaseInsensitiveDict(question["options"]))
    try:
        options = parse_options(sink.options, Scope.WRITE_STREAM)
        path = paths_of(sink.options)[0]
        written = find_last_batch(path, question["query"])
    except PbioError:  # the sink raises it, if it gets a batch
        return
    if options.fail_on_data_loss and written > question["planned"]:
        raise older_checkpoint_to_error(path, _describe(question["planned"], written))


def _describe(planned: int, written: int) -> str:
    checkpoint = "is new" if planned < 0 else f"ends at batch {planned}"
    return f"the table has batches up to {written}, but the checkpoint {checkpoint}"
