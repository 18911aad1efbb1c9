"""Reads a drawn chain step by step and across its steps, and lists the values on which the two disagree.

Step by step, the rows of a version are read as its neighbour, stored as that version, and read on. A row ends where a
step gives no value: it makes a bad record, or a value that the neighbour's type cannot store.
Up to there, a read across the steps must give the same. So must the table of all versions, in which a column is that
of the oldest version with its path, unless it is refused for two meanings. `Reads._is_excepted` has the exceptions.

A fault of one step would be the same in both. So whatever a read delivers is also compared with the stored row: it has
the same nulls and empty containers, and each value has the stored amount, within the digits of the versions on its way.
Reads have default settings, except that a bad record is left out, so that the others can be compared.
"""

import math
import re
from datetime import UTC, datetime, timedelta
from enum import Enum
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pyarrow as pa

import pbio_spark as pbio
from tests.evolution.laws.drawn_chains import SORTS
from tests.evolution.laws.runs import BAD
from tests.evolution.places import collect_warnings

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Gap(Enum):
    """What a row has in place of a holder, a list or a map."""

    NULL = "null"
    EMPTY = "empty"


class Breach(NamedTuple):
    """A field of a row that a reader gets wrong. Its values are spelled as `flatten` gives them."""

    reader: str
    row: int | None
    path: str
    expected: object
    found: object


