"""The exception of an interrupt handler is raised in the `try` where the workflow stands, and can be rescued."""

from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.sdk import (
    Aborted,
    Event,
    FailedPrecondition,
    Failure,
    ask,
    first,
    interrupt,
    parallel,
    sleep,
    task,
    task_context,
    undo,
    wait_until,
    workflow,
)
from konik.statemachine import limits
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version

pytestmark = pytest.mark.slow

SECOND, HOUR, DAY = timedelta(seconds=1), timedelta(hours=1), timedelta(days=1)

cancel = Event("cancel", str)
confirmed = Event("confirmed", str)
paid = Event("paid", str)
moved = Event("moved", str)


class Cancelled(Failure):
    content: str


@dataclass
class Approval:
    approved: bool


@task(retries=0)
def charge() -> str:
    return "charged"


@task(retries=0)
def note(text: str) -> None: ...


@workflow
def pays() -> str:
    return paid.wait("o-1")


@workflow
def order(step: str) -> str:
    @interrupt(cancel)
    def stop(why: str) -> None:
        confirmed.wait("o-1")
        raise Cancelled(why)

    try:
        if step == "event":
            return paid.wait("o-1")
        if step == "form":
            return str(ask(Approval, group="sales").approved)
        if step == "child":
            return pays()
        if step == "first":
            return first(lambda: paid.wait("o-1"), lambda: confirmed.wait("nobody"))
        try:
            sleep(SECOND)
            return charge()
        finally:
            if step == "finally":
                try:
                    paid.wait("o-1")
                except Exception:
                    note("the clean-up has caught it")
    except Cancelled as error:
        return error.content


@pytest.mark.parametrize("step", ["event", "form", "child", "first", "task", "finally"])
def test_the_exception_reaches_the_except_although_the_step_has_ended_meanwhile(step):
    cluster = Cluster(order, retries=False)
    run = cluster.start(order, step)
    if step == "task":
        cluster.replace(charge, lambda: cluster.interrupt(run, cancel, "too slow") or "charged")
    cluster.skip(HOUR)
    if step != "task":
        cluster.interrupt(run, cancel, "too slow")
    cluster.answer(Approval(True)) if step == "form" else cluster.send(paid, "o-1", "visa")
    cluster.send(confirmed, "o-1", "")
    assert run.result == "too slow" and ("note", "the clean-up has caught it") not in cluster.calls


@workflow
def registers_first() -> None:
    @interrupt(cancel)
    def stop(why: str) -> None:
        raise Cancelled(why)

    try:
        undo(note, charge())
    except Cancelled:
        raise ValueError("caught") from None


def test_a_task_that_succeeds_anyway_is_still_compensated():
    cluster = Cluster(registers_first, retries=False)
    cluster.replace(charge, lambda: cluster.interrupt(task_context().wf_run_id, cancel, "") or "charged")
    run = cluster.start(registers_first)
    assert (run.read().failure.text, cluster.calls[-1]) == ("caught", ("note", "charged"))


@workflow
def registers_later(shape: str) -> str:
    @interrupt(cancel)
    def stop(why: str) -> None:
        raise Cancelled(why)

    try:
        try:
            receipt = charge()
        except Cancelled:
            raise ValueError("inner") from None
        finally:
            if shape == "finally":
                note("finally")
        undo(note, receipt)
    except Cancelled:
        raise ValueError("outer") from None
    return receipt


@pytest.mark.parametrize("shape", ["plain", "finally"])
def test_the_exception_waits_for_an_undo_that_follows_its_try(shape):
    cluster = Cluster(registers_later, retries=False)
    cluster.replace(charge, lambda: cluster.interrupt(task_context().wf_run_id, cancel, "") or "charged")
    run = cluster.start(registers_later, shape)
    assert (run.read().failure.text, cluster.calls[-1]) == ("outer", ("note", "charged"))


