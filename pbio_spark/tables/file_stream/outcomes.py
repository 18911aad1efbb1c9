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
        VANISHED: it existed at the last look.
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
        PLACE: it is the same object, or has the path that the original has had, maybe in a folder that has moved.
        UPLOAD: one of the two has the temporary name of an upload of the other.
        NAME: it has a name that a rotation would give the original.
        TIME: it has the same size and time of modification.
    """

    PLACE = auto()
    UPLOAD = auto()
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
def decide(
    original: Original, tie: Tie, overlap: Overlap, *, is_telling: bool = False, is_sequel: bool = False
) -> FileOutcome:
    """The first row that fits decides.

    Args:
        is_telling: whether the shared records are more than files have in common that merely begin alike.
        is_sequel: whether the file has further records, and no other one has followed the original.
    """
    vanished, missed, present, lost = Original.VANISHED, Original.MISSED, Original.PRESENT, Original.FORGOTTEN
    has_grown = is_telling and is_sequel
    anywhere, any_tie, named = ~Original(0), ~Tie(0), Tie.NAME | Tie.UPLOAD
    all_or_beginning = Overlap.ALL | Overlap.BEGINNING
    # fmt: off
    table = (
        (vanished, any_tie,                           Overlap.ALL,       True,       FileOutcome.SAME),
        (missed,   Tie.PLACE | Tie.UPLOAD | Tie.TIME, Overlap.ALL,       True,       FileOutcome.SAME),
        (missed,   Tie.NAME,                          Overlap.ALL,       is_telling, FileOutcome.SAME),
        (lost,     Tie.PLACE | named,                 Overlap.ALL,       has_grown,  FileOutcome.SAME),
        (present,  Tie.UPLOAD | Tie.TIME,             Overlap.ALL,       True,       FileOutcome.WAITS),
        (present,  Tie.NAME,                          Overlap.ALL,       is_telling, FileOutcome.WAITS),
        (anywhere, named,                             Overlap.BEGINNING, True,       FileOutcome.WAITS),
        (~present, Tie.PLACE,                         Overlap.BEGINNING, True,       FileOutcome.WAITS),
        (present,  Tie.PLACE,                         Overlap.BEGINNING, is_telling, FileOutcome.WAITS),
        (vanished, Tie.PLACE,                         Overlap.EARLIER,   True,       FileOutcome.RESUMES),
        (~present, Tie.PLACE | named,                 Overlap.PART,      True,       FileOutcome.REPEATS),
        (present,  Tie.UPLOAD,                        Overlap.PART,      True,       FileOutcome.REPEATS),
        (anywhere, named,                             Overlap.ALL,       True,       FileOutcome.REPEATS),
        (anywhere, any_tie,                           all_or_beginning,  is_telling, FileOutcome.REPEATS),
    )
    # fmt: on
    for originals, ties, overlaps, applies, outcome in table:
        if original in originals and tie in ties and overlap in overlaps and applies:
            return outcome
    return FileOutcome.NEW
