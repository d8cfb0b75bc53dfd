"""Records in the history how a NodeRun has ended, and releases what it has registered elsewhere."""

from konik.api.pb.enums_pb2 import COMPLETED, LHStatus
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits
from konik.statemachine.engines.python.live.scheduling import external_events, guarded_waits, validations
from konik.statemachine.runs import failures
from konik.statemachine.runs.events import open_batches
from konik.statemachine.runs.incidents import compensations
from konik.statemachine.runs.node_type import At
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import node_run_part
from konik.statemachine.timing import timers


def complete(at: At) -> None:
    end(at, COMPLETED)


def end(at: At, status: LHStatus) -> None:
    """Ends a NodeRun that has not failed."""
    at.node_run.status = status
    _end(at, None)


def fail(at: At, failure: Failure) -> Failure:
    """Returns the failure as it is recorded: shortened, and with a place."""
    recorded = at.node_run.failures.add()
    recorded.CopyFrom(failure)
    recorded.was_properly_handled = False
    failures.shorten(recorded, at.run.plan)
    if not recorded.place and at.plan.places:
        recorded.place = at.plan.places[0]
    at.node_run.status = failures.status_of(recorded)
    at.node_run.error_message = recorded.message
    _end(at, recorded)
    return recorded


def due_ms(node_run: NodeRun) -> int | None:
    """Returns when the node runs out of time, or None."""
    timeout = milliseconds(node_run.timeout) if node_run.HasField("timeout") else None
    if not node_run.HasField("deadline"):
        return timeout
    deadline = milliseconds(node_run.deadline)
    return deadline if timeout is None else min(timeout, deadline)


def start_timer(at: At, due_ms: int) -> None:
    timer = Timer(node_timeout=at.node_run.id, subject_created_ms=milliseconds(at.node_run.arrival_time))
    timers.start(at.run.context, due_ms, timer_owner(at), timer)


def stop_timer(at: At) -> None:
    if (due := due_ms(at.node_run)) is not None:
        timers.stop(at.run.context, max(due, 0), timer_owner(at))


def timer_owner(at: At) -> bytes:
    """Returns the key of the NodeRun's timeout timer, which must differ from that of a sleep."""
    return at.run.prefix + node_run_part(at.thread.number, at.node_run.id.position) + b"timeout"


def _end(at: At, failure: Failure | None) -> None:
    set_timestamp(at.node_run.end_time, at.run.now_ms)
    at.node_run.ClearField("cancellation")
    if at.plan.kind == Kind.EXTERNAL_EVENT and failure is not None:
        guarded_waits.on_failed(at, due_ms(at.node_run))
    at.run.save_node_run(at.node_run)
    stop_timer(at)
    if at.plan.kind == Kind.EXTERNAL_EVENT:
        if at.plan.node.external_event.gives_way and at.node_run.status != COMPLETED:
            _end_batch(at, failure)
        external_events.stop_waiting(at)
    elif at.plan.kind == Kind.TASK:
        validations.on_task_ended(at)
    if at.plan.node.compensates:
        record_compensation(at, failure)


def _end_batch(at: At, failure: Failure | None) -> None:
    """Without a failure, a repair has ended the wait, and decides what the code has."""
    if failure is None or at.run.wf_run.HasField("rewind"):
        open_batches.close(at)
    elif open_batches.size(at):
        open_batches.give_back(at)
        at.node_run.external_event.returned_batch = True


def record_compensation(at: At, failure: Failure | None) -> None:
    """Counts a finished compensation in the WfRun, and lists it."""
    wf_run = at.run.wf_run
    if failure is None:
        wf_run.compensations_succeeded += 1
    else:
        wf_run.compensations_failed += 1
        compensations.on_failed(at, failure)
    at.run.save()
    listed = wf_run.compensations
    if len(listed) >= limits.COMPENSATIONS_LISTED_MAX:
        succeeded = [place for place, each in enumerate(listed) if each.succeeded]
        if failure is None or not succeeded:
            return
        del listed[succeeded[-1]]
    listed.add(
        task_name=at.plan.node.task.task_def_id.name or at.plan.name,
        succeeded=failure is None,
        failure=None if failure is None else failures.summary(failure),
        thread_run_number=at.thread.number,
        node_run_position=at.node_run.id.position,
    )
