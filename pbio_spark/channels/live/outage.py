"""`OutageGuard`: keeps a space that is out of reach from holding up live events, which do not pass through it.

The client of a bucket retries for half a minute or more, and cannot be interrupted. So the work runs in a thread, and
its caller waits only as long as the bucket answers a second, small request. After that, callers do not wait at all.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any, TypeVar

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.root import read_id

log = logging.getLogger("pbio_spark.channels")

T = TypeVar("T")

_SLOW, _UNANSWERED = 1.0, 3.0
"""The seconds after which work is slow enough for the second request, and those that this request may take."""
_FAILURES = ("PBIO_FILE_SYSTEM", "PBIO_OUTCOME_UNKNOWN")


class OutageGuard:
    """Threads may share one.

    Attributes:
        is_out: whether the space is out of reach.
    """

    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self._lock = threading.Lock()
        self._running: set[Future[Any]] = set()
        self.is_out = False

    def attempt(self, work: Callable[[], T]) -> T | None:
        """The result of work that needs the space; None if that is out of reach. The work may then still end later."""
        return None if self.is_out and not self._folder.is_local else self._run(work)

    def retry(self, work: Callable[[], object]) -> bool:
        """As `attempt`, but also in an outage, which ends if the work succeeds. Returns whether it has."""
        if self.is_out and self._running:  # abandoned work may hold locks, which would look like a new outage
            return False
        if self._run(lambda: [work()]) is None:
            return False
        self.is_out = self.is_out and bool(self._running)
        return True

    def _run(self, work: Callable[[], T]) -> T | None:
        try:
            if self._folder.is_local:
                return work()
            result = self._start(work)
            while not wait([result], _SLOW).done:
                check: Future[Any] = self._start(lambda: read_id(self._folder))
                if not wait([result, check], _UNANSWERED, "FIRST_COMPLETED").done:
                    raise PbioError("PBIO_FILE_SYSTEM", "it does not answer")
            return result.result()
        except PbioError as error:
            if error.code not in _FAILURES:
                raise
            with self._lock:
                if not self.is_out:
                    message = "%s: the space is out of reach (%s); live events go on between the peers that have met"
                    log.warning(message, self._folder.root, error.reason, extra={"code": error.code})
                self.is_out = True
            return None

    def _start(self, work: Callable[[], T]) -> Future[T]:
        """In a daemon thread: the exit of the process would wait for that of a pool."""
        result: Future[T] = Future()

        def run() -> None:
            self._running.add(result)
            try:
                try:
                    value = work()
                finally:
                    self._running.discard(result)
                result.set_result(value)
            except Exception as error:
                result.set_exception(error)

        try:
            threading.Thread(target=run, name="pbio live request", daemon=True).start()
        except RuntimeError:  # some Pythons start no thread at exit
            run()
        return result
