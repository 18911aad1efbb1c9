"""Refuses code that may be meant for another version of a channel than the one that it sees.

Code is text, and its constants, parameters and state carry no unit. So it is refused if it mentions a field that means
one thing in the version that it sees, and another in the version that its author may have had in mind. Say that `temp`
was in degF in `oven@1`, and is in degC in `oven@2`. Then `input.temp > 200` may mean either, and `input.door == 1` has
one meaning.

Call each check before anything is committed.
"""

from __future__ import annotations

from ecode.support.remedies import Remedy
from morph.units import Path, record_to_leaves
from pbio_spark.base.refusal import refusal
from pbio_spark.channels.commits.derivation import Derivation
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.version_hints import name_versions, spell_handle
from pbio_spark.channels.versions import find_redefined, list_lost
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.lineage import load_versions


def check_new_code(name: str, seen: ChannelInfo, used: str | None, code: Derivation, store: FormatStore) -> None:
    """Raise PBIO_TWO_MEANINGS if new code sees another meaning than its program, or the code before it, has used."""
    if used is None or used not in seen.types or not (fields := list_misread(seen, used, code, store)):
        return
    before, now = versions = name_versions(seen, store, used, seen.format)
    reason = f"the new code of {name!r} sees {now}, in which {', '.join(fields)} has another meaning than in {before}"
    hint = Remedy(
        "derive a channel under a new name, from a handle that names the version: {} for {}, or {} for {}",
        spell_handle(seen, used),
        before,
        spell_handle(seen, seen.format),
        now,
        shell=f"derive a channel under a new name with `pbio space derive`, whose code sees {now}",
    )
    raise refusal("PBIO_TWO_MEANINGS", reason, hint, fields[0], versions)


def check_kept_code(name: str, seen: ChannelInfo, named: str, code: Derivation, store: FormatStore) -> None:
    """Raise PBIO_TWO_MEANINGS if code at the sources keeps another meaning than the program that gives it names."""
    if not (fields := list_misread(seen, named, code, store)):
        return
    kept, own = versions = name_versions(seen, store, seen.format, named)
    reason = (
        f"the code of {name!r} at the sources keeps {kept}, in which {', '.join(fields)} has another meaning than in "
        f"this program's {own}"
    )
    hint = Remedy(
        "if the code is meant for {}, give its channel or subscriber a new name; else use {}, in Spark "
        "{readerFormat}={}",
        own,
        spell_handle(seen, seen.format),
        seen.format,
    )
    raise refusal("PBIO_TWO_MEANINGS", reason, hint, fields[0], versions)


def check_state(
    name: str, seen: ChannelInfo, used: str, codes: tuple[Derivation, Derivation], store: FormatStore
) -> None:
    """Raise PBIO_STALE_STATE if new code takes over the state of old code, which has read a field in another meaning.

    Args:
        seen: the parent in the version of the new code; `used` is that of the old.
        codes: the old and the new one.
    """
    old, new = codes
    if used == seen.format or used not in seen.lineage:
        return
    redefined = [field for field in list_misread(seen, used, old, store) if _mentions(new, field)]
    converted = [field for field in _list_converted(seen, used, store) if _mentions(old, field)]
    if not (fields := redefined + converted):
        return
    before, now = versions = name_versions(seen, store, used, seen.format)
    reason = (
        f"the new code of {name!r} keeps its state, which comes from {', '.join(fields)} as in {before}, "
        f"and reads other meanings in {now}"
    )
    hint = "declare other state, which starts anew, or derive a channel under a new name"
    raise refusal("PBIO_STALE_STATE", reason, hint, fields[0], versions)


def list_misread(seen: ChannelInfo, other: str, code: Derivation, store: FormatStore) -> list[str]:
    """The fields that code mentions, and that have another meaning in the version with the ID `other`."""
    if other == seen.format or other not in seen.lineage:
        return []
    return [field for field in find_redefined(seen, other, store) if _mentions(code, field)]


def _list_converted(seen: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields of an earlier version that the seen one lacks, and has not merely renamed."""
    if not (lost := list_lost(seen, earlier, store)):
        return []
    history = load_versions(seen.lineage, store).known.history
    route = history.find_routes(seen.format).get(history.version_of(earlier), ())
    fields = record_to_leaves(history.graph.known(seen.format))

    def is_renamed(path: Path) -> bool:
        if not route:
            return path in fields
        return history.meanings.along(route).find_original(path, fields) is not None

    return [field for field in lost if not is_renamed(tuple(field.split(".")))]


def _mentions(code: Derivation, field: str) -> bool:
    text = " ".join(filter(None, (code.filter, code.transform, code.dequeue)))
    return is_mentioned(text, field.rpartition(".")[2])
