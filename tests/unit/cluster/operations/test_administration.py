"""Status, leadership, audit and backup requests to a node with several replicas."""

import pytest

from konik.api.pb.cluster_pb2 import AuditRecord, AuditRequest, BackupRequest, TransferLeadershipRequest
from konik.api.pb.forks_pb2 import SplitRecord
from konik.api.pb.splits_pb2 import Split
from konik.cluster.operations.administration import Administration
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.splits import plans
from tests.unit.cluster.operations.replicas import FakeNode

pytestmark = pytest.mark.asyncio


@pytest.fixture
def node(tmp_path):
    node = FakeNode(tmp_path)
    node.place(["n1", "n2"], ["n2", "n3"], ["n1", "n3"])
    return node


@pytest.fixture
def administration(node):
    return Administration(node, node.config)


async def audited(administration):
    parts = [part async for part in administration.audit(AuditRequest())]
    return [(record.time_ms, record.partition, record.index) for part in parts for record in part.records]


async def test_the_status_of_a_cluster_with_one_partition_lists_none(tmp_path):
    node = FakeNode(tmp_path)
    assert not (await Administration(node, node.config).status()).partitions


async def test_the_status_lists_all_partitions_and_the_replicas_that_answer(node, administration):
    node.replicas[3].is_down = True
    status = await administration.status()
    assert [(each.slots, each.nodes, each.HasField("replica")) for each in status.partitions] == [
        (1024, ["n1"], True),
        (1024, ["n1", "n2"], True),
        (1024, ["n2", "n3"], False),
        (1024, ["n1", "n3"], False),
    ]
    assert (status.term, status.partitions[1].replica.term, status.state_bytes) == (1, 2, 20)


@pytest.mark.parametrize("phase", [Split.PREPARING, Split.ROLLED_BACK, Split.DONE])
async def test_the_status_has_the_latest_split_unless_it_is_done(node, administration, phase):
    node.replicas[0].store.put(plans.KEY, SplitRecord(progress=Split(id=1, phase=phase)).SerializeToString())
    status = await administration.status()
    assert status.HasField("split") == (phase != Split.DONE)
    assert [each.first_slot for each in status.partitions] == [0, 1024, 2048, 3072]


async def test_a_transfer_goes_to_the_replica_of_its_partition(node, administration):
    await administration.transfer(TransferLeadershipRequest(node="n2", partition=1))
    node.replicas[1].transfer_leadership.assert_called_once_with("n2")
    node.replicas[0].transfer_leadership.assert_not_called()


@pytest.mark.parametrize(("partition", "reason"), [(2, "n1 holds no replica"), (4, "there is no partition 4")])
async def test_a_transfer_of_a_partition_that_the_node_lacks_is_refused(administration, partition, reason):
    with pytest.raises(Rejection, match=reason):
        await administration.transfer(TransferLeadershipRequest(partition=partition))


async def test_audit_records_are_merged_by_time_and_keep_the_order_of_their_log(node, administration):
    node.replicas[0].records = [AuditRecord(time_ms=20, index=900)]
    node.replicas[1].records = [AuditRecord(time_ms=time, index=index) for time, index in ((10, 1), (20, 2), (20, 3))]
    node.replicas[3].records = [AuditRecord(time_ms=15, index=1)]
    assert await audited(administration) == [(10, 1, 1), (15, 3, 1), (20, 0, 900), (20, 1, 2), (20, 1, 3)]


async def test_an_audit_trail_that_breaks_off_is_an_error(node, administration):
    node.replicas[1].records = [AuditRecord(time_ms=10), Rejection(Code.UNAVAILABLE, "the link was lost")]
    with pytest.raises(Rejection, match="the link was lost"):
        await audited(administration)


async def test_a_client_that_would_not_report_its_backup_gets_none(administration):
    with pytest.raises(Rejection, match="too old to take a backup: upgrade it"):
        await anext(administration.backup(BackupRequest(accepts_partitions=True, accepts_compression=True)))
