"""With `hold_failures`, an error that no `except` will catch waits for an operator before any clean-up runs."""

from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.node_run_pb2 import Repair
from konik.sdk import (
    Aborted,
    Event,
    FailedPrecondition,
    Request,
    RunFailed,
    Var,
    WorkflowError,
    first,
    interrupt,
    parallel,
    reveal,
    sleep,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.statemachine import limits
from tests.durations import DAY, HOUR
from tests.workflows.held_failures import HOLD, Declined, Desk, bank, charge, note, saga

pytestmark = pytest.mark.slow

moved, paid = Event("moved", str), Event("paid", str)
asked = Request("asked", str, int)


def test_an_uncaught_error_holds_the_run_before_any_clean_up():
    desk = Desk(saga)
    assert (desk.kit.status, desk.kit.is_held, desk.notes) == ("RUNNING", True, [])
    with pytest.raises(RunFailed, match="it is held as an incident.*the bank is down"):
        _ = desk.kit.result
    (incident,) = desk.incidents()
    assert (incident.state, incident.step, incident.rescuable) == ("held", "charge", 1)
    assert (incident.error, incident.held_until) == ("ConnectionError: the bank is down", incident.first_time + HOLD)
    assert [(each.step, each.waiting, each.held) for each in desk.step_counts(saga)] == [("charge", 1, 1)]


def test_a_retry_is_the_same_call_and_is_held_again_if_it_fails():
    desk = Desk(saga)
    desk.skip(2 * DAY)
    desk.kit.rescue()
    desk.skip(2 * DAY)
    assert (desk.held, desk.notes) == ([("charge", 1)], [])
    desk.fix()
    desk.kit.rescue()
    assert (desk.kit.result, desk.notes, desk.held, desk.holds) == (1, ["finally"], [], ["RETRIED", "RETRIED"])
    assert len(bank.keys) == 3 and len(set(bank.keys)) == 1


def test_a_skipped_step_returns_none():
    desk = Desk(saga)
    desk.kit.rescue(skip=True)
    assert (desk.kit.result, desk.notes, desk.holds) == (None, ["finally"], ["SKIPPED"])


def test_a_released_failure_is_not_held_again_on_its_way_up():
    desk = Desk(saga)
    desk.kit.fail()
    desk.fails_with("the bank is down")
    assert (desk.notes, desk.holds) == (["finally", "undo"], ["RELEASED"])
    assert [each.kind for node_run in desk.kit._node_runs() for each in node_run.repairs] == [Repair.RELEASE]
    assert [(each.state, each.step) for each in desk.incidents()] == [("failed", "charge")]
    with pytest.raises(FailedPrecondition, match="WfRun run holds no failure"):
        desk.kit.fail()


def test_the_run_fails_when_the_time_is_over():
    desk = Desk(saga)
    desk.skip(HOLD - HOUR)
    assert desk.notes == []
    desk.skip(HOUR)
    desk.fails_with("the bank is down")
    assert (desk.notes, desk.holds) == (["finally", "undo"], ["EXPIRED"])


@workflow(hold_failures=HOLD)
def plain() -> int:
    return charge()


def test_a_run_that_is_rescued_after_its_hold_has_expired_is_held_again():
    desk = Desk(plain)
    desk.skip(HOLD)
    desk.fails_with("the bank is down")
    desk.kit.rescue()
    assert desk.held == [("charge", 1)]


def test_a_business_error_is_not_held():
    desk = Desk(saga)
    bank.error = Declined()
    desk.kit.rescue()
    desk.fails_with("declined")
    assert desk.notes == ["finally", "undo"]


@workflow(hold_failures=HOLD)
def catching(kind: str) -> str:
    if kind == "outer":
        try:
            try:
                charge()
            finally:
                note("finally")
        except OSError:
            return "caught"
    elif kind == "bare":
        try:
            charge()
        except:  # noqa: E722
            return "caught"
    elif kind == "group":
        try:
            with parallel():
                charge()
                sleep(HOUR)
        except ConnectionError:
            return "caught"
    elif kind == "child":
        try:
            saga()
        except ConnectionError:
            return "caught"
    elif kind == "again":
        undo(note, "undo")
        try:
            charge()
        except ConnectionError:
            note("except")
            raise
    else:
        try:
            with timeout(30 * DAY):
                charge()
        except ValueError:
            return "caught"
    return "done"


@pytest.mark.parametrize("kind", ["outer", "bare", "group", "child"])
def test_an_error_that_will_be_caught_is_not_held(kind):
    desk = Desk(catching, kind)
    assert (desk.kit.result, desk.held, desk.holds) == ("caught", [], [])


def test_a_clause_for_another_class_does_not_prevent_the_hold():
    assert Desk(catching, "other").held == [("charge", 1)]


def test_an_error_that_a_clause_raises_again_is_held_there():
    desk = Desk(catching, "again")
    assert (desk.held, desk.notes) == ([("workflow code", 1)], ["except"])
    desk.kit.fail()
    assert (desk.kit.status, desk.notes, desk.holds) == ("ERROR", ["except", "undo"], ["RELEASED"])


@workflow(hold_failures=HOLD, deadline=10 * DAY)
def buggy(wait: timedelta) -> int:
    undo(note, "undo")
    sleep(wait)
    try:
        return 1 // len([])
    finally:
        note("finally")


def test_an_error_of_the_workflows_code_is_held_where_it_is_first_raised():
    desk = Desk(buggy, timedelta())
    desk.skip(HOUR)
    assert (desk.held, desk.notes, desk.incidents()[0].rescuable) == ([("workflow code", 1)], [], 1)
    for skip, reason in ((False, "fails again with ZeroDivisionError"), (True, "no step to skip.*It stays held")):
        with pytest.raises(FailedPrecondition, match=reason):
            desk.kit.rescue(skip=skip)
    desk.kit.fail()
    desk.fails_with("ZeroDivisionError")
    assert (desk.notes, desk.holds) == (["finally", "undo"], ["RELEASED"])


@workflow(hold_failures=HOLD)
def swallowing() -> None:
    def attempt() -> int:
        try:
            charge()
        finally:
            return 0  # noqa: B012

    attempt()
    attempt()


def test_a_thread_that_has_got_over_a_released_failure_holds_the_next_one():
    desk = Desk(swallowing)
    desk.kit.fail()
    assert desk.holds == ["RELEASED", "UNDECIDED"]


@workflow(hold_failures=HOLD)
def failing_clean_up(error: str) -> None:
    undo(charge, 3)
    try:
        if error == "business":
            raise Declined()
        sleep(HOUR)
        charge(1)
    finally:
        charge(2)


def test_an_error_in_finally_is_held_but_a_compensation_is_not():
    desk = Desk(failing_clean_up, "business")
    assert desk.held == [("charge", 1)]
    desk.kit.fail()
    assert (desk.kit.status, desk.holds, desk.kit.read().compensations_failed) == ("ERROR", ["RELEASED"], 1)


@pytest.mark.parametrize("ending", ["fail", "abort"])
def test_the_clean_up_of_a_run_that_is_to_end_holds_nothing(ending):
    desk = Desk(failing_clean_up, "")
    desk.skip(HOUR * (ending == "fail"))
    desk.kit.fail() if ending == "fail" else desk.abort(desk.kit)
    assert (desk.kit.status, desk.held, len(desk.holds)) == ("ERROR", [], ending == "fail")


# Aborts, deadlines and pauses


@pytest.mark.parametrize("flow", [saga, buggy])
def test_an_abort_is_raised_in_place_of_the_held_error(flow):
    desk = Desk(flow, *([timedelta()] if flow is buggy else []))
    desk.skip(HOUR)
    desk.abort(desk.kit, "enough")
    desk.fails_with("enough")
    assert (desk.kit.failure, desk.notes, desk.holds) == ("aborted", ["finally", "undo"], ["CANCELLED"])
    (held,) = (each for each in desk.kit._node_runs() if each.HasField("hold"))
    assert [each.classes[0] for each in held.failures][1:] == ["Aborted"]


@workflow(hold_failures=HOLD)
def held_in_clean_up(branches: bool) -> None:
    try:
        note("work")
    finally:
        if branches:
            [charge(n) for n in parallel(range(2))]
        else:
            charge()


@pytest.mark.parametrize("branches", [False, True])
def test_an_abort_releases_a_failure_that_is_held_in_clean_up(branches):
    desk = Desk(held_in_clean_up, branches)
    assert desk.held == [("charge", 1)]
    desk.abort(desk.kit)
    desk.fails_with("the bank is down")


@workflow(hold_failures=HOLD)
def surviving() -> None:
    try:
        sleep(DAY)
    except Aborted:
        note("survived")
    charge()


def test_a_run_that_has_survived_an_abort_holds_again():
    desk = Desk(surviving)
    desk.abort(desk.kit)
    assert (desk.notes, desk.held) == (["survived"], [("charge", 1)])


def test_termination_and_deletion_end_a_hold():
    desk = Desk(saga)
    desk.terminate(desk.kit)
    assert (desk.kit.failure, desk.held, desk.notes) == ("terminated", [], [])
    desk.start(saga.options(id="other"))
    desk.fix()
    desk.start(saga.options(id="other", if_exists="replace"))
    desk.skip(2 * HOLD)
    assert (desk.held, desk.notes) == ([], ["finally"])


@workflow(hold_failures=HOLD)
def limited(branches: bool) -> str:
    try:
        with timeout(DAY):
            if branches:
                [charge(n) for n in parallel(range(2))]
            else:
                charge()
    except TimeoutError:
        return "late"
    return "done"


@pytest.mark.parametrize("branches", [False, True])
@pytest.mark.parametrize("is_paused", [False, True])
def test_the_deadline_of_a_block_is_raised_at_a_held_step(branches, is_paused):
    desk = Desk(limited, branches)
    (incident,) = desk.incidents()
    assert abs(incident.held_until - desk.now - DAY) < HOUR
    if is_paused:
        desk.pause(desk.kit)
    desk.skip(2 * HOLD if is_paused else DAY)
    desk.resume(desk.kit)
    assert (desk.kit.result, desk.held) == ("late", [])


@pytest.mark.parametrize("wait", [9 * DAY, 11 * DAY])
def test_the_deadline_of_the_run_ends_a_hold_and_is_not_held(wait):
    desk = Desk(buggy, wait)
    desk.skip(10 * DAY)
    desk.fails_with("NotInTime|TimeoutError|TIMEOUT")
    assert desk.notes[-1] == "undo"


@pytest.mark.parametrize(("action", "notes"), [("rescue", ["finally"]), ("fail", ["finally", "undo"])])
def test_a_paused_run_acts_on_a_decision_when_it_is_resumed(action, notes):
    desk = Desk(saga)
    desk.pause(desk.kit)
    desk.fix()
    getattr(desk.kit, action)()
    desk.skip(2 * HOLD)
    assert (desk.held, desk.notes, len(bank.keys)) == ([], [], 1)
    desk.resume(desk.kit)
    assert desk.notes == notes


@workflow(hold_failures=HOLD)
def racing() -> int | str:
    return first(lambda: charge(), lambda: paid.wait("key"))


@pytest.mark.parametrize(("delay", "status"), [(DAY, "COMPLETED"), (4 * DAY, "ERROR")])
@pytest.mark.parametrize("is_paused", [False, True])
def test_a_held_branch_loses_a_race_unless_its_hold_expires_first(delay, status, is_paused):
    desk = Desk(racing)
    if is_paused:
        desk.pause(desk.kit)
    desk.skip(delay)
    desk.send(paid, "key", "cash")
    desk.skip(HOLD)
    desk.resume(desk.kit)
    assert (desk.kit.status, desk.held) == (status, [])


# Branches, handlers and child workflows


@workflow(hold_failures=HOLD, keep_steps=10)
def fanning(count: int) -> list[int | None]:
    undo(note, "undo")
    with parallel():
        amounts = [charge(n) for n in parallel(range(count))]
        slowly()
    return amounts


def slowly() -> None:
    sleep(HOUR)
    for _ in range(12):
        note("sibling")


def test_a_branch_is_held_while_its_siblings_continue():
    desk = Desk(fanning, 2)
    desk.skip(HOUR)
    assert (desk.held, desk.kit.read().threads_held, set(desk.notes)) == ([("charge", 1)], 2, {"sibling"})
    desk.kit.rescue(skip=True)
    assert desk.kit.read().threads_held == 1
    desk.fix()
    desk.kit.rescue()
    assert desk.kit.result == [None, 1]


@pytest.mark.parametrize("action", ["rescue", "fail", "terminate"])
def test_a_decision_reaches_any_number_of_branches(action, monkeypatch):
    monkeypatch.setattr(limits, "WOKEN_PER_TRANSACTION_MAX", 2)
    desk = Desk(fanning, 5)
    desk.fix()
    desk.terminate(desk.kit) if action == "terminate" else getattr(desk.kit, action)()
    desk.skip(HOUR)
    status = {"rescue": "COMPLETED", "fail": "ERROR", "terminate": "EXCEPTION"}[action]
    assert (desk.kit.status, desk.held, desk.notes.count("undo")) == (status, [], action == "fail")


@workflow(hold_failures=HOLD)
def handling(catches: bool) -> str:
    done = False

    @interrupt(moved)
    def on_moved(where: str) -> None:
        nonlocal done
        if where == "declined":
            raise Declined()
        charge()
        done = True

    @interrupt(asked)
    def on_asked(what: str) -> int:
        return charge()

    undo(note, "undo")
    if catches:
        try:
            sleep(DAY)
        except ConnectionError:
            return "caught"
    wait_until(lambda: done)
    charge(2)
    return "done"


def test_the_failure_of_a_handler_is_held_in_the_handler_once():
    desk = Desk(handling, False)
    desk.interrupt(desk.kit, moved, "here")
    assert [(each.state, each.step) for each in desk.incidents()] == [("held", "charge")]
    desk.kit.fail()
    desk.fails_with("the bank is down")
    assert (desk.notes, desk.holds) == (["undo"], ["RELEASED"])


def test_a_held_handler_is_retried():
    desk = Desk(handling, False)
    desk.interrupt(desk.kit, moved, "here")
    desk.fix()
    desk.kit.rescue()
    assert desk.kit.result == "done"


def test_the_failure_of_a_handler_is_not_held_if_the_body_will_catch_it():
    desk = Desk(handling, True)
    desk.interrupt(desk.kit, moved, "here")
    assert (desk.kit.result, desk.holds) == ("caught", [])


def test_the_failure_of_a_request_is_its_reply():
    desk = Desk(handling, False)
    with pytest.raises(Exception, match="the bank is down"):
        desk.request(desk.kit, asked, "how much")
    assert (desk.kit.status, desk.holds) == ("RUNNING", [])


def test_the_failure_of_a_handler_is_raised_at_a_held_step():
    desk = Desk(handling, False)
    desk.pause(desk.kit)
    desk.interrupt(desk.kit, moved, "here")
    errors = iter([None, ConnectionError("down again")])
    desk.replace(charge, lambda amount=1: amount if (error := next(errors)) is None else _raise(error))
    desk.resume(desk.kit)
    assert desk.held == [("charge", 1)]
    desk.interrupt(desk.kit, moved, "declined")
    desk.fails_with("declined")


@workflow(hold_failures=HOLD)
def buggy_with_handler() -> int:
    @interrupt(moved)
    def on_moved(where: str) -> None:
        note(where)

    return 1 // len([])


def test_a_handler_runs_while_an_error_of_the_workflows_code_is_held():
    desk = Desk(buggy_with_handler)
    desk.interrupt(desk.kit, moved, "here")
    assert (desk.notes, desk.held) == (["here"], [("workflow code", 1)])


def _raise(error):
    raise error


@workflow
def unprotected() -> int:
    return charge()


@workflow
def middle() -> int | None:
    return saga()


@workflow(hold_failures=HOLD)
def parent(child_holds: bool) -> int | None:
    undo(note, "parent")
    return middle() if child_holds else unprotected()


def test_a_failure_that_a_child_workflow_has_held_is_not_held_by_its_ancestors():
    desk = Desk(parent, True)
    assert [(each.workflow, each.state) for each in desk.incidents()] == [("saga", "held")]
    desk.skip(HOLD)
    desk.fails_with("the bank is down")
    assert desk.notes == ["finally", "undo", "parent"]


def test_an_abort_of_the_parent_ends_the_hold_of_its_child():
    desk = Desk(parent, True)
    desk.abort(desk.kit)
    assert (desk.kit.failure, desk.held, desk.notes) == ("aborted", [], ["finally", "undo", "parent"])


@pytest.mark.parametrize("rescued", ["parent", "child"])
def test_a_parent_holds_the_failure_of_a_child_without_the_option(rescued):
    desk = Desk(parent, False)
    assert desk.held == [("child workflow unprotected", 1)]
    desk.fix()
    if rescued == "parent":
        desk.kit.rescue()
    else:
        desk.rescue_incident(*desk.incidents(unprotected))
    assert (desk.kit.result, desk.incidents(), desk.notes, len(set(bank.keys))) == (1, [], [], 1)


# Incidents and the option


def test_the_runs_of_an_incident_are_retried_or_aborted_together():
    desk = Desk(saga)
    other = desk.start(saga)
    (incident,) = desk.incidents()
    assert desk.rescue_incident(incident).succeeded == 2 and desk.held == [("charge", 2)]
    assert desk.abort_incident(incident).succeeded == 2
    assert (desk.kit.failure, other.failure, desk.incidents()) == ("aborted", "aborted", [])


def test_the_runs_of_an_incident_fail_together_and_other_holds_stay():
    desk = Desk(saga)
    bank.error = KeyError("other")
    other = desk.start(saga)
    (incident,) = (each for each in desk.incidents() if each.latest_run == "run")
    assert desk.fail_incident(incident).succeeded == 1
    assert (desk.kit.status, desk.notes, other.is_held) == ("ERROR", ["finally", "undo"], True)
    with pytest.raises(FailedPrecondition, match="hold no failure"):
        desk.fail_incident(next(each for each in desk.incidents() if each.state == "failed"))


@workflow(hold_failures=HOLD)
def secretive(card: Annotated[str, Var(masked=True)]) -> int:
    return reveal(int(card))


def test_the_incident_of_a_held_run_shows_no_masked_value():
    desk = Desk(secretive, "hunter2")
    assert desk.incidents()[0].error == "ValueError: *****"


@pytest.mark.parametrize("period", [timedelta(), 3, True])
def test_the_period_is_a_positive_timedelta(period):
    with pytest.raises(WorkflowError, match="hold_failures is a positive timedelta"):
        workflow(hold_failures=period)(slowly)


def test_the_longest_period_is_accepted():
    @workflow(hold_failures=timedelta.max)
    def patient() -> None:
        charge()

    assert Desk(patient).incidents()[0].held_until.year == 9999
