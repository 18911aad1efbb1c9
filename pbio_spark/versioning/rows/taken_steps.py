"""Finds out whether the step that a writer declares has been taken before.

A *step* says how the fields of an older format, the *parent*, follow from those of a newer one, its *result*. A writer
spells it as `changes` or as a program, and the result stores it as a program. Two steps are the same if their programs
have the same *effects*, which say what each field of the parent gets. Copies and linear formulas are compared by factor
and offset, so `m * 0.001` is `m / 1000`. If a program computes anything else, the two must have the same tokens. The
parent that the writer names is not compared:

>>> from pbio_spark.formats.evolve import evolve
>>> first = Format.of({"trip": {"km": "float64"}})
>>> second = evolve(first, {"trip": {"m": "float64"}}, changes={"km": "m / 1000"})
>>> known = KnownVersions.of_format(second)
>>> list(find_taken(TransformText(changes={"km": "(m)/1000"}), second.record, known)) == [first]
True
>>> list(find_taken(TransformText(changes={"km": "m / 100"}), second.record, known))
[]
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import NamedTuple

from ecode import Program
from ecode.limits import Limits
from ecode.syntax.lexer import Lexer
from ecode.types import Field, Record
from morph import MorphError, compile_transform
from morph.effects import Computed, Linear, programs_to_effects
from morph.evolution.complete import complete_transform, write_program
from morph.shortform.fills import parse_fills
from morph.shortform.writer import ProgramDraft
from morph.units import NO_UNITS, Path, record_to_fields, units_match
from morph.versions import Version
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.copied_types import keep_copied_types
from pbio_spark.versioning.rows.placement import has_type, with_units


class TakenStep(NamedTuple):
    """A stored step: the version that has it, and the format to which it leads."""

    result: Version
    parent: Format


def find_taken(step: TransformText, record: Record, known: KnownVersions) -> Iterator[Format]:
    """Yield the parents to which the same step leads from known versions of the type `record`.

    They come in three groups, each with the latest first: results whose units the columns state, results whose units
    the step gives them, and results in which a copied column has its field's type.
    """
    for taken in list_reached(step, record, known, lambda version: has_type(record, version.shape)):
        yield taken.parent
    # A read shows an enumeration as text. If the step only copies that column, it is stored as the enumeration again,
    # so the result can have another type than the columns.
    for taken in list_results(step, known, lambda version: not has_type(record, version.shape)):
        if has_type(keep_copied_types(record, [(taken.parent, step)]), taken.result.shape):
            yield taken.parent


def list_results(
    step: TransformText, known: KnownVersions, is_wanted: Callable[[Version], bool] = bool
) -> Iterator[TakenStep]:
    """Yield the stored steps that are the same as a declared one, the latest first.

    Args:
        is_wanted: selects their results. It is asked first, since comparing programs compiles them.
    """
    if not known.has_steps:
        return
    for version in filter(is_wanted, reversed(known.history.versions)):
        for form in filter(prior_ids, known.formats_of(version)):
            for stored in form.transforms:
                parent = known.by_id.get(stored.prior)
                if parent is not None and _is_program_of(step, stored.ecode, form.record, parent.record):
                    yield TakenStep(version, parent)


def list_reached(
    step: TransformText, record: Record, known: KnownVersions, is_wanted: Callable[[Version], bool]
) -> Iterator[TakenStep]:
    """Yield the same stored steps as `list_results`, but only if the columns `record` have the units of the result.

    First come the results whose units the columns state. Then come those whose units they get from the parent: a `fare`
    without a unit, which the step copies to a `fare` in dollars, is in dollars too.
    """
    yield from list_results(step, known, lambda version: not lacks_units(record, version) and is_wanted(version))
    for taken in list_results(step, known, lambda version: lacks_units(record, version) and is_wanted(version)):
        with_copied_units = with_units(record, list_copies(step, record, taken.parent.record))
        if not lacks_units(with_copied_units, taken.result):
            yield taken


def lacks_units(record: Record, version: Version) -> bool:
    """Return True if a version has a unit that a record type does not state, or states otherwise."""
    stated = dict(NO_UNITS.stated_by(record).wanted)
    return not all(units_match(unit, stated.get(path)) for path, unit in NO_UNITS.stated_by(version.shape).wanted)


def list_copies(step: TransformText, record: Record, parent: Record) -> dict[Path, Field]:
    """Return the parent's field for each column that `changes` copies or renames.

    A column is left out if it is copied to several fields with different units.
    """
    if step.ecode is not None:
        return {}
    try:
        draft = ProgramDraft(record, parent, parse_fills(step.changes or {}, "changes", record, parent))
    except MorphError:  # `evolve` will report it.
        return {}
    fields = record_to_fields(parent)
    pairs = [(column, fields[path]) for path, column in draft.copies.items() if path in fields]
    copies = dict(pairs)
    conflicting = {column for column, field in pairs if not units_match(field.notes.units, copies[column].notes.units)}
    return {column: field for column, field in copies.items() if column not in conflicting}


def _is_program_of(step: TransformText, stored: str, new: Record, old: Record) -> bool:
    """Return True if a declared step between two types does what a stored program does."""
    with suppress(MorphError):  # The changes are about other fields.
        meaning = _describe_program(compile_transform(stored, new, old))
        completed = complete_transform(old, new, step.changes, step.ecode)
        if meaning == _describe_program(compile_transform(completed.ecode, new, old)):
            return True
        if step.changes is not None:
            # Files of releases up to 1.1.0 have the expressions just as they were given.
            as_given = write_program(old, new, step.changes, step.ecode, may_use_twins=False)[0]
            return meaning == _describe_program(as_given)
    return False


def _describe_program(program: Program) -> object:
    """Return what two spellings of a step share: its effects, or its tokens if any effect is an opaque computation."""
    effects = programs_to_effects([program])
    if any(isinstance(effect, Computed) for effect in effects.values()):
        return [lexeme.text for lexeme in Lexer(program.source, (), Limits().nesting)]
    linear = {path: (effect.factor, effect.offset) for path, effect in effects.items() if isinstance(effect, Linear)}
    return effects, linear
