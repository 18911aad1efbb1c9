"""The history of a format: the bodies that its transforms lead to, which every writer stores with it.

A body names the older formats only by their IDs. A reader of the old type needs their bodies too, also after the last
old file has expired.

>>> from pbio_spark.formats.evolve import evolve
>>> new = evolve({"load": {"n": "int32"}}, {"load": {"m": "int32"}}, changes={"n": "m"})
>>> stored = Format.from_body(new.body)
>>> stored.history, with_history(stored, {new.history[0].id: new.history[0]}.get).history == new.history
((), True)
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from dataclasses import replace

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.body.opt_info import EXTN
from pbio_spark.formats.format import Format


def with_history(form: Format, find: Callable[[bytes], Format | None]) -> Format:
    """The format with those that its transforms lead to, directly or in turn, as far as `find` has their IDs.

    Raises what `find` raises.
    """
    formats, met = [form], {form.id}
    known = {older.id: older for older in form.history}
    for newer in formats:  # grows during the loop
        for prior_id in prior_ids(newer):
            if prior_id not in met and (prior := known.get(prior_id) or find(prior_id)) is not None:
                formats.append(prior)
            met.add(prior_id)
    return form if len(formats) == 1 else replace(form, history=tuple(formats[1:]))


def with_histories(formats: Iterable[Format]) -> tuple[Format, ...]:
    """The formats of some files or of a store, each with its history among the others."""
    formats = tuple(formats)
    by_id = {form.id: form for form in formats}
    return tuple(with_history(form, by_id.get) for form in formats)


def oldest_first(form: Format) -> tuple[Format, ...]:
    """A format after its history: in this order, no reader of a store sees a transform without its target."""
    return *reversed(form.history), form


def without_history(formats: Iterable[Format], with_records: Container[bytes] = ()) -> list[Format]:
    """Formats without those that are only there as a history: another leads to them, and they have no records.

    Beside records, so are the twins without records that complete a history.

    Args:
        with_records: the IDs of the formats that have some.
    """
    formats = list(formats)
    priors = {prior_id for form in formats for prior_id in prior_ids(form)}
    if priors and any(form.id in with_records for form in formats):
        from morph.shapes import record_to_shape  # which imports the parser of E-code

        shapes = {record_to_shape(form.record) for form in formats if form.id in priors or form.id in with_records}
        priors = {form.id for form in formats if record_to_shape(form.record) in shapes}
    return [form for form in formats if form.id not in priors or form.id in with_records] or formats


def are_one_history(names: Iterable[str], formats: Iterable[Format], own: Iterable[set[str]] = ()) -> bool:
    """Whether transforms among some formats, and a reader's own between names, make one table of some names."""
    unlinked = list(dict.fromkeys(names))
    by_id = {form.id: form for form in formats} if len(unlinked) > 1 else {}
    links = [{form.name, by_id[prior].name} for form in by_id.values() for prior in prior_ids(form) if prior in by_id]
    links += own if by_id else ()
    family = set(unlinked[:1])
    while joining := [link for link in links if link & family and link - family]:
        family = family.union(*joining)
    return family.issuperset(unlinked)


def prior_ids(form: Format) -> list[bytes]:
    """The IDs that a format's transforms lead to, and of the format that it extends.

    None if the transforms are unreadable, which the format's readers report.
    """
    try:
        return [*(transform.prior for transform in form.transforms), *filter(None, [base_id(form)])]
    except PbioError:
        return []


def base_id(form: Format) -> bytes | None:
    """The ID of the format that a format extends, if any."""
    return next((block.data for block in form.structs[0].opt_info if block.type == EXTN), None)
