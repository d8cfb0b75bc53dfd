"""`Limit`: bounds how many tasks or blocks run at once, and how often they start, across the whole cluster."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Final, cast, override

from konik.api.pb.limits_pb2 import LimitRate, LimitSettings, PutLimitRequest
from konik.sdk.errors import WorkflowError
from konik.sdk.language import rehearsal
from konik.sdk.language.retries import InvalidOption, is_within
from konik.sdk.language.task_context import TaskBlocks
from konik.sdk.names import is_a_name

COUNT_MAX: Final = 10**9
PERIOD_MAX: Final = timedelta(days=366)
LIMITS_PER_CALL_MAX: Final = 8
TEXT_BYTES_MAX: Final = 500

RANGES: Final = {"cost": (0, COUNT_MAX), "priority": (-(2**31), 2**31 - 1), "weight": (1, 1_000)}
"""The least and the greatest value of each number in a Permit."""

DEFAULT_QUEUE: Final = "default"

_MILLISECOND: Final = timedelta(milliseconds=1)


@dataclass(frozen=True)
class Rate:
    """`count` starts for each period: `Rate(10, per=timedelta(seconds=1))`. A call counts as its `cost`.

    The rate is strict: no window of that length has more. With a `burst`, it is a token bucket, which bounds the
    average: after an idle time, `burst` more calls can start. With `burst=1`, calls are evenly spaced. `strict=False`
    stands for a `burst` of `count`.
    """

    count: int
    per: timedelta
    burst: int | None = None
    strict: bool | None = field(default=None, kw_only=True, compare=False, repr=False)

    def __post_init__(self) -> None:
        if not is_within(self.count, int, 0, COUNT_MAX):
            raise WorkflowError(f"the count of a Rate is an int from 0 to {COUNT_MAX:,}, not {self.count!r}")
        if not is_within(self.per, timedelta, _MILLISECOND, PERIOD_MAX):
            raise WorkflowError(f"a Rate is per a timedelta from 1 ms to {PERIOD_MAX.days} days, not {self.per!r}")
        if self.burst is not None and not is_within(self.burst, int, 1, COUNT_MAX):
            raise WorkflowError(f"the burst of a Rate is an int from 1 to {COUNT_MAX:,}, not {self.burst!r}")
        if not isinstance(cast(object, self.strict), bool | None):
            raise WorkflowError(f"strict is True or False, not {self.strict!r}")
        if self.strict and self.burst is not None:
            raise WorkflowError("a strict Rate has no burst; to spread its calls, give it a shorter period")
        if self.strict is False and self.burst is None:
            object.__setattr__(self, "burst", self.count or None)
        if self.strict is None:
            object.__setattr__(self, "strict", self.burst is None and self.count > 0)


def settings(concurrent: int | None, rate: Rate | None) -> LimitSettings:
    """Returns the message with the settings that are not None. Raises WorkflowError."""
    if concurrent is not None and not is_within(concurrent, int, 0, COUNT_MAX):
        raise WorkflowError(f"concurrent is an int from 0 to {COUNT_MAX:,}, not {concurrent!r}")
    if rate is None:
        return LimitSettings(concurrent=concurrent)
    if not isinstance(cast(object, rate), Rate):
        raise WorkflowError(f"rate is {rate!r}; write Rate(10, per=timedelta(seconds=1))")
    period_ms = math.ceil(rate.per / _MILLISECOND)
    message = LimitRate(count=rate.count, period_ms=period_ms, burst=rate.burst, strict=bool(rate.strict))
    return LimitSettings(concurrent=concurrent, rate=message)


def is_lock(declared: LimitSettings) -> bool:
    return declared.concurrent == 1 and not declared.is_no_lock


class _Block:
    """A block in a task waits for its permit. A local run or a direct call has no competitors, so it starts at once."""

    def __enter__(self) -> None:
        if (blocks := _blocks_to_enter()) is not None:
            blocks.enter(self)

    def __exit__(self, *error: Any) -> None:
        if (blocks := rehearsal.task_blocks()) is not None:
            blocks.leave(self, error[1])

    async def __aenter__(self) -> None:
        if (blocks := _blocks_to_enter()) is not None:
            await blocks.enter_async(self)

    async def __aexit__(self, *error: Any) -> None:
        self.__exit__(*error)


def _blocks_to_enter() -> TaskBlocks | None:
    if rehearsal.is_in_thread_of_task():
        raise WorkflowError(
            "`with` on a Limit cannot tell which task this thread belongs to. Start the thread with asyncio.to_thread, "
            "or pass the task's context: pool.submit(contextvars.copy_context().run, function)"
        )
    return rehearsal.task_blocks()


class Limit(_Block):
    """A limit that holds across all workers and nodes: `crm = Limit("crm", concurrent=50)`.

    `@task(limit=crm)` applies it to every attempt, and `with crm:` to a block of a workflow or a task. Calling it adds
    a key or other options: `with imports(customer.id):`. Each key has its own count and rate.

    `concurrent=1` is a lock: a held run keeps it, and compensations run under it. With `lock=False`, it behaves like
    any other count.
    """

    def __init__(
        self, name: str, *, concurrent: int | None = None, rate: Rate | None = None, lock: bool | None = None
    ) -> None:
        if not isinstance(cast(object, name), str) or not is_a_name(name):
            raise WorkflowError(f"{name!r} is not a valid name for a limit; use letters, digits and hyphens")
        if concurrent is None and rate is None:
            raise WorkflowError(f"the limit {name} limits nothing; pass concurrent=, rate= or both")
        settings(concurrent, rate)
        if not isinstance(cast(object, lock), bool | None):
            raise WorkflowError(f"lock is True or False, not {lock!r}")
        if lock and concurrent != 1:
            raise WorkflowError(f"the limit {name} needs concurrent=1 to be a lock")
        self.name, self.concurrent, self.rate = name, concurrent, rate
        self._is_no_lock = concurrent == 1 and lock is False

    def __call__(
        self, key: object = None, *, cost: int = 1, priority: int = 0, share: object = None, weight: int = 1
    ) -> Permit:
        """Says what one call or block asks of the limit. `key` and `share` are compared as strings.

        `cost` is what it takes from the rate. Waiters with a higher `priority` go first. Within a priority, the values
        of `share` take turns, each in proportion to its `weight` and in inverse proportion to its costs.
        """
        return Permit(self, key, cost, priority, share, weight)

    def definition(self) -> PutLimitRequest:
        """The request that declares the limit."""
        declared = settings(self.concurrent, self.rate)
        declared.is_no_lock = self._is_no_lock
        return PutLimitRequest(name=self.name, settings=declared)

    @override
    def __repr__(self) -> str:
        lock = ", lock=False" if self._is_no_lock else ""
        return f"Limit({self.name!r}, concurrent={self.concurrent!r}, rate={self.rate!r}{lock})"


@dataclass(frozen=True)
class Permit(_Block):
    """What a call or a block asks of a limit. Calling a `Limit` returns it."""

    limit: Limit
    key: object = None
    cost: int = 1
    priority: int = 0
    share: object = None
    weight: int = 1

    def __post_init__(self) -> None:
        for name, (least, most) in RANGES.items():
            if not is_within(getattr(self, name), int, least, most):
                raise InvalidOption(f"the {name} of {self.limit.name} must be an int from {least:,} to {most:,}")
        for name in ("key", "share"):
            if len(str(getattr(self, name)).encode()) > TEXT_BYTES_MAX:
                raise InvalidOption(f"the {name} of {self.limit.name} must be a str of at most {TEXT_BYTES_MAX} bytes")


def terms_of(permit: Permit) -> dict[str, int | str]:
    """Returns the fields of its PermitRequest that differ from their defaults."""
    plain = Permit(permit.limit)
    differing = (name for name in ("key", "share", *RANGES) if getattr(permit, name) != getattr(plain, name))
    return {name: (int if name in RANGES else str)(getattr(permit, name)) for name in differing}


@dataclass(frozen=True, eq=False)
class CallPermit(_Block):
    """A block that takes one of the permits of the task's own `limit=` again. Only the cluster knows its terms."""

    number: int
    """From 1 to the attempt's `call_permits`."""


Limits = Limit | Permit | Iterable[Limit | Permit]


def permits_of(given: object) -> tuple[Permit, ...]:
    """Reads the option `limit`. Raises InvalidOption."""
    items: list[Any] = list(cast(Iterable[Any], given)) if isinstance(given, list | tuple) else [given]
    for each in items:
        if not isinstance(each, Limit | Permit):
            raise InvalidOption(f"limit has {each!r}; pass a Limit, a call of one, or a list of those")
    return tuple(Permit(each) if isinstance(each, Limit) else each for each in items)


def checked_queue(queue: object) -> str:
    """Raises InvalidOption unless it is the name of a queue."""
    if not isinstance(queue, str) or not 0 < len(queue.encode()) <= TEXT_BYTES_MAX:
        raise InvalidOption(f"a queue is a str of 1 to {TEXT_BYTES_MAX} bytes, not {queue!r:.100}")
    return queue
