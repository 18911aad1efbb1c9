"""What transforms do to each field of their output: copy a field, scale one, compute it, or never write it.

    >>> from ecode.types import FLOAT64, INT32, Field, record
    >>> from morph.transforms import compile_transform
    >>> new = record("r", [Field("key", INT32), Field("celsius", FLOAT64)])
    >>> old = record("r", [Field("id", INT32), Field("f", FLOAT64), Field("both", FLOAT64), Field("x", INT32)])
    >>> text = "old.id = new.key; old.f = new.celsius * 1.8 + 32; old.both = new.key * new.celsius;"
    >>> for (name,), effect in programs_to_effects([compile_transform(text, new, old)]).items():
    ...     print(f"{name}: {effect}")
    id: a copy of key
    f: 1.8 * celsius + 32
    both: computed from celsius, key
    x: never written

`Copy` and `Linear` are promises: they hold for every record and every element of the arrays around the field, and the
field is null where its source is. Wherever control flow, variables or pointers leave doubt, a field is `Computed`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache, reduce
from typing import TYPE_CHECKING, TypeAlias, cast
from weakref import WeakKeyDictionary

import ecode
from ecode.defaults import copied_default, shown_default
from ecode.in_a_row import EACH
from ecode.types import Default, Field, Record
from morph import linear
from morph.analysis.slots import list_declared_empty, list_fields, list_prefixes, slot_to_path
from morph.comparison.convertible import shape
from morph.linear import Operations
from morph.units import Path, struct_at

if TYPE_CHECKING:
    from morph.analysis.assignments import Write
    from morph.analysis.dependences import Dependences


@dataclass(frozen=True, slots=True)
class _OfOneField:
    """
    Attributes:
        source: the field of the input.
        operations: exactly what happens to a number; may be empty if nothing does.
    """

    source: Path
    operations: Operations = field(default=(), compare=False, repr=False)

    @property
    def sources(self) -> frozenset[Path]:
        return frozenset({self.source})

    @property
    def may_lose(self) -> bool:
        """Whether a number may be narrowed, truncated or wrapped on the way."""
        return linear.may_lose(self.operations)


@dataclass(frozen=True, slots=True)
class Copy(_OfOneField):
    """The values of a field of the input, converted at most. Each part of a structure is the part of the same name,
    unchanged or widened; the source may have more parts."""

    def __str__(self) -> str:
        return f"a copy of {'.'.join(self.source)}"


@dataclass(frozen=True, slots=True)
class Linear(_OfOneField):
    """`factor * source + offset`, of a number or of each number of an array."""

    @property
    def factor(self) -> float:
        return linear.factor_and_offset(self.operations)[0]

    @property
    def offset(self) -> float:
        return linear.factor_and_offset(self.operations)[1]

    def __str__(self) -> str:
        factor = f"{self.factor:g} * " * (self.factor != 1)
        offset = f" {'-' if self.offset < 0 else '+'} {abs(self.offset):g}" * (self.offset != 0)
        return f"{factor}{'.'.join(self.source)}{offset}"


@dataclass(frozen=True, slots=True)
class Computed:
    """Any other result, which depends on no fields of the input but `sources`.

    Attributes:
        assigned: what the only statement that writes the field does, if that is a copy or a linear function. It may not
            run, or not for every element.
        strict: the inputs whose nulls the programs do not expect. The field is null if one of them is, although the
            structure around that one is not.
        exact: see `find_exact_source`.
        is_checked: whether `assigned` always runs, unless a generated check of its range ends the record.
        is_in_place: whether each element that `assigned` gives keeps its index.
    """

    sources: frozenset[Path]
    assigned: Copy | Linear | None = field(default=None, compare=False)
    strict: frozenset[Path] = field(default=frozenset(), compare=False)
    exact: Path | None = field(default=None, compare=False)
    is_checked: bool = field(default=False, compare=False)
    is_in_place: bool = field(default=False, compare=False)
    may_lose = True

    def __str__(self) -> str:
        names = ", ".join(sorted(".".join(path) or "the whole record" for path in self.sources))
        return f"computed from {names or 'constants'}"


@dataclass(frozen=True, slots=True)
class Unwritten:
    """The field gets no value: no statement writes it, or it needs the value of such a field.

    Attributes:
        default: what it holds instead: the first default that a version on the way gave it.
    """

    default: Default = field(default=None, compare=False)
    sources: frozenset[Path] = field(default=frozenset(), init=False, repr=False)
    may_lose = False

    def __str__(self) -> str:
        return "never written"


Effect: TypeAlias = Copy | Linear | Computed | Unwritten
Effects: TypeAlias = Mapping[Path, Effect]
"""For each field of a record type, hidden ones too, and structures before their parts. Elements add no name to a path.
A structure that contains itself is entered once."""


def programs_to_effects(programs: Sequence[ecode.Program]) -> Effects:
    """The effects of one or more transforms in a row, by the fields of the first one's input.

    Raises MORPH_TOO_COMPLEX.
    """
    return _effects_in_a_row(tuple(programs))


@lru_cache(maxsize=1 << 10)
def program_to_value_effects(program: ecode.Program) -> Effects:
    """The effects of a program on values that are not null, which do not depend on how its types store nulls.

    `if (present(new.x)) old.x = 2 * new.x; else old.x = 1 / 0;` is linear here, and computed for `programs_to_effects`.
    """
    from morph.analysis.assignments import program_to_writes

    effects = programs_to_effects([program])
    if not any(isinstance(effect, Computed) for effect in effects.values()):
        return effects
    writes = program_to_writes(program.checked, by_bits=True)
    return _Analysis(program, (write for write in writes if not write.refuses_null)).effects


def compose_effects(first: Effects, program: ecode.Program) -> Effects:
    """The effects of transforms in a row that one more follows, which may be written for a twin of their output.

    Raises MORPH_TOO_COMPLEX.
    """
    return _program_to_step(program).follow(first)


def find_exact_source(effect: Effect) -> Path | None:
    """The field of the input that is always copied with its values unchanged, apart from generated checks of their
    range and from the narrowing of floats."""
    if isinstance(effect, Copy):
        return effect.source if linear.is_exact(effect.operations) else None
    return effect.exact if isinstance(effect, Computed) else None


def can_trap(programs: Sequence[ecode.Program], paths: Iterable[Path]) -> bool:
    """Whether transforms in a row may end in a trap while they fill some fields. Copies and linear functions cannot."""
    needed = set(paths)
    for program in reversed(programs):
        effects = programs_to_effects([program])
        of_needed = {path: effect_at(effects, path) for path in needed}
        computed = (path for path, effect in _leaves(effects, of_needed) if isinstance(effect, Computed))
        if program.slices.can_trap(computed):
            return True
        needed = {source for effect in of_needed.values() for source in effect.sources}
    return False


def _leaves(effects: Effects, chosen: Effects) -> Iterator[tuple[Path, Effect]]:
    """Some effects, with those of their visible parts in place of those of structures that only consist of them."""
    parents = {path[:-1] for path in effects}
    for path, effect in effects.items():
        if path not in parents and any(path[:depth] in chosen for depth in range(len(path) + 1)):
            yield path, effect


def effect_at(effects: Effects, path: Path) -> Effect:
    """The effect on a field at any depth, or with the empty path on the whole record."""
    for depth in range(len(path), 0, -1):
        if (effect := effects.get(path[:depth])) is not None:
            is_part = depth < len(path) and isinstance(effect, Copy)
            return Copy(effect.source + path[depth:]) if is_part and isinstance(effect, Copy) else effect
    return Computed(frozenset(source for effect in effects.values() for source in effect.sources))


def effect_to_assignment(effect: Effect) -> Copy | Linear | None:
    """The copy or the linear function that gives a field its value whenever it gets one; None if there is none."""
    return effect.assigned if isinstance(effect, Computed) else None if isinstance(effect, Unwritten) else effect


def unwritten_paths(effects: Effects, record: Record) -> tuple[Path, ...]:
    """The outermost visible fields of a record type that get no value."""
    unwritten = {path for path, effect in effects.items() if isinstance(effect, Unwritten)}
    visible = (path for path, field_ in list_fields(record) if not field_.notes.hidden) if unwritten else ()
    return tuple(path for path in visible if path in unwritten and path[:-1] not in unwritten)


def find_origins(effects: Effects, last: ecode.Program) -> dict[Path, Path]:
    """For fields that transforms in a row take from one field of the input, that field, whose nulls they have.

    These are copies, linear functions, and structures whose written parts all come from one structure in these ways.
    """
    sources: dict[Path, Path] = {}
    around: dict[Path, set[Path | None]] = {}
    for path, field_ in reversed(list(list_fields(parameter_type(last, ecode.Mode.OUT)))):
        effect, of_parts = effects[path], around.get(path, set())
        source = effect.source if isinstance(effect, Copy | Linear) else of_parts.pop() if len(of_parts) == 1 else None
        if source:
            sources[path] = source
        if not field_.notes.hidden and not isinstance(effect, Unwritten):
            around.setdefault(path[:-1], set()).add(source and source[:-1])
    return sources


@lru_cache(maxsize=256)
def _effects_in_a_row(programs: tuple[ecode.Program, ...]) -> Effects:
    return reduce(compose_effects, programs[1:], _program_to_step(programs[0]).effects)


_STEPS: WeakKeyDictionary[ecode.Program, _Step] = WeakKeyDictionary()
_DEPENDENCES: WeakKeyDictionary[ecode.Program, Dependences] = WeakKeyDictionary()


def program_to_dependences(program: ecode.Program) -> Dependences:
    """Raises MORPH_TOO_COMPLEX."""
    from morph.analysis.dependences import find_dependences

    if program not in _DEPENDENCES:
        source, target = parameter_type(program, ecode.Mode.IN), parameter_type(program, ecode.Mode.OUT)
        _DEPENDENCES[program] = find_dependences(program.checked, source, target)
    return _DEPENDENCES[program]


def list_changed(program: ecode.Program) -> Sequence[Path]:
    """The fields of a transform's output that are not their namesakes as they come. Raises MORPH_TOO_COMPLEX."""
    return _program_to_step(program).changed


