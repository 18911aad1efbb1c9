"""What an existing file is to a stream, given a file that the stream has read: the original.

>>> decide(Original.MISSED, Tie.PLACE, Overlap.BEGINNING)
<FileOutcome.WAITS: 3>
>>> decide(Original.PRESENT, Tie.NONE, Overlap.ALL), decide(Original.PRESENT, Tie.NONE, Overlap.ALL, is_telling=True)
(<FileOutcome.NEW: 0>, <FileOutcome.REPEATS: 1>)
"""

from __future__ import annotations

from enum import Flag, IntEnum, auto
from functools import cache


class Original(Flag):
    """Where the original is.

    Attributes:
        PRESENT: another existing file is it.
        VANISHED: it existed at the last look, or a file waits for its records.
        MISSED: it was gone at an earlier look.
        FORGOTTEN: only the stored schema's folder remembers it.
    """

    PRESENT = auto()
    VANISHED = auto()
    MISSED = auto()
    FORGOTTEN = auto()


class Tie(Flag):
    """What, apart from their records, connects the file with the original.

    Attributes:
        PLACE: it has the same path, is the same file object, or has the original as its backup.
        NAME: it has a name that a transfer or a rotation would give the original.
        TIME: it has the same size and time of modification.
    """

    PLACE = auto()
    NAME = auto()
    TIME = auto()
    NONE = auto()


class Overlap(Flag):
    """Which records of the original the file has, at the same places.

    Attributes:
        ALL: all that were read, and maybe further ones.
        BEGINNING: only the first ones, as far as the stream can tell.
        EARLIER: those before the last batch, and then others.
        PART: too many for a common beginning, and others instead of the rest.
    """

    ALL = auto()
    BEGINNING = auto()
    EARLIER = auto()
    PART = auto()
    NONE = auto()


class FileOutcome(IntEnum):
    """What the stream does with the file. Of several originals, the one with the greatest outcome counts.

    Attributes:
        NEW: it reads the file from its start.
        REPEATS: the same, with a doubt.
        RESUMES: it reads the file from where the last batch began, with a doubt.
        WAITS: it reads nothing yet. If the file then stays as it is, the outcome is REPEATS.
        SAME: it reads what follows the original's records.
    """

    NEW = 0
    REPEATS = 1
    RESUMES = 2
    WAITS = 3
    SAME = 4


@cache
def decide(original: Original, tie: Tie, overlap: Overlap, *, is_telling: bool = False) -> FileOutcome:
    """The first row that fits decides.

    Args:
        is_telling: whether the shared records are more than files have in common that merely begin alike.
    """
    gone, anywhere, any_tie = ~Original.PRESENT, ~Original(0), ~Tie(0)
    all_or_beginning = Overlap.ALL | Overlap.BEGINNING
    # fmt: off
    table = (
        (Original.VANISHED, any_tie,              Overlap.ALL,       True,       FileOutcome.SAME),
        (Original.MISSED,   ~Tie.NONE,            Overlap.ALL,       True,       FileOutcome.SAME),
        (gone,              Tie.PLACE | Tie.NAME, Overlap.BEGINNING, True,       FileOutcome.WAITS),
        (Original.PRESENT,  Tie.NAME | Tie.TIME,  all_or_beginning,  True,       FileOutcome.WAITS),
        (Original.VANISHED, Tie.PLACE,            Overlap.EARLIER,   True,       FileOutcome.RESUMES),
        (anywhere,          Tie.PLACE | Tie.NAME, Overlap.PART,      True,       FileOutcome.REPEATS),
        (anywhere,          any_tie,              all_or_beginning,  is_telling, FileOutcome.REPEATS),
    )
    # fmt: on
    for originals, ties, overlaps, applies, outcome in table:
        if original in originals and tie in ties and overlap in overlaps and applies:
            return outcome
    return FileOutcome.NEW
