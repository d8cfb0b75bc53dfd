"""Drops the old history of a run that restarts or has `steps_kept`, so that an endless loop has a constant size.

Each thread keeps its first NodeRun, which keeps its version of the WfSpec stored, and its latest ones. A NodeRun is
dropped after everything that it owns, such as the threads of its group. Whatever remains can therefore still reach its
owner, and a transaction can stop anywhere. The next one finds the remaining work in the state.

`keep_steps` is at least 10, and applies to each running branch. A dropped step takes its attempts, events, forms,
branches and awaited child with it, except a child with its own `retention`. The run also keeps that many finished
handlers, and at least 128. To limit a live run, migrate it to a version with the option.
"""

from collections.abc import Iterator
from itertools import islice

from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.ids_pb2 import CheckpointId, NodeRunId, TaskRunId, UserTaskRunId, WfRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_run_pb2 import INTERRUPT, ThreadRun
from konik.statemachine import limits, messages, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.scheduling import size_limits, threads, wakeups
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.failures import RAISED
from konik.statemachine.programs.session import Session
from konik.statemachine.programs.storage.cells import take_over_result
from konik.statemachine.runs import form_successors, four_eyes, run_actions, wf_runs
from konik.statemachine.runs.events import guids, key_guards
from konik.statemachine.runs.tasks import attempts, queue, task_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.timing import timers


def on_step(run: Run, thread: ThreadRun) -> None:
    """Drops the thread's excess NodeRuns after this transaction."""
    sent = run.prefix + tables.node_run_part(thread.number, 0)
    if thread.current_node_position - thread.dropped_steps > run.plan.steps_kept and sent not in run.context.derived:
        run.context.derived[sent] = True
        run.context.send(_on_drop_steps, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=thread.number))


def on_restart(run: Run) -> None:
    """Drops the excess history from before the restart after this transaction."""
    if (sent := run.prefix + tables.node_run_part(0, 0)) not in run.context.derived:
        run.context.derived[sent] = True
        run.context.send(_on_drop_steps, NodeRunId(wf_run_id=run.wf_run.id))
    if _has_excess_handlers(run):
        run.context.send(_on_drop_handlers, run.wf_run.id)


def on_thread_end(run: Run, thread: ThreadRun) -> None:
    """Records a thread that no NodeRun lists, so that it can be found when it is to be dropped."""
    if thread.type == INTERRUPT:
        wakeups.add(run, _unlisted(0, 0), thread.number)
        run.wf_run.handlers_kept += 1
        run.save()
        if _has_excess_handlers(run):
            run.context.send(_on_drop_handlers, run.wf_run.id)
    elif thread.group_index >= limits.THREADS_SHOWN_MAX:
        wakeups.add(run, _unlisted(thread.parent_thread_id, thread.group_position), thread.number)


def on_handler_rescued(run: Run, handler: ThreadRun) -> None:
    """Reverts `on_thread_end`."""
    if wakeups.contains(run, _unlisted(0, 0), handler.number):
        wakeups.remove(run, _unlisted(0, 0), handler.number)
        run.wf_run.handlers_kept -= 1
        run.save()


def on_migrated(run: Run, old: Plan) -> None:
    """Applies `on_thread_end` to the threads that have ended under a version that has kept them all, or reverts it."""
    if run.plan.drops_history != old.drops_history and version.WHOLE_REQUESTS.is_active(run.context.txn):
        first = NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=run.wf_run.earlier_threads + 1)
        run.context.send(_on_review_threads, first)


@messages.on("ReviewEndedThreads", NodeRunId)
def _on_review_threads(context: Context, first: NodeRunId) -> None:
    if (run := wf_runs.find(context, first.wf_run_id)) is None:
        return
    start = run.prefix + tables.inactive_thread_run_part(first.thread_run_number)
    found = context.scan(start, keys.after(run.prefix + keys.PART_INACTIVE_THREAD_RUN))
    portion = [keys.last_number(key) for key, _ in islice(found, limits.DROPPED_PER_TRANSACTION_MAX)]
    for thread in map(run.thread, portion):
        _forget_end(run, thread)
        if run.plan.drops_history and thread.status in TERMINAL and not thread.is_unraised:
            on_thread_end(run, thread)
    if len(portion) == limits.DROPPED_PER_TRANSACTION_MAX:
        context.send(_on_review_threads, NodeRunId(wf_run_id=first.wf_run_id, thread_run_number=portion[-1] + 1))


def _forget_end(run: Run, thread: ThreadRun) -> None:
    if thread.type == INTERRUPT:
        on_handler_rescued(run, thread)
    else:
        wakeups.remove(run, _unlisted(thread.parent_thread_id, thread.group_position), thread.number)


