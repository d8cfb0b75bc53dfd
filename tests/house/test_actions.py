"""The SDK, the commands, the console and the docs use the verbs of docs/reference/actions.md."""

import re
from collections import defaultdict
from pathlib import Path

import pytest

from konik.sdk.cli.overview import EVERYDAY, GROUPS
from konik.sdk.client.async_client import Client
from konik.sdk.client.sync_client import SyncClient, SyncRun, SyncSchedule
from konik.sdk.resources.runs import Run
from konik.sdk.resources.schedules import Schedule
from tests.unit.sdk.cli.command_tree import COMMANDS, KONIK
from tests.unit.sdk.cli.terminal import konik

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/reference/actions.md"
ROWS = [[cell.strip() for cell in line.split("|")[1:-1]] for line in PAGE.read_text().splitlines()]
ACTIONS = [row for row in ROWS if len(row) == 5 and row[0].islower()]
CLASSES = {"client": (Client, SyncClient), "run": (Run, SyncRun), "schedule": (Schedule, SyncSchedule)}

OTHER_LABELS = {"New tenant", "Set quota", "Reset", "Cancel the form", "New principal", "Change"}
OTHER_LABELS |= {"Grant a role", "Revoke a role"}
"""Buttons whose verbs are not in the table."""
WITHOUT_DIALOG = ("Answer", "Claim", "Release", "Save", "Comment")


def sources(folder, *suffixes):
    return [path for suffix in suffixes for path in sorted((ROOT / folder).rglob(f"*.{suffix}"))]


def command(text):
    return COMMANDS[tuple(text.split()[1:])]


def test_the_sdk_and_the_commands_have_each_verb():
    assert len(ACTIONS) > 20
    for verb, _, sdk, commands, _ in ACTIONS:
        for owner, method in re.findall(r"`(\w+)\.(\w+)\(\)`", sdk):
            assert method.split("_")[0] == verb and all(hasattr(each, method) for each in CLASSES[owner]), method
        for text in re.findall("`(.+?)`", commands):
            assert text.split()[-1].split("-")[0] == verb and not command(text).hidden, text


def test_the_buttons_of_the_console_are_those_of_the_table():
    button = re.compile(r'<(?:Action|Opener|Each|End|Rewind)\b[^>]*?\bname="(.+?)"|<button class="primary">(\w+)<')
    pages = "".join(path.read_text() for path in sources("console/src/pages", "tsx"))
    labels = {"".join(each) for each in button.findall(pages)}
    labels |= {each for each in WITHOUT_DIALOG if re.search(rf'"{each}"|>\s*{each}\s*<', pages)}
    for verb, *_, console in ACTIONS:
        assert {label.split()[0].lower() for label in re.findall(r"\*(.+?)\*", console)} <= {verb}
    assert labels - OTHER_LABELS == set(re.findall(r"(?<!\*)\*(\w[\w ]*)\*(?!\*)", PAGE.read_text()))


def test_no_command_or_flag_is_hidden():
    assert [
        path for path, each in COMMANDS.items() if each.hidden or any(option.hidden for option in each.params)
    ] == []


def test_a_flag_has_the_same_short_form_in_every_command():
    spellings = defaultdict(set)
    for option in (each for command in COMMANDS.values() for each in command.params):
        for flag in option.opts:
            spellings[flag].add(tuple(option.opts))
    assert {flag: each for flag, each in spellings.items() if len(each) > 1} == {}


def test_commands_of_one_kind_share_their_flags():
    def flags(*path):
        return {each.opts[0] for each in COMMANDS[path].params if each.opts[0].startswith("-") and not each.hidden}

    assert [path for path in COMMANDS if path[-1] in ("list", "show") and "--output" not in flags(*path)] == []
    assert flags("start") - flags("rerun") == {"--if-exists", "--event"}
    assert flags("migrate") - flags("deploy") == {"--failed", "--all"}
    for verb in ("abort", "fail", "set", "rewind"):
        own = {"--include-waiting"} if verb == "abort" else set()  # Naming one run is explicit already.
        assert flags("incidents", verb) == flags(verb) | {"--workflow", "--yes", "--dry-run"} | own


def test_the_help_fits_on_one_screen_and_names_every_command(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    lines = konik("--help").stdout.splitlines()
    assert len(lines) <= 40 and max(map(len, lines)) <= 80
    listed = [*EVERYDAY, *(name for group in GROUPS.values() for name in group.split(", "))]
    assert sorted(listed) == sorted(KONIK.list_commands(None))
    assert set(listed) <= set(re.findall(r"\w+", " ".join(lines)))


@pytest.mark.parametrize(("typed", "meant"), [("rerum", "rerun"), ("sever", "server"), ("cancel", "abort")])
def test_a_misspelt_command_gets_a_suggestion(typed, meant):
    assert f"Did you mean {meant!r}?" in konik(typed, code=2).stderr
