"""Replays a recorded run against the current code of a workflow, and lists the differences.

Every external input is repeated at its recorded time: task results, events and completed forms. The clock is simulated,
so waits take no real time.
"""

import copy
from collections import Counter
from collections.abc import Container, Iterator
from datetime import timedelta
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple, override

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import RUNNING, STR, TASK_EXCEPTION, TASK_FAILED, TASK_SUCCESS, TASK_TIMEOUT, LHStatus
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import ExternalEvent, ExternalEventDef
from konik.api.pb.forms_pb2 import GuestRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId, NodeRunId, WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    SearchUserTaskRunRequest,
    SearchWfRunRequest,
    UserTaskRunIdList,
    WfRunIdList,
)
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.user_task_pb2 import AssignUserTaskRunRequest, CompleteUserTaskRunRequest, UserTaskDef, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import WorkflowFunction, from_value
from konik.sdk.client.recordings import Recording
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import step_label
from konik.sdk.registration.specs import nodes_of
from konik.sdk.resources.inspection import dropped_attempts
from konik.sdk.values.conversion import with_classes
from konik.sdk.workflow_function import with_children
from konik.statemachine import limits
from konik.statemachine.runs.events.external_events import EXPIRED, TOO_EARLY
from konik.statemachine.runs.form_secrets import masks_among
from konik.statemachine.values.value import MASK
from konik.testing import guests
from konik.testing.cluster import OPEN, Cluster
from konik.testing.engine import Refused

REPORTED = (TASK_SUCCESS, TASK_FAILED, TASK_EXCEPTION)
"""The outcomes that a worker has reported. Most timeouts need no replay, because they recur as the clock advances."""

_PACED_BACKOFF_MS = 1
_NO_TIMEOUT_S = 2**31 - 1

RunPath = tuple[int, ...]
"""Identifies a run: () is the root run, and (1, 0) is the first child of its second child."""


class Stimulus(NamedTuple):
    """An external input of the recorded run: a task report, an event, a completed form, or an `Ending`."""

    at_ms: int
    run: RunPath
    what: Any
    rank: int = 0
    """Orders stimuli with the same timestamp.

    An abort comes after the inputs that may have preceded it, and before the reports of the tasks that it cancelled.
    """


class Ending(NamedTuple):
    """An abort or a termination of the root run."""

    is_abort: bool
    reason: str


def replay(workflow: WorkflowFunction[..., Any], recording: str | Path | Recording, **inputs: object) -> list[str]:
    """Replays a recorded run against the workflow. Returns the differences in order, or an empty list.

    `konik record RUN FILE` writes the recording. An input that the workflow reassigns must be passed in `inputs`,
    because the cluster has only its latest value.
    """
    if not isinstance(recording, Recording):
        recording = Recording.from_file(Path(recording))
    recording.require_complete()
    return _Replay(workflow, recording, inputs).differences


