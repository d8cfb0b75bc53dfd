"""The API by HTTP, as curl and browsers use it: what gRPC does, with messages as JSON."""

import asyncio
import gzip
import http.client
import json
import os
import re
import shlex
import ssl
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf import json_format
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.security_pb2 import Principal
from konik.api.pb.task_def_pb2 import TaskDef
from konik.cluster.config import ListenerConfig
from konik.sdk import Client, ThreadBuilder, Workflow
from tests.processes.authority import Authority
from tests.processes.client_clusters import client_cluster
from tests.processes.http_calls import SERVICE, Events, post
from tests.processes.ports import MUTUAL, ORIGIN, TOKENS, WEB, Ports
from tests.processes.server_processes import Cluster
from tests.protoc import PROTOC
from tests.workflows.gallery import load

pytestmark = pytest.mark.slow

SECONDS_MAX = 20.0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with client_cluster(tmp_path_factory.mktemp("cluster"), size=1) as cluster:
        yield cluster.bootstrap()


@pytest.fixture(scope="module")
def address(cluster: Cluster) -> str:
    """Of the node's HTTP port."""
    return cluster.http[cluster.nodes[0].name]


@pytest.fixture
def authority_files(tmp_path: Path) -> dict[str, str]:
    """In place of files that only readers have."""
    certificate, key = Authority(tmp_path / "authority").issue("server", "localhost")
    return {"certificate": str(certificate), "key": str(key)}


@pytest.fixture(scope="module")
def greet(address: str) -> dict[str, Any]:
    """A TaskDef, as it was answered when it was made."""
    parameter = {"name": "who", "typeDef": {"primitiveType": "STR"}}
    made = post(address, "PutTaskDef", {"name": "greet", "inputVars": [parameter]})
    assert made.status == 200, made.body
    found: dict[str, Any] = made.json
    return found


def test_what_is_written_as_json_is_what_grpc_reads(cluster: Cluster, address: str, greet: dict[str, Any]) -> None:
    with grpc.insecure_channel(cluster.nodes[0].client) as channel:
        call = channel.unary_unary(SERVICE + "GetTaskDef", response_deserializer=TaskDef.FromString)
        stored = call(json_format.ParseDict({"name": "greet"}, TaskDef().id).SerializeToString(), timeout=SECONDS_MAX)
    assert json_format.ParseDict(greet, TaskDef()) == stored
    answer = post(address, "GetTaskDef", {"name": "greet"})
    assert (answer.status, answer.json) == (200, greet)
    assert int(answer.headers["trailer-konik-time"]) > 0


def test_bytes_are_taken_as_well(address: str, greet: dict[str, Any]) -> None:
    request = PutTaskDefRequest(name="binary").SerializeToString()
    answer = post(address, "PutTaskDef", request, {"Content-Type": "application/proto"})
    assert answer.headers["content-type"] == "application/proto"
    assert TaskDef.FromString(answer.body).id.name == "binary"


@pytest.mark.parametrize(
    ("method", "message", "status", "code", "why"),
    [
        ("GetTaskDef", {"name": "nobody"}, 404, "not_found", "nobody"),
        ("PutTaskDef", {"name": "greet"}, 409, "already_exists", "greet"),
        ("PutTaskDef", {"name": "Not A Name"}, 400, "invalid_argument", "must be a valid hostname"),
        ("GetTaskDef", {"nam": "greet"}, 400, "invalid_argument", 'no field named "nam"'),
        ("RunWf", {"variables": {"m": {"int": 1}, "n": {"int": "x"}}}, 400, "invalid_argument", "variables.int"),
        ("PutTaskDef", b'{"name": "%b"}' % (b"x" * 2_000), 400, "invalid_argument", "name has 2,000 bytes; the limit"),
        ("GetTaskDef", b"{", 400, "invalid_argument", "cannot be read as TaskDefId"),
        ("GetTaskDef", b'{"name": "\xff"}', 400, "invalid_argument", "cannot be read as TaskDefId"),
        ("GetTaskDef", b"[" * 200_000, 400, "invalid_argument", "cannot be read as TaskDefId"),
        ("GetTaskDef", b" " * (3 << 20), 413, "resource_exhausted", "2097152 bytes at most"),
        ("GetTaskdef", {}, 501, "unimplemented", "no such method"),
        ("PollTask", {}, 501, "unimplemented", "a stream"),
    ],
    ids=lambda given: given if isinstance(given, str) else "",
)
def test_what_is_wrong_is_said_as_by_grpc(
    address: str, greet: dict[str, Any], method: str, message: object, status: int, code: str, why: str
) -> None:
    answer = post(address, method, message)
    assert (answer.status, answer.json["code"]) == (status, code)
    assert why in answer.json["message"]


