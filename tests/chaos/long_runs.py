"""The workload of long runs, with timers and retried tasks. Some runs are planned to fail."""

from collections import Counter
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

from littlehorse.worker import WorkerContext

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.sdk import Client, Task, TaskContext, ThreadBuilder
from tests.chaos.users import User
from tests.chaos.workloads import COMPLETED, ERROR, RETRIES, TASK_TIMEOUT_SECONDS, Workload, final_statuses

LONG_RUN = "long-run"
FRAGILE, STEADY = "fragile-step", "steady-step"
ITERATIONS, SLEEP_SECONDS = 2, 1
ALWAYS = 1_000
"""More failures than a task has retries."""


def long_run(wf: ThreadBuilder) -> None:
    failures = wf.declare_int("failures")
    options = {"retries": RETRIES, "timeout_seconds": TASK_TIMEOUT_SECONDS}
    for _ in range(ITERATIONS):
        wf.execute(STEADY, **options)
        wf.sleep(SLEEP_SECONDS)
        wf.execute(FRAGILE, failures, **options)


class Steps:
    """The tasks of Konik's and LittleHorse's workers."""

    def __init__(self) -> None:
        self.attempts: Counter[tuple[str, str, int]] = Counter()

    def tasks(self) -> list[Task[Any]]:
        """Returns the tasks for Konik's worker."""

        async def fragile(failures: int, context: TaskContext) -> None:
            self._count(context)
            if context.attempt_number < failures:
                raise RuntimeError(f"attempt {context.attempt_number} is planned to fail")

        async def steady(context: TaskContext) -> None:
            self._count(context)

        return [Task(fragile, FRAGILE), Task(steady, STEADY)]

    def steady(self) -> Callable[[WorkerContext], Awaitable[None]]:
        """Returns the task for LittleHorse's worker."""

        async def steady(context: WorkerContext) -> None:
            self._count(context)

        return steady

    def _count(self, context: TaskContext | WorkerContext) -> None:
        of = context.task_run_id
        self.attempts[of.wf_run_id.id, of.task_guid, context.attempt_number] += 1


class LongRuns(Workload):
    def __init__(self, rng: Random, steps: Steps) -> None:
        super().__init__(rng)
        self._steps = steps
        self._failures: dict[str, int] = {}

    async def act(self, user: User) -> None:
        run = self.new_id()
        self._failures[run] = self.rng.choice((0, 0, 1, 2, ALWAYS))
        await user.run(LONG_RUN, run, {"failures": self._failures[run]})

    async def violations(self, client: Client) -> list[str]:
        found = []
        for run, status in (await final_statuses(client, [*self._failures])).items():
            planned = ERROR if self._failures[run] == ALWAYS else COMPLETED
            if status != planned:
                found.append(f"long run {run} is {status}, planned {planned}")
            nodes = await client.call("ListNodeRuns", ListNodeRunsRequest(wf_run_id=WfRunId(id=run)), NodeRunList)
            for node in nodes.results:
                slept = node.end_time.ToNanoseconds() - node.arrival_time.ToNanoseconds()
                if node.HasField("sleep") and node.HasField("end_time") and slept < SLEEP_SECONDS * 1_000_000_000:
                    found.append(f"long run {run} slept {slept / 1e9} s instead of {SLEEP_SECONDS} s")
        twice = [attempt for attempt, times in self._steps.attempts.items() if times > 1]
        return found + [f"attempt {attempt} was executed twice" for attempt in twice]
