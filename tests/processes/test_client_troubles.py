"""Published clients whose token, certificate or permission ends while they work: what they are told, how often they
ask, and how they go on by themselves."""

import asyncio
import threading
import time
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from littlehorse import client_interceptors
from littlehorse.model import (
    DeletePrincipalRequest,
    LHStatus,
    PrincipalId,
    PutPrincipalRequest,
    PutTaskDefRequest,
    ServerACL,
    ServerACLs,
)
from littlehorse.worker import LHTaskWorker

from tests.polling import eventually
from tests.processes.identity_provider import CLIENT, IdentityProvider
from tests.processes.metrics import read
from tests.processes.ports import FOREIGN, HOST, MUTUAL, PLAIN, TLS, TOKENS, Ports
from tests.processes.published_client import PublishedClient, configuration
from tests.processes.relay import Relay

pytestmark = pytest.mark.slow

UNAVAILABLE, UNAUTHENTICATED = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNAUTHENTICATED
PERMISSION_DENIED = grpc.StatusCode.PERMISSION_DENIED
BEGIN_SECONDS_MAX = 10.0
MINUTES_SECONDS = 150.0
HEARTBEATS_SECONDS = 150.0
"""Two heartbeats of a published worker and a little more: the first may fail just before all is well again."""


def refusal(call: Callable[[], Any]) -> tuple[grpc.StatusCode, str]:
    with pytest.raises(grpc.RpcError) as refused:
        call()
    return refused.value.code(), refused.value.details()


def is_served(stub: Any) -> bool:
    try:
        stub.Whoami(Empty())
    except grpc.RpcError:
        return False
    return True


def refused_reports(ports: Ports, status: grpc.StatusCode) -> float:
    figures = read(ports.cluster, ports.cluster.nodes[0])
    return figures.get(("rpcs_total", "ReportTask", status.name), 0)


class InTwoHours(datetime):
    """The clock of clients whose tokens have ended."""

    @classmethod
    def now(cls, tz: Any = None) -> datetime:  # type: ignore[override]
        return datetime.now(tz) + timedelta(hours=2)


class Patient:
    """A task that ends when it is told to, of a workflow of the same name."""

    def __init__(self, client: PublishedClient, name: str) -> None:
        self._client, self._begun, self._done = client, threading.Event(), asyncio.Event()
        client.work(self._work, name)
        client.deploy(name, lambda wf: wf.execute(name) and None)
        self.run = client.run(name)
        assert self._begun.wait(BEGIN_SECONDS_MAX)

    async def _work(self) -> None:
        self._begun.set()
        await self._done.wait()

    def end(self) -> None:
        self._client.from_worker(self._done.set)

    def end_in_vain(self) -> None:
        """Its report does not come through."""
        self.end()
        eventually(lambda: self._client.log.repeated_reports > 0, "the worker repeats its report")

    def has_counted(self) -> bool:
        return self._client.ended(self.run).status == LHStatus.COMPLETED


@pytest.fixture
def by_token(ports: Ports) -> Iterator[PublishedClient]:
    with PublishedClient(ports.addresses[TOKENS], **ports.settings(TOKENS)) as client:
        yield client


