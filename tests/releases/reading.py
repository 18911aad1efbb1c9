"""Reading what a release has stored."""

import json

from pyspark.sql.types import LongType, StructType

import pbio_spark as pbio

COLUMNS = StructType().add("n", LongType()).add("day", LongType())


def numbers(path, channel, **options):
    subscription = pbio.ChannelSpace.open(str(path)).channel(channel).subscribe(start="earliest", **options)
    return [event.values["n"] for event in subscription.events()]


def offset(root, batch, stream="folder"):
    return json.loads((root / f"checkpoints/{stream}/offsets/{batch}").read_text().splitlines()[-1])
