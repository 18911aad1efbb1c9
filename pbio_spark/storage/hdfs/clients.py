"""Which client opens a URL of HDFS."""

from __future__ import annotations

from collections.abc import Mapping
from importlib.util import find_spec
from typing import Any

import fsspec
from fsspec.config import conf
from fsspec.utils import infer_storage_options

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.storage.hadoop import SETTINGS
from pbio_spark.storage.hdfs.base import url_to_path
from pbio_spark.storage.secrets import hidden

_OF_LIBHDFS = ("kerb_ticket", "extra_conf")
"""The arguments that only libhdfs has."""
_REPLACED = ("fsspec.implementations.", "hdfs_native.")
"""The modules of the classes that fsspec would take by itself."""


def open_hdfs(url: str, given: Mapping[str, Any]) -> tuple[fsspec.AbstractFileSystem, str]:
    """The file system of a URL whose protocol is in lower case, and the path there.

    Raises PBIO_MISSING_EXTRA, PBIO_FILE_SYSTEM, and for Hadoop's settings PBIO_BAD_OPTION and PBIO_BAD_PATH.
    """
    protocol, _, rest = url.partition("://")
    hint = None
    try:
        parts = infer_storage_options(f"{protocol}://{rest.partition('/')[0]}")
        of_url = {"host": "host", "port": "port", "username": "user", "password": "password"}
        arguments = {name: parts[part] for part, name in of_url.items() if parts.get(part)} | dict(given)
        registered = fsspec.registry.get(protocol)
        if registered is not None and not registered.__module__.startswith(_REPLACED):  # a class of the user's own
            arguments.pop(SETTINGS, None)
            kind = registered
        elif protocol == "webhdfs":
            if find_spec("requests") is None:
                raise PbioError("PBIO_MISSING_EXTRA", "webhdfs needs the library requests", hint="pip install requests")
            from pbio_spark.storage.hdfs.web import WebHdfsFiles

            kind = WebHdfsFiles
        elif protocol == "hdfs" and _needs_libhdfs({**conf.get(protocol, {}), **arguments}):
            from pbio_spark.storage.hdfs.libhdfs import REMEDY, LibHdfs

            kind, hint = LibHdfs, REMEDY
        else:
            require("hdfs_native", "hdfs")
            from pbio_spark.storage.hdfs.native import NativeHdfs, NativeViewFs

            kind = NativeHdfs if protocol == "hdfs" else NativeViewFs
        return kind(**arguments), url_to_path(url)
    except PbioError as error:
        raise error.at(file=url) from None
    except Exception as error:
        reason = f"the file system of {protocol} cannot be used: {type(error).__name__}: {error}"
        raise PbioError("PBIO_FILE_SYSTEM", hidden(reason), file=url, hint=hint) from None


def _needs_libhdfs(arguments: Mapping[str, Any]) -> bool:
    return any(arguments.get(name) for name in _OF_LIBHDFS) or find_spec("hdfs_native") is None
