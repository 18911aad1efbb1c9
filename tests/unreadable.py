"""Lets a test store what only other writers do: text that is not UTF-8, and numbers that an enumeration lacks."""

from unittest import mock

from pbio_spark.engine.columns.encode import unreadable


def as_other_writers():
    """Return a context, or a decorator, in which the writers of this process accept such values."""
    return mock.patch.object(unreadable, "_check_values", return_value=None)
