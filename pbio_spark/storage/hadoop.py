"""Hadoop's settings for S3, Azure, GCS and HDFS -> arguments of fsspec's file systems.

>>> hadoop_to_arguments({"fs.s3a.endpoint": "a.example", "fs.s3a.bucket.b.endpoint": "b.example"}, "s3a://b/data")
{'endpoint_url': 'https://b.example'}
"""

from __future__ import annotations

import os
import pwd
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.locations import AZURE, GCS, HDFS, S3
from pbio_spark.storage.site_files import expand_variables, read_site_files

DEFAULT_FS = "fs.defaultFS"
USER = "user.name"
"""Not a setting of Hadoop: the user of the job, in whose folder relative paths start."""
IS_PROXY = "user.proxy"
"""Not a setting of Hadoop: it is there if the job's user is not the one who has logged in."""
USER_VARIABLE = "HADOOP_USER_NAME"
SETTINGS = "hadoop"
"""The argument of HDFS's clients that holds the settings of a session."""
_OF_HDFS = re.compile(
    r"fs\.(defaultFS$|viewfs\.mounttable\.|permissions\.umask-mode)"
    r"|dfs\.(replication$|blocksize$|nameservices|ha\.namenodes\.|namenode\.rpc-address|data\.transfer\.protection)"
    r"|dfs\.client\.(failover\.|use\.datanode\.hostname|socket-timeout|block\.write\.)"
    r"|hadoop\.(rpc\.protection|security\.(authentication|key\.provider\.path|token\.service\.use_ip))"
)
_WANTED = re.compile(
    rf"{_OF_HDFS.pattern}|fs\.(s3a|azure|gs)\.|google\.cloud\."
    r"|spark\.sql\.(files\.|sources\.partitionColumnTypeInference|streaming\.schemaInference)"
    r"|spark\.pbio\.strict$"
)
"""The settings that matter here, and those of `options.session`; the JVM adapter has the same pattern."""

_ENCRYPTIONS = {"AES256": "AES256", "SSE-KMS": "aws:kms", "DSSE-KMS": "aws:kms:dsse"}


def wanted(settings: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in settings.items() if _WANTED.match(name)}


def process_user() -> str:
    """The user that Hadoop's clients in this process act as by themselves."""
    with suppress(KeyError):
        return os.environ.get(USER_VARIABLE) or pwd.getpwuid(os.getuid()).pw_name
    return os.environ.get("USER") or str(os.getuid())  # in a container, whose account may have no name


def acting_user(settings: Mapping[str, str]) -> str:
    """The user to act as on HDFS. A cluster tells its executors the job's user in SPARK_USER."""
    return os.environ.get(USER_VARIABLE) or settings.get(USER) or os.environ.get("SPARK_USER") or process_user()


def site_settings() -> dict[str, str]:
    """The settings in the files that Spark's launcher puts on the class path, if any."""
    return _read_sites(_spark_folders())


def client_settings() -> dict[str, str]:
    """The settings for HDFS in those files, or else in the ones that Hadoop's commands and YARN's containers read."""
    folders = [*_spark_folders(), *os.environ.get("CLASSPATH", "").split(os.pathsep)]
    if home := os.environ.get("HADOOP_HOME"):
        folders.append(f"{home}/etc/hadoop")
    return _of_hdfs(_read_sites([folder for folder in folders if not folder.endswith((".jar", "*"))]))


def _of_hdfs(settings: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in settings.items() if _OF_HDFS.match(name) or name in (USER, IS_PROXY)}


def _spark_folders() -> list[str]:
    folders = [os.environ.get(name, "") for name in ("SPARK_CONF_DIR", "HADOOP_CONF_DIR", "YARN_CONF_DIR")]
    if not folders[0] and (home := os.environ.get("SPARK_HOME")):
        folders[0] = f"{home}/conf"
    return folders


def _read_sites(folders: Iterable[str]) -> dict[str, str]:
    """The settings in the first `core-site.xml` and the first `hdfs-site.xml` of some folders."""
    properties = read_site_files([folder for folder in folders if folder])
    return {name: expand_variables(value, properties) for name, value in wanted(properties).items()}


