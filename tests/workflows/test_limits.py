"""Limits bound concurrency and rates exactly, order their waiters, and get every permit back."""

import asyncio
from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.limits_pb2 import ClaimList, DeleteLimitRequest, LimitKeyList, ListClaimsRequest, ListLimitKeysRequest
from konik.sdk import (
    DeployError,
    KonikError,
    Limit,
    NotFound,
    Rate,
    RetryAfter,
    RunFailed,
    Var,
    WorkflowSyntaxError,
    first,
    interrupt,
    parallel,
    restart,
    sleep,
    task,
    task_context,
    timeout,
    undo,
    workflow,
)
from konik.statemachine import meta
from konik.statemachine.storage import keys
from tests.durations import HOUR, SECOND
from tests.engine import permits
from tests.workflows.limited_workflows import Desk, fail_on, go, guarded, lock, note, other, pair, poke

pytestmark = pytest.mark.slow


api = Limit("api", rate=Rate(10, per=SECOND, burst=10))


@task(limit=pair, timeout=10 * SECOND)
def push(text: str) -> None: ...


@workflow
def pushes(name: str) -> None:
    push(name)


# Concurrency


def test_a_lock_admits_one_run_at_a_time_in_their_order():
    desk = Desk(guarded)
    desk.begin(guarded, "a", "b", "c")
    status = desk.api.limit(lock)
    assert (status.holders, status.waiters) == (["a"], ["b", "c"])
    for name in "abc":
        desk.send(go, name, "")
    assert desk.texts == ["a", "a leaves", "b", "b leaves", "c", "c leaves"]
    permits.check_nothing_is_left(desk.engine.view)


def test_each_key_has_its_own_count():
    desk = Desk(guarded)
    for name, key in ("ax", "by", "cx"):
        desk.begin(guarded, name, key=key)
    assert desk.texts == ["a", "b"]
    assert [(each.name, each.waiting) for each in desk.api.limits()] == [("lock", 1)]


def test_a_tasks_limit_counts_attempts_on_all_workers():
    desk = Desk(pushes, holds=True)
    desk.begin(pushes, *"abcd")
    assert list(desk.running) == ["a", "b"]
    desk.finish("b")
    assert list(desk.running) == ["a", "c"]


def test_a_retry_releases_its_permit_for_the_backoff():
    desk = Desk(pushes, holds=True, retries=True)
    desk.begin(pushes, *"abc")
    desk.finish("a", "fail")
    desk.skip(2 * SECOND)
    assert list(desk.running) == ["b", "c"]
    desk.finish("b")
    assert desk.running["a"].attempt_number == 1


def test_the_timeout_of_a_dead_workers_attempt_frees_its_slot_and_waiting_does_not_count():
    desk = Desk(pushes, holds=True)
    runs = desk.begin(pushes, *"abc")
    desk.skip(15 * SECOND)
    desk.finish("c")
    assert [run.status for run in runs] == ["ERROR", "ERROR", "COMPLETED"]
    permits.check_nothing_is_left(desk.engine.view)


def test_a_cancelled_attempt_counts_until_it_has_ended():
    desk = Desk(pushes, holds=True)
    desk.begin(pushes, *"abcd")
    desk.abort("a")
    desk.abort("c")
    assert list(desk.running) == ["a", "b"]
    desk.finish("a", "fail")
    assert list(desk.running) == ["b", "d"]


def test_several_limits_of_one_block_cannot_deadlock():
    @workflow
    def transfer(name: str, source: str, target: str) -> None:
        with lock(source), lock(target):
            go.wait(name)

    desk = Desk(transfer)
    runs = [desk.start(transfer, *each) for each in ("axx", "bxy", "cyx")]
    for name in "cba":
        desk.send(go, name, "")
    assert [run.status for run in runs] == ["COMPLETED"] * 3


def test_branches_and_coroutines_compete_like_runs():
    @workflow
    async def fan() -> None:
        async def one(name: str) -> None:
            async with pair:
                note(name)
                await asyncio.sleep(10)

        await asyncio.gather(one("a"), one("b"), one("c"))

    desk = Desk(fan)
    desk.start(fan)
    assert desk.texts == ["a", "b"]
    desk.skip(10 * SECOND)
    assert desk.texts == ["a", "b", "c"]


def test_a_compensation_waits_for_its_computed_key():
    @workflow
    def books(name: str) -> None:
        undo(note.options(limit=lock(name)), "undone")
        raise ValueError(name)

    desk = Desk(guarded, books)
    desk.begin(guarded, "a", key="x")
    desk.start(books, "x")
    assert desk.texts == ["a"]
    desk.abort("a")
    assert desk.texts == ["a", "undone"]


