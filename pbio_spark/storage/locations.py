"""Paths as users give them: from a path to its file system.

A path is plain, or a URL with `://` (design.md decision 36): fsspec's `::` is two colons, `%20` three characters.
Only `file:/data` and `hdfs:/data` may have one slash, as in Hadoop.
A `Location` is a path that carries the arguments of its file system, such as credentials, to wherever it is opened.
"""

from __future__ import annotations

import inspect
import io
import logging
import os
import pickle
import posixpath
import pwd
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from typing import TYPE_CHECKING, Any, Self

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import install_hint
from pbio_spark.base.keywords import OF_ANY_FILE_SYSTEM, unknown_argument
from pbio_spark.storage.identity import (
    drop_ambient_azure,
    forget_outdated,
    overridden,
    reload_configuration,
    without_configured,
)
from pbio_spark.storage.local_disk import LOCAL_DISK
from pbio_spark.storage.pool import REQUESTS
from pbio_spark.storage.secrets import hidden, remember

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

S3, AZURE, GCS = frozenset({"s3", "s3a"}), frozenset({"az", "abfs", "abfss"}), frozenset({"gs", "gcs"})
HDFS = frozenset({"hdfs", "viewfs", "webhdfs"})
_EXTRAS = {**dict.fromkeys(S3, "s3"), **dict.fromkeys(AZURE, "azure"), **dict.fromkeys(GCS, "gcs")}
BUCKETS = S3 | AZURE | GCS | {"adl", "oss", "r2"}
"""Protocols of object stores, which have buckets instead of folders."""
_KEYS = BUCKETS | {"memory"}
"""Protocols that take a path for a key: each of its characters counts."""
_MASKS = {"?": "\0q", "#": "\0h"}
"""For characters that fsspec would end a path at. No path contains NUL."""
_URL = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*)://(.*)", re.DOTALL)
_ONE_SLASH = re.compile(r"(?!file:)([a-z][a-z0-9+.-]*):/(?!/)(.*)", re.DOTALL | re.IGNORECASE | re.ASCII)
_FILE = re.compile(r"file:(?://([^/]*))?(.*)", re.DOTALL | re.IGNORECASE)
_OF_SESSION = re.compile(r"/userFiles-[0-9a-f-]{36}/[0-9a-f-]{36}/?$")
"""The suffix of the folder that Spark Connect makes for the files of a session."""
_CHAINS = frozenset(
    {"zip", "tar", "libarchive", "reference", "dir", "simplecache", "filecache", "blockcache", "cached"}
)
"""Protocols of fsspec that wrap another file."""

log = logging.getLogger("pbio_spark.source")


class Location(str):
    """A path with the arguments of its file system.

    Pickles keep them; messages, JSON and comparisons see only the path. So does any text that is made from it: derive
    other paths with `full_path` or `like`.
    """

    arguments: Mapping[str, Any]

    def __new__(cls, path: str, arguments: Mapping[str, Any] | None = None) -> Self:
        made = super().__new__(cls, path)
        made.arguments = arguments or {}
        return made


_of_process: list[tuple[Mapping[str, Any], dict[str, object]]] = []


@contextmanager
def default_arguments(arguments: Mapping[str, Any]) -> Iterator[None]:
    """Give arguments to all URLs of this process that are in the same kind of store as the first one."""
    _of_process.append((arguments, {}))
    try:
        yield
    finally:
        _of_process.pop()


def arguments_of(path: object) -> Mapping[str, Any]:
    return path.arguments if isinstance(path, Location) else {}


def like(path: str, other: str) -> str:
    """A path with the arguments of another one."""
    return Location(path, other.arguments) if isinstance(other, Location) else path


def among(path: str, given: Iterable[str]) -> str:
    """A stored result of `full_path`, with the arguments of the given path that is in the same bucket or server."""
    for other in given if "://" in path else ():
        if (found := full_path(*locate(other))).split("/")[:3] == path.split("/")[:3]:
            return like(path, found)
    return path


