"""Repairs by retracing: consents, failed code, assignments, rewinds, long histories, and the variables at a step."""

from datetime import timedelta
from decimal import Decimal
from typing import Annotated
from uuid import uuid4

import pytest

from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.sdk import (
    Event,
    KonikError,
    Var,
    first,
    interrupt,
    parallel,
    restart,
    sleep,
    task,
    task_context,
    timeout,
    undo,
    wait_until,
    workflow,
)
from konik.statemachine import limits
from konik.statemachine.entry import Accepted, Command
from konik.statemachine.security import audit
from konik.testing import Cluster

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
paid, moved = Event("paid", int), Event("moved", str)
keys = []


@task
def note(text: str) -> str:
    return text


@task
def check(text: str) -> int:
    return len(text)


@task
def release(text: str) -> None: ...


@task(retries=0)
def charge(cents: int) -> int:
    keys.append(task_context().idempotency_key)
    if cents < 0:
        raise ConnectionError("negative")
    return cents


def started(old, *arguments, **options):
    flow = workflow(name="flow", **options)(old)
    cluster = Cluster(flow)
    keys.clear()
    return cluster, cluster.start(flow, *arguments)


def deploy(cluster, new, **options):
    cluster.deploy(workflow(name="flow", **options)(new), force=True)


def findings(report):
    (group,) = report.groups
    return [each.consent or each.text for each in group.findings]


def made(cluster):
    calls = [" ".join(map(str, each)) for each in cluster.calls]
    cluster.calls.clear()
    return calls


# Consents


def base() -> int:
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key")


def inserted() -> int:
    check("x")
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def inserted_namesake() -> int:
    note("x")
    note("a")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def removed() -> int:
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def reworded() -> int:
    note("c")
    sleep(HOUR)
    note("b")
    return paid.wait("key") + 1


def slower() -> int:
    note("a")
    sleep(2 * HOUR)
    note("b")
    return paid.wait("key") + 1


@pytest.mark.parametrize(
    ("new", "consent"),
    [
        (inserted, "skip:check"),
        (inserted_namesake, "skip:note"),
        (removed, "extra:note"),
        (reworded, "arguments:note"),
        (slower, "timing:sleep"),
    ],
)
def test_a_different_past_needs_its_own_consent_once(new, consent):
    cluster, run = started(base)
    cluster.skip(DAY)
    made(cluster)
    deploy(cluster, new)
    report = run.migrate(accept=["skip:other"])
    assert (report.moved, findings(report)) == (0, [consent])
    assert run.migrate(accept=[consent]).moved == 1

    deploy(cluster, new, hold_failures=DAY)
    report = run.migrate()
    assert (report.moved, findings(report)) == (1, [])
    cluster.send(paid, "key", 5)
    assert (run.result, made(cluster)) == (6, [])


def test_no_consent_gives_a_result_that_the_run_never_got():
    def new() -> int:
        size = check("x")
        note("a")
        sleep(HOUR)
        return size

    cluster, run = started(base)
    deploy(cluster, new)
    report = run.migrate(accept=["skip:check"])
    assert (report.moved, findings(report)) == (0, ["it has not called check, whose result the new code needs"])


def test_a_wait_for_the_wrong_key_is_replaced():
    def wrong() -> int:
        return paid.wait("kye")

    def right() -> int:
        return paid.wait("key")

    cluster, run = started(wrong)
    cluster.send(paid, "key", 5)
    deploy(cluster, right)
    assert findings(run.migrate()) == ["arguments:paid"]
    run.migrate(accept=["arguments:paid"])
    assert run.result == 5


def test_a_paused_run_starts_nothing_when_its_wait_is_removed():
    def old() -> int:
        paid.wait("key")
        return check("abc")

    def new() -> int:
        return check("abc")

    cluster, run = started(old)
    cluster.pause(run)
    deploy(cluster, new)
    assert run.migrate(accept=["extra:paid"]).moved == 1
    deploy(cluster, new, hold_failures=DAY)
    assert (run.migrate().moved, made(cluster)) == (1, [])
    cluster.resume(run)
    assert run.result == 3


def test_a_run_that_has_dropped_steps_moves_only_unchecked():
    def counting(step):
        def flow() -> int:
            count = 0
            while count < 40:
                sleep(HOUR)
                count += step
            return count

        return flow

    cluster, run = started(counting(1), keep_steps=10)
    cluster.skip(30.5 * HOUR)
    deploy(cluster, counting(7), keep_steps=10)
    assert findings(run.migrate()) == ["unchecked"]
    assert run.migrate(accept=["unchecked"]).moved == 1
    cluster.skip(DAY)
    assert run.result == 44


