"""The C logs of three firmwares. The second has `soc` in tenths, and the third renames and rescales the voltage."""

import struct
from pathlib import Path

import numpy as np

HEADERS = {
    "v1/*": """struct pack {
        unsigned seq;
        unsigned short volt_mv;
        short temp;
        unsigned char soc; ///< state of charge [%]
        unsigned char fan;
    } __attribute__((packed));""",
    "v2/*": """struct pack {
        unsigned seq;
        unsigned short volt_mv;
        short temp;
        unsigned short soc; ///< state of charge [0.1 %]
        unsigned short cycles;
    } __attribute__((packed));""",
    "v3/*": """struct pack {
        unsigned seq;
        unsigned ticks;
        float volt_v;
        short temperature;
        unsigned short soc; ///< state of charge [0.1 %]
        unsigned short cycles;
    } __attribute__((packed));""",
}
COUNT = 600
STEPS = np.arange(COUNT)
SOC = (60 + 35 * np.cos(STEPS / 46)).astype(int)
VOLT = (38_000 + 40 * SOC + 90 * np.sin(STEPS)).astype(int)
TEMP = (250 + 30 * np.sin(STEPS / 17)).astype(int)

FIRST = {"from": "v2/*", "to": "v1/*", "changes": {"soc": "round(soc / 10.0)", "fan": None}}
SECOND = {"from": "v3/*", "to": "v2/*", "changes": {"volt_mv": "round(volt_v * 1000)", "temp": "temperature"}}


def write_log(path: Path, layout: str, *columns) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(struct.pack(layout, *row) for row in zip(*columns, strict=True)))


def write_fleet(folder: Path) -> Path:
    for name in ("a.bin", "b.bin"):
        write_log(folder / "v1" / name, "<IHhBB", STEPS, VOLT, TEMP, SOC, STEPS % 2)
        write_log(folder / "v2" / name, "<IHhHH", STEPS, VOLT, TEMP, SOC * 10, STEPS // 500)
        write_log(folder / "v3" / name, "<IIfhHH", STEPS, STEPS * 100, VOLT / 1000, TEMP, SOC * 10, STEPS // 500)
    return folder


def edit(entry: dict, **changes) -> dict:
    return {**entry, "changes": entry["changes"] | changes}
