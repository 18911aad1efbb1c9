"""E-code over the members of a C struct, as in `cLength="size + 8"`, -> the text of functions for a kernel.

The functions read the struct where it lies in a file, bit fields included.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import NoReturn

import ecode
from ecode.native import compile_kernel, loads
from ecode.semantics.arithmetic import plain
from ecode.support.remedies import Remedies, Remedy
from ecode.typed import Compare, Constant, Expression, Not, Parameter, Return, Typed, children, walk
from ecode.typed_to_numba import Destinations, Keep, typed_to_numba
from ecode.typed_to_numba.bindings import Reader, Site, WrittenFields
from ecode.typed_to_numba.emitter import FIRST_TRAP, Emitter
from ecode.typed_to_numba.numbers import wrapped
from ecode.types import INT64, Array, Basic, Field, Kind, Ref, Type
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import number_at
from pbio_spark.engine.reading.walking.raw import FILE_HEADER, SCRATCH, FileHeader
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.members import find_member_ends, has_place, locate_member
from pbio_spark.formats.c.unpacking import BitField, Unpacking

_STRUCT, _FILE = "members", "file"
_WORD = re.compile(r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\.\s*\w+|\w+""")
_PATH = re.compile(r"(?<![\w.'])\w+(?:\s*\.\s*\w+)*")


@dataclass(frozen=True, slots=True)
class Operands:
    """What an expression may read: the members of a struct by their names, and the file's header as `file`.

    A member that is called `file` hides the header.
    """

    struct: CStruct | None
    file_header: CStruct | None = None

    @property
    def members(self) -> list[str]:
        return [] if self.struct is None else _list_members(self.struct)

    @property
    def parameters(self) -> dict[str, CStruct]:
        """The structs by their names in a program."""
        structs = {_STRUCT: self.struct, _FILE: self.file_header}
        return {name: struct for name, struct in structs.items() if struct is not None}

    def reads_only_file(self, text: str) -> bool:
        """Whether an expression reads the file's header and nothing of a record."""
        words = set(_WORD.findall(text))
        return self.file_header is not None and _FILE in words and words.isdisjoint(self.members)

    def file_may_decide(self, text: str) -> bool:
        """Whether the header may settle a condition for a whole file, as in `file.version < 2 || magic == 7`."""
        reads_file = _FILE in _WORD.findall(text) and _FILE not in self.members
        return reads_file and re.search(r"[|?]|!\s*\(", text) is not None


def expressions_to_functions(operands: Operands, expressions: Mapping[str, str]) -> str:
    """A function `NAME(at, scratch)` for the expression of each option, by its name.

    It stores the value for the struct at an address as an int64 at `scratch`, which has `SCRATCH` bytes and then the
    address of the file's header, and returns whether there is a value: a division by zero has none.

    Raises PBIO_BAD_OPTION.
    """
    return "".join(_to_function(operands, option, text) for option, text in expressions.items())


def compile_file_header(struct: CStruct, of_header: Mapping[str, str], of_records: Mapping[str, str]) -> FileHeader:
    """The reader of the options that have one value for a whole file. Raises PBIO_BAD_OPTION.

    Args:
        of_header: the expressions that may also name the header's members without `file`.
        of_records: the others.
    """
    options = (*of_header, *of_records)
    functions = expressions_to_functions(Operands(struct, struct), of_header)
    functions += expressions_to_functions(Operands(None, struct), of_records)
    lines = ["def kernel(count, table):", loads(["at", "scratch", "results"])]
    for place, option in enumerate(options):
        lines += [f"    if not {option}(at, scratch):", f"        return {place + 1}"]
        lines += [f"    store_int64(results + {8 * place}, load_int64(scratch))"]
    source = functions + "\n".join([*lines, "    return 0", ""])
    return FileHeader(struct.name, struct.size, compile_kernel(source), options)


def measure_frame(struct: CStruct, expressions: Iterable[str]) -> int:
    """How many bytes of a struct hold its first member and all members that some expressions read."""
    paths = {re.sub(r"\s", "", path) for text in expressions for path in _PATH.findall(text)}
    ends = find_member_ends(struct)
    return max([min(ends.values(), default=1), *(ends[path] for path in paths & ends.keys())])


def find_constant(operands: Operands, text: str) -> int | None:
    """The value of an expression that is the same for all records."""
    result = _to_result(operands, text)
    return result.value if isinstance(result, Constant) and isinstance(result.value, int) else None


def asks_for_equality(operands: Operands, text: str) -> bool:
    """As `a == 5` and `!(a != 5)` do. `a != 255` does not, and `file.version == 2` asks nothing of a record."""
    waiting: list[tuple[Typed, bool]] = [(_to_result(operands, text), False)]
    while waiting:
        node, is_negated = waiting.pop()
        is_equality = isinstance(node, Compare) and node.op == ("!=" if is_negated else "==")
        if is_equality and any(isinstance(part, Parameter) and part.param.name == _STRUCT for part in walk(node)):
            return True
        waiting += [(child, is_negated != isinstance(node, Not)) for child in children(node)]
    return False


def _to_result(operands: Operands, text: str) -> Expression:
    nodes = walk(_to_program(operands, text).typed.body)
    return next(node.value for node in nodes if isinstance(node, Return) and node.value)


def _to_program(operands: Operands, text: str) -> ecode.Program:
    members = operands.members
    qualified = _WORD.sub(lambda word: f"{_STRUCT}.{word[0]}" if word[0] in members else word[0], text)
    parameters = [ecode.Param(name, struct.format.record) for name, struct in operands.parameters.items()]
    return ecode.compile(f"{{ return ({qualified}\n); }}", parameters, returns=INT64)


