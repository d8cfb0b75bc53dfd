"""Exceptions and compensations behave as in Python, whatever the cause of the failure."""

from datetime import timedelta
from decimal import Decimal

import pytest

from konik.sdk import Event, Failure, RunFailed, TaskFailed, interrupt, parallel, sleep, task, undo, workflow
from konik.testing import Cluster
from tests.capacities import limit_fuel
from tests.workflows.python import same_as_python


class Declined(Failure):
    content: int


class Cancelled(Failure): ...


class Outage(ConnectionError): ...


@task
def charge(card: str) -> str:
    errors = {"declined": Declined(51), "invalid": ValueError("no such card"), "away": Outage("bank is away")}
    if card in errors:
        raise errors[card]
    return "paid"


@task
def note(text: str) -> None: ...


@task
def release(what: str) -> None:
    if what == "stuck":
        raise OSError("cannot release")


def notes(cluster):
    return [call[1] for call in cluster.calls if call[0] in ("note", "release")]


@workflow
def catches(card: str) -> str:
    try:
        result = charge(card)
    except ValueError as error:
        return f"{type(error).__name__}: {error} {isinstance(error, TaskFailed)}"
    except Declined as declined:
        raise RuntimeError(f"code {declined.content}") from declined
    except TaskFailed as error:
        note(f"{type(error).__name__} {isinstance(error, OSError)}")
        raise
    else:
        return result
    finally:
        note("finally")


@pytest.mark.parametrize(
    ("card", "outcome"),
    [
        ("visa", "paid"),
        ("invalid", "ValueError: no such card True"),
        ("declined", "RuntimeError: code 51"),
        ("away", "Outage: bank is away"),
    ],
)
def test_a_tasks_exception_is_caught_by_its_class(card, outcome):
    assert same_as_python(catches, card) == outcome


class Short(Failure):
    content: Decimal


@task
def weigh() -> None:
    raise Short(Decimal("1.5"))


@workflow
def doubles() -> str:
    try:
        weigh()
    except Failure as failure:
        return repr(failure.content * 2)
    return ""


def test_content_has_its_type_although_the_workflow_does_not_name_the_class():
    assert same_as_python(doubles) == "Decimal('3.0')"


@workflow
def parent(card: str) -> str:
    try:
        return catches(card)
    except (ConnectionError, RuntimeError) as error:
        return f"{error} after {type(error.__cause__).__name__}"


def test_a_childs_exception_keeps_its_class_and_cause():
    assert same_as_python(parent, "declined") == "code 51 after Declined"


@workflow
def swallows(card: str) -> list[str]:
    errors = []
    for attempt in range(3):
        try:
            charge(card)
        except Exception as error:
            errors.append(error)
            raise
        finally:
            if attempt < 2:
                continue  # noqa: B012
            return [repr(each) for each in errors]  # noqa: B012


def test_a_jump_out_of_finally_swallows_the_exception():
    assert same_as_python(swallows, "invalid") == ["ValueError('no such card')"] * 3


@workflow
def books(seats: list[str], card: str) -> None:
    for seat in seats:
        undo(release, seat)
    charge(card)


def test_compensations_of_a_loop_run_in_reverse():
    same_as_python(books, ["a", "b", "c"], "declined")
    cluster = Cluster(books, retries=False)
    assert cluster.start(books, ["a", "b", "c"], "declined").failure == "declined"
    assert notes(cluster) == ["c", "b", "a"]


def test_a_compensated_outage_is_still_an_error_and_a_failed_compensation_is_reported():
    cluster = Cluster(books, retries=False)
    run = cluster.start(books, ["a", "stuck", "c"], "away")
    assert (run.status, run.failure, notes(cluster)) == ("ERROR", "TASK_FAILURE", ["c", "stuck", "a"])
    assert [each.succeeded for each in run.read().compensations] == [True, False, True]
    with pytest.raises(RunFailed, match="(?s)Outage: bank is away.*cannot release"):
        _ = run.result


cancelled = Event("cancelled", str)


@task
def odd_content() -> None:
    raise Declined("not the int that the class promises")


@workflow
def fails(how: str) -> object:
    @interrupt(cancelled)
    def stop(why: str) -> None:
        raise Cancelled(why)

    undo(release, "seat")
    try:
        if how == "program":
            return 100 / (len(how) - 7)
        if how == "content":
            try:
                odd_content()
            except Declined as declined:
                return declined.content + 1
        while how == "limit":
            pass
        sleep(timedelta(days=1))
    finally:
        note("finally")


@pytest.mark.parametrize("how", ["program", "content", "limit", "interrupt"])
def test_finally_and_compensations_run_whatever_has_failed(monkeypatch, how):
    limit_fuel(monkeypatch, 10_000)
    cluster = Cluster(fails, retries=False)
    run = cluster.start(fails, how)
    if how == "interrupt":
        cluster.interrupt(run, cancelled, "no more")
    if how == "limit":
        run.fail()
    assert run.status in ("ERROR", "EXCEPTION") and notes(cluster) == ["finally", "seat"]


@workflow
def each_fails(cards: list[str]) -> None:
    undo(note, "undone")
    try:
        for card in parallel(cards):
            charge(card)
    except Exception:
        note("caught")
    note("continues")


@workflow
def both_fail(cards: list[str]) -> None:
    undo(note, "undone")
    try:
        with parallel():
            charge(cards[0])
            charge(cards[1])
    except Exception:
        note("caught")
    note("continues")


@pytest.mark.parametrize("flow", [each_fails, both_fail], ids=lambda flow: flow.name)
@pytest.mark.parametrize("cards", [["visa", "declined"], ["declined", "declined"], ["away", "invalid"]])
def test_caught_failures_of_branches_do_not_fail_the_run_later(flow, cards):
    cluster = Cluster(flow, retries=False)
    assert cluster.start(flow, cards).status == "COMPLETED"
    assert notes(cluster) == ["caught", "continues"]


@workflow
def branches_compensate(cards: list[str]) -> None:
    try:
        for card in parallel(cards):
            undo(release, card)
            try:
                sleep(timedelta(hours=len(card)))
                charge(card)
            finally:
                note(f"closed {card}")
    except Declined:
        note("caught")
    raise Cancelled


def test_a_failed_or_aborted_branch_compensates_at_once_and_a_completed_one_with_the_workflow():
    cluster = Cluster(branches_compensate, retries=False)
    cluster.start(branches_compensate, ["visa", "declined", "a slow card"])
    cluster.skip(timedelta(days=1))
    assert notes(cluster) == [
        *("closed visa", "closed declined", "declined", "closed a slow card", "a slow card"),
        *("caught", "visa"),
    ]
