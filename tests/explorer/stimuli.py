"""What the world can do to a run. Each stimulus makes public calls, and records what the cluster has acknowledged."""

import asyncio
import copy
from contextlib import suppress
from dataclasses import astuple, dataclass
from functools import cache
from threading import get_ident
from unittest.mock import patch

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_OUTPUT_SERDE_ERROR, TASK_SUCCESS, LHErrorType
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId, UserTaskRunId, WfRunId
from konik.api.pb.incidents_pb2 import Incident, ResolveIncidentRequest, Step
from konik.api.pb.limits_pb2 import OverrideLimitRequest
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.run_requests_pb2 import (
    IF_EXISTS_FAIL,
    IF_EXISTS_REPLACE,
    DeleteWfRunRequest,
    ResumeWfRunRequest,
    RunWfRequest,
    StopWfRunRequest,
)
from konik.api.pb.runs_pb2 import AbortWfRunRequest, PutRequestRequest, TerminateWfRunRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import LHTaskError
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, CompleteUserTaskRunRequest, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import RetryAfter, task_context
from konik.sdk.client import completion
from konik.sdk.language import attempts, reports
from konik.testing.engine import Refused
from konik.testing.worker import _Checkpoints
from tests.explorer import library
from tests.explorer.constructs import Block, LimitedTask, OnRequest, Wait
from tests.explorer.exchanges import Yield
from tests.explorer.ledger import OK, Ledger, Sent
from tests.explorer.variants import Emit

SENDS_MAX = 3
ABORTS_MAX = 2
GENERATIONS_MAX = 2
DELAY_MS = 90_000
RESCUE_MS = 200
"""Enough for the bulk job of a rescue."""

KINDS = []


@dataclass(frozen=True)
class Stimulus:
    """Its `repr` is the Python expression that builds it."""

    is_basic = True
    """False if the largest exhaustive search leaves it out, because it doubles the histories of every workflow."""
    weight = 1.0
    """How likely it is in a random history. One that ends the run is rare, so that runs get far."""

    def __init_subclass__(cls, is_abstract=False):
        if not is_abstract:
            KINDS.append(cls)

    @classmethod
    def choices(cls, ledger):
        """The stimuli of this class that can come next."""
        return [cls()] if cls.is_possible(ledger) else []

    @staticmethod
    def is_possible(ledger):
        return ledger.is_live

    def apply(self, ledger, cluster):
        """Acts on the cluster, and returns the new ledger."""
        raise NotImplementedError

    def subject(self, ledger):
        """The call that it answers, or None."""
        return None

    def __repr__(self):
        return f"{type(self).__name__}({', '.join(map(repr, astuple(self)))})"


stimulus = dataclass(frozen=True, repr=False)


def choices(ledger):
    return [each for kind in KINDS for each in kind.choices(ledger)]


def settling(ledger):
    """The next stimulus of a history's epilogue, which ends all holds and lets all attempts succeed, or None."""
    for each in (Delay(), Start(), Reconnect(), Open(), Resume(), StartWorker(), Send("reply"), Succeed(0)):
        if each in each.choices(ledger):
            return each
    return None


def _id(cluster):
    return WfRunId(id=cluster.run_id)


# Starting


class Start(Stimulus):
    if_exists = IF_EXISTS_FAIL
    weight = 4.0

    @staticmethod
    def is_possible(ledger):
        return not ledger.generation and not ledger.needs_delay

    def apply(self, ledger, cluster):
        due_ms = ledger.delayed_until_ms
        kept = ("has_worker", "partitions", "is_connected", "is_closed", "sent", "attempts", "parts")
        kept += ("receipts", "dropped", "sends")
        children = (*ledger.runs[1:], *ledger.repairs.abandoned_children)
        ledger = Ledger(
            ledger.program,
            ledger.now_ms,
            generation=ledger.generation + 1,
            orphans=(*ledger.orphans, *(each.id for each in children if each.outcome is None)),
            failed_orphans=(*ledger.failed_orphans, *(each.id for each in children if each.outcome not in (None, OK))),
            **{name: getattr(ledger, name) for name in kept},
        )
        if not due_ms:
            _run_wf(ledger, cluster, if_exists=self.if_exists)
        elif due_ms > cluster.now_ms:
            cluster.advance(due_ms)
        else:
            cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=_id(cluster)), Empty)
        return ledger


