"""What the reference and the messages tell users to write exists in that form."""

import inspect
import re

import pytest

import konik.sdk
import konik.testing
from tests.house.source_texts import ROOT, texts
from tests.unit.sdk.cli.command_tree import COMMANDS

FLAGS_OF_OTHERS = {"--data-binary", "--init", "--lazy-apps"}
"""Flags of curl, Docker and uWSGI."""


@pytest.mark.parametrize(("page", "module"), [("sdk", konik.sdk), ("results", konik.sdk), ("testing", konik.testing)])
def test_the_reference_shows_properties_and_methods_as_what_they_are(page: str, module: object) -> None:
    shown, actual = {}, {}
    for section in (ROOT / "docs" / "reference" / f"{page}.md").read_text().split("\n### ")[1:]:
        owner = getattr(module, section.split()[0])
        members = re.findall(r"^\* `(async |)(\w+)(\(|` \(property\))", section, re.MULTILINE)
        shared = re.findall(r"`()(\w+)(\(|`)", section.partition("but without `await`:")[2])
        for prefix, name, suffix in members + shared if inspect.isclass(owner) else ():
            member = getattr(owner, name)
            is_async = inspect.iscoroutinefunction(member) or inspect.isasyncgenfunction(member)
            shown[owner, name] = (prefix == "async ", suffix != "` (property)")
            actual[owner, name] = (is_async, callable(member))
    assert shown == actual != {}


@pytest.mark.slow
def test_every_command_and_flag_that_a_message_names_exists() -> None:
    flags = {
        path: {flag for option in command.params for flag in option.opts + option.secondary_opts}
        for path, command in COMMANDS.items()
    }
    flags[()] = {"--help", "--version"}
    known = FLAGS_OF_OTHERS.union(*flags.values())
    wrong = set()
    for text in {text for package in ("cluster", "sdk", "server", "statemachine") for text in texts(ROOT / package)}:
        wrong |= set(re.findall(r"(?<![-\w])--[a-z][-a-z]+", text)) - known
        for line in re.findall(r"`konik ([a-z][^`]*)`", text):
            words = line.split()
            paths = [path for path in COMMANDS if path[:1] == (words[0],)]
            paths = [path for path in paths if list(path) == words[: len(path)]] or paths
            if not any(set(re.findall(r"--[-a-z]+", line)) <= flags[path] | flags[()] for path in paths):
                wrong.add(line)
    assert wrong == set()
