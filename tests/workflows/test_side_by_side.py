"""What happens at the same time: for each item of a list, and whenever an event interrupts."""

from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.sdk import (
    Failure,
    TaskFailed,
    ask,
    interrupt,
    parallel,
    sleep,
    task,
    wait_until,
    workflow,
)
from konik.testing import Cluster, rehearse
from tests.samples import sample
from tests.workflows.varied_workflows import Item, deliver, moved, ship, voted


@dataclass
class Approval:
    is_approved: bool


class Denied(Failure): ...


class Odd(Failure):
    content: int


@task
def half(n: int) -> float:
    if n % 7 == 6:
        raise Odd(n)
    if n % 11 == 10:
        raise ValueError("broken")
    return n / 2


@workflow
def in_order(numbers: list[int], offset: int) -> list[float]:
    return [half(n) + offset for n in parallel(numbers)]


@pytest.mark.parametrize("count", sample((0, 1, 6, 150), every=2))
def test_results_are_in_the_order_of_the_items(count: int) -> None:
    numbers = [n * 77 for n in range(count)]
    assert Cluster(in_order, retries=False).start(in_order, numbers, 1).result == in_order(numbers, 1)


@workflow
def falls_back(numbers: list[int]) -> list[str]:
    found: list[str] = []
    try:
        for n in parallel(numbers):
            try:
                half(n)
                rest = half(n + 1)
                half(int(rest))
            except Odd as odd:
                half(odd.content - 1)
    except TaskFailed:
        found.append("broken")
    names = [ship(Item(f"{n}")) for n in numbers if n > 1]
    found += [name for name in names for n in (1, 2) if n == 1]
    return found


@pytest.mark.parametrize("numbers", ([1, 2], [5, 6, 0], [9, 1]))
def test_each_item_has_names_and_handlers_of_its_own(numbers: list[int]) -> None:
    cluster = Cluster(falls_back, retries=False)
    run = cluster.start(falls_back, numbers)
    with rehearse():
        assert run.result == falls_back(numbers)


@workflow
def all_approve(users: list[str]) -> None:
    for user in parallel(users):
        answer = ask(Approval, user=user)
        if not answer.is_approved:
            raise Denied(user)


def test_several_people_are_asked_at_the_same_time() -> None:
    cluster = Cluster(all_approve)
    run = cluster.start(all_approve, ["yoda", "obi-wan", "luke"])
    cluster.answer(Approval(True))
    cluster.answer(Approval(True))
    assert run.status == "RUNNING"
    cluster.answer(Approval(True))
    assert run.status == "COMPLETED"


def test_one_who_refuses_ends_it_for_all() -> None:
    cluster = Cluster(all_approve)
    run = cluster.start(all_approve, ["yoda", "obi-wan"])
    cluster.answer(Approval(False))
    assert run.failure == "denied"


def test_an_event_interrupts_a_run_and_changes_what_it_does() -> None:
    cluster = Cluster(deliver)
    run = cluster.start(deliver, Item("pen"), "Athens")
    cluster.interrupt(run, moved, "Rome")
    cluster.interrupt(run, moved, "Paris")
    cluster.skip(timedelta(days=1))
    with rehearse({"moved": ["Rome", "Paris"]}) as rehearsal:
        assert run.result == deliver(Item("pen"), "Athens") == "Paris from Rome from Athens 2"
    assert run.thrown == rehearsal.thrown == [("arrived", "Paris from Rome from Athens")]
    assert cluster.calls == rehearsal.calls and len(cluster.calls) == 4


@workflow
def count_votes(needed: int) -> int:
    votes = 0

    @interrupt(voted)
    def count(vote: int) -> None:
        nonlocal votes
        votes += vote

    wait_until(lambda: votes >= needed or votes < 0)
    return votes


def test_a_run_waits_until_something_is_so() -> None:
    cluster = Cluster(count_votes)
    run = cluster.start(count_votes, 3)
    for vote in (1, 1):
        cluster.interrupt(run, voted, vote)
    assert run.status == "RUNNING"
    cluster.interrupt(run, voted, 2)
    with rehearse({"voted": [1, 1, 2, 1]}):
        assert run.result == count_votes(3) == 4
    with rehearse({"voted": [1]}), pytest.raises(TaskFailed, match="would wait for ever"):
        count_votes(3)


@workflow
def keeps_votes(n: int) -> list[int]:
    @interrupt(voted)
    def count(vote: int) -> None:
        half(vote)
        numbers.append(vote)

    numbers = [n]
    sleep(timedelta(days=1))
    return numbers


def test_a_handler_changes_the_objects_of_its_workflow_also_after_a_step() -> None:
    cluster = Cluster(keeps_votes, retries=False)
    run = cluster.start(keeps_votes, 1)
    cluster.interrupt(run, voted, 2)
    cluster.skip(timedelta(days=1))
    with rehearse({"voted": [2]}):
        assert run.result == keeps_votes(1) == [1, 2]
