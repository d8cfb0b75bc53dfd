"""The view of the queues and an operator's actions, over several partitions and a split."""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.calls_pb2 import PauseQueuesRequest
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.overview_pb2 import ListTaskQueuesRequest, TaskQueueList
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from tests.engine.invariants import check_call_lists
from tests.engine.partitions import bulk_jobs as commands
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting

cluster = commands.cluster


async def view(cluster):
    return TaskQueueList.FromString((await Gateway(cluster).query("ListTaskQueues", ListTaskQueuesRequest())).body)


async def incidents(cluster):
    return IncidentList.FromString((await Gateway(cluster).query("ListIncidents", ListIncidentsRequest())).body).results


@in_simulated_time
async def test_the_unserved_calls_of_all_partitions_are_one_incident_and_move_together(cluster):
    commands.start_everywhere(cluster, "wf", 24)
    split = Splitting(cluster.partitions)
    split.fork()
    split.finish()
    cluster.wait(30)
    (incident,) = await incidents(cluster)
    request = ResolveIncidentRequest(wf_spec_name="wf", id=incident.id, action="MOVE", to_queue="other")
    moved = commands.finish(cluster, call(cluster, "ResolveIncident", request, BulkJob)).incident_resolution
    assert incident.wf_runs == moved.total == moved.succeeded == 24
    assert [(each.name, each.queued) for each in (await view(cluster)).results[0].queues] == [("other", 24)]
    for partition in cluster.partitions:
        check_call_lists(partition.view)


@in_simulated_time
async def test_a_worker_that_only_partition_0_knows_serves_all_partitions(cluster):
    cluster.partitions[1].start(cluster.run_id(1), "wf")
    call(cluster, "RegisterTaskWorker", RegisterTaskWorkerRequest(task_def_id={"name": "work"}, task_worker_id="old"))
    cluster.wait(30)
    assert not await incidents(cluster)
    assert (await view(cluster)).results[0].queues[0].workers == ["old"]
    move = ResolveIncidentRequest(queues={"task": "work"}, action="MOVE", to_queue="other")
    commands.finish(cluster, call(cluster, "ResolveIncident", move, BulkJob))
    cluster.wait(30)
    assert "only the default queue" in (await incidents(cluster))[0].pattern


@in_simulated_time
async def test_a_pause_reaches_every_partition(cluster):
    commands.start_everywhere(cluster, "wf", 12)
    call(cluster, "PauseQueues", PauseQueuesRequest(queues={"task": "work"}))
    cluster.deliver()
    assert not any(partition.poll("work") for partition in cluster.partitions)
    assert len((await view(cluster)).paused) == 1
    call(cluster, "PauseQueues", PauseQueuesRequest(queues={"task": "work"}, resume=True))
    cluster.deliver()
    assert [len(partition.deliveries) for partition in cluster.partitions] == [1, 1, 1]
