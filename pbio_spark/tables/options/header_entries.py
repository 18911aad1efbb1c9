"""The text of the option `cHeader` -> its headers, and the rules that say which files may have which of them.

| the option | the labels of its headers | a file has |
| --- | --- | --- |
| `v1.h` | `**` | that header |
| `{"old/*": "v1.h", "new/*": "v2.h"}` | `old/*`, `new/*` | the header of the first pattern that fits its path |
| `["v1.h", "v2.h"]` | `v1.h`, `v2.h` | the header that fits its bytes |
| `{"a.bin": "v2.h", "**": ["v1.h", "v2.h"]}` | `v1.h`, `v2.h` | one or the other, by the first pattern that fits |
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from ecode.support.json_text import parse_json
from ecode.support.suggest import suggest_names
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.formats.c.header import is_header_text
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.storage.globs import compile_glob, expand

OF_HEADERS = (
    *("cHeader", "cStruct", "machine", "skipBytes"),
    *("cIncludePath", "cDefines", "cUnionMembers", "cSkipFields", "cEnumsAs"),
    *("cFrame", "cSync", "cLength", "cTag", "cChecksum", "cTrailer", "cShortRecords", "cFileHeader", "recordCount"),
)
"""The options that describe raw records, each of which a header may have for itself."""

EVERY_FILE = "**"
NUMBERED = "header "
"""The label of a listed header that has no path of its own is this and its number."""
MAPPING = '{"v1/*": header, "v2/*": {"cHeader": header, "machine": "arm"}}'
_LIST = '["v1.h", {"cHeader": "v2.h", "machine": "arm"}]'


class HeaderEntry(NamedTuple):
    """A header with the options that it has for itself; without any, it stands for FFS files."""

    label: str
    options: dict[str, str] | None


@dataclass(frozen=True, slots=True)
class PathRule:
    """The files whose paths end in a pattern, and the numbers of the entries that they may have.

    Attributes:
        is_list: whether the bytes of each file choose among the entries. Otherwise there is only one.
    """

    pattern: str
    entries: tuple[int, ...]
    is_list: bool = False

    def covers(self, path: str) -> bool:
        """Return True if the pattern fits the end of a path, with or without a codec's suffix."""
        if self.pattern == EVERY_FILE:
            return True
        names = [path, without_codec_suffix(path)]
        return any(_ends_in(name.split("/"), parts) for parts in _compiled(self.pattern) for name in names)


def parse_entries(value: str) -> tuple[list[HeaderEntry], list[PathRule]]:
    """Return the headers of the option, oldest first, and its rules in their order. Raises PBIO_BAD_OPTION.

    >>> entries, rules = parse_entries('{"a.bin": "v2.h", "**": ["v1.h", "v2.h"]}')
    >>> [entry.label for entry in entries], [(rule.pattern, rule.entries) for rule in rules]
    (['v1.h', 'v2.h'], [('a.bin', (1,)), ('**', (0, 1))])
    """
    is_mapping = value.lstrip().startswith("{")  # No C begins with a brace, but an attribute begins with a bracket.
    if not is_mapping and not _is_json_list(value):
        return [HeaderEntry(EVERY_FILE, {})], [PathRule(EVERY_FILE, (0,))]
    try:
        return _parse_mapping(parse_json(value) if is_mapping else {EVERY_FILE: parse_json(value)})
    except (ValueError, RecursionError) as error:
        kind, example = ("mapping from patterns to headers", MAPPING) if is_mapping else ("list of headers", _LIST)
        reason = f"option 'cHeader' is no {kind}: {error}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=f"write it with json.dumps: {example}") from None


def _is_json_list(value: str) -> bool:
    with suppress(ValueError, RecursionError):
        return value.lstrip().startswith("[") and isinstance(json.loads(value), list)
    return False


def _parse_mapping(given: Mapping[str, object]) -> tuple[list[HeaderEntry], list[PathRule]]:
    """Parse the entry or the list of each pattern. Raises ValueError."""
    lists = {pattern: _parse_list(value) for pattern, value in given.items() if isinstance(value, list)}
    listed = [options for headers in lists.values() for options in headers]
    entries: list[HeaderEntry] = []
    chosen: dict[str, Sequence[dict[str, str] | None]] = {}
    rules: dict[str, PathRule] = {}
    for pattern, value in given.items():
        _compiled(pattern)
        if pattern in lists:
            chosen[pattern] = lists[pattern]
            for options in lists[pattern]:
                if all(options != entry.options for entry in entries):
                    taken = [*given, *(entry.label for entry in entries)]
                    entries.append(HeaderEntry(_make_label(options, len(entries) + 1, taken), options))
        elif (own := None if value is None else _parse_options(repr(pattern), value)) in listed:
            # A header of a list is one version, with its place in the list, however its files are found.
            chosen[pattern] = [own]
        else:
            rules[pattern] = PathRule(pattern, (len(entries),))
            entries.append(HeaderEntry(pattern, own))
    all_options = [entry.options for entry in entries]
    for pattern, headers in chosen.items():
        rules[pattern] = PathRule(pattern, tuple(dict.fromkeys(map(all_options.index, headers))), pattern in lists)
    return entries, [rules[pattern] for pattern in given]


def _parse_list(values: Sequence[object]) -> list[dict[str, str]]:
    if not values:
        raise ValueError("the list is empty")
    return [_parse_options(f"entry {number}", value) for number, value in enumerate(values, 1)]


def _parse_options(name: str, value: object) -> dict[str, str]:
    """Return the options that an entry has for itself, as text. Raises ValueError."""
    own = {"cHeader": value} if isinstance(value, str) else value
    own = respell_keywords(own, OF_HEADERS) if isinstance(own, dict) else {}
    if "cHeader" not in own:
        raise ValueError(f"{name} has no header")
    for option in own:
        if option not in OF_HEADERS:
            raise ValueError(f"{name} has the unknown option {option!r}; {suggest_names(option, OF_HEADERS)}")
    return {option: one if isinstance(one, str) else json.dumps(one) for option, one in own.items()}


def _make_label(options: Mapping[str, str], number: int, taken: Sequence[str]) -> str:
    """Label a header of a list by its path, unless it is given as text or an earlier entry has that label."""
    header = options["cHeader"]
    return f"{NUMBERED}{number}" if is_header_text(header) or header in taken else header


_Parts = Sequence[re.Pattern[str] | None]
"""A pattern for each folder and for the name of the file; None for any number of them."""


@lru_cache(256)
def _compiled(pattern: str) -> list[_Parts]:
    """The alternatives of a pattern. Raises ValueError."""
    return [
        [None if part == EVERY_FILE else compile_glob(part, hidden=True) for part in glob.removeprefix("./").split("/")]
        for glob in expand(pattern)
    ]


def _ends_in(names: Sequence[str], parts: _Parts) -> bool:
    if not parts:
        return True
    if parts[-1] is None:
        return any(_ends_in(names[:end], parts[:-1]) for end in range(len(names), -1, -1))
    return bool(names) and parts[-1].fullmatch(names[-1]) is not None and _ends_in(names[:-1], parts[:-1])
