"""Three versions of a type, for the tests of channels that evolve."""

import pbio_spark as pbio

F, C = ({"type": "float64", "units": unit} for unit in ("degF", "degC"))
V1 = pbio.Format.of(pbio.parse_record({"sensor": {"n": "int64", "rh": "float64", "temp": F}}))
PLAIN_V2 = {"sensor": {"n": "int64", "humidity": "float64", "temp": C, "site": "string"}}
V2 = pbio.evolve(V1, PLAIN_V2, changes={"rh": "humidity"})
V3 = pbio.evolve(
    V2, {"sensor": {"n": "int64", "wet": "float64", "temp": C, "site": "string"}}, changes={"humidity": "wet"}
)
VERSIONS = V1, V2, V3


def row(version, n, site="roof"):
    """The same reading in each version, from 1: water boils."""
    if version == 1:
        return {"n": n, "rh": n / 2, "temp": 212.0}
    return {"n": n, "humidity" if version == 2 else "wet": n / 2, "temp": 100.0, "site": site}
