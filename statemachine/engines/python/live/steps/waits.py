"""Steps that wait for time, an event, a person or a condition."""

from collections.abc import Generator
from contextlib import contextmanager
from typing import Final

from konik.api.pb.enums_pb2 import HALTED, TASK_RUNNING
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import LogLine
from konik.api.pb.user_task_pb2 import CANCELLED, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, messages, version
from konik.statemachine.engines.python.live.control import abort
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import external_events, guarded_waits, races, turns, wakeups
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.steps import answers, batches
from konik.statemachine.engines.python.live.steps.step import StepType, value_of
from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.programs.storage.cells import HEADER_KEY
from konik.statemachine.runs import form_successors, late_timers, user_tasks
from konik.statemachine.runs.events import external_events as events
from konik.statemachine.runs.events import key_guards, remote_waits, uuid_keys
from konik.statemachine.runs.node_type import WARNING, At, start_ms
from konik.statemachine.runs.nodes import user_task
from konik.statemachine.runs.nodes.external_event import EXTERNAL_EVENT_NODE
from konik.statemachine.runs.nodes.sleep import SLEEP_NODE
from konik.statemachine.runs.nodes.user_task import USER_TASK_NODE
from konik.statemachine.runs.tasks import attempts, task_runs
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.values.expressions.evaluate import condition
from konik.statemachine.values.value import MASK


def _cutoff_ms(at: At) -> int:
    """Returns the latest time at which the wait can succeed. A paused thread looks at its node later than that."""
    if at.node_run.external_event.HasField("closed_at"):
        return milliseconds(at.node_run.external_event.closed_at)
    due_ms = node_runs.due_ms(at.node_run)
    if due_ms is None or remote_waits.is_open(at.run.context, at.node_run):
        return limits.TIME_MS_MAX
    if at.node_run.HasField("external_event") and at.node_run.HasField("cancellation") and _is_exact(at):
        due_ms -= 1  # A timer fires before the commands of its millisecond.
    return max(due_ms, milliseconds(at.node_run.arrival_time))


def _is_exact(at: At) -> bool:
    """An offer is in time whenever it was accepted."""
    return not at.node_run.external_event.offered_guid and version.ORDERED_TURNS.is_active(at.run.context.txn)


def _is_overruled(at: At) -> bool:
    """A sleep or a condition has no result to lose, so a pending failure is raised here even if the wait is over."""
    return abort.due_at(at) is not None


def _start_sleep(at: At) -> None:
    with evaluator(at.run, at.thread.number) as programs:
        host = programs.host
        if host.overslept_ms and late_timers.can_shorten(at.plan.node.sleep, host.clock_readings):
            at.node_run.sleep.shortened_ms = host.overslept_ms
    SLEEP_NODE.arrive(at)


def _has_slept(at: At) -> bool:
    sleep = at.node_run.sleep
    if _is_overruled(at) or milliseconds(sleep.maturation_time) > min(at.run.context.fired_ms, _cutoff_ms(at)):
        return False
    if not sleep.matured and races.takes_turn(at):
        sleep.matured = True  # So it asks for its turn only once.
        turns.record(at, races.turn_of_sleep(at))
        turns.request(at)
        return False
    sleep.matured = True
    return True


def _expect_event(at: At) -> None:
    waiting = at.node_run.external_event
    waiting.earliest_arrival = guarded_waits.run_start(at) if at.plan.node.external_event.drops_earlier else b""
    guarded_waits.on_began(at)
    try:
        EXTERNAL_EVENT_NODE.arrive(at)
    finally:
        at.node_run.external_event.mask_correlation_key |= at.run.masks(at.plan.node.external_event.correlation_key)
    races.on_wait_began(at)


