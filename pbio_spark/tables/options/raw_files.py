"""The option `cHeader` and those that go with it -> `RawFiles`: which files hold which struct.

Headers are parsed here, with the options, on the driver. Tasks get the result, and need no libclang.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from ecode.support.json_text import parse_json
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import suggest_names
from morph.suspects.find import check_text
from morph.transforms import record_to_meaning
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CHeader, CStruct, said_header
from pbio_spark.formats.evolve import evolve
from pbio_spark.formats.machine import machine_named
from pbio_spark.formats.suspects import suspects_to_doubts
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.storage.globs import compile_glob, expand
from pbio_spark.tables.options.options import option_name
from pbio_spark.tables.options.unit_changes import UnitChange, find_unit_changes, unit_changes_to_doubts

if TYPE_CHECKING:
    from pbio_spark.engine.reading.walking.raw import RawLayout

OF_HEADERS = (
    *("cHeader", "cStruct", "machine", "skipBytes"),
    *("cIncludePath", "cDefines", "cUnionMembers", "cSkipFields", "cEnumsAs"),
    *("cFrame", "cSync", "cLength", "cTag", "cChecksum", "cTrailer", "cShortRecords", "cFileHeader", "recordCount"),
)
"""The options that describe raw records, each of which a pattern may have for itself."""

EVERY_FILE = "**"
_EXPRESSIONS = ("c_sync", "c_length", "c_tag", "skip_bytes", "record_count")
_MAPPING = '{"v1/*": header, "v2/*": {"cHeader": header, "machine": "arm"}}'


@dataclass(frozen=True, slots=True)
class RawVersion:
    """The files whose paths end in a pattern. Without header and layout they are FFS files."""

    pattern: str
    header: CHeader | None = None
    layout: RawLayout | None = None


@dataclass(frozen=True, slots=True)
class RawFiles:
    """The versions of a table of raw records, in the user's order, and the doubts about their layouts."""

    versions: tuple[RawVersion, ...]
    doubts: tuple[Doubt, ...] = ()
    unit_changes: tuple[UnitChange, ...] = ()

    @property
    def formats(self) -> tuple[Format, ...]:
        return tuple(
            dict.fromkeys(form for version in self.versions if version.layout for form in version.layout.formats)
        )

    @property
    def is_all_raw(self) -> bool:
        """Whether no file can have another format than these."""
        return all(version.layout is not None for version in self.versions)

    def version_of(self, path: str) -> RawVersion:
        """The first version whose pattern fits a path, with or without a codec's suffix. Raises PBIO_BAD_OPTION."""
        names = [path, without_codec_suffix(path)]
        for version in self.versions:
            if any(_ends_in(name.split("/"), parts) for parts in _compiled(version.pattern) for name in names):
                return version
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"no pattern of the option 'cHeader' fits the file: {', '.join(one.pattern for one in self.versions)}",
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
    ids: dict[str, set[str]] = {}
    for pattern, own in _entries(parsed["c_header"]).items():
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
    for version in versions:
        for struct in version.layout.structs if version.layout else ():
            is_read = struct in _list_read(version, parsed.get("format_name", ()))
            for name in (version.pattern, *struct.names) if is_read else struct.names:
                ids.setdefault(name, set()).add(struct.format.id.hex())
    if not structs:
        raise PbioError("PBIO_BAD_OPTION", "option 'cHeader' has no header", hint=f"give a header, or {_MAPPING}")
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

    return {
        **parsed,
        "c_header": _with_unit_changes(RawFiles(tuple(versions), tuple(dict.fromkeys(doubts))), parsed),
        "reader_format": tuple(map(named, parsed.get("reader_format", ()))),
        "transforms": tuple(map(with_ids, parsed.get("transforms", ()))),
    }


def _with_unit_changes(files: RawFiles, parsed: Mapping[str, Any]) -> RawFiles:
    """Add the units in brackets that change between headers, and a doubt for each that no transform converts."""
    names = parsed.get("format_name", ())
    changes = find_unit_changes(files.versions, parsed.get("transforms", ()), names)
    return replace(files, doubts=(*files.doubts, *unit_changes_to_doubts(changes, names)), unit_changes=changes)


def _header(options: Mapping[str, Any], pattern: str) -> CHeader:
    header = said_header(options["c_header"])
    is_one_of_several = pattern != EVERY_FILE and header.text == options["c_header"]
    return replace(
        header,
        name=f"header of {pattern}" if is_one_of_several else header.name,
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


def _entries(value: str) -> dict[str, dict[str, str] | None]:
    """The options that each pattern has for itself. No C begins with a brace."""
    if not value.lstrip().startswith("{"):
        return {EVERY_FILE: {}}
    try:
        return {pattern: _entry(pattern, said) for pattern, said in parse_json(value).items()}
    except (ValueError, RecursionError) as error:
        reason = f"option 'cHeader' is no mapping from patterns to headers: {error}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=f"write it with json.dumps: {_MAPPING}") from None


def _entry(pattern: str, said: object) -> dict[str, str] | None:
    _compiled(pattern)
    if said is None:
        return None
    own = {"cHeader": said} if isinstance(said, str) else said
    own = respell_keywords(own, OF_HEADERS) if isinstance(own, dict) else {}
    if "cHeader" not in own:
        raise ValueError(f"{pattern!r} has no header")
    for name in own:
        if name not in OF_HEADERS:
            near = suggest_names(name, OF_HEADERS)
            raise ValueError(f"{pattern!r} has the unknown option {name!r}; {near}")
    return {name: one if isinstance(one, str) else json.dumps(one) for name, one in own.items()}


_Parts = Sequence[re.Pattern[str] | None]
"""A pattern for each folder and for the name of the file; None for any number of them."""


@lru_cache(256)
def _compiled(pattern: str) -> list[_Parts]:
    """The alternatives of a pattern. Raises ValueError."""
    return [
        [None if part == EVERY_FILE else compile_glob(part, hidden=True) for part in glob.removeprefix("./").split("/")]
        for glob in expand(pattern)
    ]


def _ends_in(names: Sequence[str], parts: _Parts) -> bool:
    if not parts:
        return True
    if parts[-1] is None:
        return any(_ends_in(names[:end], parts[:-1]) for end in range(len(names), -1, -1))
    return bool(names) and parts[-1].fullmatch(names[-1]) is not None and _ends_in(names[:-1], parts[:-1])
