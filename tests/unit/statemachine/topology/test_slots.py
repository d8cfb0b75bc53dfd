import pytest

from konik.api.pb.ids_pb2 import BulkJobId, CorrelatedEventId, ExternalEventDefId, ScheduledWfRunId, WfRunId
from konik.statemachine.storage import tables
from konik.statemachine.topology import routing, slots


@pytest.mark.parametrize("root", ["order", "order_17", "x" * 47, "x" * 79, "é" * 100])
def test_a_run_its_descendants_and_their_keys_share_a_slot(root):
    id = WfRunId(id=root)
    slot = slots.of_wf_run("t", id)
    for _ in range(4):
        assert slots.of_wf_run("t", id) == slots.of_key(tables.wf_run_key("t", id)) == slot
        id = WfRunId(id="c" * 32, parent_wf_run_id=id)


def test_the_keys_of_other_homes_have_the_slot_of_their_id():
    event = CorrelatedEventId(key="k", external_event_def_id=ExternalEventDefId(name="paid"))
    schedule, job = ScheduledWfRunId(id="s"), BulkJobId(id="j")
    assert slots.of_key(tables.event_queue_key("t", event) + b"\0\1") == slots.of_correlation("t", event)
    assert slots.of_key(tables.schedule_state_key("t", schedule)) == slots.of_schedule("t", schedule)
    assert slots.of_key(tables.bulk_job_key("t", job)) == slots.of_bulk_jobs("t")
    assert slots.of_key(tables.task_def_key("t", "greet")) is None


def test_the_first_table_gives_each_partition_an_equal_share():
    table = routing.Routing(routing.even([["a"]] * 3))
    owners = [table.owner(slot) for slot in range(slots.COUNT)]
    assert [owners.count(partition) for partition in table.partitions] == [1365, 1365, 1366]
    assert routing.SINGLE.owner(slots.COUNT - 1) == 0
