"""Finds the stored steps on the routes of a query for which there is a second program with other results.

The second program is that of another format of the same version, as after a sender has corrected its transform. Or it
is an entry of `transforms` without `from` and `to`, which links only types that no stored step links. Either way, an
entry with `from` and `to` settles it, since that wins over every stored step; the hint spells it out.

A difference counts only if it reaches a column that the query needs. In a channel, the later program is a correction,
so its records reach old readers.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedy
from morph.errors import MorphError
from morph.evolution.complete import complete_transform
from morph.evolution.entries import EntryRule, parse_rules
from morph.planning.conflicts import find_differences
from morph.transforms import Key, Route, Transform, TransformGraph, find_priors
from morph.units import Path, overlaps, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.entries import UNKNOWN, route_to_changes
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.formats.transform_text import TransformText


def find_rival_programs(query: ReadQuery) -> Iterator[PbioError]:
    history = query.planner.history
    entries = [text for text in query.plan.wording.transforms if not text.target]
    stored = (hop for hop in history.graph.transforms if not hop.is_own and hop.target in history.labels)
    steps = [hop for hop in stored if history.labels[hop.source] != history.labels[hop.target]]
    if not (steps and entries) and not any(map(history.find_rivals, steps)):
        return
    chosen = find_chosen(query)
    for form in query.formats:
        joined = query.planner.binder.find_joined(key := form.id.hex())
        routes = history.find_routes(key if key in joined.keys else joined.key, named=chosen)
        for version, columns in query.list_bound(form).items():
            route = routes.get(version, ())
            with suppress(MorphError):  # a route that needs the program reports it
                yield from _find_two_programs(query, route, columns, chosen)
            for entry in (entry for entry in entries if entry.format_name in ("", form.name)):
                with suppress(MorphError):
                    yield from _find_unused(query, route, columns, entry)


def find_chosen(query: ReadQuery) -> set[Key]:
    """The formats by whose programs old records come up because the user has named one, and not only its version."""
    wording, chosen = query.plan.wording, query.request.reader.chosen
    if wording.type_names or not wording.has_types:
        chosen = tuple(key for key in chosen if key in map(str.lower, wording.type_names))
    return set(find_priors(query.planner.history.graph, list(chosen)))


def _find_two_programs(
    query: ReadQuery, route: Route, columns: Sequence[Path], chosen: Collection[Key]
) -> Iterator[PbioError]:
    history = query.planner.history
    for place, hop in enumerate(route):
        if hop.is_own or (hop.is_derived and hop.target in chosen):
            continue
        for rival in history.find_rivals(hop):
            if _corrects(query, hop, rival):
                continue
            fields = find_differences(history.graph, (hop,), (rival,))
            if (column := find_reached(history.graph, fields, route[place + 1 :], columns)) is None:
                continue
            first, second = sorted(as_written((hop,)) + as_written((rival,)), key=lambda step: step.source)
            labels = query.label(first.source), query.label(first.target)
            reason = (
                f"formats of {labels[0]} carry two programs for the step to {labels[1]}, which give {column!r} "
                "different values (MORPH_TRANSFORMS_DISAGREE)"
            )
            hint = Remedy(
                "choose one for all records: for that of the format {}, give {transforms}={}; for that of "
                "{}, give {transforms}={}",
                first.source,
                _spell_step(query, first),
                second.source,
                _spell_step(query, second),
            )
            way_on = with_other_entries(query, hint) if query.plan.wording.has_options else spell_own_version(query)
            yield refusal("PBIO_TWO_PROGRAMS", reason, way_on, column, labels)


def _corrects(query: ReadQuery, step: Transform, rival: Transform) -> bool:
    """Whether a channel has evolved from the program of a rival to that of a step down, and none has another now."""
    history = query.planner.history

    def is_same(first: Transform, second: Transform) -> bool:
        return not find_differences(history.graph, (first,), (second,))

    programs = {one.source: one for one in (step, *history.find_rivals(step))}
    had = [own for lineage in query.lineages if (own := [programs[key] for key in lineage if key in programs])]
    is_current = not step.is_derived and all(is_same(own[-1], step) for own in had)
    return is_current and any(is_same(earlier, rival) for own in had for earlier in own[:-1])


def spell_own_version(query: ReadQuery) -> str:
    """The way around a step for a subscriber or a deserialiser, which takes no entries."""
    versions = " or ".join(dict.fromkeys(query.label(form.id.hex()) for form in query.formats))
    return f"give a subscriber a handler for each version, or give events their own version, {versions}, as the type"


def _find_unused(query: ReadQuery, route: Route, columns: Sequence[Path], entry: TransformText) -> Iterator[PbioError]:
    graph = query.planner.history.graph
    if all(hop.is_own for hop in route):
        return
    items = tuple((entry.changes or {}).items()), tuple((entry.upgrade or {}).items())
    records = [graph.known(key) for hop in route if not hop.is_own for key in (hop.source, hop.target)]
    by_span: dict[tuple[int, int], list[EntryRule]] = {}
    for rule in parse_rules([items], records):
        if (span := _find_span(graph, route, rule)) is not None:
            by_span.setdefault(span, []).append(rule)
    for (start, end), rules in by_span.items():
        steps = as_written(route[start:end])
        changes, upgrade = _apply_rules(graph, steps, rules)
        fields = _find_changed(graph, route[start:end], rules, changes, upgrade)
        if (column := find_reached(graph, fields, route[end:], columns)) is None:
            continue
        labels = query.label(steps[0].source), query.label(steps[-1].target)
        reason = (
            f"the entry of transforms for {'.'.join(rules[0].path)!r} is not used: {column!r} is filled by the stored "
            f"step from {labels[0]} to {labels[1]}"
        )
        program = {"changes": changes, "upgrade": upgrade} if upgrade else {"changes": changes}
        hint = Remedy("an entry with `from` and `to` wins: give {transforms}={}", spell_entry(query, steps, program))
        yield refusal("PBIO_UNUSED_TRANSFORM", reason, with_other_entries(query, hint), column, labels)


def _find_span(graph: TransformGraph, route: Route, rule: EntryRule) -> tuple[int, int] | None:
    """The shortest run of stored steps in one direction that leads between the two sides of a rule."""
    for length in range(1, len(route) + 1):
        for start in range(len(route) - length + 1):
            hops = route[start : start + length]
            if any(hop.is_own or hop.is_derived != hops[0].is_derived for hop in hops):
                continue
            steps = as_written(hops)
            new, old = (record_to_fields(graph.known(key)).keys() for key in (steps[0].source, steps[-1].target))
            filled, read = (new, old) if rule.is_upgrade else (old, new)
            has_both_sides = rule.path in filled and read >= {*rule.reads}
            changes_a_side = rule.path not in read or not filled >= {*rule.reads}
            if has_both_sides and changes_a_side:
                return start, start + length
    return None


def _apply_rules(
    graph: TransformGraph, steps: Route, rules: Sequence[EntryRule]
) -> tuple[dict[str, str | None], dict[str, str | None]]:
    """The `changes` and the `upgrade` of stored steps, in which the rules of an entry replace what they concern."""
    reads = {".".join(read) for rule in rules if not rule.is_upgrade for read in rule.reads}
    changes = route_to_changes(graph, steps)
    upgrade = {name: text for name, text in steps[0].upgrade if name not in reads and len(steps) == 1}
    for rule in rules:
        (upgrade if rule.is_upgrade else changes)[".".join(rule.path)] = rule.text
    return changes, upgrade


def _find_changed(
    graph: TransformGraph,
    hops: Route,
    rules: Sequence[EntryRule],
    changes: Mapping[str, str | None],
    upgrade: Mapping[str, str | None],
) -> list[Path]:
    """The fields at the end of some stored steps to which the rules of an entry would give other values."""
    steps, is_up = as_written(hops), hops[0].is_derived
    stored = route_to_changes(graph, steps) | dict(steps[0].upgrade)
    rules = [rule for rule in rules if stored.get(".".join(rule.path), UNKNOWN) != rule.text]
    concerned = [path for rule in rules for path in ((rule.path,) if rule.is_upgrade == is_up else rule.reads)]
    source, target = steps[0].source, steps[-1].target
    known = {name: None if text == UNKNOWN else text for name, text in changes.items()}
    try:
        program = complete_transform(graph.known(target), graph.known(source), known, None, upgrade or None)
        own = Transform(source, target, program.ecode, is_own=True, upgrade=program.upgrade)
        differing = find_differences(graph, hops, (own.invert() if is_up else own,))
    except MorphError:  # the entry is wrong for these types, which the user learns with `from` and `to`
        return concerned
    return [field for field in differing if any(field[: len(path)] == path for path in concerned)]


def find_reached(graph: TransformGraph, fields: Collection[Path], rest: Route, columns: Sequence[Path]) -> str | None:
    """The first column whose value depends on some fields, which are those before the rest of its route."""
    effects = graph.effects(rest) if fields else {}
    for column in columns if fields else ():
        sources = effects[column].sources if column in effects else [column]
        if any(overlaps(field, sources) for field in fields):
            return ".".join(column)
    return None


def as_written(hops: Route) -> Route:
    """Steps in one direction as they are stored: from new to old."""
    return tuple(hop.invert() for hop in reversed(hops)) if hops[0].is_derived else hops


def _spell_step(query: ReadQuery, step: Transform) -> str:
    changes: dict[str, str | None] = {"": UNKNOWN}
    with suppress(MorphError):
        changes = route_to_changes(query.planner.history.graph, (step,))
    program: dict[str, object] = {"ecode": step.ecode} if UNKNOWN in changes.values() else {"changes": changes}
    if step.upgrade:
        program["upgrade"] = dict(step.upgrade)
    return spell_entry(query, (step,), program)


def with_other_entries(query: ReadQuery, remedy: str) -> str:
    """Add to a remedy that shows one entry what becomes of the entries that the query has already, if it has any."""
    if not query.plan.wording.transforms:
        return remedy
    return Remedy("{}; keep the entries that the query has, except one between the same two versions", remedy)


def spell_entry(query: ReadQuery, steps: Route, program: Mapping[str, object]) -> str:
    """A stream takes numbers only with a store."""
    takes_numbers = not query.plan.wording.is_stream or query.plan.store is not None
    ends = {"from": steps[0].source, "to": steps[-1].target}
    if takes_numbers:
        ends = {name: query.spell(key) for name, key in ends.items()}
    return json.dumps([{**ends, **program}])
