"""Transforms between record types: E-code that fills a record of one type from a record of another, as a graph.

A format is a record type and a layout. An opaque string, the key, names a format; whether keys are format IDs does not
matter here. A transform names two formats and serves all formats of their record types (design.md decision 32),
whatever machines they are laid out for. It also serves their twins (`morph.twins`).

    >>> from ecode.types import INT32, Field, record
    >>> graph = TransformGraph()
    >>> graph.add_format("v1", record("load", [Field("average", INT32)]))
    >>> graph.add_format("v2", record("load", [Field("total", INT32), Field("cpus", INT32)]))
    >>> graph.add_transform(Transform("v2", "v1", "{ old.average = new.total / new.cpus; }"))
    >>> [hop.target for hop in graph.routes("v2")["v1"]]
    ['v1']
    >>> graph.program(graph.routes("v2")["v1"][0]).run({"new": {"total": 6, "cpus": 2}}).outputs
    {'old': {'average': 3}}
"""

from __future__ import annotations

import dataclasses
import math
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any, TypeAlias

import ecode
from ecode.support.remedies import recall_hint
from ecode.support.suggest import did_you_mean
from ecode.types import INT32, Field, Record, Struct, references, referring_to
from morph.analysis.slots import FOR_NULLABLE_TWINS, list_declared_empty
from morph.deprecation import warn
from morph.effects import Effects, Unwritten, can_trap, effect_at, parameter_type, programs_to_effects, unwritten_paths
from morph.errors import MorphError, Problem
from morph.in_place import in_place
from morph.policy import NOMINAL_SIZE, PAPER
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.writer import STEP_LIMITS, ProgramDraft
from morph.twins import count_nullable, to_nullable_twin, with_masks, without_nulls
from morph.units import Path, field_at

Key: TypeAlias = str
"""The name of a format, e.g. its ID in hexadecimal. Keys break ties, so use the same keys everywhere."""


FFS_NAMES = ("new", "old")
"""FFS's names for the arriving record and the record to fill, whichever is older."""

NAMES = (FFS_NAMES, ("from", "to"), ("input", "output"))
"""The names that a reader's own transform may use for the two records."""


BY_NAME = "// by name"
"""In place of a program: in both directions, each field takes its namesake."""

Upgrade: TypeAlias = tuple[tuple[str, str | None], ...]
"""Fields, with dots between nested names, and their expressions; None leaves a field unwritten."""


@dataclass(frozen=True, slots=True)
class Transform:
    """E-code that converts one format to another, not necessarily to an older one.

    Attributes:
        source, target: keys of the formats.
        ecode: the program. FFS's programs lack braces, which are added.
        is_own: whether it is the reader's own: it takes precedence over transforms that formats carry, and may use all
            of `NAMES`.
        upgrade: for fields of the source, the expressions that fill them on the way back from the target.
        is_derived: whether it is the inverse of a written transform, whose other attributes it has.
            `TransformGraph.program` makes its own program.
        lacking: for a derived transform, the fields of its source that earlier transforms of a route leave unwritten.
        meets_nulls: whether the records of a route have nulls that its source may have no place for, since they are of
            a twin of a type on the way.
    """

    source: Key
    target: Key
    ecode: str
    is_own: bool = False
    upgrade: Upgrade = ()
    is_derived: bool = False
    lacking: tuple[Path, ...] = ()
    meets_nulls: bool = False

    def __str__(self) -> str:
        return f"{self.source} -> {self.target}{' (derived)' * self.is_derived}"

    def invert(self) -> Transform:
        """The derived transform of a written one, and the other way round."""
        return Transform(self.target, self.source, self.ecode, self.is_own, self.upgrade, not self.is_derived)


Route: TypeAlias = tuple[Transform, ...]
"""Transforms in the order in which a record passes through them; empty for an unchanged record."""

WAYPOINT = "waypoint "
"""How the key of a type begins that only lies inside a `ComposedTransform`, and is no version."""


@dataclass(frozen=True, slots=True)
class ComposedTransform(Transform):
    """It has steps, there and back, in place of a program; `ecode` only tells it from others."""

    hops: Route = dataclasses.field(default=(), compare=False, repr=False)
    back: Route = dataclasses.field(default=(), compare=False, repr=False)
    waypoints: Mapping[Key, Record] = dataclasses.field(default_factory=dict, compare=False, repr=False)

    def invert(self) -> Transform:
        turned = replace(self, source=self.target, target=self.source, is_derived=not self.is_derived)
        return replace(turned, hops=self.back, back=self.hops)


