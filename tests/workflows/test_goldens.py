"""What the compiler makes of a function stays: another graph would be a new version for every user who upgrades."""

import json

import pytest

from konik.sdk import restart, task, workflow
from konik.sdk.drawing import drawing
from konik.sdk.resources.modules import RESTARTS
from tests.workflows.goldens import DIRECTORY, workflows


@pytest.mark.parametrize("name", workflows())
def test_the_graph_is_the_one_that_it_was(name: str) -> None:
    assert drawing(workflows()[name].compile()) == (DIRECTORY / f"{name}.txt").read_text()


def test_a_restart_has_the_digest_of_release_0_4_with_keys_that_are_also_tags() -> None:
    @task
    def ask(request: dict) -> dict: ...

    @workflow
    def chat(last: str) -> None:
        answer = ask({"model": "small", "text": last})
        ask({})
        restart(last=answer.get("output"))

    assert json.loads(chat.compile().module)[RESTARTS]["last"] == "bc84b734f208866f7e654416f8d1a988"


def test_there_is_one_for_each_workflow() -> None:
    assert {file.stem for file in DIRECTORY.glob("*.txt")} == set(workflows())
