"""Reading metric windows. There is one for each finished minute in which something happened."""

from itertools import islice

from konik.api.pb.enums_pb2 import QUOTA_USAGE_METRIC, TASK_METRIC, WORKFLOW_METRIC
from konik.api.pb.ids_pb2 import MetricWindowId
from konik.api.pb.metrics_pb2 import (
    ListQuotaUsageMetricsRequest,
    ListTaskMetricsRequest,
    ListWfMetricsRequest,
    MetricsList,
    MetricWindow,
    MetricWindowIdList,
    SearchWfMetricWindowRequest,
)
from konik.api.pb.security_pb2 import ACL_QUOTA, ACL_WORKFLOW, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import METRIC_WINDOWS_LISTED_MAX, TIME_MS_MAX
from konik.statemachine.metrics import subject
from konik.statemachine.metrics.subject import Subject
from konik.statemachine.queries.shared.lookups import MISSING, get, require_natural
from konik.statemachine.queries.shared.pagination import between, created, fill, in_key
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import METRIC_WINDOWS, metric_window_key, metric_windows_prefix

_HOUR_MS = 3_600_000

_List = ListWfMetricsRequest | ListTaskMetricsRequest | ListQuotaUsageMetricsRequest


@query("ListWfMetrics", ListWfMetricsRequest, (ACL_WORKFLOW, READ), "wf_spec")
def list_wf_metrics(reader: Reader, request: ListWfMetricsRequest) -> MetricsList:
    """Lists the windows of one version of a WfSpec, or the tenant's totals."""
    spec = request.wf_spec
    if not (in_key(spec.major_version) and in_key(spec.revision)):
        return MetricsList()
    total = Subject(reader.tenant, WORKFLOW_METRIC)
    of = total._replace(name=spec.name, major=spec.major_version, revision=spec.revision) if spec.name else total
    return _listed(reader, request, of)


@query("ListTaskMetrics", ListTaskMetricsRequest, (ACL_WORKFLOW, READ))
def list_task_metrics(reader: Reader, request: ListTaskMetricsRequest) -> MetricsList:
    """Lists the windows of one TaskDef, or the tenant's totals."""
    return _listed(reader, request, Subject(reader.tenant, TASK_METRIC, request.task_def.name))


@query("ListQuotaUsageMetrics", ListQuotaUsageMetricsRequest, (ACL_QUOTA, READ), "quota_id.tenant.id")
def list_quota_usage_metrics(reader: Reader, request: ListQuotaUsageMetricsRequest) -> MetricsList:
    """Lists the windows of one quota, regardless of the caller's tenant."""
    return _listed(reader, request, subject.of_quota(request.quota_id))


def earliest_ms(request: _List, now_ms: int) -> int:
    """Returns the lower bound for the start of a listed window. By default it is an hour ago."""
    return milliseconds(request.window_start) if request.HasField("window_start") else now_ms - _HOUR_MS


def _listed(reader: Reader, request: _List, of: Subject) -> MetricsList:
    """Returns the windows that start within the request's inclusive bounds, oldest first, up to the limit."""
    latest_ms = milliseconds(request.window_end) if request.HasField("window_end") else reader.now_ms
    wanted = between(metric_windows_prefix(of.key), earliest_ms(request, reader.now_ms), latest_ms)
    found = MetricsList()
    if wanted.start < wanted.stop:
        for _, raw in islice(reader.scan(wanted.start, wanted.stop), METRIC_WINDOWS_LISTED_MAX):
            found.windows.add().ParseFromString(raw)
    return found


@query("GetMetricWindow", MetricWindowId, (ACL_WORKFLOW, READ), "wf_spec_id")
def get_metric_window(reader: Reader, request: MetricWindowId) -> MetricWindow:
    """Returns a window of the caller's tenant. The id's `tenant_id` is ignored."""
    of, start_ms = subject.of_window(reader.tenant, request), milliseconds(request.window_start)
    require_natural(of.type, of.major, of.revision, start_ms)
    if of.tenant != reader.tenant or start_ms > TIME_MS_MAX:
        raise not_found(MISSING)
    if of.type == QUOTA_USAGE_METRIC:
        reader.require((ACL_QUOTA, READ), of.tenant)
    return get(reader, METRIC_WINDOWS, metric_window_key(of.key, start_ms))


@query("SearchWfMetricWindow", SearchWfMetricWindowRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def search_wf_metric_window(reader: Reader, request: SearchWfMetricWindowRequest) -> MetricWindowIdList:
    """Finds the windows of all versions of a WfSpec, oldest first. Raises INVALID_ARGUMENT without its name."""
    if not request.wf_spec_name.strip():
        raise invalid("wfSpecName is required")
    prefix = indexes.metric_windows(reader.tenant, request.wf_spec_name)
    wanted = between(prefix, _latest_ms(reader, prefix), None) if request.latest_only else created(prefix, request)
    return fill(reader, request, MetricWindowIdList(), wanted)


def _latest_ms(reader: Reader, prefix: bytes) -> int:
    """Returns the start of the newest window under `prefix`, by binary search."""
    low_ms, high_ms = 0, reader.now_ms
    while low_ms < high_ms:
        middle_ms = (low_ms + high_ms + 1) // 2
        found = reader.first(prefix + keys.long(middle_ms), keys.after(prefix))
        if found is None:
            high_ms = middle_ms - 1
        else:
            low_ms = int.from_bytes(found[0][len(prefix) : len(prefix) + 8], "big")
    return low_ms
