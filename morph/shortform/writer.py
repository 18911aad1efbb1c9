"""`ProgramDraft`: what fills each field of a record -> the E-code that does it, with loops, counts and nulls.

>>> from ecode.types import FLOAT64, INT32, Field, record
>>> old = record("r", [Field("n", INT32), Field("v", Array(FLOAT64, ("n",)))])
>>> new = record("r", [Field("count", INT32), Field("w", Array(FLOAT64, ("count",)))])
>>> print(ProgramDraft(new, old, {("v",): Take(("w",))}).render())
{
    long i0;
    old.n = new.count;
    for (i0 = 0; i0 < new.count; i0++) old.v[i0] = new.w[i0];
}
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from itertools import count
from typing import TYPE_CHECKING, TypeAlias

from ecode import Limits
from ecode.syntax.lexer import Lexer
from ecode.types import CHAR, STRING, Array, Basic, Field, Kind, Pointer, Record, Ref, Struct, references
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.comparison.convertible import shape
from morph.effects import Computed, Effect, Linear, effect_at, programs_to_effects
from morph.errors import check_paths
from morph.places import Spot, is_identifier
from morph.refusals import MISFIT, NOT_NULLABLE, OTHER_LENGTH, OVERFLOW, RESULT_MISFIT, TRAP, remark
from morph.shortform.decimals import convert_decimal, group_digits, is_wide_decimal
from morph.shortform.expressions import Formula, Mention, NotExpressibleError
from morph.shortform.factors import SAME, Scale
from morph.shortform.numbers import (
    convert_value,
    count_decimals,
    is_date_and_moment,
    is_moment_and_number,
    is_text_and_number,
    notes_to_scale,
    type_to_c,
)
from morph.twins import to_nullable_twin
from morph.type_names import name_type
from morph.units import Path

if TYPE_CHECKING:
    from ecode import Program

STEP_LIMITS = Limits(nesting=200)
"""Those of transforms. A draft takes three levels of E-code for each level of structures, of which a table has 60."""

_INDENT = "    "
_UNROLLED = 20
"""To how many levels a structure that contains itself is followed."""
_DEEPEST = 64
"""The most levels of other structures. A table has at most 60."""


@dataclass(frozen=True, slots=True)
class Take:
    """The value of a field of the arriving record; without a scale, units and names of values are converted."""

    path: Path
    scale: Scale | None = None


@dataclass(frozen=True, slots=True)
class ElementList:
    """What fills the first elements of an array, one by one."""

    parts: tuple[Fill, ...]


@dataclass(frozen=True, slots=True)
class Gather:
    """A structure, or an array of them, with the parts of several others. It is null where all of these are."""

    paths: tuple[Path, ...]


Fill: TypeAlias = Take | Formula | ElementList | Gather | None
"""What fills a field; None leaves it unwritten."""

NO_SOURCE = NotExpressibleError("nothing fills it")


@dataclass(frozen=True, slots=True)
class _Scope:
    """What holds inside loops and conditions: the element that each array is at, and what is known not to be null."""

    elements: Mapping[Path, Spot] = field(default_factory=dict)
    known: frozenset[str] = frozenset()
    loops: int = 0


class ProgramDraft:
    """The program that fills a record of type `target` from one of type `source`.

    Args:
        fills: by path. Any other field takes the one of its name, if `by_name`.
        handwritten: fields that other code writes, which needs the types as they are; None without such code.
        names: of the arriving record, and of the record to fill.
        strict: numbers that cannot be null, for which a null ends the record.

    Attributes:
        uses_twins: whether it is written for the nullable twins, since the types' own storage of nulls will not do.
        declares_twins: whether release 1.6.0 used them too. That decides the version of a format's notes, and its ID.
        gaps: the fields that could not be filled, and why.
        copies: for the fields that take one field, converted at most, that field.
        conversions: for those of them that hold a value, the statements that convert it, without tests for null.
        reshaped: the fields that become another sort of value, as text of a number, or null of a marker. Only a
            declared step may do that, and releases up to 1.1.0 cannot write it.

    Raises MORPH_TOO_COMPLEX.
    """

    _zips_arrays = False

    def __init__(
        self,
        source: Record,
        target: Record,
        fills: Mapping[Path, Fill],
        handwritten: Collection[Path] | None = None,
        *,
        by_name: bool = True,
        names: tuple[str, str] = ("new", "old"),
        strict: Collection[Path] = (),
    ) -> None:
        self.fills, self._handwritten, self._by_name, self._strict = fills, handwritten or (), by_name, strict
        self._above = {path[:depth] for path in (*fills, *self._handwritten) for depth in range(1, len(path))}
        self._type_names = {struct.name for struct in (*source.structs, *target.structs)}
        self._target_name = names[1]
        self._lacks_room = False
        self._points_to_digits = False
        self._write(source, target, names)
        self.declares_twins = handwritten is None and self._lacks_room
        self.uses_twins = handwritten is None and (self._lacks_room or self._points_to_digits)
        if self.uses_twins:
            self._write(to_nullable_twin(source), to_nullable_twin(target), names)

    def _write(self, source: Record, target: Record, names: tuple[str, str]) -> None:
        # Releases up to 1.7.0 cannot compile `present` for a record into which the program keeps pointers.
        for self._may_share, by_bits in ((True, False), (False, False), (True, True)):
            self._source = Spot(source, names[0], Ref(source.name), by_bits=by_bits)
            self._variables: dict[str, str] = {}
            self._includes: set[str] = set()
            self._visited = 0
            self._shared: list[Spot] = []
            self.gaps: dict[Path, NotExpressibleError] = {}
            self.copies: dict[Path, Path] = {}
            self.conversions: dict[Path, list[str]] = {}
            self.reshaped: set[Path] = set()
            self._without_null: set[Path] = set()
            whole = Spot(target, names[1], Ref(target.name))
            self._lines = self._fill_struct(whole, self._source if self._by_name else None, _Scope())
            if not (self._shared and any("present(" in line for line in self._lines)):
                break
        if self._shared and all(spot.is_behind_pointer for spot in self._shared):
            self._lines.insert(0, f"&{names[0]};  // tells release 0.10.0 that pointers lead into the record")

    def render(self, block: str = "", includes: Collection[str] = ()) -> str:
        """The text of the program; a block of other code runs last."""
        head = [f"#include <{name}>" for name in sorted({*self._includes, *includes})]
        declarations = list(self._variables.values())
        body = [_INDENT + line for line in (*declarations, *self._lines, *[block] * bool(block))]
        return FOR_NULLABLE_TWINS * self.uses_twins + "\n".join([*head, "{", *body, "}"])

    def render_before(self, program: Program) -> str:
        """The text of a program that runs this draft, and then another program between the same records."""
        lexer = Lexer(program.source, (), Limits().nesting)
        opening_brace = next(iter(lexer))
        return self.render(f"{program.source[opening_brace.at :].rstrip()}\n", lexer.includes)

    def find_lost_nulls(self, program: Program) -> set[Path]:
        """The numbers in which a null would become zero, given the compiled draft. Readers keep the nulls of copies and
        of linear functions outside arrays, also in fields that cannot be null."""
        effects = programs_to_effects([program])
        return {path for path in self._without_null if _loses_null(effect_at(effects, path))}

    def _fill_struct(self, target: Spot, partner: Spot | None, scope: _Scope) -> list[str]:
        self._visited += len(target.struct.fields)
        check_paths(self._visited)
        if len(target.path) > _UNROLLED and _repeats_struct(target):
            raise NotExpressibleError("its structure contains itself, and differs between the versions")
        if len(target.path) > _DEEPEST:
            raise NotExpressibleError(f"it is nested more than {_DEEPEST} levels deep", "nest the structures less")
        lines: list[str] = []
        counts: dict[str, str] = {}
        for member in target.struct.fields:
            spot = target.enter(member)
            is_given = spot.path in self.fills
            fill = self.fills[spot.path] if is_given else _namesake(partner, member.name)
            if member.name in target.struct.controls:
                if not self._counts_handwritten(target, member):
                    continue
            elif member.notes.hidden or (is_given and fill is None):
                continue
            if spot.path in self._handwritten and not is_given:
                continue
            try:
                if fill is not None or spot.path in self._above:
                    lines += self._fill(spot, fill, scope, counts)
                elif member.name not in target.struct.controls:
                    self.gaps[spot.path] = NO_SOURCE
            except NotExpressibleError as error:
                if error is not NO_SOURCE or not any(path[: len(spot.path)] == spot.path for path in self._handwritten):
                    self.gaps[spot.path] = error
        return lines

    def _counts_handwritten(self, target: Spot, control: Field) -> bool:
        """Whether a count is copied like any field, because only other code writes its arrays."""
        arrays = (member for member in target.struct.fields if control.name in Struct("", (member,)).controls)
        return all((*target.path, array.name) in self._handwritten for array in arrays)

    def _fill(self, target: Spot, fill: Fill, scope: _Scope, counts: dict[str, str]) -> list[str]:
        """The statements for a field or an element. `counts` has the value of each count that is set already."""
        if isinstance(fill, ElementList):
            return self._fill_elements(target, fill, scope, counts)
        if isinstance(fill, Formula) and (
            isinstance(target.core, Basic) or (_is_text(target) and self._is_single(fill, scope))
        ):
            return self._compute(target, fill, scope)
        source = None
        conditions: list[str] = []
        if isinstance(fill, Take):
            source, conditions = self._reach(fill.path, scope, stops_at_array=isinstance(target.core, Array))
            is_reached = source.path == fill.path and fill.scale in (None, SAME)
            if is_reached and self._is_assignable(source, target, is_raw=fill.scale is not None):
                self.copies[target.path] = source.path
                return self._assign_whole(target, source, conditions, scope)
        elif isinstance(target.core, Array):
            source, conditions = self._find_driver(target, fill, scope)
        inner = replace(scope, known=scope.known | {*conditions})
        if (
            isinstance(fill, Take)
            and source
            and source.path == fill.path
            and (lines := self._convert_bytes(target, source, fill, inner))
        ):
            self.copies[target.path] = source.path
            self.conversions[target.path] = lines
            if isinstance(target.core, Basic):
                return self._guard_value(conditions, lines, target, scope)
        elif isinstance(target.core, Array):
            assert source is not None
            lines = self._fill_array(target, source, fill, inner, counts)
        elif isinstance(target.core, Ref):
            if isinstance(fill, Formula) or (source is not None and not isinstance(source.core, Ref)):
                raise NotExpressibleError("it is a structure", "name a structure, or fill its fields one by one")
            lines = self._fill_inner(target, source, inner)
        else:
            if source is None or not isinstance(source.core, Basic) or not isinstance(target.core, Basic):
                raise NO_SOURCE if source is None else _unlike(source, target)
            assert isinstance(fill, Take)
            return self._convert(target, source, fill, conditions, scope)
        return _guard(conditions, lines, target.nulling)

    def _convert(self, target: Spot, source: Spot, take: Take, conditions: list[str], scope: _Scope) -> list[str]:
        value = convert_value(source, target, take.scale)
        self._includes |= {"math.h"} if f"trunc({source.value})" in value or value.startswith("round(") else set()
        self.copies[target.path] = source.path
        if is_text_and_number(source, target):
            self._includes.add("text.h")
            conditions = [*conditions, *[source.value] * (source.core == STRING)]
        is_moment = is_moment_and_number(source.notes, target.notes) or is_date_and_moment(source.notes, target.notes)
        if is_text_and_number(source, target) or (take.scale is None and is_moment):
            self.reshaped.add(target.path)
        lines = self.conversions[target.path] = self._assign(target, value, source, scope)
        return self._guard_value(conditions, lines, target, scope)

    def _convert_bytes(self, target: Spot, source: Spot, take: Take, scope: _Scope) -> list[str]:
        """The statements for a value that either side keeps in an array of characters; none if a loop copies it."""
        if source.core == STRING and _is_text(target):
            self.reshaped |= {target.path} if target.notes.logical else set()
            return self._fill_text(target, source.value, scope)
        if target.core == STRING and _is_text(source):
            self.reshaped.add(target.path)
            self._includes |= {"string.h", "text.h"}
            self._shared.append(source)
            text = f"strndup({source.value}, {_find_length(source, 0)})"
            checked = f'strlen({text}) == {_find_length(source, 0)} ? {text} : ({TRAP}, "")'
            return self._assign(target, checked if source.notes.logical else text, source, scope)
        wide = is_wide_decimal(source) + is_wide_decimal(target)
        if not wide or ((scale := take.scale or notes_to_scale(source.notes, target.notes)) == SAME and wide == 2):
            return []
        self.reshaped.add(target.path)
        self._lacks_room |= bool(scope.loops)
        self._points_to_digits |= is_wide_decimal(target) and isinstance(target.type, Pointer)
        digits, carry, counter = (self._declare_next("long", extent) for extent in ("[33]", "", ""))
        lines = convert_decimal(source, target, scale, digits, carry, counter)
        return lines if is_wide_decimal(target) else [*lines, *self._assign(target, carry, None, scope)]

    def _is_single(self, formula: Formula, scope: _Scope) -> bool:
        paths = (mention.path for mention in formula.mentions if not mention.is_indexed)
        return not any(isinstance(self._reach(path, scope, stops_at_array=True)[0].core, Array) for path in paths)

    def _fill_elements(self, target: Spot, elements: ElementList, scope: _Scope, counts: dict[str, str]) -> list[str]:
        if not isinstance(target.type, Array) or len(target.type.dims) > 1:
            raise NotExpressibleError("a list fills only an array of one dimension")
        (extent,), length = target.type.dims, len(elements.parts)
        if isinstance(extent, int) and length > extent:
            raise NotExpressibleError(f"it has {extent} elements, and the list {length}")
        copies, listed = dict(self.copies), replace(target, type=replace(target.type, dims=(length,)))
        lines = _size(target, listed, 0, counts)[1] if isinstance(extent, str) else self._pad(target, length, scope)
        for index, part in enumerate(elements.parts):
            lines += self._fill(target.index([str(index)]), part, scope, {})
        self.copies = copies
        self.reshaped.add(target.path)
        return lines

    def _pad(self, target: Spot, start: int, scope: _Scope) -> list[str]:
        """The last elements of a fixed array are null if they can be. Else they are NaN or zero, until mended."""
        element = target.index([counter := self._declare("long", f"i{scope.loops}")])
        is_float = isinstance(element.type, Basic) and element.type.kind is Kind.FLOAT
        filling, end = element.nulling or f"{element.text} = 0.0 / 0.0;" * is_float, int(_find_length(target, 0))
        return [f"for ({counter} = {start}; {counter} < {end}; {counter}++) {filling}"] * bool(filling and start < end)

    def _guard_value(self, conditions: list[str], lines: list[str], target: Spot, scope: _Scope) -> list[str]:
        if not conditions or target.nulling is not None or target.type == STRING:
            return _guard(conditions, lines, target.nulling)
        self._without_null.add(target.path)
        refusal = f"{target.text} = {TRAP};{remark(target.path, NOT_NULLABLE)}"
        return _guard(conditions, lines, refusal if scope.loops or target.path in self._strict else None)

    def _is_assignable(self, source: Spot, target: Spot, *, is_raw: bool) -> bool:
        """Whether one assignment copies a whole structure, or what a pointer leads to."""
        if not isinstance(target.type, Ref | Pointer) or target.path in self._above:
            return False
        if source.type != target.type or not (is_raw or _means_same(source, target)):
            return False
        return all(source.record.subrecord(name) == target.record.subrecord(name) for name in references(target.type))

    def _assign_whole(self, target: Spot, source: Spot, conditions: list[str], scope: _Scope) -> list[str]:
        if isinstance(target.type, Pointer):
            is_declarable = isinstance(target.core, Basic) or (
                isinstance(target.core, Ref) and is_identifier(target.core.name)
            )
            if is_declarable and not self._may_share and not scope.loops:
                type_ = type_to_c(target.core) if isinstance(target.core, Basic) else target.struct.name
                variable = self._declare_target(type_, scope)
                lines = [f"{variable} = {source.value};", f"{target.text} = &{variable};"]
                return _guard(conditions, lines, target.nulling)
            self._shared.append(source)
            conditions = [condition for condition in conditions if condition != source.text]
        return _guard(conditions, [f"{target.text} = {source.text};"], target.nulling)

    def _reach(self, path: Path, scope: _Scope, *, stops_at_array: bool = False) -> tuple[Spot, list[str]]:
        """A field of the arriving record, and the conditions that it is there."""
        spot, conditions, axes = self._source, [], 0
        for name in path:
            if isinstance(spot.core, Array) and self._zips_arrays and axes <= scope.loops:
                spot = spot.index([self._unused(f"i{axis}") for axis in range(axes - len(spot.core.dims), axes)])
                conditions += [spot.presence] * bool(spot.presence)
            if isinstance(spot.core, Array):
                if stops_at_array:
                    break
                raise NotExpressibleError(
                    f"{'.'.join(spot.path)} is an array", "choose an element, as in v[0].x, or give `ecode` with a loop"
                )
            member = spot.struct.find(name)
            assert member is not None
            axes += len(shape(member.type).dims)
            spot = scope.elements.get((*spot.path, name)) or spot.enter(member)
            conditions += [spot.presence] if spot.presence and spot.presence not in scope.known else []
        return spot, conditions

    def _find_driver(self, target: Spot, fill: Fill, scope: _Scope) -> tuple[Spot, list[str]]:
        """The array whose elements fill those of a target: the first one that its expression or its fields name."""
        below = (given for path, given in self.fills.items() if path[: len(target.path)] == target.path)
        for given in (fill, *below):
            for path in (mention.path for mention in fill_to_mentions(given) if not mention.is_indexed):
                spot, conditions = self._reach(path, scope, stops_at_array=True)
                if isinstance(spot.core, Array):
                    return spot, conditions
        if fill is None:
            raise NO_SOURCE
        raise NotExpressibleError(
            "it is an array, and the expression names none",
            "list its elements, as in {x, y, z}, or fill it by a loop in `ecode`",
        )

    def _fill_array(self, target: Spot, source: Spot, fill: Fill, scope: _Scope, counts: dict[str, str]) -> list[str]:
        want, have = target.type, source.core
        if not isinstance(want, Array):
            self._lacks_room = True
            raise NotExpressibleError("E-code cannot make the array that its pointer leads to")
        if count_decimals(source.notes) != count_decimals(target.notes) or shape(have).core != shape(want).core:
            have, want = group_digits(source), group_digits(target)
        if not isinstance(have, Array) or not isinstance(want, Array) or len(have.dims) != len(want.dims):
            raise _unlike(source, target)
        counters = [self._declare("long", f"i{scope.loops + axis}") for axis in range(len(want.dims))]
        elements = {**scope.elements, source.path: source.index(counters)}
        inner = replace(scope, elements=elements, loops=scope.loops + len(counters))
        lines = self._fill(target.index(counters), fill, inner, {})
        if not lines:
            return []
        own_counts = dict(counts)
        match have.dims, want.dims:
            case [int(length)], [int(room)] if length != room and want.element != CHAR:
                self.reshaped.add(target.path)
                extents = [(str(min(length, room)), self._pad(target, length, scope))]
            case _:
                extents = [_size(target, source, axis, own_counts) for axis in range(len(counters))]
        counts.update(own_counts)
        for counter, (bound, _) in reversed(list(zip(counters, extents, strict=True))):
            lines = _nest(f"for ({counter} = 0; {counter} < {bound}; {counter}++)", lines)
        return [*(line for _, sizing in extents for line in sizing), *lines]

    def _fill_text(self, target: Spot, text: str, scope: _Scope) -> list[str]:
        """A string into an array of characters; an index beyond the array ends the record."""
        assert isinstance(target.type, Array)
        self._includes.add("string.h")
        counter, length = self._declare("long", f"i{scope.loops}"), self._declare("int", "length")
        (extent,) = target.type.dims
        lines = [f"{length} = strlen({text});"]
        lines += [f"{target.beside(extent).text} = {length};"] if isinstance(extent, str) else []
        copy = f"{target.text}[{counter}] = {text}[{counter}];"
        lines += _nest(f"for ({counter} = 0; {counter} < {length}; {counter}++)", [copy])
        return _guard([text], lines, target.nulling)

    def _fill_inner(self, target: Spot, source: Spot | None, scope: _Scope) -> list[str]:
        from ecode.syntax_to_typed.record_types import qualify_struct

        if not self._by_name and target.path in self._above:
            source = None
        if not isinstance(target.type, Pointer):
            return self._fill_struct(target, source, scope)
        name = target.struct.name
        if not is_identifier(name):
            self._lacks_room = True
            hint = "give the structure a name that is an identifier"
            raise NotExpressibleError(f"E-code cannot declare its structure {name!r}", hint)
        if name in hidden_structs(self._source.record, target.record):
            name = qualify_struct(self._target_name, name)
        variable = self._declare_target(name, scope)
        lines = self._fill_struct(replace(target, text=variable, type=target.core, by_bits=True), source, scope)
        return [*lines, f"{target.text} = &{variable};"] if lines else []

    def _compute(self, target: Spot, formula: Formula, scope: _Scope) -> list[str]:
        """An expression is null if a field in it is, unless it asks with `present`."""
        tested = {mention.path for mention in formula.mentions if mention.is_tested}
        conditions: list[str] = []

        def spell(part: str | Mention) -> str:
            if isinstance(part, str):
                return part
            outside = {path: spot for path, spot in scope.elements.items() if path != part.path}
            spot, needed = self._reach(part.path, replace(scope, elements=outside) if part.is_indexed else scope)
            conditions.extend([] if any(part.path[: len(path)] == path for path in tested) else needed)
            if part.is_tested:
                self._lacks_room |= bool(scope.loops) or not (spot.presence or spot.core == STRING)
                return _test_presence([*needed, *[spot.value] * (spot.core == STRING)])
            return spot.text if isinstance(spot.core, Ref) else spot.value

        is_number = isinstance(target.core, Basic) and target.core != STRING
        is_null, text = (
            "".join(map(spell, parts)) for parts in (formula.split_null() if is_number else ((), formula.parts))
        )
        self._includes |= {*formula.includes}
        if len(formula.mentions) > 1 and conditions:
            conditions = [" && ".join(dict.fromkeys(conditions))]
        self.reshaped |= {target.path} if is_null or _is_text(target) or "text.h" in formula.includes else set()
        if _is_text(target):
            return _guard(conditions, self._fill_text(target, f"({text})", scope), target.nulling)
        lines = self._assign(target, text, None, scope)
        if is_null:
            self._lacks_room |= bool(scope.loops or (tested and target.nulling is None))
            refusal = f"{target.text} = {TRAP};{remark(target.path, NOT_NULLABLE)}"
            lines = _guard([f"!({is_null})"], lines, refusal if target.nulling is None else target.nulling)
        return self._guard_value(conditions, lines, target, scope)

    def _assign(self, target: Spot, value: str, source: Spot | None, scope: _Scope) -> list[str]:
        assert isinstance(target.core, Basic)
        comment = (
            _remark_misfit(target, value)
            if source
            else remark(target.path, f"({target.core}) {RESULT_MISFIT}") * (OVERFLOW in value)
        )
        if not isinstance(target.type, Pointer):
            return [f"{target.text} = {value};{comment}"]
        if (
            source is not None
            and (value, source.type) == (source.text, target.core)
            and (self._may_share or scope.loops)
        ):
            self._shared.append(source)
            return [f"{target.text} = &{value};"]
        variable = self._declare_target(type_to_c(target.core), scope)
        return [f"{variable} = {value};{comment}", f"{target.text} = &{variable};"]

    def _declare_target(self, type_: str, scope: _Scope) -> str:
        """A variable for a pointer to lead to."""
        if scope.loops:
            self._lacks_room = True
            hint = "give `changes` without `ecode`, declare the elements NOT NULL, or keep their type"
            raise NotExpressibleError(
                "a hand-written program cannot fill an array whose elements are pointers or may be null", hint
            )
        return self._declare_next(type_)

    def _declare_next(self, type_: str, extent: str = "") -> str:
        return self._declare(
            type_, next(name for n in count() if self._unused(name := f"v{n}") not in self._variables), extent
        )

    def _declare(self, type_: str, name: str, extent: str = "") -> str:
        self._variables[self._unused(name)] = f"{type_} {self._unused(name)}{extent};"
        return self._unused(name)

    def _unused(self, name: str) -> str:
        while name in self._type_names:
            name += "_"
        return name


class ZippingDraft(ProgramDraft):
    """A draft in which the parts of an element may come from several arrays, at the same index."""

    _zips_arrays = True

    def _fill(self, target: Spot, fill: Fill, scope: _Scope, counts: dict[str, str]) -> list[str]:
        lines = super()._fill(target, fill, scope, counts)
        if not (isinstance(fill, Gather) and isinstance(target.core, Ref)) or target.nulling is None:
            return lines
        tests = [" && ".join(self._list_presences(path, scope)) for path in fill.paths]
        return _guard([" || ".join(f"({test})" for test in tests)] * all(tests), lines, target.nulling)

    def _list_presences(self, path: Path, scope: _Scope) -> list[str]:
        """The conditions that a structure is there; of an array, the element at the current index."""
        spot, conditions = self._reach(path, scope)
        if isinstance(spot.core, Array):
            axes = range(scope.loops - len(spot.core.dims), scope.loops)
            spot = spot.index([self._unused(f"i{axis}") for axis in axes])
            conditions += [spot.presence] * bool(spot.presence)
        return conditions


def _repeats_struct(spot: Spot) -> bool:
    """Whether the path to a structure passes any structure twice."""
    names = [spot.record.name]
    for step in spot.path:
        member = spot.record.struct(names[-1]).find(step)
        assert member is not None
        names += references(member.type)
    return len(set(names)) < len(names)


def _loses_null(effect: Effect) -> bool:
    """In releases up to 1.1.0, which must be able to run the program."""
    is_rounded = isinstance(effect, Linear) and any(operation.op == "nearest" for operation in effect.operations)
    return is_rounded or isinstance(effect, Computed)


def hidden_structs(source: Record, target: Record) -> frozenset[str]:
    """The structures that pointers of `target` lead to, and whose names in a program mean other
    structures of `source`."""
    names = {struct.name for struct in source.structs[1:]}
    pointers = (f.type for struct in target.structs for f in struct.fields if isinstance(f.type, Pointer))
    shared = {name for type_ in pointers for name in references(type_) if name in names}
    return frozenset(name for name in shared if source.subrecord(name) != target.subrecord(name))


def _namesake(partner: Spot | None, name: str) -> Take | None:
    if partner is None or partner.struct.find(name) is None:
        return None
    return Take((*partner.path, name))


def fill_to_mentions(fill: Fill) -> tuple[Mention, ...]:
    """The fields that a fill reads."""
    if isinstance(fill, Take):
        return (Mention(fill.path),)
    if isinstance(fill, Gather):
        return tuple(map(Mention, fill.paths))
    if isinstance(fill, ElementList):
        return tuple(mention for part in fill.parts for mention in fill_to_mentions(part))
    return () if fill is None else fill.mentions


def _means_same(source: Spot, target: Spot) -> bool:
    if isinstance(shape(target.type).core, str):
        return True
    return source.notes.symbols == target.notes.symbols and notes_to_scale(source.notes, target.notes) == SAME


def _unlike(source: Spot, target: Spot) -> NotExpressibleError:
    have, want = (name_type(end.type, end.notes, *end.path[-1:]) for end in (source, target))
    return NotExpressibleError(f"E-code does not convert {have} to {want}")


def _is_text(spot: Spot) -> bool:
    is_row = isinstance(spot.type, Array) and spot.type.element == CHAR and len(spot.type.dims) == 1
    return is_row and spot.notes.logical in (None, "binary")


def _find_length(array: Spot, axis: int) -> str:
    assert isinstance(array.core, Array)
    extent = array.core.dims[axis]
    return array.beside(extent).text if isinstance(extent, str) else str(extent)


def _size(target: Spot, source: Spot, axis: int, counts: dict[str, str]) -> tuple[str, list[str]]:
    """The bound of the loop over one dimension, and the statements that give the target this extent."""
    assert isinstance(target.core, Array)
    assert isinstance(source.core, Array)
    want, have = target.core.dims[axis], source.core.dims[axis]
    length = _find_length(source, axis)
    if isinstance(want, str):
        control = target.beside(want)
        if want not in counts:
            counts[want] = length
            value = convert_value(source.beside(have), control, SAME) if isinstance(have, str) else length
            return length, [f"{control.text} = {value};{_remark_misfit(control, value)}"]
        comment = remark(target.path, "must be as long as the arrays that share its count")
        refusal = f"if ({length} != {counts[want]}) {control.text} = {TRAP};{comment}"
        return length, [refusal] * (counts[want] != length)
    is_text = target.core.element == CHAR and not target.notes.logical and axis == len(target.core.dims) - 1
    if want == have or (is_text and (isinstance(have, str) or have < want)):
        return length, []
    if len(target.core.dims) > 1 or not (is_text or isinstance(have, str)):
        raise _unlike(source, target)
    is_beyond = f"{source.value}[{want}]" if is_text else f"{length} != {want}"
    comment = remark(target.path, f"has {want} {OTHER_LENGTH}")
    return str(want), [f"if ({is_beyond}) {target.text}[{TRAP}] = {target.text}[0];{comment}"]


def _remark_misfit(target: Spot, value: str) -> str:
    return remark(target.path, f"({target.core}) {MISFIT}") if TRAP in value else ""


def _test_presence(conditions: list[str]) -> str:
    """1 or 0; a pointer alone would not be a number."""
    if len(conditions) == 1:
        return conditions[0] if conditions[0].startswith("present(") else f"!!{conditions[0]}"
    return f"({' && '.join(conditions)})" if conditions else "1"


def _guard(conditions: list[str], lines: list[str], nulling: str | None) -> list[str]:
    for condition in reversed(conditions) if lines else ():
        lines = [*_nest(f"if ({condition})", lines), *[f"else {nulling}"] * bool(nulling)]
    return lines


def _nest(head: str, lines: list[str]) -> list[str]:
    if len(lines) == 1 and not lines[0].startswith(("if", "for")):
        return [f"{head} {lines[0]}"]
    return [f"{head} {{", *(_INDENT + line for line in lines), "}"]
