"""Writes and reads the messages of a worker's stream."""

import asyncio

from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId, WfRunId
from konik.api.pb.task_requests_pb2 import PollTaskRequest, ReportTaskRun
from konik.api.pb.worker_pb2 import WorkRequest, WorkResponse

WORKER = PollTaskRequest(client_id="worker", task_def_id=TaskDefId(name="greet"))


def report(task):
    return ReportTaskRun(task_run_id=TaskRunId(wf_run_id=WfRunId(id="wf"), task_guid=task))


def message(*reports, polls=0, first=False, held=None):
    """`held` are the tasks that the worker has; None: it does not say so."""
    made = WorkRequest(worker=WORKER if first else None, reports=[report(task) for task in reports], polls=polls)
    if held is not None:
        made.held.process = "p"
        for task in held:
            made.held.attempts.add(task_run_id=report(task).task_run_id)
    return made.SerializeToString()


async def heard(call):
    return WorkResponse.FromString(await asyncio.wait_for(call.read(), 5))
