"""Runs scenarios against a server, and compares its answers with the records: one file for each feature."""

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
class Transcript:
    """A server's answers in one scenario."""

    text: str
    own_words: frozenset[str]


def run_scenario(scenario: Scenario, server: Server) -> Transcript:
    story = Story(server)
    scenario.tell(story)
    story.conclude()
    return Transcript(str(story.record), frozenset(story.own_words))


def recorded(feature: str) -> dict[str, str]:
    """Returns the records of a feature, by scenario name."""
    file = _file(feature)
    parts = re.split(f"^{HEAD}", file.read_text(), flags=re.MULTILINE)[1:] if file.exists() else []
    texts = (part.partition("\n") for part in parts)
    return {head.split()[0]: text.rstrip("\n") + "\n" for head, _, text in texts}


def write_records(feature: str, scenarios: list[Scenario], texts: dict[str, str]) -> None:
    """Writes the records of a feature, and marks those that were recorded from Konik."""
    parts = [
        f"{HEAD}{scenario.name}{' (recorded from Konik)' if scenario.own else ''}\n{texts[scenario.name]}"
        for scenario in scenarios
        if scenario.feature == feature and scenario.name in texts
    ]
    _file(feature).write_text("\n".join(parts))


def _file(feature: str) -> Path:
    return RECORDS / f"{feature}.txt"


def differences(scenario: Scenario, transcript: Transcript, partitions: int = 1) -> str:
    """Returns a diff of the answers against the record, without known deviations. It is empty if they match."""
    expected = recorded(scenario.feature).get(scenario.name)
    if expected is None:
        return f"{scenario.name} is not recorded yet: make reference"
    if partitions > 1 and (blur := PARTITIONED.get(scenario.name)) is not None:
        expected, transcript = blur(expected), Transcript(blur(transcript.text), transcript.own_words)
    return diff(expected, transcript, of(scenario.name))


def diff(expected: str, transcript: Transcript, deviations: list[Deviation]) -> str:
    """Returns a diff of the answers against the expected text, to which the deviations are applied first."""
    for deviation in deviations:
        expected = deviation.applied(expected)
    before, now = (_comparable(text, transcript.own_words) for text in (expected, transcript.text))
    return "\n".join(difflib.unified_diff(before, now, "recorded", "answered", lineterm="", n=1))


def _comparable(text: str, own_words: frozenset[str]) -> list[str]:
    """Reduces each error message to the phrases that the scenario requires, because servers word them differently."""

    def words(found: re.Match[str]) -> str:
        return f"{found[1]}: {sorted(word for word in own_words if word in found[2])}"

    return [MESSAGE.sub(words, line) for line in text.splitlines()]
