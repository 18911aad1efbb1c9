"""Seeded histories whose fields drift by 5% a version, with planted changes and with fields that come and go."""

from itertools import product

import numpy as np
import pyarrow as pa

import pbio_spark as pb

PARTS = "engine cabin wheel rotor battery pump valve boiler filter nozzle shaft gear tank wing door fan"
MEASURES = "pressure speed voltage current torque humidity weight length angle flow power level"


def write_history(folder, seed, versions=5, fields=20):
    """Returns the planted changes: the new version, the old field, and its expression."""
    draw, planted = np.random.default_rng(seed), set()
    names = iter(draw.permutation(list(map("_".join, product(PARTS.split(), MEASURES.split())))).tolist())
    shapes = [
        lambda: draw.normal(1, 0.2, 400),
        lambda: draw.lognormal(0, 0.7, 400),
        lambda: draw.uniform(0, 2, 400),
        lambda: draw.normal(0, 1, 400),
    ]

    def invent():
        return 10 ** draw.uniform(-2, 4), shapes[draw.integers(len(shapes))]

    columns = {next(names): invent() for _ in range(fields)}
    folder.mkdir()
    for version in range(1, versions + 1):
        columns = {name: (size * draw.lognormal(0, 0.05), shape) for name, (size, shape) in columns.items()}
        values = {name: size * shape() for name, (size, shape) in columns.items()}
        gone, *changed = draw.choice(list(columns), 4, replace=False).tolist()
        for name in changed if version < versions else ():
            kind, (size, shape) = draw.choice(["rename", "scale", "both", "marker"]), columns.pop(name)
            spellings = [name.title().replace("_", "") + "s", f"{name}_mean", name[:-1]]
            spellings += [next(names)] * (kind == "rename")
            new = str(draw.choice(spellings)) if kind in ("rename", "both") else name
            factor = float(draw.choice([10, 100, 1000, 1e6, 0.3048, 3600])) if kind in ("scale", "both") else 1
            columns[new] = size * factor, shape
            if kind == "marker":
                values[name][::9] = -9999
            text = "marker" if kind == "marker" else new + f" / {factor}" * (factor != 1)
            planted.add((f"r@{version + 1}", name, text))
        pb.write(pa.table(values), folder / f"{version:02}.ffs", formatName="r")
        del columns[gone]
        columns[next(names)] = invent()
    return planted
