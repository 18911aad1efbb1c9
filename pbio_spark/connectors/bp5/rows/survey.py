"""Datasets -> the columns that they can give, and what attributes say about them."""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import pyarrow as pa

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.errors import bad
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.attributes import DatasetAttribute
from pbio_spark.connectors.bp5.meta.blocks import NOT_STORED, read_blocks
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.meta.metadata import Located
from pbio_spark.connectors.bp5.meta.scalars import lowest, read_scalars
from pbio_spark.connectors.bp5.meta.stacks import with_dimensions
from pbio_spark.connectors.bp5.meta.variables import STRING, STRUCTURE, Shape, Variable
from pbio_spark.connectors.bp5.rows.arrow.leaves import kind_of_scaled, natural_type, wider
from pbio_spark.formats.arrow.metadata import SPARK_KEY

CHUNK = 16 << 20
"""About how many bytes of metadata are held at once."""
SEPARATOR = "/"
UNIT_SI = "unitSI"
UNIT_NAMES = ("units", "unit")
"""The attributes of a variable that name its unit."""
DATA = "/__data__"
"""The end of the names of arrays in series whose attributes are variables, as openPMD-api 0.14 and 0.15 can write."""
NO_NUMBERS = (11, STRING, STRUCTURE)
"""Types whose values are not multiplied."""


@dataclass
class Survey:
    """The content of some steps of a dataset.

    Attributes:
        types: by variable, each form that a format gives it, with its dimensions; no variable that all steps lack.
        attributes: those after the last step, whichever step defined them.
        changed: of the attributes that had several values, each value and the step from which it holds.
        first: by variable, the number of the first step that has it.
        units: by variable, each value that its `unitSI` had, and the step that set it.
        valued: the variables that may have stored values. A derived one may have only statistics, or an expression.
        errors: what is wrong with steps that were left out.
    """

    dataset: Dataset
    types: dict[str, list[tuple[Variable, int]]] = field(default_factory=dict)
    attributes: dict[str, DatasetAttribute] = field(default_factory=dict)
    changed: dict[str, list[tuple[int, Any]]] = field(default_factory=dict)
    first: dict[str, int] = field(default_factory=dict)
    units: dict[str, list[tuple[int, Any]]] = field(default_factory=dict)
    valued: set[str] = field(default_factory=set)
    errors: list[PbioError] = field(default_factory=list)

    def history(self, attribute: str) -> list[tuple[int, Any]]:
        """Each value of an attribute, and the step from which it holds. The first value holds from step 0."""
        if attribute not in self.attributes:
            return []
        return self.changed.get(attribute) or [(0, self.attributes[attribute].value)]


def since(history: Sequence[tuple[int, Any]], first: int) -> list[tuple[int, Any]]:
    """The entry of a history that holds in a step, and the later ones.

    >>> since([(0, "m"), (2, "cm"), (5, "mm")], 3)
    [(2, 'cm'), (5, 'mm')]
    """
    before = [entry for entry in history if entry[0] <= first]
    return [*before[-1:], *history[len(before) :]]


def survey(dataset: Dataset, folder: DatasetFolder, steps: Sequence[Step], *, strict: bool) -> Survey:
    """The content of the steps, and the attributes of the dataset up to the last of them, including earlier steps.

    Args:
        strict: whether a bad step is an error; otherwise it is left out.

    Raises what `Dataset.locate` and `Dataset.attributes` raise.
    """
    found = Survey(dataset)
    for some in chunks(steps):
        _take_types(found, folder, some, strict=strict)
    first, last = (steps[0].number, steps[-1].number) if steps else (0, -1)
    _take_attributes(found, folder, dataset.steps[:first], strict=False)
    _take_attributes(found, folder, dataset.steps[first : last + 1], strict=strict)
    _take_unit_variables(found, folder, dataset.steps[: last + 1])
    found.units |= {name + DATA: values for name, values in found.units.items() if name + DATA in found.types}
    return found


