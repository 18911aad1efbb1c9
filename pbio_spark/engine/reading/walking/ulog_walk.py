"""The compiled walk over the messages of a ULog file. One kernel serves all logs, with a table of subscriptions.

A log has neither sync bytes nor checksums. A message is *sure* if it is data of the size of its subscription,
or a declaration or a subscription in plain text. Any other must lead to a valid message, and cover no data. After
corruption, reading resumes at a sure message that another one follows.
"""

from __future__ import annotations

from functools import cache

from ecode.native import Kernel, compile_kernel, loads
from pbio_spark.engine.reading.walking.chunks import JUNK, UNASKED
from pbio_spark.engine.reading.walking.raw_frames import FrameStop
from pbio_spark.formats.ulog import FRAME, INSTANCE, PAYLOAD

DATA, FORMAT, SUBSCRIPTION, _INFO, _FLAGS = b"DFAIB"
REACH = 1 << 18
"""How far beyond the start of a message the walk may look."""
ANY_SIZE = -1
"""Of a topic whose declaration is wrong."""

_PADDING, _PIECE = 8, 1 << 16
_KNOWN = sum(1 << letter - ord("A") for letter in b"ACDFILMOPQRS")
_TABLE = (
    *("position", "is_lost", "count", "declared", "data", "length", "stop", "subscriptions", "info"),
    *("positions", "ends", "formats"),
)
"""`subscriptions` has three int32 for each tag: the size of a message, the number of its format, and the instance."""

_SOURCE = f"""
@within
def load_word(at):
    return load_uint8(at) + 256 * load_uint8(at + 1)


@within
def measure(at, last, subscriptions):
    # The size of a message, which may end after `last`; 0 if it is not valid.
    if at + {FRAME} > last:
        return {FRAME}
    size = {FRAME} + load_word(at)
    letter = load_uint8(at + 2)
    if letter == {DATA} and size >= {PAYLOAD} and at + {PAYLOAD} <= last:
        least = load_int32(subscriptions + 12 * load_word(at + {FRAME}))
        return size if least == {ANY_SIZE} or 0 < least <= size < least + {_PADDING} else 0
    if letter == {_INFO} and at + {FRAME} < last and size <= {FRAME} + load_uint8(at + {FRAME}):
        return 0
    if (letter == {DATA} or letter == {SUBSCRIPTION} or letter == {_INFO}) and size < {PAYLOAD}:
        return 0
    return size if {ord("A")} <= letter <= {ord("Z")} else 0


@within
def is_text(at, end):
    letter = load_uint8(at + 2)
    start = at + ({FRAME} if letter == {FORMAT} else {PAYLOAD + 1})
    if (letter != {FORMAT} and letter != {SUBSCRIPTION}) or start >= end:
        return False
    for place in range(start, end):
        if load_uint8(place) < {ord(" ")}:
            return False
    return True


@inline
def search(start, stop, last, subscriptions, takes_text):
    # The first sure message that one of a known kind follows; `stop` if none begins before it.
    for at in range(start, min(stop, last - {FRAME})):
        is_data = load_uint8(at + 2) == {DATA}
        end = at + measure(at, last, subscriptions) if is_data or takes_text != 0 else at
        if end == at or end > last:
            continue
        if load_int32(subscriptions + 12 * load_word(at + {FRAME})) > 0 if is_data else is_text(at, end):
            letter = load_uint8(end + 2) - {ord("A")} if end + {FRAME} <= last else 0
            if 0 <= letter < 26 and ({_KNOWN} >> letter) & 1 != 0:
                return at
    return stop


def kernel(most, table):
{loads(_TABLE)}
    why = {FrameStop.END:d}
    last = data + length
    declared = 0
    while count < most and position < stop:
        at = data + position
        letter = load_uint8(at + 2) if at + {FRAME} <= last else 0
        end = at + (measure(at, last, subscriptions) if is_lost == 0 else 0)
        is_declaration = at < end <= last and is_text(at, end)
        if declared > 0 and not is_declaration:
            break
        is_sound = end > at
        if is_sound and not is_declaration:
            is_followed = measure(end, last, subscriptions) > 0
            if letter != {DATA} or not is_followed:
                is_sound = (is_followed or letter == {DATA}) and search(at + 1, end, last, subscriptions, 0) == end
        number = {UNASKED}
        if not is_sound:
            number = {JUNK}
            end = search(at + 1 - is_lost, min(at + {_PIECE}, last), last, subscriptions, 1)
            is_lost = 1 if end == at + {_PIECE} else 0
        elif end > last:
            why = {FrameStop.TORN:d}
            break
        elif letter == {DATA}:
            subscription = subscriptions + 12 * load_word(at + {FRAME})
            number = load_int32(subscription + 4)
            store_uint8(at + {INSTANCE}, load_int32(subscription + 8))
        elif letter == {_INFO}:
            number = info
        elif letter == {FORMAT} or letter == {SUBSCRIPTION}:
            declared += 1
        if end > at and not (is_sound and letter == {_FLAGS}):  # an append rewrites the flags
            store_int64(positions + 8 * count, position)
            store_int64(ends + 8 * count, end)
            store_int32(formats + 4 * count, number)
            count += 1
        position = end - data
    store_int64(table, position)
    store_int64(table + 8, is_lost)
    store_int64(table + 16, count)
    store_int64(table + 24, declared)
    return why
"""


@cache
def ulog_kernel() -> Kernel:
    """It pauses after declarations and subscriptions, which are then its last `declared` entries."""
    return compile_kernel(_SOURCE)
