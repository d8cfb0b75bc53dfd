"""Another `pauses` is no difference if the body could not have moved while the handler ran."""

import pytest

from tests.migrations.written_cases import counts
from tests.samples import sample

POKE, REPORT = (60, "interrupt", "nudged", "first"), (120, "report")
CASES = {
    "the body still waits": ("paid.wait(key)", [POKE, REPORT], True),
    "a later event": ("paid.wait(key)", [POKE, REPORT, (180, "send", "paid", "one")], True),
    "a longer sleep": ("sleep(timedelta(minutes=3))", [POKE, REPORT], True),
    "an unfinished handler": ("paid.wait(key)", [POKE], False),
    "an event meanwhile": ("paid.wait(key)", [POKE, (90, "send", "paid", "one"), REPORT], False),
    "a shorter sleep": ("sleep(timedelta(seconds=90))", [POKE, REPORT], False),
    "a condition that was true meanwhile": ("wait_until(lambda: len(busy) > 0)", [POKE, REPORT], False),
    "a branch": ("with parallel():\n    sleep(timedelta(seconds=90))\n    paid.wait(key)", [POKE, REPORT], False),
}


@pytest.mark.parametrize("name", sample(CASES, 4))
@pytest.mark.parametrize("pauses", [True, False])
def test_a_run_moves_to_another_kind_of_handler_if_its_body_has_only_waited(name, pauses):
    step, script, moves = CASES[name]
    handler = (
        "@interrupt(nudged, pauses={})\ndef on_nudged(content: str) -> None:\n    busy.append(1); slow(1); busy.pop()"
    )
    old, new = (f"busy: list[int] = []\n{handler.format(each)}\n{step}\nown.wait(key)" for each in (pauses, not pauses))
    assert counts(old, new, *script)["moved"] == moves


@pytest.mark.slow
def test_a_run_stays_if_its_handler_has_taken_the_event_for_which_the_body_waits():
    body = "@interrupt(nudged, pauses={})\ndef on_nudged(content: str) -> None:\n    own.wait(key)\nown.wait(key)"
    assert not counts(body.format(True), body.format(False), POKE, (90, "interrupt", "own", "one"))["moved"]
