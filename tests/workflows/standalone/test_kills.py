"""A kill of a job reaches its worker's streams, also one that connects later."""

from konik.api.pb.worker_pb2 import HeldAttempt
from konik.cluster.callers.cancellations import Cancellations
from konik.sdk import task, task_context
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik


def test_a_job_that_was_terminated_can_still_be_killed(monkeypatch):
    notices = []

    @task
    def mail() -> None:
        held = [HeldAttempt(task_run_id=task_context().task_run_id)]
        for options in ([], ["--kill"]):
            konik("terminate", task_context().wf_run_id, *options)
            Cancellations(cluster.engine.view).follow("default", "mail", "worker", lambda: held, notices.append)

    cluster = connect(monkeypatch, Cluster(mail))
    assert cluster.start(mail).failure == "terminated"
    assert [each.is_killed for each in notices] == [False, True]
