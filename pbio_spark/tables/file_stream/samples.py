"""Short digests of a few single records of a file, which show what another file shares with it when it is gone.

A place is the number of a record, counted from 1. The first record has a longer digest of its own, the head.

>>> list_kept(500)
(2, 4, 8, 16, 32, 64, 128, 256, 498, 499)
>>> kept_to_samples(samples_to_text({2: "beef", 8: "f00d"}, list_kept(9)), 9)
{2: 'beef', 8: 'f00d'}
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import TypeAlias

import xxhash

Samples: TypeAlias = Mapping[int, str]
"""By its place, the digest of a record."""

EARLY = (2, 4, 16, 64, 256)
"""The places that are compared where reading a whole file would take too long."""
POWERS = tuple(2 << exponent for exponent in range(12))
"""The places that tell a log from another one with the same first records."""
WIDTH = 4
"""The digits of a sample."""
_UNKNOWN = "0" * WIDTH


def sample_of(record: memoryview) -> str:
    return f"{xxhash.xxh3_64_intdigest(record) % 0xFFFF + 1:04x}"


def samples_agree(some: Samples, others: Samples) -> bool:
    """Whether two files have the same sample at each place that is known of both."""
    return all(others.get(place, sample) == sample for place, sample in some.items())


def is_power(place: int) -> bool:
    return place > 1 and not place & (place - 1)


def last_power(count: int) -> int:
    """The greatest power of two among so many places."""
    return 1 << count.bit_length() >> 1


@lru_cache(1 << 12)
def list_kept(count: int, first: tuple[int, ...] = POWERS) -> tuple[int, ...]:
    """The places that an offset keeps of so many records. The last one is left out, since it may be a fixed trailer."""
    places = {*first, last_power(count) // 2, last_power(count), count - 2, count - 1}
    return tuple(sorted(place for place in places if 2 <= place <= count))


def list_all(count: int) -> list[int]:
    """The places that a file index keeps, by which the file is compared with shorter ones."""
    return sorted({*(2 << exponent for exponent in range(count.bit_length() - 1)), *list_kept(count)})


def samples_to_text(samples: Samples, places: Sequence[int]) -> str:
    """The text is empty if no sample is known."""
    text = "".join([samples.get(place, _UNKNOWN) for place in places])
    return text if text.strip("0") else ""


def kept_to_samples(text: str, count: int) -> dict[int, str]:
    """The samples that an offset has of so many records. One of release 1.8.0 has only the `EARLY` first places."""
    places = list_kept(count)
    return text_to_samples(text, places if len(text) == WIDTH * len(places) else list_kept(count, EARLY))


def text_to_samples(text: str, places: Sequence[int]) -> dict[int, str]:
    """A text that does not fit the places has no samples."""
    if len(text) != WIDTH * len(places):
        return {}
    pairs = ((place, text[WIDTH * number : WIDTH * (number + 1)]) for number, place in enumerate(places))
    return {place: sample for place, sample in pairs if sample != _UNKNOWN}