def _list_members(struct: CStruct) -> list[str]:
    return [field.name for field in struct.format.record.fields if has_place(field)]


def _suggest_operands(operands: Operands, text: str) -> str:
    """The hint for an expression that cannot be compiled."""
    struct, header = operands.struct, operands.file_header
    known = [] if struct is None else [f"the members of {struct.name}: {', '.join(operands.members[:20])}"]
    if header is not None and header is not struct:
        known.append(", ".join(f"{_FILE}.{member}" for member in _list_members(header)[:20]))
    hint = f"write an expression in C over {', and over '.join(known)}"
    if struct is None:
        return Remedies(hint, Remedy("name the struct with which every record begins in {cFrame}"), by="; or ")
    if header is None and _FILE in set(_WORD.findall(text)).difference(operands.members):
        return Remedies(hint, Remedy("name the struct at the start of the file in {cFileHeader}"), by="; or ")
    return hint


def _to_function(operands: Operands, option: str, text: str) -> str:
    def refuse(reason: str, hint: str = "") -> NoReturn:
        hint = hint or _suggest_operands(operands, text)
        raise PbioError("PBIO_BAD_OPTION", f"option {option!r} cannot be {text[:200]!r}: {reason}", hint=hint) from None

    if re.search(r"[;{}]", _WORD.sub("", text)):
        refuse("it must be one expression")
    try:
        program = _to_program(operands, text)
        to = Destinations({}, Keep.ALL, _Result())
        bindings = {name: _StructBinding(struct, name) for name, struct in operands.parameters.items()}
        event = typed_to_numba(program.typed, bindings, to, program.limits)
    except ecode.EcodeError as error:
        reason = error.message.replace(f"{_STRUCT}.", "")
        refuse(reason if operands.struct is None else reason.replace(repr(_STRUCT), repr(operands.struct.name)))
    function = event.source.partition("def kernel(")[0].replace("one_event", f"{option}_event")
    given = {"event": "0", "row": "0", "result": "scratch", "trap_values": f"scratch + {SCRATCH // 2}"}
    given |= {_STRUCT: "at", _FILE: f"load_int64(scratch + {FILE_HEADER})", "budget_given": str(1 << 40)}
    names = re.findall(rf"def {option}_event\((.*)\):", function)[0].split(", ")
    if not given.keys() >= set(names):
        refuse("it may compute only with numbers", "compare text by its characters: magic[0] == 'L'")
    call = f"{option}_event({', '.join(given[name] for name in names)})"
    return f"{function}@within\ndef {option}(at, scratch):\n    return {call} < {FIRST_TRAP}\n\n\n"


class _Result:
    """The sink of an expression's value."""

    def write(self, emitter: Emitter, source: Reader, site: Site, written: WrittenFields) -> None:
        emitter.line(f"store_int64({emitter.entry('result')}, {source.number(emitter, site, INT64)})")


@dataclass(frozen=True, slots=True)
class _Site:
    """A member in the bytes of a struct, as a `MemberPlace` at an address."""

    type: Type
    address: str
    size: int
    unpacking: Unpacking | None = None
    bits: BitField | None = None


class _StructBinding:
    """Reads a parameter from the struct whose address the function gets under a name."""

    def __init__(self, struct: CStruct, name: str) -> None:
        self._name = name
        self._struct, self._format = struct, struct.format
        self._layouts = {layout.name: layout for layout in struct.format.structs}

    def root(self, emitter: Emitter) -> _Site:
        return _Site(Ref(self._format.name), emitter.entry(self._name), self._struct.size, self._struct.unpacking)

    def field(self, emitter: Emitter, site: _Site, field: Field) -> _Site:
        assert isinstance(site.type, Ref)
        laid = next(member for member in self._layouts[site.type.name].fields if member.name == field.name)
        place = locate_member(laid, site.unpacking)
        if place.text is not None:
            raise ecode.NotCompilable(f"it may compute only with numbers, and the encoding makes text of {field.name}")
        return _Site(field.type, f"{site.address} + {place.offset}", place.size, place.unpacking, place.bits)

    def element(self, emitter: Emitter, site: _Site, array: Array, index: str) -> _Site:
        return replace(site, type=array.element, address=f"{site.address} + {site.size} * ({index})")

    def elements(self, emitter: Emitter, site: _Site) -> None:
        return None

    def target(self, emitter: Emitter, site: _Site) -> NoReturn:
        raise AssertionError("the format of a struct has no pointers")

    def present(self, emitter: Emitter, site: _Site) -> str:
        return "True"

    def number(self, emitter: Emitter, site: _Site, type_: Basic) -> str:
        number = plain(type_)
        assert number is not None
        if site.bits is not None:
            return self._bits(site.address, site.bits)
        load = number_at(self._format, number, 0)
        order = load.order if site.unpacking is None else "" if load.order else "_swapped"
        text = f"load_{load.type}{order}({site.address})"
        return text if number.kind is Kind.FLOAT else wrapped(f"as_int64({text})", number)

    def _bits(self, address: str, bits: BitField) -> str:
        parts = []
        for byte in range(bits.bit // 8, (bits.bit + bits.width + 7) // 8):
            shift = bits.shift_of(byte, self._format.byte_order)
            parts.append(f"(as_int64(load_uint8({address} + {byte})) {'<<' if shift >= 0 else '>>'} {abs(shift)})")
        value, spare = f"({' | '.join(parts)})", 64 - bits.width
        return f"({value} << {spare} >> {spare})" if bits.is_signed or not spare else f"({value} & {2**bits.width - 1})"

    def string(self, emitter: Emitter, site: _Site) -> NoReturn:
        raise ecode.NotCompilable("it may compute only with numbers; compare text by its characters: magic[0] == 'L'")
