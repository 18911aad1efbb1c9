"""The nulls of a program's input, whether its writer has kept them as pointers, as marks, or as other bits."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from ecode.errors import ParameterError
from ecode.in_a_row import EACH, Inputs
from ecode.typed import Structs, ValueType
from ecode.typed_to_numba.bindings import Binding, Site
from ecode.typed_to_numba.emitter import Emitter
from ecode.types import Array, Basic, Field, Pointer, Ref, Struct, static_count


@dataclass(frozen=True, slots=True)
class _Value:
    """A site of the binding, its type, and the structure or the array that it is in."""

    site: Site
    type: ValueType
    around: _Value | None = None


@dataclass(frozen=True, slots=True)
class _Marks:
    """The hidden field for the nulls in a structure or an array; with a `number`, one of its bytes."""

    of: _Value
    number: str = ""
    width: int = 1
    """How many elements one mark stands for."""


class NullAwareBinding:
    """A binding whose hidden marks of nulls say what `present` says, and in which a part of a null is null."""

    def __init__(self, binding: Binding, type_: ValueType, structs: Structs) -> None:
        self._binding, self._type, self._structs = binding, type_, structs
        self.size = getattr(binding, "size", None)

    def root(self, emitter: Emitter) -> _Value:
        self._root = _Value(self._binding.root(emitter), self._type)
        return self._root

    def field(self, emitter: Emitter, site: _Value, field: Field) -> _Value | _Marks:
        if isinstance(field.type, Array) and field.name in (struct := self._struct(site)).null_marks:
            array = next((array for array in struct.fields if array.notes.null_items == field.name), None)
            if array is None:
                return _Marks(site)
            if isinstance(array.type, Array) and array.type.dims[: len(field.type.dims)] == field.type.dims:
                width = static_count(array.type) // max(static_count(field.type), 1)
                return _Marks(self._enter(emitter, site, array.name), width=width)
        return _Value(self._binding.field(emitter, site.site, field), field.type, site)

    def element(self, emitter: Emitter, site: _Value | _Marks, array: Array, index: str) -> _Value | _Marks:
        if isinstance(site, _Value):
            return self._index(emitter, site, index)
        if isinstance(site.of.type, Array):
            index = f"({index}) * {site.width}" if site.width > 1 else index
            return replace(site, number=f"(0 if {self.present(emitter, self._index(emitter, site.of, index))} else 1)")
        bits = ["0"]
        for field in self._struct(site.of).fields:
            byte, bit = divmod(field.notes.null_bit or 0, 8)
            if field.notes.null_bit is not None and (not index.isdigit() or int(index) == byte):
                with suppress(ParameterError):  # a field that cannot be read matters only to a program that reads it
                    is_present = self.present(emitter, self._enter(emitter, site.of, field.name))
                    bits.append(f"{1 << bit} * (({index}) == {byte}) * (not ({is_present}))")
        return replace(site, number=emitter.temp(" + ".join(bits)))

    def elements(self, emitter: Emitter, site: _Value | _Marks) -> str | None:
        return None if isinstance(site, _Marks) else self._binding.elements(emitter, site.site)

    def target(self, emitter: Emitter, site: _Value) -> _Value:
        assert isinstance(site.type, Pointer)
        return replace(site, site=self._binding.target(emitter, site.site), type=site.type.target)

    def present(self, emitter: Emitter, site: _Value | _Marks) -> str:
        conditions = []
        while isinstance(site, _Value) and site.around is not None:
            conditions.append(f"({self._binding.present(emitter, site.site)})")
            site = site.around
        return " and ".join(condition for condition in conditions if condition != "(True)") or "True"

    def number(self, emitter: Emitter, site: _Value | _Marks, type_: Basic) -> str:
        return site.number if isinstance(site, _Marks) else self._binding.number(emitter, site.site, type_)

    def string(self, emitter: Emitter, site: _Value) -> tuple[str, str]:
        return self._binding.string(emitter, site.site)

    def find_null(self, emitter: Emitter, path: tuple[str, ...], site: _Value | None = None) -> str:
        """A name for whether an `InputField` of this input is null; with a site, its path begins there."""
        site = site or self._root
        if not path:
            assert site.around is not None
            own = self._binding.present(emitter, site.site)
            return emitter.temp(f"({self.present(emitter, site.around)}) & (not ({own}))")
        while isinstance(site.type, Pointer):
            site = self.target(emitter, site)
        if path[0] != EACH:
            return self.find_null(emitter, path[1:], self._enter(emitter, site, path[0]))
        has_null, index = emitter.name("has_null"), emitter.name("each")
        emitter.line(f"{has_null} = False")
        count = f"{self._count(emitter, site)} if {self.present(emitter, site)} else 0"
        with emitter.block(f"for {index} in range({count}):"):
            emitter.line(f"{has_null} |= {self.find_null(emitter, path[1:], self._index(emitter, site, index))}")
        return has_null

    def _count(self, emitter: Emitter, array: _Value) -> str:
        assert isinstance(array.type, Array)
        holder, extents = array, []
        while not isinstance(holder.type, Ref) and holder.around is not None:
            holder = holder.around
        for dim in array.type.dims:
            if isinstance(dim, str):
                size = self._enter(emitter, holder, dim)
                assert isinstance(size.type, Basic)
                dim = self.number(emitter, size, size.type)
            extents.append(f"({dim})")
        return " * ".join(extents)

    def _struct(self, site: _Value) -> Struct:
        assert isinstance(site.type, Ref)
        return self._structs[site.type.name]

    def _enter(self, emitter: Emitter, site: _Value, name: str) -> _Value:
        field = self._struct(site).find(name)
        assert field is not None
        return _Value(self._binding.field(emitter, site.site, field), field.type, site)

    def _index(self, emitter: Emitter, site: _Value, index: str) -> _Value:
        assert isinstance(site.type, Array)
        return _Value(self._binding.element(emitter, site.site, site.type, index), site.type.element, site)


def ask_presence(emitter: Emitter, bindings: Mapping[int, NullAwareBinding], inputs: Inputs) -> str:
    """A name for whether none of some inputs is null, given the bindings of the programs by their numbers."""
    nulls = [bindings[program].find_null(emitter, path) for program, path in sorted(inputs)]
    return emitter.temp(f"not ({' | '.join(nulls)})")