def is_in_link(hop: Transform) -> bool:
    """Whether a transform is one of the steps of a `ComposedTransform`."""
    return hop.source.startswith(WAYPOINT) or hop.target.startswith(WAYPOINT)


def list_hops(transform: Transform) -> Route:
    return transform.hops if isinstance(transform, ComposedTransform) else (transform,)


@lru_cache(maxsize=1 << 12)
def record_to_meaning(record: Record) -> Record:
    """The part of a record type that all its formats share: without the order of fields, and without defaults, weights
    and other notes that do not change the meaning of a value.

    >>> from ecode.types import Field, Notes, record
    >>> a, b = Field("a", INT32), Field("b", INT32)
    >>> light = Field("b", INT32, Notes(weight=0.5))
    >>> record_to_meaning(record("r", [a, b])) == record_to_meaning(record("r", [light, a]))
    True
    """

    def meant(struct: Struct) -> Struct:
        fields = (
            replace(f, notes=replace(f.notes, default=None, weight=None, accuracy=None, hidden=False))
            for f in struct.fields
        )
        return Struct(struct.name, tuple(sorted(fields, key=lambda f: f.name)))

    top, *inner = map(meant, record.structs)
    return Record((top, *sorted(inner, key=lambda struct: struct.name)))


def record_to_version(record: Record) -> Record:
    """The part of a record type that it shares with its twins, which differ in how they store nulls.

    Inner structures get numbers for names, since `evolve` may have renamed them in one twin.
    """
    meaning = record_to_meaning(without_nulls(record))
    names, structs = {meaning.name: meaning.name}, [meaning.structs[0]]
    for struct in structs:  # grows while it is walked
        for name in (name for field in struct.fields for name in references(field.type)):
            if name not in names:
                names[name] = f"{meaning.name} {len(names)}"
                structs.append(meaning.struct(name))

    def rename(field: Field) -> Field:
        inner = next(references(field.type), None)
        return field if inner is None else replace(field, type=referring_to(field.type, names[inner]))

    return Record(tuple(Struct(names[struct.name], tuple(map(rename, struct.fields))) for struct in structs))


@lru_cache(maxsize=1 << 9)
def compile_transform(text: str, new: Record, old: Record, *, is_own: bool = False) -> ecode.Program:
    """The checked program of a transform from `new` to `old`.

    A transform returns nothing; a `return expression;`, which FFS requires, is accepted and ignored (spec/e-code.md
    1.2).

    Args:
        is_own: whether it is the reader's, which may use any of `NAMES`; transforms of formats use FFS's. The reader's
            transform may treat a pointer to a number as the number, since readers do not know how senders write nulls.

    Raises MORPH_BAD_TRANSFORM with all mistakes, and the original error as its cause.
    """
    text = _add_braces(text)
    if text.startswith(FOR_NULLABLE_TWINS):
        new, old = to_nullable_twin(new), to_nullable_twin(old)
    first: tuple[ecode.EcodeError, tuple[str, str]] | None = None
    for source, target in _likely(text) if is_own else (FFS_NAMES,):
        for record in dict.fromkeys((new, with_masks(new), in_place(new)) if is_own else (new,)):
            try:
                return _compile(text, (source, record), (target, old))
            except ecode.EcodeError as error:
                first = first or (error, (source, target))
    assert first is not None
    cause, (source, target) = first
    raise MorphError(
        "MORPH_BAD_TRANSFORM",
        f"the transform does not compile: {cause.summary}",
        f"the transform from {new.name} to {old.name}",
        _explain_direction(text, source, new, target, old)
        or recall_hint(cause)
        or f"`{source}` is the record that arrives, `{target}` the record to fill",
    ) from cause


def _add_braces(text: str) -> str:
    return text if text.lstrip().startswith(("{", "#", "//", "/*")) else f"{{{text}\n}}"


