"""The values of options: a string given by the user -> its value.

The docstring of each function describes valid strings; docs/reference/options.md and error messages show it. An invalid
string raises ValueError (`NotAValue` with a reason), KeyError, OverflowError, RecursionError or an error of the
package.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime, tzinfo
from importlib import import_module
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo

from ecode.support.json_text import parse_json
from ecode.support.suggest import did_you_mean, suggest_spelling
from ecode.types import Default, Record
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.base.option_values import NotAValue
from pbio_spark.base.option_values import boolean as boolean
from pbio_spark.base.option_values import one_of as one_of
from pbio_spark.base.option_values import strictness as strictness
from pbio_spark.base.plugins import load_plugin
from pbio_spark.base.quantities import parse_duration, parse_size
from pbio_spark.formats import Format
from pbio_spark.formats.body.lookup3 import id_length
from pbio_spark.formats.history import with_histories
from pbio_spark.formats.json_scalars import to_json_scalar
from pbio_spark.formats.machine import MACHINES, machine_named
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.formats.transform_text import TransformText, json_to_transform
from pbio_spark.storage.files import opened, saved_text
from pbio_spark.storage.globs import compile_glob
from pbio_spark.storage.listing import find_entry, folder_entries
from pbio_spark.storage.locations import full_path, locate
from pbio_spark.storage.settings import STORAGE, to_arguments

if TYPE_CHECKING:
    from ecode import Function
    from pbio_spark.engine.pushdown.predicates import Predicate
    from pbio_spark.engine.reading.walking.raw_checksums import RecordChecksum


_MODULATOR = {
    name: re.sub("[A-Z]", lambda found: "_" + found[0].lower(), name)
    for name in (
        *("filter", "transform", "type", "state", "dequeue", "period", "every", "services"),
        *("maxCost", "maxTraps", "frozen"),
    )
}


def text(value: str) -> str:
    """any string"""
    return value


def prefix(value: str) -> str:
    """the rest of the name: this is only a prefix"""
    raise NotAValue(f"{value[:80]!r} lacks the name of a setting")


def arguments(value: str) -> Mapping[str, Any]:
    """a JSON object, or one option for each of its members"""
    return to_arguments({STORAGE: value})


def names(value: str) -> tuple[str, ...]:
    """a name, several with commas between, or a JSON list of names"""
    if value.lstrip().startswith("["):
        listed = parse_json(value)
        if not all(isinstance(name, str) for name in listed):
            raise NotAValue("expected a JSON list of strings")
        return tuple(listed)
    return tuple(name.strip() for name in value.split(",") if name.strip())


def doubt_names(value: str) -> tuple[str, ...]:
    """some of `repeats`, `vanished`, `zeros` and `lengths`, with commas between"""
    return tuple(dict.fromkeys(map(one_of("repeats", "vanished", "zeros", "lengths"), names(value))))


def services(value: str) -> tuple[Function | str, ...]:
    """names of services with commas between: `clock`, `load`, `process`, and as `module:name` those that a module has \
