"""Writes the lists of differences into docs/reference/compatibility.md."""

from pathlib import Path

from tests.compat.catalogue import scenarios
from tests.compat.deviations import DEVIATIONS, LEFT_OUT

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "reference" / "compatibility.md"
BEGIN, END = "<!-- written by make reference -->", "<!-- to here -->"


def written() -> str:
    """The page with its generated part up to date."""
    own = [scenario.own for scenario in scenarios() if scenario.own]
    compared = len(scenarios()) - len(own)
    lines = [
        BEGIN,
        f"In {compared} scenarios, Konik's answers are compared with LittleHorse's. They differ in these points:",
        "",
        *(f"* {reason}" for reason in (*(deviation.reason for deviation in DEVIATIONS), *LEFT_OUT.values())),
        "",
        f"Another {len(own)} scenarios are recorded from Konik, because 1.2.1 lacks the feature or gets stuck:",
        "",
        *(f"* {reason}" for reason in own),
        "",
        END,
    ]
    before, _, rest = PAGE.read_text().partition(BEGIN)
    return before + "\n".join(lines) + rest.partition(END)[2]
