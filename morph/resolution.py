"""The answer to "which wanted type does a record of this format reach, and how": a `Resolution` or a `Rejection`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from typing import cast

from ecode.support.remedies import PackedHint, store_hint
from morph.comparison.differences import Comparison
from morph.deprecation import JsonMethods
from morph.errors import Problem
from morph.explain import Explanation, describe, describe_fields
from morph.field_map import StructMap
from morph.transforms import Key, Route


class Verdict(StrEnum):
    """Whether a candidate is within the thresholds, and has the wanted units."""

    ACCEPTED = "accepted"
    DIFF = "diff over the threshold"
    MISMATCH_RATIO = "Mr over the threshold"
    UNITS = "another unit"


@dataclass(frozen=True, slots=True)
class Candidate:
    """A pair that MaxMatch considered.

    Attributes:
        reached: the format that a record would have after `hops` transforms; 0 for the incoming one.
        wanted: the type that it would be delivered as.
    """

    reached: Key
    hops: int
    wanted: Key
    comparison: Comparison
    verdict: Verdict


@dataclass(frozen=True, slots=True)
class _Answer(JsonMethods):
    """The common part of both kinds of answers.

    Attributes:
        incoming: the format of the record.
        name: the name of its record type; empty if its description is missing.
        considered: the best candidates, the best one first.
        passed_over: the number of other candidates.
        problems: problems of the transforms on the considered routes.
        versions: the formats that it mentions, each with the version by which messages call it, such as `sensor@2`;
            empty unless the graph shows versions.
    """

    incoming: Key
    name: str
    considered: tuple[Candidate, ...]
    passed_over: int
    problems: tuple[Problem, ...]
    versions: tuple[tuple[Key, str], ...] = field(default=(), kw_only=True, compare=False)

    def with_versions(self, text: object) -> str:
        """A key, a transform or a problem as text, with versions in place of keys."""
        if not self.versions or (isinstance(text, Problem) and text.code == "MORPH_TRANSFORMS_DISAGREE"):
            return str(text)  # only keys tell formats of one version apart
        versions = dict(self.versions)
        return re.sub(r"\w+", lambda word: versions.get(word[0], word[0]), str(text))

    def explain(self) -> str:
        """A few lines: the winner or the reason, the candidates and why they lost, where fields come from and go."""
        return _explain(cast(Resolution | Rejection, self)).to_text()

    def _repr_html_(self) -> str:
        return _explain(cast(Resolution | Rejection, self)).to_html()


@dataclass(frozen=True, slots=True)
class Resolution(_Answer):
    """Records of the incoming format reach a wanted type.

    Attributes:
        route: the transforms that a record goes through, in order; empty if the record is already close enough.
        wanted: the key of the type.
        comparison: compares the format at the end of the route with the wanted type.
        fields: how that format fills the wanted type, the top structure first.
        unwritten: wanted fields that the transforms never write, although the last format has them.
    """

    route: Route
    wanted: Key
    comparison: Comparison
    fields: tuple[StructMap, ...]
    unwritten: tuple[str, ...]

    @property
    def reached(self) -> Key:
        """The format at the end of the route."""
        return self.route[-1].target if self.route else self.incoming


@dataclass(frozen=True, slots=True)
class Rejection(_Answer):
    """No wanted type is close enough to the types that records of the incoming format have or can reach.

    Attributes:
        reason: one sentence.
        hint: what would help; may be empty.
        _packed_hint: the parts of the hint, for `recall_hint`.
    """

    reason: str
    hint: str = ""
    _packed_hint: PackedHint = field(default="", kw_only=True, compare=False, repr=False)

    def __post_init__(self) -> None:
        if self.hint and type(self.hint) is not str:
            store_hint(self, self.hint)


def _explain(answer: Resolution | Rejection) -> Explanation:
    rows = [_row(answer, candidate) for candidate in answer.considered]
    problems = [f"problem: {answer.with_versions(problem)}" for problem in answer.problems]
    return Explanation(_headline(answer), rows, list(_remarks(answer)), problems)


def _headline(answer: Resolution | Rejection) -> str:
    who = dict(answer.versions).get(answer.incoming) or f"{answer.name} {answer.incoming}".strip()
    if isinstance(answer, Rejection):
        return f"{who} is rejected: {answer.reason}"
    way = (
        f" through {' -> '.join(t.target + ' (derived)' * t.is_derived for t in answer.route)}" if answer.route else ""
    )
    return f"{who} reaches {answer.with_versions(answer.wanted + way)}: {describe(answer.comparison)}"


def _row(answer: Resolution | Rejection, candidate: Candidate) -> tuple[str, ...]:
    comparison = candidate.comparison
    is_winner = isinstance(answer, Resolution) and (answer.reached, answer.wanted) == (
        candidate.reached,
        candidate.wanted,
    )
    return (
        "*" if is_winner else " ",
        answer.with_versions(candidate.wanted),
        answer.with_versions(candidate.reached),
        str(candidate.hops),
        f"{comparison.diff:g}",
        f"{comparison.mismatch_ratio:.2f}",
        candidate.verdict if candidate.verdict is not Verdict.ACCEPTED else "perfect" if comparison.is_perfect else "",
    )


def _remarks(answer: Resolution | Rejection) -> Iterator[str]:
    if answer.passed_over:
        yield f"and {answer.passed_over} more, none of them better"
    if isinstance(answer, Rejection):
        if answer.hint:
            yield f"hint: {answer.hint}"
    else:
        yield from describe_fields(answer.fields, answer.unwritten)
