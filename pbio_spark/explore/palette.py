"""The colours of the report and of the pictures."""

from __future__ import annotations

INK = "#1d2430"
PAPER = "#ffffff"
GREY = "#808a9b"
BLUE = "#3f86e0"
GREEN = "#1a9e8f"
"""Complete, or added."""
AMBER = "#eba31c"
"""Lossy, or changed."""
RED = "#d9485f"
"""Rejected, or removed."""
VIOLET = "#8a63d2"
"""Of another meaning."""
SERIES = (BLUE, AMBER, GREEN, RED, VIOLET, GREY)
"""For things that only need to be told apart."""

CSS = f".pbio {{ --grey: {GREY}; --blue: {BLUE}; --green: {GREEN}; --amber: {AMBER}; --red: {RED}; }}\n"


def mix(colour: str, share: float, base: str = PAPER) -> str:
    """A share of one colour in another, as `color-mix` computes it in the report.

    >>> mix("#000000", 0.25), mix("#ff0000", 0.5, "#0000ff")
    ('#bfbfbf', '#800080')
    """
    channels = zip(bytes.fromhex(colour[1:]), bytes.fromhex(base[1:]), strict=True)
    return "#" + bytes(round(share * own + (1 - share) * other) for own, other in channels).hex()


def pick_colour(number: int) -> str:
    """`SERIES`, then its darker and its lighter shades, and so on in turn."""
    turn, place = divmod(number % (3 * len(SERIES)), len(SERIES))
    return mix(SERIES[place], 0.5 if turn else 1, INK if turn == 1 else PAPER)


SOFT = mix(INK, 0.68)
"""Text of less weight."""
RULE = mix(GREY, 0.28)
