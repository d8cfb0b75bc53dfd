"""Deploys versions of the workflow `buy` on several partitions, and starts and observes its runs."""

from konik.api.pb.bulk_migration_pb2 import SwitchRule
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, to_value
from konik.sdk.language.attempts import run_blocking
from konik.testing.client import EngineClient
from tests.engine.partitions.routed import call

RULE = SwitchRule(wf_spec_id={"name": "buy", "revision": 1})


paid = Event("paid", str)


def deploy(cluster, flow):
    run_blocking(EngineClient(cluster.partitions[0]).deploy(flow))
    cluster.deliver()


def start(cluster, number):
    request = RunWfRequest(wf_spec_name="buy", id=f"run-{number}", variables={"number": to_value(number)})
    cluster.home(request.id).call("RunWf", request)


def revision(cluster, number):
    return call(cluster, "GetWfRun", WfRunId(id=f"run-{number}"), WfRun).wf_spec_id.revision
