"""The law of integers: drawn arithmetic gives the true result or a bad record, alike in a read and the interpreter."""

import math
from random import Random

import pytest

import ecode
import pbio_spark as pbio
from morph.chains.checks import add_checks
from morph.transforms import compile_transform
from tests.evolution.places import Folder
from tests.selection import LONG

LIMITS = {f"int{bits}": (-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) for bits in (8, 16, 32, 64)}
LIMITS |= {f"uint{bits}": (0, 2**bits - 1) for bits in (8, 16, 32, 64)}


def divide(left, right):
    return int(math.copysign(1, left)) * (abs(left) // right)


def draw_expression(chance, names, depth):
    """Return an expression in E-code, and in Python."""
    if not depth:
        return f"new.{(name := chance.choice(names))}", name
    text, truth = draw_expression(chance, names, depth - 1)
    op, constant = chance.choice("+-*/~"), chance.choice([1, 3, 1000, 70000])
    if op in "/~":
        return (f"({text} / {constant})", f"divide({truth}, {constant})") if op == "/" else (f"(-{text})", f"-{truth}")
    is_constant = len(names) == 1 or chance.random() < 0.3
    other, other_truth = (constant, constant) if is_constant else draw_expression(chance, names, depth // 2)
    return f"({text} {op} {other})", f"({truth} {op} {other_truth})"


def draw_value(chance, type_):
    low, high = LIMITS[type_]
    size = chance.getrandbits(chance.randint(0, high.bit_length()))
    return chance.choice([low, high, size, size, size, max(-size, low)])


@pytest.mark.more
@pytest.mark.parametrize("seed", range(300 if LONG else 6))
def test_a_result_is_true_or_refused(tmp_path, seed):
    chance = Random(seed)
    types = {name: chance.choice(list(LIMITS)) for name in "ab"}
    text, truth = draw_expression(chance, "ab" if seed % 2 else "a", chance.randint(0, 3))
    old = pbio.Format.of({"r": {"id": "int32", "x": chance.choice(list(LIMITS))}})
    program = f"{{ old.id = new.id; old.x = {text}; }}"
    new = pbio.evolve(old, {"r": {"id": "int32", **types}}, program, strict=False)
    rows = [{"id": id_} | {name: draw_value(chance, type_) for name, type_ in types.items()} for id_ in range(200)]
    (folder := Folder(tmp_path / "data")).send(rows, new)
    read = {row["id"]: row["x"] for row in folder.read(old, mode="DROPMALFORMED", strict=False)}

    checked, interpreted = add_checks(compile_transform(program, new.record, old.record)), {}
    for row in rows:
        try:
            interpreted[row["id"]] = checked.run({"new": row}).outputs["old"]["x"]
        except ecode.Trap:
            continue
        assert interpreted[row["id"]] == eval(truth, {"divide": divide}, row), (text, types, row)
    assert read == interpreted, (text, types)
