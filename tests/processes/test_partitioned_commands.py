"""Commands that concern every partition, sent through a real gateway: surveys, bulk jobs and quotas."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest
from google.protobuf.message import Message

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob, GetBulkJobRequest
from konik.api.pb.ids_pb2 import TenantId, WfRunId, WfSpecId
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest, PutTaskDefRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest
from konik.api.pb.security_pb2 import PutQuotaRequest, PutTenantRequest
from konik.cluster.callers.quotas import WINDOW_SECONDS
from konik.server.grpc.methods import RPCS
from konik.statemachine.topology import routing, slots
from tests.engine.workshop import compiled, works
from tests.polling import eventually
from tests.processes.partitioned import PartitionedCluster
from tests.processes.published_client import PublishedClient

pytestmark = pytest.mark.slow

TABLE = routing.Routing(routing.even([[]] * 3))
PATHS = {rpc.name: path for path, rpc in RPCS.items()}


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with PartitionedCluster(tmp_path_factory.mktemp("cluster"), size=1, partitions=3) as cluster:
        yield cluster.bootstrap().addresses[0]


def call(address: str, method: str, request: Message, response: Any = None, tenant: str = "default") -> Any:
    with grpc.insecure_channel(address) as channel:
        answer = channel.unary_unary(PATHS[method])(request.SerializeToString(), 60, [("tenantid", tenant)])
    return response and response.FromString(answer)


def run_id(partition: int, prefix: str, tenant: str = "default") -> str:
    ids = (f"{prefix}-{number}" for number in range(slots.COUNT))
    return next(id for id in ids if TABLE.owner(slots.of_wf_run(tenant, WfRunId(id=id))) == partition)


def test_a_live_run_in_the_last_partition_prevents_the_deletion_of_its_workflow(address: str) -> None:
    id, deletion = run_id(2, "live"), DeleteWfSpecRequest(id=WfSpecId(name="guarded"), force=False)
    call(address, "PutTaskDef", PutTaskDefRequest(name="unserved"))
    call(address, "PutWfSpec", compiled(works("unserved"), "guarded"))
    call(address, "RunWf", RunWfRequest(wf_spec_name="guarded", id=id))
    with pytest.raises(grpc.RpcError, match=f"such as {id}"):
        call(address, "DeleteWfSpec", deletion)
    call(address, "DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=id)))
    call(address, "DeleteWfSpec", deletion)


def test_an_incident_is_resolved_in_all_partitions(address: str) -> None:
    async def crash() -> None:
        raise ValueError("out of paper")

    def incident() -> Any:
        found = call(address, "ListIncidents", ListIncidentsRequest(wf_spec_name="crashing"), IncidentList).results
        return found and found[0].wf_runs == 3 and found[0]

    def finished() -> Any:
        now = call(address, "GetBulkJob", GetBulkJobRequest(id=job.id), BulkJob)
        return now.status == BULK_JOB_COMPLETED and now

    with PublishedClient(address) as client:
        client.work(crash, "crash")
        client.deploy("crashing", works("crash"))
        for partition in TABLE.partitions:
            client.run("crashing", run_id(partition, "crashing"))
        id = eventually(incident, "all three runs are in one incident").id
    request = ResolveIncidentRequest(wf_spec_name="crashing", id=id, action=ResolveIncidentRequest.SKIP)
    job = call(address, "ResolveIncident", request, BulkJob)
    assert job.incident_resolution.total == 3
    assert eventually(finished, "the job finishes").incident_resolution.succeeded == 3


def test_a_quota_limits_all_partitions_together(address: str) -> None:
    def is_admitted(partition: int) -> bool:
        id = WfRunId(id=run_id(partition, "absent", "slow"))
        try:
            call(address, "DeleteWfRun", DeleteWfRunRequest(id=id), tenant="slow")
        except grpc.RpcError as error:
            assert error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
            return False
        return True

    call(address, "PutTenant", PutTenantRequest(id="slow"))
    call(address, "PutQuota", PutQuotaRequest(tenant=TenantId(id="slow"), write_requests_per_second=2))
    started = time.monotonic()
    with ThreadPoolExecutor(6) as pool:
        admitted = sum(pool.map(is_admitted, [*TABLE.partitions] * 10))
    windows = 1 + (time.monotonic() - started) // WINDOW_SECONDS  # A slow machine only raises the bound.
    assert 1 <= admitted <= windows