# Rates


@workflow
def calls(count: int, cost: int = 1) -> None:
    for each in parallel(range(count)):
        note.options(limit=api(cost=cost))(str(each))


def test_a_rate_allows_a_burst_and_then_spaces_the_calls():
    desk = Desk(calls)
    desk.start(calls, 40)
    counts = [len(desk.calls)]
    for _ in range(6):
        desk.skip(SECOND / 2)
        counts.append(len(desk.calls))
    assert counts == [10, 15, 20, 25, 30, 35, 40]
    desk.skip(SECOND)
    permits.check_nothing_is_left(desk.engine.view)


@pytest.mark.parametrize(("cost", "at_once", "after_5_s"), [(0, 20, 20), (5, 2, 12), (25, 1, 3)])
def test_a_call_takes_its_cost_from_the_rate(cost, at_once, after_5_s):
    desk = Desk(calls)
    desk.start(calls, 20, cost)
    assert len(desk.calls) == at_once
    desk.skip(5 * SECOND)
    assert len(desk.calls) == after_5_s


def test_returning_workers_get_no_more_than_a_burst():
    desk = Desk(calls)
    served, desk._worker.tasks = desk._worker.tasks, {}
    desk.start(calls, 100)
    desk.skip(HOUR)
    assert not desk.calls
    desk._worker.tasks = served
    desk.skip(timedelta())
    assert len(desk.calls) == 10


# Order


@workflow
def batch(name: str, count: int, priority: int = 0, weight: int = 1, cost: int = 1) -> None:
    for _ in parallel(range(count)):
        note.options(limit=lock(share=name, priority=priority, weight=weight, cost=cost))(name)


@pytest.mark.parametrize(
    ("second", "order"),
    [
        ({}, "abababaaa"),
        ({"priority": 1}, "bbbaaaaaa"),
        ({"priority": -1}, "aaaaaabbb"),
        ({"weight": 3}, "bbabaaaaa"),
        ({"cost": 2}, "aabaabaab"),
    ],
)
def test_priorities_come_first_and_shares_take_turns(second, order):
    desk = Desk(batch)
    desk.api.set_limit(lock, concurrent=0)
    desk.start(batch, "a", 6)
    desk.start(batch, "b", 3, **second)
    desk.api.set_limit(lock, reset=True)
    assert "".join(desk.texts) == order


def test_a_late_share_waits_one_turn_and_has_saved_no_credit():
    desk = Desk(batch)
    desk.api.set_limit(lock, rate=Rate(1, per=SECOND))
    desk.start(batch, "a", 50)
    desk.skip(9 * SECOND)
    desk.start(batch, "b", 3)
    desk.skip(7 * SECOND)
    assert "".join(desk.texts) == "a" * 10 + "abababa"


# No leaks


@pytest.mark.parametrize("ending", [Desk.abort, Desk.terminate, Desk.delete], ids=lambda each: each.__name__)
def test_a_run_that_is_ended_releases_what_it_holds_and_waits_for(ending):
    desk = Desk(guarded)
    holder, waiter, _ = desk.begin(guarded, *"abc")
    ending(desk, waiter)
    ending(desk, holder)
    assert desk.texts == ["a", "c"]


@pytest.mark.parametrize("ending", [Desk.terminate, Desk.delete], ids=lambda each: each.__name__)
def test_a_task_that_is_ended_withdraws_its_request(ending):
    desk = Desk(pushes, holds=True)
    *_, waiter = desk.begin(pushes, *"abc")
    ending(desk, waiter)
    desk.finish("a")
    desk.finish("b")
    permits.check_nothing_is_left(desk.engine.view)


def test_a_replaced_run_releases_its_permit():
    desk = Desk(guarded)
    desk.begin(guarded, "a", "b")
    desk.start(guarded.options(id="a", if_exists="replace"), "again")
    assert desk.texts == ["a", "b"]


def test_every_way_out_of_a_block_releases_it():
    def leave(way: str) -> None:
        for _ in range(2):
            with lock:
                if way == "continue":
                    continue
                if way == "break":
                    break
                if way == "return":
                    return
                if way == "restart":
                    restart("return")
                if way == "raise":
                    raise TimeoutError
                sleep(HOUR)

    @workflow
    def leaves(way: str) -> None:
        try:
            with timeout(SECOND):
                leave(way)
        except TimeoutError:
            pass
        go.wait("never")

    desk = Desk(leaves)
    for way in ("continue", "break", "return", "restart", "raise", "timeout"):
        run = desk.start(leaves, way)
        desk.skip(SECOND)
        assert run.status == "RUNNING"
        permits.check_nothing_is_left(desk.engine.view)


