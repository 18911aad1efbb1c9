"""Folders of versions."""

from __future__ import annotations

from pathlib import Path

import pbio_spark as pbio
from pbio_spark import FLOAT32, INT16, INT32, INT64, STRING, Field, Format, Notes, record

V1 = record("Reading", [Field("station", INT32), Field("temp", FLOAT32, Notes(units="C")), Field("flag", INT16)])
V2 = record("Reading", [Field("station", INT32), Field("temp", FLOAT32, Notes(units="C")), Field("place", STRING)])
V3 = record("Reading", [Field("station", INT64), Field("temp", FLOAT32, Notes(units="K")), Field("places", STRING)])
BACK = "{ old.station = new.station; old.temp = new.temp - 273; old.place = new.places; }"
FIRST, SECOND = Format.of(V1, "sparc"), Format.of(V2, "i386")
THIRD = pbio.evolve(SECOND, Format.of(V3, "x86-64"), BACK)

ODD = ['<img src=x onerror="document.title=1">', "cost_$_per_$", 'it\'s "so" &amp;', "</script><b>", "a\x1b[2J"]
"""Names that must stay text."""


def write(path: Path, form: Format, count: int = 1) -> None:
    with pbio.FileWriter(path) as writer:
        writer.describe(form)
        for _ in range(count):
            writer.data(form, {f.name: "roof" if f.type == STRING else 1 for f in form.record.fields})


def three(folder: Path) -> Path:
    """Three versions; the second from two machines, once compressed."""
    (folder / "later").mkdir(parents=True)
    write(folder / "1.ffs", FIRST, 2)
    write(folder / "2.ffs.gz", SECOND, 3)
    write(folder / "3.ffs.zst", Format.of(V2, "x86-64"), 4)
    write(folder / "later" / "4.ffs", THIRD, 5)
    return folder


def odd(folder: Path) -> Path:
    """Two versions whose names, units and transform look like markup and formulas."""
    folder.mkdir()
    old = Format.of(record("<i>$a_$", [Field(name, INT32, Notes(units="<u>")) for name in ODD[:2]]))
    new = Format.of(record("<i>$a_$", [Field(name, INT32, Notes(units="$^$")) for name in ODD[1:]]))
    write(folder / "<s>1.ffs", old)
    write(folder / "<s>2.ffs", pbio.evolve(old, new, "{ /* </pre><script>document.title=1</script> */ }"))
    return folder


def many(folder: Path, count: int) -> Path:
    """Versions that each gain a field and lose one."""
    for number in range(count):
        fields = [Field(f"f{n}", INT32) for n in range(number, number + 3)]
        write(folder / f"{number:03}.ffs", Format.of(record("Telemetry", fields)))
    return folder
