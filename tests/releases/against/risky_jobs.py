"""Draws reads in which a value may not fit the reader's type, each with the value that a plain model expects.

A sender stores one record, and a reader of another version reads it under `strict=all`. That read may fail or warn. If
it does neither, it must give the sender's value, with nothing wrapped, cut or replaced. Only an order changes what
is expected: a written cast, a `default` for names in a JSON type, or the option `defaults` for a float.

The jobs use only the public names of the last release, since `make test-against` runs them there too.
"""

import random
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from enum import IntEnum
from tempfile import TemporaryDirectory

import numpy as np

import pbio_spark as pbio
from tests.evolution.places import collect_warnings

NOTICED = "refused or doubted"

_C_TYPES = {
    "int8": "signed char",
    "uint8": "unsigned char",
    "int16": "short",
    "uint16": "unsigned short",
    "int32": "int",
}
_STATES = {"IDLE": 0, "RUN": 1}
_LOOP = "int i; old.items_count = new.items_count; for (i = 0; i < new.items_count; i++) {{ {} }}"


@dataclass(frozen=True)
class Job:
    """
    Attributes:
        old, new: the types of the field `x` in the two versions.
        sent: the value of `x`. The new version sends it, unless `is_reader_newer`.
        is_harmless: whether nothing is wrong with the read, so that it must not be doubted either.
        statement: the part of a hand-written program that fills `x`; `$old` and `$new` are the field in each version.
        place: where `x` is: at the `top`, in a `structure`, or in the structures of a `list`.
        old_class: a dataclass that stands for the old version.
    """

    old: object
    new: object
    sent: object
    expected: object
    is_harmless: bool
    statement: str | None = None
    place: str = "top"
    old_class: type | None = None
    is_reader_newer: bool = False
    options: dict = field(default_factory=dict)

    def observe(self):
        """Return the value that the reader gets in silence, as text; or `NOTICED`.

        What `evolve` says does not count, since only the sender's author hears it.
        """
        old = self.old_class or pbio.Format.of(self._make_type(self.old))
        if self.statement:
            new = pbio.evolve(old, self._make_type(self.new), self._write_program(), strict=False)
        else:
            new = pbio.evolve(old, self._make_type(self.new), changes={}, strict=False)
        sender, reader = (old, new) if self.is_reader_newer else (new, old)
        holder = {"x": self.sent}
        row = {"top": holder, "structure": {"part": holder}, "list": {"items": [holder]}}[self.place]
        with TemporaryDirectory() as folder:
            with pbio.open_writer(f"{folder}/1.ffs", sender) as writer:
                writer.write({"id": 1, **row})
            try:
                with collect_warnings() as warnings:
                    rows = pbio.read_arrow(folder, readerFormat=reader, strict="all", **self.options).to_pylist()
            except pbio.PbioError:
                return NOTICED
        if warnings:
            return NOTICED
        (row,) = rows
        return to_text((row["items"][0] if self.place == "list" else row.get("part", row))["x"])

    def _make_type(self, type_):
        if self.place == "top":
            return {"Job": {"id": "int64", "x": type_}}
        holder = {"part": "Part"} if self.place == "structure" else {"items": "Part[]"}
        return {"Job": {"id": "int64", **holder}, "Part": {"x": type_}}

    def _write_program(self):
        path = {"top": "x", "structure": "part.x", "list": "items[i].x"}[self.place]
        statement = self.statement.replace("$old", f"old.{path}").replace("$new", f"new.{path}")
        return f"{{ {_LOOP.format(statement) if self.place == 'list' else statement} old.id = new.id; }}"

    def __str__(self):
        way = self.statement or ("a dataclass" if self.old_class else "a copy")
        return f"{self.sent} between {self.old} and {self.new} by {way} ({self.place}) {self.options or ''}".strip()


def to_text(value):
    """Spell a value so that equal numbers have one text, whatever their types and scales."""
    return str(value) if value is None or isinstance(value, str) else f"{Decimal(str(value)).normalize():f}"


