"""`evolve`: a format that carries a transform to an older one.

>>> v1 = {"sensor": {"id": "int64", "rh": "float64"}}
>>> v2 = evolve(v1, {"sensor": {"id": "int64", "humidity": "float64"}}, changes={"rh": "humidity"})
>>> print(v2.transforms[0].ecode)
{
    old.id = new.id;
    old.rh = new.humidity;
}
>>> v2.transforms[0].prior == v2.history[0].id
True
"""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from ecode.syntax.lexer import INCLUDE
from ecode.syntax_to_typed.record_types import qualify_struct
from ecode.types import Notes
from morph import MorphError, compile_transform
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.evolution.complete import complete_transform
from morph.meanings.frozen import seems_same
from morph.shapes import record_to_shape
from morph.shortform.exact import ScaleDoubt
from morph.shortform.fills import Changes, parse_fills
from morph.shortform.inverse import draft_upgrade, find_field
from morph.shortform.numbers import is_date_and_moment
from morph.shortform.writer import hidden_structs
from morph.spellings import PREFIXED_TEMPERATURE
from morph.stored_steps.misread_units import with_stored_units
from morph.suspects.find import check_places, check_step
from morph.suspects.pointers import check_pointers
from morph.units import Path
from morph.versions import IMPLIED
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strict, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_keywords
from pbio_spark.base.option_values import StrictValue, parse_strict, respell_flag
from pbio_spark.formats.body.layouts import layouts_to_body
from pbio_spark.formats.body.opt_info import (
    EVOL,
    EXTN,
    FormatTransform,
    transform_to_opt_info,
    upgrade_to_opt_info,
    with_versioned_notes,
)
from pbio_spark.formats.format import Format, OptInfo
from pbio_spark.formats.formats_to_graph import formats_to_history
from pbio_spark.formats.layout import unused_name
from pbio_spark.formats.spellings import RecordType, is_nameless, type_to_format
from pbio_spark.formats.suspects import suspects_to_doubts

log = logging.getLogger("pbio_spark.source")

_NEW_WORDS = re.compile(r'"(?:\\.|[^"\\])*"|//[^\n]*|/\*.*?\*/|(?:\.|->)\w+|\b(true|false|isnan)\b', re.DOTALL)
"""What E-code lacked in 1.2.0, outside strings, comments and the names of fields."""
_BASE = re.compile(r"([(* \t]*)([^)\[]*?)([ \t]*(?:[)\[].*)?)$", re.DOTALL)
"""A type string: what comes before the name of its innermost element, the name, and the rest."""


