"""Keeps credentials out of what Spark stores: its plans, which go to the event log, its catalog, and checkpoints."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.url_secrets import URL_WITH_SECRET, hide_url_secrets
from pbio_spark.storage.secrets import is_credential

HIDDEN = (
    r"(?i)^(option\.)?(storage(\.|$)|kafka\.(sasl|ssl)\.)|^(spark\.hadoop\.)?(fs|google\.cloud)\..*\bkey\b|"
    + URL_WITH_SECRET
)
"""The names and values of the options and settings that Spark is to hide. The JVM adapter has the same pattern."""

_OPTION = "option."
_OF_STORES = ("storage.", "kafka.", "fs.", "google.cloud.", "spark.hadoop.")
_WHERE = (
    "leave it out, and give it to the session with spark.conf.set: for S3 as fs.s3a.access.key and fs.s3a.secret.key, "
    "for Azure as fs.azure.account.key, for others as docs/reference/operating.md lists; or use CREATE TEMPORARY VIEW "
    "... USING, whose options are not stored"
)


def refuse_credentials(properties: Mapping[str, str], place: str | None = None) -> None:
    """Raise PBIO_STORED_CREDENTIAL if the properties of a table have one. Those of its OPTIONS begin with `option.`."""
    for key, value in sorted(properties.items()):
        name = key.lower().removeprefix(_OPTION)
        is_setting = f"{name}.".startswith(_OF_STORES)
        # Other values may be types or programs, whose members are no settings; other properties are the user's own.
        is_named = is_setting or (name != key.lower() and not value.lstrip().startswith("{"))
        if is_credential(name, value) if is_named else hide_url_secrets(value) != value:
            reason = f"{name!r} holds a credential, which Spark would keep in clear in its catalog and its event log"
            raise PbioError("PBIO_STORED_CREDENTIAL", reason, file=place, hint=_WHERE)


def refuse_in_checkpoint(paths: Iterable[str]) -> None:
    """Raise PBIO_STORED_CREDENTIAL for a stream that would record a secret, as part of a web address."""
    for path in paths:
        if path.lower().startswith(("http://", "https://")) and hide_url_secrets(path) != path:
            hint = Remedy(
                "take it out of the URL: give the query as {storage}.params={}, and a login as {storage}.headers={}",
                '{"sig": "..."}',
                '{"Authorization": "Basic ..."}',
            )
            reason = "the URL holds a credential, which the stream would keep in clear in its checkpoint"
            raise PbioError("PBIO_STORED_CREDENTIAL", reason, file=path, hint=hint)
