"""Tasks that free their worker, and are finished from outside with a token."""

from dataclasses import dataclass
from datetime import timedelta

import pytest

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.security_pb2 import ACL_TASK, RUN, PutPrincipalRequest, PutTenantRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.sdk import (
    CompleteLater,
    Event,
    FailedPrecondition,
    Failure,
    InvalidArgument,
    Limit,
    NotFound,
    PermissionDenied,
    ValueConversionError,
    first,
    interrupt,
    sleep,
    task,
    task_context,
    timeout,
    undo,
    workflow,
)
from konik.sdk.language.completion import parse_token, token_of
from konik.statemachine.meta import signatures
from konik.statemachine.storage import keys
from konik.testing import Cluster

pytestmark = pytest.mark.slow

HOUR = timedelta(hours=1)
tokens: list[str] = []
jobs = Limit("jobs", concurrent=1)


@dataclass
class Video:
    url: str


class Unplayable(Failure): ...


@task(timeout=timedelta(seconds=10), retries=1, backoff=timedelta(minutes=1))
def transcode(source: str) -> Video:
    tokens.append(task_context().token)
    raise CompleteLater(HOUR)


@task
def clean_up() -> None:
    pass


@workflow
def publish(source: str) -> str:
    undo(clean_up)
    try:
        return transcode(source).url
    except Unplayable:
        return "rejected"


@workflow
def limited(source: str) -> str:
    return transcode.options(limit=jobs)(source).url


@workflow
def hurried(source: str) -> str:
    try:
        with timeout(timedelta(minutes=5)):
            return transcode(source).url
    except TimeoutError:
        return "too late"


given_up, noted = Event("given-up", str), Event("noted", str)


@workflow
def raced(source: str) -> str:
    return first(lambda: transcode(source).url, lambda: given_up.wait(source))


@workflow
def handled(source: str) -> str:
    @interrupt(noted)
    def on_note(note: str) -> None:
        sleep(timedelta(minutes=5))

    return transcode(source).url


@workflow
def undone(source: str) -> None:
    undo(transcode, source)
    given_up.wait(source)


@pytest.fixture
def cluster():
    tokens.clear()
    made = Cluster(publish, limited, hurried, raced, handled, undone, retries=True)
    yield made
    assert not made.engine.unexpected


def test_a_task_outlasts_its_timeout_and_takes_the_result(cluster):
    run = cluster.start(publish, "a")
    cluster.skip(HOUR - timedelta(seconds=1))
    assert run.status == "RUNNING" and len(tokens) == 1
    cluster.complete(f" {tokens[0]}\r\n", Video("b"))
    assert run.result == "b"
    cluster.skip(2 * HOUR)
    assert len(tokens) == 1


def test_a_business_error_is_caught_and_a_technical_one_is_retried(cluster):
    run = cluster.start(publish, "a")
    cluster.complete(tokens[0], ConnectionError("busy"))
    cluster.skip(timedelta(minutes=1))
    cluster.complete(tokens[1], Unplayable("no track"))
    assert run.result == "rejected"


@pytest.mark.parametrize("state", ["backoff", "second attempt", "paused", "rescued"])
def test_the_first_token_works_in_every_open_state(cluster, state):
    run = cluster.start(limited, "a")
    cluster.skip(HOUR + timedelta(seconds=1))
    if state == "paused":
        cluster.pause(run)
    if state != "backoff":
        cluster.skip(timedelta(minutes=1))
    if state == "rescued":
        cluster.skip(HOUR)
        with pytest.raises(FailedPrecondition, match="has finished with TASK_TIMEOUT"):
            cluster.complete(tokens[0], Video("b"))
        run.rescue()
    assert len(tokens) == {"backoff": 1, "paused": 1, "second attempt": 2, "rescued": 3}[state]
    cluster.complete(tokens[0], Video("b"))
    if state == "paused":
        assert run.status == "HALTED"
        cluster.resume(run)
    calls = len(tokens)
    cluster.skip(3 * HOUR)
    assert run.result == "b" and len(tokens) == calls and len(set(tokens)) == len(tokens)
    assert cluster.incidents() == [] and cluster.sync_client().limit(jobs).holders == []


def test_a_queued_attempt_leaves_its_queue(cluster):
    run = cluster.start(publish, "a")
    cluster._worker.on_delivery = lambda scheduled: None
    cluster.start(publish, "takes the only ticket")
    cluster._worker.tasks.clear()
    cluster.engine.begin_term(2)
    cluster.engine.wait(61 * 60_000 + 1_000)
    cluster.engine.wait(120_000)
    assert cluster.engine.view.first(keys.TASK_QUEUE, keys.after(keys.TASK_QUEUE))
    queued = len(list(cluster.engine.view.scan(keys.TASK_QUEUE, keys.after(keys.TASK_QUEUE))))
    cluster.complete(tokens[0], Video("b"))
    assert run.result == "b"
    assert len(list(cluster.engine.view.scan(keys.TASK_QUEUE, keys.after(keys.TASK_QUEUE)))) == queued - 1


