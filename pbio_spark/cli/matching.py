"""`pbio diff`, `pbio match`, `pbio lineage`: how formats differ, which reaches which, and which descends from which.

Name a record type as FILE, if the file holds only one, or as FILE#NAME, FILE#NAME@VERSION or FILE#ID; the beginning of
an ID is enough. Formats of one record type count as one, whatever their machines.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Mapping
from functools import cache
from typing import Annotated

import typer

from ecode.support.json_text import parse_json
from ecode.types import Record
from morph import FFS, Policy, Rejection, Resolution, Resolver, compare, edit_script
from morph import lineage as graph_to_lineage
from morph.evolution.renames import suspected_renames
from morph.explain import describe
from morph.planning.planner import FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.transforms import record_to_meaning
from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import Files, each_file, printable, printable_lines, said_text, said_type, table
from pbio_spark.cli.formats import FoundFormats
from pbio_spark.formats import Format
from pbio_spark.formats.c.header import CHeader, make_header
from pbio_spark.formats.c_parser.declarations import CPP_SUFFIXES
from pbio_spark.formats.chosen import only_choice, split_choice, unknown_choice
from pbio_spark.formats.formats_to_graph import formats_to_graph, formats_to_history, versions
from pbio_spark.formats.history import with_histories, without_history
from pbio_spark.formats.transform_text import TransformText, json_to_transform

TRANSFORM_HELP = (
    'JSON such as {"changes": {"old field": "expression"}}, or E-code that fills `old` from `new`; or @FILE.'
)
RENAMED = "map it with fieldAliases if it means the same in the same unit, else with a transform"


def diff(
    a: Annotated[str, typer.Argument(metavar="A", help="FILE, FILE#NAME, FILE#NAME@VERSION or FILE#ID.")],
    b: Annotated[str, typer.Argument(metavar="B", help="The same.")],
) -> None:
    """Show how one record type becomes another, and how well each fits the other.

    \b
    Example:
      pbio diff old.ffs readings.ffs
    """
    old, new = one_format(a).record, one_format(b).record
    for edit in edit_script(old, new).edits:
        print(printable(str(edit)))
    print(f"A read as B: {describe(compare(old, new))}")
    print(f"B read as A: {describe(compare(new, old))}")


def match(
    incoming: Annotated[
        str, typer.Argument(metavar="INCOMING", help="What arrives: FILE, FILE#NAME, FILE#NAME@VERSION or FILE#ID.")
    ],
    wanted: Annotated[list[str], typer.Argument(metavar="WANTED...", help="What a reader wants, in the same form.")],
    explain: Annotated[bool, typer.Option("--explain", help="Show all candidates, and what FFS would do.")] = False,
    diff_threshold: Annotated[float, typer.Option(min=0, help="The largest accepted diff.")] = math.inf,
    mismatch_threshold: Annotated[float, typer.Option(min=0, max=1, help="The largest accepted Mr.")] = 0.5,
    any_name: Annotated[bool, typer.Option("--any-name", help="Match formats of different names too.")] = False,
) -> None:
    """Show which reader schema each incoming one reaches, and through which transforms.

    FILE alone means all types in it. Transforms of all files count. Exit code 1: a type is rejected.

    \b
    Example:
      pbio match old.ffs readings.ffs
    """
    from pbio_spark.explore.readings import as_read

    paths = [split_spec(spec)[0] for spec in (incoming, *wanted)]
    history = formats_to_history(tuple({f.id: f for path in paths for f in _formats(path)}.values()))
    graph = history.graph
    types = {f.id.hex(): f.record for spec in wanted for f in chosen_in_file(spec)}
    policy = Policy(diff_threshold, mismatch_threshold, same_name=not any_name)
    keys = tuple(f.id.hex() for f in chosen_in_file(incoming))
    named = tuple((key, key) for key in types)
    reader = ReaderSpec(tuple(types.items()), named, read=keys, policy=policy, chosen=tuple(types))
    planner = FormatPlanner(history, reader)
    ffs = Resolver(types, graph, FFS)
    labels = history.labels
    answers = [as_read(answer, graph, types) for key in keys if (answer := planner.plan(key).answer)]
    if explain:
        for answer in answers:
            by_ffs = ffs.resolve(answer.incoming)
            print(printable_lines(answer.explain()))
            choice = f"chooses {labels[by_ffs.wanted]}" if isinstance(by_ffs, Resolution) else "skips it"
            print(printable(f"  FFS itself {choice}"))
    else:
        rows = [
            (
                printable(labels[answer.incoming]),
                answer.incoming,
                answer.wanted if isinstance(answer, Resolution) else "rejected",
                str(len(answer.route)) if isinstance(answer, Resolution) else "",
                describe(answer.comparison) if isinstance(answer, Resolution) else printable(answer.reason),
            )
            for answer in answers
        ]
        print(table(("name", "incoming", "reaches", "transforms", "how"), rows, right="transforms"))
        for problem in dict.fromkeys(
            answer.with_versions(problem) for answer in answers for problem in answer.problems
        ):
            print(printable_lines(problem))
    _print_renames(answers, types, planner)
    if not all(isinstance(answer, Resolution) for answer in answers):
        raise typer.Exit(1)


def _print_renames(answers: list[Resolution | Rejection], types: dict[str, Record], planner: FormatPlanner) -> None:
    history = planner.history
    for answer in answers:
        for best in answer.considered[:1]:
            for new, old in suspected_renames(history.graph.known(best.reached), types[best.wanted]).items():
                print(printable(f"{history.labels[answer.incoming]}: {new} may be called {old} there; {RENAMED}"))


def lineage(
    files: Files, dot: Annotated[bool, typer.Option("--dot", help="As a graph for Graphviz's `dot`.")] = False
) -> None:
    """Show which record type has transforms to which, with the IDs of their formats.

    \b
    Example:
      pbio lineage readings.ffs
    """
    found = FoundFormats()
    each_file(files, found.add)
    picture = graph_to_lineage(formats_to_graph(found.formats.values()))
    print(printable_lines(picture.to_dot() if dot else str(picture)))


def parse_transform(argument: str) -> TransformText:
    """The value of --transform: E-code, or the short form as JSON beside lines of comment. Raises PBIO_BAD_OPTION."""
    text = said_text(argument)
    short = re.sub(r"(?m)^[ \t]*//.*$", "", text)
    if not re.match(r'\s*\{\s*"', short):
        return TransformText(ecode=text)
    try:
        transform = json_to_transform(parse_json(short))
        if transform.source or transform.target:
            raise ValueError("other arguments name the two types, so leave out 'from' and 'to'")
    except ValueError as error:
        hint = 'give {"changes": {"old field": "expression"}}, with "upgrade" and "ecode" if need be; or E-code'
        raise PbioError("PBIO_BAD_OPTION", f"--transform is wrong: {error}", hint=hint) from None
    return transform


def one_format(spec: str) -> Format:
    """The one format that the name fits. Raises PBIO_SEVERAL_FORMATS, PBIO_UNKNOWN_FORMAT."""
    return only_choice(chosen_in_file(spec), "record types", split_spec(spec)[0])


def formats_beside(spec: str) -> tuple[Format, ...]:
    """All formats of the file in a name."""
    return _formats(split_spec(spec)[0])


def declared_format(said: str, machine: str, query: Mapping[str, str]) -> Format | None:
    """The format of JSON, a file of JSON or a C header; None for another name. `query` has the flags for headers."""
    if said.lstrip().startswith(("{", "@")):
        return Format.of(said_type(said), machine)
    if said.lower().endswith(".json"):
        return Format.of(said_type(f"@{said}"), machine)
    if (header := named_header(said, machine, query)) is None:
        return None
    from pbio_spark.formats.c.structs import header_to_format

    return header_to_format(header)


def named_header(said: str, machine: str, query: Mapping[str, str]) -> CHeader | None:
    """The header of FILE.h or FILE.h#STRUCT with the flags of `query`; None for another name."""
    if said.lstrip().startswith(("{", "@")):
        return None
    path, which = split_spec(said)
    if not path.lower().endswith((".h", ".c", *CPP_SUFFIXES)):
        return None
    flags = {name.removeprefix("c_"): text for name, text in query.items()}
    struct, enums_as = flags.pop("struct", None), flags.pop("enums_as", "name")
    return make_header(path, which or struct, machine, enums_as, {name: said_names(one) for name, one in flags.items()})


