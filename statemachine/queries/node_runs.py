"""Reading NodeRuns."""

from konik.api.pb.enums_pb2 import STARTING
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunIdList, NodeRunList, SearchNodeRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import UNCOUNTED, created, everything, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import NODE_RUNS, node_run_key


@query("GetNodeRun", NodeRunId, (ACL_WORKFLOW, READ), "wf_run_id")
def get_node_run(reader: Reader, request: NodeRunId) -> NodeRun:
    require_natural(request.thread_run_number, request.position)
    return visible(get(reader, NODE_RUNS, node_run_key(reader.tenant, request)))


@query("ListNodeRuns", ListNodeRunsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_node_runs(reader: Reader, request: ListNodeRunsRequest) -> NodeRunList:
    """Lists NodeRuns by thread and position. LittleHorse's dashboard sends no limit and expects all of them."""
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_NODE_RUN
    if request.HasField("thread_run_number"):
        if not in_key(request.thread_run_number):
            return NodeRunList()
        prefix += keys.number(request.thread_run_number)
    return visible(fill(reader, request, NodeRunList(), everything(prefix), limit_default=UNCOUNTED))


@query("SearchNodeRun", SearchNodeRunRequest, (ACL_WORKFLOW, READ))
def search_node_run(reader: Reader, request: SearchNodeRunRequest) -> NodeRunIdList:
    """Finds NodeRuns that wait, or waited, for an ExternalEvent. STARTING, the default status, means any."""
    status = None if request.status == STARTING else request.status
    if not in_key(status):
        return NodeRunIdList()
    prefix = indexes.node_runs(reader.tenant, request.external_event_def.name, status)
    return fill(reader, request, NodeRunIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)
