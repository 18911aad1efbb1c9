"""Histories of two to five versions whose steps are hard to tell from a copy.

Each history follows one or two quantities. A step may change how a quantity is stored, rename it, drop it, and wrap any
expression around its conversion. Many histories return to an earlier type.
"""

from contextlib import suppress
from dataclasses import dataclass, replace
from decimal import Decimal
from random import Random

import pbio_spark as pbio
from morph import MorphError

NAME = "probe"


@dataclass(frozen=True)
class Storage:
    """A field's type. `step` is the value of one stored unit, in the finest storage of its quantity."""

    type: str
    unit: str = ""
    symbols: tuple = ()
    step: int = 1

    @property
    def is_float(self):
        return self.type.startswith("float")

    @property
    def is_array(self):
        return self.type.endswith("]")

    @property
    def decimals(self):
        return int(self.type[-2]) if self.type.startswith("decimal") else 0

    def to_json(self):
        notes = {"units": self.unit, "symbols": {name: number for number, name in enumerate(self.symbols)}}
        return {"type": self.type, **{key: note for key, note in notes.items() if note}}

    def show(self, number):
        """Return a stored number as writers give it."""
        if self.symbols:
            return self.symbols[number]
        return Decimal(number).scaleb(-self.decimals) if self.decimals else number

    def store(self, value):
        """Return the stored number of a value that a reader has got. A wider column may give a fraction."""
        if self.symbols:
            return self.symbols.index(value) if value in self.symbols else -1
        if not isinstance(value, Decimal):
            return value
        number = value.scaleb(self.decimals)
        return int(number) if number == int(number) else number


STATES = ("IDLE", "RUN", "STOP")
QUANTITIES = {
    "level": (Storage("float64", "m"), Storage("float64", "ft")),
    "temp": (Storage("float64", "degC"), Storage("float64", "degF")),
    "gain": (Storage("float64"),),
    "count": (Storage("int64"), Storage("int32")),
    "price": (Storage("decimal(10,2)", step=100), Storage("decimal(12,4)")),
    "time": (Storage("int64", "ms"), Storage("int64", "s", step=1000)),
    "state": (Storage("enumeration", symbols=STATES), Storage("enumeration", symbols=(*STATES[1:], STATES[0]))),
    "volts": (Storage("float64[n]"),),
}

CONVERSIONS = {
    ("ft", "m"): {"@ * 0.3048": 0, "@ / 3.28": 3e-4, "@ * 0.305": 7e-4},
    ("m", "ft"): {"@ / 0.3048": 0, "@ * 3.28": 3e-4, "@ * 3.2808": 2e-5},
    ("degC", "degF"): {"@ * 1.8 + 32": 0, "@ * 9 / 5 + 32": 0},
    ("degF", "degC"): {"(@ - 32) / 1.8": 0, "(@ - 32) * 0.5556": 1e-4},
    ("s", "ms"): {"@ * 1000": 0},
    ("ms", "s"): {"@ / 1000": 0, "(long) round(@ / 1000.0)": 0},
    ("decimal(12,4)", "decimal(10,2)"): {"(long) round((long) @ / 100.0)": 0, "(long) @ / 100": 0},
    ("decimal(10,2)", "decimal(12,4)"): {"(long) @ * 100": 0},
}
"""From the new storage to the old one: expressions, each with the relative error of its rounded constants."""

OF_FLOATS = {
    "gain": ("@ * 1.005", "@ / 1.005", "@ * 1.0000000005", "@ * 10", "@ * 0.1", "-@", "fabs(@) * 1.005"),
    "offset": ("@ - 2e-12", "@ + 2e-12", "@ + 1.5"),
    "rounding": ("round(@)", "(double) (long) @", "(double) (float) @", "floor(@ * 4) / 4"),
    "power": ("@ * @", "sqrt(fabs(@))", "pow(@, 1.0)"),
    "other field": ("@ + bias", "@ - bias"),
    "condition": ("bias > 8 ? @ : @ * 2", "bias % 2 ? @ : 0.0", "bias > 0 || bias <= 0 ? @ : 0.0"),
    "function": ("sin(@)", "log(fabs(@) + 1)", "exp(@ / 1000)", "atan2(@, 1.0)"),
    "product": ("@ * bias", "@ / (bias + 0.5)", "@ * (1 + @ / 1e6)"),
    "range": ("fabs(@)", "@ > 100 ? 100.0 : @", "@ < 0 ? 0.0 : @"),
}
OF_INTEGERS = {
    "gain": ("@ * 10", "@ / 10", "-@", "(long) round(@ * 1.19)", "(long) round(@ / 1.19)", "(long) round(@ * 1.001)"),
    "offset": ("@ + 1", "@ - 1"),
    "rounding": ("@ / 10 * 10", "@ | 1"),
    "shift": ("@ << 2", "@ >> 2"),
    "other field": ("@ + bias", "@ - bias"),
    "condition": ("bias > 8 ? @ : @ * 2", "bias % 2 ? @ : 0", "bias > 0 || bias <= 0 ? @ : 0"),
    "bits": ("~@", "@ ^ 5", "@ & ~1"),
    "product": ("@ * bias", "@ * @", "@ + @"),
    "range": ("@ & 4095", "@ % 1000", "(long) (short) @", "@ > 5000 ? 5000 : @", "@ < 0 ? -@ : @"),
}
"""Expressions by their kind. Each kind is equally likely."""
OF_STATES = ("@ == RUN ? STOP : @", "@ == RUN ? STOP : @ == STOP ? RUN : @", "@ == IDLE ? IDLE : @")
DIVISORS = {"& ~1": 2, "/ 10": 10, ">> 2": 4, "/ 1.19": 2, "* 1.19": 2, "* 1.001": 2}
"""For expressions on integers that lose digits, the factor by which the values become coarser."""


