"""Publications of several programs or threads in one commit, with the same result as separate commits."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import Transaction
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared, by_channel, without
from pbio_spark.channels.log.state import State
from pbio_spark.channels.publish.deduplicate import known_of
from pbio_spark.channels.publish.publisher import Published, Publisher

Announce: TypeAlias = "Callable[[Sequence[int]], tuple[tuple[str, int], set[int]]]"
"""Takes the indexes of the publications that the next attempt will publish. Returns the application and the new number
of that batch, and which of the publications are withdrawn. The commit of that number has the events of all publications
that were announced under it and not withdrawn, and of no others."""


@dataclass(frozen=True, slots=True)
class Publication:
    """A publication of another program or thread.

    Attributes:
        events: the events to publish.
        control: the version of the last control change that the program knew of; None if it does not matter.
    """

    events: Sequence[Prepared]
    control: int | None = None


def publish_each(
    publisher: Publisher, handed: Sequence[Publication], announce: Announce | None = None
) -> list[Published | PbioError | None]:
    """Publish the events of several processes in one commit, as if they published one after another.

    Args:
        announce: called before each attempt with what it will publish; without it, the commit is no transaction.

    Returns:
        The outcome of each: as `Publisher.publish` returns or raises it; None if it was prepared for channels that have
        changed, or `announce` withdrew it.

    Raises what `Publisher.publish` raises for all of them, such as PBIO_FILE_SYSTEM and PBIO_OUTCOME_UNKNOWN.
    """
    groups = [
        Groups.concat(one.groups for one in own.events) if len(own.events) > 1 else own.events[0].groups
        for own in handed
    ]
    withdrawn: set[int] = set()
    drafted: dict[int, dict[int, int]] = {}
    draft = publisher.draft(())

    def attempt(state: State, holder: str) -> list[Published | PbioError | None] | None:
        nonlocal drafted, draft
        current = {
            i: groups[i] for i, own in enumerate(handed) if i not in withdrawn and own.control in (None, state.control)
        }
        known, errors = _known(current, state)
        new = {i: groups[i].events - sum(own.values()) for i, own in known.items()}
        included = {i: own for i, own in known.items() if new[i]}
        if included != drafted:
            draft.discard()
            events = [one for i, own in included.items() for one in without(handed[i].events, own)]
            drafted, draft = included, publisher.draft([by_channel(events)])
        version = None
        if included:
            draft.pack(state)
            # Repeated before each attempt, after reading the log: a writer that hung up may have looked there
            # meanwhile.
            transaction, gone = (None, set[int]()) if announce is None else announce(list(included))
            withdrawn.update(gone)
            numbered = None if transaction is None else Transaction(*transaction)
            if gone or (version := draft.append(state, numbered, holder)) is None:
                return None
        return [
            Published(version if new[i] else None, new[i], own.events - new[i]) if i in new else errors.get(i)
            for i, own in enumerate(groups)
        ]

    return publisher.commit(attempt)


def _known(parts: Mapping[int, Groups], state: State) -> tuple[dict[int, dict[int, int]], dict[int, PbioError]]:
    """What is already published of each publication, given those before it; and the errors of the others."""
    own: dict[tuple[int, str], int] = {}
    sequences = ChainMap(own, state.sequences)
    known, errors = {}, {}
    for i, groups in parts.items():
        try:
            (known[i],) = known_of([groups], state, sequences)
        except PbioError as error:
            errors[i] = error
            continue
        for _, channel, producer, _, last in groups.numbered():
            own[channel, producer] = max(last, sequences.get((channel, producer), -1))
    return known, errors
