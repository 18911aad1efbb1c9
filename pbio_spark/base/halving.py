"""Finds the bad events of a batch by halving it, so that the others are still handled in bulk."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Sequence

from pbio_spark.base.errors import PbioError


def try_in_halves[Item, Result](
    items: Sequence[Item], attempt: Callable[[Sequence[Item]], Result], codes: Container[str] | None = None
) -> Iterator[tuple[Sequence[Item], Result | PbioError]]:
    """Yield all items in order: runs with their results, and single ones with their errors.

    Args:
        codes: those of the errors that concern one item; by default all. Any other error is raised.
    """
    outcome: Result | PbioError
    try:
        outcome = attempt(items)
    except PbioError as error:
        if codes is not None and error.code not in codes:
            raise
        outcome = error
    if isinstance(outcome, PbioError) and (half := len(items) // 2):
        yield from try_in_halves(items[:half], attempt, codes)
        yield from try_in_halves(items[half:], attempt, codes)
    else:
        yield items, outcome
