"""A migration compares the digests of `restart` with those in stored programs, so they must not change."""

import json

from konik.sdk import restart, task, workflow
from konik.sdk.resources.modules import RESTARTS


def test_a_restart_has_the_digest_of_release_0_4_with_keys_that_are_also_tags() -> None:
    @task
    def ask(request: dict) -> dict: ...

    @workflow
    def chat(last: str) -> None:
        answer = ask({"model": "small", "text": last})
        ask({})
        restart(last=answer.get("output"))

    assert json.loads(chat.compile().module)[RESTARTS]["last"] == "bc84b734f208866f7e654416f8d1a988"
