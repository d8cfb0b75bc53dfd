"""Delayed starts: a WfRun that exists, but whose code begins later.

The run is stored like any other, and thread 0 waits at its ENTRYPOINT. Ids, events, searches, deploys and splits
therefore need no rule of their own. Its first program runs after the delay, so deadlines and `now()` count from then.
"""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, meta
from konik.statemachine.context import Context
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.timing import timers

_TIMER: Final = b"delay"


def schedule(context: Context, request: RunWfRequest, wf_run: WfRun) -> None:
    """Delays a new run, unless the request's time has passed. Raises INVALID_ARGUMENT."""
    if not request.delay_ms and not request.HasField("delay_from"):
        return
    due_ms = requested_ms(context, request)
    if due_ms > limits.TIME_MS_MAX:
        raise invalid("the delay of the start ends after the year 9999")
    if due_ms > context.now_ms:
        wf_run.is_delayed = True
        set_timestamp(wf_run.delayed_until, due_ms)
        _start_timer(context, wf_run.id, due_ms)


def requested_ms(context: Context, request: RunWfRequest) -> int:
    """Returns when the request's run is due, which may be in the past."""
    return request.delay_ms + (milliseconds(request.delay_from) if request.HasField("delay_from") else context.now_ms)


def is_waiting(run: Run) -> bool:
    """Returns whether the run must not begin yet. Otherwise it begins now, so ask only if nothing else delays it."""
    wf_run = run.wf_run
    if wf_run.is_delayed and milliseconds(wf_run.delayed_until) <= run.now_ms:
        wf_run.is_delayed = False
        run.unlist_delay()
        run.save()
    return wf_run.is_delayed


def _start_timer(context: Context, id: WfRunId, due_ms: int) -> None:
    timers.start(context, due_ms, keys.wf_run(context.tenant, id) + _TIMER, Timer(wf_run_delay=id))


@timers.on("wf_run_delay", wf_run_of=lambda id: id)
def _on_due(context: Context, id: WfRunId, created_ms: int) -> None:
    """The timer of a replaced run may wake its successor, which `is_waiting` keeps waiting."""
    run = wf_runs.find(context, id)
    if run is None or not run.wf_run.is_delayed:
        return
    due_ms = milliseconds(run.wf_run.delayed_until)
    if context.now_ms == due_ms < meta.now_ms(context.txn) - limits.SCHEDULE_LAG_MS_MAX:
        # A handler runs at its timer's due time. After an outage, a run that began then would be past its deadline.
        _start_timer(context, id, due_ms)
    else:
        wf_runs.wake(context, id)
