"""What a notebook shows of a channel and of a space. Only the log and the files of subscribers are read."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from morph import MorphError
from morph.units import Path, record_to_leaves
from pbio_spark.base.markup import Markup, counted, tag, to_output, to_table
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.health import list_health
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_graph
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.formats.type_names import TypeNames
from pbio_spark.versioning.known import KnownVersions

_ROWS, _VERSIONS = 60, 8
"""The most rows of a table, and how many of a channel's newest versions are shown."""


def show_channel(info: ChannelInfo, folder: Folder, history: CommitHistory, store: FormatStore) -> str:
    """The fields of each version of its type, its changes, and its named subscribers."""
    versions = [stored_format(key, store) for key in info.types[-_VERSIONS:]]
    known, types = KnownVersions.in_store(store), [_spell_fields(version) for version in versions]
    paths = dict.fromkeys(path for own in reversed(types) for path in own)
    fields = [[".".join(path), *(own.get(path, "") for own in types)] for path in paths]
    headers = [known.title(version) + " (current)" * (version is versions[-1]) for version in versions]
    readers = [
        (own.name, f"{own.events:,}", own.seen.isoformat(" ", "seconds"), "expired" if own.expired else "there")
        for own in list_health(folder, history, info)
    ]
    events = "live" if info.is_live else f"{counted(info.events, 'event')} published"
    return to_output(
        tag("p", "Channel ", tag("b", info.name), f": {counted(len(info.types), 'version')}, {events}"),
        _shorten(("field", *headers), fields),
        _shorten(("version", "gives readers of the one before"), _list_formulas(versions, known, store)),
        _shorten(("subscriber", "unacknowledged events", "seen", "status"), readers) or tag("p", "No named subscriber"),
    )


def show_space(channels: Sequence[ChannelInfo], folder: Folder, store: FormatStore) -> str:
    """A row for each channel that is not one subscriber's own."""
    known, names = KnownVersions.in_store(store), {info.id: info.name for info in channels}
    parents = {info.id: info.derivation.parent for info in channels if info.derivation}
    hidden = {info.id for info in channels if info.is_temporary}
    readers: dict[int, dict[str, None]] = {}
    for own in (own for own in subscribers.read_all(folder) if not own.is_anonymous):
        readers.setdefault(parents[own.channel] if own.channel in hidden else own.channel, {})[own.name] = None
    rows = [
        (
            *(info.name, known.title(stored_format(info.format, store)), str(len(info.types))),
            "live" if info.is_live else f"{info.events:,}",
            names.get(parents[info.id], "") if info.id in parents else "",
            ", ".join(readers.get(info.id, ())),
        )
        for info in channels
        if info.id not in hidden
    ]
    headers = ("channel", "type", "versions", "events", "derived from", "subscribers")
    return to_output(tag("p", f"A space with {counted(len(rows), 'channel')}"), _shorten(headers, rows))


def _list_formulas(versions: Sequence[Format], known: KnownVersions, store: FormatStore) -> list[tuple[str, str]]:
    """What the transforms of some versions rename or compute, which their types do not show."""
    from morph.evolution.declared import declared_changes  # with the compiler, which takes long to load

    rows: dict[tuple[str, str], None] = {}
    with suppress(MorphError):  # reads do not use such transforms either
        graph = formats_to_graph(versions, store)
        for version in versions:
            for transform in graph.transforms_of(version.id.hex()):
                changes = declared_changes(graph, transform)
                rows |= {(known.title(version), change.formula): None for change in changes if change.formula}
    return list(rows)


def _spell_fields(form: Format) -> dict[Path, str]:
    names = TypeNames(form.record)
    return {path: names.spell_with_unit(field) for path, field in record_to_leaves(form.record).items()}


def _shorten(headers: Sequence[str], rows: Sequence[Sequence[str]]) -> list[Markup]:
    more = [tag("small", f"and {len(rows) - _ROWS:,} more")] if rows[_ROWS:] else []
    return [to_table(headers, rows[:_ROWS]), *more] if rows else []
