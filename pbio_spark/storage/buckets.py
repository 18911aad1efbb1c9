"""The requests that are made of an object store, each of them one request, and none answered from a cache.

fsspec imitates folders, and for that asks more than it is told to: `info` also lists, `cp_file` first looks, a range
does not say of which version it is. Paths are in the form of the file system; call all this inside `translated`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING, Any, ClassVar, TypeAlias, TypeVar, cast

from cachetools import LRUCache

from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.errors import past_conflicts, status_of
from pbio_spark.storage.locations import AZURE, BUCKETS, GCS, S3, full_path, protocols
from pbio_spark.storage.multipart import Multipart, S3Multipart, ThroughFile
from pbio_spark.storage.pool import at_once
from pbio_spark.storage.version import FileVersion
from pbio_spark.storage.zonal import may_grow, measure_object, refuse_streamed_write

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

T = TypeVar("T")
Info: TypeAlias = Mapping[str, Any]
"""What fsspec says of an object or a folder."""

_COPYING = 600.0
"""How many seconds a store may take to copy an object."""
_LARGEST_COPY, _MOST_DELETED = 5 * 10**9, 1000
"""What one request to S3 can copy, in bytes, and delete, in objects."""
_PER_LISTING = 16
"""For so many objects a listing is worth more than a request for each."""
_DECODED = frozenset({"gzip", "deflate", "br", "zstd"})
"""The values of Content-Encoding that GCS, or aiohttp below gcsfs, decodes in each reply."""


def common_prefix(keys: Sequence[str]) -> str:
    """Return the longest text with which all keys begin. Python 3.15 deprecates its own function for this.

    >>> common_prefix(["day=10/a", "day=1", "day=12"]), common_prefix(["a", "b"])
    ('day=1', '')
    """
    first, last = min(keys, default=""), max(keys, default="")
    length = next((at for at, letter in enumerate(first) if letter != last[at]), len(first))
    return first[:length]


def bucket_of(fs: AbstractFileSystem) -> Bucket | None:
    """The requests of a file system; None unless it is an object store."""
    names = protocols(fs)
    if BUCKETS.isdisjoint(names):
        return None
    kinds = (S3, _S3), (AZURE, _Azure), (GCS, _Gcs)
    return next((kind for known, kind in kinds if not known.isdisjoint(names)), Bucket)(fs)


def requests_of(fs: AbstractFileSystem) -> Bucket:
    """The same for any file system, as far as they are about single files."""
    return bucket_of(fs) or Bucket(fs)


class Bucket:
    """Any object store, by the calls that all file systems have. What is missing raises FileNotFoundError."""

    def __init__(self, fs: AbstractFileSystem) -> None:
        self.fs = fs

    def head(self, path: str) -> Info:
        """The object of a key."""
        self.fs.invalidate_cache()
        return cast(Info, self.fs.info(path))

    def keys(self, folder: str, *, flat: bool = False, prefix: str = "") -> list[Info]:
        """What is in a folder, or with `flat` all below it; at least that of which the name has a prefix."""
        self.fs.invalidate_cache()
        infos = self.fs.find(f"{folder}/", detail=True).values() if flat else self.fs.ls(folder, detail=True)
        plain = ({**info, "name": info["name"].rstrip("/")} if info["type"] == "directory" else info for info in infos)
        return [info for info in plain if info["name"].startswith(f"{folder}/")]

    def has_keys(self, folder: str) -> bool:
        return bool(self.keys(folder))

    def listed_versions(self, paths: Sequence[str]) -> dict[str, FileVersion]:
        """The versions of many objects, as far as a few listings show them."""
        return {}

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        """Some bytes of an object, fewer at its end, and the version that they are of."""
        for _ in range(3):
            version = FileVersion.of_info(self.head(path))
            end = min(span.stop, version.size)
            data = self.fs.cat_file(path, start=span.start, end=end) if span.start < end else b""
            if FileVersion.of_info(self.head(path)) == version:
                return data, version
        raise OSError("the object is replaced again and again")

    def check_writable(self, path: str) -> None:
        """Raise PBIO_CANNOT_CREATE if an object would not appear whole."""

    def write(self, path: str, data: bytes) -> FileVersion | None:
        """Make an object. Returns its version, without a time, if the reply names it."""
        self.check_writable(path)
        reply = past_conflicts(lambda: self.fs.pipe_file(path, data))
        etag = reply.get("ETag") if isinstance(reply, Mapping) else None
        return FileVersion(len(data), 0.0, etag) if etag else None

    def create(self, path: str, data: bytes) -> bool:
        """Make an object unless it exists. Raises PBIO_CANNOT_CREATE if the store refuses the condition."""
        self.check_writable(path)
        try:
            past_conflicts(lambda: self.fs.pipe_file(path, data, mode="create"))
        except Exception as error:
            if isinstance(error, FileExistsError) or status_of(error) == 412:
                return False
            if status_of(error) == 501:
                reason, hint = "the store cannot create a file only if it is new", "use one that honours If-None-Match"
                raise PbioError("PBIO_CANNOT_CREATE", reason, file=full_path(self.fs, path), hint=hint) from None
            raise
        return True

    def start_upload(self, path: str, size: int) -> Multipart:
        """Begin an object whose parts have at least a size, but for the last."""
        self.check_writable(path)
        return ThroughFile(self.fs.open(path, "wb", block_size=size))

    def copy(self, source: str, target: str, size: int) -> FileVersion:
        """Copy an object of a size. Returns the version of the copy, perhaps without a time."""
        self.fs.cp_file(source, target)  # on Azure this only starts the copy: the target is empty until it is done
        for _ in Backoff(0.05).attempts(_COPYING):
            if (version := FileVersion.of_info(self.head(target))).size == size:
                return version
        raise TimeoutError(f"the store has not finished the copy to {target}")

    def remove(self, paths: Sequence[str]) -> None:
        """Remove objects, as far as they exist."""
        at_once(self._remove_one, paths)

    def _remove_one(self, path: str) -> None:
        with suppress(FileNotFoundError):
            past_conflicts(lambda: self.fs.rm_file(path))

    def abort_uploads(self, folder: str) -> None:
        """Drop the parts of unfinished uploads below a folder, where the store would keep them for ever."""

    def _run(self, request: Callable[[], Awaitable[T]]) -> T:
        from fsspec.asyn import sync

        return cast(T, sync(self.fs.loop, request))


class _S3(Bucket):
    def _call(self, method: str, **arguments: Any) -> Any:
        return self._run(lambda: self.fs._call_s3(method, **arguments, **self.fs.req_kw))

    def _object(self, path: str) -> dict[str, str]:
        bucket, key, version = self.fs.split_path(path)
        return {"Bucket": bucket, "Key": key, **({"VersionId": version} if version else {})}

    def _below(self, folder: str) -> dict[str, str]:
        bucket, key, _ = self.fs.split_path(folder)
        return {"Bucket": bucket, "Prefix": f"{key}/"}

    def head(self, path: str) -> Info:
        reply = self._call("head_object", **self._object(path))
        return {**reply, "name": path, "type": "file", "size": reply["ContentLength"]}

    def keys(self, folder: str, *, flat: bool = False, prefix: str = "") -> list[Info]:
        try:
            infos = self._run(lambda: self.fs._lsdir(folder, True, delimiter="" if flat else "/", prefix=prefix))
        except OSError as error:
            if not prefix or status_of(error) != 400:  # a directory bucket lists only whole folders
                raise
            return self.keys(folder, flat=flat)
        self.fs.invalidate_cache(folder)
        return list(infos)

    def has_keys(self, folder: str) -> bool:
        reply = self._call("list_objects_v2", **self._below(folder), Delimiter="/", MaxKeys=1)
        return bool(reply.get("Contents") or reply.get("CommonPrefixes") or reply.get("IsTruncated"))

    def listed_versions(self, paths: Sequence[str]) -> dict[str, FileVersion]:
        versions: dict[str, FileVersion] = {}
        bucket, _, first = min(paths).partition("/")
        last = max(paths).partition("/")[2]
        prefix, after = common_prefix([first, last]), first[:-1]
        for _ in range(len(paths) // _PER_LISTING):
            try:
                reply = self._call("list_objects_v2", Bucket=bucket, Prefix=prefix, StartAfter=after)
            except OSError as error:
                if status_of(error) != 400:
                    raise
                break
            for entry in reply.get("Contents", ()):
                after = entry["Key"]
                versions[f"{bucket}/{after}"] = FileVersion.of_info({**entry, "size": entry["Size"]})
            if after >= last or not reply.get("IsTruncated"):
                break
        return versions

    def start_upload(self, path: str, size: int) -> Multipart:
        return S3Multipart(self._call, self._object(path), grows=not getattr(self.fs, "fixed_upload_size", False))

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        async def get(is_last: bool) -> tuple[bytes, FileVersion] | None:
            wanted = f"bytes={span.start}-{span.stop - 1}"
            reply = await self.fs._call_s3("get_object", **self._object(path), Range=wanted, **self.fs.req_kw)
            try:
                data = await reply["Body"].read()
            except Exception:  # the library repeats a request, but not a reply that breaks off
                if is_last:
                    raise
                return None
            finally:
                reply["Body"].close()
            if "ContentRange" not in reply:  # the whole object
                return data[span.start : span.stop], FileVersion(len(data), 0.0, reply.get("ETag", ""))
            return data, FileVersion(int(reply["ContentRange"].rpartition("/")[2]), 0.0, reply.get("ETag", ""))

        backoff, attempts = Backoff(0.1, 2.0), self.fs.retries
        try:
            while (result := self._run(partial(get, attempts <= 1))) is None:
                attempts -= 1
                backoff.sleep()
        except OSError as error:
            if status_of(error) != 416:
                raise
            return b"", FileVersion.of_info(self.head(path))
        return result

    def copy(self, source: str, target: str, size: int) -> FileVersion:
        if size > _LARGEST_COPY:
            return super().copy(source, target, size)
        bucket, key, _ = self.fs.split_path(source)
        names = {**self._object(target), "CopySource": {"Bucket": bucket, "Key": key}}
        reply = past_conflicts(lambda: self._call("copy_object", **names))
        self.fs.invalidate_cache(target)
        return FileVersion(size, 0.0, reply["CopyObjectResult"]["ETag"])

    def remove(self, paths: Sequence[str]) -> None:
        batches = [paths[at : at + _MOST_DELETED] for at in range(0, len(paths), _MOST_DELETED)]
        super().remove([path for left in at_once(self._remove_many, batches) for path in left])
        self.fs.invalidate_cache()

    def _remove_many(self, paths: Sequence[str]) -> Sequence[str]:
        """Returns those that are left, to be removed one by one: that says why, and works in stores without batches."""
        bucket = self.fs.split_path(paths[0])[0]
        by_key = {self.fs.split_path(path)[1]: path for path in paths}
        batch = {"Objects": [{"Key": key} for key in by_key], "Quiet": True}
        with suppress(OSError):
            if len(paths) > 1:
                reply = self._call("delete_objects", Bucket=bucket, Delete=batch)
                return [by_key[error["Key"]] for error in reply.get("Errors", ())]
        return paths

    def abort_uploads(self, folder: str) -> None:
        below = self._below(folder)

        def abort(upload: Info) -> None:
            names = {"Bucket": below["Bucket"], "Key": upload["Key"], "UploadId": upload["UploadId"]}
            with suppress(FileNotFoundError):
                self._call("abort_multipart_upload", **names)

        after: dict[str, str] = {}
        while True:
            reply = self._call("list_multipart_uploads", **below, **after)
            at_once(abort, reply.get("Uploads", ()))
            if not reply.get("IsTruncated"):
                return
            after = {"KeyMarker": reply["NextKeyMarker"], "UploadIdMarker": reply["NextUploadIdMarker"]}


class _Azure(Bucket):
    def _blob(self, path: str) -> tuple[Any, dict[str, Any]]:
        """The client of a blob, and the arguments of its requests."""
        container, name, version = self.fs.split_path(path)
        return self.fs.service_client.get_blob_client(container, name), {"version_id": version}

    def _container(self, folder: str) -> tuple[Any, str]:
        """The client of a container, and the prefix of the blobs below a folder."""
        container, _, name = folder.partition("/")
        return self.fs.service_client.get_container_client(container), name and f"{name}/"

    def _run(self, request: Callable[[], Awaitable[T]]) -> T:
        with _found_in_azure():
            return super()._run(request)

    def head(self, path: str) -> Info:
        async def get() -> Info:
            blob, arguments = self._blob(path)
            return cast(Info, (await self.fs._details([await blob.get_blob_properties(**arguments)]))[0])

        return self._run(get)

    def keys(self, folder: str, *, flat: bool = False, prefix: str = "") -> list[Info]:
        async def get() -> list[Info]:
            container, start = self._container(folder)
            pages = (container.list_blobs if flat else container.walk_blobs)(start + prefix, include=["metadata"])
            blobs = [blob async for blob in pages]
            infos = await self.fs._details(blobs)  # which drops the slash that marks a folder
            return [
                {**info, "name": f"{blob.container}/{blob.name}"} if info["type"] == "file" else info
                for blob, info in zip(blobs, infos, strict=True)
            ]

        return self._run(get)

    def has_keys(self, folder: str) -> bool:
        async def get() -> bool:
            container, start = self._container(folder)
            return await anext(aiter(container.list_blobs(start, results_per_page=1)), None) is not None

        return self._run(get)

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        async def get() -> tuple[bytes, FileVersion]:
            blob, arguments = self._blob(path)
            arguments |= self.fs._timeout_kwargs
            # Sizes and ranges count the stored bytes, whatever Content-Encoding says.
            reply = await blob.download_blob(span.start, len(span), decompress=False, **arguments)
            size = int(reply.properties.content_range.rpartition("/")[2])
            return await reply.readall(), FileVersion(size, 0.0, reply.properties.etag)

        try:
            return self._run(get)
        except Exception as error:
            if status_of(error) != 416:
                raise
            return b"", FileVersion.of_info(self.head(path))


class _Gcs(Bucket):
    """A download names its generation, but only the object's metadata has the ETag that listings show."""

    _versions: ClassVar[LRUCache[str, tuple[str, str, FileVersion]]] = LRUCache(1 << 14)
    """By name, the generation, the metageneration and the version of an object that a plain download reads.

    The ETag changes with both numbers.
    """
    _lock = fork_safe(Lock())

    def _get(self, *path: str, **arguments: Any) -> Any:
        return self._run(lambda: self.fs._call("GET", *path, **arguments))

    def _to_info(self, bucket: str, metadata: Info) -> Info:
        info: Info = self.fs._process_object(bucket, metadata)
        with self._lock:
            if _is_decoded(info) or may_grow(info):
                self._versions.pop(info["name"], None)
            else:
                numbers = str(info.get("generation")), str(info.get("metageneration"))
                self._versions[info["name"]] = *numbers, FileVersion.of_info(info)
        return info

    def _with_present_size(self, info: Info) -> Info:
        return {**info, "size": measure_object(self.fs, info["name"])} if may_grow(info) else info

    def _recall_version(self, path: str, headers: Mapping[str, str]) -> FileVersion | None:
        """Return the version that a download's headers name, if its metadata has been seen."""
        with self._lock:
            generation, metageneration, version = self._versions.get(path, ("", "", None))
        is_same = headers.get("x-goog-generation") == generation
        return version if is_same and headers.get("x-goog-metageneration") in (None, metageneration) else None

    def check_writable(self, path: str) -> None:
        refuse_streamed_write(self.fs, path)

    def head(self, path: str) -> Info:
        bucket, key, generation = self.fs.split_path(path)
        metadata = self._get("b/{}/o/{}", bucket, key, generation=generation, json_out=True)
        return self._with_present_size(self._to_info(bucket, metadata))

    def _list(self, folder: str, prefix: str, **arguments: Any) -> Iterator[Info]:
        (bucket, _, key), token = folder.partition("/"), None
        while True:
            start = f"{key}/{prefix}" if key else prefix
            page = self._get("b/{}/o", bucket, prefix=start, pageToken=token, json_out=True, **arguments)
            yield from (self._to_info(bucket, metadata) for metadata in page.get("items") or ())
            yield from ({"name": f"{bucket}/{name[:-1]}", "type": "directory"} for name in page.get("prefixes") or ())
            if not (token := page.get("nextPageToken")):
                return

    def keys(self, folder: str, *, flat: bool = False, prefix: str = "") -> list[Info]:
        def measure(info: Info) -> Info | None:
            with suppress(FileNotFoundError):
                return self._with_present_size(info)
            return None

        infos = list(self._list(folder, prefix, delimiter=None if flat else "/"))
        return list(filter(None, at_once(measure, infos))) if any(map(may_grow, infos)) else infos

    def has_keys(self, folder: str) -> bool:
        return any(self._list(folder, "", maxResults=1))

    def read(self, path: str, span: range) -> tuple[bytes, FileVersion]:
        """Raises PBIO_BAD_COMPRESSION for an object that arrives decompressed, since its size is then unknown."""
        for _ in range(3):
            with self._lock:
                is_known = path in self._versions
            # This comes first, since a range of an encoded object fails to decode, which gcsfs retries for long.
            if not is_known and may_grow(self._head_plain(path)):
                break
            try:
                headers, data = self._get(self.fs.url(path), headers={"Range": f"bytes={span.start}-{span.stop - 1}"})
            except Exception as error:
                if status_of(error) not in (400, 416):  # after its end, or in a bucket that only the library reads
                    raise
                break
            generation = headers.get("x-goog-generation")
            version = self._recall_version(path, headers)
            if version is None:
                info = self._head_plain(path)
                if generation in (None, info["generation"]) and not may_grow(info):
                    version = FileVersion.of_info(info)
            if version is not None:
                return data if "Content-Range" in headers else data[span.start : span.stop], version
        self._head_plain(path)
        return super().read(path, span)

    def _head_plain(self, path: str) -> Info:
        if _is_decoded(info := self.head(path)):
            reason = f"the object has Content-Encoding: {info['contentEncoding']}, so it arrives in another size"
            hint = "remove it with `gcloud storage objects update --clear-content-encoding`: gzip and zstd are read"
            raise LimitError("PBIO_BAD_COMPRESSION", reason, file=full_path(self.fs, path), hint=hint)
        return info


def _is_decoded(info: Info) -> bool:
    return str(info.get("contentEncoding")).lower() in _DECODED


@contextmanager
def _found_in_azure() -> Iterator[None]:
    from azure.core.exceptions import ResourceNotFoundError

    try:
        yield
    except ResourceNotFoundError as error:
        raise FileNotFoundError(error.reason) from error
