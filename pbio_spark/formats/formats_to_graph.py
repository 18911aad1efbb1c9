"""`formats_to_graph`: formats and the transforms they carry as a graph for MaxMatch; the keys are hexadecimal IDs.

>>> from ecode.types import INT32, Field, record
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.formats.layout import record_to_format
>>> old = record_to_format(record("load", [Field("n", INT32)]))
>>> new = evolve(old, record_to_format(record("load", [Field("m", INT32)])), "{ old.n = new.m; }")
>>> graph = formats_to_graph([old, new])
>>> list(graph.routes(new.id.hex())) == [new.id.hex(), old.id.hex()]
True
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache

from morph import MorphError, Problem, Transform, TransformGraph
from morph.evolution.lineages import Relative, history_to_lineage
from morph.history import History
from morph.transforms import add_extension
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.format import Format
from pbio_spark.formats.history import base_id, prior_ids
from pbio_spark.formats.store import FormatStore


def carries_transforms(form: Format) -> bool:
    """Whether a format carries transforms, valid or not: the graph says what is wrong with them."""
    try:
        return bool(form.transforms)
    except PbioError:
        return True


def formats_to_graph(
    formats: Iterable[Format], store: FormatStore | None = None, missing: list[bytes] | None = None
) -> TransformGraph:
    """The graph of some formats and of the older formats that they lead to, if the store has them.

    Args:
        missing: receives the IDs of formats that the store lacks.

    Transforms that cannot be read are problems of the graph. Raises what the store raises, and MORPH_FORMAT_CONFLICT.
    """
    graph = TransformGraph()
    graph.shows_versions = True
    waiting = list(formats)
    met = {format_.id for format_ in waiting}
    for format_ in waiting:  # grows during the loop
        key = format_.id.hex()
        graph.add_format(key, format_.record)
        try:
            transforms = format_.transforms
        except PbioError as error:
            graph.report(Problem(error.code, error.reason, key))
            continue
        for transform in transforms:
            graph.add_transform(Transform(key, transform.prior.hex(), transform.ecode, upgrade=transform.upgrade))
        for prior_id in prior_ids(format_):
            if store is not None and prior_id not in met:
                met.add(prior_id)
                prior = store.get(prior_id)
                waiting += [prior] if prior is not None else []
                if prior is None and missing is not None:
                    missing.append(prior_id)
    for format_ in waiting:
        if (base := base_id(format_)) and graph.record(base.hex()) is not None:
            with suppress(MorphError):  # its fields still match by name
                add_extension(graph, format_.id.hex(), base.hex())
    return graph


@lru_cache(maxsize=16)
def formats_to_history(formats: tuple[Format, ...], own: tuple[Transform, ...] = ()) -> History:
    """The history that some formats store, with a reader's own transforms."""
    graph = formats_to_graph(formats)
    for transform in own:
        graph.add_transform(transform)
    return History(graph)


@lru_cache(maxsize=8)
def versions(formats: tuple[Format, ...]) -> tuple[Relative, ...]:
    """The record types of formats with their versions, as `pbio lineage` shows them."""
    return tuple(one for one in history_to_lineage(formats_to_history(formats)).types if one.name)
