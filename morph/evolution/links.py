"""`link_types` makes steps between record types from the entries of `transforms` that have no `from` and `to`.

Such an entry holds *rules*, such as `a = b`: an old field, and an expression over newer ones. It does not say which
types have these fields, and the types between two files may be missing. So the steps run over *intermediate schemas*,
which no file needs to have. (The package calls their keys waypoints.) For the types of one name:

1. Each type gets a first schema: its own fields, and the fields of the other types that no rule mentions.
2. For each two types, `_search` finds the steps between their schemas. It goes backwards from the fields that only the
   second has, through the rules that fill them, until it meets rules whose inputs are there. Those that are furthest
   from the end make the next step. A rule that can be inverted may also be taken upwards.
3. A type is the newer one if rules lead down from it. Of types that no rule orders, the one with more fields is.
4. Each two families of versions, which stored steps do not connect, get one link, between their most similar types.
   If the rules explain more between the last type of one and the first of the other, it is between these. A link
   copies by name into the first schema, takes the steps, and copies by name out of the last.

Each pair has its own link, so that no field is lost or rounded in a third type. Links share their steps, so the number
of programs grows with the types, not with their pairs. Only for a field that a link leaves empty does planning try the
declared steps of a third family.

Here one file has the field `c` and another `a`. The link leads through a schema with `b`, and `x = y` fits no type:

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import TransformGraph
>>> history = History(TransformGraph({name: record("r", [Field(name, INT32)]) for name in "ca"}))
>>> entries = tuple(((change,), ()) for change in [("a", "b"), ("b", "c / 2"), ("x", "y")])
>>> (link,), unused, *_ = link_types(history, entries, frozenset("r"))
>>> print(link, [" ".join(hop.ecode.split()) for hop in link.hops[1:-1]], unused)
c -> a ['{ old.b = new.c / 2; }', '{ old.a = new.b; }'] ['x']
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, lru_cache
from hashlib import sha256
from itertools import combinations, permutations, product
from typing import NamedTuple

from ecode.support.remedies import recall_hint
from ecode.types import Basic, Field, Kind, Record, Struct, references
from morph.analysis.slots import list_fields, list_prefixes
from morph.comparison.convertible import shape
from morph.errors import MorphError
from morph.evolution.complete import StepWarning, complete_transform
from morph.evolution.entries import Entry, EntryRule, infer_fields, move_fields, parse_rules
from morph.evolution.waypoints import STRUCTURE, Fields, fields_to_record, record_to_bare_fields
from morph.history import History
from morph.shortform.writer import ProgramDraft, Take
from morph.suspects.find import Concern, Suspect, check_step
from morph.transforms import BY_NAME, WAYPOINT, ComposedTransform, Key, Route, Transform
from morph.twins import count_nullable
from morph.units import Path, record_to_leaves, units_differ


class Links(NamedTuple):
    """The result of `link_types`.

    Attributes:
        unused: the fields whose rules fit none of the types.
        findings: the likely mistakes in the steps, each with its written step.
    """

    transforms: list[Transform]
    unused: list[str]
    findings: list[tuple[Transform, StepWarning | Suspect]]


@dataclass(frozen=True, eq=False)
class _Schema:
    """An intermediate schema. Unlike `fields`, its `paths` include the hidden counts of arrays."""

    key: Key
    record: Record
    fields: Fields
    paths: frozenset[Path]


class _Step(NamedTuple):
    """Some rules fill the schema `old` from `new`. With `is_up`, records take this step from `old` to `new`."""

    new: _Schema
    old: _Schema
    rules: tuple[EntryRule, ...]
    is_up: bool


class _RuleUse(NamedTuple):
    """One direction of a rule: as it is written, or inverted. With `is_up` it leads to newer fields."""

    rule: EntryRule
    reads: tuple[Path, ...]
    fills: tuple[Path, ...]
    is_up: bool


class _UseRank(NamedTuple):
    """The uses of rules with the greatest rank make the next step.

    Attributes:
        reads_values: a null or a constant fills only what no value can.
        distance: the number of steps that must follow it. Of `a = b` and `b = c`, the second comes first.
        is_written: a rule as it is written comes before an inverted one.
        lateness: the more types have a rule's old field, the later it was changed. The way down undoes the latest
            change first, and the way up repeats the earliest first.
    """

    reads_values: bool
    distance: int
    is_written: bool
    lateness: int


@lru_cache(maxsize=8)
def link_types(
    history: History, entries: tuple[Entry, ...], names: frozenset[str], scopes: tuple[str, ...] = ()
) -> Links:
    """Link the types of a history that share one of some record names. Versions keep the steps that they have.

    Args:
        scopes: for each entry, the only record name to which it applies, or "". An entry with one may fit no type.

    Raises MORPH_BAD_CHANGES for the text of an entry, and MORPH_BAD_TRANSFORM for a step that it gives.
    """
    graph = history.graph
    keys = [max(version.keys, key=lambda key: count_nullable(graph.known(key))) for version in history.versions]
    rules = list(parse_rules(entries, list(map(graph.known, keys))))
    transforms: list[Transform] = []
    fitting: set[EntryRule] = set()
    findings: list[tuple[Transform, StepWarning | Suspect]] = []
    scopes = scopes or ("",) * len(entries)
    # Caches compare links by this text, so it has all that decides their steps.
    identity = f"// {_digest((entries, scopes, keys))}"
    for name in sorted(names):
        own = [rule for rule in rules if scopes[rule.entry] in ("", name)]
        linker = _Linker(name, {key: graph.known(key) for key in keys if graph.known(key).name == name}, own)
        transforms += linker.link(history, identity) if linker.fitting else ()
        fitting |= linker.fitting
        findings += linker.list_findings()
    unused = [".".join(r.path) for r in rules if not (r.is_upgrade or scopes[r.entry] or r in fitting)]
    return Links(transforms, unused, findings)


class _Linker:
    """Finds the links between the types of one name. The constructor makes the first schemas, which is part 1.

    Attributes:
        fitting: the rules that lead from one type to another, or of which each type has one side.
    """

    def __init__(self, name: str, records: Mapping[Key, Record], rules: Sequence[EntryRule]) -> None:
        self._name = name
        self._rules = rules
        self._warnings: list[tuple[Transform, StepWarning]] = []
        self._suspects: list[tuple[Transform, Suspect]] = []
        self._written: dict[Transform, _Step] = {}
        self._find_steps, self._make_step, self._to_transform = (
            cache(self._search),
            cache(self._apply),
            cache(self._write),
        )
        self._fields = {key: record_to_bare_fields(record) for key, record in records.items()}
        # A structure that contains itself counts as one value, and each schema takes it along whole.
        leaves = ((record, leaf) for record in records.values() for leaf in record_to_leaves(record).values())
        inner = (s for record, leaf in leaves for own in references(leaf.type) for s in record.subrecord(own).structs)
        self._recursive = list({struct.name: struct for struct in inner if struct.name != name}.values())
        pairs = sorted(
            (pair for own in self._fields.values() for pair in own.items()), key=lambda pair: _width(pair[1])
        )
        self._widest = infer_fields(dict(pairs), rules)
        """Each field in the widest form that a type has, or else in the form that the rules imply."""
        self._type_counts = Counter(path for path, _ in pairs)
        """For each field, how many types have it."""
        self._computed = {path for rule in rules if not rule.is_rename for path in (rule.path, *rule.reads)}
        self._uses: dict[Path, list[_RuleUse]] = {}
        """By the field that they fill."""
        for rule in rules:
            self._uses.setdefault(rule.path, []).append(_RuleUse(rule, rule.reads, (rule.path,), rule.is_upgrade))
            for read in rule.reads if rule.may_invert else ():
                self._uses.setdefault(read, []).append(_RuleUse(rule, (rule.path,), rule.reads, True))
        self._deepest = max(map(len, self._widest), default=0)
        self._schemas: dict[frozenset[tuple[Path, Field]], _Schema] = {}
        named = {path[0] for rule in rules for path in (rule.path, *rule.reads)}
        named |= {path[0] for path, own in pairs if any(Struct("", (own,)).controls)}  # it would overwrite its count
        others = {
            path: replace(own, notes=replace(own.notes, default=None))
            for path, own in dict(pairs).items()
            if path[0] not in named
        }
        self._starts = {key: self._make_schema(others | fields) for key, fields in self._fields.items()}
        self.fitting = {
            r for r in rules if not r.is_upgrade and all(_has_side(r, own) for own in self._fields.values())
        }
        self._newness = Counter[Key]()
        """Rises with each type to which rules lead down, and falls with each from which they do."""
        self._order_types()

    def _order_types(self) -> None:
        """Parts 2 and 3: search the steps between each two types, and see which of them the rules make the newer."""
        for new, old in permutations(self._fields, 2):
            down, up = (self._find_steps(self._starts[a], self._starts[b]) for a, b in ((new, old), (old, new)))
            steps = (*(step for step in down if not step.is_up), *(step for step in up if step.is_up))
            used = {rule for step in steps for rule in step.rules if not rule.is_upgrade}
            self.fitting |= used
            weight = bool(used) + any(not rule.is_rename for rule in used)  # only a rename also serves the other way
            self._newness.update({new: weight, old: -weight})

    def link(self, history: History, identity: str) -> Iterator[Transform]:
        """One link for each two families of versions. `identity` tells them from the links of other entries."""
        families: dict[object, list[Key]] = {}
        for key in self._fields:
            families.setdefault(frozenset(history.find_family([history.version_of(key)])), []).append(key)
        waypoints = {waypoint.key: waypoint.record for waypoint in self._schemas.values()}
        by_name = cache(lambda source, target, is_up: Transform(source, target, BY_NAME, True, is_derived=is_up))

        def find_route(source: Key, target: Key, is_up: bool) -> Route:
            start, end = self._starts[source], self._starts[target]
            steps = self._find_steps(start, end)
            last = start if not steps else steps[-1].new if steps[-1].is_up else steps[-1].old
            if last is not end:  # units and widths may differ
                steps += (_Step(end, last, (), True) if is_up else _Step(last, end, (), False),)
            return by_name(source, start.key, is_up), *map(self._to_transform, steps), by_name(end.key, target, is_up)

        for first, second in combinations(families.values(), 2):
            old, new = self._choose_ends(history, first, second)
            down, up = find_route(new, old, False), find_route(old, new, True)
            yield ComposedTransform(new, old, identity, is_own=True, hops=down, back=up, waypoints=waypoints)

    def _choose_ends(self, history: History, first: Sequence[Key], second: Sequence[Key]) -> tuple[Key, Key]:
        """The older and the newer type between which two families are linked."""
        paths = {key: self._fields[key].keys() for key in (*first, *second)}
        age = {key: history.age_of(history.version_of(key))[0] for key in paths}
        pairs = (sorted(pair, key=lambda key: (self._newness[key], len(paths[key]))) for pair in product(first, second))
        old, new = min(pairs, key=lambda pair: (len(paths[pair[0]] ^ paths[pair[1]]), age[pair[1]] - age[pair[0]]))
        if len(paths) == 2:  # Two lone types keep the order that the rules give them among all types.
            return old, new
        successions = (
            (max(older, key=age.__getitem__), min(newer, key=age.__getitem__))
            for older, newer in ((first, second), (second, first))
        )
        return min([(old, new), *successions], key=lambda pair: self._count_unexplained(*pair))

    def _count_unexplained(self, old: Key, new: Key) -> int:
        """Count the fields that only one of two types has, and that no rule reads or fills on the way down."""
        steps = self._find_steps(self._starts[new], self._starts[old])
        explained = {path for step in steps if not step.is_up for r in step.rules for path in (r.path, *r.reads)}
        differing = self._fields[old].keys() ^ self._fields[new].keys()
        return sum(explained.isdisjoint(list_prefixes(path)) for path in differing)

    def list_findings(self) -> list[tuple[Transform, StepWarning | Suspect]]:
        """The likely mistakes in the steps that `link` has written."""
        ambiguous = list(_find_ambiguous_units(self._written))
        # A conversion that mends one step of an ambiguous rule would spoil the others, so none is suggested.
        unmendable = {suspect.concerns for _, suspect in ambiguous}
        others = [(step, s) for step, s in self._suspects if not (s.topic == "units" and s.concerns in unmendable)]
        return [*self._warnings, *ambiguous, *others]

    def _search(self, start: _Schema, end: _Schema) -> tuple[_Step, ...]:
        """The steps that give one schema as many fields of another as the rules can."""
        distances, _ = self._trace(start.paths, end)
        ranks = {
            use: self._rank(use, distance)
            for use, distance in distances.items()
            if start.paths.issuperset(use.reads) and all(map(self._widest.get, use.fills))
        }
        if not ranks:
            return ()
        first = max(ranks, key=ranks.__getitem__)
        groups = {(use.rule.entry, use.is_up, use.fills[0][0]) for use in ranks if ranks[use] == ranks[first]}
        uses = tuple(use for use in ranks if (use.rule.entry, use.is_up, use.fills[0][0]) in groups)
        added: dict[Path, Field] = {}
        for use in sorted(uses, key=lambda use: len(use.fills[0])):
            added |= self._list_added(use, start, end)
        moved = [(use.reads[0], use.fills[0]) for use in uses if use.rule.is_rename]
        reads = {read for use in uses for read in use.reads}
        # A part that another rule takes out of a renamed structure does not move along with it.
        for stale in {
            new + read[len(old) :] for old, new in moved for read in reads - {old} if read[: len(old)] == old
        }:
            if stale not in end.paths and all(stale not in use.fills for use in uses):
                added = {path: field for path, field in added.items() if path[: len(stale)] != stale}
        # The step drops what it has read, unless the end or a later step needs it.
        needed = self._trace(start.paths.union(added), end)[1]
        spent = reads - end.paths - {prefix for path in needed for prefix in list_prefixes(path)}
        step = self._make_step(start, uses, tuple(added.items()), frozenset(spent))
        reached = step.new if step.is_up else step.old
        has_advanced = all(reached.paths.issuperset(use.fills) for use in uses)
        return (step, *self._find_steps(reached, end)) if has_advanced else ()

    def _rank(self, use: _RuleUse, distance: int) -> _UseRank:
        types_with_old_field = self._type_counts[use.rule.path]
        lateness = -types_with_old_field if use.is_up else types_with_old_field
        return _UseRank(bool(use.reads), distance, not use.is_up, lateness)

    def _trace(self, paths: frozenset[Path], end: _Schema) -> tuple[dict[_RuleUse, int], set[Path]]:
        """Search backwards from the fields of `end` that are not among some paths.

        Returns:
            The uses of rules that lead to these fields, each with the number of steps after it; and the fields met.
        """
        waiting = [(path, 0) for path in sorted(end.fields.keys() - paths)]
        distances, met = dict[_RuleUse, int](), {path for path, _ in waiting}
        for path, distance in waiting:  # grows while it is walked
            for depth in range(1, len(path) + 1):
                for use in self._uses.get(path[:depth], ()) if path[:depth] not in paths else ():
                    distances.setdefault(use, distance)
                    for read in use.reads:
                        if (source := read + path[depth:]) not in met and len(source) <= self._deepest:
                            met.add(source)
                            if source not in paths:
                                waiting.append((source, distance + 1))
        return distances, met

    def _list_added(self, use: _RuleUse, start: _Schema, end: _Schema) -> dict[Path, Field]:
        """The fields that a use of a rule adds to a schema.

        A renamed field keeps its type until it reaches the end, or an expression, which was written for its own type.
        """
        added = move_fields(start.fields, use.reads[0], use.fills[0]) if use.rule.is_rename else {}
        for path in {*added, *(prefix for filled in use.fills for prefix in list_prefixes(filled))}:
            if path not in added or path in self._computed or path in end.fields:
                added[path] = end.fields.get(path) or self._widest.get(path, STRUCTURE)
        return {path: added[path] for path in sorted(added) if path not in start.fields}

    def _apply(
        self, start: _Schema, uses: tuple[_RuleUse, ...], added: Iterable[tuple[Path, Field]], spent: frozenset[Path]
    ) -> _Step:
        """The step from a schema to the one with the `added` fields, and without the `spent` ones."""
        kept = {path: field for path, field in start.fields.items() if spent.isdisjoint(list_prefixes(path))}
        reached, rules = self._make_schema(kept | dict(added)), {use.rule for use in uses}
        new, old = (reached, start) if uses[0].is_up else (start, reached)
        upgrades = (rule for rule in self._rules if rule.is_upgrade and rule.path in new.paths - old.paths)
        rules |= {rule for rule in upgrades if old.paths.issuperset(rule.reads)}
        return _Step(new, old, tuple(rule for rule in self._rules if rule in rules), uses[0].is_up)

    def _make_schema(self, fields: Fields) -> _Schema:
        """The schema with some fields, without empty structures. Equal fields give the same object."""
        values = {path for path, field in fields.items() if "" not in references(field.type)}
        values = {path for path in values if values.isdisjoint(list_prefixes(path[:-1]))}
        fields = {prefix: fields.get(prefix, STRUCTURE) for path in values for prefix in list_prefixes(path)}
        if (identity := frozenset(fields.items())) not in self._schemas:
            record = fields_to_record(self._name, fields, self._recursive)
            paths = frozenset(path for path, _ in list_fields(record))
            self._schemas[identity] = _Schema(WAYPOINT + _digest(record), record, fields, paths)
        return self._schemas[identity]

    def _write(self, step: _Step) -> Transform:
        """The program of a step. Fields that neither a rule nor their name fills are left null."""
        if step.is_up:
            return self._to_transform(step._replace(is_up=False)).invert()
        new, old = step.new, step.old
        down = {rule.path: rule for rule in reversed(step.rules) if not rule.is_upgrade}
        takes = {path: Take(rule.reads[0]) if rule.is_rename else None for path, rule in down.items()}
        changes = dict.fromkeys(map(".".join, ProgramDraft(new.record, old.record, takes).gaps))
        changes |= {".".join(path): rule.text for path, rule in down.items()}
        upgrade = {".".join(rule.path): rule.text for rule in reversed(step.rules) if rule.is_upgrade}
        upgrade |= {".".join(path): ".".join(path) for path in down if path in new.paths}  # it has both, and keeps each
        warnings = list(self._warn_of_guesses(step))
        try:
            written = complete_transform(old.record, new.record, changes, None, upgrade or None, warnings.append)
        except MorphError as error:
            reason = f"the step for {', '.join(map('.'.join, down)) or self._name} is wrong: {error.reason}"
            raise MorphError("MORPH_BAD_TRANSFORM", reason, self._name, recall_hint(error)) from error
        transform = Transform(new.key, old.key, written.ecode, is_own=True, upgrade=written.upgrade)
        self._written[transform] = step
        self._warnings += ((transform, _ask_for_types(warning, new)) for warning in warnings)
        self._suspects += ((transform, one) for one in check_step(old.record, new.record, changes, None, upgrade))
        return transform

    def _warn_of_guesses(self, step: _Step) -> Iterator[StepWarning]:
        """Of each field that only an intermediate schema has, if an expression converts its guessed unit."""
        fields = {**step.new.fields, **step.old.fields}
        for rule in (rule for rule in step.rules if not rule.is_rename):
            units = {path: fields[path].notes.units for path in (rule.path, *rule.reads) if path in fields}
            is_converted = any(units_differ(*pair) for pair in combinations(units.values(), 2))
            for path, unit in units.items() if is_converted else ():
                if unit and not self._type_counts[path]:
                    reason = f"no file has the field {'.'.join(path)!r}, so its unit is taken to be {unit}"
                    hint = "if it had another, give the entries `from` and `to`"
                    yield StepWarning(reason, hint, Concern(rule.path, rule.is_upgrade))


def _ask_for_types(warning: StepWarning, new: _Schema) -> StepWarning:
    """A field that is only copied, and keeps its name, can get an expression only in an entry that names its types."""
    if warning.concern.is_inherited or warning.concern.field not in new.paths:
        return warning
    return warning._replace(hint=f"{warning.hint} in an entry with `from` and `to`")


def _find_ambiguous_units(steps: Mapping[Transform, _Step]) -> Iterator[tuple[Transform, Suspect]]:
    """Find the expressions that meet a field in two units. They compute with stored numbers, which fit only one."""
    units: dict[tuple[EntryRule, Path], set[str]] = {}
    for step in steps.values():
        fields = {**step.new.fields, **step.old.fields}
        expressions = (rule for rule in step.rules if rule.reads and not rule.is_rename)
        for rule in expressions:
            for path in (rule.path, *rule.reads):
                if path in fields and (unit := fields[path].notes.units):
                    units.setdefault((rule, path), set()).add(unit)
    for (rule, path), met in units.items():
        if any(units_differ(*pair) for pair in combinations(met, 2)):
            reason = f"`{rule.text}` is used for types that have {'.'.join(path)!r} in {' and in '.join(sorted(met))}"
            hint = "give its entry the two types that it is written for, the newer as `from` and the older as `to`"
            suspect = Suspect(reason, hint, "units", (Concern(rule.path, rule.is_upgrade),))
            yield from ((transform, suspect) for transform, step in steps.items() if rule in step.rules)


def _has_side(rule: EntryRule, fields: Fields) -> bool:
    """Whether a type has the field that a rule fills, or all that it reads."""
    return rule.path in fields or all(read in fields for read in rule.reads or [()])


def _width(field: Field) -> tuple[bool, int]:
    """Sorts the forms of a field from narrow to wide; any float is wider than an integer."""
    core = shape(field.type).core
    return (core.kind is Kind.FLOAT, core.size) if isinstance(core, Basic) else (False, 0)


def _digest(value: object) -> str:
    return sha256(ascii(value).encode()).hexdigest()[:24]
