"""What the child process gets and what it returns. None of it needs libclang."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from pbio_spark.base.errors import PbioError

CPP_SUFFIXES = (".hpp", ".hh", ".hxx", ".h++", ".cpp", ".cc", ".cxx", ".ino")


@dataclass(frozen=True, slots=True)
class CSource:
    """A header and how it is compiled.

    Attributes:
        name: for errors.
        path: where it lies on the local disk, if it does; absolute, like the folders of `include_path`.
        target: the flags for the machine; none for this one.
        flags: other flags of the compiler.
    """

    text: str
    name: str
    path: str | None = None
    target: tuple[str, ...] = ()
    include_path: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, eq=False)
class CType:
    """A type without its typedefs.

    Attributes:
        kind: as libclang's `TypeKind` names it.
        element: of an array; of an enum, its integer type.
        count: of the elements of an array.
        constants: of an enum, in their order.
        record: of a struct or a union.
        unit: of a number that is declared as a duration or a time point of `std::chrono`, or of an array of such.
    """

    kind: str
    spelling: str
    size: int
    element: CType | None = None
    count: int = 0
    constants: tuple[tuple[str, int], ...] = ()
    record: CRecord | None = None
    unit: str | None = None

    @property
    def is_flexible(self) -> bool:
        """Whether it is an array that is declared as `x[]` or `x[0]`."""
        return self.kind in ("CONSTANTARRAY", "INCOMPLETEARRAY") and not self.count


@dataclass(frozen=True, slots=True, eq=False)
class CField:
    """A member.

    Attributes:
        name: empty for an anonymous struct or union, a base class, and a bit field that only pads.
        bit: its offset in bits.
        width: of a bit field; 0 for other members.
        place: its file and line.
        any_unit: of any comment of it or its typedefs. IDs of formats depend on `unit`, so that keeps its narrow rule.
        order: the byte order that a typedef of Linux states, as `__be16` does.
        counted_by: the argument of this attribute of a flexible array.
        brackets: the texts in brackets in the comments of it or its typedefs, among which may be its unit.
        typedefs: the names of those through which its type, or that of its elements, is declared.
    """

    name: str
    type: CType
    bit: int
    width: int
    unit: str | None
    place: str
    any_unit: str | None = None
    order: Literal["little", "big"] | None = None
    counted_by: str | None = None
    brackets: tuple[str, ...] = ()
    typedefs: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, eq=False)
class CRecord:
    """A struct, a class or a union.

    Attributes:
        name: empty if it has none.
        digest: the same for records whose members have the same names, types and places.
        refusal: why its members cannot be read, although its size is known.
    """

    name: str
    is_union: bool
    size: int
    fields: tuple[CField, ...]
    place: str
    digest: int
    refusal: PbioError | None = None


@dataclass(frozen=True, slots=True)
class Declared:
    """A struct under one of its names.

    Attributes:
        name: the typedef or the tag, without namespaces.
        spelling: of the type in a program: `frame_t`, `struct frame`, `gps::Fix`.
        is_own: whether it is not of a library of the system.
        warning: why the program's compiler may have seen other members.
    """

    name: str
    spelling: str
    record: CRecord
    is_own: bool
    warning: PbioError | None = None


@dataclass(slots=True)
class Declarations:
    """The structs of a header.

    Attributes:
        structs: by every name that a user may give.
        refusals: why the structs of other names cannot be read.
        default: the only struct that no other contains, or why there is none.
        failure: why there may be more structs than those with a name here.
        files: that were read, apart from the header.
        flaw: the first error, even if it kept no struct from being read; None if the header compiled as it is.
    """

    default: Declared | PbioError
    structs: dict[str, Declared] = field(default_factory=dict)
    refusals: dict[str, PbioError] = field(default_factory=dict)
    failure: PbioError | None = None
    files: set[str] = field(default_factory=set)
    flaw: PbioError | None = None