def test_the_official_connect_client_works_with_code_generated_from_the_shipped_protos(address, tmp_path):
    protos, generated = Path(__file__).parents[2] / "api" / "proto", tmp_path / "generated"
    generated.mkdir()
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "PYTHONPATH": tmp_path}
    outputs = (f"--py_out={generated}", f"--connectrpc_out={generated}")
    for command in (
        (*PROTOC, f"-I{protos}", *outputs, *protos.rglob("*.proto")),
        (sys.executable, "-P", Path(__file__).with_name("connect_client.py"), f"http://{address}"),
    ):
        ran = subprocess.run(command, env=environment, capture_output=True, text=True)
        assert ran.returncode == 0, ran.stdout + ran.stderr


def test_grpc_serves_the_service_name_of_the_shipped_protos_too(cluster, greet):
    with grpc.insecure_channel(cluster.nodes[0].client) as channel:
        call = channel.unary_unary("/konik.v1.LittleHorse/GetTaskDef", response_deserializer=TaskDef.FromString)
        assert call(TaskDefId(name="greet").SerializeToString(), timeout=SECONDS_MAX).id.name == "greet"


def test_a_connect_client_may_send_fields_that_the_node_does_not_know(address, greet):
    answer = post(address, "GetTaskDef", {"name": "greet", "addedLater": [1]}, {"Connect-Protocol-Version": "1"})
    assert (answer.status, answer.json) == (200, greet)


@pytest.mark.parametrize(
    ("encoding", "body", "status", "why"),
    [
        ("gzip", gzip.compress(b'{"name": "greet"}'), 200, "greet"),
        ("GZIP", gzip.compress(b'{"name": ') + gzip.compress(b'"greet"}'), 200, "greet"),
        ("gzip", b"", 404, "not_found"),
        ("gzip", b'{"name": "greet"}', 400, "not valid gzip"),
        ("gzip", gzip.compress(b'{"name": "greet"}')[:-9], 400, "not valid gzip"),
        ("gzip", gzip.compress(b" " * (3 << 20)), 413, "2097152 bytes at most"),
        ("br", b"{}", 415, "use gzip or identity"),
    ],
    ids=["whole", "two members", "empty", "plain", "truncated", "too large", "unsupported"],
)
def test_a_compressed_request_is_read_or_refused_with_the_cause(address, greet, encoding, body, status, why):
    answer = post(address, "GetTaskDef", body, {"Content-Encoding": encoding})
    assert answer.status == status and why in answer.body.decode()


def test_what_the_manual_shows_works(cluster: Cluster, address: str, authority_files: dict[str, str]) -> None:
    async def deploy() -> None:
        async with Client(cluster.nodes[0].client) as client:
            await load("values").price_with_taxes.register(client)

    asyncio.run(deploy())
    page = (Path(__file__).parents[2] / "docs" / "reference" / "http.md").read_text()
    blocks = re.findall(r"^```sh\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    for command in "".join(blocks).splitlines():
        ran = subprocess.run(shlex.split(command.replace("localhost:4023", address)), capture_output=True, text=True)
        assert ran.returncode == 0 and isinstance(json.loads(ran.stdout), dict), ran.stdout + ran.stderr
    assert post(address, "GetWfRun", {"id": "quote-1"}).json["threadRuns"][0]["output"] == {"double": 12.5}
    guide = (Path(__file__).parents[2] / "docs" / "guides" / "approval.md").read_text()
    [configuration] = re.findall(r"^```toml\n(.*?)^```$", guide, re.MULTILINE | re.DOTALL)
    settings = tomllib.loads(configuration)["listeners"]["web"]
    assert ListenerConfig(**settings | authority_files).knows_callers


def test_a_run_and_a_search_are_followed_while_they_change(cluster: Cluster, address: str) -> None:
    def waits(wf: ThreadBuilder) -> None:
        wf.wait_for_event("go")

    async def register() -> None:
        async with Client(cluster.nodes[0].client) as client:
            await Workflow("waits", waits).register(client)

    assert post(address, "PutExternalEventDef", {"name": "go"}).status == 200
    asyncio.run(register())
    search = {"wfSpecName": "waits", "limit": 10}
    with Events(address, "SearchWfRun", search) as found:
        assert found.until(lambda _: True) == {}
        run = post(address, "RunWf", {"wfSpecName": "waits", "id": "one"}).json
        assert found.until(bool)["results"] == [run["id"]]
        with Events(address, "GetWfRun", run["id"]) as followed:
            assert followed.until(lambda _: True)["status"] == "RUNNING"
            event = {"wfRunId": run["id"], "externalEventDefId": {"name": "go"}}
            assert post(address, "PutExternalEvent", event).status == 200
            assert followed.until(lambda seen: seen["status"] != "RUNNING")["status"] == "COMPLETED"


def test_the_status_of_a_node_is_followed(address: str) -> None:
    with Events(address, "/konik.v1.Cluster/Status", {}) as followed:
        before = followed.until(lambda _: True)
        post(address, "PutTaskDef", {"name": "one-more"})
        assert followed.until(lambda seen: int(seen["appliedIndex"]) > int(before["appliedIndex"]))


def test_only_queries_can_be_followed_and_refusals_are_those_of_a_call(address: str) -> None:
    accept = {"Accept": "text/event-stream"}
    assert "only queries" in post(address, "PutTaskDef", {"name": "x"}, accept).json["message"]
    assert post(address, "GetWfRun", {"id": "nobody"}, accept).status == 404


def test_a_call_is_for_the_tenant_that_its_header_names(address: str, greet: dict[str, Any]) -> None:
    assert post(address, "PutTenant", {"id": "others"}).status == 200
    assert post(address, "GetTaskDef", {"name": "greet"}, {"tenantid": "others"}).status == 404
    assert post(address, "GetTaskDef", {"name": "greet"}, {"tenantid": "nobody"}).json["code"] == "permission_denied"


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://elsewhere.example"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Host": "elsewhere.example", "Origin": "http://elsewhere.example"},
        {"Origin": "null"},
        {"Origin": "http://["},
        {"Host": "["},
        {"Origin": "https://elsewhere.example", "X-Forwarded-Host": "konik.example"},
        {"Sec-Fetch-Site": "same-site", "Origin": "https://konik.example", "X-Forwarded-Host": "konik.example"},
        {"Host": "elsewhere.example", "Sec-Fetch-Site": "same-origin", "X-Forwarded-Host": "localhost"},
    ],
    ids=[
        "another origin",
        "another site",
        "a name that leads here",
        "a file",
        "no origin",
        "no host",
        "proxied",
        "a sibling",
        "rebound",
    ],
)
def test_a_page_of_another_site_cannot_call_it(address: str, headers: dict[str, str]) -> None:
    answer = post(address, "Whoami", {}, headers)
    assert (answer.status, answer.json["code"]) == (403, "permission_denied")


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://konik.example", "Sec-Fetch-Site": "same-origin"},
        {"Origin": "http://konik.example", "X-Forwarded-Host": "Konik.example:80, inner"},
        {"Origin": "http://konik.example:8080", "Forwarded": 'for=10.0.0.1;host="konik.example:8080";proto=http'},
    ],
)
def test_the_console_can_call_it_through_a_proxy_that_rewrites_the_host(address, headers):
    assert post(address, "Whoami", {}, headers).status == 200


