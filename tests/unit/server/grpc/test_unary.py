"""Calls with one answer: what reaches the node, what reaches the caller, and what never does."""

import asyncio
import gc
from types import SimpleNamespace

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from google.rpc.error_details_pb2 import RetryInfo
from google.rpc.status_pb2 import Status

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.cluster.callers.proposer import QUEUE_FULL
from konik.server.auth.callers import Listener
from konik.server.grpc.methods import RPCS
from konik.server.grpc.unary import Unary
from konik.statemachine.entry import ClientId, ok, refused
from konik.statemachine.registry import MethodKind
from konik.statemachine.rejection import Code, Rejection
from tests.unit.server.conftest import PATHS, routed

pytestmark = pytest.mark.asyncio

UNARY = sorted((rpc.name, rpc.kind, rpc.request) for rpc in RPCS.values() if rpc.kind is not MethodKind.STREAM)
DENIED = refused(Code.PERMISSION_DENIED, "Tenant not allowed")
ANSWER = b"\xfa\x7f\x06answer"
"""Any message can read it, as an unknown field."""
MALFORMED = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"


async def test_a_method_goes_to_the_node_as_what_it_is_registered_for(serving, client):
    serving.answer = lambda: ok(ANSWER)
    for name, kind, request_type in UNARY:
        serving.calls.clear()
        body, trailers = await client.call(name, request_type().SerializeToString())
        assert body == ANSWER, name
        assert trailers["konik-time"] == "1234", name
        [(called, call, _, _)] = serving.calls
        assert called == ("command" if kind is MethodKind.COMMAND else "query"), name
        assert (call.method, call.tenant, call.principal, call.client_id, call.stale) == (
            name,
            "default",
            "anonymous",
            None,
            False,
        )


async def test_malformed_bytes_never_reach_the_node(serving, client):
    for name, _, request_type in UNARY:
        error = await client.refusal(name, MALFORMED)
        assert error.code() is grpc.StatusCode.INVALID_ARGUMENT, name
        assert f"cannot be read as {request_type.DESCRIPTOR.name}" in error.details(), name
        assert serving.calls == [], name


async def test_a_request_beyond_a_limit_never_reaches_the_node(serving, client):
    error = await client.refusal("ScheduleWf", ScheduleWfRequest(cron_expression="0," * 1_500_000).SerializeToString())
    assert error.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert error.details() == "ScheduleWfRequest.cron_expression has 3,000,000 bytes; the limit is 2,048"
    assert serving.calls == []


async def test_a_method_that_the_contract_does_not_have_is_unimplemented(client):
    assert (await client.refusal("NoSuchMethod")).code() is grpc.StatusCode.UNIMPLEMENTED


async def test_commands_of_nodes_cannot_be_called(client):
    for name in ("konik.OfferTickets", "konik.ForgetNode"):
        assert (await client.refusal(name)).code() is grpc.StatusCode.UNIMPLEMENTED


async def test_unknown_fields_are_discarded_before_the_request_is_proposed(serving, client):
    known = RunWfRequest(wf_spec_name="spec")
    await client.call("RunWf", known.SerializeToString() + b"\xfa\x3f\x03new")
    assert serving.calls[0][2] == known.SerializeToString(deterministic=True)


async def test_equal_requests_reach_the_node_as_equal_bytes(serving, client):
    one, other = RunWfRequest(), RunWfRequest()
    for request, order in ((one, "abc"), (other, "cba")):
        for name in order:
            request.variables[name].int = ord(name)
        await client.call("RunWf", request.SerializeToString())
    assert serving.calls[0][2] == serving.calls[1][2]


async def test_the_last_tenant_counts_and_blanks_around_it_do_not(serving, client):
    await client.call("Whoami", metadata=(("tenantid", "first"), ("tenantid", " second ")))
    assert serving.calls[0][1].tenant == "second"


async def test_an_empty_tenant_is_not_the_default_one(serving, client):
    await client.call("Whoami", metadata=(("tenantid", ""),))
    assert serving.calls[0][1].tenant == ""


async def test_a_request_id_travels_with_its_time(serving, client):
    await client.call("RunWf", metadata=(("konik-request-id", "abc"), ("konik-request-time", "99")))
    assert serving.calls[0][1].client_id == ClientId("abc", 99)