def _program_to_step(program: ecode.Program) -> _Step:
    from morph.analysis.assignments import program_to_writes

    if (step := _STEPS.get(program)) is None:
        analysis = _Analysis(program, program_to_writes(program.checked))
        step = _STEPS[program] = _Step(analysis.effects, analysis.inputs, analysis.outputs, analysis.parts)
    return step


@dataclass(frozen=True)
class _Step:
    """The effects of one program, ready to follow others. `parts` has the visible ones of the output's structures."""

    effects: Effects
    inputs: Mapping[Path, Field]
    outputs: Mapping[Path, Field]
    parts: Mapping[Path, Sequence[Path]]

    @cached_property
    def changed(self) -> list[Path]:
        return [
            path
            for path, effect in self.effects.items()
            if not (isinstance(effect, Copy) and effect.source == path and linear.is_identity(effect.operations))
        ]

    @cached_property
    def _defaults(self) -> dict[Path, Unwritten]:
        """What the fields that have a default are without a value."""
        changed = set(self.changed)
        kept = (pair for pair in self.inputs.items() if pair[0] in self.outputs and pair[0] not in changed)
        fields = (*self.outputs.items(), *kept)
        return {path: Unwritten(shown_default(own)) for path, own in fields if own.notes.default is not None}

    @cached_property
    def _recoded(self) -> dict[Path, Field]:
        """The source of each copy whose numbers then have another scale or other symbols."""
        recoded = {}
        for path, effect in self.effects.items():
            source = self.inputs.get(effect.source) if isinstance(effect, Copy) else None
            notes = self.outputs[path].notes
            if source and (source.notes.logical, source.notes.symbols) != (notes.logical, notes.symbols):
                recoded[path] = source
        return recoded

    def follow(self, first: Effects) -> Effects:
        namesakes = dict(zip(self.effects, map(first.get, self.effects), strict=True))
        for path in self.changed:
            namesakes[path] = self._after(first, self.effects[path])
        if not all(namesakes.values()):
            namesakes = {path: effect or self._before(first, path) for path, effect in namesakes.items()}
        effects = cast(dict[Path, Effect], namesakes)
        for path, source in self._recoded.items():
            if isinstance(copied := effects[path], Unwritten) and not _is_null(effects.get(path[:-1])):
                effects[path] = Unwritten(copied_default(copied.default, source, self.outputs[path]))
        for path in reversed(self.changed):
            is_assembled = path in self.parts and not isinstance(self.effects[path], Copy)
            if is_assembled and all(_is_null(effects[part]) for part in self.parts[path]):
                effects[path] = Unwritten()
        for path, unwritten in self._defaults.items():
            if _is_null(effects[path]) and not _is_null(effects.get(path[:-1])):
                effects[path] = unwritten
        return effects

    def _before(self, first: Effects, path: Path) -> Effect:
        """The effect of earlier transforms on a field of the input."""
        own, effect = self.inputs.get(path), first.get(path)
        if own is None:
            return effect_at(first, path)
        if effect is None and own.notes.hidden:
            return Computed(frozenset())
        if effect is None or _is_null(effect):
            return Unwritten(None if _is_null(first.get(path[:-1])) else shown_default(own))
        return effect

    def _after(self, first: Effects, effect: Effect) -> Effect:
        """An effect of the program, in terms of the input of the transforms before it."""
        if isinstance(effect, Unwritten):
            return Unwritten()
        last, copied = effect_to_assignment(effect), find_exact_source(effect)
        original = None if copied is None else self._before(first, copied)
        earlier = None if last is None else self._before(first, last.source)
        if isinstance(original, Unwritten) and _keeps_default(last.operations if last else (), original.default):
            return original
        if _is_null(earlier):
            return Unwritten()
        assigned = None if earlier is None else effect_to_assignment(earlier)
        if assigned is not None and last is not None:
            assigned = _assignment(assigned.source, linear.join(assigned.operations, last.operations))
            if not isinstance(earlier, Computed) and not isinstance(effect, Computed):
                return assigned
        strict: set[Path] = set()
        for path in _effect_to_strict(effect):
            operand, around = self._before(first, path), first.get(path[:-1])
            if _is_null(operand) and not _is_null(around):
                return Unwritten()
            strict |= _effect_to_strict(operand) - _effect_to_strict(around)
        sources = frozenset(path for own in effect.sources for path in self._before(first, own).sources)
        steps = [step for step in (earlier, effect) if isinstance(step, Computed)]
        is_checked, is_in_place = all(step.is_checked for step in steps), all(step.is_in_place for step in steps)
        exact = find_exact_source(original or Unwritten())
        return Computed(sources, assigned, frozenset(strict), exact, is_checked, is_in_place)


