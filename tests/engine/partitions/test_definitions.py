"""Founding a cluster with several partitions, and the copies of partition 0's definitions."""

import pytest

from konik.api.pb.courier_pb2 import CopyAllDefinitions, MessageBatch
from konik.api.pb.event_requests_pb2 import PutWorkflowEventDefRequest
from konik.api.pb.ids_pb2 import TaskDefId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import DeleteTaskDefRequest, DeleteWfSpecRequest
from konik.api.pb.registrations_pb2 import Registration, UnchangedDefinition
from konik.api.pb.routing_pb2 import InitialisePartition
from konik.api.pb.security_pb2 import PutPrincipalRequest, PutQuotaRequest, PutTenantRequest
from konik.cluster import courier
from konik.cluster.courier import Lanes
from konik.statemachine import limits
from konik.statemachine.partitions import definitions
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFINITIONS, task_def_key
from konik.statemachine.topology import routing
from tests.engine.partitions.harness import Partitioned
from tests.engine.reading import status_of
from tests.engine.workshop import Cluster, works

TABLE = routing.even([[], ["a"]])


def copied(partition: Cluster) -> dict[bytes, bytes]:
    """Returns the definitions and the table. Without any runs, all index entries are those of definitions."""
    tables = (*DEFINITIONS, keys.INDEX, routing.TABLE_KEY)
    return {key: value for key, value in partition.view.pairs.items() if key.startswith(tables)}


def assert_equal_everywhere(cluster: Partitioned) -> None:
    first, *others = cluster.partitions
    assert [copied(other) for other in others] == [copied(first)] * len(others)
    assert definitions.LOG.summary(first.view).records == 0


def define(first: Cluster) -> None:
    first.call("PutTenant", PutTenantRequest(id="other"))
    principal = PutPrincipalRequest(id="ada")
    principal.per_tenant_acls["other"].acls.add(resources=["ACL_WORKFLOW"], allowed_actions=["READ"])
    first.call("PutPrincipal", principal)
    first.call("PutQuota", PutQuotaRequest(tenant={"id": "other"}, write_requests_per_second=5))
    for first.tenant in ("other", "default"):
        first.put_task_def("pack")
        first.put_event_def("paid")
        first.put_struct_def("empty", "")
        first.call("PutWorkflowEventDef", PutWorkflowEventDefRequest(name="late"))
        first.put_workflow(works("pack"))


def initialise(partition: Cluster, number: int) -> None:
    partition.call("konik.InitialisePartition", InitialisePartition(partition=number, table=TABLE))


def test_every_table_with_the_home_of_definitions_is_copied() -> None:
    shared = {table for table, parts in keys.HOMES.items() if not parts}
    assert shared == {*DEFINITIONS, keys.DELETED_WF_SPEC}


def test_definitions_and_their_indexes_are_the_same_in_every_partition() -> None:
    cluster = Partitioned(3)
    define(cluster.partitions[0])
    cluster.partitions[0].call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name="pack"), force=True))
    cluster.deliver()
    assert_equal_everywhere(cluster)


def test_a_definition_counts_as_unchanged_only_once_every_partition_has_it() -> None:
    cluster = Partitioned(2)
    first = cluster.partitions[0]
    registration = Registration(workflow_event_def={"name": "late"})
    first.call("PutWorkflowEventDef", registration.workflow_event_def)
    assert not first.get("GetUnchangedDefinition", registration, UnchangedDefinition).HasField("response")
    cluster.deliver()
    assert first.get("GetUnchangedDefinition", registration, UnchangedDefinition).HasField("response")


def test_one_partition_logs_no_updates(cluster: Cluster) -> None:
    define(cluster)
    assert not definitions.latest(cluster.view)


def test_a_new_partition_is_ready_only_after_its_full_copy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(courier, "BATCH_RECORDS_MAX", 1)
    cluster = Partitioned(2)
    first, second = cluster.partitions = [Cluster(), Cluster()]
    define(first)
    second.wait(5)
    initialise(first, 0)
    assert second.refusal("konik.ReceiveBatch", MessageBatch(receiver=1)).code is Code.UNAVAILABLE
    assert not definitions.is_ready(second.view, 1)
    initialise(second, 1)
    index = Lanes(first.view)
    while not definitions.is_ready(second.view, 1):
        batch = index.batch(1)
        assert index.on_receipt(batch, cluster.receive(batch))
    assert copied(second) == copied(first)


