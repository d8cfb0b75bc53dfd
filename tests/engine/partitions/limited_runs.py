"""Random histories of limited runs on several partitions, and the requests for a permit inside an attempt."""

from contextlib import suppress
from datetime import timedelta
from random import Random

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.limits_pb2 import AcquireTaskPermitRequest, AwaitTaskPermitResponse
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, ResumeWfRunRequest, RunWfRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.sdk import Limit, Rate, parallel, sleep, task, timeout, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine import limits
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.durations import SECOND
from tests.engine import permits
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import Splitting, visible

KEYS, STEPS = 4, 150


imports = Limit("imports", concurrent=2)
crm = Limit("crm", concurrent=3, rate=Rate(2, per=SECOND, burst=2))


@task(limit=crm, retries=2, timeout=timedelta(days=1))
def push(row: int) -> None: ...


@workflow
def sync(key: int) -> None:
    with timeout(30 * SECOND), imports(key):
        for row in parallel(range(2)):
            push.options(limit=crm(share=key))(row)
        sleep(SECOND)


class Story:
    def __init__(self, seed):
        self.random, self.cluster = Random(seed), Partitioned(2)
        run_blocking(register_workflows(EngineClient(self.cluster.partitions[0]), [sync.compiled]))
        self.cluster.deliver()
        self.runs, self.running, self.started = [], [], 0

    def start(self):
        self.runs.append(WfRunId(id=f"run-{len(self.runs)}"))
        variables = {"key": {"int": self.random.randrange(KEYS)}}
        routed.call(self.cluster, "RunWf", RunWfRequest(wf_spec_name="sync", id=self.runs[-1].id, variables=variables))

    def control(self):
        id = self.random.choice(self.runs)
        method, request = self.random.choice(
            [
                ("AbortWfRun", AbortWfRunRequest(wf_run_id=id)),
                ("TerminateWfRun", TerminateWfRunRequest(wf_run_id=id)),
                ("DeleteWfRun", DeleteWfRunRequest(id=id)),
                ("StopWfRun", StopWfRunRequest(wf_run_id=id)),
                ("ResumeWfRun", ResumeWfRunRequest(wf_run_id=id)),
            ]
        )
        with suppress(Refused):
            routed.call(self.cluster, method, request)
            if method == "DeleteWfRun":
                self.take_deliveries()
                self.running = [each for each in self.running if each.task_run_id.wf_run_id != id]

    def poll(self):
        self.random.choice(self.cluster.partitions).offer("push", revision=limits.TASK_DEF_REVISIONS_MAX)

    def report(self):
        if self.running:
            attempt = self.running.pop(self.random.randrange(len(self.running)))
            home = self.cluster.home(attempt.task_run_id.wf_run_id.id)
            (home.fail if self.random.random() < 0.3 else home.report)(attempt)

    def carry(self):
        sender = self.random.randrange(len(self.cluster.partitions))
        self.cluster.partitions[sender].settle()
        self.cluster.carry(sender)

    def wait(self):
        self.cluster.wait(0.3)
        permits.check_at_rest(*self.views)

    def split(self):
        splitting = Splitting(self.cluster.partitions, self.random.randrange(2))
        splitting.fork()
        splitting.finish()
        now_ms = max(each.now_ms for each in self.cluster.partitions)
        for each in self.cluster.partitions:
            each.wait_until(now_ms)

    @property
    def views(self):
        return [visible(each) for each in self.cluster.partitions]

    def take_deliveries(self):
        for each in self.cluster.partitions:
            self.running += [PollTaskResponse.FromString(found.response()).result for found in each.deliveries]
            self.started += len(each.deliveries)
            each.deliveries.clear()
        assert len(self.running) <= crm.concurrent


def ask(attempt, number, limit, cost=1):
    id = {"task_run_id": attempt.task_run_id, "attempt_number": attempt.attempt_number, "number": number}
    return AcquireTaskPermitRequest(id=id, limit=limit, cost=cost)


def is_granted(engine, request):
    with suppress(Refused):
        return not engine.get("AwaitTaskPermit", request.id, AwaitTaskPermitResponse).is_cancelled
    return False
