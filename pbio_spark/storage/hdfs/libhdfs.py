"""`hdfs://` through pyarrow and libhdfs, which starts a JVM in each process and acts as the account of the process."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from functools import cache
from typing import Any

from fsspec.implementations.arrow import HadoopFileSystem

from pbio_spark.base.extras import install_hint
from pbio_spark.storage.hadoop import IS_PROXY, USER, acting_user, process_user
from pbio_spark.storage.hdfs.base import url_to_path
from pbio_spark.storage.hdfs.settings import HdfsSettings

REMEDY = (
    f"use the client that needs no JVM: {install_hint('hdfs')} on every machine, and give neither storage.kerb_ticket "
    "nor storage.extra_conf"
)

log = logging.getLogger("pbio_spark.source")


class LibHdfs(HadoopFileSystem):  # type: ignore[misc]
    """It cannot create a file only if it is new: pyarrow's move replaces its target.

    Args:
        hadoop: the settings of a Spark session, which libhdfs gets below those of `extra_conf`.
    """

    def __init__(self, hadoop: Mapping[str, str] | None = None, **named: Any) -> None:
        session = {name: value for name, value in (hadoop or {}).items() if name not in (USER, IS_PROXY)}
        named["extra_conf"] = {**session, **(named.get("extra_conf") or {})} or None
        named.setdefault("replication", 0)  # which libhdfs takes from its settings; fsspec would say 3
        super().__init__(**named)
        settings = HdfsSettings.of(hadoop)
        if not (named.get("user") or settings.is_secure):
            _compare_users(process_user(), acting_user(settings.values))

    @classmethod
    def _strip_protocol(cls, path: str) -> str:
        return url_to_path(path)


@cache
def _compare_users(of_process: str, of_job: str) -> None:
    if of_process != of_job:
        log.warning("libhdfs acts as %s, but the job runs as %s; give storage.user, or %s", of_process, of_job, REMEDY)
