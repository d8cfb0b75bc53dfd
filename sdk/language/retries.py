"""A task's retry policy: which failures are retried, how often, and after which delays."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Any, Literal, Protocol, Self, cast, override

from konik.api.pb.expressions_pb2 import TaskNode
from konik.sdk.errors import TaskSignatureError, WorkerError

Retries = int | Literal["unlimited"]
ExceptionClasses = type[Exception] | Iterable[type[Exception]]

CLASS_LISTS = ("non_retryable", "retry_on")
"""The options that take exception classes."""

RETRIES = 3
BACKOFF = timedelta(seconds=1)
MAX_DELAY = timedelta(seconds=60)

_RETRIES_MAX = 2**31 - 2
_BACKOFF_MAX = timedelta(days=24)
"""The contract has 31 bits for its milliseconds."""
_RETRY_AFTER_MAX = timedelta(days=366)
_FACTOR_MAX = 1_000
_CLASSES_MAX = 32


class InvalidOption(TaskSignatureError, ValueError):
    """An option of a task is invalid. The cluster raises ValueError for a computed one, so a local run does too."""


class SkippedWork(WorkerError):
    """An attempt was about to skip work. It is not retried, because a retry could skip that work without an error."""


class Named(Protocol):
    """A `Limit`, whose module imports this one."""

    name: str


class RetryAfter(Exception):
    """A task raises it to be attempted again after a delay, without using up a retry: `raise RetryAfter(30)`.

    `delay` is a number of seconds or a timedelta. With `close=crm`, the key of that limit which the call uses grants
    nothing to anybody until then, as the HTTP status 429 asks. A call that does not use the limit closes all its keys.
    """

    def __init__(self, delay: float | timedelta, *, close: Named | None = None) -> None:
        seconds = delay.total_seconds() if isinstance(delay, timedelta) else delay
        if not is_within(seconds, int | float, -math.inf, math.inf):
            raise TypeError(f"RetryAfter takes a number of seconds or a timedelta, not {delay!r}")
        if close is not None and not isinstance(getattr(close, "name", None), str):
            raise TypeError("close takes a Limit without arguments, as in close=crm. The call's own key is closed")
        self.delay, self.close = timedelta(seconds=min(max(seconds, 0), _RETRY_AFTER_MAX.total_seconds())), close
        super().__init__(self.delay)

    @override
    def __str__(self) -> str:
        return f"another attempt follows after {self.delay.total_seconds():g} s"


@dataclass(frozen=True)
class RetryPolicy:
    """The options of `@task` that concern retries. Raises InvalidOption."""

    retries: Retries | None = None
    backoff: timedelta | None = None
    backoff_factor: float = 2.0
    max_delay: timedelta | None = None
    jitter: float = 0.0
    non_retryable: tuple[type[Exception], ...] = ()
    retry_on: tuple[type[Exception], ...] = ()
    """Empty stands for all exceptions."""

    def __post_init__(self) -> None:
        if self.retries not in (None, "unlimited") and not is_within(self.retries, int, 0, _RETRIES_MAX):
            raise InvalidOption(f'retries is {self.retries!r}; write an int from 0, or "unlimited"')
        if self.backoff is not None and not is_within(self.backoff, timedelta, timedelta(), _BACKOFF_MAX):
            raise InvalidOption(f"backoff is {self.backoff!r}; write a timedelta from 0 to {_BACKOFF_MAX.days} days")
        if self.max_delay is not None and not is_within(self.max_delay, timedelta, timedelta(), timedelta.max):
            raise InvalidOption(f"max_delay is {self.max_delay!r}; write a timedelta that is not negative")
        if not is_within(self.backoff_factor, int | float, 1, _FACTOR_MAX):
            raise InvalidOption(f"backoff_factor is {self.backoff_factor!r}; write a number from 1 to {_FACTOR_MAX:,}")
        if not is_within(self.jitter, int | float, 0, 1):
            raise InvalidOption(f"jitter is {self.jitter!r}; write a fraction of the delay, from 0 to 1")
        if self._first_delay > self._longest_delay:
            raise InvalidOption(
                f"backoff ({self.backoff}) is longer than max_delay ({self.max_delay}); raise max_delay"
            )
        if self.retries == "unlimited" and not self._first_delay:
            raise InvalidOption("unlimited retries without a delay would keep the workers busy; set a backoff above 0")

    def changed(self, **options: Any) -> Self:
        """Returns a copy with the options that are not None."""
        given = {name: value for name, value in options.items() if value is not None}
        given |= {name: _classes(name, given[name]) for name in CLASS_LISTS if name in given}
        if given.get("retry_on") == ():
            raise InvalidOption("retry_on is empty; write retries=0 to retry nothing, or retry_on=Exception for all")
        return replace(self, **given)

    @property
    def _first_delay(self) -> timedelta:
        if self.backoff is not None:
            return self.backoff
        return BACKOFF if self.max_delay is None else min(BACKOFF, self.max_delay)

    @property
    def _longest_delay(self) -> timedelta:
        return max(MAX_DELAY, self._first_delay) if self.max_delay is None else self.max_delay

    def write(self, node: TaskNode, name_of: Callable[[type[Exception]], str], *, are_retries_computed: bool) -> None:
        """Writes the policy into a task's node. `name_of` gives the workflow's name for a class."""
        if self.retries == "unlimited":
            node.unlimited_retries = True
        else:
            node.retries = RETRIES if self.retries is None else self.retries
        node.non_retryable.extend(sorted(set(map(name_of, self.non_retryable))))
        node.retry_on.extend(sorted(set(map(name_of, self.retry_on))))
        if self._first_delay and (self.retries != 0 or are_retries_computed):
            backoff = node.exponential_backoff
            backoff.base_interval_ms, backoff.max_delay_ms = _ms(self._first_delay), _ms(self._longest_delay)
            backoff.multiplier, backoff.jitter = self.backoff_factor, self.jitter

    def allows_retry(self, failed: int, error: BaseException) -> bool:
        """Whether attempt number `failed` is retried."""
        is_listed = not self.retry_on or isinstance(error, self.retry_on)
        is_final = isinstance(error, (SkippedWork, *self.non_retryable))
        return is_listed and not is_final and self.has_retry_left(failed)

    def has_retry_left(self, failed: int) -> bool:
        return self.retries == "unlimited" or failed < (RETRIES if self.retries is None else self.retries)

    def delay(self, failed: int, drawn: float) -> timedelta:
        """The delay after attempt number `failed`. `drawn` is a random number from 0 to 1."""
        first_s, longest_s = self._first_delay.total_seconds(), self._longest_delay.total_seconds()
        try:
            seconds = min(first_s * math.pow(self.backoff_factor, failed), longest_s)
        except OverflowError:
            seconds = first_s and longest_s
        return timedelta(seconds=seconds * (1 - self.jitter * drawn))


def is_within(value: Any, kind: Any, least: Any, most: Any) -> bool:
    return isinstance(value, kind) and not isinstance(value, bool) and bool(least <= value <= most)


def _ms(duration: timedelta) -> int:
    return -(-duration // timedelta(milliseconds=1))


def _classes(option: str, given: object) -> tuple[type[Exception], ...]:
    is_collection = isinstance(given, Iterable) and not isinstance(given, str | type)
    classes = tuple(cast(Iterable[Any], given)) if is_collection else (cast(Any, given),)
    for each in classes:
        if not (isinstance(each, type) and issubclass(each, Exception)):
            raise InvalidOption(f"{option} has {each!r}; list exception classes, such as [ValueError, KeyError]")
    if len(classes) > _CLASSES_MAX:
        raise InvalidOption(f"{option} has more than {_CLASSES_MAX} classes; list a common base class instead")
    return classes