@check_keywords
def evolve(
    old: RecordType,
    new: RecordType,
    ecode: str | None = None,
    *,
    changes: Changes | None = None,
    upgrade: Changes | None = None,
    strict: StrictValue | None = None,
) -> Format:
    """The new format with a transform to the old one, so that readers of each version read records of both.

    The transform is a complete E-code program in the body, so the format has another ID than `new`. Its `history` has
    the old formats. Chain calls to add transforms to several older formats.

    Args:
        old, new: a format, a record type, its JSON as text or dict, a dataclass, a structured dtype, or a schema of
            Arrow or Spark. The last two get the name of the other version; nullable columns get null masks.
        ecode: a program that fills the record `old` from the record `new`. Without `changes` it is the whole transform.
        changes: for an old field, an expression over the new fields, or None to leave it null. Every other field is
            copied from the one of its name, and converted if its unit differs, unless `ecode` writes it.
        upgrade: for a new field, an expression over the old fields. Copies, and linear functions into floating-point
            fields, need none: they are inverted. If `new` already has its step to `old`, the upgrade is added to that.
        strict: with False, a doubt about an expression or a program is a warning, and not an error.

    Raises:
        MorphError: MORPH_BAD_CHANGES, also for an old field that nothing fills; MORPH_BAD_TRANSFORM with all mistakes
            of the program; MORPH_TRANSFORMS_DISAGREE if `new` already carries another program to `old`.
        PbioError: PBIO_BAD_TYPE; PBIO_BAD_PROGRAM without `changes` and `ecode`; PBIO_BAD_OPT_INFO if the text cannot
            be stored; PBIO_DOUBTFUL_SCALE, PBIO_DOUBTFUL_CODE and PBIO_UNIT_CONFLICT with `strict`; PBIO_BAD_OPTION.

    >>> import tempfile, pbio_spark as pbio
    >>> v1 = {"Load": {"load": "float64"}}
    >>> v2 = pbio.evolve(v1, {"Load": {"percent": "float64"}}, changes={"load": "percent / 100"})
    >>> path = tempfile.mkdtemp() + "/loads.ffs"
    >>> with pbio.open_writer(path, v2) as writer:
    ...     writer.write({"percent": 50.0})
    >>> list(pbio.read(path, readerFormat=v1))
    [{'load': 0.5}]
    """
    strict = parse_strict(respell_flag(strict))
    if is_nameless(old) and not is_nameless(new):
        new = type_to_format(new)
        old = type_to_format(old, name=new.name, nulls="mask")
    old = type_to_format(old, nulls="mask")
    new = type_to_format(new, name=old.name, nulls="mask")
    carried = next((transform for transform in new.transforms if transform.prior == old.id), None)
    if carried and upgrade and ecode is None and changes is None:
        ecode = carried.ecode
    if not isinstance(ecode, str) and (ecode is not None or changes is None):
        hint = 'say what changes, changes={"old field": "expression over the new fields"} or changes={}; or give '
        hint += 'E-code as a string: "{ old.load = new.user + new.system; }"'
        reason = f"a transform cannot be of type {type(ecode).__name__}"
        raise PbioError("PBIO_BAD_PROGRAM", "`changes` is missing" if ecode is None else reason, hint=hint)
    history = tuple(dict.fromkeys((*new.history, old, *old.history)))
    if changes is not None:
        new = _rename_structs(new, old)
    if ecode is not None and "\0" in ecode:
        reason = "the text of a transform contains a NUL, which would end it in a body"
        raise PbioError("PBIO_BAD_OPT_INFO", reason, hint="leave the character out")
    doubt = partial(_report_scale, strict=strict)
    types = with_stored_units(old.record), with_stored_units(new.record)
    transform = FormatTransform(
        old.id, *complete_transform(*types, changes, ecode, upgrade, partial(log.warning, "%s"), doubt)
    )
    if carried:
        if not upgrade or transform.ecode != carried.ecode:
            reason = f"the format already carries a transform to this version of {old.name}"
            hint = "to add an `upgrade`, give only that; for another program, start from the format's `record`"
            raise MorphError("MORPH_TRANSFORMS_DISAGREE", reason, new.name, hint)
        transform = replace(transform, upgrade=tuple((dict(carried.upgrade) | dict(transform.upgrade)).items()))
        own = transform_to_opt_info(carried), *upgrade_to_opt_info(carried)
        new = _with_blocks(new, tuple(block for block in new.structs[0].opt_info if block not in own))
    misplaced = list(check_places(old.record, new.record, transform.ecode, changes or {}, dict(transform.upgrade)))
    misplaced += check_pointers(old.record, new.record, transform.ecode) if ecode is not None else ()
    for suspect in suspects_to_doubts([*check_step(old.record, new.record, changes, ecode, upgrade), *misplaced]):
        _report(suspect, strict)
    return with_transforms(new, [transform], history)


def _report_scale(path: Path, doubt: ScaleDoubt, *, strict: Strict | None) -> None:
    _report(Doubt(DoubtKind.DOUBTFUL_SCALE, doubt.reason, doubt.hint, ".".join(path)), strict)


def _report(doubt: Doubt, strict: Strict | None) -> None:
    """A correction gives the version another ID, which a sender that has shipped it may not want."""
    if resolve_strict(strict):
        shipped = "to make a version that has shipped, with its ID, keep the text and give"
        doubt = replace(doubt, hint=f"{doubt.hint}; {shipped} strict=False")
    report_doubt(doubt, strict, log=log)


def with_implied_step(bare: Format, old: Format) -> Format:
    """The twin of a format that came after another without a transform. Its step copies fields by name."""
    step = evolve(old, bare, changes={}).transforms[-1]
    return with_transforms(_rename_structs(bare, old), [replace(step, ecode=step.ecode + IMPLIED)], (old,))


