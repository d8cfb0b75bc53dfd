"""The client's retry policy: which server to try next, and when.

`attempts` is a generator. It yields a `Try` or a `Pause`, and `Client` performs it and sends back the `FailedTry`. The
policy does no I/O and reads no clock, so a test can step through an outage.

The client retries a command under the same request id, and the cluster runs each id once. A command without an id is
not `repeatable`: it fails as soon as a server may have received it.
"""

import random
from collections.abc import Generator, Iterable, Sequence
from dataclasses import dataclass
from math import inf
from typing import NamedTuple, Never

import grpc

from konik.sdk.errors import AddressError
from konik.sdk.transport.statuses import from_status, lacks_validator

BACKOFF_FIRST_S = 0.05
BACKOFF_FACTOR = 2.0
BACKOFF_MAX_S = 1.0

# A server that accepts a call and stays silent, because it is frozen or partitioned, is abandoned after this time. A
# healthy server without a leader holds a call for up to 15 s, and then answers UNAVAILABLE.
SILENCE_MAX_S = 20.0

# How long a server that failed is not tried first, even if other servers name it as the leader.
DISTRUST_S = 10.0

# The statuses after which another server may succeed.
ELSEWHERE = frozenset({grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED, grpc.StatusCode.DEADLINE_EXCEEDED})

Metadata = tuple[tuple[str, str], ...]


@dataclass(frozen=True)
class Try:
    """Send the request to `server` and wait for at most `timeout_s`."""

    server: str
    timeout_s: float


@dataclass(frozen=True)
class Pause:
    """Wait before the next try."""

    seconds: float


class Success(NamedTuple):
    """A response, with the leader's address and a run id if the responding node named them."""

    body: bytes
    leader: str | None
    run_id: str | None


@dataclass(frozen=True)
class FailedTry:
    """The outcome of a failed try. `at` is its monotonic time, and `retry_after_s` is from the server's RetryInfo."""

    code: grpc.StatusCode
    message: str
    at: float
    retry_after_s: float | None = None
    is_answer: bool = False
    """Whether a node sent the status. Otherwise gRPC or the client produced it, for example at a timeout."""
    fields: dict[str, str] | None = None
    """See `InvalidArgument.fields`."""

    @property
    def needs_other_server(self) -> bool:
        """A node that lacks a worker for a value has asked the other nodes already."""
        return self.code in ELSEWHERE and not lacks_validator(self.code, self.retry_after_s)


class Servers:
    """The known servers, and the one that a call tries first: the leader, or the last one that responded."""

    def __init__(self, addresses: Iterable[str]) -> None:
        self._addresses = list(dict.fromkeys(addresses))
        if not self._addresses:
            raise AddressError("no server given: write HOST:PORT, such as localhost:2023")
        self._configured = tuple(self._addresses)
        self._current = self._addresses[0]
        self._failed_at: dict[str, float] = {}
        self._down: set[str] = set()
        """The servers that have not answered since they failed."""
        self.spares: Sequence[str] = ()
        """The server that has answered last, and the nodes that it has named; see `last_resorts`."""

    @property
    def addresses(self) -> Sequence[str]:
        return tuple(self._addresses)

    @property
    def configured(self) -> Sequence[str]:
        """The addresses that the user gave, without those learned from the cluster."""
        return self._configured

    def add(self, addresses: Iterable[str]) -> None:
        """Adds servers that the cluster named."""
        self._addresses = list(dict.fromkeys([*self._addresses, *addresses]))

    def answered(self, address: str) -> None:
        """Makes the server the first to try. An unlisted address, such as that of a worker's stream, is ignored."""
        self._down.discard(address)
        if address in self._addresses:
            self._current = address

    def failed(self, address: str, now: float) -> None:
        """Records that the server did not respond."""
        self._failed_at[address] = now
        self._down.add(address)

    def last_resorts(self, now: float) -> list[str]:
        """Returns the spares to try instead of a listed server, the one whose failure is oldest first.

        There are none unless all listed servers have failed. Those get their next try after DISTRUST_S, or when all
        spares have failed too.
        """
        if not self._down.issuperset(self._addresses):
            return []
        latest = max(self._failed_at[each] for each in self._addresses)
        failures = {each: self._failed_at.get(each, -inf) for each in self.spares if each not in self._addresses}
        untried = (each for each, at in failures.items() if at < latest)
        return sorted(untried, key=failures.__getitem__) if now - latest < DISTRUST_S else []

    def leads(self, address: str, now: float) -> None:
        """Prefers a server that was named as the leader, unless it failed recently: this client may not reach it."""
        # The default makes a server that has never failed count as trusted.
        if now - self._failed_at.get(address, -DISTRUST_S) >= DISTRUST_S:
            self.answered(address)

    def order(self, first: str | None = None) -> list[str]:
        """Returns all servers, starting with `first` (listed or not), or else with the preferred one."""
        start = first or self._current
        if start not in self._addresses:
            return [start, *self.order()]
        position = self._addresses.index(start)
        return self._addresses[position:] + self._addresses[:position]


def backoffs(chance: random.Random) -> Generator[float, None, Never]:
    """Yields exponential backoff delays in seconds. Jitter of up to half the delay spreads out the callers."""
    step = BACKOFF_FIRST_S
    while True:
        yield step * (0.5 + chance.random() / 2)
        step = min(step * BACKOFF_FACTOR, BACKOFF_MAX_S)


def attempts(
    request: str, order: Sequence[str], now: float, timeout_s: float, chance: random.Random, *, repeatable: bool = True
) -> Generator[Try | Pause, FailedTry | None, Never]:
    """Yields the tries of one request that starts `now`. Raises a `RequestError` when no further try can help.

    The servers are tried in turn without a pause, with exponential backoff after each full round. A server that names a
    delay, for a quota or a full queue, is tried again after exactly that delay.
    """
    deadline = now + timeout_s
    waits = backoffs(chance)
    turn, last_answer = 0, ""
    while True:
        failure = yield Try(order[turn % len(order)], min(deadline - now, SILENCE_MAX_S))
        assert failure is not None, "the driver reports how a try ended"
        message = failure.message
        if failure.is_answer:
            last_answer = message
        elif last_answer and failure.code is grpc.StatusCode.DEADLINE_EXCEEDED:
            # The status stays, because the try that got no answer may still take effect.
            message = f"timed out after {timeout_s:g} s; the last answer was: {last_answer}"
        if failure.code is grpc.StatusCode.RESOURCE_EXHAUSTED and failure.retry_after_s is not None:
            pause = failure.retry_after_s
        elif repeatable and failure.needs_other_server:
            turn += 1
            pause = next(waits) if turn % len(order) == 0 else 0.0
        else:
            raise from_status(request, failure.code, message, failure.retry_after_s, failure.fields)
        now = failure.at + pause
        if now >= deadline:
            raise from_status(request, failure.code, message, failure.retry_after_s)
        if pause > 0.0:
            yield Pause(pause)
