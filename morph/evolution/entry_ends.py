"""`EntryEnds`: which type of a suggested entry is `from` and which is `to`, and how a user calls the two."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from morph.evolution.missing_steps import MissingStep
from morph.history import History
from morph.transforms import Key


class EntryEnds(NamedTuple):
    """What a read knows of its formats beyond their steps.

    Attributes:
        order: some formats from old to new, as the reader has listed their headers or met their records.
        headers: the user's own name for each format that a C header declares.
    """

    order: Sequence[Key] = ()
    headers: Mapping[Key, str] = {}

    def orient(self, step: MissingStep, history: History) -> MissingStep:
        """Return a step with the newer type as its source. It stays as it is if the order of the two is unknown."""
        source, target = (self._find_position(key, history) for key in step)
        is_reversed = source is not None and target is not None and source < target
        return MissingStep(step.target, step.source) if is_reversed else step

    def spell(self, key: Key) -> str:
        return self.headers.get(key, key)

    def _find_position(self, key: Key, history: History) -> int | None:
        """Return the first place in `order` of a format or of a relative; None for a reader's own type."""
        if key not in history.labels:
            return None
        keys = {other for version in history.find_family([history.version_of(key)]) for other in version.keys}
        return next((position for position, other in enumerate(self.order) if other in keys), None)


BY_IDS = EntryEnds()
"""For a read that knows no order and no headers."""