def _run_wf(ledger, cluster, **options):
    variables = {"scope": VariableValue(str=ledger.scope), "key": VariableValue(str=cluster.key)}
    request = RunWfRequest(wf_spec_name=ledger.program.name, id=cluster.run_id, variables=variables, **options)
    return cluster.call("RunWf", request, WfRun)


class Delay(Stimulus):
    """Creates the first run of a cluster of `delays.py`."""

    weight = 4.0

    @staticmethod
    def is_possible(ledger):
        return ledger.needs_delay

    def apply(self, ledger, cluster):
        run = _run_wf(ledger._replace(generation=1), cluster, delay_ms=DELAY_MS)
        return ledger._replace(needs_delay=False, delayed_until_ms=run.delayed_until.ToMilliseconds())


class Replace(Start):
    if_exists = IF_EXISTS_REPLACE
    is_basic = False
    weight = 0.1

    @staticmethod
    def is_possible(ledger):
        return 0 < ledger.generation < GENERATIONS_MAX

    def apply(self, ledger, cluster):
        ledger = super().apply(ledger, cluster)
        return ledger._replace(
            orphans=_existing(ledger.orphans, cluster), failed_orphans=_existing(ledger.failed_orphans, cluster)
        )


class DeleteAndStart(Replace):
    if_exists = IF_EXISTS_FAIL

    def apply(self, ledger, cluster):
        cluster.call("DeleteWfRun", DeleteWfRunRequest(id=_id(cluster)), Empty)
        return super().apply(ledger, cluster)


def _existing(ids, cluster):
    """Awaited children are deleted with their parent."""
    found = []
    for id in ids:
        with suppress(Refused):
            cluster.get("GetWfRun", WfRunId.FromString(id), WfRun)
            found.append(id)
    return tuple(found)


# Events, forms and time


def _count(ledger, name):
    return sum(each.name == name for each in ledger.sent)


def _with_sent(ledger, sent):
    """Only the order among events of one name is kept, so that more histories have equal ledgers."""
    return ledger._replace(sent=tuple(sorted((*ledger.sent, sent), key=lambda each: each.name)))


@stimulus
class Send(Stimulus):
    """Publishes an event to the key, or sends `own` to the run, also before the start."""

    event: str

    @classmethod
    def choices(cls, ledger):
        if ledger.outcome is not None:
            return []
        names = {site.construct.event for site in ledger.program.find(Wait)} - {"reply"}
        found = [cls(name) for name in sorted(names) if _count(ledger, name) < SENDS_MAX]
        is_pending = _count(ledger, "reply") > sum(each.value.startswith("reply") for each in ledger.receipts)
        return [*found, cls("reply")] if ledger.waiting_for("reply") and not is_pending else found

    def apply(self, ledger, cluster):
        content = f"{self.event}{_count(ledger, self.event) + 1}"
        try:
            _publish(cluster, self.event, content)
        except Refused:
            return ledger
        finished = {each.scope for each in ledger.handlers if each.outcome is not None}
        after = frozenset(each.content for each in ledger.sent if each.scope == ledger.scope) - finished
        if sum(not e.site.construct.pauses for e in ledger.open_handlers) >= cluster.limits["INTERRUPT_HANDLERS_MAX"]:
            after = frozenset()  # A queued interrupt holds nothing, because these handlers may wait for the body.
        scope = f"run{ledger.generation or 1}" if self.event == "own" else None
        waiters = len(ledger.waiting_for(self.event)) + len(ledger.orphans)  # The child of a deleted run may wait too.
        sleeps = (each for each in ledger.steps if each.kind == "sleep" and each.outcome is None)
        follows = frozenset(e.site for e in sleeps if e.site and e.site.is_a(Yield) and e.started_ms < ledger.now_ms)
        sent = Sent(self.event, content, waiters, after, scope, follows)
        if self.event == "fresh":
            sent = sent._replace(generation=ledger.generation + bool(ledger.delayed_until_ms), time_ms=ledger.now_ms)
        return _with_sent(ledger, sent)


