"""Commits <-> JSON. msgspec checks each field by its annotation in `commit`; what relates fields is checked here."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, TypeAlias

import msgspec
from msgspec import Struct

from pbio_spark.base.stored_formats import COMMIT
from pbio_spark.channels.commits.checked import (
    Digest,
    Number,
    Object,
    Time,
    a_name,
    a_position,
    bad,
    encode,
    parse,
    typed,
)
from pbio_spark.channels.commits.commit import (
    AnyChange,
    Change,
    Commit,
    Compact,
    Create,
    Cut,
    Data,
    DataFile,
    Drop,
    EventFile,
    Evolve,
    Held,
    Made,
    Replace,
    Share,
    Transaction,
    Trim,
    Trims,
    Turn,
    Watch,
)
from pbio_spark.channels.commits.contents import DIGESTS, Contents
from pbio_spark.channels.commits.derivation import (
    Derivation,
    ParameterBlock,
    block_to_json,
    derivation_to_json,
    json_to_block,
    json_to_derivation,
)
from pbio_spark.channels.commits.groups import Groups, groups_to_json, json_to_groups
from pbio_spark.channels.layout import is_data_path, kind_beside
from pbio_spark.channels.position import Position

KINDS: dict[str, type[AnyChange]] = {
    kind.__name__.lower(): kind
    for kind in (Create, Share, Change, Replace, Evolve, Watch, Drop, Trim, Trims, Compact, Cut, Turn, Data)
}
"""The changes, by their keys in a commit."""

_NO_GROUPS = Groups()
_States: TypeAlias = list[tuple[Number, str, str, Time]]


class _Head(Struct):
    space: str
    commit: str
    time: Time


def digest_of(entry: bytes) -> str:
    """The digest by which the next commit refers to this one, so that a replaced commit is noticed."""
    return hashlib.sha256(entry).hexdigest()


def commit_to_json(entry: Commit, version: int) -> bytes:
    """A commit as the JSON for a version. Raises PBIO_BAD_VALUE.

    >>> commit_to_json(Commit("5a", "c0", 7, Drop(3), prior=""), 1)
    b'{"version":3,"number":1,"prior":"","space":"5a","commit":"c0","time":7,"drop":{"channel":3}}'
    """
    stored = replace(COMMIT, version=min(COMMIT.version, _least_version(entry.change)))
    made = {} if entry.prior is None else stored.marked({"number": version, "prior": entry.prior})
    made |= {"space": entry.space, "commit": entry.commit, "time": entry.time}
    return encode(made | {type(entry.change).__name__.lower(): _change_to_json(entry.change)})


def _least_version(change: AnyChange) -> int:
    """The first format version that has a change: a space stays open to earlier releases until it uses a later one."""
    if isinstance(change, Create | Replace) and change.derivation is not None and change.derivation.keeps_nulls:
        return 10
    if isinstance(change, Cut):
        return 8
    if (isinstance(change, Create | Replace) and change.input) or (isinstance(change, Replace) and change.is_step):
        return 7
    if (isinstance(change, Share) and change.write_delay is not None) or (isinstance(change, Data) and change.writes):
        return 6
    if isinstance(change, Evolve):
        return 9 if change.earlier else 5
    return 4 if isinstance(change, Create) and change.keep == "never" else 3


def _change_to_json(change: AnyChange) -> object:
    match change:
        case Data():
            return _data_to_json(change)
        case Trims(trims):
            return {"channels": [[one.channel, one.before, str(one.end)] for one in trims]}
        case Watch():
            return change
    made: Object = {}
    for name in change.__match_args__:
        match value := getattr(change, name):
            case ParameterBlock():
                made |= block_to_json(name, value)
            case Derivation():
                made[name] = derivation_to_json(value)
            case Position():
                made[name] = str(value)
            case _ if value is not None:
                made[name] = value
    return made


def _data_to_json(data: Data) -> Object:
    optional = {
        "sums": [file.sums for file in data.files] if any(file.sums for file in data.files) else None,
        "groups": None if data.directory else groups_to_json(data.groups),
        "directory": data.directory,
        "numbers": data.numbers,
        "states_file": data.states_file,
        "transaction": data.transaction and _transaction_to_json(data.transaction),
        "source": data.source,
        "refused": data.refused,
        "lost": data.lost,
        "doubted": data.doubted,
        "missed": data.missed,
        "suspended": data.suspended,
        "made": [_made_to_json(one) for one in data.made],
        "states": None if data.states_file else states_to_json(data.states),
        "writes": [_change_to_json(write) for write in data.writes],
    }
    files = [(file.path, file.bytes) for file in data.files]
    return {"control": data.control, "files": files} | {name: said for name, said in optional.items() if said}


def _made_to_json(made: Made) -> object:
    """Without the last number, if it follows from the others."""
    numbers = msgspec.structs.astuple(made)[:-1]
    return numbers if Made(*numbers) == made else made


def _transaction_to_json(made: Transaction) -> list[Any]:
    contents = made.contents
    more = [] if contents is None else [made.before, contents.events, contents.digest]
    return [made.application, made.number, *more]


def states_to_json(states: Iterable[tuple[int, str, Held]]) -> _States:
    """States as JSON values."""
    return [(channel, producer, held.text, held.ran) for channel, producer, held in states]


def json_to_commit(data: bytes, version: int) -> Commit:
    """The commit at a version. Raises PBIO_BAD_LOG."""
    made = parse(data)
    prior = json_to_prior(made, version)
    kinds = made.keys() & KINDS.keys()
    if len(kinds) != 1:
        bad(f"a commit must have exactly one of {', '.join(sorted(KINDS))}")
    (kind,) = kinds
    change = _change(kind, typed(made[kind], Object, kind), version)
    _check(change, version)
    head = typed(made, _Head)
    return Commit(head.space, head.commit, head.time, change, prior, digest_of(data))


def json_to_prior(made: Object, version: int) -> str | None:
    """The digest of the previous commit; None in format version 1. Raises PBIO_BAD_LOG."""
    if COMMIT.version_of(made) == 1:
        return None
    if typed(made.get("number"), int, "number") != version:
        bad(f"found commit {made['number']} in the place of commit {version}")
    if version > 1:
        return typed(made.get("prior"), Digest, "prior")
    return "" if made.get("prior") == "" else bad("the first commit names a commit before it")


def _change(kind: str, body: Object, version: int) -> AnyChange:
    """A change; the fields that are stored in another form than that of their class are converted first."""
    match kind:
        case "create" | "replace" if body.get("derivation") is not None:
            body["derivation"] = json_to_derivation(body["derivation"])
        case "share" | "change":
            body["parameters"] = json_to_block("parameters", body)
        case "trim":
            body["end"] = a_position(body.get("end"))
        case "trims":
            rows = typed(body.get("channels"), list[tuple[Number, Number, str]], kind)
            return Trims(tuple(Trim(channel, before, a_position(end)) for channel, before, end in rows))
        case "data":
            if body.get("transaction") is not None:
                body["transaction"] = _transaction(body["transaction"])
            if "states" in body:
                body["states"] = json_to_states(body["states"], version)
            writes = typed(body.get("writes", []), list[Object], "writes")
            body["writes"] = [_change("change", write, version) for write in writes]
            data = typed(body | {"groups": _NO_GROUPS}, Data, kind)
            sums = list_sums(data.files, None if body.get("sums") is None else typed(body["sums"], list[str], "sums"))
            files = tuple(EventFile(file.path, file.bytes, own) for file, own in zip(data.files, sums, strict=True))
            if data.directory is not None:
                return replace(data, files=files)
            return replace(data, files=files, groups=json_to_groups(body.get("groups"), sizes_of(files), version))
    return typed(body, KINDS[kind], kind)


def _transaction(said: Any) -> Transaction:
    if isinstance(said, list) and len(said) == 2:
        return Transaction(*typed(said, tuple[str, Number], "transaction"))
    application, number, before, events, digest = typed(said, tuple[str, Number, Number, Number, int], "transaction")
    if not 0 <= digest < DIGESTS:
        bad("the digest of a transaction does not have 64 bits")
    return Transaction(application, number, before, Contents(events, digest))


def json_to_states(said: Any, version: int) -> tuple[tuple[int, str, Held], ...]:
    """The states in a commit, in the file beside it, or in a checkpoint. Raises PBIO_BAD_LOG."""
    rows = typed(said, _States, "states")
    for channel, _, text, _ in rows:
        check_known(version, channel)
        try:
            typed(json.loads(text or "{}"), Object, "states")  # not by msgspec: a state may hold NaN
        except ValueError, RecursionError:
            bad("the state of a derivation is not JSON")
    return tuple((channel, producer, Held(text, ran)) for channel, producer, text, ran in rows)


def _check(change: AnyChange, version: int) -> None:
    """Raise PBIO_BAD_LOG for what the types of single fields cannot say."""
    check_known(version, getattr(change, "channel", 0))
    if isinstance(change, Create | Share):
        a_name(change.name)
    match change:
        case Create(derivation=Derivation() as how) | Replace(derivation=how):
            check_known(version, how.parent, how.shared)
        case Trim(_, before, end):
            check_known(version, before)
            if end.version >= before:
                bad("it would remove events that are to be kept")
        case Trims(trims):
            for one in trims:
                _check(one, version)
            if len({one.channel for one in trims}) < len(trims):
                bad("a channel is named twice")
        case Compact(first, last, file, parts):
            check_known(version, last)
            check_paths([file.path, *(path for path, _ in parts)])
            if first > last or any(further > file.bytes for _, further in parts):
                bad("the versions or the parts of a compaction contradict each other")
        case Data():
            _check_data(change, version)


def _check_data(data: Data, version: int) -> None:
    check_paths([file.path for file in data.files])
    if len({file.path for file in data.files}) < len(data.files):
        bad("a data file is named twice")
    for kind, file in {"groups": data.directory, "numbers": data.numbers, "states": data.states_file}.items():
        if file is not None and kind_beside(file.path) != kind:
            bad(f"{file.path[:80]!r} is not the path of such a file beside the log")
    check_known(version, data.control, *(channel for channel, _ in (*data.refused, *data.suspended)))
    for one in data.made:
        check_known(version, one.channel, one.version)
    if data.transaction is not None:
        check_known(version - 1, data.transaction.before)


def check_known(version: int, *named: int) -> None:
    """Raise PBIO_BAD_LOG if something that was stored at a version names a later commit, or the channel of one."""
    if max(named, default=0) > version:
        bad(f"the commit or channel {max(named)} is named, but only those up to {version} can be")


def check_paths(paths: Iterable[str]) -> None:
    """Raise PBIO_BAD_LOG unless paths are those of data files: one that leads out of the space must not be followed."""
    for path in paths:
        if not is_data_path(path):
            bad(f"{path[:80]!r} is not the path of a data file")


def list_sums(files: Sequence[DataFile], sums: list[str] | None) -> list[str]:
    """The checksums of each file of a commit; empty for one of an earlier release. Raises PBIO_BAD_LOG."""
    if sums is not None and len(sums) != len(files):
        bad("the checksums are not those of the commit's files")
    return sums or [""] * len(files)


def sizes_of(files: Iterable[DataFile]) -> list[int]:
    return [file.bytes for file in files]
