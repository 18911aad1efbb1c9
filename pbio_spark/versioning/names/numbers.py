"""Decides which version a number such as `trip@2` means.

Steps *fix* a number: `trip@2` is the version that lies one step after the first `trip`. Such a number means the same in
every folder that has the history. Any other number would depend on the order of files, and is an error:

>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.catalogue import link_formats
>>> km, m = Format.of({"trip": {"km": "float64"}}), Format.of({"trip": {"m": "float64"}})
>>> linked = evolve(km, m, changes={"km": "m / 1000"})
>>> find_numbered("trip@2", link_formats([linked, km])) == linked.id.hex()
True
>>> unlinked = link_formats([km, m])
>>> find_numbered("trip@2", unlinked), refuse_number("trip@2", unlinked).code
(None, 'PBIO_UNSTABLE_NUMBER')

A *key* is the hexadecimal ID of a format.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from morph import Key
from morph.history import History
from morph.twins import count_nullable
from morph.units import NO_UNITS, record_to_leaves
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal

LATEST = "latest"
OLDEST = "oldest"

MAX_SHOWN = 8
"""The most versions that an error lists as alternatives."""


def find_called(name: str, history: History) -> list[Version]:
    """List the versions that have a record name."""
    return [version for version in history.versions if name in (version.name, valid_text(version.name))]


def find_fixed(label: str, history: History) -> Version | None:
    """Return the version that `name@N` means if steps fix that number, and otherwise None."""
    return next((version for version in history.fixed_numbers if history.label(version) == label), None)


def find_numbered(label: str, history: History) -> Key | None:
    """Return a key of the version that `name@N` means if steps fix that number, and otherwise None.

    Of the version's formats it is the one at the position of that number, or else the one with the fewest nulls.
    """
    label = valid_text(label)
    version = next((one for one in history.fixed_numbers if valid_text(history.label(one)) == label), None)
    if version is None:
        return None
    by_position = find_listed(label, history)
    if by_position in version.keys:
        return by_position
    return min(version.keys, key=lambda other: count_nullable(history.graph.known(other)))


def find_along_own_steps(label: str, history: History) -> Key | None:
    """Return the key of the Nth version of a name, if all versions of that name lie on one chain of steps."""
    name, _, number = valid_text(label).rpartition("@")
    versions = [version for version in find_called(name, history) if version.base is None]
    by_number = {}
    for version in versions:
        older = history.find_family([version], directions=[False])
        by_number[str(sum(other in versions for other in older))] = version.key
    is_one_chain = by_number.keys() == {str(count + 1) for count in range(len(versions))}
    return by_number.get(number) if is_one_chain and history.has_roots(versions) else None


def find_listed(label: str, history: History) -> Key | None:
    """Return the key of the Nth type of a name. Only the order of a list that the user has given makes that a name."""
    positions = history.positions.items()
    return next((key for (name, number), key in positions if valid_text(f"{name}@{number}") == valid_text(label)), None)


def refuse_number(label: str, history: History) -> PbioError:
    """Return the error for a label that means no version: PBIO_UNSTABLE_NUMBER, or PBIO_UNKNOWN_FORMAT."""
    label = valid_text(label)
    labelled = {valid_text(history.label(version)): version for version in history.versions}
    if key := labelled[label].key if label in labelled else find_listed(label, history):
        reason = f"no history fixes the number of {label}, so other files may change what it means"
        return refusal("PBIO_UNSTABLE_NUMBER", reason, suggest_ids(key, history), versions=(label,))
    reason = f"no file and no store describes a format {label!r}"
    return PbioError("PBIO_UNKNOWN_FORMAT", reason, hint=_suggest_name(label, labelled))


def _suggest_name(label: str, labelled: Mapping[str, Version]) -> str:
    """Return the hint for an unknown label. It corrects only the name, since another number may have other units."""
    names = [version.name for version in labelled.values()]
    name, _, number = label.rpartition("@")
    if name in names and number.isdigit():
        return Remedies(
            "give that version as the result of evolve", Remedy("name a {formatStore} that has it"), by=", or "
        )
    if labelled and re.fullmatch(r"[v@]?\d{1,6}", label):
        shown = ", ".join(map(repr, list(labelled)[:MAX_SHOWN]))
        more = f" and {len(labelled) - MAX_SHOWN} more" if len(labelled) > MAX_SHOWN else ""
        return f"a version has a name and a number; the known versions are {shown}{more}"
    digits = re.search(r"\d+\s*$", label)
    same_number = [other for other in labelled if digits and other.endswith(f"@{digits[0].strip()}")]
    return did_you_mean(label, same_number if name else [*same_number, *names, LATEST, OLDEST]) or (
        Remedies(
            f'name a version, {LATEST} or {OLDEST}; describe the record type as JSON, {{"name": {{"field": "type"}}}}',
            Remedy("name a {formatStore}"),
            by="; or ",
        )
    )


def suggest_ids(key: Key, history: History) -> str:
    """Return the hint for a number that may already have moved, so that no single ID is sure to keep its meaning.

    It lists the ID `key` and then those of the other versions of its name, each with the units or fields that
    tell it apart.
    """
    named = history.version_of(key)
    others = [other for other in find_called(named.name, history) if other is not named and other.base is None]
    units = {version: set(NO_UNITS.stated_by(version.shape).wanted) for version in (named, *others)}
    fields = {version: set(record_to_leaves(history.graph.known(version.key))) for version in units}
    shared_units, shared_fields = set.intersection(*units.values()), set.intersection(*fields.values())

    def show(version: Version, version_key: Key) -> str:
        distinct = [f"{'.'.join(path)} in {unit}" for path, unit in sorted(units[version] - shared_units)[:2]]
        distinct = distinct or [f"with {'.'.join(path)}" for path in sorted(fields[version] - shared_fields)[:2]]
        return f"{version_key} ({', '.join([history.label(version), *distinct])})"

    choices = [show(named, key), *(show(other, other.key) for other in others[:MAX_SHOWN])]
    return f"name the type that you mean, or its ID: {', '.join(choices)}"


def show_versions(versions: Sequence[Version], history: History) -> str:
    """Spell some versions for people, each with the ID of one of its formats."""
    shown = sorted(versions, key=history.numbers.__getitem__)[:MAX_SHOWN]
    more = f" and {len(versions) - MAX_SHOWN} more" if len(versions) > MAX_SHOWN else ""
    return ", ".join(f"{history.label(version)} ({version.key})" for version in shown) + more
