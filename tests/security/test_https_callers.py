"""An HTTPS listener identifies callers by the same rules as a gRPC listener."""

import asyncio
import json
import ssl
from types import SimpleNamespace

import uvloop
from starlette.applications import Starlette

from konik.api.pb.security_pb2 import Principal
from konik.cluster.config import ListenerConfig
from konik.server.auth.callers import by_certificate
from konik.server.auth.certificates import Certificates
from konik.server.http.connect import Connect
from konik.server.http.server import Http
from tests.security.forgery import Certificate

WHOAMI = "/littlehorse.LittleHorse/Whoami"
ROOT = Certificate("root", is_authority=True)
INTERMEDIATE = Certificate("clients", by=ROOT, is_authority=True)


async def whoami(request, context):
    return Principal(id={"id": await by_certificate(context)}).SerializeToString()


def call(directory, port, certificate, token=""):
    """Runs the exchange on uvloop, as a node does."""
    return uvloop.run(exchange(directory, port, certificate, token))


async def exchange(directory, port, certificate, token):
    """Calls Whoami on a listener whose client CA is an intermediate. The request is sent in small TLS records."""
    chain, key = Certificate("server", by=ROOT, dns=["localhost"]).write(directory, "server")
    ca, _ = INTERMEDIATE.write(directory, "ca")
    settings = ListenerConfig(listen=f"127.0.0.1:{port}", protocol="http", certificate=chain, key=key, client_ca=ca)
    route = Connect({WHOAMI: SimpleNamespace(unary_unary=whoami, unary_stream=None)}, {}, by_certificate).route
    server = Http(settings.listen, Starlette(routes=[route]), "clients", Certificates(settings).context())
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(cadata=ROOT.chain.decode())
    tls.load_cert_chain(*certificate.write(directory, "client"))
    headers = ("Host: localhost", "Connection: close", "Content-Type: application/json", "Content-Length: 2")
    request = "\r\n".join((f"POST {WHOAMI} HTTP/1.1", *headers, f"Authorization: Bearer {token}", "", "{}")).encode()
    await server.start()
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls, server_hostname="localhost")
        for start in range(0, len(request), 4096):
            writer.write(request[start : start + 4096])
            await asyncio.sleep(0.001)
        response = await reader.read()
        writer.close()
    finally:
        await server.stop()
    return json.loads(response.partition(b"\r\n\r\n")[2])


def test_a_certificate_is_named_after_its_common_name_or_its_dns_name(tmp_path, unused_tcp_port):
    for common_names, name in ((["Jörg"], "Jörg"), ([], "billing.example.org")):
        certificate = Certificate(*common_names, by=INTERMEDIATE, dns=["billing.example.org"])
        assert call(tmp_path, unused_tcp_port, certificate)["id"] == {"id": name}


def test_a_certificate_without_a_name_is_refused(tmp_path, unused_tcp_port):
    refusal = call(tmp_path, unused_tcp_port, Certificate(by=INTERMEDIATE))
    assert refusal["code"] == "unauthenticated" and "names no principal" in refusal["message"]


def test_a_large_token_is_accepted_in_pieces(tmp_path, unused_tcp_port):
    answer = call(tmp_path, unused_tcp_port, Certificate("billing", by=INTERMEDIATE), token="x" * 60_000)
    assert answer["id"] == {"id": "billing"}
