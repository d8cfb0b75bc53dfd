"""Tells scenarios to a server, and keeps what it answers: one file per feature, one part per scenario."""

import difflib
import re
from dataclasses import dataclass
from pathlib import Path

from tests.compat.asking import Server
from tests.compat.catalogue import RECORDS, Scenario
from tests.compat.deviations import Deviation, of
from tests.compat.partitioned import PARTITIONED
from tests.compat.story import Story

HEAD = "== "
MESSAGE = re.compile(r'(message|error_message): "((?:[^"\\]|\\.)*)"')


@dataclass(frozen=True)
class Told:
    """What a server has answered in one scenario."""

    text: str
    own_words: frozenset[str]


def tell(scenario: Scenario, server: Server) -> Told:
    story = Story(server)
    scenario.tell(story)
    story.conclude()
    return Told(str(story.record), frozenset(story.own_words))


def recorded(feature: str) -> dict[str, str]:
    """The records of a feature by scenario."""
    file = _file(feature)
    parts = re.split(f"^{HEAD}", file.read_text(), flags=re.MULTILINE)[1:] if file.exists() else []
    texts = (part.partition("\n") for part in parts)
    return {head.split()[0]: text.rstrip("\n") + "\n" for head, _, text in texts}


def write_records(feature: str, scenarios: list[Scenario], texts: dict[str, str]) -> None:
    """Writes the records of a feature, those of Konik marked as such."""
    parts = [
        f"{HEAD}{scenario.name}{' (recorded from Konik)' if scenario.own else ''}\n{texts[scenario.name]}"
        for scenario in scenarios
        if scenario.feature == feature and scenario.name in texts
    ]
    _file(feature).write_text("\n".join(parts))


def _file(feature: str) -> Path:
    return RECORDS / f"{feature}.txt"


def differences(scenario: Scenario, told: Told, partitions: int = 1) -> str:
    """Where the server has answered otherwise than the record says, deviations apart; empty if nowhere."""
    expected = recorded(scenario.feature).get(scenario.name)
    if expected is None:
        return f"{scenario.name} is not recorded yet: make reference"
    if partitions > 1 and (blur := PARTITIONED.get(scenario.name)) is not None:
        expected, told = blur(expected), Told(blur(told.text), told.own_words)
    return parting(expected, told, of(scenario.name))


def parting(expected: str, told: Told, deviations: list[Deviation]) -> str:
    """The lines in which a record and what was told differ, but for these deviations."""
    for deviation in deviations:
        expected = deviation.applied(expected)
    before, now = (_comparable(text, told.own_words) for text in (expected, told.text))
    return "\n".join(difflib.unified_diff(before, now, "recorded", "answered", lineterm="", n=1))


def _comparable(text: str, own_words: frozenset[str]) -> list[str]:
    """Servers word their messages as they like; what a scenario has said itself must be in them."""

    def words(found: re.Match[str]) -> str:
        return f"{found[1]}: {sorted(word for word in own_words if word in found[2])}"

    return [MESSAGE.sub(words, line) for line in text.splitlines()]
