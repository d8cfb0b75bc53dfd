"""Links between real nodes, over their peer ports with mutual TLS: admission, and failover that runs a command once."""

import asyncio
from contextlib import AsyncExitStack, suppress
from types import SimpleNamespace

import pytest
import pytest_asyncio

from konik.api.pb.event_requests_pb2 import DeleteExternalEventDefRequest, PutExternalEventDefRequest
from konik.api.pb.ids_pb2 import ExternalEventDefId
from konik.api.pb.overview_pb2 import Caller
from konik.cluster.config import load
from konik.cluster.consensus.network import LinkHello
from konik.cluster.data_directory import make_data_directory
from konik.cluster.gateway.router import Router
from konik.cluster.links import client, messages
from konik.cluster.links.client import LinkedPartition
from konik.cluster.links.endpoints import TcpEndpoint
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.links.server import LinkServer
from konik.cluster.partitions import layout
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.peers.tls import TlsFiles
from konik.cluster.peers.wire import Wire
from konik.cluster.replica.frontend import Call
from konik.cluster.replica.replica import Replica
from konik.statemachine.entry import DONE
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity
from tests.polling import until
from tests.ports import free_ports
from tests.processes.authority import Authority

pytestmark = [pytest.mark.asyncio, pytest.mark.slow]

NAMES = ("a", "b", "c")
WHOAMI = Call("Whoami", "default", "anonymous", stale=True)


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path / "authority")


def files(authority, name):
    certificate, key = authority.issue(name, name)
    return {"ca": str(authority.root), "certificate": str(certificate), "key": str(key)}


@pytest_asyncio.fixture
async def nodes(tmp_path, authority):
    """Three nodes of one partition, each with a link server."""
    members = {
        name: {"peer": f"127.0.0.1:{port}", "client": "127.0.0.1:1"}
        for name, port in zip(NAMES, free_ports(3), strict=True)
    }
    timeouts = {"min_election_timeout_s": 2, "max_election_timeout_s": 4}  # They share one event loop.
    started = {}
    async with AsyncExitStack() as running:
        for name in NAMES:
            tls = files(authority, name)
            config = load(cluster_id="c", node=name, data_dir=tmp_path / name, members=members, tls=tls, **timeouts)
            make_data_directory(config)
            layout.make_sockets_directory(config)
            local = LocalPartition(Replica(config, fatal=pytest.fail))
            running.push_async_callback(local.replica.close)
            partitions = ClusterPartitions(config, local)
            links = LinkServer(local, partitions)
            running.callback(links.close)
            links.attach()
            await local.replica.start()
            await links.listen(layout.link_socket(config, 0))
            started[name] = SimpleNamespace(config=config, local=local, partitions=partitions, links=links)
        await until(lambda: all(node.local.status.is_serving and node.local.status.now_ms for node in started.values()))
        yield started


@pytest_asyncio.fixture
async def gateway(nodes):
    """The partitions of a gateway on node a."""
    partitions = ClusterPartitions(nodes["a"].config)
    partitions.start()
    await until(lambda: partitions.roster)
    yield partitions
    partitions.close()


async def test_a_command_runs_once_although_its_replica_is_lost_before_it_answers(nodes, gateway):
    router, own = Router(gateway), nodes["a"]

    async def command(method, request):
        return await router.command(Call(method, "default", "anonymous"), request.SerializeToString(), None)

    assert (await command("PutExternalEventDef", PutExternalEventDefRequest(name="paid"))).code is Code.OK
    run, results = own.local.frontend.command, []

    async def run_and_die(*arguments):
        results.append(await run(*arguments))
        own.links.close()
        await asyncio.Event().wait()

    own.local.frontend.command = run_and_die
    delete = DeleteExternalEventDefRequest(id=ExternalEventDefId(name="paid"))
    assert [await command("DeleteExternalEventDef", delete)] == results == [DONE]
    assert (await command("DeleteExternalEventDef", delete)).code is Code.NOT_FOUND


async def test_a_replica_on_another_node_gets_the_callers_whole_identity(gateway):
    call = Call("GetCaller", "default", CallerIdentity("sam", ("credit",), is_login=True).pack(), stale=True)
    caller = Caller.FromString((await gateway.replica(0, "c").query(call, b"", None)).body)
    assert (caller.name, caller.groups, caller.is_login) == ("sam", ["credit"], True)


async def test_a_node_before_the_previous_release_gets_no_link(nodes):
    roster, other = nodes["b"].partitions.roster, nodes["c"].partitions.roster.hello
    assert roster.objection(other._replace(version=5, machine_version=8), None) is None
    assert "before 0.8.0" in roster.objection(other._replace(version=4, machine_version=7), None)


async def test_a_link_leaves_the_connections_between_replicas_alone(nodes, gateway):
    before = dict(nodes["b"].local.replica.transport._connections)
    assert (await gateway.replica(0, "b").query(WHOAMI, b"", None)).code is Code.OK
    assert nodes["b"].local.replica.transport._connections == before


