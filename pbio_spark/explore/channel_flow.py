"""`channel_flow`: the events on the channels of a space, commit by commit."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from morph import lineage
from morph.evolution.lineages import labels_of
from pbio_spark.base.extras import require
from pbio_spark.base.text import size_text
from pbio_spark.explore.axes import SMALL, Legend, axes_of, height_of, width_of, with_plain_text, wrap
from pbio_spark.explore.palette import INK, PAPER, RULE, SERIES, SOFT
from pbio_spark.formats.formats_to_graph import formats_to_graph

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from pbio_spark.channels import ChannelInfo, ChannelSpace

MAX_CHANNELS = 100
"""The most channels that are drawn by default."""
MAX_COMMITS = 1000
"""The number of recent commits that are drawn."""
MAX_NAMES = 6
"""The most subscribers of a channel whose names are written."""
NOTE: dict[str, Any] = {"textcoords": "offset points", "size": SMALL, "color": SOFT}
SHAPES = "osDPX"
"""Of dots, when the colours are used up."""
TRIANGLE: dict[str, Any] = {"marker": "^", "markersize": 6, "color": PAPER, "markeredgecolor": INK}
ARROW: dict[str, Any] = {"linestyle": "--", "linewidth": 0.8, "color": SOFT}


def channel_flow(
    space: ChannelSpace | str | os.PathLike[str],
    channels: Iterable[str] | None = None,
    ax: Axes | None = None,
    *,
    storage_options: Mapping[str, Any] | None = None,
) -> Axes:
    """A line for each channel from its creation on, a dot for its events in each commit, larger for more.

    The colour of a dot is that of the events' format. A dashed arrow leads to a derived channel, labelled with how many
    events its code processed, how many it produced, and how many bytes that saved; a triangle shows how far a named
    subscriber has acknowledged.

    Args:
        space: or its path.
        channels: the names of the channels to draw; None for all.
        storage_options: arguments for the file system of a URL, as in pandas.

    Raises PBIO_MISSING_EXTRA, PBIO_UNKNOWN_CHANNEL, PBIO_NO_SPACE.
    """
    from pbio_spark.channels import ChannelSpace

    if not isinstance(space, ChannelSpace):
        space = ChannelSpace.open(space, concentrator="off", storage_options=storage_options)
    known = space.channels()
    infos = known[:MAX_CHANNELS] if channels is None else [space.channel(name).info for name in channels]
    infos.sort(key=lambda info: info.id)
    lines = {info.id: y for y, info in enumerate(infos)}
    last = space.history.last_version()
    first = max(1, last - MAX_COMMITS + 1)
    flows = flows_of(space, lines, first, last)
    counts = counts_of(space, infos)
    names = [wrap(info.name) for info in infos]
    formats = _label_formats(space, list(dict.fromkeys(format_id for _, _, format_id in flows)))
    parents = {info.id: info.derivation.parent for info in infos if info.derivation and info.derivation.parent in lines}
    subscribers = _group_subscribers(space, lines, first, last)
    marks = _explain_dots(formats.values(), max(flows.values(), default=1))
    marks += [("leads to a derived channel", ARROW)] * bool(parents)
    marks += [("a subscriber has come this far", TRIANGLE)] * bool(subscribers)
    notes = ["\n".join(filter(None, groups.values())) for groups in subscribers.values()]
    width = max(4.5 + min(0.12 * (last - first + 1), 8), 2 * width_of([*notes, *counts.values()], SMALL) + 0.5)
    legend = Legend(marks, width)
    below = 0.2 + height_of(notes)
    row = max(below + 0.3, height_of(names))
    ax = axes_of(
        ax, 0.2 + width_of(names, weight="bold") + legend.width, 0.6 + legend.height + row * max(len(infos), 1)
    )
    middle = (first + last + 1) / 2
    for info in infos:
        y, start = lines[info.id], max(info.id, first)
        ax.plot((start, last + 0.5), (y, y), color=RULE, linewidth=1.5, zorder=0)
        if info.id in parents:
            ax.annotate("", (start, y), (start, lines[parents[info.id]]), arrowprops={"arrowstyle": "-|>", **ARROW})
            if info.id in counts:
                _write_beside(ax, counts[info.id], (start, y), 18, is_right=start <= middle)
        _draw_subscribers(ax, subscribers.get(info.id, {}), y, row, middle)
    _draw_events(ax, formats, flows, lines)
    ax.set_yticks(range(len(infos)), names, weight="bold")
    ax.set(xlim=(first - 0.5, last + 1), ylim=(max(len(infos), 1) - 1 + below / row, below / row - 1))
    ax.xaxis.set_major_locator(require("matplotlib.ticker", "viz").MaxNLocator(integer=True))
    ax.set_xlabel("Commit", size=SMALL, color=SOFT)
    ax.spines["bottom"].set(visible=True, color=RULE)
    legend.draw(ax, is_above=True)
    return with_plain_text(ax)


def _dot(number: int) -> dict[str, Any]:
    """The look of the events of the format with a number."""
    return {"color": SERIES[number % len(SERIES)], "marker": SHAPES[number // len(SERIES) % len(SHAPES)]}


def _explain_dots(labels: Iterable[str], most: int) -> list[tuple[str, dict[str, Any]]]:
    """For the legend: the colours of formats, and the size of the dot with the most events."""
    largest = f"the largest dot is {most:,} events", {"marker": "o", "markersize": 12, "color": RULE}
    return [*((label, _dot(number)) for number, label in enumerate(labels)), *[largest] * (most > 1)]


def _draw_events(
    ax: Axes, format_ids: Iterable[str], flows: Mapping[tuple[int, int, str], int], lines: Mapping[int, int]
) -> None:
    """The dots of each format; `lines` has the positions of the channels."""
    most = max(flows.values(), default=1)
    for number, format_id in enumerate(format_ids):
        dots = [(version, lines[channel], n) for (version, channel, of), n in flows.items() if of == format_id]
        x, y, counts = zip(*dots, strict=True)
        ax.scatter(x, y, s=[15 + 130 * count / most for count in counts], zorder=2, **_dot(number))


def _draw_subscribers(ax: Axes, names: Mapping[int, str], y: int, row: float, middle: float) -> None:
    """Below a channel, a triangle before each version with its names, each in a line of its own."""
    drop = 0.16
    for version, text in names.items():
        place = (version - 0.5, y + drop / row)
        ax.plot(*place, zorder=3, **TRIANGLE)
        _write_beside(ax, text, place, 4, is_right=version - 0.5 <= middle)
        drop += height_of([text]) if text else 0


def _write_beside(ax: Axes, text: str, place: tuple[float, float], top: float, *, is_right: bool) -> None:
    """A note whose upper edge is `top` points above a place."""
    ax.annotate(text, place, (7 if is_right else -7, top), ha="left" if is_right else "right", va="top", **NOTE)


def _label_formats(space: ChannelSpace, format_ids: Sequence[str]) -> dict[str, str]:
    """What the legend calls formats: by version and machine, and also by ID where these are not enough."""
    known = {form.id.hex(): form for form in space.formats}
    versions = labels_of(lineage(formats_to_graph(known.values())).types)
    labels = {key: f"{versions[key]}, {known[key].machine}" if key in known else key for key in format_ids}
    times = Counter(labels.values())
    return {key: f"{label}, {key}" if times[label] > 1 else label for key, label in labels.items()}


def _group_subscribers(
    space: ChannelSpace, lines: Mapping[int, int], first: int, last: int
) -> dict[int, dict[int, str]]:
    """By the ID of a channel and a version, the names of the subscribers that have come that far."""
    groups: dict[int, dict[int, list[str]]] = {}
    for subscriber in sorted(space.subscribers(), key=lambda subscriber: subscriber.position.version):
        if subscriber.channel in lines:
            version = min(max(subscriber.position.version, first), last + 1)
            groups.setdefault(subscriber.channel, {}).setdefault(version, []).append(subscriber.name)
    texts: dict[int, dict[int, str]] = {channel: {} for channel in groups}
    for channel, by_version in groups.items():
        room = MAX_NAMES
        for version, names in by_version.items():
            more = f" and {len(names) - room:,} more" if 0 < room < len(names) else ""
            texts[channel][version] = wrap(", ".join(names[:room]) + more)
            room = max(room - len(names), 0)
    return texts


def counts_of(space: ChannelSpace, infos: Iterable[ChannelInfo]) -> dict[int, str]:
    """How many events went into and came out of derived channels, by ID; channels without reports are left out."""
    wanted = {info.name: info.id for info in infos}
    rows = [row for row in space.derivations() if row.channel in wanted and row.reported is not None]
    seen: Counter[int] = Counter()
    made: Counter[int] = Counter()
    saved: Counter[int] = Counter()
    for row in rows:
        seen[wanted[row.channel]] += row.seen
        made[wanted[row.channel]] += row.made
        saved[wanted[row.channel]] += row.parent_bytes - row.bytes
    return {channel: f"{seen[channel]} in, {made[channel]} out, {_saved(saved[channel])}" for channel in seen}


def _saved(size: int) -> str:
    """
    >>> _saved(999), _saved(25_300), _saved(-4_000_000)
    ('999 B saved', '25.3 KB saved', '4.0 MB more')
    """
    return f"{size_text(abs(size))} {'more' if size < 0 else 'saved'}"


def flows_of(space: ChannelSpace, channels: Iterable[int], first: int, last: int) -> Counter[tuple[int, int, str]]:
    """The number of events, by the version of the commit, the ID of the channel, and the ID of the format."""
    from pbio_spark.channels import Data

    found: Counter[tuple[int, int, str]] = Counter()
    wanted = set(channels)
    for version in range(first, last + 1):
        entry = space.history.entry(version)
        if entry is not None and isinstance(entry.change, Data):
            for group in space.history.groups(entry.change, wanted):
                found[version, group.channel, group.format] += group.count
    return found
