"""Finds out when a worker's queues are empty."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from itertools import product

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_SCHEDULED
from konik.api.pb.queries_pb2 import SearchTaskRunRequest, TaskRunIdList
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk.client.async_client import Client
from konik.sdk.errors import DeadlineExceeded, NotFound, Throttled, Unavailable
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.searches import pages
from konik.sdk.worker.runner import Runner

CHECK_S = 1.0


async def until_empty(client: Client, runners: Sequence[Runner]) -> None:
    """Returns when no attempt is running here, and no call of these queues waits for a worker, a retry or a permit.

    Two checks in a row must agree, because one can miss a call that is on its way to this worker.
    """
    empty_at = None
    while True:
        received, is_empty = sum(runner.received for runner in runners), False
        if not any(runner.pending() for runner in runners):
            with suppress(Unavailable, DeadlineExceeded, Throttled, NotFound):
                is_empty = not await _has_backlog(client, runners)
        if is_empty and empty_at == sum(runner.received for runner in runners):
            return
        empty_at = received if is_empty else None
        await asyncio.sleep(CHECK_S)


async def _has_backlog(client: Client, runners: Sequence[Runner]) -> bool:
    # The statuses are in the order in which a call has them, so that it cannot slip between the searches.
    for runner, status in product(runners, (TASK_PENDING, TASK_SCHEDULED)):
        request = SearchTaskRunRequest(task_def_name=runner.task.name, status=status)
        async for page in pages(client, "SearchTaskRun", request, TaskRunIdList):
            for id in page.results:
                call = await client.call("GetTaskRun", id, TaskRun)
                is_served = call.is_queue_masked or call.queue in runner.queues
                if is_served and not call.attempts[-1].paused and await _can_read(client, runner, call):
                    return True
    return False


async def _can_read(client: Client, runner: Runner, call: TaskRun) -> bool:
    called = max(1, call.task_def_revision)
    if called >= runner.revision or not call.source.wf_spec_id.name.startswith(TASK_PREFIX):
        return call.task_def_revision <= runner.revision
    task_def = await client.call("GetTaskDef", call.task_def_id, TaskDef)
    return not any(each.is_forced for each in task_def.revisions[called : runner.revision])