async def test_a_fallback_link_closes_when_it_is_unused_and_opens_again_on_demand(nodes, gateway, monkeypatch):
    monkeypatch.setattr(client, "UNUSED_SECONDS_MAX", 0.0)
    busy, unused = gateway.replica(0, "b"), gateway.replica(0, "c")
    nodes["b"].local.operations["wait"] = lambda _: asyncio.Event().wait()
    waiting = asyncio.create_task(busy.operate("wait", b""))
    assert (await unused.query(WHOAMI, b"", None)).code is Code.OK
    await until(lambda: gateway.replica(0, "c") is not unused)
    assert unused.status is None and busy.status is not None and not waiting.done()
    assert (await gateway.replica(0, "c").query(WHOAMI, b"", None)).code is Code.OK
    waiting.cancel()


async def test_a_link_that_is_closing_as_unused_is_not_handed_out(gateway, monkeypatch):
    monkeypatch.setattr(client, "UNUSED_SECONDS_MAX", 0.0)
    unused = gateway.replica(0, "c")
    assert (await unused.query(WHOAMI, b"", None)).code is Code.OK
    transport = unused._link.transport
    while not transport.is_closing():
        await asyncio.sleep(0)
    assert (await gateway.replica(0, "c").query(WHOAMI, b"", None)).code is Code.OK


async def test_a_replica_that_is_starting_or_stopping_refuses_links_without_a_warning(nodes, gateway, log):
    nodes["b"].links._cluster = SimpleNamespace(roster=None)
    nodes["c"].links.close()
    log.reset_mock()
    for link in (gateway.replica(0, "b"), gateway.replica(0, "c")):
        assert await link.query(WHOAMI, b"", None) is link.not_sent
    assert not log.warning.called


async def test_a_removed_node_loses_its_links(nodes):
    leader = next(node for node in nodes.values() if node.local.status.is_leader)
    removed = next(node for node in nodes.values() if node is not leader)
    link = removed.partitions.replica(0, leader.config.node)
    assert (await link.query(WHOAMI, b"", None)).code is Code.OK
    await until(lambda: not leader.local.replica.driver.core.membership.unnamed)
    await until(lambda: leader.local.replica.driver.core.commit == leader.local.replica.driver.core.log.last)
    leader.local.replica.remove_member(removed.config.node)
    await until(lambda: link.status is None and not leader.links._sessions)
    removed.partitions.close()


@pytest.mark.parametrize(
    ("certificate", "claims", "is_admitted"),
    [
        ("a", {}, True),
        ("c", {}, False),
        ("foreign", {}, False),
        (None, {}, False),
        ("d", {"node": "d"}, False),
        ("a", {"cluster": bytes(16)}, False),
        ("a", {"directory": bytes(16)}, False),
    ],
    ids=["member", "another member's name", "another CA", "no TLS", "no member", "another cluster", "another disk"],
)
async def test_only_a_member_with_its_own_certificate_gets_a_link(
    tmp_path, authority, nodes, certificate, claims, is_admitted
):
    await until(lambda: "a" in nodes["b"].partitions.roster.directories)
    roster = nodes["a"].partitions.roster
    endpoint = TcpEndpoint(0, "b", lambda: roster._replace(hello=roster.hello._replace(**claims)), None, 30)
    if certificate is not None:
        issued = (
            files(Authority(tmp_path / "other"), "a") if certificate == "foreign" else files(authority, certificate)
        )
        endpoint = TcpEndpoint(0, "b", endpoint.roster, TlsFiles(**issued | {"ca": str(authority.root)}), 30)
    admitted = []
    nodes["b"].links.on_open = lambda session, on_open=nodes["b"].links.on_open: admitted.append(on_open(session))
    link = LinkedPartition(0, "b", endpoint, nodes["a"].partitions)
    result = await link.query(WHOAMI, b"", None)
    link.close()
    assert (result.code is Code.OK, bool(admitted)) == (is_admitted, is_admitted)


async def test_a_connection_is_a_link_or_a_peers_but_never_both(authority, nodes):
    hello, transport = nodes["a"].partitions.roster.hello, nodes["b"].local.replica.transport
    before, context = dict(transport._connections), TlsFiles(**files(authority, "a")).client_context()
    reader, writer = await asyncio.open_connection(*nodes["b"].config.me.peer, ssl=context)
    writer.write(Wire().encode(LinkHello(messages.VERSION, 0, hello)) + Wire().encode(hello))
    with suppress(ConnectionError):
        await reader.read()
    writer.close()
    assert transport._connections == before


async def test_a_server_whose_certificate_names_another_node_is_not_used(authority, nodes):
    certificate, key = authority.issue("impostor", "c")
    tls = nodes["b"].config.tls
    tls.certificate.write_bytes(certificate.read_bytes())
    tls.key.write_bytes(key.read_bytes())
    link = nodes["a"].partitions.replica(0, "b")
    assert await link.query(WHOAMI, b"", None) is link.not_sent
    nodes["a"].partitions.close()
