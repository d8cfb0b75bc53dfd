"""Real peer transports on loopback, with their certificates."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import trustme

from konik.cluster.config.address import Address
from konik.cluster.consensus.network import PROTOCOL_VERSION, Hello
from konik.cluster.peers import connection
from konik.cluster.peers.tls import TlsFiles
from konik.cluster.peers.transport import TcpTransport
from konik.cluster.peers.wire import Wire, number

CLUSTER = b"c" * 16
SECONDS_MAX = float(os.environ.get("KONIK_TEST_SECONDS_MAX", "10.0"))
NOWHERE = Address("127.0.0.1", 1)


class Memory:
    """Remembers the directories of peers for as long as the test takes."""

    def __init__(self) -> None:
        self.directories: dict[str, bytes] = {}

    def record_directory(self, peer: str, directory: bytes) -> None:
        self.directories[peer] = directory


class Member:
    """A transport, and what it reports."""

    def __init__(
        self,
        name: str,
        peers: dict[str, Address],
        tls: TlsFiles | None = None,
        memory: Memory | None = None,
        **hello: Any,
    ) -> None:
        self.memory = memory or Memory()
        self.reports: asyncio.Queue[Any] = asyncio.Queue()
        fields = {
            "version": PROTOCOL_VERSION,
            "cluster": CLUSTER,
            "node": name,
            "directory": name.encode() * 16,
            "process": name.upper().encode() * 16,
            "pid": 1,
            "client_address": "",
            "machine_version": 1,
            "peer_address": "",
            "founder": True,
            "members_since": 0,
        }
        wire = Wire({"note": (number,)} | hello.pop("frames", {}))
        self.transport = TcpTransport(
            Hello(**{**fields, **hello}), Address("127.0.0.1", 0), peers, wire, self.memory, tls
        )
        self.transport.setOnNodeConnectedCallback(lambda node: self.reports.put_nowait((node.id, "up")))
        self.transport.setOnNodeDisconnectedCallback(lambda node: self.reports.put_nowait((node.id, "down")))
        self.transport.setOnMessageReceivedCallback(lambda node, frame: self.reports.put_nowait((node.id, frame)))

    @property
    def address(self) -> Address:
        return Address("127.0.0.1", self.transport.port)

    def send(self, peer: str, frame: Any) -> bool:
        return self.transport.send(self.transport.nodes[peer], frame)

    async def report(self) -> Any:
        async with asyncio.timeout(SECONDS_MAX):
            return await self.reports.get()

    async def until(self, wanted: Any) -> None:
        while await self.report() != wanted:
            pass


@contextlib.asynccontextmanager
async def running(*members: Member) -> AsyncIterator[None]:
    for member in members:
        await member.transport.start()
    try:
        yield
    finally:
        for member in members:
            await member.transport.close()


@contextlib.asynccontextmanager
async def pair(**of_b: Any) -> AsyncIterator[tuple[Member, Member]]:
    """Members "a", who listens, and "b", who dials."""
    tls_of_a = of_b.pop("tls_of_a", None)
    a = Member("a", {"b": NOWHERE}, tls=tls_of_a, memory=of_b.pop("memory_of_a", None))
    async with running(a):
        b = Member(of_b.pop("name", "b"), {"a": a.address}, **of_b)
        async with running(b):
            yield a, b


async def complaint(logs: list[Any], words: str) -> None:
    """Wait until somebody has logged this."""
    async with asyncio.timeout(SECONDS_MAX):
        while not any(words in entry["event"] for entry in logs):
            await asyncio.sleep(0)


async def anew(member: Member, peer: str) -> connection.PeerConnection:
    """The next connection that `member` opens."""
    async with asyncio.timeout(SECONDS_MAX):
        while not member.transport._greeting:
            await asyncio.sleep(0)
        return next(opened for opened in member.transport._greeting if opened.dialled == peer)


def certificate(authority: trustme.CA, directory: Path, name: str, trusted: trustme.CA | None = None) -> TlsFiles:
    directory.mkdir(exist_ok=True)
    issued = authority.issue_cert(name)
    paths = [directory / f"{name}.{kind}.pem" for kind in ("certificate", "key", "authority")]
    issued.cert_chain_pems[0].write_to_path(paths[0])
    issued.private_key_pem.write_to_path(paths[1])
    (trusted or authority).cert_pem.write_to_path(paths[2])
    return TlsFiles(*map(str, paths))
