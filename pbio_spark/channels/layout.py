"""The layout of a channel space on disk: all names in it are built and parsed only here.

    <root>/
        _space.json                      marks the folder as a channel space; written last
        _formats/
            <format ID>                  a format's body; written before its first use
        _log/
            <version>.json               a commit
            <version>.checkpoint         the state after a commit
            <first>-<last>.fold          many old commits in one file; see `folds`
            <version>.base               what stands for the commits before a cut; see `base`
            <version>-<digest>.remnant   those of them that are still needed
            <ID>.groups                  where the events of a commit are, if that is long
            <ID>.numbers                 sequence numbers and times of single events, if they are many: int64
            <ID>.states                      the states of derivations after a commit, if they are long
            _newest                      the version of a recent checkpoint: a hint, which may be old or missing
        _subscribers/
            <channel>-<digest>.json      the position of a named subscriber
            <channel>-<digest>.missing   when it was first missed; see `expiry`
            <subscribed>-<channel>-<digest>.expired   its file after it has expired; see `retired`
        _running/
            <channel>-<digest>.lock      empty, and locked while that subscriber is open; see `running`
        _live/
            <process>.source, .sink      where a process that uses live channels listens, while it runs
        data/
            <ID>.pbio                    events, in an FFS file that never changes
            <ID>.gone                    empty: a vacuum on a full disk gave up that file before it could commit a trim

A version has 20 decimal digits, an ID of a file 32 hexadecimal ones. A file that is being written has a temporary name,
which starts with a dot. Paths are relative to the root, with `/` between the parts; a name is the last part.
"""

from __future__ import annotations

import hashlib
import re
import uuid
from collections.abc import Iterable
from typing import Literal

from pbio_spark.formats.store import FORMAT_NAME as FORMAT_NAME
from pbio_spark.formats.store import FORMATS as FORMATS
from pbio_spark.storage.listing import SPACE as SPACE

LOG = "_log"
SUBSCRIBERS = "_subscribers"
DATA = "data"
LIVE = "_live"
"""Made by the first process that needs it."""
RUNNING = "_running"
"""Made by the first named subscription, on a local disk."""
FOLDERS = (FORMATS, LOG, SUBSCRIBERS, DATA)
NEWEST = f"{LOG}/_newest"
LAST_GUARD = f"{LOG}/{'9' * 20}-{'9' * 20}.fold"
"""Marks a log that was cut. Releases up to 1.1.0 find commits missing before it whenever they list the log."""

BesideKind = Literal["groups", "numbers", "states"]

_COMMIT = re.compile(r"(\d{20})\.json")
_CHECKPOINT = re.compile(r"(\d{20})\.checkpoint")
_FOLD = re.compile(r"(\d{20})-(\d{20})\.fold")
_BASE = re.compile(r"(\d{20})\.base")
_REMNANT = re.compile(r"(\d{20})-[0-9a-f]{64}\.remnant")
_BESIDE = re.compile(r"[0-9a-f]{32}\.(groups|numbers|states)")
_SUBSCRIBER = re.compile(r"(\d+)-[0-9a-f]{32}\.json")
_MISSING = re.compile(r"\d+-[0-9a-f]{32}\.missing")
_RETIRED = re.compile(r"(\d+)-(\d+)-[0-9a-f]{32}\.expired")
_LOCK = re.compile(r"\d+-[0-9a-f]{32}\.lock")
_LIVE = re.compile(r"(\d{1,20}-[0-9a-f]{12})\.(source|sink)")
_DATA = re.compile(r"[0-9a-f]{32}\.pbio")
_GONE = re.compile(r"[0-9a-f]{32}\.gone")
_OWN = {
    FORMATS: (FORMAT_NAME,),
    LOG: (_COMMIT, _CHECKPOINT, _FOLD, _BASE, _REMNANT, _BESIDE, re.compile(NEWEST.removeprefix(f"{LOG}/"))),
    SUBSCRIBERS: (_SUBSCRIBER, _MISSING, _RETIRED),
    DATA: (_DATA, _GONE),
    RUNNING: (_LOCK,),
}


def commit_path(version: int) -> str:
    """
    >>> commit_path(12)
    '_log/00000000000000000012.json'
    """
    return f"{LOG}/{version:020}.json"


def checkpoint_path(version: int) -> str:
    """The path of a checkpoint."""
    return f"{LOG}/{version:020}.checkpoint"


def fold_path(first: int, count: int) -> str:
    """
    >>> fold_path(101, 100)
    '_log/00000000000000000101-00000000000000000200.fold'
    """
    return f"{LOG}/{first:020}-{first + count - 1:020}.fold"


def base_path(cut: int) -> str:
    """The path of the base of a cut."""
    return f"{LOG}/{cut:020}.base"


def remnant_path(cut: int, digest: str) -> str:
    """The path of a remnant of a cut."""
    return f"{LOG}/{cut:020}-{digest}.remnant"


def new_beside_path(kind: BesideKind) -> str:
    """A new path for what is too long for a commit itself."""
    return f"{LOG}/{uuid.uuid4().hex}.{kind}"


