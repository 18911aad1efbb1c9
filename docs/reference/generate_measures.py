"""Writes `morph/measures.json`, which keeps Pint's answers for common units."""

import json
from pathlib import Path

from morph.spellings import COMMON_NAMES, find_registry, list_readings, measure_by_pint

MEASURES = Path(__file__).parents[2] / "morph" / "measures.json"

FURTHER_UNITS = (
    *("", "1", "%", "C", "F", "°C", "°F", "celsius", "fahrenheit", "kelvin", "µm", "µs", "in", "oz", "atm", "mmHg"),
    *("meter", "second", "minute", "hour", "day", "degree", "radian", "byte", "Ah", "mAh"),
    *("m/s", "cm/s", "mm/s", "km/h", "ft/s", "m s-1", "m/s^2", "m s-2", "rad/s", "deg/s"),
)
"""Logarithmic units and differences of temperatures do not belong here, since Pint has further rules for them."""


def measures() -> str:
    """Return the JSON, with a line for each way of reading a unit."""
    units = [*(name for name in COMMON_NAMES if name in find_registry()), *FURTHER_UNITS]
    readings = sorted({reading for unit in units for (reading,) in list_readings(unit)})
    lines = (
        f"{json.dumps(unit)}: {json.dumps(measure_by_pint(unit), default=str, sort_keys=True)}" for unit in readings
    )
    return "{\n" + ",\n".join(lines) + "\n}\n"
