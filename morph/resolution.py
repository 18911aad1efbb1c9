"""The answer to "which wanted type does a record of this format reach, and how": a `Resolution` or a `Rejection`."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from enum import StrEnum
from typing import cast

from morph.comparison.differences import Comparison
from morph.deprecated import JsonMethods
from morph.errors import Problem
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
        from morph.explain import explain  # it imports this module

        return explain(cast(Resolution | Rejection, self))

    def _repr_html_(self) -> str:
        from morph.explain import explain_html

        return explain_html(cast(Resolution | Rejection, self))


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
    """

    reason: str
    hint: str = ""