@workflow(keep_steps=limits.STEPS_KEPT_MIN)
def collects(count: int) -> list[str]:
    @interrupt(cancel)
    def stop(line: str) -> None:
        if line == "slow":
            sleep(HOUR)
        raise Cancelled(line)

    lines: list[str] = []
    while len(lines) < count:
        try:
            paid.wait("o-1")
        except Cancelled as error:
            lines.append(error.content)
    return lines


@pytest.mark.parametrize(
    ("sent", "caught"),
    [
        (["a", "b"], ["a", "b"]),
        (["a", "a", "a"], ["a", "a", "a"]),
        (["a", "slow", "b"], ["a", "b", "slow"]),
        (["slow", *"abcdefghijklmnopqrstuvwxyz"], [*"abcdefghijklmnopqrstuvwxyz", "slow"]),
    ],
)
def test_the_exceptions_of_several_handlers_are_raised_in_the_order_of_their_failures(sent, caught, monkeypatch):
    monkeypatch.setattr(limits, "HANDLERS_KEPT_MIN", 2)
    cluster = Cluster(collects)
    run = cluster.start(collects, len(sent))
    cluster.pause(run)
    for line in sent:
        cluster.interrupt(run, cancel, line)
    cluster.resume(run)
    cluster.skip(DAY)
    assert run.result == caught


@workflow
def survives_abort() -> str:
    @interrupt(cancel)
    def stop(why: str) -> None:
        raise Cancelled(why)

    try:
        charge()
        sleep(DAY)
    except Aborted:
        note("aborted")
    try:
        sleep(DAY)
    except Cancelled as error:
        return error.content
    return "lost"


def test_an_abort_goes_before_the_exception_and_does_not_displace_it():
    cluster = Cluster(survives_abort, retries=False)

    def disturbed():
        cluster.interrupt(task_context().wf_run_id, cancel, "raised once")
        cluster.abort(task_context().wf_run_id)
        raise ConnectionError

    cluster.replace(charge, disturbed)
    assert (cluster.start(survives_abort).result, cluster.calls[-1]) == ("raised once", ("note", "aborted"))


# Rescues


@task(retries=0)
def look_up(address: str) -> str:
    return address


class Service:
    def __init__(self, cluster):
        self.is_down, self.keys = True, {}
        cluster.replace(look_up, self.look_up)

    def look_up(self, address):
        self.keys.setdefault(address, set()).add(task_context().idempotency_key)
        if self.is_down:
            raise ConnectionError("no answer")
        return address


@workflow
def parcel(step: str) -> list[str]:
    addresses: list[str] = []

    @interrupt(moved)
    def change(to: str) -> None:
        addresses.extend([look_up(each) for each in parallel([to])] if step == "branches" else [look_up(to)])

    if step == "condition":
        wait_until(lambda: len(addresses) > 0)
    elif step == "child":
        pays()
    elif step == "branches":
        first(lambda: paid.wait("o-1"), lambda: sleep(DAY))
    else:
        sleep(SECOND)
        charge()
    return addresses


@workflow
def parcel_in_child(step: str) -> list[str]:
    return parcel(step)


@pytest.mark.parametrize("flow", [parcel, parcel_in_child])
@pytest.mark.parametrize("step", ["condition", "child", "branches", "last task"])
def test_a_task_that_has_failed_in_a_handler_can_be_rescued(flow, step):
    cluster = Cluster(flow, retries=False)
    service, run = Service(cluster), cluster.start(flow, step)
    (target,) = cluster.runs(parcel)
    if step == "last task":
        cluster.replace(charge, lambda: cluster.interrupt(target, moved, "Rome") or "charged")
        cluster.skip(SECOND)
    else:
        cluster.interrupt(target, moved, "Rome")
    assert [(each.step, each.rescuable) for each in cluster.incidents(parcel)] == [("look-up", 1)]
    cluster.rescue_incident(*cluster.incidents(flow))
    assert run.status == "ERROR"
    service.is_down = False
    cluster.rescue_incident(*cluster.incidents(flow))
    cluster.send(paid, "o-1", "visa")
    assert (run.result, cluster.incidents(), len(service.keys["Rome"])) == (["Rome"], [], 1)


