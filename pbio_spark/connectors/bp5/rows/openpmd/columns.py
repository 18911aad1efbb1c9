"""The record components of an iteration -> its columns: where the values of each come from."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeAlias

import numpy as np

from ecode.support.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.errors import warn_once
from pbio_spark.connectors.bp5.meta.attributes import DatasetAttribute
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.meta.metadata import Array
from pbio_spark.connectors.bp5.meta.variables import LONG_DOUBLE, NUMBERS
from pbio_spark.connectors.bp5.rows.arrow.leaves import kind_of_scaled, scaled
from pbio_spark.connectors.bp5.rows.openpmd.series import Component, Snapshot, listed


@dataclass(frozen=True, slots=True)
class Repeated:
    """The same value in each row, as an array of one."""

    value: Array

    @property
    def kind(self) -> np.dtype[Any]:
        return self.value.dtype


@dataclass(frozen=True, slots=True)
class FromArray:
    """The elements of a variable, times a scale."""

    variable: str
    scale: float | None
    kind: np.dtype[Any]


@dataclass(frozen=True, slots=True)
class Axis:
    """The index in a dimension; or with a grid, (offset + (index + position) * spacing) * unit."""

    dimension: int
    grid: tuple[float, float, float, float] | None = None

    @property
    def kind(self) -> np.dtype[Any]:
        return np.dtype(np.int64 if self.grid is None else np.float64)

    def values(self, low: int, high: int) -> Array:
        if self.grid is None:
            return np.arange(low, high)
        offset, position, spacing, unit = self.grid
        return (offset + (np.arange(low, high) + position) * spacing) * unit


@dataclass(frozen=True, slots=True)
class Shifted:
    """A position plus its offset, both doubles."""

    position: Repeated | FromArray
    offset: Repeated | FromArray

    @property
    def kind(self) -> np.dtype[Any]:
        return np.dtype(np.float64)


Origin: TypeAlias = Repeated | FromArray | Axis | Shifted


@dataclass(frozen=True, slots=True)
class Iteration:
    """The rows of one iteration.

    Attributes:
        steps: those that hold its arrays.
        added: by name, the columns that are not records: the iteration, its time, indexes and coordinates.
        records: the others.
        shape: that constants give; it counts if there is no array.
        extents: by column, the readings of the shape of a mesh's constant, one of which the arrays must have too.
        notes: by column, the names and values of its attributes.
        damage: why there are no columns.
        units: by column, the factor that makes SI units of its values as they are stored.
    """

    steps: tuple[Step, ...]
    added: Mapping[str, Origin] = field(default_factory=dict)
    records: Mapping[str, Origin] = field(default_factory=dict)
    shape: tuple[int, ...] = (0,)
    notes: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    damage: PbioError | None = None
    extents: Mapping[str, tuple[tuple[int, ...], ...]] = field(default_factory=dict)
    units: Mapping[str, float] = field(default_factory=dict)

    @property
    def columns(self) -> dict[str, Origin]:
        return {**self.added, **self.records}

    def renamed(self, names: Mapping[str, str]) -> Iteration:
        """With other names for added columns."""
        return replace(self, added={names[name]: origin for name, origin in self.added.items()})


def snapshot_to_iteration(
    snapshot: Snapshot, dataset: Dataset, *, is_mesh: bool, unit_si: bool, offsets: bool
) -> Iteration:
    """The columns of an iteration.

    Args:
        unit_si: whether values, times and coordinates are in SI units.
        offsets: whether `positionOffset` is added to `position`.

    Raises PBIO_BAD_BP5 for an attribute that the standard forbids, PBIO_INCOMPATIBLE_TYPE, PBIO_NAME_COLLISION.
    """
    components = {one.path: one for one in snapshot.components}
    shape, dimensions = _extent(snapshot.components)
    records: dict[str, Origin] = {}
    notes, extents, units = {}, {}, {}
    for path, one in components.items():
        if offsets and path[0] == "positionOffset" and ("position", *path[1:]) in components:
            continue
        if one.variable is None and 0 in (_shape(one) or ()) and 0 not in shape:
            continue  # an empty component beside others
        name = valid_text("_".join(path))
        if name in records:
            raise _collision(name, "two record components")
        if is_mesh and one.variable is None and (extent := _shape(one)) is not None and all(extent):
            # openPMD-api stores the shape as it is given, in any dataOrder.
            extents[name] = (extent, extent[::-1]) if _is_fortran(one.attributes) else (extent,)
        offset = components.get(("positionOffset", *path[1:])) if offsets and path[0] == "position" else None
        records[name] = _record(one, offset, dataset, unit_si=unit_si)
        units[name] = _factor(one.attributes, "unitSI")
        notes[name] = {key: _note(note) for key, note in one.attributes.items() if key not in ("value", "shape")}
    time = _numbers(snapshot.attributes, "time", None)
    added: dict[str, Origin] = {"iteration": Repeated(np.array([snapshot.number], np.uint64).astype(np.int64))}
    if time:
        added["time"] = Repeated(np.array(time[:1]) * (_unit(snapshot.attributes, "timeUnitSI") if unit_si else 1))
        units["time"] = _factor(snapshot.attributes, "timeUnitSI")
    added |= {"index" if dimensions == 1 else f"index{i}": Axis(i) for i in range(dimensions)}
    axes = _coordinates(snapshot.components, dimensions, unit_si=unit_si) if is_mesh else {}
    for place, (label, axis) in enumerate(axes.items()):
        # A label is the dataset's own name: like a record, it makes `time` or `index` give way.
        columns = records if label.lower() in added else added
        if label in columns:
            raise _collision(label, "an axis and a record component")
        columns[label], mesh = axis, snapshot.components[0].attributes
        units[label] = _factor(mesh, "gridUnitSI", ~place if _is_fortran(mesh) else place)
    return Iteration(snapshot.steps, added, records, shape, notes, extents=extents, units=units)


def _collision(name: str, what: str) -> PbioError:
    reason = f"{what} make the column {name!r}"
    return PbioError("PBIO_NAME_COLLISION", reason, field=name, hint="read them with rows=elements")


def _note(attribute: DatasetAttribute) -> Any:
    if attribute.type != LONG_DOUBLE:
        return attribute.value
    return listed(attribute) if attribute.is_array else listed(attribute)[0]


def _extent(components: Sequence[Component]) -> tuple[tuple[int, ...], int]:
    """The shape that constants give, and the dimensions of the rows."""
    shapes = {shape for one in components if one.variable is None and (shape := _shape(one)) is not None}
    filled = sorted(shape for shape in shapes if math.prod(shape))
    arrays = [one.dimensions for one in components if one.variable is not None]
    if arrays:
        return (1,) * arrays[0], arrays[0]
    if any(one.path[0] == "position" and _shape(one) == (0,) for one in components):
        return (0,), 1  # no particles, whatever other constants have kept from earlier steps
    if len(filled) > 1:
        raise differing(f"constant components differ in shape: {filled[0]} and {filled[1]}")
    shape = filled[0] if filled else max(shapes, key=len, default=(0,))
    return shape, len(shape)


def differing(reason: str) -> PbioError:
    """The error for components that cannot share rows."""
    hint = "read them by themselves: mesh=E/x names one component, and rows=elements reads any array"
    return PbioError("PBIO_INCOMPATIBLE_TYPE", reason, hint=hint)


def _shape(component: Component) -> tuple[int, ...] | None:
    if "shape" not in component.attributes:
        return None
    shape = listed(component.attributes["shape"])
    if not shape or not all(isinstance(length, int) and length >= 0 for length in shape):
        raise _invalid(component.attributes["shape"], "a shape")
    if math.prod(shape) >= 1 << 62:  # openPMD-api's mark of an undefined extent
        return None
    return tuple(reversed(shape) if _is_fortran(component.attributes) else shape)


def _is_fortran(attributes: Mapping[str, DatasetAttribute]) -> bool:
    """Whether the attributes of a mesh list its axes in the reverse order of its arrays' dimensions."""
    return "dataOrder" in attributes and listed(attributes["dataOrder"]) == ["F"]