class Reads:
    """The reads of one chain, in a folder of their own.

    Attributes:
        breaches: where the law is broken.
        agreeing: how many values, other than nulls, were the same across two or more steps.
    """

    def __init__(self, chain, folder):
        self._chain, self._versions, self._formats = chain, chain.versions, chain.evolve()
        self._folder = Path(folder)
        self._in_turn = {(row["id"], index): row for index, rows in enumerate(chain.rows) for row in rows}
        self.breaches, self.agreeing = [], 0

    def compare(self):
        indices = range(len(self._versions))
        self._read_in_turn(indices)
        self._read_in_turn(indices[::-1])
        for index in indices:
            self._store(f"all/{index}.ffs", index, self._chain.rows[index])
        numbers = range(len(self._versions[0].fields))
        for index in indices:
            self._compare_read(self._formats[index], [(index, number) for number in numbers])
        oldest = {self._spell(index, number): (index, number) for index in indices[::-1] for number in numbers}
        self._compare_read(None, oldest.values())
        return self

    def _has_three_kinds(self, number):
        """Return whether a float and a decimal pass by name into the column of an integer, which cannot hold both."""
        kinds = {}
        for index, version in enumerate(self._versions):
            kinds.setdefault(self._spell(index, number), []).append(SORTS[version.fields[number].sort].arrow)
        return any(
            pa.types.is_integer(first)
            and any(map(pa.types.is_floating, later))
            and any(map(pa.types.is_decimal, later))
            for first, *later in kinds.values()
        )

    def _store(self, name, index, rows):
        path = self._folder / name
        path.parent.mkdir(exist_ok=True)
        with pbio.open_writer(path, self._formats[index]) as writer:
            writer.write(rows)

    def _read(self, name, reader):
        """Return the rows by their IDs, or the code of the error that refuses the whole read."""
        try:
            with collect_warnings() as warnings:
                table = pbio.read_arrow(self._folder / name, readerFormat=reader, mode="DROPMALFORMED")
        except pbio.PbioError as error:
            return error.code
        if noise := [text for text in warnings if not re.search(r"left out|bad record|dropped", text)]:
            self.breaches.append(Breach(name, None, "", "silence", noise[0]))
        return {row["id"]: row for row in table.to_pylist(maps_as_pydicts="strict")}

    def _check_rows(self, name, rows, target, number, is_table):
        """Compare a column with the stored rows. The table need not repeat a value in a coarser column."""
        for id_, row in rows.items():
            source = id_ // 100
            stored = self._flatten(self._chain.rows[source][id_ % 100], source, number)
            found = self._flatten(row, target, number)
            fields = [
                version.fields[number] for version in self._versions[min(source, target) : max(source, target) + 1]
            ]
            is_coarser = source < target and any(field.move and field.move.loses_digits() for field in fields[1:])
            if is_table and is_coarser and not any(map(is_value, found.values())):
                continue
            fields = fields if source <= target else fields[::-1]
            if stored.keys() != found.keys() or not all(is_right(fields, stored[at], found[at]) for at in stored):
                self.breaches.append(
                    Breach(f"{name}, against the stored row", id_, self._spell(target, number), stored, found)
                )

    def _read_in_turn(self, indices):
        carried = []
        for source, target in pairwise(indices):
            sent = {row["id"]: row for row in (*carried, *self._chain.rows[source])}
            name = f"{source} to {target}/rows.ffs"
            self._store(name, source, list(sent.values()))
            received = self._read(name, self._formats[target])
            if isinstance(received, str):
                if received != "PBIO_UNFILLED" or target < source:
                    self.breaches.append(Breach(name_step(source, target), None, "", "rows", received))
                received = {}
            carried = []
            # The first row has a mild value in each field. Only a step without an inverse may lose even that.
            first = 100 * source
            if first in received and self._check_step(sent[first], source, received[first], target):
                carried = [row for id_, row in received.items() if self._check_step(sent[id_], source, row, target)]
            elif target < source or not any(
                field.move and field.move.loses_digits() for field in self._versions[target].fields
            ):
                self.breaches.append(Breach(name_step(source, target), first, "", "a value", received.get(first, BAD)))
            self._in_turn |= {(row["id"], target): row for row in carried}

    def _check_step(self, sent, source, received, target):
        """Note the nulls that one step has moved, and return whether it gave all values of the row."""
        is_whole = True
        for number, field in enumerate(self._versions[target].fields):
            before, after = self._flatten(sent, source, number), self._flatten(received, target, number)
            values = {place: after.get(place) for place, value in before.items() if is_value(value)}
            if after == before | values and all(map(is_value, values.values())):
                is_whole &= all(can_store(field, value) for value in values.values())
            else:
                reader = name_step(source, target)
                self.breaches.append(Breach(reader, sent["id"], self._spell(target, number), before | values, after))
                is_whole = False
        return is_whole

    def _compare_read(self, reader, columns):
        """Compare one read of all rows. Each of its columns is the index of a version and the number of a field."""
        rows = self._read("all", reader)
        if isinstance(rows, str):
            if not self._may_refuse(rows, reader):
                self.breaches.append(Breach(str(reader and self._formats.index(reader) + 1), None, "", "rows", rows))
            return
        for target, number in columns:
            name = f"record@{target + 1}" if reader else "the table"
            self._check_rows(name, rows, target, number, is_table=not reader)
            for (id_, index), row in self._in_turn.items():
                if index != target:
                    continue
                expected = self._flatten(row, target, number)
                found = self._flatten(rows[id_], target, number) if id_ in rows else BAD
                if found == BAD and not reader and not self._reaches_all(id_):
                    continue  # Another column of the table has no value for this row.
                if found == BAD or not self._agree(id_, target, number, expected, found, is_table=not reader):
                    self.breaches.append(Breach(name, id_, self._spell(target, number), expected, found))

    def _may_refuse(self, code, reader):
        """Return whether a read may fail as a whole: for its size, a step without an inverse, or its columns."""
        if code == "PBIO_BAD_PROGRAM":  # the limit of a kernel
            return sum(len(member.containers) for member in (*self._versions[0].holders, *self._versions[0].fields)) > 1
        target = self._formats.index(reader) if reader else len(self._formats) - 1
        lacks_inverse = any((100 * index, index + 1) not in self._in_turn for index in range(target))
        if lacks_inverse and code in ("PBIO_UNFILLED", "PBIO_TWO_MEANINGS"):
            return True
        cannot_merge = code == "PBIO_CANNOT_MERGE" and any(
            map(self._has_three_kinds, range(len(self._versions[0].fields)))
        )
        return not reader and (cannot_merge or code == "PBIO_TWO_MEANINGS")

    def _reaches_all(self, id_):
        return all((id_, index) in self._in_turn for index in range(len(self._versions)))

    def _agree(self, id_, target, number, expected, found, is_table):
        if expected.keys() != found.keys():
            return False
        for place, value in expected.items():
            if is_same(value, found[place]):
                self.agreeing += is_value(value) and abs(id_ // 100 - target) > 1
            elif not self._is_excepted(id_, target, number, place, found[place], is_table):
                return False
        return True

    def _is_excepted(self, id_, target, number, place, found, is_table):
        """Return whether the manual lets a read differ: it rounds once, or passes a field by name."""
        source = id_ // 100
        route = range(source, target + 1) if source <= target else range(source, target - 1, -1)
        fields = [self._versions[index].fields[number] for index in route]
        values = [self._flatten(self._in_turn[id_, index], index, number)[place] for index in route]
        if not (is_value(found) and is_value(values[-1])):
            return False
        if is_rounded_once(fields, values, found, is_table):
            return True
        # A field that keeps its meaning may pass a step that would cut its value, and then arrives whole. But only the
        # table passes the last step, since a reader of the older version gets that step's result.
        for stop in range(len(route) - (1 if is_table else 2)):
            before, after = fields[stop : stop + 2]
            keeps_meaning = (before.factor, before.offset) == (after.factor, after.offset)
            is_cut = not is_converted(before, values[stop], after, values[stop + 1])
            if keeps_meaning and is_cut and is_converted(before, values[stop], fields[-1], found):
                return True
        return False

    def _flatten(self, row, index, number):
        return dict(flatten(row, self._versions[index].list_members(number)))

    def _spell(self, index, number):
        return ".".join(member.name for member in self._versions[index].list_members(number))


def name_step(source, target):
    return f"record@{target + 1} from record@{source + 1}"


def flatten(holder, members, place=()):
    """Yield each value of a field with its place: the level of each holder, and the indices and keys on the way.

    A null, or an empty container, ends the way at its own level.
    """
    member, *inner = members
    value = holder[member.name]
    place = (*place, ".")
    elements = {place: value}
    if member.containers and not value:
        yield place, Gap.NULL if value is None else Gap.EMPTY
        return
    if member.containers:
        pairs = value.items() if isinstance(value, dict) else enumerate(value)
        elements = {(*place, key): element for key, element in pairs}
    for spot, element in elements.items():
        if element is None:
            yield spot, Gap.NULL
        elif inner:
            yield from flatten(element, inner, spot)
        else:
            yield spot, element


def is_value(value):
    return value is not None and not isinstance(value, Gap)


def is_same(one, other):
    return one == other or str(one) == str(other) == "nan"


def can_store(field, value):
    """Return whether a step gave a value that the field can store. A reader's column may hold more than its field."""
    sort = SORTS[field.sort]
    if not is_value(value):
        return False
    if sort.symbols:
        return value in dict(sort.symbols)
    if pa.types.is_integer(sort.arrow):
        limits = np.iinfo(str(sort.arrow))
        return limits.min <= value <= limits.max
    return True


def to_amount(field, value):
    """Return a value as an exact amount of the first version, or None if it is no finite number."""
    if isinstance(value, datetime):
        value = (value - _EPOCH) // timedelta(microseconds=1)
    if isinstance(value, str) or not math.isfinite(value):
        return None
    return Fraction(value) * field.factor + field.offset


def measure_last_digit(field, value):
    """Return the distance from a stored value to the next one, as an amount of the first version."""
    type_ = SORTS[field.sort].arrow
    if pa.types.is_floating(type_):
        digits = 22 if type_ == pa.float32() else 50
        return (abs(Fraction(value)) * field.factor + abs(field.offset)) / 2**digits
    return field.factor / 10 ** getattr(type_, "scale", 0)


def is_converted(source, value, target, found):
    """Return whether two fields have the same name or amount. A float may differ in its last digit."""
    amounts = to_amount(source, value), to_amount(target, found)
    if None in amounts:
        return is_same(value, found)
    return abs(amounts[0] - amounts[1]) <= (measure_last_digit(target, found) if isinstance(found, float) else 0)


def is_right(fields, stored, found):
    """Return whether a value at the end of a route stands for the stored one. Any may where a step orders a change."""
    if not (is_value(stored) and is_value(found)):
        return stored == found
    if any(field.move and field.move.orders_change() for field in fields):
        return True
    amounts = to_amount(fields[0], stored), to_amount(fields[-1], found)
    if None in amounts:
        return is_same(stored, found)
    on_the_way = ((amounts[0] - field.offset) / field.factor for field in fields)
    return abs(amounts[0] - amounts[1]) <= sum(map(measure_last_digit, fields, on_the_way))


def is_rounded_once(fields, values, found, is_table):
    """Return whether a result differs only by what the versions on a route have rounded away.

    It may differ by as much as the steps have really rounded this value, and by the reader's last digit if they have.
    """
    amounts = list(map(to_amount, fields, values))
    amount = to_amount(fields[-1], found)
    if None in (*amounts, amount):
        return False
    digits = list(map(measure_last_digit, fields, values))
    # The table may have more digits than its oldest version, so there the last step counts too.
    stops = range(1, len(fields) if is_table else len(fields) - 1)
    rounded = sum(min(abs(amounts[stop] - amounts[stop - 1]), digits[stop]) for stop in stops)
    return bool(rounded) and abs(amount - amounts[-1]) <= rounded + digits[-1]