def test_a_loop_lets_others_in_between_its_blocks():
    @workflow
    def turns(name: str) -> None:
        for _ in range(2):
            with lock:
                note(name)
                sleep(SECOND)

    desk = Desk(turns)
    desk.begin(turns, "a", "b")
    desk.skip(HOUR)
    assert desk.texts == list("abab")


def test_a_wait_for_a_limit_can_time_out_or_lose_a_race():
    @workflow
    def impatient() -> str:
        def enter() -> str:
            with lock:
                return "entered"

        try:
            with timeout(SECOND):
                return enter()
        except TimeoutError:
            return first(enter, lambda: go.wait("race"))

    desk = Desk(guarded, impatient)
    desk.begin(guarded, "a")
    run = desk.start(impatient)
    desk.skip(SECOND)
    desk.send(go, "race", "gave up")
    assert (run.result, desk.api.limit(lock).waiting) == ("gave up", 0)


def test_a_paused_run_keeps_its_block_and_lets_others_pass_while_it_waits():
    desk = Desk(guarded)
    desk.begin(guarded, *"abc")
    desk.pause("a")
    desk.pause("b")
    assert desk.api.limit(lock).holders == ["a"]
    desk.abort("a")
    desk.resume("b")
    desk.abort("c")
    assert desk.texts == ["a", "c", "b"]


def test_a_paused_runs_task_takes_no_slot():
    desk = Desk(pushes, holds=True)
    desk.begin(pushes, *"abcd")
    desk.pause("c")
    desk.finish("a")
    desk.resume("c")
    assert list(desk.running) == ["b", "d"]
    desk.finish("b")
    assert list(desk.running) == ["d", "c"]


@pytest.mark.parametrize("hold", [None, HOUR])
@pytest.mark.parametrize("is_in_child", [False, True])
def test_a_rescue_acquires_again(hold, is_in_child):
    @workflow(hold_failures=hold)
    def child() -> None:
        note("fails")

    @workflow(hold_failures=hold)
    def fragile() -> None:
        with lock:
            if is_in_child:
                child()
            else:
                note("fails")

    desk = Desk(guarded, fragile)
    desk.replace(note, fail_on("fails"))
    run = desk.start(fragile)
    desk.begin(guarded, "b")
    desk.replace(note, fail_on(""))
    desk.rescue_incident((desk.incidents(child) if is_in_child else desk.incidents())[0])
    if hold:  # A held run keeps its lock.
        assert desk.texts == ["fails", "fails", "b"]
    else:
        assert desk.texts == ["fails", "b"]
        desk.abort("b")
        assert desk.texts == ["fails", "b", "fails"]
    assert run.status == "COMPLETED"


def test_a_rewind_into_a_block_acquires_again():
    desk = Desk(guarded)
    run, _ = desk.begin(guarded, "a", "b")
    desk.send(go, "a", "")
    run.rewind(to=note, accept=["stale:lock"])
    assert desk.texts == ["a", "a leaves", "b"]
    desk.abort("b")
    assert desk.texts[3:] == ["a leaves"]


def test_a_paused_run_that_is_rewound_out_of_its_block_releases_it():
    @workflow
    def prepared(name: str) -> None:
        push(name)
        with lock:
            go.wait(name)

    desk = Desk(prepared)
    run, _ = desk.begin(prepared, "a", "b")
    desk.pause(run)
    run.rewind(to=push)
    assert desk.api.limit(lock).holders == ["b"]


def test_a_failed_body_releases_its_block_for_the_clean_up_of_a_handler():
    @workflow
    def flow(name: str) -> None:
        @interrupt(poke, pauses=False)
        def on_poke(text: str) -> None:
            try:
                sleep(HOUR)
            finally:
                note.options(limit=lock)(text)

        with lock:
            raise ValueError(go.wait(name))

    desk = Desk(flow)
    (run,) = desk.begin(flow, "a")
    desk.interrupt(run, poke, "cleaned")
    desk.send(go, "a", "")
    assert (desk.texts, run.status) == (["cleaned"], "ERROR")