def test_a_form_cannot_call_it(address: str) -> None:
    """It is all that other sites can send without asking first."""
    for kind in ("text/plain", "application/x-www-form-urlencoded", "multipart/form-data"):
        assert post(address, "Whoami", {}, {"Content-Type": kind}).status == 415


@pytest.mark.parametrize("kind", [MUTUAL, TOKENS])
def test_a_listener_knows_its_callers_as_by_grpc(ports: Ports, kind: str) -> None:
    tls, headers = ssl.create_default_context(cafile=str(ports.authority.root)), {}
    credentials = ports.authority.credentials("worker" if kind == MUTUAL else None)
    if kind == MUTUAL:
        tls.load_cert_chain(*ports.authority.issue("browser", "client", common_name="worker"))
    else:
        headers["Authorization"] = f"Bearer {ports.provider.clients_token()}"
    with grpc.secure_channel(ports.addresses[kind], credentials) as channel:
        whoami = channel.unary_unary(SERVICE + "Whoami", Empty.SerializeToString, Principal.FromString)
        metadata = [(name.lower(), value) for name, value in headers.items()]
        known = whoami(Empty(), metadata=metadata, timeout=SECONDS_MAX)
    answer = post(ports.addresses[WEB[kind]], "Whoami", {}, headers, tls)
    assert json_format.ParseDict(answer.json, Principal()) == known


def test_a_listener_lets_nobody_in_who_does_not_prove_who_it_is(ports: Ports) -> None:
    tls = ssl.create_default_context(cafile=str(ports.authority.root))
    answer = post(ports.addresses[WEB[TOKENS]], "Whoami", {}, tls=tls)
    assert (answer.status, answer.json) == (401, {"code": "unauthenticated", "message": "Token is empty"})
    with pytest.raises((ssl.SSLError, ConnectionError, http.client.RemoteDisconnected)):
        post(ports.addresses[WEB[MUTUAL]], "Whoami", {}, tls=tls)


@pytest.mark.parametrize("path", ["Whoami", "/v1/workflows/any"])
def test_a_listener_answers_its_named_origins_which_still_need_a_token(ports: Ports, path: str) -> None:
    tls = ssl.create_default_context(cafile=str(ports.authority.root))
    for origin, expected in ((ORIGIN, (401, ORIGIN)), ("https://other.example", (403, None))):
        answer = post(ports.addresses[WEB[TOKENS]], path, {}, {"Origin": origin}, tls)
        assert (answer.status, answer.headers.get("access-control-allow-origin")) == expected


def test_a_listener_shows_a_new_certificate_without_a_restart(ports: Ports, tmp_path: Path) -> None:
    def shown() -> bytes:
        host, _, port = ports.addresses[WEB[TOKENS]].partition(":")
        return ssl.get_server_certificate((host, int(port)), timeout=SECONDS_MAX).encode()

    before = shown()
    ports.authority.issue("server", "127.0.0.1")
    assert before != shown()
