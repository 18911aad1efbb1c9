"""`spark.pbio.strict` where planning cannot see it: without the JVM adapter, or if it was set after `load()`.

Spark shows the session's settings to every task. So a reader, a writer or a partition takes along the first doubt of
which its planning has warned, and each task raises it before its first row if the session is strict.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pyspark import TaskContext

from pbio_spark.base.doubts import collect_doubts
from pbio_spark.tables.options.session import STRICT_SETTING, setting_to_strict

_PLANNING = ("reader", "writer", "streamReader", "streamWriter", "partitions")


def deferring_doubts(name: str, call: Callable[[], Any], owner: Any, *args: Any) -> Any:
    """Call a method for Spark. Only an owner that `follows_session`, since it lacks the option `strict`, takes part.

    Raises, in a task of a strict session, the doubt that the owner or its partition has brought.
    """
    if not getattr(owner, "follows_session", False):
        return call()
    if name in _PLANNING:
        with collect_doubts() as errors:
            result = call()
        for planned in result if name == "partitions" else [result]:
            # Some of these objects are frozen.
            vars(planned).update(follows_session=True, first_doubts=errors)
        return result
    context = TaskContext.get()
    if context is not None and (strict := setting_to_strict(context.getLocalProperty(STRICT_SETTING))):
        for carrier in (owner, *args):
            if (error := getattr(carrier, "first_doubts", {}).get(strict)) is not None:
                raise error
    return call()
