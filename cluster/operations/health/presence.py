"""Tells a planned restart from a failure, so that a rolling upgrade is not reported as a problem.

A gateway announces its stop to partition 0 on every other node, and announces again when it is ready. A crash announces
nothing. A gateway in its own process also keeps announcing itself to its own node, which thus notices if it hangs.
The certificates of its callers, and the failures of its object stores, take the same way.
"""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress
from copy import deepcopy
from time import monotonic
from typing import Final

from konik.api.pb.health_pb2 import Announcement, CertificateUse, ObjectStoreFailures, Presence
from konik.cluster.operations import requests
from konik.cluster.operations.health import callers
from konik.cluster.partitions.interface import Partitions
from konik.statemachine.entry import Result, ok
from konik.statemachine.rejection import Rejection
from konik.statemachine.topology.routing import DEFINITIONS

RESTART_SECONDS_MAX: Final = 120.0
"""A node that is not ready this long after it was stopped counts as down."""

STOP_SECONDS_MAX: Final = 3.0
"""How long a stopping node waits for the others to hear of it. It must first connect, which is slow under load."""
READY_SECONDS_MAX: Final = 5.0

PULSE_SECONDS: Final = 2.0
PULSE_SILENT_SECONDS_MAX: Final = 3 * PULSE_SECONDS

STORE_FAILURE_SECONDS_MAX: Final = 10.0
"""How long an object store's failure counts. The gateway repeats it, and the announcement of its end may be lost."""


class Announcements:
    """What a replica of partition 0 has been told."""

    def __init__(
        self, node: str, now: Callable[[], float] = monotonic, missing_builders: Callable[[], list[str]] = list
    ) -> None:
        self._node, self._now = node, now
        self._missing_builders = missing_builders
        self._stopped_at: dict[str, float] = {}
        self._pulse_at: float | None = None
        self._callers: list[CertificateUse] = []
        self._object_store = ObjectStoreFailures()
        self._object_store_at = now()
        self.operations = {requests.ANNOUNCE: self._on_announcement, requests.PRESENCE: self._presence}

    async def _on_announcement(self, raw: bytes) -> Result:
        announcement = Announcement.FromString(raw)
        if uses := announcement.callers:
            # Copies, because a part of a message keeps all of it in memory.
            self._callers = callers.merged([*self._callers, *map(deepcopy, uses)], uses[-1].used_ms)
        elif announcement.HasField("object_store"):
            self._object_store = announcement.object_store
            self._object_store_at = self._now()
        elif announcement.node == self._node:
            self._pulse_at = self._now()
        elif announcement.is_stopping:
            self._stopped_at[announcement.node] = self._now()
        else:
            self._stopped_at.pop(announcement.node, None)
        return ok()

    async def _presence(self, _: bytes) -> Result:
        now = self._now()
        self._stopped_at = {node: at for node, at in self._stopped_at.items() if now - at < RESTART_SECONDS_MAX}
        is_silent = self._pulse_at is not None and now - self._pulse_at > PULSE_SILENT_SECONDS_MAX
        presence = Presence(restarting=sorted(self._stopped_at), gateway_is_silent=is_silent, callers=self._callers)
        presence.missing_builders.extend(self._missing_builders())
        if self._object_store.ListFields() and now - self._object_store_at < STORE_FAILURE_SECONDS_MAX:
            presence.object_store.CopyFrom(self._object_store)
        return ok(presence.SerializeToString())


async def announce_stop(partitions: Partitions, node: str) -> None:
    await _tell(partitions, _others(partitions, node), Announcement(node=node, is_stopping=True), STOP_SECONDS_MAX)


async def announce_ready(partitions: Partitions, node: str) -> None:
    await _tell(partitions, _others(partitions, node), Announcement(node=node), READY_SECONDS_MAX)


async def announce_callers(partitions: Partitions, node: str, uses: Iterable[CertificateUse]) -> None:
    await _tell(partitions, [node], Announcement(node=node, callers=uses), READY_SECONDS_MAX)


async def announce_object_store(partitions: Partitions, node: str, failures: ObjectStoreFailures) -> None:
    await _tell(partitions, [node], Announcement(node=node, object_store=failures), READY_SECONDS_MAX)


async def keep_pulsing(partitions: Partitions, node: str) -> None:
    """Shows the node's replica of partition 0 that the gateway runs, until it is cancelled."""
    while True:
        await _tell(partitions, [node], Announcement(node=node), PULSE_SECONDS)
        await asyncio.sleep(PULSE_SECONDS)


def _others(partitions: Partitions, node: str) -> list[str]:
    return [each for each in partitions.nodes(DEFINITIONS) if each != node]


async def _tell(partitions: Partitions, nodes: Iterable[str], announcement: Announcement, seconds: float) -> None:
    async def tell(node: str) -> None:
        with suppress(Rejection):  # The node is down.
            replica = partitions.replica(DEFINITIONS, node)
            await requests.ask(replica, requests.ANNOUNCE, announcement.SerializeToString(), seconds=seconds)

    await asyncio.gather(*map(tell, nodes))
