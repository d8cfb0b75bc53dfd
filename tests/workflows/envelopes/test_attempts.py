"""Stored and Sealed values in the attempts of tasks: errors, checkpoints, completions, masks and threads."""

import asyncio
import threading
from datetime import timedelta
from typing import Annotated

import pytest

from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.objectstore.stores import Directory
from konik.sdk import (
    CompleteLater,
    Failure,
    RunFailed,
    Sealed,
    Var,
    task,
    task_context,
    wait_until,
    workflow,
)
from konik.sdk.language import attempts
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import (
    SECRET,
    Notes,
    Scan,
    Secret,
    assert_hidden,
    doubled,
    echo,
    files,
    size,
    upper,
)


class Rejected(Failure):
    content: Notes


def test_the_content_of_a_business_error_is_not_repeated_in_its_message(objects):
    @task
    async def check() -> None:
        raise Rejected(SECRET)

    @workflow
    async def checked() -> None:
        await check()

    cluster = Cluster(checked, retries=False)
    with pytest.raises(RunFailed) as failed:
        _ = cluster.start(checked).result

    assert failed.value.content == SECRET
    assert_hidden(cluster, objects)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_checkpoint_follows_its_functions_return_annotation(is_async, objects):
    calls = []

    def fetch(ssn: str) -> Notes:
        calls.append(ssn)
        return ssn * 200_000

    async def fetch_async(ssn: str) -> Notes:
        return fetch(ssn)

    def finish(found):
        if task_context().attempt_number == 0:
            raise OSError
        return len(found)

    def plain(ssn: Secret) -> int:
        return finish(task_context().checkpoint(fetch, ssn))

    async def concurrent(ssn: Secret) -> int:
        return finish(await task_context().checkpoint(fetch_async, ssn))

    measure = task(concurrent if is_async else plain)

    @workflow
    def measured(ssn: Secret) -> int:
        return measure(ssn)

    @workflow
    async def measured_async(ssn: Secret) -> int:
        return await measure(ssn)

    flow = measured_async if is_async else measured
    cluster = Cluster(flow, retries=True)
    runs = [cluster.start(flow, SECRET) for _ in range(2)]
    cluster.skip(timedelta(minutes=1))

    assert [each.result for each in runs] == [2_200_000] * 2
    assert calls == [SECRET] * 2
    assert_hidden(cluster, objects)
    # With the digest of the arguments, the cluster could test guesses of the input.
    labels = [each.partition(b'"name": "')[2] for each in cluster.engine.view.pairs.values() if b'{"name": "t' in each]
    assert {each.partition(b'"')[0].rpartition(b".")[2] for each in labels} == {b"fetch" + b"_async" * is_async}


@pytest.mark.asyncio
async def test_a_completion_from_outside_can_be_stored(objects):
    tokens = []

    @task
    def render() -> Scan:
        tokens.append(task_context().token)
        raise CompleteLater(60)

    @workflow
    def rendered() -> int:
        return size(render())

    client = Cluster(rendered).client()
    run = await client.start(rendered)
    await client.complete(tokens[0], b"abc", task=render)

    assert await run.result() == 3
    assert files(objects)[0].parent.name == run.id


def test_a_mask_hides_the_envelope_too():
    @workflow
    def hidden(ssn: Annotated[str, Sealed(), Var(masked=True)]) -> None:
        upper(ssn)
        wait_until(lambda: False)

    cluster = Cluster(hidden)

    assert cluster.start(hidden, SECRET).variables == {"ssn": "*****"}
    assert cluster.calls == [("upper", SECRET)]


@pytest.mark.asyncio
async def test_a_transfer_leaves_the_event_loop_of_a_client_and_of_a_worker_free(monkeypatch):
    threads = []

    def recording(method):
        return lambda *arguments: threads.append(threading.current_thread()) or method(*arguments)

    client = Cluster(echo, retries=False).client()
    client._may_block = False  # as a real client has it
    for name in ("has", "put", "get"):
        monkeypatch.setattr(Directory, name, recording(getattr(Directory, name)))

    run = await client.start(echo, b"scan")
    assert await run.result() == b"scan"
    scheduled = ScheduledTask(task_run_id=TaskRunId(wf_run_id=WfRunId(id=run.id)))
    scheduled.variables.add(value=(await run.ended()).thread_runs[0].output)
    report = await asyncio.create_task(attempts.run(doubled, scheduled))

    assert "$stored" in report.output.json_obj
    assert len(threads) == 5
    assert threading.current_thread() not in threads
