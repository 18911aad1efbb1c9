"""`Version`: a record type together with the versions that it evolved from. `morph.grouping` finds them.

One version may have several formats, such as those of a 32-bit and a 64-bit machine. Their record types have one
*shape*. One shape may have several versions: if `load` turns from a fraction into a percentage, only the step shows it.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from ecode.types import Record
from morph.transforms import Key

IMPLIED = "\n/* implied by the order of the types */"
"""The end of the program of a step that nobody declared. Its newer format came without a history."""


@dataclass(eq=False, slots=True)
class Version:
    """A version is one place in a history.

    Attributes:
        shape: what the record types of its formats share. A later version may return to the same shape.
        ancestors: its parents, their parents, and so on.
        parents: the versions to which the stored steps of its formats lead.
        keys: its formats, in the order of adding. Those that leave out one of its units come last.
        base: set for an *extension*, which a write has made by adding fields to the version `base` without declaring
            a step. An extension takes no number.
    """

    shape: Record = field(repr=False)
    ancestors: frozenset[Version] = field(repr=False)
    parents: list[Version] = field(default_factory=list, repr=False)
    keys: list[Key] = field(default_factory=list)
    base: Version | None = field(default=None, repr=False)

    @property
    def stem(self) -> Version:
        """The version itself, or the one from which its extensions start."""
        version = self
        while version.base is not None:
            version = version.base
        return version

    @property
    def key(self) -> Key:
        return self.keys[0]

    @property
    def name(self) -> str:
        return self.shape.name
