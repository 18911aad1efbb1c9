"""What a reader may get from a `HardHistory`, by its stored programs alone. It uses none of the planner's code.

* An older reader must get what the programs give, run one after the other in the interpreter.
* A newer reader may get null, but no value from which the programs do not lead back to the record.
* Where a field returns to its earlier storage, the value from before that loop may also stand. The programs must then
  differ from it only by a unit's rounded constants, by lost digits, or by dropping the field across a rollback.
* An `upgrade` that copies a field back declares that its step only limits the values. A newer reader, and one that
  names no version, may therefore take the step for a copy.
"""

import math
from functools import cache, partial
from itertools import combinations, product

import ecode

FAILS = "fails"
"""The result of a program that ends the record."""


class Oracle:
    """Versions are indexes, and numbers are as they are stored. None is null."""

    def __init__(self, history):
        self.history = history
        self._has_rollback = any(one == other for one, other in combinations(history.versions, 2))
        self._compile = cache(self._compile)

    def _compile(self, older):
        old, new = self.history.formats[older : older + 2]
        params = [ecode.Param("new", new.record), ecode.Param("old", old.record, ecode.Mode.OUT)]
        return ecode.compile(new.transforms[0].ecode, params, None)

    def _run_step(self, quantity, older, number, bias):
        old, new = (fields.get(quantity) for fields in self.history.versions[older : older + 2])
        if number == FAILS:
            return FAILS
        if old and not new and old.storage.is_array:
            return 0.0  # the program sets the count that the array shares
        if None in (old, new, number):
            return None
        record = {"bias": bias, new.name: [number] if new.storage.is_array else number}
        record |= {"flags": [0]} if new.storage.is_array else {}
        try:
            result = self._compile(older).run({"new": record}).outputs["old"][old.name]
        except ecode.Trap, ecode.ParameterError:
            return FAILS
        if old.storage.decimals and abs(result) >= 10 ** (8 + old.storage.decimals):  # beyond its precision
            return FAILS
        return result[0] if old.storage.is_array else result

    def run_steps(self, quantity, newer, older, number, bias):
        for version in reversed(range(older, newer)):
            number = self._run_step(quantity, version, number, bias)
        return number

    def list_results(self, quantity, newer, older, number, bias, *, is_unlimited=False):
        """List what an older reader may get for a number."""
        if newer == older:
            return [number]
        follow = partial(self.list_results, quantity, older=older, bias=bias, is_unlimited=is_unlimited)
        results = follow(newer - 1, number=self._run_step(quantity, newer - 1, number, bias))
        if is_unlimited and number not in (None, FAILS) and self._copies_back(quantity, newer - 1):
            old, new = (fields[quantity].storage for fields in self.history.versions[newer - 1 : newer + 1])
            if old.symbols:
                results += follow(newer - 1, number=old.store(new.show(number)))
            elif old.step == new.step and old.unit == new.unit:
                results += follow(newer - 1, number=number)
        for end in range(older, newer - 1):
            if (skipped := self._skip(quantity, newer, end, number, bias)) is not None:
                results += follow(end, number=skipped)
        return results

    def _skip(self, quantity, newer, older, number, bias):
        """Return the number that may stand in an older version without the steps to it; None if there is none."""
        versions = self.history.versions
        old, new = versions[older].get(quantity), versions[newer].get(quantity)
        if None in (old, new, number) or number == FAILS or old.storage.unit != new.storage.unit:
            return None
        if not all(quantity in fields for fields in versions[older:newer]):
            return old.storage.store(new.storage.show(number)) if self._has_rollback else None
        result = self.run_steps(quantity, newer, older, number, bias)
        is_near = result == FAILS or abs(result - number) <= self._find_slack(
            quantity, newer, older, old.storage, number
        )
        return number if is_near and old.storage == new.storage else None

    def _find_slack(self, quantity, newer, older, storage, number):
        """How far the rounded constants and lost digits between two versions can move a number of some storage."""
        moves = [step[quantity] for step in self.history.moves[older:newer] if quantity in step]
        if storage.is_float:
            return (sum(move.error for move in moves) * 1.01 + 1e-12) * (abs(number) + 32 * bool(storage.unit))
        versions = self.history.versions[older : newer + 1]
        coarsest = max(fields[quantity].storage.step for fields in versions if quantity in fields)
        return coarsest * math.prod(move.coarsening for move in moves) / storage.step - 1e-9

    def is_right(self, quantity, writer, reader, stored, found, bias, *, is_table):
        """Whether a reader may get the number `found` for one that a writer has stored.

        Where the steps between the two drop the field, a rollback may stand in for the version that it restores.
        """
        versions = self.history.versions
        pairs = [(writer, reader)]
        if not all(quantity in fields for fields in versions[min(writer, reader) : max(writer, reader)]):
            equals = ([n for n, fields in enumerate(versions) if fields == versions[own]] for own in (writer, reader))
            pairs = product(*equals)
        return any(self._leads(quantity, *pair, stored, found, bias, is_table) for pair in pairs)

    def _leads(self, quantity, writer, reader, stored, found, bias, is_table):
        if reader <= writer:
            results = self.list_results(quantity, writer, reader, stored, bias, is_unlimited=is_table)
            return FAILS in results or any(_is_close(found, result) for result in results)
        if found is None:
            return True
        if stored is None:  # nothing of the record can contradict it
            return self.run_steps(quantity, reader, writer, found, bias) is None
        # The step of a rollback may stand in for an inverse, with its own rounded constants and lost digits.
        span = (len(self.history.moves), 0) if self._has_rollback else (reader, writer)
        slack = self._find_slack(quantity, *span, self.history.versions[writer][quantity].storage, stored) + 1e-13
        results = self.list_results(quantity, reader, writer, found, bias, is_unlimited=True)
        return any(result not in (None, FAILS) and abs(result - stored) <= slack for result in results)

    def can_fail(self, quantity, writer, reader, stored, bias):
        return reader < writer and FAILS in self.list_results(quantity, writer, reader, stored, bias)

    def _copies_back(self, quantity, older):
        old, new = (fields.get(quantity) for fields in self.history.versions[older : older + 2])
        return old and new and (new.name, old.name) in self.history.formats[older + 1].transforms[0].upgrade


def _is_close(found, result):
    if found is None or result is None:
        return found is result
    if isinstance(result, float):
        return math.isclose(found, result, rel_tol=1e-13, abs_tol=1e-13) or (math.isnan(found) and math.isnan(result))
    return found == result
