"""Who comes in by which listener, and as whom."""

from collections.abc import Callable
from pathlib import Path

import grpc
import pytest
import pytest_asyncio

from konik.api.pb.cluster_pb2 import NodeStatus
from konik.api.pb.task_requests_pb2 import LHHostInfo, RegisterTaskWorkerResponse
from konik.cluster.config import ListenerConfig
from konik.cluster.config.address import Address
from konik.server.auth.callers import Listener, as_anonymous, by_certificate
from konik.server.auth.certificates import Certificates
from konik.server.grpc.admin import STATUS_PATH
from konik.statemachine.entry import ok
from tests.processes.authority import Authority
from tests.unit.server.conftest import Client, FakeServing
from tests.unit.server.listeners import called_by, listening

pytestmark = pytest.mark.asyncio


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path / "authority")


@pytest_asyncio.fixture
async def address(unused_tcp_port_factory: Callable[[], int]) -> Address:
    return Address("localhost", unused_tcp_port_factory())


def tls(authority: Authority, address: Address, *, asks_clients: bool) -> ListenerConfig:
    certificate, key = authority.issue("server", "localhost")
    client_ca = authority.root if asks_clients else None
    return ListenerConfig(listen=str(address), certificate=certificate, key=key, client_ca=client_ca)


async def test_a_client_is_called_what_its_certificate_says(serving, address, authority):
    async with listening(serving, address, Listener(by_certificate), tls(authority, address, asks_clients=True)):
        assert await called_by(serving, address, authority.credentials("billing")) == "billing"
        assert await called_by(serving, address, authority.credentials("Jörg")) == "Jörg"


async def test_a_certificate_without_a_common_name_is_named_after_its_dns_name(serving, address, authority):
    async with listening(serving, address, Listener(by_certificate), tls(authority, address, asks_clients=True)):
        assert await called_by(serving, address, authority.credentials("")) == "client"


@pytest.mark.parametrize("shows", ["nothing", "a certificate of somebody else"])
async def test_who_has_no_certificate_of_the_authority_does_not_come_in(serving, address, authority, tmp_path, shows):
    certificate, key = Authority(tmp_path / "other").issue("client", "client", common_name="billing")
    shown = () if shows == "nothing" else (key.read_bytes(), certificate.read_bytes())
    credentials = grpc.ssl_channel_credentials(authority.root.read_bytes(), *shown)
    async with listening(serving, address, Listener(by_certificate), tls(authority, address, asks_clients=True)):
        with pytest.raises(grpc.aio.AioRpcError) as refused:
            await called_by(serving, address, credentials)
    assert refused.value.code() is grpc.StatusCode.UNAVAILABLE
    assert serving.calls == []


async def test_tls_alone_says_nothing_of_the_caller(serving, address, authority):
    async with listening(serving, address, Listener(as_anonymous), tls(authority, address, asks_clients=False)):
        assert await called_by(serving, address, authority.credentials()) == "anonymous"
        assert await called_by(serving, address, authority.credentials("billing")) == "anonymous"


async def test_plain_connections_are_refused_under_tls(serving, address, authority):
    async with listening(serving, address, Listener(as_anonymous), tls(authority, address, asks_clients=False)):
        async with grpc.aio.insecure_channel(str(address)) as channel:
            assert (await Client(channel).refusal("Whoami")).code() is grpc.StatusCode.UNAVAILABLE


async def test_new_certificates_hold_from_the_next_connection_on(serving, address, authority, tmp_path):
    settings = tls(authority, address, asks_clients=True)
    later = Authority(tmp_path / "later")
    async with listening(serving, address, Listener(by_certificate), settings):
        assert await called_by(serving, address, authority.credentials("billing")) == "billing"
        certificate, key = later.issue("server", "localhost")
        settings.certificate.write_bytes(certificate.read_bytes())  # half of it: the key is still the old one
        assert await called_by(serving, address, authority.credentials("billing")) == "billing"
        settings.key.write_bytes(key.read_bytes())
        authority.root.write_bytes(later.root.read_bytes())
        assert await called_by(serving, address, later.credentials("shipping")) == "shipping"


async def test_a_key_that_is_not_the_certificates_is_named_at_the_start(address, authority):
    settings = tls(authority, address, asks_clients=False)
    _, other = authority.issue("other", "localhost")
    with pytest.raises(OSError, match=r"server\.pem and .*other\.key are no certificate with its key"):
        Certificates(settings.model_copy(update={"key": other}))


async def told(serving: FakeServing, address: Address, listener: Listener) -> tuple[list[str], object, list[str]]:
    """The hosts that a worker is told, where the leader is, and the members."""
    serving.leader_elsewhere = "konik-2:2023"
    hosts = [LHHostInfo(host="konik-1", port=2023), LHHostInfo(host="konik-2", port=2023)]
    serving.answer = lambda: ok(RegisterTaskWorkerResponse(your_hosts=hosts).SerializeToString())
    async with listening(serving, address, listener), grpc.aio.insecure_channel(str(address)) as channel:
        body, trailers = await Client(channel).call("RegisterTaskWorker")
        status, _ = await Client(channel).call(STATUS_PATH)
    found = [f"{host.host}:{host.port}" for host in RegisterTaskWorkerResponse.FromString(body).your_hosts]
    return found, trailers.get("konik-leader"), [member.address for member in NodeStatus.FromString(status).members]


async def test_clients_of_a_further_listener_are_sent_to_the_same_port_of_the_others(serving, address):
    found = await told(serving, address, Listener(address=Address("0.0.0.0", 2024)))
    assert found == (["konik-1:2024", "konik-2:2024"], "konik-2:2024", ["konik-1:2024", "konik-2:2024"])


async def test_clients_of_a_listener_for_this_machine_alone_stay_there(serving, address):
    found = await told(serving, address, Listener(address=Address("::1", 2024)))
    assert found == (["[::1]:2024"], None, ["[::1]:2024", "konik-2:2023"])


async def test_clients_of_the_members_own_listener_are_told_its_addresses(serving, address):
    found = await told(serving, address, Listener())
    assert found == (["konik-1:2023", "konik-2:2023"], "konik-2:2023", ["konik-1:2023", "konik-2:2023"])
