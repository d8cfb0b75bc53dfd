"""A state machine in memory that has several versions of one workflow, one run of it, and a worker.

A script is a list of stimuli. A stimulus is a tuple of its time in seconds, the name of a method below, and arguments.
"""

import linecache
import re
import sys
import types
import warnings
from contextlib import contextmanager, nullcontext, suppress
from itertools import count
from math import inf
from typing import NamedTuple
from unittest.mock import patch

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, PreviewMigrationRequest
from konik.api.pb.enums_pb2 import ERROR, HALTED, RUNNING, LHStatus
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.limits_pb2 import OverrideLimitRequest
from konik.api.pb.queries_pb2 import (
    ListNodeRunsRequest,
    ListUserTaskRunRequest,
    ListVariablesRequest,
    NodeRunList,
    UserTaskRunList,
    VariableList,
)
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, RepairWfRunRequest, StepVariables
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest, ResumeWfRunRequest, StopWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, PutRequestRequest
from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED, CompleteUserTaskRunRequest, UserTaskDef
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import WorkflowError, from_value, to_value
from konik.sdk.language import attempts
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration import workflows as registration
from konik.sdk.workflow_function import with_children
from konik.statemachine import limits
from konik.statemachine.engines.python.live.steps import restarts
from konik.statemachine.runs import ids
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_QUEUE, wf_spec_key, wf_spec_prefix
from konik.statemachine.version import KNOWN
from konik.testing.client import EngineClient
from konik.testing.engine import Engine, MemoryView, Refused
from konik.testing.guests import as_guest, current_grant, provide_public_url
from tests.earlier_versions import dropped_fields, sdk_of_any_version
from tests.migrations.records import Records
from tests.straight import oracle

ROOT = WfRunId(id="run")
KEY = "ada"
MOVE = "move"
"""The stimulus that does nothing, and marks a time at which the run is migrated."""

TICKETS = 4
PAGE = 1_000

_BOOKKEEPING = frozenset(each[0] for each in (keys.META, keys.SESSION, keys.SESSION_RESULT))
_numbers = count()
_restart = restarts.restart


@contextmanager
def without_hazard_warnings():
    """Generated workflows have hazards on purpose. Warnings about any other file are still shown."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", category=UserWarning, module=r"\w+_\d+/flows$")
        yield


@without_hazard_warnings()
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
    queue: str


class Code(NamedTuple):
    """A registered version."""

    flow: object
    specs: dict
    """The WfSpecId of the workflow and of each child workflow, by name."""
    declarations: tuple
    """The commands that declare its limits and events, which have no versions."""


class _Engine(Engine):
    """Has all versions at once, although each is to be deployed in turn, and numbers the runs of child workflows."""

    def __init__(self, active_version):
        self.current, self.children = {}, 0
        """By the prefix of a workflow's keys, the key at which the search for its latest version begins."""
        self.restarts = ()
        """The time and the arguments of each restart, which no record keeps."""
        super().__init__(active_version=active_version)
        oracle.undo_also(self.machine, self, "children", "restarts")
        self.view.first = lambda start, stop: MemoryView.first(self.view, self.current.get(start, start), stop)

    def apply(self, *commands, **options):
        of_child, ids.of_child, restarts.restart = ids.of_child, self._child_id, self._on_restart
        try:
            return super().apply(*commands, **options)
        finally:
            ids.of_child, restarts.restart = of_child, _restart

    def _on_restart(self, at, prepared):
        arguments = {name.removesuffix("_renamed"): _text(value) for name, value in prepared.inputs.items()}
        self.restarts += ((self.now_ms, arguments),)
        _restart(at, prepared)

    def _child_id(self, _context, _origin):
        """Timers that tie fire in the order of their runs' ids, which a move must not change."""
        self.children += 1
        return f"{self.children:032}"

    def evict(self, changed):
        for key in changed:
            self.machine._transactions.plans.evict(key)


