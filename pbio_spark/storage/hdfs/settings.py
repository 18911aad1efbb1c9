"""Hadoop's settings as a client of HDFS follows them.

>>> settings = HdfsSettings({"fs.permissions.umask-mode": "027", "dfs.blocksize": "64m"})
>>> oct(settings.file_mode), settings.block_size, settings.replication
('0o640', 67108864, None)
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.hadoop import DEFAULT_FS, client_settings

_UMASK = "fs.permissions.umask-mode"
_RPC_PORT = 8020
_MOUNTS = "fs.viewfs.mounttable"


@dataclass(frozen=True, slots=True)
class HdfsSettings:
    """Its properties raise PBIO_BAD_OPTION for a value that Hadoop would refuse, too."""

    values: Mapping[str, str]

    @classmethod
    def of(cls, session: Mapping[str, str] | None) -> Self:
        """The settings of a Spark session, and below them those in the files of this machine."""
        return cls({**client_settings(), **(session or {})})

    def _get(self, name: str) -> str:
        return self.values.get(name, "").strip()

    @property
    def is_secure(self) -> bool:
        """Whether the cluster takes the user from a ticket of Kerberos or a delegation token."""
        return self._get("hadoop.security.authentication").lower() not in ("", "simple")

    @property
    def file_mode(self) -> int:
        return self.folder_mode & 0o666

    @property
    def folder_mode(self) -> int:
        """The rights that the umask leaves. It is an octal number, or names them, as in `u=rwx,g=rx,o=`."""
        umask = self._get(_UMASK) or "022"
        if re.fullmatch(r"0?[0-7]{1,3}", umask):
            return 0o777 & ~int(umask, 8)
        mode = 0
        for clause in umask.split(","):
            if (parts := re.fullmatch(r"\s*([ugoa]*)([-+=])([rwx]*)\s*", clause)) is None:
                raise _bad_setting(_UMASK, umask, "give an octal number such as 027, or u=rwx,g=rx,o=")
            people = sum(
                {"u": 0o100, "g": 0o010, "o": 0o001}[who] for who in set((parts[1] or "a").replace("a", "ugo"))
            )
            rights = people * sum({"r": 4, "w": 2, "x": 1}[right] for right in set(parts[3]))
            if parts[2] == "=":
                mode &= ~(people * 7)
            mode = mode & ~rights if parts[2] == "-" else mode | rights
        return mode

    @property
    def replication(self) -> int | None:
        """None leaves it to the cluster."""
        return self._number("dfs.replication")

    @property
    def block_size(self) -> int | None:
        """None leaves it to the cluster."""
        return self._number("dfs.blocksize")

    def _number(self, name: str) -> int | None:
        if not (text := self._get(name)):
            return None
        if (parts := re.fullmatch(r"([0-9]+)([kmgt]?)", text.lower())) is None:
            raise _bad_setting(name, text, "give a whole number, which may end in k, m or g")
        return int(parts[1]) << 10 * ("", "k", "m", "g", "t").index(parts[2])

    def name_nodes(self, authority: str) -> list[str]:
        """The addresses behind a host, a host with its port, or a name service."""
        if names := self._get(f"dfs.ha.namenodes.{authority}"):
            addresses = (self._get(f"dfs.namenode.rpc-address.{authority}.{name.strip()}") for name in names.split(","))
            return list(filter(None, addresses))
        return [authority if re.search(r":[0-9]+$", authority) else f"{authority}:{_RPC_PORT}"]

    def default_authority(self, protocol: str) -> str:
        """The name node or mount table of a URL that names none, such as `hdfs:///data`."""
        default, _, rest = self._get(DEFAULT_FS).partition("://")
        if default.lower() == protocol and (authority := rest.partition("/")[0]):
            return authority
        if protocol == "viewfs":
            return "default"
        hint = "name it, as in hdfs://host:8020/data, or set HADOOP_CONF_DIR to the folder of the cluster's settings"
        raise PbioError("PBIO_BAD_PATH", f"neither the URL nor {DEFAULT_FS} names a name node", hint=hint)

    def mounts(self, table: str) -> dict[str, str]:
        """The URLs of a mount table by their mount points, without a slash at the end. The fallback is at the root.

        >>> HdfsSettings({"fs.viewfs.mounttable.co.link./lake": "hdfs://a/b/"}).mounts("co")
        {'/lake': 'hdfs://a/b'}
        """
        prefix = f"{_MOUNTS}.{table}.link"
        kinds = {name.removeprefix(prefix): self._get(name) for name in self.values if name.startswith(prefix)}
        mounts = {kind[1:].rstrip("/"): url.rstrip("/") for kind, url in kinds.items() if kind.startswith("./")}
        if root := kinds.get("Fallback") or kinds.get("MergeSlash"):
            mounts[""] = root.rstrip("/")
        if not mounts:
            hint = (
                f"set {prefix}./FOLDER in the session, or set HADOOP_CONF_DIR to the folder of the cluster's settings"
            )
            raise PbioError("PBIO_BAD_PATH", f"Hadoop's settings have no mount table {table!r}", hint=hint)
        return mounts


def _bad_setting(name: str, value: str, hint: str) -> PbioError:
    return PbioError("PBIO_BAD_OPTION", f"Hadoop's setting {name} is {value!r}", hint=hint)
