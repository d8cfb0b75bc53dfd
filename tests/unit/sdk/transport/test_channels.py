"""Server addresses, and the channels to them: proxies in the environment, and names whose address changes."""

import asyncio
import socket
import struct
from typing import Any

import grpc
import pytest
import pytest_asyncio
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.version_pb2 import LittleHorseVersion
from konik.sdk import AddressError, Client, Unavailable
from konik.sdk.transport.channels import PROXY_VARIABLES, address_of, host_and_port, listed, open_channel

NOBODY = "http://127.0.0.1:1"
ELSEWHERE = "konik-1.invalid"


@pytest.mark.parametrize(
    ("address", "host", "port"),
    [("localhost:2023", "localhost", 2023), ("10.0.0.1:1", "10.0.0.1", 1), ("[2001:db8::1]:2023", "2001:db8::1", 2023)],
)
def test_an_address_is_taken_apart_and_put_together(address: str, host: str, port: int) -> None:
    assert host_and_port(address) == (host, port)
    assert address_of(host, port) == address


def test_a_host_in_brackets_keeps_them() -> None:
    assert address_of("[::1]", 2023) == "[::1]:2023"


def test_servers_are_a_text_or_a_list() -> None:
    assert listed(" a:1, [::1]:2 ,") == listed(["a:1", "[::1]:2"]) == ["a:1", "[::1]:2"]


@pytest.mark.parametrize(
    "servers", ["localhost", "localhost:http", "localhost:0", "localhost:65536", "http://localhost:2023", "::1:2023"]
)
def test_what_is_not_an_address_is_refused_with_what_to_write(servers: str) -> None:
    with pytest.raises(AddressError, match=r"is not an address: write HOST:PORT, such as .* or \[::1\]:2023"):
        Client(["localhost:2023", servers])


@pytest.mark.parametrize("servers", ["", " , ", []])
def test_a_client_needs_a_server(servers: str | list[str]) -> None:
    with pytest.raises(AddressError, match="no server given: write HOST:PORT"):
        Client(servers)


@pytest_asyncio.fixture
async def port(nodes: Any) -> int:
    """Of a node that listens on every address of this machine."""
    await nodes[0].stop()
    nodes[0].address = "0.0.0.0:0"
    await nodes[0].start()
    return int(nodes[0].address.split(":")[1])


@pytest.mark.parametrize("variable", PROXY_VARIABLES)
@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "127.9.9.9", "0.0.0.0", socket.gethostname()])
@pytest.mark.asyncio
async def test_to_this_machine_the_way_is_direct_whatever_it_is_called(
    port: int, monkeypatch: pytest.MonkeyPatch, variable: str, host: str
) -> None:
    monkeypatch.setenv(variable, NOBODY)
    async with Client(f"{host}:{port}") as client:
        await client.call("GetServerVersion", Empty(), LittleHorseVersion, timeout_s=5)


class Proxy:
    """Writes down where it is asked to lead, and refuses."""

    def __init__(self) -> None:
        self.asked: list[str] = []

    async def refuse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.asked.append((await reader.readuntil(b"\r\n")).decode().split()[1])
        writer.write(b"HTTP/1.1 403 Forbidden\r\n\r\n")
        writer.close()


@pytest.mark.parametrize(("excepted", "asked"), [("", {f"{ELSEWHERE}:2023"}), ("invalid", set[str]())])
@pytest.mark.asyncio
async def test_to_others_the_environment_decides(
    monkeypatch: pytest.MonkeyPatch, excepted: str, asked: set[str]
) -> None:
    proxy = Proxy()
    async with await asyncio.start_server(proxy.refuse, "127.0.0.1", 0) as listening:
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{listening.sockets[0].getsockname()[1]}")
        monkeypatch.setenv("no_proxy", excepted)
        async with Client(f"{ELSEWHERE}:2023") as client:
            with pytest.raises(Unavailable):
                await client.call("GetServerVersion", Empty(), LittleHorseVersion, timeout_s=0.5)
    assert set(proxy.asked) == asked


class NameServer(asyncio.DatagramProtocol):
    """Answers every DNS query for an IPv4 address with `address`, and other queries with no records."""

    address = "127.0.0.1"

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, addr: Any) -> None:
        question = data[12 : data.index(0, 12) + 5]
        is_ipv4 = question[-4:-2] == b"\0\1"
        record = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(self.address) if is_ipv4 else b""
        self.transport.sendto(data[:2] + struct.pack("!5H", 0x8180, 1, is_ipv4, 0, 0) + question + record, addr)


@pytest.mark.asyncio
async def test_a_node_that_restarts_at_another_ip_address_is_found_again(nodes: Any) -> None:
    transport, names = await asyncio.get_running_loop().create_datagram_endpoint(NameServer, ("127.0.0.1", 0))
    port = nodes[0].address.split(":")[1]
    try:
        async with open_channel(
            f"dns://127.0.0.1:{transport.get_extra_info('sockname')[1]}/pod.test:{port}"
        ) as channel:
            call: Any = channel.unary_unary("/konik.v1.Cluster/Status", None, None)
            await call(b"", timeout=10)
            await nodes[0].stop()
            # Until the channel has seen the connection close, it would send the next call on it.
            await asyncio.wait_for(channel.wait_for_state_change(grpc.ChannelConnectivity.READY), 10)
            names.address, nodes[0].address = "127.0.0.2", f"127.0.0.2:{port}"
            await nodes[0].start()
            await call(b"", timeout=10, wait_for_ready=True)  # gRPC's default would keep the old address for 30 s
    finally:
        transport.close()
