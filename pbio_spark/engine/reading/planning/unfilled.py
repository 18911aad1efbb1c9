"""Reports columns that no record can fill, names that match nothing, and programs that no record needs.

All readers follow one rule (option `onUnfilled`). If the user names something and nothing fills it, that is an error if
all possible formats are known, else a warning. A reader may be deployed before its senders, so a column counts only if
it looks like a mistake. A column that only some formats lack is null there, without a message.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from ecode.types import Record
from morph import Rejection, edit_script
from morph.transforms import ComposedTransform, record_to_meaning
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.column_paths import (
    NAMES_SHOWN,
    first_mistake,
    has_field,
    is_below,
    listed,
    names_at,
    schema_to_paths,
    struct_at,
    suggestion,
)
from pbio_spark.engine.reading.planning.match import find_route
from pbio_spark.engine.reading.request import ReadRequest, Selection
from pbio_spark.formats import Format
from pbio_spark.versioning.catalogue import Catalogue, link_formats

log = logging.getLogger("pbio_spark.source")


@dataclass(slots=True)
class Unfilled:
    """Reports what a query cannot fill, each once.

    Attributes:
        catalogue: numbers the versions, as it does for `readerFormat`.
        is_open: unknown formats may appear, and fill what known ones do not.
        told: the warnings already given.
    """

    request: ReadRequest
    catalogue: Catalogue
    is_open: bool = False
    told: set[str] = field(default_factory=set)

    def check(
        self,
        pairs: Sequence[tuple[ReadPlan, Format]],
        plans: Sequence[ReadPlan],
        *,
        has_all: bool = True,
    ) -> None:
        """Report what the converters of formats leave null, and useless names and programs of options.

        Args:
            pairs: each format with the plan that has its converter.
            plans: all plans, even before any format is known.
            has_all: whether these are all formats of the records, so that a program that none needs is useless.

        Raises PBIO_UNFILLED.
        """
        self._check_names(plans, [form for _, form in pairs])
        if has_all:
            self._check_programs(pairs)  # an unused program may be why a column is empty
        if (self.request.is_projection and not self.request.pins) or self.request.reader_types:
            self._check_columns(pairs)

    def _check_columns(self, pairs: Sequence[tuple[ReadPlan, Format]]) -> None:
        lacking: dict[str, list[Format]] = {}
        having: set[str] = set()
        readers: list[tuple[Selection, Format]] = []
        for plan, form in pairs:
            converter = plan.converters.get(form.id)
            if converter is None or isinstance(converter, Rejection):
                continue
            readers.append((plan.selection, form))
            unfilled = converter.unfilled
            reached = _target(plan.selection, converter.target)
            for path in schema_to_paths(plan.selection.data_schema):
                if is_below(path, unfilled):
                    # With several wanted types, a record fills the columns of the one that it reaches.
                    if reached is None or any(f.name.lower() == path.partition(".")[0].lower() for f in reached.fields):
                        lacking.setdefault(path, []).append(form)
                    else:
                        lacking.setdefault(path, [])
                else:
                    having.add(path)
        if not (self.request.is_projection or any(isinstance(type_, Record) for type_ in self.request.reader_types)):
            having |= lacking.keys()  # naming a type that some format has does not name its fields
        # Nor is a field misspelled that a format has but loses on its route.
        having |= {path for path in lacking if any(has_field(form.record, path) for _, form in readers)}
        nothing = [path for path in lacking if path not in having and not _is_inside(path, lacking, having)]
        if nothing:
            self._report_never_filled(nothing, readers)

    def _report_never_filled(self, paths: Sequence[str], readers: Sequence[tuple[Selection, Format]]) -> None:
        columns = {path for selection, _ in readers for path in schema_to_paths(selection.data_schema)}
        described = (form for selection, _ in readers if selection.request for form in selection.request.described)
        records = [form.record for form in dict.fromkeys((*(form for _, form in readers), *described))]
        mistake = first_mistake(paths, columns, records)
        path = mistake or paths[0]
        parent, _, own = path.rpartition(".")
        known = [name for name in names_at(records, parent) if name != own]
        what = f"columns {_quoted(paths)}" if len(paths) > 1 else f"column {_quoted(paths)}"
        # No sender fills what the reader's program does not.
        if not (mistake or self.request.transform or self.request.on_unfilled):
            return
        self._fail(
            f"no record can fill the {what}: no format has such a field, and no transform or default makes one",
            path,
            suggestion(own, known),
        )

    def _check_names(self, plans: Sequence[ReadPlan], formats: Sequence[Format]) -> None:
        """Report names in `fieldAliases` and `defaults` that match nothing."""
        selections = [plan.selection for plan in plans]
        paths = list(dict.fromkeys(path for selection in selections for path in schema_to_paths(selection.data_schema)))
        targets = [
            record for selection in selections if selection.request for _, record in selection.request.reader.types
        ]
        types = [*(form.record for form in formats), *targets]
        has_program = bool(self.request.filter or self.request.transform)
        for path in self.request.selection.defaults:
            if path not in paths and not (has_program and any(has_field(record, path) for record in types)):
                if not types and has_program:
                    continue
                fields = [f.name for record in types for f in record.fields] if has_program else []
                hint = did_you_mean(path, [*paths, *fields]) or listed(paths)
                self._fail(f"the option defaults names {path!r}, which is not a column", path, hint)
        for path, name in self.request.selection.aliases.items():
            parent, _, own = path.rpartition(".")
            structs = [struct for record in types if (struct := struct_at(record, parent)) is not None]
            # If all formats have the column under its own name, no alias is needed.
            is_needed = len(structs) < len(types) or not all(struct.like(own) for struct in structs)
            if types and is_needed and not any(struct.like(name) for struct in structs):
                self._fail(
                    f"the option fieldAliases says that {path!r} is called {name!r}, which no format has",
                    path,
                    suggestion(name, names_at(types, parent)),
                )

    def _check_programs(self, pairs: Sequence[tuple[ReadPlan, Format]]) -> None:
        """Report the user's transforms that fit no type. One that this read merely does not need is no mistake."""
        request = pairs[0][0].selection.request if pairs else None
        if request is None or self.is_open:
            return
        formats = [form for _, form in pairs]
        for name in request.unused_changes:
            hint = "one type must have this field, and another the fields of its expression; "
            hint += listed(names_at([form.record for form in formats], name.rpartition(".")[0]))
            self._fail(f"the change of {name!r} in the option transforms fits no record type", "", hint)
        if not request.transforms:
            return
        known = {form.id.hex(): form for form in (*self.catalogue.formats, *request.described, *formats)}
        history = link_formats(known.values(), request.transforms)
        routes = (find_route(plan, form) for plan, form in pairs)
        hops = {hop for route in routes if not isinstance(route, Rejection) for hop in route.hops}
        used = {hop.invert() if hop.is_derived else hop for hop in hops}
        read = {history.version_of(form.id.hex()) for form in formats}
        for transform in (
            transform
            for transform in request.transforms
            if transform not in used and not isinstance(transform, ComposedTransform)
        ):
            ends = {history.version_of(transform.source), history.version_of(transform.target)}
            if not (ends <= read or read <= {*history.find_family(ends)}):
                source, target = known[transform.source], known[transform.target]
                what = f"{source.name} ({transform.source}) to {target.name} ({transform.target})"
                self._fail(f"no record uses the transform from {what}", "", _why_unused(source, formats))

    def _fail(self, reason: str, path: str, hint: str) -> None:
        action = self.request.on_unfilled
        remedies = Remedies(hint, Remedy("{onUnfilled}=warn or {onUnfilled}=ignore accepts it"))
        if action != "fail" and (action is not None or self.is_open):
            self._warn(reason, f"{reason}{f': {hint}' if hint else ''}")
        else:
            raise PbioError("PBIO_UNFILLED", reason, field=f"$.{path}" if path else None, hint=remedies)

    def _warn(self, key: str, message: str) -> None:
        if key not in self.told:
            self.told.add(key)
            log.warning("%s", valid_text(message), extra={"code": "PBIO_UNFILLED"})