def _change_event(old: At, at: At) -> None:
    node, waiting = at.plan.node.external_event, at.node_run.external_event
    waiting.mask_correlation_key |= node.mask_correlation_key or node.correlation_key.masked
    key = node.correlation_key.literal_value.str
    is_same = node.external_event_def_id == waiting.external_event_def_id
    if not (is_same and uuid_keys.is_awaited(at.run.context, at.node_run, key)) and is_unanswered(old):
        external_events.stop_waiting(old)
        key_guards.release_wait(at.run.context, at.node_run)
        waiting.Clear()
        _expect_event(at)
        if at.thread.status == HALTED:  # A paused thread must notice its event too, to get its turn.
            wakeups.wake(at.run, at.thread.number)


def is_unanswered(at: At) -> bool:
    """Returns whether a wait is still open, and no event has reached it."""
    context, node_run = at.run.context, at.node_run
    is_over = node_run.status in TERMINAL or node_run.HasField("cancellation")
    if is_over or events.next_for(at.run, node_run) is not None:
        return False
    # The copy of an event that its key keeps does not name the key, and may be among the deferred messages.
    config = events.config_of(context, node_run.external_event.external_event_def_id.name)
    return bool(config.delete_after_first_correlation or config.queue_limit) or not messages.first_deferred(context.txn)


def next_event(at: At) -> events.Unclaimed | None:
    """Returns the event that the wait would take now. Without one, the next event wakes the thread."""
    if (due_ms := races.overdue_limit_ms(at)) is None:
        found = events.next_for(at.run, at.node_run, _cutoff_ms(at))
    elif (found := events.next_for(at.run, at.node_run)) is not None and events.time_of(found.arrival) >= due_ms:
        found = None  # Every copy from a key is later than the switch, so the time of the original decides.
    if found is None:
        external_events.wait(at)
    return found


def _claim_event(at: At) -> bool:
    """The one rule for every way of delivery: a wait takes its earliest event, if no failure and no rival is earlier.

    A thread with a pending failure could not act on the event, so it leaves it to the next wait.
    """
    if (_is_overruled(at) and _leaves_events(at)) or (found := next_event(at)) is None:
        return False
    # A rival may have an earlier arrival, so get in line. In its own turn, the wait takes the event.
    if found.arrival > at.turn and not at.node_run.HasField("cancellation") and races.has_rivals(at, found.arrival):
        turns.record(at, found.arrival)
        turns.request(at)
        return False
    batches.require_time(at)
    batches.require_readable(at, found)
    at.work = events.claim(at.run, at.node_run, found)
    batches.on_taken(at, found.arrival)
    guarded_waits.on_taken(at)
    return True


def _leaves_events(at: At) -> bool:
    """Version 2 leaves only queued events."""
    context, name = at.run.context, at.node_run.external_event.external_event_def_id.name
    return version.RESERVED_EVENTS.is_active(context.txn) or bool(events.config_of(context, name).queue_limit)


def _event_content(at: At) -> VariableValue:
    content: VariableValue = at.work.content
    return content


def _cancel_event(at: At) -> bool:
    """Leaves a later correlated event to other waiters, even if this thread is paused.

    An offered event has arrived in time, so the thread keeps it until the NodeRun ends.
    """
    if not at.node_run.external_event.offered_guid:
        EXTERNAL_EVENT_NODE.ended(at)
    return True


def _open_form(at: At) -> None:
    asked = user_task.question(at)
    earlier = form_successors.predecessor(at, asked.task)
    if earlier is None or earlier.migrated_step is None:
        user_task.open_form(at, asked, earlier)
    else:
        with _as_of(at, start_ms(earlier.migrated_step)):
            _retime(at)
            user_task.continue_form(at, asked, earlier, milliseconds(earlier.migrated_step.end_time))
    if at.run.masks(at.plan.node.user_task.notes):
        form = user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id)
        if form.HasField("notes"):
            form.notes = MASK.str
            user_tasks.save(at.run.context, form)


@contextmanager
def _as_of(at: At, asked_ms: int) -> Generator[None]:
    """Records when the form was first asked, and lets programs see that time."""
    set_timestamp(at.node_run.user_task.first_asked_time, asked_ms)
    with evaluator(at.run, at.thread.number) as programs:
        programs.host.waited_ms = at.run.now_ms - asked_ms
        try:
            yield
        finally:
            programs.host.waited_ms = at.waited_ms


