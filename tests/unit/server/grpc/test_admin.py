"""What operators ask of one node."""

import asyncio
from contextlib import suppress
from unittest.mock import AsyncMock

import grpc
import pytest
from structlog.testing import CapturingLogger

from konik.api.pb.cluster_pb2 import (
    AddMemberRequest,
    BackupPart,
    BackupRequest,
    RebalanceRequest,
    RemoveMemberRequest,
    TransferLeadershipRequest,
)
from konik.api.pb.ids_pb2 import PrincipalId
from konik.api.pb.security_pb2 import ACL_ALL_RESOURCES, ACL_WORKFLOW, ALL_ACTIONS, Principal, ServerACL, ServerACLs
from konik.cluster.operations.administration import Administration
from konik.cluster.recovery import backup_file
from konik.cluster.store.snapshot import CHUNK_BYTES
from konik.server.auth.operators import is_loopback
from konik.server.grpc import admin
from konik.server.grpc.admin import ADD_MEMBER_PATH, AUDIT_PATH, BACKUP_PATH, REMOVE_MEMBER_PATH, TRANSFER_PATH
from konik.statemachine.entry import ok
from tests.unit.cluster.recovery.partition_making import NEW_BACKUP
from tests.unit.server.conftest import Client, FakeServing

pytestmark = pytest.mark.asyncio


EVERYTHING = ServerACLs(acls=[ServerACL(resources=[ACL_ALL_RESOURCES], allowed_actions=[ALL_ACTIONS])])
SOMETHING = ServerACLs(acls=[ServerACL(resources=[ACL_WORKFLOW], allowed_actions=[ALL_ACTIONS])])


def as_whom(serving: FakeServing, name: str, acls: ServerACLs = EVERYTHING) -> None:
    """The principal that callers count as from now on."""
    serving.answer = lambda: ok(Principal(id=PrincipalId(id=name), global_acls=acls).SerializeToString())


@pytest.fixture(autouse=True)
def _open_as_a_new_cluster_is(serving: FakeServing) -> None:
    as_whom(serving, "anonymous")


async def refusals(client: Client) -> set[tuple[grpc.StatusCode, str]]:
    """What a caller is told who tries everything that operators do."""
    requests = {
        TRANSFER_PATH: TransferLeadershipRequest(node="n2"),
        ADD_MEMBER_PATH: AddMemberRequest(node="n2"),
        REMOVE_MEMBER_PATH: RemoveMemberRequest(node="n2"),
    }
    found = {await client.refusal(path, request.SerializeToString()) for path, request in requests.items()}
    for path in (BACKUP_PATH, AUDIT_PATH):
        with pytest.raises(grpc.aio.AioRpcError) as refused:
            await client.channel.unary_stream(path)(b"").read()
        found.add(refused.value)
    return {(error.code(), error.details()) for error in found}


async def test_who_may_not_do_everything_is_no_operator(serving, client):
    as_whom(serving, "clerk", SOMETHING)
    serving.has_backup(1)
    [(code, message)] = await refusals(client)
    assert code is grpc.StatusCode.PERMISSION_DENIED
    assert message.startswith("clerk may not do this: it takes a principal with ALL_ACTIONS over ACL_ALL_RESOURCES")
    assert serving.transfers == []


