"""`TypeVersions`: the types that a channel has had, and whether events reach the subscribers of each."""

from __future__ import annotations

from functools import cached_property
from itertools import combinations

from morph import Rejection, TransformGraph
from morph.explain import FIELDS_SHOWN
from morph.namesakes import Kinship, find_kinships
from morph.transforms import Route
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.types import WHOLE, stored_format
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_graph
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.catalogue import Catalogue
from pbio_spark.reading.column_paths import converter_to_unfilled, is_below
from pbio_spark.reading.plan import ReadPlan
from pbio_spark.reading.planner import InputSummary, ReadPlanner
from pbio_spark.reading.request import ReadRequest


class TypeVersions:
    """The versions of a channel's type.

    An event belongs to the latest version of which it fills all fields. It must give the subscribers of every other
    version as much as an event of exactly that version does.

    Attributes:
        formats: of the versions, the oldest first.
    """

    def __init__(self, info: ChannelInfo, store: FormatStore) -> None:
        self.formats = [stored_format(format_id, store) for format_id in info.types]
        self._channel, self._store = info.name, store

    def __getstate__(self) -> dict[str, object]:
        return {name: value for name, value in vars(self).items() if name != "graph"}

    def version_of(self, form: Format) -> Format | None:
        """The version to which events of a format belong; None if they fill none."""
        if form in self.formats:
            return form
        return next((one for one in reversed(self.formats) if not isinstance(self.route(form, one), Rejection)), None)

    def route(self, form: Format, version: Format) -> Route | Rejection:
        """The transforms by which events of a format fill all fields of a version."""
        planner = ReadPlanner(ReadRequest.of_type(version, policy=WHOLE), self._catalogue(form, version))
        answer = planner.resolve(form)
        return answer if isinstance(answer, Rejection) else answer.hops

    def plan(self, form: Format, version: Format) -> ReadPlan:
        """How the subscribers of a version read events of a format; the converter may be a `Rejection`."""
        request = ReadRequest.of_type(version, on_reject="drop", on_unfilled="ignore")
        return ReadPlanner(request, self._catalogue(form, version)).plan(InputSummary([form], channel=version))

    def unfilled(self, form: Format, version: Format) -> frozenset[str] | Rejection:
        """The fields that are null for the subscribers of a version in all events of a format."""
        converter = self.plan(form, version).converters[form.id]
        return converter if isinstance(converter, Rejection) else converter_to_unfilled(converter)

    def check(self, form: Format, own: Format) -> None:
        """Raise PBIO_REJECTED unless events of a format, which belong to the version `own`, serve all the others."""
        for version in self.formats:
            if version != own and form != own and (reason := self._misfit(form, own, version)):
                raise PbioError(
                    "PBIO_REJECTED",
                    f"the events do not reach version {self.number(version)} of the type of the channel "
                    f"{self._channel!r}: {reason}",
                    format=f"{form.name} ({form.id.hex()})",
                    hint=f"give their format a transform to version {self.number(own)} ({own.id.hex()}): "
                    "pbio_spark.evolve(version, format, changes={})",
                )

    def _misfit(self, form: Format, own: Format, version: Format) -> str:
        unfilled, allowed = self.unfilled(form, version), self.unfilled(own, version)
        if isinstance(unfilled, Rejection):
            return "they differ too much, or in the type or unit of a field"
        lacking = [path for path in unfilled if isinstance(allowed, Rejection) or not is_below(path, allowed)]
        if lacking:
            return f"nothing fills {some(sorted(lacking))}"
        redefined = self.redefined.get(frozenset((own, version)))
        if redefined and not (self._passes(form, own, version) or self._passes(form, version, own)):
            return f"no transform says which meaning {some(redefined)} has in them"
        return ""

    def _passes(self, form: Format, through: Format, version: Format) -> bool:
        """Whether events of a format reach a version by way of another."""
        route = ReadPlanner(ReadRequest.of_type(version), self._catalogue(form, version)).resolve(form, version)
        passed = set() if isinstance(route, Rejection) else {hop.source for hop in route.hops}
        return any(one.id.hex() in passed for one in (form, through) if one.record == through.record)

    def number(self, version: Format) -> int:
        """The number of a version, from 1."""
        return self.formats.index(version) + 1

    @cached_property
    def graph(self) -> TransformGraph:
        """The versions, and the transforms between them."""
        return formats_to_graph(self.formats, self._store)

    @cached_property
    def redefined(self) -> dict[frozenset[Format], list[str]]:
        """For pairs of versions, the fields that have one name and two meanings, such as two units."""
        pairs = {frozenset(pair): self._redefined(*pair) for pair in combinations(self.formats, 2)}
        return {pair: paths for pair, paths in pairs.items() if paths}

    def _redefined(self, old: Format, new: Format) -> list[str]:
        route = self.route(new, old)
        kinships = {} if isinstance(route, Rejection) else find_kinships(self.graph, route)
        return [".".join(path) for path, kinship in kinships.items() if kinship is not Kinship.SAME]

    def _catalogue(self, form: Format, version: Format) -> Catalogue:
        return Catalogue([form, version], self._store)


def find_redefined(info: ChannelInfo, earlier: str, store: FormatStore) -> list[str]:
    """The fields that have another meaning in a channel's type than in its version with the ID `earlier`."""
    if earlier == info.format:
        return []
    versions = TypeVersions(info, store)
    return versions.redefined.get(frozenset((stored_format(earlier, store), versions.formats[-1])), [])


def some(paths: list[str]) -> str:
    """A few names, and how many more there are.

    >>> some(["a", "b"])
    'a, b'
    """
    more = f" and {len(paths) - FIELDS_SHOWN} more" if len(paths) > FIELDS_SHOWN else ""
    return f"{', '.join(paths[:FIELDS_SHOWN])}{more}"