@pytest.mark.parametrize(
    "metadata",
    (
        (("konik-request-id", "abc"),),
        (("konik-request-id", ""), ("konik-request-time", "99")),
        (("konik-request-id", "x" * 129), ("konik-request-time", "99")),
        (("konik-request-id", "abc"), ("konik-request-time", "soon")),
        (("konik-request-id", "abc"), ("konik-request-time", "-1")),
        (("konik-request-id", "abc"), ("konik-request-time", "9" * 30)),
    ),
)
async def test_a_request_id_that_cannot_be_one_is_refused(serving, client, metadata):
    error = await client.refusal("RunWf", metadata=metadata)
    assert error.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert "konik-request-" in error.details()
    assert serving.calls == []


async def test_a_caller_may_ask_for_what_this_node_has(serving, client):
    await client.call("Whoami", metadata=(("konik-read", "stale"),))
    assert serving.calls[0][1].stale


async def test_a_caller_may_ask_for_the_last_ones_first(serving, client):
    await client.call("SearchWfRun", metadata=(("konik-order", "last-first"),))
    await client.call("SearchWfRun")
    assert [call.last_first for _, call, _, _ in serving.calls] == [True, False]


async def test_the_values_of_option_headers_ignore_case(serving, client):
    await client.call("SearchWfRun", metadata=(("konik-order", "Last-First"), ("konik-read", "STALE")))
    assert serving.calls[0][1].last_first and serving.calls[0][1].stale


async def test_other_values_of_option_headers_select_the_default_as_in_71a44a8(serving, client):
    await client.call("SearchWfRun", metadata=(("konik-order", "first-first"), ("konik-read", "linearisable")))
    assert not serving.calls[0][1].last_first and not serving.calls[0][1].stale


async def test_the_callers_deadline_reaches_the_node(serving, client):
    await client.call("Whoami", timeout=7)
    # gRPC sends a deadline in coarse units, rounded up.
    assert 5 < serving.calls[0][3] < 7.2


async def test_a_call_whose_deadline_passes_is_cancelled_at_the_node(serving, client):
    cancelled = asyncio.Event()

    async def never():
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()

    serving.answer = never
    error = await client.refusal("RunWf", timeout=0.2)
    assert error.code() is grpc.StatusCode.DEADLINE_EXCEEDED
    await asyncio.wait_for(cancelled.wait(), 5)


@pytest.mark.parametrize("code", [code for code in Code if code is not Code.OK])
async def test_a_refusal_arrives_with_its_status_its_text_and_the_time(serving, client, code):
    serving.answer = lambda: refused(code, "why: ä")
    error = await client.refusal("RunWf")
    assert error.code().value[0] == code
    assert error.details() == "why: ä"
    assert dict(list(error.trailing_metadata()))["konik-time"] == "1234"


async def test_a_full_queue_says_when_to_come_again(serving, client):
    serving.answer = lambda: QUEUE_FULL
    error = await client.refusal("RunWf")
    packed = Status.FromString(dict(list(error.trailing_metadata()))["grpc-status-details-bin"])
    retry = RetryInfo()
    assert packed.code == Code.RESOURCE_EXHAUSTED
    assert packed.details[0].Unpack(retry)
    assert retry.retry_delay.ToMilliseconds() == 500


async def test_what_is_too_large_for_ever_says_nothing_of_coming_again(serving, client):
    serving.answer = lambda: refused(Code.RESOURCE_EXHAUSTED, "the WfRun would be too large")
    error = await client.refusal("RunWf")
    assert "grpc-status-details-bin" not in dict(list(error.trailing_metadata()))


async def test_a_request_above_the_size_limit_is_refused_without_details(serving, client):
    error = await client.refusal("RunWf", b"\x0a" + b"x" * (13 << 20))
    assert error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    assert "grpc-status-details-bin" not in dict(list(error.trailing_metadata()))
    assert serving.calls == []


async def test_a_follower_names_the_leader_and_a_leader_nobody(serving, client):
    _, trailers = await client.call("RunWf")
    assert "konik-leader" not in trailers
    serving.leader_elsewhere = "other:2023"
    _, trailers = await client.call("RunWf")
    assert trailers["konik-leader"] == "other:2023"


async def test_a_query_says_how_long_the_node_was_at_it(serving, client):
    _, trailers = await client.call("Whoami")
    name, milliseconds = trailers["server-timing"].split(";dur=")
    assert name == "total" and 0 < float(milliseconds) < 5_000
    _, trailers = await client.call("RunWf")
    assert "server-timing" not in trailers


