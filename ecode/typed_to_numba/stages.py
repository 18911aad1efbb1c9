"""Programs in a row, as one event: the output of one is the input of the next, and never leaves the event.

    first program -> `StageSink` of the second -> ... -> the sink of the last

Where a program succeeds, the text of the next one follows; if any program drops the event or traps, the event ends.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import TypeAlias

from ecode.defaults import Stored, find_counted_bytes, stored_default
from ecode.environment import Mode
from ecode.errors import NotCompilable, ParameterError
from ecode.in_a_row import Absences, Inputs
from ecode.limits import Limits
from ecode.semantics.arithmetic import plain
from ecode.typed import Structs, TypedProgram, ValueType
from ecode.typed_to_numba import numbers
from ecode.typed_to_numba.bindings import Reader, Sink, Site, WrittenFields
from ecode.typed_to_numba.emitter import Emitter
from ecode.typed_to_numba.event import Destinations, ProgramWriter, Shared
from ecode.typed_to_numba.fitting import fitted
from ecode.typed_to_numba.presence import ask_presence
from ecode.types import CHAR, STRING, UINT8, Array, Basic, Field, Kind, Pointer, Ref, Struct, static_count

MOST_ENDS = 64
"""How often the text of a program may be repeated, since the programs before it may end in several places."""

_ALIKE = "give the field one type in the output of a program and in the input of the next"

Find: TypeAlias = Callable[[Struct, str, tuple[str, ...]], Field | None]
"""Finds the field of a structure that a name, at its path, means."""


def exact(struct: Struct, name: str, path: tuple[str, ...]) -> Field | None:
    """The field of exactly that name."""
    return struct.find(name)


class StageSink:
    """Feeds the output of one program to the next.

    Args:
        program: the next program, with one input besides parameter blocks and state.
        number: the program's number, for the sites of its traps.
        sinks: the destination of each of its outputs, or of its input.
        shared: what all programs in the row share.
        find: finds the field of the earlier output that a name means.
        is_morph: the result of the program does not matter.

    Attributes:
        leaves: control does not return from what it writes.
        absences: of the earlier output.
    """

    leaves = True

    def __init__(
        self,
        program: TypedProgram,
        number: int,
        sinks: Mapping[str, Sink],
        limits: Limits,
        shared: Shared,
        find: Find = exact,
        *,
        is_morph: bool = False,
    ) -> None:
        self.program, self.number, self.sinks, self.limits, self.shared = program, number, sinks, limits, shared
        self.find, self.is_morph = find, is_morph
        (self.input,) = (param.name for param in program.params if param.mode is Mode.IN)
        self._written = 0
        self.absences: Absences = {}

    def write(self, emitter: Emitter, source: Reader, site: Site, written: WrittenFields) -> None:
        before = emitter.program
        self.begin(emitter, source, site, written).write(is_morph=self.is_morph)
        emitter.program = before

    def begin(self, emitter: Emitter, source: Reader, site: Site, written: WrittenFields) -> ProgramWriter:
        """The writer of the next program, whose text must come next."""
        self._written += 1
        if self._written > MOST_ENDS:
            raise NotCompilable(f"the programs before this one end in more than {MOST_ENDS} places")
        emitter.program = self.number
        here = self.program.param_types[self.input]
        root = _MadeSite(site, written.type, here)
        causes = dict.fromkeys(absence for absence in self.absences.values() if isinstance(absence, frozenset))
        presence = {inputs: ask_presence(emitter, self.shared.inputs, inputs) for inputs in causes}
        made = _Made(source, root, written.structs, self, presence)
        bindings = {self.input: made, **self.shared.blocks}
        event = ProgramWriter(self.program, bindings, Destinations(self.sinks), self.limits, self.shared, emitter)
        event.is_morph = self.is_morph
        return event


def _all(*conditions: str) -> str:
    """The conjunction of those conditions that are not empty."""
    return " and ".join(filter(None, conditions))


@dataclass(frozen=True, slots=True)
class _MadeSite:
    """A site of the earlier program.

    Attributes:
        site: None if that program has no such field: it reads as its default, else zero.
        type: its type there, which may differ from the type here in names of structures and in the width of numbers.
        wanted: its type here.
        path: the names of the fields that lead here.
        there: the condition that no null pointer led here, "" where none can.
        extent: the number of characters, if they are a string here.
        theirs: the names of the fields that lead to the site there.
        shown: the condition that the value is not null, whatever lies in its place; "" where it cannot be.
        marks: the hidden array there that says which of its elements are null.
        index: for an element of an array that a default fills, which of its bytes it is.
    """

    site: Site | None
    type: ValueType
    wanted: ValueType
    path: tuple[str, ...] = ()
    there: str = ""
    extent: str = ""
    default: Stored = None
    theirs: tuple[str, ...] = ()
    shown: str = ""
    marks: tuple[Site, Array] | None = None
    index: str = ""


class _Made:
    """Reads the output of the earlier program, through its reader, by the names of fields.

    Args:
        presence: for the inputs in the stage's absences, the condition that none is null.
    """

    def __init__(
        self,
        reader: Reader,
        root: _MadeSite,
        structs: Structs,
        stage: StageSink,
        presence: Mapping[Inputs, str],
    ) -> None:
        self._reader, self._root, self._structs, self._own = reader, root, structs, stage.program.structs
        self._find, self._literals = stage.find, stage.shared.literals
        self._absences, self._presence = stage.absences, presence
        self.size = getattr(reader, "size", None)

    def root(self, emitter: Emitter) -> _MadeSite:
        return self._root

    def field(self, emitter: Emitter, site: _MadeSite, field: Field) -> _MadeSite:
        path = (*site.path, field.name)
        if site.site is None or not isinstance(site.type, Ref):
            # An absent structure is null, and so is everything in it.
            return _MadeSite(None, field.type, field.type, path)
        if count := self._count_default(emitter, site, field):
            return count
        struct = self._structs[site.type.name]
        theirs = self._find(struct, field.name, path)
        if theirs is None:
            dim = self._counts(site, field.name)
            if isinstance(dim, int):
                return _MadeSite(None, field.type, field.type, path, default=dim)
            theirs = struct.find(dim) if dim is not None else None
        their_path = (*site.theirs, field.name if theirs is None else theirs.name)
        absence = self._absences.get(their_path, frozenset())
        counts = () if theirs is None else Struct("", (theirs,)).controls
        if not all(isinstance(self._absences.get((*site.theirs, name), frozenset()), frozenset) for name in counts):
            absence = None  # the default of a count makes no elements
        around = _all(site.shown, site.there)
        if not isinstance(absence, frozenset):
            default = stored_default(field) if absence is None else absence
            return _MadeSite(
                None, field.type, field.type, path, default=default, shown="" if default is None else around
            )
        shown = self._presence.get(absence, "")
        if theirs is None:
            return _MadeSite(None, field.type, field.type, path, default=stored_default(field), shown=shown)
        shown = _all(site.shown, shown, self._unmasked(emitter, site.site, struct, theirs))
        shown = shown and emitter.temp(shown)  # each part of the value repeats it
        found = self._reader.field(emitter, site.site, theirs)
        made = self._value(emitter, _MadeSite(found, theirs.type, field.type, path, theirs=their_path, shown=shown))
        if isinstance(field.type, Array):
            self._check_extents(site, made, field.type)
            marks = struct.find(theirs.notes.null_items or "")
            if marks is not None and isinstance(marks.type, Array):
                made = replace(made, marks=(self._reader.field(emitter, site.site, marks), marks.type))
        elif field.type == STRING and isinstance(made.type, Array):
            (dim,) = made.type.dims
            size = struct.find(dim) if isinstance(dim, str) else None
            extent = str(dim)
            if size is not None and isinstance(size.type, Basic):
                extent = emitter.temp(
                    self._reader.number(emitter, self._reader.field(emitter, site.site, size), size.type)
                )
            made = replace(made, extent=extent)
        return made

    def element(self, emitter: Emitter, site: _MadeSite, array: Array, index: str) -> _MadeSite:
        if site.site is None or not isinstance(site.type, Array):
            return replace(site, site=None, type=array.element, wanted=array.element, index=index)
        found = self._reader.element(emitter, site.site, site.type, index)
        made = _MadeSite(found, site.type.element, array.element, site.path, theirs=site.theirs, shown=site.shown)
        if site.marks is not None:
            width = static_count(site.type) // max(static_count(site.marks[1]), 1)  # of the row that a mark stands for
            index = f"quotient_int64({index}, {width})" if width > 1 else index
            mark = self._reader.number(emitter, self._reader.element(emitter, *site.marks, index), UINT8)
            made = replace(made, shown=_all(site.shown, f"{mark} == 0"))
        return self._value(emitter, made)

    def elements(self, emitter: Emitter, site: _MadeSite) -> str | None:
        if site.site is None or not (isinstance(site.type, Array) and isinstance(site.wanted, Array)):
            return None
        theirs, wanted = site.type.element, site.wanted.element
        is_same = isinstance(theirs, Basic) and isinstance(wanted, Basic) and _as_read(theirs, wanted) == plain(wanted)
        address = self._reader.elements(emitter, site.site) if is_same else None
        return address and _unless_null(site, address)

    def target(self, emitter: Emitter, site: _MadeSite) -> _MadeSite:
        assert isinstance(site.wanted, Pointer)
        made = replace(site, wanted=site.wanted.target)
        if site.site is None:
            return replace(made, type=site.wanted.target)
        if isinstance(site.type, Pointer):
            found = self._reader.target(emitter, site.site)
            made = replace(made, site=found, type=site.type.target, there=self._reader.present(emitter, site.site))
        return self._value(emitter, made)

    def present(self, emitter: Emitter, site: _MadeSite) -> str:
        if site.site is None:
            return site.shown or ("False" if site.default is None else "True")
        there = site.there or self._reader.present(emitter, site.site)
        return f"({site.shown} and ({there}))" if site.shown and there != "True" else site.shown or there

    def number(self, emitter: Emitter, site: _MadeSite, type_: Basic) -> str:
        wanted = plain(type_)
        assert wanted is not None
        if site.index and isinstance(site.default, bytes):
            byte = numbers.byte_of(self._literals.address(emitter, site.default), len(site.default), site.index)
            return _unless_null(site, byte)
        if site.site is None or not isinstance(site.type, Basic):
            default = site.default if isinstance(site.default, int | float) else 0
            return _unless_null(site, numbers.constant(default, wanted), numbers.constant(0, wanted))
        number, found = self._reader.number(emitter, site.site, site.type), _as_read(site.type, type_)
        assert found is not None
        if site.type.kind is Kind.BOOLEAN:
            number = f"(1 if {number} != 0 else 0)"
        elif found != plain(site.type):
            number = f"as_int64(as_{found}({number}))"
        number = _unless_null(site, number, numbers.constant(0, found))
        return fitted(emitter, number, found, wanted, ".".join(("$", *site.path)))

    def string(self, emitter: Emitter, site: _MadeSite) -> tuple[str, str]:
        address, length = self._string(emitter, site)
        return _unless_null(site, address), _unless_null(site, length)

    # Inside

    def _count_default(self, emitter: Emitter, site: _MadeSite, count: Field) -> _MadeSite | None:
        """The site of a count whose array a default fills; None for any other field."""
        array = find_counted_bytes(self._own[site.wanted.name], count) if isinstance(site.wanted, Ref) else None
        if array is None:
            return None
        if array.notes.default is None and not isinstance(self._absences.get((*site.theirs, array.name)), bytes):
            return None
        made = self.field(emitter, site, array)
        if not isinstance(made.default, bytes):
            return None
        return replace(made, type=count.type, wanted=count.type, default=len(made.default))

    def _string(self, emitter: Emitter, site: _MadeSite) -> tuple[str, str]:
        if site.site is None:
            if not isinstance(site.default, bytes):
                return "0", "0"
            text = site.default.partition(b"\0")[0]
            return self._literals.address(emitter, text), str(len(text))
        if not isinstance(site.type, Array):
            return self._reader.string(emitter, site.site)
        address = emitter.temp(self._reader.elements(emitter, site.site) or "0")
        return address, emitter.temp(f"find_zero({address}, {site.extent} if {address} != 0 else 0)")

    def _unmasked(self, emitter: Emitter, site: Site, struct: Struct, field: Field) -> str:
        """The condition that the bit of a field does not make it null; "" if it has none."""
        bits = struct.null_bits
        if field.notes.null_bit is None or bits is None or not isinstance(bits.type, Array):
            return ""
        byte, bit = divmod(field.notes.null_bit, 8)
        place = self._reader.element(emitter, self._reader.field(emitter, site, bits), bits.type, str(byte))
        return f"(({self._reader.number(emitter, place, UINT8)}) & {1 << bit}) == 0"

    def _value(self, emitter: Emitter, made: _MadeSite) -> _MadeSite:
        """Converts a value to the type here: follows pointers to plain values, and refuses types that do not fit."""
        while isinstance(made.type, Pointer) and not isinstance(made.wanted, Pointer):
            there = self._reader.present(emitter, made.site)
            made = replace(made, site=self._reader.target(emitter, made.site), type=made.type.target, there=there)
        theirs, wanted = made.type, made.wanted
        while isinstance(theirs, Pointer):
            theirs = theirs.target
        while isinstance(wanted, Pointer):
            wanted = wanted.target
        is_text = wanted == STRING and isinstance(theirs, Array) and theirs.element == CHAR and len(theirs.dims) == 1
        if isinstance(theirs, Basic) and isinstance(wanted, Basic):
            is_readable = theirs == wanted or _as_read(theirs, wanted) is not None
        else:
            is_readable = type(theirs) is type(wanted) or (is_text and made.type == theirs)
        if not is_readable:
            raise ParameterError(f"{'.'.join(made.path)}: {made.type} cannot be read as {made.wanted}", _ALIKE)
        return made

    def _check_extents(self, site: _MadeSite, made: _MadeSite, wanted: Array) -> None:
        """Refuses arrays with other counts or sizes: reads would run past their end."""
        assert isinstance(site.type, Ref)
        assert isinstance(made.type, Array)
        own: list[int | str | None] = []
        for dim in wanted.dims:
            if isinstance(dim, str):
                size = self._find(self._structs[site.type.name], dim, (*site.path, dim))
                own.append(size.name if size is not None else self._counts(site, dim))
            else:
                own.append(dim)
        if tuple(own) != made.type.dims:
            raise ParameterError(
                f"{'.'.join(made.path)}: {made.type} cannot be read as {wanted}, of another extent", _ALIKE
            )

    def _counts(self, site: _MadeSite, name: str) -> int | str | None:
        """The extent there of the array whose extent here is `name`: the name of a field, or a number."""
        if not (isinstance(site.type, Ref) and isinstance(site.wanted, Ref)):
            return None
        for array in self._own[site.wanted.name].fields:
            if not (isinstance(array.type, Array) and name in array.type.dims):
                continue
            there = self._find(self._structs[site.type.name], array.name, (*site.path, array.name))
            if there is not None and isinstance(there.type, Array) and len(there.type.dims) == len(array.type.dims):
                return there.type.dims[array.type.dims.index(name)]
        return None


def _unless_null(site: _MadeSite, value: str, zero: str = "0") -> str:
    return f"({value} if {site.shown} else {zero})" if site.shown else value


def _as_read(theirs: Basic, wanted: Basic) -> Basic | None:
    """The plain type in which a number of one type is read as another: characters and enumerations read as unsigned if
    the other type is of another kind. None if it cannot be read."""
    number = plain(theirs)
    if number is None or STRING in (theirs, wanted) or plain(wanted) is None:
        return None
    if theirs.kind in (Kind.CHAR, Kind.ENUMERATION) and wanted.kind is not theirs.kind:
        return Basic(Kind.UNSIGNED, theirs.size)
    return number
