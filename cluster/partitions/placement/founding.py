"""Gives a new cluster its partitions.

The settings `partitions` and `replicas` count only when a cluster is founded. A founder therefore writes a marker file
together with its data directory, and deletes it once partition 0 has stored them.
"""

import asyncio
from math import ceil
from pathlib import Path
from typing import Final

import structlog

from konik.api.pb.routing_pb2 import InitialisePartition, RoutingTable, SetReplicas
from konik.cluster.config import Config
from konik.cluster.config.resources import shortfall
from konik.cluster.consensus.network import Hello
from konik.cluster.data_directory import BootstrapMode, has_data_directory, make_data_directory
from konik.cluster.files import sync_directory
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.maintenance.closing import founding_problem
from konik.cluster.partitions import layout
from konik.cluster.partitions.interface import submit
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.placement import planner
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing

MARKER: Final = "founding"

ZONES_SECONDS_MAX: Final = 10.0
"""How long a founder waits to learn the zones of nodes that have not connected. A rebalance corrects the rest."""

POLL_SECONDS: Final = 0.05

log = structlog.get_logger()


def make_node_directory(config: Config, mode: BootstrapMode) -> None:
    """Calls `make_data_directory`, and marks a founder that has settings to store.

    Also raises DirectoryRefused if a founder's directory holds partitions of an earlier cluster, or if its settings do
    not suit a new cluster.
    """
    if not has_data_directory(config.data_dir):
        if mode is not BootstrapMode.JOINING and layout.stored_partitions(config):
            raise DirectoryRefused(
                f"{config.data_dir / layout.PARTITIONS_DIRECTORY} holds partitions of an existing cluster: start the "
                "node with --join, or name another data_dir"
            )
        if mode is not BootstrapMode.JOINING:
            if (problem := founding_problem(config)) is not None:
                raise DirectoryRefused(f"{config.node} cannot found a cluster: {problem}")
            _check_memory(config)
        if (config.partitions > 1 or config.replicas != routing.REPLICAS_DEFAULT) and mode is not BootstrapMode.JOINING:
            config.data_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
            _marker(config).touch()
            sync_directory(config.data_dir)
        else:
            _marker(config).unlink(missing_ok=True)  # An interrupted first start may have left it.
    make_data_directory(config, mode)


def _check_memory(config: Config) -> None:
    """Raises DirectoryRefused if the new cluster would give a node more replicas than fit into `memory_bytes`."""
    nodes = len(config.members)
    replicas = 1 + ceil((config.partitions - 1) * min(config.replicas, nodes) / nodes)
    if replicas > (config.replicas_max or replicas):
        advice = shortfall(config.memory_bytes, replicas + 1)
        raise DirectoryRefused(f"{config.node} cannot found a cluster of {config.partitions} partitions: {advice}")


def is_founding(config: Config) -> bool:
    """Whether this node must not serve clients yet, because a run would be stored in the wrong partition."""
    return config.partitions > 1 and is_founder(config)


def is_founder(config: Config) -> bool:
    """Whether this node must run a `Founder`."""
    return _marker(config).exists()


def _marker(config: Config) -> Path:
    return config.data_dir / MARKER


def first_table(config: Config, zones: dict[str, str]) -> RoutingTable:
    """Returns the first routing table of a cluster of the configured members. `zones` may lack some of them."""
    zones = {name: zones.get(name, "") for name in sorted(config.members)}
    table = routing.even(planner.first_placements(zones, config.partitions, config.replicas))
    if config.replicas != routing.REPLICAS_DEFAULT:
        table.replicas = config.replicas
    for placement in table.placements[1:]:
        placement.founding = True
    for name, zone in zones.items():
        member = config.members[name]
        table.nodes.add(name=name, peer=str(member.peer), client=str(member.client), zone=zone)
    return table


class Founder:
    """Stores the first routing table, or only the number of replicas, in partition 0. The first founder's wins."""

    def __init__(self, local: LocalPartition) -> None:
        """Must be created before the node starts.

        No node is admitted until the table is stored, because it would not know that it must hold back its clients.
        """
        self._local, self._config, self._transport = local, local.replica.config, local.replica.transport
        self._applicants: dict[str, Hello] = {}
        self._on_applicant, self._transport.on_applicant = self._transport.on_applicant, self._note_applicant

    def _note_applicant(self, hello: Hello) -> None:
        self._applicants[hello.node] = hello

    async def run(self) -> None:
        # The leader's first entry raises the version and closes the cluster. No other command may come between the two.
        while self._local.replica.services.machine.time_ms == 0:
            await asyncio.sleep(POLL_SECONDS)
        if self._config.partitions > 1:
            await self._wait_for_zones()
            await self._store_table()
        elif self._config.replicas != routing.REPLICAS_DEFAULT:
            await self._store_replicas()
        self._transport.on_applicant = self._on_applicant
        _marker(self._config).unlink()

    @property
    def _zones(self) -> dict[str, str]:
        hellos = self._applicants | self._transport.hellos
        return {name: hello.zone for name, hello in hellos.items()} | {self._config.node: self._config.zone}

    async def _wait_for_zones(self) -> None:
        """Returns at once if every node gets every partition anyway."""
        members, loop = self._config.members.keys(), asyncio.get_running_loop()
        until = loop.time() + ZONES_SECONDS_MAX
        while len(members) > self._config.replicas and members - self._zones.keys() and loop.time() < until:
            await asyncio.sleep(POLL_SECONDS)

    async def _store_replicas(self) -> None:
        request = SetReplicas(replicas=self._config.replicas, initial=True)
        while (await submit(self._local, request)).code is not Code.OK:
            await asyncio.sleep(POLL_SECONDS)  # The leader has not activated the state machine's version yet.

    async def _store_table(self) -> None:
        while self._local.routing.version == 0:
            request = InitialisePartition(partition=routing.DEFINITIONS, table=first_table(self._config, self._zones))
            result = await submit(self._local, request)
            if result.code is Code.FAILED_PRECONDITION:
                log.error(
                    "the cluster is already in use and keeps its partitions: give all founders the same `partitions`, "
                    "or use `konik partition split`",
                    reason=result.message,
                )
                return
            if result.code is not Code.OK:
                await asyncio.sleep(POLL_SECONDS)  # The leader has not activated the state machine's version yet.
