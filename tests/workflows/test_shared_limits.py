"""Limits that several keys or workflows share, and rates that are never exceeded."""

from datetime import timedelta
from random import Random

import pytest

from konik.api.pb.internal_pb2 import LoseNode, ReturnAttempts
from konik.api.pb.limits_pb2 import (
    ClaimList,
    LimitRate,
    ListClaimsRequest,
    OverrideLimitRequest,
    PutLimitRequest,
    RateWindow,
)
from konik.sdk import DeployError, Limit, Rate, RunFailed, WorkflowError, parallel, workflow
from konik.statemachine.limits import TASK_DEF_REVISIONS_MAX
from konik.statemachine.runs.permits import windows
from tests.durations import HOUR, SECOND
from tests.earlier_versions import activate
from tests.engine import permits
from tests.engine.scheduling.stories import Story
from tests.samples import sample
from tests.workflows.limited_workflows import Desk, desk_of_version_3, go, lock, note, other, pair, user

crm = Limit("crm", rate=Rate(10, per=HOUR))


# Several limits


def exporting(shared):
    @workflow
    def exports(customer: str, count: int) -> None:
        for number in parallel(range(count)):
            note.options(limit=[shared(share=customer), pair(customer)])(f"{customer}{number}")

    return exports


@pytest.mark.parametrize("name", sample(["api", "zapi"], every=2))
def test_one_customers_backlog_blocks_no_other_customer(name):
    desk = Desk(flow := exporting(Limit(name, concurrent=4)), holds=True)
    large = desk.start(flow, "large", 8)
    desk.start(flow, "small", 1)
    assert list(desk.running) == ["large0", "large1", "small0"]
    assert (desk.api.limit(name).held, desk.api.limit(pair, "large").held) == (3, 2)
    assert "terms" not in str(desk.engine.get("ListClaims", ListClaimsRequest(wf_run_id=large.id), ClaimList))
    desk.delete(large)
    desk.finish("small0")
    permits.check_nothing_is_left(desk.engine.view)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["api", "zapi"])
@pytest.mark.parametrize("slots", [1, 2, 3])
def test_customers_take_turns_at_a_busy_shared_limit_and_keep_their_order(name, slots):
    desk, order = Desk(flow := exporting(Limit(name, concurrent=slots)), holds=True), []
    for customer in "abc":
        desk.start(flow, customer, 10)
    while desk.running:
        order.append(next(iter(desk.running)))
        desk.finish(order[-1])
    for customer in "abc":
        assert [each for each in order if each[0] == customer] == [f"{customer}{number}" for number in range(10)]
        assert sum(each[0] == customer for each in order[:18]) >= 5


@pytest.mark.slow
def test_calls_that_wait_at_an_upgrade_stop_blocking_with_the_next_release():
    desk = desk_of_version_3(flow := exporting(Limit("api", concurrent=4)), holds=True)
    runs = [desk.start(flow, "large", 12), desk.start(flow, "small", 1)]
    assert list(desk.running) == ["large0", "large1"]
    activate(desk, 4)
    desk.finish("large0")
    assert "small0" in desk.running
    while desk.running:
        desk.finish(next(iter(desk.running)))
    assert [run.status for run in runs] == ["COMPLETED"] * 2
    permits.check_nothing_is_left(desk.engine.view)


@pytest.mark.slow
def test_a_block_gives_back_only_its_own_permits_and_none_stays_with_a_paused_run():
    @workflow
    def nested(name: str) -> None:
        with lock(name):
            note(name)
            with other, pair:
                go.wait(name)

    desk = Desk(nested)
    desk.api.set_limit(pair, concurrent=0)
    (run,) = desk.begin(nested, "a")
    assert (desk.api.limit(lock, "a").held, desk.api.limit(other).held) == (1, 0)
    desk.pause(run)
    desk.api.set_limit(pair, reset=True)
    assert (desk.api.limit(lock, "a").held, desk.api.limit(pair).held) == (1, 0)
    desk.resume(run)
    desk.send(go, "a", "")
    assert run.status == "COMPLETED"


def test_a_deploy_warns_of_a_shared_block_around_a_keyed_call(caplog):
    @workflow
    def inside(name: str) -> None:
        with other(name):
            note.options(limit=pair)(name)

    @workflow
    def around(name: str) -> None:
        with pair("all"):
            note.options(limit=lock(name))(name)

    Desk().deploy(inside, around)
    (warning,) = caplog.messages
    assert "has taken the limit pair and waits for a key of lock in around" in warning


# Strict rates


@workflow
def calls(count: int, cost: int = 1) -> None:
    for each in parallel(range(count)):
        note.options(limit=crm(cost=cost))(str(each))


def test_a_strict_rate_remembers_its_window_while_idle_or_paused():
    desk = Desk(calls)
    desk.start(calls, 2, 5)
    desk.api.set_limit(crm, rate=Rate(0, per=SECOND))
    desk.skip(HOUR - SECOND)
    desk.api.set_limit(crm, rate=Rate(15, per=HOUR))
    desk.start(calls, 3, 5)
    assert (len(desk.calls), desk.api.limits()[0].rate) == (3, Rate(15, per=HOUR, strict=True))
    desk.skip(SECOND)
    assert len(desk.calls) == 5
    desk.skip(HOUR)
    permits.check_nothing_is_left(desk.engine.view)


