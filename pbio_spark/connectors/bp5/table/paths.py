"""Paths -> the BP folders there. `%T` in a path stands for the number of an openPMD iteration."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.meta.index import NAME
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import like, locate
from pbio_spark.tables.files.listing import ListedFile, list_files

_ITERATION = re.compile(r"%(?:0\d+)?T(?=[^/]*/*\Z)")


def is_pattern(path: str) -> bool:
    """Whether a path may stand for any number of folders."""
    return is_glob(path) or _ITERATION.search(path) is not None


def list_datasets(
    paths: Sequence[str], options: Bp5Options, may_be_gone: Callable[[str], bool] = lambda path: False
) -> list[ListedFile]:
    """The BP folders at and below paths. Raises what `list_files` raises."""
    files: dict[str, ListedFile] = {}
    plain = [path for path in paths if not _ITERATION.search(path) or find_entry(*locate(path)) is not None]
    for path in paths:
        if path not in plain:
            files |= {file.path: file for file in _iterations(path, options, may_be_gone)}
    files |= {file.path: file for file in list_files(plain, options, may_be_gone, mark=NAME)}
    datasets = list(files.values())
    named = {tuple(name for name, _ in file.partition): file for file in datasets}
    if len(named) > 1:
        first, other, *_ = named.values()
        reason = f"the `k=v` folders of the datasets differ: {first.path} and {other.path}"
        raise PbioError("PBIO_BAD_PARTITIONS", reason, hint="load them one by one")
    return datasets


def _iterations(path: str, options: Bp5Options, may_be_gone: Callable[[str], bool]) -> list[ListedFile]:
    """The folders of a file-based series, in the order of their iterations. Numbers may have any padding."""
    glob = like(_ITERATION.sub("[0-9]*", path).replace("%E", "{bp,bp4,bp5}"), path)
    try:
        files = list_files([glob], options, may_be_gone, mark=NAME)
    except PbioError as error:
        if error.file == glob:
            error.file, error.hint = path, "check the spelling of the path; %T stands for the number of an iteration"
        raise
    before, *_, after = _ITERATION.split(path.rstrip("/").rpartition("/")[2])
    ends = (".*?" if is_glob(end) else re.escape(end).replace("%E", "bp[45]?") for end in (before, after))
    pattern = re.compile(r"([0-9]+)".join(ends))
    by_iteration: dict[tuple[str, int, str, str], ListedFile] = {}
    for file in files:
        folder, _, name = file.path.rpartition("/")
        if match := pattern.fullmatch(name):
            first = by_iteration.setdefault((folder, int(match[1]), name[: match.start(1)], name[match.end(1) :]), file)
            if first is not file:
                reason = f"two folders are iteration {int(match[1])}: {first.path.rpartition('/')[2]} and {name}"
                hint = "they may be of two runs: remove one, or choose by a glob such as openpmd_??????.bp"
                raise PbioError("PBIO_BAD_PATH", reason, file=path, hint=hint)
    return [by_iteration[key] for key in sorted(by_iteration)]
