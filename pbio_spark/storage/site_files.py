"""Reads `core-site.xml` and `hdfs-site.xml` as Hadoop's class `Configuration` does.

The properties of both files, and of those that they include, are taken in order. A later one replaces an earlier one
unless that is final. Variables are expanded afterwards, so they may name a property of any file:

>>> expand_variables("hdfs://${host.${site}}:${env.NO_SUCH_PORT:-8020}", {"site": "a", "host.a": "a.example"})
'hdfs://a.example:8020'

Where Hadoop would stop, at a malformed file or a missing include, the file is left out: local reads do not need it.
"""

from __future__ import annotations

import os
import pwd
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import unquote, urlsplit
from xml.etree import ElementTree

_VARIABLE = re.compile(r"\$\{([^}$ ]+)\}")
_OF_ENVIRONMENT = re.compile(r"env\.(?P<name>.+?)(?:(?P<operator>:?-)(?P<default>.*))?", re.DOTALL)
_MAX_SUBSTITUTIONS = 20
"""Hadoop's limit for one value."""


class _Property(NamedTuple):
    name: str
    value: str | None
    is_final: bool


class _Include(NamedTuple):
    href: str
    fallback: list[_Property | _Include]


def read_site_files(class_path: Sequence[str]) -> dict[str, str]:
    """Return the unexpanded properties of the first `core-site.xml` and the first `hdfs-site.xml` in some folders."""
    values: dict[str, str] = {}
    final: set[str] = set()
    for file in ("core-site.xml", "hdfs-site.xml"):
        for name, value, is_final in _resolve(_Include(file, []), class_path):
            if value is not None and name not in final:
                values[name] = value
            if is_final:
                final.add(name)
    return values


def expand_variables(value: str, properties: Mapping[str, str]) -> str:
    """Replace each `${name}`, from the left and from the inside, up to the first one that has no value."""
    expanded = value
    for _ in range(_MAX_SUBSTITUTIONS):
        variable = _VARIABLE.search(expanded)
        if variable is None or (replacement := _look_up(variable[1], properties)) is None:
            break
        if variable[0] in replacement:  # it refers to itself
            return value
        expanded = expanded[: variable.start()] + replacement + expanded[variable.end() :]
    return expanded


def _look_up(name: str, properties: Mapping[str, str]) -> str | None:
    if parts := _OF_ENVIRONMENT.fullmatch(name):
        value = os.environ.get(parts["name"])
        if value is None or (not value and parts["operator"] == ":-"):
            value = parts["default"]
    else:
        value = find_system_property(name)
    return properties.get(name) if value is None else value


def find_system_property(name: str) -> str | None:
    """Return `user.name` or `user.home` as a JVM would have it, and None for any other of Java's properties."""
    with suppress(KeyError):  # the account of a container may have no entry
        account = pwd.getpwuid(os.getuid())
        return {"user.name": account.pw_name, "user.home": account.pw_dir}.get(name)
    return None


def _resolve(entry: _Property | _Include, class_path: Sequence[str], chain: Sequence[str] = ()) -> Iterator[_Property]:
    """Give the properties that an entry stands for. `chain` has the files that have led to it, its own last."""
    if isinstance(entry, _Property):
        yield entry
        return
    target = unquote(urlsplit(entry.href).path) if entry.href.startswith("file:") else entry.href
    included = entry.fallback
    for folder in (*class_path, *map(os.path.dirname, chain[-1:])):
        path = os.path.abspath(os.path.join(folder, target))
        with suppress(OSError, SyntaxError, ValueError, LookupError):  # the last two are for encodings
            included = [] if path in chain else _read_entries(path)
            chain = (*chain, path)
            break
    for inner in included:
        yield from _resolve(inner, class_path, chain)


def _read_entries(path: str) -> list[_Property | _Include]:
    """Parse a file, unless it is unchanged. A file that replaces it may have the same time of modification."""
    status = os.stat(path)
    return _parse(path, (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))


@lru_cache(32)
def _parse(path: str, stamp: tuple[int, ...]) -> list[_Property | _Include]:
    return list(_list_entries([ElementTree.parse(path).getroot()]))


def _list_entries(elements: Iterable[ElementTree.Element]) -> Iterator[_Property | _Include]:
    """Hadoop ignores namespaces, and looks inside all other elements."""
    for element in elements:
        if _local_name(element) == "include":
            yield _Include(element.get("href", ""), list(_list_entries(element)))
        elif _local_name(element) == "property":
            parts = element.attrib | {_local_name(child): child.text for child in element if child.text}
            yield _Property(parts.get("name", "").strip(), parts.get("value"), parts.get("final") == "true")
        else:
            yield from _list_entries(element)


def _local_name(element: ElementTree.Element) -> str:
    return element.tag.rpartition("}")[2]