def _unlisted(parent: int, position: int) -> bytes:
    return threads.group_of(wakeups.UNLISTED, parent, position)


def _has_excess_handlers(run: Run) -> bool:
    """Without `steps_kept`, only the handlers from before a restart can be dropped."""
    if run.wf_run.handlers_kept <= max(run.plan.steps_kept, limits.HANDLERS_KEPT_MIN):
        return False
    return run.plan.steps_kept > 0 or 0 < (wakeups.first(run, _unlisted(0, 0)) or 0) <= run.wf_run.earlier_threads


def _last_excess(run: Run, thread: ThreadRun) -> int:
    """Returns the position up to which the thread's NodeRuns are to be dropped."""
    earlier = run.wf_run.first_position - 1 - limits.EARLIER_STEPS_KEPT if thread.number == 0 else 0
    return thread.current_node_position - run.plan.steps_kept if run.plan.steps_kept else earlier


@messages.on("DropSteps", NodeRunId)
def _on_drop_steps(context: Context, id: NodeRunId) -> None:
    run = wf_runs.find(context, id.wf_run_id)
    thread = None if run is None else run.active_thread(id.thread_run_number)
    if run is not None and thread is not None:
        if not _finishes(_drop_steps(run, thread, _last_excess(run, thread))):
            context.send(_on_drop_steps, id)


@messages.on("DropHandlers", WfRunId)
def _on_drop_handlers(context: Context, id: WfRunId) -> None:
    run = wf_runs.find(context, id)
    if run is not None and not _finishes(_drop_handlers(run)):
        context.send(_on_drop_handlers, id)


@task_runs.DROP.on_receipt()
def _on_drop_task(context: Context, id: TaskRunId) -> None:
    if not _finishes(_drop_task(context, id)):
        context.send(task_runs.DROP, id)


def _finishes(work: Iterator[None]) -> bool:
    """Does one transaction's part of the work, which yields after each object that it has dropped."""
    return len(list(islice(work, limits.DROPPED_PER_TRANSACTION_MAX))) < limits.DROPPED_PER_TRANSACTION_MAX


def _drop_handlers(run: Run) -> Iterator[None]:
    """Drops the oldest handlers, except the one whose failure a rescue of thread 0 has to recognise."""
    prefix = run.prefix + _unlisted(0, 0)
    while _has_excess_handlers(run):
        oldest = [keys.last_number(key) for key, _ in islice(run.context.txn.scan(prefix, keys.after(prefix)), 2)]
        handler = run.thread(oldest[oldest[0] == run.threads[0].failed_handler])
        yield from _drop_thread(run, handler)
        event = tables.external_event_key(run.context.tenant, handler.interrupt_trigger_id)
        run.context.remove(tables.EXTERNAL_EVENTS, event)
        run.wf_run.handlers_kept -= 1
        run.wf_run.handlers_dropped += handler.number > run.wf_run.earlier_threads
        run.save()
        yield


def _drop_steps(run: Run, thread: ThreadRun, last: int) -> Iterator[None]:
    """Drops the thread's NodeRuns up to position `last`."""
    while thread.dropped_steps < last:
        node_run = run.node_run(thread, thread.dropped_steps + 1)
        if thread.number == 0:
            yield from run_actions.drop(run, node_run.id.position)
        yield from _drop_node_run(run, node_run)
        thread.dropped_steps += 1
        threads.save(run, thread)
        yield


def _drop_thread(run: Run, thread: ThreadRun) -> Iterator[None]:
    """Drops a thread that has ended. It keeps its current NodeRun for as long as it exists."""
    yield from _drop_steps(run, thread, thread.current_node_position - 1)
    yield from _drop_node_run(run, run.node_run(thread))
    _drop_names(run, thread)
    size_limits.on_thread_dropped(run)
    number, context = thread.number, run.context
    context.remove(tables.NODE_RUNS, run.prefix + tables.node_run_part(number, 0))
    context.remove(tables.INACTIVE_THREAD_RUNS, run.prefix + tables.inactive_thread_run_part(number))
    for group in (wakeups.FAILED, wakeups.UNLISTED):
        wakeups.remove(run, threads.group_of(group, thread.parent_thread_id, thread.group_position), number)
    wakeups.remove(run, wakeups.INTERRUPTED, number)
    wakeups.unwatch(run, number)
    parent = run.thread(thread.parent_thread_id)
    if number in parent.child_thread_ids:
        parent.child_thread_ids.remove(number)
        threads.save(run, parent)