def _is_null(effect: Effect | None) -> bool:
    return isinstance(effect, Unwritten) and effect.default is None


def _keeps_default(operations: Operations, default: Default) -> bool:
    """Whether a default is a value of each type on the way as it stands; `True` is not 1."""
    may_wrap = isinstance(default, int) and linear.may_wrap(operations, default, default)
    return len({operation.type.kind for operation in operations}) <= 1 and not may_wrap


def _effect_to_strict(effect: Effect | None) -> frozenset[Path]:
    if isinstance(effect, Copy | Linear):
        return frozenset(list_prefixes(effect.source))
    return effect.strict if isinstance(effect, Computed) else frozenset()


def _assignment(source: Path, operations: Operations) -> Copy | Linear:
    is_copy = all(operation.op == "as" for operation in operations)
    return Copy(source, operations) if is_copy else Linear(source, operations)


def parameter_type(program: ecode.Program, mode: ecode.Mode) -> Record:
    """The record type of the input or the output of a transform."""
    (record,) = (param.type for param in program.params if param.mode is mode)
    assert isinstance(record, Record)
    return record


class _Analysis:
    """The effects of one program."""

    def __init__(self, program: ecode.Program, writes: Iterable[Write]) -> None:
        self._program = program
        self.inputs = dict(list_fields(parameter_type(program, ecode.Mode.IN)))
        self.outputs = dict(list_fields(parameter_type(program, ecode.Mode.OUT)))
        self._writes = _group(writes)
        self._entered = {path[:depth] for path in self._writes for depth in range(len(path))}
        self.parts: dict[Path, list[Path]] = {}
        for path, own in self.outputs.items():
            if not own.notes.hidden:
                self.parts.setdefault(path[:-1], []).append(path)
        self.effects: dict[Path, Effect] = dict.fromkeys(self.outputs, Unwritten())
        emptied = list_declared_empty(program.source)
        for path in reversed(self.outputs):
            if any(path[: len(array)] == array for array in emptied):
                continue
            parts = self.parts.get(path)
            self.effects[path] = self._of_structure(path, parts) if parts else self._of_value(path)
        for path, own in self.outputs.items():
            if _is_null(self.effects[path]) and not _is_null(self.effects.get(path[:-1])):
                self.effects[path] = Unwritten(shown_default(own))

    def _around(self, path: Path) -> list[Write]:
        """The writes to a field and to the fields around it."""
        return [write for depth in range(len(path) + 1) for write in self._writes.get(path[:depth], ())]

    def _computed(self, path: Path, assigned: Copy | Linear | None = None) -> Computed:
        from morph.analysis.dependences import slots_to_sources
        from morph.handwritten import list_optional_inputs

        dependence, exact = program_to_dependences(self._program).fields[path], self._find_exact(path)
        of_parts = (source for part in self.parts.get(path, ()) for source in self.effects[part].sources)
        strict = frozenset(slot_to_path(slot) for slot in dependence.strict if slot[-1] != EACH)
        if strict:
            strict -= list_optional_inputs(self._program, path)
        sources = slots_to_sources([*dependence.read, *of_parts])
        return Computed(sources, assigned, strict.union(list_prefixes(exact or ())), exact)

    @cached_property
    def _writes_by_bits(self) -> dict[Path, list[Write]]:
        from morph.analysis.assignments import program_to_writes

        return _group(program_to_writes(self._program.checked, by_bits=True))

    def _find_exact(self, path: Path) -> Path | None:
        writes = [write for around in ((), *list_prefixes(path)) for write in self._writes_by_bits.get(around, ())]
        values = [write for write in writes if _gives_value(write) and not write.refuses_null]
        if path in self.parts or len(values) != 1 or (copied := values[0].source) is None:
            return None
        if self._takes_count(path, copied):
            return None
        (write,) = values
        source = copied + path[len(write.path) :]
        is_exact = not _is_linear(write) if write.is_checked else write.is_whole and linear.is_exact(write.operations)
        return source if is_exact and self._keeps_shape(write, writes, source) else None

    def _of_value(self, path: Path) -> Effect:
        writes = self._around(path)
        values = [write for write in writes if _gives_value(write)]
        if not values:
            # The parts of an array that only gets a length are zero; a part that is left out beside others is null.
            is_set = any(write.path == path or write.path not in self._entered for write in writes if not write.marks)
            return self._computed(path) if is_set else Unwritten()
        write, *others = values
        if write.source is None or not all(other.refuses_null and _is_linear(write) for other in others):
            return self._computed(path)
        assigned = _assignment(write.source + path[len(write.path) :], write.operations)
        is_total = (write.is_whole or write.is_checked) and self._keeps_shape(write, writes, assigned.source)
        is_total = is_total and not others and not self._takes_count(path, assigned.source)
        if is_total and write.is_whole:
            return assigned
        return replace(self._computed(path, assigned), is_checked=is_total, is_in_place=write.is_in_place)

    def _takes_count(self, path: Path, source: Path) -> bool:
        """Whether a plain number gets the hidden count of a list. That is null with the list, but stored as zero."""
        if source not in self.inputs or not self.inputs[source].notes.hidden or self.outputs[path].notes.hidden:
            return False
        given, filled = (parameter_type(self._program, mode) for mode in (ecode.Mode.IN, ecode.Mode.OUT))
        is_count = source[-1] in struct_at(given, source[:-1]).controls
        return is_count and path[-1] not in struct_at(filled, path[:-1]).controls

    def _keeps_shape(self, write: Write, writes: Collection[Write], source: Path) -> bool:
        """Whether the other writes around a field leave it the lengths and the nulls of its source."""
        for other in writes:
            if other.null_with is not None and source[: len(other.null_with)] != other.null_with:
                return False
            if other.marks is not None and not self._copies_marks(other.marks, source):
                return False
        # A structure that is copied with its arrays must keep their lengths.
        return all(len(other.path) <= len(write.path) for other in writes if other.is_resize)

    def _copies_marks(self, marks: Path, source: Path) -> bool:
        """Whether a hidden array only gets the marks of the null elements of an array of the input."""
        name = self.inputs[source].notes.null_items if source in self.inputs else None
        writes = [write for write in self._writes[marks] if not write.is_resize]
        return all(
            write.is_whole and write.source == (*source[:-1], name) and not _is_linear(write) for write in writes
        )

    def _of_structure(self, path: Path, parts: Sequence[Path]) -> Effect:
        effects = [self.effects[part] for part in parts]
        # What sizes or nulls the structures around it gives it no value.
        if all(isinstance(effect, Unwritten) for effect in effects) and path not in self._writes:
            return Unwritten()
        source = effects[0].source[:-1] if isinstance(effects[0], Copy) else ()
        are_copies = all(
            effect == Copy((*source, part[-1])) and not effect.may_lose
            for part, effect in zip(parts, effects, strict=True)
        )
        is_alike = source in self.inputs and shape(self.inputs[source].type).dims == shape(self.outputs[path].type).dims
        keeps_nulls = all(
            write.null_with is None or source[: len(write.null_with)] == write.null_with for write in self._around(path)
        )
        return Copy(source) if are_copies and is_alike and keeps_nulls else self._computed(path)


def _group(writes: Iterable[Write]) -> dict[Path, list[Write]]:
    by_path: dict[Path, list[Write]] = {}
    for write in writes:
        by_path.setdefault(write.path, []).append(write)
    return by_path


def _gives_value(write: Write) -> bool:
    return not write.is_resize and write.null_with is None and not write.marks


def _is_linear(write: Write) -> bool:
    return any(operation.op != "as" for operation in write.operations)
