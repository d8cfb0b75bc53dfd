"""A result from outside takes no permit from a function that is still running."""

from itertools import product

import pytest

from konik.api.pb.limits_pb2 import AcquireTaskPermitRequest, ReleaseTaskPermitRequest, TaskBlockId
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.sdk import FailedPrecondition, Failure, RetryAfter, task, to_value, workflow
from konik.sdk.language.completion import token_of
from tests.durations import MINUTE, SECOND
from tests.samples import sample
from tests.workflows.limited_workflows import Office, lock


class Refused(Failure): ...


@task(timeout=MINUTE, retries=1)
def submit(name: str) -> str:
    with lock:
        return name


@workflow
def job(name: str, has_block: bool) -> str:
    try:
        return submit(name) if has_block else submit.options(limit=lock)(name)
    except Refused:
        return "refused"


RESULTS = {"done": "done", "refused": Refused(), "failed": OSError(), "throttled": RetryAfter(1)}
REPORTS = {
    "later": {"status": "TASK_RUNNING", "completes_within_ms": 10**9},
    "returns": {"status": "TASK_SUCCESS", "output": to_value("own")},
    "raises": {"status": "TASK_FAILED", "error": {"message": "own"}},
    "gives back": {"status": "TASK_PENDING"},
}
CASES = [*product([True], RESULTS, ["leaves"]), *product([True, False], RESULTS, [*REPORTS, "dies"])]


def started(has_block):
    office = Office(job, holds=True, retries=True)
    run, attempt = office.start(job, "a", has_block), office.running.pop("a")
    block = TaskBlockId(task_run_id=attempt.task_run_id, number=1)
    if has_block:
        office.engine.call("AcquireTaskPermit", AcquireTaskPermitRequest(id=block, limit=lock.name))
    return office, run, block, token_of(attempt.task_run_id, attempt.signature)


@pytest.mark.parametrize(("has_block", "result", "ending"), sample(CASES, every=8))
def test_the_result_counts_once_the_function_has_left_its_lock(has_block, result, ending):
    office, run, block, token = started(has_block)
    office.start(job, "rival", False)
    for _ in range(2):
        office.complete(token, RESULTS[result])
    assert not office.running and office.counts(lock) == (1, 1)
    if ending == "leaves":
        office.engine.call("ReleaseTaskPermit", ReleaseTaskPermitRequest(id=block))
    elif ending == "dies":
        office.skip(MINUTE)
    else:
        office.engine.call("ReportTask", ReportTaskRun(task_run_id=block.task_run_id, **REPORTS[ending]))
    office.skip(5 * SECOND)
    office.finish("rival")
    if result in ("failed", "throttled"):
        assert office.running["a"].attempt_number == 1
    else:
        office.complete(token, RESULTS[result])
        assert run.result == result
    office.check_empty()


def test_a_waiting_result_replaces_an_error_but_no_other_result():
    office, run, _, token = started(True)
    office.complete(token, RetryAfter(1))
    office.complete(token, "first")
    for other in ("second", OSError()):
        with pytest.raises(FailedPrecondition, match="another result"):
            office.complete(token, other)
    office.check_empty()
    assert run.result == "first"
