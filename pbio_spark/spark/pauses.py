"""The pauses between the writes that a worker plans.

A writer remembers which version of a channel its columns are, so that a running job goes on after an evolution. A batch
that comes after a pause may be a new job with the new meaning. It must be asked, as a new worker would ask it.
"""

from time import monotonic

_PAUSE = 70
"""After so many idle seconds, Spark has ended a worker that the adapter does not keep."""


class WritePauses:
    """Counts the pauses."""

    def __init__(self) -> None:
        self.count = 0
        self._last_write = monotonic()

    def note_write(self) -> None:
        if monotonic() - self._last_write > _PAUSE:
            self.count += 1
        self._last_write = monotonic()


PAUSES = WritePauses()