def version(has_lock):
    @workflow(name="changing")
    def locked(name: str) -> None:
        with lock:
            go.wait(name)
            note(name)

    @workflow(name="changing")
    def plain(name: str) -> None:
        go.wait(name)
        note(name)

    return locked if has_lock else plain


def test_a_migration_to_code_without_the_block_releases_it():
    desk = Desk(version(True))
    runs = desk.begin(version(True), "a", "b")
    desk.deploy(version(False), migrate=True, accept=["extra:lock"])
    permits.check_nothing_is_left(desk.engine.view)
    for name in "ba":
        desk.send(go, name, "")
    assert [run.status for run in runs] == ["COMPLETED"] * 2


def test_a_migration_into_a_block_acquires_it_before_the_next_step():
    desk = Desk(version(False), guarded)
    desk.begin(guarded, "holder")
    desk.begin(version(False), "a")
    desk.deploy(version(True), migrate=True, accept=["skip:lock"])
    desk.send(go, "a", "")
    assert desk.texts == ["holder"]
    desk.abort("holder")
    assert desk.texts == ["holder", "a"]


def test_a_recovery_reconciles_keys_and_runs():
    """The key loses the end of its log: it has a holder that is gone, and lacks a holder and a waiter."""
    desk, tables = Desk(guarded), (keys.LIMIT_KEY, keys.PERMIT, keys.LIMIT_BACKLOG)
    view = desk.engine.view
    desk.begin(guarded, "a")
    earlier = {key: value for key, value in view.items() if key[:1] in tables}
    desk.abort("a")
    desk.begin(guarded, "b", "c")
    view.write({key: None for key, _ in view.items() if key[:1] in tables} | earlier)
    desk.engine.begin_term(meta.term(view) + 1_000_000)
    desk.skip(SECOND)
    status = desk.api.limit(lock)
    assert (status.holders, status.waiters) == (["b"], ["c"])


# Backing off


def test_retry_after_uses_up_no_retry():
    def busy(text):
        if task_context().attempt_number < 5:
            raise RetryAfter(30)

    desk = Desk(pushes)
    desk.replace(push, busy)
    (run,) = desk.begin(pushes, "a")
    desk.skip(149 * SECOND)
    assert (len(desk.calls), desk.api.limit(pair).held) == (5, 0)
    desk.skip(SECOND)
    assert run.status == "COMPLETED"


@pytest.mark.parametrize("is_block", [False, True])
def test_retry_after_can_close_the_key_for_everybody(is_block):
    @workflow
    def asks(name: str, key: str) -> None:
        if is_block:
            with pair(key):
                note(name)
        else:
            note.options(limit=pair(key))(name)

    def throttled(text):
        if len(desk.calls) == 1:
            raise RetryAfter(HOUR, close=pair)

    desk = Desk(asks)
    desk.replace(note, throttled)
    for each in ("ax", "bx", "cy"):
        desk.start(asks, *each)
    assert (desk.texts, desk.api.limit(pair, "x").closed_until) == (["a", "c"], desk.now + HOUR)
    desk.skip(HOUR)
    assert sorted(desk.texts) == list("aabc")
    permits.check_nothing_is_left(desk.engine.view)


def test_a_reset_opens_a_closed_limit():
    @workflow
    def asks(name: str) -> None:
        if name == "a":
            note(name)
        else:
            note.options(limit=pair(name))(name)

    def throttled(text):
        if text == "a":
            raise RetryAfter(HOUR, close=pair)

    desk = Desk(asks)
    desk.replace(note, throttled)
    desk.begin(asks, "a", "b")
    assert desk.texts == ["a"]
    desk.api.set_limit(pair, reset=True)
    assert desk.texts == ["a", "b"]


@pytest.mark.parametrize("key", [None, "x"])
def test_a_reset_opens_a_closed_key(key):
    @workflow
    def asks(name: str) -> None:
        note.options(limit=pair(key))(name)

    def throttled(text):
        if text == "a":
            raise RetryAfter(1_800_000_000, close=pair)

    desk = Desk(asks)
    desk.replace(note, throttled)
    desk.begin(asks, "a", "b")
    assert desk.texts == ["a"]
    desk.api.set_limit(pair, key, reset=True)
    assert desk.texts == ["a", "b"]


# Operation