async def test_the_log_says_which_operator_has_asked_for_what(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.admin.log", log := CapturingLogger())
    serving.has_backup(1)
    await client.call(TRANSFER_PATH, TransferLeadershipRequest(node="n2").SerializeToString())
    await download(client).read()
    assert [call.kwargs for call in log.calls] == [
        {"principal": "anonymous", "method": "TransferLeadership", "request": {"node": "n2"}},
        {"principal": "anonymous", "method": "Backup"},
    ]


async def test_a_poll_for_the_progress_of_moves_is_not_logged(client, monkeypatch):
    monkeypatch.setattr("konik.server.grpc.admin.log", log := CapturingLogger())
    monkeypatch.setattr(Administration, "_run", AsyncMock(return_value=ok()))
    for action in (RebalanceRequest.SHOW, RebalanceRequest.STOP):
        await client.call(admin.REBALANCE_PATH, RebalanceRequest(action=action).SerializeToString())
    assert [call.kwargs["request"] for call in log.calls] == [{"action": "STOP"}]


async def test_nobody_unknown_is_an_operator_from_another_machine(serving, client, monkeypatch):
    monkeypatch.setattr("konik.server.auth.operators.is_loopback", lambda peer: False)
    serving.has_backup(1)
    [(code, message)] = await refusals(client)
    assert code is grpc.StatusCode.PERMISSION_DENIED
    assert "from other machines only a known administrator may do this" in message
    assert serving.transfers == []
    as_whom(serving, "operator")
    await client.call(TRANSFER_PATH, TransferLeadershipRequest(node="n2").SerializeToString())
    assert serving.transfers == ["n2"]


@pytest.mark.parametrize(
    ("peer", "is_here"),
    [
        ("ipv4:127.0.0.1:50000", True),
        ("ipv6:%5B::1%5D:50000", True),
        ("ipv6:[::ffff:127.0.0.1]:50000", True),
        ("ipv4:10.0.0.1:50000", False),
        ("ipv6:%5B2001:db8::1%5D:50000", False),
        ("ipv6:%5Bfe80::1%25eth0%5D:50000", False),
        ("unknown", False),
    ],
)
async def test_callers_on_this_machine_are_told_from_others(peer, is_here):
    assert is_loopback(peer) is is_here


@pytest.mark.parametrize("to", [None, "n2"])
async def test_the_node_is_told_to_transfer_leadership(serving, client, to):
    body, _ = await client.call(TRANSFER_PATH, TransferLeadershipRequest(node=to).SerializeToString())
    assert body == b""
    assert serving.transfers == [to]


async def test_a_refusal_is_a_precise_status(serving, client):
    refusal = await client.refusal(TRANSFER_PATH, TransferLeadershipRequest(node="nobody").SerializeToString())
    assert refusal.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert refusal.details() == "there is no member nobody; members are n1, n2"


async def test_bytes_that_are_no_request_are_refused(serving, client):
    refusal = await client.refusal(TRANSFER_PATH, b"\xff\xff")
    assert refusal.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert serving.transfers == []


async def test_a_question_to_the_audit_that_cannot_be_read_is_refused(serving, client):
    with pytest.raises(grpc.aio.AioRpcError) as refused:
        await client.channel.unary_stream(AUDIT_PATH)(b"\xff").read()
    assert refused.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert refused.value.details().startswith("the request cannot be read as AuditRequest")


AHEAD_BYTES_MAX = 20 << 20
"""What a connection holds between the two sides, loosely."""
ENDLESS = 1 << 50


def download(client: Client) -> grpc.aio.UnaryStreamCall:
    return client.channel.unary_stream(BACKUP_PATH, BackupRequest.SerializeToString, BackupPart.FromString)(NEW_BACKUP)


async def test_a_backup_comes_in_parts_of_which_the_first_says_what_it_is(serving, client):
    serving.has_backup(CHUNK_BYTES + 1)
    parts = [part async for part in download(client) if not part.HasField("progress")]
    assert [part.data for part in parts] == [backup_file.head(serving.backup.description), bytes(CHUNK_BYTES), b"\0"]
    assert [part.HasField("description") for part in parts] == [True, False, False]
    assert parts[0].description == serving.backup.description


async def test_a_node_that_has_no_backup_to_give_says_why(serving, client):
    with pytest.raises(grpc.aio.AioRpcError) as refused:
        async for _ in download(client):
            pass
    assert refused.value.code() is grpc.StatusCode.UNAVAILABLE
    assert "another backup is being taken" in refused.value.details()


async def test_a_backup_is_given_no_faster_than_it_is_taken(serving, client):
    serving.has_backup(ENDLESS)
    call = download(client)
    for taken in range(1, 3 * AHEAD_BYTES_MAX // CHUNK_BYTES):
        await call.read()
        assert (serving.backup.reads - taken) * CHUNK_BYTES < AHEAD_BYTES_MAX
    call.cancel()


async def test_a_caller_that_takes_nothing_for_long_lets_another_take_a_backup(serving, client, monkeypatch):
    monkeypatch.setattr(admin, "STALL_SECONDS_MAX", 0.2)
    serving.has_backup(ENDLESS)
    stalled = download(client)
    while not (await stalled.read()).HasField("description"):
        pass
    serving.has_backup(1)
    async with asyncio.timeout(30):
        while not serving.backup.reads:
            with suppress(grpc.aio.AioRpcError):
                assert [part async for part in download(client)]
            await asyncio.sleep(0.05)