def test_a_restarted_run_is_retraced_from_its_restart():
    def rounds(factor):
        def flow(number: int) -> int:
            value = check("ab") * number * factor
            with parallel():
                paid.wait("key")
                note("round")
            if number < 3:
                restart(number + 1)
            return value

        return flow

    cluster, run = started(rounds(1), 1)
    run.set(value=99)
    cluster.send(paid, "key", 0)
    cluster.send(paid, "key", 0)
    deploy(cluster, rounds(10))
    assert findings(run.migrate()) == ["`value` changes"]
    with pytest.raises(KonikError, match="restarted since"):
        run.rewind(to=1)
    cluster.send(paid, "key", 0)
    assert run.result == 60


def test_a_run_that_fails_at_its_end_keeps_no_result_of_its_old_code():
    def returning(text):
        def flow() -> str:
            @interrupt(moved, pauses=False)
            def change(to: str) -> None:
                paid.wait("late", timeout=HOUR)

            paid.wait("key")
            return text

        return flow

    cluster, run = started(returning("old"))
    cluster.interrupt(run, moved, "office")
    cluster.send(paid, "key", 1)
    deploy(cluster, returning("new"))
    assert run.migrate().moved == 1
    cluster.skip(DAY)
    assert (run.status, run.read().thread_runs[0].HasField("output")) == ("ERROR", False)


def test_a_rescued_child_is_a_difference_if_the_new_code_would_have_compensated():
    @workflow
    def child() -> int:
        charge(-1)
        return paid.wait("key")

    def old() -> int:
        return child()

    def new() -> int:
        undo(release, "a")
        return child()

    cluster, run = started(old)
    run.rescue(skip=True)
    deploy(cluster, new)
    assert findings(run.migrate())[0] == "rescued:child"


# Failed code


def dividing(text: str) -> int:
    undo(release, note("hold"))
    size = check(text)
    share = 100 // size
    size += 1
    return charge(share) + size


def dividing_safely(text: str) -> int:
    undo(release, note("hold"))
    size = check(text)
    share = 100 // max(size, 1)
    size += 1
    return charge(share) + size


def test_held_code_continues_on_the_fix():
    cluster, run = started(dividing, "", hold_failures=DAY)
    made(cluster)
    with pytest.raises(KonikError, match="fails again with ZeroDivisionError"):
        run.rescue()
    assert run.is_held
    deploy(cluster, dividing_safely, hold_failures=DAY)
    assert findings(run.migrate()) == ["the new code gets past the failure", "`size` changes"]
    assert (run.result, made(cluster), cluster.incidents()) == (101, ["charge 100"], [])


def test_a_variable_that_was_set_keeps_its_value_when_held_code_is_retried():
    cluster, run = started(dividing, "", hold_failures=DAY)
    run.set(size=4)
    run.rescue()
    assert run.result == 25 + 5
    assert run.variables(at=charge)["size"] == 5


def test_a_run_that_has_compensated_stays_failed():
    cluster, run = started(dividing, "")
    deploy(cluster, dividing_safely)
    assert findings(run.migrate()) == ["it has already compensated after its code failed"]
    assert run.status == "ERROR"