def hadoop_to_arguments(hadoop: Mapping[str, str], url: str) -> dict[str, Any]:
    """The arguments for the file system of a URL; settings of its bucket or account come before general ones.

    Raises PBIO_BAD_OPTION for a setting that must not be ignored and cannot be followed.
    """
    protocol, _, rest = url.partition("://")
    protocol, authority = protocol.lower(), rest.partition("/")[0]

    def first(*names: str) -> str:
        return next(filter(None, (hadoop.get(name, "").strip() for name in names)), "")

    def settings(own: str, general: str, identity: tuple[str, ...]) -> Callable[[str], str]:
        """Looks settings up by two patterns. Those of an identity are all general, or none is."""
        is_own = bool(first(*(own.replace("*", name, 1) for name in identity[:2])))
        return lambda name: first(own.replace("*", name, 1), "" if is_own and name in identity else general + name)

    found: dict[str, Any] = {}
    if protocol in S3:
        keys = ("access.key", "secret.key", "session.token")
        found = _s3(settings(f"fs.s3a.bucket.{authority}.*", "fs.s3a.", keys), url)
    elif protocol in AZURE:
        host, client = authority.partition("@")[2], ("account.oauth2.client.id", "account.oauth2.client.secret")
        found = _azure(settings(f"fs.azure.*.{host}", "fs.azure.", client), host, protocol)
    elif protocol in GCS:
        found = _gcs(lambda name: first(f"fs.gs.{name}", f"google.cloud.{name}"))
    elif protocol in HDFS:
        found = {SETTINGS: _of_hdfs(hadoop)}
    return {name: value for name, value in found.items() if value}


def _s3(said: Callable[[str], str], url: str) -> dict[str, Any]:
    endpoint, region = said("endpoint"), said("endpoint.region")
    if endpoint and "://" not in endpoint:
        endpoint = f"{'http' if said('connection.ssl.enabled').lower() == 'false' else 'https'}://{endpoint}"
    provider = re.search(r"(Simple|Temporary)AWSCredentialsProvider", said("aws.credentials.provider"))
    return {
        "key": said("access.key"),
        "secret": said("secret.key"),
        "token": "" if provider and provider[1] == "Simple" else said("session.token"),
        "anon": said("aws.credentials.provider").partition(",")[0].endswith(".AnonymousAWSCredentialsProvider"),
        "endpoint_url": endpoint,
        "client_kwargs": region and {"region_name": region},
        "config_kwargs": said("path.style.access").lower() == "true" and {"s3": {"addressing_style": "path"}},
        "requester_pays": said("requester.pays.enabled").lower() == "true",
        "s3_additional_kwargs": _encryption(said, url),
    }


def _encryption(said: Callable[[str], str], url: str) -> dict[str, str]:
    algorithm = said("encryption.algorithm") or said("server-side-encryption-algorithm")
    key = said("encryption.key") or said("server-side-encryption.key")
    if not algorithm:
        return {}
    if algorithm not in _ENCRYPTIONS:
        reason = f"fs.s3a.encryption.algorithm is {algorithm}, which this source cannot follow"
        raise PbioError("PBIO_BAD_OPTION", reason, file=url, hint=f"for this bucket, use {', '.join(_ENCRYPTIONS)}")
    return {"ServerSideEncryption": _ENCRYPTIONS[algorithm], **({"SSEKMSKeyId": key} if key else {})}


def _azure(said: Callable[[str], str], host: str, protocol: str) -> dict[str, Any]:
    kind, key, account = said("account.auth.type").lower(), said("account.key"), host.partition(".")[0]
    if kind == "sas":
        return {"sas_token": said("sas.fixed.token")}
    if kind == "oauth":
        tenant = "".join(said("account.oauth2.client.endpoint").split("/")[3:4])
        secret = said("account.oauth2.client.secret")
        if not secret:  # an identity of the machine, which the library finds by itself
            return {}
        return {"client_id": said("account.oauth2.client.id"), "client_secret": secret, "tenant_id": tenant}
    if key and (endpoint := said("abfs.endpoint")):
        is_plain = protocol == "abfs" and said("always.use.https").lower() == "false"
        server = f"{'http' if is_plain else 'https'}://{endpoint}/{account}"
        return {"connection_string": f"AccountName={account};AccountKey={key};BlobEndpoint={server}"}
    return {"account_key": key}


def _gcs(said: Callable[[str], str]) -> dict[str, Any]:
    is_anonymous = said("auth.type").upper() == "UNAUTHENTICATED"
    return {
        "token": "anon" if is_anonymous else said("auth.service.account.json.keyfile"),
        "project": said("project.id"),
        "endpoint_url": said("storage.root.url").rstrip("/"),
    }
