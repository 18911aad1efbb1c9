"""Format stores: they keep bodies by ID, apart from the records."""

from __future__ import annotations

import os
import re
import uuid
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Protocol

from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_keywords, check_storage_options
from pbio_spark.formats.body.layouts import MAX_BODY
from pbio_spark.formats.format import Format, check_format
from pbio_spark.formats.history import oldest_first
from pbio_spark.storage.atomic import create_file, sync_folder
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.errors import definite, into_what_is_there, translated
from pbio_spark.storage.files import list_names, make_folder, move_file, open_file, open_remote
from pbio_spark.storage.locations import is_local, locate
from pbio_spark.storage.pool import at_once
from pbio_spark.storage.reconnect import Reconnecting
from pbio_spark.storage.settings import with_storage_options

FORMATS = "_formats"
"""The folder below a root that holds the bodies."""

FORMAT_NAME = re.compile(r"(?:[0-9a-f]{2}){8}|(?:[0-9a-f]{2}){10}|(?:[0-9a-f]{2}){12}")
"""The name of a body's file: the format's ID."""


class FormatFinder(Protocol):
    """Where formats are looked for by ID."""

    def find(self, format_ids: Iterable[bytes]) -> list[Format]:
        """The formats of some IDs, as far as they are found; it may wait for missing ones."""


class FormatStore(FormatFinder, Protocol):
    """Formats by ID. A store neither takes nor returns a body with a wrong computed (version 2) ID: PBIO_BAD_ID."""

    def get(self, format_id: bytes) -> Format | None:
        """The format of that ID, or None."""

    def put(self, format: Format) -> None:  # noqa: A002
        """Store a format and its `history`. Raises PBIO_FORMAT_CONFLICT for another body with a known ID."""

    def __iter__(self) -> Iterator[Format]:
        """All formats."""

    def __hash__(self) -> int:
        """A store hashes by identity, whatever it holds."""


def stored_format(format_id: str, formats: FormatStore) -> Format:
    """Return the format that a space stores under a hexadecimal ID. Raises PBIO_UNKNOWN_FORMAT."""
    found = formats.get(bytes.fromhex(format_id))
    if found is None:
        raise PbioError(
            "PBIO_UNKNOWN_FORMAT",
            "the space has lost the body of this format",
            format=format_id,
            hint="restore it from a copy",
        )
    return found


def missing_hint(store: FormatStore) -> str:
    """What to do about a format that a store lacks."""
    while (asked := getattr(store, "asked", None)) is not None:
        store = asked
    place = getattr(store, "root", None) or getattr(store, "place", None)
    where = "" if place is None else f", which is not in {place}"
    return f"see that its producer stores the format{where}"


class MemoryStore:
    """Formats in memory, for instance those that a file's own format items describe.

    >>> from ecode.types import INT32, Field, record
    >>> from pbio_spark.formats.layout import record_to_format
    >>> format = record_to_format(record("ping", [Field("n", INT32)]))
    >>> MemoryStore([format]).get(format.id) == format
    True
    """

    def __init__(self, formats: Iterable[Format] = ()) -> None:
        self._formats: dict[bytes, Format] = {}
        for format in formats:  # noqa: A001
            self.put(format)

    def get(self, format_id: bytes) -> Format | None:
        return self._formats.get(format_id)

    def find(self, format_ids: Iterable[bytes]) -> list[Format]:
        return [found for format_id in format_ids if (found := self.get(format_id)) is not None]

    def put(self, format: Format) -> None:  # noqa: A002
        check_format(format)
        for form in oldest_first(format):
            form.verify_id()
            if self._formats.setdefault(form.id, form).body != form.body:
                raise _conflict(form)

    def __iter__(self) -> Iterator[Format]:
        return iter(list(self._formats.values()))


