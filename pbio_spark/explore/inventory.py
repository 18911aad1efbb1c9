"""`take_inventory`: the formats in files, a channel space or a format store, with the records and bytes of each."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, TypeAlias

from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.store import FORMATS, FolderStore, FormatStore
from pbio_spark.storage.files import opened
from pbio_spark.storage.listing import SPACE, find_entry
from pbio_spark.storage.locations import full_path, like, locate

if TYPE_CHECKING:
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.options.options import Options

Paths: TypeAlias = "str | os.PathLike[str] | Sequence[str | os.PathLike[str]]"
Place: TypeAlias = "Paths | ChannelSpace | FormatStore"
"""Files, folders or globs; a channel space or a format store, or its address."""
Advance: TypeAlias = Callable[[str, int, int], None]
"""Is told what is being done, how much of it is done, and how much there is."""

OPTIONS = (
    *("formatStore", "pathGlobFilter", "recursiveFileLookup", "modifiedAfter", "modifiedBefore"),
    *("storage", "kafka"),
)
"""The reading options that apply."""


@dataclass(slots=True)
class Inventory:
    """Formats by ID in the order of appearance, and what was found of each.

    Attributes:
        sizes: the bytes of records with their headers, uncompressed.
        found_in: the files or channels with records.
        places: how many of each kind were read: `file`, `channel`, `format store`.
        problems: what could not be counted, and why.
    """

    formats: dict[bytes, Format] = field(default_factory=dict)
    records: Counter[bytes] = field(default_factory=Counter)
    sizes: Counter[bytes] = field(default_factory=Counter)
    found_in: dict[bytes, dict[str, None]] = field(default_factory=dict)
    places: Counter[str] = field(default_factory=Counter)
    problems: list[tuple[str, PbioError]] = field(default_factory=list)

    def add(self, formats: Iterable[Format]) -> None:
        for form in formats:
            self.formats.setdefault(form.id, form)

    def count(self, format_id: bytes, records: int, size: int, where: str) -> None:
        self.records[format_id] += records
        self.sizes[format_id] += size
        self.found_in.setdefault(format_id, {})[where] = None


def take_inventory(place: Place, options: Mapping[str, Any], advance: Advance | None = None) -> Inventory:
    """What a place holds. Without `advance`, records are not counted, which spares reading files with a sidecar index.

    Raises PBIO_NO_SCHEMA without a format, PBIO_BAD_OPTION, PBIO_BAD_PATH, and what listing and opening raise.
    """
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.kafka.address import is_kafka
    from pbio_spark.kafka.stores import open_store
    from pbio_spark.options.from_python import options_of, options_to_strings
    from pbio_spark.options.options import Scope
    from pbio_spark.options.parse import locations_of
    from pbio_spark.tables.api import listed_paths

    found, paths = Inventory(), list[str]()
    if isinstance(place, ChannelSpace):
        _add_space(found, place, advance)
    elif is_store(place):
        _add_store(found, place)  # type: ignore[arg-type]
    else:
        paths = list(listed_paths(place))  # type: ignore[arg-type]
    parsed = options_of({**_of_topic(paths), **options}, Scope.READ, (), paths[0] if paths else "")
    said = options_to_strings(options)
    for name in said:
        if not paths or name.lower().partition(".")[0] not in map(str.lower, OPTIONS):
            hint = f"options that apply to a path: {', '.join(OPTIONS)}"
            raise PbioError("PBIO_BAD_OPTION", f"option {name!r} does not apply to a description", hint=hint)
    if "recursivefilelookup" not in map(str.lower, said):
        parsed = replace(parsed, recursive_file_lookup=True)
    for path in paths:
        if is_kafka(path):
            _add_store(found, open_store(path, parsed.kafka))
        else:
            _add_path(found, locations_of([path], said)[0], parsed, advance)
    if not found.formats:
        reason, where = "there is no file, or none holds a format", paths[0] if paths else None
        nothing = PbioError("PBIO_NO_SCHEMA", reason, file=where, hint="check the path")
        raise found.problems[0][1] if found.problems else nothing
    return found


def is_store(given: object) -> bool:
    return all(callable(getattr(given, name, None)) for name in ("get", "find", "put"))


def _of_topic(paths: Sequence[str]) -> dict[str, str]:
    """Options `kafka.*` are valid only beside a store in Kafka."""
    from pbio_spark.kafka.address import is_kafka

    return {"formatStore": paths[0]} if len(paths) == 1 and is_kafka(paths[0]) else {}


def _add_path(found: Inventory, path: str, options: Options, advance: Advance | None) -> None:
    from pbio_spark.channels import ChannelSpace
    from pbio_spark.tables.query.request import store_of

    fs, plain = locate(path)
    entry = find_entry(fs, plain)
    is_folder = entry is not None and entry.kind == "folder"
    if is_folder and plain.endswith(f"/{FORMATS}"):
        _add_store(found, FolderStore(like(full_path(fs, plain.removesuffix(FORMATS)), path)))
    elif is_folder and find_entry(fs, f"{plain}/{SPACE}") is not None:
        _add_space(found, ChannelSpace.open(path, concentrator="off"), advance)
    else:
        own = FolderStore(path) if is_folder and find_entry(fs, f"{plain}/{FORMATS}") is not None else None
        store = store_of(options) or own
        _add_files(found, path, options, store, advance)
        if own is not None:
            _add_store(found, own)
        if store is not None:
            _add_priors(found, store)


def _add_store(found: Inventory, store: FormatStore) -> None:
    found.add(store)
    found.places["format store"] += 1


def _add_priors(found: Inventory, store: FormatStore) -> None:
    from pbio_spark.formats.formats_to_graph import formats_to_graph

    found.add(store.find(map(bytes.fromhex, formats_to_graph(found.formats.values(), store).keys)))


def _add_space(found: Inventory, space: ChannelSpace, advance: Advance | None) -> None:
    """The log knows the events that channels still keep; no data file is read."""
    from pbio_spark.channels import Data
    from pbio_spark.wire import ITEM_HEAD

    channels = {info.id: info for info in space.channels()}
    met = {info.format: None for _, info in sorted(channels.items())}
    last = space.history.last_version()
    first = min((max(info.id, info.first) for info in channels.values()), default=last + 1)
    for version, entry in space.history.commits(range(first, last + 1)):
        if advance is not None:
            advance("commits", version - first, last + 1 - first)
        for group in space.history.groups(entry.change, channels) if isinstance(entry.change, Data) else ():
            if version >= channels[group.channel].first:
                met[group.format] = None
                size = group.end - group.start - ITEM_HEAD * group.count
                found.count(bytes.fromhex(group.format), group.count, size, channels[group.channel].name)
    found.add(space.formats.find(map(bytes.fromhex, met)))
    found.add(space.formats)
    found.places["channel"] += len(channels)
    for key in (key for key in met if bytes.fromhex(key) not in found.formats):
        found.problems.append((key, PbioError("PBIO_UNKNOWN_FORMAT", "the space lacks this format", format=key)))


def _add_files(
    found: Inventory, path: str, options: Options, store: FormatStore | None, advance: Advance | None
) -> None:
    from pbio_spark.tables.files.indexing import index_files, indexes_to_formats
    from pbio_spark.tables.files.listing import list_files

    files = list_files([path], options)
    if advance is None:
        found.add(indexes_to_formats(index_files(files, options, all_formats=True)))
        return
    root, done, total = full_path(*locate(path)), 0, sum(file.size for file in files)
    for file in files:
        name = file.path.removeprefix(f"{root}/") if file.path.startswith(f"{root}/") else file.path.rpartition("/")[2]
        try:
            for share in _count_file(found, file.path, name, store):
                advance("files", done + int(share * file.size), total)
        except PbioError as error:
            found.problems.append((name, error.at(file=file.path)))
        found.places["file"] += 1
        done += file.size


def _count_file(found: Inventory, path: str, name: str, store: FormatStore | None) -> Iterable[float]:
    """Count the records of a file as far as it is valid, and yield the share that is done."""
    import numpy as np

    from pbio_spark.reading.chunks import Chunker
    from pbio_spark.tables.files.indexing import CHUNKS

    unknown = 0
    with opened(path) as source:
        size = source.seek(0, os.SEEK_END)
        source.seek(0)
        chunker = Chunker(source, path, (), store, CHUNKS)
        try:
            for chunk in chunker.chunks(0, size, 0) if size else ():
                if chunk.error is not None:
                    raise chunk.error
                unknown += int((chunk.formats < 0).sum())
                for number in np.unique(chunk.formats[chunk.formats >= 0]).tolist():
                    form, lengths = chunker.formats[number], (chunk.ends - chunk.starts)[chunk.formats == number]
                    found.count(form.id, len(lengths), int(lengths.sum()) + len(lengths) * form.header_size, name)
                yield chunk.offset / size
        finally:
            found.add(chunker.formats)
    if unknown:
        hint = "name the store that has it: the option formatStore, or --format-store"
        raise PbioError("PBIO_UNKNOWN_FORMAT", f"{unknown:,} of its records have no known format", hint=hint)
