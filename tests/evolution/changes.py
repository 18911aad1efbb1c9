"""43 changes that real projects have made to their records, each reduced to the fields that change."""

from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from math import nan


@dataclass(frozen=True)
class Change:
    """
    Attributes:
        old, new: `name:type` for each field, with a unit after `@`; or a whole type.
        same: the values of one record in both versions, old first.
        down, up: likewise, for a record that only gives the other in this direction; or an error code in its place.
        plain: where the table of all versions differs from these reads: columns of the new records, "oldest", or an
            error.
    """

    old: object
    new: object
    changes: dict
    same: tuple = ()
    down: tuple = ()
    up: tuple = ()
    upgrade: dict | None = None
    ecode: str | None = None
    plain: object = field(default_factory=dict)


TWO_MEANINGS = (
    *("3 wider marker", "5 marker to null", "16 renumbered byte", "17 renamed state", "21 speed in place"),
    *("33 another epoch", "36 renamed metric"),
)
"""The changes after which a read of the changed field must name a version."""


def states(*names, default=None):
    symbols = {name: number for number, name in enumerate(names)}
    return {"r": {"s": {"type": "enumeration32", "symbols": symbols, "default": default}}}


BAD = "PBIO_VALUE_BEYOND_TYPE"
LONG_MAX, INT_MAX = 2**63 - 1, 2**31 - 1
PACK = """{
    long ticks = new.elapsed, power = 0;
    while (ticks > 8191) { ticks >>= 3; power++; }
    old.packed = power << 13 | ticks;
}"""

