"""The doubt that a struct is not the one of its records, which the lengths in samples of a framed log can raise.

Say that a struct has 16 bytes and the checksum 2.

| lengths of the records | what that suggests |
| --- | --- |
| 18 | nothing: the struct ends before the checksum |
| 16, and the last member has 2 bytes | nothing: the struct declares the checksum |
| 24 and 30 | nothing: the struct declares the first members of every record |
| 17 | the last member is a byte of the checksum |
| 16, and the last member has 4 bytes | half of that member is the checksum |
| 18 and 24 | two versions, of which the longer one may have its members at other places |
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import APPENDED_HINT, SHORT_HINT, LengthCheck
from pbio_spark.engine.reading.walking.raw_frames import sample_lengths
from pbio_spark.engine.reading.walking.raw_lengths import exceeds_far
from pbio_spark.storage.compressed import Decompressed
from pbio_spark.storage.files import opened
from pbio_spark.storage.pool import at_once
from pbio_spark.tables.files.length_readings import doubt_reading, has_lengths
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import is_wanted

MIN_SAMPLE, MAX_SAMPLE, SAMPLED_SHARE = 4 << 10, 256 << 10, 128
"""A 128th of a part is sampled at each of its ends, within these bounds in bytes, and more if structs are large."""
MAX_TRIED = 4
"""Other readings of the lengths are tried on so many logs with odd samples, since that takes milliseconds."""

_OWN_STRUCTS = Remedy("give each version its own struct, with {cTag} or with patterns in {cHeader}")


class RecordLengths:
    """The lengths that a query has met for each struct. It reports one doubt for a struct at most."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._files: dict[LengthCheck, dict[int, str]] = {}
        """For each length, the first file that had it."""
        self._doubted: set[LengthCheck] = set()
        self._readings: set[Doubt] = set()

    def check(self, parts: Iterable[tuple[ListedFile, int]]) -> None:
        """Sample files, each from a place where a record starts, or from 0. Raises the doubt if the query is strict."""
        given = list(parts)
        parts = [(file, start) for file, start in given if self._list_checks(file)]
        is_remote = any("://" in file.path for file, _ in parts)
        samples = at_once(self._sample, parts) if is_remote else list(map(self._sample, parts))
        odd = [file for (file, start), found in zip(parts, samples, strict=True) if not start and _is_odd(found)]
        self._check_readings(odd, [file for file, start in given if not start and has_lengths(file)])
        for (file, _), sample in zip(parts, samples, strict=True):
            for check, length in sample:
                self._files.setdefault(check, {}).setdefault(length, file.path)
        for check, files in self._files.items():
            if check not in self._doubted and (found := _find_doubt(check, files)) is not None:
                doubt, path = found
                report_doubt(doubt, self._options.strict, place=path)
                self._doubted.add(check)

    def _check_readings(self, odd: Sequence[ListedFile], files: Sequence[ListedFile]) -> None:
        """Try other readings of the lengths on the largest logs with odd samples, and on the largest of each layout."""
        largest = {id(file.raw): file for file in sorted(files, key=lambda file: file.size)}
        tried = (*sorted(odd, key=lambda file: -file.size)[:MAX_TRIED], *largest.values())
        for file in {file.path: file for file in tried}.values():
            if (doubt := doubt_reading(file)) is not None:
                report_doubt(doubt, self._options.strict, place=file.path, reported=self._readings)

    def _list_checks(self, file: ListedFile) -> dict[int, LengthCheck]:
        """The checks of the structs that the query reads, by the numbers of these."""
        if file.raw is None:
            return {}
        pairs = enumerate(zip(file.raw.length_checks, file.raw.formats, strict=False))
        return {number: check for number, (check, form) in pairs if check and is_wanted(form, self._options)}

    def _sample(self, part: tuple[ListedFile, int]) -> list[tuple[LengthCheck, int]]:
        """The lengths at both ends of a part; in a compressed file, at its start. Errors are left to its task."""
        file, start = part
        assert file.raw is not None
        checks = self._list_checks(file)
        share = min((file.size - start) // SAMPLED_SHARE, MAX_SAMPLE)
        size = max(share, MIN_SAMPLE, *(4 * check.size for check in checks.values()))
        with suppress(PbioError, OSError), opened(file.path) as source:
            end = None if isinstance(source, Decompressed) else file.size
            found = sample_lengths(source, file.raw.of_file(source, file.path), start, end, size)
            return [(checks[number], length) for number, length in found if number in checks]
        return []


def _is_odd(sample: Sequence[tuple[LengthCheck, int]]) -> bool:
    """Whether a sample has no record, or only some that far exceed their structs."""
    return all(exceeds_far(length, check.size) for check, length in sample)


def _find_doubt(check: LengthCheck, files: dict[int, str]) -> tuple[Doubt, str] | None:
    """The doubt about a struct whose records have some lengths, and a file that shows its cause."""
    lengths = sorted(files)
    for length in lengths:
        payload_end = length - check.trailer
        ends_inside = payload_end < check.members_end < length - check.after_checksum
        # A declared checksum begins where the payload ends, so no number lies across that place.
        lies_across = check.members_end - check.last_size < payload_end < check.members_end <= length
        if ends_inside or lies_across:
            reason = (
                f"{check.name} ends inside the checksum or trailer of records of {length} bytes, so "
                f"{check.last_member} is read from that"
            )
            hint = Remedies(SHORT_HINT, _OWN_STRUCTS, by="; or ")
            if lies_across:
                hint = Remedies(f"check the type of {check.last_member}, which may be too wide", hint, by="; or, ")
            return Doubt(DoubtKind.STRUCT_ENDS_IN_TRAILER, reason, hint), files[length]
    filled = [length for length in lengths[:-1] if {length, length - check.trailer} & {check.size, check.members_end}]
    if not filled:
        return None
    reason = (
        f"{check.name} exactly fills records of {filled[0]} bytes, but others have {lengths[-1]}: they may be of "
        "another version, whose members lie elsewhere"
    )
    return Doubt(DoubtKind.LONGER_RECORDS, reason, Remedies(APPENDED_HINT, _OWN_STRUCTS, by="; or ")), files[
        lengths[-1]
    ]