def _publish(cluster, name, content):
    fields = {"external_event_def_id": {"name": name}, "content": VariableValue(str=content), "guid": content}
    if name == "own":
        cluster.call("PutExternalEvent", PutExternalEventRequest(wf_run_id=_id(cluster), **fields), ExternalEvent)
    else:
        cluster.call("PutCorrelatedEvent", PutCorrelatedEventRequest(key=cluster.key, **fields), CorrelatedEvent)


class Repeat(Stimulus):
    """Sends all events of the key again with their ids, as a webhook would. The laws find any that arrives twice."""

    is_basic = False
    weight = 0.3

    @staticmethod
    def is_possible(ledger):
        return ledger.is_live and ledger.generation == 1 and any(each.scope is None for each in ledger.sent)

    def apply(self, ledger, cluster):
        for each in ledger.sent:
            if each.scope is None:
                _publish(cluster, each.name, each.content)
        return ledger


@stimulus
class Interrupt(Stimulus):
    """Sends the interrupt or the request of a handler, also before the run's start and after its end."""

    action: str

    @classmethod
    def choices(cls, ledger):
        return [cls(action) for action in ledger.program.handlers if _count(ledger, action) < SENDS_MAX]

    def apply(self, ledger, cluster):
        site, content = ledger.program.handlers[self.action], f"{self.action}{_count(ledger, self.action) + 1}"
        method, kind = (
            ("PutRequest", PutRequestRequest) if site.is_a(OnRequest) else ("PutExternalEvent", PutExternalEventRequest)
        )
        request = kind(
            wf_run_id=_id(cluster),
            external_event_def_id=ExternalEventDefId(name=site.construct.event),
            guid=content,
            content=VariableValue(str=content),
        )
        try:
            cluster.call(method, request, ExternalEvent)
        except Refused:
            return ledger
        return _with_sent(ledger, Sent(self.action, content, scope=f"run{ledger.generation or 1}"))


@stimulus
class Answer(Stimulus):
    """Completes one of the forms that the run waits for."""

    index: int

    @staticmethod
    def _forms(ledger):
        return [each for each in ledger.open_steps if each.kind == "user_task" and each.call not in ledger.answered]

    @classmethod
    def choices(cls, ledger):
        return [cls(index) for index in range(len(cls._forms(ledger)))]

    def subject(self, ledger):
        return self._forms(ledger)[self.index].call

    def apply(self, ledger, cluster):
        step = self._forms(ledger)[self.index]
        if not _answer(step, ledger, cluster):
            return ledger  # A timeout or a rival has come first while the run was held.
        return ledger._replace(answered=ledger.answered | {step.call})


class AnswerAgain(Stimulus):
    """Repeats the answer to each form that has one, as a double click does."""

    is_basic = False

    @staticmethod
    def is_possible(ledger):
        return ledger.is_live and bool(ledger.answered)

    def apply(self, ledger, cluster):
        for step in ledger.steps:
            if step.kind == "user_task" and step.call in ledger.answered and step.outcome in (None, OK):
                _answer(step, ledger, cluster)
        return ledger


def _answer(step, ledger, cluster):
    """Names the form as the clients do, and returns whether the answer was accepted."""
    form = cluster.get("GetUserTaskRun", UserTaskRunId.FromString(step.work), UserTaskRun)
    request = CompleteUserTaskRunRequest(user_task_run_id=form.id, scheduled_time=form.scheduled_time)
    request.user_id = request.results["text"].str = step.call
    try:
        if form.guest:
            cluster.call_as_guest("AnswerGuestForm", form, results=request.results)
        else:
            cluster.call("CompleteUserTaskRun", request, Empty)
    except Refused as refusal:
        is_second_seat = step.call in ledger.answered and form.status != DONE and "another form" in str(refusal)
        is_overtaken = "first()" in str(refusal) and _has_thread_in_line(ledger, cluster)
        assert form.status == CANCELLED or is_second_seat or is_overtaken
        return False
    return True