def test_a_strict_rate_counts_from_when_a_late_worker_gets_the_call():
    desk = Desk(calls)
    served, desk._worker.tasks = desk._worker.tasks, {}
    desk.start(calls, 4, 5)
    desk.skip(5.5 * HOUR)
    desk._worker.tasks = served
    desk.skip(HOUR - SECOND)
    assert len(desk.calls) == 2


@pytest.mark.parametrize("is_lost", sample([False, True], every=2))
def test_an_attempt_that_never_reached_its_worker_asks_a_strict_rate_again(is_lost):
    story = Story(0, limits=[Limit("a", rate=Rate(1, per=SECOND, strict=True))])
    (engine,) = story.cluster.partitions
    story.submit("a", [""])
    lost = engine.deliveries.pop()
    story.tick()
    story.submit("a", [""])
    engine.report(*story.take_attempts())
    if is_lost:
        engine.call("konik.LoseNode", LoseNode(node=lost.node, nonce=lost.nonce))
    else:
        tickets = [{"stream": lost.stream, "number": lost.number}]
        engine.call("konik.ReturnAttempts", ReturnAttempts(node=lost.node, nonce=lost.nonce, tickets=tickets))
    engine.offer("work", node="another", revision=TASK_DEF_REVISIONS_MAX)
    assert not engine.deliveries
    story.tick()
    assert len(engine.deliveries) == 1


def test_a_cost_above_a_strict_rate_fails_or_waits_for_the_end_of_an_override():
    desk = Desk(calls)
    with pytest.raises(RunFailed, match="a cost of 11 exceeds the strict rate of crm, 10"):
        _ = desk.start(calls, 1, 11).result
    desk.api.set_limit(crm, rate=Rate(3, per=HOUR))
    costly, cheap = desk.start(calls, 2, 4), desk.start(calls, 1)
    assert (len(desk.calls), cheap.status) == (1, "COMPLETED")
    desk.api.set_limit(crm, reset=True)
    assert costly.status == "COMPLETED"


def test_a_window_of_many_starts_stays_small_and_nearly_full():
    random, rate, window = Random(0), LimitRate(count=400, period_ms=10_000), RateWindow(kept_ms=10_000)
    now_ms, starts = 0, []
    for _ in range(2_000):
        now_ms = max(now_ms + random.randrange(30), windows.ready_ms(window, rate, 1))
        windows.expire(window, now_ms)
        windows.record(window, now_ms, 1, rate.period_ms)
        starts.append(now_ms)
        assert len(window.times_ms) <= 130
    spans = [later - earlier for earlier, later in zip(starts, starts[rate.count :], strict=False)]
    assert min(spans) >= rate.period_ms and sum(spans) / len(spans) < 1.05 * rate.period_ms


@pytest.mark.parametrize(("number", "is_strict"), [(7, False), (8, True)])
@pytest.mark.usefixtures("any_version")
def test_a_rate_without_a_burst_is_strict_through_every_route(number, is_strict):
    activate(desk := Desk(), number)
    settings = {"rate": {"count": 5, "period_ms": 1000}}
    desk.engine.call("PutLimit", PutLimitRequest(name="raw", settings=settings))
    assert desk.api.limit("raw").rate.strict == is_strict
    desk.api.set_limit("raw", rate=Rate(5, SECOND, strict=False))
    assert desk.api.limit("raw").rate == Rate(5, SECOND, burst=5)
    desk.engine.call("OverrideLimit", OverrideLimitRequest(name="raw", settings=settings))
    assert desk.api.limit("raw").rate.strict == is_strict


def test_a_strict_rate_has_no_burst():
    with pytest.raises(WorkflowError, match="has no burst"):
        Rate(10, timedelta(seconds=1), 5, strict=True)


# Declarations


@pytest.mark.parametrize("make", sample([Desk, desk_of_version_3], every=2))
@pytest.mark.usefixtures("any_version")
def test_a_second_workflow_cannot_change_a_limit_unasked(make):
    desk, second = make(user("books", 1)), user("reports", 50)
    for register in (desk.deploy, desk.api.register):
        with pytest.raises(DeployError, match="reports declares the limit ledger with concurrent=50.*=1 for books"):
            register(second)
    assert desk.api.limit("ledger").concurrent == 1
    desk.deploy(second, force=True)
    assert desk.api.limit("ledger").concurrent == 50


def test_workflows_that_are_deployed_together_must_agree():
    with pytest.raises(DeployError, match="books has concurrent=1, and reports has concurrent=50"):
        Desk(user("books", 1), user("reports", 50))


@pytest.mark.slow
def test_all_users_change_a_limit_together_and_a_rollback_restores_it(caplog):
    desk = Desk(old := user("books", 1), user("reports", 1))
    desk.start(old)
    desk.deploy(user("books", 5), user("reports", 5))
    desk.api.register(old)  # A process with the old code restarts.
    desk.api.rollback("books")
    assert (
        "does not restore concurrent=1 for the limit ledger, because other workflows expect different settings: reports"
        in caplog.text
    )
    assert desk.api.limit("ledger").concurrent == 5
    desk.api.rollback("reports")
    assert desk.api.limit("ledger").concurrent == 1
