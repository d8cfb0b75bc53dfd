"""Reading NodeRuns."""

from typing import Final

from konik.api.pb.enums_pb2 import STARTING
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunIdList, NodeRunList, SearchNodeRunRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.step_times_pb2 import ListVisitsRequest, NodeVisits, VisitList
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN, PAGE_RESULTS_MAX
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import UNCOUNTED, created, everything, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.runs.failures import REWOUND
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import NODE_RUNS, node_run_key

_CANCELLATIONS: Final = frozenset({"Aborted", "Terminated", REWOUND})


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


@query("ListVisits", ListVisitsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_visits(reader: Reader, request: ListVisitsRequest) -> VisitList:
    """Nothing is stored for it, because a stored count would cost every step another write."""
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_NODE_RUN
    stored = fill(
        reader, request, NodeRunList(), everything(prefix), at_least=PAGE_ENTRIES_MIN, limit_default=PAGE_RESULTS_MAX
    )
    page = VisitList(bookmark=stored.bookmark or None)
    by_node = dict[tuple[int, int, str, str, str], NodeVisits]()
    for node_run in stored.results:
        page.log_lines += len(node_run.logs)
        if node_run.HasField("abandoned"):
            page.abandonments.append(node_run.id)
        if node_run.HasField("continuation") or node_run.HasField("switch"):
            continue
        spec_id = node_run.wf_spec_id
        place = _place_in_program(node_run)
        node = spec_id.major_version, spec_id.revision, node_run.thread_spec_name, node_run.node_name, place
        if node not in by_node:
            by_node[node] = page.results.add(
                wf_spec_id=spec_id,
                thread_spec_name=node_run.thread_spec_name,
                node_name=node_run.node_name,
                place=place,
            )
        _add_visit(by_node[node], node_run)
    return page


def _place_in_program(node_run: NodeRun) -> str:
    if not node_run.HasField("entrypoint"):
        return ""
    if node_run.failures:
        return node_run.failures[-1].place
    return node_run.logs[0].place if node_run.logs else ""


def _add_visit(visits: NodeVisits, node_run: NodeRun) -> None:
    visits.thread_run_numbers.append(node_run.id.thread_run_number)
    visits.positions.append(node_run.id.position)
    visits.arrival_ms.append(milliseconds(node_run.arrival_time))
    visits.end_ms.append(milliseconds(node_run.end_time) if node_run.HasField("end_time") else 0)
    visits.has_failed.append(bool(node_run.failures) and _CANCELLATIONS.isdisjoint(node_run.failures[-1].classes))


@query("SearchNodeRun", SearchNodeRunRequest, (ACL_WORKFLOW, READ))
def search_node_run(reader: Reader, request: SearchNodeRunRequest) -> NodeRunIdList:
    """Finds NodeRuns that wait, or waited, for an ExternalEvent. STARTING, the default status, means any."""
    status = None if request.status == STARTING else request.status
    if not in_key(status):
        return NodeRunIdList()
    prefix = indexes.node_runs(reader.tenant, request.external_event_def.name, status)
    return fill(reader, request, NodeRunIdList(), created(prefix, request), at_least=PAGE_ENTRIES_MIN)
