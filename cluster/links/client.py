"""A replica of a partition in another process, and the client's end of the link to it."""

import asyncio
import random
from collections.abc import AsyncGenerator
from contextlib import aclosing
from functools import partial
from itertools import count
from time import monotonic
from typing import Any, Final, Protocol, override

import structlog

from konik.cluster import background
from konik.cluster.callers.proposer import QUEUE_FULL, Done
from konik.cluster.consensus.network import Hello
from konik.cluster.futures import resolve
from konik.cluster.links import messages
from konik.cluster.links.connection import Connection, TooLarge
from konik.cluster.links.roster import Roster
from konik.cluster.partitions import streams
from konik.cluster.partitions.interface import ReplicaStatus
from konik.cluster.partitions.streams import Message, Stream
from konik.cluster.peers import wire
from konik.cluster.peers.connection_errors import QUIET_SECONDS, ConnectionErrors
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import DONE, Result, refused
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing
from konik.statemachine.topology.routing import Routing

REDIAL_SECONDS_MIN: Final = 0.05

SILENT_TICKS_MAX: Final = 3
"""Silence is counted in ticks of a timer, so that a pause of this process does not look like one of the other."""

UNUSED_SECONDS_MAX: Final = 2.0
"""A spare link is closed when it has carried no request for this long. Its heartbeats would cost both ends CPU time."""

log = structlog.get_logger()


class Unreachable(Exception):
    """A link cannot be made now, and the log should say why."""


class NotInRoster(Exception):
    """The node is not a member, as far as this process knows. Its routing table or its roster is out of date."""


class Endpoint(Protocol):
    """The way to one replica."""

    @property
    def silent_seconds_max(self) -> float:
        """A link is closed when nothing has arrived for this long."""

    @property
    def redial_seconds_max(self) -> float:
        """The limit of the exponential backoff between two attempts."""

    async def connect(self, connection: Connection) -> None:
        """Connects the protocol to the replica. Raises OSError, Unreachable or NotInRoster."""

    def objection(self, connection: Connection, hello: Hello | None) -> str | None:
        """Returns why the server with that Hello must not be trusted, or None."""


class Observer(Protocol):
    """The receiver of what links learn about the cluster."""

    def is_spare(self, link: LinkedPartition) -> bool:
        """Whether new requests do not need the link."""

    def on_finished(self, link: LinkedPartition) -> None:
        """A spare link is closed, and will not be dialled again."""

    def on_status(self, link: LinkedPartition) -> None:
        """The replica's status has changed, or the link was made or lost."""

    def on_routing(self, routing: Routing) -> None: ...

    def on_roster(self, roster: Roster) -> None: ...


