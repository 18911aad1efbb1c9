"""`spark.pbio.strict` where planning cannot see it: without the JVM adapter, or if it was set after `load()`.

Spark shows the session's settings to every task. So a reader, a writer or a partition takes along the first doubt of
which its planning has warned, and each task raises it before its first row if the session is strict.

The same holds for the doubts of finding a stream's offset, and a task raises those of its own rows. These two count
only under `all`, since `true` must stop no job that ran before.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyspark import TaskContext
from pyspark.sql.datasource import InputPartition

from pbio_spark.base.doubts import HeldDoubt, Strict, collect_doubts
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
        owner.offset_doubt = errors.get("all")
        return offset
    if name in _PLANNING:
        with collect_doubts() as errors:
            result = call()
        if (offset_doubt := getattr(owner, "offset_doubt", None)) is not None:
            errors.setdefault("all", offset_doubt)
        if "all" in errors and result == [] and hasattr(owner, "latestOffset"):
            # A micro-batch without rows needs a task to fail in.
            result = [InputPartition(_read_nothing)]
            errors = {"all": errors["all"]}
        for planned in result if name == "partitions" else [result]:
            # Some of these objects are frozen.
            vars(planned).update(follows_session=True, first_doubts=errors)
        return result
    if strict := _find_strict():
        for carrier in (owner, *args):
            if (error := getattr(carrier, "first_doubts", {}).get(strict)) is not None:
                raise error
        if strict == "all" and name == "read":
            return _raising_doubts(call())
        if strict == "all" and name == "write":  # a task that fails commits nothing
            with collect_doubts() as errors:
                message = call()
            if "all" in errors:
                raise errors["all"]
            return message
    return call()


def raise_if_session_is_strict(owner: Any, doubts: Iterable[HeldDoubt]) -> None:
    """In a task, raise the first of some doubts that is an error in its session, if the owner follows that."""
    if getattr(owner, "follows_session", False) and (strict := _find_strict()):
        for held in doubts:
            if held.doubt.is_error(strict):
                raise held.doubt.to_error(held.place)


def _find_strict() -> Strict | None:
    context = TaskContext.get()
    return None if context is None else setting_to_strict(context.getLocalProperty(STRICT_SETTING))


def _read_nothing() -> Iterator[Any]:
    yield from ()


def _raising_doubts(batches: Iterator[Any]) -> Iterator[Any]:
    """The batches of a task, until it warns of a doubt."""
    while True:
        with collect_doubts() as errors:
            batch = next(batches, None)
        if "all" in errors:
            raise errors["all"]
        if batch is None:
            return
        yield batch
