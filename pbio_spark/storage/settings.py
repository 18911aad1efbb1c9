"""What a query says about its stores: the options `storage.*`, and Hadoop's settings.

`StorageSettings.location` binds them to a path, once, on the driver. From there on they travel with the path.

>>> settings = StorageSettings.of({"storage.anon": "true"}, {"fs.defaultFS": "s3a://bucket"})
>>> found = settings.location("/data")
>>> found, found.arguments
('s3a://bucket/data', {'anon': True})
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import given_twice
from pbio_spark.base.option_values import repr_to_json
from pbio_spark.storage.hadoop import DEFAULT_FS, USER, hadoop_to_arguments
from pbio_spark.storage.identity import overridden
from pbio_spark.storage.locations import (
    AZURE,
    GCS,
    HDFS,
    S3,
    Location,
    absolute,
    arguments_of,
    has_scheme,
    resolve_one_slash,
)

STORAGE = "storage"
"""The option that holds arguments for the file system, and the prefix of those that are one each."""
STORAGE_OPTIONS = "storage_options"
"""The keyword under which Python calls take these arguments, as in pandas."""
_HIDDEN = "secret."
"""May stand before the name of an argument: Spark hides options with this word from its plans."""

_FOLLOWED = S3 | AZURE | GCS | HDFS
"""Protocols that mean the same to Hadoop and to fsspec."""
_NUMBER = re.compile(r"port|(.*_)?(size|blocksize|timeout|time|retries|concurrency|replication|paths)")
"""Arguments whose digits are a number; others, such as a password, stay text."""


@dataclass(frozen=True, slots=True)
class StorageSettings:
    """The settings of one query.

    Attributes:
        arguments: for the file systems of its URLs.
        hadoop: Hadoop's settings, as far as they are known.
    """

    arguments: Mapping[str, Any] = field(repr=False)
    hadoop: Mapping[str, str] = field(repr=False)

    @classmethod
    def of(cls, options: Mapping[str, Any], hadoop: Mapping[str, str]) -> Self:
        """From all options of a query. Raises PBIO_BAD_OPTION."""
        return cls(to_arguments({name: value for name, value in options.items() if is_storage(name)}), hadoop)

    def location(self, path: str, beside: str = "") -> str:
        """A path as every process will understand it. Raises PBIO_BAD_PATH and PBIO_BAD_OPTION.

        Args:
            beside: the location of the data. If that is in a store of another kind, the options are not for this path.
        """
        path = resolve_one_slash(path)
        path = path if has_scheme(path) else self._qualified(path)
        if not _store(path):
            return path
        own = self.arguments if _store(beside) in ("", _store(path)) else {}
        return Location(path, overridden(overridden(hadoop_to_arguments(self.hadoop, path), arguments_of(path)), own))

    def _qualified(self, path: str) -> str:
        default = self.hadoop.get(DEFAULT_FS, "").strip()
        if is_local_default(default) or not path.strip():
            return absolute(path)
        protocol, _, rest = default.partition("://")
        if protocol.lower() not in _FOLLOWED or "${" in rest or not (path.startswith("/") or USER in self.hadoop):
            raise default_to_error(default, path)
        if re.fullmatch(r"[./]*", path):
            return absolute(path)  # which refuses it
        start = "" if path.startswith("/") else f"/user/{self.hadoop[USER]}/"
        return f"{protocol}://{rest.partition('/')[0]}{start}{path.removeprefix('./')}"


def is_storage(name: str) -> bool:
    return name.lower().partition(".")[0] == STORAGE


def is_local_default(default: str) -> bool:
    return not default or default.lower().startswith("file:")


def default_to_error(default: str, path: str) -> PbioError:
    """The error for a path without a scheme that cannot be found in the default file system."""
    return PbioError(
        "PBIO_BAD_PATH",
        f"the path has no scheme, and this source cannot follow {DEFAULT_FS}, which is {default}, here",
        file=path,
        hint="give a URL such as hdfs://host:8020/data, or file:///data for the local disk; with the JVM adapter, "
        f"pbio_spark.register(spark), the source follows {', '.join(sorted(_FOLLOWED))}",
    )


def with_options(root: Any, options: Mapping[str, Any]) -> Any:
    """A path with more arguments, named as by fsspec or as options `storage.*`. Raises PBIO_BAD_OPTION."""
    if not (options and isinstance(root, str)):
        return root
    return Location(root, overridden(arguments_of(root), to_arguments(options)))


def with_storage_options(root: Any, storage_options: object, others: Mapping[str, Any] | None = None) -> Any:
    """`with_options` for the keyword `storage_options` of a call, and its other keywords for the file system."""
    return with_options(root, merge_storage_options(storage_options, others or {}))


def merge_storage_options(storage_options: object, others: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of a file system. Raises PBIO_BAD_OPTION for one that is given twice, and never shows a value."""
    arguments = to_arguments(others)
    if storage_options is None:
        return arguments
    if not isinstance(storage_options, Mapping) or not all(isinstance(name, str) for name in storage_options):
        reason = f"option {STORAGE_OPTIONS!r} is not a dict of arguments by name"
        raise PbioError("PBIO_BAD_OPTION", reason, hint='give a dict such as {"anon": True}')
    for name, value in to_arguments(storage_options).items():
        if name in arguments:
            raise given_twice(f"{STORAGE}.{name}", f'{STORAGE_OPTIONS}["{name}"]')
        arguments[name] = value
    return arguments


def to_arguments(options: Mapping[str, Any]) -> dict[str, Any]:
    """Options as arguments of a file system; those without the prefix are arguments already.

    Raises PBIO_BAD_OPTION, which never shows a value.

    >>> to_arguments({"storage.port": "9870", "storage.secret.password": "1234", "storage": '{"use_https": true}'})
    {'port': 9870, 'password': '1234', 'use_https': True}
    """
    found: dict[str, Any] = {}
    for option, value in options.items():
        name = option.lower().partition(".")[2].removeprefix(_HIDDEN)
        if not is_storage(option):
            found[option] = value
        elif name:
            found[name] = _value(name, value) if isinstance(value, str) else value
        elif isinstance(whole := _value(name, value) if isinstance(value, str) else value, Mapping):
            found |= whole
        else:
            hint = "name one argument of the file system, as in storage.endpoint_url, or give a JSON object of them"
            raise PbioError("PBIO_BAD_OPTION", f"option {option!r} lacks the name of a setting", hint=hint)
    return found


def _value(name: str, text: str) -> Any:
    option = f"{STORAGE}.{name}".rstrip(".")
    if not text.strip():
        raise PbioError(
            "PBIO_BAD_OPTION", f"option {option!r} is empty", hint="leave it out, and check for empty variables"
        )
    if text.lower() in ("true", "false"):
        return text.lower() == "true"
    is_object = re.match(r'\s*\{\s*["\'}]', text) is not None
    if not is_object and not (_NUMBER.fullmatch(name) and re.fullmatch(r"[0-9.]+", text)):
        return text
    try:
        return json.loads(repr_to_json(text))
    except ValueError as error:
        hint = 'give a number, or an object such as {"region_name": "eu-west-1"}'
        raise PbioError("PBIO_BAD_OPTION", f"option {option!r} is not JSON: {error}", hint=hint) from None


def _store(path: str) -> str:
    """The kind of store that a path is in; empty for the local disk."""
    protocol, sign, _ = path.lower().partition("://")
    if not sign or "/" in protocol or protocol in ("file", "local"):
        return ""
    return next((min(names) for names in (S3, AZURE, GCS, {"hdfs", "viewfs"}) if protocol in names), protocol)
