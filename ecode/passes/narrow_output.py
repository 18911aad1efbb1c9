"""The output loses the numbers and strings that the program never names: in a long row, each would be a variable."""

from __future__ import annotations

from dataclasses import replace

from ecode.environment import Mode
from ecode.semantics.layout import StructTable
from ecode.typed import AddressOf, CopyRecord, FieldOf, TypedProgram, walk
from ecode.types import Basic, Ref, Struct, references


def narrow_output(program: TypedProgram) -> TypedProgram:
    """A checked transform without these outermost fields, unless it has another use for their structure."""
    (top,) = (program.param_types[param.name] for param in program.params if param.mode is Mode.OUT)
    assert isinstance(top, Ref)
    nodes, struct = list(walk(program.body)), program.structs[top.name]
    uses = [*program.param_types.values(), *(n.place.type for n in nodes if isinstance(n, CopyRecord | AddressOf))]
    inner = (name for other in program.structs.values() for field in other.fields for name in references(field.type))
    if uses.count(top) > 1 or top.name in inner or program.statics:
        return program
    named = struct.controls | {node.name for node in nodes if isinstance(node, FieldOf) and node.struct == top.name}
    fields = tuple(field for field in struct.fields if field.name in named or not isinstance(field.type, Basic))
    return replace(program, structs=StructTable({**program.structs, top.name: Struct(top.name, fields)}))
