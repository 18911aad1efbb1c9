"""The doubts about fixed arrays that a step pads or cuts, and their hints."""

import json

import pytest

import pbio_spark as pbio
from tests.hints.following import Hint, put, read

ENTRY = r"transforms=\[.*?\}\]"
RENAME = '[{"changes": {"rh": "humidity"}}]'


def pack(cells, name="rh"):
    return {"pack": {name: "int32", "cells": cells}}


SHORT, LONG = pack("int16[2]"), pack("int16[3]", "humidity")
EVOLVED = pbio.evolve(SHORT, LONG, changes={"rh": "humidity"})
SHRUNK = pbio.evolve(pack("int16[3]"), SHORT, changes={})


def put_both(new=LONG):
    put(SHORT, {"rh": 1, "cells": [1, 2]})
    put(new, {"humidity": 2, "cells": [3, 4, 5]}, path="in/2.ffs")


def reading(version, **options):
    return lambda text: read(text, readerFormat=version, **options)


PADDED = {"humidity": [1, 2], "cells": [None, [3, 4, 5]]}
CUT = {"rh": [1, 2], "cells": [[1, 2], [3, 4]]}
HINTS = {
    "an entry pads": Hint(reading(LONG), ENTRY, PADDED, f"transforms={RENAME}", given=put_both),
    "an entry cuts": Hint(reading(SHORT), ENTRY, CUT, f"transforms={RENAME}", given=put_both),
    "a list marks the rest": Hint(
        reading(LONG),
        r'(transforms=.*?)None(\}\}\]).* write (".*?")',
        PADDED | {"cells": [[1, 2, -1], [3, 4, 5]]},
        f"transforms={RENAME}",
        r"\1\3\2",
        put_both,
    ),
    "an inverse pads": Hint(reading(EVOLVED), ENTRY, PADDED, given=lambda: put_both(EVOLVED)),
    "a stored step pads": Hint(
        reading(pack("int16[3]")),
        ENTRY,
        {"rh": [1], "cells": [None]},
        given=lambda: put(SHRUNK, {"rh": 1, "cells": [1, 2]}),
    ),
}


@pytest.mark.more
@pytest.mark.parametrize("name", HINTS)
def test_the_entry_in_the_hint_gives_no_zeros(name, caplog):
    assert HINTS[name].follow(caplog) == HINTS[name].expected


def test_an_array_of_structures_is_left_null(caplog):
    old, new = ({"pack": {"n": "int32", "cells": f"cell[{n}]"}, "cell": {"mv": "int16"}} for n in (1, 2))
    put(old, {"n": 1, "cells": [{"mv": 1}]})
    put(new := pbio.evolve(old, new, changes={}), {"n": 2, "cells": [{"mv": 2}] * 2}, path="in/2.ffs")
    assert Hint(reading(new), ENTRY, None).follow(caplog)["cells"] == [None, [{"mv": 2}] * 2]


def test_the_entry_has_no_upgrade_that_does_not_compile(caplog):
    put(old := pack("int16[2]"), {"rh": 1, "cells": [1, 2]})
    put(new := pack("char[4]", "humidity"), {"humidity": 2, "cells": "abc"}, path="in/2.ffs")
    entries = [{"from": new, "to": old, "changes": {"rh": "humidity"}}]
    hint = Hint(reading(old), ENTRY, None, f"transforms={json.dumps(entries)}")
    assert hint.follow(caplog) == {"rh": [1, 2], "cells": [[1, 2], [97, 98]]}


def test_zeros_are_a_warning_with_strict_false(caplog):
    put_both(EVOLVED)
    assert read(readerFormat=EVOLVED, strict=False)["cells"] == [[1, 2, 0], [3, 4, 5]]
    assert ["PBIO_RESIZED_ARRAY" in text for text in caplog.messages] == [True]


def test_a_query_that_gets_no_zeros_has_no_doubt():
    put_both(EVOLVED)
    assert reading(EVOLVED, columns=["humidity"])("") == {"humidity": [1, 2]}
    assert reading(SHORT)("") == CUT
    assert read()["cells"] == [[1, 2], [3, 4, 5]]


@pytest.mark.more
@pytest.mark.parametrize("is_stored", [True, False])
@pytest.mark.parametrize(
    ("old", "new", "value", "expected"),
    [
        ("int16[2]", "(*int16)[3]", [1, 2], [1, 2, None]),
        ("float32[1]", "float32[2]", [1], pytest.approx([1, float("nan")], nan_ok=True)),
        ("char[2]", "char[4]", "ab", "ab"),
    ],
)
def test_an_array_that_can_show_its_end_is_no_doubt(is_stored, old, new, value, expected):
    put(pack(old), {"rh": 1, "cells": value})
    new = pack(new, "humidity")
    version = pbio.evolve(pack(old), new, changes={"rh": "humidity"}) if is_stored else new
    assert reading(version)("" if is_stored else f"transforms={RENAME}")["cells"] == [expected]


def test_a_subscriber_is_told_the_upgrade_that_its_sender_needs(caplog, tmp_path_factory):
    def receive(text):
        space = pbio.ChannelSpace.create(tmp_path_factory.mktemp("space"))
        space.create_channel("c", SHORT).submit({"rh": 1, "cells": [1, 2]})
        version = pbio.evolve(SHORT, LONG, changes={"rh": "humidity"}, upgrade=eval(text))
        with space.evolve_channel("c", version).subscribe(start="earliest") as subscription:
            return [event.values["cells"] for event in subscription.events()]

    assert Hint(receive, r"upgrade=(\{.*?\})", None, "None").follow(caplog) == [None]
