"""The versions of stored formats. A release reads all earlier versions, and refuses later ones (docs/upgrading.md).

>>> COMMIT.version_of({}), COMMIT.version_of({"version": 2})
(1, 2)
>>> SPACE.marked({"id": "5ac1e0"})
{'version': 2, 'id': '5ac1e0'}
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from pbio_spark.base.errors import LimitError, PbioError

UPGRADE = "upgrade pbio-spark to the release that wrote it, or a later one"


class LaterVersionError(LimitError):
    """Stored data is of a later release. It is not corrupt, so nothing may replace or repair it."""


@dataclass(frozen=True, slots=True)
class StoredFormat:
    """A kind of JSON object that outlives the program that wrote it.

    Attributes:
        version: the one that this release writes.
        code: of the errors about such an object.
        key: under which an object states its version; without it, the object is of version 1.
    """

    name: str
    version: int
    code: str
    key: str = "version"

    def marked(self, stored: Mapping[str, Any]) -> dict[str, Any]:
        """An object with the current version as its first key."""
        return {self.key: self.version, **stored}

    def version_of(self, stored: Mapping[str, Any]) -> int:
        """The version of an object. Raises `code`: as a `LaterVersionError` if this release is too old to read it."""
        found = stored.get(self.key, 1)
        if type(found) is not int or found < 1:
            reason = f"the {self.name} has the invalid format version {found!r:.40}"
            raise PbioError(self.code, reason, hint="restore it from a copy")
        if found > self.version:
            reason = f"the {self.name} has format version {found}, but this release reads only up to {self.version}"
            raise LaterVersionError(self.code, reason, hint=UPGRADE)
        return found


@contextmanager
def reading_offset(said: object, stored: StoredFormat, problem: str, hint: str) -> Iterator[None]:
    """For a block that converts the offset of a stream: raises PBIO_BAD_OFFSET if it has another form or version."""
    from msgspec import ValidationError

    # The versions of file streams are counted apart.
    if isinstance(said, Mapping) and (stored is FILE_OFFSET or "files" not in said):
        stored.version_of(said)
    try:
        yield
    except (ValidationError, ValueError, PbioError) as error:
        why = error.reason if isinstance(error, PbioError) else str(error)
        why = f"it has another form ({why})" if isinstance(error, ValidationError) else why
        raise PbioError(stored.code, f"the checkpoint's offset {str(said)[:200]} {problem}: {why}", hint=hint) from None


FIELD_NOTES = StoredFormat("block of notes", 4, "PBIO_BAD_OPT_INFO")
"""Version 1 is written without its key, which would change the ID of every format with notes. Version 2 has the
same content. It is written only for a format whose steps releases up to 1.1.0 would ignore: one with the type of an
ancestor and another meaning, or with a step that they cannot run. Version 3 is the same for release 1.2.0.
Version 4 is written only for the default of a decimal that has a fraction, or from 19 digits on is a number."""
UPGRADE_BLOCK = StoredFormat("block of an upgrade", 1, "PBIO_BAD_OPT_INFO")
"""Version 1 is written without its key."""
SIDECAR = StoredFormat("sidecar index", 3, "PBIO_BAD_INDEX")
"""Version 1 has no digest of itself and no samples of its file. Version 3 adds frames, and is only for compressed
files."""
SUMMARY = StoredFormat("summary of a folder", 1, "PBIO_BAD_INDEX")
"""It is MessagePack. One of a later version is ignored."""
CHECKSUMS = StoredFormat("checksums of a file", 1, "PBIO_CHECKSUM")
"""They are a comment at the end of a data file. Those of a later version are not compared."""
SPACE = StoredFormat("channel space", 2, "PBIO_BAD_LOG")
"""Version 2 has the same content, and is written only when the log has been cut."""
COMMIT = StoredFormat("commit", 10, "PBIO_BAD_LOG")
"""Version 1 lacks the digest of the previous commit; before version 3, derivations have no state. Only a commit
that creates a live channel is written as version 4, only one that evolves a channel as version 5, and only one that
begins a writable block or writes to it as version 6. Version 7 binds code to another version than its parent's type.
Version 8 cuts the log, version 9 adds a version that a channel has skipped, and version 10 has code that keeps
nulls."""
CHECKPOINT = StoredFormat("checkpoint of the log", 7, "PBIO_BAD_LOG", key="format")
"""Its key `version` is the number of a commit. Version 1 may state wrong limits for derivations of release 0.1.0.
Version 3 is written only if the type of a channel has evolved, version 4 only with a writable block, version 5
only after a cut, version 6 only with a skipped version of a channel, and version 7 only with code that keeps nulls."""
FOLD = StoredFormat("fold", 1, "PBIO_BAD_LOG")
"""Version 2 is taken by the guards of a log that was cut, which no release reads."""
BASE = StoredFormat("base of the log", 1, "PBIO_BAD_LOG")
GROUPS = StoredFormat("file of groups", 1, "PBIO_BAD_LOG")
STATES = StoredFormat("file of states", 1, "PBIO_BAD_LOG")
SUBSCRIBER = StoredFormat("subscriber", 1, "PBIO_BAD_LOG")
ABSENCE = StoredFormat("note of a missing subscriber", 1, "PBIO_BAD_LOG")
LIVE_ENTRY = StoredFormat("entry of a live process", 1, "PBIO_BAD_LOG")
FOOTER = StoredFormat("footer", 1, "PBIO_BAD_INDEX")
FILE_OFFSET = StoredFormat("offset of a file stream", 4, "PBIO_BAD_OFFSET")
"""Version 1 identifies a file by its last record read; version 2 lacks the IDs of packed files. Up to version 3, all
digests are of SHA-256."""
STORED_SCHEMA = StoredFormat("stored schema of a stream", 1, "PBIO_BAD_SCHEMA_LOCATION")
FORGOTTEN = StoredFormat("list of forgotten files", 1, "PBIO_BAD_SCHEMA_LOCATION")
CHANNEL_OFFSET = StoredFormat("offset of a channel stream", 2, "PBIO_BAD_OFFSET")
"""Version 2 is written only among the events that came before the stream's modulator."""
BP5_OFFSET = StoredFormat("offset of a BP5 stream", 1, "PBIO_BAD_OFFSET")
RELAY_PROGRESS = StoredFormat("progress of a Kafka relay", 1, "PBIO_BAD_OFFSET")
"""Version 1 is plain text, a position and the ID of a topic; any later one must be a JSON object."""
WRITE = StoredFormat("record of an unfinished write", 1, "PBIO_BAD_LOG")
RECEIPT = StoredFormat("receipt of a batch", 1, "PBIO_BAD_LOG")
REPLACED = StoredFormat("note of replaced files", 1, "PBIO_BAD_LOG")
ORIGIN = StoredFormat("origin of a copy", 1, "PBIO_BAD_INDEX")
"""It is a comment in a data file, which only writers read."""
FOLDER_TYPES = StoredFormat("note of the types of partitions", 1, "PBIO_BAD_PARTITIONS")
"""It is no JSON, but a part of the name of each data file in a `k=v` folder."""
