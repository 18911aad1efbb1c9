"""Chooses, from a list in `cHeader`, the header that fits the bytes of a log. `struct_fit` judges each struct.

A log without a chosen header has a layout without records, whose `refusal` says why. So a listing never fails for a
log that the query will not read.
"""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from threading import Lock
from typing import TYPE_CHECKING, BinaryIO

from cachetools import LRUCache

from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.engine.reading.walking.raw import UNSEEN, RawLayout, check_raw, refusal_to_error
from pbio_spark.engine.reading.walking.raw_repeats import MIN_RECORDS, Sample, measure_sample
from pbio_spark.storage.compressed import Decompressed
from pbio_spark.storage.files import opened
from pbio_spark.storage.pool import at_once
from pbio_spark.storage.version import SETTLED
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.struct_fit import Fit, judge_structs

if TYPE_CHECKING:
    from pbio_spark.tables.options.raw_files import RawFiles, RawVersion

_LONGER = 4
"""If the first sample leaves the choice open, the second one is so many times as long."""
_LONGEST_GAP = 1 << 20
_NAMED = 3


@dataclass(frozen=True, slots=True)
class HeaderChoice:
    """What the bytes of a log say of a list of headers.

    Attributes:
        number: of the chosen header among the candidates; None if none can be chosen.
        reason: why that is so, as a clause about the log.
        is_final: whether further records would change nothing.
    """

    number: int | None
    reason: str
    is_final: bool = True


_choices: LRUCache[tuple[object, ...], HeaderChoice] = LRUCache(1 << 17)
_lock = fork_safe(Lock())


def with_chosen_headers(files: Sequence[ListedFile], raw: RawFiles) -> list[ListedFile]:
    """Give each log of a list the layout of the header that fits it, or else the reason why it has none."""
    unchosen = [file for file in files if file.raw is not None and file.raw.refusal]
    chosen: dict[str, ListedFile] = {}
    for file, choice in zip(unchosen, choose_headers(unchosen, raw), strict=True):
        assert file.raw is not None
        if choice.number is None:
            chosen[file.path] = replace(file, raw=file.raw.refuse(choice.reason))
        else:
            chosen[file.path] = replace(file, raw=raw.list_candidates(file.path)[choice.number].layout)
    return [chosen.get(file.path, file) for file in files]


def refuse_unchosen(files: Sequence[ListedFile]) -> None:
    """Raise PBIO_BAD_OPTION if the bytes of a log have chosen no header. An unreadable log is left to its task."""
    refused = [(file.path, file.raw.refusal) for file in files if file.raw and file.raw.refusal not in ("", UNSEEN)]
    if refused:
        (path, reason), *others = refused
        if others:
            more = f" and {len(others) - _NAMED} more" * (len(others) > _NAMED)
            reason += f". Nor can one be chosen for {', '.join(path for path, _ in others[:_NAMED])}{more}"
        raise refusal_to_error(reason, path)


def choose_headers(files: Sequence[ListedFile], raw: RawFiles) -> list[HeaderChoice]:
    """Choose for each log of a list by its first bytes. For one that cannot be read, the reason is `UNSEEN`."""

    def choose(file: ListedFile) -> HeaderChoice:
        return _choose_cached(file, raw.list_candidates(file.path))

    return at_once(choose, files) if any("://" in file.path for file in files) else list(map(choose, files))


def _choose_cached(file: ListedFile, candidates: Sequence[RawVersion]) -> HeaderChoice:
    key = (file.path, file.version.stamp, *(candidate.key for candidate in candidates))
    with _lock:
        if (choice := _choices.get(key)) is not None:
            return choice
    try:
        with opened(file.path) as source:
            check_raw(source, file.path)
            choice = _choose(source, candidates)
    except PbioError, FileNotFoundError:
        return HeaderChoice(None, UNSEEN, is_final=False)
    if file.version.stamp and time.time() - max(file.modified, file.version.changed_ns / 1e9) > SETTLED:
        with _lock:
            _choices[key] = choice
    return choice


def check_kept_header(path: str, layout: RawLayout, candidates: Sequence[RawVersion]) -> str:
    """Return why a log that has grown cannot keep its layout; an empty text if it can, or if it cannot be read."""
    with suppress(PbioError, FileNotFoundError), opened(path) as source:
        layouts = _apply_layouts(source, candidates)
        kept = next((number for number in layouts if candidates[number].layout == layout), None)
        if kept is not None and (other := _choose_by_end(source, layouts, kept)) != kept:
            return f"it has been read with {candidates[kept].pattern}, but its end fits {candidates[other].pattern}"
    return ""


