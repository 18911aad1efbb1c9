"""The structures of parameters: checked, and renamed where two share a name but differ in shape."""

from __future__ import annotations

from ecode.errors import ParameterError
from ecode.limits import PARTS_PER_BYTE, Limits
from ecode.semantics.layout import C_LAYOUT, MEMORY_LAYOUT, in_place
from ecode.support.suggest import did_you_mean
from ecode.syntax_to_typed.context import Context
from ecode.types import Array, Basic, Field, Kind, Pointer, Record, Ref, Struct, Type, dimensions, references


def add_record(context: Context, param: str, record: Record) -> Ref:
    """Registers the structures of a record type; returns its name in the typed tree. `param` is for messages.

    Raises:
        ParameterError: the record type is invalid: an unknown structure, a size field that is not an integer, a
            structure that contains itself, or a record beyond `Limits.local_bytes`.
    """
    record = record.flattened()
    by_name = {struct.name: struct for struct in record.structs}
    for struct in record.structs:
        _check_struct(param, struct, by_name)
    innermost_first = _check_no_recursion(param, by_name)
    renamed = {name: _place(context, struct, record, param) for name, struct in by_name.items()}
    for struct in record.structs:
        fields = tuple(Field(f.name, _rename(f.type, renamed), f.notes) for f in struct.fields)
        context.structs[renamed[struct.name]] = Struct(renamed[struct.name], fields)
        context.scopes[0].types[qualify_struct(param, struct.name)] = Ref(renamed[struct.name])
    for name in innermost_first:
        _check_parts(param, renamed[name], context)
    top = Ref(renamed[record.name])
    _check_size(param, top, context, context.limits)
    return top


def qualify_struct(param: str, struct: str) -> str:
    """The type name of a parameter's structure that no namesake in another parameter hides."""
    return f"__{param}_{struct}"


def _place(context: Context, struct: Struct, record: Record, param: str) -> str:
    """The name of a structure in the typed tree: its own, if unused or used for an equal structure."""
    known = context.structs.get(struct.name)
    if known is None or _subrecord(context, struct.name) == record.subrecord(struct.name):
        return struct.name
    return context.new_struct(f"{param}.{struct.name}")


def _subrecord(context: Context, name: str) -> Record | None:
    try:
        return Record((context.structs[name], *context.structs.values())).subrecord(name)
    except KeyError:
        return None


def _rename(type_: Type, renamed: dict[str, str]) -> Type:
    match type_:
        case Array():
            return Array(_rename(type_.element, renamed), type_.dims)
        case Pointer():
            return Pointer(_rename(type_.target, renamed))
        case Ref():
            return Ref(renamed[type_.name])
    return type_


def _check_struct(param: str, struct: Struct, by_name: dict[str, Struct]) -> None:
    for field in struct.fields:
        where = f"{param}: field {struct.name}.{field.name}"
        for name in references(field.type):
            if name not in by_name:
                hint = did_you_mean(name, by_name) or "add it to the structures of the record type"
                raise ParameterError(f"{where} refers to the structure {name!r}, which the record type lacks", hint)
        for dim in dimensions(field.type):
            if isinstance(dim, int) and dim < 0:
                raise ParameterError(f"{where} has a negative extent")
            if isinstance(dim, str) and not _is_size(struct.find(dim)):
                raise ParameterError(
                    f"{where} has the extent {dim!r}, which is not an integer field beside it",
                    f"add Field({dim!r}, INT32) to {struct.name}, or give its field of this name that type",
                )


def _is_size(field: Field | None) -> bool:
    return field is not None and isinstance(field.type, Basic) and field.type.kind in (Kind.INTEGER, Kind.UNSIGNED)


def _check_no_recursion(param: str, by_name: dict[str, Struct]) -> list[str]:
    """Returns the structures, each after those that it contains in place."""
    finished: dict[str, None] = {}
    for start in by_name:
        if start in finished:
            continue
        path = {start}
        # An explicit stack: a description may nest deeper than Python does.
        stack = [(start, iter(by_name[start].fields))]
        while stack:
            name, rest = stack[-1]
            inner = next((in_place(f.type) for f in rest if in_place(f.type)), None)
            if inner is None:
                finished[name] = None
                stack.pop()
                path.remove(name)
            elif inner in path:
                raise ParameterError(f"{param}: structure {inner!r} contains itself", "use a pointer to it")
            elif inner not in finished:
                path.add(inner)
                stack.append((inner, iter(by_name[inner].fields)))
    return list(finished)


def _check_parts(param: str, name: str, context: Context) -> None:
    measures, limits = MEMORY_LAYOUT.measures(name, context.structs), context.limits
    hint = "use pointers in place of nested structures"
    if measures.levels > limits.nesting + 1:
        raise ParameterError(f"{param}: structures are nested more than {limits.nesting} levels deep", hint)
    if measures.parts > (most := PARTS_PER_BYTE * max(measures.offsets[-1], limits.local_bytes)):
        raise ParameterError(f"{param}: structure {name!r} consists of more than {most:,} values", hint)


def _check_size(param: str, type_: Ref, context: Context, limits: Limits) -> None:
    size = max(C_LAYOUT.size(type_, context.structs), MEMORY_LAYOUT.size(type_, context.structs))
    if size > limits.local_bytes:
        raise ParameterError(
            f"{param}: a record takes {size:,} bytes, more than {limits.local_bytes:,}",
            hint="use arrays whose size is a field, or pointers",
        )