class _Replay(Cluster):
    """A cluster whose tasks get their recorded outcomes instead of running."""

    def __init__(self, workflow: WorkflowFunction[..., Any], recording: Recording, inputs: dict[str, Any]) -> None:
        self._off_schedule = set(_off_schedule(recording))
        self._paced: set[str] = set()
        """The tasks whose attempts end only as recorded, also by a timeout."""
        self._given_assignments: set[str] = set()
        """The reminders that take an `Assignment`. It has the form's id and link, which differ here."""
        super().__init__(workflow, retries=True)
        self._worker.on_delivery = self._hold
        self._prepare_sends(workflow, recording)
        self.differences: list[str] = []
        self._places = {
            (each.name, node): place for each in with_children(workflow) for node, place in each.compiled.places.items()
        }
        self._masked: set[str] = set()
        """The tasks, events and forms whose outcomes the recording lacks."""
        self._scheduled: list[ScheduledTask] = []
        self._pending: list[Stimulus] = []
        """Stimuli that are due but cannot be applied yet. Two with the same timestamp may have had either order."""
        request = RunWfRequest(wf_spec_name=workflow.name, variables=_inputs(workflow, recording, inputs))
        request.id = recording.run.id.id  # for `run_id()`
        started_ms, ended_ms = recording.run.start_time.ToMilliseconds(), 0
        request.delay_ms = max(0, recording.run.delayed_until.ToMilliseconds() - started_ms)
        self.engine.now_ms = max(self.engine.now_ms, started_ms)  # for `datetime.now()`
        with self.called_by(recording.run.started_by or self.engine.principal):
            self._root = self.engine.call("RunWf", request, WfRun).id
        self._work()
        stimuli = [*_stimuli(recording, self._paced), *_endings(recording)]
        for stimulus in sorted(stimuli, key=attrgetter("at_ms", "rank")):
            self._wait_until(max(0, stimulus.at_ms - started_ms))
            self._pending.append(stimulus)
            while any(map(self._repeat, self._pending)):
                pass
            ended_ms = max(ended_ms, stimulus.at_ms - started_ms)
        if recording.run.HasField("end_time"):
            ended_ms = max(ended_ms, recording.run.end_time.ToMilliseconds() - started_ms)
        self._wait_until(ended_ms)
        self._compare(recording)
        if self.differences and self._masked:
            names = ", ".join(sorted(self._masked))
            self.differences.append(f"the recorded outcomes of {names} are masked, which may explain these differences")

    @override
    def _adapt(self, request: PutWfSpecRequest) -> PutWfSpecRequest:
        """Delays do not recur after jitter or dropped attempts, so such a task is retried at once and then held."""
        request, off_schedule = copy.deepcopy(request), self._off_schedule
        for task in (node.task for node in nodes_of(request)):
            if task.unlimited_retries or task.exponential_backoff.jitter or task.task_def_id.name in off_schedule:
                self._paced.add(task.task_def_id.name)
                task.exponential_backoff.base_interval_ms = task.exponential_backoff.max_delay_ms = _PACED_BACKOFF_MS
                task.timeout_seconds = _NO_TIMEOUT_S
                task.ClearField("timeout_from")
        # Notifications follow claims, which are not replayed, and have no effect on the run.
        for form in (node.user_task for node in nodes_of(request)):
            for action in [each for each in form.actions if each.is_notification]:
                form.actions.remove(action)
            self._given_assignments |= {it.task.task.task_def_id.name for it in form.actions if it.takes_assignment}
        guests.provide_public_url(self.engine, request)
        return request

    def _prepare_sends(self, workflow: WorkflowFunction[..., Any], recording: Recording) -> None:
        """Gives each event that the workflow sends the longest queue, because no recipient takes it here."""
        nodes = (node for each in with_children(workflow) for node in nodes_of(each.compiled.request))
        sent = {node.send_event.external_event_def_id.name for node in nodes} - {""}
        _require_no_own_events(recording, sent)
        for name in sorted(sent):
            found = self.engine.get("GetExternalEventDef", ExternalEventDefId(name=name), ExternalEventDef)
            request = PutExternalEventDefRequest(name=name, hides_content=found.hides_content)
            if found.HasField("type_information"):
                request.content_type.CopyFrom(found.type_information)
            request.correlated_event_config.queue_limit = limits.EVENTS_QUEUED_MAX
            self.engine.call("PutExternalEventDef", request)

    def _wait_until(self, ms: int) -> None:
        start_ms = self.engine.get("GetWfRun", self._root, WfRun).start_time.ToMilliseconds()
        self.skip(timedelta(milliseconds=max(0, start_ms + ms - self.engine.now_ms)))

    def _hold(self, scheduled: ScheduledTask) -> None:
        """Holds the attempt until the time of its recorded report."""
        # An earlier attempt that is still held has timed out.
        self._scheduled = [*(each for each in self._scheduled if each.task_run_id != scheduled.task_run_id), scheduled]

    def _repeat(self, stimulus: Stimulus) -> bool:
        """Applies a stimulus. Returns False if the run is not ready for it."""
        match stimulus.what:
            case Ending(is_abort, reason):
                (self.abort if is_abort else self.terminate)(wf_run_id_text(self._root), reason)
                is_done = True
            case (TaskRun() as task, TaskAttempt() as attempt):
                is_done = self._end(task, attempt)
            case ExternalEvent() as event:
                is_done = self._send(event, stimulus.run)
            case UserTaskRun() as form:
                is_done = self._complete_form(form, stimulus.run)
            case other:
                raise AssertionError(f"{other!r} does not happen")
        if is_done:
            self._pending.remove(stimulus)
            self._work()
        return is_done

    def _end(self, task: TaskRun, attempt: TaskAttempt) -> bool:
        name, before = task.task_def_id.name, [each.value for each in task.input_variables]
        due = [each for each in self._scheduled if each.task_def_id.name == name]
        if not due:
            return False
        found = next((each for each in due if _is_same_call(each, task)), due[0])
        if not _is_same_call(found, task) and name not in self._given_assignments:
            self.differences.append(
                f"{self._place(found)}{name} gets ({_shown(_values(found))}), not ({_shown(before)})"
            )
        self._scheduled.remove(found)
        report = ReportTaskRun(
            task_run_id=found.task_run_id, attempt_number=found.attempt_number, status=attempt.status
        )
        result = attempt.WhichOneof("result")
        if result is not None:
            getattr(report, result).CopyFrom(getattr(attempt, result))
        # The cluster hides every outcome of a masked task, except that it has returned None.
        if task.masked and result is not None and (result != "output" or attempt.masked_value):
            self._masked.add(name)
            if result == "output" and self._worker.tasks[name].returns is not str:
                report.output.Clear()  # NULL fits every type, and the asterisks do not.
        self.engine.call("ReportTask", report)
        if name in self._paced and attempt.status in (TASK_FAILED, TASK_TIMEOUT):
            self.engine.wait(_PACED_BACKOFF_MS / 1000)
        return True

    def _send(self, event: ExternalEvent, to: RunPath) -> bool:
        name = event.id.external_event_def_id
        run = self._run_of(to)
        try:
            if run is not None:
                sent = PutExternalEventRequest(wf_run_id=run, external_event_def_id=name, content=event.content)
                if self.engine.get("GetExternalEventDef", name, ExternalEventDef).hides_content:
                    self._masked.add(name.name)
                    sent.content.CopyFrom(_with_stand_ins(event.content))
                self.engine.call("PutExternalEvent", sent)
                self._work()
            listed = ListExternalEventsRequest(wf_run_id=run or self._root)
            received = self.engine.get("ListExternalEvents", listed, ExternalEventList).results
        except Refused:
            received = list[ExternalEvent]()
        if event.claimed and not any(each.claimed and each.id.external_event_def_id == name for each in received):
            self.differences.append(f"{name.name} was received, but the workflow no longer waits for it")
        return True

    def _run_of(self, path: RunPath) -> WfRunId | None:
        """Returns the replayed run at this path, or None if it does not exist."""
        run: WfRunId = self._root
        for number in path:
            request = SearchWfRunRequest(parent_wf_run_id=run)
            ids = self.engine.get("SearchWfRun", request, WfRunIdList).results
            children = sorted((self.engine.get("GetWfRun", id, WfRun) for id in ids), key=_start_order)
            if number >= len(children):
                return None
            run = children[number].id
        return run

    def _complete_form(self, form: UserTaskRun, path: RunPath) -> bool:
        """Completes the open form with this name that best matches the recorded one's run, notes and thread."""

        def likeness(other: UserTaskRun) -> tuple[bool, ...]:
            is_in_thread = other.node_run_id.thread_run_number == form.node_run_id.thread_run_number
            return other.id.wf_run_id == run, other.notes == form.notes, is_in_thread

        name, run = form.user_task_def_id.name, self._run_of(path)
        try:
            found = self.engine.get(
                "SearchUserTaskRun", SearchUserTaskRunRequest(user_task_def_name=name), UserTaskRunIdList
            ).results
            forms = (self.engine.get("GetUserTaskRun", id, UserTaskRun) for id in found)
            asked = [each for each in forms if each.status in OPEN]
            if not asked:
                return False
            best = max(asked, key=likeness)
            request = CompleteUserTaskRunRequest(user_task_run_id=best.id, results=self._answer(form, best))
            request.user_id = form.user_id
            if best.guest and form.guest:
                answer = GuestRequest(grant=guests.current_grant(self.engine, best), results=request.results)
                with guests.as_guest(self.engine):
                    self.engine.call("AnswerGuestForm", answer)
                return True
            if best.guest:  # A person has taken it from the guest.
                taken = AssignUserTaskRunRequest(user_task_run_id=best.id, user_id=form.user_id or "somebody")
                taken.override_claim = True
                self.engine.call("AssignUserTaskRun", taken)
            caller = next((each.caller for each in form.events if each.HasField("completed")), "")
            with self.called_by(caller or self.engine.principal):
                self.engine.call("CompleteUserTaskRun", request)
        except Refused as refused:
            self.differences.append(f"{name} cannot be filled in as it was: {refused.message}")
        return True

    def _answer(self, recorded: UserTaskRun, asked: UserTaskRun) -> dict[str, VariableValue]:
        """A masked text gets a stand-in. Any other masked field is left out, and so has its default."""
        answer = dict(recorded.results)
        for name in masks_among(recorded, answer):
            self._masked.add(recorded.user_task_def_id.name)
            fields = self.engine.get("GetUserTaskDef", asked.user_task_def_id, UserTaskDef).fields
            if any(each.name == name and each.type == STR for each in fields):
                answer[name] = _with_stand_ins(answer[name])
            else:
                del answer[name]
        return answer

    def _compare(self, recording: Recording) -> None:
        """Records the stimuli that were never applied, the new task calls, and a different outcome."""
        for _, _, what, _ in self._pending:
            if isinstance(what, UserTaskRun):
                self.differences.append(f"the form {what.user_task_def_id.name} is no longer requested")
            else:
                given = _shown([each.value for each in what[0].input_variables])
                self.differences.append(f"{what[0].task_def_id.name}({given}) is not called any more")
        for left in self._scheduled:
            name = left.task_def_id.name
            self.differences.append(f"{self._place(left)}{name}({_shown(_values(left))}) is called, and was not")
        if self._scheduled:
            return  # The results of the new calls are unknown, so the outcomes cannot be compared.
        now, before = self.engine.get("GetWfRun", self._root, WfRun), recording.run
        if now.status != before.status:
            step = NodeRunId(wf_run_id=now.id, position=now.thread_runs[0].current_node_position)
            label = step_label(self.engine.get("GetNodeRun", step, NodeRun).node_name)
            where = f", at {label}" if now.status == RUNNING else ""
            is_now, was = LHStatus.Name(now.status), LHStatus.Name(before.status)
            self.differences.append(f"it is {is_now}{where}, and was {was}")
        elif before.HasField("failure") and now.failure.failure_name != before.failure.failure_name:
            self.differences.append(f"it fails with {now.failure.failure_name}, not {before.failure.failure_name}")
        elif now.thread_runs[0].output != before.thread_runs[0].output:
            outputs = [_shown([each.thread_runs[0].output]) for each in (now, before)]
            self.differences.append(f"it returns {outputs[0]}, not {outputs[1]}")

    def _place(self, scheduled: ScheduledTask) -> str:
        """Returns the source line of the task's call, as in a traceback."""
        id = scheduled.source.task_node.node_run_id
        step = self.engine.get("GetNodeRun", id, NodeRun)
        place = self._places.get((step.wf_spec_id.name, step.node_name))
        return f"{place}: " if place else ""