from `ecode.service`"""
    built_in = load_plugin("SERVICES")
    found: list[Function | str] = []
    for name in names(value):
        if name not in built_in and ":" not in name:
            raise NotAValue(f"unknown service {name[:80]!r}", suggestion=did_you_mean(name, built_in))
        found.append(name if name in built_in else _own_service(name))
    return tuple(found)


@dataclass(frozen=True, slots=True)
class _OfModule:
    """Calls a service of a module by name, so that tasks can import it."""

    place: str
    attribute: str

    def __call__(self, *given: Any) -> Any:
        return getattr(import_module(self.place), self.attribute).call(*given)


def _own_service(name: str) -> Function:
    """A service of a module, which tasks import, too."""
    from ecode import Function

    place, _, attribute = name.partition(":")
    if not all(part.isidentifier() for part in place.split(".")):
        raise NotAValue(f"{place[:80]!r} is not a module")
    try:
        module = import_module(place)
    except ImportError as error:
        raise NotAValue(f"{error}; install it, or send it to all workers with addPyFile") from None
    found = getattr(module, attribute, None)
    if not isinstance(found, Function):
        own = [known for known, one in vars(module).items() if isinstance(one, Function)]
        raise NotAValue(f"{place} has no service {attribute[:80]!r}", suggestion=did_you_mean(attribute, own))
    return replace(found, call=_OfModule(place, attribute))


def modulator(value: str) -> object:
    """E-code of a filter, `{ return input.price > 75; }`, or a JSON object of programs and more, `{"transform": \
program, "type": {"name": {"field": "type"}}}`, with the names `filter`, `transform`, `type`, `state`, `dequeue`, \
`period`, `every`, `services`, `maxCost`, `maxTraps`, `frozen`"""
    make_modulator = load_plugin("Modulator")
    if not re.match(r"\s*\{\s*(\"|\}\s*$)", value):
        return make_modulator(filter=value)
    said = respell_keywords(parse_json(value), _MODULATOR)
    if not said:
        raise NotAValue("it is empty")
    for key in said:
        if key == "parameters":
            raise NotAValue("the values have an option of their own, parameters")
        if key not in _MODULATOR:
            raise NotAValue(f"unknown key {key[:80]!r} of a modulator", suggestion=did_you_mean(key, _MODULATOR))
    made = {_MODULATOR[key]: one for key, one in said.items() if one is not None}
    if "type" in made:
        made["type"] = json_to_record(made["type"])
    if isinstance(made.get("every"), str):
        made["every"] = seconds(made["every"])
    if not isinstance(made.get("frozen", False), bool):
        raise NotAValue("frozen is true or false")
    if not isinstance(listed := made.get("services", []), list) or not all(isinstance(one, str) for one in listed):
        raise NotAValue("services is a JSON list of strings")
    return make_modulator(**made)


def parameters(value: str) -> Mapping[str, Any] | str:
    """a JSON object `{"least": 70.0}`, or the name of a block of parameters that the space has"""
    if not value.strip():
        raise NotAValue("it is empty")
    return parse_json(value) if value.lstrip().startswith("{") else value


def format_ids(value: str) -> tuple[bytes, ...]:
    """hexadecimal format IDs with commas between"""
    ids = tuple(bytes.fromhex(name) for name in names(value))
    for format_id in ids:
        if id_length(format_id) != len(format_id):
            raise NotAValue(f"not a format ID: {format_id.hex()}")
    return ids


def positive(value: str) -> int:
    """a positive whole number"""
    if (number := int(value)) < 1:
        raise NotAValue(f"{number} is not positive")
    return number


def whole(value: str) -> int:
    """a whole number from 0"""
    if not 0 <= (number := int(value)) < 1 << 63:
        raise NotAValue(f"{number} is negative, or too large")
    return number


def depth(value: str) -> int:
    """a whole number up to 15"""
    if (number := int(value)) > 15:
        raise NotAValue(f"{number} is more than 15")
    return number


def size(value: str) -> int:
    """a positive number of bytes, `67108864`, `64m` or `64 MB`"""
    if (number := parse_size(value)) < 1:
        raise NotAValue(f"{number} is not positive")
    return number


def size_from_zero(value: str) -> int:
    """a number of bytes, `0`, `512` or `4k`"""
    if (number := parse_size(value)) < 0:
        raise NotAValue(f"{number} is negative")
    return number


def size_or_expression(value: str) -> int | str:
    """a number of bytes, `0`, `512` or `4k`; with `cFileHeader` also an expression, such as `length + 8`"""
    return size_from_zero(value) if re.fullmatch(r"\s*-?[\d.]+\s*[a-zA-Z]*\s*", value) else value


def count_or_expression(value: str) -> int | str:
    """a number; with `cFileHeader` also an expression"""
    return whole(value) if re.fullmatch(r"\s*-?\d+\s*", value) else value


def checksum(value: str) -> RecordChecksum:
    """`ubx`, `sbf`, `novatel`, `ccsds`; or a JSON object: `{"algorithm": "crc", "width": 16, "poly": "0x1021"}`"""
    from pbio_spark.engine.reading.walking.raw_checksums import parse_checksum

    try:
        return parse_checksum(value)
    except ValueError as error:
        raise NotAValue(str(error)) from None


def c_structs(value: str) -> str | dict[int | str, str]:
    """a name; or a JSON object of tags (numbers, letters, constants) and names: `{"0x102": "fix", "A": "add"}`"""
    if not value.lstrip().startswith("{"):
        return text(value)
    names: dict[int | str, str] = {}
    for key, name in parse_json(value).items():
        tag = _c_tag(key)
        if not isinstance(name, str) or tag in names or not (isinstance(tag, str) or -(2**63) <= tag < 2**63):
            raise NotAValue(f"the tag {key} is out of range, is given twice, or has no name")
        names[tag] = name
    if not names:
        raise NotAValue("it names no struct")
    return names


def _c_tag(key: str) -> int | str:
    """Return the number of a tag, or the text of a constant or of several letters."""
    try:
        return int(key, 0)
    except ValueError:
        return ord(key) if len(key) == 1 else key


def c_headers(value: str) -> str:
    """the text or the path of a header; or a JSON list of headers, oldest first; or a JSON object of patterns, \
