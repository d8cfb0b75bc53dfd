"""Interrupts. While a handler runs, no other thread of the run moves, but their tasks, forms and timers continue."""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.wf_run_pb2 import INTERRUPT, Interrupted, ThreadHaltReason, ThreadRun
from konik.statemachine import limits
from konik.statemachine.engines.python import threads, wakeups
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def accept(run: Run, event: ExternalEvent) -> bool:
    """Queues a handler for the event if it is an interrupt of this run. Returns whether it is."""
    handler = run.plan.entrypoint.interrupts.get(event.id.external_event_def_id.name)
    if handler is None or event.thread_run_number != 0 or run.wf_run.status in TERMINAL:
        return False
    external_events.claim_as_interrupt(run.context, event)
    run.wf_run.pending_interrupts.add(external_event_id=event.id, handler_spec_name=handler)
    run.save()
    return True


def start_handlers(run: Run) -> list[int]:
    """Starts the queued handlers for which there is capacity, and returns their numbers."""
    main, queue, started = run.threads[0], run.wf_run.pending_interrupts, []
    while queue and len(handlers(run)) < limits.INTERRUPT_HANDLERS_MAX:
        handler = threads.start(run, queue[0].handler_spec_name, INTERRUPT, main)
        handler.interrupt_trigger_id.CopyFrom(queue[0].external_event_id)
        if _replies(run, handler):
            _link_request(run, handler)
        main.halt_reasons.append(_reason(handler))
        started.append(handler.number)
        del queue[0]
    return started


def _replies(run: Run, handler: ThreadRun) -> bool:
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
    reasons = run.threads[0].halt_reasons
    return [reason.interrupted.interrupt_thread_id for reason in reasons if reason.HasField("interrupted")]


def hold_back(run: Run, thread: ThreadRun) -> bool:
    """Returns whether the thread has to wait for handlers. If so, it is woken after the last one has ended."""
    if not run.wf_run.pending_interrupts and not handlers(run):
        return False
    ancestor: ThreadRun | None = thread
    while ancestor is not None:
        if ancestor.type == INTERRUPT:
            return False
        ancestor = run.parent(ancestor)
    wakeups.add(run, wakeups.INTERRUPTED, thread.number)
    return True


def on_handler_end(run: Run, handler: ThreadRun) -> None:
    """Makes the handler's failure pending in thread 0, unless an abort or an earlier failure is.

    The failure of a request's handler is the reply, and only its caller gets it.
    """
    main = run.threads[0]
    main.halt_reasons.remove(_reason(handler))
    has_failed = handler.HasField("failure") and not handler.aborted
    if has_failed and not main.HasField("pending_failure") and not _replies(run, handler):
        main.pending_failure.CopyFrom(handler.failure)
        main.failed_handler = handler.number
    run.save()
    if not handlers(run):
        wakeups.wake_all(run, wakeups.INTERRUPTED, removes=True)


def _reason(handler: ThreadRun) -> ThreadHaltReason:
    return ThreadHaltReason(interrupted=Interrupted(interrupt_thread_id=handler.number))
