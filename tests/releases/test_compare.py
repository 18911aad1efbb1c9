"""The comparison with a release notices each kind of difference that it forbids."""

import pytest

from tests.releases.against.hints import list_remedies
from tests.releases.against.outcomes import CRASH, Outcome
from tests.releases.against.reads import Read
from tests.releases.against.verdicts import Trial, find_breach

RIGHT = Outcome([500.0], is_right=True, ids=["a"])
WRONG = Outcome([0.5])
ERROR = Outcome(code="PBIO_TWO_MEANINGS")


@pytest.mark.parametrize(
    ("default", "strict", "now", "rule"),
    [
        (RIGHT, RIGHT, RIGHT, None),
        (WRONG, WRONG, WRONG, None),
        (WRONG, ERROR, ERROR, None),
        (RIGHT, ERROR, ERROR, None),
        (RIGHT, ERROR, RIGHT, None),
        (ERROR, ERROR, RIGHT, None),
        (WRONG, ERROR, Outcome([0.5], is_noticed=True), None),
        (ERROR, ERROR, Outcome(code=CRASH), "1"),
        (RIGHT, RIGHT, WRONG, "1"),
        (WRONG, ERROR, RIGHT, "1"),
        (RIGHT, RIGHT, ERROR, "3"),
        (RIGHT, RIGHT, Outcome([500.0], is_right=True, ids=["a"], warnings=["the column 'tip' is null"]), "3"),
        (WRONG, ERROR, WRONG, "4"),
        (ERROR, ERROR, WRONG, "4"),
        (RIGHT, RIGHT, Outcome([500.0], is_right=True, ids=["b"]), "5"),
    ],
)
def test_a_difference_breaks_its_rule(default, strict, now, rule):
    breach = find_breach(Trial(default, strict, now))
    assert (breach and breach.partition(":")[0]) == rule


@pytest.mark.parametrize(
    ("hint", "remedies"),
    [
        (
            'give readerFormat="trip@1" (km) or readerFormat=oldest',
            [{"readerFormat": one} for one in ("trip@1", "oldest")],
        ),
        ("name its ID: 02000040bffe471069fe4bf2 (km)", [{"readerFormat": "02000040bffe471069fe4bf2"}]),
        ('give transforms=[{"changes": {"fee": None}}]; or not', [{"transforms": [{"changes": {"fee": None}}]}]),
        ("give strict=false", []),
    ],
)
def test_the_options_are_taken_from_a_hint(hint, remedies):
    assert list_remedies(f"[PBIO_TWO_MEANINGS] onUnfilled=warn\n  hint: {hint}", Read(0)) == remedies