def add_attributes(found: Survey, folder: DatasetFolder, steps: Sequence[Step]) -> None:
    """Add the attributes and units of further steps to a survey. Damage is left to the reading of its step."""
    _take_attributes(found, folder, steps, strict=False)
    _take_unit_variables(found, folder, steps)


def chunks(steps: Sequence[Step], most: int = CHUNK) -> Iterator[Sequence[Step]]:
    """Steps in groups with a limited size of metadata."""
    begin = size = 0
    for i, step in enumerate(steps):
        if i > begin and size + step.length > most:
            yield steps[begin:i]
            begin, size = i, 0
        size += step.length
    if begin < len(steps):
        yield steps[begin:]


def halves(error: PbioError, steps: Sequence[Step], *, flatten: bool) -> list[Sequence[Step]]:
    """Steps in two parts, if they cannot be read together because a type changes among them; else none."""
    if error.code != "PBIO_CANNOT_MERGE" or len(steps) < 2 or flatten:
        return []
    return [steps[: len(steps) // 2], steps[len(steps) // 2 :]]


def _take_types(found: Survey, folder: DatasetFolder, steps: Sequence[Step], *, strict: bool) -> None:
    """Note the variables. Damage costs only the step that has it."""
    try:
        located = found.dataset.locate(folder, steps)
        seen = list(_types(located, None if strict or len(steps) > 1 else found.errors))
    except PbioError as error:
        if strict:
            raise
        if len(steps) == 1:
            found.errors.append(error)
        for step in steps if len(steps) > 1 else ():
            _take_types(found, folder, [step], strict=False)
        return
    for variable, dimensions, first in seen:
        found.first[variable.name] = min(first, found.first.get(variable.name, first))
        known = found.types.setdefault(variable.name, [])
        if (variable, dimensions) not in known:
            known.append((variable, dimensions))
        if variable.name not in found.valued and (not variable.is_derived or _has_values(located, variable.name)):
            found.valued.add(variable.name)


def _has_values(located: Located, name: str) -> bool:
    try:
        blocks = read_blocks(located, name, None, column_major=False)
    except PbioError:  # reading the variable reports it
        return True
    return blocks is not None and bool((blocks.location != NOT_STORED).any())


def _types(located: Located, errors: list[PbioError] | None) -> Iterator[tuple[Variable, int, int]]:
    """Each variable of each format, its dimensions, and its first step. Raises PBIO_BAD_BP5 without a list for it."""
    for group in located.groups:
        first = group.step[group.bits.argmax(axis=0)].tolist()
        for place, ways in with_dimensions(group, errors):
            for way in ways:
                yield place.variable, way, located.steps[first[place.bit]].number


def _take_attributes(found: Survey, folder: DatasetFolder, steps: Sequence[Step], *, strict: bool) -> None:
    try:
        changes = list(found.dataset.attribute_changes(folder, steps))
    except PbioError as error:
        if strict:
            raise
        if len(steps) == 1:
            found.errors.append(error)
        for step in steps if len(steps) > 1 else ():
            _take_attributes(found, folder, [step], strict=False)
        return
    for step, attribute in changes:
        former = found.attributes.get(attribute.name, attribute)
        if former.value != attribute.value:
            found.changed.setdefault(attribute.name, [(0, former.value)]).append((step.number, attribute.value))
        found.attributes[attribute.name] = attribute
        if attribute.name.endswith(SEPARATOR + UNIT_SI):
            is_alone = attribute.is_array and len(attribute.value) == 1
            _take_unit(found, attribute.name, step, attribute.value[0] if is_alone else attribute.value)


def _take_unit_variables(found: Survey, folder: DatasetFolder, steps: Sequence[Step]) -> None:
    """Note the units that are variables, unless an attribute has the same name."""
    names = [name for name in found.dataset.formats.variables if name.endswith(SEPARATOR + UNIT_SI)]
    names = [name for name in names if name not in found.attributes]
    for some in chunks(steps) if names else ():
        _take_unit_values(found, folder, some, names)


def _take_unit_values(found: Survey, folder: DatasetFolder, steps: Sequence[Step], names: Sequence[str]) -> None:
    try:
        located = found.dataset.locate(folder, steps)
        values = [(name, *one) for name in names for one in _unit_values(located, name)]
    except PbioError:  # reading the step reports it
        for step in steps if len(steps) > 1 else ():
            _take_unit_values(found, folder, [step], names)
        return
    for name, step, value in values:
        _take_unit(found, name, step, value)


def _unit_values(located: Located, name: str) -> Iterator[tuple[Step, Any]]:
    for group, place, rows in located.having(name):
        if place.variable.is_array:
            yield located.steps[int(group.step[rows[0]])], f"a {place.variable.shape}"
            return
    if (scalars := read_scalars(located, name)) is not None:
        scalars = lowest(scalars)
        yield from zip((located.steps[row] for row in scalars.row.tolist()), scalars.values.tolist(), strict=True)


def _take_unit(found: Survey, name: str, step: Step, value: Any) -> None:
    if owner := name.rpartition(SEPARATOR)[0]:
        values = found.units.setdefault(owner, [])
        if not values or repr(values[-1][1]) != repr(value):
            values.append((step.number, value))


def scales_of(found: Survey, names: Iterable[str]) -> dict[str, float]:
    """The `unitSI` of some variables, by name.

    Raises PBIO_BAD_BP5 if it is not a number by which values can be multiplied, or is not the same in all steps.
    """
    scales: dict[str, float] = {}
    for name in names:
        values, first = found.units.get(name, []), found.first.get(name, 0)
        if not values or name not in found.types:
            continue
        (step, value), *others = since(values, first)
        reason = None
        if others:
            reason = f"unitSI changes from {value} to {others[0][1]} in step {others[0][0]}"
        elif step > first:
            reason = f"unitSI is set in step {step}, but values come from step {first} on"
        elif isinstance(value, bool) or not isinstance(value, int | float):
            reason = f"unitSI is {value!r}, not a number"
        elif not math.isfinite(value) or not value:
            reason = f"unitSI is {value}, by which nothing can be multiplied"
        elif any(way.type in NO_NUMBERS for way, _ in found.types[name]):
            reason = f"values of type {found.types[name][0][0].type_name} cannot be multiplied by unitSI"
        if reason is not None:
            error = bad(reason, file=found.dataset.path, variable=name)
            error.hint = "read other steps (fromStep, toStep), leave the variable out, or do without applyUnitSI"
            raise error
        scales[name] = float(value)
    return scales


def columns_of(
    surveys: Sequence[Survey], names: Iterable[str], unsigned_long_as: str, *, scaled: bool
) -> list[pa.Field]:
    """A column for each of some variables of datasets.

    Args:
        names: of variables that at least one dataset has.
        scaled: whether values are multiplied by `unitSI`, where they have one.

    Raises PBIO_CANNOT_MERGE for a variable that no column can hold.
    """
    types: dict[str, pa.DataType | None] = dict.fromkeys(names)
    notes: dict[str, list[tuple[str, Any]]] = {name: [] for name in types}
    for found in surveys:
        known: dict[object, pa.DataType] = {}
        for name in filter(types.__contains__, found.types):
            for variable, dimensions in found.types[name]:
                unit = scaled and name in found.units
                if (own := known.get(key := (variable[1:], dimensions, unit))) is None:
                    own = known[key] = _column_type(found.dataset, variable, dimensions, unsigned_long_as, scaled=unit)
                types[name] = merged_type(types[name], own, name, found.dataset.path)
        for attribute in found.attributes.values():
            if (owner := owner_of(attribute.name, found.types)) in notes:
                note = attribute.name[len(owner) + 1 :]
                notes[owner].append((note, attribute.value))
                if note in (*UNIT_NAMES, UNIT_SI):  # the last unit must not label the values of an earlier one
                    notes[owner] += [
                        (note, unit) for _, unit in since(found.history(attribute.name), found.first[owner])
                    ]
    return [pa.field(valid_text(name), type_, metadata=agreed(notes[name])) for name, type_ in types.items()]


def merged_type(known: pa.DataType | None, own: pa.DataType, name: str, path: str) -> pa.DataType:
    """The type of a column that also holds another type. Raises PBIO_CANNOT_MERGE."""
    merged = own if known is None else wider(known, own)
    if merged is None:
        hint = Remedies(
            Remedy("name its type with {schema}"), "read runs by themselves with fromStep and toStep", by=", or "
        )
        reason = f"a variable is {known} in some steps and {own} in others"
        raise PbioError("PBIO_CANNOT_MERGE", reason, file=path, field=name, hint=hint)
    return merged


def element_type(dataset: Dataset, variable: Variable, unsigned_long_as: str, *, scaled: bool) -> pa.DataType:
    """The type of an element of a variable, or of its value."""
    kind = np.dtype(object) if variable.type == STRING else dataset.kind(variable)
    return natural_type(kind_of_scaled(kind, 1.0 if scaled else None), variable, unsigned_long_as)


def _column_type(
    dataset: Dataset, variable: Variable, dimensions: int, unsigned_long_as: str, *, scaled: bool
) -> pa.DataType:
    type_ = element_type(dataset, variable, unsigned_long_as, scaled=scaled)
    levels = dimensions + (variable.shape is Shape.LOCAL_ARRAY)
    for _ in range(1 if variable.shape is Shape.LOCAL_VALUE else levels):
        type_ = pa.list_(type_)
    return type_


def owner_of(attribute: str, variables: Container[str]) -> str | None:
    """The variable that an attribute belongs to: the one with the longest name.

    >>> owner_of("x/y/units", {"x", "x/y"}), owner_of("units", {"x"})
    ('x/y', None)
    """
    while attribute := attribute.rpartition(SEPARATOR)[0]:
        if attribute in variables:
            return attribute
    return None


def agreed(notes: Iterable[tuple[str, Any]]) -> dict[bytes, str] | None:
    """Names and values of attributes as a column's metadata, without those whose values differ."""
    found: dict[str, Any] = {}
    differing: set[str] = set()
    for name, value in notes:
        first = found.setdefault(name, value)
        if first != value and plain(first) != plain(value):
            differing.add(name)
    kept = {valid_text(name): plain(value) for name, value in found.items() if name not in differing}
    return {SPARK_KEY: json.dumps(kept)} if kept else None


def plain(value: Any) -> Any:
    """A value as JSON; a value that JSON lacks becomes text."""
    if type(value) is float and math.isfinite(value):
        return value
    if isinstance(value, list):
        if set(map(type, value)) == {float} and math.isfinite(sum(value)):
            return value
        listed = [plain(one) for one in value]
        kinds = {type(one) for one in listed}
        if kinds == {int, float}:
            return [float(one) for one in listed]
        return listed if len(kinds) < 2 else [str(one) for one in listed]
    if isinstance(value, complex):
        return [plain(value.real), plain(value.imag)]
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, str):
        return valid_text(value)
    if isinstance(value, float) and not math.isfinite(value):
        return str(value)
    return str(value) if isinstance(value, int) and abs(value) >= 1 << 63 else value


def apart(
    error: PbioError, steps: Sequence[Step], *, flatten: bool, fails: Callable[[PbioError], bool]
) -> list[Sequence[Step]]:
    """The parts in which to read steps again after an error; none if it is that of one row. Raises it if it `fails`."""
    if parts := halves(error, steps, flatten=flatten):
        return parts
    if fails(error):
        raise error
    return [[step] for step in steps] if len(steps) > 1 and not flatten else []