def _quoted(paths: Sequence[str]) -> str:
    more = f" and {len(paths) - NAMES_SHOWN} more" if len(paths) > NAMES_SHOWN else ""
    return ", ".join(map(repr, paths[:NAMES_SHOWN])) + more


def _why_unused(source: Format, formats: Sequence[Format]) -> str:
    """How the nearest record type differs from a transform's source type."""
    alike = [form for form in formats if record_to_meaning(form.record) == record_to_meaning(source.record)]
    changes = {form: _changes(source.record, form.record) for form in formats}
    near = min(formats, key=lambda form: len(changes[form]), default=None)
    if near is None or alike:
        return "records have other types, or reach the reader schema without it"
    differs = "; ".join(changes[near][:NAMES_SHOWN])
    return f"no record has its source type; {near.name} ({near.id.hex()}), the nearest, differs: {differs}"


def _changes(source: Record, nearest: Record) -> list[str]:
    return [str(edit) for edit in edit_script(source, nearest).changes]


def _is_inside(path: str, lacking: Mapping[str, Collection[Format]], having: Collection[str]) -> bool:
    """Whether the parent of a column is itself reported for as many formats."""
    parent = path.rpartition(".")[0]
    return parent in lacking and parent not in having and len(lacking[parent]) >= len(lacking[path])


def _target(selection: Selection, name: str | None) -> Record | None:
    targets = dict(selection.request.reader.types) if selection.request is not None else {}
    return targets.get(name) if name is not None else None
