"""GCS's zonal buckets, whose objects are visible from their first byte on, and grow until they are finalized."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.locations import full_path

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


def may_grow(info: Mapping[str, Any]) -> bool:
    """Whether an object can be appended to. The size in its metadata may then be an earlier one."""
    return info.get("storageClass") == "RAPID" and info.get("timeFinalized") is None


def measure_object(fs: AbstractFileSystem, path: str) -> int:
    """Return the present size of an object that may grow. Raises PBIO_FILE_SYSTEM if gcsfs does not ask for it."""
    fs.invalidate_cache(path)
    with fs.open(path, "rb", cache_type="none") as file:
        size: int | None = getattr(getattr(file, "mrd_pool", None), "persisted_size", None)
    if size is None:
        raise PbioError(
            "PBIO_FILE_SYSTEM",
            "the object is not finalized, and gcsfs does not treat its bucket as zonal, so its size is unknown",
            file=full_path(fs, path),
            hint="finalize the object; or unset GCSFS_EXPERIMENTAL_ZB_HNS_SUPPORT, and grant storage.objects.list",
        )
    return size


def refuse_streamed_write(fs: AbstractFileSystem, path: str) -> None:
    """Raise PBIO_CANNOT_CREATE where gcsfs would replace an object by an empty one, and then append to that."""
    if not hasattr(fs, "_sync_lookup_bucket_layout"):  # then it has only uploads that appear whole
        return
    layout = fs._sync_lookup_bucket_layout(fs.split_path(path)[0])
    if fs._uses_grpc_write_path(layout):
        cause = "in a zonal bucket" if layout.is_zonal else "with rcu_rapid_write"
        raise PbioError(
            "PBIO_CANNOT_CREATE",
            f"{cause} an object is visible before it is whole, and a failed write leaves a part of it",
            file=full_path(fs, path),
            hint="write to a bucket that is not zonal" if layout.is_zonal else "leave out storage.rcu_rapid_write",
        )