@lru_cache(maxsize=1 << 9)
def _mend_program(program: ecode.Program, upgrade: Upgrade, *, is_own: bool) -> ecode.Program:
    from morph.stored_steps.inner_units import convert_again, convert_inner_units
    from morph.stored_steps.misread_units import list_misread, mend_elements
    from morph.stored_steps.padding import pad_with_nulls
    from morph.stored_steps.shared_counts import mend_written

    given_up = [tuple(name.split(".")) for name, text in upgrade if text is None]
    new, old = parameter_type(program, ecode.Mode.IN), parameter_type(program, ecode.Mode.OUT)
    with suppress(MorphError):  # the analysis of its effects reports it
        if (text := mend_written(program, given_up)) != program.source:
            program = compile_transform(text, new, old, is_own=is_own)
    if (text := mend_elements(program.source, new, old)) != program.source:
        program = compile_transform(text, new, old, is_own=is_own)
    with suppress(MorphError, NotExpressibleError):  # it is written by hand
        if (text := convert_again(program, dict(list_misread(program)))) != program.source:
            program = compile_transform(text, new, old, is_own=is_own)
    with suppress(MorphError, NotExpressibleError):  # `evolve` has doubted it
        if (text := convert_inner_units(program)) != program.source:
            program = compile_transform(text, new, old, is_own=is_own)
    return pad_with_nulls(program)


@lru_cache(maxsize=1 << 9)
def _invert(
    written: ecode.Program,
    stored: ecode.Program,
    source: Record,
    target: Record,
    upgrade: Upgrade,
    lacking: tuple[Path, ...],
) -> ecode.Program:
    """A stream has a new graph whenever a format appears, and needs the same inverses again."""
    from morph.shortform.inverse import invert_transform
    from morph.stored_steps.padding import pad_with_nulls
    from morph.stored_steps.read_upgrades import mend_upgrade

    entries, target = mend_upgrade(written, stored, dict(complete_upgrade(written, upgrade)), target)
    return pad_with_nulls(invert_transform(written, source, target, entries, lacking))


@lru_cache(maxsize=1 << 9)
def _list_added(written: ecode.Program, upgrade: Upgrade) -> frozenset[Path]:
    from morph.stored_steps.read_upgrades import list_added

    return frozenset(list_added(written, dict(complete_upgrade(written, upgrade))))


def _write_by_name(new: Record, old: Record) -> str:
    draft = ProgramDraft(new, old, {})
    return (ProgramDraft(new, old, dict.fromkeys(draft.reshaped)) if draft.reshaped else draft).render()


@lru_cache(maxsize=1 << 10)
def _compile(text: str, source: tuple[str, Record], target: tuple[str, Record]) -> ecode.Program:
    """The program that fills one named record from another. Raises the EcodeError of one that returns nothing."""
    params = [ecode.Param(*source), ecode.Param(*target, ecode.Mode.OUT)]
    try:
        return ecode.compile(text, params, None, limits=STEP_LIMITS)
    except ecode.EcodeError:
        with suppress(ecode.EcodeError):
            return ecode.compile(text, params, INT32, limits=STEP_LIMITS)
        raise


def _explain_direction(text: str, source: str, new: Record, target: str, old: Record) -> str:
    """The hint for a program that compiles only the other way round; else empty."""
    rule = f"a transform fills `{target}` from `{source}`, the record that arrives"
    with suppress(ecode.EcodeError):
        _compile(text, (target, old), (source, new))
        return f"{rule}; this program does the opposite, so swap the sides of its assignments"
    with suppress(ecode.EcodeError):
        _compile(text, (source, old), (target, new))
        return f"{rule}; this program fits the two types in the other order, so swap them, or its fields"
    return ""


def _likely(text: str) -> list[tuple[str, str]]:
    """The pairs of names, the pair that a program seems to use first."""
    words = Counter(re.findall(r"(?<![\w.>])[a-z]+(?=\s*(?:[.\[=]|->))", text))
    return sorted(NAMES, key=lambda pair: -sum(words[name] for name in pair))


def nominal_cost(program: ecode.Program) -> float:
    """The most operations of a transform for a record whose arrays have `NOMINAL_SIZE` elements; inf if unbounded.

    >>> from ecode.types import INT32, Field, record
    >>> a = record("r", [Field("a", INT32)])
    >>> loop = compile_transform("{ int i; for (i = 0; i < new.a; i++) old.a += i; }", a, a)
    >>> simple = compile_transform("{ old.a = new.a; }", a, a)
    >>> nominal_cost(loop) > 100 * nominal_cost(simple)
    True
    """
    analysis = program.analysis
    sizes = {name: NOMINAL_SIZE for names in analysis.cost.terms for name in names}
    return analysis.cost.at(sizes) if analysis.is_bounded else math.inf


