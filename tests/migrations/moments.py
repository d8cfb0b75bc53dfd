"""What a run has done up to a move, and with which options."""

from functools import cached_property

from konik.api.pb.enums_pb2 import TASK_RUNNING
from tests.migrations.cluster import arguments_of
from tests.migrations.records import Records


class Moment:
    """A run at a `MOVE`."""

    def __init__(self, cluster):
        self.snapshot, self.calls, self.answers = cluster.snapshot(), cluster.calls, cluster.answers
        self.restarts = cluster.engine.restarts

    @cached_property
    def records(self):
        return Records(self.snapshot[0])

    @cached_property
    def past(self):
        """What cannot be changed any more: attempts, shown forms, events, finished steps and repairs."""
        forms = [
            (each.user_task_def_id.name, each.user_id, each.user_group, each.notes)
            for _, each in self.records.ordered("PART_USER_TASK_RUN")
        ]
        events = [(each.id.workflow_event_def_id, each.content) for each in self.records["PART_WORKFLOW_EVENT"]]
        steps = [
            (at[:2], kind, each.status, each.arrival_time, each.end_time, subject_of(self.records, each))
            for at, each in self.records.steps.items()
            if each.HasField("end_time") and (kind := each.WhichOneof("node_type")) not in (None, "exit")
        ]
        repairs = [each for each, status in self.answers if each[1] in ("rescue", "rewind") and status == "OK"]
        sends = [each.send_event for each in self.records["PART_NODE_RUN"] if each.send_event.is_stored]
        return [each[:-1] for each in self.calls], forms, events, sends, steps, self.records.event_contents, repairs

    @property
    def holds(self):
        """The failures that are or were held, and the times at which holds have expired or met a deadline."""
        held = [
            (at[:2], each.hold, "DeadlineReached" in each.failures[-1].classes)
            for at, each in self.records.steps.items()
            if each.HasField("hold")
        ]
        return [(at, it.outcome, (is_due or it.outcome == it.EXPIRED) and it.until) for at, it, is_due in held]

    @property
    def grants(self):
        """What options have decided: the spent rates, the past and paused attempts, and the starts of branches."""
        rates = [(each.id, each.spent, each.spent_at_ms) for each in self.records["LIMIT_KEY"] if each.spent]
        rates += [(each.id, each.window) for each in self.records["LIMIT_KEY"] if each.HasField("window")]
        attempts = [it for _, each in self.records.ordered("PART_TASK_RUN") for it in each.attempts]
        threads = [each.thread_run for each in self.records["PART_INACTIVE_THREAD_RUN"]]
        members = [(each.parent_thread_id, each.group_index, each.start_time) for each in threads if each.group_index]
        over = [(each.schedule_time, each.status, each.end_time) for each in attempts if each.HasField("end_time")]
        # A call's last failure stands even if a pause or a handler has kept its thread from raising it.
        retries = [len(each.attempts) for _, each in self.records.ordered("PART_TASK_RUN")]
        return rates, over, retries, [each.schedule_time for each in attempts if each.paused], members


def subject_of(records, step):
    if (call := records.call_of(step)) is not None:
        return call.task_def_id, arguments_of(call.input_variables)
    event, child = step.external_event, step.run_child_wf
    inputs = [value for _, value in sorted(child.inputs.items())]
    return (
        event.external_event_def_id,
        event.correlation_key,
        child.wf_spec_id.name,
        inputs,
        step.send_event,
        step.acquire,
    )


def _attempt_options(call):
    return call.timeout_seconds, call.queue, list(call.permits)


def running_options(moment):
    return [
        _attempt_options(each) for _, each in moment.records.ordered("PART_TASK_RUN") if each.status == TASK_RUNNING
    ]


def terms_of(records, step):
    """Returns what decides when a step ends and how, apart from its arguments and its timers."""
    if (call := records.call_of(step)) is None:
        event, limit = step.external_event, step.start_multiple_threads.group.limit
        return (event.external_event_def_id, event.correlation_key, limit, list(step.acquire.limits))
    retries = (
        call.total_attempts - call.uncounted_attempts,
        call.exponential_backoff,
        list(call.non_retryable),
        list(call.retry_on),
    )
    return *_attempt_options(call), *retries
