"""An operator sets variables of a run."""

import random
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated
from uuid import uuid4

import pytest

from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.sdk import KonikError, Var, interrupt, parallel, reveal, sleep, task, wait_until, workflow
from konik.statemachine import version
from konik.statemachine.entry import Accepted, Command
from konik.statemachine.security import audit
from konik.testing.engine import Refused
from tests.workflows.retracing.library import (
    DAY,
    HOUR,
    charge,
    check,
    deploy,
    findings,
    keys,
    made,
    note,
    paid,
    started,
)

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("fee", "expected", "calls"), [(2, "charge 7", 2), (3, "charge -1", 1)])
def test_a_value_that_is_set_after_finally_is_compared_with_the_one_that_the_call_had(fee, expected, calls):
    def flow() -> None:
        fee = 1
        try:
            charge(-1 if fee % 2 else 7)
        finally:
            fee += 1
            note("tidy")

    cluster, run = started(flow)
    assert made(cluster) == ["charge -1", "note tidy"]
    first = keys[0]
    run.set(fee=fee)
    before = len(keys)
    run.rescue(accept=["cleanup:note"])
    assert (made(cluster)[0], len({first, keys[before]})) == (expected, calls)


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


def test_the_cluster_refuses_the_mask_as_the_value_of_a_masked_variable():
    def flow(card: Annotated[str, Var(masked=True)], title: str) -> str:
        paid.wait("key")
        return title + reveal(card[:2])

    def assign(name):
        action = {"assign": {"variables": {name: {"str": "*****"}}}}
        cluster.engine.call("RepairWfRun", RepairWfRunRequest(wf_run_id=run.id, action=action), RepairResult)

    cluster, run = started(flow, "4242", "")
    with pytest.raises(Refused, match="is the mask"):
        assign("card")
    assign("title")
    cluster.send(paid, "key", 0)
    assert run.result == "*****42"


def test_a_retry_in_a_branch_uses_the_value():
    def flow(rate: int, teams: list[int]) -> None:
        for seats in parallel(teams):
            charge(rate * seats)

    cluster, run = started(flow, -1, [2, 3], hold_failures=DAY)
    run.set(rate=5)
    run.rescue()
    assert made(cluster)[2:] == ["charge 10", "charge 15"]


@pytest.mark.parametrize("is_parallel", [False, True])
def test_a_comprehension_finishes_its_old_sequence(is_parallel):
    def flow(rate: int, teams: list[int]) -> list[int]:
        if is_parallel:
            return [charge(rate * seats) for seats in parallel(teams)]
        return [charge(rate * seats) for seats in teams]

    _, run = started(flow, -1, [0, 2, 3], hold_failures=DAY)
    run.set(rate=5, teams=[7])
    run.rescue()
    assert run.result == [0, 10, 15]


def popping(rate: int) -> None:
    seats = [1, 2]
    charge(seats.pop() * rate)


def iterating(rate: int) -> None:
    seats = iter([1, 2])
    charge(next(seats) * rate)


def nesting(rate: int) -> None:
    charge(rate * check("ab"))


@pytest.mark.parametrize("flow", [popping, iterating, nesting])
def test_a_value_is_refused_if_the_retry_could_not_use_it(flow):
    _, run = started(flow, -1, hold_failures=DAY)
    with pytest.raises(KonikError, match="arguments of charge cannot be computed again from `rate`"):
        run.set(rate=5)
    assert run.variables["rate"] == -1


def test_an_unrelated_value_does_not_make_a_retry_a_new_call():
    def flow(cents: int, memo: str) -> str:
        @interrupt(paid)
        def change(amount: int) -> None:
            nonlocal cents
            cents = amount

        charge(cents)
        return memo

    cluster, run = started(flow, -1, "", hold_failures=DAY)
    cluster.interrupt(run, paid, -2)
    run.set(memo="again")
    run.rescue()
    assert (len(keys), len(set(keys))) == (2, 1)
    steps = cluster.engine.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=run.id), NodeRunList).results
    assert not any("memo" in each.changed_variables for each in steps)