each with a header, a list, its own options for raw records, or null for FFS files: \
`{"v1/*": header, "v2/*": {"cHeader": header, "machine": "arm"}}`"""
    return value


def seconds(value: str) -> float:
    """a duration, `30s`, `15m`, `12h`, `7d` or `1w`, or a number of seconds"""
    if not 0 <= (number := parse_duration(value)) < math.inf:
        raise NotAValue("it is negative, or infinite")
    return number


def age(value: str) -> float:
    """a duration with its unit, `30s`, `15m`, `12h`, `7d` or `1w`"""
    if not value.strip()[-1].isalpha():
        raise NotAValue("it lacks a unit, and Spark's own sources would take it for milliseconds")
    return seconds(value)


def instant(value: str, zone: tzinfo = UTC) -> float:
    """a time such as `2026-01-31T12:00:00`, in `timeZone` if it names no offset"""
    moment = datetime.fromisoformat(value)
    return (moment if moment.tzinfo else moment.replace(tzinfo=zone)).timestamp()


def time_zone(value: str) -> tzinfo:
    """a region such as `Europe/Paris`, an offset such as `+01:00`, or `UTC`"""
    if value in ("UTC", "Z") or value.startswith(("+", "-")):
        return datetime.strptime(value.replace("UTC", "Z"), "%z").tzinfo or UTC
    try:
        return ZoneInfo(value)
    except KeyError, OSError:
        raise NotAValue("no such time zone is known") from None


def predicate(value: str) -> Predicate:
    """a condition in SQL that compares columns with constants, such as `day = 3 AND load > 1`"""
    from pbio_spark.engine.pushdown.sql import sql_to_predicate

    return sql_to_predicate(value)


def aliases(value: str) -> dict[str, str]:
    """a JSON object `{"column": "field"}`, nested columns with dots between"""
    parsed = parse_json(value)
    if not isinstance(parsed, dict) or not all(isinstance(name, str) for name in parsed.values()):
        raise NotAValue("expected a JSON object of strings")
    return parsed


def scalars(value: str) -> dict[str, Default]:
    """a JSON object `{"column": number, string, true or false}`, nested columns with dots between"""
    parsed = parse_json(value, exact=True)
    if not isinstance(parsed, dict):
        raise NotAValue("expected a JSON object")
    parsed = {path: to_json_scalar(default) for path, default in parsed.items()}
    if not all(isinstance(default, bool | int | float | str) for default in parsed.values()):
        raise NotAValue("a default is a number, a string, true or false")
    return parsed


def machine(value: str) -> str:
    name = value.casefold()
    try:
        machine_named(name)
    except PbioError:
        raise NotAValue(suggestion=suggest_spelling(value, MACHINES)) from None
    return name


machine.__doc__ = f"{one_of(*MACHINES).__doc__}, or a target of clang"


def pattern(value: str) -> str:
    """a regular expression, for whole names"""
    try:
        re.compile(value)
    except re.error as error:
        raise NotAValue(error) from None
    return value


def glob(value: str) -> str:
    r"""a Hadoop glob, `*.ffs`, `[^a]*` or `{a,b}*`; `\` makes the next character literal"""
    if not value:
        raise NotAValue("it matches nothing")
    try:
        compile_glob(value)
    except ValueError as error:
        raise NotAValue(error) from None
    return value


def starting_place(value: str) -> str | tuple[int, ...]:
    """`earliest`, `latest`, a position such as `12.0.7`, or a version of the log such as `12`"""
    return "earliest" if value.casefold() == "earliest" else ending_place(value)


def starting_step(value: str) -> int | str:
    """`earliest`, `latest` (only new steps), or the number of a step"""
    return value.casefold() if value.casefold() in ("earliest", "latest") else whole(value)


def ending_place(value: str) -> str | tuple[int, ...]:
    """`latest`, a position such as `12.0.7`, or a version of the log such as `12`"""
    if value.casefold() == "latest":
        return "latest"
    if value.lstrip().startswith("{"):
        raise NotAValue("give one position for all channels: a space has one order")
    if not re.fullmatch(r"\d{1,18}(\.\d{1,18}){2}|\d{1,18}", value, re.ASCII):
        raise NotAValue("not a position")
    return tuple(map(int, value.split(".")))


def published_since(value: str) -> int:
    """a time such as `2026-01-31T12:00:00`, in UTC if it names no offset, or milliseconds since 1970"""
    if not re.fullmatch(r"-?\d{1,15}", value.strip(), re.ASCII):
        return round(1e6 * instant(value))
    if 10**7 <= (number := int(value)) < 10**11:  # seconds since 1970, or a date such as 20260131
        meant = datetime.fromtimestamp(number / 1000, UTC).date()
        raise NotAValue(f"as milliseconds since 1970, that is {meant}, before any channel existed")
    return 1000 * number


def reader_formats(value: str) -> tuple[str | Record, ...]:
    """`latest`, `oldest`, `name@version`, a name, an ID, JSON `{"name": {"field": "type"}}`, or a JSON list of these"""
    stripped = value.strip()
    if stripped.startswith("["):
        return tuple(one if isinstance(one, str) else json_to_record(one) for one in parse_json(stripped))
    return (json_to_record(stripped),) if stripped.startswith("{") else names(value)


def written_format(value: str) -> str | Record:
    """`name@N`, `latest`, `oldest`; a file, `FILE#NAME`, a known ID, or a type as JSON `{"name": {"field": "type"}}`"""
    return json_to_record(value) if value.lstrip().startswith("{") else value