def _start_order(child: WfRun) -> tuple[int, int, int]:
    """A search lists the children of one millisecond by their ids, which differ in a replay."""
    step = child.parent_trigger.triggering_node_run
    return child.start_time.ToMilliseconds(), step.thread_run_number, step.position


def _family(of: Recording) -> list[Recording]:
    return [of, *(each for child in of.children for each in _family(child))]


def _require_no_own_events(recording: Recording, sent: Container[str]) -> None:
    """Such an event would arrive twice: from its sender, and from the recording."""
    runs = _family(recording)
    steps = [step for each in runs for step in each.steps]
    ids = {wf_run_id_text(each.run.id) for each in runs}
    waits = [each.external_event for each in steps if each.external_event.HasField("external_event_id")]
    keys = {each.correlation_key for each in waits if each.external_event_def_id.name in sent} - {""}
    if any(each.send_event.wf_run_id in ids or each.send_event.correlation_key in keys for each in steps):
        raise ValueError(
            f"the run {wf_run_id_text(recording.run.id)} cannot be replayed, because it and its children have sent "
            "events to each other. Check live runs with `konik deploy --migrate --dry-run`"
        )


def _taken_again(of: Recording) -> Iterator[str]:
    """Yields the guids of the events that a batch had returned. The replayed batch returns them by itself."""
    steps = {(each.id.thread_run_number, each.id.position): each for each in of.steps}
    returned = Counter[tuple[str, str]]()
    for (thread, position), step in sorted(steps.items(), key=lambda each: (each[1].end_time.ToNanoseconds(), each[0])):
        wait = step.external_event
        queue = wait.external_event_def_id.name, wait.correlation_key
        if wait.returned_batch:  # All waits of a batch but its first are at one graph node.
            first = next(each for each in range(position, -1, -1) if steps[thread, each].node_name != step.node_name)
            returned[queue] += position - first
        elif wait.HasField("external_event_id") and returned[queue]:
            returned[queue] -= 1
            yield wait.external_event_id.guid


