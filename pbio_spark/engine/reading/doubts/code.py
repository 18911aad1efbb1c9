"""The doubts about the code that a reader gives: its programs, and entries of `transforms` that a slip leaves idle."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from ecode.support.suggest import did_you_mean, misspelled
from morph import Rejection
from morph.evolution.entries import parse_rules
from morph.suspects.find import check_text, check_units
from morph.units import record_to_fields
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.formats import Format
from pbio_spark.formats.suspects import suspects_to_doubts
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.catalogue import Catalogue

_FIELDS_SHOWN = 12


def find_program_doubts(plan: ReadPlan, formats: Sequence[Format]) -> Iterator[Doubt]:
    """The doubts about the options `filter` and `transform`."""
    request = plan.selection.request
    if request is None or plan.router is None:
        return
    if request.filter is not None:
        yield from suspects_to_doubts(check_text("filter", request.filter))
    if request.transform is not None:
        yield from suspects_to_doubts(check_text("transform", request.transform))
        read = (form for form in formats if not isinstance(plan.converters[form.id], Rejection))
        routes = (plan.router.find_route(form) for form in read)
        programs = dict.fromkeys(route.transform for route in routes if not isinstance(route, Rejection))
        for program in filter(None, programs):
            yield from suspects_to_doubts(check_units("transform", program))


def find_idle_entries(plan: ReadPlan, formats: Sequence[Format], catalogue: Catalogue) -> Iterator[Doubt]:
    """The entries with `formatName` that are meant for records of several layouts, and leave them unlinked.

    One list may serve many tables and releases, so an entry need not fit, and these doubts are never errors.
    """
    request = plan.selection.request
    entries = [entry for entry in plan.wording.transforms if entry.format_name and not entry.is_idle]
    if request is None or not entries:
        return
    known = {form.name for form in catalogue.formats}
    for name in sorted({form.name for form in formats}):
        layouts = [form for form in formats if form.name == name]
        fields = [set(map(".".join, record_to_fields(form.record))) for form in layouts]
        differing = sorted(set.union(*fields) - set.intersection(*fields))
        meant = [entry for entry in entries if _is_meant_for(entry, name, known, differing)] if differing else []
        if not meant:
            continue
        history, _ = catalogue.history_of_names((*formats, *request.described), request.transforms)
        first, *others = (history.version_of(form.id.hex()) for form in layouts)
        if set(others) <= set(history.find_family([first])):
            continue
        for entry in meant:
            reason = (
                f"the entry of transforms for {entry.format_name!r} is not used, and nothing links the layouts of "
                f"{name!r}, so these are null in some rows: {', '.join(differing[:_FIELDS_SHOWN])}"
            )
            yield Doubt(DoubtKind.IDLE_ENTRY, reason, _suggest(entry, layouts, differing))


def _is_meant_for(entry: TransformText, name: str, known: Collection[str], differing: Collection[str]) -> bool:
    if entry.format_name == name:
        return not entry.target  # with `from` and `to`, a misspelt field is an error
    if entry.changes and entry.changes.keys().isdisjoint(differing):
        return False  # it is for another table of a similar name
    has_same_letters = name.isalpha() and sorted(entry.format_name.lower()) == sorted(name.lower())
    return entry.format_name not in known and (has_same_letters or misspelled(entry.format_name, [name]))


def _suggest(entry: TransformText, layouts: Sequence[Format], differing: Sequence[str]) -> str:
    if entry.format_name != layouts[0].name:
        return f"no record has the name {entry.format_name!r}; did you mean {layouts[0].name!r}?"
    records = [form.record for form in layouts]
    for rule in parse_rules([(tuple((entry.changes or {}).items()), ())], records):
        named = {".".join(path): path for path in (rule.path, *rule.reads)}
        for name, path in named.items():
            if all(path not in record_to_fields(record) for record in records):
                near = did_you_mean(name, [other for other in differing if other not in named])
                return f"no layout has the field {name!r}; {near or 'check its spelling'}"
    return "one layout must have the field that is changed, and another the fields of its expression"
