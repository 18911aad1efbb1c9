"""The versions that `latest`, `oldest`, `sensor` and `sensor@2` mean in a history."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping, Sequence
from itertools import combinations

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from morph import Key
from morph.history import History
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.twins import count_nullable
from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import FIELD_NOTES
from pbio_spark.formats import Format
from pbio_spark.formats.body.opt_info import NOTES
from pbio_spark.formats.history import base_id
from pbio_spark.formats.merge import extends
from pbio_spark.versioning.implied import carries_implied_step
from pbio_spark.versioning.schema_names import drop_aliases

LATEST, OLDEST = "latest", "oldest"

SHOWN = 8
"""The most versions that an error lists."""


def is_end(type_: object) -> bool:
    return isinstance(type_, str) and type_.lower() in (LATEST, OLDEST)


def find_end(word: str, stored: History, linked: History, read: Collection[Key]) -> Version:
    """The latest or the oldest relative of some formats: by stored steps, or else with those that the reader has added,
    or else by their fields.

    Raises PBIO_SEVERAL_FORMATS, PBIO_NO_SCHEMA.
    """

    def list_ends(history: History) -> list[Version]:
        versions = [version for version in history.versions if not keys or not keys.isdisjoint(version.keys)]
        return history.find_ends(versions, is_latest=word == LATEST)

    keys = set(read)
    stored_ends, ends = list_ends(stored), list_ends(linked)
    if len(stored_ends) == 1 and (stored_ends[0] in stored.chained or len(ends) > 1):
        return stored_ends[0]
    if not ends:
        reason = f"no file and no store describes a format, so there is no {word} version"
        raise PbioError("PBIO_NO_SCHEMA", reason, hint="check the path, or give the record type as JSON")
    if len(ends) > 1:
        ends = _order_by_extension(ends, linked, is_latest=word == LATEST)
    if len(ends) > 1:
        ends = drop_aliases(ends, is_latest=word == LATEST)
    if len(ends) > 1:
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"the transforms do not say which version is the {word}; it may be " + show_versions(ends, linked),
            hint=Remedies(
                Remedy("name one of them with {readerFormat}"),
                Remedies(
                    "link them with pbio.evolve(old, new, changes={...})", Remedy("the option {transforms}"), by=" or "
                ),
                by=", or ",
            ),
        )
    return ends[0]


def _order_by_extension(ends: list[Version], history: History, *, is_latest: bool) -> list[Version]:
    """The ends that remain if a type comes after those that it extends. All remain if steps branch, or if a type fits
    two meanings."""
    binder, linked = Binder(history, ReaderSpec()), [end for end in ends if end in history.linked]
    joined = {end: binder.find_joined(end.key) for end in ends if end not in linked}
    has_two_units = any(NO_UNITS.stated_by(a.shape).conflict(b.shape) for a, b in combinations(joined, 2))
    if binder.conflicts or len({end.stem for end in linked}) > 1 or (has_two_units and not linked):
        return ends

    def reaches(version: Version, other: Version) -> bool:
        own, theirs = history.graph.known(version.key), history.graph.known(other.key)
        return extends(own, theirs) if is_latest else extends(theirs, own)

    def is_inside(end: Version) -> bool:
        """Whether an unlinked type belongs to a version before the end of the steps."""
        routes = history.find_routes(linked[0].stem.key)
        if reaches(end, linked[0].stem) and history.meanings.seems_same(routes.get(joined[end], ())):
            return False
        return any(reaches(end, version) or reaches(version, end) for version in routes)

    def rank(version: Version) -> tuple[object, ...]:
        """Types that extend each other are one version, of which one says the most."""
        return version in linked, len(NO_UNITS.stated_by(version.shape).wanted), version.key

    def passes(version: Version, other: Version) -> bool:
        return reaches(version, other) and (not reaches(other, version) or rank(version) > rank(other))

    outer = [end for end in ends if not (linked and end in joined and is_inside(end))]
    return [end for end in outer if not any(passes(other, end) for other in outer)] or ends


def find_called(name: str, history: History) -> list[Version]:
    return [version for version in history.versions if name in (version.name, valid_text(version.name))]


def find_numbered(label: str, history: History, formats: Collection[Format] = ()) -> tuple[Key, Doubt | None]:
    """A format of a labelled version, and a doubt if the label may have meant another.

    Args:
        formats: those of the history. They may show that no release up to 1.1.0 has numbered it.

    Raises PBIO_UNKNOWN_FORMAT.
    """
    labelled = {valid_text(history.label(version)): version for version in history.versions}
    positions = {valid_text(f"{name}@{number}"): key for (name, number), key in history.positions.items()}
    label = valid_text(label)
    version, before = labelled.get(label), positions.get(label)
    if version is not None and version in history.fixed_numbers:
        if before in version.keys:
            return before, None
        key = min(version.keys, key=lambda twin: count_nullable(history.graph.known(twin)))
        if before is None or history.graph.type_of(before) in map(history.graph.type_of, version.keys):
            return key, None
        if any(map(_is_beyond_1_1, formats)):
            return key, None
        earlier = history.labels[before]
        reason = f"for these files, releases up to 1.1.0 meant by {label} the version that is now {earlier}"
        hint = f"to read as they did, name the ID {before}; to mean today's {label}, name the ID {key}"
        labels = label, earlier
        return key, Doubt(DoubtKind.RENUMBERED_SINCE_1_1, reason, hint, versions=labels)
    if unfixed := before or (version and version.key):
        reason = f"no history fixes the number of {label}, so other files may change what it means"
        hint = suggest_ids(unfixed, history)
        return unfixed, Doubt(DoubtKind.UNFIXED_NUMBER, reason, hint, versions=(label,))
    reason = f"no file and no store describes a format {label!r}"
    raise PbioError("PBIO_UNKNOWN_FORMAT", reason, hint=_suggest_name(label, labelled))


def _suggest_name(label: str, labelled: Mapping[str, Version]) -> str:
    """Only the spelling of a name is corrected, since another number may have other units."""
    names = [version.name for version in labelled.values()]
    name, _, number = label.rpartition("@")
    if name in names and number.isdigit():
        return Remedies(
            "give that version as the result of evolve", Remedy("name a {formatStore} that has it"), by=", or "
        )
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
    """The hint for a number that may already have moved, so that no single ID is sure to keep its meaning.

    It lists one ID and then those of the other versions of its name, each with the units that differ.
    """
    named = history.version_of(key)
    others = [other for other in find_called(named.name, history) if other is not named and other.base is None]
    units = {version: set(NO_UNITS.stated_by(version.shape).wanted) for version in (named, *others)}
    shared = set.intersection(*units.values())

    def show(version: Version, version_key: Key) -> str:
        distinct = [f"{'.'.join(path)} in {unit}" for path, unit in sorted(units[version] - shared)[:2]]
        return f"{version_key} ({', '.join([history.label(version), *distinct])})"

    choices = [show(named, key), *(show(other, other.key) for other in others[:SHOWN])]
    return f"name the type that you mean, or its ID: {', '.join(choices)}"


def _is_beyond_1_1(form: Format) -> bool:
    """Whether releases up to 1.1.0 refuse a format, or cannot have written it."""
    notes = (json.loads(block.data) for block in form.structs[0].opt_info if block.type == NOTES)
    has_later_notes = any(FIELD_NOTES.version_of(each) > 1 for each in notes)
    return has_later_notes or carries_implied_step(form) or base_id(form) is not None


def show_versions(versions: Sequence[Version], history: History) -> str:
    """Versions for people, each with the ID of one format."""
    shown = sorted(versions, key=history.numbers.__getitem__)[:SHOWN]
    more = f" and {len(versions) - SHOWN} more" if len(versions) > SHOWN else ""
    return ", ".join(f"{history.label(version)} ({version.key})" for version in shown) + more
