"""The table of the queries that need all partitions, and the two steps of answering one."""

from collections.abc import Mapping, Sequence
from typing import Final

from google.protobuf.message import Message

from konik.api.pb import queries_pb2 as queries
from konik.api.pb.calls_pb2 import OpenCallList
from konik.api.pb.export_rows_pb2 import RunRowList
from konik.api.pb.forms_pb2 import AnswerList
from konik.api.pb.incidents_pb2 import IncidentRunList
from konik.api.pb.limits_pb2 import LimitKeyList, LimitList
from konik.api.pb.overview_pb2 import RunList, RunMatchList, ScheduleList
from konik.api.pb.requesters_pb2 import OwnRunList
from konik.api.pb.retention_pb2 import RetentionChangeList
from konik.api.pb.shares_pb2 import Share
from konik.api.pb.webhooks_pb2 import WebhookDeliveryList
from konik.statemachine.context import Reader
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.queries import metrics
from konik.statemachine.queries.merging import summaries, windows
from konik.statemachine.queries.merging.merge import Merge, Shares, Unsettled
from konik.statemachine.queries.merging.pages import paged
from konik.statemachine.queries.shared.pagination import ShareReader
from konik.statemachine.registry import Method
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import routing, slots
from konik.statemachine.topology.routing import Routing

MERGES: Final[Mapping[str, Merge]] = frozendict(
    {
        "SearchWfRun": paged(queries.WfRunIdList),
        "ListRuns": paged(RunList),
        "ListRunRows": paged(RunRowList),
        "ListOwnRuns": paged(OwnRunList),
        "FindRuns": paged(RunMatchList),
        "SearchVariable": paged(queries.VariableIdList),
        "SearchTaskRun": paged(queries.TaskRunIdList),
        "SearchNodeRun": paged(queries.NodeRunIdList),
        "SearchUserTaskRun": paged(queries.UserTaskRunIdList),
        "ListForms": summaries.FORMS,
        "ListAnswers": paged(AnswerList),
        "SearchExternalEvent": paged(queries.ExternalEventIdList, absent=Code.INVALID_ARGUMENT),
        "SearchWorkflowEvent": paged(queries.WorkflowEventIdList, absent=Code.INVALID_ARGUMENT),
        "SearchCorrelatedEvent": paged(queries.CorrelatedEventIdList),
        "ListWebhookDeliveries": paged(WebhookDeliveryList),
        "SearchScheduledWfRun": summaries.SCHEDULE_IDS,
        "ListSchedules": paged(ScheduleList),
        "CountNodeRun": summaries.COUNT,
        "CountTaskRun": summaries.COUNT,
        "CountSteps": summaries.STEPS,
        "GetStepTimes": summaries.STEP_TIMES,
        "PreviewMigration": summaries.MIGRATION,
        "GetTaskTimes": summaries.TASK_TIMES,
        "ListTaskQueues": summaries.TASK_QUEUES,
        "ListCalls": paged(OpenCallList),
        "ListLimits": paged(LimitList, summaries.join_limits),
        "ListSubscriptions": summaries.SUBSCRIPTIONS,
        "ListLimitKeys": paged(LimitKeyList),
        "ListIncidents": summaries.INCIDENTS,
        "ListRetentionChanges": paged(RetentionChangeList),
        "ListIncidentRuns": paged(IncidentRunList),
        "CountRecentRuns": Merge(windows.recent_runs),
        "ListWfMetrics": windows.listed(metrics.list_wf_metrics),
        "ListTaskMetrics": windows.listed(metrics.list_task_metrics),
        "GetMetricWindow": windows.ONE,
        "SearchWfMetricWindow": Merge(windows.search),
        "GetTaskDefMetricsWindow": windows.TASK_SUMS,
        "GetWfSpecMetricsWindow": windows.WF_SUMS,
    }
)


def share_of(method: Method, request: Message, reader: Reader, state: Readable) -> Share:
    """Returns this partition's share of the answer. Raises like the query's handler.

    The routing table is read from `state`. Its key is next to the entry time, so a live view that read it through
    `reader` would wake for every entry.
    """
    merge, sharing = MERGES[method.name], ShareReader(reader)
    sharing.share.slots = _slot_count(routing.current(state), routing.own_number(state))
    try:
        if merge.collect is None:
            response = method.run(sharing, request)
            assert isinstance(response, Message), "only a command returns a StoredAnswer"
            sharing.share.response = response.SerializeToString()
        else:
            merge.collect(sharing, request)
    except Rejection as rejection:
        if rejection.code is not merge.absent:
            raise
        sharing.share.absence.code, sharing.share.absence.message = rejection.code, rejection.message
    return sharing.share


def merged(method: str, request: Message, shares: Sequence[Share], table: Routing, *, last_first: bool) -> Result:
    """Returns the answer that one partition with all objects would give. `shares` are in the partitions' order.

    Raises Unsettled unless the shares cover every slot exactly once, and fit together.
    """
    for partition, share in zip(table.partitions, shares, strict=True):
        if share.slots != _slot_count(table, partition):
            raise Unsettled(partition, "it is being split")
    if all(share.HasField("absence") for share in shares):
        return refused(Code(shares[0].absence.code), shares[0].absence.message)
    return ok(MERGES[method].combine(Shares(request, shares, last_first)).SerializeToString())


def _slot_count(table: Routing, partition: int) -> int:
    ranges = table.table.ranges
    ends = [*(each.first_slot for each in ranges[1:]), slots.COUNT]
    return sum(end - each.first_slot for each, end in zip(ranges, ends, strict=True) if each.partition == partition)
