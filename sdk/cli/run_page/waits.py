"""Says what an unfinished step waits for, until when, and which command ends the wait."""

import shlex

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.calls_pb2 import QueueSummary
from konik.api.pb.enums_pb2 import RUNNING, TASK_PENDING, TASK_SCHEDULED, TASK_SUCCESS, TASK_TIMEOUT
from konik.api.pb.limits_pb2 import LimitKeyDetails
from konik.api.pb.node_run_pb2 import WaitForThreadsRun
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import TRAITS
from konik.sdk.cli.run_page.page import MASK, Step
from konik.sdk.cli.values import duration, moment, shortened, upcoming
from konik.sdk.client.open_forms import FormId
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.sealed_errors import opened
from konik.sdk.resources.inspection import attempt_count, last_failed_attempt

AHEAD_MAX = 10_000
"""The cluster counts no further waiters."""


def explanation(step: Step, run: WfRun) -> list[str]:
    """The wait's sentence, followed by its details."""
    node_run, id = step.node_run, shlex.quote(wf_run_id_text(run.id))
    if step.permit is not None:
        running = _task(step, step.task, run) if step.task is not None and step.permit.block else []
        return running + _permit(step, step.permit) + _limit(step, run, is_expected=False)
    if step.task is not None and step.task.status == TASK_SUCCESS and run.computation:
        return [f"{step.label} has finished, and the code after it is computing."]
    if step.task is not None:
        return _task(step, step.task, run) + _limit(step, run, is_expected=False)
    match kind_of(node_run):
        case Kind.SLEEP:
            return [
                f"It sleeps until {upcoming(node_run.sleep.maturation_time)}.",
                *_limit(step, run, is_expected=False),
            ]
        case Kind.EXTERNAL_EVENT:
            what = _event(step, id)
        case Kind.USER_TASK:
            command = f"konik answer {id} FIELD=VALUE …" if step.form is None else _form_command(step.form)
            what = f"It waits for {_assignee(step.form)} to answer {step.label}: `{command}`"
        case Kind.WAIT_FOR_CONDITION:
            what = "It waits for a condition to become true."
        case Kind.SEND_EVENT:
            name = step.node.send_event.external_event_def_id.name
            return [f"It has sent the event {name}, and waits for the recipient's partition to store it."]
        case Kind.ACQUIRE:
            return [f"It waits for the {step.label}.", *_limit(step, run, is_expected=False)]
        case Kind.ENTRYPOINT if node_run.continuation.awaits_permits:
            return ["It waits for the limits of its blocks.", *_limit(step, run, is_expected=False)]
        case Kind.WAIT_FOR_CHILD_WF:
            child = shlex.quote(wf_run_id_text(node_run.wait_for_child_wf.child_wf_run_id))
            what = f"It waits for the child workflow {step.label}: `konik show {child}`"
        case Kind.START_MULTIPLE_THREADS | Kind.WAIT_FOR_THREADS:
            return [_branches(step), *_limit(step, run, is_expected=False)]
        case Kind.TASK:
            return [f"It waits for the task {step.label}.", *_limit(step, run, is_expected=False)]
        case kind if TRAITS[kind].is_wait:
            what = f"It waits at {step.label}."
        case _:
            return []
    return [what, *_limit(step, run, is_expected=True)]


def child_form(form: UserTaskRun) -> str:
    return f"A child waits for {_assignee(form)} to answer {form.user_task_def_id.name}: `{_form_command(form)}`"


def _form_command(form: UserTaskRun) -> str:
    """Only a guest's link answers a guest's form, so that command sends a new link."""
    id = shlex.quote(str(FormId.of(form)))
    if form.guest:
        return f"konik assign {id} --guest {shlex.quote(form.guest)} --override-claim"
    return f"konik answer {id} FIELD=VALUE …"


def _permit(step: Step, permit: Permit) -> list[str]:
    name, key, found = permit.limit.name, permit.limit.key, step.limit or LimitKeyDetails()
    sentence = f"{'It' if step.task is None else step.label} waits for the limit {name}"
    sentence += f" with the key {key}" if key else ""
    if found.HasField("ahead"):
        sentence += (
            f", behind {found.ahead:,}{' or more' * (found.ahead == AHEAD_MAX)}" if found.ahead else ", and is next"
        )
    command = f"konik limit show {name} {'' if permit.masked or not key else shlex.quote(key)}".rstrip()
    lines = [f"{sentence}: `{command}`"]
    if found.key.HasField("closed_until"):
        lines.append(f"A task has closed it until {upcoming(found.key.closed_until)}.")
    return lines


