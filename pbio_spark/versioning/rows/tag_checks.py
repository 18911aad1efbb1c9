"""Warns when a write has believed the tags of its columns, although these may no longer be true.

A *tag* is the metadata by which a read notes the version of a column. It *conflicts* with a version in which the column
has another meaning. A *step* is a program that converts a version to an older one. The version of the write is decided
already, so this module only finds *doubts*: warnings that the option `strict` can make errors.

The main rule is that of `doubt_conversion`. Readers will convert the new rows if their tags conflict with the stored
rows of the same history. That is wrong if the job has converted the values itself and kept the metadata. So it is a
doubt, with two exceptions:

- The values are known to be untouched.
- The target has rows in the meaning of the tags already. This does not count if the target is a *copy*, whose files
  note that they were read as another version. Nor does it count for a stream of events that was read as `latest`.

For example, `load` is a fraction in `node@1` and a percentage in `node@2`. An Arrow table, whose values a job may have
changed, is tagged as `node@2`. That is a doubt in a folder of fractions, and none in a folder that has both:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100"})
>>> columns = with_tags(pa.schema({"load": pa.float64()}), {"load": percent})
>>> def append_to(*stored):
...     folder = WriteTarget(WriteMode.APPEND, described=(fraction, percent), stored=stored)
...     return doubt_conversion(WriteRequest(columns, folder, check_encodable=lambda form, schema: None), percent)
>>> append_to(fraction).code, append_to(fraction, percent)
('PBIO_TAG_CONFLICT', None)

There are two more doubts:

- `doubt_suspected_conflict`: the rows are stored in another version than their tag, and the step between the two
  changes the column in a way that is only suspected, such as `x - 2e-12`, which is nearly a copy.
- `find_lost_correction`: the reader has replaced a faulty step by the option `transforms`, but the rows would store the
  faulty one with their history.

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import were_corrected
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.checks import suggest_version
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.tags import LOST_CORRECTION, NAME_ONE_VERSION, TagConflict


def find_stored_version(request: WriteRequest, placement: Placement) -> tuple[Format, tuple[Format, ...]]:
    """Return a format of the version as which readers will take the rows, and all formats that these readers know."""
    form = request.to_format(placement)
    known = request.target.remaining_versions.adding(form)
    # Readers take a format without steps for the version whose fields match it best.
    joined = known.formats_of(known.find_joined(form.id.hex()))[0]
    # Only its steps tie a format to its version, so one that carries them is preferred.
    carriers = known.find_carriers(joined)
    return carriers[0] if carriers else joined, known.formats


def find_stored_conflict(request: WriteRequest, placement: Placement) -> TagConflict | None:
    """Return a column whose tag conflicts with the version as which readers will take the rows."""
    if not request.tags.formats:
        return None
    return request.tags.find_conflict(*find_stored_version(request, placement))


def doubt_suspected_conflict(request: WriteRequest, placement: Placement) -> Doubt | None:
    """Return the doubt about a conflict that is not established. The choice of the version has heeded the others."""
    tags = request.tags
    if request.steps or (request.is_named and not tags.are_believed):
        return None  # The writer has said what the columns mean now.
    conflict = find_stored_conflict(request, placement)
    if conflict is None or conflict.change is Certainty.ESTABLISHED or conflict.path[:1] not in tags.formats:
        return None
    return conflict.to_doubt(NAME_ONE_VERSION)


def doubt_conversion(request: WriteRequest, form: Format) -> Doubt | None:
    """Return the doubt if readers will convert rows of `form`, and nothing but their tags says that they should.

    There is none if the values are known to be untouched, as when the lazy result of `scan` is written directly.
    """
    tags = request.tags
    target = request.target
    if not (tags.formats and target.remaining) or tags.are_untouched:
        return None
    known = target.described_versions.adding(form)
    family = known.history.find_family([known.locate(form)])
    relatives = [stored for stored in target.stored if known.find_joined(stored.id.hex()) in family]
    # The origin is the version from which the stored rows were copied, if their files note one.
    if (
        relatives
        and target.origin is not None
        and (doubt := _doubt_by_origin(request, target.origin, relatives, known))
    ):
        return doubt

    conflicts = {stored: tags.find_conflict(stored, known.formats) for stored in relatives}
    # A job whose read named no number or ID of a channel gets "plain" tags. Its version may have changed since its last
    # run, so rows that agree with these tags excuse nothing.
    if not (request.has_plain_tags or all(conflicts.values())):
        return None  # The job has read a version of which the folder holds rows.
    for stored, conflict in conflicts.items():
        if conflict is not None and conflict.path[:1] in tags.formats:
            as_read = suggest_version(known.locate(form), request.compare_untagged(form.name, known))
            return conflict.doubt_conversion(Remedy("give {}", as_read), Remedy("{writeFormat}={}", stored.id.hex()))
    return None


def _doubt_by_origin(
    request: WriteRequest, origin: CopyOrigin, relatives: list[Format], known: KnownVersions
) -> Doubt | None:
    """Return the doubt about a conversion if the tags conflict with the version that the stored rows are a copy of."""
    conflict = request.tags.find_conflict_with(origin.columns, origin.history)
    if conflict is None or not conflict.is_certain:
        return None
    oldest = min(relatives, key=lambda stored: len(known.locate(stored).ancestors))
    return conflict.doubt_conversion(suggest_origin(conflict, origin), Remedy("{writeFormat}={}", oldest.id.hex()))


def suggest_origin(conflict: TagConflict, origin: CopyOrigin) -> str:
    """Spell the option that reads the rows as the version that the stored ones are a copy of."""
    source = origin.columns[conflict.path[0]]
    name = KnownVersions((*origin.history, source)).name(source)
    return Remedies(
        Remedy("read the rows with {readerFormat}={}, which the folder holds", name),
        "write them to a new folder",
        by=", or ",
    )


def find_lost_correction(request: WriteRequest, placement: Placement) -> Doubt | None:
    """Return the doubt if the reader has replaced a step, and the rows bring a step that the target lacks.

    There is none if the writer has given an exact format, since that brings its own steps.
    """
    if not were_corrected(request.schema) or placement.exact is not None:
        return None
    if not request.to_format(placement).history:
        return None
    with_steps = filter(carries_transforms, request.tags.known.formats)
    return None if all(form in request.target.remaining for form in with_steps) else LOST_CORRECTION
