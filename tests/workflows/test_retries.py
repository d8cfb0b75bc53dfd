"""A task's retry policy, on the cluster's state machine and in a local run."""

from datetime import timedelta

import pytest

from konik.api.pb.enums_pb2 import TASK_PENDING
from konik.sdk import RunFailed, TaskSignatureError, WorkflowSyntaxError, task, task_context, timeout, undo, workflow
from konik.sdk.language.rehearsal import EndlessRetries
from konik.statemachine.runs.tasks.history import latest_number
from konik.testing import Cluster, rehearse
from konik.testing.engine import Refused
from tests.workflows.run_records import task_runs

pytestmark = pytest.mark.slow

SECOND = timedelta(seconds=1)


def fail_until(attempt: int) -> int:
    if task_context().attempt_number < attempt:
        raise ConnectionError("no answer")
    return task_context().attempt_number


@task(retries=5, backoff=10 * SECOND, backoff_factor=3, max_delay=100 * SECOND)
def fetch(failures: int) -> int:
    return fail_until(failures)


@task(retries="unlimited", max_delay=SECOND)
async def insist(failures: int) -> int:
    return fail_until(failures)


@task(non_retryable=LookupError)
def look_up(key: str) -> str:
    if not key:
        raise ConnectionError("no answer")
    raise KeyError(key)


@workflow
def fetching(failures: int) -> int:
    return fetch(failures)


@workflow
def hurrying(failures: int) -> int:
    return fetch.options(backoff=timedelta(seconds=2), backoff_factor=1.5, max_delay=timedelta(seconds=4))(failures)


@workflow
def jittering(failures: int) -> int:
    return fetch.options(jitter=0.5)(failures)


@workflow
def at_once(failures: int) -> int:
    return fetch.options(backoff=timedelta())(failures)


@workflow
async def insisting(failures: int, retries: int | None = None) -> int:
    return await insist.options(retries=retries)(failures)


@workflow
def looking_up(key: str) -> str:
    try:
        return look_up(key)
    except KeyError, ConnectionError:
        return "missing"


@workflow
def looking_up_again(as_list: bool) -> str:
    try:
        return look_up.options(non_retryable=[])("a") if as_list else look_up.options(non_retryable=())("a")
    except KeyError:
        return "missing"


@workflow
def giving_up() -> int:
    try:
        return fetch.options(retries="unlimited", non_retryable=[ValueError, OSError])(1)
    except ConnectionError:
        return -1


@workflow
def patient(seconds: int) -> int:
    try:
        with timeout(timedelta(seconds=seconds)):
            return fetch.options(retries="unlimited")(4)
    except TimeoutError:
        return -1


def delays_s(cluster, run):
    times = [each.schedule_time.ToMilliseconds() for each in task_runs(cluster, run)[0].attempts]
    return [(after - before) / 1000 for before, after in zip(times, times[1:], strict=False)]


def finished(flow, *arguments):
    cluster = Cluster(flow, retries=True)
    run = cluster.start(flow, *arguments)
    cluster.skip(timedelta(hours=1))
    return cluster, run


@pytest.mark.parametrize(
    ("flow", "delays"), [(fetching, [10, 30, 90, 100]), (hurrying, [2, 3, 4, 4]), (at_once, [0, 0, 0, 0])]
)
def test_delays_grow_up_to_the_maximum(flow, delays):
    cluster, run = finished(flow, 4)
    assert (run.result, delays_s(cluster, run)) == (4, delays)


def test_a_retrying_task_says_when_its_next_attempt_is_due():
    cluster = Cluster(fetching, retries=True)
    run = cluster.start(fetching, 1)
    (waiting,) = task_runs(cluster, run)
    assert (waiting.status, waiting.total_attempts, waiting.attempts[-2].error.text) == (TASK_PENDING, 6, "no answer")
    assert waiting.attempts[-1].due_time.ToMilliseconds() == cluster.engine.now_ms + 10_000
    cluster.skip(10 * SECOND)
    assert not task_runs(cluster, run)[0].attempts[-1].HasField("due_time")


def test_jitter_spreads_runs_and_is_the_same_on_every_replica():
    def first_delays():
        cluster = Cluster(jittering, retries=True)
        runs = [cluster.start(jittering, 1) for _ in range(20)]
        cluster.skip(10 * SECOND)
        return [delays_s(cluster, run)[0] for run in runs]

    delays = first_delays()
    assert 5 <= min(delays) < 7 < 8 < max(delays) <= 10
    assert first_delays() == delays


def test_a_task_with_unlimited_retries_keeps_its_size():
    cluster, sizes = Cluster(insisting, retries=True), []
    run = cluster.start(insisting, 125)
    for _ in range(3):
        cluster.skip(40 * SECOND)
        sizes.append(task_runs(cluster, run)[0].ByteSize())
    assert max(sizes) - min(sizes) < 100  # an attempt has 500 bytes, and the lengths of timestamps vary
    assert latest_number(task_runs(cluster, run)[0]) == 121
    cluster.skip(40 * SECOND)
    assert run.result == 125


def test_a_computed_number_replaces_unlimited_retries():
    cluster, run = finished(insisting, 9, 2)
    assert (run.status, len(cluster.calls), task_runs(cluster, run)[0].unlimited_retries) == ("ERROR", 3, False)


def test_the_test_kit_and_a_local_run_retry_by_default():
    cluster = Cluster(fetching)
    run = cluster.start(fetching, 2)
    with pytest.raises(RunFailed, match=r"(?s)fetch waits for a retry; let that time pass with skip.*ConnectionError"):
        _ = run.result
    cluster.skip(timedelta(hours=1))
    assert run.result == fetching(2) == 2


