"""Explores standalone tasks. Each has a twin: a workflow that only calls the task, with the same options.

The laws read the marks that a workflow's code leaves, and a standalone task has no code. Its twin is a workflow of the
kind that the other campaigns check. In every history, callers and workers must see the same of both.
"""

from collections import Counter
from datetime import timedelta
from random import Random
from types import SimpleNamespace

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import TASK_EXCEPTION, TASK_FAILED, TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.limits_pb2 import OverrideLimitRequest
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.run_requests_pb2 import (
    IF_EXISTS_REPLACE,
    DeleteWfRunRequest,
    RescueThreadRunRequest,
    ResumeWfRunRequest,
    RunWfRequest,
    StopWfRunRequest,
)
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import task, workflow
from konik.sdk.client import standalone
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.statemachine.storage.keys import TICKET
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.explorer.library import slot

DELAY_MS, TIMEOUT_MS, BACKOFF_MS = 4_000, 30_000, 3_000


@task(retries=0, timeout=timedelta(milliseconds=TIMEOUT_MS), backoff=timedelta(milliseconds=BACKOFF_MS))
def job(key: str) -> str:
    return key


@workflow
def plain_twin(key: str) -> str:
    return job(key)


@workflow
def limited_twin(key: str) -> str:
    return job.options(retries=1, limit=slot(key))(key)


_PROGRAM = SimpleNamespace(
    workflows=[plain_twin.compiled, limited_twin.compiled],
    revised=None,
    tasks=[job.name],
    limits=[slot.name],
    find=lambda kind: [],
)
"""What the explorer's clusters read of a program."""


class Side:
    """A cluster with a standalone task, or with its twin. Its methods without arguments are the stimuli."""

    def __init__(self, kind, is_standalone, has_options):
        self.cluster = cluster = kind(_PROGRAM)
        cluster._queue_of = lambda scheduled: ""
        run_blocking(register_served(EngineClient(cluster.engines[0]), [job]))
        cluster._settle()
        own = job.options(retries=1, limit=slot(cluster.key)) if has_options else job
        started = standalone.startable(own) if is_standalone else limited_twin if has_options else plain_twin
        self._request, self._id = started.request(cluster.key), WfRunId(id=cluster.run_id)
        self._request.id = cluster.run_id
        self.attempts, self.keys = (), ()
        """What the worker has received and not reported, and the idempotency key of all that it has received."""

    def apply(self, stimulus):
        """Returns what callers and workers see afterwards."""
        try:
            answer = getattr(self, stimulus)()
        except Refused as refusal:
            answer = refusal.code.name
        received = self.cluster.deliveries()
        self.attempts += tuple(received)
        self.keys += tuple(each.task_run_id.task_guid for each in received)
        given = [(each.attempt_number, each.variables[0].value.str) for each in received]
        return answer, given, [self.keys.index(each) for each in self.keys], *self._shown()

    def _shown(self):
        cluster = self.cluster
        incidents = [(each.state, each.step.label, each.pattern, each.rescuable) for each in cluster.incidents()]
        permits = cluster.limit(slot.name)
        calls = cluster.get("ListTaskRuns", ListTaskRunsRequest(wf_run_id=self._id), TaskRunList).results
        attempts = [(call.status, call.cancelled, [each.status for each in call.attempts]) for call in calls]
        try:
            run = cluster.get("GetWfRun", self._id, WfRun)
            output = run.thread_runs[0].output.str
            outcome = run.status, run.rescuable, run.failure.failure_name, run.failure.classes[:], output
        except Refused:
            outcome = None
        return outcome, attempts, sorted(incidents), len(permits.holders), len(permits.waiters)

    def snapshot(self):
        return self.cluster.snapshot(), self.attempts, self.keys

    def restore(self, snapshot):
        self.cluster.restore(snapshot[0])
        self.attempts, self.keys = snapshot[1:]

    def _start(self, **options):
        request = RunWfRequest(**options)
        request.MergeFrom(self._request)
        self.cluster.call("RunWf", request, WfRun)

    def _report(self, **outcome):
        if self.attempts:
            oldest, self.attempts = self.attempts[0], self.attempts[1:]
            report = ReportTaskRun(task_run_id=oldest.task_run_id, attempt_number=oldest.attempt_number, **outcome)
            report.time.FromMilliseconds(self.cluster.now_ms)
            self.cluster.call("ReportTask", report, Empty)

    def _override(self, **change):
        self.cluster.call("OverrideLimit", OverrideLimitRequest(name=slot.name, **change), Empty)

    def start(self):
        self._start()

    def start_delayed(self):
        self._start(delay_ms=DELAY_MS)

    def replace(self):
        self._start(if_exists=IF_EXISTS_REPLACE)

    def succeed(self):
        self._report(status=TASK_SUCCESS, output={"str": "done"})

    def fail(self):
        self._report(status=TASK_FAILED, error={"message": "broken", "classes": ["KeyError", "Exception"]})

    def decline(self):
        self._report(status=TASK_EXCEPTION, exception={"name": "declined"})

    def wait(self):
        """Past a delay and a backoff."""
        self.cluster.advance(self.cluster.now_ms + DELAY_MS + BACKOFF_MS)

    def time_out(self):
        self.cluster.advance(self.cluster.now_ms + TIMEOUT_MS + 500)

    def pause(self):
        self.cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=self._id), Empty)

    def resume(self):
        self.cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=self._id), Empty)

    def abort(self):
        self.cluster.call("AbortWfRun", AbortWfRunRequest(wf_run_id=self._id), Empty)

    def terminate(self):
        self.cluster.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=self._id), Empty)

    def delete(self):
        self.cluster.call("DeleteWfRun", DeleteWfRunRequest(id=self._id), Empty)

    def rescue(self):
        self.cluster.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id=self._id), WfRun)

    def skip(self):
        self.cluster.call("RescueThreadRun", RescueThreadRunRequest(wf_run_id=self._id, skip_current_node=True), WfRun)

    def close_limit(self):
        self._override(settings={"concurrent": 0})

    def open_limit(self):
        self._override(reset=True)

    def stop_worker(self):
        self.cluster.stop_worker()

    def start_worker(self):
        self.cluster.start_worker()


