"""People with tokens at real nodes: the matrix on two partitions, roles, and races through a failover."""

import asyncio
import json
import signal
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from http.client import HTTPConnection, HTTPSConnection
from subprocess import Popen
from time import time
from types import SimpleNamespace

import grpc
import pytest
from google.protobuf.json_format import MessageToJson, Parse
from typer.testing import CliRunner

from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.sdk import Client, SyncClient, Worker, task, workflow
from konik.sdk.cli.main import app
from konik.server.cli.dev import HTTP_PORT_OFFSET
from konik.server.grpc.methods import RPCS
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.partitioned import PartitionedCluster
from tests.processes.server_processes import Cluster
from tests.security.form_matrix import (
    EXPECTED,
    OWNER,
    RESPONSES,
    YES,
    grant_roles,
    login,
    open_form,
    payment,
    row,
    stored,
    succeed,
)
from tests.security.provider import AUDIENCE, mock_provider

pytestmark = pytest.mark.slow

HOST = "127.0.0.1"
BY_NAME = {rpc.name: rpc for rpc in RPCS.values()}
CALL_SECONDS_MAX = 60


class Callers:
    """Calls one node: as OWNER at its plain port, and as anybody else with a token."""

    def __init__(self, stack, node, ports, authority, token):
        self.address, self.credentials, self.token = f"{HOST}:{ports['grpc']}", authority.credentials(), token
        self.plain = stack.enter_context(grpc.insecure_channel(node.client))
        self.secure = stack.enter_context(grpc.secure_channel(self.address, self.credentials))
        self.web = HTTPSConnection(HOST, ports["http"], context=ssl.create_default_context(cafile=authority.root))
        stack.callback(self.web.close)

    def headers(self, caller):
        """A server that `konik dev` has not started must ignore a visitor's headers."""
        visitor = {"konik-user": "eve", "konik-groups": "admin"}
        return visitor if caller is OWNER else visitor | {"authorization": f"Bearer {self.token(caller)}"}

    def grpc(self, caller, method, /, **fields):
        rpc = BY_NAME[method]
        send = (self.plain if caller is OWNER else self.secure).unary_unary(rpc.path)
        try:
            raw = send(rpc.request(**fields).SerializeToString(), CALL_SECONDS_MAX, list(self.headers(caller).items()))
        except grpc.RpcError as error:
            return Code[error.code().name], error.details()
        return Code.OK, RESPONSES[method].FromString(raw)

    def http(self, caller, method, /, **fields):
        if caller is OWNER:
            return self.grpc(caller, method, **fields)
        return post(self.web, method, fields, self.headers(caller))


def post(web, method, fields, headers):
    rpc = BY_NAME[method]
    web.request("POST", rpc.path, MessageToJson(rpc.request(**fields)), headers | {"content-type": "application/json"})
    if (response := web.getresponse()).status == 200:
        return Code.OK, Parse(response.read(), RESPONSES[method]())
    error = json.load(response)
    return Code[error["code"].upper()], error["message"]


@contextmanager
def bank(directory, make_cluster):
    authority = Authority(directory / "authority")
    certificate, key = authority.issue("server", HOST)
    ports = cache(lambda node: dict(zip(("grpc", "http"), free_ports(2), strict=True)))

    def listeners(node):
        return "".join(
            f"""
            [listeners.{protocol}]
            protocol = "{protocol}"
            listen = "{HOST}:{port}"
            certificate = "{certificate}"
            key = "{key}"
            oauth = {{ issuer = "{provider.issuer}", audience = "{AUDIENCE}", groups_claim = "groups" }}
            """
            for protocol, port in ports(node).items()
        )

    @cache
    def token(caller):
        named = {"sub": caller.name, "scope": "openid"} if caller.is_login else {"client_id": caller.name}
        return provider.sign(named | {"groups": [f"/{each}" for each in caller.groups]})

    with mock_provider() as provider, make_cluster(directory, tables=listeners) as cluster, ExitStack() as stack:
        for node in cluster.nodes:
            node.configuration.write_text(f'listen = "{node.client}"\n{node.configuration.read_text()}')
        cluster.bootstrap()
        with SyncClient(cluster.addresses) as client:
            client.deploy(payment)
        at = {node: Callers(stack, node, ports(node.name), authority, token) for node in cluster.nodes}
        grant_roles(at[cluster.nodes[0]].grpc)
        yield SimpleNamespace(cluster=cluster, at=at, callers=at[cluster.nodes[0]])


@pytest.fixture(scope="module")
def partitioned(tmp_path_factory):
    with bank(tmp_path_factory.mktemp("people"), partial(PartitionedCluster, size=1, partitions=2)) as running:
        yield running


@pytest.fixture
def callers(partitioned):
    partitioned.callers.web.close()  # The node closes an idle connection.
    return partitioned.callers


@pytest.mark.parametrize("protocol", ["grpc", "http"])
@pytest.mark.parametrize("action", EXPECTED)
def test_each_caller_may_do_what_the_matrix_says(callers, action, protocol):
    assert row(getattr(callers, protocol), action) == EXPECTED[action]


