"""The format of a file that a user names: `FILE`, `FILE#NAME` or `FILE#ID`."""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence

from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.format import Format
from pbio_spark.formats.history import without_history


def split_choice(text: str, is_there: Callable[[str], bool]) -> tuple[str, str]:
    """The path of a file, and the name of one of its formats; the path itself may contain `#`.

    >>> split_choice("a#b.ffs#reading", {"a#b.ffs"}.__contains__), split_choice("a#b.ffs", {"a#b.ffs"}.__contains__)
    (('a#b.ffs', 'reading'), ('a#b.ffs', ''))
    """
    if is_there(text):
        return text, ""
    path, sign, which = text.rpartition("#")
    return (path, which) if sign else (text, "")


def unknown_choice(which: str, names: Sequence[str], path: str) -> PbioError:
    """The error for a name that fits no format of a file."""
    reason = f"unknown format {which!r}" if names else "the file holds no format"
    hint = did_you_mean(which, names) or (f"there are: {', '.join(names)}" if names else None)
    return PbioError("PBIO_UNKNOWN_FORMAT", reason, file=path, hint=hint)


def only_choice(chosen: Sequence[Format], what: str, path: str) -> Format:
    """The only format that a name fits; `what` is the word for several. Raises PBIO_SEVERAL_FORMATS."""
    if len(chosen) > 1:
        hint = "name one after the path: " + " ".join(f"#{f.id.hex()}" for f in chosen)
        raise PbioError("PBIO_SEVERAL_FORMATS", f"the name fits {len(chosen)} {what}", file=path, hint=hint)
    return chosen[0]


def chosen_format(formats: Sequence[Format], with_records: Container[bytes], which: str, path: str) -> Format:
    """The one format of a name, an ID or the beginning of an ID; one that is only a history, if no other fits.

    Raises PBIO_SEVERAL_FORMATS, PBIO_UNKNOWN_FORMAT.
    """
    chosen = [f for f in formats if not which or f.name == which or f.id.hex().startswith(which.lower())]
    if not chosen:
        raise unknown_choice(which, sorted({f.name for f in formats}), path)
    own = without_history(formats, with_records)
    return only_choice([form for form in chosen if form in own] or chosen, "formats", path)