def test_a_token_is_replaced_when_it_has_ended_and_only_then(
    ports: Ports, by_token: PublishedClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    by_token.stub.Whoami(Empty())
    asked = ports.tokens.connections
    with monkeypatch.context() as later:
        later.setattr(client_interceptors, "datetime", InTwoHours)
        by_token.stub.Whoami(Empty())
    for _ in range(5):
        by_token.stub.Whoami(Empty())
    assert ports.tokens.connections == asked + 1


def test_while_the_issuer_is_away_clients_go_on_until_their_token_ends_and_again_when_it_is_back(
    ports: Ports, by_token: PublishedClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = Patient(by_token, "outlives-the-issuer")
    ports.provider.stop()
    ports.tokens.close()
    by_token.stub.Whoami(Empty())
    monkeypatch.setattr(client_interceptors, "datetime", InTwoHours)
    code, message = refusal(lambda: by_token.stub.Whoami(Empty()))
    assert code is UNAVAILABLE
    assert message.startswith("Getting metadata from plugin failed with error: ") and "refused" in message
    task.end_in_vain()
    ports.provider.start()
    ports.tokens.open()
    by_token.stub.Whoami(Empty())
    assert task.has_counted()


def test_a_token_for_another_cluster_lets_neither_callers_nor_workers_in(ports: Ports) -> None:
    configuration(ports.addresses[PLAIN]).stub().PutTaskDef(PutTaskDefRequest(name="foreign"))
    with PublishedClient(ports.addresses[FOREIGN], **ports.settings(FOREIGN)) as client:
        told = (UNAUTHENTICATED, "Invalid token: it is not for the audience others")
        assert refusal(lambda: client.stub.Whoami(Empty())) == told

        async def foreign() -> None: ...

        assert refusal(lambda: asyncio.run(LHTaskWorker(foreign, "foreign", client.config).start())) == told


def test_a_worker_whose_permission_is_taken_reports_once_it_has_it_again(
    ports: Ports, by_token: PublishedClient
) -> None:
    admin = configuration(ports.addresses[PLAIN]).stub()

    def allow(*acls: ServerACL) -> None:
        admin.PutPrincipal(PutPrincipalRequest(id=CLIENT, overwrite=True, global_acls=ServerACLs(acls=acls)))

    everything = ServerACL(resources=["ACL_ALL_RESOURCES"], allowed_actions=["ALL_ACTIONS"])
    allow(everything)
    try:
        task = Patient(by_token, "outlives-its-permission")
        allow()
        told = (PERMISSION_DENIED, "Missing permissions [READ] over resources [ACL_WORKFLOW]")
        assert refusal(lambda: by_token.stub.GetWfRun(task.run.id)) == told
        task.end_in_vain()
        allow(everything)
        assert task.has_counted()
        assert refused_reports(ports, PERMISSION_DENIED) == by_token.log.repeated_reports
    finally:
        admin.DeletePrincipal(DeletePrincipalRequest(id=PrincipalId(id=CLIENT)))


def test_an_expired_certificate_of_the_server_stops_only_new_connections_until_it_is_renewed(ports: Ports) -> None:
    port = int(ports.addresses[TLS].rpartition(":")[2])
    with PublishedClient(ports.addresses[TLS], **ports.settings(TLS)) as early, Relay(port) as relay:
        task = Patient(early, "outlives-the-certificate")
        ports.authority.issue("server", HOST, expired=True)
        try:
            late = configuration(relay.address, **ports.settings(TLS)).stub()
            for _ in range(50):
                code, message = refusal(lambda: late.Whoami(Empty()))
                assert code is UNAVAILABLE and "certificate has expired" in message
            assert relay.connections <= 3
            task.end()
            assert task.has_counted() and early.log.lines == []
        finally:
            ports.authority.issue("server", HOST)
        eventually(lambda: is_served(late), "the client goes on by itself")


def test_a_client_whose_certificate_has_expired_is_let_in_when_it_has_read_the_new_one(ports: Ports) -> None:
    port = int(ports.addresses[MUTUAL].rpartition(":")[2])
    settings = ports.settings(MUTUAL)
    ports.authority.issue("client", "client", common_name="worker", expired=True)
    with Relay(port) as relay:
        client = configuration(relay.address, **settings)
        for _ in range(50):
            code, _ = refusal(lambda: client.stub().Whoami(Empty()))
            assert code is UNAVAILABLE
        assert relay.connections <= 3
        ports.authority.issue("client", "client", common_name="worker")
        assert not is_served(client.stub())
        assert is_served(configuration(relay.address, **settings).stub())


@pytest.mark.fuzz
def test_a_worker_whose_tokens_live_for_a_minute_works_on(tmp_path: Path) -> None:
    with (
        IdentityProvider(tmp_path / "provider", minutes=1) as provider,
        Ports(tmp_path, provider) as ports,
        PublishedClient(ports.addresses[TOKENS], **ports.settings(TOKENS)) as client,
    ):

        async def greet() -> str:
            return "hello"

        client.work(greet, "greet")
        client.deploy("greets", lambda wf: wf.execute("greet") and None)
        until, runs = time.monotonic() + MINUTES_SECONDS, 0
        while time.monotonic() < until:
            assert client.ended(client.run("greets")).status == LHStatus.COMPLETED
            runs += 1
        assert client.log.lines == []
        channels, tokens_each = 4, MINUTES_SECONDS / 60 + 1
        assert runs > 100 and ports.tokens.connections <= channels * tokens_each


def test_a_worker_that_was_cut_off_by_an_expired_certificate_comes_back_by_itself(ports: Ports) -> None:
    [node] = ports.cluster.nodes
    with PublishedClient(ports.addresses[TLS], **ports.settings(TLS)) as client:
        Patient(client, "comes-back").end()
        node.terminate()
        ports.authority.issue("server", HOST, expired=True)
        try:
            ports.cluster.start()
            assert refusal(lambda: client.stub.Whoami(Empty()))[0] is UNAVAILABLE
        finally:
            ports.authority.issue("server", HOST)
        eventually(lambda: is_served(client.stub), "the client comes in again")
        assert client.ended(client.run("comes-back"), HEARTBEATS_SECONDS).status == LHStatus.COMPLETED
