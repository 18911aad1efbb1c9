"""Reports of sources on derived channels, as rows; and the history of a channel's derivation."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, fields, replace
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

from pbio_spark.channels.commits.commit import Change, Create, Data, Replace
from pbio_spark.channels.commits.derivation import Derivation
from pbio_spark.channels.log.derived import Report
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.times import to_datetime

if TYPE_CHECKING:
    import pyarrow as pa


What: TypeAlias = Literal["created", "replaced", "parameters"]
"""The kind of change: the channel was created, its code replaced, or its parameters set."""


@dataclass(frozen=True, slots=True)
class DerivationReport:
    """The report of one source on one derived channel, since the channel's creation.

    Attributes:
        channel: the name of the derived channel.
        parent: the name of the channel from which it is derived.
        source: the name of the source; None if none has reported yet.
        status: `accepted`, `refused` or `suspended`; `pending` if the source has published nothing since the derivation
            was changed.
        reason: why it is refused or suspended, otherwise None.
        version: of the commit with the derivation that the last report refers to; 0 before the first.
        seen: how many events of the parent the programs processed.
        made: how many events they produced, including those of `period`.
        refused: how many yielded nothing without a trap, including events of `period` that `dequeue` dropped.
        trapped: how many events ended in a trap.
        bytes: of the produced events.
        parent_bytes: of the processed events; the difference to `bytes` was saved.
        reported: when the source last reported; None if it has not.
        cost: the most units of work, about one operation each, of the code per event, apart from work that depends on
            the event (a loop over its array); None if the code no longer suits its parent's type.
    """

    channel: str
    parent: str
    source: str | None
    status: str
    reason: str | None
    version: int
    seen: int
    made: int
    refused: int
    trapped: int
    bytes: int
    parent_bytes: int
    reported: datetime | None
    cost: int | None = None


@dataclass(frozen=True, slots=True)
class DerivationVersion:
    """A version of a channel's derivation.

    Attributes:
        version: of the commit that introduced it; equals `event.derivation`.
        time: of that commit.
        change: what changed then: the channel was `created`, its code `replaced`, or its `parameters` set.
        filter, transform, dequeue, period: the programs, None for absent ones.
        parameters: their values.
        events: how many events it has made so far, including those no longer kept.
    """

    version: int
    time: datetime
    change: What
    filter: str | None
    transform: str | None
    dequeue: str | None
    period: str | None
    parameters: Mapping[str, Any]
    events: int


def versions_of(history: CommitHistory, info: ChannelInfo) -> list[DerivationVersion]:
    """The versions of a channel's derivation since its creation. Reads the log from there."""
    made: list[DerivationVersion] = []
    events: Counter[int] = Counter()
    how: Derivation | None = None
    last = history.last_version()
    for version, entry in history.commits(range(info.id, last + 1)):
        match entry.change:
            case Create(derivation=Derivation() as begun) if version == info.id:
                how = begun
                made.append(_version(version, entry.time, "created", how))
            case Replace(channel, _, derivation) if channel == info.id:
                how = derivation
                made.append(_version(version, entry.time, "replaced", how))
            case Change(channel, parameters) if how is not None and channel in (info.id, how.shared):
                how = replace(how, parameters=parameters)
                made.append(_version(version, entry.time, "parameters", how))
            case Data() as data if how is not None:
                for group in history.groups(data, {info.id}):
                    events[group.derivation or 0] += group.count
                for write in data.writes:
                    if write.channel == how.shared and not how.writes:
                        how = replace(how, parameters=write.parameters)
                        made.append(_version(version, entry.time, "parameters", how))
    return [replace(one, events=events[one.version]) for one in made]


def _version(version: int, time: int, change: What, how: Derivation) -> DerivationVersion:
    programs = (how.filter, how.transform, how.dequeue, how.period)
    return DerivationVersion(version, to_datetime(time), change, *programs, how.parameters.values, 0)


def state_to_reports(state: State, cost_of: Callable[[ChannelInfo], int | None]) -> list[DerivationReport]:
    """One row for each durable derived channel and source, sorted by name."""
    rows = []
    for info in state.channels.values():
        if info.derivation is not None and not info.is_live:
            reports = state.derived.reports.get(info.id)
            made = [_row(state, info, source, report) for source, report in (reports or {}).items()]
            cost = cost_of(info)
            rows += [replace(row, cost=cost) for row in made or [_row(state, info, None, Report())]]
    return sorted(rows, key=lambda row: (row.channel, row.source or ""))


def derivations_to_arrow(rows: Iterable[DerivationReport | DerivationVersion]) -> pa.Table:
    """The rows of `ChannelSpace.derivations` or `Channel.derivation_versions` as a table for Spark.

    Parameters are JSON.
    """
    import pyarrow as pa

    rows = list(rows)
    kind = type(rows[0]) if rows else DerivationReport
    types = {
        "int": pa.field("", pa.int64(), nullable=False),
        "int | None": pa.field("", pa.int64()),
        "str": pa.field("", pa.string(), nullable=False),
        "str | None": pa.field("", pa.string()),
        "datetime": pa.field("", pa.timestamp("us", tz="UTC"), nullable=False),
        "datetime | None": pa.field("", pa.timestamp("us", tz="UTC")),
        "What": pa.field("", pa.string(), nullable=False),
        "Mapping[str, Any]": pa.field("", pa.string(), nullable=False),
    }
    schema = pa.schema([types[str(field.type)].with_name(field.name) for field in fields(kind)])
    made = [{name: getattr(row, name) for name in schema.names} for row in rows]
    for row in made:
        row |= {name: json.dumps(value) for name, value in row.items() if isinstance(value, Mapping)}
    return pa.Table.from_pylist(made, schema=schema)


def _row(state: State, info: ChannelInfo, source: str | None, report: Report) -> DerivationReport:
    assert info.derivation is not None
    status, reason = report.status, report.reason
    if source is None:
        # Logs of older versions have no sources.
        status, _, reason = state.status(info.id).partition(": ")
    elif report.version < info.since:
        status, reason = "pending", ""
    return DerivationReport(
        info.name,
        state.channels[info.derivation.parent].name,
        source,
        status,
        reason or None,
        report.version,
        report.seen,
        report.made,
        report.refused,
        report.trapped,
        report.bytes,
        report.parent_bytes,
        to_datetime(report.time) if report.time else None,
    )
