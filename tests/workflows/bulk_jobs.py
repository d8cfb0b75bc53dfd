"""A shop with runs for a bulk job, and the request that selects them."""

from datetime import timedelta
from itertools import groupby

from konik.api.pb.bulk_control_pb2 import ControlWfRunsRequest
from konik.api.pb.bulk_job_pb2 import BulkJob, CreateBulkJobRequest
from konik.api.pb.bulk_migration_pb2 import MigrateWfRunsRequest
from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.overview_pb2 import RunList
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.sdk import Event, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.workflows.run_records import WHY

RUNS = 30


go = Event("go", str)


@task(retries=0)
def charge(cents: int) -> int:
    if cents < 0:
        raise ValueError("a negative amount")
    return cents


@workflow(name="order")
def good(key: str, cents: int = 100) -> int:
    go.wait(key)
    return charge(cents)


@workflow(name="order")
def bad(key: str, cents: int = 100) -> int:
    go.wait(key)
    return charge(cents * 100)


@workflow
def done() -> int:
    return 1


class Shop:
    """Has waiting runs of `good`, three that have failed, and `bad` as the current version."""

    def __init__(self):
        self.cluster = cluster = Cluster(good, done, retries=False)
        self.engine, self.client = cluster.engine, EngineClient(cluster.engine)
        self.runs = [cluster.start(good, f"k{number}") for number in range(RUNS)]
        self.failed = [cluster.start(good, f"f{number}", -1) for number in range(3)]
        for number in range(3):
            cluster.send(go, f"f{number}", "")
            cluster.start(done)
        cluster.deploy(bad)

    def migrate(self, **options):
        request = MigrateWfRunsRequest(migrate={"wf_spec_id": {"name": "order", "revision": 1}, **options})
        return self.engine.call("MigrateWfRuns", request, BulkJob).id.id

    def resolve(self, action, **repair):
        (incident,) = self.cluster.incidents()
        request = ResolveIncidentRequest(wf_spec_name="order", id=incident.id, action=action, repair=repair or None)
        return self.engine.call("ResolveIncident", request, BulkJob).id.id

    def delete(self, name="done", status=COMPLETED, id=None):
        period = {"earliest_start": {"seconds": 1}, "latest_start": {"seconds": 10**10}}
        operation = {"wf_spec_name": name, "wf_run_status": status, **period}
        return self.engine.call(
            "CreateBulkJob", CreateBulkJobRequest(id=id, bulk_delete_wf_run=operation), BulkJob
        ).id.id

    def job(self, id):
        return next(job for job in run_blocking(self.client.bulk_jobs()) if job.id == id)

    def cancel(self, id):
        return run_blocking(self.client.cancel_bulk_job(id))

    def step(self, entries=1):
        """Applies the next entries that are due. Internal errors collect in `engine.unexpected`."""
        for _ in range(entries):
            self.engine.now_ms = max(self.engine.now_ms, self.engine.next_due_ms())
            self.engine.apply()

    def until_ended(self, id):
        for _ in range(10 * RUNS):
            if (job := self.job(id)).state != "running":
                return job
            self.step()
        raise AssertionError(f"{job} does not end")

    def overcharged(self):
        self.cluster.skip(timedelta(minutes=1))
        for number in range(RUNS):
            self.cluster.send(go, f"k{number}", "")
        return sum(run.result != 100 for run in self.runs)


def listed(engine, **search):
    return engine.get_all("ListRuns", SearchWfRunRequest(**search), RunList)


def request_for(action, runs):
    request = ControlWfRunsRequest(action=action, reason=WHY)
    for name, group in groupby(runs, lambda run: run.wf_spec_id.name):
        request.selections.add(wf_spec_name=name, runs=[{"id": run.id, "instance": run.instance} for run in group])
    return request


def has_rows(engine):
    return any(key.startswith(keys.BULK_SELECTION) for key in engine.view.pairs)
