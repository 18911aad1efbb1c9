"""Reports columns that no record can fill, names that match nothing, and programs that no record needs.

All readers follow one rule (option `onUnfilled`). If the user names something and nothing fills it, that is an error if
all possible formats are known, else a warning. A reader may be deployed before its senders, so a column is such an
error only if it looks like a mistake. What only some formats lack is a warning, once for each query.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import accumulate

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from ecode.types import Record
from morph import Rejection, edit_script
from morph.evolution.lineages import labels_of
from morph.evolution.renames import suspected_renames
from morph.transforms import ComposedTransform, record_to_meaning
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.reading.names import renamed
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.column_paths import (
    NAMES_SHOWN,
    first_mistake,
    is_below,
    list_map_parts,
    listed,
    names_at,
    schema_to_paths,
    struct_at,
    suggestion,
)
from pbio_spark.engine.reading.planning.match import find_route
from pbio_spark.engine.reading.request import ReadRequest, Selection
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.formats_to_graph import versions
from pbio_spark.formats.merge import merge
from pbio_spark.versioning.catalogue import Catalogue, link_formats

log = logging.getLogger("pbio_spark.source")

_suspect_renames = lru_cache(maxsize=1 << 10)(suspected_renames)
"""The warning asks about each null column of each format, and one answer has all columns of a format."""


@dataclass(slots=True)
class Unfilled:
    """Reports what a query cannot fill, each once.

    Attributes:
        catalogue: numbers the versions, as it does for `readerFormat`.
        is_open: unknown formats may appear, and fill what known ones do not.
        told, reported: the warnings and the doubts already given.
    """

    request: ReadRequest
    catalogue: Catalogue
    is_open: bool = False
    told: set[str] = field(default_factory=set)
    reported: set[Doubt] = field(default_factory=set)

    def check(
        self,
        pairs: Sequence[tuple[ReadPlan, Format]],
        plans: Sequence[ReadPlan],
        counts: Mapping[bytes, int] | None = None,
        *,
        has_all: bool = True,
    ) -> None:
        """Report what the converters of formats leave null, and useless names and programs of options.

        Args:
            pairs: each format with the plan that has its converter.
            plans: all plans, even before any format is known.
            counts: by format ID, the numbers of records; None if unknown.
            has_all: whether these are all formats of the records, so that a program that none needs is useless.

        Raises PBIO_UNFILLED.
        """
        self._check_names(plans, [form for _, form in pairs])
        if has_all:
            self._check_programs(pairs)  # an unused program may be why a column is empty
        if (self.request.is_projection and not self.request.pins) or self.request.reader_types:
            self._check_columns(pairs, counts)

    def _check_columns(self, pairs: Sequence[tuple[ReadPlan, Format]], counts: Mapping[bytes, int] | None) -> None:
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
        having |= {path for path in lacking if any(_has(form.record, path) for _, form in readers)}
        nothing = [path for path in lacking if path not in having and not _is_inside(path, lacking, having)]
        if nothing:
            in_maps = set[str]().union(*(list_map_parts(selection.data_schema) for selection, _ in readers))
            for is_in_map in (False, True):
                if paths := [path for path in nothing if (path in in_maps) == is_in_map]:
                    self._report_never_filled(paths, readers, is_in_map=is_in_map)
        some = {
            path: tuple(forms)
            for path, forms in lacking.items()
            if forms and path in having and not _is_inside(path, lacking, set())
        }
        if some and not self._are_all_columns(readers):
            self._report_sometimes_null(some, readers, counts)

    def _are_all_columns(self, readers: Sequence[tuple[Selection, Format]]) -> bool:
        """Whether the columns are just those that formats have, as of a table, whatever columns a query on it uses."""
        if self.request.reader_types:
            return False
        selection = readers[0][0]
        try:
            union = record_to_arrow(merge([form.record for _, form in readers]), selection.presentation)
        except PbioError:  # formats that cannot be merged: someone chose
            return False
        return set(map(str.lower, renamed(union, selection.aliases).names)) == set(
            map(str.lower, selection.data_schema.names)
        )

    def _report_never_filled(
        self, paths: Sequence[str], readers: Sequence[tuple[Selection, Format]], *, is_in_map: bool
    ) -> None:
        columns = {path for selection, _ in readers for path in schema_to_paths(selection.data_schema)}
        described = (form for selection, _ in readers if selection.request for form in selection.request.described)
        records = [form.record for form in dict.fromkeys((*(form for _, form in readers), *described))]
        mistake = first_mistake(paths, columns, records)
        path = mistake or paths[0]
        parent, _, own = path.rpartition(".")
        known = [name for name in names_at(records, parent) if name != own]
        what = f"columns {_quoted(paths)}" if len(paths) > 1 else f"column {_quoted(paths)}"
        self._fail(
            f"no record can fill the {what}: no format has such a field, and no transform or default makes one",
            path,
            suggestion(own, known),
            is_mistake=bool(mistake or self.request.transform),  # no sender fills what the reader's program does not
            is_in_map=is_in_map,
        )

    def _report_sometimes_null(
        self,
        lacking: Mapping[str, tuple[Format, ...]],
        readers: Sequence[tuple[Selection, Format]],
        counts: Mapping[bytes, int] | None,
    ) -> None:
        """One warning for all columns: those that the same formats lack stand together."""
        groups: dict[tuple[tuple[Format, ...], bool], list[str]] = {}
        for path, forms in lacking.items():
            if f"some:{path}:{forms}" not in self.told:
                self.told.add(f"some:{path}:{forms}")
                groups.setdefault((forms, any(_has(form.record, path) for form in forms)), []).append(path)
        if not groups:
            return
        all_ = [form for _, form in readers]
        labels = labels_of(versions(tuple(dict.fromkeys((*self.catalogue.list_all(), *all_)))))
        parts = []
        for (forms, is_lost), paths in groups.items():
            verb, them = ("is", "it") if len(paths) == 1 else ("are", "them")
            why = f"which lose {them} on the way to the reader schema" if is_lost else f"which lack {them}"
            renames = "".join(_perhaps(path, forms, readers[0][0]) for path in paths[:2])
            share = _share(forms, all_, counts)
            subject = "the column" if len(paths) == 1 else "the columns"
            parts.append(f"{subject} {_quoted(paths)} {verb} null for {share}, {why}: {_which(forms, labels)}{renames}")
        them = "it" if sum(map(len, groups.values())) == 1 else "them"
        shown = max(sum(size <= 450 for size in accumulate(map(len, parts))), 1)
        others = sum(map(len, list(groups.values())[shown:]))
        rest = f"; so are {others} more in some records, which pbio.describe shows" * bool(others)
        ways = Remedies("A transform", Remedy("the option {defaults}"), by=" or ")
        accept = Remedy("{onUnfilled}=ignore says that {} may be null", "it" if them == "it" else "they")
        hint = Remedies(Remedy("{} fills {}", ways, them), accept)
        self._warn("; ".join(parts), f"{'; '.join(parts[:shown])}{rest}. {spell_hint(hint)}")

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
            if path not in paths and not (has_program and any(_has(record, path) for record in types)):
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

    def _fail(self, reason: str, path: str, hint: str, *, is_mistake: bool = True, is_in_map: bool = False) -> None:
        action = self.request.on_unfilled
        remedies = Remedies(hint, Remedy("{onUnfilled}=warn or {onUnfilled}=ignore accepts it"))
        if action != "fail" and (action is not None or not is_mistake or self.is_open):
            self._warn(reason, f"{reason}{f': {hint}' if hint else ''}")
        elif not is_in_map:
            raise PbioError("PBIO_UNFILLED", reason, field=f"$.{path}" if path else None, hint=remedies)
        elif self.request.strict != "silent":
            doubt = Doubt(DoubtKind.UNFILLED_IN_MAP, reason, remedies, path)
            report_doubt(doubt, self.request.strict, reported=self.reported)

    def _warn(self, key: str, message: str) -> None:
        if key not in self.told:
            self.told.add(key)
            log.warning("%s", valid_text(message), extra={"code": "PBIO_UNFILLED"})


def _quoted(paths: Sequence[str]) -> str:
    more = f" and {len(paths) - NAMES_SHOWN} more" if len(paths) > NAMES_SHOWN else ""
    return ", ".join(map(repr, paths[:NAMES_SHOWN])) + more


def _share(forms: Sequence[Format], all_: Sequence[Format], counts: Mapping[bytes, int] | None) -> str:
    """Of how many records, or at least formats."""
    if counts is not None and all(form.id in counts for form in all_):
        return f"{sum(counts[form.id] for form in forms)} of {sum(counts[form.id] for form in all_)} records"
    return f"all records of {len(forms)} of {len(all_)} formats"


def _which(forms: Sequence[Format], labels: Mapping[str, str]) -> str:
    ids: dict[str, list[str]] = {}
    for form in forms[:NAMES_SHOWN]:
        ids.setdefault(labels[form.id.hex()], []).append(form.id.hex())
    more = f" and {len(forms) - NAMES_SHOWN} more" if len(forms) > NAMES_SHOWN else ""
    return ", ".join(f"{label} ({', '.join(its)})" for label, its in ids.items()) + more


def _perhaps(path: str, forms: Sequence[Format], selection: Selection) -> str:
    renames = dict.fromkeys(name for form in forms if (name := _renamed(path, form, selection)) is not None)
    if not renames:
        return ""
    hint = Remedies(
        Remedy("if that means the same in the same unit, use {fieldAliases}"), "a transform can fill it in any case"
    )
    return f"; {path!r} may be called {' or '.join(map(repr, renames))} there: {spell_hint(hint)}"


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


def _has(record: Record, path: str) -> bool:
    parent, _, name = path.rpartition(".")
    struct = struct_at(record, parent)
    return struct is not None and bool(struct.like(name))


def _renamed(path: str, form: Format, selection: Selection) -> str | None:
    """What a missing column may be called in a format."""
    targets = [record for _, record in selection.request.reader.types] if selection.request is not None else []
    for record in targets:
        if (name := _suspect_renames(form.record, record).get(path)) is not None:
            return name
    if targets:
        return None
    try:
        return _suspect_renames(form.record, arrow_to_record(selection.data_schema, form.name)).get(path)
    except PbioError:  # columns that no record can have
        return None