def said_names(text: str) -> tuple[str, ...]:
    """The names in the value of a flag. Raises PBIO_BAD_OPTION."""
    from pbio_spark.tables.options import values

    try:
        return values.names(text)
    except ValueError as error:
        raise PbioError("PBIO_BAD_OPTION", f"{text[:80]!r}: {error}", hint=f"give {values.names.__doc__}") from None


def chosen_in_file(spec: str) -> list[Format]:
    """The formats of a file that a name fits; those that are only a history, if it fits no other."""
    counted = _count(split_spec(spec)[0])
    formats = formats_beside(spec)
    chosen = chosen_among(formats, spec)
    own = {identify(form, formats) for form in without_history(formats, counted.records)}
    return [form for form in chosen if identify(form, formats) in own] or chosen


def identify(form: Format, formats: tuple[Format, ...]) -> tuple[object, Record]:
    """What formats share that are read alike: the version among some formats, and the record type."""
    return formats_to_history(formats).version_of(form.id.hex()), record_to_meaning(form.record)


def chosen_among(formats: tuple[Format, ...], spec: str) -> list[Format]:
    """The first formats of the record types that the name fits, at least one. Raises PBIO_UNKNOWN_FORMAT."""
    path, which = split_spec(spec)
    chosen = [f for f in formats if not which or f.is_called((which,)) or f.id.hex().startswith(which.lower())]
    types = versions(formats)
    if not chosen:
        from pbio_spark.versioning.names.numbers import find_listed, find_numbered  # It loads pyarrow.

        history = formats_to_history(formats)
        # A single file fixes the order of its types.
        key = find_numbered(which, history) or find_listed(which, history)
        chosen = [f for f in formats if f.id.hex() == key]
    if not chosen:
        names = list(dict.fromkeys(text for one in types for text in (one.name, one.label)))
        raise unknown_choice(which, names, path)
    return list({identify(f, formats): f for f in reversed(chosen)}.values())[::-1]


def split_spec(spec: str) -> tuple[str, str]:
    def exists(path: str) -> bool:
        if "://" not in path:
            return os.path.exists(path.replace("\0", "/"))
        from pbio_spark.tables.write.write_format import is_there  # It loads the whole engine.

        return "#" in path and not path.startswith("http") and is_there(path)

    return split_choice(spec, exists)


def _formats(path: str) -> tuple[Format, ...]:
    """All formats of a file or folder, in order of appearance, with their histories."""
    return with_histories(_count(path).formats.values())


@cache
def _count(path: str) -> FoundFormats:
    counted = FoundFormats()
    each_file([path], counted.add)
    return counted
