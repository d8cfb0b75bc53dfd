"""The interface through which a process reaches the partitions of its cluster."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from functools import partial
from typing import NamedTuple, Protocol

from google.protobuf.message import Message

from konik.cluster.callers.proposer import Done
from konik.cluster.futures import resolve
from konik.cluster.partitions.streams import Stream
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result
from konik.statemachine.topology.routing import Routing

Operation = Callable[[bytes], Awaitable[Result]]
"""An action of a partition's process that is neither a command nor a query, such as reporting its status."""


class ReplicaStatus(NamedTuple):
    """What a caller needs to know to choose among the replicas of a partition."""

    now_ms: int  # cluster time, or 0 if the replica does not know it yet
    is_serving: bool  # whether it is initialised, knows a leader and keeps up with it
    is_leader: bool
    is_draining: bool  # whether it refuses new calls because it is stopping


class Partition(Protocol):
    """One partition: a replica in this process or behind a link, or whichever replica can serve.

    The partition authorises each call itself. If the replica cannot be reached, the result is UNAVAILABLE.
    """

    @property
    def number(self) -> int: ...

    async def admit(self, call: Call, request: bytes | None = None) -> Result | None:
        """Returns a refusal, or None if the call is authorised. Without `request`, any object's permission suffices."""

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """See `Frontend.command`."""

    def submit(self, call: Call, request: bytes, done: Done) -> None:
        """See `Frontend.submit`."""

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        """See `Frontend.query`."""

    def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        """See `Frontend.follow`."""

    def submit_internal(self, method: str, request: bytes, done: Done) -> None:
        """Runs an internal command of the state machine."""

    async def operate(self, name: str, request: bytes) -> Result:
        """Runs the `Operation` that the partition's process has registered under that name."""

    def open(self, name: str, request: bytes = b"") -> Stream:
        """Opens a stream to the handler that the partition's process has registered under that name.

        The stream stays with one replica. It ends with UNAVAILABLE if there is no link, or when the link is lost.
        """


class Partitions(Protocol):
    """All partitions of the cluster."""

    @property
    def routing(self) -> Routing:
        """The latest routing table that this process has seen.

        It is at least as new as the table under which any result that has arrived was computed.
        """

    @property
    def now_ms(self) -> int:
        """The cluster time with which clients date their request ids, or 0 if none is known yet."""

    def subscribe(self, on_routing: Callable[[Routing], None]) -> None:
        """Calls `on_routing` after every later change of `routing`."""

    async def newer_than(self, version: int) -> Routing:
        """Waits for a table with a higher version."""

    def __getitem__(self, number: int) -> Partition:
        """Returns the partition. It prefers the replica on this node, and fails over to the others."""

    def any(self) -> Partition:
        """Returns partition 0, or another one while that cannot serve."""

    def replica(self, number: int, node: str) -> Partition:
        """Returns the replica on that node. If it is down, calls get UNAVAILABLE at once."""

    def nodes(self, number: int) -> Sequence[str]:
        """Returns the nodes that hold the partition."""

    def is_serving(self, number: int) -> bool:
        """Whether this process can route a call to the partition without waiting for a replica or a leader."""

    def is_linked(self, number: int, node: str) -> bool:
        """Whether this process reaches the replica on that node now."""


def method_of(request: Message) -> str:
    """Returns the internal command that is named after the request's type."""
    return f"konik.{request.DESCRIPTOR.name}"


async def submit(partition: Partition, request: Message, method: str | None = None) -> Result:
    """Runs an internal command, by default the request's, and returns its result."""
    answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
    raw = request.SerializeToString(deterministic=True)
    partition.submit_internal(method or method_of(request), raw, partial(resolve, answer))
    return await answer
