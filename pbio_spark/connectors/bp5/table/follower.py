"""Follows BP5 folders that are being written, from one offset of a stream to the next."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

import pyarrow as pa

from pbio_spark.base.checkpoint_hints import RENEW_TOGETHER
from pbio_spark.base.doubts import HeldDoubt
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.data.places import place_blocks, subfile_name
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.blocks import read_blocks
from pbio_spark.connectors.bp5.meta.index import HEADER, NAME, Step, parse_index
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.connectors.bp5.table.paths import is_pattern, list_datasets
from pbio_spark.connectors.bp5.table.plan import plan_parts, prepare_scan, read_parts, scan_to_read_plan
from pbio_spark.connectors.bp5.table.progress import (
    FolderProgress,
    Progress,
    digest_of,
    json_to_progress,
    progress_to_json,
)
from pbio_spark.connectors.bp5.table.pruning import wanted_steps
from pbio_spark.connectors.bp5.table.scan import DatasetScan, Scanned, is_file, scan_dataset
from pbio_spark.connectors.bp5.table.series import scan_series
from pbio_spark.connectors.bp5.table.units import SeenUnits
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.tables.base import Follower, Offset, Task, TriggerLimits
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.partitions import FolderSpellings, partition_values
from pbio_spark.tables.files.subfolders import warning_once

PAUSE = 0.1
"""How long an idle stream waits between checks, since Spark asks all the time."""


class FolderFollower(Follower):
    """Plans the batches of a stream of BP5 folders: new steps become rows exactly once."""

    def __init__(self, paths: Sequence[str], options: Bp5Options, schema: pa.Schema) -> None:
        self.limits = TriggerLimits(options.max_steps_per_trigger, options.max_bytes_per_trigger)
        self._schema = schema
        self._pause = 0.0
        self._paths = paths
        self._options = options
        self._fixed: dict[str, int] | None = None
        """The final numbers of steps, once folders are considered complete."""
        self._units: SeenUnits | None = None
        self._warned: set[HeldDoubt] = set()

    def initial_offset(self) -> Offset:
        at = self._options.starting_step
        if at == "earliest":
            return progress_to_json({})
        by_path = {}
        for file in self._files({}):
            known = self._whole(file)
            if known is not None:
                dataset, steps = known
                by_path[file.path] = self._place(
                    file, dataset, len(steps) if at == "latest" else min(int(at), len(steps))
                )
        return progress_to_json(by_path)

    def stop_growing(self) -> None:
        with warning_once(self._warned):
            files = list_datasets(self._paths, self._options, lambda path: True)
        self._fixed = {file.path: len(known[1]) for file in files if (known := self._whole(file)) is not None}

    def latest_offset(self, start: Offset, limits: TriggerLimits) -> Offset:
        time.sleep(self._pause)
        before = json_to_progress(start)
        latest = self._latest(before, limits.items, limits.size)
        self._pause = PAUSE if latest == before else 0.0
        return start if latest == before else progress_to_json(latest)

    def available(self, end: Offset) -> Offset:
        if self._pause:
            return end
        reached = json_to_progress(end)
        last = self._latest(reached, None, None)
        return end if last == reached else progress_to_json(last)

    def tasks(self, start: Offset, end: Offset, pushdown: Pushdown | None = None, parallelism: int = 0) -> list[Task]:
        with_steps = self._scanned(json_to_progress(start), json_to_progress(end))
        if not with_steps:
            return []
        scan = prepare_scan(DatasetScan(self._options, tuple(with_steps)), self._schema, is_stream=True)
        wanted = scan_to_read_plan(scan, self._schema, is_stream=True, pushdown=pushdown)
        if self._units is None:
            self._units = self._delivered_units(json_to_progress(start), wanted)
        return [partial(read_parts, wanted, parts, self._options) for parts in plan_parts(scan, wanted, self._units)]

    def _delivered_units(self, start: Progress, wanted: Bp5ReadPlan) -> SeenUnits:
        """The units of the steps that were delivered before a restart, as far as their folders still exist."""
        seen, options = SeenUnits(self._options), self._options
        if options.starting_step == "latest" or options.rows not in ("steps", "elements", "series"):
            return seen  # offsets do not say where such a stream began
        first = 0 if options.starting_step == "earliest" else options.starting_step
        for file in self._files(start):
            if file.path not in start or start[file.path].steps <= first:
                continue
            with suppress(PbioError):  # what is wrong with delivered steps must not stop the stream
                if (scanned := scan_dataset(file, options)) is None:
                    continue
                dataset = scanned.dataset
                passed = replace(scanned, steps=dataset.steps[first : start[file.path].steps])
                # A folder whose column was renamed, such as `_step`, is not found here, and excludes nothing.
                folders = {name.lower() for name, _ in file.partition}
                columns = tuple(name for name in wanted.partition_columns if name.lower() in folders)
                partition = partition_values(file, columns, wanted.schema)
                steps = wanted_steps(passed, replace(wanted, partition_columns=columns), partition)
                if steps and options.rows == "series":
                    seen.add_iterations(file.path, scan_series([(dataset, steps)], options, is_stream=True)[0])
                elif steps:
                    seen.add_steps(dataset, steps, dataset.formats.variables)
        return seen

    def _latest(self, start: Progress, max_steps: int | None, max_bytes: int | None) -> dict[str, FolderProgress]:
        """The offset up to which a batch can read. Raises PBIO_ROWS_GONE for a folder that was truncated or
        replaced."""
        after = dict(start)
        steps_left, bytes_left = max_steps, max_bytes
        files = self._files(start)
        FolderSpellings(self._schema, is_inferred=False).check(file.partition for file in files)
        for file in files:
            known = self._whole(file)
            if known is None:
                continue
            dataset, steps = known
            before = start.get(file.path, FolderProgress(0))
            self._check(file, before, len(dataset.steps))
            end = min(len(steps), (self._fixed or {}).get(file.path, 0 if self._fixed is not None else len(steps)))
            if steps_left is not None:
                end = min(end, before.steps + steps_left)
            if bytes_left is not None and end > before.steps:
                each = max(1, file.size // max(1, len(dataset.steps)))
                end = min(end, before.steps + max(1 if bytes_left > 0 else 0, bytes_left // each))
                bytes_left -= each * max(0, end - before.steps)
            if end > before.steps or (file.path not in start and not steps):
                after[file.path] = self._place(file, dataset, max(end, before.steps))
                steps_left = None if steps_left is None else steps_left - max(0, end - before.steps)
        return after

    def _scanned(self, start: Progress, end: Progress) -> list[Scanned]:
        """The datasets with steps between two offsets, and these steps. Raises PBIO_ROWS_GONE."""
        with_steps = []
        files = {file.path: file for file in self._files(end)} if end != start else {}
        for path, place in end.items():
            first = start.get(path, FolderProgress(0)).steps
            if place.steps <= first:
                continue
            file = files.get(path)
            scanned = None if file is None else scan_dataset(file, self._options)
            if scanned is None or file is None or len(scanned.dataset.steps) < place.steps:
                raise _gone(path, f"steps {first} to {place.steps - 1} are gone")
            self._check(file, place, len(scanned.dataset.steps))
            # Later steps must not matter, since a batch may be read again when they exist.
            index = replace(scanned.dataset.index, steps=scanned.dataset.steps[: place.steps])
            with_steps.append(Scanned(file, replace(scanned.dataset, index=index), index.steps[first:]))
        return with_steps

    def _files(self, start: Progress) -> list[ListedFile]:
        with warning_once(self._warned):
            return list_datasets(self._paths, self._options, lambda path: bool(start) or is_pattern(path))

    def _whole(self, file: ListedFile) -> tuple[Dataset, tuple[Step, ...]] | None:
        """A dataset and its complete steps; None if it has no header yet."""
        with DatasetFolder(file.path) as folder:
            if not is_file(file.path) and (folder.size(NAME) or 0) < HEADER:
                return None
        scanned = scan_dataset(file, self._options)
        if scanned is None:
            return None
        if scanned.dataset.index.header.flatten:
            raise PbioError(
                "PBIO_UNSUPPORTED_BP5",
                "a flattened dataset cannot be read as a stream",
                file=file.path,
                hint="read it with spark.read once it is complete",
            )
        steps = scanned.dataset.steps
        with DatasetFolder(file.path) as folder:
            while steps and scanned.dataset.index.header.is_active and not is_whole(scanned.dataset, folder, steps[-1]):
                steps = steps[:-1]
        return scanned.dataset, steps

    def _place(self, file: ListedFile, dataset: Dataset, steps: int) -> FolderProgress:
        with DatasetFolder(file.path) as folder:
            index = folder.all_of(NAME) or b""
        end = _index_end(index, dataset, steps, file.path)
        return FolderProgress(steps, end, digest_of(index[:end]))

    def _check(self, file: ListedFile, place: FolderProgress, steps: int) -> None:
        """Refuse a folder whose index no longer has the same beginning."""
        with DatasetFolder(file.path) as folder:
            index = folder.read(NAME, 0, place.index)
        if place.digest and (len(index) < place.index or digest_of(index) != place.digest):
            raise _gone(file.path, f"{place.steps} steps were read, but the folder was truncated or rewritten")
        if steps < place.steps:
            raise _gone(file.path, f"{place.steps} steps were read, but the folder now has {steps}")


def is_whole(dataset: Dataset, folder: DatasetFolder, step: Step) -> bool:
    """Whether all data of a step is present."""
    try:
        located = dataset.locate(folder, [step])
        for group in located.groups:
            for variable in (place.variable for place in group.places()):
                blocks = read_blocks(located, variable.name, None, column_major=False) if variable.is_array else None
                if blocks is None:
                    continue
                stored = blocks.take(blocks.location >= 0)
                places = place_blocks(stored, located.steps, folder.path)
                for subfile, position, size in zip(places.subfile, places.position, stored.stored, strict=True):
                    if size and position + size > (folder.size(subfile_name(int(subfile))) or 0):
                        return False
    except PbioError:
        return False
    return True


def _index_end(index: bytes, dataset: Dataset, steps: int, path: str) -> int:
    """The bytes of md.idx up to the end of a number of steps."""
    if steps == len(dataset.steps):
        return dataset.index.end
    low, high = HEADER, dataset.index.end
    # Records have different lengths, so find the end as the shortest prefix that has all the steps.
    while low < high:
        middle = (low + high) // 2
        if len(parse_index(index[:middle], path).steps) >= steps:
            high = middle
        else:
            low = middle + 1
    return low


def _gone(path: str, reason: str) -> PbioError:
    return PbioError("PBIO_ROWS_GONE", reason, file=path, hint=RENEW_TOGETHER)