class TransformGraph:
    """Record types and the transforms between them; chains, branches and cycles are allowed.

    Formats of one record type are one node. `problems` collects what is wrong with formats and transforms; a problem
    affects nothing else.

    Attributes:
        shows_versions: whether messages call formats by their versions, because keys mean nothing to people.
        revision: changes whenever a format or a transform is added.
    """

    def __init__(self, records: Mapping[Key, Record] | None = None, transforms: Collection[Transform] = ()) -> None:
        self.shows_versions, self.revision = False, 0
        self._records: dict[Key, Record | None] = {}
        self._types: dict[Record, Key] = {}
        """For each record type, its first described format."""
        self._firsts: dict[Key, Key] = {}
        """For each described format, the first one of its record type."""
        self._transforms: dict[tuple[Key, Key, bool], Transform] = {}
        self._from: dict[Key, list[Transform]] = {}
        """Transforms by their source format."""
        self._inverses: dict[Key, list[Transform]] = {}
        """Derived transforms by their source format."""
        self._formats: dict[Key, list[Key]] = {}
        """All formats of a record type, by its first format."""
        self._twins: dict[Record, list[Key]] = {}
        """The first formats of record types, by what twins share."""
        self._twins_by_type: dict[Key, list[Key]] = {}
        """The same lists, by each of their formats."""
        self.bases: dict[Key, Key] = {}
        """For the formats of extensions, the format that each extends."""
        self._waypoints: dict[Key, Record] = {}
        self._reported: list[Problem] = []
        self._programs: dict[Transform, ecode.Program | MorphError] = {}
        for key, record in (records or {}).items():
            self.add_format(key, record)
        for transform in transforms:
            self.add_transform(transform)

    @property
    def graph(self) -> Any:
        """A copy as a `networkx.DiGraph`, with a `record` at each node and a `transform` at each edge."""
        import networkx as nx

        warn("TransformGraph.graph", "TransformGraph.records and TransformGraph.transforms")
        made = nx.DiGraph()
        made.add_nodes_from((key, {"record": self.record(key)}) for key in self.keys)
        made.add_edges_from((one.source, one.target, {"transform": one}) for one in self.transforms)
        return made

    def add_format(self, key: Key, record: Record) -> None:
        """Describe the format of a key. Raises MORPH_FORMAT_CONFLICT if the key already belongs to another record
        type."""
        if self.record(key) not in (None, record):
            raise MorphError(
                "MORPH_FORMAT_CONFLICT",
                "the key names two different record types",
                key,
                hint="give each record type a key of its own, such as its format ID",
            )
        if self.record(key) is None:
            self._records[key] = record
            self.revision += 1
            first = self._firsts[key] = self._types.setdefault(record_to_meaning(record), key)
            self._formats.setdefault(first, []).append(key)
            if first == key:
                twins = self._twins_by_type[key] = self._twins.setdefault(record_to_version(record), [])
                twins.append(key)

    def add_transform(self, transform: Transform) -> None:
        """Add a transform; its formats may be described later or never.

        Of two different transforms between the same formats, the first counts and the second is a problem; a reader's
        own counts before all others.
        """
        for key in (transform.source, transform.target):
            self._records.setdefault(key, None)
        known = self._transforms.setdefault((transform.source, transform.target, transform.is_own), transform)
        if known is transform:
            self._waypoints |= transform.waypoints if isinstance(transform, ComposedTransform) else {}
            self.revision += 1
            self._from.setdefault(transform.source, []).append(transform)
            self._inverses.setdefault(transform.target, []).append(transform.invert())
        elif known.ecode != transform.ecode:
            reason = "a second transform between these formats has different E-code and is not used"
            self.report(Problem("MORPH_TRANSFORMS_DISAGREE", reason, str(transform)))

    def report(self, problem: Problem) -> None:
        """Add a problem: every answer that involves its format or transform then lists it."""
        self._reported.append(problem)

    def record(self, key: Key) -> Record | None:
        """The record type of a format; None if its description is missing."""
        return self._records.get(key) or self._waypoints.get(key)

    def known(self, key: Key) -> Record:
        """The record type of a format. Raises MORPH_UNKNOWN_FORMAT."""
        record = self.record(key)
        if record is None:
            hint = did_you_mean(key, self.records)
            raise MorphError("MORPH_UNKNOWN_FORMAT", f"unknown format {key!r}", hint=hint)
        return record

    def type_of(self, key: Key) -> Key:
        """The format that represents a format's record type: the first described one; itself if none is described."""
        return self._firsts.get(key, key)

    def find_type(self, record: Record) -> Key | None:
        """The format that represents a record type; None if no format has it."""
        return self._types.get(record_to_meaning(record))

    def twins_of(self, key: Key) -> tuple[Key, ...]:
        """The record types that are one version with that of a format, itself included, in the order of adding.

        If transforms lead from one twin to another, their authors have made them versions of their own.
        """
        twins = self._twins_by_type.get(self.type_of(key), [])
        if len(twins) < 2 or any(other != twin and other in twins for twin in twins for other in self._older(twin)):
            return (self.type_of(key),)
        return tuple(twins)

    def _older(self, key: Key) -> list[Key]:
        """A record type and those that written transforms lead to from it, directly or in turn."""
        types = [key]
        for type_ in types:  # grows while it is walked
            targets = dict.fromkeys(self.type_of(transform.target) for transform in self.transforms_from(type_))
            types += [target for target in targets if target not in types]
        return types

    def version_of(self, key: Key) -> Key:
        """The format that represents a format's record type and its twins."""
        return self.twins_of(key)[0]

    def find_version(self, record: Record) -> Key | None:
        """The format that represents a record type and its twins; None if no format has one of them."""
        if (key := self.find_type(record)) is not None:
            return self.version_of(key)
        versions = set(map(self.version_of, self._twins.get(record_to_version(record), ())))
        return versions.pop() if len(versions) == 1 else None

    def formats_of(self, key: Key) -> tuple[Key, ...]:
        """All formats of a format's record type, in the order of adding."""
        return tuple(self._formats.get(self.type_of(key), (key,)))

    @property
    def keys(self) -> tuple[Key, ...]:
        """All formats, with and without a description, in the order of adding."""
        return tuple(self._records)

    @property
    def records(self) -> dict[Key, Record]:
        """The formats that are described, in the order of adding."""
        return {key: record for key, record in self._records.items() if record is not None}

    @property
    def transforms(self) -> tuple[Transform, ...]:
        """All transforms, grouped by source format, in the order of adding."""
        return tuple(transform for key in self._records for transform in self.transforms_of(key))

    @property
    def has_transforms(self) -> bool:
        return bool(self._transforms)

    def transforms_of(self, key: Key) -> tuple[Transform, ...]:
        """The transforms whose source is exactly this format, in the order of adding."""
        return tuple(self._from.get(key, ()))

    def transforms_from(self, key: Key) -> tuple[Transform, ...]:
        """The transforms that records of a format may go through: those of all formats of its record type."""
        return tuple(transform for one in self.formats_of(key) for transform in self.transforms_of(one))

    def inverses_from(self, key: Key) -> tuple[Transform, ...]:
        """The derived transforms that records of a format may go through: one for each transform to its record type."""
        return tuple(inverse for format_ in self.formats_of(key) for inverse in self._inverses.get(format_, ()))

    @property
    def problems(self) -> tuple[Problem, ...]:
        """Reported problems, missing descriptions, and the wrong programs among those compiled so far."""
        wrong = (
            Problem(failure.code, failure.reason, str(transform))
            for transform, failure in self._programs.items()
            if isinstance(failure, MorphError) and not (transform.is_derived or transform.meets_nulls)
        )
        return (*self._reported, *self._missing_bodies(self._records), *self._odd(self.transforms), *wrong)

    def problems_from(self, routes: Mapping[Key, Route]) -> tuple[Problem, ...]:
        """The problems along the routes: reported ones, and missing descriptions next to a route."""
        return (*find_damage(self, routes), *self._odd(_list_carried(self, routes)))

    def _missing_bodies(self, keys: Collection[Key]) -> Iterator[Problem]:
        for key in keys:
            if self.record(key) is None:
                sources = ", ".join(sorted(one.source for one in self.transforms if one.target == key))
                reason = "its description is missing" + (f"; transforms lead to it from {sources}" if sources else "")
                yield Problem("MORPH_MISSING_BODY", reason, key)

    def _odd(self, transforms: Collection[Transform]) -> Iterator[Problem]:
        """Transforms that are useless, or that other formats of their record type carry with different E-code."""
        for transform in dict.fromkeys(transforms):
            if self.is_loop(transform):
                yield Problem("MORPH_BAD_TRANSFORM", "the transform leads from a record type to itself", str(transform))
                continue
            others = sorted(str(one) for one in self._like(transform) if one.ecode != transform.ecode)
            if others:
                reason = f"formats of the same record types carry different E-code: {', '.join(others)}"
                yield Problem("MORPH_TRANSFORMS_DISAGREE", reason, str(transform))

    def is_loop(self, transform: Transform) -> bool:
        """Whether a transform leads from a record type to itself; only a `History` follows it."""
        return self.type_of(transform.source) == self.type_of(transform.target)

    def _like(self, transform: Transform) -> Iterator[Transform]:
        """The transforms between the same record types, including those between other formats."""
        target = self.type_of(transform.target)
        for other in () if transform.is_own else self.transforms_from(transform.source):
            if not other.is_own and self.type_of(other.target) == target:
                yield other

    def routes(
        self, source: Key, max_hops: int = PAPER.max_hops, without: Collection[Transform] = ()
    ) -> dict[Key, Route]:
        """The route to every described record type that a format can reach, itself included: F_t of the paper. The
        key of a type is the format that the last transform names.

        The route has the fewest hops, and the first keys among equals; it uses no transform in `without`. Of several
        transforms between two record types, a reader's own comes first, then the one that the format itself carries.
        """
        routes: dict[Key, Route] = {source: ()}
        starts = [source]
        met = {self.version_of(source)}
        # The keys are in the order of their routes, so the first route found is the first in order.
        for key in starts:  # grows while it is walked
            best: dict[Key, Transform] = {}
            for transform in self._leaving(key, routes[key]) if len(routes[key]) < max_hops else ():
                if self.record(transform.target) is not None and transform not in without:
                    best.setdefault(self.version_of(transform.target), transform)
            for type_, transform in sorted(best.items(), key=lambda pair: pair[1].target):
                if type_ not in met:
                    met.add(type_)
                    routes[transform.target] = (*routes[key], transform)
                    starts.append(transform.target)
        return routes

    def _leaving(self, key: Key, route: Route) -> list[Transform]:
        """The transforms that may continue a route, the best first; those of its own type come before its twins'."""
        has_nulls = any(hop.meets_nulls for hop in route)
        ranked = []
        for twin in self.twins_of(key):
            is_borrowed = twin != self.type_of(key)
            meets_nulls = has_nulls or (is_borrowed and count_nullable(self.known(key)) > 0)
            for hop in self.transforms_from(twin):
                rank = hop.is_derived, not hop.is_own, is_borrowed, hop.source != key, hop.target, hop.source
                ranked.append((rank, replace(hop, meets_nulls=True) if meets_nulls else hop))
        return [hop for _, hop in sorted(ranked, key=lambda pair: pair[0])]

    def program(self, transform: Transform) -> ecode.Program:
        """The checked program of a transform, compiled once.

        Raises MORPH_UNKNOWN_FORMAT, MORPH_BAD_TRANSFORM.
        """
        if transform not in self._programs:
            new, old = self.known(transform.source), self.known(transform.target)
            try:
                self._programs[transform] = self._compile(transform, new, old)
            except MorphError as error:
                self._programs[transform] = error
        program = self._programs[transform]
        if isinstance(program, MorphError):
            raise program
        return program

    def _compile(self, transform: Transform, new: Record, old: Record) -> ecode.Program:
        if transform.ecode == BY_NAME:
            return compile_transform(_write_by_name(new, old), new, old)
        if transform.is_derived:
            written = transform.invert()
            stored = find_stored_program(self, written)
            return _invert(self.program(written), stored, new, old, transform.upgrade, transform.lacking)
        stored = compile_transform(transform.ecode, new, old, is_own=transform.is_own)
        return _mend_program(stored, transform.upgrade, is_own=transform.is_own)

    def settle(self, route: Route) -> Route:
        """A route with derived transforms as it may run: they make nothing of fields that earlier ones leave unwritten,
        which would read as zero. Empty if a written transform computes with such fields after a derived one.

        Raises what `effects` raises.
        """
        hops = route[:1]
        for hop in route[1:]:
            lacking = unwritten_paths(self.effects(hops), self.known(hop.source))
            if lacking and not hop.is_derived and any(earlier.is_derived for earlier in hops):
                after, own = self.effects((*hops, hop)), self.effects((hop,))
                leaves = own.keys() - {path[:-1] for path in own}
                computed = (own[path].sources for path in leaves if not isinstance(after[path], Unwritten))
                if any(source[: len(path)] == path for sources in computed for source in sources for path in lacking):
                    return ()
            hops += (replace(hop, lacking=lacking) if hop.is_derived else hop,)
        return hops

    def effects(self, route: Route) -> Effects:
        """What a route does to each field of its last format, in terms of the fields of its first; nothing for an empty
        route.

        Raises MORPH_UNKNOWN_FORMAT, MORPH_BAD_TRANSFORM, MORPH_TOO_COMPLEX.
        """
        return programs_to_effects([self.program(hop) for step in route for hop in list_hops(step)]) if route else {}

    def can_trap(self, route: Route, paths: Iterable[Path]) -> bool:
        """Whether a route may end in a trap while it fills some fields of its last format. Raises what `effects`
        raises."""
        return can_trap([self.program(hop) for hop in route], paths)