def _has_thread_in_line(ledger, cluster):
    requests = (ListNodeRunsRequest(wf_run_id=WfRunId.FromString(run.id)) for run in ledger.runs)
    return any(node.turn for each in requests for node in cluster.get("ListNodeRuns", each, NodeRunList).results)


class Time(Stimulus):
    """Advances the clock to the next timer. All other stimuli take no time, so only the log has their order."""

    @staticmethod
    def is_possible(ledger):
        return ledger.next_timer_ms() is not None

    def apply(self, ledger, cluster):
        cluster.advance(ledger.next_timer_ms())
        return ledger


class Tick(Stimulus):
    """Lets a millisecond pass between a `fresh` event and the start. Only the time orders them in two partitions."""

    weight = 8.0

    @staticmethod
    def is_possible(ledger):
        return ledger.partitions > 1 and not ledger.generation and any(e.time_ms == ledger.now_ms for e in ledger.sent)

    def apply(self, ledger, cluster):
        cluster.advance(ledger.now_ms + 1)
        return ledger


# The worker


@stimulus
class Report(Stimulus, is_abstract=True):
    """Ends one of the worker's attempts, even if its task was cancelled or its run is gone."""

    index: int
    succeeds = True
    backs_off = False

    @classmethod
    def choices(cls, ledger):
        return [cls(index) for index in range(len(ledger.open_attempts))]

    def subject(self, ledger):
        return ledger.open_attempts[self.index].call

    def apply(self, ledger, cluster):
        attempt, parts = ledger.open_attempts[self.index], []
        scheduled = ScheduledTask.FromString(attempt.scheduled)
        if attempt.task == library.retried.name:
            report = _with_checkpoints(scheduled, cluster, self.succeeds, parts)
        elif attempt.task == library.deferred.name:
            report = deferring_report(attempt)
        else:
            report = _plain_report(scheduled, attempt.call, self.succeeds)
        if cluster.loses_results and attempt.task == library.work.name and not self.succeeds:
            report.status = TASK_OUTPUT_SERDE_ERROR
            report.error.CopyFrom(LHTaskError(message=attempt.call, is_result_lost=True))
        if self.backs_off:
            report.retry_after.CopyFrom(reports.raised(RetryAfter(library.BACKOFF_S, close=library.slot)).retry_after)
        with suppress(Refused):  # A worker logs that, and continues.
            cluster.call("ReportTask", report, Empty)
        has_succeeded = report.status == TASK_SUCCESS
        if attempt.task == library.deferred.name:
            has_succeeded = _call_back(attempt, self.succeeds, cluster) and self.succeeds
        ended = attempt._replace(has_succeeded=has_succeeded, ended_ms=cluster.now_ms, backs_off=self.backs_off)
        return ledger._replace(
            attempts=tuple(ended if each is attempt else each for each in ledger.attempts),
            parts=tuple(sorted((*ledger.parts, *parts))),
        )


class Succeed(Report):
    pass


class Fail(Report):
    succeeds = False
    weight = 0.6


class BackOff(Fail):
    """A task with a limit raises RetryAfter."""

    backs_off = True

    @classmethod
    def choices(cls, ledger):
        return [cls(index) for index, each in enumerate(ledger.open_attempts) if each.task == library.limited.name]


class TimeOut(Stimulus):
    """Advances the clock until the worker's oldest attempts time out. Every other timer is due earlier."""

    is_basic = False
    weight = 0.3

    @staticmethod
    def is_possible(ledger):
        return bool(ledger.open_attempts) and ledger.next_timer_ms() is None

    def apply(self, ledger, cluster):
        started_ms = min(each.started_ms for each in ledger.open_attempts)
        # The ledger sees an attempt after settling, which can take milliseconds. It cannot tell such starts apart.
        over = [each for each in ledger.open_attempts if each.started_ms < started_ms + 500]
        cluster.advance(max(each.started_ms for each in over) + int(library.NEVER.total_seconds() * 1000))
        ended = {"has_succeeded": False, "ended_ms": cluster.now_ms, "is_late": True}
        return ledger._replace(
            attempts=tuple(each._replace(**ended) if each in over else each for each in ledger.attempts)
        )


