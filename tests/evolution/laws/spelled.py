"""Record types as JSON with one field `x` in each place, and rows for them."""

import os
import random
from itertools import product

import pyarrow as pa

import pbio_spark as pbio

STATES = {"type": "enumeration32", "symbols": {"IDLE": 0, "RUN": 4}}

MEMBER_PLACES = ("top", "structure", "pointer", "structures", "map of structures", "lists of structures")
"""Here `x` has a name, so that a version may lack it."""
PLACES = (*MEMBER_PLACES, "list", "map")


def to_field(kind, **notes):
    return {**({"type": kind} if isinstance(kind, str) else kind), **notes}


def type_with(place, kind, **others):
    """A record type with a field of some kind in a place; without a kind it lacks that field."""
    field = kind and to_field(kind)
    top = {"id": "int64", **others}
    part = {"n": "int64", **({"x": field} if field else {})}
    if place == "top":
        return {"r": top | part}
    if place == "list":
        if field["type"] == "binary":
            return {"r": top | {"at": {"type": "part[]", "logical": "item"}}, "part": {"item": field}}
        element, bracket, extents = field["type"].partition("[")
        return {"r": top | {"at": field | {"type": f"{element}[]{bracket}{extents}"}}}
    if place == "lists of structures":
        return {"r": top | {"at": {"type": "row[]", "logical": "item"}}, "row": {"item": "part[]"}, "part": part}
    if place.startswith("map"):
        entry = {"key": "string", "value": field if place == "map" else "part"}
        return {"r": top | {"at": {"type": "entry[]", "logical": "map"}}, "entry": entry, "part": part}
    return {"r": top | {"at": {"structure": "part", "pointer": "*part", "structures": "part[]"}[place]}, "part": part}


def row_with(place, value):
    """A row of `type_with`; None leaves the field out."""
    part = {"n": 2} if value is None else {"n": 2, "x": value}
    nested = {
        "list": [value],
        "map": [("k", value)],
        "structures": [part],
        "map of structures": [("k", part)],
        "lists of structures": [[part]],
    }
    return {"id": 1, **(part if place == "top" else {"at": nested.get(place, part)})}


def table_with(place, column):
    """A table of `row_with` for an Arrow array of one value, which need not be valid."""
    part = {"n": pa.array([2])} | ({} if column is None else {"x": column})
    if place == "top":
        return pa.table({"id": [1], **part})
    inner = column if place in ("list", "map") else pa.StructArray.from_arrays(list(part.values()), list(part))
    if place.startswith("map"):
        inner = pa.MapArray.from_arrays([0, 1], ["k"], inner)
    elif place in ("list", "structures"):
        inner = pa.ListArray.from_arrays([0, 1], inner)
    elif place == "lists of structures":
        inner = pa.ListArray.from_arrays([0, 1], pa.ListArray.from_arrays([0, 1], inner))
    return pa.table({"id": [1], "at": inner})


def draw(names, places, seed, count=None):
    """In the long form each name in each place; otherwise `count` names, or all, with the places in turn."""
    if os.environ.get("PBIO_LONG"):
        return list(product(names, places))
    drawn = random.Random(seed).sample(list(names), count or len(names))
    return [(name, places[number % len(places)]) for number, name in enumerate(drawn)]


def store(path, type_, rows, **options):
    with pbio.open_writer(path, type_, **options) as writer:
        writer.write(rows)
    return path


def outcome(job, *arguments, **options):
    """The result of a call, or the code of its error."""
    try:
        return job(*arguments, **options)
    except pbio.PbioError as error:
        return error.code


def receive(channel, type_=None, **options):
    with channel.subscribe(type_ and {type_: None}, start="earliest", **options) as subscription:
        return [event.values for event in subscription.events()]
