"""The option `cHeader` and those that go with it -> `RawFiles`: which files hold which struct.

Headers are parsed here, with the options, on the driver. Tasks get the result, and need no libclang.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from ecode.support.remedies import Remedies, Remedy
from morph.suspects.find import check_text
from morph.transforms import record_to_meaning
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CHeader, CStruct, said_header
from pbio_spark.formats.evolve import evolve
from pbio_spark.formats.machine import machine_named
from pbio_spark.formats.suspects import suspects_to_doubts
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.tables.options.header_entries import EVERY_FILE, MAPPING, NUMBERED, PathRule, parse_entries
from pbio_spark.tables.options.options import option_name
from pbio_spark.tables.options.unit_changes import UnitChange, find_unit_changes, unit_changes_to_doubts

if TYPE_CHECKING:
    from pbio_spark.engine.reading.walking.raw import RawLayout

_EXPRESSIONS = ("c_sync", "c_length", "c_tag", "skip_bytes", "record_count")


@dataclass(frozen=True, slots=True)
class RawVersion:
    """One entry of `cHeader`. Without header and layout it stands for FFS files.

    Attributes:
        pattern: its label, which is the pattern of its files, or the path of a header in a list.
    """

    pattern: str
    header: CHeader | None = None
    layout: RawLayout | None = None

    @property
    def key(self) -> tuple[object, ...]:
        """All that the bytes of a log are compared with, and the label by which the result names it."""
        assert self.layout is not None
        layout = self.layout
        return self.pattern, layout.skip, layout.records, layout.header, layout.framing, layout.struct_bytes


@dataclass(frozen=True, slots=True)
class RawFiles:
    """The versions of a table of raw records, in the user's order, and the doubts about their layouts."""

    versions: tuple[RawVersion, ...]
    rules: tuple[PathRule, ...]
    doubts: tuple[Doubt, ...] = ()
    unit_changes: tuple[UnitChange, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    """By the ID of a struct, the entry of `cHeader` that names just this struct in `readerFormat` and `transforms`."""

    @property
    def formats(self) -> tuple[Format, ...]:
        return tuple(
            dict.fromkeys(form for version in self.versions if version.layout for form in version.layout.formats)
        )

    @property
    def is_all_raw(self) -> bool:
        """Whether no file can have another format than these."""
        return all(version.layout is not None for version in self.versions)

    @property
    def has_list(self) -> bool:
        return any(rule.is_list for rule in self.rules)

    def find_layout(self, path: str) -> RawLayout | None:
        """Return the layout that a path gives a file. One of a list is yet to be chosen. Raises PBIO_BAD_OPTION."""
        rule = self.find_rule(path)
        layout = self.versions[rule.entries[-1]].layout
        return layout.refuse() if rule.is_list and layout is not None else layout

    def list_candidates(self, path: str) -> list[RawVersion]:
        """List the versions among which the bytes of a file choose; none if its path does. Raises PBIO_BAD_OPTION."""
        rule = self.find_rule(path)
        return [self.versions[number] for number in rule.entries if rule.is_list]

    def find_version(self, path: str, layout: RawLayout | None) -> RawVersion:
        """Return the version of a listed file, whose header has been chosen. Raises PBIO_BAD_OPTION."""
        versions = [self.versions[number] for number in self.find_rule(path).entries]
        return next((version for version in versions if version.layout == layout), versions[-1])

    def find_rule(self, path: str) -> PathRule:
        """Return the first rule whose pattern fits a path. Raises PBIO_BAD_OPTION."""
        for rule in self.rules:
            if rule.covers(path):
                return rule
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"no pattern of the option 'cHeader' fits the file: {', '.join(rule.pattern for rule in self.rules)}",
            file=path,
            hint=Remedies(
                "a pattern fits the end of a path, such as v1/* or *.v1.bin, and ** any folders",
                Remedy("{pathGlobFilter} leaves other files out"),
            ),
        )


