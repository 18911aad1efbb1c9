"""Paths -> the BP folders there. `%T` in a path stands for the number of an openPMD iteration."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from pbio_spark.bp5.meta.index import NAME
from pbio_spark.errors import PbioError
from pbio_spark.scan.bp5.options import Bp5Options
from pbio_spark.scan.listing import NULL_PARTITION, RUNS, ListedFile, list_files, unescape_name
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import like, locate

_ITERATION = re.compile(r"%(?:0\d+)?T(?=[^/]*/*\Z)")


def is_pattern(path: str) -> bool:
    """Whether a path may stand for any number of folders."""
    return is_glob(path) or _ITERATION.search(path) is not None


def list_datasets(
    paths: Sequence[str], options: Bp5Options, may_be_gone: Callable[[str], bool] = lambda path: False
) -> list[ListedFile]:
    """The BP folders at and below paths. Raises what `list_files` raises, and PBIO_BAD_OPTION for `basePath`."""
    files: dict[str, ListedFile] = {}
    plain = [path for path in paths if not _ITERATION.search(path) or find_entry(*locate(path)) is not None]
    for path in paths:
        if path not in plain:
            files |= {file.path: file for file in _iterations(path, options, may_be_gone)}
    files |= {file.path: file for file in list_files(plain, options, may_be_gone, mark=NAME)}
    found = list(files.values())
    if options.base_path is not None and found:
        _, base = locate(like(options.base_path, paths[0]))
        found = [replace(file, partition=_folders(file.path, base)) for file in found]
    named = {tuple(name for name, _ in file.partition): file for file in found}
    if len(named) > 1:
        one, other, *_ = named.values()
        reason = f"the `k=v` folders of the datasets differ: {one.path} and {other.path}"
        raise PbioError("PBIO_BAD_PARTITIONS", reason, hint="load them one by one")
    return found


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
    found = [(file.path.rpartition("/"), file) for file in files]
    keys = {file: (folder, int(match[1])) for (folder, _, name), file in found if (match := pattern.fullmatch(name))}
    return sorted(keys, key=keys.__getitem__)


def _folders(path: str, base: str) -> tuple[tuple[str, str | None], ...]:
    """The names and values of the `k=v` folders between a base and a dataset."""
    _, plain = locate(path)
    if not f"{plain}/".startswith(f"{base}/"):
        hint = "name a folder that holds all datasets"
        raise PbioError("PBIO_BAD_OPTION", f"the dataset is not below the basePath {base}", file=path, hint=hint)
    *above, own = plain[len(base) :].split("/")
    pairs = [name.partition("=") for name in (above if own.lower().endswith(RUNS) else [*above, own]) if "=" in name]
    return tuple((unescape_name(k), None if v == NULL_PARTITION else unescape_name(v)) for k, _, v in pairs)
