"""Certificates that nobody should believe, shown at a port for clients and at that for other nodes."""

from collections.abc import Callable
from pathlib import Path

import grpc
import pytest
import pytest_asyncio
from cryptography import x509
from structlog.testing import capture_logs

from konik.cluster.config import ListenerConfig
from konik.cluster.config.address import Address
from konik.cluster.peers.tls import TlsFiles
from konik.server.auth.callers import Listener, by_certificate
from tests.security.forgery import CALLS, SERVES, Certificate
from tests.unit.cluster.peers.members import anew, complaint, pair
from tests.unit.server.conftest import FakeServing
from tests.unit.server.listeners import called_by, listening

pytestmark = [pytest.mark.asyncio, pytest.mark.filterwarnings("ignore:Attribute's length")]

AUTHORITY = Certificate("authority", is_authority=True)
NAMESAKE = Certificate("authority", is_authority=True)
"""Another one that calls itself the same."""
CLIENT = Certificate("billing", by=AUTHORITY)
SPIFFE_ID = x509.UniformResourceIdentifier("spiffe://example.org/billing")

NO_CONNECTION, NOBODY = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNAUTHENTICATED

AS_CLIENT: dict[str, tuple[Certificate, grpc.StatusCode]] = {
    "signed by itself": (Certificate("admin"), NO_CONNECTION),
    "signed by a namesake of the authority": (Certificate("admin", by=NAMESAKE), NO_CONNECTION),
    "signed by a client": (Certificate("admin", by=CLIENT), NO_CONNECTION),
    "that has ended": (Certificate("admin", by=AUTHORITY, from_hours=-2, to_hours=-1), NO_CONNECTION),
    "that has not begun": (Certificate("admin", by=AUTHORITY, from_hours=5, to_hours=6), NO_CONNECTION),
    "of a server": (Certificate("admin", by=AUTHORITY, uses=[SERVES]), NO_CONNECTION),
    "with a name that goes on behind a zero": (Certificate("admin\0.example.org", by=AUTHORITY), NOBODY),
    "with a name of two lines": (Certificate("admin\n", by=AUTHORITY), NOBODY),
    "with a name without an end": (Certificate("x" * 5_000, by=AUTHORITY), NOBODY),
    "with only a URI": (Certificate(by=AUTHORITY, alternative_names=[SPIFFE_ID]), NOBODY),
    "with a zero in its DNS name": (Certificate(by=AUTHORITY, dns=["admin\0.example.org"]), NOBODY),
}


@pytest_asyncio.fixture
async def address(unused_tcp_port_factory: Callable[[], int]) -> Address:
    return Address("localhost", unused_tcp_port_factory())


def settings(directory: Path, address: Address) -> ListenerConfig:
    certificate, key = Certificate("server", by=AUTHORITY, dns=["localhost"]).write(directory, "server")
    authority, _ = AUTHORITY.write(directory, "authority")
    return ListenerConfig(listen=str(address), certificate=certificate, key=key, client_ca=authority)


def credentials(shown: Certificate) -> grpc.ChannelCredentials:
    return grpc.ssl_channel_credentials(AUTHORITY.chain, shown.key_pem, shown.chain)


async def test_no_client_is_believed(address: Address, tmp_path: Path) -> None:
    serving = FakeServing()
    async with listening(serving, address, Listener(by_certificate), settings(tmp_path, address)):
        assert await called_by(serving, address, credentials(CLIENT)) == "billing"
        for kind, (shown, code) in AS_CLIENT.items():
            with pytest.raises(grpc.aio.AioRpcError) as refused:
                await called_by(serving, address, credentials(shown))
                pytest.fail(f"a certificate {kind} is believed")
            assert (kind, refused.value.code()) == (kind, code)
        assert serving.calls == []


async def test_an_email_address_names_a_client_without_a_common_name(address: Address, tmp_path: Path) -> None:
    serving, names = FakeServing(), [SPIFFE_ID, x509.RFC822Name("ada@example.org")]
    async with listening(serving, address, Listener(by_certificate), settings(tmp_path, address)):
        shown = Certificate(by=AUTHORITY, alternative_names=names)
        assert await called_by(serving, address, credentials(shown)) == "ada@example.org"


NODE = Certificate("b", by=AUTHORITY, dns=["b"])

AS_NODE: dict[str, Certificate] = {
    "signed by itself": Certificate("b", dns=["b"]),
    "signed by a namesake of the authority": Certificate("b", by=NAMESAKE, dns=["b"]),
    "signed by another node": Certificate("b", by=NODE, dns=["b"]),
    "that has ended": Certificate("b", by=AUTHORITY, dns=["b"], from_hours=-2, to_hours=-1),
    "for servers alone": Certificate("b", by=AUTHORITY, dns=["b"], uses=[SERVES]),
    "that has the name as a common name alone": Certificate("b", by=AUTHORITY),
    "for every name": Certificate("b", by=AUTHORITY, dns=["*"]),
    "for the name with something behind a zero": Certificate("b", by=AUTHORITY, dns=["b\0.example.org"]),
    "for the name in a domain": Certificate("b", by=AUTHORITY, dns=["b.example.org"]),
}


def files(directory: Path, shown: Certificate, name: str) -> TlsFiles:
    authority, _ = AUTHORITY.write(directory, "authority")
    return TlsFiles(*map(str, shown.write(directory, name)), str(authority))


async def test_a_node_is_believed_that_shows_its_own_name(tmp_path: Path) -> None:
    tls_of_a = files(tmp_path, Certificate("a", by=AUTHORITY, dns=["a"]), "a")
    async with pair(tls_of_a=tls_of_a, tls=files(tmp_path, NODE, "b")) as (a, _):
        assert await a.report() == ("b", "up")


@pytest.mark.parametrize("is_sibling", [False, True])
async def test_an_intermediate_ca_admits_only_its_own_nodes(tmp_path: Path, is_sibling: bool) -> None:
    intermediate, sibling = (Certificate(name, by=AUTHORITY, is_authority=True) for name in ("nodes", "others"))
    ca, _ = intermediate.write(tmp_path, "intermediate")

    def issued(name: str, by: Certificate) -> TlsFiles:
        return TlsFiles(*map(str, Certificate(name, by=by, dns=[name]).write(tmp_path, name)), str(ca))

    tls_of_b = issued("b", sibling if is_sibling else intermediate)
    async with pair(tls_of_a=issued("a", intermediate), tls=tls_of_b) as (a, b):
        if is_sibling:
            await (await anew(b, "a")).closed.wait()
            assert a.reports.empty() and a.transport.member("b") is None
        else:
            assert await a.report() == ("b", "up")


@pytest.mark.parametrize("kind", AS_NODE)
async def test_no_other_node_is_believed(tmp_path: Path, kind: str) -> None:
    tls_of_a = files(tmp_path, Certificate("a", by=AUTHORITY, dns=["a"]), "a")
    async with pair(tls_of_a=tls_of_a, tls=files(tmp_path, AS_NODE[kind], "b")) as (a, b):
        await (await anew(b, "a")).closed.wait()
        assert a.reports.empty() and a.transport.member("b") is None


async def test_nor_is_who_answers_with_the_certificate_of_a_client(tmp_path: Path) -> None:
    tls_of_a = files(tmp_path, Certificate("a", by=AUTHORITY, dns=["a"], uses=[CALLS]), "a")
    with capture_logs() as logs:
        async with pair(tls_of_a=tls_of_a, tls=files(tmp_path, NODE, "b")) as (a, b):
            await complaint(logs, "TLS with a")
            assert a.reports.empty() and b.transport.member("a") is None
