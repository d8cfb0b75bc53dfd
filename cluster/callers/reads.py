"""Linearisable reads without a log entry (ReadIndex). Any node can answer them from its own state.

The replica asks the leader for its commit index, and the leader confirms with a round of heartbeats that it still leads
(Raft §8, thesis §6.4). The read is answered once the replica has applied that index.

A read that arrives while a request is in flight cannot use its answer, which may predate a write that the reader has
already seen acknowledged. All such reads share the next request.
"""

from collections.abc import Callable

from konik.cluster.applier import Applier
from konik.cluster.peers import frames
from konik.statemachine.entry import Process

Then = Callable[[], None]


class Reads:
    """The reads that wait at one replica, and its read index requests to the leader."""

    def __init__(
        self,
        process: Process,
        applier: Applier,
        ask_core: Callable[[object], bool],
        send: Callable[[str, tuple[object, ...]], bool],
    ) -> None:
        """`ask_core` is `Core.read`. Its answers must be passed to `on_confirmed`."""
        self._process, self._applier = process, applier
        self._ask_core, self._send = ask_core, send
        self._leader: str | None = None
        self._number = 0
        """The number of the last request."""
        self._asked: dict[int, Then] = {}
        """The reads that the request in flight will serve, by number. Empty if no request is in flight."""
        self._waiting: dict[int, Then] = {}
        """The reads that arrived after that request was sent. Only the next request can serve them."""
        self._reads = 0
        """The number of the last read."""
        self._in_flight: int | None = None
        """The number of the request in flight. There is at most one."""

    @property
    def waiting(self) -> int:
        """How many reads wait for the leader's answer."""
        return len(self._asked) + len(self._waiting)

    def when_current(self, then: Then) -> int:
        """Calls `then` once this replica has applied everything that any node has acknowledged so far.

        Returns a number for `forget`.
        """
        self._reads += 1
        self._waiting[self._reads] = then
        self._ask()
        return self._reads

    def forget(self, number: int) -> None:
        """Cancels the read with that number."""
        self._waiting.pop(number, None)
        self._asked.pop(number, None)

    def on_leader_change(self, leader: str | None) -> None:
        """Repeats the request, because the leader or the connection to it has changed."""
        self._leader = leader
        self._abandon_request()
        self._ask()

    def on_confirmed(self, token: object, index: int | None) -> None:
        """Routes the core's answer. `token` is the number of a local request, or (peer, nonce, number)."""
        if isinstance(token, tuple):
            peer, nonce, number = token
            self._send(peer, frames.read_index_answer(nonce, number, index))
        elif isinstance(token, int):
            self.on_answer(self._process.nonce, token, index)

    def on_request(self, peer: str, nonce: bytes, number: int) -> None:
        """Asks the core for a read index on behalf of a follower."""
        if not self._ask_core((peer, nonce, number)):
            self._send(peer, frames.read_index_answer(nonce, number, None))

    def on_answer(self, nonce: bytes, number: int, index: int | None) -> None:
        """Serves the request's reads once `index` is applied. None means that the node asked is not the leader."""
        if (nonce, number) != (self._process.nonce, self._in_flight):
            return
        if index is None:
            self._abandon_request()  # `on_leader_change` asks again when a leader is known.
            return
        served, self._asked, self._in_flight = self._asked, {}, None
        self._applier.when_applied(index, lambda: _call_all(served))
        self._ask()

    def _ask(self) -> None:
        if self._in_flight is not None or not self._waiting or self._leader is None:
            return
        self._number += 1
        sent = (
            self._ask_core(self._number)
            if self._leader == self._process.node
            else self._send(self._leader, frames.read_index(self._process.nonce, self._number))
        )
        if sent:
            self._in_flight = self._number
            self._asked, self._waiting = self._waiting, {}

    def _abandon_request(self) -> None:
        """Abandons the request in flight, so that the next one serves its reads too."""
        self._waiting = self._asked | self._waiting
        self._asked = {}
        self._in_flight = None


def _call_all(served: dict[int, Then]) -> None:
    for then in served.values():
        then()
