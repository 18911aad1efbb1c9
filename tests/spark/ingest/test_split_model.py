"""A sender makes one change a day without `evolve`. A strict ingest that takes an entry from each hint keeps every
quantity in one column and unit."""

import json
import random
import re
from itertools import count

import pytest

import pbio_spark as pbio
from tests.selection import LONG, sample
from tests.spark.ingest.job import Job, typed

METRES = {"km": 1000, "m": 1, "cm": 0.01, "mm": 0.001}
DAYS = 7


def draw_days(chance):
    """For each day, the name and the unit under which the sender has each quantity."""
    names = (f"field_{chr(ord('a') + number)}" for number in count())
    fields = {name: (name, "km") for name in (next(names), next(names), next(names))}
    days = [fields]
    while len(days) < DAYS:
        fields = dict(days[-1])
        column = chance.choice(sorted(fields))
        name, unit = fields[column]
        match chance.choice(["rename", "unit", "add", "drop"]):
            case "unit":
                fields[column] = name, chance.choice(sorted(METRES))
            case "drop" if len(fields) > 2:
                del fields[column]
            case "add":
                name = next(names)
                fields[name] = name, "km"
            case _:
                fields[column] = next(names), unit
        # A return to an earlier layout cannot be told from a sender that has stayed there.
        if fields not in days:
            days.append(fields)
    return days


@pytest.mark.parametrize("seed", sample(range(120 if LONG else 6), in_ci=3))
def test_each_quantity_stays_in_its_column_unless_it_is_called_unrelated(tmp_path, seed):
    chance = random.Random(seed)
    job = Job(tmp_path / "landing", schemaLocation=tmp_path / "schema", strict="all")
    entries, columns, before = [], {}, {}
    for day, fields in enumerate(draw_days(chance), 1):
        if seed % 2:
            job.archive()
        metres = {quantity: day * 100.0 + number for number, quantity in enumerate(fields)}
        record = {name: metres[quantity] / METRES[unit] for quantity, (name, unit) in fields.items()}
        job.land(typed(**{name: f"float64 {unit}" for name, unit in fields.values()}), record)
        columns = fields | columns
        try:
            (row,) = job.run()
        except pbio.PbioError as error:
            link, *unrelated = re.findall(r"transforms=(\[.*?\}\])", str(error))
            is_linked = seed % 3 or not unrelated or chance.random() < 0.5
            entries += json.loads(link if is_linked else unrelated[0])
            job.options["transforms"] = json.dumps(entries)
            (row,) = job.run()
            if not is_linked:
                (changed,) = (quantity for quantity in fields if fields[quantity] != before[quantity])
                columns[changed] = list(row)[-1], fields[changed][1]
        expected = {columns[quantity][0]: value / METRES[columns[quantity][1]] for quantity, value in metres.items()}
        assert {column: value for column, value in row.items() if value is not None} == pytest.approx(expected)
        before = fields