def format_bodies(value: str) -> tuple[Format, ...]:
    """`ID:BODY` for each format, both in hexadecimal, with commas between"""
    pairs = (pair.split(":") for pair in value.split(","))
    formats = [Format.from_body(bytes.fromhex(body), bytes.fromhex(format_id)) for format_id, body in pairs]
    for form in formats:
        form.verify_id()
    return with_histories(formats)


def ratio(value: str) -> float:
    """a number from 0 to 1"""
    if not 0 <= (parsed := float(value)) <= 1:
        raise NotAValue(f"{value} is not between 0 and 1")
    return parsed


def count(value: str) -> float:
    """a number from 0"""
    if not (parsed := float(value)) >= 0:
        raise NotAValue("" if math.isnan(parsed) else f"{value} is negative")
    return parsed


def weights(value: str) -> dict[str, float]:
    """a JSON object `{"field": weight}`, nested fields with dots between"""
    parsed = parse_json(value)
    numbers = parsed.values() if isinstance(parsed, dict) else ()
    if not isinstance(parsed, dict) or not all(type(weight) in (int, float) for weight in numbers):
        raise NotAValue("expected a JSON object of numbers")
    if not all(0 <= weight <= 1e9 for weight in numbers):
        raise NotAValue("a weight is a number from 0 to 1e9")
    return {path: float(weight) for path, weight in parsed.items()}


def transforms(value: str) -> tuple[TransformText, ...]:
    """a JSON list of `{"from": type, "to": type, "changes": {field: expression}}`, with types as in `readerFormat` \
and `upgrade` and `ecode` as in `evolve`; a reader may leave out both types; \
or the path of a file with that list; for writing also a folder of files `<to>.ecode`"""
    if value.lstrip().startswith("["):
        return tuple(map(_parse_transform, parse_json(value)))
    fs, folder = locate(value)
    entry = find_entry(fs, folder)
    if entry is None:
        raise NotAValue(f"{value} is neither a JSON list, nor a file or a folder")
    if entry.kind != "folder":
        with opened(value) as source:
            if not (saved := saved_text(source, folder)).lstrip().startswith("["):
                raise NotAValue("the file does not hold a JSON list")
        return transforms(saved)
    entries = sorted(folder_entries(fs, folder).items())
    paths = {name: entry.path for name, entry in entries if entry.kind == "file" and not name.startswith(".")}
    programs: list[TransformText] = []
    for name, path in paths.items():
        if name.lower().endswith(".ecode"):
            with opened(full_path(fs, path)) as source:
                programs.append(TransformText("", name.rpartition(".")[0], saved_text(source, path)))
        elif (end := name.lower().rfind(".ecode")) > 0 and name[: end + len(".ecode")] not in paths:
            raise NotAValue(f"the file {name} would not be used; rename it to {name[:end]}.ecode")
    if paths and not programs:
        raise NotAValue(f"none of the files of {value} is called <to>.ecode")
    return tuple(programs)


def _parse_transform(value: object) -> TransformText:
    try:
        transform = json_to_transform(value)
    except ValueError as error:
        raise NotAValue(str(error)) from None
    if not transform.target and (transform.source or transform.ecode is not None):
        raise NotAValue("'to' is missing")
    return transform
