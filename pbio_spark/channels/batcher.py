"""`Batcher`: collects events from any number of producers, and commits them in batches, in their order."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field

from ecode.support.signals import deferring_signals
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.lifetime import awaited_by_fork, wait_for_future, wait_for_thread


def _future() -> Future[None]:
    """A future that no one who waits for it can cancel."""
    future: Future[None] = Future()
    future.set_running_or_notify_cancel()
    return future


@dataclass(slots=True)
class _Batch[Item]:
    items: list[Item] = field(default_factory=list)
    count: int = 0
    size: int = 0
    is_due: bool = False
    taken: Future[None] = field(default_factory=_future)
    committed: Future[None] = field(default_factory=_future)


class Batcher[Item]:
    """Fills one batch while a thread of its own commits the one before.

    Waiting is done on futures, so that threads (`.result()`) and coroutines (`asyncio.wrap_future`) can be producers.
    If `commit` raises, nothing later is committed, and `add`, `check` and the futures of `flush` raise its error.

    >>> batches = []
    >>> batcher = Batcher(batches.append, linger=60)
    >>> batcher.put("a"); batcher.put("b"); batcher.flush().result()
    >>> batcher.put("c"); batcher.close()
    >>> batches
    [['a', 'b'], ['c']]
    """

    def __init__(
        self,
        commit: Callable[[list[Item]], object],
        *,
        linger: float,
        count: float = math.inf,
        size: float = math.inf,
        capacity: float = math.inf,
    ) -> None:
        """
        Args:
            commit: takes all items that wait.
            linger: how many seconds a batch waits for more items, once the one before is committed.
            count, size: a batch with so many events, or of this size, does not wait.
            capacity: the size of a batch at which producers are held back; each may exceed it by one item.
        """
        self._commit = commit
        self._linger = min(linger, threading.TIMEOUT_MAX)
        self._count, self._size, self._capacity = count, min(size, capacity), capacity
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._committing = awaited_by_fork(threading.RLock())
        self._batch: _Batch[Item] = _Batch()
        self._last = _future()
        """Of the last batch that has items."""
        self._last.set_result(None)
        self._failure: BaseException | None = None
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name="pbio batcher", daemon=True)

    def add(self, item: Item, size: int = 0, count: int = 1) -> Future[None] | None:
        """Queue an item of `count` events. If the batch is full now, returns what to wait for before adding more.

        Raises the error of an earlier commit; PBIO_DISCONNECTED after `close`.
        """
        with self._lock:
            if self._is_closed or self._failure is not None:
                self.check()
                raise PbioError("PBIO_DISCONNECTED", "events are no longer accepted")
            batch = self._batch
            if batch.items:
                batch.items.append(item)
            else:
                self._begin_batch(item)
            batch.count += count
            batch.size += size
            if batch.count >= self._count or batch.size >= self._size:
                self._hurry()
            return batch.taken if batch.size >= self._capacity else None

    def _begin_batch(self, item: Item) -> None:
        """Queue the first item of a batch and wake the thread, in one step that a signal cannot divide."""
        with deferring_signals():
            if self._thread.ident is None:
                self._thread.start()
            self._batch.items.append(item)
            self._batch.is_due = not self._linger
            self._last = self._batch.committed
            self._changed.notify()

    def put(self, item: Item, size: int = 0, count: int = 1) -> None:
        """`add`, and block while the batch is full."""
        if (room := self.add(item, size, count)) is not None:
            wait_for_future(room)

    def flush(self) -> Future[None]:
        """Commit without lingering. Returns at once; the future is done when all items so far are committed."""
        with self._lock:
            self._hurry()
            return self._last

    @property
    def is_caller(self) -> bool:
        """Whether `commit` has made this call, which therefore must not wait for a batch."""
        return threading.current_thread() is self._thread

    def check(self) -> None:
        """Raise the error of a commit, if one has failed."""
        if self._failure is not None:
            raise self._failure

    def close(self) -> None:
        """Accept no more items, and block until those that wait are committed or have failed."""
        with deferring_signals(), self._lock:
            self._is_closed = True
            self._changed.notify()
        if self._thread.ident is not None:
            wait_for_thread(self._thread)

    def _hurry(self) -> None:
        if self._batch.items and not self._batch.is_due:
            with deferring_signals():
                self._batch.is_due = True
                self._changed.notify()

    def _run(self) -> None:
        while True:
            with self._lock:
                self._changed.wait_for(lambda: self._batch.items or self._is_closed)
                self._changed.wait_for(lambda: self._batch.is_due or self._is_closed, self._linger)
                batch, self._batch = self._batch, _Batch()
            if not batch.items:
                return
            batch.taken.set_result(None)
            try:
                self.check()
                with self._committing:
                    self._commit(batch.items)
            except BaseException as error:
                self._failure = error
                batch.committed.set_exception(error)
            else:
                batch.committed.set_result(None)
            del batch  # its items would stay in memory until more come
