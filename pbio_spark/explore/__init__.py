"""Pictures for notebooks: the lineage of formats, how well they match, the history of fields, the flow of events.

    lineage_plot       versions, what changed in each, and the transforms between them
    score_map          the mismatch ratios of all pairs, as a heat map
    presence_timeline  the fields of the versions of a record type
    values_plot        the values of a field in each version, as stored and as read
    channel_flow       the events of a channel space, commit by commit

Each takes a path, and draws with matplotlib. They need `pip install matplotlib`.

`pbio.describe` and `pbio report` need no further library:

    inventory    files, a space or a store -> formats, records and bytes
    own_steps    the option `transforms` as steps of their history
    headers      the C headers of each version
    steps        what changed from one version to the next
    route_changes  the same through several transforms
    gaps         comparisons across versions without records
    tracks       where a field is in each version
    evidence     what names and values show of changes that nobody declared
    readings     who can read whom
    survey       all of that, and the places of fields
    description  the survey as tables
    html         the survey as HTML
    palette      its colours, which the pictures share
"""

from pbio_spark.explore.channel_flow import channel_flow
from pbio_spark.explore.lineage_plot import lineage_plot
from pbio_spark.explore.presence_timeline import presence_timeline
from pbio_spark.explore.score_map import score_map
from pbio_spark.explore.values_plot import values_plot

__all__ = ["lineage_plot", "score_map", "presence_timeline", "values_plot", "channel_flow"]
