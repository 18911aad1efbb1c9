"""Parsers whose LALR tables are built once, and then come from the private cache: building takes half a second."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from io import BytesIO
from typing import Any

import lark

from ecode.native import cache

_saved: dict[str, bytes] = {}
"""What `Lark.save` has written, by its key. It is a pickle, which only the private cache may hold."""


def make_parser(grammar: str, transformer: lark.Transformer[Any, Any], **options: Any) -> lark.Lark:
    """Return `Lark(grammar, parser="lalr", ...)` with a copy of the transformer."""
    identity = repr((grammar, type(transformer), options, lark.__version__))
    key = f"parser-{hashlib.sha256(identity.encode()).hexdigest()}"
    if key not in _saved:
        _saved[key] = cache.read(key) or _build(key, grammar, transformer, options)
    parser = lark.Lark.load(BytesIO(_saved[key]))
    # `load` takes no transformer. The one that was saved may have other settings.
    parser.options.transformer.__dict__ = dict(vars(transformer))
    return parser


def _build(key: str, grammar: str, transformer: lark.Transformer[Any, Any], options: dict[str, Any]) -> bytes:
    saved = BytesIO()
    lark.Lark(grammar, parser="lalr", transformer=transformer, **options).save(saved)
    with suppress(OSError):
        cache.write(key, saved.getvalue())
    return saved.getvalue()
