"""`find_parent`: the format that `to` names in a writer's option `transforms`."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from contextlib import suppress

from ecode import Program
from ecode.limits import Limits
from ecode.syntax.lexer import Lexer
from ecode.types import Record
from morph import MorphError, compile_transform
from morph.effects import Computed, Linear, programs_to_effects
from morph.evolution.complete import complete_transform, write_program
from morph.twins import count_nullable
from morph.versions import record_to_shape
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.known_versions import KnownVersions
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.reading.catalogue import Catalogue
from pbio_spark.reading.version_names import LATEST

log = logging.getLogger("pbio_spark.source")


def find_parent(text: TransformText, record: Record, known: KnownVersions, read: Sequence[Format]) -> Format:
    """The older format of a step from a record type, with its whole history.

    A write moves `latest`, and makes a plain name ambiguous. So if the step has been taken before, they mean what they
    meant then.

    Args:
        read: the formats whose history `latest` and `oldest` refer to; none for all.

    Raises what `Catalogue.find` raises.
    """
    taken = find_taken(text, record, known)
    parent = next((prior for prior in taken if text.target.lower() == LATEST or prior.is_called([text.target])), None)
    if parent is None:
        catalogue = Catalogue(known.formats)
        parent = catalogue.find(text.target, read)
        for warning in catalogue.warnings.values():
            log.warning("%s", warning)
    if takes_any_twin(text) and text.target.lower() != parent.id.hex():
        # The same twin whatever nulls have come since, so that a job keeps the ID of its format.
        twins = reversed(known.formats_of(known.history.version_of(parent.id.hex())))
        parent = min(twins, key=lambda twin: (not prior_ids(twin), count_nullable(twin.record)))
    return known.with_ancestors(parent) if prior_ids(parent) else known.inherit(parent, parent)


def takes_any_twin(text: TransformText) -> bool:
    """Whether neither a program nor a type says how the parent stores nulls."""
    return text.ecode is None and not is_spelled_out(text)


def is_spelled_out(text: TransformText) -> bool:
    """Whether `to` is a record type, not a name."""
    return text.target.lstrip().startswith("{")


def find_taken(text: TransformText, record: Record, known: KnownVersions) -> Iterator[Format]:
    """The formats to which known ones of a type have a step with the same changes, the latest first."""
    shape = record_to_shape(record)
    for version in reversed(known.history.versions if known.has_steps else ()):
        for form in known.formats_of(version) if version.shape == shape else ():
            for step in form.transforms if prior_ids(form) else ():
                prior = known.by_id.get(step.prior)
                if prior is not None and _is_program_of(text, step.ecode, form.record, prior.record):
                    yield prior


def _is_program_of(text: TransformText, stored: str, new: Record, old: Record) -> bool:
    """Releases up to 1.1.0 stored expressions as they were given, so either text counts."""
    with suppress(MorphError):  # the changes are about other fields
        meaning = _describe_program(compile_transform(stored, new, old))
        exact = compile_transform(complete_transform(old, new, text.changes, text.ecode).ecode, new, old)
        return meaning == _describe_program(exact) or (
            text.changes is not None
            and meaning == _describe_program(write_program(old, new, text.changes, text.ecode)[0])
        )
    return False


def _describe_program(program: Program) -> object:
    """What two spellings of a transform share: its effects if they tell all, or else its tokens."""
    effects = programs_to_effects([program])
    if any(isinstance(effect, Computed) for effect in effects.values()):
        return [lexeme.text for lexeme in Lexer(program.source, (), Limits().nesting)]
    return effects, {path: (e.factor, e.offset) for path, e in effects.items() if isinstance(e, Linear)}
