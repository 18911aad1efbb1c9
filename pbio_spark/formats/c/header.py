"""A C header with the choices of its reader, and the struct that results. Neither needs libclang to be unpickled."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal, TypedDict

from ecode.support.remedies import Remedy
from ecode.support.suggest import suggest_names
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.encodings import UTF_8
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.base.option_values import one_of, parse_keyword
from pbio_spark.formats.c.unpacking import FlexibleArray, ShortRecords, Unpacking
from pbio_spark.formats.format import Format
from pbio_spark.formats.machine import MACHINES, Machine, machine_named
from pbio_spark.storage.files import opened
from pbio_spark.storage.locations import is_local, locate

LARGEST_HEADER = 16 << 20


@dataclass(frozen=True, slots=True)
class CHeader:
    """A header, and what to take from it. `Format.from_c` explains the attributes.

    Attributes:
        name: of the header, for errors.
        has_length: whether records say how long they are, so that the struct may end in a flexible array.
        path: where it lies, if that is on the local disk.
        encoding: the option of that name. With UTF-16 or UTF-32, arrays of wide characters are text.
    """

    text: str
    name: str = "header"
    struct: str | None = None
    machine: Machine = MACHINES["native"]
    include_path: tuple[str, ...] = ()
    defines: tuple[str, ...] = ()
    union_members: tuple[str, ...] = ()
    skip_fields: tuple[str, ...] = ()
    enums_as: Literal["name", "number"] = "name"
    has_length: bool = False
    path: str | None = None
    encoding: str = UTF_8


@dataclass(frozen=True, slots=True)
class PlainChar:
    """A number of type `char`, whose sign depends on the machine.

    Attributes:
        offset: of its byte in the struct. None if it is not one whole byte, as in a bit field or an array.
    """

    path: str
    offset: int | None

    def to_doubt(self, struct: str) -> Doubt:
        """Return the doubt about its values in the struct of a name."""
        what = "is a plain char" if self.offset is None else "is a plain char with a byte above 127"
        reason = f"{self.path} of {struct} {what}, which is signed on x86 and unsigned on ARM Linux"
        hint = Remedy(
            "name the machine that wrote the records, as in {machine}=x86-64, {machine}=aarch64 or {machine}=native"
        )
        return Doubt(DoubtKind.UNNAMED_MACHINE, reason, hint, self.path, outcome="It is read as on this machine")


@dataclass(frozen=True, slots=True)
class CStruct:
    """A struct as a machine has it in memory.

    Attributes:
        size: its `sizeof`, or the offset of its flexible array.
        unpacking: how its bytes become a record of the format; None if they are one.
        chosen: those of `union_members` and `skip_fields` that it has.
        paths: of the members that were met, for suggestions.
        name: in the header.
        short_records: how records are read that lack its last bytes; None if they are bad records.
        to_image: makes the record, in place of `unpacking`, of a message that no struct describes.
        plain_chars: its numbers of type `char`, unless the reader has named the machine.
        doubts: about the text of its header.
        spelling: of its type in a program, with its namespaces.
        brackets: the paths of the members whose comments have brackets, with the texts in them.
    """

    format: Format
    size: int
    unpacking: Unpacking | None
    chosen: frozenset[str]
    paths: tuple[str, ...]
    name: str
    flexible: FlexibleArray | None = None
    short_records: ShortRecords | None = None
    to_image: Callable[[bytes], bytes] | None = None
    plain_chars: tuple[PlainChar, ...] = ()
    doubts: tuple[Doubt, ...] = ()
    spelling: str = ""
    brackets: tuple[tuple[str, tuple[str, ...]], ...] = ()

    @property
    def names(self) -> list[str]:
        """Its name alone and with ever more namespaces: `Stat`, `v1::Stat`, `dbn::v1::Stat`."""
        scopes = self.spelling.rpartition(" ")[2].split("::")[:-1]
        return ["::".join((*scopes[first:], self.name)) for first in range(len(scopes), -1, -1)]


class CLists(TypedDict, total=False):
    """The arguments of `Format.from_c` that are lists."""

    include_path: Iterable[str | os.PathLike[str]]
    defines: Iterable[str]
    union_members: Iterable[str]
    skip_fields: Iterable[str]


def make_header(
    said: str | os.PathLike[str], struct: str | None, machine: str | Machine, enums_as: str, lists: Mapping[str, Any]
) -> CHeader:
    """The header of the arguments of `Format.from_c`; one text counts as a list of one.

    Raises PBIO_BAD_OPTION, PBIO_UNKNOWN_MACHINE, and what `said_header` raises.
    """
    if not isinstance(struct, str | None):
        raise PbioError("PBIO_BAD_OPTION", f"struct cannot be {struct!r:.80}", hint="give the name of a struct")
    enums_as = parse_keyword("enums_as", enums_as, one_of("name", "number"))
    chosen: dict[str, Any] = {"struct": struct, "machine": machine_named(machine), "enums_as": enums_as}
    for name, given in respell_keywords(lists, CLists.__annotations__).items():
        if name not in CLists.__annotations__:
            near = suggest_names(name, [*CLists.__annotations__, *chosen])
            raise PbioError("PBIO_BAD_OPTION", f"Format.from_c has no argument {name!r}", hint=near)
        listed = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given]
        if isinstance(given, Mapping) or not all(isinstance(one, str | os.PathLike) for one in listed):
            raise PbioError("PBIO_BAD_OPTION", f"{name} cannot be {given!r:.80}", hint="give a list of strings")
        chosen[name] = tuple(map(os.fspath, listed))
    return replace(said_header(said), **chosen)


def is_header_text(said: str) -> bool:
    """Tell the text of a header from its path, which is one line without a declaration or a directive."""
    return not said.strip() or any(sign in said for sign in "\n;{#")


def said_header(said: str | os.PathLike[str]) -> CHeader:
    """A header by its text or its path.

    Raises PBIO_PATH_NOT_FOUND, PBIO_BAD_HEADER, and what `opened` raises.
    """
    if not isinstance(said, str | os.PathLike):
        reason = f"a header cannot be of type {type(said).__name__}"
        raise PbioError("PBIO_BAD_HEADER", reason, hint="give its text, or its path")
    if isinstance(said, str) and is_header_text(said):
        return CHeader(said)
    path = os.fspath(said)
    try:
        with opened(path) as source:
            data = source.read(LARGEST_HEADER + 1)
    except FileNotFoundError:
        hint = "give the path of a header, or its text"
        raise PathNotFoundError("PBIO_PATH_NOT_FOUND", "the header does not exist", file=path, hint=hint) from None
    if len(data) > LARGEST_HEADER or b"\0" in data:
        raise PbioError("PBIO_BAD_HEADER", "the file is not a C header", file=path, hint="name a text file in UTF-8")
    try:
        text = data.decode()
    except UnicodeDecodeError:  # in a comment, as a rule
        text = data.decode("latin-1")
    fs, plain = locate(path)
    return CHeader(text, str(path), path=plain if is_local(fs) and os.path.isfile(plain) else None)
