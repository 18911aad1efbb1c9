"""Decides which version a writer means by a label such as `trip@2`, in the option `writeFormat` or `format=`.

A writer has several sources of formats, which may count differently: its target, and the history that the rows have
brought from their own read, in the metadata of their columns. So it asks them in order, and takes the first in which
that number is *fixed*, which means that a chain of declared conversions leads from the first version to it. A folder
asks:

1. its own formats and the format store;
2. these, with what the rows bring.

For `latest` and `oldest`, the first of the two decides that has any format of the records' name.

A *channel*, a named stream of events, shares one store with the other channels of its *space*, and asks:

1. that store;
2. the history of the channel's own type;
3. that history, with what the rows bring;
4. what the rows bring alone.

Here the folder is empty, so the history of the rows decides:

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"trip": {"km": "float64"}}, {"trip": {"m": "float64"}}, changes={"km": "m / 1000"})
>>> find_in_folder("trip@2", "trip", KnownVersions(), KnownVersions.of_format(second), ()) == second
True

If no source fixes the number, the label means what it would mean to a reader of the target.
"""

from __future__ import annotations

from collections.abc import Sequence

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.lookup import find_among, find_format
from pbio_spark.versioning.names.numbers import find_fixed


def find_in_folder(
    label: str, name: str, lasting: KnownVersions, with_brought: KnownVersions, stored: Sequence[Format]
) -> Format:
    """Return the format that `name@N`, `latest` or `oldest` means in a write to a folder.

    Args:
        name: the name of the records that are written.
        lasting: the versions that later jobs know too: those of the folder and of the format store.
        with_brought: the same, and the versions that the rows bring.
        stored: the formats that have records in the folder.

    Raises PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS, PBIO_NO_SCHEMA, PBIO_UNSTABLE_NUMBER.
    """
    for known in (lasting, with_brought):
        namesakes = [form for form in known.formats if form.name == name]
        if is_end(label) and namesakes:
            with_records = [form for form in stored if form.name == name]
            return find_among(label, known.formats, with_records or namesakes)
        if (version := find_fixed(label, known.history)) is not None:
            return known.formats_of(version)[-1]
    if not (with_brought.formats or is_end(label)):
        hint = Remedies(
            Remedy("give a file of {} or its format as {writeFormat}", label),
            Remedy("a {formatStore} that has it"),
            by=", or ",
        )
        raise PbioError("PBIO_UNKNOWN_FORMAT", f"neither the target nor the rows describe {label}", hint=hint)
    # For `latest` and `oldest` no format has the name by now, so the lookup gets none, and raises PBIO_NO_SCHEMA.
    return find_among(label, [form for form in lasting.formats if form.name == name or not is_end(label)])


def find_in_space(label: str, types: Sequence[Format], store: FormatStore, carried: Sequence[Format]) -> Format:
    """Return the format, with its history, that a label or an ID means in a write to some channels.

    The space may have unrelated types of one name, or lack a version, which is why the other sources are asked too.

    Args:
        types: the types of the channels, each with its history.
        store: the formats of their space.
        carried: the formats that the rows bring.

    Raises what `find_format` raises.
    """
    if "@" in label:
        for known in map(KnownVersions, ([*store], types, [*types, *carried], carried)):
            if find_fixed(label, known.history) is not None:
                return known.with_stored_ancestors(find_among(label, known.formats))
    # No source fixes the number, so it means what it does to readers of the space. What the rows bring would shift
    # that, and so counts here only if an ID names it.
    is_carried_id = any(form.id.hex() == label for form in carried)
    catalogue = Catalogue(carried if is_carried_id else (), store)
    return catalogue.all_versions().with_stored_ancestors(find_format(label, catalogue, types))