def branching(least):
    def flow() -> list[int]:
        return [100 // max(check(text), least) + paid.wait(text + "!") for text in parallel(["ab", "", "a"])]

    return flow


@pytest.mark.parametrize("options", [{}, {"hold_failures": DAY}])
def test_failed_code_in_a_branch_continues_with_its_siblings(options):
    cluster, run = started(branching(0), **options)
    deploy(cluster, branching(1), **options)
    assert run.migrate().moved == 1
    for key in ("ab!", "!", "a!"):
        cluster.send(paid, key, 1)
    assert run.result == [51, 101, 101]


def test_a_failed_child_continues_with_its_parent():
    def dividing_by(least):
        def flow() -> int:
            return 100 // max(check(""), least)

        return workflow(name="flow")(flow)

    child = dividing_by(0)

    @workflow
    def parent() -> int:
        return child() + 1

    cluster = Cluster(parent)
    run = cluster.start(parent)
    assert run.status == "ERROR"
    cluster.deploy(fixed := dividing_by(1))
    assert cluster.migrate(fixed, failed=True).moved == 1
    assert run.result == 101


@pytest.mark.parametrize("options", [{}, {"hold_failures": DAY}])
def test_a_failed_step_is_caught_by_the_new_code(options):
    def old() -> int:
        return charge(-1)

    def new() -> int:
        try:
            return charge(-1)
        except ConnectionError:
            return paid.wait("key")

    cluster, run = started(old, **options)
    deploy(cluster, new, **options)
    assert run.migrate().moved == 1
    deploy(cluster, new, hold_failures=HOUR)
    assert run.migrate().moved == 1
    cluster.send(paid, "key", 5)
    assert (run.result, len(keys)) == (5, 1)


def test_a_failed_call_with_corrected_arguments_is_a_new_call():
    def charging(cents):
        def flow() -> int:
            return charge(cents)

        return flow

    cluster, run = started(charging(-1), hold_failures=DAY)
    deploy(cluster, charging(7), hold_failures=DAY)
    assert run.migrate().moved == 0
    run.migrate(accept=["arguments:charge"])
    assert (run.result, len(set(keys))) == (7, 2)


# Assignments


def test_a_retry_after_an_assignment_is_a_new_call_only_with_other_arguments():
    def flow(cents: int, memo: str) -> int:
        return charge(cents * 2) + paid.wait("key")

    cluster, run = started(flow, -1, "", hold_failures=DAY)
    run.set(memo="again")
    run.rescue()
    assert (len(keys), len(set(keys))) == (2, 1)
    run.set(cents=4)
    run.rescue()
    assert len(set(keys)) == 2
    deploy(cluster, flow, hold_failures=HOUR)
    assert findings(run.migrate()) == []
    cluster.send(paid, "key", 1)
    assert run.result == 9


def test_an_assignment_keeps_the_type_and_the_timer_and_ends_a_condition():
    def flow() -> str:
        price = Decimal(5)
        sleep(2 * HOUR)
        wait_until(lambda: price > 8)
        return str(price / 2)

    cluster, run = started(flow)
    cluster.skip(HOUR)
    run.set(price=Decimal("7.50"))
    with pytest.raises(KonikError, match="price"):
        run.set(price="cheap")
    with pytest.raises(KonikError, match="has no variable prize"):
        run.set(prize=1)
    cluster.skip(HOUR)
    run.set(price=Decimal("9.50"))
    assert run.status == "COMPLETED"
    assert run.result == "4.75"


def test_a_value_that_needs_a_type_is_refused_for_a_variable_without_one():
    def flow() -> None:
        coupon = None
        voucher: Decimal | None = None
        sleep(DAY)
        note(f"{coupon} {voucher!r}")

    cluster, run = started(flow)
    with pytest.raises(KonikError, match="annotate coupon"):
        run.set(coupon=Decimal(2))
    run.set(coupon="two", voucher=Decimal(2))
    cluster.skip(DAY)
    assert made(cluster) == ["note two Decimal('2')"]


def test_the_audit_record_has_the_names_and_not_the_values():
    request = RepairWfRunRequest(wf_run_id={"id": "a"}, action={"assign": {"variables": {"card": {"str": "4242"}}}})
    command = Command("RepairWfRun", "default", "ada", None, None, request.SerializeToString())
    accepted = Accepted(command=command, answer=RepairResult().SerializeToString(), entry=1, transaction=1, time_ms=1)
    kept = audit.record(accepted).request
    assert b"card" in kept and b"4242" not in kept


# Rewinds


def saga() -> str:
    address = "home"

    @interrupt(moved)
    def change(to: str) -> None:
        nonlocal address
        address = to

    undo(release, note("first"))
    size = check("abc")
    undo(release, note("second"))
    with parallel():
        first(lambda: paid.wait("key"), lambda: sleep(30 * DAY))
        charge(size)
    if address == "nowhere":
        raise ValueError(address)
    return address


def test_a_rewind_runs_the_owed_compensations_only_on_request_and_keeps_the_others():
    cluster, run = started(saga)
    made(cluster)
    with pytest.raises(KonikError, match="owes the compensation release"):
        run.rewind(to=check)
    assert made(cluster) == []
    run.rewind(to=check, compensate=True)
    assert made(cluster) == ["release second", "check abc", "note second", "charge 3"]
    assert len(set(keys)) == 2
    cluster.abort(run)
    assert made(cluster) == ["release second", "release first"]


def test_a_rewind_keeps_what_handlers_have_done_and_the_run_can_still_migrate():
    cluster, run = started(saga)
    cluster.interrupt(run, moved, "office")
    run.rewind(to=check, compensate=True)
    deploy(cluster, saga, hold_failures=DAY)
    assert run.migrate().moved == 1
    cluster.send(paid, "key", 1)
    assert run.result == "office"


def test_an_abort_during_a_rewind_is_raised_at_the_earlier_step():
    cluster, run = started(saga)
    cluster.pause(run)
    made(cluster)
    run.rewind(to=check, compensate=True)
    assert made(cluster) == []
    cluster.abort(run, "enough")
    assert (made(cluster), run.failure) == (["release second", "release first"], "aborted")


def test_a_compensated_run_is_rewound_only_to_before_its_compensations():
    cluster, run = started(saga)
    cluster.interrupt(run, moved, "nowhere")
    cluster.send(paid, "key", 1)
    assert run.status == "ERROR"
    with pytest.raises(KonikError, match="compensations that must stay pending"):
        run.rewind(to=check)
    run.set(address="home")
    run.rewind(to=1)
    cluster.send(paid, "key", 1)
    assert run.result == "home"


def test_the_repeated_step_gets_what_a_handler_has_changed():
    def flow() -> None:
        credit = 0

        @interrupt(paid)
        def add(cents: int) -> None:
            nonlocal credit
            credit += cents

        check("a")
        charge(10 - credit)
        sleep(DAY)

    cluster, run = started(flow)
    cluster.interrupt(run, paid, 3)
    run.rewind(to=charge)
    assert made(cluster) == ["check a", "charge 10", "charge 7"]
    deploy(cluster, flow, hold_failures=DAY)
    assert findings(run.migrate()) == []


def test_a_rewind_pauses_after_a_failed_compensation():
    def flow() -> None:
        check("a")
        undo(charge, -1)
        sleep(DAY)

    cluster, run = started(flow)
    run.rewind(to=check, compensate=True)
    assert (run.status, made(cluster)) == ("HALTED", ["check a", "charge -1"])
    cluster.resume(run)
    assert made(cluster) == ["check a"]


def test_a_rewind_is_refused_into_an_expired_time_limit_and_after_an_abort():
    def flow() -> None:
        note("a")
        with timeout(HOUR):
            check("a")
        sleep(DAY)

    cluster, run = started(flow)
    cluster.skip(2 * HOUR)
    with pytest.raises(KonikError, match="time limit around that step has passed"):
        run.rewind(to=check)
    cluster.abort(run)
    with pytest.raises(KonikError, match="was aborted"):
        run.rewind(to=note)


def test_random_values_after_a_rewind_are_new():
    def flow() -> None:
        check("a")
        note(uuid4().hex)
        paid.wait("key")

    cluster, run = started(flow)
    run.rewind(to=check)
    run.rewind(to=check)
    assert len({each for each in made(cluster) if each.startswith("note")}) == 3


# Long histories


def summing(factor):
    def flow() -> list[int]:
        sizes = []
        for number in range(12):
            sizes += [factor * check(text) for text in parallel(["a" * number, "b"])]
        paid.wait("key")
        return sizes

    return flow


@pytest.fixture
def one_record_per_slice(monkeypatch):
    monkeypatch.setattr(limits, "FUEL_PER_RETRACED_SLICE", 1)


def test_a_long_history_is_retraced_in_slices(one_record_per_slice):
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    version = {"name": "flow", "major_version": 0, "revision": 1}
    request = RepairWfRunRequest(wf_run_id=run.id, action={"migrate": {"wf_spec_id": version}})
    assert not cluster.engine.call("RepairWfRun", request, RepairResult).is_done
    run.set(number=11)  # The stored progress knows nothing of this.
    assert findings(run.migrate(dry_run=True)) == findings(run.migrate()) == ["`sizes` changes"]
    assert run.variables(at=3)["sizes"] == [0, 1, 1, 1]
    run.rewind(to=12)
    cluster.send(paid, "key", 1)
    assert run.result == [size for number in range(12) for size in (2 * number, 2)]


def test_a_run_beyond_the_limits_stays(monkeypatch):
    monkeypatch.setattr(limits, "HEAP_BYTES_RETRACED_MAX", 50)
    cluster, run = started(summing(1))
    deploy(cluster, summing(2))
    assert (run.migrate().moved, findings(run.migrate())) == (0, ["unchecked"])


# Variables


def test_masked_values_stay_masked_at_every_step():
    def flow(card: Annotated[str, Var(masked=True)]) -> None:
        last = card[-2:]
        size = 1
        note(last)
        paid.wait("key")
        note(str(size))

    cluster, run = started(flow, "4242")
    assert run.variables(at=note) == {"card": "*****", "last": "*****", "size": 1}
