"""Simulations in which bulk jobs migrate runs to new code, while there are faults and partitions split."""

from collections import Counter
from collections.abc import Callable, Container, Iterable
from datetime import timedelta
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BULK_JOB_RUNNING, BulkJob, GetBulkJobRequest
from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest
from konik.api.pb.enums_pb2 import COMPLETED, RUNNING
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Event, first, sleep, workflow
from konik.statemachine.entry import Result
from konik.statemachine.rejection import Code
from tests.sim.faults import Cause
from tests.sim.guarantees import query
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.splits import Splitting
from tests.sim.python_workload import add, without_backoff
from tests.sim.world import Violation

NAME: Final = "subscription"
RUNS_PER_JOB: Final = 4
POLL_SECONDS: Final = 0.2

cancelled = Event("cancelled", int)


@cache
def subscription(price: int) -> Any:
    """Returns the revision `price` of the workflow."""

    @workflow(name=NAME)
    def subscription(n: int) -> int:
        total = add(price if n % 4 == 3 else 0)
        for _ in range(n % 5):
            sleep(timedelta(milliseconds=200))
            total += price
        first(lambda: cancelled.wait(n), lambda: sleep(timedelta(days=1)))
        return 100 * total + price

    return subscription


def _can_move(n: int) -> bool:
    """The others have passed the price to a task."""
    return n % 4 != 3


def _result(n: int, price: int) -> int:
    return 100 * (1 + (0 if _can_move(n) else price) + n % 5 * price) + price


def call_all(cluster: Partitioned, method: str, requests: list[Any], then: Callable[[bytes], object]) -> None:
    """Sends the commands concurrently. `then` gets the last answer."""
    answers = []

    def on_answer(result: Result) -> None:
        if result.code is not Code.OK:
            raise Violation(f"{method} is answered with {result}")
        answers.append(result.body)
        if len(answers) == len(requests):
            then(result.body)

    for request in requests:
        cluster.call(method, request, on_answer)
    if not requests:
        then(b"")


class Migrator:
    """Again and again, it starts runs, registers a new price, migrates the runs to it, and lets some of them finish."""

    def __init__(self, cluster: Partitioned) -> None:
        self._cluster, self._call = cluster, partial(call_all, cluster)
        self._count = 0
        self._waiting: list[int] = []
        """The numbers of the runs that have started, and whose events are not sent yet."""
        self._jobs: list[tuple[BulkJob, list[int]]] = []
        """Each finished job, with the runs that have waited from its start to its end."""
        self._is_busy = False

    def begin(self) -> None:
        self._is_busy = True
        if self._count:
            self._start_runs()
        else:
            event, code = subscription(0).compiled.events[0], without_backoff(subscription(0))
            self._call("PutExternalEventDef", [event], lambda _: self._call("PutWfSpec", [code], self._start_runs))

    def _start_runs(self, _: bytes = b"") -> None:
        if not self._cluster.is_faulty:
            self._finish(list(self._waiting), self._on_idle)
            return
        numbers, self._count = range(self._count, self._count + RUNS_PER_JOB), self._count + RUNS_PER_JOB
        self._waiting += numbers
        runs = [RunWfRequest(wf_spec_name=NAME, id=_id(n).id, variables={"n": {"int": n}}) for n in numbers]
        code = without_backoff(subscription(len(self._jobs) + 1))
        self._call("RunWf", runs, lambda _: self._call("PutWfSpec", [code], self._migrate))

    def _migrate(self, registered: bytes) -> None:
        """One run finishes meanwhile, so the job may or may not reach it."""
        self._finish([self._cluster.world.random.choice(self._waiting)], lambda _: None)
        request = MigrateWfRunsRequest(migrate={"wf_spec_id": WfSpec.FromString(registered).id})
        self._call("MigrateWfRuns", [request], lambda job: self._follow(BulkJob.FromString(job), len(self._jobs)))

    def _follow(self, job: BulkJob, number: int) -> None:
        def on_answer(gateway: str, result: Result) -> None:
            found = BulkJob.FromString(result.body)
            if result.code is not Code.OK or found.status not in (BULK_JOB_RUNNING, BULK_JOB_COMPLETED):
                raise Violation(f"{gateway} answers {result} for a migration")
            if found.status == BULK_JOB_COMPLETED and len(self._jobs) == number:
                self._jobs.append((found, list(self._waiting)))
                self._cluster.counts["migration jobs"] += 1
                self._finish(self._waiting[::3], self._start_runs)

        if len(self._jobs) == number:
            self._cluster.read("GetBulkJob", GetBulkJobRequest(id=job.id), on_answer)
            self._cluster.world.after(POLL_SECONDS, lambda: self._follow(job, number))

    def _finish(self, numbers: list[int], then: Callable[[bytes], object]) -> None:
        self._waiting = [each for each in self._waiting if each not in numbers]
        fields = {"external_event_def_id": {"name": cancelled.name}, "content": {"int": 0}}
        self._call("PutCorrelatedEvent", [PutCorrelatedEventRequest(key=str(n), **fields) for n in numbers], then)

    def _on_idle(self, _: bytes) -> None:
        self._is_busy = False

    def _runs(self) -> Iterable[WfRun]:
        for id in map(_id, range(self._count)):
            yield WfRun.FromString(query(self._cluster.home(id.id).machine, "GetWfRun", id).body)

    def is_done(self) -> bool:
        return not self._is_busy and all(run.HasField("id") and run.status != RUNNING for run in self._runs())

    def check(self) -> None:
        """Each run ends like one that began on its last version, and each job has moved and counted its runs once."""
        arrivals = Counter[tuple[int, int]]()
        for n, run in enumerate(self._runs()):
            result, expected = run.thread_runs[0].output.int, _result(n, run.wf_spec_id.revision)
            if (run.status, result) != (COMPLETED, expected):
                raise Violation(f"{run.id.id} has returned {result} instead of {expected}: {run.failure}")
            arrivals.update((n, each.revision) for each in [*run.old_wf_spec_versions, run.wf_spec_id][1:])
        self._cluster.counts["migrated runs"] = arrivals.total()
        for price, (job, waiting) in enumerate(self._jobs, 1):
            if wrong := [n for n in waiting if arrivals[n, price] != _can_move(n)]:
                raise Violation(f"job {price} has missed the runs {wrong}, or has moved them wrongly")
            lines = job.bulk_migration.report.lines
            moved, stayed = (sum(e.wf_runs for e in lines if e.verdict.moves is moves) for moves in (True, False))
            arrived = sum(count for (_, revision), count in arrivals.items() if revision == price)
            if moved != arrived or not sum(not _can_move(n) for n in waiting) <= stayed <= price:
                raise Violation(f"job {price} has moved {arrived} runs, of {waiting} and others, and reports {lines}")


def _id(n: int) -> WfRunId:
    return WfRunId(id=f"subscriber-{n}")


class Migrating(Splitting):
    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._clients.append(Migrator(self))
