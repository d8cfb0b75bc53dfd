"""The time of a run after a timer that has fired late, as every timer does that comes due during an outage.

The run continues at the time of the log entry. Its next NodeRun records that time, so retracing sees it too. Only a
sleep that directly follows a sleep makes up for the delay, so that a series of sleeps does not drift.

For example, the cluster is down from 0:30 to 3:00, and a run has called `sleep(HOUR)` at 0:00. It continues at 3:00.
A form with `deadline=HOUR` then ends at 4:00. A second `sleep(HOUR)` ends at 2:00 instead, so it is over at once.
"""

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_spec_pb2 import SleepNode
from konik.statemachine import meta, version
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run


def catch_up(run: Run) -> None:
    """Gives a woken run the entry's time. A run of an earlier language version keeps the timer's."""
    context = run.context
    entry_ms = meta.now_ms(context.txn)
    if context.now_ms < entry_ms and version.LATE_TIMERS.is_in(run.plan.programs.module.definitions.language):
        context.leave_timer_time(entry_ms)


def before_attempt(context: Context, id: WfRunId) -> None:
    """Like `catch_up`, for an attempt that a timer starts, such as a retry. Its timeout would otherwise be over."""
    if context.now_ms < meta.now_ms(context.txn) and version.LATE_TIMERS.is_active(context.txn):
        if (run := wf_runs.find(context, id)) is not None and run.plan.semantics.has_codec:
            catch_up(run)


def overslept_ms(run: Run) -> int:
    """Returns how late the timer is that ends a sleep now. A long computation takes time, so it ends the series."""
    return 0 if run.slice is not None else run.now_ms - run.context.fired_ms


def can_shorten(sleep: SleepNode, clock_readings: int) -> bool:
    """Returns whether a sleep makes up for the delay of the sleep before it.

    `clock_readings` counts how often the code between them has read the clock. One reading turns a computed duration
    into a timestamp. With more, the duration may stand for a date, as in `sleep(midnight - datetime.now(UTC))`.
    """
    return sleep.HasField("raw_seconds") or (sleep.is_duration and clock_readings == 1)
