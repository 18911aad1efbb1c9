"""`pbio doctor`: whether this machine can run the data sources, and can use a store."""

from __future__ import annotations

import tempfile
import uuid
from collections.abc import Callable
from functools import partial
from typing import Annotated

import typer

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.name_clashes import PACKAGES, find_clash
from pbio_spark.base.url_secrets import hide_url_secrets
from pbio_spark.cli.console import printable_lines
from pbio_spark.spark.doctor import check_adapter, check_java, check_spark, check_workers
from pbio_spark.storage.atomic import CREATING_STORES, create_file, may_create
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import open_to_write, opened
from pbio_spark.storage.listing import find_entry, folder_entries
from pbio_spark.storage.locations import is_local, locate


def doctor(
    path: Annotated[str | None, typer.Argument(metavar="[PATH]", help="A folder, or the URL of one.")] = None,
) -> None:
    """Check the packages, Java, Spark, the workers' Python, the JVM adapter, the kernel cache, and the store of PATH.

    Each failure comes with its remedy. The packages `ecode` and `morph` must not be those of other projects with the
    same names. In PATH, a hidden file is created and removed.

    \b
    Example:
      pbio doctor
    """
    checks: dict[str, Callable[[], str]] = {
        "packages": _check_packages,
        "Java": check_java,
        "Spark": check_spark,
        "workers": check_workers,
        "adapter": check_adapter,
        "cache": _check_cache,
    }
    if path is not None:
        checks["store"] = partial(_check_store, path)
    failed: set[str] = set()
    for name, check in checks.items():
        if name == "adapter" and failed & {"Java", "Spark"}:
            print(f"skipped {name:8} it needs Java and Spark")
            continue
        try:
            print(printable_lines(hide_url_secrets(f"ok      {name:8} {check()}")), flush=True)
        except PbioError as error:
            failed.add(name)
            print(printable_lines(f"FAILED  {name:8} {error}".replace("\n", "\n" + " " * 15)), flush=True)
    if failed:
        raise typer.Exit(1)


def _check_packages() -> str:
    for clash in filter(None, map(find_clash, PACKAGES)):
        raise PbioError("PBIO_BAD_SETUP", clash.reason, hint=clash.hint)
    return f"{' and '.join(PACKAGES)} are those of pbio-spark"


def _check_cache() -> str:
    from ecode.native.cache import is_off, usable

    if is_off():
        return "off, so each process compiles its kernels"
    folder, why = usable()
    if folder is not None:
        try:
            with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
                file.write(b"kernel")
            return str(folder)
        except OSError as error:
            why = str(error)
    hint = "set ECODE_CACHE_DIR to a folder that this user alone can write"
    raise PbioError("PBIO_BAD_SETUP", f"compiled kernels cannot be kept: {why}", hint=hint)


def _check_store(path: str) -> str:
    fs, root = locate(path)
    with translated(root, fs):
        found = find_entry(fs, root)
        if found is not None and found.kind != "folder":
            with opened(path) as file:
                file.read(1)
            return "the file can be read"
        if found is not None:
            folder_entries(fs, root)
        elif is_local(fs):  # in a bucket, a folder appears with its first file
            hint = "create the folder, or name the one above it"
            raise PathNotFoundError("PBIO_PATH_NOT_FOUND", "the path does not exist", file=path, hint=hint)
        probe = f"{root}/.pbio-doctor-{uuid.uuid4().hex}"
        open_to_write(fs, probe).close()
        try:
            is_exclusive = may_create(fs) and not create_file(fs, probe, [b"again"])
        finally:
            fs.rm_file(probe)
    if not may_create(fs):
        return f"files can be read and written; keep channels and the state of streams {CREATING_STORES}"
    if not is_exclusive:
        reason = "files can be written, but no channels: the store cannot create a file only if it is new"
        hint = "keep channel spaces on a local disk, on NFS, or in a store that honours conditional requests"
        raise PbioError("PBIO_CANNOT_CREATE", reason, file=path, hint=hint)
    return "files and channels can be read and written"