def test_a_test_can_make_the_first_failure_final():
    cluster = Cluster(insisting, retries=False)
    assert (cluster.start(insisting, 1).status, len(cluster.calls)) == ("ERROR", 1)
    with rehearse(retries=False) as local, pytest.raises(ConnectionError):
        fetching(1)
    assert len(local.calls) == 1


def test_a_local_call_has_its_own_key_and_checkpoints_through_its_retries():
    keys, charges = [], []

    @task
    def pay(cents: int) -> None:
        keys.append(task_context().idempotency_key)
        task_context().checkpoint(charges.append, cents)
        if task_context().attempt_number == 0:
            raise ConnectionError

    @workflow
    def pay_twice() -> None:
        pay(5)
        pay(5)

    pay_twice()
    assert keys[0] == keys[1] != keys[2] == keys[3] and charges == [5, 5]


def test_a_workflow_that_a_task_calls_as_a_function_has_only_the_retries_of_that_task():
    attempts = []

    @task
    def fail() -> None:
        attempts.append(task_context().attempt_number)
        raise ConnectionError

    @workflow
    def failing() -> None:
        fail()

    @task(retries=1)
    def outer() -> None:
        failing()

    cluster = Cluster(outer)
    cluster.start(outer)
    cluster.skip(timedelta(hours=1))
    assert attempts == [0, 1]


@pytest.mark.parametrize(
    ("flow", "arguments", "result", "calls"),
    [
        (fetching, [5], 5, 6),
        (looking_up, ["a"], "missing", 1),
        (looking_up, [""], "missing", 4),
        (looking_up_again, [True], "missing", 4),
        (looking_up_again, [False], "missing", 4),
        (giving_up, [], -1, 1),
        (patient, [229], -1, 4),
        (patient, [231], 4, 5),
    ],
)
def test_a_local_run_retries_as_the_cluster_does(flow, arguments, result, calls):
    cluster, run = finished(flow, *arguments)
    with rehearse(retries=True) as local:
        assert flow(*arguments) == run.result == result
    assert len(local.calls) == len(cluster.calls) == calls


def test_a_local_run_does_not_retry_for_ever(monkeypatch):
    @workflow
    def endless() -> int:
        return fetch.options(retries="unlimited")(10**6)

    monkeypatch.setattr("konik.sdk.language.rehearsal.ATTEMPTS_MAX", 1_100)  # 3 ** 1100 overflows a float
    with rehearse(retries=True), pytest.raises(EndlessRetries, match="fetch has failed 1,100 times"):
        endless()


def test_compensations_of_one_task_keep_their_own_policies():
    @workflow
    def undoing() -> None:
        undo(fetch.options(non_retryable=ConnectionError), 1)
        undo(fetch, 1)
        raise ValueError("undo it")

    _, run = finished(undoing)
    assert [each.succeeded for each in run.read().compensations] == [True, False]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"retries": -1}, 'fail-until: retries is -1; write an int from 0, or "unlimited"'),
        ({"retries": "always"}, "retries is 'always'"),
        ({"backoff": 5}, "backoff is 5; write a timedelta"),
        ({"backoff": timedelta(days=30)}, "from 0 to 24 days"),
        ({"backoff": 2 * SECOND, "max_delay": SECOND}, "is longer than max_delay"),
        ({"backoff_factor": 0.5}, "backoff_factor is 0.5"),
        ({"jitter": 20}, "jitter is 20; write a fraction"),
        ({"jitter": float("nan")}, "jitter is nan"),
        ({"retries": "unlimited", "backoff": timedelta()}, "set a backoff above 0"),
        ({"non_retryable": "ValueError"}, "non_retryable has 'ValueError'; list exception classes"),
    ],
)
def test_a_bad_option_is_refused_with_its_rule(options, message):
    with pytest.raises(TaskSignatureError, match=message):
        task(**options)(fail_until)


def test_a_bad_option_in_a_workflow_is_refused_with_its_line():
    @workflow
    def computing(jitter: float) -> int:
        return fetch.options(jitter=jitter)(0)

    @workflow
    def excessive() -> int:
        return fetch.options(jitter=2)(0)

    with pytest.raises(WorkflowSyntaxError, match="jitter must be a constant"):
        computing.compile()
    with pytest.raises(WorkflowSyntaxError, match="jitter is 2"):
        excessive.compile()


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda node: setattr(node.exponential_backoff, "jitter", float("nan")), "jitter must be"),
        (lambda node: node.ClearField("exponential_backoff"), "needs exponential_backoff"),
        (lambda node: node.non_retryable.extend(["A"] * 33), "more than 32 classes"),
    ],
)
def test_the_cluster_refuses_a_bad_policy(change, message):
    request = type(insisting.compile()).FromString(insisting.compile().SerializeToString())
    change(request.thread_specs["entrypoint"].nodes["1-insist-TASK"].task)
    with pytest.raises(Refused, match=message):
        Cluster(insisting).engine.call("PutWfSpec", request)


def test_a_local_run_inside_a_task_keeps_the_context_of_that_task():
    @task
    def key() -> str:
        return task_context().idempotency_key

    @workflow
    def local() -> str:
        return key()

    @task
    def both_keys() -> list[str]:
        return [key(), local()]

    @workflow
    def outer() -> list[str]:
        return both_keys()

    own, inner = Cluster(outer).start(outer).result
    assert inner == own != "/"