def draw_job(seed):
    kinds = (
        _draw_assignment,
        _draw_new_name,
        _draw_assignment,
        _draw_large_float,
        _draw_renumbering,
        _draw_rescaling,
        _draw_narrow_copy,
    )
    return kinds[seed % len(kinds)](random.Random(seed).choice)


def _draw_place(choose):
    return choose(("top", "top", "structure", "list"))


def _draw_integers(choose):
    """Return an old type, a wider new one, a value of that, and whether the old type holds it."""
    old = choose([*_C_TYPES])
    limits = np.iinfo(old)
    if old == "int32":
        new, beyond = "int64", 2**32 + 70_000
    else:
        new, beyond = choose(("int32", "int64")), 70_000
    value = choose((beyond, beyond, limits.max + 1, limits.min - 1, limits.max, limits.min))
    return old, new, value, limits.min <= value <= limits.max


def _draw_assignment(choose):
    old, new, value, fits = _draw_integers(choose)
    cast = f"$old = ({_C_TYPES[old]}) $new;"
    plain = "$old = $new;"
    statement = choose((plain, plain, "long n = $new; $old = n;", "if (new.id > 0) $old = $new; else $old = 0;", cast))
    if statement != cast:
        return Job(old, new, value, value, fits, statement, _draw_place(choose))
    limits = np.iinfo(old)
    wrapped = (value - limits.min) % 2**limits.bits + limits.min
    return Job(old, new, value, wrapped, True, statement, _draw_place(choose))


def _draw_narrow_copy(choose):
    old, new, value, fits = _draw_integers(choose)
    if choose((False, True)):
        return Job(old, new, value, value, fits, place=_draw_place(choose))
    return Job(old, new, value, value, fits, old_class=_make_class(getattr(np, old), 7))


def _draw_new_name(choose):
    new = _make_enumeration(choose((_STATES | {"FAULT": 2}, {"FAULT": 0, "IDLE": 1, "RUN": 2})))
    name = choose(("FAULT", "FAULT", "RUN"))
    is_known = name in _STATES
    options = choose(({}, {}, {"defaults": {"x": "RUN"}}))
    old = _make_enumeration(_STATES)
    match choose(("class", "class", "class without a default", "type", "type without a default")):
        case "type":
            return Job(old | {"default": "IDLE"}, new, name, name if is_known else "IDLE", True)
        case "type without a default":
            return Job(old, new, name, name, is_known and not options, options=options)
        case kind:
            state = IntEnum("State", _STATES)
            old_class = _make_class(state, *([state.IDLE] if kind == "class" else []))
            return Job(old, new, name, name, is_known and not options, old_class=old_class, options=options)


def _draw_large_float(choose):
    value = choose((123456.0, -1e9, 12.25))
    fits = abs(value) < 10_000
    new = choose(("decimal(6,2)", ["decimal(6,2)", 0]))
    if choose((False, False, True)):
        options = {"defaults": {"x": 7}}
        return Job("float64", new, value, value if fits else 7, fits, is_reader_newer=True, options=options)
    return Job("float64", new, value, value, fits, place=_draw_place(choose), is_reader_newer=True)


def _draw_renumbering(choose):
    symbols = choose((_STATES, {"RUN": 0, "IDLE": 1}, {"UNKNOWN": 0, "IDLE": 1, "RUN": 2}))
    name = choose([*_STATES])
    statement = choose(("$old = $new;", "int n = $new; $old = n;"))
    old, new = _make_enumeration(_STATES), _make_enumeration(symbols)
    return Job(old, new, name, name, symbols == _STATES, statement, _draw_place(choose))


def _draw_rescaling(choose):
    new = choose(("decimal(12,2)", "decimal(12,4)", "decimal(12,1)"))
    statement = choose(("$old = $new;", "long n = $new; $old = n;"))
    value = Decimal(choose(("1.5", "-20")))
    return Job("decimal(10,2)", new, value, value, new == "decimal(12,2)", statement, _draw_place(choose))


def _make_enumeration(symbols):
    return {"type": "enumeration32", "symbols": symbols}


def _make_class(type_, *default):
    return make_dataclass("Job", [("id", int), ("x", type_, *default)])
