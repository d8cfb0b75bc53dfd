"""Plans and starts the recovery of one partition. Any node serves it, also while partition 0 has no leader."""

import grpc

from konik.api.pb.recovery_pb2 import RecoverPartitionRequest, RecoveryPlan
from konik.sdk.admin.node_calls import call_node
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

PATH = "/konik.v1.Cluster/RecoverPartition"
CALL_S = 40.0
ASK_EVERY_S = 0.5


async def plan_recovery(client: Client, partition: int) -> RecoveryPlan:
    """Returns what is left of the partition. It changes nothing."""
    return await _ask(client, RecoverPartitionRequest(partition=partition))


async def start_recovery(client: Client, partition: int, plan: RecoveryPlan) -> None:
    """Starts the recovery. Raises FailedPrecondition if the replicas have changed since the plan was made."""
    await _ask(client, RecoverPartitionRequest(partition=partition, accepted=plan.fingerprint))


async def wait_for_leader(client: Client, partition: int, timeout_s: float) -> str:
    """Returns the recovered partition's leader. Raises KonikError on timeout."""
    until = client.clock.monotonic() + timeout_s
    while client.clock.monotonic() < until:
        await client.clock.sleep(ASK_EVERY_S)
        try:
            status = await cluster_status(client)
        except KonikError:
            continue  # A node does not answer while its replica of partition 0 restarts.
        if partition < len(status.partitions) and (leader := status.partition(partition).leader):
            return leader
    raise KonikError(
        f"partition {partition} has no leader after {timeout_s:g} s. The recovery continues; see the survivor's log, "
        "and `konik health`"
    )


async def _ask(client: Client, request: RecoverPartitionRequest) -> RecoveryPlan:
    """Tries each server in turn. A repeated start does nothing, because the first has outdated its plan."""
    failure: KonikError | None = None
    for address in client.servers.order():
        answer = await call_node(client, address, PATH, request, RecoveryPlan, CALL_S)
        if isinstance(answer, RecoveryPlan):
            client.servers.answered(address)
            return answer
        if answer.code is not grpc.StatusCode.UNAVAILABLE:
            raise answer
        failure = answer
    assert failure is not None, "a client has at least one server"
    raise failure
