"""Errors that begin with the reason, even through Spark.

Spark turns an error in its Python processes into one string: up to forty lines of traceback, then the message. It omits
the traceback if the variable `SPARK_HIDE_TRACEBACK` is set. Errors of these packages have a code, a location and a
hint; the code lines that raised them take one line at the end, as in `ecode.support.tracebacks`.
"""

from __future__ import annotations

import functools
import inspect
import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from pyspark import TaskContext

from ecode.support.tracebacks import CodedError, raised_at, wants_all_frames
from pbio_spark.base.errors import PbioError
from pbio_spark.spark.compat import in_worker
from pbio_spark.spark.gc_freeze import settle
from pbio_spark.spark.hadoop import checking_default
from pbio_spark.spark.late_strict import deferring_doubts
from pbio_spark.storage.sharing import suggest_sharing

log = logging.getLogger("pbio_spark.source")

_LOG_LINE = "%(asctime)s %(levelname)s %(name)s: %(message)s"


CALLED = (
    *("schema", "reader", "writer", "streamReader", "streamWriter"),
    *("partitions", "read", "write", "commit", "abort"),
    *("initialOffset", "latestOffset", "reportLatestOffset", "getDefaultReadLimit", "prepareForTriggerAvailableNow"),
)
"""The methods that Spark calls on a data source, its readers and its writers."""


@contextmanager
def reason_first() -> Iterator[None]:
    """Raise errors of these packages so that Spark's message begins with their code and reason.

    Any other error is a defect or comes from another library; it keeps its traceback.
    In a worker, warnings that no handler takes get a time and a level, as Spark's own lines have.
    """
    if in_worker() and logging.lastResort is not None and logging.lastResort.formatter is None:
        logging.lastResort.setFormatter(logging.Formatter(_LOG_LINE, "%y/%m/%d %H:%M:%S"))
    try:
        yield
    except CodedError as error:
        if isinstance(error, PbioError) and TaskContext.get() is not None:
            suggest_sharing(error)
        if in_worker() and not wants_all_frames():
            log.debug("%s", error, exc_info=True)
            os.environ["SPARK_HIDE_TRACEBACK"] = "1"
            error.add_note(raised_at(error))
        raise


def says_reason_first[C: type](cls: C) -> C:
    """Wrap the methods that Spark calls on a class in `reason_first`."""
    for name in CALLED:
        method = getattr(cls, name, None)
        if method is not None and not method.__module__.startswith("pyspark"):
            setattr(cls, name, _wrapped(method))
    return cls


def _wrapped(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*args: Any, **named: Any) -> Any:
        try:
            with reason_first():
                checked = functools.partial(checking_default, method, *args, **named)
                result = deferring_doubts(method.__name__, checked, *args)
        finally:
            settle()
        return _each(result) if inspect.isgenerator(result) else result

    return call


def _each(values: Iterator[Any]) -> Iterator[Any]:
    try:
        with reason_first():
            yield from values
    finally:
        settle()
