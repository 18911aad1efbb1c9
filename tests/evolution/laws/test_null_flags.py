"""Hand-written code gives a null for a null through every door, as a plain model with SQL's logic does."""

from random import Random

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from pbio_spark.channels import ChannelSpace, Source
from tests.evolution.laws.programs import INPUTS, OUTPUTS, draw_program, draw_rows, draw_value
from tests.evolution.test_twins import write_schema
from tests.selection import sample

GIVEN = pa.schema(dict.fromkeys(("id", *INPUTS, "d", "e"), pa.int64()))
MADE = pa.schema(dict.fromkeys(("id", *OUTPUTS), pa.int64()))
SEEDS = sample(range(300), in_ci=12)


def read(folder, **options):
    return pbio.read_arrow(folder, **options).sort_by("id").to_pylist()


@pytest.mark.parametrize("seed", SEEDS)
def test_a_transform_and_a_filter(tmp_path, seed):
    random = Random(seed)
    rows, program, condition = draw_rows(random, 40), draw_program(random), draw_value(random, 3, INPUTS)
    write_schema(tmp_path / "1.ffs", GIVEN, *rows, nulls=random.choice(["mask", "pointer"]))
    made = read(tmp_path, schema=MADE, transform=program.spell("input", "output"), mode="DROPMALFORMED")
    assert made == list(filter(None, map(program.run, rows))), program.text
    passed = read(tmp_path, filter=f"{{ return {condition.spell('input', '')}; }}")
    assert passed == list(filter(condition.run, rows)), condition.text


@pytest.mark.parametrize("seed", SEEDS)
def test_a_step_however_its_type_stores_nulls(tmp_path, seed):
    """A record on which the model fails may have a row, if no column needs the failing statement."""
    random = Random(seed)
    rows, program = draw_rows(random, 40), draw_program(random)
    old = pbio.Format.of({"m": dict.fromkeys(MADE.names, "int64")})
    found = []
    for declared in (rows[:1], rows):
        (folder := tmp_path / str(len(declared))).mkdir()
        new = write_schema(folder / "1.ffs", GIVEN, *declared, nulls="mask" if len(declared) > 1 else None)
        with pbio.open_writer(folder / "1.ffs", pbio.evolve(old, new, program.spell("new", "old"))) as writer:
            writer.write(rows[0])
        write_schema(folder / "2.ffs", GIVEN, *rows[1:], nulls=random.choice(["mask", "pointer"]))
        found.append(read(folder, readerFormat=old, mode="DROPMALFORMED"))
    expected = list(filter(None, map(program.run, rows)))
    assert found[0] == found[1], program.text
    assert [row for row in found[0] if program.run(rows[row["id"]])] == expected, program.text


@pytest.mark.parametrize("seed", SEEDS)
def test_a_derived_channel_compiled_and_interpreted(tmp_path, seed):
    random = Random(seed)
    rows, program, condition = draw_rows(random, 40), draw_program(random), draw_value(random, 2, INPUTS)
    service = "double unused(double x)"
    space = ChannelSpace.create(tmp_path, source=Source(services=[ecode.service(service, abs)]))
    parent = space.create_channel("parent", GIVEN)
    code = {"filter": f"{{ return {condition.spell('input', '')}; }}", "transform": program.spell("input", "output")}
    children = [
        space.derive_channel(f"c{len(some)}", parent, type=MADE, services=some, **code) for some in ([], [service])
    ]
    parent.submit(rows)
    expected = list(filter(None, map(program.run, filter(condition.run, rows))))
    for child in children:
        with child.subscribe(start="earliest", fail_on_loss=False) as subscription:
            assert [event.values for event in subscription.events()] == expected, code