def test_an_override_survives_a_deploy_and_revokes_nothing():
    def sized(count):
        limit = Limit("sized", concurrent=count)

        @workflow(name="sized")
        def flow(name: str) -> None:
            with limit:
                go.wait(name)

        return flow

    desk = Desk(sized(1))
    desk.begin(sized(1), *"abcde")
    desk.deploy(sized(2))
    assert desk.api.limit("sized").held == 2
    desk.api.set_limit("sized", concurrent=1)
    desk.deploy(sized(4))
    assert desk.api.limit("sized").held == 2
    desk.api.set_limit("sized", reset=True)
    assert desk.api.limit("sized").held == 4


def test_the_override_of_a_key_comes_before_that_of_its_limit_unless_that_pauses():
    desk = Desk(guarded)
    desk.api.set_limit(lock, concurrent=0)
    desk.api.set_limit(lock, "vip", concurrent=2)
    desk.begin(guarded, "a", key="plain")
    desk.begin(guarded, *"bcd", key="vip")
    assert not desk.texts
    desk.api.set_limit(lock, concurrent=1)
    assert sorted(desk.texts) == ["a", "b", "c"]
    with pytest.raises(NotFound, match="there is no limit lokc"):
        desk.api.set_limit("lokc", concurrent=1)


def test_a_limit_in_use_is_deleted_only_by_force():
    desk = Desk(guarded)
    desk.begin(guarded, "a", "b")
    assert "guarded" in desk.engine.refusal("DeleteLimit", DeleteLimitRequest(name="lock")).message
    desk.engine.call("DeleteLimit", DeleteLimitRequest(name="lock", force=True))
    (late,) = desk.begin(guarded, "c")
    assert desk.texts == ["a", "b"]
    with pytest.raises(RunFailed, match="there is no limit lock"):
        _ = late.result


def test_a_masked_key_is_hidden():
    @workflow
    def secret(card: Annotated[str, Var(masked=True)]) -> None:
        with lock(card, share=card):
            sleep(HOUR)

    desk = Desk(secret)
    run = desk.start(secret, "4111-secret")
    claims = desk.engine.get("ListClaims", ListClaimsRequest(wf_run_id=run.id), ClaimList)
    found = desk.engine.get("ListLimitKeys", ListLimitKeysRequest(name="lock"), LimitKeyList)
    assert claims.results and found.results
    assert "4111" not in f"{claims}{found}{run._node_runs()}"


# Refusals


def test_a_deploy_refuses_limits_that_are_nested_in_a_cycle():
    @workflow
    def one() -> None:
        with lock:
            note.options(limit=other)("")

    @workflow
    def inner() -> None:
        with lock:
            pass

    @workflow
    def two() -> None:
        with other:
            inner()

    with pytest.raises(DeployError, match="cycle.*other inside lock in one"):
        Desk(one).deploy(two)


def test_a_deploy_of_a_child_alone_can_close_a_cycle():
    @workflow(name="child")
    def before() -> None: ...

    @workflow(name="child")
    def after() -> None:
        with lock:
            pass

    @workflow
    def parent() -> None:
        with lock:
            before.options(version="current")()

    with pytest.raises(DeployError, match="lock inside lock in parent"):
        Desk(parent).deploy(after)


def test_a_handler_may_not_wait_for_the_block_that_it_pauses():
    @workflow
    def flow() -> None:
        @interrupt(poke)
        def on_poke(text: str) -> None:
            note.options(limit=lock)(text)

        with lock:
            sleep(HOUR)

    with pytest.raises(DeployError, match="whose block a handler can pause"):
        Desk(flow)


def test_a_bad_option_fails_its_own_step():
    desk = Desk(calls, guarded)
    with pytest.raises(RunFailed, match="the cost of api must be an int from 0"):
        _ = desk.start(calls, 1, -1).result
    with pytest.raises(RunFailed, match="at most 500 bytes"):
        _ = desk.start(guarded, "a", "x" * 501).result
    permits.check_nothing_is_left(desk.engine.view)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Limit("x"), "limits nothing"),
        (lambda: Limit("a b", concurrent=1), "not a valid name"),
        (lambda: Limit("x", concurrent=-1), "concurrent is an int"),
        (lambda: Limit("x", rate=10), "write Rate"),
        (lambda: Rate(10, per=1), "per a timedelta"),
        (lambda: push.options(limit="lock"), "pass a Limit"),
    ],
)
def test_a_bad_definition_is_refused(make, message):
    with pytest.raises(KonikError, match=message):
        make()


def test_a_limit_is_not_defined_in_a_workflow():
    @workflow
    def flow() -> None:
        with Limit("local", concurrent=1):
            pass

    with pytest.raises(WorkflowSyntaxError, match="top level of the module"):
        _ = flow.compiled
