"""Decides what happens if the version that is chosen for some rows contradicts the tags of their columns.

A *tag* is the metadata by which a read notes the version of a column. `apply_rules` has made a first choice, a
*placement*, by the writer's options, the tags, and the names and units of the columns. A *conflict* is a column that
means something else in its tag than in that version, as `load` does if it is a fraction in `node@1` and a percentage in
`node@2`. A *doubt* is a warning that the option `strict` can make an error.

The first choice does not see all tags. A read of a *channel*, a stream of events, gives *plain* tags unless it names a
number or an ID. These are removed before that choice, so that a copy does not store the channel's history. They still
say what a column means, so this module compares the placement with every tag.

If the writer names a version, that stays, and a conflict adds at most a doubt. Otherwise the outcome of a conflict
depends on the target, and on how far the tag can be trusted. A *copy* is a folder whose files note their *origin*: the
version that their rows were read as.

    the rows come from                      the target is a copy    the target has a history
    a scan or Spark, as they were read      moved                   moved
    an Arrow table, which may be changed    moved                   stay, with a doubt
    Spark, read as `latest`                 error                   error

*Moved* rows are stored as the version of their tags, with the steps by which readers convert them. If that cannot be
done, the write fails with PBIO_TAG_CONFLICT. So rows of `node@2` become the second version of a copy of `node@1`. Rows
of `node@1` are refused by a copy of `node@2`, since a copy can only get later versions. In the later batches of a
stream, the error of the last row is only a doubt, and the rows stay.

A copy may have gained steps. It then counts as a copy until its own history has the versions of the tags. The table
does not apply to an overwrite of all files, which moves no rows.

The table holds for a *certain* conflict: the column itself has the tag, both histories have one record name, and a unit
or an analysis of the steps shows the change. With any other conflict the rows stay, usually with a doubt.

Tags can also remove a doubt. If a folder has both versions, `load` fits both by its name, and a plain tag says which.

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from dataclasses import replace

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.tags import Trust
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.copies import find_unknown_origin, join_origin
from pbio_spark.versioning.rows.disturbance import check_stored_variants
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.rules import apply_rules
from pbio_spark.versioning.rows.tag_checks import find_stored_conflict, find_stored_version, suggest_origin
from pbio_spark.versioning.rows.tags import NAME_ONE_VERSION, TagConflict


def place_named_rows(request: WriteRequest) -> Placement:
    """Place rows whose writer names a version or a step. That outranks the tags, so this adds at most a doubt.

    It adds one only for a certain conflict of *believed* tags, whose values are known or presumed to be as they were
    read. The rules themselves may refuse a label that contradicts a tag which is not plain.
    """
    if request.exact is not None and request.exact.needs_plain_tags:
        return apply_rules(request)  # The format in `writeFormat` was found only in the history of a plain tag.
    try:
        placement = apply_rules(request.drop_plain_tags())
    except PbioError as error:
        if error.code != "PBIO_UNKNOWN_FORMAT" or not request.has_plain_tags:
            raise
        return apply_rules(request)  # The history in the plain tags may have the version that is named.
    # A step says that the columns have a new meaning, whatever they were read as.
    if request.steps or placement.doubt or not request.tags.are_believed:
        return placement
    conflict = find_stored_conflict(request, placement)
    if conflict is None or not conflict.is_certain:
        return placement
    return replace(placement, doubt=conflict.to_doubt(NAME_ONE_VERSION))


def place_unnamed_rows(request: WriteRequest) -> Placement:
    """Place rows whose writer names neither a version nor a step. Raises PBIO_TAG_CONFLICT if none can hold them."""
    target = request.target
    is_tagged = bool(request.tags.formats)
    if is_tagged and target.origin is not None and (placement := _follow_origin(request, target.origin)):
        return placement
    placement = apply_rules(request.drop_plain_tags())
    # `remaining` has the formats that readers still meet after the write: none if it replaces all files.
    if is_tagged and any(map(carries_transforms, target.remaining)):
        return _heed_history(request, placement)
    if request.has_plain_tags and target.remaining and placement.doubt is None:
        return replace(placement, doubt=find_unknown_origin(request.tags, request.to_format(placement), target))
    return placement


def _follow_origin(request: WriteRequest, origin: CopyOrigin) -> Placement | None:
    """Place tagged rows beside stored ones that were copied from `origin`. Return None to leave it to the rules."""
    target = request.target
    tags = request.tags
    if request.name not in (None, origin.name):
        return None  # The origin is that of other records.
    has_steps = any(map(carries_transforms, target.remaining))
    conflict = tags.find_conflict_with(origin.columns, origin.history)
    has_tagged_formats = not request.has_plain_tags and all(form in target.described for form in tags.formats.values())
    if has_steps and has_tagged_formats:
        return None  # The folder's own history has the versions of the rows.
    if conflict is None and not has_steps:
        return None  # The rows are one more copy with the same meaning.
    if conflict is not None and not _is_binding(conflict, request):
        return _with_conflict(apply_rules(request.drop_plain_tags()), conflict, suggest_origin(conflict, origin))
    # This is None if the rows are no descendant of the origin, or if their columns were read as several versions.
    joined = join_origin(request, origin, conflict)
    if joined is None and conflict is not None:
        raise conflict.to_doubt(suggest_origin(conflict, origin)).to_error(target.path)
    # `nulls=pointer` can store nulls only in the columns' own type, which `widen` gives the placement.
    return joined.widen() if joined and request.nulls == "pointer" else joined


def _is_binding(conflict: TagConflict, request: WriteRequest) -> bool:
    """Return True if a conflict with an origin is certain, its tag is not outdated, and the stored rows remain.

    A tag may be outdated if Spark read the rows without fixing their version, as with `latest`. A restarted stream is
    then tagged with today's version, while its checkpoint may keep the rows in an earlier one.
    """
    return conflict.is_certain and conflict.trust is not Trust.MAY_BE_OUTDATED and bool(request.target.remaining)


def _heed_history(request: WriteRequest, placement: Placement) -> Placement:
    """Correct a placement in a folder with a history, so that readers take the rows in the meaning of their tags.

    That needs a certain conflict, and a believed tag: neither one that may be outdated, nor that of an Arrow table,
    whose values the job may have changed. Raises PBIO_TAG_CONFLICT if the rules, given all tags, still have a doubt or
    a conflict.
    """
    conflict = find_stored_conflict(request, placement)
    doubt = placement.doubt
    if doubt is not None and doubt.code == "PBIO_HISTORY_CHANGED":
        check_stored_variants(request.to_format(placement), request.target)
    if conflict is None:
        return replace(placement, doubt=None) if _is_settled_by_plain_tags(request, placement) else placement
    if not (request.has_plain_tags or conflict.is_certain):
        return placement  # The first choice has seen these tags, and has judged the columns that have none.

    hint = Remedies(
        Remedy("give {writeFormat}={} if the values are as they were read", request.tags.known.name(conflict.tag)),
        Remedy("read them with {readerFormat}={}", conflict.stored_as),
        by=", or ",
    )
    if not (conflict.trust.is_believed and conflict.is_certain):
        doubted = _with_conflict(placement, conflict, hint)
        # If the rules have seen all tags, their own doubt comes first.
        return replace(doubted, doubt=doubt) if doubt and not request.has_plain_tags else doubted

    # The rules run again with all tags. The records keep their own name, so that their history continues the folder's.
    tagged = apply_rules(replace(request, name=conflict.tag.name) if request.name is None else request)
    if tagged.doubt is not None or find_stored_conflict(request, tagged) is not None:
        raise conflict.to_doubt(hint).to_error(request.target.path)
    return tagged


def _is_settled_by_plain_tags(request: WriteRequest, placement: Placement) -> bool:
    """Return True if the rules have found two meanings for a column whose tag is of the history that is written.

    The caller has found no conflict, so that tag confirms the meaning in which the column is stored.
    """
    doubt = placement.doubt
    if not request.has_plain_tags or doubt is None or doubt.code != "PBIO_AMBIGUOUS_VERSION":
        return False
    outermost_column = doubt.column.partition(".")[0]
    is_tagged = (outermost_column,) in request.tags.formats
    return is_tagged and request.tags.is_related(*find_stored_version(request, placement))


def _with_conflict(placement: Placement, conflict: TagConflict, hint: str) -> Placement:
    """Return a placement with a conflict as its doubt.

    A certain conflict whose tag may be outdated is also set as `unless_restarted`. Spark's tasks raise that as an error
    in a batch job and in the first batch of a stream, where no restart can have outdated the tag.
    """
    doubt = conflict.to_doubt(hint)
    needs_restart = conflict.is_certain and conflict.trust is Trust.MAY_BE_OUTDATED
    return replace(placement, doubt=doubt, unless_restarted=doubt if needs_restart else None)
