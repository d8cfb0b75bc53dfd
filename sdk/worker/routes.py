"""Chooses the addresses at which a worker keeps Work streams.

A worker normally has one stream to every node, at the address that the node advertises. Behind a load balancer or a
forwarded port those addresses may be unreachable, or lead to another cluster. Any node can hand out any task, so the
worker then falls back to the addresses that its client was configured with. It keeps dialling the advertised ones and
returns when one answers.
"""

import asyncio
from collections.abc import Callable, Sequence

from konik.sdk.logs import logger
from konik.sdk.transport.failover import Servers
from konik.sdk.worker.streams import WorkStream

log = logger(__name__)

FALLBACK_AFTER_S = 1.0
"""How long to wait for an advertised address that neither accepts nor refuses the connection."""


class Routes:
    """The Work streams of one poller. The owner calls `on_change` whenever a stream opens or breaks."""

    def __init__(
        self, servers: Servers, open_stream: Callable[[str], WorkStream], close_stream: Callable[[WorkStream], None]
    ) -> None:
        self._servers, self._open_stream, self._close_stream = servers, open_stream, close_stream
        self._advertised: dict[str, WorkStream] = {}
        self._fallback: dict[str, WorkStream] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._is_stopped = False

    @property
    def streams(self) -> list[WorkStream]:
        """All streams, whether open or not."""
        return [*self._advertised.values(), *self._fallback.values()]

    @property
    def usable(self) -> list[WorkStream]:
        """The streams that are open or are expected to open soon. The worker's slots are divided among them."""
        return [stream for stream in (self._fallback or self._advertised).values() if not stream.is_broken]

    @property
    def uses_fallback(self) -> bool:
        """Whether tasks arrive through a configured address because no advertised one is reachable."""
        return any(stream.is_open for stream in self._fallback.values())

    def follow(self, advertised: Sequence[str], cluster: str) -> None:
        """Keeps a stream to each of these addresses, and closes those to nodes that are not in this cluster."""
        if self._is_stopped:
            return
        for address, stream in list(self._advertised.items()):
            is_foreign = stream.cluster not in ("", cluster) and address not in self._servers.configured
            if is_foreign or address not in advertised:
                self._close_stream(self._advertised.pop(address))
            else:
                stream.cluster = cluster  # An upgrade gives a cluster its first id.
        for address in advertised:
            if address in self._fallback:
                self._advertised[address] = self._fallback.pop(address)
            elif address not in self._advertised:
                self._advertised[address] = self._open_stream(address)
        self.on_change()

    def on_change(self) -> None:
        """Starts or ends the fallback."""
        if self._is_stopped:
            return
        reachable = [address for address, stream in self._advertised.items() if stream.is_open]
        if reachable:
            # The client learns only addresses that have worked: the others would delay each of its failovers.
            self._servers.add(reachable)
            self._cancel_timer()
            while self._fallback:
                self._close_stream(self._fallback.popitem()[1])
        elif all(stream.is_broken for stream in self._advertised.values()):
            self._fall_back()
        elif self._timer is None and not self._fallback:
            self._timer = asyncio.get_running_loop().call_later(FALLBACK_AFTER_S, self._fall_back)

    def stop(self) -> None:
        """Opens no further streams. The owner closes the existing ones."""
        self._is_stopped = True
        self._cancel_timer()

    def _fall_back(self) -> None:
        self._cancel_timer()
        for address in self._servers.configured:
            if address not in self._advertised and address not in self._fallback:
                log.info("no advertised address (%s) is reachable; polling %s", ", ".join(self._advertised), address)
                self._fallback[address] = self._open_stream(address)

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
