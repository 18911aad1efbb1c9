"""The orders of a shop in six versions, and a plain Python model of what each version says about an order.

Version 2 renames `dollars` to `price`, 3 changes `weight` from pounds to kilograms, 4 adds `coupon`, 5 moves `lat` and
`lon` into the struct `place`, and 6 gives `status` the member `shipped`, which is `paid` to earlier versions.
"""

from pathlib import Path

import pbio_spark as pbio

POUND = 0.45359237
VERSIONS = range(1, 7)


def declare(version):
    members = ["open", "paid", "shipped"] if version >= 6 else ["open", "paid"]
    fields = {
        "id": "int64",
        "cust": "int32",
        "price" if version >= 2 else "dollars": "float64",
        "weight": {"type": "float64", "units": "kg" if version >= 3 else "lb"},
        "status": {"type": "enumeration32", "symbols": {member: number for number, member in enumerate(members)}},
    }
    if version >= 4:
        fields["coupon"] = "int32"
    position = {"lat": "float64", "lon": "float64"}
    if version >= 5:
        return {"order": fields | {"place": "position"}, "position": position}
    return {"order": fields | position}


TYPES = {version: declare(version) for version in VERSIONS}
CHANGES = {
    2: {"dollars": "price"},
    5: {"lat": "place.lat", "lon": "place.lon"},
    6: {"status": "status == shipped ? paid : status"},
}
FORMATS = {1: pbio.Format.of(TYPES[1])}
for version in VERSIONS[1:]:
    FORMATS[version] = pbio.evolve(FORMATS[version - 1], TYPES[version], changes=CHANGES.get(version, {}))


def order(number, version):
    """An order as a reader of the version should get it. Version 1 sent orders 10 to 12, version 2 orders 20 to 22."""
    sender = number // 10
    kilograms = number / 4
    row = {
        "id": number,
        "cust": number % 3,
        "price" if version >= 2 else "dollars": number * 1.5,
        "weight": kilograms if version >= 3 else kilograms / POUND,
        "status": "shipped" if number == 61 and version >= 6 else ["open", "paid"][number % 2],
    }
    if version >= 4:
        row["coupon"] = number % 7 if sender >= 4 else None
    position = {"lat": 40 + number / 8, "lon": -number / 2}
    return row | ({"place": position} if version >= 5 else position)


def orders(version, senders=VERSIONS):
    return [order(10 * sender + index, version) for sender in senders for index in range(3)]


def land(folder, senders, formats=FORMATS):
    """Each of these versions writes its orders to a file."""
    Path(folder).mkdir(exist_ok=True)
    for sender in senders:
        with pbio.open_writer(f"{folder}/{sender}.ffs", formats[sender]) as writer:
            writer.write(orders(sender, [sender]))
