"""Late events, with the run and its key in different partitions."""

from datetime import timedelta

import pytest

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest, ResolveIncidentRequest
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.sdk import Event, workflow
from konik.statemachine.storage import keys
from konik.testing.engine import Refused
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.routed import call
from tests.engine.reading import status_of

DAY_S = 86_400
paid = Event("paid", int)


@workflow
def buy(order: str) -> int:
    try:
        return paid.wait(order, timeout=timedelta(seconds=10))
    except TimeoutError:
        return 0


@pytest.fixture
def cluster():
    cluster = Partitioned(3)
    first = cluster.partitions[0]
    first.put_event_def("paid", "INT", correlated=CorrelatedEventConfig(delete_after_first_correlation=True))
    first.call("PutWfSpec", buy.compiled.request)
    cluster.deliver()
    start(cluster, "first")
    return cluster


def start(cluster, name):
    cluster.partitions[0].start(run := cluster.run_id(0, name), "buy", order=cluster.key(1, "paid"))
    cluster.deliver()
    return run


def send(cluster):
    key = cluster.key(1, "paid")
    request = PutCorrelatedEventRequest(key=key, external_event_def_id={"name": "paid"}, content={"int": 5})
    call(cluster, "PutCorrelatedEvent", request)


def incidents(cluster):
    lists = (partition.get("ListIncidents", ListIncidentsRequest(), IncidentList) for partition in cluster.partitions)
    return [incident for found in lists for incident in found.results]


def test_an_event_is_refused_then_late_and_reaches_a_later_run_only_by_a_rescue(cluster):
    cluster.wait(10)
    cluster.wait(1)
    with pytest.raises(Refused, match="stopped waiting"):
        send(cluster)
    cluster.wait(DAY_S)
    send(cluster)
    cluster.wait(DAY_S)
    (incident,) = incidents(cluster)
    run = start(cluster, "second")
    assert status_of(cluster.partitions[0], run) == "RUNNING"
    request = ResolveIncidentRequest(wf_spec_name="event:paid", id=incident.id, action=ResolveIncidentRequest.RESCUE)
    call(cluster, "ResolveIncident", request)
    cluster.wait(1)
    cluster.wait(1)
    assert (status_of(cluster.partitions[0], run), incidents(cluster)) == ("COMPLETED", [])
    for name in ("first", "second"):
        call(cluster, "DeleteWfRun", DeleteWfRunRequest(id={"id": cluster.run_id(0, name)}))
    cluster.wait(DAY_S)
    assert not [key for key in cluster.partitions[1].view.pairs if key[:1] in (keys.KEY_GUARD, keys.EVENT_QUEUE)]


@pytest.mark.parametrize("is_closed", [False, True])
def test_an_event_is_late_although_its_key_had_not_heard_of_the_end(cluster, is_closed):
    if is_closed:
        cluster.wait(10, down=[1])
        cluster.carry(0)
    else:
        cluster.partitions[0].call("AbortWfRun", AbortWfRunRequest(wf_run_id={"id": cluster.run_id(0, "first")}))
    cluster.partitions[1].wait(1)
    send(cluster)
    cluster.wait(1)
    cluster.wait(1)
    assert status_of(cluster.partitions[0], start(cluster, "second")) == "RUNNING"
    assert [incident.wf_spec_name for incident in incidents(cluster)] == ["event:paid"]