def test_one_command_makes_a_group_reviewers(partitioned, callers):
    def role(*words):
        return CliRunner().invoke(app, ["role", *words, "--server", partitioned.cluster.addresses[0]])

    ada = login("ada", "eu/risk")
    assert "group eu/risk now has" in role("grant", "reviewer", "--group", "/eu/risk").output
    assert "already has" in role("grant", "reviewer", "--group", "eu/risk").output
    succeed(callers.grpc, ada, "ListForms")
    role("grant", "worker", "--group", "eu/risk")
    assert "no longer has" in role("revoke", "reviewer", "--group", "eu/risk").output
    assert callers.grpc(ada, "ListForms")[0] is Code.PERMISSION_DENIED
    listed = map(json.loads, role("list", "--output", "json").output.splitlines())
    assert {"kind": "group", "name": "eu/risk", "credential": "any", "roles": ["worker"], "other_acls": 0} in listed
    assert "would replace them" in role("grant", "reviewer", "--group", "admin").output
    assert role("grant", "reviewer").exit_code == role("grant", "boss", "--user", "ada").exit_code == 2
    for led in ("sales", "credit"):
        role("grant", "lead", "--group", "heads", "--of", led)
    assert succeed(callers.grpc, login("ada", "heads"), "GetCaller").acls.acls[0].user_groups == ["credit", "sales"]


def test_only_the_members_of_an_admin_group_operate_the_cluster(callers):
    audit = callers.secure.unary_unary("/konik.v1.Cluster/Audit")
    audit(b"", CALL_SECONDS_MAX, list(callers.headers(login("ada", "reviewer", "admin")).items()))
    with pytest.raises(grpc.RpcError, match="ada may not do this"):
        audit(b"", CALL_SECONDS_MAX, list(callers.headers(login("ada", "operator")).items()))


@task
def pay() -> str:
    return "paid"


@workflow
def payout() -> str:
    return pay()


def test_an_operator_starts_a_run_a_worker_serves_it_and_an_auditor_shares_its_stream(partitioned, callers):
    def client(role):
        return Client(
            callers.address, credentials=callers.credentials, token=callers.token(CallerIdentity("app", (role,)))
        )

    async def story():
        async with Client(partitioned.cluster.addresses) as owner:
            await owner.deploy(payout)
        async with client("operator") as operator, client("worker") as worker, Worker(worker, [pay]):
            run = await operator.start(payout)
            assert await asyncio.wait_for(run.result(), CALL_SECONDS_MAX) == "paid"
            return run.id

    stream = {"wf_run_id": {"id": asyncio.run(story())}, "name": "text", "expires_at": {"seconds": int(time()) + 600}}
    address = succeed(callers.grpc, login("ada", "reviewer", "auditor", "worker"), "GetStreamAddress", **stream)
    callers.web.request("GET", address.path)
    assert b"event: end" in callers.web.getresponse().read()


def test_of_two_claims_or_answers_through_a_failover_one_wins_and_the_other_is_told(tmp_path):
    many = [f"{number:036}" for number in range(200)]  # Together they would not fit a frame to the leader.
    people = [login(name, *many, "credit", "reviewer") for name in ("sam", "fiona")]
    with bank(tmp_path, Cluster) as running, ThreadPoolExecutor(12) as pool:
        leader, calls = running.cluster.leader(), [running.at[each].grpc for each in running.cluster.followers()]
        actions = [("AssignUserTaskRun", {}), ("CompleteUserTaskRun", {"results": YES})] * 10
        ids = [open_form(calls[0]).id for _ in actions]

        def race(id, action):
            return {
                person.name: pool.submit(call, person, action[0], user_task_run_id=id, user_id=person.name, **action[1])
                for call, person in zip(calls, people, strict=True)
            }

        races = list(map(race, ids[:-2], actions, strict=False))
        races[0]["sam"].result()
        leader.signal(signal.SIGSTOP)  # The other calls are at every stage now, and the last four must fail over.
        races += map(race, ids[-2:], actions, strict=False)
        leader.kill()
        for id, futures in zip(ids, races, strict=True):
            outcomes = {name: future.result() for name, future in futures.items()}
            form = stored(calls[0], id.wf_run_id)
            assert outcomes.pop(form.user_id)[0] is Code.OK
            [(code, message)] = outcomes.values()
            assert code is Code.FAILED_PRECONDITION and message.startswith(f"{form.user_id} has ")
            assert {each.caller for each in form.events} == {"", form.user_id}


def test_a_visitor_of_konik_dev_answers_as_the_user_that_they_have_picked(tmp_path):
    (port,) = free_ports(1, DEV_PORT_OFFSETS)
    output = tmp_path / "output"

    def call(caller, method, /, **fields):
        headers = {} if caller is OWNER else {"konik-user": caller.name, "konik-groups": ",".join(caller.groups)}
        return post(web, method, fields, headers)

    with ExitStack() as stack:
        command = [sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port)]
        stack.callback(stack.enter_context(Popen(command, stdout=stack.enter_context(output.open("w")))).terminate)
        eventually(lambda: "console:" in output.read_text(), "it is ready", CALL_SECONDS_MAX, output.read_text)
        stack.enter_context(SyncClient(f"{HOST}:{port}")).deploy(payment)
        stack.callback((web := HTTPConnection(HOST, port + HTTP_PORT_OFFSET)).close)
        web.request("GET", "/login")
        assert json.load(web.getresponse()) == {"visitors": True}
        answer = {"user_task_run_id": (id := open_form(call).id), "results": YES}
        assert call(login("eve", "sales"), "CompleteUserTaskRun", **answer)[0] is Code.PERMISSION_DENIED
        succeed(call, login("sam", "credit"), "CompleteUserTaskRun", **answer)
        assert stored(call, id.wf_run_id).events[-1].caller == "sam"