def with_transforms(form: Format, transforms: Sequence[FormatTransform], history: tuple[Format, ...]) -> Format:
    """The format with further transforms, which lead into `history`."""
    blocks = form.structs[0].opt_info
    # FFS reports only the first block of a version-0 structure, so the blocks that FFS understands come first.
    blocks = (
        *(block for block in blocks if block.type == EVOL),
        *map(transform_to_opt_info, transforms),
        *(block for block in blocks if block.type != EVOL),
        *(block for transform in transforms for block in upgrade_to_opt_info(transform)),
    )
    form = _with_blocks(form, blocks)
    version = max(
        [1 + _redefines_ancestor(form, history), *(_choose_version(form, step, history) for step in transforms)]
    )
    if version > 1:
        form = _with_blocks(form, with_versioned_notes(blocks, version))
    return replace(form, history=history)


def with_base(form: Format, base: Format) -> Format:
    """The format as an extension of another, whose fields keep their meaning in it."""
    history = tuple(dict.fromkeys((base, *base.history, *form.history)))
    return replace(_with_blocks(form, (*form.structs[0].opt_info, OptInfo(EXTN, base.id))), history=history)


def _with_blocks(form: Format, blocks: tuple[OptInfo, ...]) -> Format:
    top, *inner = form.structs
    return Format.from_body(layouts_to_body(replace(form.layouts, structs=(replace(top, opt_info=blocks), *inner))))


def _redefines_ancestor(form: Format, ancestors: Sequence[Format]) -> bool:
    """Whether a format has the type of an ancestor, but another meaning."""
    shape = record_to_shape(form.record)
    if all(record_to_shape(ancestor.record) != shape for ancestor in ancestors):
        return False
    history = formats_to_history((form, *ancestors))
    routes = history.find_routes(form.id.hex())
    try:
        return not all(seems_same(history.graph, route) for version, route in routes.items() if version.shape == shape)
    except MorphError:  # a program on the way cannot be analysed, which its readers report
        return False


def _choose_version(form: Format, step: FormatTransform, ancestors: Sequence[Format]) -> int:
    """The version of notes that makes the releases refuse a format which cannot run its step, and would match its
    fields by name: 2 for those up to 1.1.0, 3 for 1.2.0 too."""
    is_qualified = any(f"{qualify_struct('old', struct.name)} " in step.ecode for struct in form.record.structs)
    is_beyond_1_1 = is_qualified or any("text.h" in names for names in INCLUDE.findall(step.ecode))
    is_beyond_1_2, words = step.ecode.startswith(FOR_NULLABLE_TWINS), set(_NEW_WORDS.findall(step.ecode)) - {""}
    for old in (ancestor.record for ancestor in ancestors if ancestor.id == step.prior):
        with suppress(MorphError):  # its readers report it
            if words:
                words -= {own.name for own in compile_transform(step.ecode, form.record, old).checked.variables}
            if step.upgrade:
                draft, _ = draft_upgrade(old, form.record, parse_fills(dict(step.upgrade), "upgrade", old, form.record))
                copies = ((find_field(old, read), find_field(form.record, path)) for path, read in draft.copies.items())
                is_beyond_1_1 |= bool(draft.reshaped)
                is_beyond_1_2 |= draft.declares_twins or any(
                    _is_new_copy(have.notes, want.notes) for have, want in copies
                )
    return 3 if is_beyond_1_2 or words else 1 + is_beyond_1_1


def _is_new_copy(have: Notes, want: Notes) -> bool:
    has_prefix = any(PREFIXED_TEMPERATURE.match(notes.units or "") for notes in (have, want))
    return is_date_and_moment(have, want) or (has_prefix and have.units != want.units)


def _rename_structs(new: Format, old: Format) -> Format:
    """The new format with other names for the inner structures that hide those of the old one from a program, which
    must declare what the old pointers lead to. These names mean nothing to readers."""
    taken = {struct.name for struct in (*new.structs, *old.structs)}
    names = {name: unused_name(f"{name}_2", taken) for name in hidden_structs(new.record, old.record)}
    if not names or new.transforms:  # whose programs may use the names
        return new

    def rename(type_: str) -> str:
        return _BASE.sub(lambda parts: parts[1] + names.get(parts[2], parts[2]) + parts[3], type_, count=1)

    structs = tuple(
        replace(
            struct,
            name=names.get(struct.name, struct.name),
            fields=tuple(replace(field, type=rename(field.type)) for field in struct.fields),
        )
        for struct in new.structs
    )
    return Format.from_body(layouts_to_body(replace(new.layouts, structs=structs)))
