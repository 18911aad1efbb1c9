"""`take_inventory`: the formats in files, a channel space or a format store, with the records and bytes of each."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import PYTHON, hints_for, only_options
from pbio_spark.explore.own_steps import add_own_steps
from pbio_spark.formats import Format
from pbio_spark.formats.history import oldest_first, with_history
from pbio_spark.formats.store import FORMATS, FolderStore, FormatStore
from pbio_spark.storage.files import opened
from pbio_spark.storage.listing import SPACE, find_entry
from pbio_spark.storage.locations import for_reading, full_path, like, locate

if TYPE_CHECKING:
    from morph import Transform, TransformGraph
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.tables.files.listing import ListedFile
    from pbio_spark.tables.options.options import Options
    from pbio_spark.tables.options.raw_files import RawFiles

Paths: TypeAlias = "str | os.PathLike[str] | Sequence[str | os.PathLike[str]]"
Place: TypeAlias = "Paths | ChannelSpace | FormatStore"
"""Files, folders or globs; a channel space or a format store, or its address."""
Advance: TypeAlias = Callable[[str, int, int], None]
"""Is told what is being done, how much of it is done, and how much there is."""

CHOICES = (
    *("formatName", "formatId", "channel", "channels", "channelPattern"),
    *("transforms", "readerFormat", "formatBodies", "encoding", "charArraysAs", "unsignedLongAs"),
    *("strict", "onUnfilled"),
)
"""The reading options that apply to an open space or store, too. Under any `strict`, a doubt is only a finding."""

OF_PATHS = (
    *("formatStore", "pathGlobFilter", "recursiveFileLookup", "modifiedAfter", "modifiedBefore"),
    *("truncatedTail", "acceptDoubts", "storage", "kafka"),
)
"""Those that apply to paths, beside the options of raw records."""


@dataclass(frozen=True, slots=True)
class Origin:
    """A file or a channel, and how to read it. A raw log has the label of its header in `cHeader`."""

    name: str
    path: str
    options: Options = field(compare=False)
    header: str = ""


class LogHeader(NamedTuple):
    """The name of a C log, the label of the header that it got, which is empty if it got none, and why."""

    file: str
    header: str
    why: str


@dataclass(slots=True)
class Inventory:
    """Formats by ID in the order of appearance, and what was found of each.

    Attributes:
        sizes: the bytes of records with their headers, uncompressed.
        origins: the files or channels with records.
        paths: those of the origins, each with its place in their order.
        places: how many of each kind were read: `file`, `channel`, `format store`.
        problems: what could not be counted, and why.
        declared: the formats of ULog files, which declare topics that they do not log.
        united: the names of the C structs that `formatName` makes one table, and so versions of one record.
        raw: the headers of `cHeader`.
        headers: which of these each log got, unless the option has only one.
        transforms: the steps of the option `transforms`.
        changed: the fields that its entries without `from` and `to` change.
        known: all formats that its entries may name, also those that `formatName` leaves out.
        store: that of the channel space, if one was read.
    """

    formats: dict[bytes, Format] = field(default_factory=dict)
    records: Counter[bytes] = field(default_factory=Counter)
    sizes: Counter[bytes] = field(default_factory=Counter)
    origins: dict[bytes, dict[Origin, None]] = field(default_factory=dict)
    paths: dict[str, int] = field(default_factory=dict)
    places: Counter[str] = field(default_factory=Counter)
    problems: list[tuple[str, PbioError]] = field(default_factory=list)
    declared: set[bytes] = field(default_factory=set)
    united: tuple[str, ...] = ()
    raw: RawFiles | None = None
    headers: list[LogHeader] = field(default_factory=list)
    transforms: tuple[Transform, ...] = ()
    changed: set[str] = field(default_factory=set)
    known: tuple[Format, ...] = ()
    store: FormatStore | None = None

    def to_graph(self, store: FormatStore | None = None) -> TransformGraph:
        """Return the formats with their steps, and with the older formats that these lead to in a store."""
        from pbio_spark.formats.formats_to_graph import formats_to_graph

        graph = formats_to_graph(self.formats.values(), store)
        for step in self.transforms:
            graph.add_transform(step)
        return graph

    def add(self, formats: Iterable[Format]) -> None:
        for form in formats:
            self.formats.setdefault(form.id, form)

    def keep(self, formats: Iterable[Format]) -> None:
        """Forget all but some formats and their histories, also those that entries with `from` and `to` give them."""
        from pbio_spark.engine.reading.planning.own_transforms import select_named

        kept: set[bytes] = set()
        waiting, named = list(formats), select_named(self.transforms)
        for form in waiting:  # The list grows while it is walked.
            new = {older.id for older in oldest_first(with_history(form, self.formats.get))} - kept
            kept |= new
            waiting += (self.formats[bytes.fromhex(step.target)] for step in named if bytes.fromhex(step.source) in new)
        keys = set(map(bytes.hex, kept))
        self.transforms = tuple(step for step in self.transforms if {step.source, step.target} <= keys)
        for by_id in (self.formats, self.records, self.sizes, self.origins):
            for format_id in by_id.keys() - kept:
                del by_id[format_id]

    def count(self, format_id: bytes, records: int, size: int, origin: Origin) -> None:
        self.records[format_id] += records
        self.sizes[format_id] += size
        self.origins.setdefault(format_id, {})[origin] = None
        self.paths.setdefault(origin.path, len(self.paths))

    def name_origins(self, format_id: bytes) -> list[str]:
        return list(dict.fromkeys(origin.name for origin in self.origins.get(format_id, ())))


def take_inventory(place: Place, options: Mapping[str, Any], advance: Advance | None = None) -> Inventory:
    """What a place holds. Without `advance`, records are not counted, which spares reading files with a sidecar index.

    Raises PBIO_NO_SCHEMA without a format, PBIO_BAD_OPTION, PBIO_BAD_PATH, and what listing, opening and
    binding `transforms` raise.
    """
    from pbio_spark.tables.options.header_entries import OF_HEADERS

    with hints_for(PYTHON), hints_for(only_options((*CHOICES, *OF_PATHS, *OF_HEADERS), elsewhere="in a read")):
        return _take_inventory(place, options, advance)


def _take_inventory(place: Place, options: Mapping[str, Any], advance: Advance | None) -> Inventory:
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.formats.open_store import is_kafka, open_store
    from pbio_spark.tables.api import listed_paths
    from pbio_spark.tables.options.from_python import options_to_strings
    from pbio_spark.tables.options.parse import locations_of

    inventory = Inventory()
    paths = () if isinstance(place, ChannelSpace) or is_store(place) else listed_paths(place)  # type: ignore[arg-type]
    parsed = _parse(options, paths)
    if isinstance(place, ChannelSpace):
        _add_space(inventory, place, parsed, advance)
    elif parsed.reads_channels and (not paths or any(map(is_kafka, paths))):
        raise PbioError(
            "PBIO_BAD_OPTION", "a format store has no channels", hint=Remedy("choose formats with {formatName}")
        )
    elif not paths:
        _add_store(inventory, place)  # type: ignore[arg-type]
    for path in paths:
        if is_kafka(path):
            _add_store(inventory, open_store(path, parsed.kafka))
        else:
            _add_path(inventory, locations_of([path], options_to_strings(options))[0], parsed, advance)
    if not inventory.formats:
        reason = "no channel has such a name" if parsed.reads_channels else "there is no file, or none holds a format"
        nothing = PbioError("PBIO_NO_SCHEMA", reason, file=paths[0] if paths else None, hint="check the path")
        raise inventory.problems[0][1] if inventory.problems else nothing
    if parsed.transforms or parsed.reader_format:
        add_own_steps(inventory, _choose_formats(inventory.formats.values(), parsed), parsed)
    if parsed.format_name or parsed.format_id:
        inventory.keep(_choose_formats(inventory.formats.values(), parsed))
    if parsed.c_header is not None:
        inventory.united = parsed.format_name
        inventory.raw = parsed.c_header
    return inventory


def _parse(options: Mapping[str, Any], paths: Sequence[str]) -> Options:
    """The options of a description; without paths, of an open space or store. Raises PBIO_BAD_OPTION."""
    from pbio_spark.tables.options.from_python import options_of, options_to_strings
    from pbio_spark.tables.options.header_entries import OF_HEADERS
    from pbio_spark.tables.options.options import Scope

    allowed = (*CHOICES, *OF_PATHS, *OF_HEADERS) if paths else CHOICES
    parsed = options_of({**_of_topic(paths), **options}, Scope.READ, (), paths[0] if paths else "")
    given = options_to_strings(options)
    for name in given:
        if name.lower().partition(".")[0] not in map(str.lower, allowed):
            hint = f"options that apply: {', '.join(allowed)}"
            raise PbioError("PBIO_BAD_OPTION", f"option {name!r} does not apply to a description", hint=hint)
    return parsed if "recursivefilelookup" in map(str.lower, given) else replace(parsed, recursive_file_lookup=True)


def _choose_formats(formats: Collection[Format], options: Options) -> list[Format]:
    """The formats that `formatName` and `formatId` select. Raises PBIO_NO_SCHEMA for none."""
    from pbio_spark.tables.query.schema import is_wanted, no_such_format

    chosen = [form for form in formats if is_wanted(form, options)]
    if not chosen:
        raise no_such_format(options, formats)
    return chosen


def is_store(given: object) -> bool:
    return all(callable(getattr(given, name, None)) for name in ("get", "find", "put"))


def _of_topic(paths: Sequence[str]) -> dict[str, str]:
    """Options `kafka.*` are valid only beside a store in Kafka."""
    from pbio_spark.formats.open_store import is_kafka

    return {"formatStore": paths[0]} if len(paths) == 1 and is_kafka(paths[0]) else {}


def _add_path(inventory: Inventory, path: str, options: Options, advance: Advance | None) -> None:
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.tables.query.request import store_of

    fs, plain = locate(for_reading(path))
    entry = find_entry(fs, plain)
    is_folder = entry is not None and entry.kind == "folder"
    if options.reads_channels or (is_folder and find_entry(fs, f"{plain}/{SPACE}") is not None):
        _add_space(inventory, ChannelSpace.open(path, concentrator="off"), options, advance)
    elif is_folder and plain.endswith(f"/{FORMATS}"):
        _add_store(inventory, FolderStore(like(full_path(fs, plain.removesuffix(FORMATS)), path)))
    else:
        own = FolderStore(path) if is_folder and find_entry(fs, f"{plain}/{FORMATS}") is not None else None
        store = store_of(options) or own
        _add_files(inventory, path, options, store, advance)
        if own is not None:
            _add_store(inventory, own)
        if store is not None:
            _add_priors(inventory, store)


def _add_store(inventory: Inventory, store: FormatStore) -> None:
    inventory.add(store)
    inventory.places["format store"] += 1


def _add_priors(inventory: Inventory, store: FormatStore) -> None:
    inventory.add(store.find(map(bytes.fromhex, inventory.to_graph(store).keys)))


def _add_space(inventory: Inventory, space: ChannelSpace, options: Options, advance: Advance | None) -> None:
    """The log knows the events that channels still keep; no data file is read."""
    from pbio_spark.channels import Data, choose_channels
    from pbio_spark.wire import ITEM_HEAD

    channels = {info.id: info for info in space.channels()}
    if options.reads_channels:
        channels = {info.id: info for info in choose_channels(channels, options, space.root)}
    met = {info.format: None for _, info in sorted(channels.items())}
    unnamed = replace(options, channels=(), channel_pattern=None)
    origins = {
        key: Origin(info.name, space.root, replace(unnamed, channel=info.name)) for key, info in channels.items()
    }
    last = space.history.last_version()
    first = min((max(info.id, info.first) for info in channels.values()), default=last + 1)
    for version, entry in space.history.commits(range(first, last + 1)):
        if advance is not None:
            advance("commits", version - first, last + 1 - first)
        for group in space.history.groups(entry.change, channels) if isinstance(entry.change, Data) else ():
            if version >= channels[group.channel].first:
                met[group.format] = None
                size = group.end - group.start - ITEM_HEAD * group.count
                inventory.count(bytes.fromhex(group.format), group.count, size, origins[group.channel])
    inventory.add(space.formats.find(map(bytes.fromhex, met)))
    if options.reads_channels:
        _add_priors(inventory, space.formats)
    else:
        inventory.add(space.formats)
    inventory.store = space.formats
    inventory.places["channel"] += len(channels)
    for key in (key for key in met if bytes.fromhex(key) not in inventory.formats):
        inventory.problems.append((key, PbioError("PBIO_UNKNOWN_FORMAT", "the space lacks this format", format=key)))


def _add_files(
    inventory: Inventory, path: str, options: Options, store: FormatStore | None, advance: Advance | None
) -> None:
    from pbio_spark.tables.files.indexing import index_files, indexes_to_formats
    from pbio_spark.tables.files.raw import list_with_layouts
    from pbio_spark.tables.options.options import declared_formats

    files = list_with_layouts([path], options)
    inventory.add(declared_formats(options))
    if advance is None:
        inventory.add(indexes_to_formats(index_files(files, options, all_formats=True)))
        return
    root, done, total = full_path(*locate(for_reading(path))), 0, sum(file.size for file in files)
    reasons = _explain_headers(files, options.c_header)
    for file in files:
        name = file.path.removeprefix(f"{root}/") if file.path.startswith(f"{root}/") else file.path.rpartition("/")[2]
        origin = Origin(name, like(file.path, path), options, _find_header(file, options))
        if file.path in reasons:
            inventory.headers.append(LogHeader(name, origin.header, reasons[file.path]))
        try:
            for share in _count_file(inventory, file, origin, store):
                advance("files", done + int(share * file.size), total)
        except PbioError as error:
            inventory.problems.append((name, error.at(file=file.path)))
        inventory.places["file"] += 1
        done += file.size


def _find_header(file: ListedFile, options: Options) -> str:
    """Return the label of the header with which a file is read. Two headers may have equal layouts."""
    versions = () if options.c_header is None or file.raw is None else options.c_header.versions
    return next((version.pattern for version in versions if version.layout is file.raw), "")


def _explain_headers(files: Sequence[ListedFile], raw: RawFiles | None) -> dict[str, str]:
    """Say, by path, why each log has its header or has none. Nothing is said if there is no choice."""
    from pbio_spark.tables.files.header_choice import choose_headers

    if raw is None or (len(raw.versions) == 1 and not raw.has_list):
        return {}
    rules = {file.path: raw.find_rule(file.path) for file in files if file.raw is not None}
    listed = [file for file in files if file.path in rules and rules[file.path].is_list]
    reasons = {path: f"its path fits the pattern {rule.pattern}" for path, rule in rules.items()}
    return reasons | {file.path: one.reason for file, one in zip(listed, choose_headers(listed, raw), strict=True)}


def _count_file(inventory: Inventory, file: ListedFile, origin: Origin, store: FormatStore | None) -> Iterable[float]:
    """Count the records of a file as far as it is valid, and yield the share that is done."""
    import numpy as np

    from pbio_spark.engine.reading.walking.chunks import JUNK, OTHER_TAG, UNKNOWN_FORMAT, Chunker
    from pbio_spark.engine.reading.walking.ulog import EVERY_TOPIC, ULogChunker
    from pbio_spark.tables.files.chunking import chunker_of

    name = origin.name
    unknown = junk = other_tags = 0
    with opened(file.path) as source:
        size = source.seek(0, os.SEEK_END)
        source.seek(0)
        chunker = chunker_of(source, file, store=store, topics=origin.options.format_name and EVERY_TOPIC)
        try:
            for chunk in chunker.chunks(0, size, 0) if size else ():
                if chunk.error is not None:
                    raise chunk.error
                unknown += int((chunk.formats == UNKNOWN_FORMAT).sum())
                junk += int((chunk.ends - chunk.starts)[chunk.formats == JUNK].sum())
                other_tags += int((chunk.formats == OTHER_TAG).sum())
                for number in np.unique(chunk.formats[chunk.formats >= 0]).tolist():
                    form, lengths = chunker.formats[number], (chunk.ends - chunk.starts)[chunk.formats == number]
                    header_size = form.header_size if isinstance(chunker, Chunker) else 0
                    inventory.count(form.id, len(lengths), int(lengths.sum()) + len(lengths) * header_size, origin)
                yield chunk.offset / size
        finally:
            if isinstance(chunker, ULogChunker):
                for topic in chunker.declared:
                    with suppress(PbioError):  # no record has it
                        inventory.declared.add(chunker.formats[chunker.find_number(topic)].id)
            inventory.add(chunker.formats)
            if other_tags:
                reason, hint = (
                    f"{other_tags:,} of its records have tags without a struct",
                    Remedy("add them to {cStruct}"),
                )
                inventory.problems.append((name, PbioError("PBIO_UNKNOWN_FORMAT", reason, file=file.path, hint=hint)))
            if junk:
                reason, hint = f"{junk:,} of its bytes are no records", Remedy("{mode=DROPMALFORMED} passes over them")
                inventory.problems.append((name, PbioError("PBIO_BAD_ITEM", reason, file=file.path, hint=hint)))
    if unknown:
        hint = Remedy("name the store that has it: the option {formatStore}")
        raise PbioError("PBIO_UNKNOWN_FORMAT", f"{unknown:,} of its records have no known format", hint=hint)
