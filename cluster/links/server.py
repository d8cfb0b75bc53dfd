"""The link server, through which other processes call the replica in this one.

Processes of the same node connect to a Unix socket that only its owner can open. Those of other nodes connect to the
replica's peer port, with the peers' TLS, and are admitted by the `Roster`. Like peers, both are trusted to name the
principal of a call.
"""

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, Final, Protocol, override

import structlog

from konik.cluster.background import essential
from konik.cluster.consensus.network import LinkHello
from konik.cluster.links import messages
from konik.cluster.links.connection import Connection, TooLarge, encode
from konik.cluster.links.messages import data, text
from konik.cluster.links.roster import Roster
from konik.cluster.partitions import streams
from konik.cluster.partitions.interface import ReplicaStatus
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.partitions.streams import Message, Stream
from konik.cluster.peers.wire import WireError
from konik.statemachine.entry import DONE, Result, refused
from konik.statemachine.rejection import Code
from konik.statemachine.topology.routing import SINGLE

HEARTBEAT_SECONDS: Final = 0.1
"""How often a client on another node gets the replica's status, and the longest delay of any change."""
LOCAL_HEARTBEAT_SECONDS: Final = 1.0
"""How often a client on this node gets an unchanged status. Its socket closes when this process dies."""

CLIENT_GONE: Final = refused(Code.UNAVAILABLE, "the link to the process that opened this stream was lost")

log = structlog.get_logger()


class HasRoster(Protocol):
    @property
    def roster(self) -> Roster | None:
        """None until this process has heard from the replica of partition 0 on its node."""


class LinkServer:
    """Accepts the links to one replica."""

    def __init__(self, partition: LocalPartition, cluster: HasRoster) -> None:
        self.partition, self._cluster = partition, cluster
        self._sessions: set[_Session] = set()
        self._server: asyncio.Server | None = None
        self._heartbeat: asyncio.TimerHandle | None = None
        self._is_closed = False

    def attach(self) -> None:
        """Accepts links from other nodes on the replica's peer port."""
        self.partition.replica.transport.on_link = self._on_remote_link

    async def listen(self, path: Path) -> None:
        """Accepts links from this node on a Unix socket, which replaces any earlier one. Raises OSError."""
        path.unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX) as listening:
            listening.bind(os.fspath(path))
            path.chmod(0o600)  # Nothing can connect before the socket listens.
            loop = asyncio.get_running_loop()
            self._server = await loop.create_unix_server(lambda: _Session(self, None, None), sock=listening.dup())

    def close(self) -> None:
        """Sends the results that are ready, and closes all links. The replica can then be closed."""
        self._is_closed = True
        if self._heartbeat is not None:
            self._heartbeat.cancel()
        self.partition.replica.transport.on_link = None
        if self._server is not None:
            self._server.close()
        for session in list(self._sessions):
            session.finish()

    def _on_remote_link(self, hello: LinkHello, names: frozenset[str] | None) -> asyncio.Protocol | str | None:
        """Returns the connection's new protocol, the reason for refusing it, or None if it is too early."""
        node = hello.hello.node
        if hello.version != messages.VERSION:
            return f"{node} speaks link protocol {hello.version}, this node {messages.VERSION}"
        if hello.partition != self.partition.number:
            return f"{node} expects partition {hello.partition} at the peer address of {self.partition.number}"
        if (roster := self._cluster.roster) is None:
            return None  # Partition 0 has not started on this node yet.
        return roster.objection(hello.hello, names) or _Session(self, hello, names)

    def on_open(self, session: _Session) -> None:
        if self._is_closed:  # The connection was accepted just before `close`.
            session.close("this replica is stopping")
            return
        self._sessions.add(session)
        roster = self._cluster.roster
        welcome = messages.WELCOME, messages.VERSION, self.partition.number, roster and roster.hello
        session.transport.write(encode(welcome))
        session.on_heartbeat(roster, self.partition.status)
        if self._heartbeat is None:
            self._heartbeat = asyncio.get_running_loop().call_later(HEARTBEAT_SECONDS, essential, self._beat)

    def on_close(self, session: _Session) -> None:
        self._sessions.discard(session)

    def _beat(self) -> None:
        roster, status = self._cluster.roster, self.partition.status
        for session in list(self._sessions):
            session.on_heartbeat(roster, status)
        loop = asyncio.get_running_loop()
        self._heartbeat = loop.call_later(HEARTBEAT_SECONDS, essential, self._beat) if self._sessions else None