def _record(component: Component, offset: Component | None, dataset: Dataset, *, unit_si: bool) -> Origin:
    unit = _unit(component.attributes, "unitSI") if unit_si or offset is not None else None
    if offset is None or unit is None:
        return _values(component, dataset, unit, is_forced=False)
    common = 1.0 if unit_si else unit
    return Shifted(
        _values(component, dataset, unit / common, is_forced=True),
        _values(offset, dataset, _unit(offset.attributes, "unitSI") / common, is_forced=True),
    )


def _values(component: Component, dataset: Dataset, scale: float | None, *, is_forced: bool) -> Repeated | FromArray:
    """Integers with the unit 1, such as IDs, stay integers unless the scale is forced."""
    variable = component.variable
    code = component.attributes["value"].type if variable is None else variable.type
    kind = np.dtype("f8" if code == LONG_DOUBLE else NUMBERS[code]) if variable is None else dataset.kind(variable)
    if scale == 1 and kind.kind not in "fc" and not is_forced:
        scale = None
    if scale is not None and kind.kind not in ("iuf" if is_forced else "iufc"):
        reason = "the values cannot be multiplied by unitSI, or added to"
        hint = "do without applyUnitSI and applyPositionOffset"
        raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field="/".join(component.path), hint=hint)
    if variable is not None:
        return FromArray(variable.name, scale, kind_of_scaled(kind, scale))
    value = listed(component.attributes["value"])
    if len(value) != 1 or isinstance(value[0], bytes):
        raise _invalid(component.attributes["value"], "one number")
    return Repeated(scaled(np.array(value, kind), scale))


