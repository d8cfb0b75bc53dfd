"""Limits what one run stores in all: its threads, and the events that it has published.

What `steps_kept` has dropped does not count, so an endless run stays below both limits. Counting began with version 3,
so an older run can drop more than it has counted.
"""

from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.pb.workflow_event_pb2 import WorkflowEvent
from konik.statemachine import limits, version
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import WORKFLOW_EVENTS

_ADVICE = "set or lower the workflow's keep_steps, or move work into child workflows"


def on_thread_started(run: Run) -> None:
    """The caller saves the run."""
    if version.RUN_TOTALS.is_active(run.context.txn):
        run.wf_run.threads_kept += 1


def admit_thread(run: Run, thread: ThreadRun) -> None:
    """Raises NodeFailed in a new thread that exceeds a limit. Its group or its caller then gets that failure."""
    if run.wf_run.threads_kept > limits.THREADS_KEPT_MAX:
        exceeded = f"the limit of {limits.THREADS_KEPT_MAX:,} stored branches and handlers; {_ADVICE}"
    elif thread.number > limits.THREAD_NUMBER_MAX and version.RUN_TOTALS.is_active(run.context.txn):
        exceeded = f"the limit of {limits.THREAD_NUMBER_MAX:,} started branches and handlers; continue in a new run"
    else:
        return
    raise NodeFailed(failures.limit_exceeded(f"the run exceeded {exceeded}"))


def on_thread_dropped(run: Run) -> None:
    if run.wf_run.threads_kept:
        run.wf_run.threads_kept -= 1
        run.save()


def admit_event(run: Run) -> None:
    """Raises NodeFailed if the run may publish no further event."""
    if run.wf_run.published_bytes_kept >= limits.PUBLISHED_BYTES_KEPT_MAX:
        reached = f"the limit of {limits.PUBLISHED_BYTES_KEPT_MAX:,} bytes"
        raise NodeFailed(failures.limit_exceeded(f"the run's published events have reached {reached}; {_ADVICE}"))


def on_event_published(run: Run, event: WorkflowEvent) -> None:
    if version.RUN_TOTALS.is_active(run.context.txn):
        run.wf_run.published_bytes_kept += event.ByteSize()
        run.save()


def on_event_dropped(run: Run, key: bytes) -> None:
    """Call it before the event under `key` is removed."""
    if run.wf_run.published_bytes_kept and (event := run.context.load(WORKFLOW_EVENTS, key)) is not None:
        run.wf_run.published_bytes_kept = max(0, run.wf_run.published_bytes_kept - event.ByteSize())
        run.save()