def with_raw_files(parsed: Mapping[str, Any], parse: Callable[[Mapping[str, str]], dict[str, Any]]) -> dict[str, Any]:
    """Parsed options with `RawFiles` for `cHeader`, and IDs where `readerFormat` and `transforms` name its versions.

    All formats have the name of the first struct, so that they are versions of one; those of tags keep their own.

    Args:
        parse: parses the options again, with some more that take precedence.

    Raises PBIO_BAD_OPTION, and what `options_to_layout` and `check_chosen` raise.
    """
    from pbio_spark.formats.c.structs import check_chosen
    from pbio_spark.tables.options.raw_layouts import options_to_layout

    versions: list[RawVersion] = []
    structs: list[CStruct] = []
    doubts: list[Doubt] = []
    entries, rules = parse_entries(parsed["c_header"])
    for pattern, own in entries:
        if own is None:
            versions.append(RawVersion(pattern))
            continue
        options = parse(own) if own else parsed
        header = _header(options, pattern)
        layout, taken = options_to_layout(header, options, structs[0].name if structs else None)
        structs += taken
        doubts += _find_doubts(taken, header, options)
        if own:
            paths = (("cUnionMembers", header.union_members), ("cSkipFields", header.skip_fields))
            check_chosen([path for name, listed in paths if name in own for path in listed], taken)
        versions.append(RawVersion(pattern, header, layout))
    versions = _tell_apart(versions, parsed.get("transforms", ()), parsed.get("format_name", ()))
    ids = _collect_ids(versions, parsed.get("format_name", ()))
    if not structs:
        raise PbioError("PBIO_BAD_OPTION", "option 'cHeader' has no header", hint=f"give a header, or {MAPPING}")
    check_chosen((*parsed.get("c_union_members", ()), *parsed.get("c_skip_fields", ())), structs)
    if any(version.layout is None for version in versions):  # FFS files may have other versions of that name
        del ids[structs[0].name]

    def named(said: Any) -> Any:
        return min(ids[said]) if isinstance(said, str) and len(ids.get(said, ())) == 1 else said

    own_names = {wanted.name for wanted in parsed.get("reader_format", ()) if not isinstance(wanted, str)}

    def with_ids(text: TransformText) -> TransformText:
        """No step leads from a struct to itself, so there its name means the reader's own type of that name."""
        source, target = named(text.source), named(text.target)
        return replace(
            text, source=source, target=text.target if target == source and text.target in own_names else target
        )

    labels = (version.pattern for version in versions if version.pattern != EVERY_FILE)
    headers = tuple((named(label), label) for label in labels if named(label) != label)
    return {
        **parsed,
        "c_header": replace(_make_raw_files(versions, rules, doubts, parsed), headers=headers),
        "reader_format": tuple(map(named, parsed.get("reader_format", ()))),
        "transforms": tuple(map(with_ids, parsed.get("transforms", ()))),
    }


def _collect_ids(versions: Sequence[RawVersion], names: Sequence[str]) -> dict[str, set[str]]:
    """Return the IDs of the formats that each label of a header, and each name of a struct, may mean."""
    ids: dict[str, set[str]] = {}
    for version in versions:
        for struct in version.layout.structs if version.layout else ():
            is_read = struct in _list_read(version, names)
            for name in (version.pattern, *struct.names) if is_read else struct.names:
                ids.setdefault(name, set()).add(struct.format.id.hex())
    return ids


def _make_raw_files(
    versions: Sequence[RawVersion], rules: Sequence[PathRule], doubts: Sequence[Doubt], parsed: Mapping[str, Any]
) -> RawFiles:
    """Check the lists, and add the units in brackets that change, with a doubt for each that no transform converts."""
    names = parsed.get("format_name", ())
    changes = find_unit_changes(versions, parsed.get("transforms", ()), names)
    checked = tuple(_check_list(rule, versions, changes) if rule.is_list else rule for rule in rules)
    all_doubts = (*dict.fromkeys(doubts), *unit_changes_to_doubts(changes, names))
    return RawFiles(tuple(versions), checked, all_doubts, changes)