def invoice(seats: int) -> list[list[str]]:
    lines: list[str] = []
    alias = lines
    fee = check("abc")
    alias.append(f"fee {fee}")
    lines.append("tax")
    charge(fee // seats)
    sleep(DAY)
    return [lines, alias]


def test_held_code_does_not_change_a_list_again_that_was_set():
    cluster, run = started(invoice, 0, hold_failures=DAY)
    run.set(seats=1, lines=["fee 9"])
    run.rescue()
    deploy(cluster, invoice, hold_failures=HOUR)
    assert findings(run.migrate()) == []
    cluster.skip(DAY)
    assert run.result == [["fee 9"], ["fee 3", "tax"]]


@pytest.mark.parametrize("appends", [False, True])
def test_a_long_list_can_be_set_unless_held_code_has_changed_it_too_late_to_see_where(appends):
    def flow(count: int) -> int:
        sizes = [0] * count
        total = check("")
        for size in sizes:
            total += size
        if appends:
            sizes.append(0)
        return 100 // total

    _, run = started(flow, 1_000, hold_failures=DAY)
    run.set(sizes=[2, 3])
    if appends:
        with pytest.raises(KonikError, match="no line at which `sizes` takes the value"):
            run.rescue()
    else:
        run.rescue()
        assert run.result == 20


def test_the_repairs_of_version_3_are_retraced_by_its_rules(monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(version, "FAITHFUL_REPAIRS", version.Change(version.KNOWN + 1))
        cluster, run = started(invoice, 0, hold_failures=DAY)
        run.set(seats=-1, lines=["fee 9"])
        run.rescue()
        run.set(seats=1)
        run.rescue()
    deploy(cluster, invoice, hold_failures=HOUR)
    assert findings(run.migrate()) == []
    run.rewind(to=charge)
    cluster.skip(DAY)
    assert (made(cluster)[-2:], run.result) == (["charge 3", "charge 3"], [["fee 9", "tax"], ["fee 3"]])


def billing(price: int) -> int:
    for _ in range(9):
        charge(price)
        sleep(DAY)
    return 0


def extracted(price: int) -> int:
    return billing(price)


def extracted_and_read_later(price: int) -> int:
    billing(price)
    return price


def constant(price: int) -> int:
    for _ in range(9):
        charge(100)
        sleep(DAY)
    return 0


@pytest.mark.parametrize("new", [extracted, extracted_and_read_later, constant])
def test_a_run_stays_if_the_new_code_would_not_read_the_value(new):
    cluster, run = started(billing, 100)
    run.set(price=5)
    deploy(cluster, new)
    assert findings(run.migrate()) == ["overwrite:price"]
    assert run.migrate(accept=["overwrite:price"]).moved == 1
    deploy(cluster, new, hold_failures=DAY)
    assert findings(run.migrate()) == []


def sharing(parts: int) -> int:
    sleep(DAY)
    return 60 // parts


@pytest.mark.parametrize("hold", [None, pytest.param(DAY * 9, marks=pytest.mark.slow)])
def test_failed_code_stays_if_it_would_fail_again_because_it_ignores_the_value(hold):
    def copying(parts: int) -> int:
        return sharing(parts)

    cluster, run = started(sharing, 0, hold_failures=hold)
    cluster.skip(DAY)
    run.set(parts=3)
    deploy(cluster, copying, hold_failures=hold)
    report = run.migrate()
    assert (report.moved, findings(report)[0]) == (0, "overwrite:parts")
    assert run.migrate(accept=["overwrite:parts"]).moved == 1


def test_an_unchecked_run_stays_if_the_new_code_would_not_read_the_value():
    cluster, run = started(billing, 100, keep_steps=10)
    run.set(price=5)
    cluster.skip(7 * DAY)
    deploy(cluster, constant, keep_steps=10)
    report = run.migrate(accept=["unchecked"])
    assert (report.moved, findings(report)) == (0, ["unchecked", "overwrite:price"])


child = workflow(billing)


def delegating(price: int) -> int:
    return child(price * 2) + price


@pytest.mark.parametrize("flow", [billing, constant, extracted_and_read_later, delegating])
def test_a_value_that_comes_too_late_is_reported(flow, caplog):
    started(flow, 100)[1].set(price=5)
    assert ("has passed the code that reads it" in caplog.text) == (flow is not billing)


def test_held_code_gets_the_class_of_a_value_without_a_type():
    def untyped(cents):
        return Decimal(cents)

    def old(seats: int) -> str:
        price = untyped(check("ab"))
        return str(price * (2 // seats))

    cluster, run = started(old, 0, hold_failures=DAY)
    run.set(price=Decimal(5), seats=1)
    run.rescue()
    assert run.result == "10"


def test_a_value_follows_its_renamed_variable_and_no_other():
    def old() -> int:
        price, fee = -1, 0
        return charge(price * 2) + fee

    def swapped() -> int:
        fee, price = -1, 0
        return charge(fee * 2) + price

    def renamed() -> int:
        cost, fee = -1, 0
        return charge(cost * 2) + fee

    cluster, run = started(old, hold_failures=DAY)
    run.set(price=4)
    deploy(cluster, swapped, hold_failures=DAY)
    assert "gives that name to another variable" in findings(run.migrate())[0]
    deploy(cluster, renamed, hold_failures=DAY)
    assert findings(run.migrate()) == []
    run.rescue()
    assert run.result == 8


def drawing(rate: int) -> None:
    charge(max(rate, -2) * random.randint(1, 10**9))


def dating(rate: int) -> None:
    charge(max(rate, -2) * int(datetime.now(UTC).timestamp()))


def handling(rate: int) -> None:
    seats = 1

    @interrupt(paid)
    def change(count: int) -> None:
        nonlocal seats
        seats = count

    charge(max(rate, -2) * seats)


@pytest.mark.parametrize("flow", [drawing, dating, handling])
@pytest.mark.parametrize(("rates", "calls"), [([-2], 1), ([-3], 1), ([5, -2], 1), ([-1, -1], 2)])
def test_a_retry_is_a_new_call_only_if_the_value_itself_changes_its_arguments(flow, rates, calls):
    cluster, run = started(flow, -2, hold_failures=DAY)
    cluster.skip(HOUR)
    if flow is handling:
        cluster.interrupt(run, paid, 3)
    for rate in rates:
        run.set(rate=rate)
    run.rescue()
    assert (len(keys), len(set(keys)), len(set(made(cluster)))) == (2, calls, calls)
    deploy(cluster, flow, hold_failures=2 * DAY)
    assert run.migrate().moved == 1


def test_a_retry_gets_a_value_that_a_handler_has_assigned_before_the_operator():
    cluster, run = started(handling, -2, hold_failures=DAY)
    cluster.interrupt(run, paid, 3)
    run.set(seats=3)
    run.rescue()
    assert made(cluster) == ["charge -2", "charge -6"]


def test_a_retry_gets_a_value_that_came_too_late_when_it_was_first_set():
    @task
    def pay(cents: int, tip: int) -> None:
        assert cents > 0

    def flow(rate: int) -> None:
        pay(rate * 2, paid.wait("key"))

    cluster, run = started(flow, -1, hold_failures=DAY)
    run.set(rate=5)
    cluster.send(paid, "key", 1)
    run.set(rate=5)
    run.rescue()
    assert made(cluster) == ["pay -2 1", "pay 10 1"]


def test_a_new_default_does_not_make_a_retry_with_another_option_a_new_call():
    @task(name="charge", retries=0)
    def extended(cents: int, currency: str = "EUR") -> int:
        return charge(cents)

    def calling(step):
        def flow(hours: int) -> None:
            step.options(timeout=hours * HOUR)(-1)

        return flow

    cluster, run = started(calling(charge), 1, hold_failures=DAY)
    deploy(cluster, calling(extended), hold_failures=DAY)
    assert run.migrate().moved == 1
    run.set(hours=2)
    run.rescue()
    assert (len(keys), len(set(keys))) == (2, 1)


@task(retries=0)
def bill(cents: int, reference: str = "") -> None:
    charge(cents)


def repricing(call):
    def flow(rate: int) -> None:
        @interrupt(paid)
        def change(new: int) -> None:
            nonlocal rate
            rate = new

        if call == "apart":
            bill(rate, str(uuid4()))
        elif call == "drawn":
            bill(max(rate, -2) * random.randint(1, 10**9))
        else:
            bill(max(rate, -2) * int(datetime.now(UTC).timestamp()))

    return flow


@pytest.mark.parametrize(("rate", "calls"), [(-2, 1), (-1, 2)])
def test_a_draw_in_another_argument_makes_no_new_call_after_a_handler_has_used_the_variable(rate, calls):
    cluster, run = started(repricing("apart"), -2, hold_failures=DAY)
    cluster.interrupt(run, paid, -1)
    run.set(rate=rate)
    run.rescue()
    assert (len(keys), len(set(keys)), len(set(made(cluster)))) == (2, calls, calls)
    deploy(cluster, repricing("apart"), hold_failures=2 * DAY)
    assert run.migrate().moved == 1


@pytest.mark.parametrize("call", ["drawn", "dated"])
def test_a_value_is_refused_if_a_draw_or_the_clock_hides_whether_it_changes_the_call(call):
    cluster, run = started(repricing(call), -2, hold_failures=DAY)
    cluster.skip(HOUR)
    run.set(rate=-3)
    run.rescue()
    cluster.interrupt(run, paid, -1)
    with pytest.raises(KonikError, match="a random value or the time"):
        run.set(rate=-2)
    run.rescue()
    assert (len(keys), len(set(keys))) == (3, 1)

    cluster.pause(run)
    run.rewind(to=bill)
    run.set(rate=1)
    cluster.resume(run)
    assert run.status == "COMPLETED"


def test_a_retry_stays_the_same_call_if_a_later_handler_hides_the_effect_of_the_value():
    cluster, run = started(repricing("drawn"), -2, hold_failures=DAY)
    run.set(rate=-3)
    cluster.interrupt(run, paid, -2)
    run.rescue()
    assert (len(keys), len(set(keys))) == (2, 1)