@dataclass(frozen=True)
class Field:
    name: str
    storage: Storage


@dataclass(frozen=True)
class Move:
    """What a step says of a quantity that the old version has.

    Attributes:
        text: the expression, with @ for the new field; empty for a copy, and None if the new version lacks the field.
        error: the relative error of a unit's rounded constants.
        coarsening: the factor by which its integer division loses digits.
        copies_back: whether `upgrade` copies the old field to the new one.
        is_loop: whether it is written as a program, which sets the count that another array shares.
    """

    text: str | None = ""
    error: float = 0
    coarsening: int = 1
    copies_back: bool = False
    is_loop: bool = False


class HardHistory:
    """
    Attributes:
        versions: from old to new, the field of each quantity that a version has.
        moves: at the index of each version but the last, the step that leads down to it.
    """

    def __init__(self, seed):
        self.chance = chance = Random(f"hard steps {seed}")
        self.quantities = chance.sample(list(QUANTITIES), chance.choice((1, 1, 2)))
        self.versions = [{name: Field(name, chance.choice(QUANTITIES[name])) for name in self.quantities}]
        self.moves = []
        self.formats = [pbio.Format.of(self._to_type(self.versions[0]))]
        for count in range(1, 1 + chance.choice((1, 1, 2, 2, 2, 3, 3, 4))):
            returns = len(self.versions) > 1 and chance.random() < 0.6
            fields = chance.choice(self.versions[:-1]) if returns else self._draw_fields()
            while len(self.versions) == count:
                with suppress(MorphError):  # `evolve` refuses a few expressions
                    self._add(fields)

    def __str__(self):
        steps = [f"{self.formats[0].record}"]
        for form in self.formats[1:]:
            steps += [form.transforms[0].ecode, f"upgrade: {form.transforms[0].upgrade}", f"{form.record}"]
        return "\n".join(steps)

    def _to_type(self, fields):
        shared = {"n": "int32", "flags": "int16[n]"} if "volts" in self.quantities else {}
        own = {field.name: field.storage.to_json() for field in fields.values()}
        return {NAME: {"id": "int32", "bias": "int32", **shared, **own}}

    def _draw_fields(self):
        fields = {}
        for quantity in self.quantities:
            before = self.versions[-1].get(quantity) or Field(quantity, QUANTITIES[quantity][0])
            roll = self.chance.random()
            if roll < 0.7:
                others = [storage for storage in QUANTITIES[quantity] if storage != before.storage]
                fields[quantity] = replace(before, storage=self.chance.choice([before.storage, *others * 3]))
            elif roll < 0.9:
                fields[quantity] = replace(before, name=f"{quantity}{len(self.versions)}")
        return fields

    def _add(self, fields):
        moves = {}
        changes = {}
        upgrade = {}
        program = None
        for quantity, old in self.versions[-1].items():
            new = fields.get(quantity)
            move = moves[quantity] = self._draw_move(old, new) if new else Move(None)
            if move.text is None:
                changes[old.name] = None
            elif move.is_loop:
                value = move.text.replace("@", f"new.{new.name}[i]").replace("bias", "new.bias")
                loop = f"for (i = 0; i < new.n; i++) old.{old.name}[i] = {value};"
                program = f"#include <math.h>\n{{ int i; old.n = new.n; {loop} }}"
            elif move.text or old.name != new.name:
                changes[old.name] = (move.text or "@").replace("@", new.name)
            if move.copies_back:
                upgrade[new.name] = old.name
        new_type = self._to_type(fields)
        step = {"changes": changes, "upgrade": upgrade or None}
        self.formats.append(pbio.evolve(self.formats[-1], new_type, program, **step, strict=False))
        self.versions.append(fields)
        self.moves.append(moves)

    def _draw_move(self, old, new):
        chance = self.chance
        key = tuple(field.storage.unit or field.storage.type for field in (new, old))
        text, error = chance.choice(list(CONVERSIONS.get(key, {"@": 0}).items()))
        roll = chance.random()
        if roll < 0.25:
            return Move()
        if old.storage.symbols:
            return Move(chance.choice(OF_STATES))
        if old.storage.decimals and text == "@":
            text = "(long) @"
        if roll < 0.31 and text == "@":
            return Move("@ > 100 ? 100 : @", copies_back=True)
        coarsening = 1
        for _ in range(0 if roll < 0.5 else chance.choice((1, 1, 1, 2))):
            kinds = OF_FLOATS if old.storage.is_float else OF_INTEGERS
            wrapper = chance.choice(chance.choice(list(kinds.values())))
            coarsening *= max([1, *(factor for part, factor in DIVISORS.items() if part in wrapper)])
            text = wrapper.replace("@", text if text == "@" else f"({text})")
        is_loop = old.storage.is_array and chance.random() < 0.5
        return Move("" if text == "@" else text, error, coarsening, is_loop=is_loop and text != "@")

    def draw_numbers(self, storage):
        """Return stored numbers of both signs, small and large."""
        if storage.symbols:
            return [0, 1, 2, 1]
        if storage.is_float:
            return [12e-12, round(self.chance.uniform(1, 90), 3), 212.0, -round(self.chance.uniform(200, 900), 2)]
        return [7, 400, self.chance.randrange(30_000, 90_000), -self.chance.randrange(3000, 9000)]