def _coordinates(components: Sequence[Component], dimensions: int, *, unit_si: bool) -> dict[str, Origin]:
    """Along an axis on which the components are staggered, the coordinate is that of the cell's lower edge."""
    (first, *others) = grids = [_grid(one.attributes, dimensions, unit_si=unit_si) for one in components]
    for one, grid in zip(components[1:], others, strict=True):
        if [axis[:5] for axis in grid] != [axis[:5] for axis in first]:
            raise differing(f"the meshes {components[0].path[0]!r} and {one.path[0]!r} have different grids")
    if not first:
        warn_once(f"the mesh {components[0].path[0]!r} has no coordinates: its attributes do not describe each axis")
    found: dict[str, Origin] = {}
    for i, (label, dimension, offset, spacing, unit, position) in enumerate(first):
        shared = position if all(grid[i][5] == position for grid in grids) else 0.0
        found[label] = Axis(dimension, (offset, shared, spacing, unit))
    return found


def _grid(
    attributes: Mapping[str, DatasetAttribute], dimensions: int, *, unit_si: bool
) -> list[tuple[str, int, float, float, float, float]]:
    """The label, dimension, offset, spacing, unit and position in the cell of each axis; none if some are missing."""
    text = {name: listed(attributes[name]) for name in ("axisLabels", "geometry") if name in attributes}
    labels = [valid_text(str(label)) for label in text.get("axisLabels", [])]
    count = len(labels)
    modes = int(text.get("geometry") == ["thetaMode"] and dimensions == count + 1)
    spacing = _numbers(attributes, "gridSpacing", None)
    offset, position = _numbers(attributes, "gridGlobalOffset", 0.0), _numbers(attributes, "position", 0.0)
    unit = _numbers(attributes, "gridUnitSI", 1.0) if unit_si else [1.0]
    offset, unit, position = (one * count if len(one) == 1 else one for one in (offset, unit, position))
    if count + modes != dimensions or {len(set(labels)), len(spacing), len(offset), len(unit)} != {count}:
        return []
    position = position[-count:] if len(position) >= count else [0.0] * count
    order = slice(None, None, -1 if _is_fortran(attributes) else 1)
    places = range(modes, dimensions)
    return list(zip(labels[order], places, offset[order], spacing[order], unit[order], position[order], strict=True))


def _numbers(attributes: Mapping[str, DatasetAttribute], name: str, default: float | None) -> list[float]:
    if name not in attributes:
        return [] if default is None else [default]
    values = listed(attributes[name])
    if not all(isinstance(value, int | float) for value in values):
        raise _invalid(attributes[name], "a number")
    return [float(value) for value in values]


def _factor(attributes: Mapping[str, DatasetAttribute], name: str, axis: int = 0) -> float:
    """A unit that is not applied, and so need not be valid; 1 if it is not."""
    values = listed(attributes[name]) if name in attributes else []
    value = values[axis] if -len(values) <= axis < len(values) else values[0] if values else 1
    return float(value) if isinstance(value, int | float) and math.isfinite(value) else 1.0


def _unit(attributes: Mapping[str, DatasetAttribute], name: str) -> float:
    unit = _numbers(attributes, name, 1.0)
    if len(unit) != 1 or not math.isfinite(unit[0]) or not unit[0]:
        raise _invalid(attributes[name], "a factor")
    return unit[0]


def _invalid(attribute: DatasetAttribute, what: str) -> PbioError:
    reason = f"the attribute is {attribute.value!r}, not {what}"
    return PbioError("PBIO_BAD_BP5", reason, field=attribute.name, hint="rows=elements reads the arrays as they are")
