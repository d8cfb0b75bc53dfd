"""With `lock=False`, a limit of one keeps work apart, and has none of the rules of a lock."""

import pytest
from rich.console import Console

from konik.sdk import Limit, WorkflowError, undo, workflow
from konik.sdk.cli.commands.incidents import _incident_table
from tests.durations import HOUR
from tests.workflows.limited_workflows import Desk, fail_on, go, note


def printing(*, lock, hold=None):
    printer = Limit("printer", concurrent=1, lock=lock)

    @workflow(hold_failures=hold)
    def flow(name: str) -> None:
        with printer:
            note("warm up")
            note(name)

    return flow


def after_a_jam(flow):
    desk = Desk(flow)
    desk.replace(note, fail_on("jams"))
    runs = desk.begin(flow, "jams", "next")
    desk.replace(note, fail_on(None))
    return desk, *runs


@pytest.mark.parametrize("hold", [None, HOUR], ids=["failed", "held"])
def test_a_failure_lets_the_next_run_in_and_its_rescue_continues(hold):
    _, jammed, following = after_a_jam(printing(lock=False, hold=hold))
    assert following.status == "COMPLETED"
    jammed.rescue()
    assert jammed.status == "COMPLETED"


def test_a_deploy_applies_the_option_to_runs_that_have_already_failed():
    desk, jammed, _ = after_a_jam(printing(lock=None))
    desk.deploy(printing(lock=False))
    jammed.rescue()
    assert jammed.status == "COMPLETED"


def test_a_rewind_into_the_block_needs_no_consent_and_a_compensation_no_permit():
    printer = Limit("printer", concurrent=1, lock=False)

    @workflow
    def flow(name: str) -> None:
        with printer:
            go.wait(name)
            note(name)
            undo(note, "undone")
        go.wait("never")

    desk = Desk(flow)
    (run,) = desk.begin(flow, "a")
    desk.send(go, "a", "")
    run.rewind(to=note, compensate=True)
    desk.begin(flow, "b", "c")
    run.abort()
    assert desk.texts == ["a", "undone", "a", "undone"] and desk.api.limit(printer).holders == ["b"]


def test_the_incident_of_a_lost_lock_names_the_option():
    desk, jammed, _ = after_a_jam(printing(lock=True))
    jammed.rescue()
    assert "lock=False" in desk.incidents()[0].error


def test_the_incident_of_a_held_lock_names_the_option(capsys):
    desk, *_ = after_a_jam(printing(lock=None, hold=HOUR))
    Console(width=300).print(_incident_table(desk.incidents()))
    assert "lock=False" in capsys.readouterr().out


def test_only_a_limit_of_one_can_be_a_lock():
    assert Limit("pool", concurrent=2, lock=False).definition() == Limit("pool", concurrent=2).definition()
    with pytest.raises(WorkflowError, match="needs concurrent=1"):
        Limit("pool", concurrent=2, lock=True)
    with pytest.raises(WorkflowError, match="True or False"):
        Limit("pool", concurrent=1, lock="no")
