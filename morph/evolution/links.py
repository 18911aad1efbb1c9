"""`link_types`: entries that name no types -> typed steps between the types at hand.

Each two types get a link of their own, so that no field is lost or rounded in a third one. It leads through waypoints:
into one that has room for the other fields of all types, through a step for each change, and out again. Links share
these steps, so the number of programs grows with the types, not with their pairs.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import TransformGraph
>>> history = History(TransformGraph({name: record("r", [Field(name, INT32)]) for name in "ca"}))
>>> entries = tuple(((change,), ()) for change in [("a", "b"), ("b", "c / 2"), ("x", "y")])
>>> (link,), unused, _ = link_types(history, entries, frozenset("r"))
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

from ecode.types import Basic, Field, Kind, Record, Struct, references
from morph.analysis.slots import list_fields, list_prefixes
from morph.comparison.convertible import shape
from morph.errors import MorphError
from morph.evolution.complete import complete_transform
from morph.evolution.entries import Entry, EntryRule, infer_fields, move_fields, parse_rules
from morph.evolution.waypoints import STRUCTURE, Fields, fields_to_record, record_to_bare_fields
from morph.history import History
from morph.shortform.writer import ProgramDraft, Take
from morph.transforms import BY_NAME, WAYPOINT, ComposedTransform, Key, Route, Transform
from morph.twins import count_nullable
from morph.units import Path, record_to_leaves, units_differ


class Links(NamedTuple):
    """`unused` are the fields whose changes fit none of the types."""

    transforms: list[Transform]
    unused: list[str]
    warnings: list[str]


@dataclass(frozen=True, eq=False)
class _Waypoint:
    """`paths` also has the hidden counts."""

    key: Key
    record: Record
    fields: Fields
    paths: frozenset[Path]


class _Move(NamedTuple):
    """A step between waypoints by some rules, which is taken down or up."""

    new: _Waypoint
    old: _Waypoint
    rules: tuple[EntryRule, ...]
    is_up: bool


class _Use(NamedTuple):
    """A rule as it is written, or inverted."""

    rule: EntryRule
    reads: tuple[Path, ...]
    fills: tuple[Path, ...]
    is_up: bool


@lru_cache(maxsize=8)
def link_types(
    history: History, entries: tuple[Entry, ...], names: frozenset[str], scopes: tuple[str, ...] = ()
) -> Links:
    """Among the types of each of some names. An entry with a name in `scopes` is only for that one, and may fit none.

    Versions that steps link already keep those, and their history is joined where it is nearest. Of types that no entry
    orders, the one with more fields is the newer.

    Raises MORPH_BAD_CHANGES for the text of an entry, and MORPH_BAD_TRANSFORM for a step that it gives.
    """
    graph = history.graph
    keys = [max(version.keys, key=lambda key: count_nullable(graph.known(key))) for version in history.versions]
    rules = list(parse_rules(entries, list(map(graph.known, keys))))
    transforms, fitting, warnings = list[Transform](), set[EntryRule](), list[str]()
    scopes = scopes or ("",) * len(entries)
    for name in sorted(names):
        own = [rule for rule in rules if scopes[rule.entry] in ("", name)]
        linker = _Linker(name, {key: graph.known(key) for key in keys if graph.known(key).name == name}, own)
        transforms += linker.link(history, f"// {_digest((entries, keys))}") if linker.fitting else ()
        fitting |= linker.fitting
        warnings += linker.warnings
    return Links(
        transforms, [".".join(r.path) for r in rules if not (r.is_upgrade or scopes[r.entry] or r in fitting)], warnings
    )


class _Linker:
    """For the types of one name.

    Attributes:
        fitting: the changes that lead from one type to another, or of which each type has one side.
    """

    def __init__(self, name: str, records: Mapping[Key, Record], rules: Sequence[EntryRule]) -> None:
        self._name, self._rules, self.warnings = name, rules, list[str]()
        self._find_moves, self._make_move, self._write_hop = cache(self._search), cache(self._apply), cache(self._write)
        self._fields = {key: record_to_bare_fields(record) for key, record in records.items()}
        leaves = ((record, leaf) for record in records.values() for leaf in record_to_leaves(record).values())
        inner = (s for record, leaf in leaves for own in references(leaf.type) for s in record.subrecord(own).structs)
        self._recursive = list({struct.name: struct for struct in inner if struct.name != name}.values())
        pairs = sorted(
            (pair for own in self._fields.values() for pair in own.items()), key=lambda pair: _width(pair[1])
        )
        self._known, self._counts = infer_fields(dict(pairs), rules), Counter(path for path, _ in pairs)
        self._computed = {path for rule in rules if not rule.is_rename for path in (rule.path, *rule.reads)}
        self._uses: dict[Path, list[_Use]] = {}
        for rule in rules:
            self._uses.setdefault(rule.path, []).append(_Use(rule, rule.reads, (rule.path,), rule.is_upgrade))
            for read in rule.reads * rule.may_invert:
                self._uses.setdefault(read, []).append(_Use(rule, (rule.path,), rule.reads, True))
        self._deepest = max(map(len, self._known), default=0)
        self._waypoints: dict[frozenset[tuple[Path, Field]], _Waypoint] = {}
        named = {path[0] for rule in rules for path in (rule.path, *rule.reads)}
        named |= {path[0] for path, own in pairs if any(Struct("", (own,)).controls)}  # it would overwrite its count
        others = {
            path: replace(own, notes=replace(own.notes, default=None))
            for path, own in dict(pairs).items()
            if path[0] not in named
        }
        self._starts = {key: self._make_waypoint(others | fields) for key, fields in self._fields.items()}
        self.fitting = {
            r for r in rules if not r.is_upgrade and all(_has_side(r, own) for own in self._fields.values())
        }
        self._ages = Counter[Key]()
        for new, old in permutations(records, 2):
            down, up = (self._find_moves(self._starts[a], self._starts[b]) for a, b in ((new, old), (old, new)))
            moves = (*(move for move in down if not move.is_up), *(move for move in up if move.is_up))
            used = {rule for move in moves for rule in move.rules if not rule.is_upgrade}
            self.fitting |= used
            weight = bool(used) + any(not rule.is_rename for rule in used)  # only a rename also serves the other way
            self._ages.update({new: weight, old: -weight})

    def link(self, history: History, identity: str) -> Iterator[Transform]:
        families: dict[object, list[Key]] = {}
        for key in self._fields:
            families.setdefault(frozenset(history.find_family([history.version_of(key)])), []).append(key)
        paths = {key: fields.keys() for key, fields in self._fields.items()}
        age = {key: history.age_of(history.version_of(key))[0] for key in paths}
        waypoints = {waypoint.key: waypoint.record for waypoint in self._waypoints.values()}
        by_name = cache(lambda source, target, is_up: Transform(source, target, BY_NAME, True, is_derived=is_up))

        def find_hops(source: Key, target: Key, is_up: bool) -> Route:
            start, end = self._starts[source], self._starts[target]
            moves = self._find_moves(start, end)
            last = start if not moves else moves[-1].new if moves[-1].is_up else moves[-1].old
            if last is not end:  # units and widths may differ
                moves += (_Move(end, last, (), True) if is_up else _Move(last, end, (), False),)
            return by_name(source, start.key, is_up), *map(self._write_hop, moves), by_name(end.key, target, is_up)

        for first, second in combinations(families.values(), 2):
            pairs = (
                sorted(pair, key=lambda key: (self._ages[key], len(paths[key]))) for pair in product(first, second)
            )
            old, new = min(pairs, key=lambda pair: (len(paths[pair[0]] ^ paths[pair[1]]), age[pair[1]] - age[pair[0]]))
            down, up = find_hops(new, old, False), find_hops(old, new, True)
            yield ComposedTransform(new, old, identity, is_own=True, hops=down, back=up, waypoints=waypoints)

    def _search(self, start: _Waypoint, end: _Waypoint) -> tuple[_Move, ...]:
        """The moves that give one waypoint as many fields of another as the rules can."""
        distances, _ = self._trace(start.paths, end)
        ranks = {
            use: (bool(use.reads), distance, not use.is_up, self._counts[use.rule.path] * (-1) ** use.is_up)
            for use, distance in distances.items()
            if start.paths.issuperset(use.reads) and all(map(self._known.get, use.fills))
        }
        if not ranks:
            return ()
        # A null or a constant fills only what no value can. Then what is furthest from the end comes first, and then
        # the order in which the types have made the changes.
        first = max(ranks, key=ranks.__getitem__)
        groups = {(use.rule.entry, use.is_up, use.fills[0][0]) for use in ranks if ranks[use] == ranks[first]}
        uses = tuple(use for use in ranks if (use.rule.entry, use.is_up, use.fills[0][0]) in groups)
        added: dict[Path, Field] = {}
        for use in sorted(uses, key=lambda use: len(use.fills[0])):
            added |= self._list_added(use, start, end)
        moved = [(use.reads[0], use.fills[0]) for use in uses if use.rule.is_rename]
        reads = {read for use in uses for read in use.reads}
        for stale in {
            new + read[len(old) :] for old, new in moved for read in reads - {old} if read[: len(old)] == old
        }:
            if stale not in end.paths and all(stale not in use.fills for use in uses):
                added = {path: field for path, field in added.items() if path[: len(stale)] != stale}
        needed = self._trace(start.paths.union(added), end)[1]
        spent = reads - end.paths - {prefix for path in needed for prefix in list_prefixes(path)}
        move = self._make_move(start, uses, tuple(added.items()), frozenset(spent))
        reached = move.new if move.is_up else move.old
        has_advanced = all(reached.paths.issuperset(use.fills) for use in uses)
        return (move, *self._find_moves(reached, end)) if has_advanced else ()

    def _trace(self, paths: frozenset[Path], end: _Waypoint) -> tuple[dict[_Use, int], set[Path]]:
        """The uses of rules that lead to the fields which some paths lack, each with the number of further steps; and
        the fields that they read."""
        waiting = [(path, 0) for path in sorted(end.fields.keys() - paths)]
        distances, met = dict[_Use, int](), {path for path, _ in waiting}
        for path, distance in waiting:  # grows while it is walked
            for depth in range(1, len(path) + 1):
                for use in self._uses.get(path[:depth], ()) if path[:depth] not in paths else ():
                    distances.setdefault(use, distance)
                    for read in use.reads:
                        if (source := read + path[depth:]) not in met and len(source) <= self._deepest:
                            met.add(source)
                            waiting += [(source, distance + 1)] * (source not in paths)
        return distances, met

    def _list_added(self, use: _Use, start: _Waypoint, end: _Waypoint) -> dict[Path, Field]:
        """A renamed field keeps its type up to the end, or up to an expression, which was written for its own."""
        added = move_fields(start.fields, use.reads[0], use.fills[0]) if use.rule.is_rename else {}
        for path in {*added, *(prefix for filled in use.fills for prefix in list_prefixes(filled))}:
            if path not in added or path in self._computed or path in end.fields:
                added[path] = end.fields.get(path) or self._known.get(path, STRUCTURE)
        return {path: added[path] for path in sorted(added) if path not in start.fields}

    def _apply(
        self, start: _Waypoint, uses: tuple[_Use, ...], added: Iterable[tuple[Path, Field]], spent: frozenset[Path]
    ) -> _Move:
        kept = {path: field for path, field in start.fields.items() if spent.isdisjoint(list_prefixes(path))}
        reached, rules = self._make_waypoint(kept | dict(added)), {use.rule for use in uses}
        new, old = (reached, start) if uses[0].is_up else (start, reached)
        upgrades = (rule for rule in self._rules if rule.is_upgrade and rule.path in new.paths - old.paths)
        rules |= {rule for rule in upgrades if old.paths.issuperset(rule.reads)}
        return _Move(new, old, tuple(rule for rule in self._rules if rule in rules), uses[0].is_up)

    def _make_waypoint(self, fields: Fields) -> _Waypoint:
        values = {path for path, field in fields.items() if "" not in references(field.type)}
        values = {path for path in values if values.isdisjoint(list_prefixes(path[:-1]))}
        fields = {prefix: fields.get(prefix, STRUCTURE) for path in values for prefix in list_prefixes(path)}
        if (identity := frozenset(fields.items())) not in self._waypoints:
            record = fields_to_record(self._name, fields, self._recursive)
            paths = frozenset(path for path, _ in list_fields(record))
            self._waypoints[identity] = _Waypoint(WAYPOINT + _digest(record), record, fields, paths)
        return self._waypoints[identity]

    def _write(self, move: _Move) -> Transform:
        if move.is_up:
            return self._write_hop(move._replace(is_up=False)).invert()
        new, old = move.new, move.old
        down = {rule.path: rule for rule in reversed(move.rules) if not rule.is_upgrade}
        takes = {path: Take(rule.reads[0]) if rule.is_rename else None for path, rule in down.items()}
        changes = dict.fromkeys(map(".".join, ProgramDraft(new.record, old.record, takes).gaps))
        changes |= {".".join(path): rule.text for path, rule in down.items()}
        upgrade = {".".join(rule.path): rule.text for rule in reversed(move.rules) if rule.is_upgrade}
        upgrade |= {".".join(path): ".".join(path) for path in down if path in new.paths}  # it has both, and keeps each
        self.warnings += self._warn_of_guesses(move)
        try:
            step = complete_transform(old.record, new.record, changes, None, upgrade or None, self.warnings.append)
        except MorphError as error:
            reason = f"the step for {', '.join(map('.'.join, down)) or self._name} is wrong: {error.reason}"
            raise MorphError("MORPH_BAD_TRANSFORM", reason, self._name, error.hint) from error
        return Transform(new.key, old.key, step.ecode, is_own=True, upgrade=step.upgrade)

    def _warn_of_guesses(self, move: _Move) -> Iterator[str]:
        fields = {**move.new.fields, **move.old.fields}
        for rule in (rule for rule in move.rules if not rule.is_rename):
            units = {path: fields[path].notes.units for path in (rule.path, *rule.reads) if path in fields}
            is_converted = any(units_differ(*pair) for pair in combinations(units.values(), 2))
            for path, unit in units.items() if is_converted else ():
                if unit and not self._counts[path]:
                    remedy = "if it had another, give the entries `from` and `to`"
                    yield f"no file has the field {'.'.join(path)!r}, so its unit is taken to be {unit}; {remedy}"


def _has_side(rule: EntryRule, fields: Fields) -> bool:
    return rule.path in fields or all(read in fields for read in rule.reads or [()])


def _width(field: Field) -> tuple[bool, int]:
    core = shape(field.type).core
    return (core.kind is Kind.FLOAT, core.size) if isinstance(core, Basic) else (False, 0)


def _digest(value: object) -> str:
    return sha256(ascii(value).encode()).hexdigest()[:24]
