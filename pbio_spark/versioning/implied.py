"""The steps that nobody declared, but that the order of a channel's types implies.

Suppose that a channel has `{a}`, evolves to `{a, b}` without a transform, and then to a type with a step to `{a, b}`.
The stored steps link only the last two. `link_lineage` adds a step from the second to the first, which copies fields
by name. A copy of the second format carries that step. Readers get it in memory, and no space stores it. A channel
that was made of a schema also gets the step from the type that `evolve` makes of that schema.

>>> first, second = Format.of({"load": {"a": "int32"}}), Format.of({"load": {"a": "int32", "b": "int32"}})
>>> history = formats_to_history(link_lineage([first, second]))
>>> history.labels[first.id.hex()], history.labels[second.id.hex()]
('load@1', 'load@2')
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from itertools import pairwise, starmap

from morph import MorphError
from morph.shortform.writer import ProgramDraft
from morph.units import record_to_leaves
from morph.versions import IMPLIED, Version, record_to_shape
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids
from pbio_spark.versioning.schema_names import are_aliases, has_type, make_alias


def link_lineage(lineage: Sequence[Format]) -> tuple[Format, ...]:
    """The types of a channel, their ancestors, and the carriers of the implied steps.

    Args:
        lineage: the types from the oldest on, each with its history.
    """
    stored = dict[Format, None]()
    for form in reversed(lineage):
        if form not in stored:
            stored |= dict.fromkeys((form, *form.history))
    formats = [replace(form, history=()) for form in reversed(stored)]
    history = formats_to_history(tuple(formats))
    linked = set(history.find_family([history.version_of(lineage[0].id.hex())]))
    ancestors = set[Version]()
    for place, (old, new) in enumerate(pairwise(lineage), 1):
        ancestors |= history.version_of(old.id.hex()).ancestors
        version = history.version_of(new.id.hex())
        root = find_root(new)
        # Without its link, a new root seems to be an ancestor if a step returns from it to the first type.
        is_misplaced = version in ancestors or has_type(root, old)
        if version not in linked or (is_misplaced and _is_new_type(root, lineage[:place])):
            linked.update(history.find_family([version]))
            formats += filter(None, [imply_step(old, root)])
    if (alias := make_alias(lineage[0])) and has_type(alias, lineage[0]):
        formats += filter(None, [imply_step(lineage[0], alias)])
    return tuple(dict.fromkeys(formats))


def link_aliases(formats: Sequence[Format]) -> tuple[Format, ...]:
    """Formats from several sources, with the step from each `record` that begins a history to its `event`."""
    roots = [form for form in formats if not prior_ids(form)]
    pairs = ((event, root) for event in filter(make_alias, roots) for root in roots if are_aliases(event, root))
    return *formats, *filter(None, starmap(imply_step, pairs))


def carries_implied_step(form: Format) -> bool:
    return bool(prior_ids(form)) and any(step.ecode.endswith(IMPLIED) for step in form.transforms)


def find_root(form: Format) -> Format:
    """The format at which the history of a format begins."""
    return (form, *form.history)[-1]


def _is_new_type(root: Format, earlier: Sequence[Format]) -> bool:
    shapes = {record_to_shape(form.record) for newest in earlier for form in (newest, *newest.history)}
    return record_to_shape(root.record) not in shapes


@lru_cache(maxsize=1024)
def imply_step(old: Format, new: Format) -> Format | None:
    """A copy of a format without history, with a step that takes its fields to another by name; None if none can."""
    from pbio_spark.formats.evolve import with_implied_step

    with suppress(PbioError, MorphError):
        return replace(with_implied_step(new, replace(old, history=())), history=())
    return None


@lru_cache(maxsize=1024)
def only_adds(old: Format, new: Format) -> bool:
    """Whether an evolution does nothing but add empty fields. The text of its step tells that without an analysis."""
    if not record_to_leaves(old.record).items() <= record_to_leaves(new.record).items():
        return False
    if new == old or not carries_transforms(new):
        return True
    steps = [(step.ecode, step.upgrade) for step in new.transforms] if prior_ids(new) == [old.id] else None
    return steps == [(ProgramDraft(new.record, old.record, {}).render(), ())]