def load_among(given: Sequence[str], pickled: bytes) -> Any:
    """An object of ours, whose paths take the arguments of the given path in the same bucket or server."""
    located = (spelling for path in given for spelling in (path, full_path(*locate(path))))
    arguments = {tuple(path.split("/")[:3]): arguments_of(path) for path in located}

    class Renewed(Location):
        def __setstate__(self, state: Mapping[str, Any]) -> None:
            self.arguments = arguments.get(tuple(self.split("/")[:3]), state["arguments"])
            self.__class__ = Location  # type: ignore[assignment]

    class Renewing(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> Any:
            return Renewed if (kind := super().find_class(module, name)) is Location else kind

    return Renewing(io.BytesIO(pickled)).load()


def has_scheme(path: str) -> bool:
    """Whether a path says which file system it is in; `~` is the local home."""
    return any(form.match(path) for form in (_URL, _FILE, _ONE_SLASH)) or path == "~" or path.startswith("~/")


def resolve_one_slash(path: str) -> str:
    """Spell a path whose scheme has one slash as a URL or as a plain path. Other paths stay as they are.

    Raises PBIO_BAD_PATH for a scheme other than those of HDFS, unless the working directory has a folder of that name.

    >>> resolve_one_slash("hdfs:/data")
    'hdfs:///data'
    """
    match = _ONE_SLASH.match(path)
    if match is None:
        return path
    scheme, rest = match.groups()
    with suppress(OSError, PbioError):  # There may be no working directory.
        folder = os.path.join(_working_folder(path), f"{scheme}:")
        if os.path.isdir(folder):
            _warn_of_local_folder(scheme, folder)
            return like(f"./{path}", path)
    if scheme.lower() in ("hdfs", "viewfs"):
        return like(f"{scheme}:///{rest}", path)
    if scheme.lower() == "dbfs":
        remedy = (
            f"give the URL of the bucket; to read, a mount on each machine also serves, such as file:///dbfs/{rest}"
        )
    else:
        remedy = f"write {scheme}://{rest}, as text, since pathlib.Path drops the second slash"
    reason = f"the scheme {scheme!r} is followed by one slash, which only file, hdfs and viewfs allow"
    raise PbioError("PBIO_BAD_PATH", reason, file=path, hint=f"{remedy}; or write ./{path} for a local folder")


@cache
def _warn_of_local_folder(scheme: str, folder: str) -> None:
    log.warning(
        "paths that begin with %s:/ lead to the local folder %s, since it exists; to keep using it, put ./ before "
        "them; or move its files to where they belong, and remove it",
        scheme,
        folder,
    )


def absolute(path: str) -> str:
    """A local path that means the same in every working directory. Raises PBIO_BAD_PATH."""
    return path if path.startswith("/") else _local(_text(path)) or path


def for_reading(path: str) -> str:
    """A path in which `.` and `..` alone are folders. `locate` takes them for an unset variable, to guard writes."""
    return f"{_working_folder(path)}/{path}" if re.fullmatch(r"\.[./]*", path) else path


def locate(path: str | os.PathLike[str], **storage_options: Any) -> tuple[AbstractFileSystem, str]:
    """The file system of a path or URL, and the path in its form: absolute, without a slash at the end.

    The resulting path leads to the same place if given again.

    Args:
        storage_options: for fsspec, beside those of a `Location`.

    Raises:
        PbioError: PBIO_BAD_PATH for an empty path, the working directory, a home, or the root of a file system or
            bucket: an unset variable gives such paths; and for `//`, `.` and `..` in a bucket. PBIO_PATH_NOT_FOUND
            for an unknown protocol, PBIO_MISSING_EXTRA for one whose library is missing, PBIO_FILE_SYSTEM for one that
            does not work.
    """
    text = _text(path)
    local = _local(text)
    if local is None:
        return _remote(text, {**arguments_of(path), **storage_options})
    return LOCAL_DISK, local


def is_local(fs: AbstractFileSystem) -> bool:
    return "file" in protocols(fs)


def protocols(fs: AbstractFileSystem) -> tuple[str, ...]:
    return (fs.protocol,) if isinstance(fs.protocol, str) else tuple(fs.protocol)


def full_path(fs: AbstractFileSystem, path: str) -> str:
    """The path for `locate`: unless it is local, with its protocol, its host or account, and the arguments of `fs`."""
    if is_local(fs):
        return path
    url, arguments = str(fs.unstrip_protocol(path)), fs.storage_options
    protocol, _, rest = url.partition("://")
    if protocol in AZURE and (account := arguments.get("account_name")):
        container, slash, key = rest.partition("/")
        cloud = str(arguments.get("account_host", "")).partition(".blob.")[2] or "core.windows.net"
        url = f"abfss://{container}@{account}.dfs.{cloud}{slash}{key}"
    elif (host := arguments.get("host")) and rest.startswith("/"):
        host = f"[{host}]" if ":" in host else host
        url = f"{protocol}://{host}{f':{port}' if (port := arguments.get('port')) else ''}{rest}"
    return Location(url, arguments)


def real_path(path: str) -> str:
    """The canonical path of a file, with links resolved."""
    fs, stripped = locate(path)
    return os.path.realpath(stripped) if is_local(fs) else full_path(fs, stripped)


def real_paths(paths: Iterable[str]) -> Iterator[str]:
    """`real_path` of many listed files. The links that lead to a local folder are resolved once."""
    real_folder = cache(os.path.realpath)
    for path in paths:
        folder, _, name = path.rpartition("/")
        is_plain = folder.startswith("/") and not os.path.islink(path)
        yield f"{real_folder(folder).rstrip('/')}/{name}" if is_plain else real_path(path)


def check_key(url: str) -> None:
    """Raise PBIO_BAD_PATH for the URL of an object store in which a name is empty, `.` or `..`.

    A store leads nowhere by them: `a//b`, `a/./b` and `x/../a/b` are other objects than `a/b`. Hadoop's file systems,
    and so Spark's own sources, take them for `a/b`; fsspec cannot list what is below an empty name.
    """
    protocol, _, rest = url.partition("://")
    if protocol.lower() not in _KEYS:
        return
    bucket, *names = (rest.removeprefix("/") if protocol.lower() == "memory" else rest).split("/")
    if names and not names[-1]:
        names.pop()
    odd = next((name for name in names if name in ("", ".", "..")), None)
    if odd is None:
        return
    said = f"the name {odd!r}" if odd else "an empty name, between two slashes"
    plain = f"{protocol}://{bucket}{posixpath.normpath('/' + '/'.join(filter(None, names)))}"
    raise PbioError(
        "PBIO_BAD_PATH",
        f"the path has {said}: in a bucket that is part of an object's key, and leads to no other folder",
        file=url,
        hint=f"if you mean {plain}, write that; otherwise copy the objects to keys without such names",
    )


def _text(path: object) -> str:
    try:
        text = os.fsdecode(path)  # type: ignore[arg-type]
    except TypeError:
        raise PbioError(
            "PBIO_BAD_PATH",
            f"a path must be text, not of type {type(path).__name__}",
            hint="give a string, or a pathlib.Path",
        ) from None
    if not text.strip():
        raise _refusal("the path is empty", text)
    try:
        os.fsencode(text)
    except UnicodeEncodeError:
        raise PbioError(
            "PBIO_BAD_PATH",
            "the path contains a character that names cannot have",
            file=text,
            hint="check where the path comes from: it was not decoded as text",
        ) from None
    if "\0" in text:
        raise PbioError("PBIO_BAD_PATH", "the path contains a NUL character", file=text, hint="leave the character out")
    return resolve_one_slash(text)


def _local(text: str) -> str | None:
    """The absolute path; None for a URL of another protocol."""
    given = text
    if (match := _FILE.match(text)) is not None:
        host, text = match.groups()
        if not text.strip() and not host:
            raise _refusal("the path is empty", given)
        if host and host.lower() != "localhost":
            raise PbioError(
                "PBIO_BAD_PATH",
                f"the URL of a local file names the host {host!r}",
                file=given,
                hint="a local URL starts with three slashes, as in file:///data/readings",
            )
    elif (url := _URL.match(text)) is not None:
        if url[1].lower() != "local":
            return None
        text = url[2]
    if text == "~" or text.startswith("~/"):
        text = os.path.expanduser("~") + text[1:]
    if re.fullmatch(r"[./]*", text) and not text.startswith("/"):
        raise _refusal("the path is the working directory or above it", given)
    try:
        here = "" if text.startswith("/") else _working_folder(given)
        real = os.path.realpath(os.path.join(here, text))
        is_here = bool(here) and real == os.path.realpath(here)
    except OSError as error:
        raise PbioError(
            "PBIO_PATH_NOT_FOUND",
            f"the working directory is gone: {error.strerror}",
            file=given,
            hint="change to a folder that exists, or give an absolute path",
        ) from None
    if is_here:
        raise _refusal("the path leads back to the working directory", given)
    if real == "/":
        raise _refusal("the path is the root of the file system", given)
    if real in _homes():
        raise _refusal("the path is a home directory", given)
    parts = [part for part in os.path.join(here, text).split("/") if part not in ("", ".")]
    return "/" + "/".join(parts)


def from_where(path: str) -> str:
    """For a message about a missing relative path: where it starts, which differs in Spark's processes."""
    text = os.fspath(path)
    is_relative = not (text.startswith(("/", "~")) or _URL.match(text) or _FILE.match(text))
    with suppress(OSError, PbioError):
        return f" from {_working_folder(text)}" if is_relative else ""
    return ""


def _working_folder(given: str) -> str:
    """The folder that a relative path starts from; in Spark's Python processes, that of the JVM.

    Spark Connect runs them in a folder of the session's own files, and removes it with the session.
    """
    here = os.getcwd()
    if not _OF_SESSION.search(here):
        return here
    started_in = os.environ.get("PWD", "")
    if started_in.startswith("/") and os.path.isdir(started_in) and not _OF_SESSION.search(started_in):
        return started_in
    raise PbioError(
        "PBIO_BAD_PATH",
        "a relative path leads into a folder that Spark removes with the session",
        file=given,
        hint="give an absolute path",
    )


def _homes() -> set[str]:
    homes = [os.environ.get("HOME", "")]
    with suppress(KeyError):
        homes.append(pwd.getpwuid(os.getuid()).pw_dir)
    return {os.path.realpath(home) for home in homes if home.startswith("/")}


def _remote(text: str, storage_options: Mapping[str, Any]) -> tuple[AbstractFileSystem, str]:
    protocol, _, rest = text.partition("://")
    protocol = protocol.lower()
    url = f"{protocol}://{rest}"
    kind = None if protocol in HDFS else _class_of(protocol, text)
    store_kind = kind or protocol.replace("viewfs", "hdfs")
    for arguments, store in _of_process:
        if store.setdefault("kind", store_kind) == store_kind:
            storage_options = overridden(arguments, storage_options)
    remember(storage_options)
    if kind is None:
        from pbio_spark.storage.hdfs.clients import open_hdfs

        fs, plain = open_hdfs(url, storage_options)
    else:
        fs, plain = _open_with_fsspec(kind, url, storage_options)
    # In an object store the first name is the bucket; on the web it is the host.
    names = [name for name in (rest if "http" in protocols(fs) else plain).split("/") if name not in ("", ".")]
    depth = 0
    for name in names:
        depth += -1 if name == ".." else 1
    if depth <= (0 if fs.root_marker or plain.startswith("/") else 1):
        raise _refusal("the path is the root of a file system or bucket", text)
    check_key(url)
    return fs, plain


def _class_of(protocol: str, text: str) -> Any:
    import fsspec

    if protocol in _CHAINS:
        reason = f"the protocol {protocol} wraps another file; a path must be plain"
        raise PbioError("PBIO_PATH_NOT_FOUND", reason, file=text, hint="unpack or copy the files, and name the copies")
    try:
        return fsspec.get_filesystem_class(protocol)
    except ImportError as error:
        extra = _EXTRAS.get(protocol)
        hint = install_hint(extra) if extra else "install it where Spark's Python runs"
        raise PbioError("PBIO_MISSING_EXTRA", f"{protocol} needs a library: {error}", file=text, hint=hint) from None
    except ValueError as error:
        reason = f"no file system opens the protocol {protocol}: {error}"
        hint = "use s3://, gs://, abfs:// or another protocol of fsspec, or a path on the local disk"
        raise PbioError("PBIO_PATH_NOT_FOUND", reason, file=text, hint=hint) from None


def _open_with_fsspec(kind: Any, url: str, storage_options: Mapping[str, Any]) -> tuple[AbstractFileSystem, str]:
    import fsspec

    protocol, _, rest = url.partition("://")
    reload_configuration()
    if protocol in AZURE | GCS:
        _check_arguments(kind, storage_options)
    if protocol in BUCKETS:
        forget_outdated(kind, storage_options)
        storage_options = without_configured(kind, storage_options)
    # On the web a query belongs to the address, and in a bucket it may name a version of an object.
    masks = {} if protocol in BUCKETS | {"http", "https"} else _MASKS
    masked = url.translate(str.maketrans(masks))
    try:
        made = kind._get_kwargs_from_urls(masked)
        if protocol in AZURE and not made and (host := rest.partition("/")[0].partition("@")[2]):  # of another cloud
            made = {"account_name": host.partition(".")[0], "account_host": host.replace(".dfs.", ".blob.")}
        plain = str(kind._strip_protocol(masked)).rstrip("/")
        fs = fsspec.filesystem(protocol, **{**made, **storage_options})
        if protocol in AZURE:
            drop_ambient_azure(fs, storage_options)
    except Exception as error:
        reason = f"the file system of {protocol} cannot be used: {type(error).__name__}: {error}"
        raise PbioError("PBIO_FILE_SYSTEM", hidden(reason), file=url) from error if hidden(reason) == reason else None
    if protocol in S3:  # whose library otherwise makes 10 connections
        fs.config_kwargs = {"max_pool_connections": REQUESTS, **fs.config_kwargs}
    if protocol in AZURE:
        _check_azure(fs, made.get("account_name"), url)
    for sign, mask in masks.items():
        plain = plain.replace(mask, sign)
    return fs, plain


def _check_arguments(kind: type, given: Iterable[str]) -> None:
    """Raise PBIO_BAD_OPTION for an argument that a library would ignore, and then look for other credentials."""
    known = {name for base in kind.__mro__ for name in inspect.signature(vars(base).get("__init__", id)).parameters}
    known = (known | OF_ANY_FILE_SYSTEM) - {"self", "args", "kwargs", "obj"}
    for name in given:
        if name not in known:
            raise unknown_argument(name, sorted(known))


def _check_azure(fs: AbstractFileSystem, account: str | None, url: str) -> None:
    """Raise PBIO_BAD_PATH if the library would lead elsewhere than a URL says."""
    if account is not None and (reached := fs.service_client.account_name) != account:
        reason = f"the URL names the account {account!r}, but the settings lead to {reached!r}"
        hint = "check storage.connection_string, storage.account_name and AZURE_STORAGE_CONNECTION_STRING"
        raise PbioError("PBIO_BAD_PATH", reason, file=url, hint=hint)
    if "#" in url or url.rstrip("/").endswith("?"):
        reason = "Azure's library ends a path at a #, and drops a ? at its end"
        raise PbioError("PBIO_BAD_PATH", reason, file=url, hint="use names without them, and in a glob [^/] for the ?")


def _refusal(reason: str, path: str) -> PbioError:
    hint = "name a folder or file below it, such as *.ffs, and check for empty variables"
    return PbioError("PBIO_BAD_PATH", reason, file=repr(path) if path != path.strip() or not path else path, hint=hint)
