"""Runs `konik server`: its ports, its replicas, and its shutdown order.

With one partition, this process also hosts the replica. With several, it is the gateway and the supervisor of one child
process for each replica.
"""

import asyncio
import signal
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import structlog
import uvloop

from konik.cluster.background import keep_running
from konik.cluster.config import Config, ConfigurationError
from konik.cluster.config.resources import Memory
from konik.cluster.data_directory import BootstrapMode, has_data_directory
from konik.cluster.format0.directory import migrate_directory
from konik.cluster.gateway.router import Router
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations.health.presence import announce_object_store, announce_stop
from konik.cluster.operations.monitoring import Monitoring
from konik.cluster.partitions.placement import founding
from konik.cluster.peers import removal
from konik.cluster.peers.bootstrap import ClusterDiscovery
from konik.server import runtime
from konik.server.http import endpoints
from konik.server.http.server import Http
from konik.server.listeners import Server
from konik.server.supervisor import memory
from konik.server.supervisor.replica import HostedReplica
from konik.server.supervisor.supervisor import Supervisor, needs_gateway
from konik.statemachine.topology.routing import DEFINITIONS
lazy from konik.server.telemetry.otlp import Exporter

GRACE_SECONDS = 0.2
"""How long a stopping node waits for its last responses to be sent."""

START_POLL_SECONDS = 0.02

log = structlog.get_logger()


def run(config: Config, *, bootstrap_or_join: bool = False) -> None:
    """Runs the node until SIGTERM, SIGINT or its removal from the cluster.

    With `bootstrap_or_join`, a node without data founds or joins a cluster.

    Raises:
        ConfigurationError: Python would not check the invariants.
        DirectoryRefused, CorruptLog, StoreError: the data directory cannot be used.
        OSError: an address cannot be used.
    """
    if not __debug__:
        raise ConfigurationError("Konik checks its invariants while it runs: start Python without -O")
    runtime.raise_descriptor_limit()
    migrate_directory(config)
    uvloop.run(_main(config, bootstrap_or_join))


async def _main(config: Config, bootstrap_or_join: bool) -> None:
    stop = runtime.prepare_loop(signal.SIGTERM, signal.SIGINT)
    if bootstrap_or_join and not has_data_directory(config.data_dir):
        await runtime.first_of(stop.wait(), _bootstrap_or_join(config))
    if not stop.is_set():
        await _serve(config, stop)


async def _bootstrap_or_join(config: Config) -> None:
    """Finds out whether the cluster exists, and creates the data directory accordingly."""
    async with _answering_probes(config, "no data yet; the log says what the node is waiting for"):
        cluster_exists = await ClusterDiscovery(config).finds_cluster()
    log.info("joining the cluster" if cluster_exists else "founding the cluster", node=config.node)
    founding.make_node_directory(config, BootstrapMode.JOINING if cluster_exists else BootstrapMode.ALONE)


@asynccontextmanager
async def _answering_probes(config: Config, reason: str) -> AsyncIterator[None]:
    """Answers liveness probes during a wait that can take long. Readiness probes fail with `reason`."""
    async with AsyncExitStack() as running:
        if config.http is not None:
            waiting = Http(config.http, endpoints.application(endpoints.waiting_pages(reason)), endpoints.WHAT)
            await waiting.start()
            running.push_async_callback(waiting.stop)
        yield


async def _serve(config: Config, stop: asyncio.Event) -> None:
    runtime.use_huge_pages()
    hosted = None if needs_gateway(config) else HostedReplica(config, DEFINITIONS)
    partitions = ClusterPartitions(config, None) if hosted is None else hosted.partitions
    supervisor = Supervisor(config, partitions, hosted)
    router = Router(partitions, Memory.within(memory.share(config)))
    server = Server(router, config)
    async with AsyncExitStack() as running:
        if hosted is None:
            running.callback(partitions.close)
            partitions.start()
        else:
            running.push_async_callback(hosted.close)
            await hosted.start()
        running.callback(router.tasks.standby.close)  # `drain` does this only for a gateway.
        running.callback(keep_running(partial(removal.stop_when_removed, config, stop), "removal").cancel)
        follow_share = partial(memory.follow_share, config, lambda: partitions.routing, router.limit_memory)
        running.callback(keep_running(follow_share, "memory share").cancel)
        running.push_async_callback(supervisor.stop)
        await supervisor.start()
        await runtime.first_of(supervisor.run(), _serve_clients(config, partitions, server, running, stop))
        log.info("stopping", node=config.node)
        supervisor.crashes.on_stop()
        announced = asyncio.create_task(announce_stop(partitions, config.node))
        if router.direct is None:
            await router.drain()  # The replicas must still run while the workers' tickets are withdrawn.
        await asyncio.gather(announced, supervisor.stop(), *([] if hosted is None else [hosted.stop()]))
    log.info("stopped", node=config.node)


async def _until_started(config: Config, partitions: ClusterPartitions) -> None:
    """Waits until this node's replica of partition 0 answers and, in a new cluster, has the first routing table."""
    if founding.is_founding(config):
        log.info("clients are served once a majority of the founders has created the partitions")
    while partitions.roster is None or founding.is_founding(config):
        await asyncio.sleep(START_POLL_SECONDS)


async def _serve_clients(
    config: Config, partitions: ClusterPartitions, server: Server, running: AsyncExitStack, stop: asyncio.Event
) -> None:
    """Opens the ports for clients, probes and metrics, and waits for `stop`. Closing `running` closes them."""
    if partitions.local is None:
        async with _answering_probes(config, "the partitions are starting"):
            await runtime.first_of(stop.wait(), _until_started(config, partitions))
        if stop.is_set():
            return
    monitoring = Monitoring(partitions, config, server.health)
    running.callback(server.health.close)
    announcing = keep_running(partial(monitoring.run, is_own_process=partitions.local is None), "presence")
    running.callback(announcing.cancel)
    metrics = endpoints.measured(monitoring)
    http = None
    if config.http is not None:
        served = endpoints.application(endpoints.node_pages(monitoring, metrics), server.local_routes)
        http = Http(config.http, served, endpoints.WHAT, connections_max=server.local_connections_max)
        running.push_async_callback(http.stop)
    await server.start()
    running.push_async_callback(server.stop, GRACE_SECONDS)
    running.callback(keep_running(monitoring.watch, "readiness").cancel)
    running.callback(keep_running(server.certificate_uses.run, "callers' certificates").cancel)
    probe_stores = partial(server.store_requests.run, partial(announce_object_store, partitions, config.node))
    running.callback(keep_running(probe_stores, "object store probes").cancel)
    if http is not None:
        await http.start()
    if config.otlp_endpoint is not None:
        exporter = Exporter(config.otlp_endpoint, config.cluster_id, config.node, metrics)
        exporting = keep_running(exporter.run, "OTLP export")
        running.callback(exporting.cancel)
    runtime.tune_garbage_collector()
    await stop.wait()
    announcing.cancel()  # A node that is stopping must not announce that it is ready.
    monitoring.on_stop()
