"""A writer's option `transforms`: the parents that `to` names, and whether the step has been taken before."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import pyarrow as pa

from ecode import Program
from ecode.limits import Limits
from ecode.support.remedies import Remedy
from ecode.syntax.lexer import Lexer
from ecode.types import Field, Record
from morph import MorphError, compile_transform
from morph.effects import Computed, Linear, programs_to_effects
from morph.evolution.complete import complete_transform, write_program
from morph.history import History
from morph.shortform.fills import parse_fills
from morph.shortform.writer import ProgramDraft
from morph.twins import count_nullable
from morph.units import NO_UNITS, Path, record_to_fields, units_match
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strict, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.merge import extends
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.tables.options.options import Options, nulls_of
from pbio_spark.tables.write.candidates import Candidates
from pbio_spark.tables.write.placement import Placement, extend, has_type, is_same_type, with_units
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.rows.copied_types import keep_copied_types


def place_steps(
    options: Options, columns: Candidates, held: Sequence[Format], gaps: Mapping[str, pa.Array]
) -> Placement:
    """The rows as the result of their steps. Raises what `find_parent` raises, and MORPH_BAD_CHANGES.

    Args:
        held: the formats that the target describes.
        gaps: see `place_rows`.
    """
    known, name = columns.known, columns.record.name
    results = [version for text in options.transforms if gaps for version, _ in list_results(text, known)]
    schema = columns.close_gaps(gaps, results)
    record = columns_to_record(schema, name, nulls_of(options))
    read = [form for form in held or known.formats if form.name == name] or held
    try:
        steps = tuple((find_parent(text, record, known, read, options.strict), text) for text in options.transforms)
    except PbioError as error:
        if error.code in ("PBIO_NO_SCHEMA", "PBIO_SEVERAL_FORMATS"):
            error.hint = Remedy(
                'in the option {transforms}, let "to" be the number, the ID or the record type of the parent'
            )
        raise
    known = KnownVersions((*known.formats, *(parent for parent, _ in steps)))
    columns = Candidates(schema, name, known, {})
    for parent, text in steps:
        is_own_type = text.target.lower() == LATEST and is_same_type(parent.record, record)
        if is_own_type and not any(find_taken(text, record, known)):
            version = known.history.version_of(parent.id.hex())
            if len(steps) == 1 and text.is_idle:
                return columns.place_as(version)
            raise _has_other_changes(version, known.history)
    return _place_step(*steps[0], columns, gaps) if len(steps) == 1 else Placement(schema, name, steps=steps)


def _place_step(parent: Format, text: TransformText, columns: Candidates, gaps: Mapping[str, pa.Array]) -> Placement:
    """Columns that fill the result of an existing step are that version or extend it, and make no branch.

    In a new step, copied columns regain what a frame has dropped, unless the parent is `latest`, which moves.
    """
    known, history, record = columns.known, columns.known.history, columns.record
    version = history.version_of(parent.id.hex())
    results = list(_list_reached(text, record, known, lambda result: bool(columns.widen_to(result))))
    children = [result for result, prior in results if known.version_of(prior) is version]
    if not children and text.target.lower() != LATEST:
        copies = _list_copies(text, record, parent.record)
        unchanged = {name: gaps[name] for name in gaps if (name,) in copies and copies[name,].name == name}
        columns = Candidates(columns.close_gaps(unchanged, [version]), record.name, known, {})
        record = with_units(columns.record, copies)

    def take(start: Format, result: Version | None) -> Placement:
        steps = ((start, text),)
        if result is None or (wide := columns.widen_to(result)) is None:
            return Placement(columns.schema, record.name, record, steps=steps)
        base = result.base if has_type(wide.record, result.shape) else result
        model, relatives = (_choose_twin(base, known), known.formats) if base else (None, ())
        return Placement(wide.schema, record.name, with_units(wide.record, result.shape), model, relatives, steps)

    if same := [child for child in children if has_type(record, child.shape)]:
        return take(parent, min(same, key=lambda child: (_lacks_units(record, child), child.base is not None)))
    if children:
        return take(parent, children[0])
    kept = keep_copied_types(record, [(parent, text)])
    for result, prior in list_results(text, known, lambda result: kept is not record and extends(kept, result.shape)):
        if known.version_of(prior) is version and result.base is None and not has_type(kept, result.shape):
            return replace(take(parent, None), model=_choose_twin(result, known), relatives=known.formats)
    if text.is_idle:
        is_passed = version.stem in history.superseded and extends(record, parent.record)
        return (columns.place_in([version]) if is_passed else None) or take(parent, None)
    if text.target.lower() != LATEST or not results:
        return take(parent, None)
    result, prior = results[0]
    try:
        complete_transform(parent.record, kept, text.changes, text.ecode, text.upgrade)
    except MorphError:
        return take(known.with_ancestors(prior), result)
    earlier, label = history.labels[prior.id.hex()], history.label(version)
    reason = (
        f"these changes already lead from {history.label(result.stem)} to {earlier}, and now apply once more, since "
        "the columns or their types are new"
    )
    hint = Remedy(
        'in the option {transforms}, let "to" be {} to apply them once, or {} to confirm this', earlier, label
    )
    return replace(
        take(parent, None),
        doubt=Doubt(DoubtKind.STEP_APPLIED_TWICE, reason, hint, versions=(earlier, label)),
    )


def _list_copies(text: TransformText, record: Record, parent: Record) -> dict[Path, Field]:
    """For each column that `changes` copies or renames, the parent's field; not if it fills several units."""
    if text.ecode is not None:
        return {}
    try:
        draft = ProgramDraft(record, parent, parse_fills(text.changes or {}, "changes", record, parent))
    except MorphError:  # `evolve` will report it
        return {}
    fields = record_to_fields(parent)
    pairs = [(column, fields[path]) for path, column in draft.copies.items() if path in fields]
    copies = dict(pairs)
    disputed = {column for column, field in pairs if not units_match(field.notes.units, copies[column].notes.units)}
    return {column: field for column, field in copies.items() if column not in disputed}


