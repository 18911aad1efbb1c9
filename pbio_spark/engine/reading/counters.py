"""What the reads of this process have read and left out so far. Spark's tasks report how much they add."""

from collections import Counter

COUNTERS = Counter[str]()
"""By the name of the metric."""
