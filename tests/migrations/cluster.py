"""A state machine in memory that has several versions of one workflow, one run of it, and a worker.

A script is a list of stimuli. A stimulus is a tuple of its time in seconds, the name of a method below, and arguments.
"""

import linecache
import sys
import types
from contextlib import suppress
from itertools import count
from math import inf
from typing import NamedTuple
from unittest.mock import patch

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, PreviewMigrationRequest
from konik.api.pb.enums_pb2 import ERROR, HALTED, RUNNING, LHStatus
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import RaiseVersion, Timer
from konik.api.pb.queries_pb2 import (
    ListNodeRunsRequest,
    ListUserTaskRunRequest,
    ListVariablesRequest,
    ListWorkflowEventsRequest,
    NodeRunList,
    SearchWfRunRequest,
    UserTaskRunList,
    VariableList,
    WfRunIdList,
    WorkflowEventList,
)
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, RepairWfRunRequest, StepVariables
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, ListThreadRunsRequest, PutRequestRequest, ThreadRunList
from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, CompleteUserTaskRunRequest
from konik.api.pb.wf_run_pb2 import INTERRUPT, WfRun
from konik.sdk import WorkflowError, from_value, to_value
from konik.sdk.client.deployment import registration
from konik.sdk.language.workflows import with_children
from konik.sdk.worker import attempts
from konik.sdk.worker.executors import run_blocking
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live import current_version
from konik.statemachine.runs import ids
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.version import FAILURE_HOLDS, KNOWN
from konik.testing.client import EngineClient, finish
from konik.testing.engine import Engine, Refused

ROOT = WfRunId(id="run")
KEY = "ada"
MOVE = "move"
"""The stimulus that does nothing, and marks a time at which the run is migrated."""

TICKETS = 4
PAGE = 1_000

_BOOKKEEPING = frozenset(each[0] for each in (keys.META, keys.SESSION, keys.SESSION_RESULT))
_numbers = count()


def compiled(source):
    """Returns the function `flow` of a module's source. Raises WorkflowSyntaxError."""
    file = f"version_{next(_numbers)}/flows.py"
    linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
    sys.modules["flows"] = module = types.ModuleType("flows")
    try:
        exec(compile(source, file, "exec"), vars(module))
        assert all(each.compiled for each in with_children(module.flow))
        return module.flow
    finally:
        del sys.modules["flows"], linecache.cache[file]


class Call(NamedTuple):
    """One attempt that the worker has received."""

    time_ms: int
    task: str
    arguments: list
    attempt: int


class _Engine(Engine):
    """Its generated ids ascend. Timers that tie fire in the order of their runs' ids, which a move must not change."""

    current = None
    """The version in which a run restarts. All versions are registered at once, but each is to be deployed in turn."""

    def apply(self, *commands, **options):
        latest = patch.object(
            current_version, "latest_key", lambda context, _: wf_spec_key(context.tenant, self.current)
        )
        with patch.object(ids, "generate", Context.new_id), latest:
            return super().apply(*commands, **options)