class LinkedPartition:
    """A `Partition` behind a link. It redials by itself, but never resends a request."""

    def __init__(self, number: int, node: str, endpoint: Endpoint, observer: Observer) -> None:
        self.number, self.node = number, node
        self.status: ReplicaStatus | None = None
        """The last status of the replica, or None while there is no link."""
        self.not_sent = refused(Code.UNAVAILABLE, f"partition {number} on {node} cannot be reached; try again")
        """The result of a request that was made while there was no link."""
        self.lost = refused(
            Code.UNAVAILABLE, f"the link to partition {number} on {node} was lost; the request may still take effect"
        )
        """The result of a request, and the outcome of a stream, whose link was lost."""
        self.endpoint, self.observer = endpoint, observer
        self._link: _Link | None = None
        """Set while `status` is."""
        self._has_tried = asyncio.Event()
        self._errors = ConnectionErrors()
        self._failing_since: float | None = None
        """The monotonic time of the first in an unbroken series of failed attempts that deserve a warning."""
        self._dialling = background.keep_running(self._keep_dialling, f"link to partition {number} on {node}")

    def close(self) -> None:
        self._dialling.cancel()
        self._has_tried.set()

    # -- requests ---------------------------------------------------------------------------------------------------

    async def command(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        return await self._ask(messages.COMMAND, call, request, deadline_s)

    async def query(self, call: Call, request: bytes, deadline_s: float | None) -> Result:
        return await self._ask(messages.QUERY, call, request, deadline_s)

    async def admit(self, call: Call, request: bytes | None = None) -> Result | None:
        result = await self._ask(messages.ADMIT, call, request)
        return None if result.code is Code.OK else result

    async def operate(self, name: str, request: bytes) -> Result:
        return await self._ask(messages.OPERATE, name, request)

    def submit(self, call: Call, request: bytes, done: Done) -> None:
        self._request(done, messages.SUBMIT, call, request)

    def submit_internal(self, method: str, request: bytes, done: Done) -> None:
        self._request(done, messages.INTERNAL, method, request)

    async def follow(self, call: Call, request: bytes) -> AsyncGenerator[Result]:
        await self._has_tried.wait()
        async with aclosing(streams.read_results(self._open(messages.FOLLOW, call, request))) as results:
            async for result in results:
                yield result

    def open(self, name: str, request: bytes = b"") -> Stream:
        return self._open(messages.OPEN, name, request)

    def _open(self, kind: int, *fields: Any) -> Stream:
        return Stream.refused(self.not_sent) if self._link is None else self._link.open(kind, fields)

    def _request(self, done: Done, kind: int, *fields: Any) -> None:
        if self._link is None:
            done(self.not_sent)
        else:
            self._link.request(done, kind, fields)

    async def _ask(self, kind: int, *fields: Any) -> Result:
        if self._link is None:
            await self._has_tried.wait()
        if (link := self._link) is None:
            return self.not_sent
        answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        number = link.request(partial(resolve, answer), kind, fields)
        try:
            return await answer
        except asyncio.CancelledError:
            link.cancel(number)
            raise

    # -- the link ---------------------------------------------------------------------------------------------------

    async def _keep_dialling(self) -> None:
        pause = REDIAL_SECONDS_MIN
        while True:
            link = _Link(self)
            await self._hold(link)
            self._has_tried.set()
            if self.observer.is_spare(self):
                self.observer.on_finished(self)
                return
            pause = REDIAL_SECONDS_MIN if link.was_up else min(2 * pause, self.endpoint.redial_seconds_max)
            await asyncio.sleep(pause * random.uniform(0.5, 1.0))

    async def _hold(self, link: _Link) -> None:
        """Dials once, and returns when the link is closed."""
        try:
            await self.endpoint.connect(link)
        except ConnectionRefusedError, FileNotFoundError, NotInRoster:
            self._failing_since = None
            return  # A process that is not running is reported by its supervisor.
        except (OSError, Unreachable) as error:
            self._warn(str(error) or "no answer")
            return
        try:
            reads, silent, seconds_max = 0, 0, self.endpoint.silent_seconds_max
            while not (await asyncio.wait([link.closed], timeout=seconds_max / SILENT_TICKS_MAX))[0]:
                reads, silent = link.reads, silent + 1 if link.reads == reads else 0
                if silent == SILENT_TICKS_MAX:
                    link.close(f"it has sent nothing for {seconds_max:g} s")
                elif link.is_unused and self.observer.is_spare(self):
                    link.close("it is no longer needed")
                    self.on_status(link, None)
                    return  # Without waiting, so that the observer forgets it before another task asks for a link.
        finally:
            link.close("this process is stopping")
        if link.was_up:
            log.info("link lost", partition=self.number, peer=self.node, reason=link.closed.result())
        else:
            self._warn(link.closed.result())

    def _warn(self, reason: str) -> None:
        if self._failing_since is None:
            self._failing_since = monotonic()
        if monotonic() - self._failing_since >= QUIET_SECONDS:
            self._errors.warn(self.node, f"there is no link to partition {self.number} on {self.node}: {reason}")

    def on_status(self, link: _Link, status: ReplicaStatus | None) -> None:
        if self._link is None:
            self._errors.on_connected(self.node)
            self._failing_since = None
        self._link, self.status = None if status is None else link, status
        self._has_tried.set()
        self.observer.on_status(self)


class _Link(Connection):
    """One connection of a `LinkedPartition`."""

    def __init__(self, partition: LinkedPartition) -> None:
        super().__init__()
        self._partition = partition
        self._numbers = count(1)
        self._requests: dict[int, Done] = {}
        self._streams: dict[int, Stream] = {}
        self._is_welcome = self._is_congested = False
        self._used_at = monotonic()
        self.was_up = False
        self.closed: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        """Gets the reason."""

    @property
    def is_unused(self) -> bool:
        return not (self._requests or self._streams) and monotonic() - self._used_at > UNUSED_SECONDS_MAX

    def request(self, done: Done, kind: int, fields: Message) -> int:
        """Sends a request. Returns its number, or 0 if it was refused at once."""
        if self._is_congested:
            done(QUEUE_FULL)
            return 0
        number = next(self._numbers)
        try:
            self.send((kind, number, *fields))
        except TooLarge as error:
            done(refused(Code.INVALID_ARGUMENT, f"the request is too large: {error}"))
            return 0
        self._requests[number], self._used_at = done, monotonic()
        return number

    def cancel(self, number: int) -> None:
        if self._requests.pop(number, None) is not None:
            self.send((messages.CANCEL, number))

    def open(self, kind: int, fields: Message) -> Stream:
        if self._is_congested:
            return Stream.refused(QUEUE_FULL)
        number = next(self._numbers)
        self.send((kind, number, *fields))
        stream = self._streams[number] = Stream(number, self.send, self._streams.pop)
        return stream

    @override
    def pause_writing(self) -> None:
        self._is_congested = True

    @override
    def resume_writing(self) -> None:
        self._is_congested = False

    @override
    def on_message(self, message: Message) -> None:
        kind = message[0]
        if not self._is_welcome:
            self._on_welcome(*message)
        elif kind == messages.RESULT:
            if (done := self._requests.pop(message[1], None)) is not None:
                done(DONE if len(message) == 2 else streams.decode_result(message[2:]))
        elif kind in streams.KINDS:
            if (stream := self._streams.get(message[1])) is not None:
                stream.on_message(message)
        elif kind == messages.STATUS:
            self.was_up = True
            self._partition.on_status(self, ReplicaStatus(*message[1:]))
        elif kind == messages.TABLE:
            self._partition.observer.on_routing(routing.parse(message[1]))
        elif kind == messages.ROSTER:
            self._partition.observer.on_roster(Roster.unpack(message[1]))
        else:
            raise wire.WireError(f"no such kind of message: {kind!r:.80}")

    @override
    def on_malformed(self, error: Exception) -> None:
        if self._is_welcome:
            super().on_malformed(error)
        else:
            self.close("another program answers at its address; check that the port is reserved for this partition")

    def _on_welcome(self, kind: int, protocol: int, number: int, hello: Any) -> None:
        if kind != messages.WELCOME:
            raise wire.WireError(f"expected a welcome, found {kind!r:.80}")
        if protocol != messages.VERSION:
            self.close(f"it speaks link protocol {protocol}, this process {messages.VERSION}; restart the older one")
        elif number != self._partition.number:
            self.close(f"partition {number} answers at its address")
        elif (objection := self._partition.endpoint.objection(self, hello and wire.hello(hello))) is not None:
            self.close(objection)
        else:
            self._is_welcome = True

    @override
    def on_close(self, reason: str) -> None:
        self.closed.set_result(reason)
        if self.was_up:
            self._partition.on_status(self, None)
        requests, self._requests = self._requests, {}
        for stream in list(self._streams.values()):
            stream.on_end(self._partition.lost)
        for done in requests.values():
            done(self._partition.lost)