class _Session(Connection):
    """The server's end of one link."""

    def __init__(self, server: LinkServer, remote: LinkHello | None, names: frozenset[str] | None) -> None:
        """`remote` is None for a link from this node. `names` are those in the client's certificate."""
        super().__init__()
        self._server, self._partition = server, server.partition
        self._remote, self._names = remote, names
        self._calls: dict[int, asyncio.Task[None]] = {}
        self._streams: dict[int, Stream] = {}
        self._roster: Roster | None = None
        self._routing = SINGLE
        self._status: ReplicaStatus | None = None
        """These three are what the client was last told."""
        self._status_at = 0.0
        self._handlers: dict[int, Callable[..., None]] = {
            messages.COMMAND: partial(self._on_call, self._partition.command),
            messages.QUERY: partial(self._on_call, self._partition.query),
            messages.SUBMIT: self._on_submit,
            messages.ADMIT: self._on_admit,
            messages.INTERNAL: self._on_internal,
            messages.OPERATE: self._on_operate,
            messages.FOLLOW: self._on_follow,
            messages.OPEN: self._on_open,
            messages.CANCEL: self._on_cancel,
        }

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._server.on_open(self)

    @override
    def pause_writing(self) -> None:
        self.transport.pause_reading()  # A client that does not read its results must not cause more.

    @override
    def resume_writing(self) -> None:
        self.transport.resume_reading()

    @override
    def on_close(self, reason: str) -> None:
        self._server.on_close(self)
        for task in self._calls.values():
            task.cancel()
        for stream in list(self._streams.values()):
            stream.on_end(CLIENT_GONE)

    # -- what the server sends unasked ------------------------------------------------------------------------------

    def on_heartbeat(self, roster: Roster | None, status: ReplicaStatus) -> None:
        if roster is not None and roster != self._roster:
            self._roster = roster
            self._on_roster(roster)
        now = monotonic()
        is_due = self._remote is not None or now - self._status_at >= LOCAL_HEARTBEAT_SECONDS
        # `status[1:]` leaves out the time, which always changes. The client advances it by itself, once it has one.
        if is_due or self._status is None or not self._status.now_ms or status[1:] != self._status[1:]:
            self._status, self._status_at = status, now
            self.send((messages.STATUS, *status))
        else:
            self.flush()  # The table may have changed.

    def _on_roster(self, roster: Roster) -> None:
        if self._remote is None:
            if self._partition.number == 0:
                self.send((messages.ROSTER, roster.pack()))
        elif (objection := roster.objection(self._remote.hello, self._names)) is not None:
            log.info("a link was closed, because its node has left the membership", peer=self._remote.hello.node)
            self.close(objection)

    @override
    def preamble(self) -> bytes:
        """Sends a new routing table ahead of every result that may have been computed under it."""
        routing = self._partition.routing
        if routing.version == self._routing.version:
            return b""
        self._routing = routing
        return encode((messages.TABLE, routing.table.SerializeToString()))

    # -- requests ---------------------------------------------------------------------------------------------------

    @override
    def on_message(self, message: Message) -> None:
        if (handler := self._handlers.get(message[0])) is not None:
            handler(*message[1:])
        elif message[0] not in streams.KINDS:
            raise WireError(f"no such kind of message: {message[0]!r:.80}")
        elif (stream := self._streams.get(message[1])) is not None:
            stream.on_message(message)

    def _on_call(
        self, run: Callable[..., Awaitable[Result]], number: int, call: Any, request: Any, deadline_s: Any
    ) -> None:
        self._start(number, run, messages.call(call), data(request), None if deadline_s is None else float(deadline_s))

    def _on_submit(self, number: int, call: Any, request: Any) -> None:
        self._partition.submit(messages.call(call), data(request), partial(self._answer, number))

    def _on_admit(self, number: int, call: Any, request: Any) -> None:
        self._start(number, self._partition.admit, messages.call(call), None if request is None else data(request))

    def _on_internal(self, number: int, method: Any, request: Any) -> None:
        self._partition.submit_internal(text(method), data(request), partial(self._answer, number))

    def _on_operate(self, number: int, name: Any, request: Any) -> None:
        self._start(number, self._partition.operate, text(name), data(request))

    def _on_follow(self, number: int, call: Any, request: Any) -> None:
        results, stream = self._partition.follow(messages.call(call), data(request)), self._stream(number)
        streams.serve(stream, streams.write_results(stream, results, window=1))  # Queued answers would be outdated.

    def _on_open(self, number: int, name: Any, request: Any) -> None:
        self._partition.accept(self._stream(number), text(name), data(request))

    def _on_cancel(self, number: int) -> None:
        if (task := self._calls.pop(number, None)) is not None:
            task.cancel()

    def _stream(self, number: int) -> Stream:
        stream = self._streams[number] = Stream(number, self.send, self._streams.pop)
        return stream

    def _start(self, number: int, run: Callable[..., Awaitable[Result | None]], *arguments: Any) -> None:
        self._calls[number] = asyncio.create_task(self._run(number, run, arguments))

    async def _run(self, number: int, run: Callable[..., Awaitable[Result | None]], arguments: Message) -> None:
        try:
            result = await run(*arguments) or DONE
        except Exception as error:
            result = streams.refusal_for(error)
        self._calls.pop(number, None)
        self._answer(number, result)

    def _answer(self, number: int, result: Result) -> None:
        try:
            self.send((messages.RESULT, number, *(() if result is DONE else streams.encode_result(result))))
        except TooLarge as error:
            self._answer(number, refused(Code.RESOURCE_EXHAUSTED, f"the response is too large: {error}"))
