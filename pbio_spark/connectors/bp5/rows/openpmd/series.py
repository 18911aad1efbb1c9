"""The steps of a dataset -> its openPMD iterations, and the record components of a species or of meshes in each.

File-based and group-based series keep iteration N below `/data/N/`, in any number of steps. A variable-based series
keeps one iteration in each step below `/data/`, and its number in the attribute `snapshot`.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.data.arrays import read_arrays
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.attributes import DatasetAttribute
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.meta.metadata import Located
from pbio_spark.connectors.bp5.meta.scalars import read_scalars
from pbio_spark.connectors.bp5.meta.stacks import with_dimensions
from pbio_spark.connectors.bp5.meta.variables import CHAR, LONG_DOUBLE, NUMBERS, STRING, Variable
from pbio_spark.connectors.bp5.rows.survey import DATA

MAJOR_VERSIONS = ("1", "2")
"""Of the standard. Another one may give the same attributes another meaning."""

_PATH = re.compile(r"/data/(?:(\d+)/)?(.*)", re.DOTALL | re.ASCII)
_GROUPS = "__openPMD_groups"
"""The prefix of attributes that openPMD-api sets for each group in each step that has it."""

Groups = dict[str, dict[str, DatasetAttribute]]
"""Attributes by the path of their owner in an iteration, and by name."""


@dataclass(frozen=True, slots=True)
class Component:
    """A record component.

    Attributes:
        path: its record, and its own name unless the record is scalar.
        attributes: of the record and of the component, by name.
        variable, dimensions: of its array; a constant has none.
    """

    path: tuple[str, ...]
    attributes: Mapping[str, DatasetAttribute]
    variable: Variable | None = None
    dimensions: int = 0


@dataclass(frozen=True, slots=True)
class Snapshot:
    """What one iteration has of a species or of meshes.

    Attributes:
        steps: those that hold its arrays.
        attributes: of the iteration.
    """

    number: int
    steps: tuple[Step, ...]
    attributes: Mapping[str, DatasetAttribute]
    components: tuple[Component, ...]


@dataclass
class _Content:
    """What steps have said of an iteration so far; paths are relative to it."""

    groups: Groups = field(default_factory=dict)
    arrays: dict[str, tuple[Variable, int]] = field(default_factory=dict)
    steps: list[Step] = field(default_factory=list)
    first: Step | None = None


class Series:
    """The iterations of one dataset, found by walking through its steps.

    Attributes:
        is_openpmd: whether the dataset says that it is a series.
        known: the species, or the meshes and their components, that it has.
        damage: the steps that could not be read.
    """

    def __init__(self, dataset: Dataset, species: str | None, meshes: Sequence[str]) -> None:
        self.dataset, self.species, self.meshes = dataset, species, meshes
        self.known: set[str] = set()
        self.damage: list[tuple[Step, PbioError]] = []
        self._root: dict[str, DatasetAttribute] = {}
        self._numbered: dict[int, _Content] = {}
        self._running: Groups = {}
        self._owners: dict[str, dict[str, DatasetAttribute] | None] = {}
        self._snapshots: dict[int, Snapshot] = {}
        self._lost: PbioError | None = None
        self._has_attribute_variables = "/openPMD" in dataset.formats.variables
        self._has_numbers = any((match := _PATH.fullmatch(name)) and match[1] for name in dataset.formats.variables)

    @property
    def is_openpmd(self) -> bool:
        return "/openPMD" in self._root

    def walk(self, folder: DatasetFolder, steps: Sequence[Step]) -> list[Snapshot]:
        """The iterations that end in some steps, in ascending order. One that was written again counts once.

        Raises PBIO_UNSUPPORTED_BP5 for an unknown major version of the standard.
        """
        if not steps:
            return []
        for step in self.dataset.steps[: steps[-1].number + 1]:
            is_wanted = step.number >= steps[0].number
            try:
                self._step(folder, step, is_wanted=is_wanted)
            except PbioError as error:
                if is_wanted:
                    self.damage.append((step, error))
        self._check_version()
        for number, content in self._numbered.items():
            own = content.steps or ([content.first] if content.first is not None else [])
            if own and own[-1].number >= steps[0].number:
                self._keep(number, own, content, None)
        return [self._snapshots[number] for number in sorted(self._snapshots)]

    def _check_version(self) -> None:
        version = str(self._root["/openPMD"].value) if self.is_openpmd else MAJOR_VERSIONS[0]
        if version.partition(".")[0] not in MAJOR_VERSIONS:
            reason = f"the series follows openPMD {version[:40]}; only {'.x and '.join(MAJOR_VERSIONS)}.x are known"
            hint = "rows=elements, without species and mesh, reads the arrays as they are"
            raise PbioError("PBIO_UNSUPPORTED_BP5", reason, file=self.dataset.path, hint=hint)

    def _step(self, folder: DatasetFolder, step: Step, *, is_wanted: bool) -> None:
        try:
            changed = self.dataset.attributes(folder, [step])
        except PbioError as error:
            self._lost = error
            raise
        now = _Content(self._running)
        self._take(changed, step)
        if not (is_wanted or self._has_numbers or self._has_attribute_variables):
            return
        located = self.dataset.locate(folder, [step])
        if self._has_attribute_variables:
            more = {one.name: one for one in self._attribute_variables(folder, located)}
            self._take(more, step)
            changed |= more
        for number, path, array in self._arrays(located):
            content = now if number is None else self._numbered.setdefault(int(number), _Content())
            content.arrays[path] = array
            if not content.steps or content.steps[-1] is not step:
                content.steps.append(step)
        if is_wanted and not self._numbered and (now.arrays or any(_PATH.fullmatch(name) for name in changed)):
            if self._lost is not None:  # attributes keep their values from step to step
                raise self._lost
            snapshot = self._running.get("", {}).get("snapshot")
            numbers = [] if snapshot is None else [one for one in listed(snapshot) if isinstance(one, int)]
            self._keep(numbers[-1] if numbers else step.number, [step], now, changed)

    def _take(self, attributes: Mapping[str, DatasetAttribute], step: Step) -> None:
        for name, attribute in attributes.items():
            owner, _, last = name.rpartition("/")
            if owner not in self._owners:
                self._owners[owner] = self._group(owner, step)
            group = self._owners[owner]
            if group is None:
                self._root[name] = attribute
            else:
                group[last] = attribute

    def _group(self, owner: str, step: Step) -> dict[str, DatasetAttribute] | None:
        """The attributes at a path, if that is in an iteration."""
        match = _PATH.fullmatch(f"{owner}/")
        if match is None:
            return None
        groups = self._running
        if match[1] is not None:
            groups = self._numbered.setdefault(int(match[1]), _Content(first=step)).groups
        return groups.setdefault(match[2].removesuffix("/"), {})

    def _arrays(self, located: Located) -> Iterator[tuple[str | None, str, tuple[Variable, int]]]:
        """The iteration, the path and the form of the wanted arrays of a step."""
        for group in located.groups:
            for place, dimensions in with_dimensions(group):
                name = place.variable.name
                match = _PATH.fullmatch(name.removesuffix(DATA))
                is_data = name.endswith(DATA) or not self._has_attribute_variables
                if match is not None and is_data and place.variable.is_array and self._chosen(match[2]):
                    yield match[1], match[2], (place.variable, dimensions[-1])

    def _attribute_variables(self, folder: DatasetFolder, located: Located) -> Iterator[DatasetAttribute]:
        for variable in dict.fromkeys(place.variable for group in located.groups for place in group.places()):
            if variable.name.endswith(DATA):
                continue
            if not variable.is_array and (scalars := read_scalars(located, variable.name)) is not None:
                value = scalars.values.tolist()[0]
                text = variable.type == STRING
                yield DatasetAttribute(variable.name, variable.type, _text(value or b"") if text else value, False)
            elif (blocks := self.dataset.blocks(located, variable.name)) is not None:
                kind = self.dataset.kind(variable)
                data = read_arrays(folder, blocks, located.steps, kind, self.dataset.order).data
                if blocks.dimensions == 2 and variable.type in (1, 5, CHAR) and len(data):  # strings, padded
                    lines = data.reshape(-1, int(blocks.count[0, 1]))
                    yield DatasetAttribute(variable.name, STRING, [_text(line.tobytes()) for line in lines], True)
                else:
                    yield DatasetAttribute(variable.name, variable.type, data.tolist(), True)

    def _chosen(self, path: str) -> tuple[str, ...] | None:
        """The record and the component at a path, if they are wanted."""
        name, default = ("/meshesPath", "meshes/") if self.species is None else ("/particlesPath", "particles/")
        prefix = (str(self._root[name].value) if name in self._root else default).strip("/") + "/"
        if not path.startswith(prefix):
            return None
        parts = tuple(path[len(prefix) :].split("/"))
        if self.species is None:
            names = {parts[0], "/".join(parts)}
            self.known |= names
            return parts if len(parts) <= 2 and not names.isdisjoint(self.meshes) else None
        self.known.add(parts[0])
        is_record = 2 <= len(parts) <= 3 and parts[1] != "particlePatches"
        return parts[1:] if parts[0] == self.species and is_record else None

    def _keep(self, number: int, steps: Sequence[Step], content: _Content, changed: Mapping[str, Any] | None) -> None:
        """Note an iteration. `changed` are the attributes that the step of a variable-based series has set."""
        constants = [
            path
            for path, own in content.groups.items()
            if "value" in own and own["value"].type in NUMBERS and self._is_current(path, changed)
        ]
        components = []
        for path in sorted({*content.arrays, *constants}):
            if (parts := self._chosen(path)) is not None:
                record = content.groups.get(path.rpartition("/")[0], {}) if len(parts) == 2 else {}
                attributes = {**record, **content.groups.get(path, {})}
                components.append(Component(parts, attributes, *content.arrays.get(path, (None, 0))))
        if components:
            self._snapshots[number] = Snapshot(number, tuple(steps), {**content.groups.get("", {})}, tuple(components))

    def _is_current(self, path: str, changed: Mapping[str, Any] | None) -> bool:
        """Whether a constant belongs to a step: ADIOS2 cannot delete the attributes of earlier ones."""
        if changed is None or not (self._has_attribute_variables or f"{_GROUPS}/data" in self._root):
            return True
        return f"{_GROUPS}/data/{path}" in changed or f"/data/{path}/value" in changed


def listed(attribute: DatasetAttribute) -> list[Any]:
    """The values of an attribute, be it one or an array. Long doubles, which openPMD-api's Python bindings write for
    positions and times, become doubles."""
    values = list(attribute.value) if attribute.is_array else [attribute.value]
    return list(map(_double, values)) if attribute.type == LONG_DOUBLE else values


def _double(raw: bytes) -> float | bytes:
    """A little-endian long double of x87 or of IEEE 754, if a double can hold it. x87's last six bytes are padding
    with any content; where both readings make sense, this machine's counts.

    >>> _double(bytes.fromhex("00000000000000c0fe3f") + b"2_adio")
    0.75
    >>> _double(bytes.fromhex("00000000000000a0999999999999fbbf"))
    -0.1
    """
    bits, readings = int.from_bytes(raw, "little"), []
    for width, digits in ((112, bits % (1 << 112) | 1 << 112), (64, bits % (1 << 64) << 1)):
        exponent = (bits >> width & 0x7FFF) - 0x3FFF
        if not bits % (1 << width + 15):
            readings.append(0.0)
        elif abs(exponent) < 1023 and digits >> width:
            readings.append(math.ldexp(digits / (1 << width), exponent) * (-1 if bits >> width + 15 & 1 else 1))
    return readings[0 if np.finfo(np.longdouble).nmant == 112 else -1] if readings else raw


def _text(raw: bytes) -> str:
    return raw.partition(b"\0")[0].decode("utf-8", "surrogateescape")