async def test_a_node_that_stops_begins_nothing_new(serving, client):
    serving.draining = True
    error = await client.refusal("RunWf")
    assert error.code() is grpc.StatusCode.UNAVAILABLE
    assert "call another one" in error.details()
    assert serving.calls == []


async def test_a_node_that_stops_takes_reports_to_the_last(serving, client):
    serving.draining = True
    await client.call("ReportTask")
    assert [call.method for _, call, _, _ in serving.calls] == ["ReportTask"]


async def test_an_unexpected_error_shows_nothing_of_itself(serving, client):
    def fail():
        raise RuntimeError("secret detail")

    serving.answer = fail
    error = await client.refusal("RunWf")
    assert error.code() is grpc.StatusCode.INTERNAL
    assert "secret" not in error.details()
    assert "Traceback" not in error.details()


async def test_a_call_is_refused_for_what_it_is_about_before_it_reaches_the_node(serving, client):
    mine, theirs = (RunWfRequest(wf_spec_name=name).SerializeToString() for name in ("mine", "theirs"))
    serving.forbidden = [theirs]
    assert (await client.refusal("RunWf", theirs)).code() is grpc.StatusCode.PERMISSION_DENIED
    assert serving.calls == []
    await client.call("RunWf", mine)


async def test_who_may_not_call_is_refused_before_anything_runs(serving, client):
    for name, _, _ in UNARY:
        serving.refusals.clear()
        serving.refusals.extend([DENIED] * 2)
        error = await client.refusal(name)
        assert (error.code(), error.details()) == (grpc.StatusCode.PERMISSION_DENIED, "Tenant not allowed"), name
        assert serving.calls == [], name


async def test_a_tenant_that_another_node_has_just_created_may_call(serving, client):
    serving.refusals.append(DENIED)  # until this node has caught up
    await client.call("RunWf")
    assert len(serving.calls) == 1


async def test_a_node_that_cannot_catch_up_denies_nothing(serving, client):
    serving.refusals.append(DENIED)
    serving.late = refused(Code.UNAVAILABLE, "no leader")
    assert (await client.refusal("RunWf")).code() is grpc.StatusCode.UNAVAILABLE
    assert serving.calls == []


async def test_callers_are_held_until_a_new_cluster_has_begun(serving, client):
    serving.refusals.extend([refused(Code.UNAVAILABLE, "Server Initializing")] * 2)
    await client.call("GetTaskDef", TaskDefId(name="x").SerializeToString())
    assert len(serving.calls) == 1


async def test_a_cluster_that_never_begins_lets_its_callers_go(serving, client, monkeypatch):
    monkeypatch.setattr("konik.cluster.partitions.local.START_SECONDS_MAX", 0.1)
    serving.refusals.extend([refused(Code.UNAVAILABLE, "Server Initializing")] * 10)
    error = await client.refusal("Whoami", Empty().SerializeToString())
    assert error.code() is grpc.StatusCode.UNAVAILABLE


async def test_the_node_says_how_it_is(client):
    body, _ = await client.call("/konik.v1.Cluster/Status")
    assert NodeStatus.FromString(body).node == "n1"


async def test_refused_calls_are_freed_without_the_garbage_collector(serving, port):
    serving.answer = lambda: refused(Code.NOT_FOUND, "no such run")
    gc.collect()
    gc.disable()
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
            for _ in range(20):
                assert await channel.unary_unary(PATHS["GetWfRun"])(b"").code() is grpc.StatusCode.NOT_FOUND
        assert sum(type(each) is grpc.aio.AbortError for each in gc.get_objects()) < 5
    finally:
        gc.enable()


async def test_who_follows_an_answer_is_told_no_more_once_their_token_has_ended(serving):
    is_active = True

    async def identify(context):
        if not is_active:
            raise Rejection(Code.UNAUTHENTICATED, "Token is not active")
        return "ada"

    async def follow(call, request):
        while True:
            yield ok(b"news")

    serving.follow = follow
    unary = Unary(RPCS[PATHS["GetWfRun"]], routed(serving), Listener(identify))
    results = unary.follow(b"", SimpleNamespace(invocation_metadata=tuple))
    assert await anext(results) == ok(b"news")
    is_active = False
    assert (await anext(results)).code is Code.UNAUTHENTICATED
    assert await anext(results, None) is None