def find_damage(graph: TransformGraph, keys: Collection[Key]) -> tuple[Problem, ...]:
    """Return the reported problems of some formats and of their steps, and the missing descriptions next to them."""
    steps = _list_carried(graph, keys)
    places = {*keys, *map(str, steps)}
    reported = (problem for problem in graph._reported if problem.at in places)
    return (*reported, *graph._missing_bodies(sorted({step.target for step in steps})))


def _list_carried(graph: TransformGraph, keys: Collection[Key]) -> list[Transform]:
    """List the steps that each format carries itself; if it carries none, those of its record type."""
    carried = (step for key in keys for step in graph.transforms_of(key) or graph.transforms_from(key))
    written = (step for step in carried if not isinstance(step, ComposedTransform))
    return sorted(written, key=lambda step: (step.source, step.target, not step.is_own))


def find_stored_program(graph: TransformGraph, step: Transform) -> ecode.Program:
    """The program of a written step as its text has it, without what readers mend in it."""
    program = graph.program(step)
    if step.ecode == BY_NAME or program.source == _add_braces(step.ecode):
        return program
    return compile_transform(step.ecode, graph.known(step.source), graph.known(step.target), is_own=step.is_own)


def needs_added_inverse(graph: TransformGraph, route: Route, path: Path) -> bool:
    """Return True if a field at the end of a route gets its value through an inverse that readers add to a step.

    Raises what `TransformGraph.effects` raises.
    """
    hops = tuple(hop for step in route for hop in list_hops(step))
    for number, hop in enumerate(hops):
        if hop.is_derived and hop.ecode != BY_NAME and (added := _list_added(graph.program(hop.invert()), hop.upgrade)):
            later = hops[number + 1 :]
            if not added.isdisjoint(effect_at(graph.effects(later), path).sources if later else {path}):
                return True
    return False


