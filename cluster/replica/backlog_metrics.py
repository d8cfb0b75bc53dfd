"""The metrics of a partition's backlogs: task queues, limits, subscriptions, incidents and open forms.

Users decide how many of these exist, so both the work and the number of series have a limit. A scrape counts for a few
slices of time, and exports the latest complete count; the next scrape continues an unfinished one. Only the largest
backlogs have their own series, and the rest are combined, so sums stay right.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from heapq import heappop, heappush
from typing import Final, NamedTuple

from konik.cluster.clock import Clock
from konik.cluster.replica.metrics import Labelled
from konik.statemachine.context import Plans, Reader
from konik.statemachine.feed.queues import own_slots
from konik.statemachine.queries import backlogs
from konik.statemachine.storage.transaction import View

NAMED_MAX: Final = 50
"""How many backlogs of one kind have their own series. Each state of incidents is a kind."""

OTHER: Final = "(other)"
"""The tenant and the name of the combined series."""

SLICE_SECONDS: Final = 0.01
SLICES_MAX: Final = 10
"""How long counting may block the replica at a time, and how often in one scrape."""

_Labels = tuple[str, ...]
_Values = Sequence[float | None]


class _BacklogKind(NamedTuple):
    labels: _Labels
    metrics: dict[str, Callable[[list[float]], float]]
    """The metric of each of a backlog's values, in their order, and how it combines several backlogs."""
    names: int = 2
    """How many of the labels are names that users choose. Those come first."""


_KINDS: Final[dict[type, _BacklogKind]] = {
    backlogs.TaskBacklog: _BacklogKind(
        ("tenant", "task_def"), {"tasks_waiting": sum, "oldest_waiting_task_timestamp_seconds": min}
    ),
    backlogs.QueueBacklog: _BacklogKind(
        ("tenant", "task_def", "queue"),
        {
            "queue_queued_calls": sum,
            "queue_limited_calls": sum,
            "queue_retrying_calls": sum,
            "queue_running_calls": sum,
            "queue_delayed_calls": sum,
            "queue_paused_calls": sum,
            "queue_workers": min,
            "queue_paused": min,
            "queue_growth_per_second": sum,
            "queue_oldest_call_timestamp_seconds": min,
        },
        names=3,
    ),
    backlogs.LimitBacklog: _BacklogKind(
        ("tenant", "limit"), {"limit_waiters": sum, "oldest_limit_waiter_timestamp_seconds": min}
    ),
    backlogs.SubscriptionBacklog: _BacklogKind(
        ("tenant", "subscription"),
        {
            "subscription_gap": max,
            "subscription_fill_ratio": max,
            "changes_waiting": sum,
            "last_dropped_change_timestamp_seconds": max,
            "oldest_waiting_change_timestamp_seconds": min,
        },
    ),
    backlogs.IncidentBacklog: _BacklogKind(("tenant", "wf_spec", "state"), {"incident_runs": sum}),
    backlogs.FormBacklog: _BacklogKind(
        ("tenant", "form"), {"open_forms": sum, "oldest_open_form_timestamp_seconds": min}
    ),
}


class _Largest:
    """The largest backlogs of one kind, compared by their values in order, and the combination of all others."""

    def __init__(self, kind: _BacklogKind) -> None:
        self.kind = kind
        self.series: dict[_Labels, _Values] = {}
        self._ranks: list[tuple[list[float], _Labels]] = []

    def add(self, of: _Labels, values: _Values) -> None:
        if of not in self.series:
            heappush(self._ranks, ([each or 0 for each in values], of))
        self._combine(of, values)
        if len(self._ranks) > NAMED_MAX:
            _, smallest = heappop(self._ranks)
            self._combine((OTHER,) * self.kind.names + smallest[self.kind.names :], self.series.pop(smallest))

    def _combine(self, of: _Labels, values: _Values) -> None:
        if of in self.series:
            pairs = ([each for each in pair if each is not None] for pair in zip(self.series[of], values, strict=True))
            ways = self.kind.metrics.values()
            values = [combine(pair) if pair else None for combine, pair in zip(ways, pairs, strict=True)]
        self.series[of] = values


class BacklogMetrics:
    """The counts of one replica."""

    def __init__(self, view: Callable[[], View], clock: Clock) -> None:
        """`view` returns the state without the keys that a split has given to another partition."""
        self._view, self._clock = view, clock
        self._slots = range(0)
        self._counting: Iterator[None] | None = None
        self._latest = _exported()

    async def measure(self) -> dict[str, Labelled]:
        """Counts until it has finished or used up its slices, and returns the latest complete count."""
        for _ in range(SLICES_MAX):
            await asyncio.sleep(0)
            if self._run_slice():
                break
        return self._latest

    def _run_slice(self) -> bool:
        if (slots := own_slots(self._read(""))) != self._slots:  # The other half of a split reports what has moved.
            self._slots, self._counting, self._latest = slots, None, _exported()
        counting, self._counting = self._counting or self._count(), None
        until = self._clock.monotonic() + SLICE_SECONDS
        for _ in counting:
            if self._clock.monotonic() >= until:
                self._counting = counting
                return False
        return True

    def _count(self) -> Iterator[None]:
        started_at, found = self._clock.wall(), dict[tuple[type, _Labels], _Largest]()
        for backlog in backlogs.read_all(self._read):
            if backlog is not None:
                kind = type(backlog.values)
                state = backlog.of[_KINDS[kind].names :]
                found.setdefault((kind, state), _Largest(_KINDS[kind])).add(*backlog)
            yield
        self._latest = _exported(found.values(), started_at)

    def _read(self, tenant: str) -> Reader:
        return Reader(self._view(), Plans(), tenant, "", int(self._clock.wall() * 1000))


def _exported(found: Iterable[_Largest] = (), started_at: float = 0.0) -> dict[str, Labelled]:
    metrics = defaultdict[str, dict[_Labels, float]](dict)
    for largest in found:
        for of, values in largest.series.items():
            for name, value in zip(largest.kind.metrics, values, strict=True):
                if value is not None:
                    metrics[name][of] = float(value)
    labelled = {name: Labelled(kind.labels, metrics[name]) for kind in _KINDS.values() for name in kind.metrics}
    return labelled | {"backlogs_counted_timestamp_seconds": Labelled((), {(): started_at})}