CHANGES = {
    "1 longer symbol": Change(
        "symbol:char[4] n:int32",
        "n:int32 symbol:char[9]",
        {},
        (["ES", 1], [1, "ES"]),
        down=(BAD, [2, "ESZ4 C50"]),
        plain={"symbol": ["ES", "ESZ4 C50"], "n": [1, 2]},
    ),
    "2 new markers": Change(
        "key:uint32 day:uint16",
        "key:uint64 leg:int64 side:char[2]",
        {"day": None},
        upgrade={"leg": "LONG_MAX", "side": '"N"'},
        up=([7, 1], [7, LONG_MAX, "N"]),
        down=([8, None], [8, 2, "B"]),
    ),
    "3 wider marker": Change(
        "q:int32",
        "q:int64",
        {"q": "q == LONG_MAX ? INT_MAX : q"},
        ([INT_MAX], [LONG_MAX]),
        upgrade={"q": "q == INT_MAX ? LONG_MAX : q"},
        up=([5], [5]),
    ),
    "4 new kinds": Change(
        "a:char[3] b:char[3]",
        "a:char[8] b:char[8] kind:uint8",
        {},
        (["x", "y"], ["x", "y", 255]),
        upgrade={"kind": "255"},
    ),
    "5 marker to null": Change(
        "p:int64",
        "p:*int64",
        {"p": "present(p) ? p : LONG_MAX"},
        ([LONG_MAX], [None]),
        upgrade={"p": "p == LONG_MAX ? NULL : p"},
        up=([5], [5]),
        down=([6], [6]),
    ),
    "6 scaled degrees": Change(
        "lat:int32",
        "deg:float64",
        {"lat": "deg * 1e7"},
        ([473977419], [47.3977419]),
        down=(BAD, [nan]),
        plain=BAD,
    ),
    "7 millimetres": Change("alt:int32@mm", "altitude:float64@m", {"alt": "altitude"}, ([488123], [488.123])),
    "8 longer array": Change(
        "v:float32[2]",
        "v:float32[3]",
        {},
        up=([[1.0, 2.0]], [[1.0, 2.0, None]]),
        down=([[3.0, 4.0]], [[3.0, 4.0, 5.0]]),
        plain={"v": [[3.0, 4.0, 5.0]]},
    ),
    "9 computed flag": Change(
        "index:int8 valid:bool",
        "source:int8 synth:float32",
        {"index": "source", "valid": "source > 0"},
        ([2, True], [2, nan]),
        upgrade={"synth": "NAN"},
    ),
    "10 constant": Change(
        "volts:float32 serial:uint16", "volts:float32", {"serial": "0"}, ([3.5, 0], [3.5]), up=([4.0, 9], [4.0])
    ),
    "11 half of a record": Change(
        "volts:float32 serial:uint16",
        {"info": {"serial": "uint16"}},
        {"volts": None},
        down=([None, 8], [8]),
        up=([4.0, 9], [9]),
    ),
    "12 new angles": Change("yaw:float32", "roll:float32 yaw:float32", {}, ([1.5], [0.0, 1.5]), upgrade={"roll": "0"}),
    "13 same fields": Change("code:uint32", "code:uint32", {}, ([3], [3])),
    "14 saturation": Change(
        "to:uint8",
        "to:uint16",
        {"to": "to > 255 ? 255 : to"},
        ([7], [7]),
        upgrade={"to": "to"},
        down=([255], [300]),
        plain={"to": [7, 300]},
    ),
    "15 removed state": Change(
        states("INIT", "IDLE", "ARMED"), states("IDLE", "ARMED"), {}, (["ARMED"], ["ARMED"]), up=(["INIT"], BAD)
    ),
    "16 renumbered byte": Change("s:uint8", "s:uint8", {"s": "s + 1"}, ([2], [1]), up=([0], BAD)),
    "17 renamed state": Change(
        states("STANDBY", "ARMED"),
        states("ARMED", "DISARMED"),
        {"s": "s == DISARMED ? STANDBY : s"},
        (["STANDBY"], ["DISARMED"]),
        down=(["ARMED"], ["ARMED"]),
        up=(["ARMED"], ["ARMED"]),
    ),
    "18 scalars to an array": Change(
        "x:float32 y:float32", "at:float32[2]", {"x": "at[0]", "y": "at[1]"}, ([1.0, 2.0], [[1.0, 2.0]])
    ),
    "19 microseconds": Change(
        "ms:uint32", "us:int64", {"ms": "us / 1000"}, ([5_000_000], [5_000_000_000]), upgrade={"us": "ms * 1000"}
    ),
    "20 two clocks": Change(
        "ms:uint32 t:uint32@ms",
        "gms:uint32 us:int64@us",
        {"ms": "gms", "t": "us"},
        ([9, 5_000_000], [9, 5_000_000_000]),
    ),
    "21 speed in place": Change("speed:uint32", "speed:float32", {"speed": "round(speed * 100)"}, ([1250], [12.5])),
    "22 renamed arrays": Change(
        {"cloud": {"chan": "c[]"}, "c": {"vals": "float32[]"}},
        {"points": {"channels": "c[]"}, "c": {"values": "float32[]"}},
        {"chan": "channels", "chan.vals": "channels.values"},
        ([[{"vals": [1.0]}]], [[{"values": [1.0]}]]),
    ),
    "23 renamed record": Change({"cam": {"width": "uint32"}}, {"camera": {"width": "uint32"}}, {}, ([640], [640])),
    "24 new structure": Change(
        "width:uint32",
        {"r": {"width": "uint32", "roi": "box"}, "box": {"x": "uint32", "w": "uint32"}},
        {},
        ([640], [640, {"x": 0, "w": 640}]),
        upgrade={"roi.x": "0", "roi.w": "width"},
    ),
    "25 open array": Change(
        "d:float64[2]",
        "d:float64[] model:string",
        {},
        ([[1.0, 2.0]], [[1.0, 2.0], "bob"]),
        upgrade={"model": '"bob"'},
        down=(BAD, [[1.0], "other"]),
        plain={"d": [[1.0, 2.0], [1.0]]},
    ),
    "26 number to text": Change("value:float32", "value:string", {}, ([12.5], ["12.5"])),
    "27 empty array": Change(
        "p:float64[]", "p:float64[] effort:float64[]", {}, ([[1.0]], [[1.0], []]), upgrade={"effort": "{}"}
    ),
    "28 lower case": Change("K:float64[2]", "k:float64[2]", {"K": "k"}, ([[1.0, 2.0]], [[1.0, 2.0]]), plain="oldest"),
    "29 packed time": Change(
        "packed:uint16 uid:uint16",
        "elapsed:float32 uid:uint32",
        {},
        ([7 << 13 | 4096, 5], [2.0**33, 5]),
        upgrade={"elapsed": "(packed & 8191) << 3 * (packed >> 13)"},
        ecode=PACK,
    ),
    "30 wider copy": Change(
        "began:uint32", "began:uint32 began64:int64", {}, ([2**32 - 1], [2**32 - 1] * 2), upgrade={"began64": "began"}
    ),
    "31 moved bits": Change(
        "bits:uint8 rank:int8",
        "returns:uint8 angle:int16",
        {"bits": "returns & 7 | (returns >> 4 & 7) << 3", "rank": "round(angle * 0.006)"},
        ([0o32, -9], [0x32, -1500]),
        upgrade={"returns": "bits & 7 | (bits >> 3 & 7) << 4", "angle": "round(rank / 0.006)"},
    ),
    "32 flags to booleans": Change(
        "flags:uint16",
        "low:bool high:bool",
        {"flags": "low | high << 8"},
        ([256], [False, True]),
        upgrade={"low": "flags & 1", "high": "flags & 256"},
    ),
    "33 another epoch": Change("t:float64", "t:float64", {"t": "t + 1e9"}, ([1e9 + 0.5], [0.5])),
    "34 names with dots": Change("net.port:int32", "server.port:int32", {"net.port": "server.port"}, ([80], [80])),
    "35 merged fields": Change(
        "a:*int32 b:*int32",
        "db:*int32",
        {"a": "db", "b": "db"},
        ([None, None], [None]),
        up=([None, 2], [2]),
        down=([3, 3], [3]),
    ),
    "36 renamed metric": Change(
        {"duration": {"v": {"type": "float64", "units": "ms"}}},
        {"request": {"v": {"type": "float64", "units": "s"}}},
        {},
        ([1500.0], [1.5]),
    ),
    "37 first of a list": Change(
        "owners:string[]", "owner:string", {"owners": "{owner}"}, ([["a"]], ["a"]), up=([[]], [None])
    ),
    "38 promotions": Change(
        "n:int32 d:decimal(9,2) o:int32",
        "n:int64 d:decimal(18,2) o:*int32",
        {},
        ([1, Decimal("1.50"), 2],) * 2,
        down=([1, Decimal("0.01"), None],) * 2,
    ),
    "39 double": Change(
        "x:float32", "x:float64", {}, ([0.5], [0.5]), down=([0.10000000149011612], [0.1]), plain={"x": [0.5, 0.1]}
    ),
    "40 wide decimal": Change(
        "d:decimal(10,2)",
        "d:decimal(38,2)",
        {},
        ([Decimal("-1.50")],) * 2,
        down=(BAD, [Decimal(2**64)]),
        plain={"d": [Decimal("-1.50"), Decimal(2**64)]},
    ),
    "41 text to bytes": Change("s:string", "s:binary", {}, (["é"], ["é".encode()])),
    "42 unknown state": Change(
        states("IDLE", "RUN", default="IDLE"),
        states("IDLE", "RUN", "HOLD"),
        {},
        (["RUN"], ["RUN"]),
        down=(["IDLE"], ["HOLD"]),
        plain={"s": ["RUN", "HOLD"]},
    ),
    "43 timestamp": Change(
        "t:uint32@s", "t:timestamp", {}, ([1_700_000_000], [datetime(2023, 11, 14, 22, 13, 20, tzinfo=UTC)])
    ),
}


def spell(type_):
    """The JSON of a type, with a key."""
    if isinstance(type_, str):
        fields = (text.replace("@", ":").split(":") for text in type_.split())
        type_ = {"r": {name: dict(zip(("type", "units"), notes, strict=False)) for name, *notes in fields}}
    name = next(iter(type_))
    return {**type_, name: {"id": "int32", **type_[name]}}
