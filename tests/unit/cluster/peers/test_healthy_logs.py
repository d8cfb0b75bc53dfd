"""What happens in a healthy split or move is not logged as an error of the operator."""

import asyncio

import pytest
import trustme
from structlog.testing import capture_logs

from konik.cluster.config.address import Address
from konik.cluster.peers import connection_errors
from konik.cluster.raft.membership import Membership
from tests.unit.cluster.peers.members import Member, certificate, complaint, pair, running

pytestmark = pytest.mark.asyncio


async def test_a_peer_that_still_waits_for_its_fork_causes_no_tls_error(tmp_path, monkeypatch):
    dials = asyncio.Queue()

    def greet(reader, writer):
        writer.write(b"konik partition 1 waits for its fork\n")
        writer.close()
        dials.put_nowait(None)

    async with await asyncio.start_server(greet, "127.0.0.1", 0) as standby:
        address = Address(*standby.sockets[0].getsockname())
        with capture_logs() as logs:
            async with running(Member("b", {"a": address}, tls=certificate(trustme.CA(), tmp_path, "b"))):
                await dials.get()
                await dials.get()
                assert logs == []
                monkeypatch.setattr(connection_errors, "QUIET_SECONDS", 0.0, raising=False)
                await complaint(logs, "answers without TLS")


async def test_a_replica_that_has_moved_away_is_not_told_to_join():
    async with pair() as (a, _):
        await a.until(("b", "up"))
        with capture_logs() as logs:
            a.transport.set_membership(Membership.of("a"), 5, {})
            await a.until(("b", "down"))
    assert "it has left the membership" in [entry.get("reason") for entry in logs]
