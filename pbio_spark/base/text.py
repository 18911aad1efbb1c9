"""Text for people: untrusted names made harmless, aligned columns, sizes."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from ecode.support.escaping import printable as printable
from pbio_spark.base.url_secrets import hide_url_secrets

LOGGERS = (
    "pbio_spark",
    *(f"pbio_spark.{name}" for name in ("source", "source.write", "columns", "channels", "kafka", "gateways")),
)
LONGEST = 700


def prepare_logs() -> None:
    """Give each record of this package's loggers a `code`, and short printable strings, whatever its handlers."""
    for name in LOGGERS:
        logging.getLogger(name).addFilter(_add_code)
        logging.getLogger(name).addFilter(_escape_arguments)
        logging.getLogger(name).addFilter(_hide_secrets)


def _add_code(record: logging.LogRecord) -> bool:
    """Unless `extra` gives the code, it is that of the error which the message quotes, or else None."""
    codes = (getattr(argument, "code", None) for argument in record.args or ())
    vars(record).setdefault("code", next((code for code in codes if isinstance(code, str)), None))
    return True


def _escape_arguments(record: logging.LogRecord) -> bool:
    if isinstance(record.args, tuple):
        record.args = tuple(_shorten(printable(value)) if isinstance(value, str) else value for value in record.args)
    return True


def _hide_secrets(record: logging.LogRecord) -> bool:
    """Warnings name their files, whose URLs may have secrets."""
    message = record.getMessage()
    if (shown := hide_url_secrets(message)) != message:
        record.msg, record.args = shown, ()
    return True


def _shorten(text: str) -> str:
    """The reason is at its start, and the remedy at its end."""
    return text if len(text) <= LONGEST else f"{text[: LONGEST - 203]} … {text[-200:]}"


def table(headers: tuple[str, ...], rows: Sequence[tuple[str, ...]], right: str = "") -> str:
    """Aligned columns; columns whose header is a word of `right` are aligned right.

    >>> print(table(("name", "records"), [("reading", "12"), ("alarm", "1204")], right="records"))
    name     records
    reading       12
    alarm       1204
    """
    rows = [tuple(map(printable, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(headers, *rows, strict=True)]
    return "\n".join(
        "  ".join(
            cell.rjust(width) if header in right.split() else cell.ljust(width)
            for header, cell, width in zip(headers, line, widths, strict=True)
        ).rstrip()
        for line in (headers, *rows)
    )


def size_text(size: int) -> str:
    """
    >>> size_text(999), size_text(25_300), size_text(4_000_000)
    ('999 B', '25.3 KB', '4.0 MB')
    """
    power = min((len(str(size)) - 1) // 3, 4)
    return f"{size / 1000**power:.1f} {'KMGT'[power - 1]}B" if power else f"{size} B"
