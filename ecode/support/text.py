r"""Text that people save: programs, JSON, configurations. All of it is read here.

It is UTF-8 with or without a byte order mark, or UTF-16 or UTF-32 with one, and has any line ends.

>>> read_text(io.BytesIO("Küche\r\n".encode("utf-16")))
'Küche\n'
"""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from typing import BinaryIO, Final

LONGEST: Final = 64 << 20
"""The most characters of a line, and the most bytes of a text that is read as a whole."""

_MARKS: Final = (
    ((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE), "UTF-32"),
    ((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE), "UTF-16"),
)
_UNDECODED: Final = re.compile("[\udc80-\udcff]")
_SAVE: Final = "save the file in UTF-8"


class TextError(ValueError):
    """A text is in an unknown encoding, or beyond a limit."""

    def __init__(self, reason: str, hint: str = _SAVE) -> None:
        super().__init__(reason)
        self.hint = hint


def read_text(file: BinaryIO) -> str:
    """The rest of a file or a pipe. Raises TextError."""
    data = file.read(LONGEST + 1)
    if len(data) > LONGEST:
        raise TextError(f"the text has more than {LONGEST:,} bytes", "check that it is the right file")
    return "".join(read_lines(io.BytesIO(data)))


def read_lines(file: BinaryIO) -> Iterator[str]:
    """The lines of the rest of a file that can seek. Raises TextError."""
    head = file.read(4)
    file.seek(-len(head), io.SEEK_CUR)
    marked = next((name for marks, name in _MARKS if head.startswith(marks)), None)
    text = io.TextIOWrapper(file, marked or "utf-8-sig", "strict" if marked else "surrogateescape")
    try:
        for number, line in enumerate(iter(lambda: text.readline(LONGEST + 1), ""), 1):
            if len(line) > LONGEST:
                raise TextError(f"line {number} has more than {LONGEST:,} characters", "give one record in each line")
            if "\0" in line:
                raise TextError(f"line {number} holds a NUL: the file is binary, or UTF-16 without a byte order mark")
            if not line.isascii() and (found := _UNDECODED.search(line)):
                byte = ord(found[0]) - 0xDC00
                raise TextError(
                    f"line {number} is not UTF-8: it has the byte {byte:#x}, as Windows-1252 or Latin-1 may"
                )
            yield line
    except UnicodeError:
        raise TextError(f"the file begins with the byte order mark of {marked}, but is not {marked}") from None
    finally:
        if not text.closed:
            text.detach()  # the file is the caller's
