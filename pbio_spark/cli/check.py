"""`pbio check`: whether readers of an old record type lose anything of records of a new one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer

from ecode.support.suggest import did_you_mean
from morph import MorphError, Transform
from morph.compatibility import compatibility
from morph.evolution.complete import complete_transform
from morph.evolution.renames import known_renames
from morph.evolution.suggest import changes_to_json, suggest_changes
from morph.shortform.exact import ScaleDoubt
from morph.suspects.find import Concern, Suspect, check_step, check_stored_text, check_values, check_zeros
from morph.units import Path, record_to_paths
from pbio_spark.base.doubts import resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import printable, printable_lines, report
from pbio_spark.cli.matching import (
    TRANSFORM_HELP,
    chosen_among,
    chosen_in_file,
    declared_format,
    formats_beside,
    identify,
    named_header,
    parse_transform,
    said_names,
    split_spec,
)
from pbio_spark.cli.query import OF_TABLES, TableFlags, with_query
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_graph, formats_to_history
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import locate

if TYPE_CHECKING:
    from pbio_spark.explore.evidence.samples import Profiler

BREAKING, MISUSE = 1, 2
_STORED = "the stored transform"


@with_query(*OF_TABLES)
def check(
    old: Annotated[str, typer.Argument(metavar="OLD", help="What readers know.")],
    new: Annotated[str, typer.Argument(metavar="NEW", help="What will be written.")],
    suggest: Annotated[bool, typer.Option("--suggest", help="Print the changes to start a transform from.")] = False,
    transform: Annotated[str | None, typer.Option("--transform", metavar="CHANGES", help=TRANSFORM_HELP)] = None,
    allow: Annotated[str, typer.Option("--allow", metavar="A,B", help="Old fields whose losses are accepted.")] = "",
    *,
    query: TableFlags,
) -> None:
    """Say whether readers of OLD lose anything of records of NEW: a field that is removed, renamed, narrowed or not
    written by a transform, another unit, or a name that an old enumeration lacks. Transforms that NEW carries count.
    A doubt about a transform is a loss too, unless PBIO_STRICT is false.

    Each is a C header (FILE.h or FILE.h#STRUCT), JSON or a file of JSON, a file or folder of records, or a format
    store; #NAME, #NAME@VERSION or #ID chooses among several types.

    Exit code 0: compatible; 1: breaking; 2: wrong usage, or OLD or NEW cannot be read.

    \b
    Examples:
      pbio check old.ffs readings.ffs
      pbio check '{"T": {"s": "long"}}' '{"T": {"ms": "long"}}' --transform '{"changes": {"s": "ms / 1000"}}'
    """
    machine = query.pop("machine", "native")
    try:
        gate = _open_gate(old, new, machine, query, said_names(allow))
        if transform is not None:
            gate.add_transform(parse_transform(transform))
        lines = list(gate.lines(_open_profiler(old, new) if suggest else None))
    except (PbioError, MorphError, OSError, typer.Exit) as error:
        if not isinstance(error, typer.Exit):  # which follows a report
            report(error)
        raise typer.Exit(MISUSE) from None
    print(printable_lines("\n".join(lines)))
    if gate.losses:
        raise typer.Exit(BREAKING)


def _open_gate(old: str, new: str, machine: str, query: TableFlags, allowed: Sequence[str]) -> _Gate:
    """Two headers are compared with all their notes, which stored formats lack."""
    from pbio_spark.formats.c.structs import header_to_format, header_to_struct
    from pbio_spark.tables.options.unit_changes import list_conflicts

    headers = [header for said in (old, new) if (header := named_header(said, machine, query)) is not None]
    if len(headers) < 2:
        return _Gate(_formats(old, machine, query), _formats(new, machine, query), allowed, {})
    structs = [header_to_struct(header, has_all_notes=True) for header in headers]
    before, after = (struct.format for struct in structs)
    ids = {before: header_to_format(headers[0]).id, after: header_to_format(headers[1]).id}
    gate = _Gate(([before], [before]), ([after], [after]), allowed, ids)
    gate.rescaled = dict(list_conflicts(*structs))
    return gate


def _open_profiler(*arguments: str) -> Profiler:
    from pbio_spark.explore.evidence.samples import Profiler
    from pbio_spark.explore.inventory import Inventory, take_inventory

    records = Inventory()
    for path in dict.fromkeys(split_spec(argument)[0] for argument in arguments):
        with suppress(PbioError, OSError):  # a declaration has no records
            records.origins |= take_inventory(path, {}, lambda *_: None).origins
    return Profiler(records)


_Side = tuple[Sequence[Format], Sequence[Format]]
"""The chosen formats of an argument, and all that it has."""


def _formats(said: str, machine: str, query: TableFlags) -> _Side:
    from pbio_spark.formats.open_store import is_kafka, open_store
    from pbio_spark.formats.store import FORMATS

    if (declared := declared_format(said, machine, query)) is not None:
        return [declared], [declared]
    path = split_spec(said)[0].rstrip("/").removesuffix(f"/{FORMATS}")
    is_store = is_kafka(path)
    if not is_store and path != "-":
        fs, plain = locate(path)
        found = find_entry(fs, plain)
        is_store = found is not None and found.kind == "folder" and find_entry(fs, f"{plain}/{FORMATS}") is not None
    formats = tuple(open_store(path)) if is_store else formats_beside(said)
    return chosen_among(formats, said) if is_store else chosen_in_file(said), formats


class _Gate:
    """Each old record type against each new one that its readers would get.

    Args:
        ids: to show for some formats, in place of their own.

    Attributes:
        losses: how many were reported.
        rescaled: by the path of a member, the two units that its comments give in brackets.
    """

    def __init__(self, old: _Side, new: _Side, allowed: Sequence[str], ids: Mapping[Format, bytes]) -> None:
        self._formats = formats = tuple(dict.fromkeys((*new[1], *old[1])))
        self._graph = formats_to_graph(formats)
        self._old, self._new, self._allowed, self._ids = old[0], new[0], allowed, ids
        self._warnings: list[object] = []
        self._doubts: list[Suspect] = []
        self.rescaled: dict[str, tuple[str, str]] = {}
        self.losses, self._has_allowed_loss = 0, False
        known = {".".join(path) for form in self._old for path in record_to_paths(form.record)} if allowed else set()
        for name in sorted(set(allowed) - known):
            hint = did_you_mean(name, sorted(known)) or "--allow takes paths: gps.lat"
            raise PbioError("PBIO_BAD_OPTION", f"OLD has no field {name!r}", hint=hint)

    def add_transform(self, text: TransformText) -> None:
        """Raises PBIO_SEVERAL_FORMATS, MORPH_BAD_CHANGES, MORPH_BAD_TRANSFORM."""
        new = self._written()
        if len(self._old) != 1 or len(new) > 1:
            hint = "choose them with #NAME@VERSION or #ID; `pbio formats` lists them"
            raise PbioError("PBIO_SEVERAL_FORMATS", "--transform needs one old and one new record type", hint=hint)
        source, target = (new or self._new)[0], self._old[0]

        def note(path: Path, doubt: ScaleDoubt) -> None:
            self._doubts.append(Suspect(*doubt, concerns=(Concern(path),)))

        ecode, upgrade = complete_transform(
            target.record, source.record, text.changes, text.ecode, text.upgrade, self._warnings.append, note
        )
        transform = Transform(source.id.hex(), target.id.hex(), ecode, is_own=True, upgrade=upgrade)
        self._graph.add_transform(transform)
        self._graph.program(transform)
        self._doubts += check_step(target.record, source.record, text.changes, text.ecode, text.upgrade)

    def _written(self) -> list[Format]:
        """The new types, without those that OLD has too, or that are described only as the targets of transforms."""
        known = {identify(form, self._formats) for form in self._old}
        fresh = [form for form in self._new if identify(form, self._formats) not in known]
        versions = {form: formats_to_history(self._formats).version_of(form.id.hex()) for form in fresh}
        return [form for form in fresh if not any(versions[form] in other.ancestors for other in versions.values())]

    def lines(self, profiler: Profiler | None) -> Iterator[str]:
        """The report; with a profiler as comments before the short form of each transform."""
        start, written = "// " * (profiler is not None), self._written()
        names = {form: self._names_of(form) for form in self._new}
        for old in self._old:
            is_only = len(self._old) == len(written) == 1 == len({form.name for form in self._new})
            if not is_only and not any(old.name in reached for reached in names.values()):
                self.losses += 1
                yield printable(f"{start}{self._label(old)}: breaking: NEW has no records of this name")
            for new in (new for new in written if is_only or old.name in names[new]):
                before = self.losses
                yield from (start + printable(line) for line in self._report(old, new))
                if profiler is not None:
                    yield from self._suggest(old, new, profiler, has_loss=self.losses > before)
        for path, (was, now) in self.rescaled.items():
            said = f"the comments of {path} say [{was}] and then [{now}], which the verdict ignores"
            yield printable(f"{start}  {'warning':8}{said}")
        count = f"{self.losses} loss{'es' * (self.losses > 1)}"
        lost = "only what is allowed" if self._has_allowed_loss else "nothing"
        yield start + (f"breaking: {count} for old readers" if self.losses else f"compatible: old readers lose {lost}")

    def _suggest(self, old: Format, new: Format, profiler: Profiler, *, has_loss: bool) -> Iterator[str]:
        from pbio_spark.explore.evidence.findings import FindingKind, find_undeclared
        from pbio_spark.explore.evidence.suggestions import findings_to_entry

        findings = []
        if renames := known_renames(self._graph, old.id.hex(), new.id.hex()):
            entry = {"changes": suggest_changes(old.record, new.record, renames)}
        else:
            findings = find_undeclared(profiler.profile([old], old), profiler.profile([new], new))
            # Between bare types, the names are all there is, as in the hints of errors.
            findings = [
                f if f.old.count or f.new.count or f.kind is FindingKind.SPLIT else replace(f, is_doubtful=False)
                for f in findings
            ]
            entry = findings_to_entry(old.record, new.record, findings)
            for finding in findings:
                if finding.is_doubtful and finding.path != finding.new_path:  # neither copied nor dropped
                    entry["changes"].pop(".".join(finding.path), None)
        for finding in findings:
            yield printable(f"// {'.'.join(finding.path)}, {finding.label}: {finding.evidence}")
        if findings and not has_loss:
            yield "// the verdict and the exit code ignore these findings"
        if has_loss or findings:
            yield changes_to_json(entry)

    def _names_of(self, form: Format) -> set[str]:
        return {self._graph.known(key).name for key in self._graph.routes(form.id.hex(), len(self._formats))}

    def _label(self, form: Format) -> str:
        return f"{form.name} ({self._ids.get(form, form.id).hex()})"

    def _is_allowed(self, path: Path) -> bool:
        return any(".".join(path[:n]) in self._allowed for n in range(1, len(path) + 1))

    def _report(self, old: Format, new: Format) -> Iterator[str]:
        found = compatibility(old.id.hex(), new.id.hex(), self._graph)
        through = f", through {len(found.route)} transform{'s' * (len(found.route) > 1)}" if found.route else ""
        yield printable(f"readers of {self._label(old)}, records of {self._label(new)}{through}")
        before = self.losses
        for change in found.changes:
            is_allowed = self._is_allowed(change.path)
            self.losses += bool(change.loss) and not is_allowed
            self._has_allowed_loss |= bool(change.loss) and is_allowed
            yield f"  {'ok' if not change.loss else 'allowed' if is_allowed else 'LOSS':8}{printable(str(change))}"
        if found.rejection and (self.losses == before or old.name != new.name):
            self.losses += 1
            yield f"  {'LOSS':8}old readers reject the records: {printable(found.rejection)}"
        stored = [self._graph.program(hop) for hop in found.route if not hop.is_own]
        shipped = (
            doubt for program in stored for check in (check_values, check_zeros) for doubt in check(_STORED, program)
        )
        for doubt in (*self._doubts, *shipped):
            is_allowed = bool(doubt.concerns) and all(self._is_allowed(concern.field) for concern in doubt.concerns)
            counts = resolve_strict(None) and not is_allowed
            self.losses += counts
            yield f"  {'DOUBT' if counts else 'warning':8}{doubt}"
        for warning in (*self._warnings, *(one for program in stored for one in check_stored_text(_STORED, program))):
            yield f"  {'warning':8}{warning}"
        yield from (f"  {'unused':8}{problem}" for problem in found.problems)
