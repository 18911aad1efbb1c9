"""Copies a history of formats under another record name.

Rows that were read as `node@2` may be written to a folder whose records are called `record`. To bring their history
along, they need the same versions under that name. The name is hashed into each format's ID, and a *step*, the program
that converts a format to an older one, names its target by ID. So each format is made anew, the oldest first:

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"node": {"n": "int32"}}, {"node": {"m": "int32"}}, changes={"n": "m"})
>>> copies = rename_history(KnownVersions.of_format(second), "record")
>>> KnownVersions(copies.values()).label(copies[second.id])
'record@2'
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from morph import MorphError, compile_transform
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.format import Format
from pbio_spark.formats.history import base_id
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import with_name
from pbio_spark.versioning.implied import carries_implied_step
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.schema_names import are_aliases


def rename_history(known: KnownVersions, name: str, root: Version | None = None) -> dict[bytes, Format]:
    """Return the copy of each known format under a new name, by the ID of the original.

    The result is empty if the history cannot be copied, for example because a program mentions the old name.

    Args:
        root: the version at which the copy begins. Only it and its descendants are copied.
    """
    copies: dict[bytes, Format] = {}
    try:
        for key in known.history.labels:  # Ancestors come first.
            form = known.by_id[bytes.fromhex(key)]
            version = known.locate(form)
            if version is root:
                copies[form.id] = record_to_format(with_name(form.record, name))
                continue
            alias = _find_alias(form, known, must_be_implied=root is None)
            if alias is not None and alias.id in copies:
                copies[form.id] = copies[alias.id]  # Under one name, the two formats are the same.
            elif root is None or root in version.ancestors:
                copies[form.id] = _rename_format(form, name, copies, may_skip_steps=root is not None)
    except PbioError, MorphError, KeyError:
        return {}
    return copies if all(form.name == name for form in copies.values()) else {}


def _find_alias(form: Format, known: KnownVersions, *, must_be_implied: bool) -> Format | None:
    """Return the parent of a format if their step changes nothing but the record name of an Arrow schema.

    A schema has no name, so it is stored as `event` in some places and as `record` in others.

    Args:
        must_be_implied: True to count only a step that exists just in memory, to link the two names. A stored step
            has taken a number, which the copy of a whole history must keep.
    """
    parent = known.by_id.get(form.transforms[0].prior) if len(form.transforms) == 1 else None
    if parent is None or not are_aliases(form, parent):
        return None
    if must_be_implied and not carries_implied_step(form):
        return None
    route = known.history.find_routes(form.id.hex()).get(known.locate(parent), ())
    return parent if known.history.meanings.seems_same(route) else None


def _rename_format(form: Format, name: str, copies: Mapping[bytes, Format], *, may_skip_steps: bool) -> Format:
    """Return a format under a new name, with steps that lead to the copies of their targets.

    Raises KeyError if such a copy is missing, unless `may_skip_steps`; and MorphError if a program needs the old name.
    """
    from pbio_spark.formats.evolve import with_base, with_transforms

    record = with_name(form.record, name)
    steps = []
    for step in form.transforms:
        if step.prior in copies or not may_skip_steps:
            prior = copies[step.prior]
            if form.name in step.ecode:  # Only such a program can fail, and compiling is slow.
                compile_transform(step.ecode, record, prior.record)
            steps.append(replace(step, prior=prior.id))
    copy = with_transforms(record_to_format(record), steps, tuple(copies.values()))
    if base := base_id(form):  # The format extends another one by some fields, and names it by ID too.
        copy = with_base(copy, copies[base])
    return replace(copy, history=())
