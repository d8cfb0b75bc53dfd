"""The simulation's workflows with Python's semantics: programs, thread groups, a child workflow and an abort."""

from contextlib import suppress
from datetime import timedelta
from uuid import uuid4

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.sdk import Aborted, parallel, sleep, task, timeout, undo, workflow

ABORTED = "aborted"

TASK_TIMEOUT_SECONDS = 2
ATTEMPTS = 50


@task(retries=ATTEMPTS, timeout=timedelta(seconds=TASK_TIMEOUT_SECONDS))
def add(n: int) -> int:
    return n + 1


@workflow
def reserve(n: int) -> None:
    undo(add, add(n))
    sleep(timedelta(days=1))


@workflow(name=ABORTED)
def aborted(n: int) -> None:
    """Waits until it is aborted, wherever the abort finds it. Then it adds three to `n`, like every other workload."""
    try:
        for item in parallel(range(3), limit=2):
            seen = {str(uuid4()): item}
            if item == 0:
                reserve(n)
            try:
                with timeout(timedelta(milliseconds=200)):
                    add(item)
                    sleep(timedelta(days=1))
            except TimeoutError:
                seen.clear()
    except Aborted:
        ones = [add(zero) for zero in parallel([0, 0])]
        n = add(n) + sum(ones)
    with suppress(Aborted):  # A repeated abort is raised at the first step after the clean-up.
        sleep(timedelta(0))


def requests():
    """Returns the WfSpecs, children first."""
    return [without_backoff(each) for each in (reserve, aborted)]


def without_backoff(workflow):
    """Returns a workflow's WfSpec with tasks that are retried at once, so that a simulation finishes in time."""
    request = PutWfSpecRequest()
    request.CopyFrom(workflow.compiled.request)
    for thread in request.thread_specs.values():
        for node in thread.nodes.values():
            if node.HasField("task"):
                node.task.ClearField("exponential_backoff")
    return request
