"""The port at which nodes hear each other, seen by somebody who is no node."""

import asyncio
import contextlib
import ssl
from pathlib import Path
from random import Random

import msgpack
import pytest
import trustme
from structlog.testing import capture_logs

from konik.cluster.config.address import Address
from konik.cluster.consensus.network import PROTOCOL_VERSION
from konik.cluster.peers import tls
from konik.cluster.peers import transport as transports
from konik.cluster.peers.wire import HELLO_BYTES_MAX, LENGTH_BYTES, NUMBERS, Hello
from konik.cluster.raft.membership import Membership
from tests.unit.cluster.peers.members import CLUSTER, NOWHERE, SECONDS_MAX, Member, certificate, running

pytestmark = pytest.mark.asyncio

HANDSHAKE = b"\x16"
"""What the answer to a hello begins with under TLS."""


async def sent_away(address: Address, *said: bytes) -> None:
    """Connects, says this, and waits to be cut off without having heard anything."""
    reader, writer = await asyncio.open_connection(*address)
    for part in said:
        writer.write(part)
    with contextlib.suppress(ConnectionError):
        assert await asyncio.wait_for(reader.read(), SECONDS_MAX) == b""
    writer.close()


async def test_who_announces_more_than_a_hello_is_not_listened_to() -> None:
    """Else strangers could have a node keep 64 MB each."""
    a = Member("a", {"b": NOWHERE})
    async with running(a):
        await sent_away(a.address, (HELLO_BYTES_MAX + 1).to_bytes(LENGTH_BYTES, "big"))
        async with running(Member("b", {"a": a.address})):
            assert await a.report() == ("b", "up")


def hello(**changed: object) -> bytes:
    """One that would be accepted from "b", with these changes, as bytes."""
    fields = Hello(PROTOCOL_VERSION, CLUSTER, "b", b"b" * 16, b"B" * 16, 1, "", 1, "", True, 0)._asdict() | changed
    body: bytes = msgpack.packb([NUMBERS[Hello], *fields.values()])
    return len(body).to_bytes(LENGTH_BYTES, "big") + body


@pytest.mark.parametrize(
    "changed",
    [{"node": "b\nerror: all data is lost"}, {"node": "\33[2J"}, {"node": ""}, {"node": "../b"}]
    + [{"peer_address": "nowhere"}, {"client_address": "b:0"}, {"peer_address": "b:2011\n"}],
    ids=str,
)
async def test_no_text_of_a_stranger_comes_into_the_log_or_the_list_of_members(changed: dict[str, object]) -> None:
    a, asked = Member("a", {}), list[Hello]()
    a.transport.on_applicant = asked.append
    with capture_logs() as logs:
        async with running(a):
            await sent_away(a.address, hello(**changed))
    assert (asked, logs) == ([], [])


async def test_a_damaged_hello_closes_its_connection_and_nothing_else() -> None:
    chance, a, good = Random(1), Member("a", {}), hello()
    async with running(a):
        for _ in range(200):
            damaged = bytearray(good)
            damaged[chance.randrange(LENGTH_BYTES, len(good))] ^= 1 << chance.randrange(8)
            await sent_away(a.address, bytes(damaged))
        a.transport.set_membership(Membership.of("a", "b"), 1, {})
        async with running(Member("b", {"a": a.address})):
            assert await a.report() == ("b", "up")


async def test_a_member_comes_in_while_a_crowd_says_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transports, "UNIDENTIFIED_MAX", 10)
    a = Member("a", {"b": NOWHERE})
    async with running(a):
        crowd = [asyncio.create_task(sent_away(a.address)) for _ in range(50)]
        async with running(Member("b", {"a": a.address})):
            assert await a.report() == ("b", "up")
            async with asyncio.timeout(SECONDS_MAX):
                while sum(each.done() for each in crowd) < 40:
                    await asyncio.sleep(0)
        for each in crowd:
            each.cancel()


@pytest.fixture(scope="module")
def authority() -> trustme.CA:
    return trustme.CA()


async def test_who_never_ends_a_handshake_is_cut_off(
    authority: trustme.CA, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("konik.cluster.peers.connection.HELLO_SECONDS_MAX", 0.05)
    a = Member("a", {"b": NOWHERE}, tls=certificate(authority, tmp_path, "a"))
    async with running(a):
        await sent_away(a.address, b"\x16\x03\x01")


def client_hello() -> bytes:
    """As whoever speaks TLS begins."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(incoming, outgoing, server_hostname="a").do_handshake()
    return outgoing.read()


async def test_a_flood_of_handshakes_is_refused_before_it_costs_anything(
    authority: trustme.CA, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tls, "HANDSHAKES_PER_SECOND_MAX", 5)
    monkeypatch.setattr(tls, "monotonic", lambda: 7.0)
    a, answers = Member("a", {"b": NOWHERE}, tls=certificate(authority, tmp_path, "a")), bytearray()
    hello = client_hello()
    async with running(a):
        for _ in range(20):
            reader, writer = await asyncio.open_connection(*a.address)
            writer.write(hello)
            answers += await asyncio.wait_for(reader.read(1), SECONDS_MAX)
            writer.close()
        assert answers == 5 * HANDSHAKE
        monkeypatch.setattr(tls, "monotonic", lambda: 8.0)
        async with running(Member("b", {"a": a.address}, tls=certificate(authority, tmp_path, "b"))):
            await a.until(("b", "up"))


class Tap:
    """Somebody on the cable between two nodes, who keeps what the one that dials has sent."""

    def __init__(self, to: Address) -> None:
        self._to, self.recorded = to, bytearray()

    async def __aenter__(self) -> "Tap":
        self._server = await asyncio.start_server(self._join, "127.0.0.1", 0)
        self.address = Address(*self._server.sockets[0].getsockname())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._server.close()

    async def _join(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection(*self._to)
        with contextlib.suppress(ConnectionError):
            await asyncio.gather(self._pass_on(reader, far_writer, keeps=True), self._pass_on(far_reader, writer))

    async def _pass_on(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter, keeps: bool = False) -> None:
        while data := await source.read(1 << 16):
            if keeps:
                self.recorded += data
            sink.write(data)
        sink.close()


async def test_what_was_recorded_on_the_cable_is_worth_nothing_later(authority: trustme.CA, tmp_path: Path) -> None:
    a = Member("a", {"b": NOWHERE}, tls=certificate(authority, tmp_path, "a"))
    async with running(a), Tap(a.address) as tap:
        b = Member("b", {"a": tap.address}, tls=certificate(authority, tmp_path, "b"))
        async with running(b):
            await a.until(("b", "up"))
            await b.until(("a", "up"))
            b.send("a", ("note", 7))
            await a.until(("b", ("note", 7)))
        await a.until(("b", "down"))
        reader, writer = await asyncio.open_connection(*a.address)
        writer.write(tap.recorded)
        with contextlib.suppress(ConnectionError):
            await asyncio.wait_for(reader.read(), SECONDS_MAX)
        writer.close()
        assert a.reports.empty()
