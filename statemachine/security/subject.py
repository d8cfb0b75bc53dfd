"""Finds the name of a call's subject, for ACLs that are limited to a name or a prefix.

The name is that of the definition: the WfSpec for a WfRun and its parts, and the TaskDef for a TaskRun. A principal
that may read the WfSpec `order` sees its WfRuns and no others. A list or search across several definitions has no name,
and needs an unlimited permission.
"""

from collections.abc import Callable
from operator import attrgetter
from typing import Any, Final

from google.protobuf.message import Message

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.ids_pb2 import BulkJobId, ScheduledWfRunId, TaskRunId, UserTaskRunId, WfRunId, WorkflowMigrationPlanId
from konik.statemachine.registry import Method
from konik.statemachine.storage import tables
from konik.statemachine.storage.tables import Table
from konik.statemachine.storage.transaction import Readable


def name_of(state: Readable, tenant: str, method: Method, request: Message) -> str:
    """Returns the name of the request's subject. It is empty if there is no single subject, or it does not exist."""
    about = method.about(request)
    if type(about) in _STORED:
        key_of, table, definition = _STORED[type(about)]
        raw = state.get(key_of(tenant, about))
        about = "" if raw is None else definition(table.parse(raw))
    name: str = about if isinstance(about, str) else getattr(about, "name", "")
    return name


def wf_spec_of_job(job: BulkJob) -> str:
    return (
        job.bulk_delete_wf_run.wf_spec_name
        or job.bulk_retention.wf_spec_name
        or job.incident_resolution.request.wf_spec_name
        or job.bulk_control.wf_spec_name
        or job.bulk_migration.migrate.wf_spec_id.name
    )


_STORED: Final[dict[type, tuple[Callable[[str, Any], bytes], Table[Any], Callable[[Any], Any]]]] = {
    WfRunId: (tables.wf_run_key, tables.WF_RUNS, attrgetter("wf_spec_id")),
    TaskRunId: (tables.task_run_key, tables.TASK_RUNS, attrgetter("task_def_id")),
    UserTaskRunId: (tables.user_task_run_key, tables.USER_TASK_RUNS, attrgetter("user_task_def_id")),
    ScheduledWfRunId: (tables.scheduled_wf_run_key, tables.SCHEDULED_WF_RUNS, attrgetter("wf_spec_id")),
    WorkflowMigrationPlanId: (tables.migration_plan_key, tables.MIGRATION_PLANS, attrgetter("old_wfSpec")),
    BulkJobId: (tables.bulk_job_key, tables.BULK_JOBS, wf_spec_of_job),
}
"""For ids that do not contain the definition's name: the object's key, its table, and the field with the name."""
