"""The rules of versions in plain Python, without any of the product's code. A record takes its steps one by one.

A record maps paths, such as `gps.a`, to values; a field of the elements of `items` has a list. For each path, the model
answers with the *outcomes* that the rules allow. These are several only where the rules leave a choice.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import combinations, pairwise, permutations, product

EMPTY = "<empty>"
"""The outcome of a field that nothing wrote. It reads as null, but unlike a stored null, it takes a default."""

FAILS = "<fails>"

UNITS = {
    "degC": ("temperature", 1, 0),
    "degF": ("temperature", 5 / 9, -160 / 9),
    "m": ("length", 1, 0),
    "km": ("length", 1000, 0),
    "ms": ("time", 1, 0),
    "s": ("time", 1000, 0),
}
"""What a unit measures, and the factor and offset that lead to the first unit of that."""


@dataclass(frozen=True)
class Field:
    """Fields that compare equal make the same type."""

    type: str
    unit: str | None = None
    is_array: bool = False
    is_nullable: bool = field(default=False, compare=False)
    default: object = field(default=None, compare=False)

    @property
    def is_integer(self):
        return self.type.startswith("int")

    @property
    def is_number(self):
        return self.type.startswith(("int", "float"))

    def wrap(self, value):
        """What an assignment in C keeps of a value."""
        if not self.is_integer:
            return value
        limit = 1 << int(self.type[3:]) - 1
        return (int(value) + limit) % (2 * limit) - limit


@dataclass(frozen=True)
class Rule:
    """How a step fills a field: by a copy, or by an expression, whose `factor` is known if it only scales."""

    inputs: tuple
    text: str = "{}"
    compute: Callable | None = None
    factor: float | None = 1
    invert: Callable | None = None
    truncating_factor: float | None = None

    @property
    def slope(self):
        """The change of scale, also of a division that cannot be undone."""
        return self.factor or self.truncating_factor

    def __str__(self):
        return self.text.format(*self.inputs)


FALLBACK = "present({0}) ? {0} : {1}"


def scale(source, factor):
    return Rule((source,), f"{{}} * {factor}", lambda value: value * factor, factor)


@dataclass(frozen=True)
class Step:
    """The rules for the parent's fields, without those that are dropped, and for some of the child's."""

    changes: dict
    upgrade: dict


@dataclass(eq=False, repr=False)
class Version:
    label: str
    fields: dict
    steps: dict = field(default_factory=dict)  # by parent

    def __repr__(self):
        return self.label

    @property
    def lineage(self):
        """Itself and its ancestors."""
        return {self}.union(*(parent.lineage for parent in self.steps))

    @property
    def number(self):
        return 1 + max((parent.number for parent in self.steps), default=0)


# One step


def find_rules(source, target):
    """By path, the rules of the step between two neighbours, down or up."""
    if target in source.steps:
        return source.steps[target].changes
    step, inverses = target.steps[source], {}
    for path, rule in step.changes.items():
        old, new = source.fields[path], target.fields[rule.inputs[0]]
        if rule.compute is None:
            if not new.is_integer or old.unit == new.unit or (old.unit, new.unit) == ("s", "ms"):
                inverses[rule.inputs[0]] = Rule((path,))
        elif rule.invert:
            inverses.setdefault(rule.inputs[0], Rule((path,), "", rule.invert, None))
        elif rule.factor and not new.is_integer:
            inverses.setdefault(rule.inputs[0], scale(path, 1 / rule.factor))
    return inverses | step.upgrade


def copy_value(value, have, want):
    """A value beyond its field fails, unless a later step takes it straight into a wider one."""
    if have.unit != want.unit:
        (_, factor, offset), (_, wanted_factor, wanted_offset) = UNITS[have.unit], UNITS[want.unit]
        value = (value * factor + offset - wanted_offset) / wanted_factor
        if want.is_integer:
            value = int(value + math.copysign(0.5, value))
    return [value] if want.wrap(value) == value else [value, FAILS]


def apply_rule(rule, values, have, want):
    """The outcomes of a rule for one value of each of its inputs."""
    if FAILS in values:
        return [FAILS]
    if arrays := [value for value in values if isinstance(value, list)]:
        rows = zip(*(value if isinstance(value, list) else [value] * len(arrays[0]) for value in values), strict=True)
        elements = [apply_rule(rule, row, have, want) for row in rows]
        outcomes = [[None if element[0] == EMPTY else element[0] for element in elements]]
        is_computed = (rule.compute or have.unit != want.unit) and rule.text != FALLBACK
        if FAILS in outcomes[0]:
            return [FAILS]
        if is_computed and (EMPTY in values or None in values):
            return [*outcomes, None, FAILS]
        return outcomes + [FAILS] * any(FAILS in element for element in elements)
    if rule.text == FALLBACK:
        values = [next((value for value in values if value not in (None, EMPTY)), None)]
    if EMPTY in values:
        return [EMPTY] if rule.factor else [EMPTY, None]
    if None in values:
        return [None, FAILS] if want.is_array and rule.compute else [None]
    if rule.compute is None:
        return copy_value(values[0], have, want)
    result = int(rule.compute(*values)) if want.is_integer else rule.compute(*values)
    return [result if want.wrap(result) == result else FAILS]


def take_step(record, source, target):
    rules, stepped = find_rules(source, target), {}
    parts = [outcomes for path, outcomes in record.items() if path.startswith("gps.")]
    may_lack_gps = parts and all(None in part or EMPTY in part for part in parts)
    for path, want in target.fields.items():
        outcomes = [EMPTY]
        if rule := rules.get(path):
            choices = product(*(record[name] for name in rule.inputs))
            outcomes = unite(apply_rule(rule, values, source.fields[rule.inputs[0]], want) for values in choices)
        if may_lack_gps and path.startswith("gps."):  # a null structure may stay null, whatever moves into it
            outcomes.append(None)
        stepped[path] = [want.default if value == EMPTY and want.default else value for value in outcomes]
    return stepped


def unite(lists):
    return list({repr(value): value for values in lists for value in values}.values())


# Routes


def find_routes(source, target, known):
    """Down only, else up only, else with turns; the shortest of these, or of those that turn least."""

    def extend(route):
        if route[-1] is target:
            yield route
            return
        for version in known:
            if version not in route and (version in route[-1].steps or route[-1] in version.steps):
                yield from extend([*route, version])

    routes = list(extend([source]))
    shortest = keep_least(routes, lambda route: (turns(route) > 0, len(route)))
    return unite([shortest, keep_least(routes, lambda route: (turns(route), len(route)))])


def keep_least(candidates, rank):
    return [candidate for candidate in candidates if rank(candidate) == min(map(rank, candidates))]


def turns(route):
    return sum(first != second for first, second in pairwise(b in a.steps for a, b in pairwise(route)))


def find_loops(route):
    """The places of each two versions of the same type, the furthest apart first."""
    pairs = sorted(combinations(range(len(route)), 2), key=lambda pair: pair[0] - pair[1])
    return [(start, end) for start, end in pairs if route[start].fields == route[end].fields]


def is_filled(path, route):
    """Whether the route makes a field of its last version from the record alone."""
    if len(route) == 1:
        return True
    rule = find_rules(*route[-2:]).get(path)
    return rule is not None and all(is_filled(name, route[:-1]) for name in rule.inputs)


def is_copied(path, route):
    """Whether the route brings a stored value to a field of its last version without any arithmetic."""
    if len(route) == 1:
        return True
    rule = find_rules(*route[-2:]).get(path)
    if rule is None or rule.compute or route[-2].fields[rule.inputs[0]].unit != route[-1].fields[path].unit:
        return False
    return is_copied(rule.inputs[0], route[:-1])


def comes_back(path, route):
    """Whether the declared changes, followed in either direction, lead a field to its own name and scale."""
    name, factor = path, 1
    for source, target in pairwise(route):
        if target in source.steps:
            changes = source.steps[target].changes.items()
            links = {rule.inputs[0]: (old, rule.slope) for old, rule in changes if rule.slope}
        else:
            changes = target.steps[source].changes.items()
            links = {old: (rule.inputs[0], 1 / rule.slope) for old, rule in changes if rule.slope}
        if name not in links:
            return False
        name, factor = links[name][0], factor * links[name][1]
    return name == path and math.isclose(factor, 1)


def is_changed(path, source, target):
    """Whether the step between two neighbours renames or computes a field of this name."""
    changes = (source.steps.get(target) or target.steps[source]).changes
    if path in changes:
        return changes[path] != Rule((path,))
    return any(path in rule.inputs for rule in changes.values())


def passes_by_name(path, route):
    """Whether, on a detour, the record's own field wins over what the steps make."""
    first, last = route[0].fields, route[-1].fields
    if path not in first or first[path].unit != last[path].unit:
        return False
    changing = [pair for pair in pairwise(route) if is_changed(path, *pair)]
    if not changing or comes_back(path, route):
        return True
    is_redefined = any(path in source.fields and path in target.fields for source, target in changing)
    return first == last and not is_filled(path, route) and not is_redefined


