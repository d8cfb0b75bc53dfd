"""A failure that has left the workflow's body stops the concurrent handlers, and waits for their end."""

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, replayed
from tests.migrations.written_cases import version

HANDLER = "@interrupt(poked, pauses=False)\ndef on_poked(content: str) -> None:\n    slow(1)\n    note(content)\n"


@pytest.mark.parametrize("start", ["", pytest.param("undo(slow, 2)\n", marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("body", "stimulus"),
    [("paid.wait(key)", ["abort"]), ("flaky(2)", ["wait"]), ("letter = paid.wait(key)[9]", ["send", "paid", "short"])],
)
@pytest.mark.parametrize(
    ("clause", "moves"),
    [
        ("finally: pass", False),
        ("finally: note(key)", False),
        ("except BaseException: note(key)", False),
        ("except KeyError: note(key)", True),
    ],
)
def test_a_run_stays_if_the_new_code_would_have_reacted_before_that(start, body, stimulus, clause, moves):
    versions = tuple(version(HANDLER + start + each, "") for each in (body, f"try: {body}\n{clause}"))
    script = (60, "interrupt", "poked", "first"), (120, *stimulus), (180, MOVE)
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert (comparison.counts["cases"], comparison.counts["moved"]) == (1, moves)


def test_the_variables_at_a_rescued_step_lack_the_later_writes_of_a_resumed_handler():
    handler = HANDLER.replace("slow(1)", "nonlocal label\n    label = paid.wait(key)")
    script = (60, "interrupt", "poked", "first"), (120, "crash"), (180, "send", "paid", "second"), (240, "rescue")
    comparison = replayed(Case((version(f"label = ''\n{handler}slow(1)", ""),), script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["steps whose variables were checked"]


@pytest.mark.parametrize("order", [1, -1])
def test_a_finally_without_steps_may_come_or_go_once_the_run_compensates(order):
    bodies = ("flaky(2)", "try: flaky(2)\nfinally: pass")[::order]
    versions = tuple(version(f"{HANDLER}undo(slow, 2)\n{each}", "") for each in bodies)
    script = (60, "interrupt", "poked", "first"), (180, "report"), (180, MOVE)
    comparison = replayed(Case(versions, script), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved"] == 1


def test_a_handler_keeps_its_hold_when_the_body_gives_up_its_step():
    handler = "@interrupt(poked)\ndef on_poked(content: str) -> None:\n    paid.wait(key, timeout=timedelta(minutes=1))"
    bodies = (f"{handler}\n{each}" for each in ("own.wait(key)", ""))
    versions = tuple(version(each, "hold_failures=timedelta(hours=1)") for each in bodies)
    comparison = replayed(
        Case(versions, ((60, "interrupt", "poked", "text"), (180, MOVE))), [KEY], lambda cluster: None
    )
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1
    assert comparison.cluster.run().threads_held == 1