def _apply_layouts(source: BinaryIO, candidates: Sequence[RawVersion]) -> dict[int, RawLayout]:
    """Return the layout that each candidate gives a file, by its number, unless the file lacks its `cFileHeader`."""
    layouts: dict[int, RawLayout] = {}
    for number, candidate in enumerate(candidates):
        assert candidate.layout is not None
        with suppress(PbioError):
            layouts[number] = candidate.layout.of_file(source, "")
    return layouts


def _choose(source: BinaryIO, candidates: Sequence[RawVersion]) -> HeaderChoice:
    if not (layouts := _apply_layouts(source, candidates)):
        return HeaderChoice(None, "it begins with the file header of none of them")
    largest = max(layout.record_size for layout in layouts.values())
    labels = {number: candidates[number].pattern for number in layouts}
    choice = _judge(source, layouts, labels, measure_sample(largest))
    if choice.number is None and choice.is_final:
        choice = _judge(source, layouts, labels, _LONGER * measure_sample(largest))
    first = choice.number
    if first is not None and (last := _choose_by_end(source, layouts, first, is_start_judged=True)) != first:
        reason = f"its start fits {labels[first]} and its end {labels[last]}; split it if two firmwares wrote it"
        return HeaderChoice(None, reason)
    return choice


def _choose_by_end(source: BinaryIO, layouts: dict[int, RawLayout], own: int, *, is_start_judged: bool = False) -> int:
    """Return the number of the header that the last bytes of a log choose, or else that of its own."""
    layout = layouts[own]
    if isinstance(source, Decompressed) or layout.records is not None:
        return own
    length = measure_sample(max(other.record_size for other in layouts.values()))
    available = source.seek(0, os.SEEK_END) - layout.skip
    start = max(available - length, 0) // layout.record_size * layout.record_size
    if available < layout.record_size or (is_start_judged and not start):
        return own
    at_end = {number: replace(other, skip=layout.skip + start, records=None) for number, other in layouts.items()}
    chosen = _judge(source, at_end, dict.fromkeys(layouts, ""), length).number
    return own if chosen is None else chosen


def _judge(source: BinaryIO, layouts: dict[int, RawLayout], labels: dict[int, str], length: int) -> HeaderChoice:
    """Choose by so many bytes of a log. Layouts and labels are by the numbers of their candidates."""
    sizes = {number: layout.record_size for number, layout in layouts.items()}
    data = {number: layout.read_start(source, length) for number, layout in layouts.items()}
    if all(len(data[number]) < min(size, length) for number, size in sizes.items()):
        return HeaderChoice(min(data, key=lambda number: len(data[number])), "it has no whole record of any header")
    samples = {start: Sample(start, max(sizes.values())) for start in set(data.values())}
    verdicts = judge_structs([(samples[data[number]], layout.struct_bytes) for number, layout in layouts.items()])
    fits = {number: fit for number, fit in zip(layouts, verdicts, strict=True) if fit is not Fit.DOES_NOT_FIT}
    # Bytes cannot tell structs of one size apart, and a stream remembers its choice by the size.
    possible = [number for number in layouts if sizes[number] in map(sizes.get, fits)]
    if len(possible) == 1 and fits[possible[0]] is Fit.FITS:
        return HeaderChoice(possible[0], f"its bytes repeat every {sizes[possible[0]]} bytes")
    used, largest = min(map(len, samples.values())), max(sizes, key=sizes.__getitem__)
    is_full = used > length - sizes[largest]
    is_final = is_full or _has_more(source, layouts[largest], length)
    named = [f"{labels[number]} ({sizes[number]} bytes)" for number in possible or layouts]
    if len(possible) > 1:
        return HeaderChoice(None, f"its bytes fit {' and '.join(named)}", is_final)
    if possible:
        return HeaderChoice(None, f"its bytes fit {named[0]}, but also records of another size", is_final)
    if used < MIN_RECORDS * sizes[largest] and not is_full:
        rest = "and then a long run of zeros" if is_final else "not counting zeros at the end"
        return HeaderChoice(None, f"it has too few records to tell: {used} bytes, {rest}", is_final)
    return HeaderChoice(None, f"its bytes repeat at the size of none of these: {', '.join(named)}", is_final)


def _has_more(source: BinaryIO, layout: RawLayout, length: int) -> bool:
    """Whether written bytes follow a sample. The zeros at its end are then a gap, and no space that awaits records."""
    return bool(layout.read_start(source, length + _LONGEST_GAP)[length:].strip(b"\0\xff"))
