"""What earlier releases offered and this package no longer uses. It keeps working, with a `DeprecationWarning`."""

from __future__ import annotations

from typing import Any, cast

from morph.deprecation import json_to_value, warn
from morph.errors import MorphError
from morph.policy import FFS, PAPER, Policy
from morph.resolution import Rejection, Resolution


def policy_named(name: str) -> Policy:
    """The policy `paper` or `ffs`. Raises MORPH_BAD_POLICY."""
    warn("policy_named", "morph.PAPER or morph.FFS")
    policies = {"paper": PAPER, "ffs": FFS}
    if name not in policies:
        raise MorphError("MORPH_BAD_POLICY", f"unknown policy {name!r}", hint=f"use {' or '.join(policies)}")
    return policies[name]


def answer_from_json(data: Any) -> Resolution | Rejection:
    """Either answer, from the result of its `to_json`. Raises MORPH_BAD_JSON."""
    warn("answer_from_json", "pickle")
    kind = Rejection if isinstance(data, dict) and "reason" in data else Resolution
    return cast(Resolution | Rejection, json_to_value(kind, data, "$"))