class FolderStore(Reconnecting):
    """Formats in the folder `_formats` of a root on any fsspec file system, one file per format, named by its ID.

    A file appears whole or not at all, is on disk when `put` returns, and never changes. The store remembers formats
    that it has read, and looks again for those that were missing.
    """

    @check_keywords
    def __init__(
        self, root: str | os.PathLike[str], *, storage_options: Mapping[str, Any] | None = None, **fsspec_options: Any
    ) -> None:
        """Arguments for the file system of a URL come as `storage_options`, or as keywords."""
        root = with_storage_options(root, storage_options, fsspec_options)
        # A cached listing of a folder would hide what others have put there since.
        self._fs, path = locate(root, use_listings_cache=False)
        self.root = os.fsdecode(root)
        self._folder = f"{path.rstrip('/')}/{FORMATS}"
        self._is_local = is_local(self._fs)
        check_storage_options(fsspec_options, is_local=self._is_local)
        self._known = MemoryStore()

    def get(self, format_id: bytes) -> Format | None:
        if not isinstance(format_id, bytes):
            reason = f"the ID of a format is bytes, not {type(format_id).__name__}"
            raise PbioError("PBIO_BAD_ID", reason, hint="convert an ID from a message with bytes.fromhex")
        known = self._known.get(format_id)
        return known if known is not None else self._load(format_id)

    def find(self, format_ids: Iterable[bytes]) -> list[Format]:
        wanted = list(format_ids)
        formats = map(self.get, wanted) if self._is_local else at_once(self.get, wanted)
        return [form for form in formats if form is not None]

    def put(self, format: Format) -> None:  # noqa: A002
        check_format(format)
        for form in oldest_first(format):
            form.verify_id()
            # Not the remembered format: the file may have been removed since.
            stored = self._load(form.id)
            if stored is None:
                self._create(self._path(form.id), form.body)
                # Read it back: another writer may have been faster, and an ID that is not a hash may have two bodies.
                stored = self._load(form.id)
            if stored != form:
                raise _conflict(form)

    def __iter__(self) -> Iterator[Format]:
        with translated(self._folder, self._fs):
            names = list_names(self._fs, self._folder)
        for name in names:
            found = self.get(bytes.fromhex(name)) if FORMAT_NAME.fullmatch(name) else None
            if found is not None:
                yield found

    def _path(self, format_id: bytes) -> str:
        return f"{self._folder}/{format_id.hex()}"

    def _load(self, format_id: bytes) -> Format | None:
        if not FORMAT_NAME.fullmatch(format_id.hex()):
            return None  # the length is not that of an ID
        path = self._path(format_id)
        try:
            with translated(path, self._fs), self._open(path) as file:
                body = file.read(MAX_BODY + 1)
        except FileNotFoundError:
            return None
        known = self._known.get(format_id)
        if known is not None and known.body == body:
            return known
        try:
            loaded = Format.from_body(body, format_id)
            self._known.put(loaded)
        except PbioError as error:
            raise error.at(file=path) from None
        return self._known.get(format_id) or loaded  # another thread may have read it, too

    def _open(self, path: str) -> Any:
        return open_file(path, "PBIO_BAD_BODY") if self._is_local else open_remote(self._fs, path)

    def _create(self, path: str, body: bytes) -> None:
        # A format whose outcome is open can be put again, because `put` looks for it first.
        with into_what_is_there(self.root), translated(path, self._fs), definite():
            make_folder(self._fs, self._folder)
            if (bucket := bucket_of(self._fs)) is not None:  # an object appears whole
                bucket.write(path, body)
            elif not self._is_local:
                temporary = f"{self._folder}/.{uuid.uuid4().hex}.tmp"
                self._fs.pipe_file(temporary, body)
                move_file(self._fs, temporary, path)
            elif not create_file(self._fs, path, [body]):
                sync_folder(self._folder)  # the faster writer may not have done so yet


def _conflict(format: Format) -> PbioError:  # noqa: A002
    return PbioError(
        "PBIO_FORMAT_CONFLICT",
        "the store has another body with this ID",
        format=format.id.hex(),
        hint="one of the two bodies comes from a corrupt file or from another format server",
    )