class ReportLate(Stimulus):
    """Reports a wrong result for each attempt that has timed out."""

    is_basic = False

    @staticmethod
    def is_possible(ledger):
        return any(each.is_late for each in ledger.attempts)

    def apply(self, ledger, cluster):
        for each in ledger.attempts:
            if each.is_late:
                cluster.call("ReportTask", _plain_report(ScheduledTask.FromString(each.scheduled), "late", True), Empty)
        return ledger._replace(attempts=tuple(each._replace(is_late=False) for each in ledger.attempts))


class CallBackAgain(Stimulus):
    """Repeats every callback. That of an attempt which has timed out comes late, and is a failure."""

    is_basic = False
    weight = 2.0

    @staticmethod
    def _attempts(ledger):
        return [e for e in ledger.attempts if e.task == library.deferred.name and e.has_succeeded is not None]

    @classmethod
    def is_possible(cls, ledger):
        return bool(cls._attempts(ledger))

    def apply(self, ledger, cluster):
        for each in self._attempts(ledger):
            _call_back(each, each.has_succeeded, cluster)
        return ledger


def deferring_report(attempt, sink=None):
    """Runs an attempt of `library.deferred` with the SDK's own code."""
    scheduled = ScheduledTask.FromString(attempt.scheduled)
    report = _loop(get_ident()).run_until_complete(attempts.run(library.deferred, scheduled, sink=sink))
    report.ClearField("time")
    return report


def _call_back(attempt, succeeds, cluster):
    """Returns whether the cluster has accepted the result."""
    token = deferring_report(attempt).log_output.str
    result = checkpointed_result(attempt.call) if succeeds else ConnectionError(attempt.call)
    try:
        cluster.call("CompleteTask", completion.request(token, result, library.deferred), Empty)
    except Refused:
        return False
    return True


def _plain_report(scheduled, call, succeeds):
    report = ReportTaskRun(task_run_id=scheduled.task_run_id, attempt_number=scheduled.attempt_number)
    if succeeds:
        report.status, report.output.str = TASK_SUCCESS, call
    else:
        report.status, report.error.type, report.error.text = TASK_FAILED, LHErrorType.TASK_FAILURE, call
        report.error.classes.extend(("ConnectionError", "OSError", "Exception", "BaseException"))
    return report


def checkpointed_result(call):
    """What `library.retried` returns if each of its parts has its own result."""
    return f"{call}:slow,{call}:quick"


def _with_checkpoints(scheduled, cluster, succeeds, parts):
    """Runs an attempt with the SDK's own code, because that decides which checkpoint is which."""

    async def part(name: str, turns: int) -> str:
        for _ in range(turns):
            await asyncio.sleep(0)
        parts.append(name)
        return name

    async def function(call):
        task_context().heartbeat()
        save = task_context().checkpoint
        both = save(part, f"{call}:slow", 2), save(part, f"{call}:quick", 0)
        results = await asyncio.gather(*both, return_exceptions=True)
        if not succeeds or any(isinstance(each, Exception) for each in results):
            raise ConnectionError(call)
        return ",".join(results)

    task = copy.copy(library.retried)
    task.function, task.is_async = function, True
    with patch.object(attempts.log, "disabled", True):
        report = _loop(get_ident()).run_until_complete(attempts.run(task, scheduled, _Checkpoints(cluster)))
    report.ClearField("time")
    report.ClearField("log_output")
    return report


@cache
def _loop(thread):
    return asyncio.new_event_loop()


class StopWorker(Stimulus):
    """The run starts without a worker, so its tasks wait in their queues."""

    is_basic = False

    @staticmethod
    def is_possible(ledger):
        return not ledger.generation and ledger.has_worker and bool(ledger.program.tasks)

    def apply(self, ledger, cluster):
        cluster.stop_worker()
        return ledger._replace(has_worker=False)


class StartWorker(Stimulus):
    @staticmethod
    def is_possible(ledger):
        return ledger.generation > 0 and not ledger.has_worker

    def apply(self, ledger, cluster):
        cluster.start_worker()
        return ledger._replace(has_worker=True)


# The network between partitions