def _check_list(rule: PathRule, versions: Sequence[RawVersion], changes: Sequence[UnitChange]) -> PathRule:
    """Return the rule with only the first of the headers that give the same rows, in the same units, for any log.

    Raises PBIO_BAD_OPTION if records may differ in size or struct, since their bytes then repeat at no one size.
    """
    distinct: dict[int, tuple[object, ...]] = {}
    for number in rule.entries:
        layout = versions[number].layout
        assert layout is not None
        if len(layout.structs) > 1 or 0 in layout.possible_sizes:
            reason = f"a list in option 'cHeader' needs records of one struct and size, and {versions[number].pattern} "
            hint = Remedy("give each header a pattern: {}", MAPPING)
            raise PbioError("PBIO_BAD_OPTION", f"{reason}has a cTag or a cLength that varies", hint=hint)
        struct = layout.struct
        reading = struct.format, struct.size, struct.unpacking, struct.flexible, struct.short_records
        label = versions[number].pattern
        units = {(change.path, change.new.label) for change in changes if change.old.label == label}
        units |= {(change.path, change.old.label) for change in changes if change.new.label == label}
        reading_of_file = (*reading, units, layout.skip, layout.records, layout.header, layout.framing)
        if reading_of_file not in distinct.values():
            distinct[number] = reading_of_file
    return replace(rule, entries=tuple(distinct))


def _header(options: Mapping[str, Any], pattern: str) -> CHeader:
    header = said_header(options["c_header"])
    is_one_of_several = pattern != EVERY_FILE and header.text == options["c_header"]
    own_name = pattern if pattern.startswith(NUMBERED) else f"header of {pattern}"
    return replace(
        header,
        name=own_name if is_one_of_several else header.name,
        struct=struct if isinstance(struct := options.get("c_struct"), str) else None,
        machine=machine_named(options.get("machine", "native")),
        include_path=options.get("c_include_path", ()),
        defines=options.get("c_defines", ()),
        union_members=options.get("c_union_members", ()),
        skip_fields=options.get("c_skip_fields", ()),
        enums_as=options.get("c_enums_as", "name"),
        encoding=options.get("encoding", header.encoding),
    )


def _find_doubts(structs: Sequence[CStruct], header: CHeader, options: Mapping[str, Any]) -> Iterator[Doubt]:
    from pbio_spark.formats.c.machine_doubts import find_char_doubts, find_system_doubts

    expressions = " ".join(str(options.get(name, "")) for name in _EXPRESSIONS)
    for struct in structs:
        yield from find_system_doubts(struct, header) if "machine" in options else find_char_doubts(struct, expressions)
        yield from struct.doubts
    for name in _EXPRESSIONS:
        yield from suspects_to_doubts(check_text(option_name(name), str(options.get(name, "")), is_expression=True))


def _list_read(version: RawVersion, names: Sequence[str]) -> list[CStruct]:
    structs = version.layout.structs if version.layout else ()
    return [struct for struct in structs if len(structs) == 1 or struct.format.is_called(names)]


def _tell_apart(
    versions: list[RawVersion], transforms: Sequence[TransformText], names: Sequence[str]
) -> list[RawVersion]:
    """Equal structs have one format. If a transform gives one of them another meaning, its format gets a parent, and so
    is another version. The reader's transform takes precedence over that idle step."""
    named = _find_qualified(versions)
    named |= {v.pattern: structs[0] for v in versions if len(structs := _list_read(v, names)) == 1}
    meanings = {name: record_to_meaning(struct.format.record) for name, struct in named.items()}
    # Structs are told apart by their identity, since they may be equal, and each may have several names.
    steps = {id(named[t.source]): t for t in transforms if meanings.get(t.source, 0) == meanings.get(t.target)}
    formats: dict[int, Format] = {}

    def find_format(struct: CStruct) -> Format:
        if (text := steps.pop(id(struct), None)) is not None:
            parent = find_format(named[text.target])
            if parent.transforms or not text.is_idle:
                formats[id(struct)] = evolve(parent, struct.format, changes={})
        return formats.get(id(struct), struct.format)

    def mark(version: RawVersion) -> RawVersion:
        if version.layout is None:
            return version
        structs = tuple(replace(struct, format=find_format(struct)) for struct in version.layout.structs)
        return replace(version, layout=replace(version.layout, structs=structs))

    return list(map(mark, versions))


def _find_qualified(versions: Sequence[RawVersion]) -> dict[str, CStruct]:
    """The structs by their names with namespaces, such as `v1::Stat`, unless several have that name."""
    found: dict[str, list[CStruct]] = {}
    for struct in (struct for version in versions if version.layout for struct in version.layout.structs):
        for name in struct.names[1:]:
            found.setdefault(name, []).append(struct)
    return {name: structs[0] for name, structs in found.items() if len(structs) == 1}
