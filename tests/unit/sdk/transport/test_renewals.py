"""A client follows the renewals of its certificate files, and names an expired certificate."""

import asyncio
import shutil
from contextlib import asynccontextmanager

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from google.protobuf.wrappers_pb2 import BytesValue

from konik.sdk import Client
from konik.sdk.admin.status import cluster_status
from konik.sdk.client.environment import from_environment
from konik.sdk.errors import RequestError
from konik.sdk.transport import credentials
from tests.security.forgery import Certificate

CA = Certificate("ca", is_authority=True)
SERVER = Certificate("server", by=CA, dns=["localhost"])
OLD, NEW = Certificate("billing", by=CA), Certificate("billing", by=CA)
PAST = {"from_hours": -2, "to_hours": -1}
EXPIRED = Certificate("billing", by=CA, **PAST)


@pytest.fixture(autouse=True)
def checks_at_each_call(monkeypatch):
    monkeypatch.setattr(credentials, "CHECK_EVERY_S", 0)


def write(directory, own, ca=CA.chain):
    directory.mkdir(exist_ok=True)
    for name, content in {"ca": ca, "certificate": own.chain, "key": own.key_pem}.items():
        (directory / f"{name}.pem").write_bytes(content)
    return directory


def read(directory):
    return from_environment({"KONIK_CERTIFICATES": str(directory)})["credentials"]


@asynccontextmanager
async def connected(directory, own=SERVER):
    """Yields a client of a server that answers with the caller's certificate."""

    async def whoami(_, context):
        return BytesValue(value=context.auth_context()["x509_pem_cert"][0]).SerializeToString()

    async def echo(requests, _):
        async for request in requests:
            yield request

    methods = {
        "Whoami": grpc.unary_unary_rpc_method_handler(whoami),
        "Echo": grpc.stream_stream_rpc_method_handler(echo),
    }
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler("littlehorse.LittleHorse", methods)])
    port = server.add_secure_port(
        "127.0.0.1:0", grpc.ssl_server_credentials([(own.key_pem, own.chain)], CA.chain, True)
    )
    await server.start()
    try:
        async with asyncio.timeout(60), Client(f"localhost:{port}", credentials=read(directory)) as client:
            yield client
    finally:
        await server.stop(None)


async def shown(client, timeout_s=None):
    return (await client.call("Whoami", Empty(), BytesValue, timeout_s=timeout_s)).value


@pytest.mark.asyncio
async def test_new_calls_show_each_renewal_while_a_stream_continues(tmp_path):
    async with connected(write(tmp_path, OLD)) as client:
        stream = client.channel(client.servers.addresses[0]).stream_stream("/littlehorse.LittleHorse/Echo")()
        for own in OLD, NEW, Certificate("billing", by=CA):
            write(tmp_path, own)
            while await shown(client) != own.chain:
                await asyncio.sleep(0.01)
            await stream.write(b"ping")
            assert await stream.read() == b"ping"


@pytest.mark.asyncio
async def test_a_refused_renewal_leaves_the_connection_in_use(tmp_path):
    async with connected(write(tmp_path, OLD)) as client:
        await shown(client)
        write(tmp_path, Certificate("billing", by=Certificate("next ca", is_authority=True)))
        assert {await shown(client, 5) for _ in range(20)} == {OLD.chain}


@pytest.mark.asyncio
async def test_an_expired_certificate_is_named_until_it_is_renewed(tmp_path, caplog):
    async with connected(write(tmp_path, EXPIRED)) as client:
        for call in shown(client, 0.05), cluster_status(client):
            with pytest.raises(RequestError, match=r"certificate\.pem \('CN=billing'\) expired at"):
                await call
        write(tmp_path, NEW)
        assert await shown(client) == NEW.chain
    assert caplog.text.count("expired at") == 1


@pytest.mark.asyncio
async def test_an_expired_certificate_of_the_server_is_named(tmp_path):
    async with connected(write(tmp_path, OLD), Certificate("server", by=CA, dns=["localhost"], **PAST)) as client:
        with pytest.raises(RequestError, match=r"its certificate \('CN=server'\) expired at"):
            await cluster_status(client)


def test_an_expired_ca_is_named_only_if_no_other_is_trusted(tmp_path):
    expired = Certificate("ca", is_authority=True, **PAST).chain
    assert "ca.pem ('CN=ca') expired at" in read(write(tmp_path, OLD, expired)).problem()
    assert read(write(tmp_path, OLD, expired + CA.chain)).problem() is None


UNFINISHED = {
    "only the certificate": ("certificate", NEW.chain),
    "only the key": ("key", NEW.key_pem),
    "no key": ("key", b""),
    "half a key": ("key", NEW.key_pem[:100]),
    "half a certificate": ("certificate", NEW.chain[:200]),
    "half a chain": ("certificate", OLD.chain + CA.chain[:200]),
    "half a CA": ("ca", CA.chain[:200]),
}


@pytest.mark.parametrize(("name", "content"), UNFINISHED.values(), ids=UNFINISHED)
def test_an_unfinished_renewal_changes_nothing(tmp_path, caplog, name, content):
    files = read(write(tmp_path, OLD))
    first = files.current()
    (tmp_path / f"{name}.pem").write_bytes(content)
    assert files.current() is files.current() is first
    assert caplog.text.count("cannot reload") == 1
    write(tmp_path, NEW)
    assert files.current() is not first


def test_a_swapped_symlink_is_followed_from_another_directory(tmp_path, monkeypatch):
    (link := tmp_path / "data").symlink_to(write(tmp_path / "1", OLD))
    monkeypatch.chdir(tmp_path)
    files = read("data")
    first = files.current()
    monkeypatch.chdir(tmp_path / "1")
    link.unlink()
    link.symlink_to(write(tmp_path / "2", NEW))
    assert files.current() is not first


def test_rewritten_deleted_or_reused_files_are_no_renewal(tmp_path, caplog):
    files = read(directory := write(tmp_path / "tls", OLD))
    first = files.current()
    shutil.rmtree(directory)
    assert files.current() is first
    write(directory, OLD)
    assert files.current() is first and not caplog.text
    write(directory, Certificate("admin", by=CA))
    assert files.current() is first and "names 'admin' instead of 'billing'" in caplog.text
