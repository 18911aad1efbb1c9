"""`spark.pbio.strict` where planning cannot see it: without the JVM adapter, or if it was set after `load()`.

Planning is strict unless it has seen `false`, so this matters only if the setting has since become true again. Spark
shows the session's settings to every task. So a reader, a writer or a partition takes along the first doubt of which
its planning has warned, and each task raises it before its first row if the session is strict. The same holds for the
doubts of finding a stream's offset, and a task raises those of its own rows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyspark import TaskContext
from pyspark.sql.datasource import InputPartition

from pbio_spark.base.doubts import HeldDoubt, collect_doubts
from pbio_spark.tables.options.session import STRICT_SETTING, setting_to_strict

_PLANNING = ("reader", "writer", "streamReader", "streamWriter", "partitions")


def deferring_doubts(name: str, call: Callable[[], Any], owner: Any, *args: Any) -> Any:
    """Call a method for Spark. Only an owner that `follows_session`, since it lacks the option `strict`, takes part.

    Raises, in a task of a strict session, the doubt that the owner or its partition has brought.
    """
    if not getattr(owner, "follows_session", False):
        return call()
    if name == "latestOffset":
        with collect_doubts() as errors:
            offset = call()
        owner.offset_doubt = next(iter(errors), None)
        return offset
    if name in _PLANNING:
        with collect_doubts() as errors:
            result = call()
        first_doubt = errors[0] if errors else getattr(owner, "offset_doubt", None)
        if first_doubt is not None and result == [] and hasattr(owner, "latestOffset"):
            result = [InputPartition(_read_nothing)]  # A micro-batch without rows needs a task to fail in.
        for planned in result if name == "partitions" else [result]:
            # Some of these objects are frozen.
            vars(planned).update(follows_session=True, first_doubt=first_doubt)
        return result
    if _is_session_strict():
        for carrier in (owner, *args):
            if (error := getattr(carrier, "first_doubt", None)) is not None:
                raise error
        if name == "read":
            return _raising_doubts(call())
        if name == "write":  # a task that fails commits nothing
            with collect_doubts() as errors:
                message = call()
            if errors:
                raise errors[0]
            return message
    return call()


def raise_if_session_is_strict(owner: Any, doubts: Iterable[HeldDoubt]) -> None:
    """In a task of a strict session, raise the first of some doubts, if the owner follows the session."""
    if getattr(owner, "follows_session", False) and _is_session_strict():
        for held in doubts:
            raise held.doubt.to_error(held.place)


def _is_session_strict() -> bool:
    """Whether the setting is given as true. Without it, planning has decided."""
    context = TaskContext.get()
    return context is not None and bool(setting_to_strict(context.getLocalProperty(STRICT_SETTING)))


def _read_nothing() -> Iterator[Any]:
    yield from ()


def _raising_doubts(batches: Iterator[Any]) -> Iterator[Any]:
    """The batches of a task, until it warns of a doubt."""
    while True:
        with collect_doubts() as errors:
            batch = next(batches, None)
        if errors:
            raise errors[0]
        if batch is None:
            return
        yield batch
