"""Starts a run on one version of a workflow, and migrates it to another."""

from dataclasses import dataclass
from datetime import timedelta

from google.protobuf import text_format

from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    GetLatestWfSpecRequest,
    MigrateWfSpecRequest,
    PutWfSpecRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Event, sleep, task, to_value, workflow
from konik.testing import Cluster, Run
from tests.durations import HOUR

paid = Event("paid", int)


@dataclass
class Approval:
    approved: bool


@task
def note(text: str) -> str:
    return text


@task
def release(text: str) -> None: ...


class Upgrade:
    """A run of `old`, and a cluster that also has `new`."""

    def __init__(self, old, new, *arguments):
        self.old, self.new = workflow(name="order")(old), workflow(name="order")(new)
        self.cluster = Cluster(self.old, retries=False)
        self.run = self.cluster.start(self.old, *arguments)
        self.cluster.deploy(self.new, force=True)
        self.version = self.cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="order"), WfSpec).id

    def nodes(self, source, target):
        """Finds the first node of each version whose name contains the text."""
        specs = (each.compiled.request.thread_specs["entrypoint"] for each in (self.old, self.new))
        steps = ([name for name, node in spec.nodes.items() if not node.HasField("nop")] for spec in specs)
        return [
            min(n for n in names if text in n) for names, text in zip(steps, (source, target or source), strict=True)
        ]

    def migrate_all(self, source, target=None):
        source, target = self.nodes(source, target)
        request = MigrateWfSpecRequest(old_wf_spec=WfSpecId(name="order"))
        request.migration.new_major_version = self.version.major_version
        request.migration.new_revision = self.version.revision
        thread = request.migration.thread_spec_migrations["entrypoint"]
        thread.new_thread_spec_name, thread.node_migrations[source].new_node_name = "entrypoint", target
        self.cluster.engine.call("MigrateWfSpec", request)
        self.cluster.skip(timedelta(seconds=1))

    def plan(self, source, target, thread="entrypoint"):
        plan = PutWorkflowMigrationPlanRequest(name="plan", old_wfSpec=WfSpecId(name="order"))
        plan.major_version, plan.revision = self.version.major_version, self.version.revision
        plan.thread_migrations[thread].new_thread_name = thread
        plan.thread_migrations[thread].node_migrations[source].new_node_name = target
        self.cluster.engine.call("PutWorkflowMigrationPlan", plan)

    def migrate(self, source, target=None, **values):
        self.plan(*self.nodes(source, target))
        request = ApplyWorkflowMigrationPlanRequest(id={"name": "plan"}, wfRun_id=self.run.id)
        for name, value in values.items():
            given = request.migration_vars_by_thread["entrypoint"].var_assignment_by_var_name[name]
            given.literal_value.CopyFrom(to_value(value))
        self.cluster.engine.call("ApplyWorkflowMigrationPlan", request)
        self.cluster.skip(timedelta(0))

    def pay(self, *amounts):
        for amount in amounts:
            self.cluster.send(paid, "key", amount)

    @property
    def wf_run(self):
        return self.cluster.engine.get("GetWfRun", self.run.id, WfRun)

    @property
    def has_migrated(self):
        return self.wf_run.wf_spec_id == self.version


def waiting() -> str:
    sleep(HOUR)
    return "old"


def renamed(spec):
    """Swaps the names of the temporaries among themselves, so that each name gets another meaning."""
    request = PutWfSpecRequest(name=spec.id.name, entrypoint_thread_name="entrypoint", module=spec.module)
    for name, thread in spec.thread_specs.items():
        request.thread_specs[name].CopyFrom(thread)
    slots = [name for name in spec.thread_specs["entrypoint"].temporaries if name[1:].isdigit()]
    text = text_format.MessageToString(request)
    for old, new in zip(slots, reversed(slots), strict=True):
        text = text.replace(f'\\"{old}\\"', f'\\"<{new}>\\"')
    for name in slots:
        text = text.replace(f"<{name}>", name)
    request = text_format.Parse(text, PutWfSpecRequest())
    request.thread_specs["entrypoint"].temporaries.append("%unused")
    return request


def outcome(cluster, flow, id, plan=None):
    cluster.calls.clear()
    request = flow.request(5, 3)
    request.id, request.major_version, request.revision = id, 0, 0
    cluster.engine.call("RunWf", request)
    run = Run(cluster.engine, WfRunId(id=id), str)
    if plan is not None and run.status == "RUNNING":
        cluster.engine.call("PutWorkflowMigrationPlan", plan)
        apply = ApplyWorkflowMigrationPlanRequest(id={"name": plan.name}, wfRun_id=run.id)
        cluster.engine.call("ApplyWorkflowMigrationPlan", apply)
    cluster.skip(timedelta(0))
    cluster.skip(timedelta(days=30))
    read = run.read()
    ending = (read.status, read.thread_runs[0].output, read.failure.classes[:1], repr(cluster.calls))
    return ending, len(read.old_wf_spec_versions)
