"""Finds the columns that pass by name between two histories, past a declared step that changes their meaning.

Say that `{load}` gains a field without `evolve`, and `{load, site}` then evolves `load` into a percentage. No step
leads to `{load}`, so a stored column of that version takes the percentage by its name. The missing step mends that.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from morph import Resolution
from morph.effects import Copy
from morph.evolution.missing_steps import MissingStep
from morph.history import History
from morph.planning.reader import Pin
from morph.transforms import Key
from morph.units import Path, field_at, record_to_leaves, units_differ
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.planning.entry_hints import find_exact, with_entries


def find_unlinked_columns(query: ReadQuery) -> Iterator[PbioError]:
    """At most one error for each format that is read into a stored schema, or as a known version."""
    history = query.planner.history
    if not (history.linked and query.plan.wording.has_options) or query.request.reader.channel is not None:
        return
    if len(history.find_family(history.versions[:1])) == len(history.versions):
        return
    for form in query.formats:
        key = form.id.hex()
        for pin in _list_unreached(query, key):
            steps = query.missing_steps.between(key, pin.key)
            is_copied = isinstance(query.planner.plan(key).plan.effect_at(pin.column), Copy)
            # Unless it is copied, the column has taken the steps of the format's own history.
            stretches = _list_stretches(key, steps, pin.key)[0 if is_copied else 1 :]
            if ends := next((ends for ends in stretches if _is_redefined(history, *ends, pin.field)), None):
                column, labels = ".".join(pin.column), tuple(map(query.label, ends))
                reason = (
                    f"no step leads from {query.label(key)} to the version of the column {column!r}, so its values "
                    f"pass by name, although the field has different meanings in {' and '.join(labels)}"
                )
                hint = with_entries(
                    "link the versions",
                    steps,
                    history,
                    {},
                    query.request.ends,
                    has_entries=bool(query.request.transforms),
                )
                yield refusal("PBIO_TWO_MEANINGS", reason, hint, column, labels)
                break


def _list_unreached(query: ReadQuery, key: Key) -> list[Pin]:
    """The needed columns that a format fills, although no route leads to their versions."""
    reader, history, binder = query.request.reader, query.planner.history, query.planner.binder
    plan, _, _, answer, _ = query.planner.plan(key)
    pins: Sequence[Pin] = reader.pins
    if isinstance(answer, Resolution) and (version := find_exact(history, reader, answer.wanted)):
        pins = [Pin(path, version.key, path) for path in record_to_leaves(version.shape)]
    if not pins or key in binder.conflicts:  # A format that fits two versions has an error of its own.
        return []
    family = history.find_family([binder.find_joined(key)])
    unreached = (pin for pin in pins if binder.find_joined(pin.key) not in family and query.needs(pin.column))
    return [pin for pin in unreached if field_at(plan.reached, pin.column) and plan.effect_at(pin.column).sources]


def _list_stretches(start: Key, steps: Sequence[MissingStep], end: Key) -> list[tuple[Key, Key]]:
    """The ends of the declared routes before, between and after some missing steps."""
    starts = (start, *(step.target for step in steps))
    ends = (*(step.source for step in steps), end)
    return list(zip(starts, ends, strict=True))


def _is_redefined(history: History, source: Key, target: Key, path: Path) -> bool:
    """Whether a field means something else in two related versions, and no unit shows that."""
    first, second = (field_at(history.graph.known(key), path) for key in (source, target))
    if first is None or second is None or units_differ(first.notes.units, second.notes.units):
        return False
    return bool(history.meanings.find_changes(history.find_routes(source)[history.version_of(target)], [path]))