def new_data_path() -> str:
    """A new path for a data file."""
    return f"{DATA}/{uuid.uuid4().hex}.pbio"


def gone_path(data_path: str) -> str:
    """The path of the mark which says that a data file was given up, and not lost."""
    return f"{data_path.removesuffix('.pbio')}.gone"


def gone_to_data_path(path: str) -> str | None:
    """The path of the data file that a mark stands for; None for any other file."""
    is_mark = _in_folder(path, DATA) and _GONE.fullmatch(name_of(path)) is not None
    return f"{path.removesuffix('.gone')}.pbio" if is_mark else None


def new_temporary_path() -> str:
    """A new path for a temporary file."""
    return f"{LOG}/.{uuid.uuid4().hex}.tmp"


def subscriber_path(channel: int, name: str) -> str:
    """The path of the file with a subscriber's position."""
    return f"{SUBSCRIBERS}/{channel}-{_name_digest(name)}.json"


def missing_path(channel: int, name: str) -> str:
    """The path of the note that a subscriber is missing."""
    return f"{SUBSCRIBERS}/{channel}-{_name_digest(name)}.missing"


def running_path(channel: int, name: str) -> str:
    """The path of the file that the open subscriptions of a name lock."""
    return f"{RUNNING}/{channel}-{_name_digest(name)}.lock"


def retired_path(subscribed: int, channel: int, name: str) -> str:
    """The path of the file of an expired subscriber; the two channels differ if it had a modulator."""
    return f"{SUBSCRIBERS}/{subscribed}-{channel}-{_name_digest(name)}.expired"


def name_to_retired(name: str) -> tuple[int, int] | None:
    """The two channels of the file of an expired subscriber; None for any other file."""
    found = _RETIRED.fullmatch(name)
    return None if found is None else (int(found[1]), int(found[2]))


def live_path(process: str, role: str) -> str:
    """The path of the entry of a process in a role."""
    return f"{LIVE}/{process}.{role}"


def name_to_live(name: str) -> tuple[str, str] | None:
    """The process and the role of an entry; None for any other file."""
    found = _LIVE.fullmatch(name)
    return None if found is None else (found[1], found[2])


def _name_digest(name: str) -> str:
    return hashlib.sha256(name.encode()).hexdigest()[:32]


def names_to_channels(names: Iterable[str], subscriber: str) -> list[int]:
    """The channels of those among some files that have the positions of one subscriber's name."""
    ending = f"-{_name_digest(subscriber)}.json"
    return [int(channel) for name in names if (channel := name.removesuffix(ending)) != name and channel.isdecimal()]


def name_to_commit(name: str) -> int | None:
    """The version of a commit's file; None for any other file."""
    found = _COMMIT.fullmatch(name)
    return None if found is None else int(found[1])


def name_to_checkpoint(name: str) -> int | None:
    """The version of a checkpoint; None for any other file."""
    found = _CHECKPOINT.fullmatch(name)
    return None if found is None else int(found[1])


def name_to_fold(name: str) -> tuple[int, int] | None:
    """The first and the last version in a fold; None for any other file."""
    found = _FOLD.fullmatch(name)
    return None if found is None else (int(found[1]), int(found[2]))


def name_to_base(name: str) -> int | None:
    """The version of a base; None for any other file."""
    found = _BASE.fullmatch(name)
    return None if found is None else int(found[1])


def name_to_version(name: str) -> int | None:
    """The last version in the name of a file of the log; None if it has none."""
    matches = (pattern.fullmatch(name) for pattern in (_COMMIT, _CHECKPOINT, _FOLD, _BASE, _REMNANT))
    return next((int(match.groups()[-1]) for match in matches if match), None)


def name_to_channel(name: str) -> int | None:
    """The ID of the channel of a subscriber's file; None for any other file."""
    found = _SUBSCRIBER.fullmatch(name)
    return None if found is None else int(found[1])


def name_of(path: str) -> str:
    """The last part of a path."""
    return path.rpartition("/")[2]


def is_checkpoint_path(path: str) -> bool:
    """Whether a path is that of a checkpoint."""
    return _in_folder(path, LOG) and name_to_checkpoint(name_of(path)) is not None


def is_data_path(path: str) -> bool:
    """Whether a path is that of a data file."""
    return _in_folder(path, DATA) and _DATA.fullmatch(name_of(path)) is not None


def is_named_by_commits(path: str) -> bool:
    """Whether a file belongs to the space only if a commit names it: data, groups, numbers and states."""
    return is_data_path(path) or kind_beside(path) is not None


def kind_beside(path: str) -> str | None:
    """The `BesideKind` of a file beside the log; None for any other path."""
    found = _BESIDE.fullmatch(name_of(path)) if _in_folder(path, LOG) else None
    return None if found is None else found[1]


def _in_folder(path: str, folder: str) -> bool:
    return path.rpartition("/")[0] == folder


def is_own(folder: str, name: str) -> bool:
    """Whether a name in one of the FOLDERS is one that programs of a space give."""
    return any(pattern.fullmatch(name) for pattern in _OWN[folder])


def is_temporary(name: str) -> bool:
    """Whether a name is that of a file being written."""
    return name.startswith(".")