def _off_schedule(of: Recording) -> Iterator[str]:
    """Yields the tasks with an attempt that has lost its worker, or has ended after its timeout."""
    for task in (task for run in _family(of) for task in run.tasks):
        for each in task.attempts:
            took_ms = each.end_time.ToMilliseconds() - each.start_time.ToMilliseconds()
            if each.is_lost or (each.HasField("start_time") and took_ms > 1000 * task.timeout_seconds):
                yield task.task_def_id.name


def _stimuli(of: Recording, paced: Container[str] = (), path: RunPath = ()) -> Iterator[Stimulus]:
    arrived = {(step.id.thread_run_number, step.id.position): step.arrival_time for step in of.steps}
    sent = (each.task_executed for form in of.forms for each in form.events)
    notifications = {each.task_run.task_guid for each in sent if each.is_notification}
    for task in (each for each in of.tasks if each.id.task_guid not in notifications):
        node = task.source.task_node.node_run_id
        last = arrived.get((node.thread_run_number, node.position + 1))
        attempts = task.attempts[bool(dropped_attempts(task)) :]
        nexts = [*(each.schedule_time for each in attempts[1:]), last]
        for attempt, following in zip(attempts, nexts, strict=True):
            # An unstarted attempt has the status TIMEOUT too, and only its error tells it from a real timeout.
            has_timed_out = attempt.status == TASK_TIMEOUT and not attempt.HasField("error")
            if attempt.status in REPORTED or (has_timed_out and task.task_def_id.name in paced):
                yield Stimulus(_end_ms(attempt, following), path, (task, attempt), rank=2 * task.cancelled)
    repeated = set(_taken_again(of))
    for event in of.events:
        if not event.dropped_reason.startswith((TOO_EARLY, EXPIRED)) and event.id.guid not in repeated:
            yield Stimulus(event.created_at.ToMilliseconds(), path, event)
    for form in of.forms:
        for each in form.events:
            if each.HasField("completed"):
                yield Stimulus(each.time.ToMilliseconds(), path, form)
    for number, child in enumerate(sorted(of.children, key=lambda each: _start_order(each.run))):
        yield from _stimuli(child, paced, (*path, number))