STIMULI = """
    start start_delayed replace succeed fail decline wait time_out pause resume abort terminate delete rescue skip
    close_limit open_limit stop_worker start_worker
""".split()


class Twins:
    def __init__(self, kind, has_options):
        self._sides = [Side(kind, is_standalone, has_options) for is_standalone in (True, False)]
        self.counts = Counter()

    def _apply(self, history):
        """Applies the last stimulus of the history, and returns what is seen."""
        own, twins = (side.apply(history[-1]) for side in self._sides)
        assert own == twins, f"after {' '.join(history)}\nthe task: {own}\nits twin: {twins}"
        self.counts["transitions"] += 1
        return own

    def _snapshot(self):
        return [side.snapshot() for side in self._sides]

    def _restore(self, snapshots):
        for side, snapshot in zip(self._sides, snapshots, strict=True):
            side.restore(snapshot)

    def explore(self, depth):
        """Tries every order of `depth` stimuli after a start, and each state once."""
        level, seen = [((), self._snapshot())], set()
        for stimuli in (STIMULI[:2], *[STIMULI] * depth):
            earlier, level = level, []
            for past, snapshots in earlier:
                for stimulus in stimuli:
                    self._restore(snapshots)
                    self._apply(history := (*past, stimulus))
                    side = self._sides[0]
                    tickets = any(key.startswith(TICKET) for key in side.cluster.home.view.pairs)
                    if (state := (side.cluster.state(), side.cluster.now_ms, len(side.attempts), tickets)) not in seen:
                        seen.add(state)
                        level.append((history, self._snapshot()))

    def walk(self, seeds, length):
        beginning = self._snapshot()
        for random in map(Random, seeds):
            self._restore(beginning)
            history = [*random.choices(STIMULI, k=length)]
            history.insert(random.randrange(3), random.choice(STIMULI[:2]))
            for end in range(len(history)):
                self._apply(history[: end + 1])
