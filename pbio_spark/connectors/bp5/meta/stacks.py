"""Arrays of one type as a single variable with more steps, so that numpy's calls are made once for all of them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from dataclasses import replace

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.meta.blocks import dimensions_of, read_counts
from pbio_spark.connectors.bp5.meta.formats import VariablePlace
from pbio_spark.connectors.bp5.meta.metadata import FormatBlocks, Located


def stackable(located: Located, names: Iterable[str]) -> list[list[str]]:
    """Variables in classes that `stacked` takes; one that cannot be stacked is alone in its class."""
    classes: dict[object, list[str]] = {}
    for name in names:
        places = [place for group in located.groups if (place := group.form.places.get(name)) is not None]
        ways = {(place.variable[1:], place.record and place.record.has_operator) for place in places}
        is_alone = len(ways) != 1 or places[0].record is None or located.rows != len(located.steps)
        classes.setdefault(name if is_alone else ways.pop(), []).append(name)
    return list(classes.values())


def stacked(located: Located, names: Sequence[str]) -> Located:
    """Steps in which the first name stands for all of these arrays: the steps of each follow those of the one before.

    Errors in them name the wrong variable; reading the arrays one by one finds the right one.
    """
    found = Located(located.file, [*located.steps] * len(names), replace(located.header, flatten=False))
    for group in located.groups:
        places = [(i, place) for i, name in enumerate(names) if (place := group.form.places.get(name)) is not None]
        for record in {id(place.record) for _, place in places}:
            numbers, some = zip(*((i, place) for i, place in places if id(place.record) == record), strict=True)
            one = _stack(group, some, names[0])
            one.located, one.step = found, one.step + np.tile(numbers, len(group)) * len(located.steps)
            found.groups.append(one)
    return found


def _stack(group: FormatBlocks, places: Sequence[VariablePlace], name: str) -> FormatBlocks:
    """A group in which each block is repeated for each of some arrays, and has only the description of that one."""
    first, count = places[0], len(places)
    assert first.record is not None
    form = copy(group.form)
    form.places = {name: VariablePlace(first.variable._replace(name=name), 0, None, first.record)}
    step, writer, start, room = (one.repeat(count) for one in (group.step, group.writer, group.start, group.room))
    found = FormatBlocks(form, group.buffer, step, writer, start, room, group.located)
    columns = np.array([place.offset for place in places])[:, None] + np.arange(first.record.length)
    found.fixed = group.fixed.take(columns, axis=1).reshape(-1, first.record.length)
    found.bits = group.bits[:, [place.bit for place in places]].reshape(-1, 1)
    return found


def with_dimensions(
    group: FormatBlocks, errors: list[PbioError] | None = None
) -> Iterator[tuple[VariablePlace, Sequence[int]]]:
    """The variables that some block of a group has, and their numbers of dimensions there, ascending.

    Raises PBIO_BAD_BP5, unless there is a list for the errors.
    """
    places, classes = group.places(), dict[int, list[VariablePlace]]()
    for place in places:
        if place.record is not None:
            classes.setdefault(id(place.record), []).append(place)
    known: dict[int, int] = {}
    for some in classes.values():
        stack = _stack(group, some, "")
        rows = np.flatnonzero(stack.bits)
        try:
            dimensions, _, _ = read_counts(stack, stack.form.places[""], rows)
        except PbioError:
            continue
        last = np.zeros(len(some), np.int64)
        last[rows % len(some)] = dimensions
        if (last[rows % len(some)] == dimensions).all():
            known.update(zip((place.bit for place in some), last.tolist(), strict=True))
    for place in places:
        try:
            is_known = place.record is None or place.bit in known
            yield place, (known.get(place.bit, 0),) if is_known else sorted(dimensions_of(group, place))
        except PbioError as error:
            if errors is None:
                raise
            errors.append(error)
