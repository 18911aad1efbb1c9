"""A checkpoint: the state of a space as JSON, so that programs that start later need not read all commits."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import astuple, replace
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct

from ecode.limits import SOURCE_WORK
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import CHECKPOINT, LaterVersionError
from pbio_spark.channels.commits.checked import Digest, Number, Object, Time, a_name, a_position, bad, parse, typed
from pbio_spark.channels.commits.commit import Commit, Create, Replace
from pbio_spark.channels.commits.commit_json import check_known, json_to_states, states_to_json
from pbio_spark.channels.commits.derivation import (
    Derivation,
    block_to_json,
    derivation_to_json,
    json_to_block,
    json_to_derivation,
)
from pbio_spark.channels.log.derived import Report, SharedBlock
from pbio_spark.channels.log.state import ChannelInfo, State


class _Checkpoint(Struct, omit_defaults=True):
    """The attributes of `State`. Channels, and reports after their channel and source, are lists of their fields."""

    space: str
    version: Number
    commit: str
    time: Time
    control: Number
    channels: list[Annotated[list[Any], Meta(min_length=13, max_length=19)]]
    sequences: list[tuple[Number, str, Number]]
    transactions: Object  # not `tuple[Number, Number] | Number`: with such a union msgspec crashes the interpreter
    compactions: list[tuple[Number, Number, Number]]
    format: int = 1
    digest: Digest = ""
    blocks: tuple[tuple[Number, str, Number, Object], ...] = ()
    states: tuple[Any, ...] = ()
    reports: tuple[Annotated[list[Any], Meta(min_length=12, max_length=13)], ...] = ()
    cut: Number = 0


def state_to_json(state: State) -> bytes:
    """A checkpoint of the state; all programs make the same one of the same version."""
    derived = state.derived
    blocks = ((b.id, b.name, b.version, _block_to_json(b)) for b in derived.blocks.values())
    states = ((channel, *held) for channel, known in derived.states.items() for held in known.items())
    reports = (
        [channel, source, *astuple(report)]
        for channel, known in derived.reports.items()
        for source, report in known.items()
    )
    made = _Checkpoint(
        state.space,
        state.version,
        state.commit,
        state.time,
        state.control,
        [_info_to_json(info) for info in state.channels.values()],
        [(channel, producer, last) for (channel, producer), last in state.sequences.items()],
        dict(state.transactions),
        state.compactions,
        _least_version(state),
        state.digest,
        tuple(blocks),
        tuple(states_to_json(states)),
        tuple(reports),
        state.cut,
    )
    return msgspec.json.encode(made)


def _least_version(state: State) -> int:
    if any(info.derivation is not None and info.derivation.keeps_nulls for info in state.channels.values()):
        return 7
    if any(info.skipped for info in state.channels.values()):
        return 6
    if state.cut:
        return 5
    if any(block.write_delay is not None for block in state.derived.blocks.values()):
        return 4
    return 3 if any(info.earlier for info in state.channels.values()) else 2


def _block_to_json(block: SharedBlock) -> Object:
    delay = {} if block.write_delay is None else {"write_delay": block.write_delay}
    return block_to_json("parameters", block.parameters) | delay


def is_checkpoint(data: bytes, state: State, commit_at: Callable[[int], Commit | None]) -> bool:
    """Whether some bytes are a checkpoint of a state, in this format or an older one. Raises LaterVersionError."""
    try:
        kept = json_to_state(data, state.space, state.version, commit_at)
    except LaterVersionError:
        raise
    except PbioError:
        return False
    # The keys that old checkpoints lack.
    kept.digest = kept.digest or state.digest
    for application, (number, version) in kept.transactions.items():
        if not version and state.transactions.get(application, (None, 0))[0] == number:
            kept.transactions[application] = state.transactions[application]
    return state_to_json(kept) == state_to_json(state)


def json_to_state(data: bytes, space: str, version: int, commit_at: Callable[[int], Commit | None]) -> State:
    """The state of a checkpoint. Raises PBIO_BAD_LOG."""
    made = typed(parse(data, CHECKPOINT), _Checkpoint)
    if (made.space, made.version) != (space, version):
        bad("the checkpoint belongs to another space or version")
    state = State(space)
    state.version, state.commit, state.digest = version, made.commit, made.digest
    state.time, state.control, state.compactions, state.cut = made.time, made.control, made.compactions, made.cut
    state.sequences = {(channel, producer): last for channel, producer, last in made.sequences}
    pairs = {name: own if isinstance(own, list) else (own, 0) for name, own in made.transactions.items()}
    state.transactions = typed(pairs, dict[str, tuple[Number, Number]], "transactions")
    check_known(version, made.control, *map(max, made.compactions), *(own for _, own in state.transactions.values()))
    newest = 0
    for row in made.channels:
        info = _json_to_info(row, version)
        # Each was created at a version of its own, after the channel that it is derived from.
        is_new = info.id > newest and info.name not in state.names
        newest = info.id
        if not is_new or not (info.derivation is None or info.derivation.parent in state.channels):
            bad(f"the channel {info.id} contradicts those before it")
        state.add(info)
    for number, name, changed, values in made.blocks:
        (delay,) = typed([values.get("write_delay")], tuple[Number | None], "blocks")
        parameters = json_to_block("parameters", values)
        state.derived.blocks[number] = SharedBlock(number, a_name(name), parameters, changed, delay)
    for channel, producer, held in json_to_states(made.states, version):
        state.derived.hold(channel, producer, held)
    for row in made.reports:
        report = typed(dict(zip(Report.__match_args__, row[2:], strict=False)), Report, "reports")
        if len(row) == 12:  # those of the first version with reports lack the last number
            report = replace(report, refused=max(0, report.seen - report.made - report.trapped))
        state.derived.report(*typed(row[:2], tuple[Number, str], "reports"), report)
    check_known(version, made.cut, *state.derived.blocks, *state.derived.reports)
    if made.format == 1:
        _restore_limits(state, commit_at)
    return state


def _restore_limits(state: State, commit_at: Callable[[int], Commit | None]) -> None:
    """Give derivations of release 0.1.0 their own limits: release 0.9.0 put its defaults into checkpoints."""
    for info in state.channels.values():
        how = info.derivation
        if how is None or how.max_cost != SOURCE_WORK:
            continue
        created = commit_at(info.id)
        if created is None or created.prior is not None:
            return  # the remaining channels are younger still
        first = created.change.derivation if isinstance(created.change, Create) else None
        changed = commit_at(info.version)
        if first is None or changed is None or isinstance(changed.change, Replace):
            continue
        if how == Derivation(first.parent, first.filter, first.transform, how.parameters):
            state.channels[info.id] = replace(info, derivation=replace(first, parameters=how.parameters))


def _info_to_json(info: ChannelInfo) -> list[Any]:
    derivation = None if info.derivation is None else derivation_to_json(info.derivation)
    numbers = info.created, info.events, info.bytes, info.last
    kept = info.keep, info.first, str(info.gone)
    later: list[Any] = [info.version, info.until, info.is_watched, info.earlier, info.input]
    if info.skipped:
        later.append(info.skipped)
    elif not (info.earlier or info.input):
        later = [] if info.derivation is None else later[:3]
    return [info.id, info.name, info.format, *numbers, derivation, info.since, info.refused, *kept, *later]


def _json_to_info(row: list[Any], version: int) -> ChannelInfo:
    said = dict(zip(ChannelInfo.__match_args__, row, strict=False))
    said.setdefault("version", said["since"])  # checkpoints of earlier versions lack the last three
    said["gone"] = a_position(said["gone"])
    if said["derivation"] is not None:
        said["derivation"] = json_to_derivation(said["derivation"])
        check_known(version, said["derivation"].shared)
    info = typed(said, ChannelInfo, "channels")
    a_name(info.name)
    check_known(version, info.id, info.last, info.since, info.version, info.first - 1)
    return info
