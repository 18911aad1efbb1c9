"""Copies: a folder whose plain records came from a version keeps that meaning when later versions arrive.

Say that a daily job exports `node@1`, in which `load` is a fraction. The folder stores it as the plain type `record`,
and each file notes its `CopyOrigin`. Then the source evolves, and the job brings percentages, tagged `node@2`.
`join_origin` cuts the source's history at `node@1`, and gives it the folder's name. The new rows become `record@2`,
with the step to `record@1`, so every reader converts. If no such history serves the stored rows, the write is refused.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from itertools import product

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from morph.units import record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.storage.files import opened
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.write.candidates import Candidates
from pbio_spark.tables.write.doubts import find_disturbance
from pbio_spark.tables.write.placement import Placement
from pbio_spark.tables.write.target import WriteTarget
from pbio_spark.versioning.implied import link_aliases
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.origins import CopyOrigin, comment_to_origin
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.tags import ColumnTags, TagConflict
from pbio_spark.wire import ItemKind, Scanner

_NEWEST = 3
"""How many of the newest files are asked for the origin, beside the oldest. Each tagged write repeats all of it."""


def read_origin(files: Sequence[ListedFile]) -> CopyOrigin | None:
    """The origin that the files of a folder note. Raises PBIO_BAD_INDEX for one of a later release."""
    by_time = sorted(files, key=lambda file: file.modified, reverse=True)
    for path in dict.fromkeys(file.path for file in (*by_time[:_NEWEST], *by_time[-1:])):
        try:
            with suppress(FileNotFoundError), opened(path) as source:
                scanner = Scanner(source, path)
                first = next(scanner.items(), None)
                if first and first.kind is ItemKind.COMMENT and (origin := comment_to_origin(scanner.comment(first))):
                    return origin
        except LimitError as error:
            raise error.at(file=path) from None
        except PbioError:  # a damaged file says nothing, and its readers report it
            continue
    return None


def tags_to_origin(tags: ColumnTags, name: str, without: Collection[str] = ()) -> CopyOrigin | None:
    columns = {column: form for (column,), form in tags.formats.items() if column not in without}
    return CopyOrigin(name, columns, tags.known.formats) if columns else None


def join_origin(
    schema: pa.Schema, tags: ColumnTags, target: WriteTarget, machine: str, conflict: TagConflict | None
) -> Placement | None:
    """Tagged columns as a later version of the folder's plain records; None if they cannot be one.

    Args:
        conflict: the one that the steps must resolve. Without one, the folder must have a part of that history already.
    """
    origin = target.origin
    if origin is None or tags.version is None:
        return None
    known = KnownVersions(link_aliases((*origin.history, *origin.columns.values(), *tags.known.formats)))
    root = min(map(known.locate, origin.columns.values()), key=lambda version: len(version.ancestors))
    renamed = rename_history(known, origin.name, root)
    if not renamed.keys() >= {form.id for form in (*origin.columns.values(), *tags.formats.values())}:
        return None
    if conflict is None and not any(carries_transforms(form) and form in target.described for form in renamed.values()):
        return None
    columns = Candidates(schema, origin.name, KnownVersions((*target.described, *renamed.values())), renamed)
    version = columns.known.locate(renamed[tags.version.id])
    meanings = {column: renamed[form.id] for column, form in origin.columns.items()}
    if conflict and not columns.known.list_redefined(
        renamed[conflict.tag.id], meanings[conflict.path[0]], [conflict.path]
    ):
        return None  # under one name, the history no longer tells the two versions apart
    has_computed_doubt = columns.find_ambiguity([version, *map(columns.known.locate, meanings.values())])
    if has_computed_doubt or not (columns.list_paths(version) <= columns.paths and columns.has_types(version)):
        return None
    placement = columns.place_in([version])
    if placement is None or find_disturbance(placement.to_format("none", machine), target, meanings):
        return None
    return placement


def suggest_origin(conflict: TagConflict, origin: CopyOrigin) -> str:
    source = origin.columns[conflict.path[0]]
    name = KnownVersions((*origin.history, source)).name(source)
    return Remedies(
        Remedy("read the rows with {readerFormat}={}, which the folder holds", name),
        "write them to a new folder",
        by=", or ",
    )


def find_unknown_origin(tags: ColumnTags, form: Format, target: WriteTarget) -> Doubt | None:
    """A column has had two meanings, and neither a unit nor an origin says which one the stored rows have."""
    settled = target.origin.columns.keys() if target.origin else ()
    stored = (record_to_leaves(other.record) for other in target.stored if other.name == form.name)
    unstated = {path for leaves in stored for path in leaves if path[0] not in settled and not leaves[path].notes.units}
    for certainty, tag in product((Certainty.ESTABLISHED, Certainty.POSSIBLE), dict.fromkeys(tags.formats.values())):
        paths = sorted(path for path in unstated if tags.meanings.get(path[:1]) == tag)
        earlier = (
            other for other in tags.known.formats if tags.known.locate(other) in tags.known.locate(tag).ancestors
        )
        for other in earlier if paths else ():
            for path in tags.known.list_redefined(tag, other, paths, certainty)[:1]:
                column, versions = ".".join(path), (tags.known.label(other), tags.known.label(tag))
                reason = (
                    f"the column {column!r} has one meaning in {versions[0]} and another in {versions[1]}, and the "
                    "stored rows do not say which they have"
                )
                confirmed = KnownVersions((*target.described, form)).name(form)
                hint = Remedies(
                    Remedy("read as the version that they have, such as {readerFormat}={}", tags.known.name(other)),
                    Remedy("if that is {}, confirm it once with {writeFormat}={}", versions[1], confirmed),
                )
                is_established = certainty is Certainty.ESTABLISHED
                kind = (
                    DoubtKind.STORED_ROWS_OF_UNKNOWN_VERSION
                    if is_established
                    else DoubtKind.SUSPECTED_STORED_ROWS_OF_UNKNOWN_VERSION
                )
                return Doubt(kind, reason, hint, column, versions)
    return None
