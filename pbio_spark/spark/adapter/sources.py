"""The Java sources of the adapter, and their hash, by which Python recognises a jar of another release."""

from __future__ import annotations

import hashlib
from functools import cache
from importlib.resources import files


def read_sources() -> dict[str, str]:
    """The text of each class, by its name."""
    entries = sorted(files(__package__).joinpath("java").iterdir(), key=lambda entry: entry.name)
    return {entry.name[:-5]: entry.read_text("utf-8") for entry in entries if entry.name.endswith(".java")}


@cache
def source_hash() -> str:
    return hashlib.sha256("".join(read_sources().values()).encode()).hexdigest()[:16]
