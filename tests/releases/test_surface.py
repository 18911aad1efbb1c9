"""Programs keep working: nothing that a release offered leaves the public surface."""

import json
import re
from pathlib import Path

import pytest

import morph
import pbio_spark as pbio
from tests.releases.surface import REQUIRED, TREE, public_names, surface

SNAPSHOTS = {path.parent.name: path for path in sorted(Path(__file__).parent.glob("*/surface.json"))}

SUPERSEDED = {
    "0.1.0": {("ecode:Limits", "budget=10000000"), ("ecode:Function", "cost at 9"), ("morph:Lineage", "formats at 0")},
    "0.9.0": {("pbio_spark:Channel.subscribe", "on_unfilled=fail")},
}
"""Where releases contradict each other, the later one stands; docs/upgrading.md lists these."""


def breaks(release):
    # Up to 1.4.0, the reference printed the seven days of maxFileAge in seconds.
    offered = json.loads(SNAPSHOTS[release].read_text().replace("default 604800.0", "default 7d"))
    now = surface(name for name in offered if name.partition(":")[2].isidentifier())
    found = {(name, "gone") for name in offered.keys() - now.keys()}
    for name in offered.keys() & now.keys():
        old, new = set(offered[name]), set(now[name])
        found |= {(name, fact) for fact in old ^ new if fact.startswith(REQUIRED) == (fact in new)}
    return found


@pytest.mark.parametrize("release", SNAPSHOTS)
def test_nothing_leaves_the_surface(release):
    assert breaks(release) == SUPERSEDED.get(release, set())


def test_a_new_public_member_is_in_the_manual():
    """The next release would make it a promise."""
    released = {name for path in SNAPSHOTS.values() for name in json.loads(path.read_text())}
    released.add("ecode:Program.typed")  # then an attribute of instances, which snapshots do not list
    manual = "".join(page.read_text("utf-8") for page in TREE.glob("docs/**/*.md"))
    documented = set(re.findall(r"[`.](\w+)", manual))
    new = [name for name in surface(public_names()).keys() - released if ":" in name]
    assert [name for name in new if re.split("[:.]", name)[-1] not in documented] == []


def test_breaks_are_noticed(monkeypatch):
    monkeypatch.delattr(pbio.Channel, "unsubscribe")  # the last: restoring it keeps the order of the methods
    monkeypatch.setattr(pbio.Format.of, "__defaults__", None)
    monkeypatch.delitem(morph.errors.CODES, "MORPH_MAX_HOPS")
    assert breaks("0.9.0") >= {
        ("pbio_spark:Channel.unsubscribe", "gone"),
        ("pbio_spark:Format.of", "requires machine"),
        ("error MORPH_MAX_HOPS", "gone"),
    }
