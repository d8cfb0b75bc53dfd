"""Workers and callers of one task that come and go, on an engine in memory."""

import asyncio

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.task_requests_pb2 import PollTaskRequest, TaskSet
from konik.cluster.callers.workers import shared_worker
from konik.sdk.language import attempts
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_worker
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.engine.workers import fleet


class Site:
    def __init__(self, engine=None):
        self.engine = engine or Engine()
        self.engine.begin_term(self.engine.machine.term + 1)
        self.client = EngineClient(self.engine)

    def start(self, started, *args):
        return run_blocking(self.client.start(started, *args))

    def schedule(self, task, id, *args):
        return asyncio.run(self.client.start(task.every("0 0 1 1 *", id=id), *args))

    def call_of(self, run):
        request = ListTaskRunsRequest(wf_run_id=run.id if isinstance(run.id, WfRunId) else WfRunId(id=run.id))
        (call,) = self.engine.get("ListTaskRuns", request, TaskRunList).results
        return call

    def timeout_of(self, started):
        return self.call_of(self.start(started)).timeout_seconds


class Worker(fleet.Worker):
    """Registers its task and connects, as a real one does."""

    def __init__(self, site, task):
        self.task = task
        (self.revision,), self.versions = run_blocking(register_worker(site.client, [task]))
        super().__init__(site, task.name)

    def connect(self):
        queue = {"task_def": self.task.name, "queue": self.task.queue, "revision": self.revision}
        tasks = TaskSet(queues=[queue | {"job_version": self.versions[self.task.name].id.revision}])
        self.shared = shared_worker("default", PollTaskRequest(client_id=str(self.stream)), "process", tasks)
        super().connect()

    def run(self, scheduled):
        self.engine.call("ReportTask", attempts.run_blocking(attempts.run(self.task, scheduled)))