def _lacks_units(record: Record, version: Version) -> bool:
    stated = dict(NO_UNITS.stated_by(record).wanted)
    return not all(units_match(unit, stated.get(path)) for path, unit in NO_UNITS.stated_by(version.shape).wanted)


def _list_reached(
    text: TransformText, record: Record, known: KnownVersions, is_wanted: Callable[[Version], bool]
) -> Iterator[tuple[Version, Format]]:
    """Those of `list_results` whose units a record type states, and then those whose units the step gives it."""
    yield from list_results(text, known, lambda version: not _lacks_units(record, version) and is_wanted(version))
    if text.is_idle and text.target.lower() == LATEST:  # neither the changes nor the parent identify a step
        return
    for result, prior in list_results(
        text, known, lambda version: _lacks_units(record, version) and is_wanted(version)
    ):
        if not _lacks_units(with_units(record, _list_copies(text, record, prior.record)), result):
            yield result, prior


def _has_other_changes(latest: Version, history: History) -> MorphError:
    reason = f"the latest version, {history.label(latest)}, has the type of these columns, but not these changes"
    hint = 'let "to" name the parent by its number or ID'
    if latest.parents:
        hint += f"; to correct the changes of the latest version, name {history.label(latest.parents[0])}"
    return MorphError("MORPH_BAD_CHANGES", reason, latest.name, hint)


def find_parent(
    text: TransformText, record: Record, known: KnownVersions, read: Sequence[Format], strict: Strict | None
) -> Format:
    """The older format of a step from a record type, with its whole history.

    A write moves `latest`, and makes a plain name ambiguous. So if the step has been taken before, they mean what they
    meant then.

    Args:
        read: the formats whose history `latest` and `oldest` refer to; none for all.

    Raises what `find_format` raises.
    """
    taken = find_taken(text, record, known)
    parent = next((prior for prior in taken if text.target.lower() == LATEST or prior.is_called([text.target])), None)
    if parent is None:
        catalogue = Catalogue(known.formats)
        parent = find_format(text.target, catalogue, read)
        for doubt in catalogue.warnings.values():
            report_doubt(doubt, strict)
    if text.ecode is None and not text.is_spelled_out and text.target.lower() != parent.id.hex():
        # Neither a program nor a type says how the parent stores nulls.
        parent = _choose_twin(known.history.version_of(parent.id.hex()), known)
    if text.target.lower() == LATEST and not known.find_carriers(parent):
        parent = _link_latest(parent, known)
    return known.with_ancestors(parent) if prior_ids(parent) else inherit_steps(parent, parent, known)


def _choose_twin(version: Version, known: KnownVersions) -> Format:
    """The same one whatever nulls have come since, so that a job keeps the ID of its format."""
    return min(reversed(known.formats_of(version)), key=lambda twin: (not prior_ids(twin), count_nullable(twin.record)))


def _link_latest(latest: Format, known: KnownVersions) -> Format:
    """A type that is the latest only by its fields must not become the root of a second history."""
    joined = known.find_joined(latest.id.hex())
    return latest if joined is known.version_of(latest) else extend(latest, _choose_twin(joined, known))


def find_taken(text: TransformText, record: Record, known: KnownVersions) -> Iterator[Format]:
    """The formats to which known ones of a type have a step with the same changes, the latest first."""
    for _, prior in _list_reached(text, record, known, lambda version: has_type(record, version.shape)):
        yield prior
    for result, prior in list_results(text, known, lambda version: not has_type(record, version.shape)):
        if has_type(keep_copied_types(record, [(prior, text)]), result.shape):
            yield prior


def list_results(
    text: TransformText, known: KnownVersions, is_wanted: Callable[[Version], bool] = bool
) -> Iterator[tuple[Version, Format]]:
    """The versions that have a step with the same changes, the latest first, each with the format that it leads to."""
    for version in filter(is_wanted, reversed(known.history.versions if known.has_steps else ())):
        for form in filter(prior_ids, known.formats_of(version)):
            for step in form.transforms:
                prior = known.by_id.get(step.prior)
                if prior is not None and _is_program_of(text, step.ecode, form.record, prior.record):
                    yield version, prior


def _is_program_of(text: TransformText, stored: str, new: Record, old: Record) -> bool:
    """Releases up to 1.1.0 stored expressions as they were given, so either text counts."""
    with suppress(MorphError):  # the changes are about other fields
        meaning = _describe_program(compile_transform(stored, new, old))
        exact = compile_transform(complete_transform(old, new, text.changes, text.ecode).ecode, new, old)
        return meaning == _describe_program(exact) or (
            text.changes is not None
            and meaning == _describe_program(write_program(old, new, text.changes, text.ecode, may_use_twins=False)[0])
        )
    return False


def _describe_program(program: Program) -> object:
    """What two spellings of a transform share: its effects if they tell all, or else its tokens."""
    effects = programs_to_effects([program])
    if any(isinstance(effect, Computed) for effect in effects.values()):
        return [lexeme.text for lexeme in Lexer(program.source, (), Limits().nesting)]
    return effects, {path: (e.factor, e.offset) for path, e in effects.items() if isinstance(e, Linear)}