def may_pass_by_name(path, route):
    """The rules leave it open if only one end states a unit, or a rollback returns to a version beyond the route."""
    if path not in route[0].fields or any(is_changed(path, *pair) for pair in pairwise(route)):
        return False
    children = (source if target in source.steps else target for source, target in pairwise(route))
    returns = any(older.fields == child.fields for child in children for older in child.lineage - {child, *child.steps})
    return (returns or turns(route)) and len({route[0].fields[path].unit, route[-1].fields[path].unit} - {None}) < 2


def is_idle_for(path, loop):
    """Whether the steps between two versions of one type give a field back, or only lose it."""
    return comes_back(path, loop) or not any(is_changed(path, *pair) for pair in pairwise(loop))


def follow_route(record, route):
    loops = find_loops(route)
    idle = [(i, j) for i, j in loops if all(is_idle_for(path, route[i : j + 1]) for path in route[i].fields)]
    arrived, place, rest = record, 0, route[:1]
    while place < len(route) - 1:
        end = next((end for start, end in idle if start == place), None)
        if end is None or end == place + 1:
            arrived = take_step(arrived, route[place], route[place + 1])
        place = end or place + 1
        rest += [] if end else [route[place]]
    if loops or turns(route):
        is_open = len(rest) > 1 and idle and not find_loops(rest)  # without its idle loops, it may be no detour
        for path, want in route[-1].fields.items():
            if passes_by_name(path, route):
                own = unite(apply_rule(Rule((path,)), [value], want, want) for value in record[path])
                arrived = arrived | {path: unite([own, arrived[path]]) if is_open else own}
    return arrived