class Cluster:
    def __init__(self, active_version=KNOWN):
        self.engine = _Engine(active_version=active_version)
        self.started_ms = self.engine.now_ms
        self.on_change = None
        """It is called after each log entry that may have advanced the run."""
        self.calls, self.answers = (), ()
        """What the worker has received, and the status with which each command of the script was answered."""
        self.in_flight = ()
        """The attempts of the task `slow` that are not reported yet."""
        self.task_runs = ()
        """The id of the TaskRun of each of `calls`."""
        self._used_tickets = ()
        self._tasks, self._reports, self._children = {}, {}, set()

    def register(self, flow):
        """Returns the WfSpecId of the workflow and of each child workflow, by name. Raises WorkflowError."""
        workflows = [each.compiled for each in with_children(flow)]
        needed = [version for each in workflows for version in each.needs.values()]
        needed += [
            FAILURE_HOLDS.version for each in workflows if each.request.retention_policy.seconds_holding_failures
        ]
        if self.engine.machine.version < max(needed, default=0):
            raise WorkflowError("the workflow needs a later version")  # The SDK would wait for the upgrade first.
        with patch.object(registration.log, "disabled", True):
            specs = finish(registration.register_workflows(EngineClient(self.engine), workflows, force=True))
        new = {task.name: task for each in workflows for task in each.tasks if task.name not in self._tasks}
        self._tasks |= new
        self._offer(sorted(new) * TICKETS)
        self._children |= {each.id.name for each in specs[:-1]}
        return {each.id.name: each.id for each in specs}

    def snapshot(self):
        engine = self.engine
        own = self.calls, self.answers, self.in_flight, self.task_runs, self._used_tickets
        return engine.view.snapshot(), (engine.index, engine.now_ms, engine.number, engine.tickets, engine.current), own

    def restore(self, snapshot):
        """The machine keeps its cache of definitions, so all versions are registered before the first snapshot."""
        engine, (view, counters, own) = self.engine, snapshot
        engine.view.restore(view)
        engine.index, engine.now_ms, engine.number, engine.tickets, engine.current = counters
        self.calls, self.answers, self.in_flight, self.task_runs, self._used_tickets = own
        engine.deliveries.clear()
        engine.effects.clear()

    def state(self):
        """Returns a value that is equal for two clusters that will behave alike."""
        return {key: value for key, value in self.engine.view.pairs.items() if key[0] not in _BOOKKEEPING}

    @property
    def now_s(self):
        return (self.engine.now_ms - self.started_ms) / 1000

    def next_timer_s(self):
        """Returns the time of the next timer that is not for metrics, or infinity."""
        for key, stored in self.engine.view.scan(keys.TIMER, keys.after(keys.TIMER)):
            if not Timer.FromString(stored).WhichOneof("subject").startswith("metric"):
                return (int.from_bytes(key[1:9]) - self.started_ms) / 1000
        return inf

    def start(self, request, version):
        request.id, request.major_version, request.revision = ROOT.id, version.major_version, version.revision
        self.engine.current = version
        self.engine.call("RunWf", request)
        self.work()

    def play(self, script):
        for time_s, name, *arguments in script:
            self.advance(self.started_ms + round(time_s * 1000))
            if name != MOVE:
                getattr(self, name)(*arguments)

    def advance(self, until_ms):
        """Each timer fires at its own time."""
        engine = self.engine
        while (due_ms := engine.next_due_ms()) is not None and due_ms <= until_ms:
            engine.wait_until(due_ms)
            self.work()
        if until_ms > engine.now_ms:
            engine.wait_until(until_ms)

    # The worker

    def work(self):
        """Does all that takes no time."""
        engine = self.engine
        while True:
            engine.settle()
            if self.on_change is not None:
                self.on_change()
            if not engine.deliveries:
                return
            scheduled = PollTaskResponse.FromString(engine.deliveries.pop(0).response()).result
            name, arguments = scheduled.task_def_id.name, [_text(each.value) for each in scheduled.variables]
            self.calls += (Call(engine.now_ms - self.started_ms, name, arguments, scheduled.attempt_number),)
            self.task_runs += (scheduled.task_run_id,)
            self._used_tickets += (name,)
            if self._used_tickets.count(name) == TICKETS - 1:
                self._offer(self._used_tickets)
                self._used_tickets = ()
            if name == "slow":
                self.in_flight += (scheduled,)
            else:
                self._report(scheduled)

    def _offer(self, names):
        self.engine.offer(*names, revision=limits.TASK_DEF_REVISIONS_MAX)

    def _report(self, scheduled):
        name = scheduled.task_def_id.name
        key = name, scheduled.attempt_number, *(each.value.SerializeToString() for each in scheduled.variables)
        if (report := self._reports.get(key)) is None:
            with patch.object(attempts.log, "disabled", True):
                report = self._reports[key] = run_blocking(attempts.run(self._tasks[name], scheduled))
            report.ClearField("time")
            report.ClearField("log_output")
        report.task_run_id.CopyFrom(scheduled.task_run_id)
        with suppress(Refused):  # The attempt has timed out.
            self.engine.call("ReportTask", report)

    # Stimuli

    def _command(self, method, request):
        try:
            self.engine.call(method, request)
            self.answers += ((method, "OK"),)
        except Refused as refused:
            self.answers += ((method, refused.code.name),)
        self.work()

    def wait(self):
        """Only time passes."""

    def send(self, event, content, key=KEY):
        fields = {"external_event_def_id": {"name": event}, "content": to_value(content)}
        self._command("PutCorrelatedEvent", PutCorrelatedEventRequest(key=key, **fields))

    def interrupt(self, event, content):
        """Sends an event to the run."""
        fields = {"external_event_def_id": {"name": event}, "content": to_value(content)}
        self._command("PutExternalEvent", PutExternalEventRequest(wf_run_id=ROOT, **fields))

    def request(self, event, content):
        fields = {"external_event_def_id": {"name": event}, "content": to_value(content)}
        self._command("PutRequest", PutRequestRequest(wf_run_id=ROOT, **fields))

    def answer(self, fields):
        """Completes the first open form."""
        forms = [each for run in self.runs() for each in self._forms(run) if each.status in (ASSIGNED, UNASSIGNED)]
        results = {name: to_value(value) for name, value in fields.items()}
        for form in forms[:1]:
            request = CompleteUserTaskRunRequest(user_task_run_id=form.id, results=results, user_id="bob")
            self._command("CompleteUserTaskRun", request)

    def report(self, index=0):
        """Ends one of the attempts that are in flight."""
        if left := list(self.in_flight):
            scheduled = left.pop(index % len(left))
            self.in_flight = tuple(left)
            self._report(scheduled)
            self.work()

    def pause(self):
        self._command("StopWfRun", StopWfRunRequest(wf_run_id=ROOT))

    def resume(self):
        self._command("ResumeWfRun", ResumeWfRunRequest(wf_run_id=ROOT))

    def abort(self):
        self._command("AbortWfRun", AbortWfRunRequest(wf_run_id=ROOT))

    def rescue(self, skips=False):
        self._command("RescueThreadRun", RescueThreadRunRequest(wf_run_id=ROOT, skip_current_node=skips))

    def assign(self, name, value):
        action = RepairAction(assign={"variables": {name: to_value(value)}})
        self._command("RepairWfRun", RepairWfRunRequest(wf_run_id=ROOT, action=action))

    def upgrade(self, from_version):
        assert self.engine.machine.version == from_version
        self._command("konik.RaiseVersion", RaiseVersion(version=KNOWN))

    # Repairs

    def preview(self, id, migrate):
        """Returns the verdict of a dry run."""
        request = PreviewMigrationRequest(wf_run_id=id, migrate=migrate)
        while (page := self.engine.get("PreviewMigration", request, MigrationPreview)).HasField("bookmark"):
            request.bookmark = page.bookmark
        (line,) = page.report.lines
        return line.verdict

    def migrate(self, id, migrate):
        """Returns the verdict. The run continues only in `work`, so that a parent and its children move together."""
        request = RepairWfRunRequest(wf_run_id=id, action=RepairAction(migrate=migrate))
        while not (result := self.engine.call("RepairWfRun", request, RepairResult)).is_done:
            pass
        if result.verdict.moves and id == ROOT:
            self.engine.current = migrate.wf_spec_id
        return result.verdict

    def variables_at(self, step):
        """Returns the values that the variables had when the step began, and those after it, each by name."""
        while not (found := self.engine.get("GetVariablesAtStep", step, StepVariables)).is_done:
            pass
        before = _assigned((each.name, each.before) for each in found.variables)
        return before, _assigned((e.name, e.after if e.is_changed else e.before) for e in found.variables)

    # What the public API shows

    def run(self, id=ROOT):
        return self.engine.get("GetWfRun", id, WfRun)

    def runs(self):
        """Returns the root run and its descendants, in an order that does not depend on their generated ids."""
        searches = (SearchWfRunRequest(wf_spec_name=name, limit=PAGE) for name in sorted(self._children))
        found = [self.run(id) for each in searches for id in self.engine.get_all("SearchWfRun", each, WfRunIdList)]
        by_id = {each.id.id: each for each in found}

        def path(run):
            step = run.parent_trigger.triggering_node_run
            parent = by_id.get(run.id.parent_wf_run_id.id)
            return *(path(parent) if parent else ()), (step.thread_run_number, step.position)

        return [self.run(), *sorted(found, key=path)]

    def variables(self):
        found = self._list("ListVariables", ListVariablesRequest, VariableList, ROOT)
        return _assigned((each.id.name, each.value) for each in found if each.id.thread_run_number == 0)

    def steps(self, id=ROOT):
        return self._list("ListNodeRuns", ListNodeRunsRequest, NodeRunList, id)

    def threads(self):
        return self._list("ListThreadRuns", ListThreadRunsRequest, ThreadRunList, ROOT)

    def _forms(self, run):
        found = self._list("ListUserTaskRuns", ListUserTaskRunRequest, UserTaskRunList, run.id)
        return sorted(found, key=lambda each: (each.node_run_id.thread_run_number, each.node_run_id.position))

    def _list(self, method, request, page, id):
        return self.engine.get_all(method, request(wf_run_id=id, limit=PAGE), page)

    def outcome(self):
        """Returns all that the runs have done and that does not name their graph nodes, by subject."""
        runs = self.runs()
        published = [
            (each.created_at.ToMilliseconds() - self.started_ms, _text(each.content))
            for run in runs
            for each in self._list("ListWorkflowEvents", ListWorkflowEventsRequest, WorkflowEventList, run.id)
        ]
        forms = [
            (each.scheduled_time.ToMilliseconds() - self.started_ms, each.user_group, each.notes, each.status)
            for run in runs
            for each in self._forms(run)
        ]
        handlers = (
            [each for each in self.threads() if each.type == INTERRUPT] if runs[0].greatest_threadrun_number else []
        )
        return {
            "calls": list(self.calls),
            "idempotency keys": [self.task_runs.index(each) for each in self.task_runs],
            "runs": [self._ending(each, each.thread_runs[0].output) for each in runs],
            "handlers": [self._ending(each, each.output) for each in handlers],
            "published events": published,
            "forms": forms,
            "answers": list(self.answers),
            "variables": sorted(self.variables().items()),
        }

    def _ending(self, run_or_thread, output):
        failure, end_time = run_or_thread.failure, run_or_thread.end_time.ToMilliseconds()
        failed = failure.failure_name, failure.classes[:1], failure.text, _text(failure.content)
        return LHStatus.Name(run_or_thread.status), end_time and end_time - self.started_ms, _text(output), failed


def is_live(run):
    return run.status in (RUNNING, HALTED)


def has_failed(run):
    """Whether it has ended with an error, or holds one."""
    return run.status == ERROR or run.threads_held > 0


def has_just_failed(cluster, run):
    held = [each for each in cluster.steps() if each.HasField("hold")][-run.threads_held :] if run.threads_held else []
    return has_failed(run) and all(each.end_time.ToMilliseconds() == cluster.engine.now_ms for each in held or [run])


def _text(value):
    return value.json_obj or value.json_arr or repr(from_value(value))


def _assigned(pairs):
    return {name: _text(value) for name, value in pairs if value.WhichOneof("value") is not None}
