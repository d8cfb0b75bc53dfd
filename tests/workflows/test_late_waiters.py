"""An event is offered to its key's waiters in batches. A wait that begins between two batches is too late for it."""

from datetime import timedelta

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, to_value, workflow
from konik.statemachine import limits
from konik.testing import Cluster, Run

opened = Event("opened", str)


@workflow
def waits() -> str:
    return opened.wait("shop")


def test_a_wait_that_begins_during_a_broadcast_does_not_get_its_event(monkeypatch):
    cluster = Cluster(waits)
    early = [cluster.start(waits.options(id=f"early-{number:02}")) for number in range(20)]
    monkeypatch.setattr(limits, "FORWARDED_PER_TRANSACTION_MAX", 1)
    monkeypatch.setattr(limits, "SENT_PER_ENTRY_MAX", 1)
    event = PutCorrelatedEventRequest(key="shop", external_event_def_id={"name": "opened"}, content=to_value("now"))
    cluster.engine.call("PutCorrelatedEvent", event)
    request = waits.request()
    request.id = "late"
    cluster.engine.call("RunWf", request, WfRun)
    assert early[-1].status == "RUNNING"
    cluster.skip(timedelta(seconds=1))
    assert [run.result for run in early] == ["now"] * 20
    assert Run(cluster.engine, WfRunId(id="late"), str).status == "RUNNING"