class Disconnect(Stimulus):
    @staticmethod
    def is_possible(ledger):
        has_messages = ledger.program.find(Wait | Block | LimitedTask | Emit)
        return ledger.partitions > 1 and ledger.is_connected and ledger.outcome is None and has_messages

    def apply(self, ledger, cluster):
        cluster.connect(False)
        return ledger._replace(is_connected=False)


class Reconnect(Stimulus):
    @staticmethod
    def is_possible(ledger):
        return not ledger.is_connected

    def apply(self, ledger, cluster):
        cluster.connect(True)
        return ledger._replace(is_connected=True)


@stimulus
class Carry(Stimulus):
    """Delivers the messages of one partition, while the partitions stay disconnected."""

    sender: int

    @classmethod
    def choices(cls, ledger):
        return [] if ledger.is_connected else [cls(sender) for sender in range(ledger.partitions)]

    def apply(self, ledger, cluster):
        cluster.carry(self.sender)
        return ledger


# The operator


class Pause(Stimulus):
    @staticmethod
    def is_possible(ledger):
        return ledger.is_live and not ledger.is_paused

    def apply(self, ledger, cluster):
        cluster.call("StopWfRun", StopWfRunRequest(wf_run_id=_id(cluster)), Empty)
        return ledger._replace(is_paused=True)


class Resume(Stimulus):
    @staticmethod
    def is_possible(ledger):
        return ledger.is_paused

    def apply(self, ledger, cluster):
        cluster.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=_id(cluster)), Empty)
        return ledger._replace(is_paused=False)


class Close(Stimulus):
    """Sets the workflow's limits to 0. The run then waits for them as it would behind another run."""

    change = {"settings": {"concurrent": 0}}
    weight = 2.0

    @staticmethod
    def is_possible(ledger):
        return not ledger.is_closed and bool(ledger.program.limits)

    def apply(self, ledger, cluster):
        for name in ledger.program.limits:
            cluster.call("OverrideLimit", OverrideLimitRequest(name=name, key=cluster.key, **self.change), Empty)
        return ledger._replace(is_closed=not ledger.is_closed)


class Open(Close):
    change = {"reset": True}
    weight = 1.0

    @staticmethod
    def is_possible(ledger):
        return ledger.is_closed


class Abort(Stimulus):
    weight = 0.4

    @staticmethod
    def is_possible(ledger):
        return ledger.is_live and ledger.aborts < ABORTS_MAX

    def apply(self, ledger, cluster):
        cluster.call("AbortWfRun", AbortWfRunRequest(wf_run_id=_id(cluster)), Empty)
        threads = frozenset(each.thread for each in ledger.open_steps)
        return ledger._replace(is_paused=False, aborts=ledger.aborts + 1, aborted=threads)


class Terminate(Stimulus):
    is_basic = False
    weight = 0.1

    def apply(self, ledger, cluster):
        cluster.call("TerminateWfRun", TerminateWfRunRequest(wf_run_id=_id(cluster)), Empty)
        return ledger._replace(is_terminated=True)


class Rescue(Stimulus):
    """Rescues every incident of failed runs and compensations."""

    @staticmethod
    def is_possible(ledger):
        has_failed_run = any(each.outcome not in (None, OK) for each in ledger.runs)
        failed = [each.task for each in ledger.attempts if each.has_succeeded is False]
        has_failure = bool(failed) and (has_failed_run or library.compensate.name in failed)
        return has_failure and ledger.is_connected and not ledger.is_terminated

    def apply(self, ledger, cluster):
        for each in cluster.incidents():
            is_without_link = each.state == Incident.STUCK and each.step.kind == Step.FORM  # Its rescue is a new call.
            if each.state != Incident.RETRYING and not is_without_link:
                action = ResolveIncidentRequest.RESCUE
                request = ResolveIncidentRequest(wf_spec_name=each.wf_spec_name, id=each.id, action=action)
                with suppress(Refused):
                    cluster.call("ResolveIncident", request, BulkJob)
                    cluster.advance(cluster.now_ms + RESCUE_MS)
        return ledger if ledger.is_live else ledger._replace(aborted=frozenset())