class Cluster:
    def __init__(self, active_version=KNOWN):
        self.engine = _Engine(active_version=active_version)
        self.started_ms = self.engine.now_ms
        self.on_change = None
        """It is called after each log entry that may have advanced the run."""
        self.calls, self.answers = (), ()
        """What the worker has received, and each command of the script with the status of its answer."""
        self.in_flight = ()
        """The attempts of the task `slow` that are not reported yet."""
        self.task_runs = ()
        """The id of the TaskRun of each of `calls`."""
        self.code, self.has_expiring_events = None, False
        self._used_tickets, self._stimulus = (), None
        self._tasks, self._reports = {}, {}

    def register(self, flow, **options):
        """Returns its `Code`. Raises WorkflowError."""
        workflows = [each.compiled for each in with_children(flow)]
        for each in workflows:
            provide_public_url(self.engine, each.request)
        messages = [message for each in workflows for message in (each.request, *each.limits)]
        if lacking := set().union(*(dropped_fields(each, self.engine.machine.version) for each in messages)):
            raise WorkflowError(f"the workflow needs a later version for {lacking}")
        with patch.object(registration.log, "disabled", True), sdk_of_any_version():
            client = EngineClient(self.engine)
            specs = run_blocking(registration.register_workflows(client, workflows, force=True, **options))
        for task in (task for each in workflows for task in each.tasks):
            if task.name not in self._tasks:
                self._offer([task.name] * TICKETS)
            self._tasks[task.name] = max(self._tasks.get(task.name, task), task, key=lambda each: len(each.parameters))
        events = [("PutExternalEventDef", event) for each in workflows for event in each.events]
        self.has_expiring_events |= any(each.correlated_event_config.ttl_seconds for _, each in events)
        declarations = (*events, *(("PutLimit", limit) for each in workflows for limit in each.limits))
        return Code(flow, {each.id.name: each.id for each in specs}, declarations)

    def declare(self, declarations):
        for each in declarations:
            self.engine.call(*each)

    def make_current(self, specs):
        tenant = self.engine.tenant
        self.engine.current = {wf_spec_prefix(tenant, name): wf_spec_key(tenant, id) for name, id in specs.items()}

    @contextmanager
    def substituted(self, pairs):
        """Within the block, a call of the first WfSpecId of a pair starts the second."""
        engine, view = self.engine, self.engine.view
        other = {wf_spec_key(engine.tenant, one): view.get(wf_spec_key(engine.tenant, two)) for one, two in pairs}
        own = {key: view.get(key) for key in other}
        view.write(other)
        engine.evict(other)
        try:
            yield
        finally:
            view.write(own)
            engine.evict(own)

    def snapshot(self):
        engine = self.engine
        own = self.calls, self.answers, self.in_flight, self.task_runs, self._used_tickets, self.code
        counters = engine.index, engine.now_ms, engine.number, engine.tickets, engine.current, engine.children
        return engine.view.snapshot(), counters, own, engine.restarts

    def restore(self, snapshot):
        """The machine keeps its cache of WfSpecs, so all versions are registered before the first snapshot."""
        engine = self.engine
        view, counters, own, engine.restarts = snapshot
        engine.view.restore(view)
        for table in (keys.LIMIT_DEF, keys.EXTERNAL_EVENT_DEF):
            engine.evict(key for key, _ in engine.view.scan(table, keys.after(table)))
        engine.index, engine.now_ms, engine.number, engine.tickets, engine.current, engine.children = counters
        self.calls, self.answers, self.in_flight, self.task_runs, self._used_tickets, self.code = own
        engine.deliveries.clear()
        engine.effects.clear()

    def state(self):
        """Returns a value that is equal for two clusters that will behave alike."""
        pairs, scratch = self.engine.view.pairs, keys.wf_run(self.engine.tenant, ROOT) + keys.PART_WORKSPACE
        return {key: it for key, it in pairs.items() if key[0] not in _BOOKKEEPING and not key.startswith(scratch)}

    @property
    def now_s(self):
        return (self.engine.now_ms - self.started_ms) / 1000

    def records(self):
        return Records(self.engine.view.pairs)

    def has_done(self, name):
        return any(stimulus[1] == name and status == "OK" for stimulus, status in self.answers)

    def next_timer_s(self):
        """Returns the time of the next timer, or infinity. It deletes those of metrics, which only cost time."""
        for key, _ in self.engine.view.scan(keys.TIMER, keys.after(keys.TIMER)):
            if key[9:10] != keys.METRIC_COUNT:
                return (int.from_bytes(key[1:9]) - self.started_ms) / 1000
            self.engine.view.delete(key)
        return inf

    def start(self, code, inputs):
        self.code, version = code, code.specs["flow"]
        request = code.flow.request(**{self._renamed(name): value for name, value in inputs.items()})
        request.id, request.major_version, request.revision = ROOT.id, version.major_version, version.revision
        self.engine.call("RunWf", request)
        self.work()

    def _renamed(self, name):
        request = self.code.flow.compiled.request
        declared = (each.var_def.name for each in request.thread_specs[request.entrypoint_thread_name].variable_defs)
        return f"{name}_renamed" if f"{name}_renamed" in declared else name

    def play(self, script):
        for self._stimulus in script:
            time_s, name, *arguments = self._stimulus
            self.advance(time_s)
            if name != MOVE:
                getattr(self, name)(*arguments)

    def advance(self, until_s):
        """Each timer fires at its own time."""
        while (due_s := self.next_timer_s()) <= until_s:
            self.engine.wait_until(self.started_ms + round(due_s * 1000))
            self.work()
        self.engine.now_ms = max(self.engine.now_ms, self.started_ms + round(until_s * 1000))

    # The worker

    def work(self):
        """Does all that takes no time."""
        engine = self.engine
        while True:
            if engine.is_due:
                engine.settle()
            if self.on_change is not None:
                self.on_change()
            if not engine.deliveries:
                return
            delivery = engine.deliveries.pop(0)
            scheduled, queue = PollTaskResponse.FromString(delivery.response()).result, delivery.task_run.queue
            name, arguments = scheduled.task_def_id.name, arguments_of(scheduled.variables)
            self.calls += (Call(engine.now_ms - self.started_ms, name, arguments, scheduled.attempt_number, queue),)
            self.task_runs += (scheduled.task_run_id,)
            self._used_tickets += () if queue else (name,)
            if self._used_tickets.count(name) == TICKETS - 1:
                self._offer(self._used_tickets)
                self._used_tickets = ()
            if name == "slow":
                self.in_flight += (scheduled,)
            else:
                self._report(scheduled)

    def _offer(self, names, queue=""):
        self.engine.offer(*names, revision=limits.TASK_DEF_REVISIONS_MAX, queue=queue)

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

    def _command(self, method, request, success="OK"):
        try:
            if method == "RepairWfRun":
                self._repair(request)
            else:
                with as_guest(self.engine) if method == "AnswerGuestForm" else nullcontext():
                    self.engine.call(method, request)
            self.answers += ((self._stimulus, success),)
        except Refused as refused:
            self.answers += ((self._stimulus, refused.code.name),)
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
        """Completes the first open form. Like the SDK, it sends only the fields that the form has."""
        forms = [each for run in self.runs() for each in self._forms(run) if each.status in (ASSIGNED, UNASSIGNED)]
        for form in forms[:1]:
            asked = self.engine.get("GetUserTaskDef", form.user_task_def_id, UserTaskDef).fields
            results = {each.name: to_value(fields[each.name]) for each in asked if each.name in fields}
            if form.guest:
                self._command("AnswerGuestForm", GuestRequest(grant=current_grant(self.engine, form), results=results))
                continue
            user = f"signer-{len(self.answers)}" if form.distinct else "bob"
            request = CompleteUserTaskRunRequest(user_task_run_id=form.id, results=results, user_id=user)
            self._command("CompleteUserTaskRun", request)

    def report(self, index=0):
        """Ends one of the attempts that are in flight."""
        if left := list(self.in_flight):
            scheduled = left.pop(index % len(left))
            self.in_flight = tuple(left)
            self._report(scheduled)
            self.work()

    def crash(self):
        """Fails all attempts that are in flight."""
        failed, self.in_flight = self.in_flight, ()
        for scheduled in failed:
            with suppress(Refused):  # The attempt has timed out.
                self.engine.fail(scheduled)
        self.work()

    def queued(self):
        found = self.engine.view.scan(keys.TASK_QUEUE, keys.after(keys.TASK_QUEUE))
        return [self.engine.get("GetTaskRun", TASK_QUEUE.parse(raw).task_run_id, TaskRun) for _, raw in found]

    def serve(self):
        """Takes the attempts that wait in named queues."""
        for each in self.queued():
            self._offer([each.task_def_id.name], each.queue)
        self.work()

    def open(self, limit):
        self._command("OverrideLimit", OverrideLimitRequest(name=limit, settings={"concurrent": 2}))

    def pause(self):
        self._stop("StopWfRun", StopWfRunRequest(wf_run_id=ROOT))

    def resume(self):
        self._command("ResumeWfRun", ResumeWfRunRequest(wf_run_id=ROOT))

    def abort(self):
        self._stop("AbortWfRun", AbortWfRunRequest(wf_run_id=ROOT))

    def _stop(self, method, request):
        """These commands have no effect on a finished run, although they succeed."""
        self._command(method, request, "OK" if is_live(self.run()) else "TOO_LATE")

    def rescue(self, skips=False):
        self._command("RescueThreadRun", RescueThreadRunRequest(wf_run_id=ROOT, skip_current_node=skips))

    def assign(self, name, value):
        stale = {f"stale:{form.user_task_def_id.name}" for run in self.runs() for form in self._forms(run)}
        action = RepairAction(assign={"variables": {self._renamed(name): to_value(value)}, "accept": sorted(stale)})
        self._command("RepairWfRun", RepairWfRunRequest(wf_run_id=ROOT, action=action))

    def rewind(self, step):
        action = RepairAction(rewind={"step": step, "compensate": True})
        self._command("RepairWfRun", RepairWfRunRequest(wf_run_id=ROOT, action=action))

    def upgrade(self, from_version):
        assert self.engine.machine.version == from_version
        self._command("konik.RaiseVersion", RaiseVersion(version=KNOWN))

    # Repairs

    def preview(self, id, migrate):
        """Returns the verdict of a dry run."""
        self.engine.wait(0)  # A query reads the time of the latest entry.
        request = PreviewMigrationRequest(wf_run_id=id, migrate=migrate)
        while (page := self.engine.get("PreviewMigration", request, MigrationPreview)).HasField("bookmark"):
            request.bookmark = page.bookmark
        (line,) = page.report.lines
        return line.verdict

    def migrate(self, id, migrate):
        """Returns the verdict. The run continues only in `work`, so that a parent and its children move together."""
        return self._repair(RepairWfRunRequest(wf_run_id=id, action=RepairAction(migrate=migrate))).verdict

    def _repair(self, request):
        while not (result := self.engine.call("RepairWfRun", request, RepairResult)).is_done:
            pass
        return result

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
        """Returns the root run, and then its descendants."""
        found, start = [], keys.WF_RUN
        while (row := self.engine.view.first(start, keys.after(keys.WF_RUN))) is not None:
            prefix = row[0][: keys.end_of_wf_run(row[0])]
            found += [WfRun.FromString(row[1])] if row[0] == prefix + keys.PART_WF_RUN else []
            start = keys.after(prefix)
        return found

    def variables(self):
        found = self._list("ListVariables", ListVariablesRequest, VariableList, ROOT)
        return _assigned((each.id.name, each.value) for each in found if each.id.thread_run_number == 0)

    def steps(self, id=ROOT):
        return self._list("ListNodeRuns", ListNodeRunsRequest, NodeRunList, id)

    def _forms(self, run):
        found = self._list("ListUserTaskRuns", ListUserTaskRunRequest, UserTaskRunList, run.id)
        return sorted(found, key=lambda each: (each.node_run_id.thread_run_number, each.node_run_id.position))

    def _list(self, method, request, page, id):
        return self.engine.get_all(method, request(wf_run_id=id, limit=PAGE), page)

    def outcome(self):
        """Returns what the worker and the clients have seen, by subject. The records have the rest."""
        return {
            "calls": list(self.calls),
            "idempotency keys": [self.task_runs.index(each) for each in self.task_runs],
            "endings": [self._ending(each) for each in self.runs()],
            "variables": sorted(self.variables().items()),
            "answers": [stimulus[:2] for stimulus, status in self.answers if status == "OK"],
        }

    def _ending(self, run):
        output = run.thread_runs[0].output
        failure, end_time = run.failure, run.end_time.ToMilliseconds()
        failed = failure.failure_name, failure.classes[:1], failure.text, _text(failure.content)
        return LHStatus.Name(run.status), end_time and end_time - self.started_ms, _text(output), failed


def is_live(run):
    return run.status in (RUNNING, HALTED)


def has_failed(run):
    """Whether it has ended with an error, or holds one."""
    return run.status == ERROR or run.threads_held > 0


def has_just_failed(cluster, run):
    held = (
        [each for each in cluster.steps(run.id) if each.HasField("hold")][-run.threads_held :]
        if run.threads_held
        else []
    )
    return has_failed(run) and all(each.end_time.ToMilliseconds() == cluster.engine.now_ms for each in held or [run])


def arguments_of(variables):
    """A parameter or a field named `optional` is new and has its default, so a task cannot tell whether it was sent.

    The id of a form is generated, and has a position.
    """
    ignored = r', ?"optional": ?0|"id":"[^"]*~[^"]*"'
    return [re.sub(ignored, "", _text(each.value)) for each in variables if each.var_name != "optional"]


def _text(value):
    return value.json_obj or value.json_arr or repr(from_value(value))


def _assigned(pairs):
    return {name: _text(value) for name, value in pairs if value.WhichOneof("value") is not None}
