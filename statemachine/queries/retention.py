"""Reading a retention, and what applying it to the finished runs would change."""

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.retention_pb2 import (
    GetRetentionRequest,
    ListRetentionChangesRequest,
    Retention,
    RetentionChange,
    RetentionChangeList,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_LOOKUPS_MIN
from konik.statemachine.queries.shared.pagination import everything, fill
from konik.statemachine.registry import query
from konik.statemachine.runs import bulk_retention, wf_runs


@query("GetRetention", GetRetentionRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def get_retention(reader: Reader, request: GetRetentionRequest) -> Retention:
    return bulk_retention.current(reader, request.wf_spec_name)


@query("ListRetentionChanges", ListRetentionChangesRequest, (ACL_WORKFLOW, READ), "operation.wf_spec_name")
def list_retention_changes(reader: Reader, request: ListRetentionChangesRequest) -> RetentionChangeList:
    def pick(raw: bytes) -> bytes | None:
        with reader.as_context() as context:
            run = wf_runs.find(context, WfRunId.FromString(raw), or_erased=True)
            if run is None or (new := bulk_retention.change_of(run, request.operation.retention)) is None:
                return None
            return RetentionChange(wf_run_id=run.wf_run.id, has_expired=run.has_outlived(new)).SerializeToString()

    wanted = everything(indexes.wf_runs(reader.tenant, request.operation.wf_spec_name))
    return fill(reader, request, RetentionChangeList(), wanted, pick=pick, at_least=PAGE_LOOKUPS_MIN)
