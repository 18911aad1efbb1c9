"""The doubt of a stream whose sink has batches that its checkpoint has never planned, as after a restore.

A sink takes a batch whose number it has for a repetition, and drops its rows. Spark stores the offset of a batch before
the sink gets it, so after a crash the sink is never ahead of the offsets:

    last offset   last batch of the sink
    7             6 or 7                   Spark runs batch 7 again, with the same rows, unless it is committed
    7             9                        batches 8 and 9 would get other rows than before, and be dropped

`StreamRun` asks before Spark plans a new batch. So a strict job changes no offset, and its retry stops again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyspark.sql.datasource import CaseInsensitiveDict

from pbio_spark.base.checkpoint_hints import BEHIND_TABLE
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strict, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import parse_options, paths_of


def check_file_sink(question: Mapping[str, Any]) -> None:
    """Report that Spark's own file sink is ahead. Raises PBIO_OTHER_BATCH if any source is strict.

    The question has the sink's `path`, the last batch that it has `written`, and the last one that the checkpoint has
    `planned`. `strict` has that option of each source, or null.
    """
    of_sources = (question["options"] | ({"strict": text} if text else {}) for text in question["strict"])
    levels = [resolve_strict(parse_options(CaseInsensitiveDict(given), Scope.READ).strict) for given in of_sources]
    _report(question["path"], question["planned"], question["written"], any(levels))


def check_folder_sink(question: Mapping[str, Any]) -> None:
    """Report that a folder of records is ahead. Its commit would miss that if the batch had as many rows as before.

    The question has the `options` of the sink, the ID of the `query`, and the last batch that it has `planned`.
    Raises PBIO_OTHER_BATCH unless `strict` is false.
    """
    from pbio_spark.tables.write.sink import find_last_batch

    sink = PbioDataSource(CaseInsensitiveDict(question["options"]))
    try:
        options = parse_options(sink.options, Scope.WRITE_STREAM)
        path = paths_of(sink.options)[0]
        written = find_last_batch(path, question["query"])
    except PbioError:  # the sink raises it, if it gets a batch
        return
    if options.fail_on_data_loss and written > question["planned"]:
        _report(path, question["planned"], written, sink.has_strict_source or options.strict)


def _report(path: str, planned: int, written: int, strict: Strict | None) -> None:
    checkpoint = "is new" if planned < 0 else f"ends at batch {planned}"
    reason = f"the table has batches up to {written}, but the checkpoint {checkpoint}"
    outcome = f"The sink drops the rows of every batch up to {written}"
    report_doubt(Doubt(DoubtKind.CHECKPOINT_BEHIND_TABLE, reason, BEHIND_TABLE, outcome=outcome), strict, place=path)