def test_each_of_two_failed_handlers_is_rescued():
    cluster = Cluster(parcel, retries=False)
    service, run = Service(cluster), cluster.start(parcel, "child")
    cluster.pause(run)
    for address in ("Rome", "Oslo"):
        cluster.interrupt(run, moved, address)
    cluster.resume(run)
    service.is_down = False
    for _ in range(2):
        cluster.rescue_incident(*cluster.incidents(parcel))
    cluster.send(paid, "o-1", "visa")
    assert run.result == ["Rome", "Oslo"]


@workflow(retention=HOUR)
def pays_briefly() -> str:
    return paid.wait("o-1")


@workflow
def delivery(step: str) -> str:
    address = "Athens"

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address
        confirmed.wait("o-1")
        address = look_up(to)

    if step == "form":
        result = str(ask(Approval, group="sales").approved)
    elif step == "child":
        result = pays_briefly()
    elif step == "first":
        result = first(charge, lambda: confirmed.wait("nobody"))
    else:
        result = charge()
    label = f"{result} {address}"
    note(label)
    return label


@pytest.mark.parametrize(
    ("step", "result"), [("task", "charged"), ("first", "charged"), ("form", "True"), ("child", "visa")]
)
def test_the_code_after_a_step_that_has_succeeded_anyway_waits_for_the_rescued_handler(step, result):
    cluster = Cluster(delivery, retries=False)
    service = Service(cluster)
    cluster.replace(charge, lambda: cluster.interrupt(task_context().wf_run_id, moved, "Rome") or "charged")
    run = cluster.start(delivery, step)
    if step in ("form", "child"):
        cluster.interrupt(run, moved, "Rome")
        cluster.answer(Approval(True)) if step == "form" else cluster.send(paid, "o-1", "visa")
    cluster.send(confirmed, "o-1", "")
    cluster.skip(DAY)
    cluster.rescue_incident(*cluster.incidents())
    service.is_down = False
    cluster.rescue_incident(*cluster.incidents())
    assert (run.result, cluster.calls[-1]) == (f"{result} Rome", ("note", f"{result} Rome"))
    assert cluster.calls.count(("charge",)) == (result == "charged")
    assert not is_warned(run)


def is_warned(run):
    return any("what the rescued handler assigns" in str(each) for each in run.logs)


@workflow
def labels(is_insured: bool) -> None:
    address = "Athens"

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address
        address = look_up(to)

    charge()
    if is_insured:
        undo(note, "refund")
    label = f"to {address}"
    paid.wait("o-1")
    note(label)


def failed_during_charge(cluster, flow):
    """Returns a run whose handler has failed while the charge succeeded. The handler's service is up again."""
    service = Service(cluster)
    cluster.replace(charge, lambda: cluster.interrupt(task_context().wf_run_id, moved, "Rome") or "charged")
    run = cluster.start(flow, False)
    service.is_down = False
    return run


def test_a_handler_is_not_rescued_after_code_has_used_what_it_changes():
    cluster = Cluster(labels, retries=False)
    run = failed_during_charge(cluster, labels)
    with pytest.raises(FailedPrecondition, match="has used `address` since a handler failed.*Rewind"):
        run.rescue()
    run.rewind(to=paid, accept=["discard:moved"])
    cluster.interrupt(run, moved, "Rome")
    assert run.variables["address"] == "Rome"


def test_a_handler_is_rescued_after_code_that_does_not_depend_on_it():
    @workflow
    def ships(is_insured: bool) -> str:
        address = "Athens"

        @interrupt(moved)
        def change(to: str) -> None:
            nonlocal address
            address = look_up(to)

        charge()
        if is_insured:
            undo(note, "refund")
        paid.wait("o-1")
        return address

    cluster = Cluster(ships, retries=False)
    run = failed_during_charge(cluster, ships)
    run.rescue()
    cluster.send(paid, "o-1", "")
    assert run.result == "Rome" and not is_warned(run)