def _retime(at: At) -> None:
    """The step has got its timeout before its content could show that the form has a predecessor."""
    if at.node_run.HasField("timeout"):
        node_runs.stop_timer(at)
        at.node_run.timeout.CopyFrom(value_of(at, at.plan.node.timeout).utc_timestamp)
        node_runs.start_timer(at, node_runs.due_ms(at.node_run) or 0)


def _change_form(old: At, at: At) -> None:
    user_task.change(at)


def _is_answered(at: At) -> bool:
    form = user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id)
    _drop_reminders(at, form)
    if form.status == CANCELLED and at.node_run.HasField("cancellation"):
        return False
    return USER_TASK_NODE.proceed(at)


def _take_answer(at: At) -> VariableValue:
    is_aborted = at.thread.aborted_by_parent and abort.is_pending(at.thread) and _is_overruled(at)
    if is_aborted and version.LATE_ANSWERS.is_active(at.run.context.txn):
        text = "The form was answered, but its branch or child workflow is aborted, so the answer may have no effect"
        at.node_run.logs.append(LogLine(level=WARNING, text=text, place=next(iter(at.plan.places), "")))
    return answers.answer(at)


def _stored_answer(at: At) -> VariableValue:
    at.work = user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id)
    return answers.answer(at)


def _cancel_form(at: At) -> bool:
    form = user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id)
    if form.status in user_tasks.OPEN:
        form_successors.on_closed(at, form)
    has_stopped = USER_TASK_NODE.can_halt(at)
    _drop_reminders(at, user_tasks.require(at.run.context, at.node_run.user_task.user_task_run_id))
    return has_stopped


def _drop_reminders(at: At, form: UserTaskRun) -> None:
    """Drops the waiting attempts of a closed form's reminders. A running one finishes, since it may have closed it."""
    context = at.run.context
    if form.status in user_tasks.OPEN or not version.PARKED_ATTEMPTS.is_active(context.txn):
        return
    for event in form.events:
        task = task_runs.find(context, event.task_executed.task_run) if event.HasField("task_executed") else None
        if task is not None and task.task_run.status != TASK_RUNNING:
            attempts.cancel(task)


def _is_true(at: At) -> bool:
    return not _is_overruled(at) and is_true_or_watch(at, at.plan.node.wait_for_condition.condition)


def is_true_or_watch(at: At, test: VariableAssignment) -> bool:
    """Evaluates the condition. If it is false, the thread is woken when a heap key that it has read changes."""
    with evaluator(at.run, at.thread.number) as programs:
        read = programs.host.read = {}
        if programs.meter.left > FUEL_MAX:  # A condition cannot be sliced.
            programs.meter.refill(FUEL_MAX, "the condition of wait_until")
        if condition(test, Scope(at.run, at.thread)):
            if version.ENDED_WATCHES.is_active(at.run.context.txn):
                wakeups.unwatch(at.run, at.thread.number)
            return True
    if not programs.host.is_volatile and version.EXACT_WATCHES.is_active(at.run.context.txn):
        read.pop(HEADER_KEY, None)  # Every session reads it, and nearly every write changes it.
    watched = [wakeups.WATCHING_ALL] if len(read) > limits.WATCHED_KEYS_MAX else list(map(wakeups.watching, read))
    wakeups.watch(at.run, watched, at.thread.number)
    return False


STEPS: Final = {
    Kind.SLEEP: StepType(_start_sleep, _has_slept),
    Kind.EXTERNAL_EVENT: StepType(
        _expect_event, _claim_event, _event_content, _cancel_event, EXTERNAL_EVENT_NODE.output, _change_event
    ),
    Kind.USER_TASK: StepType(_open_form, _is_answered, _take_answer, _cancel_form, _stored_answer, _change_form),
    Kind.WAIT_FOR_CONDITION: StepType(proceed=_is_true),
}
