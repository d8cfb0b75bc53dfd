"""The request of a bulk deletion, a workflow whose runs it can delete, and a search for those that remain."""

from typing import Any

from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.workflow import WorkflowThread

from konik.api.pb.bulk_job_pb2 import BulkDeleteWfRun
from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from tests.engine.workshop import Cluster

LATEST = Timestamp(seconds=10_000_000)


def ends_at_once(wf: WorkflowThread) -> None: ...


def deletion(
    name: str = "wf", status: int = COMPLETED, earliest: int = 0, latest: Timestamp = LATEST
) -> BulkDeleteWfRun:
    made = BulkDeleteWfRun(wf_spec_name=name, earliest_start=Timestamp(seconds=earliest), latest_start=latest)
    made.wf_run_status = status
    return made


def runs(cluster: Cluster, **criteria: Any) -> list[str]:
    found = cluster.get("SearchWfRun", SearchWfRunRequest(**criteria), WfRunIdList)
    return [id.id for id in found.results]
