"""What the drawn jobs share."""

import json
from itertools import product
from random import Random

from tests.releases.against.outcomes import observe
from tests.releases.against.trips import draw_history, find_changes


class Job:
    """A program that a user runs on what the release has stored.

    A subclass draws its particulars when it is made. Its `run` takes the options of a hint, and returns an `Outcome`.

    Attributes:
        version_options: those for an ID that a hint lists by itself.
        options: those of a hint that the program can take.
    """

    version_options = ("readerFormat",)
    options = ("readerFormat", "transforms", "onUnfilled", "defaults", "fieldAliases", "acceptDoubts")

    def __init__(self, seed):
        self.random = Random(f"{type(self).__name__} {seed}")
        self.versions = draw_history(self.random)

    def observe(self, folder, **options):
        return {"": observe(lambda: self.run(folder, **options))}

    def list_changes(self):
        """List what the program's author could put in where a hint leaves `{...}` to them."""
        return [find_changes(*pair) for pair in product(self.versions, repeat=2)]

    def list_own_remedies(self, _hint):
        """List options that a hint names, and whose value only the program's author can know."""
        return []


def spell_for_spark(options):
    given = {name: value for name, value in options.items() if value is not None}
    return {name: json.dumps(value) if isinstance(value, list | dict) else value for name, value in given.items()}
