"""The entries of `upgrade` that follow from `changes`, although the analysis of the program would not find them.

Readers see only the stored program, in which checks, rounding and variables hide what a field was said to be.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress

import ecode
from ecode.semantics.arithmetic import wrap
from ecode.types import INT64, STRING, Array, Basic, Field, Kind, Record, flat
from morph.comparison.convertible import shape
from morph.effects import programs_to_effects
from morph.field_map import fills_by_name
from morph.places import quote
from morph.shortform.exact import Exact
from morph.shortform.expressions import Formula, NotExpressibleError, path_to_text, text_to_path
from morph.shortform.factors import SAME, Scale
from morph.shortform.inverse import find_field, invert_effects
from morph.shortform.numbers import notes_to_scale, scale_number
from morph.shortform.writer import ElementList, Fill, ProgramDraft, Take, fill_to_mentions
from morph.twins import is_nullable
from morph.units import Path


def imply_upgrade(
    program: ecode.Program, draft: ProgramDraft, rewritten: Mapping[Path, Exact], old: Record, new: Record
) -> dict[str, str | None]:
    """`rewritten` has the expressions whose text is not the user's."""
    takes = invert_effects(programs_to_effects([program]), old, new)
    evident = [path for path, take in takes.items() if not _is_respelled_copy(take, old, find_field(new, path))]
    inverted = {path[:n] for path in evident for n in range(len(path) + 1)}
    implied: dict[str, str | None] = {}
    for source, text in (*_invert_copies(draft, old, new), *_invert_fills(draft.fills, rewritten, old, new)):
        if source not in inverted and text_to_path(name := ".".join(source), new) == source:
            implied.setdefault(name, text)
    for path in (path for path, fill in draft.fills.items() if fill is None):
        if path not in draft.copies.values() and fills_by_name(old, new, path):
            implied.setdefault(".".join(path), None)  # a namesake that is not to be copied has another meaning
    return implied


def _is_respelled_copy(take: Take, old: Record, want: Field) -> bool:
    """Releases up to 1.3.0 take two spellings for two units, and invert such a copy only if `upgrade` has it."""
    spellings = {find_field(old, take.path).notes.units, want.notes.units}
    return take.scale in (None, SAME) and len(spellings - {None}) > 1


def _invert_copies(draft: ProgramDraft, old: Record, new: Record) -> Iterator[tuple[Path, str]]:
    for target, source in draft.copies.items():
        is_faithful = target in draft.reshaped or is_exact_copy(find_field(old, target), find_field(new, source))
        if is_faithful and text_to_path(name := ".".join(target), old) == target:
            yield source, name


def is_exact_copy(have: Field, want: Field) -> bool:
    """Whether the new field holds the old one's values without rounding them to whole numbers."""
    if _find_kind(have) is None or _find_kind(want) in (None, Kind.FLOAT):
        return True
    with suppress(NotExpressibleError):
        factor, offset = notes_to_scale(have.notes, want.notes)
        return not offset and (factor == 1 or (_find_kind(have) is not Kind.FLOAT and factor.denominator == 1))
    return False


def _invert_fills(
    fills: Mapping[Path, Fill], rewritten: Mapping[Path, Exact], old: Record, new: Record
) -> Iterator[tuple[Path, str]]:
    """A field that several expressions read is split among them, as into degrees and minutes."""
    sources = {path: {mention.path for mention in fill_to_mentions(fill)} for path, fill in fills.items()}
    readers = Counter(source for paths in sources.values() for source in paths)
    for path, fill in fills.items():
        have, name = find_field(old, path), path_to_text(path, "old")
        if isinstance(fill, ElementList):
            yield from _invert_elements(fill, path, have, new)
        elif isinstance(fill, Formula) and path in rewritten and len(sources[path]) == 1:
            want, line = find_field(new, source := min(sources[path])), rewritten[path].line
            if rewritten[path].has_names and have.notes.symbols and want.notes.symbols:
                yield source, _invert_names(fill, name, have, want)
            elif line and readers[source] == 1 and (text := invert_line(line, name, want)):
                yield source, text


def _invert_elements(elements: ElementList, path: Path, have: Field, new: Record) -> Iterator[tuple[Path, str]]:
    """A field that can be null is so where the array is too short."""
    array = flat(have.type)
    assert isinstance(array, Array)
    for index, part in enumerate(elements.parts):
        if isinstance(part, Take) and _find_kind(have) and is_exact_copy(have, want := find_field(new, part.path)):
            text = scale_number(f"{path_to_text(path, 'old')}[{index}]", notes_to_scale(have.notes, want.notes))
            if isinstance(count := array.dims[0], str) and (want.type == STRING or is_nullable(want)):
                text = f"{path_to_text((*path[:-1], count), 'old')} > {index} ? {text} : NULL"
            if have.notes.symbols == want.notes.symbols and (array.element == STRING) == (want.type == STRING):
                yield part.path, text


def invert_line(line: Scale, name: str, want: Field) -> str:
    """Empty if an integer would get a fraction."""
    factor, offset = inverse = line.invert()
    if _find_kind(want) is Kind.FLOAT:
        return f"(double) {name}" if inverse == SAME else scale_number(name, inverse)
    return f"{name} * {factor} + {offset}" * all(
        number.denominator == 1 and abs(number) < 1 << 63 for number in inverse
    )


def _invert_names(formula: Formula, name: str, have: Field, want: Field) -> str:
    """An old value becomes the one new value that gives it, or else its namesake."""
    text = "".join(part if isinstance(part, str) else "1" if part.is_tested else "value" for part in formula.parts)
    cores, origins = (shape(have.type).core, shape(want.type).core), dict[str, list[str]]()
    assert isinstance(cores[0], Basic)
    assert isinstance(cores[1], Basic)
    old_names = {wrap(number, cores[0]): symbol for symbol, number in have.notes.symbols}
    with suppress(ecode.CompileError):  # it reads an element
        program = ecode.compile(f"{{ return {text}; }}", [ecode.Param("value", INT64)], INT64)
        for symbol, number in want.notes.symbols:
            with suppress(ecode.Trap, KeyError):
                result = program.run({"value": wrap(number, Basic(Kind.INTEGER, cores[1].size))}).returned
                origins.setdefault(old_names[wrap(result, cores[0])], []).append(symbol)
    renames = ((before, after) for before, (after, *others) in origins.items() if not others and after != before)
    return "".join(f"{name} == {quote(before)} ? {quote(after)} : " for before, after in renames) + name


def _find_kind(field: Field) -> Kind | None:
    core = shape(field.type).core
    return core.kind if isinstance(core, Basic) else None
