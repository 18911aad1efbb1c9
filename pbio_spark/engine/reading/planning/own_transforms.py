"""A reader's option `transforms` -> steps of the history, between known formats or ones that are made for it."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import starmap
from typing import NamedTuple

from ecode.errors import EcodeError
from ecode.support.remedies import Remedies, Remedy, recall_hint
from ecode.types import Record
from morph import MorphError, Transform, compile_transform
from morph.evolution.complete import StepWarning, complete_transform
from morph.evolution.entry_ends import EntryEnds
from morph.evolution.links import link_types
from morph.shortform.expressions import text_to_path
from morph.suspects.find import Suspect, check_step, check_zeros
from morph.transforms import ComposedTransform, record_to_meaning
from morph.units import Path, field_at
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.engine.reading.planning.entry_hints import find_entry_ends, suggest_links
from pbio_spark.engine.reading.request import ReadRequest, StepDoubt
from pbio_spark.formats import Format
from pbio_spark.formats.suspects import suspects_to_doubts
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.catalogue import Catalogue, link_formats
from pbio_spark.versioning.names.lookup import check_lasting, find_alike, find_among, find_format, has_format
from pbio_spark.versioning.names.record_types import record_to_known

log = logging.getLogger("pbio_spark.source")


class OwnTransforms(NamedTuple):
    """
    Attributes:
        formats: of the record types that they name.
        unused: the fields whose changes name no types, and fit none.
    """

    transforms: tuple[Transform, ...] = ()
    formats: tuple[Format, ...] = ()
    unused: tuple[str, ...] = ()
    doubts: tuple[StepDoubt, ...] = ()


def bind_transforms(
    request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format], targets: Sequence[Record]
) -> OwnTransforms:
    """In a stream, a transform is left out until records of its source type have appeared.

    Raises PBIO_UNKNOWN_FORMAT, PBIO_BAD_TYPE; PBIO_BAD_PROGRAM for a transform that does not compile, keeps state, or
    leads from a version to itself; PBIO_BAD_OPTION for two between the same types, or one without a source.
    """
    names = {"", *(form.name for form in formats), *(record.name for record in targets)}
    if not (texts := [text for text in request.transforms if text.format_name in names]):
        return OwnTransforms()
    known = catalogue.list_all()
    wanted = [record_to_known(record, known) for record in targets]
    transforms: dict[object, Transform] = {}
    named: dict[Format, None] = {}
    redefined: dict[Path, tuple[Format, Format]] = {}
    doubts: list[StepDoubt] = []
    for text in (text for text in texts if text.target):
        for new, old in _find_ends(text, catalogue, formats, wanted, is_stream=request.is_stream):
            ends = _identify(new, known), _identify(old, known)
            if ends[0] == ends[1]:
                _check_idle(text, new)
                continue
            transform, step_doubts = _complete(text, new, old)
            doubts += step_doubts
            if transforms.setdefault(ends, transform).ecode != transform.ecode:
                reason = f"option 'transforms' has two programs from {text.source!r} to {text.target!r}"
                raise PbioError("PBIO_BAD_OPTION", reason, hint="leave one of them out")
            named |= dict.fromkeys((new, old))
            computed = (name for name, change in (text.changes or {}).items() if change not in (None, name))
            redefined |= {path: (new, old) for name in computed if (path := text_to_path(name, new.record))}
    own = OwnTransforms(tuple(transforms.values()), tuple(named), doubts=tuple(doubts))
    if entries := [text for text in texts if not text.target]:
        own = _link(entries, own, catalogue, [*formats, *wanted])
    if redefined and request.strict != "silent":
        _refuse_unlinked(redefined, own, catalogue, formats, find_entry_ends(request.wording, formats))
    return own


def select_named(transforms: Iterable[Transform]) -> tuple[Transform, ...]:
    """The steps of the entries that have `from` and `to`."""
    return tuple(step for step in transforms if not isinstance(step, ComposedTransform))


def _refuse_unlinked(
    redefined: Mapping[Path, tuple[Format, Format]],
    own: OwnTransforms,
    catalogue: Catalogue,
    formats: Sequence[Format],
    ends: EntryEnds,
) -> None:
    """Raise PBIO_TWO_MEANINGS if nothing says which meaning a redefined field has in a type that no entry names."""
    history, _ = catalogue.history_of_names((*formats, *own.formats), own.transforms)
    for path, (new, old) in redefined.items():
        family = history.find_family([history.version_of(new.id.hex())])
        for form in (form for form in formats if form.name == new.name and field_at(form.record, path)):
            if history.version_of(form.id.hex()) not in family:
                column, label = ".".join(path), history.labels[form.id.hex()]
                sides = new.id.hex(), old.id.hex()
                links = suggest_links(form.id.hex(), sides, history, history.labels.__getitem__, ends)
                raise refusal(
                    "PBIO_TWO_MEANINGS",
                    f"the option transforms changes the meaning of {column!r}, but has no entry for {label}",
                    Remedies(links, "keep the entries that the query has"),
                    column,
                    (label,),
                )


def list_linked_names(transforms: Iterable[TransformText], formats: Iterable[Format]) -> Iterator[set[str]]:
    """The names of the records at the ends of each transform."""
    formats = tuple(formats)
    for text in transforms:
        with suppress(PbioError):  # `bind_transforms` reports it
            yield {find_among(end, formats).name for end in (text.source, text.target)}


def _find_ends(
    text: TransformText, catalogue: Catalogue, formats: Sequence[Format], wanted: Sequence[Format], *, is_stream: bool
) -> Iterator[tuple[Format, Format]]:
    source, to = text.source, text.target
    if not source:
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"a transform of the option 'transforms', to {to!r}, lacks its `from`",
            hint='give a JSON list, not a folder, with the type that each reads: [{"from": ..., '
            '"to": ..., "changes": ...}], or with "ecode" for a program',
        )
    try:
        if is_stream:
            check_lasting(source, catalogue)
            check_lasting(to, catalogue, [form.name for form in wanted])
            is_wanted = source.lstrip().startswith("{") and find_format(source, catalogue, formats) in wanted
            is_wanted |= bool(text.format_name) and source.lstrip().startswith("{")  # a chain may lead through it
            if not is_wanted and not has_format(source, catalogue, formats):  # old records may need its inverse
                log.info("the transform from %r to %r waits for records of its type", source, to)
                return
        own = [form for form in wanted if form.name == to]  # the reader's own name takes precedence
        old = own[0] if len(own) == 1 else find_format(to, catalogue, formats, wanted)
        sources = find_alike(source, catalogue, formats)
        if any(record_to_meaning(new.record) == record_to_meaning(old.record) for new in sources):
            sources = [find_format(source, catalogue, formats)]  # the step itself is about nulls or names of values
    except PbioError as error:
        place = f"transforms, from {source!r} to {to!r}"
        raise PbioError(error.code, error.reason, field=place, hint=recall_hint(error) or "") from None
    yield from ((new, old) for new in sources)


def _identify(form: Format, known: Sequence[Format]) -> object:
    """Its type, and which of the stored versions of that type it is."""
    history = link_formats(known)
    return record_to_meaning(form.record), history.version_of(form.id.hex()).key if form in known else None


def _check_idle(text: TransformText, form: Format) -> None:
    if not text.is_idle:
        raise PbioError(
            "PBIO_BAD_PROGRAM",
            f"the transform from {text.source!r} to {text.target!r} leads from a record type to itself: "
            "no record shows which it is",
            hint=Remedies(
                "`from` is the type that records have, `to` the one that they become",
                Remedy("name versions as {}@1, by the patterns of {cHeader}, or types as JSON", form.name),
            ),
        )


def _link(
    entries: Sequence[TransformText], own: OwnTransforms, catalogue: Catalogue, formats: Sequence[Format]
) -> OwnTransforms:
    """With the steps of the entries that name no types."""
    history, by_key = catalogue.history_of_names((*formats, *own.formats), own.transforms)
    items = tuple((tuple((text.changes or {}).items()), tuple((text.upgrade or {}).items())) for text in entries)
    try:
        links = link_types(
            history, items, frozenset(form.name for form in formats), tuple(text.format_name for text in entries)
        )
    except MorphError as error:
        code = "PBIO_BAD_PROGRAM" if error.code == "MORPH_BAD_TRANSFORM" else "PBIO_BAD_OPTION"
        raise PbioError(code, f"option 'transforms': {error.reason}", hint=recall_hint(error)) from None
    doubts = (*own.doubts, *starmap(_finding_to_doubt, links.findings))
    named = dict.fromkeys(by_key[key] for link in links.transforms for key in (link.source, link.target))
    return OwnTransforms((*own.transforms, *links.transforms), (*own.formats, *named), tuple(links.unused), doubts)


def _finding_to_doubt(step: Transform, finding: StepWarning | Suspect) -> StepDoubt:
    place = "in the option transforms, "
    if isinstance(finding, Suspect):
        return StepDoubt(step, finding.concerns, *suspects_to_doubts([finding], place))
    return StepDoubt(step, (finding.concern,), Doubt(DoubtKind.DOUBTFUL_SCALE, place + finding.reason, finding.hint))


@lru_cache(maxsize=1 << 11)
def _complete(text: TransformText, new: Format, old: Format) -> tuple[Transform, list[StepDoubt]]:
    """A user's transform as a complete program, and the doubts about it. Raises PBIO_BAD_PROGRAM."""
    what, warnings = f"from {text.source!r} to {text.target!r}", list[StepWarning]()
    try:
        ecode, upgrade = complete_transform(
            old.record, new.record, text.changes, text.ecode, text.upgrade, warnings.append
        )
        program = None if text.ecode is None else compile_transform(ecode, new.record, old.record, is_own=True)
    except MorphError as error:
        cause = error.__cause__
        reason = f"does not compile: {cause.summary}" if isinstance(cause, EcodeError) else f"is wrong: {error.reason}"
        raise PbioError("PBIO_BAD_PROGRAM", f"the transform {what} {reason}", hint=recall_hint(error)) from error
    if program and program.statics:
        raise PbioError(
            "PBIO_BAD_PROGRAM",
            f"the transform {what} keeps state ({', '.join(program.statics)}), but the records of a read have no order",
            hint="keep state in Spark",
        )
    step = Transform(new.id.hex(), old.id.hex(), ecode, is_own=True, upgrade=upgrade)
    findings: list[StepWarning | Suspect] = [*warnings]
    findings += check_step(old.record, new.record, text.changes, text.ecode, text.upgrade)
    findings += check_zeros("ecode", program) if program else ()
    return step, [_finding_to_doubt(step, finding) for finding in findings]
