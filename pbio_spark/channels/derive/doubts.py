"""Doubts about the version of a channel that code sees, and the names of versions in such reports.

Code is text, and its constants, parameters and state carry no unit. So there is a doubt whenever code mentions a field
that means one thing in the version that it sees, and another in the version that its author may have had in mind.
Say that `temp` was in degF in `oven@1`, and is in degC in `oven@2`. Then `input.temp > 200` is in doubt between the
two, and `input.door == 1` is not.

Each function returns the doubt or None. Its caller reports it before anything is committed.
"""

from __future__ import annotations

from dataclasses import replace

from morph.units import Path, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.channels.commits.derivation import Derivation
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.versions import find_redefined
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.known import Certainty
from pbio_spark.versioning.lineage import load_versions


def name_versions(info: ChannelInfo, store: FormatStore, *format_ids: str) -> tuple[str, ...]:
    """Some versions of a channel, each as `name@N`."""
    versions = load_versions(info.lineage, store)
    return tuple(versions.name(stored_format(format_id, store)) for format_id in format_ids)


def spell_handle(info: ChannelInfo, format_id: str) -> str:
    """The call that gives a handle which names a version of a channel."""
    if info.derivation is not None:
        return f"the handle that derive_channel gives for a parent in the version {format_id}"
    return f"create_channel({info.name!r}, {format_id!r}, exist_ok=True{', live=True' * info.is_live})"


def list_lost(seen: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields of an earlier version that the seen one does not have under their names."""
    before, now = (record_to_leaves(stored_format(key, store).record) for key in (earlier, seen.format))
    return [".".join(path) for path in before if path not in now]


def doubt_new_code(
    name: str, seen: ChannelInfo, used: str | None, code: Derivation, store: FormatStore
) -> Doubt | None:
    """New code sees one version of its parent, and its program or the code before it has used another."""
    if used is None or used not in seen.types or not (fields := _list_redefined(seen, used, code, store)):
        return None
    before, now = versions = name_versions(seen, store, used, seen.format)
    reason = f"the new code of {name!r} sees {now}, in which {', '.join(fields)} has another meaning than in {before}"
    hint = (
        f"derive a channel under a new name, from a handle that names the version: {spell_handle(seen, used)} for "
        f"{before}, or {spell_handle(seen, seen.format)} for {now}"
    )
    kind = DoubtKind.NEW_CODE_SEES_OTHER_MEANING
    return Doubt(kind, reason, hint, fields[0], versions)


def doubt_old_handle(name: str, seen: ChannelInfo, held: str, code: Derivation, store: FormatStore) -> Doubt | None:
    """New code sees a later version than that of its handle, as after its own program has evolved the channel."""
    doubt = doubt_new_code(name, seen, held, code, store)
    return None if doubt is None else replace(doubt, kind=DoubtKind.CODE_OF_OLD_HANDLE)


def doubt_kept_code(name: str, seen: ChannelInfo, named: str, code: Derivation, store: FormatStore) -> Doubt | None:
    """Code at the sources keeps the version that it sees, although a program of another version has given it."""
    if not (fields := _list_redefined(seen, named, code, store)):
        return None
    kept, own = versions = name_versions(seen, store, seen.format, named)
    reason = (
        f"the code of {name!r} at the sources keeps {kept}, in which {', '.join(fields)} has another meaning than in "
        f"this program's {own}"
    )
    hint = f"if the code is meant for {own}, give it a new name; else use {spell_handle(seen, seen.format)}"
    kind = DoubtKind.KEPT_CODE_SEES_OTHER_MEANING
    return Doubt(kind, reason, hint, fields[0], versions)


def doubt_state(
    name: str, seen: ChannelInfo, used: str, codes: tuple[Derivation, Derivation], store: FormatStore
) -> Doubt | None:
    """New code takes over the state of old code, which has read a field in another meaning.

    Args:
        seen: the parent in the version of the new code; `used` is that of the old.
        codes: the old and the new one.
    """
    old, new = codes
    if used == seen.format or used not in seen.lineage:
        return None

    def list_stale(certainty: Certainty) -> list[str]:
        redefined = [field for field in _list_redefined(seen, used, old, store, certainty) if _mentions(new, field)]
        return redefined + [field for field in _list_converted(seen, used, store, certainty) if _mentions(old, field)]

    if not (fields := list_stale(Certainty.POSSIBLE)):
        return None
    before, now = versions = name_versions(seen, store, used, seen.format)
    reason = (
        f"the new code of {name!r} keeps its state, which comes from {', '.join(fields)} as in {before}, "
        f"and reads other meanings in {now}"
    )
    hint = "declare other state, which starts anew, or derive a channel under a new name"
    kind = DoubtKind.STALE_STATE
    return Doubt(kind, reason, hint, fields[0], versions)


def reads_redefined(seen: ChannelInfo, other: str, code: Derivation, store: FormatStore) -> bool:
    """Whether code mentions a field that has, by an established change, another meaning in another version."""
    return bool(_list_redefined(seen, other, code, store, Certainty.ESTABLISHED))


def _list_redefined(
    seen: ChannelInfo, other: str, code: Derivation, store: FormatStore, certainty: Certainty = Certainty.POSSIBLE
) -> list[str]:
    if other == seen.format or other not in seen.lineage:
        return []
    return [field for field in find_redefined(seen, other, store, certainty) if _mentions(code, field)]


def _list_converted(seen: ChannelInfo, earlier: str, store: FormatStore, certainty: Certainty) -> list[str]:
    """The fields of an earlier version that the seen one lacks, and has not merely renamed."""
    if not (lost := list_lost(seen, earlier, store)):
        return []
    history = load_versions(seen.lineage, store).known.history
    route = history.find_routes(seen.format).get(history.version_of(earlier), ())
    fields = record_to_leaves(history.graph.known(seen.format))

    def is_renamed(path: Path) -> bool:
        if not route:
            return path in fields
        if certainty is Certainty.ESTABLISHED:
            return any(history.meanings.seems_to_arrive(route, origin, path) for origin in fields)
        return history.meanings.along(route).find_original(path, fields) is not None

    return [field for field in lost if not is_renamed(tuple(field.split(".")))]


def _mentions(code: Derivation, field: str) -> bool:
    text = " ".join(filter(None, (code.filter, code.transform, code.dequeue)))
    return is_mentioned(text, field.rpartition(".")[2])