def test_the_result_may_overtake_the_worker(cluster):
    def eager(source):
        cluster.complete(task_context().token, Video("b"))
        raise CompleteLater(HOUR)

    cluster.replace(transcode, eager)
    assert cluster.start(publish, "a").result == "b"


def test_a_repeated_call_does_nothing_and_another_result_is_refused(cluster):
    run = cluster.start(publish, "a")
    for _ in range(2):
        cluster.complete(tokens[0], Video("b"))
    for other in (Video("c"), Unplayable("no")):
        with pytest.raises(FailedPrecondition, match="already been completed with another result"):
            cluster.complete(tokens[0], other)
    assert run.result == "b"


def test_a_wrong_result_is_refused_and_the_task_keeps_waiting(cluster):
    run = cluster.start(publish, "a")
    with pytest.raises(InvalidArgument, match="transcode cannot take this result"):
        cluster.complete(tokens[0], 7)
    with pytest.raises(ValueConversionError, match="the result of transcode"):
        cluster.complete(tokens[0], {"link": "b"}, task=transcode)
    cluster.complete(tokens[0], {"url": "b"}, task=transcode)
    assert run.result == "b"


@pytest.mark.parametrize("stop", ["abort", "terminate", "abort during the function"])
def test_stopping_does_not_wait_for_the_completion(cluster, stop):
    def aborted(source):
        cluster.abort(task_context().wf_run_id)
        transcode.function(source)

    if stop == "abort during the function":
        cluster.replace(transcode, aborted)
    run = cluster.start(publish, "a")
    if stop != "abort during the function":
        getattr(cluster, stop)(run)
    assert run.status == "EXCEPTION" and (("clean-up",) in cluster.calls) == (stop != "terminate")
    with pytest.raises(FailedPrecondition, match="was cancelled"):
        cluster.complete(tokens[0], Video("b"))
    cluster.skip(3 * HOUR)
    assert len(tokens) == 1


def test_a_deadline_does_not_wait_for_the_completion(cluster):
    run = cluster.start(hurried, "a")
    cluster.skip(timedelta(minutes=5))
    assert run.result == "too late"


def test_a_task_that_loses_a_race_ends_at_once(cluster):
    run = cluster.start(raced, "a")
    cluster.send(given_up, "a", "given up")
    assert run.result == "given up"
    with pytest.raises(FailedPrecondition, match="was cancelled"):
        cluster.complete(tokens[0], Video("b"))


def test_a_result_during_a_handler_waits_for_its_end(cluster):
    run = cluster.start(handled, "a")
    cluster.interrupt(run, noted, "note")
    cluster.complete(tokens[0], Video("b"))
    assert run.status == "RUNNING"
    cluster.skip(timedelta(minutes=5))
    assert run.result == "b"


def test_a_compensation_waits_for_its_completion_through_a_second_abort(cluster):
    run = cluster.start(undone, "a")
    for _ in range(2):
        cluster.abort(run)
    assert run.status == "RUNNING"
    cluster.complete(tokens[0], Video("b"))
    assert (run.failure, run.read().compensations_succeeded, len(tokens)) == ("aborted", 1, 1)


def test_a_rewind_makes_a_new_call_with_another_token(cluster):
    run = cluster.start(limited, "a")
    run.rewind(transcode)
    old, new = tokens
    with pytest.raises(FailedPrecondition, match="was cancelled"):
        cluster.complete(old, Video("old"))
    cluster.complete(new, Video("new"))
    assert run.result == "new"


def test_a_token_outlasts_a_migration(cluster):
    @workflow(name="limited")
    def edited(source: str) -> str:
        return transcode.options(limit=jobs)(source).url.upper()

    run = cluster.start(limited, "a")
    cluster.deploy(edited, migrate=True)
    cluster.complete(tokens[0], Video("b"))
    assert (run.result, len(tokens)) == ("B", 1)


def test_deleting_the_run_frees_the_permit_and_removes_the_deadline(cluster):
    deleted, waiting = cluster.start(limited, "a"), cluster.start(limited, "b")
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=deleted.id))
    cluster.skip(timedelta(seconds=1))
    cluster.complete(tokens[1], Video("b"))
    assert waiting.result == "b"
    assert not any(deleted.id.id.encode() in key for key in cluster.engine.view.pairs if key[:1] == keys.TIMER)


