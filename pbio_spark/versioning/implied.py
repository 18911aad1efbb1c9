"""Adds the steps that nobody declared, but that the order of a channel's types implies.

A *step* is a program, stored in a format, that converts its records to an older format. Readers follow steps to give
an event the version that they want. A *channel*, a named stream of events, can also evolve without a step. Then only
its *lineage*, the list of the types that it has had, says which type came first. Whoever needs a channel's versions as
one history asks here.

The rule: if no stored steps link a type to the earlier ones, it gets an *implied step* to the type before it, which
copies fields by name. If the type has a history of its own, the oldest format of that history gets the step.
It also gets one if the stored steps would put it before an earlier type. A step that cannot be made is left out.

Suppose that a channel has `{a}`, and evolves to `{a, b}` without a step. The implied step makes them versions 1 and 2:

>>> first = Format.of({"load": {"a": "int32"}})
>>> second = Format.of({"load": {"a": "int32", "b": "int32"}})
>>> history = formats_to_history(link_lineage([first, second]))
>>> history.labels[first.id.hex()], history.labels[second.id.hex()]
('load@1', 'load@2')

A format cannot change, so a copy of `second` carries that step. The copy exists only in memory, and is never stored.

One more step is implied. A type that is made of an Arrow schema is called `event` by a channel, and `record` by
`evolve`. The `record` gets a step to the `event`, so that the versions which evolve from it reach the channel's type.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from itertools import pairwise

from morph import MorphError
from morph.shapes import record_to_shape
from morph.shortform.writer import ProgramDraft
from morph.units import record_to_leaves
from morph.versions import IMPLIED, Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids
from pbio_spark.versioning.schema_names import are_aliases, has_type, make_alias


def link_lineage(lineage: Sequence[Format]) -> tuple[Format, ...]:
    """Return the types of a channel, their ancestors, and the copies that carry the implied steps.

    Args:
        lineage: The types that the channel has had, the oldest first, each with its history.
    """
    formats = _list_with_ancestors(lineage)
    history = formats_to_history(tuple(formats))
    first = lineage[0]
    linked = set(history.find_family([history.version_of(first.id.hex())]))
    earlier_ancestors = set[Version]()
    for place, (old, new) in enumerate(pairwise(lineage), 1):
        earlier_ancestors |= history.version_of(old.id.hex()).ancestors
        version = history.version_of(new.id.hex())
        root = find_root(new)
        # Stored steps can link a type at the wrong place, in two ways. In the lineage A, B, A, the first A is taken for
        # the second, whose step leads to B, so B seems to be an ancestor of the type before it. Or the history of the
        # new type begins with the previous type, but under the record name `record`.
        is_misplaced = version in earlier_ancestors or has_type(root, old)
        if version not in linked or (is_misplaced and _is_new_type(root, lineage[:place])):
            linked.update(history.find_family([version]))
            if carrier := imply_step(old, root):
                formats.append(carrier)
    alias = make_alias(first)
    if alias and has_type(alias, first) and (carrier := imply_step(first, alias)):
        formats.append(carrier)
    return tuple(dict.fromkeys(formats))


def _list_with_ancestors(lineage: Sequence[Format]) -> list[Format]:
    """List the types of a channel and their ancestors, each once and without its attribute `history`."""
    newest_first = dict[Format, None]()
    for form in reversed(lineage):
        if form not in newest_first:
            newest_first |= dict.fromkeys((form, *form.history))
    return [replace(form, history=()) for form in reversed(newest_first)]


def link_aliases(formats: Sequence[Format]) -> tuple[Format, ...]:
    """Return `formats`, and the copies that carry a step from a `record` to the `event` of the same schema.

    This joins formats from several sources, such as a channel and a folder. Only formats without a parent are linked.
    """
    roots = [form for form in formats if not prior_ids(form)]
    carriers = []
    for event in filter(make_alias, roots):
        for root in roots:
            if are_aliases(event, root) and (carrier := imply_step(event, root)):
                carriers.append(carrier)
    return *formats, *carriers


def carries_implied_step(form: Format) -> bool:
    """Return True if `form` is a copy that `imply_step` has made. A remark at the end of its program says so."""
    return bool(prior_ids(form)) and any(step.ecode.endswith(IMPLIED) for step in form.transforms)


def find_root(form: Format) -> Format:
    """Return the oldest format in the history of `form`, or `form` itself if it has no history."""
    return (form, *form.history)[-1]


def _is_new_type(root: Format, earlier: Sequence[Format]) -> bool:
    """Return True if neither the `earlier` types of a channel nor their ancestors have the record type of `root`."""
    shapes = {record_to_shape(form.record) for newest in earlier for form in (newest, *newest.history)}
    return record_to_shape(root.record) not in shapes


@lru_cache(maxsize=1024)
def imply_step(old: Format, new: Format) -> Format | None:
    """Return a copy of `new` with a step that fills the fields of `old` by name, or None if no such step can be made.

    Args:
        old: The format to which the step leads.
        new: A format that has no history of its own.
    """
    from pbio_spark.formats.evolve import with_implied_step

    with suppress(PbioError, MorphError):
        carrier = with_implied_step(new, replace(old, history=()))
        return replace(carrier, history=())
    return None


@lru_cache(maxsize=1024)
def only_adds(old: Format, new: Format) -> bool:
    """Return True if the evolution from `old` to `new` does nothing but add fields, which old records leave empty.

    A step that computes a field, or fills a new one by `upgrade`, does more. Only the text of the step is compared, so
    nothing is compiled, and a handwritten step counts as doing more even if it only copies.
    """
    keeps_all_fields = record_to_leaves(old.record).items() <= record_to_leaves(new.record).items()
    if not keeps_all_fields:
        return False
    if new == old or not carries_transforms(new):
        return True
    steps = [(step.ecode, step.upgrade) for step in new.transforms] if prior_ids(new) == [old.id] else None
    copy_by_name = ProgramDraft(new.record, old.record, {}).render()
    return steps == [(copy_by_name, ())]
