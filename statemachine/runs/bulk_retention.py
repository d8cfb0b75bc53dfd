"""Applies a new retention to finished runs. It only moves their timers, so every guard of the deletion still holds."""

from konik.api.pb.retention_pb2 import Retention
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.runs import retention_rules
from konik.statemachine.runs.tasks import job_versions
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers


def current(reader: Reader, name: str) -> Retention:
    """Returns the retention that a run of the WfSpec's current version would get."""
    if is_task_name(name):
        plan = next(iter(job_versions.served(reader, name.removeprefix(TASK_PREFIX))), None)
    else:
        plan = latest_plan(reader, name)
    return retention_rules.choose(reader, name, Retention() if plan is None else plan.retention)


def change_of(run: Run, retention: Retention) -> Retention | None:
    """Returns the retention that the run would get, or None if it is live or has that one already."""
    if run.wf_run.status not in TERMINAL:
        return None
    new = run.fitted(retention)
    return None if new == run.retention else new


def apply(run: Run, retention: Retention) -> None:
    if (new := change_of(run, retention)) is None:
        return
    if (old_ms := run.expiry_ms(run.retention)) is not None:
        timers.stop(run.context, old_ms, run.prefix + keys.PART_WF_RUN)
    run.wf_run.retention.SetInParent()
    run.wf_run.retention.CopyFrom(new)
    run.wf_run.is_overdue_for_deletion = False
    run.save()
    run.start_retention_timer()
