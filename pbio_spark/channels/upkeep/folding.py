"""Old commits -> folds, then the files that folds replace. A crash between any two steps does no harm."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import bad
from pbio_spark.channels.layout import LOG, commit_path, fold_path, name_to_commit
from pbio_spark.channels.log import folds
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.folds import Fold, Folds, fold_to_bytes, names_to_spans
from pbio_spark.channels.log.history import CommitHistory

KEPT = 100
"""How many of the last commits are never folded: those after the newest checkpoint, and in particular the last one."""


def make_folds(history: CommitHistory, folder: Folder) -> int:
    """Write all missing folds; returns how many. Removes nothing.

    Raises PBIO_BAD_LOG if a commit is missing or contradicts its neighbours.
    """
    history.list_again()
    return history.across_cuts(lambda: _make_folds(history, folder))


def _make_folds(history: CommitHistory, folder: Folder) -> int:
    with history.lock:
        state = history.catch_up()
        end, asked = state.version - KEPT, state.cut
    spans = names_to_spans(folder.names(LOG), history.cut)
    made = 0
    for first, last in _blocks(history.cut, asked, end):
        if any(start <= first and last <= stop for start, stop in spans):
            continue
        written = [history.text(version) or bad(f"commit {version} is missing") for version in range(first, last + 1)]
        fold = Fold(first, written)
        if len(stored := fold_to_bytes(fold)) > folds.LONGEST_FOLD:
            if len(written) <= folds.SIZES[0]:
                break  # commits are folded without gaps: see `CommitHistory._anchor`
            continue
        fold.check()
        try:
            folder.add(fold_path(first, len(written)), stored)
        except PbioError as error:
            if error.code != "PBIO_NO_ROOM" or len(written) <= folds.SIZES[0]:
                raise
            continue  # the smaller folds inside it may fit, and they free room
        spans.append((first, last))
        made += 1
    return made


def _blocks(cut: int, asked: int, end: int) -> Iterator[tuple[int, int]]:
    """The first and last version of all folds from a cut up to a version; a larger one before those inside it.

    Args:
        asked: the version of the last commit `cut`. Larger folds begin after it, so that no base ever divides one.
    """
    small, large = folds.SIZES
    for first in range(max(cut - 1, 0) // small * small + 1, end - small + 2, small):
        if (first - 1) % large == 0 and asked < first <= end - large + 1:
            yield first, first + large - 1
        yield max(first, cut), first + small - 1


def folded_files(history: CommitHistory, folder: Folder, until: int) -> list[str]:
    """The files of folded commits up to a version, and of folds inside larger folds, in the order in
    which they may be removed.

    Raises PBIO_BAD_LOG if a fold is damaged.
    """
    names = folder.names(LOG)
    commits = list(filter(None, map(name_to_commit, names)))
    spans = sorted(names_to_spans(names, history.cut), key=lambda span: (span[0], -span[1]))
    needless: list[str] = []
    done = max(history.cut - 1, 0)
    for first, last in spans:
        if last <= done:
            needless.append(fold_path(first, last - first + 1))
            continue
        fold = Folds(folder).read(first, last - first + 1) if first <= done + 1 else None
        if fold is None or last > until:
            break
        history.check_fold(fold)
        needless += map(commit_path, commits[bisect_right(commits, done) : bisect_right(commits, last)])
        done = last
    return needless
