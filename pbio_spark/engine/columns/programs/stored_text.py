"""Rewrites programs for records whose text is in another codec than UTF-8, in which programs are written.

Fields and variables keep the stored bytes, so a copy needs no change, and outputs are decoded like records. Text is
decoded where a program looks at it, and the text that a program brings is encoded:

    input.name == "é"                   decode(input.name) == "é"
    strstr(input.name, "x") != 0        strstr(decode(input.name), "x") != 0
    output.name = ltoa(input.id)        output.name = encode(ltoa(input.id))
    output.name = "é"                   the literal is encoded at once, and so are the defaults of fields

The elements of an array of characters stay stored bytes. In a program that uses such elements and also indexes strings,
as one does that copies a string into an array, `text[i]` and `strlen` are of the stored bytes too. A program that would
take stored bytes for decoded ones is refused.

Each byte of ISO-8859-1 is one character, and the bytes have the order of the characters. So only literals and defaults
change for it, and only if it has their characters.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from typing import NoReturn, TypeGuard

import ecode
from ecode.in_a_row import Absences
from ecode.library.text import RECODE
from ecode.program import replace_tree
from ecode.support.recoding import recode
from ecode.typed import (
    AddressOf,
    Call,
    Character,
    Choice,
    Compare,
    Constant,
    Convert,
    CopyRecord,
    Element,
    Expression,
    FieldOf,
    If,
    Logical,
    Loop,
    Not,
    PointerAdd,
    Read,
    StringPointer,
    Typed,
    children,
    rewritten,
    value_text,
    walk,
)
from ecode.types import CHAR, STRING, Array, Field, Pointer, Record, Struct, without_pointers
from morph.chains.steps import ChainStep
from morph.comparison.convertible import shape
from morph.effects import parameter_type
from morph.units import field_at
from pbio_spark.base.encodings import LATIN_1, UTF_8
from pbio_spark.base.errors import PbioError

_LITERAL = re.compile(r'"(?:[^"\\]|\\.)*+"', re.DOTALL)
_AS_STRINGS = 'compare whole texts, as in input.name == "abc"'


def adapt_steps(steps: Sequence[ChainStep], codec: str) -> Sequence[ChainStep]:
    """Return the steps of a pipeline for records whose text is in a codec. Raises PBIO_BAD_PROGRAM."""
    if codec == UTF_8:
        return steps
    nodes = [node for step in steps for node in walk(step.program.checked.body)]
    copies_records = any(isinstance(node, CopyRecord) for node in nodes)
    used_fields = None if copies_records else {node.name for node in nodes if isinstance(node, FieldOf)}
    return [_Adapter(step, codec, used_fields).adapt() for step in steps]


class _Adapter:
    """Rewrites one step. `used_fields` names the fields that its pipeline reads or writes; None stands for all."""

    def __init__(self, step: ChainStep, codec: str, used_fields: set[str] | None) -> None:
        self._step = step
        self._codec = codec
        self._used_fields = used_fields
        self._tree = step.program.checked
        self._nodes = list(walk(self._tree.body))
        self._uses_elements = _uses_char_elements(self._nodes)
        self._indexes_bytes = self._uses_elements and any(isinstance(node, Character) for node in self._nodes)
        self._array_lengths = {length.at for length in map(_find_array_length, self._nodes) if length is not None}

    def adapt(self) -> ChainStep:
        if self._codec == LATIN_1:
            body = rewritten(self._tree.body, self._encode_latin_literal)
        else:
            self._check_pointers()
            self._check_positions()
            self._check_character_literals()
            body = rewritten(rewritten(self._tree.body, self._add_conversions), self._encode_literal)
        structs = {name: self._encode_defaults(struct) for name, struct in self._tree.structs.items()}
        program = replace_tree(self._step.program, replace(self._tree, body=body, structs=structs))
        program.params = tuple(map(self._adapt_param, program.params))
        return ChainStep(self._step.name, program, self._encode_absences())

    # Expressions

    def _add_conversions(self, node: Typed) -> Typed:
        """Rewrite a node whose children give stored text, so that it gives stored text too."""
        match node:
            case Constant(value=bytes(text)) if node.type == STRING and _is_text_literal(text):
                return self._encode(node)
            case Compare(left=left, right=right) if left.type == STRING and not any(map(_is_null, (left, right))):
                return replace(node, left=self._decode(left), right=self._decode(right))
            case Character(string=string) if not self._indexes_bytes:
                return replace(node, string=self._decode(string))
            case StringPointer(value=string):
                return replace(node, value=self._decode(string))
            case Call(function=function, arguments=arguments):
                if function.name == "strlen" and (self._indexes_bytes or node.at in self._array_lengths):
                    return node
                if _copies_array(node):
                    return node
                decoded = tuple(self._decode(one) if one.type == STRING else one for one in arguments)
                call = replace(node, arguments=decoded)
                return self._encode(call) if node.type == STRING else call
        return node

    def _encode(self, text: Expression) -> Call:
        return _call_recode(text, UTF_8, self._codec)

    def _decode(self, stored: Expression) -> Expression:
        return stored.arguments[1] if _is_recoding(stored) else _call_recode(stored, self._codec, UTF_8)

    def _encode_literal(self, node: Typed) -> Typed:
        """Encode a literal now, which spares a call for each record."""
        if _is_recoding(node) and node == self._encode(literal := node.arguments[1]) and isinstance(literal, Constant):
            assert isinstance(literal.value, bytes)
            return replace(literal, value=self._encode_now(literal.value))
        return node

    def _encode_latin_literal(self, node: Typed) -> Typed:
        """Encode a literal, unless it is written in ASCII, in which only escapes can spell higher bytes."""
        if isinstance(node, Constant) and isinstance(node.value, bytes):
            written = _LITERAL.match(self._tree.source, node.at)
            if not (self._tree.source if written is None else written.group()).isascii():
                return replace(node, value=self._encode_now(node.value))
        return node

    def _encode_now(self, text: bytes) -> bytes:
        stored = recode(text, UTF_8, self._codec)
        if stored is None and self._codec == LATIN_1:
            return text
        if stored is None or recode(stored, self._codec, UTF_8) != text:
            shown = text.decode(errors="replace")[:80]
            hint = "use only characters that the encoding has, or add this text after the read"
            self._refuse(f"has the literal or default {shown!r}, which {self._codec} cannot hold", hint)
        return stored

    # Defaults

    def _adapt_param(self, param: ecode.Param) -> ecode.Param:
        if not isinstance(param.type, Record):
            return param
        return replace(param, type=Record(tuple(map(self._encode_defaults, param.type.structs))))

    def _encode_defaults(self, struct: Struct) -> Struct:
        return replace(struct, fields=tuple(map(self._encode_default, struct.fields)))

    def _encode_default(self, field: Field) -> Field:
        if not (isinstance(field.notes.default, str) and self._is_used_text(field)):
            return field
        stored = self._encode_now(field.notes.default.encode(errors="surrogateescape"))
        return replace(field, notes=replace(field.notes, default=stored.decode(errors="surrogateescape")))

    def _encode_absences(self) -> Absences:
        """Encode the defaults that the next step reads in place of fields which this one does not write."""
        absences = dict(self._step.absences)
        for path, default in self._step.absences.items():
            if isinstance(default, bytes):
                field = field_at(parameter_type(self._step.program, ecode.Mode.OUT), path)
                if field is not None and self._is_used_text(field):
                    type_ = without_pointers(field.type)
                    extent = type_.dims[0] if isinstance(type_, Array) and not type_.is_dynamic else 0
                    absences[path] = self._encode_now(default.rstrip(b"\0")).ljust(int(extent), b"\0")
        return absences

    def _is_used_text(self, field: Field) -> bool:
        is_used = self._used_fields is None or field.name in self._used_fields
        return is_used and shape(field.type).core in (STRING, CHAR) and field.notes.logical is None

    # Refusals

    def _check_pointers(self) -> None:
        """Refuse to keep or compare a pointer into a string, since each use of a string decodes it to a new place."""
        for node in self._nodes:
            if any(_points_into_string(child) and not _only_reads(node, child) for child in children(node)):
                self._refuse(f"keeps or compares a pointer into a string, whose text is {self._codec}", _AS_STRINGS)

    def _check_positions(self) -> None:
        """Refuse to count positions both in the stored bytes of strings and in their decoded text."""
        if self._indexes_bytes and any(map(_counts_decoded_text, self._nodes)):
            self._refuse(f"counts both in decoded text and in bytes of {self._codec}", _AS_STRINGS)

    def _check_character_literals(self) -> None:
        """Refuse `'A'`, and `"A"` as the value of an array, beside stored bytes that have another meaning."""
        codes = self._find_character_codes(self._nodes)
        # In a source of ASCII, a higher code is an escape, which spells a stored byte.
        has_other_letters = not self._tree.source.isascii() and any(code >= 128 for code in codes)
        has_ascii_letters = any(code < 128 for code in codes)
        misreads_elements = has_other_letters or (has_ascii_letters and not _extends_ascii(self._codec))

        # A field of one `char` is a number in its format, so only a comparison shows what it is.
        beside_fields = [side for node in self._nodes for side in _list_sides_of_field_test(node)]
        letters = [bytes([code]) for code in self._find_character_codes(beside_fields) if code < 128]
        misreads_field = any(recode(letter, self._codec, UTF_8) != letter for letter in letters)
        if misreads_field or (self._uses_elements and misreads_elements):
            self._refuse(f"has character literals, but each `char` is a byte of {self._codec}", _AS_STRINGS)

    def _find_character_codes(self, nodes: Sequence[Typed]) -> set[int]:
        """Return the bytes other than zero that some nodes spell in quotes."""
        quoted = (node for node in nodes if self._tree.source.startswith(("'", '"'), node.at))
        return {node.value & 255 for node in quoted if isinstance(node, Constant) and isinstance(node.value, int)} - {0}

    def _refuse(self, what: str, hint: str) -> NoReturn:
        raise PbioError("PBIO_BAD_PROGRAM", f"the {self._step.name} {what}", hint=hint)


def _call_recode(text: Expression, source: str, target: str) -> Call:
    return Call(text.at, STRING, RECODE, (Constant(text.at, STRING, f"{source} {target}".encode()), text))


def _is_recoding(node: Typed) -> TypeGuard[Call]:
    return isinstance(node, Call) and node.function is RECODE


def _is_null(node: Expression) -> bool:
    return isinstance(node, Constant) and node.value is None


def _is_text_literal(literal: bytes) -> bool:
    r"""Say whether a literal is text. One such as `"\xe9"` spells stored bytes instead."""
    return recode(literal, UTF_8, UTF_8) is not None


def _calls(node: Typed, *names: str) -> TypeGuard[Call]:
    return isinstance(node, Call) and node.function.name in names


def _copies_array(node: Typed) -> TypeGuard[Call]:
    """Say whether a node makes a string of the stored bytes in an array."""
    return _calls(node, "strndup") and not _points_into_string(node.arguments[0])


def _uses_char_elements(nodes: Sequence[Typed]) -> bool:
    """Say whether some nodes touch elements of arrays of characters, other than by `strndup`."""
    in_strndup = {id(part) for node in nodes if _calls(node, "strndup") for part in walk(node.arguments[0])}
    return any(
        (isinstance(node, Element) and node.type == CHAR) or (isinstance(node, AddressOf) and node.type.target == CHAR)
        for node in nodes
        if id(node) not in in_strndup
    )


def _counts_decoded_text(node: Typed) -> bool:
    """Say whether a node takes or gives a position in the decoded text of a string."""
    if _calls(node, "strndup"):
        return not _copies_array(node)
    return _calls(node, "strncmp", "strspn", "strcspn") or (isinstance(node, PointerAdd) and _points_into_string(node))


def _find_array_length(node: Typed) -> Call | None:
    """Return the `strlen` of `strlen(strndup(array, n)) == n`, which asks whether no stored byte is zero."""
    if not isinstance(node, Compare):
        return None
    length = _without_conversions(node.left)
    if not (_calls(length, "strlen") and _copies_array(copy := length.arguments[0])):
        return None
    extent, compared = (value_text(_without_conversions(side)) for side in (copy.arguments[1], node.right))
    return length if extent == compared else None


def _list_sides_of_field_test(node: Typed) -> list[Expression]:
    """List both sides of a comparison with a field, and nothing for other nodes."""
    sides = [_without_conversions(node.left), _without_conversions(node.right)] if isinstance(node, Compare) else []
    return sides if any(isinstance(side, Read) and isinstance(side.place, FieldOf) for side in sides) else []


def _without_conversions(node: Expression) -> Expression:
    return _without_conversions(node.value) if isinstance(node, Convert) else node


def _points_into_string(node: Typed) -> bool:
    if isinstance(node, PointerAdd):
        return _points_into_string(node.pointer)
    return isinstance(node, StringPointer) or (isinstance(node, Call) and isinstance(node.type, Pointer))


def _only_reads(node: Typed, pointer: Typed) -> bool:
    """Say whether a node only moves a pointer, tests it for null, or copies the text that it points to."""
    match node:
        case Compare(left=left, right=right):
            return _is_null(left) or _is_null(right)
        case Choice(condition=condition):
            return pointer is condition
    return isinstance(node, PointerAdd | Call | Not | Logical | If | Loop)


@cache
def _extends_ascii(codec: str) -> bool:
    """Say whether each byte of a codec is a character by itself, and those below 128 are the characters of ASCII."""
    new_decoder = codecs.getincrementaldecoder(codec)
    try:
        letters = [new_decoder("replace").decode(bytes([byte])) for byte in range(256)]
    except UnicodeError:  # It cannot replace what it refuses.
        return False
    return all(letters) and letters[:128] == list(map(chr, range(128)))