def test_code_of_an_earlier_release_is_rescued_with_a_warning():
    cluster = cluster_of_version(7)
    cluster._retries = False
    with sdk_of_any_version():
        cluster.deploy(labels)
    activate(cluster, 8)
    (run := failed_during_charge(cluster, labels)).rescue()
    assert is_warned(run)


@workflow
def locks() -> None:
    @interrupt(moved)
    def change(to: str) -> None:
        look_up(to)

    charge()
    try:
        sleep(DAY)
    finally:
        note("released")


def test_the_finally_that_follows_a_step_runs_although_the_handler_could_be_rescued():
    cluster = Cluster(locks, retries=False)
    Service(cluster)
    cluster.replace(charge, lambda: cluster.interrupt(task_context().wf_run_id, moved, "Rome") or "charged")
    assert (cluster.start(locks).status, cluster.calls[-1]) == ("ERROR", ("note", "released"))


@workflow
def tracks(shape: str) -> list[str]:
    addresses: list[str] = []

    @interrupt(moved, pauses=False)
    def change(to: str) -> None:
        if shape == "finally":
            try:
                sleep(DAY)
            finally:
                note("cleaned up")
        confirmed.wait("o-1")
        addresses.append(to)

    sleep(HOUR)
    if shape != "sibling":
        look_up("body")
    return addresses


@workflow
def tracks_in_child(shape: str) -> list[str]:
    def fails() -> list[str]:
        sleep(SECOND)
        look_up("sibling")
        sleep(2 * DAY)
        return []

    return first(lambda: tracks(shape), fails)


@pytest.mark.parametrize(("flow", "shape"), [(tracks, "plain"), (tracks_in_child, "sibling")])
def test_a_rescue_resumes_the_handlers_that_the_failure_has_aborted(flow, shape):
    cluster = Cluster(flow, retries=False)
    service, run = Service(cluster), cluster.start(flow, shape)
    cluster.interrupt(*cluster.runs(tracks), moved, "Rome")
    cluster.skip(HOUR)
    cluster.rescue_incident(*cluster.incidents(flow))
    service.is_down = False
    cluster.rescue_incident(*cluster.incidents(flow))
    cluster.skip(HOUR)
    assert run.status == "RUNNING"
    cluster.send(confirmed, "o-1", "")
    assert run.result == ["Rome"]


def test_a_run_whose_aborted_handler_has_cleaned_up_cannot_be_rescued():
    cluster = Cluster(tracks, retries=False)
    Service(cluster)
    cluster.interrupt(cluster.start(tracks, "finally"), moved, "Rome")
    cluster.skip(HOUR)
    assert [(each.step, each.rescuable) for each in cluster.incidents()] == [("look-up", 0)]


# Interrupts that follow an abort


@workflow
def slow_to_stop(in_branch: bool) -> None:
    @interrupt(moved)
    def change(to: str) -> None:
        try:
            confirmed.wait("nobody")
        finally:
            note(to)

    undo(note, "undone")
    if in_branch:
        first(charge, lambda: confirmed.wait("nobody"))
    else:
        charge()
    sleep(DAY)


@pytest.mark.parametrize("in_branch", [False, True])
def test_a_handler_that_starts_before_an_abort_is_raised_does_not_hold_the_run(in_branch):
    cluster = Cluster(slow_to_stop, retries=False)

    def disturbed():
        cluster.abort(task_context().wf_run_id)
        cluster.interrupt(task_context().wf_run_id, moved, "Rome")
        return "charged"

    cluster.replace(charge, disturbed)
    run = cluster.start(slow_to_stop, in_branch)
    assert (run.failure, cluster.calls[1:]) == ("aborted", [("note", "Rome"), ("note", "undone")])