def test_a_waiting_task_holds_its_permit(cluster):
    first, second = cluster.start(limited, "a"), cluster.start(limited, "b")
    assert len(tokens) == 1
    cluster.complete(tokens[0], Video("a"))
    cluster.complete(tokens[1], Video("b"))
    assert (first.result, second.result) == ("a", "b")


def test_repeated_reports_of_the_worker_change_nothing(cluster):
    run = cluster.start(limited, "a")
    cluster.skip(HOUR / 2)
    id, _ = parse_token(tokens[0])
    for report in ({"status": "TASK_PENDING"}, {"status": "TASK_RUNNING", "completes_within_ms": 10**9}):
        cluster.engine.call("ReportTask", ReportTaskRun(task_run_id=id, **report))
    cluster.skip(HOUR / 2)
    assert len(tokens) == 1 and run.status == "RUNNING"
    cluster.skip(timedelta(minutes=1))
    assert len(tokens) == 2


def test_a_token_outlasts_new_leaders_but_not_its_run(cluster):
    def new_leader(term):
        cluster.engine.call("konik.SetRandomSecret", SetRandomSecret(secret=bytes([term]) * 32))

    new_leader(1)
    run = cluster.start(publish.options(id="kept"), "a")
    gone = cluster.start(publish.options(id="reused"), "a")
    new_leader(2)
    new_leader(3)
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=gone.id))
    cluster.start(publish.options(id="reused"), "a")
    cluster.complete(tokens[0], Video("b"))
    assert run.result == "b"
    with pytest.raises(NotFound, match="no task has this token"):
        cluster.complete(tokens[1], Video("b"))


def test_a_token_opens_one_task_of_one_tenant_for_a_caller_that_may_run_it(cluster):
    runs, engine = [cluster.start(publish, "a") for _ in range(2)], cluster.engine
    (_, signature), (other, _) = map(parse_token, tokens)
    with pytest.raises(NotFound):
        cluster.complete(token_of(other, signature), Video("b"))
    engine.call("PutTenant", PutTenantRequest(id="acme"))
    for name in ("transcode", "clean-up"):
        acls = {"acls": [{"resources": [ACL_TASK], "allowed_actions": [RUN], "name": name}]}
        engine.call("PutPrincipal", PutPrincipalRequest(id=name, global_acls=acls))
    for engine.tenant, engine.principal, error in [
        ("acme", "anonymous", NotFound),
        ("default", "clean-up", PermissionDenied),
    ]:
        with pytest.raises(error):
            cluster.complete(tokens[0], Video("b"))
    engine.principal = "transcode"
    cluster.complete(tokens[0], Video("b"))
    engine.principal = "anonymous"
    assert [run.status for run in runs] == ["COMPLETED", "RUNNING"]


@pytest.mark.parametrize(
    "token", ["", "k", "kAAAA", "order-17", "k\N{SNOWMAN}", None, token_of(TaskRunId(), b"x" * 16)]
)
def test_a_malformed_token_is_named_as_such(cluster, token):
    with pytest.raises(ValueConversionError, match="not a completion token"):
        cluster.complete(token, 1)


@pytest.mark.parametrize("given", [0, -1, float("nan"), float("inf"), "1h", timedelta(days=4_000)])
def test_the_timeout_must_be_a_positive_duration(given):
    with pytest.raises((TypeError, ValueError), match="CompleteLater"):
        CompleteLater(given)


@pytest.mark.parametrize("is_of_version_3", [False, True])
def test_a_repeated_or_late_failure_uses_up_no_retry(is_of_version_3, monkeypatch):
    if is_of_version_3:
        monkeypatch.setattr(signatures, "with_attempt", lambda signature, attempt: signature)
    given = []

    @task(retries=3, backoff=timedelta(minutes=1), backoff_factor=1)
    def render() -> str:
        given.append(task_context().token)
        raise CompleteLater(timedelta(hours=1))

    @workflow
    def renders() -> str:
        return render()

    cluster = Cluster(renders, retries=True)
    run = cluster.start(renders)
    for minutes in (0, 0, 1, 60):  # The last repetition comes during the second attempt, which then times out.
        cluster.complete(given[0], ConnectionError("failed"))
        cluster.skip(timedelta(minutes=minutes))
    cluster.complete(given[1], ConnectionError("late"))
    cluster.skip(timedelta(minutes=1))
    assert len(given) == 3
    cluster.complete(given[2], ConnectionError("another" if is_of_version_3 else "failed"))
    cluster.skip(timedelta(minutes=1))
    cluster.complete(given[0], "done")
    assert (len(given), run.result) == (4, "done")