def _drop_names(run: Run, thread: ThreadRun) -> None:
    """The run may have migrated since the thread ended, so its names come from its own version."""
    plan = run.context.existing_plan(thread.wf_spec_id)
    names = plan.threads[thread.thread_spec_name]
    session = Session(run.plan.programs.module, RunHost(run))
    session.rename(thread.number, [*names.variables, *names.spec.temporaries, RAISED], {})
    session.commit()
    for name in names.variables:
        run.context.remove(tables.VARIABLES, run.prefix + tables.variable_part(thread.number, name))


def _drop_node_run(run: Run, node_run: NodeRun) -> Iterator[None]:
    context, id = run.context, node_run.id
    key = run.prefix + tables.node_run_part(id.thread_run_number, id.position)
    if node_run.task.HasField("task_run_id"):
        task = task_runs.find(context, node_run.task.task_run_id)
        if task is not None and task.node_run_id == id:  # Otherwise a rescue has passed it to a later NodeRun.
            yield from _drop_task(context, task.task_run.id)
    elif node_run.HasField("start_multiple_threads"):
        for member in _members(run, node_run):
            yield from _drop_thread(run, member)
            yield
    elif node_run.user_task.HasField("user_task_run_id"):
        yield from _drop_form(run, node_run.user_task.user_task_run_id)
    elif node_run.external_event.HasField("external_event_id"):
        event = tables.external_event_key(context.tenant, node_run.external_event.external_event_id)
        context.remove(tables.EXTERNAL_EVENTS, event)
        guids.on_node_run_dropped(context, run.prefix, node_run)
    elif node_run.throw_event.HasField("workflow_event_id"):
        event = tables.workflow_event_key(context.tenant, node_run.throw_event.workflow_event_id)
        size_limits.on_event_dropped(run, event)
        context.remove(tables.WORKFLOW_EVENTS, event)
    elif node_run.sleep.HasField("maturation_time") and not node_run.sleep.matured:
        timers.stop(context, milliseconds(node_run.sleep.maturation_time), key)
    elif node_run.HasField("switch") and id.position == run.wf_run.switch_position:
        switch_origins.drop_heap(run)
    else:
        recording.drop_child_result(run, node_run)
        wf_runs.delete_awaited_child(context, node_run)
    key_guards.on_wait_dropped(context, run.prefix, node_run)
    context.remove(tables.NODE_RUNS, key)


def _members(run: Run, group: NodeRun) -> Iterator[ThreadRun]:
    """Yields the group's remaining threads. The caller drops each before it asks for the next."""
    for number in group.start_multiple_threads.child_thread_ids:
        if (listed := run.active_thread(number)) is not None:
            yield listed
    for members in (wakeups.UNLISTED, wakeups.FAILED):
        of_group = threads.group_of(members, group.id.thread_run_number, group.id.position)
        while (first := wakeups.first(run, of_group)) is not None:
            yield run.thread(first)


def _drop_task(context: Context, id: TaskRunId) -> Iterator[None]:
    task = task_runs.find(context, id)
    if task is None or task.task_run.is_failed_compensation:  # A failed compensation stays until it is resolved.
        return
    if task.task_run.status in task_runs.OPEN:  # Only the reminder of a form can outlast its step.
        attempts.forget(task)
        queue.remove(task)
        task.release_permits()
        task.set_status(TASK_FAILED)
    while task.task_run.total_checkpoints:
        task.task_run.total_checkpoints -= 1
        task.save()
        checkpoint = CheckpointId(task_run=id, checkpoint_number=task.task_run.total_checkpoints)
        context.remove(tables.CHECKPOINTS, tables.checkpoint_key(context.tenant, checkpoint))
        yield
    if task.attempt.HasField("output") and (run := wf_runs.find(context, id.wf_run_id)) is not None:
        take_over_result(RunHost(run), id.task_guid)
    context.remove(tables.TASK_RUNS, task.key)


def _drop_form(run: Run, id: UserTaskRunId) -> Iterator[None]:
    context = run.context
    key = tables.user_task_run_key(context.tenant, id)
    form = context.load(tables.USER_TASK_RUNS, key)
    for event in () if form is None else form.events:
        if event.HasField("task_executed"):
            yield from _drop_task(context, event.task_executed.task_run)
    if form is not None:
        four_eyes.on_form_dropped(context, form)
        form_successors.on_dropped(run, form)
    _stop_reminders(context, key)
    context.remove(tables.USER_TASK_RUNS, key)


def _stop_reminders(context: Context, form: bytes) -> None:
    """Stops the form's far timers if they are among the run's earliest. Any others are ignored when they fire."""
    pointers = form[: keys.end_of_wf_run(form)] + keys.PART_TIMER
    for _, timer in list(islice(context.txn.scan(pointers, keys.after(pointers)), limits.DROPPED_PER_TRANSACTION_MAX)):
        if timer.startswith(timers.key(timers.due_of(timer), form)):
            timers.take(context.txn, timer)
