"""The model of the drawn jobs: histories of the type `trip`, whose rows show by themselves whether they are right.

A trip is as many kilometres long as its `id`, has the load `id` in the first version, and costs `id + 0.5`.
"""

import math
from dataclasses import dataclass, replace
from functools import cache
from itertools import count

import pbio_spark as pbio

PER_KILOMETRE = {"km": 1, "m": 1000, "cm": 100_000, "ft": 1000 / 0.3048, "mile": 1 / 1.609344}
NEXT_UNIT = {"km": "m", "m": "cm", "cm": "ft", "ft": "m"}
NEXT_PRICE = {"fee": "fare", "fare": "fares", "fares": "faresum"}
NAMINGS = ("Format", "ID", "type", "number", "number", "oldest", "latest", "nothing", "nothing")


@dataclass(frozen=True)
class Version:
    """
    Attributes:
        scale: of the load, which no unit tells.
        price: the name of the field with the price.
        extras: the fields that other versions may lack.
        parent: the version that its author started from.
        is_linked: whether the author has called `evolve`.
    """

    unit: str = "km"
    scale: float = 1.0
    price: str = "fee"
    extras: tuple = ("note",)
    parent: Version | None = None
    is_linked: bool = True

    @property
    def type(self):
        fields = {"id": "int64", "length": {"type": "float64", "units": self.unit}, "load": "float64"}
        extras = {name: "string" if name == "note" else "float64" for name in self.extras}
        return {"trip": fields | {self.price: "float64"} | extras}

    @property
    def format(self):
        return _make_format(self)

    @property
    def lineage(self):
        """The versions that led to this one, and then itself."""
        return [*(self.parent.lineage if self.parent else ()), self]

    def show(self, id_):
        row = {"id": id_, "length": float(id_ * PER_KILOMETRE[self.unit]), "load": id_ * self.scale}
        extras = {name: f"trip {id_}" if name == "note" else id_ / 4 for name in self.extras}
        return row | {self.price: id_ + 0.5} | extras

    def spell(self, naming):
        """Return what a job gives to name this version; None for `nothing`."""
        number = f"trip@{len(self.lineage)}"
        names = {"Format": self.format, "ID": self.format.id.hex(), "type": self.type, "number": number}
        return (names | {"oldest": "oldest", "latest": "latest"}).get(naming)

    def accepts(self, rows, ids, columns=None):
        """Whether these are the trips with the IDs, in this version. A sender may have lacked an extra field."""
        return sorted(row["id"] for row in rows) == sorted(ids) and all(self._is_right(row, columns) for row in rows)

    def _is_right(self, row, columns):
        shown = self.show(row["id"])
        for name in columns or shown:
            found = row.get(name)
            if found is None and name in self.extras:
                continue
            if found != shown[name] and not (isinstance(found, float) and math.isclose(found, shown[name])):
                return False
        return True

    def __str__(self):
        fields = " ".join((self.unit, f"x{self.scale:g}", self.price, *self.extras))
        return f"{len(self.lineage)}:({fields}{'' if self.is_linked else ', without evolve'})"


@cache
def _make_format(version):
    parent = version.parent
    if parent is None or not version.is_linked:
        return pbio.Format.of(version.type)
    return pbio.evolve(parent.format, version.type, changes=find_changes(parent, version))


def find_changes(parent, version):
    """Return the `changes` that compute the fields of one version from those of another."""
    changes = {name: None for name in parent.extras if name not in version.extras}
    if parent.scale != version.scale:
        changes["load"] = f"load * {parent.scale / version.scale}"
    if parent.price != version.price:
        changes[parent.price] = version.price
    return changes


FIRST = Version()
BACKFILLED = Version(parent=Version("mile", 0.5))
"""Has the type of `FIRST`, and puts a version before it."""


def follow(parent, change, is_linked=True):
    extras = parent.extras
    changed = {
        "unit": {"unit": NEXT_UNIT[parent.unit]},
        "scale": {"scale": parent.scale * 4},
        "rename": {"price": NEXT_PRICE[parent.price]},
        "add": {"extras": (*extras, f"tip{len(parent.lineage)}")},
        "drop": {"extras": extras[1:]} if extras else {"extras": ("toll",)},
        "fork": {"unit": "mile", "scale": 64.0},
    }
    return replace(parent, **changed[change], parent=parent, is_linked=is_linked)


def draw_history(random):
    """Return some versions in the order in which senders took them up.

    A step without `evolve` leaves no evidence of a scale, so such a history keeps its scale.
    """
    shape = random.choice(("line", "line", "line", "line", "fork", "backfill", "unannounced", "unannounced"))
    changes = ("unit", "rename", "add", "drop", *(() if shape == "unannounced" else ("scale", "scale")))
    length = random.choice((1, 1, 2))
    versions = [FIRST]
    for number in range(1, length + 1):
        is_linked = shape != "unannounced" or number < length
        versions.append(follow(versions[-1], random.choice(changes), is_linked))
    if shape == "fork":
        versions.append(follow(random.choice(versions[:-1]), "fork"))
    if shape == "backfill":
        versions.append(BACKFILLED)
    return versions


def draw_some(random, versions):
    """Return at least one of the versions, and most often all."""
    return [one for one in versions if random.random() < 0.75] or [random.choice(versions)]


def list_meant(versions, version, name):
    """List the versions that a reader may mean by a name, which is that of `version` unless a hint gave it."""
    known = list(dict.fromkeys(one for end in versions for one in end.lineage))
    if isinstance(name, dict):
        return [one for one in known if one.type == name]
    if name == version.spell("number"):
        return [version]
    if name == "oldest":
        return [one for one in known if not (one.parent and one.is_linked)]
    id_ = name.id.hex() if isinstance(name, pbio.Format) else name
    return [one for one in known if one.format.id.hex() == id_] or known


def store(folder, versions, first_id=1, names=None):
    """Write a file with one trip for each version. Names that sort otherwise than the history give another order."""
    folder.mkdir(parents=True, exist_ok=True)
    for id_, name, version in zip(count(first_id), names or count(first_id), versions):
        with pbio.open_writer(folder / f"{name}.ffs", version.format) as writer:
            writer.write(version.show(id_))


def by_id(rows):
    return sorted(map(dict, rows), key=lambda row: row["id"])


def describe(versions):
    return " ".join(map(str, versions))
