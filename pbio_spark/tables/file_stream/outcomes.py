"""What an existing file is to a stream, given a file that the stream has read: the original.

>>> decide(Original.MISSED, Tie.PLACE, Share.BEGINNING)
<Outcome.WAITS: 3>
>>> decide(Original.PRESENT, Tie.NONE, Share.ALL), decide(Original.PRESENT, Tie.NONE, Share.ALL, is_telling=True)
(<Outcome.NEW: 0>, <Outcome.REPEATS: 1>)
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
        PLACE: it has the same path, or is the same file object.
        NAME: it has a name that a transfer or a rotation would give the original.
        TIME: it has the same size and time of modification.
    """

    PLACE = auto()
    NAME = auto()
    TIME = auto()
    NONE = auto()


class Share(Flag):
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


class Outcome(IntEnum):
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


_GONE = Original.VANISHED | Original.MISSED
_ANYWHERE, _ANY_TIE = ~Original(0), ~Tie(0)


@cache
def decide(original: Original, tie: Tie, share: Share, *, is_telling: bool = False) -> Outcome:
    """The first row that fits decides.

    Args:
        is_telling: whether the shared records are more than files have in common that merely begin alike.
    """
    # fmt: off
    table = (
        (Original.VANISHED, _ANY_TIE,             Share.ALL,                   True,       Outcome.SAME),
        (Original.MISSED,   ~Tie.NONE,            Share.ALL,                   True,       Outcome.SAME),
        (_GONE,             Tie.PLACE | Tie.NAME, Share.BEGINNING,             True,       Outcome.WAITS),
        (Original.PRESENT,  Tie.NAME | Tie.TIME,  Share.ALL | Share.BEGINNING, True,       Outcome.WAITS),
        (Original.VANISHED, Tie.PLACE,            Share.EARLIER,               True,       Outcome.RESUMES),
        (_ANYWHERE,         Tie.PLACE | Tie.NAME, Share.PART,                  True,       Outcome.REPEATS),
        (_ANYWHERE,         _ANY_TIE,             Share.ALL | Share.BEGINNING, is_telling, Outcome.REPEATS),
    )
    # fmt: on
    for originals, ties, shares, applies, outcome in table:
        if original in originals and tie in ties and share in shares and applies:
            return outcome
    return Outcome.NEW