def test_initialising_can_be_repeated_but_not_changed(cluster: Cluster) -> None:
    initialise(cluster, 1)
    initialise(cluster, 1)
    refused = cluster.refusal("konik.InitialisePartition", InitialisePartition(partition=0, table=TABLE))
    assert (refused.code, routing.own_number(cluster.view)) == (Code.FAILED_PRECONDITION, 1)


def test_a_partition_must_be_in_its_table(cluster: Cluster) -> None:
    refused = cluster.refusal("konik.InitialisePartition", InitialisePartition(partition=2, table=TABLE))
    assert refused.code is Code.INVALID_ARGUMENT


def test_a_cluster_with_runs_cannot_be_founded_again(cluster: Cluster) -> None:
    define(cluster)
    cluster.start()
    refused = cluster.refusal("konik.InitialisePartition", InitialisePartition(table=TABLE))
    assert (refused.code, cluster.machine.routing) == (Code.FAILED_PRECONDITION, routing.SINGLE)


def test_an_update_counts_as_copied_only_when_every_partition_has_it() -> None:
    cluster = Partitioned(3)
    first = cluster.partitions[0]
    first.put_task_def("pack")
    cluster.deliver(down=[2])
    assert not definitions.is_copied(first.view, definitions.latest(first.view))
    cluster.deliver()
    assert definitions.is_copied(first.view, definitions.latest(first.view))


def test_a_receipt_with_a_later_table_does_not_count_because_a_new_partition_may_lack_the_update() -> None:
    cluster = Partitioned(2)
    cluster.partitions[0].put_task_def("pack")
    index = Lanes(cluster.partitions[0].view)
    while index.has_work(1):
        receipt = cluster.receive(batch := index.batch(1))
        receipt.receiver.table_version += 1
        index.on_receipt(batch, receipt)
    assert index.acknowledgement() is None


def test_a_late_update_does_not_bring_a_deleted_definition_back() -> None:
    cluster = Partitioned(2)
    first = cluster.partitions[0]
    first.put_task_def("pack")
    first.call("konik.CopyAllDefinitions", CopyAllDefinitions(after=definitions.latest(first.view)))
    late = MessageBatch(receiver=1, updates=definitions.LOG.after(first.view, 0))
    first.call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name="pack")))
    cluster.deliver()
    cluster.receive(late)
    assert_equal_everywhere(cluster)


def test_each_partition_keeps_a_deleted_wf_spec_while_its_own_runs_need_it() -> None:
    cluster = Partitioned(3)
    first, second, _ = cluster.partitions
    define(first)
    cluster.deliver()
    second.start(id := cluster.run_id(1))
    first.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name="wf"), force=True))
    cluster.deliver()
    cluster.wait(2 * limits.DELETED_WF_SPEC_LOOK_MS / 1000)
    kept = [any(key.startswith(keys.DELETED_WF_SPEC) for key in each.view.pairs) for each in cluster.partitions]
    second.do("pack")
    assert (kept, status_of(second, id)) == ([False, True, False], "COMPLETED")


@pytest.mark.parametrize("recovered", [0, 1])
@pytest.mark.parametrize("changes_again", [True, False])
def test_a_partition_that_has_lost_updates_in_a_recovery_leads_to_a_full_copy(
    recovered: int, changes_again: bool
) -> None:
    cluster = Partitioned(3)
    first, partition = cluster.partitions[0], cluster.partitions[recovered]
    define(first)
    cluster.deliver()
    older = dict(partition.view.pairs)
    first.put_task_def("ship")
    first.call("DeleteTaskDef", DeleteTaskDefRequest(id=TaskDefId(name="pack"), force=True))
    cluster.deliver()
    partition.view.write(dict.fromkeys(partition.view.pairs) | older)
    partition.machine.replaced()
    partition.begin_term(1_000_001)
    if changes_again:
        first.put_task_def("wrap")
    cluster.deliver()
    assert_equal_everywhere(cluster)
    assert (task_def_key("default", "ship") in partition.view.pairs) == bool(recovered)
