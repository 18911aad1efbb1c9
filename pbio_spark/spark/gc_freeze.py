"""Keeps Spark's Python processes as fast with this package as without it."""

from __future__ import annotations

import gc
import sys

from pbio_spark.spark.compat import in_worker

_modules = 0


def settle() -> None:
    """In a process of Spark, exempt everything imported so far from garbage collection.

    Spark collects garbage after every call into such a process, six times per micro-batch. With all that these packages
    import, that takes four times as long as without, and longer than the rest of a small task.
    """
    global _modules
    if in_worker() and len(sys.modules) > _modules:
        gc.freeze()
        _modules = len(sys.modules)
