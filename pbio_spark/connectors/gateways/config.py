"""`gateway.toml` -> the configuration of a gateway, checked.

>>> text_to_config("[limits]\\nconnections = 10\\n[evpath.stones]\\n3 = 'readings'").limits.connections
10
"""

from __future__ import annotations

import ssl
import tomllib
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import MISSING, dataclass, fields
from typing import Any, get_args, get_type_hints

import msgspec

from ecode.support.suggest import suggest_names
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.connectors.gateways.access import UNSAID, Access
from pbio_spark.connectors.gateways.evpath.settings import Stone, ThinSettings
from pbio_spark.connectors.gateways.grid import GridSettings
from pbio_spark.connectors.gateways.limits import GatewayLimits
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import saved_text

_WORDS: dict[object, str] = {int: "a whole number from 0", float: "a number from 0", str: "text", bool: "true or false"}
_POSITIVE_WORDS: dict[object, str] = {int: "a whole number from 1", float: "a number above 0"}


@dataclass(frozen=True, slots=True)
class Tls:
    """How connections are encrypted; the section `[tls]`.

    Attributes:
        certificate, key: the paths of PEM files: the gateway's certificate chain, and its key.
        clients: the path of a PEM file with the authorities that must have signed clients' certificates; empty: none
            needed.
    """

    certificate: str
    key: str
    clients: str = ""

    def context(self) -> ssl.SSLContext:
        """The SSL context. Raises PBIO_BAD_OPTION for a missing or invalid file."""
        made = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        try:
            made.load_cert_chain(self.certificate, self.key)
            if self.clients:
                made.load_verify_locations(self.clients)
                made.verify_mode = ssl.CERT_REQUIRED
        except (OSError, ValueError) as error:  # an SSLError is an OSError
            named = f"{self.certificate}, {self.key}" + (f", {self.clients}" if self.clients else "")
            kind = PathNotFoundError if isinstance(error, FileNotFoundError) else PbioError
            raise kind(
                "PBIO_BAD_OPTION",
                f"[tls] of the gateway's configuration: {error} ({named})",
                hint="certificate, key and clients must be PEM files, and the key must belong to the certificate",
            ) from None
        return made


@dataclass(frozen=True, slots=True)
class Config:
    """The configuration of a gateway.

    Attributes:
        tls: None if connections are not encrypted.
    """

    limits: GatewayLimits = GatewayLimits()  # noqa: RUF009 - it never changes
    tls: Tls | None = None
    evpath: ThinSettings = ThinSettings()  # noqa: RUF009 - nor does this
    grid: GridSettings = GridSettings()  # noqa: RUF009 - nor this
    access: Access = UNSAID


def read_config(path: str) -> Config:
    """The configuration in a file. Raises what reading the file raises, and what `text_to_config` raises."""
    try:
        with translated(path), open(path, "rb") as file:
            text = saved_text(file, path)
    except FileNotFoundError:
        raise PathNotFoundError(
            "PBIO_PATH_NOT_FOUND",
            "the gateway's configuration does not exist",
            file=path,
            hint="give the path of a TOML file",
        ) from None
    try:
        return text_to_config(text)
    except PbioError as error:
        raise error.at(file=path) from None


def text_to_config(text: str) -> Config:
    """The configuration in TOML.

    Raises PBIO_BAD_OPTION for invalid TOML and invalid values, and PBIO_UNKNOWN_OPTION.
    """
    try:
        said = tomllib.loads(text)
    except (ValueError, RecursionError) as error:
        why = "it is nested too deeply" if isinstance(error, RecursionError) else error
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"the gateway's configuration is not TOML: {why}",
            hint="docs/gateways.md has an example",
        ) from None
    _check_keys(said, [own.name for own in fields(Config)], "the top level")
    evpath, grid = (_table(said.get(name, {}), f"[{name}]") for name in ("evpath", "grid"))
    stones, names = _stones(evpath.pop("stones", {})), _names(grid.pop("events", {}))
    return Config(
        _section(GatewayLimits, said.get("limits", {}), "limits"),
        _section(Tls, said["tls"], "tls") if "tls" in said else None,
        _section(ThinSettings, evpath, "evpath", "stones", stones=stones),
        _section(GridSettings, grid, "grid", "events", names=names),
        _section(Access, said.get("access", {}), "access"),
    )


def _stones(said: object) -> dict[int, Stone]:
    made: dict[int, Stone] = {}
    for number, stone in _table(said, "[evpath.stones]", 'an entry is 3 = "channel"').items():
        if not number.isascii() or not number.isdecimal() or len(number) > 9:
            reason = f"[evpath.stones]: {number[:80]!r} is not the number of a stone"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="name stones by their numbers: 0 = 'channel'")
        if int(number) in made:
            reason = f"[evpath.stones]: duplicate stone {int(number)}, once as {number!r}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="write the number without zeros before it")
        table = {"channel": stone} if isinstance(stone, str) else stone
        made[int(number)] = _section(Stone, table, f"evpath.stones.{number}")
    return made


def _names(said: object) -> dict[str, dict[str, str]]:
    try:
        return msgspec.convert(said, dict[str, dict[str, str]])
    except msgspec.ValidationError as error:
        reason = f"[grid.events] must hold tables of names of events and of channels: {error}"
        hint = 'an example is [grid.events."http://www.example.org/events"]'
        raise PbioError("PBIO_BAD_OPTION", reason, hint=hint) from None


def _section[Settings](cls: type[Settings], said: object, where: str, *beside: str, **made: Any) -> Settings:
    """A dataclass from a table that has some of its attributes.

    Args:
        beside: the keys of tables within it, which were taken out; `made` is what they became.
    """
    table = _table(said, f"[{where}]")
    own = [one for one in fields(cls) if one.name not in made]  # type: ignore[arg-type]
    _check_keys(table, [*(one.name for one in own), *beside], f"[{where}]")
    for one in own:
        if one.name not in table and one.default is MISSING:
            raise PbioError("PBIO_BAD_OPTION", f"[{where}] lacks {one.name!r}", hint=f"add a line: {one.name} = ...")
    kinds = get_type_hints(cls, include_extras=True)
    return cls(**{name: _value(value, kinds[name], f"[{where}] {name}") for name, value in table.items()}, **made)


def _value(said: Any, kind: Any, where: str) -> object:
    """A value of an annotated type. Numbers are not negative; `Seconds` and `Bytes` bring their parsers."""
    base, *notes = get_args(kind) if hasattr(kind, "__metadata__") else (kind,)
    with suppress(ValueError, msgspec.ValidationError):
        value = msgspec.convert(next((parse(said) for parse in notes if callable(parse)), said), kind)
        if base not in (int, float) or 0 <= value < 2**62:
            return value
    words = _POSITIVE_WORDS if any(isinstance(note, msgspec.Meta) for note in notes) else _WORDS
    reason = f"{where} is {str(said)[:80]!r}, and must be {words.get(base, 'a list of texts')}"
    hint = "correct the value in the configuration" if base in words else 'write ["a", "b"], or [] for none'
    raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)


def _table(said: object, where: str, hint: str = "") -> dict[str, Any]:
    if not isinstance(said, dict):
        raise PbioError("PBIO_BAD_OPTION", f"{where} is not a table", hint=hint or f"begin it with the line {where}")
    return said


def _check_keys(table: dict[str, Any], known: Sequence[str], where: str) -> None:
    for key in table:
        if key not in known:
            hint = suggest_names(key, known)
            raise PbioError("PBIO_UNKNOWN_OPTION", f"{where} of the gateway's configuration has no {key!r}", hint=hint)
