"""What waits: for events, for people, for a time. The same in the test kit and in plain Python."""

from datetime import timedelta

import pytest

from konik.sdk import Event, Failure, TaskFailed, ask, sleep, task, undo, workflow
from konik.testing import Cluster, rehearse
from tests.workflows.varied_workflows import Approval, insists


class NotApproved(Failure):
    content: str


paid = Event("paid", float)


@task
def release(amount: float) -> None: ...


@workflow
def approve(customer: str, amount: float) -> float:
    undo(release, amount)
    try:
        answer = ask(Approval, group="finance", notes=f"{customer} wants {amount}", deadline=timedelta(days=2))
    except TimeoutError:
        raise NotApproved("nobody has looked") from None
    if not answer.approved:
        raise NotApproved(customer)
    sleep(timedelta(hours=1))
    try:
        return paid.wait(customer, timeout=timedelta(hours=1))
    except TaskFailed:
        return 0.0


def test_a_person_approves_and_the_money_comes() -> None:
    cluster = Cluster(approve, retries=False)
    run = cluster.start(approve, "Ada", 2.5)
    assert run.status == "RUNNING"
    cluster.answer(Approval(True, "fine"), user="bob")
    cluster.skip(timedelta(hours=1))
    cluster.send(paid, "Ada", 2.5)
    with rehearse({"approval": [Approval(True)], "paid": [2.5]}):
        assert run.result == approve("Ada", 2.5) == 2.5
    assert cluster.calls == []


def test_a_person_refuses() -> None:
    cluster = Cluster(approve, retries=False)
    run = cluster.start(approve, "Ada", 2.5)
    cluster.answer(Approval(False))
    with rehearse({"approval": [Approval(False)]}) as rehearsal, pytest.raises(NotApproved, match="Ada"):
        approve("Ada", 2.5)
    assert run.failure == "not-approved"
    assert cluster.calls == rehearsal.calls == [("release", 2.5)]


def test_nobody_answers_in_time() -> None:
    cluster = Cluster(approve, retries=False)
    run = cluster.start(approve, "Ada", 2.5)
    cluster.skip(timedelta(days=2))
    with rehearse(), pytest.raises(NotApproved, match="nobody has looked"):
        approve("Ada", 2.5)
    assert run.failure == "not-approved"
    with pytest.raises(LookupError, match="no run has an open form Approval"):
        cluster.answer(Approval(True))


@workflow
def expires() -> None:
    ask(Approval, user="bob", deadline=timedelta(days=1))


def test_a_form_that_expires_ends_the_run_as_a_business_outcome() -> None:
    cluster = Cluster(expires)
    run = cluster.start(expires)
    cluster.skip(timedelta(days=1))
    assert (run.status, run.failure) == ("EXCEPTION", "not-answered")


def test_whoever_does_not_answer_is_reminded_until_the_deadline() -> None:
    cluster = Cluster(insists, retries=False)
    run = cluster.start(insists, "Ada")
    cluster.skip(timedelta(hours=23))
    assert cluster.calls == []
    cluster.skip(timedelta(days=10))
    with rehearse(retries=False) as rehearsal:
        assert run.result is insists("Ada") is False
    assert cluster.calls == rehearsal.calls == [("nag", "Ada", 1), ("nag", "Ada", 2)]


def test_whoever_has_answered_is_not_reminded() -> None:
    cluster = Cluster(insists, retries=False)
    run = cluster.start(insists, "Ada")
    cluster.answer(Approval(True), user="bob")
    cluster.skip(timedelta(days=10))
    assert run.result is True and cluster.calls == []


def test_what_does_not_come_is_a_technical_failure_too() -> None:
    cluster = Cluster(approve, retries=False)
    run = cluster.start(approve, "Ada", 2.5)
    cluster.answer(Approval(True))
    cluster.skip(timedelta(hours=2))
    with rehearse({"approval": [Approval(True)]}):
        assert run.result == approve("Ada", 2.5) == 0.0


@workflow
def rests(days: int) -> str:
    sleep(timedelta(days=days))
    return "rested"


def test_a_run_sleeps_as_long_as_it_is_told() -> None:
    cluster = Cluster(rests)
    run = cluster.start(rests, 3)
    cluster.skip(timedelta(days=2))
    assert run.status == "RUNNING"
    cluster.skip(timedelta(days=1))
    assert run.result == "rested"


@workflow
def calls(n: int) -> None:
    approve("Ada", 2.5)


def test_a_worker_for_a_workflow_has_the_tasks_of_those_that_it_calls() -> None:
    assert [each.name for each in calls.tasks] == ["release"]