def complete_upgrade(program: ecode.Program, upgrade: Upgrade) -> Upgrade:
    """An array that a written program leaves empty has no inverse, unless its upgrade gives one."""
    new = parameter_type(program, ecode.Mode.IN)
    emptied = (".".join(path) for path in list_declared_empty(program.source) if field_at(new, path))
    return (*upgrade, *((name, None) for name in emptied if name not in dict(upgrade)))


def add_extension(graph: TransformGraph, key: Key, base: Key) -> None:
    """Link two described formats, of which the first only adds fields to the second, or widens them.

    Raises MORPH_TOO_COMPLEX.
    """
    if all(step.target != base or step.is_own for step in graph.transforms_of(key)):
        graph.add_transform(copy_by_name(graph, key, base))
    graph.bases[key] = base


def copy_by_name(graph: TransformGraph, source: Key, target: Key, copied: Record | None = None) -> Transform:
    """The step that nobody has declared: each field takes its namesake. Raises MORPH_TOO_COMPLEX.

    Args:
        copied: the source's type without the fields that the step leaves out; by default it leaves none out.
    """
    return Transform(source, target, _write_by_name(copied or graph.known(source), graph.known(target)))


def find_priors(graph: TransformGraph, keys: Iterable[Key]) -> list[Key]:
    """Some formats, and those that their own transforms name, directly or in turn."""
    priors = list(met := dict.fromkeys(keys))
    for key in priors:  # grows while it is walked
        older = {hop.target: None for hop in graph.transforms_of(key) if hop.target not in met}
        met |= older
        priors += older
    return priors
