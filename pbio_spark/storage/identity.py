"""Credentials are one set, from one source, as they are when a query begins: a key does not go with another's token."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

_CREDENTIALS = frozenset(
    {"key", "secret", "token", "anon", "profile", "username", "password"}
    | {"account_key", "sas_token", "connection_string", "credential", "client_id", "client_secret", "tenant_id"}
)
_OF_CLIENT = frozenset({"aws_access_key_id", "aws_secret_access_key", "aws_session_token"})
"""The same among the `client_kwargs` of S3."""
_FILES = {
    "AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials",
    "AWS_CONFIG_FILE": "~/.aws/config",
    "GOOGLE_APPLICATION_CREDENTIALS": "~/.config/gcloud/application_default_credentials.json",
}

_ambient: dict[tuple[type, str], object] = {}
_from_files: dict[tuple[str, str], Any] = {}
"""By protocol and name, the settings that fsspec's files had when they were last read."""


def overridden(arguments: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """Arguments of a file system with others on top. If these have any credential, none of the former is kept.

    >>> overridden({"key": "a", "token": "of a", "endpoint_url": "e"}, {"key": "b"})
    {'endpoint_url': 'e', 'key': 'b'}
    """
    if not has_credentials(own):
        return {**arguments, **own}
    kept = {name: value for name, value in arguments.items() if name not in _CREDENTIALS}
    if isinstance(client := kept.get("client_kwargs"), Mapping):
        kept["client_kwargs"] = {name: value for name, value in client.items() if name not in _OF_CLIENT}
    return {**kept, **own}


def has_credentials(arguments: Mapping[str, Any]) -> bool:
    client = arguments.get("client_kwargs")
    is_in_client = isinstance(client, Mapping) and not _OF_CLIENT.isdisjoint(client)
    return is_in_client or not _CREDENTIALS.isdisjoint(arguments)


def without_configured(kind: Any, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Arguments to which fsspec adds no credential of its own configuration, if they have some."""
    from fsspec.config import apply_config

    configured = _CREDENTIALS.intersection(apply_config(kind, {})) if has_credentials(arguments) else ()
    return {**dict.fromkeys(configured), **arguments}


def reload_configuration() -> None:
    """Follow changes to the files that fsspec reads only at its import. Settings from elsewhere stay."""
    global _from_files
    from fsspec import config

    sections: dict[str, dict[str, Any]] = {}
    try:
        config.set_conf_files(config.conf_dir, sections)
    except Exception:  # a file may be half written
        return
    before = _from_files
    now = {(protocol, name): value for protocol in sections for name, value in sections[protocol].items()}
    for key in before.keys() | now.keys():
        protocol, name = key
        settings = config.conf.setdefault(protocol, {})
        if settings.get(name) != before.get(key):
            continue
        if key in now:
            settings[name] = now[key]
        else:
            settings.pop(name, None)
    _from_files = now


def forget_outdated(kind: Any, arguments: Mapping[str, Any]) -> None:
    """Drop fsspec's cached file systems of a class if what their library finds by itself has changed since."""
    state: list[object] = [
        (name, os.environ[name]) for name in os.environ if name.startswith(("AWS_", "AZURE_", "GOOG"))
    ]
    token = arguments.get("token")  # which for GCS may name a file
    key_file = token if isinstance(token, str) and os.path.isfile(token) else ""
    for path in (key_file, *(os.environ.get(name, default) for name, default in _FILES.items())):
        with suppress(OSError):
            status = os.stat(os.path.expanduser(path))
            state.append((status.st_ino, status.st_ctime_ns))
    if _ambient.setdefault((kind, key_file), state) != state:
        _ambient[kind, key_file] = state
        kind.clear_instance_cache()


def drop_ambient_azure(fs: Any, arguments: Mapping[str, Any]) -> None:
    """Connect with the given credentials alone: Azure's library prefers some of those in the environment."""
    names = [name for name in ("connection_string", "account_key", "sas_token") if not arguments.get(name)]
    is_given = len(names) < 3 or any(arguments.get(name) for name in ("credential", "client_secret", "anon"))
    if is_given and any(getattr(fs, name) for name in names):
        for name in names:
            setattr(fs, name, None)
        if arguments.get("client_secret") and fs.credential is None:
            fs.credential, fs.sync_credential = fs._get_credential_from_service_principal()
        fs.do_connect()