def travel(record, stops, known):
    """The outcomes at the last of some versions, by any of the best routes from each to the next."""
    for source, target in pairwise(stops):
        arrivals = [follow_route(record, route) for route in find_routes(source, target, known)]
        record = {path: unite(arrived[path] for arrived in arrivals) for path in target.fields}
    return record


# Reads


def read_field(values, writer, reader, path, known):
    """The outcomes of a field in a read as a version. Steps of an equal type may fill what the route leaves empty."""
    record = {name: [value] for name, value in values.items()}
    routes, journeys = find_routes(writer, reader, known), [[writer, reader]]
    is_own = all((turns(route) or find_loops(route)) and passes_by_name(path, route) for route in routes)
    if not is_own and not all(is_filled(path, route) for route in routes):
        journeys += [[writer, *pair, reader] for pair in permutations(known, 2) if pair[0].fields == pair[1].fields]
    outcomes = unite(travel(record, stops, known)[path] for stops in journeys)
    if any(passes_by_name(path, route) and comes_back(path, route) for route in routes):
        outcomes.append(values[path])  # a field that returns to its unit need not be rounded on the way
    if any(may_pass_by_name(path, route) for route in routes):
        outcomes.append(values[path])
    return unite([None if value == EMPTY else value] for value in outcomes)


def read_column(values, writer, reference, path, known, column):
    """The outcomes of a column that is bound to a version, in a read that names none. `column` has its type."""
    outcomes = read_field(values, writer, reference, path, known)
    routes, want = find_routes(writer, reference, known), reference.fields[path]
    has_other_unit = writer.fields.get(path, want).unit != want.unit
    is_converted = all(is_filled(path, route) and (not turns(route) or comes_back(path, route)) for route in routes)
    if has_other_unit and (FAILS in outcomes or not is_converted):
        return [*outcomes, FAILS]
    if FAILS not in outcomes:
        return outcomes
    outcomes.remove(FAILS)
    fits = all(isinstance(value, int) and column.wrap(value) == value for value in outcomes)
    return outcomes if fits and all(is_copied(path, route) for route in routes) else [*outcomes, None]


def read_unlinked(values, writer, reference, path, known):
    """What else a bare type without defaults may get where the route to its version leaves a field empty."""
    routes = [route for route in find_routes(writer, reference, known) if not is_filled(path, route)]
    own = [values[path] for route in routes if passes_by_name(path, route)]
    return [*own, None] if routes and reference.fields[path].default else own


def keep_oldest(versions):
    """Several if they are on different branches."""
    return [version for version in versions if version.lineage & set(versions) == {version}]


def keep_latest(versions):
    return [version for version in versions if not any(version in other.steps for other in versions)]


def bind_plain(written):
    """For each column, the versions that it may be bound to, given those with records."""
    paths = unite(version.fields for version in written)
    return {path: keep_oldest([version for version in written if path in version.fields]) for path in paths}


def prefer_written(versions, written):
    return keep_oldest([version for version in versions if version in written] or versions)


def bind_schema(paths, written, known):
    if set(paths) == set(plain := bind_plain(written)):
        return plain
    exact = [version for version in known if set(paths) == set(version.fields)]
    whole = [version for version in known if set(paths) <= set(version.fields)]
    return {
        path: prefer_written(exact or whole or [version for version in known if path in version.fields], written)
        for path in paths
    }


def bind_type(fields, written, known):
    """The versions that a bare type may mean, if it has some or all of the fields of one."""

    def has_field(version, path):
        return path in version.fields and len({version.fields[path].unit, fields[path].unit} - {None}) < 2

    def count_unstated(version):
        return sum(bool(fields[path].unit and not version.fields[path].unit) for path in fields)

    def find_nearest(oldest):
        ancestors = [version for version in fitting if version in oldest.lineage]
        return keep_least(ancestors, lambda version: (len(version.fields), len(find_routes(oldest, version, known)[0])))

    if equal := [version for version in known if version.fields == fields]:
        return keep_oldest(equal)
    fitting = [version for version in known if all(has_field(version, path) for path in fields)]
    fitting = keep_least(fitting, lambda version: (count_unstated(version), len(version.fields) > len(fields)))
    return unite(find_nearest(oldest) or prefer_written(fitting, written) for oldest in keep_oldest(written))
