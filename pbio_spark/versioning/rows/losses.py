"""Warns when a write drops a history or a unit that its rows or its target had.

Rows that cannot be stored as a version, for example since the job has dropped a field, get their *plain type*: the
names, types and units of their columns, without the *history*, which is the conversions between versions. A warning
about that is a *doubt*, and the option `strict` can make it an error.

`find_loss` looks at each version that the rows were read as, or that the write replaces. The rows are *a table of their
own*, such as an aggregate, if they lack a field of that version and do not replace it. Other rows lose the
version's history, and each of its units that their columns lack, unless the target keeps that version. A table of its
own loses only what a later run of the job could get differently:

    the read named            it loses the history if a column                  it loses a unit
    a number, an ID or type   has had two meanings, and states no unit          never
    `latest`, or nothing      has had two meanings, two names or two types      if a column lacks it

For example, `order@1` has `id`, `cust` and `dollars`, and `order@2` has `cents` in place of `dollars`. These writes to
a new folder store a plain type:

    the rows                               `readerFormat`   lose
    cust, sum(dollars) AS total            any              nothing: `cust` is the same in both, and `total` is new
    cust, dollars                          order@1          nothing: `dollars` has had only one meaning
    cust, cents                            latest           the history: `cents` has had another name
    id, cust, dollars cast to an integer   any              the history, since they are still orders

An overwrite of the orders themselves loses their history however the rows were read, if most of the columns are fields
of an order, or most of its fields are columns.

`find_lost_unit` concerns a single column: `avg(weight) AS weight` keeps the name of a column, but not its unit.

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from ecode.types import FLOAT64, Field, Notes, Record
from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats.arrow.tags import are_fixed, find_read_units, had_steps, list_tags, need_history
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.formats.spellings import DEFAULT_NAME, with_name
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.checks import suggest_version
from pbio_spark.versioning.rows.placement import with_units
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget


def find_loss(columns: Candidates, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a plain type lacks the history or a unit of a version.

    Args:
        columns: the columns of the write among the known versions. `tagged_versions` are those that their metadata says
            they were read as. Of a version, the columns may have all fields (`has_fields`), exactly these
            (`has_names`), or most in common (`is_related`). `list_unstated` gives its units that they lack.
    """
    history = columns.known.history
    held = set(map(columns.known.locate, target.described))
    target_stays = target.mode in (WriteMode.APPEND, WriteMode.STORE)  # A store of formats only grows.
    removed = set() if target_stays else held
    # A version that the target keeps is not lost, even if these rows are not stored as it.
    tagged = [version for version in columns.tagged_versions.values() if not (target_stays and version in held)]
    replaced = [version for version in reversed(history.versions) if version in removed and columns.is_related(version)]
    # The read has noted which columns may differ between versions, and `need_history` looks for one of them. The
    # history also matters if the write removes a version that has one.
    needs_history = need_history(columns.schema) or not removed.isdisjoint(history.linked)
    # The doubt rather names a version that has exactly the columns' names.
    for version in sorted(dict.fromkeys((*tagged, *replaced)), key=columns.has_names, reverse=True):
        is_own_table = version not in removed and not columns.has_fields(version)
        lost = []
        if version in history.linked and (needs_history or not is_own_table):
            lost.append("the history")
        # `are_fixed` is true if the reader has named its version by a number, an ID or a type. Each run then gives a
        # table of its own the same units.
        has_steady_units = is_own_table and are_fixed(columns.schema)
        if not has_steady_units and (unstated := columns.list_unstated(version)):
            path, unit = min(unstated)
            lost.append(f"the unit {unit} of {'.'.join(path)!r}")
        if lost:
            label = history.label(version.stem)
            reason = f"the rows are written without {' and '.join(lost)} of {label}"
            return Doubt(DoubtKind.HISTORY_LOST, reason, _suggest_keeping(columns, version, target), versions=(label,))
    # Each column of a read notes that it had a history, which `had_steps` finds. To keep schemas small, only a few
    # columns carry that history itself, and the job may have dropped those.
    if had_steps(columns.schema) and not columns.tags and needs_history:
        reason = "the rows are written without the history that they were read with, which their columns do not hold"
        hint = Remedies(
            _suggest_own_type(columns.record, target),
            Remedy(
                "to keep the history, give a {formatStore} that has it, or a file of their version as {writeFormat}"
            ),
            by="; or, ",
        )
        return Doubt(DoubtKind.HISTORY_LOST, reason, hint)
    return None


def find_lost_unit(schema: pa.Schema, stored: Record, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a computed column has the name of one that was read with a unit, and nothing states a unit.

    Args:
        stored: the type as which the rows are written.
    """
    tagged = dict(list_tags(schema))
    if len(tagged) in (0, len(schema)):
        return None  # Either no column tells what was read, or none was computed.
    records = (stored, *(form.record for form in target.remaining if form.name == stored.name))
    stated = {path for record in records for path, _ in NO_UNITS.stated_by(record).wanted}
    # `with_units` gives the unit of a number to no text or time. So these fields are numbers, and a `weight` that the
    # job has turned into text raises no doubt.
    numbers = {
        path: Field(path[-1], FLOAT64, Notes(units=unit))
        for path, unit in find_read_units(schema).items()
        if path[:1] not in tagged and path not in stated
    }
    if not numbers:
        return None
    corrected = with_units(columns_to_record(schema, stored.name), numbers)
    for path, unit in NO_UNITS.stated_by(corrected).wanted:
        if path in numbers:
            column = ".".join(path)
            reason = f"the column {column!r} was read in {unit}, but is computed anew and written without a unit"
            hint = Remedies(
                Remedy(
                    "if its values are still in {}, give {writeFormat}={} and {nulls}=mask",
                    unit,
                    record_to_json(corrected),
                ),
                "give the column another name",
                by="; or ",
            )
            return Doubt(DoubtKind.COMPUTED_WITHOUT_UNIT, reason, hint, column)
    return None


def _suggest_keeping(columns: Candidates, version: Version, target: WriteTarget) -> str:
    """Say how the rows can keep the history of a version, or be declared a table of their own."""
    history = columns.known.history
    remedy = suggest_version(version, columns)
    read_versions = columns.tagged_stems
    filled = list(filter(columns.has_fields, read_versions))
    if len(read_versions) > 1 and filled:
        newest = history.label(max(filled, key=history.age_of))
        return Remedy(
            "the columns are of several versions, so read them as one, such as with {readerFormat}={}", newest
        )
    label = history.label(version.stem)
    if columns.has_names(version.stem):
        return Remedy(
            "if the values have the meanings of {}, give {}; otherwise read the rows as that version", label, remedy
        )
    if not target.described:
        # Under the source's name the rows would take its next number, such as `order@3`, which the source will use too.
        remedy = Remedy("{} and {formatName}={}_table", remedy, version.name)
    own_type = _suggest_own_type(with_units(columns.record, version.shape), target)
    return Remedies(own_type, Remedy("to link them to {}, give {}", label, remedy), by="; or, ")


def _suggest_own_type(record: Record, target: WriteTarget) -> str:
    """Spell the options that state the type of the rows, which settles the doubt."""
    name = record.name if target.remaining else DEFAULT_NAME
    own_type = record_to_json(with_name(record, name))
    return Remedy("if the rows are a table of their own, give {writeFormat}={} and {nulls}=mask", own_type)
