"""Paths -> the BP5 folders there, opened, and the wanted steps of each."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.connectors.bp5.dataset import Dataset, open_dataset
from pbio_spark.connectors.bp5.errors import CONVERT, warn_once
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import NAME, Step
from pbio_spark.connectors.bp5.meta.metadata import NAME as METADATA
from pbio_spark.connectors.bp5.rows.openpmd.columns import Iteration
from pbio_spark.connectors.bp5.rows.survey import Survey, survey
from pbio_spark.connectors.bp5.table.options import Bp5Options, is_strict
from pbio_spark.connectors.bp5.table.paths import is_pattern, list_datasets
from pbio_spark.connectors.bp5.table.series import scan_series
from pbio_spark.storage.locations import locate
from pbio_spark.tables.files.listing import ListedFile

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class Scanned:
    """A dataset found at a path.

    Attributes:
        steps: the wanted ones.
    """

    file: ListedFile
    dataset: Dataset
    steps: tuple[Step, ...]


@dataclass(frozen=True, slots=True)
class DatasetScan:
    """All datasets found.

    Attributes:
        surveys: the content of each, once surveyed.
        iterations: instead, of a series, those of each.
        skipped: why other datasets were left out.
        is_named: whether added columns have their final names.
    """

    options: Bp5Options
    datasets: tuple[Scanned, ...]
    surveys: tuple[Survey, ...] = ()
    iterations: tuple[tuple[Iteration, ...], ...] = ()
    skipped: tuple[PbioError, ...] = ()
    is_named: bool = False

    @property
    def files(self) -> list[ListedFile]:
        return [scanned.file for scanned in self.datasets]

    def surveyed(self, *, is_stream: bool = False) -> DatasetScan:
        """The scan, surveyed; variables named by the option that no wanted step has are searched in other steps.

        Raises what `survey` raises under FAILFAST.
        """
        if self.surveys or self.iterations:
            return self
        if self.options.rows == "series":
            datasets = [(scanned.dataset, scanned.steps) for scanned in self.datasets]
            return replace(self, iterations=scan_series(datasets, self.options, is_stream=is_stream))
        strict = is_strict(self.options)
        surveys = []
        for scanned in self.datasets:
            with DatasetFolder(scanned.file.path) as folder:
                surveys.append(survey(scanned.dataset, folder, scanned.steps, strict=strict))
        if not is_stream or self.options.rows == "elements":
            self._look_further(surveys)
        return replace(self, surveys=tuple(surveys))

    def _look_further(self, surveys: Sequence[Survey]) -> None:
        """Take the types of requested variables from other steps, if no wanted step has them."""
        there = {name.lower() for surveyed in surveys for name in surveyed.types}
        asked = {name.lower() for name in self.options.variables} - there
        for scanned, surveyed in zip(self.datasets, surveys, strict=True):
            names = [name for name in scanned.dataset.formats.variables if name.lower() in asked]
            if names:
                with DatasetFolder(scanned.file.path) as folder:
                    everything = survey(scanned.dataset, folder, scanned.dataset.steps, strict=False)
                for name in filter(everything.types.__contains__, names):
                    surveyed.types[name], surveyed.first[name] = everything.types[name], everything.first[name]


def scan_datasets(paths: Sequence[str], options: Bp5Options) -> DatasetScan:
    """Find datasets and parse their indexes.

    Raises what `list_files` raises; PBIO_NOT_BP5 if there is none, or one of another version; under FAILFAST also
    PBIO_BAD_BP5 for an index that is damaged among the wanted steps.
    """
    files = list_datasets(paths, options)
    if not files:
        raise _nothing(paths[0])
    skipped: list[PbioError] = []
    datasets = [scanned for file in files if (scanned := scan_dataset(file, options, skipped.append)) is not None]
    if skipped and not datasets and not options.ignore_corrupt_files:
        raise skipped[0]
    for error in skipped:
        log.warning("left out: %s", error)
    return DatasetScan(options, tuple(datasets), skipped=tuple(skipped))


def _nothing(path: str) -> PbioError:
    """The error for a path without a BP5 folder."""
    if is_pattern(path) or not is_file(path):
        hint = "a BP5 folder holds the files md.idx, mmd.0, md.0 and data.0; recursiveFileLookup enters all folders"
        return PbioError("PBIO_NOT_BP5", "no BP5 folder found here", file=path, hint=hint)
    if _OF_FOLDER.fullmatch(path.rpartition("/")[2]):
        return PbioError("PBIO_NOT_BP5", "a file of a BP5 folder", file=path, hint="name the folder that holds it")
    return _a_file(path)


def _a_file(path: str) -> PbioError:
    hint = f"BP3 and HDF5 are files: {CONVERT}"
    return PbioError("PBIO_NOT_BP5", "a file, but BP5 is a folder", file=path, offset=0, hint=hint)


_OF_FOLDER = re.compile(r"md\.idx|mmd\.\d+|md\.\d+|data\.\d+")


def is_ignored(path: str, options: Bp5Options) -> bool:
    """Whether a dataset has vanished and that is allowed, which is logged."""
    with DatasetFolder(path) as folder:
        if not options.ignore_missing_files or folder.size(NAME) is not None:
            return False
    log.warning("%s has vanished since it was listed", path, extra={"code": "PBIO_PATH_NOT_FOUND"})
    return True


def _warn(error: PbioError) -> None:
    warn_once(f"left out: {error}", error.code)


def _is_skipped(error: PbioError, options: Bp5Options) -> bool:
    """Whether a dataset that cannot be opened is left out. Lenient modes skip damage, but not other versions, whose
    errors point at what tells the version."""
    if isinstance(error, LimitError):
        return False
    if options.ignore_corrupt_files and error.code in ("PBIO_NOT_BP5", "PBIO_BAD_BP5", "PBIO_UNSUPPORTED_BP5"):
        return True
    is_damage = error.code == "PBIO_BAD_BP5" or (error.code == "PBIO_NOT_BP5" and error.offset is None)
    return is_damage and options.mode != "FAILFAST"


def is_file(path: str) -> bool:
    fs, plain = locate(path)
    return bool(fs.isfile(plain))


def _open(folder: DatasetFolder) -> Dataset:
    try:
        return open_dataset(folder)
    except PbioError:
        if is_file(folder.path):
            raise _a_file(folder.path) from None
        raise


def scan_dataset(file: ListedFile, options: Bp5Options, skip: Callable[[PbioError], None] = _warn) -> Scanned | None:
    """One dataset; None if it has vanished or cannot be opened, and that is allowed. `skip` is told of the latter."""
    with DatasetFolder(file.path) as folder:
        try:
            dataset = _open(folder)
        except PbioError as error:
            if _is_skipped(error, options):
                skip(error)
                return None
            if error.code == "PBIO_NOT_BP5" and error.offset is None and is_ignored(file.path, options):
                return None
            raise
        end = options.to_step
        damage = dataset.index.damage
        if damage is not None and (end is None or end > len(dataset.steps)):
            if is_strict(options):
                raise damage
            log.warning("%s", damage)
        return Scanned(file, dataset, _wanted_steps(dataset, folder, options))


def _wanted_steps(dataset: Dataset, folder: DatasetFolder, options: Bp5Options) -> tuple[Step, ...]:
    steps = complete_steps(dataset, folder)
    if dataset.index.header.flatten:
        return steps if options.from_step == 0 and options.to_step != 0 else ()
    return steps[options.from_step : options.to_step]


def complete_steps(dataset: Dataset, folder: DatasetFolder) -> tuple[Step, ...]:
    """The steps, except a last one that an active writer has not finished."""
    steps = dataset.steps
    if not (steps and dataset.index.header.is_active):
        return steps
    last = steps[-1]
    return steps[:-1] if last.position + last.length > (folder.size(METADATA) or 0) else steps
