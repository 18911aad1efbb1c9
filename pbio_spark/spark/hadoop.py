"""Hadoop's settings for a source without the JVM adapter, which relays all of them.

Planning knows those that `register` has found in the session, or else those of Hadoop's files. Spark's own settings
reach only tasks, which can no longer follow them: they refuse a path that planning took for a local one.
"""

from __future__ import annotations

import json
from collections.abc import Callable, MutableMapping
from typing import Any

from pyspark import TaskContext

from pbio_spark.storage.hadoop import DEFAULT_FS, IS_PROXY, USER, acting_user, site_settings, wanted
from pbio_spark.storage.locations import has_scheme
from pbio_spark.storage.settings import default_to_error, is_local_default
from pbio_spark.tables.options.parse import HADOOP, given_paths

_OF_SPARK = "spark.hadoop."


def session_settings(spark: Any) -> dict[str, str]:
    """What a session has set for Hadoop's file systems, as far as its configuration shows."""
    settings = spark.conf.getAll
    at_start = {name.removeprefix(_OF_SPARK): value for name, value in settings.items() if name.startswith(_OF_SPARK)}
    return wanted({**at_start, **settings}) | _user_settings(spark)


def _user_settings(spark: Any) -> dict[str, str]:
    """The job's user, unless Python finds the same one by itself, or the session has no JVM to ask."""
    if (jvm := getattr(spark, "_jvm", None)) is None:
        return {}
    user = jvm.org.apache.hadoop.security.UserGroupInformation.getCurrentUser()
    name = user.getShortUserName()
    if user.getRealUser() is not None:
        return {USER: name, IS_PROXY: "true"}
    return {} if name == acting_user({}) else {USER: name}


def complete(options: MutableMapping[str, str], registered: dict[str, str]) -> str | None:
    """Add the settings to options that lack them. Returns a path for which tasks must check the default file system."""
    if HADOOP in options:
        return None
    known = {**site_settings(), **registered}
    options[HADOOP] = json.dumps(known)
    if not is_local_default(known.get(DEFAULT_FS, "")):
        return None
    return next((path for path in given_paths(options) if not has_scheme(path)), None)


def checking_default(method: Callable[..., Any], owner: Any, *args: Any, **named: Any) -> Any:
    """Call a method for Spark. A source hands its `unchecked_path` on to its readers and writers, whose tasks raise
    PBIO_BAD_PATH if the session's default file system is not the local disk."""
    path = getattr(owner, "unchecked_path", None)
    if path is not None and (context := TaskContext.get()) is not None:
        default = context.getLocalProperty(_OF_SPARK + DEFAULT_FS) or ""
        if not is_local_default(default):
            raise default_to_error(default, path)
    result = method(owner, *args, **named)
    if path is not None and method.__name__ in ("reader", "writer", "streamReader", "streamWriter"):
        result.unchecked_path = path
    return result