def _task(step: Step, task: TaskRun, run: WfRun) -> list[str]:
    name, attempt = task.task_def_id.name, task.attempts[-1]
    if task.cancelled:
        return [f"It waits for the cancelled task {name} to stop."]
    if attempt.paused:
        paused = "The run" if run.status != RUNNING else "Its queue or its thread"
        lines = [f"{paused} is paused: {attempt_of(task)} of {name} starts when it resumes."]
    elif attempt.HasField("completion_deadline"):
        until = upcoming(attempt.completion_deadline)
        lines = [f"{name} waits to be completed with its token: {attempt_of(task)} times out at {until}."]
    elif attempt.awaits_permit:
        lines = [f"{name} waits for a limit."]
    elif task.status == TASK_PENDING:
        due = f"at {upcoming(attempt.due_time)}" if attempt.HasField("due_time") else "after its backoff"
        lines = [f"{name} is being retried: {attempt_of(task)} starts {due}."]
    elif task.status == TASK_SCHEDULED:
        lines = [*_queued(step, task), f"`konik queue {name}` shows its workers, its backlog and any pause."]
    elif attempt.is_lost:
        lines = [
            f"{name} has lost its worker {attempt.task_worker_id}, which may still run {attempt_of(task)}. It has no "
            f"retry left or is under a lock, so it waits for its timeout of {duration(task.timeout_seconds)}.",
            f"If that worker is gone, `konik rescue {shlex.quote(wf_run_id_text(run.id))}` repeats the attempt now.",
        ]
    elif attempt.HasField("overdue_until"):
        lines = [
            f"{name} has passed its timeout of {duration(task.timeout_seconds)} on worker {attempt.task_worker_id}: "
            f"{attempt_of(task)} ends with its function, or at {upcoming(attempt.overdue_until)}."
        ]
    else:
        unless = "" if attempt.lease_end_ms else " without a heartbeat"
        lines = [
            f"{name} is running on worker {attempt.task_worker_id}: {attempt_of(task)} started at "
            f"{moment(attempt.start_time)}, and times out after {duration(task.timeout_seconds)}{unless}."
        ]
    error = last_error(task, run)
    return [*lines, f"Last error: {error}"] if error else lines


def _queued(step: Step, task: TaskRun) -> list[str]:
    name, queue = task.task_def_id.name, step.queue or QueueSummary()
    since = f"{attempt_of(task)} is queued since {moment(task.attempts[-1].schedule_time)}."
    if queue.is_paused:
        return [f"The queue {queue.name} of {name} is paused: {since}", "`konik queue resume` ends a pause."]
    if queue.workers:
        lines = [f"{name} waits for a free worker whose signature fits the call: {since}"]
    else:
        lines = [f"No worker has asked for {name} yet: {since}"]
    if step.unserved:
        return [*lines, f"Its queue has an incident. {step.unserved}."]
    if task.queue:
        lines.append(f"Only a worker that serves the queue {task.queue} can take it.")
    if task.task_def_revision and not queue.workers:
        lines.append("Only a worker whose signature fits the call can take it.")
    return lines


def attempt_of(task: TaskRun) -> str:
    """The latest attempt with the maximum, such as `attempt 2 of 4`."""
    return f"attempt {attempt_count(task):,} of " + (
        "unlimited" if task.unlimited_retries else f"{task.total_attempts:,}"
    )


def last_error(task: TaskRun, run: WfRun) -> str:
    """The first line of the latest failed attempt's error. Empty if no attempt has failed."""
    failed = last_failed_attempt(task)
    if failed is None:
        return ""
    if failed.status == TASK_TIMEOUT and failed.HasField("completion_deadline"):
        return "nobody completed the attempt in time"
    if failed.status == TASK_TIMEOUT and failed.is_lost:
        return f"the worker {failed.task_worker_id} was lost"
    if failed.status == TASK_TIMEOUT:
        return f"the attempt timed out after {duration(task.timeout_seconds)}"
    error = failed.error
    whole = opened(error.text if error.classes else error.message, error.attributes)
    text = MASK if run.masked else whole.strip().partition("\n")[0]
    return shortened(": ".join(filter(None, (*error.classes[:1], text)))) or "the worker gave no reason"


def _event(step: Step, run: str) -> str:
    waiting = step.node_run.external_event
    name = waiting.external_event_def_id.name
    if not waiting.HasField("correlation_key"):
        return f"It waits for the event {name}: `konik interrupt {run} {name} …`"
    key = "KEY" if waiting.mask_correlation_key else shlex.quote(waiting.correlation_key)
    return f"It waits for the event {name}: `konik send {name} {key} …`"


def _assignee(form: UserTaskRun | None) -> str:
    if form is None:
        return "a person"
    if form.guest:
        return f"the guest {form.guest}"
    return form.user_id or f"the group {form.user_group}"


def _branches(step: Step) -> str:
    if step.node_run.HasField("wait_for_threads"):
        threads = step.node_run.wait_for_threads.threads
        left = sum(each.waiting_status <= WaitForThreadsRun.THREAD_HANDLING_FAILURE for each in threads)
        return f"It waits for {left:,} of {len(threads):,} threads."
    group = step.node_run.start_multiple_threads.group
    if group.stopping:
        return f"It waits for {group.started - group.completed - group.failed:,} of {group.count:,} branches to stop."
    if step.node.start_multiple_threads.group.first:
        return f"It waits for the first of {group.count:,} branches."
    return f"It waits for {group.count - group.completed:,} of {group.count:,} branches."


def _limit(step: Step, run: WfRun, *, is_expected: bool) -> list[str]:
    """When the wait is given up. For a wait that only the outside world can end, also that it never is."""
    node_run, timeout = step.node_run, step.node.external_event.timeout_seconds
    times: list[Timestamp] = [getattr(node_run, name) for name in ("timeout", "deadline") if node_run.HasField(name)]
    if timeout.literal_value.HasField("int"):
        times.append(Timestamp(seconds=node_run.arrival_time.seconds + timeout.literal_value.int))
    if times:
        return [f"It times out at {upcoming(min(times, key=Timestamp.ToNanoseconds))}."]
    if timeout.WhichOneof("source") or any(each.HasField("cancel") for each in step.node.user_task.actions):
        return ["It times out after a delay that the workflow sets."]
    # The limit of a branch or a child workflow is that of the step which waits for it.
    is_outermost = node_run.id.thread_run_number == 0 and not run.parent_trigger.HasField("waiting_node_run")
    return ["It has no time limit."] if is_expected and is_outermost and step.node.WhichOneof("node") else []
