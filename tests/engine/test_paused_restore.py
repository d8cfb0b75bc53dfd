"""A partition that was restored paused."""

from konik.api.pb.continuous_backup_pb2 import ResumeClusterRequest, ResumeClusterResponse
from konik.api.pb.enums_pb2 import COMPLETED, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import CommandId, ProcessLost
from konik.statemachine.partitions import restores
from konik.testing.engine import NODE, NONCE
from tests.engine.workshop import works


def resume(cluster) -> bool:
    return cluster.call("konik.ResumeClusterRequest", ResumeClusterRequest(), ResumeClusterResponse).was_paused


def test_a_timer_waits_for_the_resume_and_causes_no_entries(cluster):
    cluster.put_workflow(lambda wf: wf.sleep(5))
    cluster.start()
    cluster.view.put(restores.PAUSED_KEY, b"")
    cluster.wait(60)
    assert cluster.get("GetWfRun", WfRunId(id="run"), WfRun).status == RUNNING
    assert cluster.next_due_ms() is None
    assert resume(cluster)
    assert not resume(cluster)
    assert cluster.get("GetWfRun", WfRunId(id="run"), WfRun).status == COMPLETED


def test_neither_an_old_task_nor_a_new_one_starts_before_the_resume(cluster):
    cluster.put_task_def("work")
    cluster.put_workflow(works("work"))
    cluster.start("old")
    cluster.view.put(restores.PAUSED_KEY, b"")
    cluster.apply(floors=(CommandId(NODE, NONCE, 1),))
    cluster.offer("work", "work")
    cluster.start("new")
    assert not cluster.deliveries
    resume(cluster)
    assert any(isinstance(each, ProcessLost) for each in cluster.effects), "the node must offer its tickets again"
    assert [cluster.poll("work").task_run_id.wf_run_id.id for _ in range(2)] == ["old", "new"]
