import pytest
from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.entry import ClientId
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.topology import routes, routing, slots
from konik.statemachine.topology.routes import Reach, Route
from konik.testing.engine import Engine

RPCS = {name: method for name, method in METHODS.items() if method.kind is not MethodKind.INTERNAL}
TABLE = routing.Routing(routing.even([["a"]] * 3))
CALLER = "default", "anonymous"


def partition(number: int) -> Engine:
    """Returns one of three partitions. It has the workflow `empty`."""
    engine, spec = Engine(), PutWfSpecRequest(name="empty", entrypoint_thread_name="main")
    nodes = spec.thread_specs["main"].nodes
    nodes["start"].entrypoint.SetInParent()
    nodes["start"].outgoing_edges.add(sink_node_name="end")
    nodes["end"].exit.SetInParent()
    engine.call("PutWfSpec", spec)
    engine.view.put(routing.TABLE_KEY, TABLE.table.SerializeToString())
    engine.view.put(routing.NUMBER_KEY, keys.number(number))
    engine.machine.replaced()
    return engine


def run_ids_in(message: Message, depth: int = 2) -> list[WfRunId]:
    """Returns the fields of a request that identify a run, directly or as part of another id."""
    if isinstance(message, WfRunId):
        return [message]
    parts = [
        getattr(message, field.name)
        for field in message.DESCRIPTOR.fields
        if depth and field.message_type and field.message_type.name.endswith("Id")
    ]
    return [id for part in parts if isinstance(part, Message) for id in run_ids_in(part, depth - 1)]


def test_every_rpc_has_a_route():
    assert routes.RULES.keys() == RPCS.keys()


def test_a_request_that_names_a_run_goes_to_the_slot_of_that_run():
    expected = Route(Reach.SLOT, slots.of_wf_run("default", WfRunId(id="order")))
    for name, method in RPCS.items():
        request = method.request()
        ids = run_ids_in(request)
        for id in ids:
            id.id = "order"
        route = routes.route(name, *CALLER, ClientId("c", 1), request)
        if name != "ScheduleWf":  # Its parent_wf_run_id is that of its runs.
            assert (route == expected) == bool(ids), name


def test_no_command_goes_to_several_partitions():
    for name, method in RPCS.items():
        if method.kind is MethodKind.COMMAND:
            assert routes.route(name, *CALLER, ClientId("c", 1), method.request()).reach not in (Reach.ANY, Reach.ALL)


def test_a_partition_refuses_every_call_for_a_slot_of_another():
    engines = [partition(number) for number in TABLE.partitions]
    for name, method in RPCS.items():
        request = method.request()
        route = routes.RULES[name]("default", request)
        if route is None or route.reach is not Reach.SLOT:
            continue
        for number, engine in enumerate(engines):
            if method.kind is MethodKind.COMMAND:
                result = engine.answer(name, request)
            elif name == "ReadStream":  # A gateway serves it, and asks the partition for the run.
                result = engine.machine.query("GetWfRun", *CALLER, request.wf_run_id.SerializeToString())
            else:
                result = engine.machine.query(name, *CALLER, request.SerializeToString())
            assert routing.refused_slot(result) == (None if number == TABLE.owner(route.slot) else route.slot), name


@pytest.mark.parametrize(
    "method, request_, slot_of",
    [
        ("RunWf", RunWfRequest(wf_spec_name="empty"), lambda raw: slots.of_wf_run("default", WfRun.FromString(raw).id)),
        (
            "ScheduleWf",
            ScheduleWfRequest(wf_spec_name="empty", cron_expression="0 0 * * *"),
            lambda raw: slots.of_schedule("default", ScheduledWfRun.FromString(raw).id),
        ),
    ],
)
def test_a_generated_id_is_in_the_partition_to_which_its_request_is_routed(method, request_, slot_of):
    engines = [partition(number) for number in TABLE.partitions]
    for text in "abcdef":
        client_id = ClientId(text, engines[0].now_ms)
        slot = routes.route(method, *CALLER, client_id, request_).slot
        results = [engine.answer(method, request_, client_id) for engine in engines]
        assert TABLE.owner(slot_of(results.pop(TABLE.owner(slot)).body)) == TABLE.owner(slot)
        assert [routing.refused_slot(result) for result in results] == [slot, slot]


def test_the_refusal_of_a_schedule_with_a_derived_id_names_its_slot():
    request = ScheduleWfRequest(wf_spec_name="empty", cron_expression="0 0 * * *", options={})
    assert routes.route("ScheduleWf", *CALLER, None, request) == routes.ANY
    results = [partition(number).answer("ScheduleWf", request) for number in TABLE.partitions]
    (accepted,) = [result for result in results if result.code is Code.OK]
    id = ScheduledWfRun.FromString(accepted.body).id
    assert {routing.refused_slot(result) for result in results} == {None, slots.of_schedule("default", id)}


def test_a_refusal_is_kept_for_the_number_of_the_command_but_not_for_its_client_id():
    request = RunWfRequest(wf_spec_name="empty", id="order")
    slot = routes.route("RunWf", *CALLER, None, request).slot
    engine = partition((TABLE.owner(slot) + 1) % 3)
    command = engine.command("RunWf", request, ClientId("c", engine.now_ms))
    assert routing.refused_slot(engine.apply(command)[0]) == slot

    engine.view.put(routing.NUMBER_KEY, keys.number(TABLE.owner(slot)))
    assert routing.refused_slot(engine.apply(command)[0]) == slot
    assert engine.answer("RunWf", request, command.client_id).code is Code.OK
