"""Permits inside an attempt, in the test kit."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context

import pytest

from konik.api.pb.limits_pb2 import OverrideLimitRequest
from konik.sdk import Limit, Rate, RetryAfter, RunFailed, WorkerError, task_context, workflow
from konik.sdk.language.limits import CallPermit
from konik.sdk.language.named_limits import named_limits
from konik.sdk.language.task_context import heartbeat_of
from konik.statemachine import limits
from tests.durations import MINUTE, SECOND
from tests.engine import permits
from tests.engine.partitions.limited_runs import ask, is_granted
from tests.samples import sample
from tests.workflows.limited_workflows import Office, crm, lock, nesting, other, plain, work


@workflow
def limited(name: str) -> None:
    work.options(limit=crm)(name)


@workflow
def locked(name: str) -> None:
    with lock:
        work(name)


def request(office):
    with crm:
        office.mark()


async def async_request(office):
    async with crm():
        await asyncio.sleep(0.001)
        office.mark()


def in_turn(office, name):
    for _ in range(3):
        request(office)


def in_threads(office, name):
    with ThreadPoolExecutor(3) as pool:
        for each in [pool.submit(copy_context().run, request, office) for _ in range(3)]:
            each.result()


async def gathered(office, name):
    await asyncio.gather(*(async_request(office) for _ in range(3)))


def in_own_loop(office, name):
    asyncio.run(gathered(office, name))


def unnamed(office, name):
    globals()["in_turn"](office, name)


@pytest.mark.parametrize("flow", [plain, limited])
@pytest.mark.parametrize("body", sample([in_turn, in_threads, gathered, in_own_loop, unnamed], every=3))
def test_blocks_wait_beyond_the_timeout_without_a_replay(flow, body):
    office = Office(flow, body)
    runs = office.begin(flow, "a", "b")
    office.skip(5 * MINUTE)
    assert [run.result for run in runs] == [None, None]
    assert (office.minutes, office.texts) == ([0, 1, 2, 3, 4, 5], ["a", "b"])
    office.check_empty()


def test_the_test_continues_while_a_task_waits():
    office = Office(plain)
    office.api.set_limit(other, concurrent=0)
    (run,) = office.begin(plain, "a")
    assert (office.now, office.counts(lock), office.counts(other)) == (office.opened, (1, 0), (0, 1))
    work("a direct call takes no permit")
    office.skip(MINUTE)
    office.api.set_limit(other, concurrent=1)
    assert (run.result, office.counts(lock)) == (None, (0, 0))


def test_a_first_block_pays_what_the_permit_of_the_call_has_not():
    def body(office, name):
        with crm(cost=3):
            office.mark()
        assert office.counts(crm) == (1, 0)
        request(office)

    office = Office(limited, body)
    office.api.start(limited, "a").result()
    assert office.minutes == [1, 3]


@pytest.mark.parametrize("body", [in_turn, gathered])
@pytest.mark.parametrize("how", ["abort", "terminate", "delete", "outage"])
def test_the_end_of_an_attempt_ends_its_waits(body, how):
    office = Office(plain, body)
    (run,) = office.begin(plain, "a")
    getattr(office, how)(30 * SECOND if how == "outage" else run)
    assert office.counts(crm) == (0, 0) and not office._worker._running
    office.check_empty()
    assert office.minutes == [0]


def test_a_block_that_stops_waiting_withdraws_its_request():
    async def body(office, name):
        waits = [asyncio.create_task(async_request(office)) for _ in range(2)]
        await waits[0]
        waits[1].cancel()
        await asyncio.wait(waits)
        assert office.counts(crm) == (0, 0)

    assert Office(plain, body).start(plain, "a").result is None


def test_a_task_can_wait_for_a_lock_that_a_waiting_task_holds():
    async def body(office, name):
        async with shared:
            await async_request(office)

    office, shared = Office(plain, body), asyncio.Lock()
    office.api.set_limit(crm, rate=Rate(1, per=6 * SECOND, burst=1))
    office.begin(plain, "a", "b", "c")
    office.skip(MINUTE)
    assert office.minutes == [0, 0.1, 0.2]


@pytest.mark.parametrize("is_inside", [True, False])
def test_backing_off_closes_the_key_of_the_block(is_inside):
    def body(office, name):
        with lock(name[0]):
            office.mark()
            if is_inside and len(office.calls) == 1:
                raise RetryAfter(MINUTE, close=lock)
        if len(office.calls) == 1:
            raise RetryAfter(MINUTE, close=lock)

    office = Office(plain, body)
    office.begin(plain, "a1", "a2", "b")
    office.skip(MINUTE)
    assert office.minutes == [0, 0, 1, 1]


async def blocking(office, name):
    request(office)


def without_context(office, name):
    with ThreadPoolExecutor() as pool:
        pool.submit(request, office).result()


async def without_context_beside_a_wait(office, name):
    office.engine.call("OverrideLimit", OverrideLimitRequest(name="crm", settings={"concurrent": 0}))
    waiting = asyncio.create_task(async_request(office))
    await asyncio.sleep(0)
    try:
        without_context(office, name)
    finally:
        waiting.cancel()


@pytest.mark.parametrize(
    ("flow", "body", "message"),
    [
        (locked, None, "already uses the limit lock"),
        (plain, nesting((lock, lock)), "already uses the limit lock"),
        (plain, nesting((lock("a"), lock("b")), (lock("b"), lock("a"))), "in sorted order"),
        (plain, nesting((lock, other), (other, lock)), "nested in a cycle"),
        (plain, nesting((lock, Limit("new", concurrent=1))), "the limit new is not declared"),
        (plain, blocking, "write `async with`"),
        (plain, without_context, "copy_context"),
        (plain, without_context_beside_a_wait, "copy_context"),
    ],
)
def test_a_block_that_cannot_work_is_an_error(flow, body, message):
    office = Office(flow, body)
    with pytest.raises(RunFailed, match=message):
        _ = office.start(flow, "a").result
    office.check_empty()


def test_limits_are_found_through_helpers_and_objects():
    class Gateway:
        def __init__(self):
            self.limit = other

        def send(self):
            with self.limit:
                in_turn(None, "")

    gateway = Gateway()
    assert set(named_limits(lambda: gateway.send())) == {other, crm}
    assert named_limits(lambda: RetryAfter(1, close=crm)) == []


@pytest.mark.slow
def test_an_attempt_with_too_many_blocks_fails_and_releases_them_all():
    async def body(office, name):
        await asyncio.gather(*(async_request(office) for _ in range(limits.BLOCKS_PER_ATTEMPT_MAX + 1)))

    office = Office(plain, body)
    with pytest.raises(RunFailed, match="use a semaphore"):
        _ = office.start(plain, "a").result
    office.check_empty()


def test_calls_that_wait_for_a_worker_leave_their_tokens_to_a_running_one():
    office = Office(limited, in_turn)
    office.api.set_limit(crm, concurrent=10, rate=Rate(2, per=MINUTE, burst=2))
    office._worker.on_delivery = (delivered := []).append
    office._work()
    office.engine.offer = lambda *names, **options: None  # The worker's one slot is taken.
    office.begin(limited, "a", "b", "c", "d")
    office.engine.call("AcquireTaskPermit", ask(delivered[0], 1, "crm", cost=3))
    for _ in range(3):
        office.engine.call("ReportTask", heartbeat_of(delivered[0]))
        office.skip(15 * SECOND)
    assert is_granted(office.engine, ask(delivered[0], 1, "crm"))
    permits.check_at_rest(office.engine.view)


@workflow
def doubly_limited(name: str) -> None:
    work.options(limit=[crm(name), lock])(name)


def test_an_attempt_takes_its_calls_own_permits_again_by_number():
    def requests(office, name):
        assert task_context()._scheduled.call_permits == 2
        for _ in range(3):
            with CallPermit(1), CallPermit(2):
                office.mark()
        with pytest.raises(WorkerError, match="no permit number 3"), CallPermit(3):
            pass

    office = Office(doubly_limited, requests)
    run = office.start(doubly_limited, "acme")
    office.check_empty()
    assert (run.status, office.minutes) == ("COMPLETED", [0, 1, 2])
