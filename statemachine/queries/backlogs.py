"""The sizes and ages of a partition's backlogs, for a node's metrics."""

from heapq import nlargest
from typing import NamedTuple

from konik.api.pb.enums_pb2 import TASK_SCHEDULED
from konik.api.pb.ids_pb2 import TaskRunId
from konik.statemachine.indexing import indexes
from konik.statemachine.runs.permits import waiters
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import LIMIT_DEFS, TASK_RUNS, TENANTS, task_run_key
from konik.statemachine.storage.transaction import View


class LimitBacklog(NamedTuple):
    """The waiters of one limit."""

    waiters: int
    tenant: str
    limit: str
    since_ms: int


def longest_of_limits(view: View, most: int) -> list[LimitBacklog]:
    found = []
    for _, raw in view.scan(keys.TENANT, keys.after(keys.TENANT)):
        tenant = TENANTS.parse(raw).id.id
        declared = keys.LIMIT_DEF + keys.text(tenant)
        for name in (LIMIT_DEFS.parse(each).name for _, each in view.scan(declared, keys.after(declared))):
            count, since_ms = waiters.backlog(view, tenant, name)
            if since_ms is not None:
                found.append(LimitBacklog(count, tenant, name, since_ms))
    return nlargest(most, found)


def oldest_task_ms(view: View, tenant: str, task_def: str) -> int | None:
    """Returns when the oldest TaskRun that waits for a worker entered its queue, or None."""
    scheduled = indexes.task_runs(tenant, task_def, TASK_SCHEDULED)
    found = view.first(scheduled, keys.after(scheduled))
    raw = None if found is None else view.get(task_run_key(tenant, TaskRunId.FromString(found[1])))
    return None if raw is None else milliseconds(TASK_RUNS.parse(raw).attempts[-1].schedule_time)
