"""Interrupts: an event halts every thread that declares a handler for it. Each resumes when its handler completes."""

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.wf_run_pb2 import (
    INTERRUPT,
    Interrupted,
    PendingInterrupt,
    PendingInterruptHaltReason,
    ThreadHaltReason,
    ThreadRun,
)
from konik.statemachine.engines.littlehorse import failure_handlers, halts, threads
from konik.statemachine.runs import delays, variables
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, external_event_key


def interrupt(run: Run, event: ExternalEvent) -> None:
    """Halts the threads that have an interrupt handler for the new event. If there are any, no NodeRun can claim it."""
    for thread in list(run.threads.values()):
        handler = run.thread_plan(thread).interrupts.get(event.id.external_event_def_id.name)
        is_addressed = not event.HasField("thread_run_number") or event.thread_run_number == thread.number
        # An event with a thread number interrupts only that thread, and one without it interrupts all.
        if handler is None or not is_addressed or thread.status in TERMINAL:
            continue
        if not event.claimed:
            external_events.claim_as_interrupt(run.context, event)
        reason = PendingInterruptHaltReason(external_event_id=event.id)
        pending = PendingInterrupt(external_event_id=event.id, handler_spec_name=handler)
        pending.interrupted_thread_id = thread.number
        run.wf_run.pending_interrupts.append(pending)
        halts.halt(run, thread, ThreadHaltReason(pending_interrupt=reason))


def launch_handlers(run: Run) -> bool:
    """Starts the interrupt handlers of the threads that have halted. Returns whether anything changed."""
    if not run.wf_run.pending_interrupts or delays.is_waiting(run):
        return False
    ready = [it for it in run.wf_run.pending_interrupts if halts.is_ready_for_handler(run, it.interrupted_thread_id)]
    for pending in ready:
        run.wf_run.pending_interrupts.remove(pending)
        thread = run.threads.get(pending.interrupted_thread_id)
        if thread is not None and thread.status == HALTED:
            _launch(run, thread, pending)
    return bool(ready)


def _launch(run: Run, thread: ThreadRun, pending: PendingInterrupt) -> None:
    event_id = pending.external_event_id
    event = run.context.load(EXTERNAL_EVENTS, external_event_key(run.context.tenant, event_id))
    plan = run.plan_of(thread).threads[pending.handler_spec_name]
    inputs = variables.handler_input(plan, None if event is None else event.content)
    try:
        handler = threads.start_handler(run, plan, INTERRUPT, thread, inputs)
    except NodeFailure as failure:
        failure_handlers.fail_thread(run, thread, failure)
        return
    handler.interrupt_trigger_id.CopyFrom(event_id)
    for reason in thread.halt_reasons:
        if reason.HasField("pending_interrupt") and reason.pending_interrupt.external_event_id == event_id:
            reason.interrupted.CopyFrom(Interrupted(interrupt_thread_id=handler.number))