def _endings(of: Recording) -> Iterator[Stimulus]:
    """A run does not record when it was aborted. That was no later than the first reaction to it."""
    if of.run.thread_runs[0].aborted:
        aborted = [step for step in of.steps if "Aborted" in _last_failure(step).classes]
        own = next((step for step in aborted if step.id.thread_run_number == 0), None)
        since_ms = 0 if own is None else own.arrival_time.ToMilliseconds()
        reports = [each.at_ms for each in _stimuli(of) if each.rank and each.at_ms >= since_ms]
        ends = [each.end_time.ToMilliseconds() for each in (own, of.run) if each and each.HasField("end_time")]
        if reports or ends:
            reason = (of.run.failure if own is None else _last_failure(own)).text
            yield Stimulus(min(reports + ends), (), Ending(True, reason), rank=1)
    if of.run.failure.failure_name == "terminated":
        yield Stimulus(of.run.end_time.ToMilliseconds(), (), Ending(False, of.run.failure.text), rank=3)


def _last_failure(step: NodeRun) -> Failure:
    return step.failures[-1] if step.failures else step.cancellation


def _end_ms(attempt: TaskAttempt, following: Timestamp | None) -> int:
    """Estimates when an attempt ended in cluster time. Its recorded end time is from the worker's clock."""
    if following is not None and attempt.end_time.ToNanoseconds() > following.ToNanoseconds():
        return following.ToMilliseconds()
    return max(attempt.start_time.ToMilliseconds(), attempt.end_time.ToMilliseconds())


def _inputs(
    workflow: WorkflowFunction[..., Any], recording: Recording, given: dict[str, Any]
) -> dict[str, VariableValue]:
    found = {name: with_classes(value) for name, value in given.items()}
    names = {each.var_def.name for each in workflow.compile().thread_specs["entrypoint"].variable_defs if each.required}
    for variable in recording.variables:
        name = variable.id.name
        if name in names and name not in found:
            if name in recording.changed:
                raise ValueError(
                    f"{name} may have changed during the run; pass its original value: replay(…, {name}=…)"
                )
            found[name] = _with_stand_ins(variable.value) if variable.masked else variable.value
    return found


def _with_stand_ins(masked: VariableValue) -> VariableValue:
    """The cluster refuses a mask in place of a secret. A text of the same length keeps the encoding valid."""
    return VariableValue.FromString(masked.SerializeToString().replace(MASK.str.encode(), b"?" * len(MASK.str)))


def _values(scheduled: ScheduledTask) -> list[VariableValue]:
    return [each.value for each in scheduled.variables]


def _is_same_call(scheduled: ScheduledTask, task: TaskRun) -> bool:
    """A masked input matches any value, and so does a default that only the worker has."""
    pairs = zip(scheduled.variables, task.input_variables, strict=False)
    return len(scheduled.variables) == len(task.input_variables) and all(
        was.masked or now.is_default or now.value == was.value for now, was in pairs
    )


def _shown(values: list[VariableValue]) -> str:
    return ", ".join(repr(from_value(each)) for each in values)
