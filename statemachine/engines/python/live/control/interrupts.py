"""Interrupts and requests: their queue, and the threads of their handlers.

While a handler runs, no thread outside a handler moves, but their tasks, forms and timers continue. A concurrent
handler pauses nothing, and the run ends only after it.

The queue is in the WfRun, so it has a limit. Further interrupts stay among the run's unclaimed events, as do those that
are sent before its start or while it has failed.
"""

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.wf_run_pb2 import INTERRUPT, Interrupted, ThreadHaltReason, ThreadRun
from konik.api.programs.notes import INPUT_VALIDATIONS
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import handler_failures
from konik.statemachine.engines.python.live.scheduling import threads, turns, wakeups
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def accept(run: Run, event: ExternalEvent) -> bool:
    """Queues a handler for the event if it is an interrupt of this run. Returns whether it is."""
    wf_run, name = run.wf_run, event.id.external_event_def_id.name
    if name not in run.plan.entrypoint.interrupts or event.thread_run_number != 0 or wf_run.status in TERMINAL:
        return False
    if not version.KEPT_INTERRUPTS.is_active(run.context.txn):
        _queue(run, event, b"")
        return True
    if event.claimed or wf_run.is_delayed:
        pass  # The run has found it among its stored events, or will when it begins.
    elif wf_run.has_stored_interrupts or len(wf_run.pending_interrupts) >= limits.REQUESTS_QUEUED_MAX:
        wf_run.has_stored_interrupts = True
        run.save()
    else:
        _queue(run, event, run.context.next_arrival() if wf_run.status == HALTED else b"")
    return True


def on_start(run: Run) -> None:
    """Queues the interrupts that were sent before the run's start. They go before all other arrivals."""
    if run.plan.entrypoint.interrupts and version.KEPT_INTERRUPTS.is_active(run.context.txn):
        _queue_stored(run, in_turn=False)


def _queue_stored(run: Run, *, in_turn: bool) -> None:
    """Queues a portion of the stored interrupts."""
    wf_run = run.wf_run
    while (found := external_events.next_interrupt(run)) and len(
        wf_run.pending_interrupts
    ) < limits.INTERRUPT_HANDLERS_MAX:
        _queue(run, found.load(run), found.arrival if in_turn else b"")
    wf_run.has_stored_interrupts = found is not None
    run.save()


def _queue(run: Run, event: ExternalEvent, turn: bytes) -> None:
    external_events.claim_as_interrupt(run.context, event)
    handler = run.plan.entrypoint.interrupts[event.id.external_event_def_id.name]
    run.wf_run.pending_interrupts.add(external_event_id=event.id, handler_spec_name=handler, turn=turn)
    run.save()


def start_handlers(run: Run) -> list[int]:
    """Starts the queued handlers whose turn it is and for which there is capacity, and returns their numbers."""
    main, queue, started = run.threads[0], run.wf_run.pending_interrupts, []
    while (queue or run.wf_run.has_stored_interrupts) and has_capacity(run) and not is_restarting(run):
        if is_validating(run):
            break
        if not queue:
            _queue_stored(run, in_turn=True)
            continue
        if queue[0].turn:
            turns.request_for_interrupt(run)
            break
        handler = threads.start(run, queue[0].handler_spec_name, INTERRUPT, main)
        handler.interrupt_trigger_id.CopyFrom(queue[0].external_event_id)
        if replies(run, handler):
            _link_request(run, handler)
        _register(run, handler)
        started.append(handler.number)
        del queue[0]
    return started


def has_capacity(run: Run) -> bool:
    """Returns whether a further handler may start. A rewind has already computed the heap, so none may then."""
    return len(handlers(run)) < limits.INTERRUPT_HANDLERS_MAX and not run.wf_run.HasField("rewind")


def is_restarting(run: Run) -> bool:
    """Returns whether thread 0 waits to restart. No handler starts then, because its changes would be lost."""
    if not run.plan.restarts:
        return False
    node_run = run.node_run(run.threads[0])
    return run.node_plan(node_run).node.exit.HasField("restart") and not node_run.failures


def is_validating(run: Run) -> bool:
    """Returns whether a worker still checks an input. The body has not yet bound the variables that handlers use."""
    if not version.VALIDATION_STEPS.is_active(run.context.txn):
        return False
    main = run.threads[0]
    return run.plan_of(main).programs.is_validation(run.node_plan(run.node_run(main)).node, INPUT_VALIDATIONS)


def replies(run: Run, handler: ThreadRun) -> bool:
    """Returns whether the handler answers a request."""
    interrupts = run.plan_of(handler).entrypoint.spec.interrupt_defs
    return any(each.replies and each.handler_spec_name == handler.thread_spec_name for each in interrupts)


def _link_request(run: Run, handler: ThreadRun) -> None:
    """Records in the request which thread will hold its reply."""
    key = external_event_key(run.context.tenant, handler.interrupt_trigger_id)
    if (event := run.context.load(EXTERNAL_EVENTS, key)) is not None:
        event.handler_thread_number = handler.number
        run.context.save(EXTERNAL_EVENTS, key, event)


def handlers(run: Run) -> list[int]:
    """Returns the numbers of the handlers that are running."""
    return [*pausing(run), *run.wf_run.concurrent_handlers]


def pausing(run: Run) -> list[int]:
    """Returns the numbers of the running handlers that pause the other threads."""
    reasons = run.threads[0].halt_reasons[:]  # A list is faster to iterate.
    return [reason.interrupted.interrupt_thread_id for reason in reasons if reason.HasField("interrupted")]


def pause_for_handlers(run: Run, thread: ThreadRun) -> bool:
    """Returns whether the thread has to wait for handlers. If so, it is woken after the last one has ended."""
    # Before ORDERED_TURNS, an interrupt that is only queued also pauses the threads.
    if not pausing(run) and (not run.wf_run.pending_interrupts or version.ORDERED_TURNS.is_active(run.context.txn)):
        return False
    ancestor: ThreadRun | None = thread
    while ancestor is not None:
        if ancestor.type == INTERRUPT:
            return False
        ancestor = run.parent(ancestor)
    wakeups.add(run, wakeups.INTERRUPTED, thread.number)
    return True


def on_handler_end(run: Run, handler: ThreadRun) -> None:
    """Passes the handler's failure to thread 0. That of a request's handler is the reply, for its caller alone."""
    if handler.number in run.wf_run.concurrent_handlers:
        run.wf_run.concurrent_handlers.remove(handler.number)
    else:
        run.threads[0].halt_reasons.remove(_reason(handler))
    if handler.HasField("failure") and not handler.aborted and not replies(run, handler):
        handler_failures.add(run, handler)
    run.save()
    if not pausing(run):
        wakeups.wake_all(run, wakeups.INTERRUPTED, removes=True)


def on_handler_rescued(run: Run, handler: ThreadRun) -> None:
    """Reverts `on_handler_end`."""
    _register(run, handler)
    run.save()


def _register(run: Run, handler: ThreadRun) -> None:
    if handler.thread_spec_name in run.plan.concurrent_handlers:
        run.wf_run.concurrent_handlers.append(handler.number)
    else:
        run.threads[0].halt_reasons.append(_reason(handler))


def _reason(handler: ThreadRun) -> ThreadHaltReason:
    return ThreadHaltReason(interrupted=Interrupted(interrupt_thread_id=handler.number))
